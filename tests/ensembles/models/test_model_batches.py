"""How a loaded model is called on batches, and what a failure of a call costs."""

from contextlib import nullcontext
from types import SimpleNamespace

import numpy as np
import pytest

from poqi_ensembles.models.asking.batches import Batches
from poqi_ensembles.models.asking.pending import PendingInputs
from poqi_ensembles.models.cache.authors import AuthorCount
from poqi_ensembles.models.data_sets.collation import BatchRow, LoopInputs, WholeBatch
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import Features, LoadedModel, UnansweredError

ROWS = [*np.array([[0, 5], [1, 5], [2, 5], [3, 5]])]
LOOP = LoopInputs([(row,) for row in ROWS], has_tensors=False)
NETWORK = {"forward": lambda x: None}


def asked(model, cells=ROWS, positions=range(4), **details):
    """Return the answers and the failures by position; ``details`` describe the inputs."""
    pending = PendingInputs(InputSet(cells, [*"abcd"], **details), range(4), {})
    authors = AuthorCount(SimpleNamespace(about={}))
    batches = Batches(model, Features(), pending, authors, None, nullcontext)
    assert batches.answer(positions, pending.answers) == len(positions)
    return pending.answers, pending.failures


def test_a_whole_batch_is_asked_once_and_fails_as_a_whole():
    calls = []

    def model(rows):
        calls.append(rows.tolist())
        return [6 // number for number in calls[-1]]

    wholes = [WholeBatch((np.array([start, start + 1]),), start, 2) for start in (0, 2)]
    cells = [BatchRow(batch, row) for batch in wholes for row in range(2)]
    answers, failures = asked(LoadedModel(model), cells, loop=LoopInputs((), has_tensors=False))
    assert (calls, answers, [*failures]) == ([[0, 1], [2, 3]], {2: 3, 3: 2}, [0, 1])


@pytest.mark.parametrize(
    ("said", "traits", "shape"),
    [
        ([0.1, 0.9], NETWORK, (2,)),
        ([[0.1, 0.9]], NETWORK, (2,)),
        ([0.1, 0.9], {}, None),
        ([[0.1, 0.9], [0.1, 0.9]], NETWORK, None),
    ],
)
def test_only_a_network_may_drop_the_axis_of_a_batch_of_one(said, traits, shape):
    model = LoadedModel(lambda rows: np.array(said), **traits)
    answers, failures = asked(model, positions=[0], loop=LOOP)
    assert (answers[0].scores.shape if answers else None) == shape
    assert ("for 1 input;" in failures.get(0, "")) == (shape is None)


def test_a_network_can_give_a_label_for_each_of_several_inputs():
    calls = []
    model = LoadedModel(lambda rows: calls.append(len(rows)) or rows[:, 0], **NETWORK)
    assert (asked(model, loop=LOOP), calls) == (({0: 0, 1: 1, 2: 2, 3: 3}, {}), [4])


def test_a_server_that_answers_other_inputs_has_only_failed_on_one():
    def model(rows):
        if 0 in rows[:, 0]:
            raise UnansweredError("too long")
        return rows[:, 0]

    assert asked(LoadedModel(model)) == ({1: 1, 2: 2, 3: 3}, {0: "too long"})


def test_a_server_that_answers_nothing_is_tested_once_and_then_given_up():
    calls = []

    def model(rows):
        calls.append(len(rows))
        raise UnansweredError("down")

    with pytest.raises(UnansweredError, match="down"):
        asked(LoadedModel(model))
    assert calls == [4, 1]
