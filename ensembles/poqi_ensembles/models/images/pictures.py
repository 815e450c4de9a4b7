"""Read pictures as a viewer shows them: upright, and with a palette or CMYK converted to RGB.

A picture with transparent parts is refused, because its colours depend on the background.  Only a
network gets it, as from ``ImageFolder``.
"""

import re
import sys
import warnings
from contextlib import AbstractContextManager, nullcontext, suppress
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from poqi_ensembles.models.model import Inputs

if TYPE_CHECKING:
    from PIL.Image import Image as Picture
    from PIL.ImageFile import ImageFile

ENDINGS = frozenset(
    f".{ending}"
    for ending in [
        "avif",
        "bmp",
        "gif",
        "jfif",
        "jpeg",
        "jpg",
        "pbm",
        "pgm",
        "png",
        "ppm",
        "tif",
        "tiff",
        "webp",
    ]
)
"""Extensions of the files that are taken for pictures in a folder or a table."""

MOST_PIXELS = 80_000_000

_THUMBNAIL = 160
"""Length in pixels of a thumbnail's longer side."""

_ORIENTATION = 0x0112
"""The EXIF tag that says how a photo is turned."""

_AS_THEY_ARE = ("L", "LA", "RGB", "RGBA", "I", "I;16", "I;16B", "I;16L", "I;16N", "F")
"""Pillow colour modes that need no conversion.  All others become grey or RGB."""

_OF_16_BITS = ("PNG", "PPM")
"""Picture formats with at most 16 bits per grey pixel, which Pillow may return as 32 bits."""

_DEEP_COLOURS = re.compile(r"\bRGB[AX]?;16[BLN]\b")
"""Pattern for Pillow's raw modes with 16 bits for each colour."""

_TRANSPARENT = ("LA", "PA", "La", "RGBA", "RGBa")

_WITH_A_COVER = ("MPO", "PSD")
"""Multi-frame picture formats of which only the first frame is read, as in most viewers."""


class NoPictureError(ValueError):
    """Error for a file that is not a picture."""


def pixels_in(
    path: Path | BytesIO,
    most_pixels: int = MOST_PIXELS,
    *,
    is_deep: bool = False,
    is_rgb: bool = False,
) -> Inputs:
    """Read the pixels of a picture.  With ``is_deep``, 16 bits are kept in colour as in grey.

    With ``is_rgb``, it is read as ``ImageFolder`` does: its first frame, in RGB without alpha.

    Raises:
        ValueError: the picture is damaged, too large or partly transparent, or the file has several
            pictures.
    """
    from PIL import Image, UnidentifiedImageError

    try:
        with refusing_bombs():
            with Image.open(path) as image:
                if image.width * image.height > most_pixels:
                    raise Image.DecompressionBombError
                has_frames = getattr(image, "n_frames", 1) > 1
                if has_frames and image.format not in _WITH_A_COVER and not is_rgb:
                    raise ValueError("it holds several images; save the one that you mean")
                if not (is_deep and _has_deep_colours(image)):
                    return _pixels_of(image, is_rgb=is_rgb)
                high = _pixels_of(image).astype(np.uint16)
            with Image.open(path) as image:
                return np.asarray(high << 8 | _low_bytes(image).astype(np.uint16), np.uint16)
    except UnidentifiedImageError:
        raise NoPictureError("it is not an image that Pillow reads") from None
    except Image.DecompressionBombError, Image.DecompressionBombWarning:
        raise ValueError(
            f"the image is too large; it may have up to {most_pixels:,} pixels, so make it "
            "smaller, for instance 2,000 pixels wide"
        ) from None


def size_in(path: Path | BytesIO) -> tuple[int, int] | None:
    """Return a picture's height and width as its header has them; None if it cannot be read."""
    from PIL import Image

    too_large = Image.DecompressionBombError, Image.DecompressionBombWarning
    unreadable = suppress(OSError, ValueError, EOFError, SyntaxError, *too_large)
    with unreadable, refusing_bombs(), Image.open(path) as image:
        return image.height, image.width
    return None


def refusing_bombs() -> AbstractContextManager[object]:
    """Make Pillow's warning about a huge picture an error in a ``with`` block.

    All threads have the same filters.  So whoever lets several read pictures enters this first.
    """
    with suppress(ImportError):  # Bare pixels need no Pillow.
        from PIL.Image import DecompressionBombWarning

        if ("error", None, DecompressionBombWarning, None, 0) not in warnings.filters:
            return warnings.catch_warnings(action="error", category=DecompressionBombWarning)
    return nullcontext()


def _has_deep_colours(image: ImageFile) -> bool:
    return bool(image.tile) and all(_DEEP_COLOURS.search(str(tile[3])) for tile in image.tile)


