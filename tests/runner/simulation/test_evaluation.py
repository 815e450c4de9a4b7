"""Tests of the numbers that ``poqi evaluate`` computes, and of its report."""

import json
from dataclasses import asdict, replace
from pathlib import Path

import numpy as np
import pytest
from made_up_outputs import outputs_of

from poqi.commands.evaluate import as_text
from poqi_core import LITERAL, PAPER, ConfigError, Readings
from poqi_runner.loading.truth import TrueLabels
from poqi_runner.simulation.evaluation import (
    DecidedBy,
    Evaluation,
    Scores,
    Settings,
    SettingsError,
    as_json,
    evaluate,
)

SETTINGS = Settings(
    faulty_nodes=(),
    assumed_faults=2,
    readings=PAPER,
    profile="paper",
    network="rounds",
    amplitude=1.0,
    seed=0,
)

TRUE = np.arange(200) % 10


def evaluated(labels: list[list[int]], true: list[int], settings: Settings) -> Evaluation:
    """Evaluate networks that predict ``labels``, a row for each network."""
    return evaluate(outputs_of(labels), TrueLabels(Path("labels.npy"), np.array(true)), settings)


def perfect(settings: Settings) -> Evaluation:
    """Evaluate seven networks that are always right."""
    return evaluated([TRUE.tolist()] * 7, TRUE.tolist(), settings)


def test_perfect_networks_without_faults() -> None:
    result = perfect(SETTINGS)
    assert result.accuracy.by_node == (Scores(1, 1, 1, 1, 1, 1),) * 7
    assert result.accuracy.poqi == result.accuracy.geometric_median == 1
    assert result.accuracy.nodes == (1,) * 7
    assert result.histories_identical
    assert result.decided_by == DecidedBy(200, 0, 0, 0)
    assert (result.disagreements, result.partly_decided, result.interventions) == (0, 0, 0)
    # Nodes take turns in 200 views: nodes 0 to 3 led 29 of them, and the others 28.
    assert result.rewards_by_node == ((30, 30, 30, 30, 29, 29, 29),) * 7
    assert result.messages.per_decision == 6 * 16


def test_undecided_samples_count_as_wrong() -> None:
    """Four of seven nodes are right about sample 1, but a quorum needs five.

    The other three are too few to reject the primary, so the sample stays undecided.  All nodes are
    wrong about sample 2.
    """
    result = evaluated([[0, 1, 5]] * 4 + [[0, 3, 5]] * 3, [0, 1, 2], SETTINGS)
    assert result.accuracy.nodes == pytest.approx([2 / 3] * 4 + [1 / 3] * 3)
    assert result.accuracy.poqi == pytest.approx(1 / 3)
    assert result.accuracy.majority == pytest.approx(2 / 3)
    assert result.decided_by == DecidedBy(2, 0, 0, 1)
    assert result.interventions == 1


def test_without_any_decision_there_are_no_messages_for_each() -> None:
    result = evaluated([[0], [1], [2], [3]], [0], replace(SETTINGS, assumed_faults=1))
    assert result.messages.per_decision is None
    assert "for each decided sample" not in as_text(result)


@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize("readings", [PAPER, LITERAL])
def test_the_parts_of_a_faulty_run_fit_each_other(network: str, readings: Readings) -> None:
    settings = replace(SETTINGS, faulty_nodes=(1, 4), network=network, readings=readings)
    result = perfect(settings)
    assert [scores is None for scores in result.accuracy.by_node] == [n in (1, 4) for n in range(7)]
    assert sum(asdict(result.decided_by).values()) == 200
    for scores, decided_by in zip(result.accuracy.by_node, result.decided_by_node, strict=True):
        if scores is not None and decided_by is not None:
            assert decided_by.undecided <= result.decided_by.undecided
            # The honest nodes are all right, so every decided label is right.
            assert scores.poqi == pytest.approx(1 - decided_by.undecided / 200)
            assert scores.majority == 1, "five votes of seven are right"
    sent = result.messages
    assert sum(sent.by_kind.values()) == sent.total > sent.by_faulty_nodes > 0


