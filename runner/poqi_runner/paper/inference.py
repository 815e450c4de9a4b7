"""Run trained networks on a test set, and set the inference batch size."""

from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import DataSet, Normalisation, Samples
from poqi_runner.paper.networks import build
from poqi_runner.paper.outputs import OutputsFile, rounded
from poqi_runner.paper.published import NETWORKS
from poqi_runner.paper.weights import read_tensors
from poqi_runner.provenance import Json, Note, digest, machine_and_versions
from poqi_runner.votes import softmax


class Normaliser:
    """Callable that converts uint8 images to float images with mean 0 and standard deviation 1."""

    def __init__(self, normalisation: Normalisation, device: torch.device) -> None:
        self._mean = torch.tensor(normalisation.mean, device=device)
        self._deviation = torch.tensor(normalisation.deviation, device=device)

    def __call__(self, pixels: Tensor) -> Tensor:
        """Scale pixels to mean 0 and standard deviation 1, and make the channels the second axis.

        Args:
            pixels: shape (images, height, width, channels).

        Returns:
            Shape (images, channels, height, width).
        """
        # In memory the channels stay last, which makes convolutions faster.
        return ((pixels.float() / 255 - self._mean) / self._deviation).permute(0, 3, 1, 2)


BATCH = 250
"""Batch size for inference, in images."""


def infer(
    network: nn.Module,
    images: NDArray[np.uint8],
    normalisation: Normalisation,
    device: torch.device,
) -> NDArray[np.float32]:
    """Compute the logits of a network; float32, shape (images, classes).

    Afterwards the network is in evaluation mode, and on ``device``.  ``images`` has the shape
    (images, height, width, channels).  ``normalisation`` must be the one used in training.
    """
    network.eval()
    network.to(device, memory_format=torch.channels_last)
    normalise = Normaliser(normalisation, device)
    batches = []
    # Disable TF32, with which a GPU would round the factors of products to 19 bits.
    with torch.inference_mode(), torch.backends.cudnn.flags(enabled=True, allow_tf32=False):
        for begin in range(0, len(images), BATCH):
            pixels = torch.from_numpy(images[begin : begin + BATCH]).to(device)
            batches.append(network(normalise(pixels)).float().cpu().numpy())
    return np.concatenate(batches)


def run_networks(
    weights: Sequence[Path],
    described: DataSet,
    test: Samples,
    device: torch.device,
    report: Callable[[int], None],
) -> OutputsFile:
    """Compute the outputs of trained networks for the images of a test set.

    ``weights`` contains files that ``poqi paper train`` has written.  ``report`` is called with the
    number of networks that are done.

    Raises:
        DataError: a file is missing, damaged, or for another data set, or two files have the same
            name.
    """
    names = tuple(path.stem for path in weights)
    for name, count in Counter(names).items():
        if count > 1:
            raise DataError(f"{count} files of weights are called {name}; rename all but one")
    vectors = np.empty((len(names), len(test.labels), described.classes), dtype=np.float16)
    nodes: list[Json] = []
    for number, path in enumerate(weights):
        file = read_tensors(path)
        network, data_set = file.note.get("network"), file.note.get("data_set")
        if network not in NETWORKS:
            raise DataError(f"{path} was not written by poqi paper train")
        if data_set != described.name:
            raise DataError(f"{path} was trained on {data_set}, not on {described.name}")
        built = build(str(network), described.channels, described.classes)
        try:
            built.load_state_dict(file.tensors)
        except RuntimeError as error:
            reason = " ".join(str(error).split())[:200]
            raise DataError(f"{path} contains the weights of another network: {reason}") from None
        logits = infer(built.to(device), test.images, described.normalisation, device)
        if not np.isfinite(logits).all():
            raise DataError(f"with the weights in {path} the network answers NaN or infinity")
        vectors[number] = rounded(softmax(logits.astype(np.float64)))
        nodes.append(
            {
                "name": path.stem,
                "network": network,
                "weights_sha256": digest(path),
                "accuracy": float(np.mean(vectors[number].argmax(axis=1) == test.labels)),
                "training": file.note,
            }
        )
        report(number + 1)
    note: Note = {
        "data_set": described.name,
        "split": "test",
        "test_sha256": test.sha256(),
        "rounding": "softmax in float64, then float16 with the greatest kept alone the greatest",
        "batch": BATCH,
        **machine_and_versions(device),
        "nodes": nodes,
    }
    return OutputsFile(names, vectors, test.labels, note)
