"""Honest nodes answer rightly and in a bounded time, whatever one peer does to its frames.

Node 3 is the faulty one.  ``docs/guide/cluster.md`` states the bound.
"""

import asyncio
import time
from contextlib import suppress
from functools import partial
from itertools import count, islice
from random import Random
from statistics import median
from typing import get_args

import numpy as np
import pytest
from cluster_world import QuickModel, inputs
from msgspec import json, structs
from mutations import mutated
from simulated_cluster import run_simulated
from soaking import in_soak

from poqi_cluster.history.transfer import entries_after
from poqi_cluster.inputs import request_of
from poqi_cluster.network import wire
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import BatchPart, packed, unpacked
from poqi_cluster.node import catchup
from poqi_cluster.server.health import problems_of
from poqi_core.messages.message_types import EVIDENCE_MESSAGES, BallotChange, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch

KINDS = [
    kind.__name__
    for kind in (*get_args(wire.Frame), *EVIDENCE_MESSAGES)
    if kind is not wire.MessageFrame
]
HOW = "withholds", "withholds from some", "delays", "repeats", "damages", "lies"


def timeout(model):
    """Return the guide's T, for models that take ``model`` seconds."""
    return max(0.3, 4 * model)


def kind_of(frame):
    return frame.kind if isinstance(frame, wire.MessageFrame) else type(frame).__name__


class FaultyPeer:
    """Makes node 3 treat its frames of some ``kinds`` in one of the ways in :data:`HOW`.

    Attributes:
        unlabelled: the requests on which an honest node has abstained, or has signed "undecided".
    """

    def __init__(self, lab, kinds=(), how=""):
        self.kinds, self.how, self.unlabelled = kinds, how, []
        self._lab, self._node, self._random = lab, lab.nodes[3], Random(0)
        self._signer = WireFormat(self._node.folder.cluster, self._node.folder.key)
        self._names = [bytes(32)]
        self._damaged = set()
        """Names of damaged inputs, on which a model may well fail."""
        lab.network.tamper = self._tamper

    def _tamper(self, sender, peer, data):
        frame = unpacked(data)
        if isinstance(frame, wire.ForwardedFrame):
            self._names = [*self._names[-5:], wire.hashed(frame.inputs)]
        if sender == 3:
            return self._changed(peer, frame) if kind_of(frame) in self.kinds else [data]
        node, lacking = self._lab.nodes[sender], []
        if kind_of(frame) == "SignedPrediction":
            digest, labels = json.decode(frame.message, type=SignedPrediction).label
            said = iter(labels)
            for part in node._core.batches.get(digest, ()) if ABSTAINS in labels else ():
                lacking += [part.request] * (ABSTAINS in [*islice(said, part.inputs)])
        elif isinstance(frame, wire.AnswerFrame):
            lacking = [name for name, labels in frame.answers if None in labels]
        self.unlabelled += [name for name in lacking if name not in self._damaged]
        return [data]

    def _changed(self, peer, frame):
        data, random = packed(frame), self._random
        if self.how in ("delays", "repeats"):
            seconds = random.uniform(0, 1.2) * timeout(self._lab.models[0].seconds)
            asyncio.get_running_loop().call_later(seconds, self._lab.network.send, 3, peer, data)
        match self.how:
            case "withholds from some":
                return [data] * random.randrange(2)
            case "repeats":
                return [data] * 3
            case "damages":
                damaged = mutated(data, random)
                with suppress(wire.WireError):
                    sent = getattr(unpacked(damaged), "inputs", damaged)
                    self._damaged |= {wire.hashed(sent)} - set(self._names)
                return [damaged]
            case "lies":
                return [packed(self._lie(frame))]
        return []

    def _lie(self, frame):
        """Return a frame that is well-formed and signed, but wrong."""
        random, names = self._random, tuple(self._names)
        match frame:
            case wire.BatchFrame(sample, parts):
                name, size = random.choice(
                    [(random.randbytes(32), 4096), (parts[0].request, 4096), (names[0], 1)]
                )
                return wire.BatchFrame(sample, (BatchPart(name, size, parts[0].models),))
            case wire.MessageFrame("SignedPrediction", sample):
                said = json.decode(frame.message, type=SignedPrediction).label
                other = said._replace(labels=(random.choice([ABSTAINS, 200]),) * len(said.labels))
                lie = random.choice([other, Batch(7, (1,))])
                return self._signer.frame(SignedPrediction(3, sample, lie))
            case wire.MessageFrame("BallotChange", sample):
                return self._signer.frame(BallotChange(3, sample, random.randint(1, 99), None))
            case wire.MessageFrame():
                return structs.replace(frame, parts=(), sample=frame.sample + random.randrange(2))
            case wire.AnswerFrame(sample, answers):
                none = tuple((name, (None,) * len(labels)) for name, labels in answers)
                return self._node._answers.sign(sample, none)
            case wire.AwaitedFrame():
                lists = [(names, ()), ((), names), ((), ())]
                return wire.AwaitedFrame(*random.choice(lists), self._node.state.sample)
            case wire.ForwardedFrame(client) | wire.InputsFrame(client):
                return wire.ForwardedFrame(client, request_of(inputs(random.randrange(256)))[1])
            case wire.ClockFrame(milliseconds):
                return wire.ClockFrame(milliseconds + random.choice([-1, 1]) * 10**7)
        if "sample" in frame.__struct_fields__:
            return structs.replace(frame, sample=random.choice([0, 10**9]))
        return frame

    def send_rare_frames(self):
        """Send those kinds of frames, too, that a node does not send for every batch."""
        node, sample = self._node, self._node.state.sample
        rare = (
            unpacked(request_of(inputs(9))[1]),
            wire.FetchFrame(tuple(self._names)),
            wire.AwaitedFrame(tuple(node._answers.awaited()), ()),
            wire.CatchUpFrame(sample),
            wire.StateFrame(sample + 500, 3, ("1",) * 4),
            wire.MemberChangesFrame(b"[]"),
            wire.KnownSignaturesFrame((), sample),
            wire.ClockFrame(int(1000 * time.time())),
            wire.FetchEntriesFrame(0),
            node._declarations.latest[3],
            self._signer.frame(BallotChange(3, sample, 1, None)),
        )
        if "EntriesFrame" in self.kinds:
            rare += (entries_after(node.history.recorder.store, 0),)
        for frame in rare:
            if kind_of(frame) in self.kinds:
                node._send_frame(frame)