def test_only_an_amplitude_brings_the_average_down() -> None:
    """One of seven nodes sends random output vectors, each of which sums to ``amplitude``.

    With a sum of 1, the six honest nodes outweigh the faulty one.  With a sum of 1000, the honest
    nodes hardly influence the weighted average.
    """
    settings = replace(SETTINGS, faulty_nodes=(2,))
    meek = perfect(settings)
    loud = perfect(replace(settings, amplitude=1000.0))
    assert meek.accuracy.weighted_average == 1
    # Guessing among ten classes is right in 20 of 200 samples, with a standard deviation of 4.2.
    assert loud.accuracy.weighted_average < 0.25
    assert loud.accuracy.majority == 1
    assert loud.decided_by == meek.decided_by, "the protocol looks at labels alone"


def test_a_run_can_be_repeated() -> None:
    def untimed(settings: Settings) -> tuple[object, ...]:
        few = TRUE[:60].tolist()
        made = replace(evaluated([few] * 7, few, settings), seconds=0.0, protocol_seconds=0.0)
        return as_json(made), made.agreed.labels.tolist(), made.agreed.decided_by

    settings = replace(SETTINGS, faulty_nodes=(0, 6), network="asynchronous", seed=3)
    assert untimed(settings) == untimed(settings)
    assert untimed(settings) != untimed(replace(settings, seed=4))


@pytest.mark.parametrize(
    ("changes", "complaint"),
    [
        ({"faulty_nodes": (7,)}, "faulty node 7 does not exist; the 7 nodes are 0 to 6"),
        ({"faulty_nodes": tuple(range(7))}, "all 7 nodes are faulty"),
        ({"amplitude": float("nan")}, "amplitude"),
        ({"seed": -1}, "seed"),
        ({"attack": "rude"}, "the attacks are random, colluding, equivocating, experts"),
        ({"assumed_faults": 7}, "f must be from 0 to 6"),
    ],
)
def test_settings_that_make_no_sense(changes: dict[str, object], complaint: str) -> None:
    with pytest.raises((SettingsError, ConfigError), match=complaint):
        perfect(replace(SETTINGS, **changes))  # type: ignore[arg-type]


def test_the_json_object_and_the_page_say_what_repeats_the_run() -> None:
    settings = replace(SETTINGS, faulty_nodes=(3,), readings=replace(PAPER, quorum="majority"))
    result = perfect(settings)
    document = json.loads(json.dumps(as_json(result), allow_nan=False))
    accuracy = document["accuracy"]
    assert set(accuracy) == {*document["differing"], "nodes", "by_node"}
    assert [entry is None for entry in accuracy["by_node"]] == [n == 3 for n in range(7)]
    assert set(document["decided_by"]) == {
        "consensus",
        "experts",
        "most_honest",
        "undecided",
        "tie_break",
        "weights",
        "known",
    }
    assert document["seconds"] >= document["protocol_seconds"] > 0
    configuration = document["configuration"]
    assert (configuration["faulty_nodes"], configuration["attack"]) == ([3], "random")
    assert (configuration["readings"]["quorum"], configuration["quorum"]) == ("majority", 4)
    assert document["labels"] == {"file": "labels.npy"}
    page = as_text(result)
    assert page.startswith(
        "200 samples of 10 classes, 7 nodes, network rounds, seed 0\nquorum 4 of"
    )
    assert "(majority), for f = 2 faults; profile paper with quorum=majority" in page
    assert "faulty: 3 node3; attack random, amplitude 1" in page
    (row,) = [line for line in page.splitlines() if line.startswith(" 3  node3")]
    assert row.split() == ["3", "node3", "100.00", *"------", "faulty"]
