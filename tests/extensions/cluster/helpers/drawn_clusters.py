"""One run of a simulated cluster, drawn from a seed.

The seed gives the number of nodes, the faulty members (``faulty_member.py``), what happens to the
honest machines (``mishaps.py``), the models, the speed of the network, and what clients do.  The
run ends with a calm.  ``promises.py`` has what is checked.
"""

import asyncio
import shutil
import time
import tomllib
from copy import deepcopy
from functools import lru_cache
from random import Random

import numpy as np
import pytest

from poqi_cluster.admin.create import create
from poqi_cluster.history import keeper
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.inputs import request_of
from poqi_cluster.network.wire import unpacked
from poqi_cluster.node import replica
from poqi_cluster.server import health, service
from poqi_cluster.storage import journal
from tests.extensions.cluster.helpers.cluster_world import free_port
from tests.extensions.cluster.helpers.drawn_models import DrawnModels
from tests.extensions.cluster.helpers.faulty_member import PICTURE, FaultyMember, kind_of
from tests.extensions.cluster.helpers.mishaps import FLUSH, KINDS, Mishaps
from tests.extensions.cluster.helpers.promises import Promises, timeout
from tests.extensions.cluster.helpers.simulated_cluster import MACHINE, on_machine, run_simulated

_STEPS = {4: 18, 7: 9}
"""Number of nodes -> number of clients in a run."""

_CHORES_EVERY = 30.0
"""Seconds between the chores of an idle node, which would otherwise take most of a run's time."""

_CALM = 90 + _CHORES_EVERY + 5
"""Seconds in which problems must end: the guide's time for a name, and a look for problems."""


def create_folders(folder):
    """Create the clusters of which each run gets a copy, as making keys would take longest."""
    for nodes in _STEPS:
        create(folder / str(nodes), ["127.0.0.1"] * nodes, [""], None, (), free_port(2 * nodes))
    return folder


_parsed = lru_cache(tomllib.loads)


def _parsed_once(text):
    """Parse TOML, of which each start of a node reads the same text several times."""
    return deepcopy(_parsed(text))


def _prepare_without_flushes(store, prepare=HistoryStore._prepare):
    """Open a history that does not wait for the real disk; a simulated crash keeps its commits."""
    prepare(store)
    store._database.execute("PRAGMA synchronous = OFF")


