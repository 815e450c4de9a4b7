"""A message counts if a node only answers it, or only records something, in every method."""

from dataclasses import dataclass, replace
from random import Random

import pytest

from poqi.checking import trust
from poqi.checking.scope import Scope
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary, play_by_phases
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.adversary.uniform import play_uniformly
from poqi_checker.poqi_protocol.all_nodes import premises
from poqi_checker.poqi_protocol.assumptions.answers import notes_what_it_answers
from poqi_checker.poqi_protocol.assumptions.authors import ignores_impostors
from poqi_checker.poqi_protocol.assumptions.other_views import heeds_other_views
from poqi_checker.poqi_protocol.assumptions.timers import find_omitted_timer
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, Status
from poqi_checker.poqi_protocol.search_by_views.independence import views_are_independent
from poqi_checker.poqi_protocol.search_by_views.premises import meets_premises
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core import history
from poqi_core.protocols import broadcast, hardened, published
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import NONE, SILENCE
from poqi_traces.common_order import find_disorder
from tests.checker.helpers.partial_answers import asked, found, holding
from tests.checker.helpers.safeguards import obstacle_to_views, with_safeguards
from tests.checker.helpers.single_searches import (
    MAJORITY,
    SEARCHES,
    assert_violated,
    change,
    list_searches,
    search,
    small,
)
from tests.selection import as_slow

COMMITS = "node.send(Commit(node.id, {0}, {0}, node.state.view, node.reward))"
DECIDES = "node.emit(Decided(node.state.sample, {}, node.state.view, DecisionRule.CONSENSUS))"
NO_PRIMARY = "on_prediction", "Reason.NOT_FOR_THIS_NODE"
LATER_VIEW = "isinstance(message, Commit) and reason is Reason.EARLY"
BEFORE_HANDLERS = "on_message", "    if isinstance(message, PrePrepare) and"

ANSWERS = {
    "ignored": (*NO_PRIMARY, COMMITS.format("message.prediction")),
    "repeated": ("on_commit", "return obstacle", f"return {COMMITS.format('final_label')}"),
    "early": (
        *BEFORE_HANDLERS,
        f"    if {LATER_VIEW}: return {COMMITS.format('message.final')}\n{BEFORE_HANDLERS[1]}",
    ),
    "recorded": (*NO_PRIMARY, DECIDES.format("message.prediction")),
}
"""With each of these edits, a lie that changes no state makes a node decide the liar's label."""


@pytest.fixture(autouse=True)
def _forget_edits(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.mark.slow
def test_without_an_answer_no_node_decides_the_liars_label() -> None:
    assert search(small(engine="plain")) is Status.HOLDS


@pytest.mark.slow
@pytest.mark.parametrize("options", list_searches("sets"))
def test_each_search_follows_a_node_that_only_answers(options, monkeypatch) -> None:
    change(monkeypatch, *ANSWERS["ignored"])
    assert_violated(small(**options))


@pytest.mark.slow
def test_no_vote_waits_if_its_repeat_is_answered(monkeypatch) -> None:
    change(monkeypatch, *ANSWERS["repeated"])
    assert_violated(small(engine="reduced"))


@pytest.mark.parametrize("name", ["sets", *as_slow("abstract", "plain")])
def test_the_plain_search_trusts_no_test_of_what_edited_rules_ignore(name, monkeypatch) -> None:
    change(monkeypatch, *ANSWERS["early"])
    monkeypatch.setattr(premises, "ignored_events_have_no_effect", lambda _: True)
    assert_violated(small(views=2, **SEARCHES[name]))


@pytest.mark.slow
@pytest.mark.parametrize("options", list_searches("plain"))
def test_a_search_ends_and_says_why_if_a_node_records_without_end(options, monkeypatch) -> None:
    change(monkeypatch, *NO_PRIMARY, DECIDES.format(0))
    assert search(small(**options)) is Status.RECORDS_AGAIN
    assert_violated(small("integrity", **options))


@pytest.mark.slow
def test_the_ordered_search_ends_if_a_node_answers_without_end(monkeypatch) -> None:
    change(monkeypatch, *NO_PRIMARY, COMMITS.format(0))
    assert search(small(network="ordered", adversary_labels=1)) is Status.HOLDS


@pytest.mark.slow
def test_equal_messages_of_an_ordered_round_arrive_once(monkeypatch) -> None:
    old = "node.send(answer, only=node.primary)"
    change(monkeypatch, "on_preprepare", old, f"{old}; node.send(answer); {old}")
    question = asked("agreement", MAJORITY, 3, 1, "AAA", network="ordered", fault=NONE)
    played = random_run(question, 0, 0)
    assert (played.decided, find_disorder(played.run)) == (1, None)


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["plain", "reduced"])
def test_a_broadcast_goes_on_after_a_message_that_is_only_answered(engine, monkeypatch) -> None:
    echo = "    return node.send(Relay(node.id, message.prediction, 0))\n    state, prediction ="
    change(monkeypatch, "on_message", "    state, prediction =", echo, module=broadcast)
    options = {"network": "rounds", "engine": engine, "fault": NONE}
    assert_violated(asked("evidence-agreement", SYNCHRONOUS, 2, 0, "AB", **options))


@pytest.mark.slow
def test_only_a_method_that_skips_ignored_messages_names_that_premise(monkeypatch) -> None:
    monkeypatch.setattr(trust, "ignored_events_have_no_effect", lambda _: True)
    published_rules = small("agreement", network="rounds")
    repaired = asked("agreement", SYNCHRONOUS, network="rounds")
    for question, method in (
        (published_rules, CheckMethod.STATE_SETS),
        (published_rules, CheckMethod.REDUCED),
        (published_rules, CheckMethod.ORDERED),
        (published_rules, CheckMethod.FAST),
        (repaired, CheckMethod.REDUCED),
    ):
        result = found(question, results=(holding("agreement", method=method),))
        named = trust.describe_trust([Scope("paper", question, result)])
        assert ("ignored messages stay ignored" in named) == (question is repaired)


