"""The order in which a model is offered the forms of a data set's inputs."""

import sys
from types import SimpleNamespace

import numpy as np
import pytest

from poqi_ensembles.models.asking.forms import CallInputs, InputForms
from poqi_ensembles.models.data_sets.collation import LoopInputs, WholeBatch, leaves_of, mapped
from poqi_ensembles.models.data_sets.parts import ItemPart, ItemParts
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import LoadedModel, UnansweredError
from tests.ensembles.helpers.stand_in_loader import Tensor

ROW = np.arange(3.0)
IMAGE = np.zeros((32, 32, 3), np.uint8)
PREPARED = (1, 7)
NETWORK = {"forward": lambda x: None, "prepare_image": lambda image: np.zeros(PREPARED[1:])}


@pytest.fixture(autouse=True)
def torch(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", SimpleNamespace(from_numpy=Tensor))


def caller(arguments, respond, has_tensors=True, **traits):
    """Return a function that asks a model once; ``respond`` gets the name of each form."""

    def on_tensors(call):
        first = next(leaves_of(call), None)
        return respond("prepared" if getattr(first, "shape", 0) == PREPARED else "tensors")

    model = LoadedModel(
        lambda batch: respond("usual" if isinstance(batch, str) else "bare"),
        on_tensors=on_tensors,
        **traits,
    )
    first = arguments[0]
    parts = ItemParts(mapped(lambda _: ItemPart("item"), arguments), (), ())
    loop = LoopInputs([arguments], has_tensors)
    forms = InputForms(model, InputSet([first], ["0"], loop=loop, parts=parts))
    return lambda: forms.answer(CallInputs(lambda: "usual", [arguments]), str)


def tried_and_told(arguments, error=ValueError, **options):
    """Return the forms that a model gets if it refuses all, and the one whose error is raised."""
    tried = []

    def refuse(form):
        tried.append(form)
        raise error(form)

    with pytest.raises(error) as told:
        caller(arguments, refuse, **options)()
    return " ".join(dict.fromkeys(tried)), str(told.value)


@pytest.mark.parametrize(
    ("arguments", "options", "tried", "told"),
    [
        ((ROW,), {}, "usual tensors", "usual"),
        (({"x": ROW},), {}, "usual bare tensors", "usual"),
        (({"x": ROW, "mask": ROW},), {}, "usual tensors", "usual"),
        ((ROW,), NETWORK, "tensors usual", "usual"),
        (({"x": ROW},), NETWORK, "tensors bare usual", "bare"),
        (({"x": ROW, "mask": ROW},), NETWORK, "tensors", "tensors"),
        ((ROW, ROW), NETWORK, "tensors", "tensors"),
        ((ROW, ROW), NETWORK | {"has_tensors": False}, "usual", "usual"),
        ((ROW,), NETWORK | {"has_own_steps": True}, "tensors usual", "usual"),
        ((IMAGE,), NETWORK | {"has_own_steps": True}, "usual", "usual"),
        ((IMAGE, ROW), NETWORK, "tensors prepared", "tensors"),
        (({"x": IMAGE}, ROW), NETWORK | {"has_own_steps": True}, "prepared", "prepared"),
        ((IMAGE, ROW), NETWORK | {"has_tensors": False}, "prepared", "prepared"),
    ],
)
def test_a_network_gets_tensors_first_and_other_models_last(arguments, options, tried, told):
    assert tried_and_told(arguments, **options) == (tried, told)


def test_no_tensors_are_made_unless_torch_is_imported(monkeypatch):
    monkeypatch.delitem(sys.modules, "torch")
    assert tried_and_told(("a text",), **NETWORK) == ("usual", "usual")


@pytest.mark.parametrize("error", [MemoryError, UnansweredError])
def test_a_lack_of_memory_or_an_outage_is_no_reason_for_another_form(error):
    assert tried_and_told((ROW,), error) == ("usual", "usual")


def test_a_model_keeps_to_the_first_form_that_it_has_answered():
    answers = {"tensors": "cat"}
    ask = caller((ROW,), answers.__getitem__)
    assert ask() == "cat"
    answers["usual"] = "dog"
    assert ask() == "cat"


def test_a_whole_batch_is_passed_as_it_is_or_without_its_dict():
    request = CallInputs(list, WholeBatch(({"x": Tensor([[1, 2, 3]])},), start=0, size=3))
    assert request.values().tolist() == [[1, 2, 3]]
    assert request.tensors().positional[0]["x"].numpy().tolist() == [[1, 2, 3]]
