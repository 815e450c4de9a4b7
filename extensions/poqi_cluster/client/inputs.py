"""Read a file as the inputs of one request."""

from pathlib import Path

from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import MOST_BYTES, Inputs, inputs_of
from poqi_ensembles.models.inputs.files import naming_file, values_in
from poqi_runner.errors import DataError


def load_inputs(path: str | Path) -> Inputs:
    """Read the inputs in a file.

    Args:
        path: an image; an array whose first axis indexes the inputs (``.npy``); a text on each
            line (``.txt``); a JSON value on each line (``.jsonl``); or a JSON list (``.json``).

    Raises:
        ClusterError: the file cannot be read, or its inputs are missing, invalid or too large.
    """
    try:
        with naming_file(Path(path)):
            # A pixel needs at least a byte, so a larger picture is refused before it is decoded.
            return inputs_of(values_in(Path(path), most_pixels=MOST_BYTES))
    except DataError as error:
        raise ClusterError(str(error)) from None
