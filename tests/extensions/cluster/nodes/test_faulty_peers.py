"""A faulty node's attacks have no lasting effect on honest nodes or their clients."""

import asyncio
import tracemalloc
from pathlib import Path

import numpy as np
import pytest

from poqi_cluster.inputs import read_inputs, request_of
from poqi_cluster.models.worker import Inputs, Labels
from poqi_cluster.network.wire import (
    BatchFrame,
    BatchPart,
    CatchUpFrame,
    FetchFrame,
    ForwardedFrame,
    InputsFrame,
    MessageFrame,
    WireError,
    packed,
    unpacked,
)
from poqi_cluster.node import catchup, timeouts
from poqi_cluster.node.loop import ClusterNode
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, Lab, inputs, run_lab
from tests.extensions.cluster.helpers.histories import stop_the_clock
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated


def possess(node: ClusterNode) -> None:
    """Make a node faulty: it does nothing by itself, and sends only what the test sends for it."""
    pytest.MonkeyPatch().setattr(node, "_next_step", lambda: False)


def batch_of(node: ClusterNode, *parts: BatchPart) -> BatchFrame:
    """Return the announcement of a first batch whose time is right."""
    return BatchFrame(0, node.history.clock.dated(parts))


@pytest.fixture
def _impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the timeout for the first leader to 0.1 seconds; later ballots wait longer."""
    monkeypatch.setattr(timeouts, "_LEAST_PATIENCE", 0.1)
    stop_the_clock(monkeypatch)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.usefixtures("_impatient")
def test_a_leader_that_announces_nonsense_is_replaced(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        possess(lab.nodes[0])
        nonsense = (
            (),
            (BatchPart(b"x" * 32, 0),),
            (BatchPart(b"x" * 32, 1 << 40),),
            (BatchPart(b"x" * 32, 1),),
        )
        for parts in nonsense:
            lab.nodes[0]._send_frame(batch_of(lab.nodes[0], *parts), 1, 2)
            await lab.connected()
        await lab.ask(5, at=3)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.usefixtures("_impatient")
def test_a_leader_that_announces_something_else_again_and_again_is_replaced(
    tmp_path: Path,
) -> None:
    async def scenario(lab: Lab) -> None:
        possess(lab.nodes[0])

        async def announce() -> None:
            for number in range(1000):
                name = number.to_bytes(32, "big")
                lab.nodes[0]._send_frame(batch_of(lab.nodes[0], BatchPart(name, 1)))
                await asyncio.sleep(0.02)

        announcing = asyncio.create_task(announce())
        await lab.ask(5, at=1)
        announcing.cancel()

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_wrong_sizes_do_not_move_labels_to_other_inputs(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        asked = (1,), (2, 3), (4, 5)
        names = [request_of(inputs(*labels))[0] for labels in asked]
        possess(lab.nodes[0])
        waiting = [asyncio.create_task(lab.ask(*labels, at=1)) for labels in asked]
        await lab.until(lambda: all(len(node._requests) == 3 for node in lab.nodes.values()))
        lab.nodes[0]._send_frame(
            batch_of(lab.nodes[0], *map(BatchPart, names, (2, 2, 1), strict=False))
        )
        await asyncio.gather(*waiting)

    run_lab(tmp_path, scenario)


@pytest.mark.usefixtures("_impatient")
def test_a_node_signs_one_answer_for_a_batch_whatever_its_leader_announces(
    tmp_path: Path, monkeypatch
) -> None:
    async def scenario(lab: Lab) -> None:
        liar = lab.nodes[0]
        possess(liar)
        signed: list[bytes] = []

        def listen(sender: int, data: bytes) -> None:
            frame = unpacked(data)
            if sender == 1 and isinstance(frame, MessageFrame) and frame.kind == "SignedPrediction":
                signed.append(frame.message)

        monkeypatch.setattr(liar, "_handle_frame", listen)
        first, second = request_of(inputs(5)), request_of(inputs(6))
        for label, (name, data) in enumerate([first, second, first, second]):
            lab.models[1].answer = (label,)
            liar.connections.send(1, packed(ForwardedFrame("", data)))
            liar._send_frame(batch_of(liar, BatchPart(name, 1)), 1)
            await asyncio.sleep(0.02)
        digests = [message.partition(b'"label":[')[2].partition(b",")[0] for message in signed]
        assert len(signed) == len(set(digests)) == 2

    run_simulated(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_peer_that_asks_for_the_same_again_and_again_costs_little_memory(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        large = np.full((1, 300_000), 7, np.uint8)
        await lab.nodes[1].classify(large)
        for label in range(30):
            await lab.ask(label)
        await lab.caught_up()
        for flood in [FetchFrame((request_of(large)[0],) * 4096)], [CatchUpFrame(0)] * 15_000:
            tracemalloc.start()
            for frame in flood:
                lab.nodes[0]._send_frame(frame, 1)
            await lab.ask(len(flood) % 200, at=2)
            peak = tracemalloc.get_traced_memory()[1]
            tracemalloc.stop()
            assert peak < 300_000_000

    run_lab(tmp_path, scenario)


@pytest.mark.parametrize("kind", ["O", "V8", "U4", "(", "f4,f4", "M8", ""])
def test_inputs_are_numbers(kind: str) -> None:
    with pytest.raises(WireError):
        read_inputs(InputsFrame(kind, (1, 1), b"12345678"))


@pytest.mark.slow  # Runs real nodes.
def test_an_input_that_breaks_models_costs_its_own_client_an_answer_and_no_other(
    tmp_path: Path,
    monkeypatch,
) -> None:
    async def classify(inputs: Inputs) -> Labels | str:
        await asyncio.sleep(0.02)
        labels = tuple(map(int, inputs[:, 0]))
        return "IndexError: 99" if 99 in labels else labels

    async def scenario(lab: Lab) -> None:
        for model in lab.models:
            monkeypatch.setattr(model, "classify", classify)
        async with asyncio.timeout(PATIENCE):
            broken, *_ = await asyncio.gather(
                lab.nodes[2].classify(inputs(99)),
                *(lab.ask(label, at=label % 4) for label in range(1, 8)),
            )
        assert broken.labels == (None,)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.usefixtures("_impatient")
def test_nodes_that_waited_alone_for_long_meet_the_others_again(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        await lab.ask(1)
        await lab.caught_up()
        await lab.kill(0, 1, 2)
        waiting = asyncio.create_task(lab.ask(7, at=3))
        await asyncio.sleep(3)
        assert lab.nodes[3].state.ballots.ballot <= 1
        lab.start(1, 2)
        await waiting

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_flood_of_messages_is_kept_within_limits(tmp_path: Path) -> None:
    async def scenario(lab: Lab) -> None:
        liar, victim = lab.nodes[0], lab.nodes[1]
        for number in range(2000):
            pixels = np.array([[200, number % 256, number // 256]], np.uint8)
            liar.connections.send(1, packed(ForwardedFrame("", request_of(pixels)[1])))
            frame = MessageFrame("SignedPrediction", 10**6 + number, b"{}", b"", (b"x" * 64,))
            liar.connections.send(1, packed(frame))
        await lab.ask(5, at=2)
        assert sum(map(len, victim._missed._early.values())) <= 4 * catchup._MOST_EARLY

    run_lab(tmp_path, scenario)
