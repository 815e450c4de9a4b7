"""Prompts of chat models: texts with ``{input}``, ``{classes}`` or the fields of a record."""

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from poqi_common.words import listed
from poqi_runner.errors import DataError, setting
from poqi_runner.models.files import naming_file, text_in
from poqi_runner.models.model import ModelLoadError, RunOptions
from poqi_runner.models.names import ModelAddress

_PLACE = re.compile(r"\{(\w[\w .-]*)\}")
"""Pattern for a place in a prompt.  Other braces, such as those of JSON, stay as they are."""


def prompt_of(address: ModelAddress, options: RunOptions) -> str:
    """Return a model's own prompt, or else that of all models; either may be in a file.

    Raises:
        ModelLoadError: there is none, or it has no place for the input.
    """
    prompt = address.options.get("prompt") or options.prompt
    with suppress(OSError):  # A prompt can be too long for a path.
        if prompt and Path(prompt).is_file():
            with naming_file(Path(prompt)):
                prompt = text_in(Path(prompt))
    if not {*_PLACE.findall(prompt)} - {"classes"}:
        wrong = f"{prompt[:80]!r} is neither a file nor has it {{input}}; " * bool(prompt)
        example = setting("prompt", "Is this review negative or positive? {input}")
        raise ModelLoadError(
            f"{wrong}a chat model needs a prompt with a place for the input, such as {example}, "
            "or ?prompt=FILE after its address"
        )
    return prompt


def filled(prompt: str, value: object, classes: Sequence[str]) -> str:
    """Put an input into a prompt.  Braces in the input itself mean nothing.

    Raises:
        DataError: the input is a picture, or does not fit the places.
    """
    if isinstance(value, np.ndarray) and value.ndim > 1:
        raise DataError("a chat model takes texts or records, not pictures")
    places = {"input": value, **(value if isinstance(value, dict) else {})}
    if classes:
        places.setdefault("classes", ", ".join(classes))
    named = _PLACE.findall(prompt)
    # With {input}, other braces may be meant as they are, as in \boxed{answer}.
    lacking = [
        name for name in named if name not in places and (name == "classes" or "input" not in named)
    ]
    if lacking:
        raise DataError(f"the prompt has {{{lacking[0]}}}, but there is only {listed([*places])}")

    def text_for(place: re.Match[str]) -> str:
        cell = places.get(place[1], place[0])
        cell = cell.tolist() if isinstance(cell, np.ndarray | np.generic) else cell
        if isinstance(cell, str | None):
            return cell or ""
        return json.dumps(cell, ensure_ascii=False, default=str)

    return _PLACE.sub(text_for, prompt)
