"""No text or drawing calls a broadcast a lie to some nodes only."""

import re
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi_core import PAPER, Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Decision, PrePrepare
from poqi_core.runs.run import Delivery
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.common_order import COMMON_ORDER, MAY_HAVE_LOST_ORDER
from poqi_traces.trace import Breach
from tests.soaking import seed_range
from tests.traces.helpers.trace_runs import NOTHING, two_words
from tests.traces.test_examples import FOLDER

A, B = (Received(0, Decision(0, label, 0)) for label in (0, 1))
A_TO_ALL = (1, A), (2, A), (3, A)


def recorded(lies, name: str | None = None, scope: str = "", **changes) -> poqi_traces.Trace:
    """Return a run of ``literal`` in which nodes 1 to 3 get their sample, and then ``lies``."""
    steps = *((node, Sample(0, 0)) for node in (1, 2, 3)), *lies
    run = replace(two_words(), network="rounds", deliveries=tuple(Delivery(*one) for one in steps))
    trace = poqi_traces.record(replace(run, **changes), name)
    return replace(trace, origin=trace.origin._replace(scope=scope))


def said(trace: poqi_traces.Trace) -> str:
    """Return the sentences before the settings, and the words of the slide."""
    slide = re.findall(r">([^<]+)</text", poqi_traces.svg(trace))
    return " ".join(" ".join([poqi_traces.show(trace).split("\n\n")[0], *slide]).split())


def count_receivers(words: str) -> set[int]:
    lists = re.findall(r"\bto (?:nodes? )?(\d(?:(?:, | and )\d)*)", words)
    return {len(re.findall(r"\d", nodes)) for nodes in lists}


@pytest.mark.parametrize(
    ("lies", "options", "broadcasts"),
    [
        (A_TO_ALL, {"network": "asynchronous"}, {A}),
        (A_TO_ALL[:2], {}, set()),
        (A_TO_ALL[:2], {"scope": COMMON_ORDER}, {A}),
        ((*A_TO_ALL, (1, B)), {}, {A, B}),
        ((*A_TO_ALL, (1, B)), {"network": "asynchronous"}, {A}),
        (((1, B), *A_TO_ALL), {"scope": COMMON_ORDER}, {A}),
    ],
)
def test_which_lies_are_broadcasts(lies, options, broadcasts) -> None:
    assert find_broadcast_lies(recorded(lies, **options)) == broadcasts


def test_the_last_lie_of_a_deadlock_or_of_an_impossible_run_may_be_withheld() -> None:
    trace = recorded((*A_TO_ALL, (1, B)))
    assert find_broadcast_lies(replace(trace, breach=Breach("termination", "", (2,)))) == {A}
    other_labels = replace(trace.run, predicted=({1: 1, 2: 1, 3: 1},))
    assert find_broadcast_lies(replace(trace, run=other_labels)) == {A}


@pytest.mark.parametrize(("name", "broadcasts"), [("termination", set()), ("unanimity", {A})])
def test_a_deadlock_by_a_withheld_lie_has_lost_its_common_order(name, broadcasts) -> None:
    shrunk = recorded(A_TO_ALL[:2], scope=f"{COMMON_ORDER}. {MAY_HAVE_LOST_ORDER}")
    assert find_broadcast_lies(replace(shrunk, breach=Breach(name, "", (3,)))) == broadcasts


@pytest.mark.parametrize(
    ("other_view", "network", "last_round", "is_broadcast"),
    [
        ("vote", "rounds", 0, True),
        ("vote", "rounds", 1, False),
        ("vote", "asynchronous", 0, False),
        ("ignore", "rounds", 1, True),
    ],
)
def test_a_proposal_for_any_view_must_reach_all_at_once(
    other_view, network, last_round, is_broadcast
) -> None:
    lie = Received(0, PrePrepare(0, 0, 0, NOTHING))
    config = Config(4, 1, replace(PAPER, other_view=other_view), 1)
    trace = recorded([(1, lie), (2, lie), (3, lie, last_round)], config=config, network=network)
    assert bool(find_broadcast_lies(trace)) == is_broadcast


@pytest.mark.slow
def test_a_broadcast_that_only_one_node_needs() -> None:
    trace = recorded((*A_TO_ALL, (1, B)), "integrity")
    words = said(trace)
    assert "it sent A and B to nodes 1, 2 and 3" in words
    assert "decision A to 1, 2, 3 decision B to 1, 2, 3" in words
    assert count_receivers(words) == {3}
    assert 'class="told" data-step="6"' in poqi_traces.html(trace)
    assert 'class="told" data-step="3"' not in poqi_traces.html(trace)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["same-order", "other-view"])
def test_the_stored_runs_with_broadcasts(name: str) -> None:
    assert count_receivers(said(poqi_traces.read(FOLDER / f"{name}.itf.json"))) == {3}


@pytest.mark.slow
def test_a_proposal_that_a_node_has_ignored_is_not_one_to_the_others_only() -> None:
    trace = poqi_traces.read(FOLDER / "conflict-rule.itf.json")
    run, last = trace.run, trace.run.deliveries[-1]
    events = (delivery.event for delivery in run.deliveries)
    lies = dict.fromkeys(event for event in events if getattr(event, "sender", -1) in run.faulty)
    proposals = [lie for lie in lies if isinstance(lie.message, PrePrepare)]
    ignored = [Delivery(node, lie, last.round) for lie in proposals for node in run.honest]
    longer = replace(run, deliveries=(*run.deliveries[:-1], *ignored, last))
    assert "had proposed" in said(trace)
    assert "as the label of node" in said(poqi_traces.record(longer, "agreement"))


@pytest.mark.slow
def test_no_ordered_counterexample_has_a_lie_to_some_nodes() -> None:
    texts = []
    for profile, nodes in ("literal", 4), ("experiments", 3), ("experiments", 4), ("paper", 3):
        for seed in seed_range(ci=1, soak=30):
            names = "agreement", "termination"
            options = {"profile": profile, "network": "ordered", "samples": 2}
            found = poqi.simulate(
                nodes, 1, names, runs=100, seed=seed, readings="timeout=vote", **options
            )
            for counterexample in found.counterexamples.values():
                texts.append(words := said(counterexample.trace))
                assert count_receivers(words) <= {nodes - 1}
                assert not re.search("withheld|had proposed|never gets", words)
    assert any("it sent" in words for words in texts)
    assert any("omitted or mistimed broadcasts" in words for words in texts)


@pytest.mark.slow
def test_a_broadcast_is_not_repeated_in_the_view_of_a_node_that_ignores_it() -> None:
    words = said(poqi_traces.read(FOLDER / "same-order.itf.json"))
    assert words.count("vote against the primary to 0, 1, 2") == 1
