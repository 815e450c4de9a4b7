"""Fairness between clients: no client can hold up the others, whatever it sends."""

import asyncio
import tracemalloc
from functools import partial

import numpy as np
import pytest

from poqi_cluster.inputs import request_of
from poqi_cluster.models import queue
from poqi_cluster.models.queue import Request
from poqi_cluster.node.batching import next_batch
from poqi_cluster.node.requests import BusyError, KeptForOthers, RequestPool
from poqi_core.messages.prediction import ABSTAINS
from tests.extensions.cluster.helpers.cluster_world import QuickModel, inputs, run_lab


class HangingModel(QuickModel):
    """Model that never answers if one of the inputs is 99."""

    async def classify(self, inputs):
        await asyncio.sleep(3600 if 99 in inputs[:, 0] else 0.02)
        return tuple(map(int, inputs[:, 0]))


@pytest.mark.slow  # Runs real nodes.
def test_an_input_that_hangs_every_model_delays_others_once_and_briefly(tmp_path, monkeypatch):
    monkeypatch.setattr(queue, "_LONG", 0.2)

    async def scenario(lab):
        for label in range(3):
            await lab.ask(label)
        for number in range(5):
            lab.nodes[number % 4].classify(inputs(99, number), "hangs")
            await lab.ask(number + 10)
            await lab.ask(number + 20, at=3)

    monkeypatch.setattr("tests.extensions.cluster.helpers.cluster_world.QuickModel", HangingModel)
    run_lab(tmp_path, scenario)


@pytest.fixture
def pool():
    """Return an empty request pool, and a function that adds a client's request to it."""
    requests = RequestPool(QuickModel(), lambda: None, KeptForOthers())

    def ask(client, number, count=1):
        shown = np.full((count, 4), number, np.int64)
        name, frame = request_of(shown)
        requests.add(name, Request(frame, shown, 0, client, labels=(0,) * count))
        return name

    return requests, ask


@pytest.mark.slow  # Runs real nodes.
def test_a_flood_leaves_room_for_others(pool):
    _, ask = pool
    with pytest.raises(BusyError, match="this client has too many"):
        list(map(partial(ask, "many"), range(20_000)))
    for number in range(20_000, 21_000):
        ask("few", number)


def test_who_asks_for_little_is_not_behind_all_that_others_ask_for(pool):
    requests, ask = pool
    large = [ask("many", number, 4096) for number in range(5)]
    small = ask("few", 9)
    assert [part.request for part in next_batch(requests)] == [small]
    requests.decide(small, 1)
    assert [part.request for part in next_batch(requests)] == large[:1]


@pytest.mark.slow  # Runs real nodes.
def test_answered_requests_take_no_more_memory_than_their_limit(pool, monkeypatch):
    """The memory limit includes Python's overhead, which dominates for short requests."""
    monkeypatch.setattr("poqi_cluster.node.requests._MOST", 1 << 20)
    requests, ask = pool
    tracemalloc.start()
    try:
        for number in range(8_000):
            requests.decide(ask("one", number), 1)
        names = [ask("one", number) for number in range(8_000, 8_010)]
        assert tracemalloc.get_traced_memory()[0] < 1.2 * (1 << 20)
    finally:
        tracemalloc.stop()
    for name in names:
        requests.decide(name, 1)
    assert [frame.client for frame in requests.frames(names)] == ["one"] * 10
    assert requests.release(names) == []
    assert len(requests) == 10
    assert requests.find(names[0]).inputs.tolist() == [[8_000] * 4]


class DeadlyModel(QuickModel):
    """Model whose process dies if an input is 66, and takes some time to restart."""

    async def classify(self, inputs, *, in_parts=False):
        labels = await super().classify(inputs)
        self.has_ended = 66 in labels and not in_parts
        if self.has_ended:
            return "it died"
        await asyncio.sleep(self.restart if in_parts else 0)
        return tuple(ABSTAINS if label == 66 else label for label in labels)


@pytest.mark.slow  # Runs real nodes.
def test_an_input_that_crashes_all_models_costs_no_other_input_its_label(tmp_path):
    async def scenario(lab):
        asked = lab.nodes[0].classify(inputs(1, 66, 3, 4))
        certificate = await asyncio.wait_for(asked, 20)
        assert certificate.labels == (1, None, 3, 4)
        await lab.ask(5, at=1)

    async def begin(lab):
        for number, service in lab.services.items():
            model = DeadlyModel()
            model.restart = number / 2  # Seconds until the model is ready again.
            await service.node.change_model(model)
        await scenario(lab)

    run_lab(tmp_path, begin)
