"""Every timer that ``timers()`` returns can expire, in each search, random run and replay."""

from dataclasses import replace
from fractions import Fraction

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.conformance.summaries import assumed_of
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.verdict import Verdict
from poqi_core.config import Config
from poqi_core.messages import events
from poqi_core.messages.events import BallotTimeOut, Received, Sample, TimeOut
from poqi_core.messages.message_types import PrePrepare
from poqi_core.node.state import initial
from poqi_core.protocols import broadcast, hardened, published
from poqi_core.protocols.running_timers import added_timers, running_timers
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.endless_runs import confirmed_shift
from poqi_core.runs.faults_and_networks import BYZANTINE, PARTIALLY_SYNCHRONOUS, SILENCE
from poqi_core.runs.possible_events import DepartureError, Execution
from poqi_core.runs.run import Delivery, Loop, Run
from poqi_runner.simulation.network import NodeCopy, SendingOrder
from poqi_runner.simulation.plain import PlainExchange
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.helpers.single_searches import (
    MAJORITY,
    SEARCHES,
    assert_violated,
    change,
    list_searches,
    search,
)

pytestmark = pytest.mark.slow  # Each edit of the rules makes the checker compare the whole core.

KINDS = "sets", "reduced", "reduced in rounds", "ordered"
in_each_kind_of_search = pytest.mark.parametrize(
    "options", [SEARCHES[kind] for kind in KINDS], ids=KINDS
)

SHIPPED = "CollectionClosed(state.view), TimeOut(state.view)"
GRACE = BallotTimeOut(0, 0)
"""The published protocol does not know this class, so it stands for an added one."""

TIMERS = {
    "another field": (f"{SHIPPED}, events.BallotTimeOut(0, 0)", "events.BallotTimeOut(0, 0)"),
    "another class": ("None, events.BallotTimeOut(0, 0)", "events.BallotTimeOut(0, 0)"),
    "another view": ("None, TimeOut(state.view + 7)", "TimeOut(node.state.view + 7)"),
    "one of several": ("None, (None, TimeOut(0), TimeOut(9))", "TimeOut(9)"),
    "only sometimes": (f"{SHIPPED}, TimeOut(9) if state.log.agreed else None", "TimeOut(9)"),
}
"""What ``timers()`` returns, and the timer on which the rules act."""

DECIDES = "node.log.agreed", "_decide(node, node.label)"
HAS_INPUT = "node.state.prediction is not None"
MARK = "node.log = node.log._replace(collected_from=node.log.collected_from | 64)"
IS_MARKED = "node.log.collected_from & 64"
WRONG = HAS_INPUT, "_decide(node, 1)"
"""A rule that decides a label which no honest node predicts."""
ENDED = "events.RoundEnded(0, 0)"
TIMEOUTS = replace(PAPER, timeout="vote")


def add_timer(monkeypatch, rule=DECIDES, kind="another field", timers=None) -> None:
    """Edit the published protocol so that a timer runs the lines ``rule[1:]`` if ``rule[0]``."""
    running, timer = timers or TIMERS[kind]
    monkeypatch.setattr(published, "events", events, raising=False)
    edit(monkeypatch, published, "timers", SHIPPED, running)
    lines = f"if event == {timer} and {rule[0]}:", "node.applies(Clause.CONSENSUS)", *rule[1:]
    handler = "    " + "\n        ".join((*lines, "return None\n"))
    change(monkeypatch, "on_timer", "    match event:", f"{handler}    match event:")


def lying_primary(**options):
    return asked("agreement", PAPER, 4, 1, "?AAB", views=1, adversary_labels=2, **options)


def idle(**options):
    """Return a question in which the nodes wait for a silent primary."""
    return asked("decided-validity", MAJORITY, 3, 1, "?AA", views=1, fault=SILENCE, **options)


def stuck_pair(**options):
    """Return a question in which the primary and one more node wait for a quorum forever."""
    return asked("termination", PAPER, 4, 1, "AA??", views=1, fault=SILENCE, **options)


@pytest.mark.parametrize("options", list_searches())
def test_each_search_lets_an_added_timer_expire(options, monkeypatch) -> None:
    add_timer(monkeypatch, WRONG)
    assert_violated(idle(**options))


def test_the_compiled_engine_lets_an_added_timer_expire(monkeypatch) -> None:
    pytest.importorskip("numba")
    add_timer(monkeypatch, WRONG)
    assert_violated(idle(engine="fast"))


@pytest.mark.each_value
@pytest.mark.parametrize("options", [{"network": "rounds"}, {"engine": "reduced"}], ids=str)
@pytest.mark.parametrize("kind", list(TIMERS)[1:])
def test_a_timer_expires_with_the_fields_that_it_has(kind, options, monkeypatch) -> None:
    add_timer(monkeypatch, kind=kind)
    assert_violated(lying_primary(**options))


@in_each_kind_of_search
def test_a_timer_that_is_none_never_expires(options, monkeypatch) -> None:
    add_timer(monkeypatch, WRONG, timers=("None, None", "TimeOut(0)"))
    assert search(idle(**options)) is Status.VACUOUS  # Nobody decides.


