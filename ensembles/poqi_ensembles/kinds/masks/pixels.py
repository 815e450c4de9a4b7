"""Read segmentation masks picture by picture: arrays, or PNG, TIFF and BMP files of class numbers.

Pictures may differ in size.  The value 255 marks a pixel to *ignore*, as in Pascal VOC and
Cityscapes, except in masks of only 0 and 255, and in masks with classes that go as high.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import accumulate, pairwise
from math import prod
from pathlib import Path
from statistics import median_low
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.output import protect
from poqi_common.result_files import is_result
from poqi_common.words import counted, inflected
from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.kinds.classes.scores import axes_of_probabilities, with_classes_last
from poqi_ensembles.reading.answers import MatchedAnswers
from poqi_ensembles.reading.containers import as_cells
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_ensembles.reading.folders import in_natural_order
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, naming_lack_of_memory
from poqi_runner.votes import NodeAnswers, labels_or_abstentions

IGNORED = 255
"""Value of a pixel that has no class."""

MOST_PIXELS = 1 << 29
"""Limit on the pixels of all models' masks together, whose votes then take 4 GB."""

_ENDINGS = (".png", ".tif", ".tiff", ".bmp")
"""File extensions of lossless picture formats.  JPEG would alter the class numbers."""

type Shape = tuple[int, ...]


class MaskAnswers(NamedTuple):
    """Masks of all models: the input of a vote.

    Attributes:
        answers: the class of each pixel.  If all pictures have one size, the shape is (models,
            pictures, rows, columns); otherwise (models, 1, pixels), one picture after the other.
        pictures: the names of the pictures; empty if they have none.
        shapes: the shape of each picture.
    """

    answers: NodeAnswers
    pictures: tuple[Hashable, ...]
    shapes: tuple[Shape, ...]


def mask_files(paths: Sequence[Path], names: Mapping[Path, str]) -> dict[str, dict[str, Path]]:
    """Find the pictures of each model, without opening them.

    Args:
        paths: one picture or folder of pictures per model; or a single folder with one subfolder
            per model.
        names: the user's name for the model at a path, if there is one.

    Returns:
        Model name -> what :func:`pictures_in` returns for it.  Empty if there are no pictures.

    Raises:
        DataError: it is unclear which model a picture belongs to.
    """
    if len(paths) == 1 and paths[0].is_dir():
        if pictures_in(paths[0]):
            raise DataError(
                f"{paths[0]} contains images, but it is unclear which model each belongs to; "
                "make a folder for each model in it, or name one image for each: --outputs "
                "a.png b.png"
            )
        paths = sorted(paths[0].iterdir(), key=lambda path: in_natural_order(path.name))
    found = {path: held for path in paths if (held := pictures_in(path))}
    models = {
        names.get(path, path.name if path.is_dir() else path.stem): held
        for path, held in found.items()
    }
    if len(models) < len(found):
        raise DataError("several models have the same name; name each image after its model")
    return models


def pictures_in(path: Path) -> dict[str, Path]:
    """Return the pictures in a folder by name, without ending; a single picture is called ""."""
    held = (
        sorted(path.iterdir(), key=lambda one: in_natural_order(one.name))
        if path.is_dir()
        else [path]
    )
    return {
        "" if one is path else one.stem: one
        for one in held
        # macOS writes a file ._a.png beside a.png.
        if one.suffix.lower() in _ENDINGS and not one.name.startswith("._") and not is_result(one)
    }


def hold_pictures(paths: Sequence[Path]) -> bool:
    """Return whether any path is a picture, or contains one directly or in a subfolder."""
    folders = [path for path in paths if path.is_dir()]
    inner = [path for folder in folders for path in folder.iterdir()]
    return any(map(pictures_in, [*paths, *inner]))


