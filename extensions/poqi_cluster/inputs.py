"""Client inputs (arrays, pictures, JSON values), and limits on requests and batches.

The first axis of an array indexes the inputs.  JSON values, such as texts and records, are stored
as canonical JSON: sorted keys, no spaces, and no decimal point in whole numbers.  Equal inputs
therefore have the same hash at every node.  An array of objects has one such text per input.
"""

import json
import re
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import NoReturn, cast

import numpy as np
from msgspec import msgpack
from numpy.typing import NDArray

from poqi_cluster.network.wire import HASH_BYTES, BatchPart, InputsFrame, WireError, hashed, packed
from poqi_ensembles.models.model import Inputs as Inputs

MOST_INPUTS = 4096
"""Maximum number of inputs in a request, and in a batch of requests that nodes decide together."""

MOST_BYTES = 1 << 24
"""Maximum total size in bytes of the inputs in one request."""

_NUMBERS = re.compile("[<>|=]?[biuf][1248]")
"""Pattern of the NumPy dtype strings that numeric inputs may have."""

_JSON = "=u1"
"""Pseudo dtype that marks the data of an :class:`.InputsFrame` as JSON texts, one per line.  NumPy
never writes a dtype this way, so it cannot clash with real arrays."""

_AXES = (1, 1, 1, 1, 1)
"""Dummy axes of JSON texts.  The hashes in stored certificates and histories cover them."""

_LEAST_ROUNDED = 1 << 53
"""Magnitude from which a float can no longer represent every integer exactly."""


def inputs_of(values: object) -> Inputs:
    """Convert an array, or a list of JSON values, to inputs.

    Raises:
        ValueError: the inputs are empty, too many or too large, or one is not a JSON value.
    """
    inputs = _numbers(values)
    if inputs is None:
        inputs = _json_texts(values)
    if not inputs.ndim or not 0 < len(inputs) <= MOST_INPUTS:
        count = len(inputs) if inputs.ndim else "a single number"
        raise ValueError(f"there must be a list of 1 to {MOST_INPUTS} inputs, not {count}")
    size = inputs.nbytes if inputs.dtype != object else sum(map(len, inputs))
    if size > MOST_BYTES:
        raise ValueError(f"the inputs have {size:,} bytes, more than {MOST_BYTES:,}")
    return inputs


def _json_texts(values: object) -> NDArray[np.object_]:
    """Convert each value to JSON text, unless it is JSON text already."""
    if isinstance(values, np.ndarray):
        if values.dtype == object and all(isinstance(one, bytes) for one in values.flat):
            return values
        values = values.tolist()
    if isinstance(values, str) or not isinstance(values, Sequence):
        raise ValueError("the inputs must be a list, even if there is only one")
    if any(isinstance(one, np.ndarray) for one in values):
        raise ValueError("the arrays have different shapes; send a request for each")
    return _array(list(map(_canonical, values)))


def _array(values: list[bytes]) -> NDArray[np.object_]:
    array = np.empty(len(values), object)
    array[:] = values
    return array


def _numbers(values: object) -> Inputs | None:
    """Return ``values`` as an array if all of them are numbers; otherwise return None."""
    level = values
    while isinstance(level, list | tuple):
        kinds = set(map(type, level))
        if kinds & {str, dict, bytes, type(None)}:
            return None  # NumPy would convert numbers to text if there is a text among them.
        level = list(chain.from_iterable(level)) if kinds == {list} else None
    try:
        array = np.asarray(values)
    except ValueError:  # The lists have different lengths.
        return None
    return cast("Inputs", array) if array.dtype.kind in "biuf" else None


def _canonical(value: object) -> bytes:
    try:
        text = json.dumps(value, default=_plain)
        return json.dumps(
            json.loads(text, parse_float=_number, parse_constant=_refuse_constant),
            allow_nan=False,
            ensure_ascii=False,
            separators=(",", ":"),
            sort_keys=True,
        ).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise ValueError(f"an input must be a JSON value: {error}") from None


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not one; write null for a missing number")


