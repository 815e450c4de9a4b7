"""Infer the model, sample and class axes of an array; reject too many models."""

from collections.abc import Hashable, Mapping, Sequence

import numpy as np

from poqi.answers.dataframes import LabelledArray
from poqi_runner.large_arrays import AnyArray

_MODEL_AXES = {"model", "models", "node", "nodes", "network", "networks", "classifier"}
"""Lower-case names by which the model axis of an xarray array is recognized."""

_CLASS_AXES = {"class", "classes", "label", "labels", "category", "categories"}

_MANY_NODES = 100
"""Threshold for detecting swapped model and sample axes.  An array is rejected if its number of
models exceeds both this threshold and its number of samples."""

ALMOST_ONE = 0.01
"""Tolerance for testing whether the probabilities of a sample sum to 1."""

_NEARLY_ALL = 0.9
"""Threshold for recognizing probabilities: the scores must sum to 1 in more than this fraction of
the samples.  The threshold is below 1 to tolerate a few corrupt samples."""


def in_order_of_axes(array: LabelledArray, like: LabelledArray | None = None) -> LabelledArray:
    """Transpose an array so that the model axis is first and the class axis is last.

    The remaining axes are ordered as in ``like``, or keep their order if ``like`` is None.
    """
    order = array.dims if like is None else like.dims

    def sort_key(name: Hashable) -> tuple[int, int]:
        word = str(name).casefold()
        side = (word in _CLASS_AXES) - (word in _MODEL_AXES)
        return side, order.index(name) if name in order else len(order)

    return array.transpose(*sorted(array.dims, key=sort_key))


def models_in(array: LabelledArray) -> Mapping[Hashable, LabelledArray] | None:
    """Split an array by model; return None if it has fewer than three axes or no model names."""
    names = array.coords.get(array.dims[0]) if len(array.dims) > 2 else None
    return None if names is None else dict(zip(np.asarray(names).tolist(), array, strict=True))


def check_number_of_nodes(nodes: Mapping[str, AnyArray]) -> None:
    """Reject an array whose model and sample axes seem to be swapped.

    Raises:
        ValueError: there are more than ``_MANY_NODES`` models, and more models than samples.
    """
    shape = next(iter(nodes.values())).shape
    if len(nodes) > max(_MANY_NODES, *shape[:1]):
        raise ValueError(
            f"the first axis must list the models, and this array would mean {len(nodes)} models "
            f"and {shape[0] if shape else 1} samples; swap the axes with numpy.swapaxes(array, 0, "
            "1), or, if the array is a single model, pass a list with an array for each model"
        )


def axes_of_probabilities(array: AnyArray) -> list[int]:
    """Return the axes along which the values sum to 1, like class probabilities."""
    if array.min() < 0:
        return []
    return [
        axis
        for axis in range(array.ndim)
        if (abs(array.sum(axis=axis) - 1) <= ALMOST_ONE).mean() > _NEARLY_ALL
    ]


def with_classes_last(
    nodes: dict[str, AnyArray], classes: Sequence[Hashable]
) -> dict[str, AnyArray]:
    """Move the class axis of each array to the end.

    For probabilities, the class axis is the one along which they sum to 1.  For other scores, it is
    the axis of length ``len(classes)``.

    Raises:
        ValueError: the layout could be either channels-last or, as in torch, channels-first.
    """
    name, first = next(iter(nodes.items()))
    if first.ndim < 3 or any(node.shape != first.shape for node in nodes.values()):
        return nodes
    fitting = axes_of_probabilities(first)
    fitting = fitting or [axis for axis, size in enumerate(first.shape) if size == len(classes)]
    last, torch = first.ndim - 1, first.ndim - 3
    if last in fitting:
        return nodes
    if len(fitting) == 1:
        return {name: np.moveaxis(node, fitting[0], -1) for name, node in nodes.items()}
    if first.shape[torch] < first.shape[last]:
        raise ValueError(
            f"{name} has scores of shape {first.shape}: are the classes on the last axis, as here, "
            f"or on axis {torch}, as in torch? Name them with classes=[...], or give probabilities"
        )
    return nodes
