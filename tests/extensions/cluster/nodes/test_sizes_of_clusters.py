"""Clusters of every size answer requests of every size within the limits."""

import asyncio

import numpy as np
import pytest
from msgspec import json

from poqi_cluster.admin.create import create
from poqi_cluster.inputs import MOST_BYTES, MOST_INPUTS
from poqi_cluster.network.wire import BatchFrame, MessageFrame, largest_size, packed
from poqi_cluster.node import timeouts
from poqi_core.messages.message_limits import LARGEST_NUMBER
from poqi_core.messages.message_types import PreparedCertificate, Proposal, SignedPrediction
from poqi_core.messages.prediction import Batch
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, QuickModel, free_port, run_lab
from tests.extensions.cluster.helpers.histories import stop_the_clock
from tests.soaking import in_soak

SMALL = [(1, 2), (1, 65_500), (1, 65_537), (MOST_INPUTS, 20)]
LARGE = [(1, MOST_BYTES), (MOST_INPUTS, MOST_BYTES // MOST_INPUTS)]


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(
    ("nodes", "faults", "shapes"),
    [
        (1, 0, SMALL + LARGE),
        (2, 0, SMALL + LARGE),
        (3, 0, SMALL),
        (4, 1, SMALL + LARGE),
        *in_soak((3, 0, SMALL + LARGE), (4, 0, SMALL + LARGE), (5, 1, SMALL + LARGE)),
    ],
)
def test_requests_up_to_the_limits_are_answered(tmp_path, nodes, faults, shapes):
    create(tmp_path / "lab", ["127.0.0.1"] * nodes, [""], faults, (), free_port(2 * nodes))

    async def scenario(lab):
        for label, shape in enumerate(shapes):
            asked = lab.nodes[label % nodes].classify(np.full(shape, label, np.uint8))
            assert (await asyncio.wait_for(asked, PATIENCE)).labels == (label,) * shape[0]
        await lab.until(lambda: not any(node.status().waiting for node in lab.nodes.values()))

    run_lab(tmp_path, scenario, range(nodes))


@pytest.mark.parametrize("nodes", [4, 16, 40])
def test_a_proposal_with_the_longest_numbers_is_not_too_long(nodes):
    batch = Batch(2**256 - 1, (LARGEST_NUMBER,) * MOST_INPUTS)
    evidence = tuple(SignedPrediction(node, 0, batch) for node in range(nodes))
    lock = PreparedCertificate(0, evidence, 2**nodes - 1)
    message = json.encode(Proposal(0, 0, 1, evidence, lock))
    frame = MessageFrame("Proposal", 0, message, b"", (bytes(64),) * (3 * nodes + 1))
    assert len(packed(frame)) <= largest_size(frame, nodes * MOST_INPUTS)
    assert largest_size(BatchFrame(0, ()), nodes * MOST_INPUTS) == 1 << 20


@pytest.mark.slow  # Runs real nodes.
def test_sixteen_nodes_decide_the_largest_batch_of_numbers(tmp_path, monkeypatch):
    """Their votes take more than a megabyte."""
    monkeypatch.setattr(timeouts, "_LEAST_PATIENCE", 60)  # All nodes share one thread.
    stop_the_clock(monkeypatch)
    create(tmp_path / "lab", ["127.0.0.1"] * 16, [""], None, (), free_port(32), decimals=6)
    numbers = (LARGEST_NUMBER // 2,) * MOST_INPUTS

    async def scenario(lab):
        lab.models = [QuickModel() for _ in range(16)]
        for model in lab.models:
            model.answer = numbers
        lab.start(*range(16))
        await lab.connected()
        asked = lab.nodes[0].classify(np.zeros((MOST_INPUTS, 1), np.uint8))
        assert (await asyncio.wait_for(asked, PATIENCE)).labels == numbers
        assert not any(node.counts.refused for node in lab.nodes.values())

    run_lab(tmp_path, scenario, nodes=())
