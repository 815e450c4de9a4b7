"""Runs whose liars are copies of the rules: they are runs of the question, and precede searches."""

from dataclasses import replace

import pytest

import poqi_traces
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.adversary.copy_runs import CopyRuns
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.plain_search_in_rounds import engine as plain_engine
from poqi_checker.poqi_protocol.planner import proof, runs_with_copies
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.verdict import Verdict
from poqi_core.messages.events import CollectionClosed, Crash, Received, TimeOut
from poqi_core.messages.message_types import LABELS_IN
from poqi_core.protocols import broadcast, published
from poqi_core.readings import HARDENED, PAPER, PROFILES
from poqi_core.runs.faults_and_networks import CRASH, NONE, SILENCE, parse_partition
from poqi_core.runs.possible_events import Execution
from poqi_traces.common_order import find_disorder
from poqi_traces.itf.file import from_text
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.helpers.unsafe_edits import harmless
from tests.soaking import scaled

SYNCHRONOUS = PROFILES["synchronous"]
TIMED = replace(PAPER, timeout="vote", collect="round")

QUESTIONS = {
    "asynchronous": asked(readings=TIMED, samples=2),
    "rounds": asked(readings=TIMED, network="rounds", samples=2, views=2),
    "ordered": asked(readings=TIMED, network="ordered"),
    "one case": asked(case="A?BB,B?AB", network="rounds", start_view=1),
    "two liars": asked(nodes=7, faults=2, network="rounds", views=2),
    "silence": asked(readings=TIMED, fault=SILENCE),
    "no fault": asked(readings=TIMED, network="rounds", fault=NONE),
    "crashes": asked(readings=TIMED, network="rounds", fault=CRASH, samples=2),
    "losses": asked(readings=TIMED, network="lossy", losses=2),
    "partition": asked(network="lossy", partition=parse_partition("0,1/2,3@rounds=2-4")),
    "hardened": asked(readings=HARDENED, samples=2),
    "hardened with losses": asked(readings=HARDENED, network="lossy", losses=2, fault=CRASH),
    "synchronous": asked(readings=SYNCHRONOUS, network="rounds", samples=2),
    "synchronous with losses": asked(readings=SYNCHRONOUS, network="lossy", losses=2, fault=CRASH),
}


def play(question, count):
    runs = CopyRuns(question)
    return [runs.play_next() for _ in range(count)]


def replay(run) -> Execution:
    execution = Execution(run)
    for delivery in run.deliveries:
        assert isinstance(delivery.event, Crash) or run.is_within_limits(
            execution.states[delivery.node]
        )
        execution.perform(delivery)
    return execution


def list_lies(run) -> list[Received]:
    received = (one.event for one in run.deliveries if isinstance(one.event, Received))
    return [event for event in received if event.sender not in run.running]


def send_votes_twice(monkeypatch) -> None:
    """Let nodes send each vote twice, and count the votes without their senders."""
    sends = "    node.send(vote, but=None if hears else node.primary)\n"
    edit(monkeypatch, published, "_vote_against_primary", sends, 2 * sends)
    guard = "is_in_mask(node.log.objectors, message.node)"
    edit(monkeypatch, published, "on_view_change", guard, "False")
    edit(monkeypatch, published, "_count_vote", "| 1 << voter", "<< 1 | 1")


def add_a_timer(monkeypatch) -> None:
    """Let a node that has agreed with its primary decide when a timer of unknown length expires."""
    edit(monkeypatch, published, "timers", "CollectionClosed(state.view)", "TimeOut(-1)")
    decides = (
        "    match event:\n"
        "        case TimeOut(-1) if node.log.agreed:\n"
        "            node.applies(Clause.CONSENSUS)\n"
        "            reason = _decide(node, node.label)\n"
    )
    edit(monkeypatch, published, "on_timer", "    match event:\n", decides)