@in_each_kind_of_search
def test_no_run_ends_while_an_added_timer_would_end_the_wait(options, monkeypatch) -> None:
    assert isinstance(search(stuck_pair(**options)), Run)
    add_timer(monkeypatch, (HAS_INPUT, DECIDES[1]))
    assert search(stuck_pair(**options)) is Status.HOLDS


@in_each_kind_of_search
def test_a_timer_without_consequences_hides_no_deadlock(options, monkeypatch) -> None:
    add_timer(monkeypatch, (f"not {IS_MARKED}", MARK))
    assert_violated(stuck_pair(**options))


@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
def test_a_timer_that_resends_in_vain_hides_no_deadlock(network, monkeypatch) -> None:
    add_timer(monkeypatch, (HAS_INPUT, "node.send(Commit(node.id, 0, 0, 0, node.reward))"))
    assert_violated(stuck_pair(network=network, engine="reduced"))


RACES = {
    # A timer expires once in a round, so only postponed timeouts let it expire twice before them.
    "before": ("not node.log.objected", f"if {IS_MARKED}: _decide(node, 1)", f"else: {MARK}"),
    "after": ("node.log.objectors.bit_count() > 1", "_decide(node, 1)"),
}


def silent_primary(**options):
    """Return a question in which the two honest nodes time out, but cannot reject the primary."""
    return asked("decided-validity", TIMEOUTS, 6, 1, "?AA???", views=1, fault=SILENCE, **options)


@pytest.mark.each_value
@in_each_kind_of_search
@pytest.mark.parametrize("order", RACES)
def test_an_added_timer_expires_before_or_after_the_timeouts(order, options, monkeypatch) -> None:
    condition, *lines = RACES[order]
    add_timer(monkeypatch, (f"{HAS_INPUT} and {condition}", *lines))
    assert_violated(silent_primary(**options))


@pytest.mark.parametrize("engine", ["auto", "reduced"])
def test_in_rounds_no_added_timer_expires_while_a_message_is_on_its_way(
    engine, monkeypatch
) -> None:
    add_timer(monkeypatch, WRONG)
    question = asked("decided-validity", PAPER, 4, 1, "AAAA", network="rounds", engine=engine)
    assert search(question) is Status.HOLDS
    assert_violated(replace(question, network="lossy", losses=1, engine="reduced"))


@in_each_kind_of_search
def test_a_timer_that_the_readings_switch_off_expires_too(options, monkeypatch) -> None:
    rule = f"if {HAS_INPUT}: node.applies(Clause.CONSENSUS); _decide(node, 1)"
    change(monkeypatch, "on_timer", "return Reason.NOT_BINDING", f"{rule}\n            return None")
    assert_violated(idle(**options))


@in_each_kind_of_search
def test_an_end_of_rounds_that_is_added_expires_or_is_named(options, monkeypatch) -> None:
    add_timer(monkeypatch, WRONG, timers=(f"{SHIPPED}, {ENDED}", ENDED))
    if options.get("network") == "ordered":
        assert "RoundEnded" in search(idle(**options)).value
    else:
        assert_violated(idle(**options))


@pytest.mark.parametrize("network", ["asynchronous", "rounds", "ordered"])
def test_random_runs_let_an_added_timer_expire(network, monkeypatch) -> None:
    add_timer(monkeypatch, WRONG)
    question = idle(network=network)
    runs = [random_run(question, 0, number) for number in range(40)]
    assert any(one.violated for one in runs)


def test_the_search_by_views_steps_aside_and_names_the_timer(monkeypatch) -> None:
    add_timer(monkeypatch)
    assert f"the timer {GRACE}" in obstacle_to_views(Config(4, 1, samples=1))


def test_a_check_shrinks_and_tells_a_run_with_an_added_timer(monkeypatch) -> None:
    add_timer(monkeypatch)
    (result,) = answer(lying_primary(network="rounds"), Limits(seconds=300)).results
    assert result.verdict is Verdict.VIOLATED
    assert GRACE in [delivery.event for delivery in result.run.deliveries]


def begin(network: str, readings=PAPER) -> Execution:
    """Return a run in which node 1 has agreed with a lying primary, and node 2 has its sample."""
    predicted = ({1: 0, 2: 0},)
    execution = Execution(Run(Config(4, 1, readings, samples=1), network, 0, (1, 2), predicted, ()))
    for node in 1, 2:
        execution.perform(Delivery(node, Sample(0, 0)))
    execution.perform(Delivery(1, Received(0, PrePrepare(0, 0, 0, Fraction(1)))))
    return execution


def test_replay_lets_an_added_timer_expire_only_in_an_idle_round(monkeypatch) -> None:
    add_timer(monkeypatch)
    execution = begin("rounds")
    assert "only in a round without other events" in execution.why_impossible(Delivery(1, GRACE))
    assert list(execution.honest_steps()) == [Delivery(1, GRACE, 1)]
    execution.perform(Delivery(1, GRACE, 5))
    assert execution.states[1].sample == 1


