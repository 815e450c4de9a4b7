"""Data sets are read from local files or with torchvision, and damaged files are refused."""

import gzip
import sys
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import DATA_SETS, DataSet, Samples, data_set, load_samples

CIFAR, FASHION = data_set("cifar10"), data_set("fashion_mnist")


def made_up(described: DataSet, count: int) -> Samples:
    draw = np.random.default_rng(count)
    shape = (count, described.edge, described.edge, described.channels)
    images = draw.integers(0, 256, shape).astype(np.uint8)
    return Samples(images, np.arange(count) % described.classes)


def refusal(described: DataSet, folder: Path) -> str:
    with pytest.raises(DataError) as refused:
        load_samples(described, "test", folder, folder)
    assert "\n" not in str(refused.value)
    return str(refused.value)


@pytest.mark.parametrize("described", DATA_SETS)
def test_arrays_in_a_folder(described: DataSet, tmp_path: Path) -> None:
    """Greyscale images may lack the channel axis."""
    for split, count in (("train", 12), ("test", 5)):
        samples = made_up(described, count)
        images = samples.images[..., 0] if described.channels == 1 else samples.images
        labels = samples.labels.astype(np.uint8)
        np.savez(tmp_path / f"{described.name}_{split}.npz", images=images, labels=labels)
        loaded = load_samples(described, split, tmp_path, tmp_path)
        assert loaded.sha256() == samples.sha256()


@pytest.mark.parametrize(
    ("images", "labels"),
    [
        (np.zeros((2, 28, 28), np.uint8), np.zeros(2, int)),
        (np.zeros((2, 32, 32, 3)), np.zeros(2, int)),
        (np.zeros((2, 32, 32, 3), np.uint8), np.zeros(3, int)),
        (np.zeros((2, 32, 32, 3), np.uint8), np.zeros(2)),
        (np.zeros((2, 32, 32, 3), np.uint8), np.array([1, 10])),
    ],
)
def test_arrays_that_are_no_such_data_set(
    tmp_path: Path, images: NDArray[np.uint8], labels: NDArray[np.int64]
) -> None:
    np.savez(tmp_path / "cifar10_test.npz", images=images, labels=labels)
    assert "those of CIFAR-10 are uint8 of shape (32, 32, 3)" in refusal(CIFAR, tmp_path)


def test_missing_files_and_names() -> None:
    assert "does not have the test split of CIFAR-10" in refusal(CIFAR, Path("nowhere"))
    with pytest.raises(DataError, match="there is no data set 'imagenet'; the data sets are"):
        data_set("imagenet")


def save_idx(path: Path, magic: int, array: NDArray[np.uint8]) -> None:
    """Write an array in the IDX format of Fashion-MNIST, once plain and once compressed."""
    sizes = b"".join(size.to_bytes(4, "big") for size in array.shape)
    data = magic.to_bytes(4, "big") + sizes + array.tobytes()
    path.write_bytes(data)
    path.with_suffix(".gz").write_bytes(gzip.compress(data))


@pytest.mark.torch
def test_fashion_mnist_by_way_of_torchvision(tmp_path: Path) -> None:
    """Files that torchvision downloaded before are not downloaded again."""
    pytest.importorskip("torchvision", reason="torchvision is not installed")
    folder = tmp_path / "FashionMNIST" / "raw"
    folder.mkdir(parents=True)
    samples = made_up(FASHION, 9)
    for name in ("train", "t10k"):
        save_idx(folder / f"{name}-images-idx3-ubyte", 0x803, samples.images[..., 0])
        save_idx(folder / f"{name}-labels-idx1-ubyte", 0x801, samples.labels.astype(np.uint8))
    assert load_samples(FASHION, "test", None, tmp_path).sha256() == samples.sha256()


def test_without_torchvision(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "torchvision", None)
    with pytest.raises(DataError, match=r"cannot download CIFAR-10 to .* name a local folder"):
        load_samples(CIFAR, "test", None, tmp_path)
