"""Two equal messages of one round are two messages, and no deadlock precedes an answer."""

from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.compositional.premises import broken_premise
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import ViewChange
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import SILENCE
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.common_order import find_disorder
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.single_searches import assert_violated, change, search

pytestmark = pytest.mark.slow  # Each edit of the rules makes the checker compare the whole core.

IN_ROUNDS = {
    "sets": {"network": "rounds"},
    "abstract": {"network": "rounds", "abstract": ("heard",)},
    "reduced": {"network": "rounds", "engine": "reduced"},
    "ordered": {"network": "ordered"},
}
in_each_search = pytest.mark.parametrize("options", IN_ROUNDS.values(), ids=IN_ROUNDS)

SEND = "node.send(vote, but=None if hears else node.primary)"
TWICE = {
    "the same": f"{SEND}; {SEND}",
    "to some": f"{SEND}; node.send(vote, only=1)",
}


def vote_twice(monkeypatch, how: str = "the same", *, counts: bool = True) -> None:
    """Send each vote twice; if it ``counts``, its second copy makes a node decide a third label."""
    change(monkeypatch, "_vote_against_primary", SEND, TWICE[how])
    if counts:
        rule = "node.applies(Clause.CONSENSUS); return _decide(node, 2)"
        change(monkeypatch, "on_view_change", "return Reason.DUPLICATE", rule)


def one_objector(name: str = "decided-validity", **options):
    return asked(name, PAPER, 4, 1, "AAAB", views=1, **options)


def until_the_vote() -> tuple[Execution, Delivery]:
    """Return a run at the round in which the vote of node 3 arrives, and its arrival at node 1."""
    predicted = (dict(enumerate((0, 0, 0, 1))),)
    execution = Execution(Run(Config(4, 1, samples=1), "rounds", 0, (0, 1, 2, 3), predicted, ()))
    while True:
        step = next(execution.honest_steps())
        if step.node == 1 and isinstance(getattr(step.event, "message", None), ViewChange):
            return execution, step
        execution.perform(step)


@pytest.mark.parametrize("how", TWICE)
def test_replay_accepts_as_many_copies_as_were_sent(how, monkeypatch) -> None:
    vote_twice(monkeypatch, how, counts=False)
    execution, vote = until_the_vote()
    execution.perform(vote)
    execution.perform(vote)
    with pytest.raises(DepartureError, match="no such message"):
        execution.perform(vote)


def test_replay_refuses_a_copy_that_was_not_sent() -> None:
    execution, vote = until_the_vote()
    execution.perform(vote)
    assert "no such message" in execution.why_impossible(vote)


def test_a_round_cannot_end_before_a_copy_that_has_an_effect(monkeypatch) -> None:
    vote_twice(monkeypatch)
    execution, vote = until_the_vote()
    execution.perform(vote)
    assert vote in execution.pending()


@in_each_search
@pytest.mark.parametrize("how", TWICE)
def test_no_search_says_holds_if_a_second_copy_counts(how, options, monkeypatch) -> None:
    vote_twice(monkeypatch, how)
    assert search(one_objector(**options)) is Status.SENT_TWICE


@in_each_search
def test_a_copy_that_nodes_ignore_changes_no_verdict(options, monkeypatch) -> None:
    vote_twice(monkeypatch, counts=False)
    assert search(one_objector(**options)) is Status.HOLDS
    assert_violated(asked("termination", PAPER, 4, 1, "AAB?", views=1, fault=SILENCE, **options))


@in_each_search
def test_no_deadlock_is_reported_that_the_second_copy_ends(options, monkeypatch) -> None:
    vote_twice(monkeypatch)
    question = asked("termination", PAPER, 4, 1, "AAB?", views=1, fault=SILENCE, **options)
    found = search(question)
    assert not isinstance(found, Run) or violates(found, question.properties[0])
    assert found is not Status.HOLDS


@pytest.mark.parametrize("network", ["rounds", "ordered"])
def test_random_runs_deliver_both_copies(network, monkeypatch) -> None:
    vote_twice(monkeypatch)
    played = random_run(one_objector(network=network), 0, 0)
    assert played.violated
    assert network == "rounds" or find_disorder(played.run) is None


def test_the_search_by_views_steps_aside_for_a_message_that_is_sent_twice(monkeypatch) -> None:
    vote_twice(monkeypatch, counts=False)
    assert "the same ViewChange twice" in broken_premise(Config(4, 1, samples=1))


def answer_without_noting(monkeypatch) -> None:
    """Let a validator answer a matching proposal without a change of its state."""
    noted = "node.log = node.log._replace(heard=True, agreed=agrees)"
    change(monkeypatch, "on_preprepare", noted, "node.log = node.log._replace(heard=not agrees)")
    change(monkeypatch, "on_prepare", "relays and not log.agreed", "False")


@pytest.mark.parametrize("engine", ["reduced", "full"])
def test_no_deadlock_is_reported_before_a_message_that_is_only_answered(
    engine, monkeypatch
) -> None:
    answer_without_noting(monkeypatch)
    readings = replace(PAPER, quorum="majority")
    assert search(asked("termination", readings, 3, 0, "AAA", engine=engine)) is Status.HOLDS


@pytest.mark.parametrize("engine", ["reduced", "full"])
def test_an_answer_that_is_repeated_hides_no_deadlock(engine, monkeypatch) -> None:
    answer_without_noting(monkeypatch)
    assert_violated(asked("termination", PAPER, 4, 1, "AA??", fault=SILENCE, engine=engine))


def test_a_replay_is_not_stuck_before_a_message_that_is_only_answered(monkeypatch) -> None:
    answer_without_noting(monkeypatch)
    run = Run(Config(4, 1, samples=1), "asynchronous", 0, (0, 1), ({0: 0, 1: 0},), ())
    execution = Execution(run)
    for node in run.honest:
        execution.perform(Delivery(node, Sample(0, 0)))
    (proposal,) = execution.honest_steps()
    assert isinstance(proposal.event, Received)
    assert execution.perform(proposal).after == execution.states[1]
    assert proposal not in execution.honest_steps()