@pytest.mark.parametrize("views", [1, 2])
def test_replay_lets_no_added_timer_expire_after_the_last_view(views, monkeypatch) -> None:
    add_timer(monkeypatch, (HAS_INPUT, "node.state = node.state._replace(view=1)"))
    run = replace(begin("rounds").run, views=views)
    execution = Execution(run)
    execution.perform(Delivery(1, Sample(0, 0)))
    execution.perform(Delivery(2, Sample(0, 0)))
    execution.perform(Delivery(1, GRACE, 1))
    execution.advance_to(2)
    assert (execution.why_impossible(Delivery(1, GRACE)) is None) == (views == 2)


def test_timeouts_wait_for_an_added_timer_only_all_together(monkeypatch) -> None:
    add_timer(monkeypatch)
    execution = begin("rounds", TIMEOUTS)
    execution.fork().advance_to(3)
    execution.perform(Delivery(2, TimeOut(0), 1))
    with pytest.raises(DepartureError, match="round 1 cannot end before"):
        execution.advance_to(2)


def test_replay_refuses_a_timer_that_the_node_does_not_run(monkeypatch) -> None:
    add_timer(monkeypatch, timers=(f"{SHIPPED}, {ENDED} if state.log.agreed else None", ENDED))
    execution, timer = begin("asynchronous"), events.RoundEnded(0, 0)
    assert execution.why_impossible(Delivery(1, timer)) is None
    assert execution.why_impossible(Delivery(2, timer)) is not None


@pytest.mark.parametrize("readings", [PAPER, HARDENED], ids=["paper", "hardened"])
def test_the_shipped_timers_have_known_lengths(readings) -> None:
    config = Config(4, 1, readings)
    assert len(running_timers(config, initial(config, 1))) == 2
    assert not added_timers(config, initial(config, 1))


def test_a_node_that_counts_rounds_runs_an_added_timer(monkeypatch) -> None:
    accepted, first = "node.state.broadcast.accepted", "    if not isinstance(event, RoundEnded)"
    rule = f"    if event == CollectionClosed(9) and {accepted}: return settle(node, {accepted})\n"
    change(monkeypatch, "timers", "Closed(state.view)", "Closed(9)", module=broadcast)
    change(monkeypatch, "on_timer", first, rule + first, module=broadcast)
    question = asked("evidence-agreement", SYNCHRONOUS, 3, 0, "AAB", network="rounds")
    assert_violated(replace(question, engine="plain"))
    assert any(random_run(question, 0, number).violated for number in range(40))


def test_the_proof_of_termination_names_a_timer_that_it_does_not_know(monkeypatch) -> None:
    monkeypatch.setattr(hardened, "events", events, raising=False)
    added = "again), events.CollectionClosed(9))"
    change(monkeypatch, "timers", "ballot, again))", f"ballot, {added}", module=hardened)
    config = Config(4, 1, HARDENED)
    broken = [name for name, holds in assumed_of(config, initial(config, 1)) if not holds]
    assert ["no timer `round_end`" in name for name in broken] == [True]


def test_no_run_repeats_forever_beside_an_added_timer_that_would_end_it(monkeypatch) -> None:
    """Two nodes wait for a quorum forever, unless the timer moves them on."""
    shipped, first = "BallotTimeOut(sample, ballot, again)", "match event:"
    monkeypatch.setattr(hardened, "events", events, raising=False)
    edit(monkeypatch, hardened, "timers", shipped, "None, events.TimeOut(0)")
    inputs = tuple(Delivery(node, Sample(0, 0)) for node in (1, 2))
    config, predicted = Config(4, 1, HARDENED, samples=1), ({1: 0, 2: 0},)
    run = Run(config, PARTIALLY_SYNCHRONOUS, 0, (1, 2), predicted, inputs, loop=Loop(10, 19))
    assert confirmed_shift(run) is not None
    rule = "if isinstance(event, events.TimeOut): return _change_ballot(node, 1)\n    "
    change(monkeypatch, "on_timer", first, rule + first, module=hardened)
    assert confirmed_shift(run) is None


def test_no_state_is_dominated_in_which_a_timer_has_an_effect(monkeypatch) -> None:
    """The timer needs a lie that the node only counts, which the search would put off forever."""
    question = replace(idle(network="rounds", engine="reduced"), fault=BYZANTINE)
    assert not isinstance(search(question), Run)
    is_lied_to = f"{HAS_INPUT} and any(tally.label == 1 for tally in node.log.commits)"
    rule = f"if not ({is_lied_to}): return Reason.NOT_BINDING\n{' ' * 12}"
    rule += "node.applies(Clause.CONSENSUS); return _decide(node, 1)"
    change(monkeypatch, "on_timer", "return Reason.NOT_BINDING", rule)
    assert_violated(question)


def test_a_simulation_runs_an_added_timer(monkeypatch) -> None:
    add_timer(monkeypatch, (HAS_INPUT, DECIDES[1]))
    config = Config(4, 1, samples=1)
    copies = [NodeCopy(initial(config, node), None) for node in (1, 2)]
    exchange = PlainExchange(config, copies, SendingOrder())
    exchange.simulate_sample(0, [0, 0, 1, 0], {})
    assert [[one.label for one in node.decided] for node in exchange.honest] == [[0], [1]]