def come_by_picture(models: Mapping[str, object]) -> bool:
    """Return whether most models give a dict or list of pictures, and not one array for all."""
    several = [
        isinstance(own, Mapping) or (isinstance(own, list | tuple) and any(map(_is_picture, own)))
        for own in models.values()
    ]
    return 2 * sum(several) > len(several)


def _is_picture(cell: object) -> bool:
    """Return whether an object is a picture of Pillow, or numbers in rows and columns."""
    if isinstance(cell, np.ndarray) and cell.dtype.kind not in "biuf":
        return False
    return getattr(cell, "ndim", 0) > 1 or hasattr(cell, "getbands")


def read_masks(matched: MatchedAnswers, classes: Sequence[Hashable] = ()) -> MaskAnswers:
    """Read each model's mask of each picture: an array, the path of a picture, or None.

    A model abstains, with a warning, where its mask is missing, invalid or of another size than
    most.  ``classes`` contains the names of the classes, if they have any.

    Raises:
        DataError: half of the masks of a picture are invalid, or there are too many pixels.
    """
    _check_size(matched)
    faults: dict[str, list[str]] = {name: [] for name in matched.nodes}
    pictures: list[dict[str, NDArray[np.int32]]] = []
    names = [*matched.samples]
    for index, cells in enumerate(zip(*matched.nodes.values(), strict=True)):
        where = f"image {matched.samples[index] if matched.samples else index}".strip()
        masks, wrong = _masks_of_picture(dict(zip(faults, cells, strict=True)), classes, where)
        if not masks:
            if len(names) < 2:
                raise DataError(next(iter(wrong.values()), f"no model has a mask for {where}"))
            del names[len(pictures)]  # Liars may have named it: none has a valid mask.
            continue
        pictures.append(masks)
        for name in faults.keys() - masks.keys():
            faults[name].append(wrong.get(name, f"there is no mask for {where}"))
    matched = matched._replace(samples=tuple(names))
    shapes = tuple(next(iter(masks.values())).shape for masks in pictures)
    votes = np.full((len(faults), sum(map(prod, shapes))), ABSTAINS)
    for row, name in zip(votes, faults, strict=True):
        for part, masks in zip(split_pixels(row, shapes), pictures, strict=True):
            part[...] = masks.pop(name, ABSTAINS)
    warnings = tuple(
        f"{name} abstains in {len(own):,} of {counted(len(shapes), 'image')}: {own[0]}"
        for name, own in faults.items()
        if own
    )
    samples: tuple[Hashable, ...] = ()
    if len({*shapes}) > 1:
        votes = votes[:, np.newaxis]
    elif matched.samples == ("",):
        votes = votes.reshape(len(votes), *shapes[0])
    else:
        votes, samples = votes.reshape(len(votes), len(shapes), *shapes[0]), matched.samples
    answers = NodeAnswers(votes, (*faults,), tuple(classes), samples, warnings)
    return MaskAnswers(without_ignored(answers), matched.samples, shapes)


def split_pixels[Pixel: np.int64 | np.float64 | np.bool_ | np.object_](
    pixels: NDArray[Pixel], shapes: Sequence[Shape]
) -> Iterator[NDArray[Pixel]]:
    """Yield a view of each picture in an array that has the pixels of one after the other."""
    starts = pairwise(accumulate(map(prod, shapes), initial=0))
    for shape, (start, end) in zip(shapes, starts, strict=True):
        yield pixels.reshape(-1)[start:end].reshape(shape)


def without_ignored(answers: NodeAnswers) -> NodeAnswers:
    """Let each model abstain at the pixels that it marks as ignored; this changes the votes.

    There is a doubt if the foreground is 1 for some models, and 255 for others.
    """
    if answers.scores is not None or len(answers.classes) > IGNORED:
        return answers
    highest = Counter[int]()
    for own in answers.labels:
        if _has_ignored(own):
            own[own == IGNORED] = ABSTAINS
        highest[int(own.max())] += 1
    if not (fewer := min(highest[1], highest[IGNORED])):
        return answers
    warning = Doubt(
        "the foreground is 1 for some models and 255 for others; save all masks with one of them",
        topic=topic_for(fewer, highest.total()),
    )
    return answers._replace(warnings=(*answers.warnings, warning))


