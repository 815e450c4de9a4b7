"""Fit inputs to the tensors that a model declares, as servers and ONNX files do."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import without_passwords
from poqi_ensembles.models.model import Features, InputBatch, Inputs
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.tabular.rows import TableRow

_TEXTS = "BYTES"

NUMPY_TYPES = {
    "BOOL": "bool",
    **{f"INT{bits}": f"int{bits}" for bits in (8, 16, 32, 64)},
    **{f"UINT{bits}": f"uint{bits}" for bits in (8, 16, 32, 64)},
    **{f"FP{bits}": f"float{bits}" for bits in (16, 32, 64)},
}
"""NumPy type for each number type of the Open Inference Protocol."""

type TensorValues = Inputs | NDArray[np.str_]
"""Values of a model's input or output tensor; the first axis is the batch axis."""


@dataclass(frozen=True)
class Tensor:
    """Description of an input or output of a model; an axis of any length has -1."""

    name: str
    datatype: str = ""
    shape: tuple[int, ...] = ()


type Feed = Sequence[tuple[TensorValues, Tensor]]
"""The values for each input tensor of a model."""


def feed_of(inputs: InputBatch, wanted: Sequence[Tensor], address: ModelAddress) -> Feed:
    """Arrange ``inputs`` as one array for each of the tensors ``wanted``.

    If there are several, every input must be a record with one field per tensor.

    Raises:
        ValueError: the inputs lack a field, or the order of their fields is not known.
    """
    only = wanted[0] if wanted else Tensor("input")
    if not isinstance(inputs, list) or not all(isinstance(one, dict) for one in inputs):
        if len(wanted) > 1:
            names = ", ".join(tensor.name for tensor in wanted)
            raise ValueError(f"the model takes records with the fields {names}")
        return [(np.asarray(inputs), only)]
    records, fields = cast("list[dict[str, object]]", inputs), address.fields
    if len(wanted) == 1 and only.name not in records[0] and not fields:
        fields = tuple(records[0])
        if len(fields) > 1 and not isinstance(records[0], TableRow):
            raise ValueError(f"the model takes one tensor, {only.name}; {address.hint(fields)}")
    try:
        if fields:
            rows = np.asarray([[one[name] for name in fields] for one in records])
            with suppress(ValueError, TypeError):  # None is a missing number.
                rows = rows.astype(np.float64) if rows.dtype == object else rows
            return [(rows, only)]
        return [
            (np.asarray([one[tensor.name] for one in records]), tensor)
            for tensor in wanted or tuple(map(Tensor, records[0]))
        ]
    except KeyError as error:
        raise ValueError(f"a record lacks the field {error}, which the model needs") from None


def features_of(wanted: Sequence[Tensor], address: ModelAddress) -> Features:
    """Return the fields that :func:`feed_of` takes from a record."""
    if address.fields:
        return Features(address.fields)
    is_table = len(wanted) == 1 and len(wanted[0].shape) == 2
    width = max(wanted[0].shape[1], 0) if is_table else 0
    return Features(tuple(tensor.name for tensor in wanted), width)


