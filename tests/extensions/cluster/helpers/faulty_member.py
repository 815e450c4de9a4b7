"""A member of a simulated cluster that draws its behaviour, and changes its mind.

It is a real node with the keys of a member.  What it draws decides what becomes of its frames, what
its clock and its model say, how long it waits for others, and when it dies.
"""

import asyncio
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from random import Random
from typing import NamedTuple, get_args

import numpy as np
import pytest
from msgspec import json, structs

from poqi_cluster.history.entry import with_time
from poqi_cluster.history.transfer import entries_after
from poqi_cluster.inputs import request_of
from poqi_cluster.network import wire
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import BatchPart, packed, unpacked
from poqi_core.messages.message_types import EVIDENCE_MESSAGES, BallotChange, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from tests.extensions.cluster.helpers.cluster_world import inputs
from tests.extensions.cluster.helpers.mutations import mutated
from tests.extensions.cluster.helpers.simulated_cluster import on_machine

KINDS = tuple(
    kind.__name__
    for kind in (*get_args(wire.Frame), *EVIDENCE_MESSAGES)
    if kind is not wire.MessageFrame
)
"""All kinds of frames, with a kind for each message of the protocol."""

_WAYS = {"withholds": 5, "delays": 3, "saves up": 3, "lies": 2, "damages": 1, "repeats": 1}
"""What the member can do instead of delivering a frame, with the weights for drawing that."""

PICTURE = 70_000
"""Bytes of an input above 64 KiB."""

FORGED = bytes(64)
"""What the member puts in place of a signature."""


def kind_of(frame):
    return frame.kind if isinstance(frame, wire.MessageFrame) else type(frame).__name__


class Habit(NamedTuple):
    """What the member does with one kind of frame to some peers.

    Attributes:
        peers: their numbers, or "leader" or "followers" for those of the present ballot.
        share: the probability with which a frame is treated so.
        timeouts: the delay, as a multiple of the peer's present timeout.
        seconds: a further delay.
    """

    way: str
    peers: Collection[int] | str
    share: float = 1.0
    timeouts: float = 0.0
    seconds: float = 0.0


