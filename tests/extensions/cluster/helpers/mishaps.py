"""What happens to the honest machines of a simulated cluster, drawn from a seed."""

import asyncio
import math
import time
from collections.abc import Callable
from dataclasses import dataclass
from itertools import product

from msgspec import json

from tests.extensions.cluster.helpers.machines import Machine
from tests.extensions.cluster.helpers.new_members import NewMember, approved_change
from tests.extensions.cluster.helpers.simulated_cluster import on_machine

KINDS = "crash", "cut", "clock", "slow call", "members"

FLUSH = "flush"

_MOMENTS = (
    *(None, None, FLUSH, FLUSH, FLUSH),
    *("SignedPrediction", "Proposal", "EvidencePrepare", "EvidenceCommit", "AnswerFrame"),
    *("BallotChange", "BallotChange"),
)
"""At what a mishap can strike: any frame or flush, a flush, or a frame of one kind."""

_NOTICED_AFTER = 3.0
"""Seconds of silence after which a real node closes a connection."""


@dataclass
class _Fuse:
    """Lets ``count`` moments of a ``kind`` pass at a ``machine``, then calls ``strike`` with it.

    None stands for any machine, or any kind.
    """

    machine: int | None
    kind: str | None
    count: int
    strike: Callable[[int], object]


class Mishaps:
    """Draws mishaps of some ``kinds``.  :meth:`note_moment` must get all honest frames and flushes.

    Attributes:
        machines: number -> machine, for each honest member.
        so_far: the kind of each mishap that has disturbed the cluster.
    """

    def __init__(self, lab, nodes, honest, kinds, random, tell):
        self._lab, self._kinds, self._random, self._tell = lab, kinds, random, tell
        self.machines = {number: Machine(lab, number) for number in honest}
        self.so_far = []
        self._fuses, self._tasks = [], []
        self._ended = -math.inf
        self._is_changing = False
        self._first_size = nodes

    def running(self):
        """Return the honest machines that are up."""
        return [machine for machine in self.machines.values() if machine.is_up]

    def have_disturbed(self, moment):
        """Return whether a mishap was going on at any time since a ``moment``."""
        return self._ended >= moment or not all(task.done() for task in self._tasks)

    def raise_errors(self):
        """Raise the error of a node that could not start again, or of a change that failed."""
        for task in self._tasks:
            if task.done():
                task.result()

    def draw(self):
        """Let a mishap strike at one of the next moments."""
        random = self._random
        kind, number = random.choice(self._kinds), random.choice(list(self.machines))
        moment = random.choice(_MOMENTS)
        count = random.randrange({None: 30, FLUSH: 6}.get(moment, 4))
        strike = {
            "crash": self._crash,
            "cut": self._cut,
            "clock": self._set_clock,
            "slow call": self._slow_down,
            "members": self._change_members,
        }[kind]
        # Few nodes ever propose or change a ballot, so the first that does is struck.
        whose = None if moment in ("Proposal", "BallotChange") else number
        self._fuses.append(_Fuse(whose, moment, count, strike))

    def note_moment(self, number, kind):
        """Strike if it is time: the node ``number`` is about to flush, or to send a frame."""
        for fuse in list(self._fuses):
            if fuse.machine in (None, number) and fuse.kind in (None, kind):
                fuse.count -= 1
                if fuse.count < 0:
                    self._fuses.remove(fuse)
                    self._tell(f"node {number} is at a {kind}")
                    fuse.strike(number)

    async def end(self):
        """Draw no more mishaps, and wait until those in progress are over."""
        self._kinds = ()
        self._fuses.clear()
        await asyncio.gather(*self._tasks)

    def stop(self):
        """Abandon all mishaps."""
        self._fuses.clear()
        for task in self._tasks:
            task.cancel()

    def _disturb(self, kind, coroutine):
        def note_end(_):
            self._ended = time.monotonic()

        self.so_far.append(kind)
        self._tasks.append(on_machine(None, asyncio.ensure_future, coroutine))
        self._tasks[-1].add_done_callback(note_end)

    def _connections_of(self, side):
        """Return the connections from the nodes ``side`` to all others, and those back."""
        others = [number for number in range(self._first_size + 1) if number not in side]
        return list(product(side, others)), list(product(others, side))

    # Crashes

    def _crash(self, number):
        random, loses_power = self._random, self._random.random() < 0.7
        others = random.choice([[], [], [random.choice(list(self.machines))], self.machines])
        for machine in self.running():
            if machine.number == number or machine.number in others:
                seconds = random.choice([0.02, 0.02, 1, 5])
                how = "loses power" if loses_power else "is killed"
                self._tell(f"node {machine.number} {how}, for {seconds} s")
                if loses_power:  # Nothing tells the peers.
                    _, inward = self._connections_of([machine.number])
                    self._disturb("cut", self._lab.network.cut(inward, seconds, _NOTICED_AFTER))
                clearing = machine.crash(random, loses_power=loses_power)
                self._disturb("crash", self._restart(machine, clearing, seconds))

    async def _restart(self, machine, clearing, seconds):
        await clearing
        await asyncio.sleep(seconds)
        # Real connections open one after the other.
        outward, inward = self._connections_of([machine.number])
        late = [pair for pair in outward + inward if self._random.random() < 0.3]
        self._tell(f"node {machine.number} starts")
        machine.start()
        await self._lab.network.cut(late, self._random.choice([0.05, 0.5]), 0)

    # Links, clocks and models

    def _cut(self, number):
        random = self._random
        side = {number, random.choice([number, *self.machines])}
        outward, inward = self._connections_of(sorted(side))
        both = outward + inward
        pairs = random.choice([both, both, outward, inward, random.sample(both, 3)])
        seconds = random.choice([0.05, 0.4, 2, 6])
        noticed_after = random.choice([0, _NOTICED_AFTER])  # A reset is noticed at once.
        self._tell(f"{pairs} are cut for {seconds} s, and notice it after {noticed_after} s")
        self._disturb("cut", self._lab.network.cut(pairs, seconds, noticed_after))

    def _set_clock(self, number):
        errors = self._lab.network.clock_errors
        if number not in errors:
            errors[number] = self._random.choice([4, -8, 3600, -86_400])
            self._tell(f"the clock of node {number} jumps by {errors[number]} s")
            self._disturb("clock", self._reset_clock(number))

    async def _reset_clock(self, number):
        await asyncio.sleep(self._random.choice([1, 10, 30]))
        self._tell(f"the clock of node {number} jumps back")
        del self._lab.network.clock_errors[number]

    def _slow_down(self, number):
        model = self._lab.models[number]
        self._tell(f"the next call of node {number}'s model is slow")
        self._disturb("slow call", model.be_slow_once(self._random.choice([0.8, 3])))

    # Members

    def _change_members(self, number):
        if not self._is_changing:
            self._is_changing = True
            self._disturb("members", self._change(number))

    async def _change(self, number):
        """Add a node, remove the added one, replace the node ``number``, or change only a limit."""
        await self._lab.until(self.running)
        known = self._most_advanced().node.folder.cluster
        size, extra = len(known.members), self._first_size
        way = self._random.choice(["add" if size == extra else "remove", "replace", "limit"])
        number = number if way == "replace" else extra
        self._tell(f"the operators begin to {way} {'' if way == 'limit' else f'node {number}'}")
        if way in ("add", "replace"):
            member = NewMember(self._lab, number, range(size), known)
            change = member.change
        else:
            members = known.members[:extra] if way == "remove" else known.members
            limits = (500.0 + known.epoch, 20.0)
            change = json.encode(approved_change(self._lab, known, members, range(size), limits))
        if "crash" in self._kinds:  # A change writes several files, which chance seldom hits.
            victim = self._random.choice(list(self.machines))
            self._fuses.append(_Fuse(victim, FLUSH, self._random.randrange(9), self._crash))
        await self._submit(change, known.epoch)
        if way in ("replace", "remove"):
            await self._retire(number)
        if way in ("add", "replace"):
            await self._join(member, known.epoch + 1)
        self._tell(f"epoch {known.epoch + 1} has begun")
        self._is_changing = False

    def _most_advanced(self):
        return max(self.running(), key=_epoch_of, default=None)

    def _has_begun(self, epoch):
        return any(_epoch_of(machine) == epoch for machine in self.running())

    async def _submit(self, change, epoch):
        """Give a change to one node after the other, until the next epoch has begun at one."""
        async with asyncio.timeout(200):
            while not self._has_begun(epoch + 1):
                able = [machine for machine in self.running() if _epoch_of(machine) == epoch]
                for machine in self._random.sample(able, min(1, len(able))):
                    on_machine(machine.number, machine.node.change, change)
                for _ in range(50):
                    if not self._has_begun(epoch + 1):
                        await asyncio.sleep(0.1)

    async def _retire(self, number):
        machine = self.machines[number]
        await self._lab.until(lambda: machine.is_up)
        machine.ended.set_result(None)
        await self._lab.kill(number)
        del self.machines[number]

    async def _join(self, member, epoch):
        await self._lab.until(lambda: self._has_begun(epoch))
        other = self._most_advanced().number
        self.machines[member.number] = Machine(self._lab, member.number)
        # The operator writes these files before the node exists, so no mishap of a node strikes.
        fuses, self._fuses = self._fuses, []
        on_machine(member.number, member.write_folder, other)
        self._fuses = fuses
        on_machine(member.number, self._lab.start, member.number)


def _epoch_of(machine):
    return machine.node.folder.cluster.epoch