def _low_bytes(image: ImageFile) -> Inputs:
    """Read the low bytes of 16-bit colours.

    Pillow keeps only the high byte of each colour, so it is told that the two are swapped.
    """
    native = "B" if sys.byteorder == "little" else "L"

    def swapped(mode: str) -> str:
        return mode[:-1] + {"B": "L", "L": "B", "N": native}[mode[-1]]

    tiles = []
    for tile in image.tile:
        settings = tile.args
        if isinstance(settings, tuple):
            settings = (swapped(settings[0]), *settings[1:])
        else:
            settings = swapped(str(settings))
        tiles.append(tile._replace(args=settings))
    image.tile = tiles
    return _pixels_of(image)


def is_picture(given: object) -> bool:
    """Return whether an object is a Pillow image, or bytes that begin as a picture's file does."""
    if not isinstance(given, bytes):
        return "PIL.Image" in sys.modules and isinstance(given, sys.modules["PIL.Image"].Image)
    from PIL import Image

    with suppress(OSError, ValueError, Image.DecompressionBombError), Image.open(BytesIO(given)):
        return True
    return False


def with_pixels(inputs: object) -> object:
    """Convert any Pillow images among ``inputs`` to arrays of pixels.

    Raises:
        ValueError: a picture has transparent parts, so its colours depend on the background.
    """
    pillow = sys.modules.get("PIL.Image")
    if pillow is None or not isinstance(inputs, list | tuple | pillow.Image):
        return inputs
    listed = inputs if isinstance(inputs, list | tuple) else [inputs]
    return [_pixels_of(one) if isinstance(one, pillow.Image) else one for one in listed]


def _pixels_of(image: Picture, *, is_rgb: bool = False) -> Inputs:
    """Return the pixels of a picture, with the same data type for every version of Pillow."""
    image.load()
    upright = image
    if image.getexif().get(_ORIENTATION, 1) != 1:  # Pillow would copy an upright one, too.
        from PIL import ImageOps

        upright = ImageOps.exif_transpose(image)
    has_8_bits = not image.mode.startswith(("I", "F"))  # Converting would clip the others.
    if not (is_rgb and has_8_bits):
        upright = _as_seen(upright)
    elif upright.mode != "RGB":
        upright = upright.convert("RGB")
    pixels = np.asarray(upright)
    if pixels.dtype == np.int32 and image.format in _OF_16_BITS:
        return pixels.astype(np.uint16)
    return pixels.astype(pixels.dtype.newbyteorder("="), copy=False)


def _as_seen(image: Picture) -> Picture:
    """Convert a picture to the colours that a viewer shows, resolving a palette or CMYK to RGB.

    Raises:
        ValueError: parts of the picture are transparent, so its colours depend on the background.
    """
    if image.mode in _TRANSPARENT or "transparency" in image.info:
        least_opaque, _ = image.convert("RGBA").getchannel("A").getextrema()
        if least_opaque != 255:
            raise ValueError(
                "parts of the image are transparent, so it looks different on every background; "
                "save it with the background that you mean"
            )
    if image.mode in _AS_THEY_ARE:
        return image
    return image.convert("L" if image.mode == "1" else "RGB")


def picture_of(pixels: object) -> Picture:
    """Convert the pixels of a grey or coloured picture to RGB.

    Raises:
        ValueError: ``pixels`` is not a picture.
    """
    from PIL import Image

    array = np.asarray(pixels)
    if array.dtype == np.uint16:
        array = array >> 8
    is_whole = array.dtype.kind in "iu" and array.size
    is_whole = is_whole and (array.dtype == np.uint8 or 0 <= array.min() <= array.max() <= 255)
    if not is_whole or array.ndim not in (2, 3) or array.shape[2:] > (4,):
        given = f"{array.dtype} of shape {array.shape}" if array.ndim else type(pixels).__name__
        raise ValueError(
            "the model takes images, with whole numbers from 0 to 255 in the shape (height, "
            f"width, colours), not {given}"
        )
    if array.shape[2:] == (1,):
        array = array[..., 0]
    picture = Image.fromarray(array.astype(np.uint8, copy=False))
    return picture if picture.mode == "RGB" else picture.convert("RGB")


def thumbnail_of(pixels: object) -> bytes:
    """Return a small JPEG of a picture.

    Raises:
        ValueError: ``pixels`` is not a picture.
    """
    picture, saved = picture_of(pixels), BytesIO()
    picture.thumbnail((_THUMBNAIL, _THUMBNAIL))
    picture.save(saved, "JPEG", quality=80)
    return saved.getvalue()