class TensorModel(ABC):
    """Model that takes and returns named tensors."""

    def __init__(self, address: ModelAddress) -> None:
        self._address = address

    @abstractmethod
    def _run_all(self, feeds: Iterable[Feed]) -> Iterable[Mapping[str, TensorValues]]:
        """Run the model on each feed, which has the declared types and shapes; give its outputs."""

    def _answers(
        self,
        feed: Feed,
        most: int = 0,
        run_all: Callable[[Iterable[Feed]], Iterable[Mapping[str, TensorValues]]] | None = None,
    ) -> TensorValues:
        """Run the model on batches of up to ``most`` inputs, and return its labels or scores.

        ``run_all`` takes the place of :meth:`_run_all`.

        Raises:
            ValueError: the values do not fit the model, or it has several possible outputs.
        """
        total = len(feed[0][0])
        size, is_fixed = _largest_batch(feed, most or total)
        counts = {first: min(size, total - first) for first in range(0, total, size)}

        def batch(first: int) -> Feed:
            if not is_fixed:
                return [_fitted(part[first : first + size], one) for part, one in feed]
            # A batch of fixed size is filled up with its last input.
            rows = np.minimum(np.arange(size), counts[first] - 1)
            return [_fitted(part[rows + first], one) for part, one in feed]

        answers = []
        all_outputs = (run_all or self._run_all)(map(batch, counts))
        for count, outputs in zip(counts.values(), all_outputs, strict=True):
            found = self._chosen(outputs)
            if count == 1 and len(found) != (size if is_fixed else 1):
                found = found[None]  # This model returns a single answer without a batch axis.
            answers.append(found[:count])
        return cast("TensorValues", np.concatenate(answers))

    def _chosen(self, outputs: Mapping[str, TensorValues]) -> TensorValues:
        """Return the output that contains the labels or scores."""
        rows = [one for one in outputs.values() if one.ndim == 2 and one.shape[1] > 1]
        found = rows if len(rows) == 1 else list(outputs.values())
        if len(found) != 1:
            example = f"{without_passwords(self._address.place)}#{next(iter(outputs), 'scores')}"
            raise ValueError(
                f"the model has the outputs {', '.join(outputs)}; write the one with the labels or "
                f"scores after its address, as in {example}"
            )
        return found[0]


def _largest_batch(columns: Feed, most: int) -> tuple[int, bool]:
    """Return ``(batch size, whether the model requires exactly that size)``.

    The size is ``most`` unless the shape of an input tensor dictates it.
    """
    for column, tensor in columns:
        if not tensor.shape:
            continue
        if len(tensor.shape) == column.ndim - 1:
            return 1, False
        if tensor.shape[0] > 0:
            return tensor.shape[0], True
    return most, False


def _fitted(column: TensorValues, wanted: Tensor) -> tuple[TensorValues, Tensor]:
    """Convert values to the type and shape of the tensor ``wanted``, and describe the result.

    Raises:
        ValueError: the values do not fit the type.
    """
    kind = wanted.datatype or _type_name(column)
    if (kind == _TEXTS) != (column.dtype.kind == "U"):
        raise ValueError(
            f"the model needs the type {kind} for its input {wanted.name}, not {_type_name(column)}"
        )
    data = column
    if kind != _TEXTS and column.dtype.name != NUMPY_TYPES.get(kind):
        if kind not in NUMPY_TYPES:
            raise ValueError(
                f"the model needs the type {kind} for its input {wanted.name}, but PoQI does not "
                "support this type"
            )
        with np.errstate(over="ignore"):
            data = column.astype(NUMPY_TYPES[kind])
        is_same = (
            data == column if data.dtype.kind != "f" else np.isfinite(data) >= np.isfinite(column)
        )
        if not is_same.all():
            raise ValueError(
                f"the model needs the type {kind} for its input {wanted.name}, but the values do "
                "not fit this type"
            )
    shape = _shape(data.shape, wanted.shape)
    data = cast("TensorValues", np.ascontiguousarray(data))
    return data.reshape(shape), Tensor(wanted.name, kind, shape)


def _shape(own: tuple[int, ...], wanted: tuple[int, ...]) -> tuple[int, ...]:
    """Adapt an array's shape ``own`` to the number of axes in the model's shape ``wanted``.

    Some models take no batch axis.  Others need an extra axis of length 1, such as the colour
    channel of a grey picture.
    """
    if wanted and len(wanted) == len(own) - 1:
        return own[1:]
    if len(wanted) == len(own) + 1:
        place = wanted.index(1, 1) if 1 in wanted[1:] else len(own)
        if 1 in wanted[1:] or len(own) == 1:
            return (*own[:place], 1, *own[place:])
    return own


def _type_name(column: TensorValues) -> str:
    """Return the Open Inference Protocol's name for an array's dtype, such as "FP32".

    Raises:
        ValueError: the values are neither numbers nor texts.
    """
    if column.dtype.kind == "U":
        return _TEXTS
    names = [name for name, kind in NUMPY_TYPES.items() if column.dtype == kind]
    if not names:
        raise ValueError("this model accepts only numbers, texts, or records of numbers and texts")
    return names[0]
