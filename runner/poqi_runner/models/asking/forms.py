"""The forms in which a model can get the inputs of a data set, and the one that it takes.

A network first gets what the user's loop would pass, and prepared inputs only if that fails.  Any
other model first gets arrays or records, as for all inputs, and tensors only if it refuses those.
"""

import sys
from collections.abc import Callable, Sequence
from typing import NamedTuple, TypeVar, cast

import numpy as np

from poqi_runner.models.data_sets.collation import (
    Arguments,
    WholeBatch,
    collated,
    copied,
    form_of,
    only_input,
    plain,
)
from poqi_runner.models.inputs.input_set import InputSet
from poqi_runner.models.model import InputBatch, LoadedModel, UnansweredError, is_out_of_memory

Checked = TypeVar("Checked")


class CallInputs(NamedTuple):
    """Inputs for one call of a model.

    Attributes:
        usual: gives them as models get all inputs.
        source: the arguments of each input, or their whole batch.
    """

    usual: Callable[[], InputBatch]
    source: Sequence[Arguments] | WholeBatch

    def values(self) -> InputBatch:
        """Return the inputs without the dict around them."""
        if isinstance(self.source, WholeBatch):
            return cast("InputBatch", plain(only_input(self.source.arguments)))
        values = [copied(only_input(arguments)) for arguments in self.source]
        return np.array(values) if len({*map(form_of, values)}) == 1 else values

    def tensors(self) -> Arguments:
        """Return what the user's loop passes."""
        if isinstance(self.source, WholeBatch):
            return cast("Arguments", copied(self.source.arguments))
        return tuple(map(collated, zip(*self.source, strict=True)))


class InputForms:
    """Caller of one model that keeps to the first form which the model has answered.

    So an input on which the model fails cannot change how others are prepared.
    """

    def __init__(self, model: LoadedModel, inputs: InputSet) -> None:
        assert inputs.loop is not None
        first, *further = arguments = inputs.arguments_of(0)
        is_record = isinstance(first, dict)
        has_several = bool(further) or isinstance(only_input(arguments), dict)

        def usual(request: CallInputs) -> object:
            return model(request.usual())

        def values(request: CallInputs) -> object:
            return model(request.values())

        def with_tensors(call: Callable[[Arguments], object]) -> Callable[[CallInputs], object]:
            return lambda request: call(request.tensors())

        runs_loop = inputs.loop.has_tensors and "torch" in sys.modules
        if model.has_own_steps and inputs.has_images:
            runs_loop = False
        loop = [*map(with_tensors, model.on_tensors if runs_loop else ())]
        bare = [values] if is_record and not has_several else []
        self._told: Callable[[CallInputs], object]
        """The form whose error the user is told, if all fail."""
        if model.check_arguments is None:
            self._forms = [usual, *bare, *loop]
            self._told = self._forms[0]
        elif has_several and loop:  # Without the others, the first could get a wrong answer.
            self._forms = loop
            self._told = loop[0]
        else:
            self._forms = [*loop, *bare, usual]
            self._told = (*bare, usual)[0]

    def answer(self, request: CallInputs, check: Callable[[object], Checked]) -> Checked:
        """Call the model, and return what ``check`` makes of its answer."""
        told: Exception | None = None
        for form in self._forms:
            try:
                checked = check(form(request))
            except Exception as error:
                if isinstance(error, UnansweredError) or is_out_of_memory(error):
                    raise
                if form is self._told:
                    told = error
                continue
            self._forms, self._told = [form], form
            return checked
        assert told is not None
        raise told