_NUMBERS = count()


def new_input(label):
    return np.array([[label, next(_NUMBERS)]])


async def seconds_to_answer(lab, label, at):
    began = time.monotonic()
    certificate = await asyncio.wait_for(lab.nodes[at].classify(new_input(label)), 200)
    assert certificate.labels == (label,)
    return time.monotonic() - began


async def times_beside(faulty, lab, batches):
    """Return the seconds that each request to an honest node takes; node 3 has clients too."""
    random, times = Random(1), []
    for number in range(batches):
        asked = lab.nodes[3].classify(new_input(1))
        faulty.send_rare_frames()
        await asyncio.sleep(random.choice([0, 0, 0.005, 0.1]))
        times.append(await seconds_to_answer(lab, number, at=random.randrange(3)))
        lab.nodes[3].give_up(asked)
    return times


async def with_few_classes(classify, shown):
    """Refuse the labels that damaged inputs lead to, as a real model's process does."""
    labels = await classify(shown)
    return labels if all(label in range(256) for label in labels) else "there is no such class"


async def with_models(lab, *seconds):
    for model, one in zip(lab.models, seconds, strict=False):
        model.seconds, model.classify = one, partial(with_few_classes, model.classify)
    await seconds_to_answer(lab, 0, at=0)


def _cases():
    yield "BatchFrame", "lies", 0.01
    for how in HOW:
        yield pytest.param("every", how, 0.6, marks=pytest.mark.slow)
        yield from in_soak(("every", how, 0.01))