def _plain(value: object) -> object:
    """Convert a NumPy number or array, found inside a JSON value, to plain Python values."""
    if isinstance(value, np.generic | np.ndarray):
        return value.tolist()
    raise TypeError(f"{type(value).__name__} is not one")


def _number(text: str) -> float:
    number = float(text)
    whole = number.is_integer() and abs(number) < _LEAST_ROUNDED
    return int(number) if whole else number


def values_of(inputs: Inputs) -> Inputs | list[object]:
    """Return the inputs as a model expects them: an array of numbers, or a list of other values."""
    return inputs if inputs.dtype != object else list(map(json.loads, inputs))


def request_of(inputs: object) -> tuple[bytes, bytes]:
    """Encode inputs as a request; return ``(name, frame)``.

    ``frame`` is the packed :class:`.InputsFrame`, and ``name`` is its hash.

    Raises:
        ValueError: the inputs are not valid (:func:`inputs_of`).
    """
    array = inputs_of(inputs)
    if array.dtype == object:
        data = b"\n".join(array)
        data += b" " * (-len(data) % len(array))
        frame = InputsFrame(_JSON, (len(array), *_AXES, len(data) // len(array)), data)
    else:
        frame = InputsFrame(array.dtype.str, array.shape, array.tobytes())
    whole = packed(frame)
    return hashed(whole), whole


def read_inputs(frame: InputsFrame) -> Inputs:
    """Decode the inputs in a frame.

    Raises:
        WireError: the frame contains no valid inputs.
    """
    if frame.kind == _JSON:
        inputs: Inputs = _array(frame.data.rstrip(b" ").split(b"\n"))
        if frame.shape[:1] != inputs.shape:
            raise WireError("its number of inputs does not match its shape")
    elif _NUMBERS.fullmatch(frame.kind) is None:
        raise WireError("its inputs are neither numbers nor JSON")
    else:
        try:
            array = np.frombuffer(frame.data, np.dtype(frame.kind)).reshape(frame.shape)
        except (TypeError, ValueError) as error:
            raise WireError(f"its data does not match its shape: {error}") from None
        inputs = cast("Inputs", array)
    if not inputs.ndim or not len(inputs):
        raise WireError("it has no inputs")
    if len(inputs) > MOST_INPUTS:
        raise WireError(f"it has {len(inputs):,} inputs, more than {MOST_INPUTS:,}")
    return inputs


def as_sent(inputs: Inputs) -> Iterator[Inputs]:
    """Yield the inputs, then lossless casts to the other dtypes in which they may have been sent.

    The hash in a certificate depends on the dtype, which can differ if the inputs were sent as
    JSON, or as 16-bit pictures by an earlier release.
    """
    yield inputs
    for kind in ("<i8", "<f8", *(("<i4", ">u2") if inputs.dtype == np.uint16 else ())):
        if inputs.dtype != object and inputs.dtype.str != kind:
            with np.errstate(invalid="ignore"):
                converted = cast("Inputs", inputs.astype(kind))
            if (converted == inputs).all():
                yield converted


def batch_digest(parts: Sequence[BatchPart]) -> int:
    """Validate a batch, and return the hash by which protocol messages identify it.

    Raises:
        WireError: the batch is empty or too large, or contains a duplicate or empty request.
    """
    names = {part.request for part in parts if len(part.request) == HASH_BYTES and part.inputs > 0}
    inputs = sum(part.inputs for part in parts)
    is_valid = len(names) == len(parts) > 0 and inputs <= MOST_INPUTS
    if not is_valid or any(part.models for part in parts[1:]):
        raise WireError("its batch is not valid")
    fields = [(part.request, part.inputs, *part.models) for part in parts]
    return int.from_bytes(hashed(msgpack.encode(fields)), "big")
