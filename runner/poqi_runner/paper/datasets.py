"""The paper's data sets: image size, number of classes, and download location.

A data set is read from two files in a folder that the user names, such as ``svhn_train.npz`` and
``svhn_test.npz``.  Each file has the arrays ``images`` (samples, height, width[, channels]; uint8)
and ``labels``.  The folder can also have the published files, as torchvision keeps them.  If the
user does not name a folder, torchvision downloads the data set once.
"""

import hashlib
import os
import sys
from contextlib import redirect_stdout, suppress
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError
from poqi_runner.numpy_files import read_arrays
from poqi_runner.paper.outputs import CLASS_NAMES

_PUBLISHED_FILES = {
    "cifar10": "cifar-10-batches-py",
    "fashion_mnist": "FashionMNIST",
    "svhn": "{split}_32x32.mat",
}
"""Data set -> the file or folder in which torchvision keeps it."""

_FAILURES = (ImportError, OSError, RuntimeError, ValueError, AssertionError)
"""What torchvision raises for missing and damaged files."""


class Normalisation(NamedTuple):
    """Mean and standard deviation of each channel, for pixels scaled to 0 to 1."""

    mean: tuple[float, ...]
    deviation: tuple[float, ...]


class DataSet(NamedTuple):
    """Data set for training and testing networks.

    Attributes:
        name: the name on the command line.
        title: the name in the paper.
        channels: 1 for grey images, 3 for colour.
        edge: the height and width of an image in pixels.
        normalisation: the mean and standard deviation of the training images.
        class_names: the published name of each class.
    """

    name: str
    title: str
    channels: int
    edge: int
    classes: int
    normalisation: Normalisation
    class_names: tuple[str, ...] = ()


DATA_SETS = (
    DataSet(
        "cifar10",
        "CIFAR-10",
        3,
        32,
        10,
        Normalisation((0.4914, 0.4822, 0.4465), (0.2023, 0.1994, 0.2010)),
        tuple(CLASS_NAMES["cifar10"].split()),
    ),
    DataSet(
        "fashion_mnist",
        "Fashion-MNIST",
        1,
        28,
        10,
        Normalisation((0.2860,), (0.3530,)),
        (
            "T-shirt/top",
            "Trouser",
            "Pullover",
            "Dress",
            "Coat",
            "Sandal",
            "Shirt",
            "Sneaker",
            "Bag",
            "Ankle boot",
        ),
    ),
    DataSet(
        "svhn",
        "SVHN",
        3,
        32,
        10,
        Normalisation((0.4377, 0.4438, 0.4728), (0.1980, 0.2010, 0.1970)),
        tuple("0123456789"),
    ),
)


class Samples(NamedTuple):
    """Images of a data set with their labels, for training or for testing.

    Attributes:
        images: uint8, shape (samples, height, width, channels).
        labels: int64, shape (samples,).
    """

    images: NDArray[np.uint8]
    labels: NDArray[np.int64]

    def sha256(self) -> str:
        """Compute a hash of the images and labels that is independent of the file format."""
        content = hashlib.sha256(np.ascontiguousarray(self.images).tobytes())
        content.update(self.labels.astype("<i8").tobytes())
        return content.hexdigest()


def data_set(name: str) -> DataSet:
    """Return the data set with this name.

    Raises:
        DataError: there is no such data set.
    """
    for found in DATA_SETS:
        if found.name == name:
            return found
    known = ", ".join(known.name for known in DATA_SETS)
    raise DataError(f"there is no data set {name!r}; the data sets are {known}")


def data_folder() -> str | None:
    """Return the folder with data sets that the environment variable ``POQI_DATA`` names."""
    return os.environ.get("POQI_DATA")


