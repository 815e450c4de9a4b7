"""Prompts of chat models: texts with ``{input}``, ``{classes}`` or the fields of a record."""

import json
import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.words import listed
from poqi_ensembles.models.inputs.files import naming_file, text_in
from poqi_ensembles.models.model import ModelLoadError, RunOptions
from poqi_ensembles.models.names import ModelAddress
from poqi_runner.errors import DataError, setting

_BRACES = re.compile(r"\{([^{}\n]*)\}")
"""Pattern for braces in a prompt, which are a place if they hold the name of a column."""

_NAME = re.compile(r"\w[\w .-]*")
"""Pattern for what must be a name in braces, so that a mistake in it is refused."""

_QUOTING = re.compile(r"(\\[A-Za-z]+|\{)\Z")
"""Pattern for what stands before braces that are meant as they are, as in ``\\boxed{answer}``."""

_FILE = re.compile(r"[\w./\\:~-]+\.[A-Za-z][A-Za-z0-9]{1,5}")
"""Pattern for the name of a file, which nobody means as a system prompt."""


class WrittenValue(str):
    """Number or list as a file spells it.  In JSON it stands without quotation marks."""

    __slots__ = ()


class PromptRow(NamedTuple):
    """Input of a chat model, with the other cells of its row that the prompt can name."""

    value: object
    cells: Mapping[str, object]


def columns_named_in(prompt: str, columns: Collection[str]) -> list[str]:
    """Return those of the columns beside the inputs for which a prompt has a place."""
    names = [place[1] for place in _BRACES.finditer(prompt) if not _is_quoted(place)]
    return [name for name in columns if name in names and name not in ("input", "classes")]


def has_whole_input(prompt: str) -> bool:
    """Return whether a prompt has a place for the whole input."""
    return "{input}" in prompt


def _is_quoted(place: re.Match[str]) -> bool:
    return bool(_QUOTING.search(place.string[max(place.start() - 40, 0) : place.start()]))


def prompt_of(address: ModelAddress, options: RunOptions) -> str:
    """Return a model's own prompt, or else that of all models; either may be in a file.

    Raises:
        ModelLoadError: there is none, or it has no place for the input.
    """
    prompt = _text_or_file(address.options.get("prompt") or options.prompt)
    # Braces with quotes are JSON.
    if not {name for name in _BRACES.findall(prompt) if '"' not in name} - {"classes", ""}:
        wrong = f"{prompt[:80]!r} is neither a file nor has it {{input}}; " if prompt else ""
        example = setting("prompt", "Is this review negative or positive? {input}")
        raise ModelLoadError(
            f"{wrong}a chat model needs a prompt with a place for the input, such as {example}, "
            "or ?prompt=FILE after its address"
        )
    return prompt


def system_prompt_of(address: ModelAddress, options: RunOptions) -> str:
    """Return a model's own system prompt, or else that of all models, as it is sent; "" for none.

    Raises:
        ModelLoadError: its file is missing, or it has a place that cannot be filled.
    """
    given = address.options.get("system") or options.system
    system = _text_or_file(given)
    if system == given and _FILE.fullmatch(given):
        raise ModelLoadError(f"there is no file {given} with a system prompt")
    if has_whole_input(system):
        raise ModelLoadError(
            f"a system prompt is the same for all inputs; move {{input}} to {setting('prompt')}"
        )
    if "{classes}" in system and not options.classes:
        raise ModelLoadError(f"the system prompt has {{classes}}, but no {setting('classes')}")
    return system.replace("{classes}", ", ".join(options.classes))


def _text_or_file(given: str) -> str:
    with suppress(OSError):  # A prompt can be too long for a path.
        if given and Path(given).is_file():
            with naming_file(Path(given)):
                return text_in(Path(given))
    return given


def filled(prompt: str, value: object, classes: Sequence[str]) -> str:
    """Put an input into a prompt.  Braces in the input itself mean nothing.

    Raises:
        DataError: the input is a picture, or does not fit the places.
    """
    value, cells = value if isinstance(value, PromptRow) else PromptRow(value, {})
    if isinstance(value, np.ndarray) and value.ndim > 1:
        raise DataError("a chat model takes texts or records, not images")
    own = {"input": value, **(value if isinstance(value, dict) else {})}
    if classes:
        own.setdefault("classes", ", ".join(classes))
    beside = {name: cells[name] for name in columns_named_in(prompt, cells)}
    named = _BRACES.findall(prompt)
    lacking = [name for name in named if name not in own and name not in beside]
    if beside or {*named} - {*lacking, "classes"}:
        # With {input}, other braces may be meant as they are.
        is_strict = "input" not in named
        quoted = {place[1] for place in _BRACES.finditer(prompt) if _is_quoted(place)}
        lacking = [
            name
            for name in lacking
            if name == "classes" or (is_strict and _NAME.fullmatch(name) and name not in quoted)
        ]
    if lacking:
        known = listed([*{**own, **cells}])
        raise DataError(f"the prompt has {{{lacking[0]}}}, but there is only {known}")

    def text_for(place: re.Match[str]) -> str:
        if place[1] in own:
            return _text_of(own[place[1]])
        if place[1] in beside and not _is_quoted(place):
            return _text_of(beside[place[1]])
        return place[0]

    return _BRACES.sub(text_for, prompt)


def _text_of(cell: object) -> str:
    cell = cell.tolist() if isinstance(cell, np.ndarray | np.generic) else cell
    if isinstance(cell, str | None):
        return cell or ""
    return _json_of(cell)


def _json_of(value: object) -> str:
    """Write a value as ``json.dumps`` does, but each :class:`WrittenValue` as it stands."""
    if isinstance(value, WrittenValue):
        return value
    if isinstance(value, list):
        return f"[{', '.join(map(_json_of, value))}]"
    if isinstance(value, dict) and all(isinstance(key, str) for key in value):
        pairs = (f"{_json_of(key)}: {_json_of(cell)}" for key, cell in value.items())
        return f"{{{', '.join(pairs)}}}"
    return json.dumps(value, ensure_ascii=False, default=str)
