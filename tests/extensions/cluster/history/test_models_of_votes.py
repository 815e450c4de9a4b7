"""The history names the model that has cast each vote, whenever its file is replaced."""

import asyncio
import hashlib
import os
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from poqi_cluster.history.listing import ListedInput, Listing, Selection
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.inputs import inputs_of
from poqi_cluster.models.queue import ModelQueue, Request
from poqi_cluster.models.worker import ModelProcess
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, QuickModel, inputs, run_lab
from tests.extensions.cluster.helpers.histories import create_single, files_of, one_history
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.soaking import scaled, seed_range


class Versioned(QuickModel):
    """Model that gives every input the number of the ``file`` that it has loaded."""

    file = 1

    async def start(self):
        self.version = self.version or str(self.file)
        pytest.MonkeyPatch().setattr(self._latest, "digest", self.version)

    async def classify(self, inputs):
        label = int(self.version)
        await asyncio.sleep(self.seconds)
        return (label,) * len(inputs)

    def crash_after_a_new_file(self):
        self.file, self.version = self.file + 1, ""


def votes_in(folder):
    """Return ``(node, digest, label)`` for each vote in the history."""
    with closing(HistoryReader(folder, files_of(folder))) as reader:
        listed = [one for one in Listing(reader).selected(Selection()) if type(one) is ListedInput]
    return [
        (voter.node, voter.model.digest, label)
        for one in listed
        for voter, label in one.votes.items()
    ]


@pytest.mark.slow  # Runs real nodes.
def test_the_last_vote_has_the_model_that_was_loaded_for_it(tmp_path, monkeypatch):
    async def scenario(lab):
        await lab.nodes[0].classify(inputs(1))
        for model in lab.models:
            model.crash_after_a_new_file()
        assert (await lab.nodes[0].classify(inputs(2))).labels == (2,)
        await one_history(lab)
        for node in lab.nodes.values():
            assert (node.status().model_digest, node.model_problem) == ("2", None)

    monkeypatch.setattr("tests.extensions.cluster.helpers.cluster_world.QuickModel", Versioned)
    votes = {(digest, label) for _, digest, label in votes_in(run_lab(tmp_path, scenario))}
    assert votes == {("1", 1), ("2", 2)}


@pytest.mark.slow
def test_a_vote_is_not_repeated_for_a_batch_that_names_another_model(tmp_path, monkeypatch):
    """Node 2 votes alone with its second model, which the leader's batch then leaves out."""

    async def scenario(lab):
        await lab.nodes[0].classify(inputs(1))
        await lab.caught_up()
        await lab.kill(3)
        lab.partition(2)
        node, model = lab.nodes[2], lab.models[2]
        model.crash_after_a_new_file()
        asked = node.classify(inputs(2))
        await lab.until(lambda: node.state.prediction)
        model.crash_after_a_new_file()
        await model.start()
        await node.change_model(model)
        lab.heal()
        await asked
        await one_history(lab)

    monkeypatch.setattr("tests.extensions.cluster.helpers.cluster_world.QuickModel", Versioned)
    votes = votes_in(run_simulated(tmp_path, scenario))
    assert len(votes) > 4
    assert [vote for vote in votes if vote[1] != str(vote[2])] == []


def test_waiting_requests_get_their_labels_from_the_new_model():
    async def scenario():
        model, waiting = Versioned(), {}
        queue = ModelQueue(model, waiting, lambda: None)
        running = asyncio.create_task(queue.run())
        for name in b"early", b"late":
            waiting[name] = Request(name, inputs(0), 0)
            queue.wake()
            while any(request.labels is None for request in waiting.values()):
                await asyncio.sleep(0)
            model.crash_after_a_new_file()
        running.cancel()
        assert (queue.model.digest, waiting[b"early"].labels) == ("2", (2,))

    asyncio.run(asyncio.wait_for(scenario(), PATIENCE))


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=4))
def test_models_and_nodes_restart_at_random_moments(tmp_path, monkeypatch, seed):
    async def ask(lab, client):
        for number in range(scaled(ci=20, soak=60)):
            await lab.nodes[0].classify(inputs(client, number))

    async def scenario(lab):
        random = Random(seed)
        await lab.nodes[0].classify(inputs(9))
        clients = asyncio.gather(*(ask(lab, client) for client in range(3)))
        while not clients.done():
            await asyncio.sleep(random.uniform(0, 0.06))
            number = random.randrange(4)
            lab.models[number].seconds = random.choice([0, 0.01])
            lab.models[number].crash_after_a_new_file()
            if number and random.random() < 0.15:
                await lab.kill(number)
                lab.start(number)
                await lab.connected()
        await one_history(lab)

    monkeypatch.setattr("tests.extensions.cluster.helpers.cluster_world.QuickModel", Versioned)
    votes = votes_in(run_simulated(tmp_path, scenario))
    assert len({(node, digest) for node, digest, _ in votes}) > 8
    assert [vote for vote in votes if vote[1] != str(vote[2])] == []


def write_model(label, first=""):
    """Write a model whose file always has the same time; return its digest."""
    source = f"import os\n{first}\ndef give(inputs): return [{label}] * len(inputs)\n"
    Path("mine.py").write_text(source)
    os.utime("mine.py", (0, 0))
    return hashlib.sha256(source.encode()).hexdigest()


@pytest.mark.slow  # Runs real nodes.
def test_a_file_that_is_replaced_counts_from_the_next_start_of_its_process(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    create_single(tmp_path)
    digests = {1: write_model(1)}

    async def scenario(lab):
        model = lab.models[0] = ModelProcess("mine:give")
        lab.start(0)
        await lab.until(lambda: lab.nodes[0].has_started)
        digests[2] = write_model(2)
        assert (await lab.nodes[0].classify(inputs(1))).labels == (1,)
        model.stop()
        assert (await lab.nodes[0].classify(inputs(2))).labels == (2,)
        await one_history(lab)

    votes = votes_in(run_lab(tmp_path, scenario, nodes=()))
    assert votes == [("node0", digest, label) for label, digest in digests.items()]


@pytest.mark.slow  # Runs real nodes.
def test_all_processes_of_a_model_run_the_file_that_was_loaded_last(tmp_path, monkeypatch):
    async def scenario():
        await first.start()
        digest = write_model(3)
        Path("mine.py").rename("next.py")
        write_model(2, first="os.replace('next.py', 'mine.py')")  # It is replaced while it loads.
        for model in second, first:
            assert (await model.classify(inputs_of(["a"])), model.loaded.digest) == ((3,), digest)

    monkeypatch.chdir(tmp_path)
    write_model(1)
    first = ModelProcess("mine:give")
    second = first.copy()
    try:
        asyncio.run(scenario())
    finally:
        first.stop()
        second.stop()
