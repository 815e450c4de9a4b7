"""Example digit classifiers and pictures of digits, for trying out a cluster.

``extensions/train_example_models.py`` trains the models.  They classify 96 to 98 % of new images
correctly.  They accept images of at least 8 by 8 pixels, grey or coloured, with white digits on
black.
"""

from functools import cache
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_cluster.inputs import Inputs
from poqi_runner.votes import softmax

_SIDE = 8
_CLASSES = 10
_WITH_OPACITY = 4
"""Number of channels of an RGBA image."""


@cache
def _arrays() -> dict[str, Inputs]:
    with np.load(Path(__file__).parent / "data" / "digits.npz") as file:
        return dict(file)


@cache
def _weights(name: str) -> NDArray[np.float64]:
    return _arrays()[name].astype(np.float64)


def images() -> list[tuple[int, NDArray[np.uint8]]]:
    """Return the test images as ``(digit, pixels)`` pairs; ``pixels`` has shape (8, 8)."""
    pixels = _arrays()["images"].astype(np.uint8) * np.uint8(15)
    return list(zip(_arrays()["digits"].tolist(), pixels, strict=True))


def write_images(folder: Path) -> None:
    """Write a picture of each digit into a new folder, for users to try out a new cluster."""
    from PIL import Image  # Lazy import: nodes do not need Pillow.

    folder.mkdir()
    for digit, pixels in images()[:_CLASSES]:
        Image.fromarray(pixels.repeat(8, axis=0).repeat(8, axis=1)).save(folder / f"{digit}.png")


def _pixels(inputs: Inputs) -> NDArray[np.float64]:
    """Scale images to 8 by 8, and return each as a row of 64 numbers from 0 to 1.

    Raises:
        ValueError: the inputs are not images.
    """
    if not isinstance(inputs, np.ndarray):
        raise ValueError("the example models accept only images")
    values = inputs.astype(np.float64)
    if inputs.dtype == np.uint16:
        values /= 257
    if values.ndim == 4:
        colours = 3 if values.shape[-1] == _WITH_OPACITY else None
        values = values[..., :colours].mean(axis=-1)
    if values.ndim != 3 or min(values.shape[1:]) < _SIDE:
        raise ValueError(
            f"the example models need images of at least 8 by 8 pixels, not {inputs.shape[1:]}"
        )
    for axis in (1, 2):
        if values.shape[axis] == _SIDE:
            continue
        begins = np.linspace(0, values.shape[axis], _SIDE + 1).astype(np.intp)
        values = np.add.reduceat(values, begins[:-1], axis)
        values /= np.diff(begins).reshape((_SIDE, 1) if axis == 1 else _SIDE)
    return values.reshape(len(values), -1) / 255


def regression(inputs: Inputs) -> NDArray[np.float64]:
    """Classify images by logistic regression on the pixels."""
    return softmax(_pixels(inputs) @ _weights("regression_weights") + _weights("regression_bias"))


def network(inputs: Inputs) -> NDArray[np.float64]:
    """Classify images by a neural network with one hidden layer."""
    hidden = np.maximum(_pixels(inputs) @ _weights("hidden_weights") + _weights("hidden_bias"), 0)
    return softmax(hidden @ _weights("output_weights") + _weights("output_bias"))


def prototypes(inputs: Inputs) -> NDArray[np.float64]:
    """Classify images by the nearest of the eight prototypes learned for each digit."""
    pixels, known = _pixels(inputs), _weights("prototypes")
    distances = (pixels**2).sum(axis=1)[:, None] - 2 * pixels @ known.T + (known**2).sum(axis=1)
    return softmax(-distances.reshape(len(inputs), _CLASSES, -1).min(axis=-1))


def kernel(inputs: Inputs) -> NDArray[np.float64]:
    """Classify images by logistic regression on random Fourier features (Rahimi, Recht 2007)."""
    features = np.cos(_pixels(inputs) @ _weights("feature_weights") + _weights("feature_offsets"))
    features *= np.sqrt(2 / features.shape[1])
    return softmax(features @ _weights("kernel_weights") + _weights("kernel_bias"))


MODELS = (regression, network, prototypes, kernel)
"""Default models of a new cluster, assigned to the nodes in turn."""

NAMES = tuple(f"{__name__}:{model.__name__}" for model in MODELS)
"""Name of each example model, as it is written in ``node.toml``."""
