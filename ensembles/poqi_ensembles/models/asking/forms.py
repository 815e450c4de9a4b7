"""The forms in which a model can get the inputs of a data set, and the one that it takes.

A network first gets what the user's loop would pass, and prepared inputs only if that fails and
its steps are known.  Any other model first gets arrays or records, as for all inputs, and tensors
only if it refuses those.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import NamedTuple, cast

import numpy as np

from poqi_ensembles.models.asking.input_warnings import list_usual_parts
from poqi_ensembles.models.data_sets.collation import (
    Arguments,
    BatchRow,
    WholeBatch,
    as_tensor_values,
    collated,
    copied,
    form_of,
    only_input,
    plain,
)
from poqi_ensembles.models.data_sets.parts import ItemPart, ItemParts, list_parts
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import (
    InputBatch,
    LoadedModel,
    NetworkCall,
    UnansweredError,
    is_fault_of_device,
)
from poqi_ensembles.models.networks.forward import ForwardSignature

type _Way = Callable[[NetworkCall], NetworkCall]
"""Chooses the arguments of a call among all that a loop can pass."""

_WAYS_OF_A_FUNCTION: Sequence[_Way] = (
    lambda given: NetworkCall((only_input(given.positional),)),
    lambda given: NetworkCall(given.positional[:1]),
)

_ONE_PART = ItemParts((ItemPart("item"),), (), ())


class CallInputs(NamedTuple):
    """Inputs for one call of a model.

    Attributes:
        usual: gives them as models get all inputs.
        source: the arguments of each input, or their whole batch.
        spare: the spare parts that the model names: those of each input, or of the whole batch.
    """

    usual: Callable[[], InputBatch]
    source: Sequence[Arguments] | WholeBatch
    spare: Sequence[Mapping[str, object]] = ({},)

    def values(self) -> InputBatch:
        """Return the inputs without the dict around them."""
        if isinstance(self.source, WholeBatch):
            return cast("InputBatch", plain(only_input(self.source.arguments)))
        values = [copied(only_input(arguments)) for arguments in self.source]
        return np.array(values) if len({*map(form_of, values)}) == 1 else values

    def tensors(self) -> NetworkCall:
        """Return all that the user's loop passes."""
        if isinstance(self.source, WholeBatch):
            return cast("NetworkCall", copied(NetworkCall(self.source.arguments, self.spare[0])))
        arguments = tuple(map(collated, zip(*self.source, strict=True)))
        return NetworkCall(arguments, cast("Mapping[str, object]", collated(self.spare)))

    def prepare_images(self, prepare: Callable[[object], object]) -> CallInputs:
        """Return the same inputs, with the image of each prepared."""
        if not isinstance(self.source, WholeBatch):
            source = [
                _replace_input(arguments, prepare(only_input(arguments)))
                for arguments in self.source
            ]
            return self._replace(source=source)
        images = collated(list(map(prepare, self.values())))
        arguments = _replace_input(self.source.arguments, images)
        return self._replace(source=replace(self.source, arguments=arguments))


def _replace_input(arguments: Arguments, value: object) -> Arguments:
    first, *further = arguments
    return (dict.fromkeys(first, value) if isinstance(first, Mapping) else value, *further)


class CallForm(NamedTuple):
    """One way to call a model.

    Attributes:
        parts: the parts of an item that the model then gets.
    """

    call: Callable[[CallInputs], object]
    parts: Sequence[ItemPart]


def takes_forms(model: LoadedModel, inputs: InputSet) -> bool:
    """Return whether a model can get the inputs in another form than the usual one."""
    if inputs.loop is not None:
        return True
    if model.forward is None or inputs.parts is None:
        return False
    names_spare_parts = bool(inputs.parts.select_keyed(model.features.parameters or ()))
    return names_spare_parts or isinstance(inputs.cells[0], dict)


