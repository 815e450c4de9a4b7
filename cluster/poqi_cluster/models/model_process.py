"""Load a node's model, with timeouts for loading and for each batch.

A model is a Python function that takes a batch of inputs, and returns a row of scores, a class or a
number for each input.  A model can also be the address of a model server (:mod:`.model_server`).
"""

import os
import sys
from collections.abc import Callable, Sequence
from functools import partial
from importlib import import_module
from typing import TypeAlias, cast

import numpy as np
from msgspec import UNSET, UnsetType

from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import Inputs, values_of
from poqi_cluster.language_model import MODEL_SECONDS
from poqi_cluster.members.cluster_file import ClusterDescription
from poqi_cluster.models.failing_inputs import answer_despite_crashes, answer_in_parts
from poqi_cluster.models.labels_from_answers import ModelAnswer, read_answer
from poqi_cluster.models.model_server import ServedModel
from poqi_cluster.models.numbers_as_labels import Labels as Labels
from poqi_cluster.models.numbers_as_labels import labels_from_numbers
from poqi_cluster.models.process_with_timeout import FunctionProcess, ProcessEndedError
from poqi_core.messages.prediction import ABSTAINS

ModelFunction: TypeAlias = Callable[[Inputs | list[object]], object]
"""Function that takes inputs, as an array or a list, and returns a label or a row of scores for
each."""

SECONDS = 10.0
"""Default timeout in seconds for one call of a model."""

_LOADING = 600.0
"""Timeout in seconds for loading a model, long enough to download a large one."""


def load(model: str) -> ModelFunction:
    """Load a model and return it as a function.

    Args:
        model: the name of a Python function as ``module:function``, or the address of a model
            server.

    Raises:
        ClusterError: there is no such model, or it cannot be loaded.
    """
    if model.startswith(("http://", "https://")):
        served = ServedModel(model)
        try:
            served.load_metadata()
        except ValueError as error:  # The server may start later, for example after a power cut.
            print(f"the model has no vote yet: {error}", file=sys.stderr, flush=True)
        return served
    module, _, name = model.partition(":")
    sys.path.insert(0, "")
    try:
        found = getattr(import_module(module), name)
    except (ImportError, AttributeError, ValueError) as error:
        raise ClusterError(
            f"there is no model {model!r}: {error}; name it as module:function"
        ) from None
    except Exception as error:  # For example, its file of weights is missing.
        raise ClusterError(
            f"the model {model} cannot be loaded: {type(error).__name__}: {error}"
        ) from None
    if not callable(found):
        raise ClusterError(f"the model {model} is not a function, but a {type(found).__name__}")
    return cast("ModelFunction", found)


def _classifier(
    model: str, classes: Sequence[str], decimals: int | UnsetType, seconds: float
) -> Callable[[Inputs], ModelAnswer]:
    """Load a model, and return a function that classifies inputs with it.

    ``classes`` is empty if classes have no names, and ``decimals`` is unset if answers are classes.
    ``seconds`` is the timeout for one call.
    """
    os.environ[MODEL_SECONDS] = str(seconds)
    function = load(model)

    def classify(inputs: Inputs) -> ModelAnswer:
        answer = function(values_of(inputs))
        if decimals is not UNSET:
            return ModelAnswer(*labels_from_numbers(answer, len(inputs), decimals))
        labels, problem = read_answer(answer, len(inputs), classes)
        if not problem and ABSTAINS in labels and np.asarray(answer).dtype.kind == "f":
            problem = (
                "it gave NaN, infinity or the same score for all classes for "
                f"{labels.count(ABSTAINS)} of {len(labels)} inputs"
            )
        return ModelAnswer(labels, problem)

    return lambda inputs: answer_in_parts(classify, inputs, seconds / 2)


class ModelProcess(FunctionProcess[Inputs, ModelAnswer]):
    """Subprocess that runs a model, and is killed if a call times out.

    Attributes:
        name: the model, as for :func:`load`.
        problem: the reason why some inputs of the last call have no label (:class:`.ModelAnswer`).
        has_ended: True if the process crashed or was killed during the last call.
    """

    problem, has_ended = "", False

    def __init__(
        self,
        model: str,
        seconds: float = SECONDS,
        classes: Sequence[str] = (),
        decimals: int | UnsetType = UNSET,
    ) -> None:
        """Prepare the process; :meth:`start` loads the model.

        Args:
            model: the model, as for :func:`load`.
            seconds: the timeout for one call.
            classes: the name of each class; empty if classes have no names.
            decimals: the number of decimals to which answers are rounded; unset if answers are
                classes.
        """
        load_it = partial(_classifier, model, tuple(classes), decimals, seconds)
        super().__init__(f"the model {model}", seconds, load_it, _LOADING)
        self.name = model

    def replaced_by(self, model: str, cluster: ClusterDescription) -> "ModelProcess":
        """Return a process for another ``model`` with the same timeout."""
        return ModelProcess(model, self._seconds, cluster.classes, cluster.decimals)

    async def classify(self, inputs: Inputs, *, in_parts: bool = False) -> Labels | str:
        """Return the label of each input, or an error message if the model gave none.

        Set ``in_parts`` if some inputs may make the model hang or crash: it then gets only a few
        inputs at a time.
        """
        self.has_ended = False
        try:
            if in_parts:
                labels, self.problem = await answer_despite_crashes(self, inputs, self._seconds)
            else:
                labels, self.problem = await self.call(inputs)
        except ClusterError as error:
            self.has_ended = isinstance(error, ProcessEndedError)
            return str(error)
        return labels