def _has_ignored(masks: AnyArray) -> bool:
    """Return whether 255 marks ignored pixels in masks, and is not a class."""
    if masks.max(initial=0) != IGNORED:
        return False
    return bool(0 < masks.max(initial=0, where=masks != IGNORED) < IGNORED - 1)


def counted_pixels(
    truth: AnyArray, agreed: NDArray[np.int64]
) -> tuple[AnyArray, NDArray[np.bool_]]:
    """Return true masks with the foreground of the ``agreed`` ones, and the pixels that count."""
    highest = agreed.max(initial=0)
    if highest < IGNORED and (_has_ignored(truth) or highest > 1):
        return truth, (truth >= 0) & (truth != IGNORED)
    if {highest, truth.max(initial=0)} == {1, IGNORED}:
        truth = np.where(truth > 0, highest, truth)
    return truth, truth >= 0


def true_masks(files: Mapping[str, Path], read: MaskAnswers) -> tuple[AnyArray, list[str]]:
    """Read the true masks, matched by name.

    Returns:
        ``(masks, warnings)``.  The masks have the shape of one model's votes, and -1 for the pixels
        of pictures without a true mask.

    Raises:
        DataError: no picture has a true mask, or one is invalid or has another size.
    """
    names = [*map(str, read.pictures)]
    if len(files) == len(names) == 1 and "" in (*files, *names):
        names = [*files]
    missing = [name for name in names if name not in files]
    if len(missing) == len(names):
        raise DataError(
            f"there is no true mask for the image {names[0]!r}, nor for any other; save the true "
            "masks as images with the same names as the models' masks"
        )
    truth = np.full(read.answers.labels.shape[1:], ABSTAINS)
    for name, part in zip(names, split_pixels(truth, read.shapes), strict=True):
        if name in files:
            mask = _mask(files[name], ())
            if mask.shape != part.shape:
                raise DataError(
                    f"{files[name]} has the shape {mask.shape}, and the models' masks {part.shape}"
                )
            part[...] = mask
    note = (
        f"{len(missing):,} of {counted(len(names), 'image')} "
        f"{inflected(len(missing), 'has', 'have')} no true mask, and "
        f"{inflected(len(missing), 'is', 'are')} not compared"
    )
    return truth, [f"{note}, such as {name}" for name in missing[:1]]


def _check_size(matched: MatchedAnswers) -> None:
    """Refuse more than :data:`MOST_PIXELS` pixels, before any picture is decoded.

    Raises:
        DataError: there are too many.
    """
    pictures = zip(*matched.nodes.values(), strict=True)
    total = len(matched.nodes) * sum(median_low(map(_pixels_in, cells)) for cells in pictures)
    if total > MOST_PIXELS:
        raise DataError(
            f"the masks of all models have {total:,} pixels, and the limit is {MOST_PIXELS:,}; "
            "take fewer images at a time"
        )


def _pixels_in(cell: object) -> int:
    """Return the number of pixels that the header of a picture names; 0 for anything else."""
    if isinstance(cell, Path):
        with suppress(ModuleNotFoundError):
            from PIL import Image

            with (
                suppress(OSError, ValueError, Image.DecompressionBombError),
                Image.open(cell) as image,
            ):
                return image.width * image.height * int(getattr(image, "n_frames", 1))
    return 0