class InputForms:
    """Caller of one model that keeps to the first form which the model has answered.

    So an input on which the model fails cannot change how others are prepared.

    Attributes:
        answered: that form; None before the first answer.
    """

    def __init__(self, model: LoadedModel, inputs: InputSet) -> None:
        self._model = model
        self._inputs = inputs
        self._parts = inputs.parts or _ONE_PART
        self._spare = self._parts.select_keyed(model.features.parameters or ())
        self.answered: CallForm | None = None
        self._forms, self._told = self._list_forms()
        """The forms in their order, and the one whose error the user is told if all fail."""

    @property
    def chosen(self) -> CallForm:
        """The form that the model has answered; until then, the one whose error is told."""
        return self.answered or self._told

    def _list_forms(self) -> tuple[list[CallForm], CallForm]:
        model, inputs, parts = self._model, self._inputs, self._parts
        first, *further = parts.arguments
        has_several = bool(further or self._spare or list_parts(first)[1:])
        function = model.on_own_pixels if inputs.has_tensors and model.on_own_pixels else model
        usual = CallForm(
            lambda request: function(request.usual()), list_usual_parts(inputs, model.features)
        )
        bare = []
        is_record = isinstance(first, dict) and isinstance(inputs.cells[0], dict | BatchRow)
        if is_record and not has_several:
            bare = [CallForm(lambda request: function(request.values()), list_parts(first))]
        calls = self._list_tensor_forms()
        is_prepared = model.has_own_steps and inputs.has_images
        loop = calls if inputs.has_tensors and not is_prepared else []
        if model.forward is None:
            return [usual, *bare, *loop], usual
        # Dicts that are no items of a data set can be meant for the network as they are.
        records = [usual] if inputs.loop is None and isinstance(inputs.cells[0], dict) else []
        if model.lacks_steps and inputs.has_images and loop:
            return [*records, *loop], loop[0]
        if has_several and inputs.has_images:
            loop = [*loop, *map(self._prepare_first, calls[:1])]
        if has_several and loop:  # Without the others, the first could get a wrong answer.
            return [*records, *loop], loop[0]
        return [*records, *loop, *bare, usual], (*bare, usual)[0]

    def _list_tensor_forms(self) -> list[CallForm]:
        """Return the ways in which a torch loop can call the model."""
        run = self._model.on_tensors
        if run is None or "torch" not in sys.modules:
            return []
        ways = _WAYS_OF_A_FUNCTION
        if self._model.forward is not None:
            forward = ForwardSignature(self._model.forward)
            fields = [part.key for part in list_parts(self._parts.arguments)]
            usual = partial(forward.usual_call, fields=fields, are_named=self._inputs.are_named)
            ways = (usual, forward.other_call)

        def make_form(way: _Way) -> CallForm:
            # The same call on the names of the parts shows which of them the model gets.
            names = NetworkCall(self._parts.arguments, {part.key: part for part in self._spare})
            with suppress(TypeError):  # Only values show whether the first part is a list.
                return CallForm(call_with(way), list_parts(way(names)))
            return CallForm(call_with(way), list_parts([names.positional[0], names.named]))

        def call_with(way: _Way) -> Callable[[CallInputs], object]:
            return lambda request: run(way(request.tensors()))

        return list(map(make_form, ways))

    def _prepare_first(self, form: CallForm) -> CallForm:
        """Return a form that prepares the image, and passes the other parts as they are."""
        model = self._model
        prepare = model.prepare_image
        assert prepare is not None

        def call(request: CallInputs) -> object:
            return model.with_colours(lambda: form.call(request.prepare_images(prepare)))

        return CallForm(call, form.parts)

    def request(self, positions: Sequence[int], usual: Callable[[], InputBatch]) -> CallInputs:
        """Return some inputs of one shape, or all of a whole batch, for one call."""
        cell = self._inputs.cells[positions[0]] if self._inputs.has_whole_batches else None
        if isinstance(cell, BatchRow):
            return CallInputs(
                usual, cell.batch, [self._parts.pick_values(positions[0], self._spare)]
            )
        source = list(map(self._inputs.arguments_of, positions))
        return CallInputs(usual, source, list(map(self._pick_spare, positions)))

    def describe_shape(self, position: int) -> object:
        """Return a key that is equal for inputs whose tensors can share a batch."""
        arguments = self._inputs.arguments_of(position) if self._inputs.has_tensors else ()
        if self._inputs.loop is not None and not arguments:  # Images are prepared one by one.
            arguments = self._inputs.arguments_of(position)[1:]
        return form_of((*arguments, self._pick_spare(position)))

    def _pick_spare(self, position: int) -> dict[str, object]:
        values = self._parts.pick_values(position, self._spare)
        return {key: as_tensor_values(value) for key, value in values.items()}

    def answer[Checked](self, request: CallInputs, check: Callable[[object], Checked]) -> Checked:
        """Call the model, and return what ``check`` makes of its answer."""
        if self.answered is not None:
            return check(self.answered.call(request))
        told: Exception | None = None
        for form in self._forms:
            try:
                checked = check(form.call(request))
            except Exception as error:
                if isinstance(error, UnansweredError) or is_fault_of_device(error):
                    raise
                if form is self._told:
                    told = error
                continue
            self.answered = form
            return checked
        assert told is not None
        raise told
