"""Tests of simulated runs with the profile ``synchronous``, which broadcasts predictions."""

from pathlib import Path

import pytest

from tests.runner.helpers.made_up_outputs import evaluate, simulate


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [3, 4, 7])
def test_without_faults_everybody_passes_everything_on_once(nodes: int, tmp_path: Path) -> None:
    """A node sends its prediction to N-1 others, and each of them relays it to N-2 nodes."""
    faults = (nodes - 1) // 2
    options = "--profile", "synchronous", "-f", faults
    report = evaluate(tmp_path, [[1, 2]] * nodes, [1, 2], *options)
    assert [node["poqi"] for node in report["accuracy"]["by_node"]] == [1] * nodes
    assert report["interventions"] == 0
    a_sample = nodes * (nodes - 1) + nodes * (nodes - 1) * (nodes - 2)
    assert report["messages"]["by_kind"] == {"Relay": 2 * a_sample}


def test_a_node_that_lags_behind_after_more_lies_than_tolerated_ends_no_run() -> None:
    labels = [
        [1, 1, 0, 1, 2, 2, 2, 2, 2],
        [0, 1, 1, 1, 2, 0, 1, 2, 0],
        [1, 1, 0, 0, 2, 2, 1, 2, 2],
    ]
    run = simulate(labels, 0, profile="synchronous", faulty=[1], attack="random", seed=48)
    assert run.honest[0].rewards != run.honest[1].rewards
