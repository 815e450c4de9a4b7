"""How images become the numbers that a network takes: the one path for torch and ONNX."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from math import isfinite
from typing import TYPE_CHECKING, NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from poqi_common.arguments import spell_either
from poqi_ensembles.models.images.pictures import picture_of
from poqi_ensembles.models.model import GivenPreparation, ImageKind, ImageSteps, ModelLoadError
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting

if TYPE_CHECKING:
    from PIL.Image import Image as Picture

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

STEPS = (*_KEYS,)

_LONGEST_SIDE = 10_000

_WHITE = 65_535
"""Highest value of a 16-bit pixel."""

_LUMA = (0.299, 0.587, 0.114)
"""Shares of red, green and blue in grey, as Pillow has them for 8 bits."""

EIGHT_BITS = "it gets only the upper 8 bits of 16-bit images"


class Preparation(NamedTuple):
    """Steps that prepare a picture, in this order and as torchvision's transforms do them.

    Without a ``scale``, white becomes 1.
    """

    resize: tuple[int, ...] = ()
    interpolation: str = "bilinear"
    crop: tuple[int, ...] = ()
    scale: float | None = None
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
        steps = self._asdict() | {"scale": self.scale or 255}
        if not self.resize:
            del steps["interpolation"]
        return " ".join(f"{key}={_text_of(value)}" for key, value in steps.items())

    def __call__(self, pixels: AnyArray, *, is_grey: bool) -> NDArray[np.float32]:
        """Return a picture in the shape (colours, height, width).

        Raises:
            ValueError: ``pixels`` is not a picture, or ``mean`` and ``std`` do not fit a grey one.
        """
        if is_grey and (self.mean[1:] or self.std[1:]):
            raise ValueError("the model takes grey images, so mean and std need one number")
        if pixels.dtype == np.uint16:
            from PIL import Image

            # Pillow has no 16-bit colours, but resizes single planes of floats.
            planes = [
                self._cut(Image.fromarray(one)) for one in _planes_of(pixels, is_grey=is_grey)
            ]
            numbers = np.stack([*map(np.asarray, planes)]).clip(0, _WHITE)
        else:
            has_colours = pixels.shape[2:] in (((), (1,)) if is_grey else ((3,),))
            if self.resize or self.crop or not (has_colours and pixels.size):
                pixels = np.asarray(self._cut(_eight_bits(pixels, is_grey=is_grey)))
            # With the colours first, each step runs over whole planes, which is much quicker.
            numbers = np.atleast_3d(pixels).transpose(2, 0, 1).astype(np.float32, order="C")
        numbers /= np.float32(self.scale or _white_in(pixels))
        if self.mean:
            numbers -= np.array(self.mean, np.float32)[:, None, None]
        if self.std:
            numbers /= np.array(self.std, np.float32)[:, None, None]
        return np.asarray(numbers, np.float32)

    def doubles(self, size: tuple[int, ...]) -> bool:
        """Return whether ``resize`` makes a picture at least twice as high and twice as wide."""
        sides = size if self.resize[1:] else (min(size),)
        return all(new >= 2 * old for new, old in zip(self.resize, sides, strict=True))

    def _cut(self, picture: Picture) -> Picture:
        """Resize and crop a picture."""
        from PIL.Image import Resampling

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
            # torchvision rounds a margin that it cuts off, but not one that it adds.
            margins = (picture.width - width) / 2, (picture.height - height) / 2
            left, top = (round(margin) if margin > 0 else int(margin) for margin in margins)
            picture = picture.crop((left, top, left + width, top + height))
        return picture


def ask_for_steps(paper_steps: str = "") -> str:
    """Say what a network needs whose weights come without steps; see :class:`.Job`."""
    form = spell_either(
        command="--prepare resize=SIDE crop=SIDE scale=255 mean=R,G,B std=R,G,B",
        call="prepare={'resize': SIDE, 'crop': SIDE, 'scale': 255, 'mean': (R, G, B), "
        "'std': (R, G, B)}",
    )
    paper = f".  Those of poqi paper outputs are --prepare {paper_steps}" if paper_steps else ""
    return (
        "its weights do not say how to prepare images, and a guess can cost much accuracy; fill in "
        f"the steps of its training, and leave out those that it had not, but give scale=1 if it "
        f"took pixels up to 255: {form}.  For one model, write them after its name, as in "
        f"?scale=255&mean=0.5{paper}"
    )


class UsualSteps(NamedTuple):
    """The steps that come with a network's weights, if it has a ``transform``.

    Attributes:
        steps: the steps, which describe the ``transform`` and are the base for the user's changes.
        transform: the library's own transform for published weights; None if there is none.
        own_resize: how the transform resizes, if ``steps`` cannot say that.
        has_published_weights: True if PoQI has itself loaded the weights that these steps are for.
    """

    steps: Preparation = Preparation()
    transform: Callable[[object], object] | None = None
    library: str = ""
    own_resize: str = ""
    has_published_weights: bool = False


class ImagePreparer:
    """Function that prepares the images of one network, and remembers what it has done."""

    def __init__(
        self, usual: UsualSteps, for_all: GivenPreparation | None, own: Mapping[str, object]
    ) -> None:
        """Combine the usual steps with the user's for all models, and the model's ``own``.

        Raises:
            ModelLoadError: a key or a value is invalid.
        """
        shared = {} if for_all is None or callable(for_all) else for_all
        self._usual = usual
        self._changes = {*shared, *own}
        self._steps = usual.steps.changed(shared).changed(own)
        self._function = for_all if callable(for_all) and not own else None
        self.done: set[str] = set()
        """How the inputs so far were prepared."""
        self._warnings: set[str] = set()
        self._chosen: dict[tuple[bool, bool], tuple[str, ImageSteps]] = {}
        if usual.own_resize and self._changes and "resize" not in self._changes:
            raise ModelLoadError(
                f"{usual.library} resizes with {usual.own_resize}, which PoQI's steps cannot do; "
                "to change any step, also give resize"
            )
        if callable(for_all) and own:
            self._warnings.add(f"its own steps replace {setting('prepare')}")
        if "interpolation" in self._changes and not self._steps.resize:
            self._warnings.add("interpolation has no effect without resize")

    @property
    def is_changed(self) -> bool:
        """True if the user has said anything about the preparation."""
        return bool(self._changes or self._function)

    @property
    def lacks_steps(self) -> bool:
        """True if neither the user nor the weights say how to prepare images."""
        return self._usual.transform is None and not self.is_changed

    def steps_for(self, kind: ImageKind, *, is_grey: bool) -> ImageSteps:
        """Return the steps that give an array or a tensor, with its colours first."""
        return self._choose(is_grey=is_grey, is_deep=kind.is_deep)[1]

    def use_steps(self, kind: ImageKind, *, is_grey: bool) -> ImageSteps:
        """Return the same, and remember that the network gets such an image.

        Raises:
            ModelLoadError: the steps are unknown.
        """
        if self.lacks_steps:
            raise ModelLoadError(ask_for_steps())
        how, steps = self._choose(is_grey=is_grey, is_deep=kind.is_deep)
        self.done.add(how)
        if kind.is_deep and self._function:  # ToTensor and its like would not scale such an image.
            self._warnings.add(EIGHT_BITS)
        return steps

    def _choose(self, *, is_grey: bool, is_deep: bool) -> tuple[str, ImageSteps]:
        """Return the words for some steps, and the steps."""
        if known := self._chosen.get((is_grey, is_deep)):
            return known
        usual = self._usual
        steps = self._steps._replace(scale=self._steps.scale or (_WHITE if is_deep else 255.0))
        apply: Callable[[AnyArray], object]
        if self._function is not None:
            how, key = "your function", f"function {id(self._function)}"
            apply = partial(_on_picture, self._function, is_grey=is_grey)
        elif usual.transform is None or self._changes or (is_grey and steps.mean[1:]):
            how, key, apply = str(steps), repr(steps), partial(steps.__call__, is_grey=is_grey)
        else:
            how = " ".join(filter(None, (str(steps), usual.own_resize, f"({usual.library}'s own)")))
            key = f"{steps!r} {usual.transform!r}"
            apply = partial(
                _on_planes if is_deep else _on_picture, usual.transform, is_grey=is_grey
            )
        images = f"{'16-bit ' if is_deep else ''}{'grey' if is_grey else 'RGB'} images"
        known = f"{images}: {how}", ImageSteps(f"{images}: {key}", apply)
        self._chosen[is_grey, is_deep] = known
        return known

    def doubt_about(self, sizes: Iterable[tuple[int, ...]]) -> str:
        """Doubt a size that nobody has chosen, if it doubles most ``sizes``; else return ""."""
        usual = self._usual
        is_chosen = usual.has_published_weights or self._function or "resize" in self._changes
        if is_chosen or not self._steps.resize:
            return ""
        are_doubled = [*map(self._steps.doubles, sizes)]
        if 2 * sum(are_doubled) <= len(are_doubled):
            return ""
        # Alone, resize would also change the crop.
        same = f"resize={_text_of(self._steps.resize)} crop={_text_of(self._steps.crop)}"
        without = f" without {usual.own_resize}" if usual.own_resize else ""
        return (
            f"{usual.library}'s steps would enlarge the images to at least twice their size, and "
            f"its weights do not say whether it was trained so; with {setting('prepare')}, give "
            f"resize=none crop=none for their own size, or for enlarged images{without}, {same}"
        )

    def description(self) -> str:
        """Say how the inputs so far were prepared."""
        return "; ".join(sorted(self.done))

    def warnings(self) -> list[str]:
        """Say what the user may not expect."""
        return sorted(self._warnings)


def _on_picture(
    transform: Callable[[object], object], pixels: AnyArray, *, is_grey: bool
) -> object:
    return transform(_eight_bits(pixels, is_grey=is_grey))


def _on_planes(transform: Callable[[object], object], pixels: AnyArray, *, is_grey: bool) -> object:
    import torch

    return transform(torch.from_numpy(_planes_of(pixels, is_grey=is_grey) / _WHITE))


def _white_in(pixels: AnyArray) -> int:
    return _WHITE if pixels.dtype == np.uint16 else 255


def _eight_bits(pixels: AnyArray, *, is_grey: bool) -> Picture:
    picture = picture_of(pixels)
    return picture.convert("L") if is_grey else picture


def _planes_of(pixels: AnyArray, *, is_grey: bool) -> NDArray[np.float32]:
    """Return a 16-bit picture as floats of the shape (colours, height, width), without alpha.

    Raises:
        ValueError: it has too many colours.
    """
    planes = np.atleast_3d(pixels).transpose(2, 0, 1)
    if len(planes) > 4:
        raise ValueError(f"an image has up to 4 channels, not the shape {pixels.shape}")
    if len(planes) < 3:
        planes = planes[:1].repeat(1 if is_grey else 3, axis=0)
    elif is_grey:
        planes = np.tensordot(_LUMA, planes[:3], 1)[None]
    return np.ascontiguousarray(planes[:3], np.float32)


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
        raise ModelLoadError(f"images are prepared by {', '.join(_KEYS)}, not by {key!r}")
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
