"""A test set of the paper as the inputs of a user's models: ``--data-set`` with ``--model``."""

from pathlib import Path

import numpy as np

from poqi_common.fileio import cache_folder
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_runner.paper.datasets import DataSet, data_folder, load_samples


def load_test_set(described: DataSet, folder: Path | None) -> InputSet:
    """Load the images and true labels from ``folder``, or else ``POQI_DATA``, or else a download.

    Raises:
        DataError: they are missing or damaged.
    """
    if folder is None and (named := data_folder()) is not None:
        folder = Path(named)
    test = load_samples(described, "test", folder, cache_folder())
    images = test.images[..., 0] if described.channels == 1 else test.images
    # Torchvision gives a transposed view, on which a model's own tensor.view() would fail.
    found = read_input_set(np.ascontiguousarray(images))
    truth = [*map(str, test.labels.tolist())]
    meaning = f"the test set of {described.title}, with its true labels"
    return InputSet(found.cells, found.names, truth, meaning, given=found.given)


def spell_preparation(described: DataSet) -> str:
    """Return the keys of ``--prepare`` that prepare images as ``poqi paper outputs`` does."""
    mean, deviation = (",".join(map(str, numbers)) for numbers in described.normalisation)
    return f"resize=none crop=none mean={mean} std={deviation}"
