"""Simulated runs without faults decide what a simple count of the votes says."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core import Config
from poqi_core.node.step_outputs import DecisionRule
from poqi_ensembles.load import read
from poqi_runner.paper.outputs import shipped_outputs
from poqi_runner.simulation.attacks import NOBODY
from poqi_runner.simulation.network import RandomOrder
from poqi_runner.simulation.run import SimulatedRun, Simulation
from tests.runner.helpers.made_up_outputs import expected_without_faults, simulate, vectors_of
from tests.soaking import scaled

SIZES = [(4, 1), (5, 1), (6, 2), (7, 2)]


@st.composite
def _small_data_sets(draw: st.DrawFn) -> tuple[int, list[list[int]]]:
    """Draw f, and a row of labels for each sample."""
    nodes, faults = draw(st.sampled_from(SIZES))
    row = st.lists(st.integers(0, 3), min_size=nodes, max_size=nodes)
    return faults, draw(st.lists(row, min_size=1, max_size=8))


def _by_node(rows: list[list[int]]) -> list[list[int]]:
    return [list(column) for column in zip(*rows, strict=True)]


def _with_delays(rows: list[list[int]], faults: int, seed: int) -> SimulatedRun:
    """Run in the asynchronous network, for which no report has the decisions of each node."""
    config = Config(len(rows[0]), faults, keep_early=True)
    return Simulation(config, vectors_of(_by_node(rows)), NOBODY, RandomOrder(seed)).run()


@pytest.mark.slow  # Simulates nodes.
@settings(max_examples=scaled(ci=25, soak=100))
@given(_small_data_sets())
def test_in_rounds_every_node_holds_what_counting_heads_gives(
    data: tuple[int, list[list[int]]],
) -> None:
    faults, rows = data
    expected, rewards = expected_without_faults(rows, faults)
    run = simulate(_by_node(rows), faults)
    assert len(run.honest) == len(rows[0])
    for node in run.honest:
        assert list(node.labels) == [sample.label for sample in expected]
        assert [rule.value if rule else "undecided" for rule in node.rules] == [
            sample.rule for sample in expected
        ]
        assert list(node.rewards) == rewards
        assert node.history == run.honest[0].history


@pytest.mark.slow  # Simulates nodes.
@settings(max_examples=scaled(ci=25, soak=100))
@given(_small_data_sets(), st.integers(0, 9))
def test_delays_do_not_change_what_consensus_decides(
    data: tuple[int, list[list[int]]], seed: int
) -> None:
    """Message delays can change the result only for conflict samples.

    A conflict sample is decided from the labels that the rejected primaries proposed.  These
    proposals can arrive too late.
    """
    faults, rows = data
    expected, rewards = expected_without_faults(rows, faults)
    run = _with_delays(rows, faults, seed)
    for node in run.honest:
        for sample, decided in enumerate(expected):
            if decided.rule == "consensus":
                assert (node.labels[sample], node.rules[sample]) == (
                    decided.label,
                    DecisionRule.CONSENSUS,
                )
            elif decided.rule == "undecided":
                assert node.labels[sample] is None
            else:
                assert node.rules[sample] is not DecisionRule.CONSENSUS
        assert list(node.rewards) == rewards


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("nodes", "faults"), [(4, 1), (7, 2), (10, 3)])
def test_unanimous_nodes_send_n_minus_1_times_2n_plus_2_messages_for_a_decision(
    nodes: int, faults: int
) -> None:
    """The primary sends a pre-prepare and a prepare to the N-1 other nodes.

    Each of these sends back a prediction, and relays the prepare to N-1 nodes.  All N nodes send a
    commit to N-1 nodes.  Together: (N-1) + (N-1) + (N-1) + (N-1)(N-1) + N(N-1) = (N-1)(2N+2).
    """
    samples = 3
    run = simulate([[1, 4, 2]] * nodes, faults)
    assert sum(run.sent_by_kind.values()) == samples * (nodes - 1) * (2 * nodes + 2)
    assert run.sent_by_faulty == 0
    assert run.sent_by_kind == {
        "PrePrepare": samples * (nodes - 1),
        "NodePrediction": samples * (nodes - 1),
        "Prepare": samples * ((nodes - 1) + (nodes - 1) ** 2),
        "Commit": samples * nodes * (nodes - 1),
    }


def test_the_dead_zone_is_got_past_by_an_intervention() -> None:
    """In the dead zone, there are too few votes to accept the primary, and too few to reject it.

    Here four of seven nodes agree with the primary, but a quorum needs five.  Three nodes object,
    but it takes four to reject the primary.  All nodes would wait forever, so the simulation
    intervenes: it ends the sample.
    """
    four_agree, all_agree = [1, 1, 1, 1, 0, 0, 0], [2] * 7
    run = simulate(_by_node([four_agree, all_agree]), 2)
    assert run.interventions == (0,)
    for node in run.honest:
        assert node.labels == (None, 2)
        assert node.history == ((1, 2),)
        # Nodes 0 and 1 lead views 0 and 1: no node was rejected, and sample 1 was decided.
        assert list(map(int, node.rewards)) == [1, 2, 1, 1, 1, 1, 1]


def test_a_conflict_on_the_last_sample_stays_undecided_without_intervention() -> None:
    run = simulate(_by_node([[0, 1, 2, 3]]), 1)
    assert run.interventions == ()
    assert all(node.labels == (None,) for node in run.honest)


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
def test_the_first_samples_of_real_networks_end_as_counting_heads_says(network: str) -> None:
    columns = read(shipped_outputs("cifar10")).answers.labels[:, :150].T.tolist()
    expected, rewards = expected_without_faults(columns, 2)
    run = simulate(_by_node(columns), 2) if network == "rounds" else _with_delays(columns, 2, 0)
    most = [max(map(labels.count, labels)) for labels in columns]
    assert list(run.interventions) == [sample for sample, count in enumerate(most) if count == 4]
    for node in run.honest:
        assert list(node.rewards) == rewards
        for sample, held in enumerate(node.labels):
            if most[sample] >= 4 or network == "rounds":
                assert held == expected[sample].label