def _masks_of_picture(
    cells: Mapping[str, object], classes: Sequence[Hashable], where: str
) -> tuple[dict[str, NDArray[np.int32]], dict[str, str]]:
    """Return the valid masks of one picture, and what is wrong with the others, both by model.

    Raises:
        DataError: at least half of the models have an invalid mask.
    """
    masks, wrong = {}, {}
    sizes = {name: _pixels_in(cell) for name, cell in cells.items()}
    most = median_low([*filter(None, sizes.values())] or [0])
    for name, cell in cells.items():
        try:
            if sizes[name] > 2 * most:  # A small file can take gigabytes when it is decoded.
                raise DataError(f"{cell} has {sizes[name]:,} pixels, and others have {most:,}")
            if cell is not None:
                masks[name] = _mask(cell, classes)
        except ValueError as error:
            wrong[name] = str(error) if isinstance(cell, Path) else f"{where} of {name} {error}"
    for usual, _ in Counter(mask.shape for mask in masks.values()).most_common(1):
        for name in [name for name, mask in masks.items() if mask.shape != usual]:
            shape = masks.pop(name).shape
            wrong[name] = f"{where} of {name} has the shape {shape}, and that of others {usual}"
    if 2 * len(wrong) >= len(cells):
        raise DataError(next(iter(wrong.values())))
    return masks, wrong


def _mask(cell: object, classes: Sequence[Hashable]) -> NDArray[np.int32]:
    """Convert a picture, class numbers or scores to the class of each pixel; -1 if it has none.

    Raises:
        ValueError: the cell is not a mask.
    """
    array = _pixels_of(cell) if isinstance(cell, Path) else as_cells(cell)
    what = f"{cell} " if isinstance(cell, Path) else ""
    if array.ndim < 2 or not array.size or array.dtype.kind not in "biuf":
        raise DataError(f"{what}is not an array of numbers with rows and columns")
    known = np.nan_to_num(array, nan=ABSTAINS)
    is_whole = array.dtype.kind != "f" or (known == np.floor(known)).all()
    is_picture = isinstance(cell, Path) or hasattr(cell, "getbands")
    if array.ndim > 2 and not is_picture and (not is_whole or axes_of_probabilities(array)):
        scores = with_classes_last(array, len(classes))
        best = labels_or_abstentions(scores.reshape(1, -1, scores.shape[-1]))
        known = np.where(np.isnan(scores).any(axis=-1), ABSTAINS, best.reshape(scores.shape[:-1]))
    elif not is_whole and not ((array < 0) | (array > 1)).any():  # The output of a sigmoid.
        known = np.where(np.isnan(array) | (array == 0.5), ABSTAINS, array > 0.5)
    elif not is_whole:
        raise DataError(f"{what}has fractions that are neither classes nor probabilities")
    highest = len(classes) - 1 if classes else LARGEST_LABEL
    if known.min() < ABSTAINS or known.max(initial=0, where=known != IGNORED) > highest:
        raise DataError(f"{what}has a class that is not from 0 to {highest:,}")
    if classes and highest < IGNORED:
        known = np.where(known == IGNORED, ABSTAINS, known.astype(np.int32))
    return known.astype(np.int32)


def _pixels_of(path: Path) -> AnyArray:
    """Read a greyscale or palette picture; the pages of a TIFF are the slices of a volume.

    Raises:
        DataError: the file is damaged or in colour, or Pillow is not installed.
    """
    try:
        from PIL import Image, ImageSequence
    except ModuleNotFoundError:
        raise DataError(f"to read {path}, install Pillow: pip install pillow") from None
    protect(path)
    try:
        with naming_lack_of_memory(path), Image.open(path) as image:
            pages = np.stack([np.asarray(page) for page in ImageSequence.Iterator(image)])
            bands = [index for index, band in enumerate(image.getbands()) if band != "A"]
    except (OSError, ValueError, SyntaxError, Image.DecompressionBombError) as error:
        raise DataError(f"{path} is not an image, or is damaged or too large: {error}") from None
    if pages.ndim > 3:
        if (pages[..., bands] != pages[..., :1]).any():
            raise DataError(
                f"{path} is a colour image; save the class number of each pixel in a "
                "greyscale or palette image"
            )
        pages = pages[..., 0]
    return pages[0] if len(pages) == 1 else pages
