"""How pictures become the numbers that a network of torch takes."""

from collections.abc import Mapping
from contextlib import suppress
from math import isfinite
from typing import NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from poqi_runner.models.model import ModelLoadError
from poqi_runner.models.pictures import picture_of

_INTERPOLATIONS = ("bilinear", "bicubic", "nearest", "lanczos")

_KEYS = {
    "resize": "the shorter side or HEIGHT,WIDTH in pixels, or none",
    "crop": "a side or HEIGHT,WIDTH in pixels, or none",
    "interpolation": " or ".join(_INTERPOLATIONS),
    "scale": "a positive number by which pixels are divided",
    "mean": "one number, three numbers, or none",
    "std": "one positive number, three of them, or none",
}
"""Key -> the values that it takes."""

_LONGEST_SIDE = 10_000


class Preparation(NamedTuple):
    """Steps that prepare a picture, in this order and as torchvision's transforms do them."""

    resize: tuple[int, ...] = ()
    interpolation: str = "bilinear"
    crop: tuple[int, ...] = ()
    scale: float = 255
    mean: tuple[float, ...] = ()
    std: tuple[float, ...] = ()

    def changed(self, given: Mapping[str, object]) -> Self:
        """Apply the user's settings.  A new size is also that of the crop, if there is one.

        Raises:
            ModelLoadError: a key or a value is invalid.
        """
        values = {key: _parsed(key, value) for key, value in given.items()}
        if "resize" in values and self.crop:
            values.setdefault("crop", values["resize"])
        return self._replace(**values)  # type: ignore[arg-type]

    def __str__(self) -> str:
        steps = self._asdict()
        if not self.resize:
            del steps["interpolation"]
        return " ".join(f"{key}={_text_of(value)}" for key, value in steps.items())

    def __call__(self, pixels: object, *, is_grey: bool) -> NDArray[np.float32]:
        """Return a picture in the shape (colours, height, width).

        Raises:
            ValueError: ``pixels`` is not a picture, or ``mean`` and ``std`` do not fit a grey one.
        """
        from PIL.Image import Resampling

        picture = picture_of(pixels).convert("L" if is_grey else "RGB")
        if self.resize:
            shorter = min(picture.size)
            width, height = (
                self.resize[::-1]
                if self.resize[1:]
                else (self.resize[0] * side // shorter for side in picture.size)
            )
            picture = picture.resize((width, height), Resampling[self.interpolation.upper()])
        if self.crop:
            height, width = self.crop[0], self.crop[-1]
            left, top = round((picture.width - width) / 2), round((picture.height - height) / 2)
            picture = picture.crop((left, top, left + width, top + height))
        if is_grey and (self.mean[1:] or self.std[1:]):
            raise ValueError("the network takes grey pictures, so mean and std need one number")
        numbers = np.atleast_3d(np.asarray(picture, np.float32)) / np.float32(self.scale)
        numbers -= np.array(self.mean or 0, np.float32)
        numbers /= np.array(self.std or 1, np.float32)
        return numbers.transpose(2, 0, 1)


def _text_of(value: object) -> str:
    parts = value if isinstance(value, tuple | list) else [value]
    return (
        ",".join(f"{part:g}" if isinstance(part, float) else str(part) for part in parts) or "none"
    )


def _parsed(key: str, value: object) -> object:
    """Check a setting, which is a text such as ``0.5,0.5,0.5``, a number, numbers or None.

    Raises:
        ModelLoadError: the key or the value is invalid.
    """
    if key not in _KEYS:
        raise ModelLoadError(f"pictures are prepared by {', '.join(_KEYS)}, not by {key!r}")
    text = ",".join(map(str, value)) if isinstance(value, tuple | list) else str(value).lower()
    if key == "interpolation" and text in _INTERPOLATIONS:
        return text
    if text == "none" and key not in ("interpolation", "scale"):
        return ()
    with suppress(ValueError):
        if key in ("resize", "crop"):
            sides = tuple(map(int, text.replace("x", ",").split(",")))
            if len(sides) <= 2 and 0 < min(sides) <= max(sides) <= _LONGEST_SIDE:
                return sides
        numbers = tuple(map(float, text.split(",")))
        if all(map(isfinite, numbers)) and (key == "mean" or min(numbers) > 0):
            if key in ("mean", "std") and len(numbers) in (1, 3):
                return numbers
            if key == "scale" and len(numbers) == 1:
                return numbers[0]
    raise ModelLoadError(f"{key} takes {_KEYS[key]}, not {text!r}")
