"""In a lossy network, nodes keep proofs to resend, and runs say which losses were allowed."""

from dataclasses import replace
from random import Random

import pytest

import poqi_traces
from poqi_checker.poqi_protocol.adversary import simulation
from poqi_checker.poqi_protocol.search_by_views.replay import in_rounds
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import Partition
from tests.checker.helpers.partial_answers import asked
from tests.traces.test_examples import FOLDER


@pytest.mark.parametrize(
    ("readings", "network", "proofs"),
    [(HARDENED, "lossy", 2), (HARDENED, "rounds", 0), (PAPER, "lossy", 0)],
)
def test_only_repaired_rules_keep_a_proof_of_each_sample(readings, network, proofs) -> None:
    assert Question(4, 1, readings, network, samples=2).config.proofs == proofs


def test_a_run_that_is_replayed_in_rounds_gets_the_network_of_the_question() -> None:
    run = poqi_traces.read(FOLDER / "lying-primary.itf.json").run
    run = replace(run, network="asynchronous")
    replayed = in_rounds(run, property_named("agreement"), "lossy", 2)
    assert (replayed.network, replayed.losses) == ("lossy", 2)


@pytest.mark.parametrize(
    ("options", "has_plans"),
    [
        ({}, True),
        ({"byzantine": ()}, False),
        ({"readings": HARDENED}, False),
        ({"partition": Partition(((0, 1), (2, 3)))}, False),
    ],
)
def test_liars_follow_plans_only_against_the_published_rules_in_a_whole_network(
    options, has_plans: bool, monkeypatch
) -> None:
    """A planned run loses nothing, so it would cross a partition."""
    played = set()
    monkeypatch.setattr(simulation, "play_uniformly", lambda _, case, __: played.add(case.losses))
    monkeypatch.setattr(simulation, "play_by_phases", lambda *_: played.add("by plan"))
    question = asked(network="lossy", losses=1, **options)
    instance = next(question.instances())
    for seed in range(20):
        run = simulation.run_of(question, instance, question.properties, Random(seed)).run
        assert (run.network, run.losses) == ("lossy", 1)
    assert "by plan" in played if has_plans else played == {1}
    assert 1 in played, "some runs may lose a message"
