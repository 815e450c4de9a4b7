"""A record stops growing only once it shows that a step repeats."""

import pytest

from poqi_checker.poqi_protocol.all_nodes.records import Facts, Recorder
from poqi_core.config import Config
from poqi_core.history import Facet, Record
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Conflicted, Decided, DecisionRule

STATE = initial(Config(4, 1), 0)


def decides(sample: int, label: int = 0) -> Decided:
    return Decided(sample, label, 0, DecisionRule.CONSENSUS)


def record_steps(*outputs, can_recur: bool) -> tuple[int, bool]:
    """Return the entries of a record after a step with each output, and whether it is abridged."""
    recorder, record = Recorder(Facet.HISTORY | Facet.CONFLICTS), Record()
    for output in outputs:
        record = recorder.extend(record, Facts((output,), STATE, can_recur))
    return sum(map(len, record)), recorder.is_abridged


@pytest.mark.parametrize("output", [decides(0), Conflicted(0, 0)], ids=["decision", "conflict"])
def test_a_step_that_can_recur_is_recorded_twice(output) -> None:
    assert record_steps(output, output, can_recur=True) == (2, False)
    assert record_steps(output, output, output, can_recur=True) == (2, True)


def test_another_label_for_the_same_sample_is_a_repeat() -> None:
    assert record_steps(*(decides(0, label) for label in range(3)), can_recur=True) == (2, True)


def test_decisions_of_other_samples_are_all_recorded() -> None:
    assert record_steps(*map(decides, range(3)), can_recur=True) == (3, False)


def test_steps_that_change_the_state_are_all_recorded() -> None:
    assert record_steps(*[decides(0)] * 3, can_recur=False) == (3, False)