def trust_a_rich_primary(monkeypatch) -> None:
    """Let a node decide at once on a proposal that quotes a reward which no list of lies has."""
    edit(monkeypatch, published, "propose_if_primary", "node.reward", "node.reward + 6")
    trusts = (
        "    if isinstance(message, PrePrepare) and message.reward == 7 and node.label == 1:\n"
        "        node.applies(Clause.CONSENSUS)\n"
        "        return _decide(node, message.label)\n"
        "    match message:\n"
    )
    edit(monkeypatch, published, "_handle_message", "    match message:\n", trusts)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("name", QUESTIONS)
def test_each_run_is_a_run_of_the_question(name: str) -> None:
    question = QUESTIONS[name]
    runs = play(question, scaled(ci=8, soak=500))
    for run in runs:
        replay(run)
        predicted = tuple(tuple(map(row.get, range(question.nodes))) for row in run.predicted)
        assert question.predictions in (None, predicted)
        assert replace(run, deliveries=()) == question.instance(predicted).run(run.network, ())
        assert run.faulty in question.placements
        assert not (question.is_ordered and find_disorder(run, is_deadlock=False))
    assert any(map(list_lies, runs)) == question.has_liars
    events = {type(delivery.event) for run in runs for delivery in run.deliveries}
    assert (Crash in events) == question.fault.crashes
    assert question.readings != TIMED or events & {TimeOut, CollectionClosed}


@pytest.mark.slow
@pytest.mark.parametrize("change", [send_votes_twice, add_a_timer])
@pytest.mark.parametrize("name", ["asynchronous", "rounds", "ordered", "crashes", "losses"])
def test_runs_of_edited_rules_replay(monkeypatch, change, name: str) -> None:
    change(monkeypatch)
    runs = play(QUESTIONS[name], scaled(ci=10, soak=500))
    for run in runs:
        replay(run)
    events = {delivery.event for run in runs for delivery in run.deliveries}
    assert (TimeOut(-1) in events) == (change is add_a_timer)


@pytest.mark.slow
def test_liars_keep_to_their_labels() -> None:
    passes_on = replace(PAPER, commit_needs_prepare="no")  # A copy then commits any label.
    question = asked("agreement", passes_on, case="CC?C,BB?B", network="rounds", adversary_labels=2)
    runs = play(question, 20)
    messages = [lie.message for run in runs for lie in list_lies(run)]
    assert {getattr(one, name) for one in messages for name in LABELS_IN[type(one)]} == {0, 1}


@pytest.mark.slow
@pytest.mark.parametrize("readings", [HARDENED, SYNCHRONOUS], ids=["hardened", "synchronous"])
def test_liars_keep_to_their_evidence(readings) -> None:
    question = asked(readings=readings, case="?AAB", network="rounds", adversary_evidence=2)
    (case,) = question.instances()
    lies = {lie for run in play(question, 20) for lie in list_lies(run)}
    assert any(
        hasattr(lie.message, "evidence") or hasattr(lie.message, "prediction") for lie in lies
    )
    assert lies <= {one.received for one in byzantine_messages(case)}


@pytest.mark.slow
def test_timeouts_can_wait_for_the_added_timer_of_a_single_node(monkeypatch) -> None:
    added = "TimeOut(-1) if state.node == 1 else None"
    edit(monkeypatch, published, "timers", "CollectionClosed(state.view)", added)
    notes = "        case TimeOut(-1) if not node.log.heard:\n"
    notes += "            node.applies(Clause.TIME_OUT)\n"
    notes += "            node.log, reason = node.log._replace(heard=True), None\n"
    edit(monkeypatch, published, "on_timer", "    match event:\n", f"    match event:\n{notes}")
    question = asked(readings=TIMED, case="?AAA", network="rounds", views=1, fault=SILENCE)
    gaps = set()
    for run in play(question, 40):
        rounds = {one.event: one.round for one in reversed(run.deliveries)}
        if TimeOut(-1) in rounds and TimeOut(0) in rounds:
            gaps.add(rounds[TimeOut(0)] - rounds[TimeOut(-1)])
    assert 0 in gaps
    assert max(gaps) > 0


