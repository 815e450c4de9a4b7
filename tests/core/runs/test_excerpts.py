"""A run that is cut out of an evaluation begins at a later sample, with the nodes' own states."""

from dataclasses import replace

import pytest

from poqi_core.messages.events import Sample, TimeOut
from poqi_core.node.state import ViewLog, initial
from poqi_core.properties import LaterPredictions, property_named
from poqi_core.runs.endless_runs import violation_in_the_end
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Excerpt, Run
from tests.core.helpers.core_runs import HEARD, execution, perform

SAME, MIXED = {0: 0, 1: 0}, {0: 0, 1: 1}


def cut_out(predictions: str, **readings: str) -> Run:
    """Return a run of sample 2, in which each node begins in the view of its number."""
    run = execution(predictions, **readings).run
    config = replace(run.config, samples=None)
    states = tuple(initial(config, node, node, 2) for node in run.honest)
    return replace(run, config=config, start_sample=2, excerpt=Excerpt(2, states))


def test_later_predictions_read_as_a_list_with_empty_ones_before_them() -> None:
    later, whole = LaterPredictions(2, (SAME, MIXED)), [{}, {}, SAME, MIXED]
    assert [later[index] for index in range(-4, 4)] == 2 * whole
    for part in slice(None), slice(1, 3), slice(None, None, -2):
        assert later[part] == whole[part]
    with pytest.raises(IndexError):
        later[4]


def test_unanimity_applies_if_one_of_the_later_samples_is_unanimous() -> None:
    applies = property_named("unanimity").premise
    assert applies(LaterPredictions(2, (MIXED, SAME)))
    assert not applies(LaterPredictions(2, (MIXED, MIXED)))


def test_each_honest_node_begins_in_its_own_state() -> None:
    run = cut_out("?AAB")
    assert tuple(map(run.initial_state, run.honest)) == run.excerpt.states
    assert run.initial_state(0) == initial(run.config, 0, 0, 2)


@pytest.mark.parametrize(("sample", "has_timer"), [(2, True), (3, False)])
def test_a_node_has_a_timer_only_for_the_samples_of_the_excerpt(sample, has_timer) -> None:
    run = cut_out("?AAB", timeout="vote")
    states = tuple(initial(run.config, node, 0, sample) for node in run.honest)
    steps = Execution(replace(run, excerpt=Excerpt(2, states))).honest_steps()
    assert any(isinstance(step.event, TimeOut) for step in steps) == has_timer


def test_nodes_that_wait_are_stuck_only_at_the_end_of_an_excerpt() -> None:
    """In an evaluation, the message of the faulty primary can still arrive."""
    run = cut_out("?AAB")
    states = tuple(initial(run.config, node, 0, 2) for node in run.honest)
    run = replace(run, excerpt=Excerpt(2, states))
    made, steps = Execution(run), []
    while (step := next(made.honest_steps(), None)) is not None:
        made.perform(step)
        steps.append(step)

    def is_stuck(run: Run) -> bool:
        again = Execution(run)
        for step in steps:
            again.perform(step)
        return violation_in_the_end(again, property_named("termination")) is not None

    assert is_stuck(replace(run, deliveries=tuple(steps)))
    assert not is_stuck(replace(run, deliveries=(*steps, steps[-1])))


@pytest.mark.parametrize("is_excerpt", [True, False])
def test_an_evaluation_owes_no_node_a_proposal_that_can_have_arrived(is_excerpt: bool) -> None:
    """Node 0 proposes for a view that nodes 2 and 4 have left.  Node 2 has no label yet."""
    run = execution("ABB?B", other_view="vote").run
    states = tuple(initial(run.config, node) for node in run.honest)
    made = Execution(replace(run, excerpt=Excerpt(0, states) if is_excerpt else None))

    def owed() -> set[int]:
        return {step.node for step in made.honest_steps() if step.event == HEARD}

    for node in 2, 4:
        made.states[node] = initial(run.config, node, 1)
    perform(made, 0, (4, Sample(0, 1)), (0, Sample(0, 0)), (2, Sample(0, 1)))
    assert owed() == ({4} if is_excerpt else {2, 4})
    perform(made.fork(), 0, (4, HEARD))
    assert 4 in owed()
    # With these votes, its own takes node 4 to the next view, in which it could vote again.
    made.states[4] = made.states[4]._replace(log=ViewLog(objectors=0b1100))
    perform(made, 0, (4, HEARD))
    assert owed() == (set() if is_excerpt else {2, 4})