class DrawnRun:
    """The run with one seed.

    Attributes:
        story: what has happened, a line for each client, mishap and change of mind.
    """

    def __init__(self, seed):
        random = self._random = Random(seed)
        self.nodes = random.choice([4, 4, 4, 4, 4, 7])
        has_liars, has_mishaps = random.choice([(True, False), (False, True), (True, True)])
        liars = random.randint(1, self.nodes // 3) if has_liars else 0
        self.faulty = random.sample(range(self.nodes), liars)
        # A crash needs a second chance to hit a moment that matters.
        kinds = random.choices(["crash", *KINDS], k=random.randint(1, 4))
        self._kinds_of_mishaps = kinds if has_mishaps else []
        self._has_short_journals = has_mishaps and random.random() < 0.5
        self._models = DrawnModels(random)
        self._shapes = [(1, 2)] * random.choice([1, 4, 20]) + [(3, 2), (40, 2), (1, PICTURE)]
        self._latency = random.choice([0.0002, 0.001, 0.004])
        self.story, self._asked = [], []
        self._latest_frame = None, None

    def run(self, created, folder):
        """Run the cluster in a copy of a ``created`` folder; return the promises that it breaks."""
        shutil.copytree(created / str(self.nodes), folder / "lab")
        try:
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(keeper, "_SAVE_EVERY", _CHORES_EVERY)
                patch.setattr(service, "CHECK_EVERY", _CHORES_EVERY)
                patch.setattr(health, "has_own_certificate", lambda _: True)
                patch.setattr(tomllib, "loads", _parsed_once)
                patch.setattr(HistoryStore, "_prepare", _prepare_without_flushes)
                if self._has_short_journals:  # So even a short run has checkpoints and new files.
                    patch.setattr(replica, "STATE_EVERY", 4)
                    patch.setattr(journal, "_LONGEST_JOURNAL", 10_000)
                run_simulated(folder, self._scenario, nodes=())
            if not self._promises.broken:
                self._promises.check_files(self._random.choice(list(self._mishaps.machines)))
        finally:
            shutil.rmtree(folder / "lab")
        return self._promises.broken

    def _tell(self, what):
        self.story.append(f"{time.monotonic() - self._began:8.3f} {what}")

    # The cluster

    async def _scenario(self, lab):
        self._lab, self._began = lab, time.monotonic()
        self._tell(
            f"{self.nodes} nodes, faulty {self.faulty}; {self._models}; latency {self._latency} s; "
            f"mishaps {self._kinds_of_mishaps}; short journals {self._has_short_journals}"
        )
        await self._start()
        try:
            await self._clients()
            await self._calm()
        finally:
            self._mishaps.stop()
            for member in self._members.values():
                await member.stop()

    async def _start(self):
        lab, network, random = self._lab, self._lab.network, self._random
        network.latency, network.bytes_per_second = self._latency, 20e6
        with_added = range(self.nodes + 1)
        lab.models = [self._models.draw(is_honest=node not in self.faulty) for node in with_added]
        honest = [number for number in range(self.nodes) if number not in self.faulty]
        kinds = self._kinds_of_mishaps
        self._mishaps = Mishaps(lab, self.nodes, honest, kinds, Random(random.random()), self._tell)
        self._promises = Promises(lab, self._mishaps, self._models, self.faulty, self._tell)
        self._members = {}
        lab.on_node, network.on_flush = self._on_node, self._on_flush
        for number in range(self.nodes):
            on_machine(number, lab.start, number)
        for number in self.faulty:
            self._members[number] = FaultyMember(lab, number, Random(random.random()))
        await lab.greeted()
        network.tamper, network.on_refusal = self._on_frame, self._promises.on_refusal

    def _on_node(self, node):
        if node.number in self._members:
            self._members[node.number].possess(node)
        elif node.number not in self.faulty:
            self._promises.watch(self._mishaps.machines[node.number], node)

    def _survives(self, machine, moment):
        """Let mishaps strike at a frame or a flush; return whether the machine is still up."""
        if machine.is_up:
            self._mishaps.note_moment(machine.number, moment)
        return machine.is_up

    def _on_flush(self, descriptor):
        machine = self._mishaps.machines.get(MACHINE.get())
        if machine and self._survives(machine, FLUSH):
            machine.note_flush(descriptor)

    def _on_frame(self, sender, peer, data):
        if "rest" in self._promises.broken:  # Without frames the run comes to an end.
            return []
        if sender in self._members:
            return self._members[sender].tamper(peer, data)
        is_new = data is not self._latest_frame[0]  # Most frames go to several peers.
        if is_new:
            self._latest_frame = data, unpacked(data)
        machine, (_, frame) = self._mishaps.machines[sender], self._latest_frame
        if not self._survives(machine, kind_of(frame)):
            return []
        if is_new:
            self._promises.on_frame(machine, frame)
        return [data]

    async def _calm(self):
        """End all faults, and check the nodes when they are idle, and after two more requests."""
        await self._mishaps.end()
        for member in self._members.values():
            await member.settle()
        self._models.are_alike = True
        self._tell("a calm begins")
        await asyncio.sleep(_CALM)
        self._lab.raise_errors()
        self._promises.check_ends_of_samples()
        # These models repeat no input after a failure, so only a request can show that they work.
        self._promises.check_problems(lasting=["model", "labels"])
        for _ in range(2):
            await self._ask(self._new_inputs(1, 2), self._random)
        await asyncio.sleep(_CHORES_EVERY + 5)
        silent = [number for number, member in self._members.items() if member.habits]
        self._promises.check_problems(silent=silent)
        self._promises.check_histories()

    # The clients

    async def _clients(self):
        random, usual = self._random, timeout(self._models.seconds)
        fickleness = random.choice([0.03, 0.1, 0.3])
        bad_luck = random.choice([0.1, 0.3, 0.6]) if self._kinds_of_mishaps else 0
        pauses = random.choice([[0, 0, 0, 0.005, 0.1], [0, 0.1, 0.5, 1, 3], [0, 1, 3, 8, 20]])
        async with asyncio.TaskGroup() as group:
            for step in range(_STEPS[self.nodes]):
                if not step or random.random() < fickleness:
                    share_of_faulty = random.choice([0.1, 0.4, 0.9]) if self.faulty else 0
                    for number, member in self._members.items():
                        self._tell(f"node {number} now: {member.change_mind()}")
                if random.random() < bad_luck:
                    self._mishaps.draw()
                for member in self._members.values():
                    member.send_saved_up()
                    if random.random() < 0.15 and member.node:
                        member.send_unasked()
                shown, first, leader = self._drawn_inputs(), None, self._faulty_leader()
                if random.random() < (0.7 if leader else share_of_faulty):
                    first = leader or self._members[random.choice(self.faulty)]
                client = group.create_task(self._client(shown, first, Random(random.random())))
                if random.random() < 0.8:
                    await client
                # A faulty leader gains most while no client of an honest node gets in its way.
                is_idle = random.random() < (0.4 if first and first is leader else 0.03)
                await asyncio.sleep(30 if is_idle else random.choice(pauses) * usual)

    def _faulty_leader(self):
        """Return the faulty member whose turn is next; None if an honest node leads."""
        for machine in self._mishaps.running():
            return self._members.get(machine.node.config.leader(machine.node.state.sample, 0))
        return None

    def _drawn_inputs(self):
        if self._asked and self._random.random() < 0.1:
            return self._random.choice(self._asked)
        return self._new_inputs(*self._random.choice(self._shapes))

    def _new_inputs(self, rows, columns):
        shown = np.full((rows, columns), len(self._asked), np.uint8)
        shown[:, 0] = [self._random.randrange(200) for _ in range(rows)]
        self._asked.append(shown)
        self._promises.on_request(shown)
        return shown

    async def _client(self, shown, first, random):
        """Ask an honest node, or ``first`` a faulty member, and an honest one only perhaps."""
        if first is not None and (node := first.node):
            self._tell(f"a client asks node {node.number} about {_in_words(shown)}")
            asked = on_machine(node.number, node.classify, shown)
            patience = random.choice([0.001, 0.1, 1, 3, 3]) * timeout(self._models.seconds)
            await asyncio.wait([asked], timeout=patience)
            if random.random() < 0.3 and first.node:
                on_machine(node.number, first.node.give_up, asked)
            asks_again = shown.nbytes == PICTURE and not asked.done()
            if random.random() < (0.9 if asked.done() else 0.6) and not asks_again:
                return
        await self._ask(shown, random, may_give_up=random.random() < 0.1)

    async def _ask(self, shown, random, *, may_give_up=False):
        """Ask an honest node, and another one whenever that one crashes."""
        while True:
            await self._lab.until(self._mishaps.running)
            machine = random.choice(self._mishaps.running())
            what = f"node {machine.number} about {_in_words(shown)}"
            self._tell(f"a client asks {what}")
            began, ended = time.monotonic(), machine.ended
            usual = max(other.node._timeouts.timeout() for other in self._mishaps.running())
            asked = on_machine(machine.number, machine.node.classify, shown)
            if may_give_up:
                await asyncio.wait([asked, ended], timeout=usual / 8, return_when="FIRST_COMPLETED")
            else:
                await self._wait(asked, ended)
            if not ended.done():
                break
        if asked.done():
            self._promises.on_answer(asked.result(), shown, began, usual, what)
        else:
            self._promises.expect(may_give_up, "answer", f"no answer from {what}")
            on_machine(machine.number, machine.node.give_up, asked)

    async def _wait(self, *futures):
        """Wait for the first of some ``futures``, but not for long after the latest mishap."""
        patience = 20 * timeout(self._models.seconds) + 10
        for _ in range(20):
            began = time.monotonic()
            done, _ = await asyncio.wait(futures, timeout=patience, return_when="FIRST_COMPLETED")
            self._lab.raise_errors()
            self._mishaps.raise_errors()
            if done or not self._mishaps.have_disturbed(began):
                return


def _in_words(shown):
    return f"{request_of(shown)[0].hex()[:4]} {shown.shape}"
