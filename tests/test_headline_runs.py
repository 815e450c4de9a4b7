"""The headline runs need no forged prepare, no late lie, and no reading that can be denied."""

import json
import shlex
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.split_run import SplitRun
from poqi_checker.poqi_protocol.adversary.splitting import Split
from poqi_checker.poqi_protocol.analyses.attacks import AttackPlan, play
from poqi_core import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Prepare, PrePrepare, ViewChange, view_of
from poqi_core.node.state import finished
from poqi_core.node.step_outputs import Send
from poqi_core.readings import EXPERIMENTS, PAPER
from poqi_runner.paper.outputs import shipped_outputs
from poqi_traces.shrinking.renaming import labels_in
from tests.checker.helpers.timely_lies import mistimed_lies
from tests.soaking import scaled
from tests.traces.test_examples import FOLDER


def sent(steps, form: type) -> Iterator[tuple[int, object]]:
    """Yield ``(round, message)`` for the messages of this form that honest primaries send."""
    for delivery, _, _, outputs, _ in steps:
        for message in (one.message for one in outputs if isinstance(one, Send)):
            if isinstance(message, form) and message.primary == delivery.node:
                yield delivery.round, message


def proposals_in_other_views(run, steps) -> Iterator[tuple[int, PrePrepare]]:
    """Yield ``(node, proposal)`` where a node with a sample does not answer a proposal at once."""
    for number, proposal in sent(steps, PrePrepare):
        arrival = Received(proposal.primary, proposal), number + 1
        # In the last round, the proposal can arrive after the violation.
        for node in (
            set(run.honest) - {proposal.primary} if arrival[1] < steps[-1].delivery.round else ()
        ):
            own = [step for step in steps if step.delivery.node == node]
            state = [step.after for step in own if step.delivery.round <= number][-1]
            if not (finished(run.config, state) or arrival in [step.delivery[1:] for step in own]):
                yield node, proposal


def forged_relays(run, steps) -> Iterator[Received]:
    """Yield the relays of liars that an honest primary has not sent in an earlier round."""
    for _, event, number in run.deliveries:
        relay = (
            event.message if isinstance(event, Received) and event.sender in run.faulty else None
        )
        if isinstance(relay, Prepare) and relay.primary in run.honest:
            earlier = [(one.view, one.label) for at, one in sent(steps, Prepare) if at < number]
            if (relay.view, relay.label) not in earlier:
                yield event


def test_the_stored_run_gives_the_authors_no_easy_objection() -> None:
    trace = poqi_traces.read(FOLDER / "timely-liar.itf.json")
    steps = poqi_traces.replay(trace)
    assert [*mistimed_lies(trace.run), *forged_relays(trace.run, steps)] == []
    assert not any(proposals_in_other_views(trace.run, steps))
    assert_survives_other_rules(trace)


@pytest.mark.slow  # Runs a search.
def test_the_run_against_participation_needs_no_forged_prepare(tmp_path, capsys) -> None:
    assert main(["compare", "--paper", "--json"]) == 0
    command = json.loads(capsys.readouterr().out)["published"]["results"]["participation"][
        "command"
    ]
    file = tmp_path / "run.json"
    assert main([*shlex.split(command)[1:], "--workers", "1", "--trace", str(file)]) == 1
    trace = poqi_traces.read(file)
    steps = poqi_traces.replay(trace)
    assert [*forged_relays(trace.run, steps)] == []
    assert any(proposals_in_other_views(trace.run, steps))


def assert_survives_other_rules(trace: poqi_traces.Trace) -> None:
    for other in {"readings": {"decide": "obey"}}, {"profile": "experiments"}:
        assert poqi_traces.replay(trace, **other)


RULES = {"paper": PAPER, "obey": replace(PAPER, decide="obey"), "experiments": EXPERIMENTS}


@pytest.fixture(scope="module")
def images() -> tuple[list[tuple], np.ndarray]:
    """Return the answers to CIFAR-10 with the first two models as liars, and the true labels."""
    stored = np.load(shipped_outputs("cifar10"))
    votes = stored["vectors"].argmax(2).T.tolist()
    return [(None, None, *row[2:]) for row in votes], stored["labels"]


@pytest.mark.slow  # Replays runs.
@pytest.mark.parametrize("profile", ["paper", "experiments"])
def test_the_witness_has_timely_liars_and_survives_other_rules(profile: str) -> None:
    found = poqi.witness(faults=2, sample=88, profile=profile, samples=92, workers=1)
    assert "shufflenetv2 decides truck" in found.sentence
    run, steps = found.trace.run, poqi_traces.replay(found.trace)
    assert [*mistimed_lies(run), *forged_relays(run, steps)] == []
    assert not any(proposals_in_other_views(run, steps))
    assert_survives_other_rules(found.trace)


@pytest.mark.slow
def test_the_liars_of_the_witness_send_real_answers_and_vote_against_one_primary() -> None:
    run = poqi.witness(faults=2, sample=88, profile="paper", samples=92, workers=1).trace.run
    answers = np.load(shipped_outputs("cifar10"))["vectors"][:, 87:90].argmax(2)
    votes = set()
    for node, event, _ in run.deliveries:
        if isinstance(event, Received) and event.sender in run.faulty:
            image = view_of(event.message) - run.start_view
            if isinstance(event.message, ViewChange):
                votes.add((image, node))
            else:
                assert set(labels_in(event.message)) == {answers[event.sender, image]}
    assert votes == {(0, 5)}


def test_nodes_that_obey_have_the_same_witness(images) -> None:
    predicted, truth = images
    plan = AttackPlan(tuple(predicted[87:90]), 1, truth[88], 2, split=Split.BEHIND)
    played = play(Config(7, 2, RULES["obey"]), plan)
    assert "breakable" in played.damages
    assert [*mistimed_lies(played.run)] == []


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", RULES)
def test_one_node_gets_most_images_wrong_under_all_rules(name: str, images) -> None:
    """The figures of the guide need all images, so only a soak compares them."""
    (predicted, truth), count = images, scaled(ci=200, soak=10_000)
    config = Config(7, 2, RULES[name])
    run = SplitRun(config, predicted[:count], 0, Split.BEHIND)
    decided = run.decisions()[run.victim]
    wrong = sum(label != truth[image] for image, label in decided.items())
    assert wrong > 0.7 * count
    page = (Path(__file__).parents[1] / "docs/results/certificates.md").read_text(encoding="utf-8")
    assert count < 10_000 or f"| {wrong:,} |" in page
    start = AttackPlan(tuple(predicted[: scaled(ci=40, soak=300)]), 0, 0, split=Split.BEHIND)
    assert [*mistimed_lies(play(config, start).run)] == []