class FaultyMember:
    """Makes the running node ``number`` faulty.  :meth:`tamper` must get all of its frames.

    If the node starts again, or begins another epoch, :meth:`possess` must get the new object.

    Attributes:
        habits: kind of frame -> what it does with these; it delivers all others.
        clock_error: the seconds by which its batches are dated wrongly.
        patience: the factor by which its own timeouts are longer than they should be.
    """

    def __init__(self, lab, number, random):
        self.number, self.habits, self.clock_error, self.patience = number, {}, 0.0, 1.0
        self._lab, self._random = lab, random
        self._forges = False
        self._names = [bytes(32)]
        """The latest requests that it has forwarded, about which it can lie."""
        self._frames_to_live, self._death, self._saved_up = None, None, []
        self.possess(self.node)

    @property
    def node(self):
        """The real node; None while it is dead."""
        service = self._lab.services.get(self.number)
        return service and service.node

    def possess(self, node):
        """Take over a new ``node`` object; each start and each epoch has its own."""
        self._signer = WireFormat(node.folder.cluster, node.folder.key)
        self._peers = [peer for peer in range(node.config.nodes) if peer != self.number]
        timeout = node._timeouts.timeout
        monkeypatch = pytest.MonkeyPatch()  # The node is discarded, so nothing is undone.
        monkeypatch.setattr(node.history.clock, "now", lambda: time.time() + self.clock_error)
        monkeypatch.setattr(
            node._timeouts, "timeout", lambda *ballot: self.patience * timeout(*ballot)
        )
        # Its lies are not in its journal.
        monkeypatch.setattr(node._journal_check, "refuse_outdated", lambda: None)

    def change_mind(self):
        """Draw a new behaviour, and return it in words."""
        random = self._random
        share, usual, self.habits = random.choice([0.15, 0.3, 0.5]), self._habit(), {}
        for kind in KINDS:
            # Faults of several kinds of frames add up if they are alike, and hit the same peers.
            is_about_requests = kind in ("ForwardedFrame", "AwaitedFrame")
            if random.random() < (0.5 if is_about_requests else share):
                to_all = usual._replace(peers=self._peers)
                self.habits[kind] = random.choice([usual, usual, to_all, self._habit()])
        self.clock_error = random.choice([0, 0, 0, 0, 0, 0, -4.9, 4.9, -3600, 86400])
        self._forges = random.random() < 0.2
        self.patience = random.choice([1, 1, 1, 0.2, 1000, 1000])
        self._lab.models[self.number].error = random.choice([0, 0, 1])
        if self._death is None:
            self._frames_to_live = random.randrange(60) if random.random() < 0.15 else None
        habits = "".join(f"\n{'':12}{kind}: {habit}" for kind, habit in self.habits.items())
        return (
            f"clock {self.clock_error:+}, patience {self.patience}, forges {self._forges}, "
            f"frames to live {self._frames_to_live}{habits}"
        )

    async def settle(self):
        """Give up all faults; perhaps send some last frames, and keep silent from then on."""
        self._frames_to_live = self._frames_to_live if self._death else None
        if self._death:
            await self._death
        self.habits, self.clock_error, self.patience, self._forges = {}, 0.0, 1.0, False
        self._lab.models[self.number].error = 0
        self.send_saved_up()
        if self._random.random() < 0.5:
            self.send_unasked()
            self.habits = dict.fromkeys(KINDS, Habit("withholds", self._peers))

    def _habit(self):
        random, peers = self._random, self._peers
        (way,) = random.choices(list(_WAYS), list(_WAYS.values()))
        one, some = [random.choice(peers)], random.sample(peers, random.randint(1, len(peers)))
        whom = random.choice([one, one, some, "leader", "followers"])
        habit = Habit(way, whom, random.choice([1, 1, 1, 1, 0.5]))
        if way not in ("delays", "repeats"):
            return habit
        if random.random() < 0.7:
            return habit._replace(timeouts=round(random.uniform(0, 1.5) ** 2, 3))
        return habit._replace(seconds=random.choice([0.015, 2, 12, 25]))

    def tamper(self, peer, data):
        """Return the frames that the node ``peer`` gets at once in place of ``data``."""
        if self._frames_to_live == 0:
            self._death = self._death or asyncio.create_task(self._die())
            return []
        if self._frames_to_live:
            self._frames_to_live -= 1
        frame = unpacked(data)
        if isinstance(frame, wire.ForwardedFrame):
            name = wire.hashed(frame.inputs)
            self._names = [*(other for other in self._names[-5:] if other != name), name]
        habit = self.habits.get(kind_of(frame))
        forgeries = self._forgeries(frame) if self._forges else []
        if habit is not None and self._concerns(habit, peer):
            return forgeries + self._treated(habit, peer, frame)
        return [*forgeries, data]

    def _forgeries(self, frame):
        """Return a copy of a frame in which only one signature is wrong, if it has any."""
        if isinstance(frame, wire.MessageFrame) and frame.signatures:
            signatures = list(frame.signatures)
            signatures[self._random.randrange(len(signatures))] = FORGED
            return [packed(structs.replace(frame, signatures=tuple(signatures)))]
        if "signature" in frame.__struct_fields__:
            return [packed(structs.replace(frame, signature=FORGED))]
        return []

    def _concerns(self, habit, peer):
        state = self.node.state
        leads = peer == self.node.config.leader(state.sample, state.ballots.ballot)
        if isinstance(habit.peers, str):
            is_meant = leads == (habit.peers == "leader")
        else:
            is_meant = peer in habit.peers
        return is_meant and self._random.random() < habit.share

    def _treated(self, habit, peer, frame):
        data, send = packed(frame), self._lab.network.send
        if habit.way in ("delays", "repeats"):
            timeout = self._lab.nodes.get(peer, self.node)._timeouts.timeout()
            seconds = habit.seconds + habit.timeouts * min(timeout, 60)
            asyncio.get_running_loop().call_later(seconds, send, self.number, peer, data)
        match habit.way:
            case "saves up":
                self._saved_up.append((peer, data))
            case "repeats":
                return [data, data]
            case "damages":
                # How often it draws depends on the keys, which the seed does not give.
                return [mutated(data, Random(self._random.random()))]
            case "lies":
                return [packed(self._lie(frame))]
        return []

    def _lie(self, frame):
        """Return a frame that is well-formed and signed, but wrong."""
        random, names = self._random, tuple(self._names)
        match frame:
            case wire.BatchFrame(sample, parts):
                name = random.choice([random.randbytes(32), parts[0].request, *names])
                other = (BatchPart(name, random.choice([1, 1, 4096]), parts[0].models),)
                redated = with_time(parts, time.time() + random.choice([-1, 1, -1000, 1000]))
                return wire.BatchFrame(sample, random.choice([other, other, redated]))
            case wire.MessageFrame("SignedPrediction", sample):
                said = json.decode(frame.message, type=SignedPrediction).label
                other = said._replace(labels=(random.choice([ABSTAINS, 200]),) * len(said.labels))
                lie = random.choice([other, Batch(7, (1,))])
                return self._signer.frame(SignedPrediction(self.number, sample, lie))
            case wire.MessageFrame("BallotChange", sample):
                ballot = random.choice([1, 2, random.randint(3, 99)])
                return self._signer.frame(BallotChange(self.number, sample, ballot, None))
            case wire.MessageFrame("Proposal"):
                return self._without_some_votes(frame)
            case wire.MessageFrame():
                return structs.replace(frame, parts=(), sample=frame.sample + random.randrange(2))
            case wire.AnswerFrame(sample, answers):
                none = tuple((name, (None,) * len(labels)) for name, labels in answers)
                return self.node._answers.sign(sample, none)
            case wire.AwaitedFrame():
                return self._false_list()
            case wire.ForwardedFrame(client):
                other = wire.ForwardedFrame(client, request_of(inputs(random.randrange(256)))[1])
                return random.choice([other, wire.AwaitedFrame((), names), self._false_list()])
            case wire.ClockFrame(milliseconds):
                return wire.ClockFrame(milliseconds + random.choice([-1, 1]) * 10**7)
        if "sample" in frame.__struct_fields__:
            return structs.replace(frame, sample=random.choice([0, 10**9]))
        return frame

    def _without_some_votes(self, frame):
        """Return a proposal with only N-f votes and no lock; each peer may get another."""
        proposal = self._signer.message(self.number, frame, ())
        votes = self._random.sample(proposal.evidence, self.node.config.evidence_size)
        evidence = tuple(sorted(votes, key=lambda vote: vote.node))
        return self._signer.frame(replace(proposal, evidence=evidence, lock=None))

    def _false_list(self):
        names = tuple(self._names)
        ready, coming = self._random.choice([(names, ()), ((), names), ((), ())])
        return wire.AwaitedFrame(ready, coming, self._random.choice([-1, self.node.state.sample]))

    def send_saved_up(self):
        """Send the frames that it has saved up for the moment when the next client comes."""
        saved_up, self._saved_up = self._saved_up, []
        for peer, data in saved_up:
            self._lab.network.send(self.number, peer, data)

    def send_unasked(self):
        """Send some frames for which there is no occasion; its habits apply to them too."""
        node, sample = self.node, self.node.state.sample
        frames = [
            wire.ForwardedFrame("", request_of(inputs(9))[1]),
            wire.ForwardedFrame("", request_of(np.zeros((1, PICTURE), np.uint8))[1]),
            wire.FetchFrame(tuple(self._names)),
            self._false_list(),
            wire.CatchUpFrame(sample),
            wire.StateFrame(sample + 500, 3, ("1",) * node.config.nodes),
            wire.MemberChangesFrame(b"[]"),
            wire.KnownSignaturesFrame((), sample),
            wire.FetchEntriesFrame(0),
            entries_after(node.history.recorder.store, 0),
            self._signer.frame(BallotChange(self.number, sample, 1, None)),
            *node._declarations.latest.values(),
        ]
        for frame in self._random.sample(frames, 3):
            node._send_frame(frame)

    async def _die(self):
        """Send nothing more, let the peers notice at once or after 3 s, and start again later."""
        await asyncio.sleep(self._random.choice([0, 3]))
        await self._lab.kill(self.number)
        await asyncio.sleep(self._random.choice([0.01, 1, 10]))
        self._frames_to_live = self._death = None
        on_machine(self.number, self._lab.start, self.number)

    async def stop(self):
        """Do not start the node again."""
        if self._death is not None:
            self._death.cancel()
            with suppress(asyncio.CancelledError):
                await self._death