def test_the_runs_are_seeded() -> None:
    assert play(QUESTIONS["rounds"], 3) == play(QUESTIONS["rounds"], 3)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "name", "network"),
    [
        (trust_a_rich_primary, "agreement", "asynchronous"),
        (trust_a_rich_primary, "agreement", "rounds"),
        (trust_a_rich_primary, "decided-validity", "ordered"),
        (add_a_timer, "agreement", "asynchronous"),
        (add_a_timer, "agreement", "rounds"),
    ],
)
def test_a_violation_of_edited_rules_is_found_first(monkeypatch, change, name, network) -> None:
    change(monkeypatch)
    question = asked(
        name, case="?BBB" if network == "ordered" else "?ABB", network=network, views=1
    )
    monkeypatch.setattr(Effort, "first_runs", 0)  # They come first in the ordered network.
    found = answer(question, Limits(shortest_work=0))
    (result,), (entry,) = found.results, question.properties
    assert result.verdict is Verdict.VIOLATED
    assert result.method is CheckMethod.LIAR_COPIES
    assert found.states == 0
    trace = from_text(poqi_traces.write(poqi_traces.record(result.run, entry)))
    assert len(poqi_traces.replay(trace)) == result.steps


@pytest.mark.slow
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
def test_the_runs_judge_what_honest_nodes_have_signed(monkeypatch, network: str) -> None:
    question = asked("blame-soundness", case="AAB?", network=network, views=1)
    shipped = CopyRuns(question)
    shipped.play(10)
    assert not shipped.violations
    last = "    _prepare_if_collected(node)\n"
    second = "    node.send(PrePrepare(node.id, label + 1, 0, node.reward, _named_sample(node)))\n"
    edit(monkeypatch, published, "propose_if_primary", last, second + last)
    edited = CopyRuns(question)
    edited.play(10)
    assert violates(edited.violations["blame-soundness"][1], *question.properties)


@pytest.mark.slow
def test_the_runs_come_before_the_search_of_an_edited_broadcast(monkeypatch) -> None:
    edit(monkeypatch, broadcast, "timers", "return ", "return None or ")
    order = []
    monkeypatch.setattr(proof, "step_against_agreement", lambda *_: None)
    monkeypatch.setattr(CopyRuns, "play", lambda _, runs, properties: order.append(len(properties)))
    monkeypatch.setattr(proof, "broadcast_holds", lambda *_: order.append("search") or True)
    answer(asked(readings=SYNCHRONOUS, case="AA?", nodes=3, network="rounds"))
    assert order[:2] == [1, "search"]


@pytest.mark.slow
def test_a_violating_run_is_shrunk(monkeypatch) -> None:
    trust_a_rich_primary(monkeypatch)
    question = asked(case="?ABB", views=1)
    runs = CopyRuns(question)
    runs.play(200)
    (result,) = answer(question, Limits(shortest_work=0)).results
    assert result.steps == 4 < len(runs.violations["agreement"][1].deliveries)


@pytest.mark.slow
def test_each_of_two_equal_messages_arrives(monkeypatch) -> None:
    question = asked("termination", case="AAAB", network="rounds")
    assert answer(question).verdict is Verdict.HOLDS
    send_votes_twice(monkeypatch)
    partial = begun(question)
    runs_with_copies.by_copies(partial, question)
    (result,) = partial.found.results
    assert result.method is CheckMethod.RANDOM_RUN  # Nobody lies here.
    assert violates(result.run, *question.properties)


@pytest.mark.slow
def test_a_named_engine_gives_the_verdict_unless_it_misses_the_violation(monkeypatch) -> None:
    edit(monkeypatch, published, "timers", "return ", "return None or ")
    question = asked("termination", case="AA?", nodes=3, network="rounds", engine="plain")
    assert answer(question).results[0].method is CheckMethod.STATE_SETS
    monkeypatch.setattr(plain_engine, "list_violations", lambda *_: ())
    (result,) = answer(question).results
    assert (result.verdict, result.method) == (Verdict.VIOLATED, CheckMethod.LIAR_COPIES)