@pytest.mark.parametrize(("kind", "how", "model"), list(_cases()))
def test_every_request_gets_its_label_within_five_timeouts(tmp_path, kind, how, model):
    async def scenario(lab):
        await with_models(lab, *[model] * 4)
        faulty = FaultyPeer(lab, KINDS if kind == "every" else [kind], how)
        times = await times_beside(faulty, lab, 50)
        assert not faulty.unlabelled
        assert max(times) < 5 * timeout(model)
        assert sum(times[-20:]) / 20 < sum(times[:20]) / 20 + timeout(model) / 2
        for number in range(3):
            assert lab.nodes[number].slow_leaders.keys() <= {3}

    run_simulated(tmp_path, scenario)


def test_a_node_that_keeps_its_inputs_gets_no_vote_on_them(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        faulty = FaultyPeer(lab, ["ForwardedFrame"], "withholds")
        asked = lab.nodes[3].classify(new_input(4))
        for label in range(8):
            await asyncio.sleep(1)
            await seconds_to_answer(lab, label, at=0)
        assert not asked.done()
        assert not faulty.unlabelled
        assert [lab.nodes[number].counts.undecided for number in range(3)] == [0] * 3

    run_simulated(tmp_path, scenario)


def test_models_that_take_longer_than_usual_are_waited_for_without_work(tmp_path):
    """No node abstains for a timeout, and none is busy meanwhile, even if the leader is away."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        faulty = FaultyPeer(lab)
        await lab.kill(3)
        for model in lab.models:
            model.seconds = 8
        before = lab.network.clock.passes
        for label in range(4):
            assert await seconds_to_answer(lab, label, at=0) < 9
        assert lab.network.clock.passes - before < 3000
        assert not faulty.unlabelled

    run_simulated(tmp_path, scenario)


def test_a_leader_cannot_make_nodes_abstain_by_leaving_out_their_new_models(tmp_path):
    async def scenario(lab):
        while lab.nodes[0].state.sample % 4 != 3:
            await seconds_to_answer(lab, 0, at=0)
            await lab.caught_up()
        faulty = FaultyPeer(lab)
        lab.nodes[3]._declarations.attached_to = lambda parts: parts
        for number in range(3):
            model = QuickModel()
            model.name = "another"
            await lab.nodes[number].change_model(model)
        await seconds_to_answer(lab, 5, at=3)
        assert not faulty.unlabelled

    run_simulated(tmp_path, scenario)


@pytest.mark.slow
def test_a_peer_cannot_withdraw_the_request_of_another_node_for_good(tmp_path):
    async def scenario(lab):
        while lab.nodes[0].state.sample % 4 != 3:
            await seconds_to_answer(lab, 0, at=0)
            await lab.caught_up()
        FaultyPeer(lab, KINDS, "withholds")
        shown = new_input(5)
        for peer in 1, 2:  # Its copy arrives first.
            lab.network.send(3, peer, request_of(shown)[1])
        asked = lab.nodes[0].classify(shown)
        for _ in range(150):
            for peer in 1, 2:
                lab.network.send(3, peer, packed(wire.AwaitedFrame((), ())))
            await asyncio.sleep(0.01)
        assert asked.result().labels == (5,)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow
def test_a_peer_cannot_lengthen_timeouts_by_delaying_honest_votes(tmp_path):
    """Node 3 gives its inputs only to the leader, and tells the others that they are coming."""

    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        FaultyPeer(lab, KINDS, "withholds")
        times = []
        for label in range(50):
            await lab.caught_up()
            leader, (name, data) = lab.nodes[0].state.sample % 4, request_of(new_input(1))
            if leader != 3:
                for peer in {0, 1, 2} - {leader}:
                    lab.network.send(3, peer, packed(wire.AwaitedFrame((), (name,))))
                lab.network.send(3, leader, data)
                await lab.until(lambda leader=leader: lab.nodes[0].state.sample % 4 != leader)
            else:
                await asyncio.sleep(5)
                times.append(await seconds_to_answer(lab, label, at=0))
        assert max(times) < 3 * timeout(0.01)

    run_simulated(tmp_path, scenario)


@pytest.mark.slow
def test_useless_votes_clear_no_suspicion(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.6] * 4)
        faulty = FaultyPeer(lab, ["SignedPrediction"], "lies")
        faulty._lie = lambda old: faulty._signer.frame(
            SignedPrediction(3, old.sample, Batch(7, (1,)))
        )
        times = [await seconds_to_answer(lab, label, at=0) for label in range(50)]
        assert median(times) < 0.65

    run_simulated(tmp_path, scenario)


@pytest.mark.parametrize("delay", [0.25, pytest.param(100, marks=pytest.mark.slow)])
def test_a_member_that_delays_its_turns_is_named_until_it_stops(tmp_path, delay):
    def tamper(network, sender, peer, data):
        if sender == 3 and kind_of(unpacked(data)) == "Proposal":
            asyncio.get_running_loop().call_later(delay, network.send, 3, peer, data)
            return []
        return [data]

    async def scenario(lab):
        before, lab.network.tamper = lab.network.tamper, partial(tamper, lab.network)
        for label in range(10):
            await seconds_to_answer(lab, label, at=0)
            await asyncio.sleep(1)
        await asyncio.sleep(4)
        (told,) = lab.services[0].status().problems
        assert told.startswith("node 3 delays its turns as leader by 0.")
        lab.network.tamper = before
        for label in range(4):
            await seconds_to_answer(lab, label, at=0)
        assert not problems_of(lab.nodes[0])

    run_simulated(tmp_path, scenario)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("models", "latency", "nodes"),
    [
        ((0.01, 3, 3, 3), 0.001, 4),
        ((0.01, 0.01, 3, 3), 0.001, 4),
        ((0.01, 3, 3), 0.001, 3),
        ((0.01, 0.01, 1), 0.001, 3),
        ((0.01,) * 4, 0.15, 4),
    ],
)
def test_timeouts_adapt_to_honest_peers_that_are_slow(tmp_path, models, latency, nodes):
    async def scenario(lab):
        lab.network.latency = latency
        await with_models(lab, *models)
        times = [await seconds_to_answer(lab, label, at=0) for label in range(16)]
        assert max(times[-8:]) < 1.1 * max(models) + 10 * latency
        assert not any(problems_of(node) for node in lab.nodes.values())

    run_simulated(tmp_path, scenario, range(nodes))


@pytest.mark.slow
def test_an_outage_does_not_lengthen_the_next_timeouts(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        lab.partition(0, 1)
        asked = lab.nodes[1].classify(new_input(1))
        await asyncio.sleep(20)
        lab.heal()
        await asked
        FaultyPeer(lab, KINDS, "withholds")
        times = [await seconds_to_answer(lab, label, at=1) for label in range(4)]
        assert max(times) < 5 * timeout(0.01)

    run_simulated(tmp_path, scenario)


def test_nodes_that_have_lost_the_inputs_of_their_votes_answer_the_next_request(tmp_path):
    async def scenario(lab):
        await with_models(lab, *[0.01] * 4)
        lab.network.tamper = lambda *_: []
        for node in lab.nodes.values():
            node.classify(new_input(1))
        await lab.until(lambda: all(node.state.prediction for node in lab.nodes.values()))
        await lab.kill(0, 1, 2, 3)
        lab.network.tamper = lambda sender, peer, data: [data]
        lab.start(0, 1, 2, 3)
        await asyncio.sleep(30)
        assert await seconds_to_answer(lab, 2, at=0) < 1

    run_simulated(tmp_path, scenario)


def test_honest_peers_are_heard_again_in_each_ballot(tmp_path, monkeypatch):
    """A peer's quota of messages is for one ballot, however many fail before one is decided."""
    monkeypatch.setattr(catchup, "_MOST_JOURNALED", 8)

    async def scenario(lab):
        def tamper(sender, peer, data):
            is_lost = lab.nodes[sender].state.ballots.ballot < 8 and b"Commit" in data
            return [] if is_lost else [data]

        lab.network.tamper = tamper
        await seconds_to_answer(lab, 1, at=0)
        assert max(node.counts.ballots for node in lab.nodes.values()) > 3

    run_simulated(tmp_path, scenario)
