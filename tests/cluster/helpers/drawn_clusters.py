"""One run of a simulated cluster, drawn from a seed, and the promises that it must keep.

The seed gives the number of nodes, the faulty members, the speeds of models and network, and what
clients do.  The promises are those of "Time to an answer" in ``docs/guide/cluster.md``.
"""

import asyncio
import re
import shutil
import time
from collections import defaultdict
from functools import partial
from itertools import islice
from random import Random

import numpy as np
import pytest
from cluster_world import QuickModel, free_port
from faulty_member import FaultyMember
from simulated_cluster import run_simulated

from poqi_cluster.admin.create import create
from poqi_cluster.certificate import verify
from poqi_cluster.history import keeper
from poqi_cluster.history.entry import signed_time
from poqi_cluster.inputs import request_of
from poqi_cluster.server import health, service
from poqi_core.messages.prediction import ABSTAINS

TIMEOUTS = {1: 5, 2: 12}
"""Number of faulty members -> the guide's bound on the time to an answer, in multiples of T."""

_WRONG_BY = 5.0
"""The guide's seconds by which a leader can misdate its batch."""

_PICTURE = 70_000
"""Bytes of an input above 64 KiB."""

_MOST_DECISIONS = 1_000
"""Number of decisions from which the nodes count as deciding without end."""

_STEPS = {4: 20, 7: 10}
"""Number of nodes -> number of clients in a run."""


def timeout(model):
    """Return the guide's T, for models that take ``model`` seconds."""
    return max(0.3, 4 * model)


def create_folders(folder):
    """Create the clusters of which each run gets a copy, as making keys would take longest."""
    for nodes in _STEPS:
        create(folder / str(nodes), ["127.0.0.1"] * nodes, [""], None, (), free_port(2 * nodes))
    return folder


class DrawnModel(QuickModel):
    """Model whose calls take ``duration(number of inputs)`` seconds, and are noted in ``calls``."""

    error = 0
    """The number that the model adds to each label."""

    def __init__(self, duration, calls):
        super().__init__()
        self._duration, self._calls = duration, calls

    async def classify(self, inputs):
        self.seconds = self._duration(len(inputs))
        self._calls.append((time.monotonic() + self.seconds, self.seconds))
        labels = await super().classify(inputs)
        if not all(label in range(256) for label in labels):
            return "there is no such class"  # As a real model's process says for damaged inputs.
        return tuple(label + self.error for label in labels)


