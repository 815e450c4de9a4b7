"""Each option that rules out a proof or a search by views is named, and its neighbour is not."""

from dataclasses import replace

import pytest

from poqi_checker.provable import obstacle_to_agreement
from poqi_checker.separate_views import obstacle_in_options, obstacle_in_property
from poqi_core.readings import HARDENED, LITERAL, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import SILENCE, Partition
from tests.checker.helpers.partial_answers import asked

EARLY_REWARDS = replace(PAPER, reward_when="not_rejected")


@pytest.mark.parametrize(
    ("readings", "options", "reason"),
    [
        (HARDENED, {}, None),
        (replace(HARDENED, support=1), {}, "the readings of hardened or synchronous"),
        (SYNCHRONOUS, {"network": "rounds", "nodes": 3}, None),
        (SYNCHRONOUS, {"network": "rounds", "nodes": 2}, "N > 2f"),
        (SYNCHRONOUS, {"network": "lossy"}, "needs --network rounds"),
        (HARDENED, {"byzantine": (0, 1)}, "at most f faulty nodes"),
        (HARDENED, {"engine": "reduced"}, "names the engine reduced"),
        (HARDENED, {"adversary_evidence": 1}, "a search was asked for"),
        (HARDENED, {"drawn": True}, "drawn at random"),
    ],
)
def test_the_options_of_the_proof_of_agreement(readings, options, reason) -> None:
    said = obstacle_to_agreement(asked(readings=readings, **options))
    assert said is None if reason is None else reason in said


@pytest.mark.parametrize(
    ("question", "reason"),
    [
        (asked(readings=LITERAL), "needs stop_after_decision=yes"),
        (asked(faults=0), "a quorum of at least two"),
        (asked(readings=replace(PAPER, quorum="majority"), nodes=3), None),
        (asked(network="lossy", losses=1), None),
        (asked("termination", network="lossy", losses=1), "a lost message can block a node"),
        (asked(network="lossy", partition=Partition(((0, 1), (2, 3)))), "not work with partition"),
        (asked(readings=replace(PAPER, timeout="vote"), network="lossy"), "only without timers"),
        (asked(fault=SILENCE), "fault='silence'"),
        (asked(network="rounds"), None),
        (asked(readings=replace(PAPER, timeout="vote"), network="rounds"), "only without timers"),
        (asked(readings=EARLY_REWARDS, views=3), None),
        (asked(readings=EARLY_REWARDS, samples=2), "needs reward_when=decided"),
        (asked(samples=2, views=3), "which views cuts off"),
        (asked(samples=2, views=4), None),
        (asked("blame-soundness"), "signed messages"),
        (asked("termination", views=4), None),
        (asked("termination", views=3), "with all its views"),
        (asked("reward-consistency"), None),
        (asked("reward-consistency", EARLY_REWARDS), "a property about rewards"),
    ],
)
def test_the_options_and_properties_of_a_search_by_views(question, reason) -> None:
    (entry,) = question.properties
    said = obstacle_in_options(question) or obstacle_in_property(question, entry)
    assert said is None if reason is None else reason in said
    assert "pairwise" in obstacle_in_property(question, entry._replace(pairwise=False))


@pytest.mark.parametrize(
    ("readings", "differing"),
    [
        (replace(HARDENED, name_sample="yes", outcome="median"), "name_sample=yes must be no"),
        (
            replace(SYNCHRONOUS, check_final="no", name_sample="yes"),
            "check_final=no must be yes, name_sample=yes must be no",
        ),
    ],
)
def test_the_proof_names_the_readings_that_differ(readings, differing) -> None:
    said = obstacle_to_agreement(asked(readings=readings, network="rounds"))
    assert said.partition(": ")[2] == differing