@pytest.mark.slow
@pytest.mark.parametrize("network", ["rounds", "ordered"])
def test_the_answer_names_a_node_that_records_without_end(network: str, monkeypatch) -> None:
    change(monkeypatch, *NO_PRIMARY, DECIDES.format(0))
    (result,) = answer(small(network=network), Limits(workers=1, seconds=300)).results
    assert (result.verdict, result.reason) == (Verdict.UNDETERMINED, Status.RECORDS_AGAIN.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "network"),
    [("ignored", "asynchronous"), ("recorded", "rounds"), ("recorded", "ordered")],
)
def test_random_runs_follow_a_node_that_only_answers(kind: str, network: str, monkeypatch) -> None:
    change(monkeypatch, *ANSWERS[kind])
    question = small(network=network)
    assert any(random_run(question, 0, number).violated for number in range(500))


def play_planned(player: Player, case, random: Random) -> None:
    play_by_phases(player, Adversary(case, Inputs(case, random, has_batches=False), random))


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("play", [play_uniformly, play_planned])
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize("act", [COMMITS, DECIDES], ids=["sends", "records"])
def test_a_random_run_delivers_an_honest_message_that_is_only_answered(
    act: str, network: str, play, monkeypatch
) -> None:
    answers = f"    return {act.format(1)}\n    own = node.prediction"
    change(monkeypatch, "on_preprepare", "    own = node.prediction", answers)
    question = asked("decided-validity", MAJORITY, 3, 1, "AAA", network=network, fault=NONE)
    (case,) = question.instances()
    player = Player(case.run(network, ()), question.properties)
    play(player, case, Random(0))
    assert player.result().violated == {"decided-validity"}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["repeated", "recorded"])
def test_the_search_by_views_steps_aside_and_says_why(kind: str, monkeypatch) -> None:
    change(monkeypatch, *ANSWERS[kind])
    config = small().config
    assert "without a change of its state" in obstacle_to_views(config)
    assert not meets_premises(config)


@pytest.mark.slow
def test_the_shipped_rules_note_what_they_answer() -> None:
    for readings in PAPER, replace(PAPER, other_view="vote", timeout="vote", decide="obey"):
        assert notes_what_it_answers(asked(readings=readings, samples=2).config)


OBJECTS = "node.send(ViewChange(node.id, node.state.view + 1, True, node.reward))"
OUT_OF_TURN = "isinstance(message, PrePrepare) and sender != node.config.primary(message.view)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("one", "is_noticed"),
    [
        (ANSWERS["early"], lambda case: not views_are_independent(case.config)),
        (
            ("on_other_view", "_misplaced(node.state, message.view)", OBJECTS),
            lambda case: heeds_other_views(case.config),
        ),
        (
            ("on_message", "    assert", f"    if {OUT_OF_TURN}: return {OBJECTS}\n    assert"),
            lambda case: not ignores_impostors(case.config),
        ),
        (("on_timer", "Reason.NOT_BINDING", OBJECTS), find_omitted_timer),
    ],
    ids=["independent views", "other views", "impostors", "timers"],
)
def test_the_tests_of_premises_notice_an_answer(one, is_noticed, monkeypatch) -> None:
    (case,) = small().instances()
    notice_edits()
    assert not is_noticed(case)
    change(monkeypatch, *one)
    assert is_noticed(case)


# Deadlocks and endless runs


@pytest.mark.parametrize("engine", ["plain", *as_slow("reduced")])
def test_the_resends_of_hardened_hide_no_deadlock(engine: str) -> None:
    options = {"fault": SILENCE, "ballots": 2, "network": "asynchronous", "engine": engine}
    assert_violated(asked("termination", HARDENED, 3, 1, "AA?", **options))


def in_ballots(**options) -> Question:
    options = {"network": "rounds", "engine": "plain", "fault": NONE} | options
    return asked("termination", HARDENED, 2, 0, "AA", **options)


@pytest.mark.slow
def test_termination_does_not_hold_of_an_endless_exchange_in_ballots(monkeypatch) -> None:
    assert search(in_ballots()) is Status.HOLDS
    old = "    log = node.state.ballots"
    echo = "    return node.send(SignedPrediction(node.id, 0, 0), only=message.node)\n"
    change(monkeypatch, "_on_signed_prediction", old, echo + old, module=hardened)
    assert search(in_ballots()) is Status.BEYOND


@pytest.mark.slow
def test_the_resends_of_hardened_are_no_endless_exchange(monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=True)
    for options in {}, {"network": "lossy", "losses": 2, "ballots": 4}:
        assert search(in_ballots(**options)) is Status.HOLDS


@dataclass(frozen=True)
class Alarm:
    """An output that the shipped rules lack."""


@pytest.mark.parametrize("options", [SEARCHES["sets"], SEARCHES["plain"]], ids=str)
@pytest.mark.slow
def test_each_search_records_an_output_of_an_added_type(options, monkeypatch) -> None:
    for module in published, history:
        monkeypatch.setattr(module, "Alarm", Alarm, raising=False)
    recorded = "        if isinstance(output, Alarm): history = (Entry(0, 1),)\n"
    first = "        if isinstance(output, Decided):"
    change(monkeypatch, "extend_record", first, recorded + first, module=history)
    change(monkeypatch, *NO_PRIMARY, "node.emit(Alarm())")
    assert_violated(small(**options))