@pytest.mark.slow
def test_a_named_engine_is_spared_a_long_search(monkeypatch) -> None:
    trust_a_rich_primary(monkeypatch)
    found = answer(asked(case="?ABB,?ABB", network="rounds", engine="plain"), Limits(seconds=60))
    assert (found.results[0].method, found.states) == (CheckMethod.LIAR_COPIES, 0)


@pytest.mark.slow
def test_nothing_holds_if_a_rule_raises_in_a_run(monkeypatch) -> None:
    question = asked("integrity", case="?AAB", views=1)
    partial = begun(question)
    edit(monkeypatch, published, "propose_if_primary", "node.reward", "node.reward + 6")
    raises = "    1 / (getattr(message, 'reward', 0) - 7)\n    match message:\n"
    edit(monkeypatch, published, "_handle_message", "    match message:\n", raises)
    runs_with_copies.by_copies(partial, question)
    partial.take([holding("integrity")])
    with pytest.raises(RuleRaisesError, match="ZeroDivisionError"):
        runs_with_copies.overrule_searches(partial)


@pytest.mark.slow
def test_runs_that_have_passed_are_not_played_again(monkeypatch) -> None:
    question, played = asked("integrity", case="AA?", nodes=3), []
    play_next = CopyRuns.play_next
    monkeypatch.setattr(CopyRuns, "play_next", lambda *given: played.append(play_next(*given)))
    for _ in range(2):
        runs_with_copies.by_copies(begun(question), question)
    assert len(played) == Effort(question).runs_with_copies


@pytest.mark.slow
def test_shipped_rules_get_the_runs_before_a_long_search_of_several_samples(monkeypatch) -> None:
    monkeypatch.setattr(Effort, "most_runs", 30)  # All of these miss it too, but take seconds.
    no = dict.fromkeys(("check_final", "commit_needs_prepare", "primary_commit_counts"), "no")
    readings = replace(PAPER, collect="round", **no)
    question = asked("total-order", readings, case="AAB?,ABB?", network="rounds", views=4)
    found = answer(question, Limits(seconds=60, shortest_work=0))
    assert found.results[0].method is CheckMethod.LIAR_COPIES
    assert found.random_runs == 30


@pytest.mark.parametrize(
    "question",
    [
        asked(network="rounds"),
        asked(samples=2, network="rounds", fault=SILENCE),
        asked(samples=2, network="rounds", engine="plain"),
        asked(samples=2),
    ],
    ids=["one sample", "no liar", "named engine", "by views"],
)
def test_shipped_rules_get_no_runs_before_other_searches(question) -> None:
    (entry,) = question.properties
    assert not runs_with_copies.precede_long_search(question, entry)
    assert not runs_with_copies.precede_searches(question, entry)


def test_the_number_of_runs_grows_with_the_search() -> None:
    questions = asked(case="AA?", nodes=3), asked(case="AAB?"), asked()
    small, one_case, whole = (Effort(question).runs_with_copies for question in questions)
    assert 0 < small < one_case < whole
    assert Effort(asked(), Limits(states=100)).runs_with_copies < whole


@pytest.mark.slow
def test_the_runs_before_a_plain_search_of_edited_rules_grow_with_it(monkeypatch) -> None:
    def count_runs(**options) -> tuple[int, int, int]:
        effort = Effort(question := asked(network="rounds", **options))
        runs = effort.count_runs_before_search(question.properties[0])
        return runs, effort.runs_after_search, effort.runs_with_copies

    harmless(monkeypatch)
    sizes = count_runs(case="?AAB"), count_runs(), count_runs(samples=2)
    for of_a_case, of_a_sample, of_two in zip(*sizes, strict=True):
        assert 0 < of_a_case < of_a_sample < of_two
    assert all(before >= after for before, after, _ in sizes)  # So a holds needs no further runs.
    # A search with shortcuts relies on the runs, and keeps them all.
    for shortcut in {"engine": "views"}, {"abstract": ("heard",)}:
        assert count_runs(**shortcut)[1:] > sizes[1][1:]