class DrawnRun:
    """The run with one seed.

    Attributes:
        broken: name of a promise -> how it was first broken.
        story: what has happened, a line for each client and each change of mind.
        waits: for each request to an honest node, its seconds and the T of that time.
    """

    def __init__(self, seed):
        random = self._random = Random(seed)
        self.nodes = random.choice([4, 4, 4, 4, 7])
        liars = random.randint(1, self.nodes // 3)
        members = random.sample(range(self.nodes), self.nodes)
        self.faulty, self.honest = members[:liars], sorted(members[liars:])
        self._bound = TIMEOUTS[liars]
        self._model = random.choice([0.001, 0.01, 0.07, 0.25, 0.6])
        self._per_input = random.choice([0, 0, 0, 0.05])
        self._speeds = random.choice(["equal", "equal", "equal", "unequal", "varying"])
        self._shapes = [(1, 2)] * random.choice([1, 4, 20]) + [(3, 2), (40, 2), (1, _PICTURE)]
        self._latency = random.choice([0.0002, 0.001, 0.004])
        self.broken, self.story, self.waits = {}, [], []
        self._calls, self._asked, self._labels = [], [], {}
        self._first_votes, self._decisions = {}, defaultdict(dict)

    def run(self, created, folder):
        """Run the cluster in a copy of one of the ``created`` folders, and return this object."""
        shutil.copytree(created / str(self.nodes), folder / "lab")
        try:
            with pytest.MonkeyPatch.context() as patch:
                # These chores of an idle node would take most of the run's time.
                patch.setattr(keeper, "_SAVE_EVERY", 20.0)
                patch.setattr(health, "has_own_certificate", lambda _: True)
                patch.setattr(service, "CHECK_EVERY", 30.0)
                run_simulated(folder, self._scenario, nodes=())
        finally:
            shutil.rmtree(folder / "lab")
        return self

    def _tell(self, what):
        self.story.append(f"{time.monotonic() - self._began:8.3f} {what}")

    def _expect(self, holds, promise, how):
        if not holds and promise not in self.broken:
            self.broken[promise] = how
            self._tell(f"BROKEN, {promise}: {how}")

    # The cluster

    async def _scenario(self, lab):
        self._lab, self._began = lab, time.monotonic()
        self._tell(
            f"{self.nodes} nodes, faulty {self.faulty}; {self._speeds} models of {self._model} s, "
            f"{self._per_input:.0%} more for each input; latency {self._latency} s"
        )
        lab.network.latency, lab.network.bytes_per_second = self._latency, 20e6
        lab.models = [self._drawn_model(number) for number in range(self.nodes)]
        lab.start(*self.honest, *self.faulty)
        self._members = {
            number: FaultyMember(lab, number, Random(self._random.random()))
            for number in self.faulty
        }
        self._honest = [lab.nodes[number] for number in self.honest]
        for node in self._honest:
            node._core._conclude = partial(self._on_decision, node, node._core._conclude)
            node._timers.run = partial(self._on_timers, node, node._timers.run)
        await lab.greeted()
        lab.network.tamper = self._on_frame
        try:
            await self._clients()
            await asyncio.sleep(self._bound * self._timeout_since(time.monotonic() - 10))
            await lab.until(lambda: True)
            self._check_ends_of_samples()
        finally:
            for member in self._members.values():
                await member.stop()

    def _drawn_model(self, number):
        random = Random(self._random.random())
        factor = random.choice([0.05, 0.3, 1]) if self._speeds == "unequal" else 1
        least = 0.05 if self._speeds == "varying" else 0.9

        def duration(inputs):
            return self._model * factor * random.uniform(least, 1) * (1 + self._per_input * inputs)

        return DrawnModel(duration, self._calls if number in self.honest else [])

    def _timeout_since(self, moment):
        """Return T by the longest call of an honest model that has ended since a ``moment``."""
        return timeout(max([self._model, *(long for end, long in self._calls if end >= moment)]))

    # The clients

    async def _clients(self):
        random, usual = self._random, timeout(self._model)
        fickleness = random.choice([0.03, 0.1, 0.3])
        pauses = random.choice([[0, 0, 0, 0.005, 0.1], [0, 0.1, 0.5, 1, 3], [0, 1, 3, 8, 20]])
        async with asyncio.TaskGroup() as group:
            for step in range(_STEPS[self.nodes]):
                if not step or random.random() < fickleness:
                    share_of_faulty = random.choice([0.1, 0.4, 0.9])
                    for number, member in self._members.items():
                        self._tell(f"node {number} now: {member.change_mind()}")
                for member in self._members.values():
                    member.send_saved_up()
                    if random.random() < 0.15 and member.node:
                        member.send_unasked()
                shown, first = self._drawn_inputs(), None
                state = self._honest[0].state
                leader = self._members.get(self._honest[0].config.leader(state.sample, 0))
                if random.random() < (0.7 if leader else share_of_faulty):
                    first = leader or self._members[random.choice(self.faulty)]
                client = group.create_task(self._client(shown, first, Random(random.random())))
                if random.random() < 0.8:
                    await client
                # A faulty leader gains most while no client of an honest node gets in its way.
                is_idle = random.random() < (0.4 if first and first is leader else 0.03)
                await asyncio.sleep(30 if is_idle else random.choice(pauses) * usual)

    def _drawn_inputs(self):
        random = self._random
        if self._asked and random.random() < 0.1:
            return random.choice(self._asked)
        rows, columns = random.choice(self._shapes)
        shown = np.full((rows, columns), len(self._asked), np.uint8)
        shown[:, 0] = [random.randrange(200) for _ in range(rows)]
        self._asked.append(shown)
        self._labels[request_of(shown)[0]] = tuple(shown[:, 0].tolist())
        return shown

    async def _client(self, shown, first, random):
        """Ask an honest node, or ``first`` a faulty member, and an honest one only perhaps."""
        if first is not None and (node := first.node):
            self._tell(f"a client asks node {node.number} about {self._in_words(shown)}")
            asked = node.classify(shown)
            patience = random.choice([0.001, 0.1, 1, 3, 3]) * timeout(self._model)
            await asyncio.wait([asked], timeout=patience)
            if random.random() < 0.3:
                node.give_up(asked)
            asks_again = shown.nbytes == _PICTURE and not asked.done()
            if random.random() < (0.9 if asked.done() else 0.6) and not asks_again:
                return
        await self._ask(random.choice(self._honest), shown)

    def _in_words(self, shown):
        return f"{request_of(shown)[0].hex()[:4]} {shown.shape}"

    # The promises

    async def _ask(self, node, shown):
        what = f"node {node.number} about {self._in_words(shown)}"
        self._tell(f"a client asks {what}")
        began, asked = time.monotonic(), node.classify(shown)
        await asyncio.wait([asked], timeout=20 * timeout(self._model) + 10)
        seconds, limit = time.monotonic() - began, self._timeout_since(began)
        self.waits.append((seconds, limit))
        self._expect(asked.done(), "answer", f"no answer from {what}")
        if not asked.done():
            node.give_up(asked)
            return
        is_quick = seconds <= self._bound * limit
        self._expect(is_quick, "bound", f"{seconds / limit:.1f} T for {what}")
        certificate, _ = verify(node.folder.cluster, vars(asked.result()), shown)
        is_right = certificate.labels == tuple(shown[:, 0])
        self._expect(is_right, "label", f"{certificate.labels} from {what}")

    def _on_frame(self, sender, peer, data):
        if "rest" in self.broken:  # Without frames the run comes to an end.
            return []
        if sender in self._members:
            return self._members[sender].tamper(peer, data)
        state = self._lab.services[sender].node.state
        if state.prediction is not None:
            self._first_votes.setdefault(state.sample, time.monotonic())
        return [data]

    def _on_timers(self, node, run, needed):
        """Check that a node that has voted runs its timeout, and any collection ends earlier."""
        timers = list(needed)
        run(timers)
        has_stopped = needed == ()
        if not has_stopped and node.state.prediction is not None:
            seconds = {timer.action.__name__: timer.seconds for timer in timers}
            time_out, collection = seconds.get("_leave_ballot", -1), seconds.get("_propose", 0)
            # A leader whose peers have left its ballot could not get a quorum, and follows them.
            is_left = time_out == 0 and node._timeouts.leadership.is_left_behind
            is_later = time_out >= 2 * collection
            self._expect(is_later or is_left, "duties", f"node {node.number} runs {seconds}")

    def _on_decision(self, node, conclude, decision):
        conclude(decision)
        self._expect(len(self._decisions) < _MOST_DECISIONS, "rest", "the nodes go on deciding")
        others = self._decisions[decision.sample]
        if not others:
            self._tell(f"sample {decision.sample} is decided in ballot {decision.proof.ballot}")
        is_same = all(evidence == decision.evidence for _, evidence in others.values())
        self._expect(is_same, "agreement", f"sample {decision.sample} at node {node.number}")
        others[node.number] = time.monotonic(), decision.evidence
        if decision.parts:
            self._check_votes(decision)
            self._check_time(decision)
        self._check_names(node)

    def _check_votes(self, decision):
        """Check that honest nodes vote with their models' labels, and never abstain."""
        for vote in decision.evidence:
            said = iter(vote.label.labels)
            for part in decision.parts if vote.node in self.honest else ():
                labels = tuple(islice(said, part.inputs))
                is_right = labels == self._labels.get(part.request, labels)
                how = "abstains" if ABSTAINS in labels else "votes wrongly"
                self._expect(is_right, "label", f"node {vote.node} {how} in {decision.sample}")

    def _check_time(self, decision):
        """Check that a batch's time is within 5 s of when honest nodes were deciding it."""
        age = time.time() - (signed_time(decision.parts) or 0)
        began = self._first_votes.get(decision.sample, time.monotonic())
        oldest = _WRONG_BY + self._bound * self._timeout_since(began - _WRONG_BY)
        how = f"sample {decision.sample} is dated {-age:+.1f} s from its decision"
        self._expect(-_WRONG_BY - 0.01 <= age <= oldest, "time", how)

    def _check_ends_of_samples(self):
        """Check that all honest nodes decide once one has voted, with or without requests."""
        for sample, began in self._first_votes.items():
            limit = self._timeout_since(began)
            for number in self.honest:
                ended, _ = self._decisions[sample].get(number, (time.monotonic(), None))
                how = f"sample {sample} stays open at node {number} for {ended - began:.1f} s"
                self._expect(ended - began <= self._bound * limit, "duties", how)

    def _check_names(self, node):
        """Check that problems name a faulty member, and advise to replace no honest one."""
        if self._speeds != "equal":  # An honest model that is slower than the others may be named.
            return
        for problem, told in health.problems_of(node).items():
            for sentence in told.split(".  ") if problem in ("leader", "model") else ():
                named = {int(number) for number in re.findall(r"node (\d)\b", sentence)}
                is_fair = not named.isdisjoint(self.faulty)
                if "replace" in sentence:
                    is_fair = is_fair and named.isdisjoint(self.honest)
                self._expect(is_fair, "names", f"node {node.number} says: {told}")