def load_samples(described: DataSet, split: str, folder: Path | None, cache: Path) -> Samples:
    """Load the images and labels for training or for testing, in the order of the data set.

    ``split`` is ``train`` or ``test``.  If ``folder`` is None, torchvision downloads the data set,
    and keeps it in ``cache``.

    Raises:
        DataError: a file is missing or damaged, its images or labels do not match the data set, or
            the download failed.
    """
    if folder is None:
        return _checked(described, *download(described, split, cache), cache)
    path = folder / f"{described.name}_{split}.npz"
    if not path.exists():
        return _load_published(described, split, path)
    with TaskProgress("reading the images"):
        arrays = read_arrays(path)
    if not {"images", "labels"} <= arrays.keys():
        raise DataError(f"{path} must have the arrays images and labels, not {', '.join(arrays)}")
    return _checked(described, arrays["images"], arrays["labels"], path)


def _load_published(described: DataSet, split: str, missing: Path) -> Samples:
    """Load the published files in the folder of a ``missing`` file of arrays, and download none."""
    folder = missing.parent
    path = folder / _PUBLISHED_FILES[described.name].format(split=split)
    if not path.exists():
        raise DataError(
            f"{folder} does not have the {split} split of {described.title}: no {missing.name} "
            f"with the arrays images and labels, nor torchvision's {path.name}"
        )
    try:
        with TaskProgress("reading the images"):
            arrays = _read_with_torchvision(described, split, folder, downloads=False)
    except ImportError as error:
        raise DataError(f"cannot read {path} ({error}); pip install torchvision scipy") from None
    except _FAILURES:
        raise DataError(
            f"{path} is incomplete or damaged; without --data and POQI_DATA, {described.title} is "
            "downloaded"
        ) from None
    return _checked(described, *arrays, path)


def _checked(described: DataSet, images: AnyArray, labels: AnyArray, origin: Path) -> Samples:
    if images.ndim == 3:
        images = images[..., np.newaxis]
    shape = (described.edge, described.edge, described.channels)
    if (
        images.dtype != np.uint8
        or images.shape[1:] != shape
        or labels.dtype.kind not in "iu"
        or labels.shape != (len(images),)
        or not np.isin(labels, np.arange(described.classes)).all()
    ):
        raise DataError(
            f"{origin} has images of {images.dtype} and shape {images.shape[1:]} with labels of "
            f"{labels.dtype} and shape {labels.shape}; those of {described.title} are uint8 of "
            f"shape {shape}, with a label from 0 to {described.classes - 1} for each"
        )
    return Samples(images.astype(np.uint8, copy=False), labels.astype(np.int64))


def download(described: DataSet, split: str, cache: Path) -> tuple[AnyArray, AnyArray]:
    """Download images and labels with torchvision, or take them from an earlier download.

    ``split`` is ``train`` or ``test``.  A download is announced on stderr.

    Returns:
        Images of shape (samples, height, width[, channels]), and labels.

    Raises:
        DataError: torchvision is not installed, or the download failed.
    """
    try:
        with TaskProgress("reading the images"), suppress(RuntimeError):
            return _read_with_torchvision(described, split, cache, downloads=False)
        print_message(
            f"downloading {described.title} to {cache}; --data or POQI_DATA names a local copy",
            sys.stderr,
        )
        cache.mkdir(parents=True, exist_ok=True)
        with redirect_stdout(sys.stderr):
            return _read_with_torchvision(described, split, cache, downloads=True)
    except _FAILURES as error:
        reason = " ".join(str(error).split())[:200]
        raise DataError(
            f"torchvision cannot download {described.title} to {cache} ({reason}); name a local "
            "folder with --data or POQI_DATA, or pip install torchvision scipy"
        ) from None


def _read_with_torchvision(
    described: DataSet, split: str, folder: Path, *, downloads: bool
) -> tuple[AnyArray, AnyArray]:
    from torchvision import datasets

    if described.name == "svhn":  # Torchvision turns its label 10 into the digit 0.
        svhn = datasets.SVHN(str(folder), split=split, download=downloads)
        return svhn.data.transpose(0, 2, 3, 1), svhn.labels
    kind = datasets.CIFAR10 if described.name == "cifar10" else datasets.FashionMNIST
    found = kind(str(folder), train=split == "train", download=downloads)
    return np.asarray(found.data), np.asarray(found.targets)
