"""Two equal messages of one round are two messages, and no deadlock precedes an answer."""

from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.search_by_views.premises import broken_premise
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    BallotChange,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
    SignedPrediction,
    ViewChange,
)
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import IgnoredEvent
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import SILENCE
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_core.step import step
from poqi_traces.common_order import find_disorder
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.single_searches import assert_violated, change, search
from tests.checker.reductions.test_added_timers import (
    GRACE,
    HAS_INPUT,
    IS_MARKED,
    MARK,
    add_timer,
    begin,
)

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
        due = next(execution.honest_steps())
        if due.node == 1 and isinstance(getattr(due.event, "message", None), ViewChange):
            return execution, due
        execution.perform(due)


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


@pytest.mark.parametrize("copies", [1, 3])
def test_replay_keeps_the_copies_of_several_rounds_while_they_wait(copies, monkeypatch) -> None:
    """A timer of node 1 sends a commit in each round, for which node 2 is ready after its own."""
    resends = "if node.id == 1: node.send(Commit(1, 0, 0, 0, node.reward), only=2)"
    add_timer(monkeypatch, (HAS_INPUT, resends, f"else: {MARK}"))
    first = "    readings, log ="
    change(monkeypatch, "on_commit", first, f"    if not {IS_MARKED}: return Reason.EARLY\n{first}")
    execution = begin("rounds")
    for number in range(1, copies + 1):
        send = execution.perform(Delivery(1, GRACE, number)).outputs[-1]
    execution.perform(Delivery(2, GRACE, copies + 1))
    arrival = Delivery(2, Received(1, send.message), copies + 1)
    for _ in range(copies):
        execution.perform(arrival)
    assert "no such message" in execution.why_impossible(arrival)


def test_a_node_with_ballots_buffers_one_of_two_equal_early_messages() -> None:
    """So a search loses no run of real nodes if a resent message replaces one that waits."""
    config = Config(4, 1, HARDENED, samples=2, keep_early=True)
    evidence = tuple(SignedPrediction(node, 1, 0) for node in range(4))
    early = (
        evidence[1],
        Proposal(1, 1, 0, evidence, None),
        *(vote(1, 1, 0, evidence) for vote in (EvidencePrepare, EvidenceCommit)),
        BallotChange(1, 1, 1, None),
        DecisionProof(1, 1, 0, evidence, 0b1110),
    )
    assert {type(message) for message in early} == set(EVIDENCE_MESSAGES)
    for event in (Received(1, message) for message in early):
        state, _ = step(config, initial(config, 0), event)
        assert state.early == (event,)
        assert step(config, state, event) == (state, (IgnoredEvent(Reason.DUPLICATE),))


def test_a_round_cannot_end_before_a_copy_that_has_an_effect(monkeypatch) -> None:
    vote_twice(monkeypatch)
    execution, vote = until_the_vote()
    execution.perform(vote)
    assert vote in execution.pending()


@pytest.mark.each_value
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
    """Two votes cannot reject the primary, but each node gets the copy of another's vote."""
    question = asked("termination", PAPER, 6, 1, "ABB???", views=1, fault=SILENCE, **options)
    assert_violated(question)
    vote_twice(monkeypatch)
    assert search(question) in (Status.SENT_TWICE, Status.SPURIOUS)


@pytest.mark.parametrize("kind", ["sets", "reduced"])
def test_a_deadlock_that_outlasts_the_copies_has_them_in_its_run(kind, monkeypatch) -> None:
    """The only objector gets no vote, so it still waits."""
    vote_twice(monkeypatch)
    options = {"views": 1, "fault": SILENCE, **IN_ROUNDS[kind]}
    assert_violated(asked("termination", PAPER, 4, 1, "AAB?", **options))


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


@pytest.mark.parametrize("engine", ["reduced", "plain"])
def test_no_deadlock_is_reported_before_a_message_that_is_only_answered(
    engine, monkeypatch
) -> None:
    answer_without_noting(monkeypatch)
    readings = replace(PAPER, quorum="majority")
    assert search(asked("termination", readings, 3, 0, "AAA", engine=engine)) is Status.HOLDS


@pytest.mark.parametrize("engine", ["reduced", "plain"])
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
