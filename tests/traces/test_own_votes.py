"""Traces in which a node receives its own commits and votes (``own_vote=returned``)."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace

import pytest

import poqi_traces
from poqi.explorer.poqi_protocol import Scenario
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question, properties_named
from poqi_core import PAPER, Received
from poqi_core.readings import EXPERIMENTS, LITERAL
from poqi_core.runs.faults_and_networks import FAULTS
from poqi_core.runs.run import Delivery
from poqi_traces import Trace
from tests.soaking import seed_range
from tests.traces.test_examples import FOLDER

ASKED = properties_named(["agreement", "view-consistency", "termination"])


def is_own(delivery: Delivery) -> bool:
    return isinstance(delivery.event, Received) and delivery.event.sender == delivery.node


def draw_traces(own_vote: str, network: str, fault: str, seeds: Iterable[int]) -> Iterator[Trace]:
    for seed in seeds:
        rules = (PAPER, EXPERIMENTS, replace(PAPER, timeout="vote"), LITERAL)[seed % 4]
        question = Question(
            4,
            1,
            replace(rules, own_vote=own_vote),
            network,
            samples=2,
            properties=ASKED,
            drawn=True,
            fault=FAULTS[fault],
            losses=int(network == "lossy"),
        )
        drawn = random_run(question, seed, 0)
        for entry in ASKED:
            if entry.name in drawn.violated:
                run = drawn.run if drawn.run.loop else up_to_violation(drawn.run, entry)
                yield poqi_traces.record(run, entry)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("network", "fault"),
    [
        *((network, "byzantine") for network in ("asynchronous", "rounds", "lossy")),
        ("rounds", "crash"),
        ("lossy", "silence"),
    ],
)
def test_a_drawn_run_is_saved_shrunk_and_told(network: str, fault: str, tmp_path) -> None:
    own_messages, path = 0, tmp_path / "run.itf.json"
    for trace in draw_traces("returned", network, fault, seed_range(ci=10, soak=100)):
        path.write_text(poqi_traces.write(trace), encoding="utf-8")
        assert poqi_traces.read(path).run == trace.run
        shrunk = poqi_traces.shrink(trace)
        assert len(poqi_traces.replay(shrunk)) <= trace.steps
        assert shrunk.violation.property == trace.violation.property
        assert not {one.node for one in poqi_traces.blame(trace)} & {*trace.run.honest}
        text = poqi_traces.show(trace, everything=True)
        for node, *_ in filter(is_own, trace.run.deliveries):
            own_messages += 1
            assert re.search(rf"node {node}( \(.*\))? -> node {node}", text)
    assert own_messages


@pytest.mark.slow
def test_an_asynchronous_violation_stays_if_own_votes_return() -> None:
    """That network can bring a node's own message back at once, so the reading is no repair."""
    # In the first three runs, the violation ends if a peer's message overtakes the own one.
    seeds = 174, 308, 376, *seed_range(ci=40, soak=1_000)
    own_messages = 0
    for trace in draw_traces("sent", "asynchronous", "byzantine", seeds):
        if trace.violation.property != "termination":
            steps = poqi_traces.replay(trace, readings={"own_vote": "returned"})
            own_messages += sum(is_own(step.delivery) for step in steps)
    assert own_messages


@pytest.mark.slow
def test_only_a_file_with_returning_votes_names_the_reading() -> None:
    for name, is_named in ("split", False), ("own-vote", True):
        text = poqi_traces.write(poqi_traces.read(FOLDER / f"{name}.itf.json"))
        assert (json.dumps("own_vote") in text) is is_named


@pytest.mark.slow
def test_an_own_message_arrives_in_the_next_round_and_only_if_it_was_sent() -> None:
    run = poqi_traces.read(FOLDER / "own-vote.itf.json").run
    own = next(filter(is_own, run.deliveries))
    earlier = [one for one in run.deliveries if one.round < own.round]
    too_soon = replace(run, deliveries=(*earlier, own._replace(round=own.round - 1)))
    not_sent = replace(run, config=replace(run.config, readings=PAPER), deliveries=(*earlier, own))
    for impossible in too_soon, not_sent:
        with pytest.raises(poqi_traces.DepartureError, match="no such message"):
            poqi_traces.record(impossible, None)


@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
def test_the_explorer_offers_a_node_its_own_commit(network: str) -> None:
    rules = replace(PAPER, own_vote="returned")
    (instance,) = Question(1, 0, rules, network, predictions=parse_patterns("A")).instances()
    run = Scenario(instance, network, "paper").before_steps.fork()
    run.perform(next(run.possible_steps()))
    run.advance_to(int(network == "rounds"))
    (own,) = filter(is_own, run.possible_steps())
    assert not run.records[0].history
    assert run.perform(own).record.history


@pytest.mark.parametrize(
    ("hears", "recipients"), [("yes", "all, itself included"), ("no", "nodes 1, 2 and 3")]
)
def test_the_text_says_who_gets_a_vote(hears: str, recipients: str) -> None:
    run = poqi_traces.read(FOLDER / "own-vote.itf.json").run
    rules = replace(run.config.readings, primary_hears_view_change=hears)
    start = tuple(one for one in run.deliveries if one.round < 2)
    run = replace(run, config=replace(run.config, readings=rules), deliveries=start)
    assert f"primary of view 0 -> {recipients}\n" in poqi_traces.show(poqi_traces.record(run, None))


@pytest.mark.slow
def test_a_message_to_oneself_is_drawn_as_an_arc() -> None:
    trace = poqi_traces.read(FOLDER / "own-vote.itf.json")
    arcs = re.findall(r'<path class="message" .*data-steps="\d+ (\d+)"', poqi_traces.html(trace))
    own = [number for number, one in enumerate(trace.run.deliveries, 1) if is_own(one)]
    assert [*map(int, arcs)] == own != []
