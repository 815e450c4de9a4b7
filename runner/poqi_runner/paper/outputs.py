"""Save network outputs rounded to float16; list the outputs shipped with PoQI."""

import io
import json
from dataclasses import dataclass
from importlib.resources import files
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_common.fileio import write_file
from poqi_core.version import format_fields
from poqi_runner.errors import DataError, writing
from poqi_runner.numpy_files import read_arrays
from poqi_runner.provenance import FORMAT, Note

SHIPPED = ("cifar10", "fashion_mnist")
"""Names of the data sets for which PoQI ships network outputs."""

CLASS_NAMES = {
    "cifar10": "airplane automobile bird cat deer dog frog horse ship truck",
    "fashion_mnist": "T-shirt trouser pullover dress coat sandal shirt sneaker bag boot",
}
"""Data set -> the names of its classes, separated by blanks."""


def shipped_outputs(name: str) -> Path:
    """Return the path of the network outputs that PoQI ships for a data set."""
    return Path(str(files("poqi_runner"))) / "data" / f"{name}.npz"


@dataclass(frozen=True, eq=False)
class OutputsFile:
    """Outputs of networks for a test set, as ``poqi paper outputs`` saves them.

    The file is an ``.npz`` file with an array for each attribute.

    Attributes:
        vectors: the probabilities; shape (networks, samples, classes).
        labels: the true labels; int64, shape (samples,).
        note: where the outputs come from.
    """

    names: tuple[str, ...]
    vectors: NDArray[np.float16]
    labels: NDArray[np.int64]
    note: Note


def rounded(probabilities: NDArray[np.float64]) -> NDArray[np.float16]:
    """Round probabilities to float16, keeping the maximum of each row strictly above the rest."""
    values = probabilities.astype(np.float16)
    rows = np.arange(len(values))
    greatest = probabilities.argmax(axis=1)
    others = values.copy()
    others[rows, greatest] = -np.inf
    above = np.nextafter(others.max(axis=1), np.float16(np.inf), dtype=np.float16)
    values[rows, greatest] = np.maximum(values[rows, greatest], above)
    return values


def write_outputs(path: Path, file: OutputsFile) -> None:
    """Write outputs to a file; the same outputs always give the same bytes."""
    stream = io.BytesIO()
    np.savez_compressed(
        stream,
        vectors=file.vectors,
        names=np.array(file.names),
        labels=file.labels.astype(np.uint8 if file.labels.max() < 256 else np.int64),
        note=np.array(json.dumps({**file.note, **format_fields(FORMAT)})),
    )
    with writing(path):
        write_file(path, stream.getvalue())


def read_outputs(path: Path) -> OutputsFile:
    """Read a file that ``poqi paper outputs`` has written.

    Raises:
        DataError: the file is missing or damaged, or another program wrote it.
    """
    arrays = read_arrays(path)
    try:
        return OutputsFile(
            tuple(map(str, arrays["names"])),
            arrays["vectors"].astype(np.float16),
            arrays["labels"].astype(np.int64),
            json.loads(str(arrays["note"])),
        )
    except KeyError, ValueError:
        raise DataError(f"{path} was not written by poqi paper outputs") from None
