"""No frame of one faulty peer stops a node, or puts into its files what it has not verified.

Node 3 is the faulty one.  A table in ``extensions/docs/cluster.md`` says what each frame can do.
"""

import asyncio
import re
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import get_args

import pytest
from msgspec import json, msgpack, structs

from poqi_cluster.history.transfer import entries_after
from poqi_cluster.history.tree import digest, leaf_bytes, read_leaf
from poqi_cluster.inputs import request_of
from poqi_cluster.membership.changes import ACCEPTED, change_request
from poqi_cluster.membership.epochs import read_epochs, read_proofs
from poqi_cluster.models.labels import labels_from_numbers, number_of
from poqi_cluster.network import wire
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import Frame, SignedStatement, WireError, packed, unpacked
from poqi_core.messages.message_types import BallotChange, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from tests.extensions.cluster.helpers.cluster_world import inputs, run_lab
from tests.extensions.cluster.helpers.histories import audit_of, one_history
from tests.extensions.cluster.helpers.mutations import mutated
from tests.extensions.cluster.helpers.new_members import NewMember, begun
from tests.soaking import scaled, seed_range

PAGE = Path(__file__).parents[4] / "extensions/docs/cluster.md"


def heard_by(node):
    """Return a list that gets ``(sender, frame)`` for each frame that the node receives."""
    heard, handle = [], node._handle_frame

    def note(sender, data):
        heard.append((sender, unpacked(data)))
        handle(sender, data)

    pytest.MonkeyPatch().setattr(node, "_handle_frame", note)
    return heard


def tell(node, *frames):
    """Hand frames of node 3 to a node, which may refuse them, but must not fail."""
    for frame in frames:
        with suppress(WireError):
            node._receive(3, frame if isinstance(frame, bytes) else packed(frame))


def forwarded(inputs):
    """Return the frame in which a peer forwards these packed inputs."""
    return wire.ForwardedFrame("", inputs)


def settings(lab):
    """Return the content of the honest nodes' files, except for journals and histories."""
    files = lab.folder.glob("node[012]/*")
    return {
        file: file.read_bytes()
        for file in files
        if file.name != "journal" and not file.name.startswith("history.sqlite")
    }


def test_the_page_lists_every_frame():
    listed = set(re.findall(r"`(\w+)`", "".join(re.findall(r"^\|.*?\|", PAGE.read_text(), re.M))))
    assert {kind.__name__ for kind in get_args(Frame)} <= listed


def misreported(frame, liar):
    """Return wrong reports about the true signature in an old frame of an honest node."""
    if isinstance(frame, wire.Declaration):
        signed = liar.folder.cluster.identity, "model", *structs.astuple(frame)[:-1]
        return [SignedStatement(999, msgpack.encode(signed), frame.signature)]
    if not isinstance(frame, wire.MessageFrame):
        return []
    old = liar._core.wire.signature_of_sender(frame)
    later = re.sub(rb'"sample":\d+', b'"sample":999', old.message)
    moved = (structs.replace(old, sample=999, message=one) for one in (old.message, later, b"["))
    return [old, SignedStatement(999, old.signed, old.signature), *moved]


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("epoch", [0, 1])
def test_true_signatures_under_another_sample_stop_nobody(tmp_path, caplog, epoch):
    async def scenario(lab):
        liar, heard = lab.nodes[3], heard_by(lab.nodes[3])
        for label in range(3):
            await lab.ask(label, at=3)
        if epoch:
            lab.nodes[0].change(NewMember(lab, 4, (0, 1, 2)).change)
            await begun(lab, epoch)
        before = settings(lab)
        for sender, frame in heard:
            for report in misreported(frame, liar):
                tell(lab.nodes[sender], wire.KnownSignaturesFrame((report,)))
        await lab.ask(7)
        assert settings(lab) == before

    run_lab(tmp_path, scenario)
    assert caplog.text.count("node 3 says that this node's journal is an old copy") == 3


@pytest.mark.slow  # Runs real nodes.
def test_a_peer_cannot_fill_the_journal(tmp_path):
    async def scenario(lab):
        await lab.ask(1)
        await lab.caught_up()
        victim, journal = lab.nodes[0], lab.folder / "node0/journal"
        before, signer = journal.stat().st_size, lab.nodes[3]._core.wire
        parts = tuple(wire.BatchPart(number.to_bytes(32), 1) for number in range(100))
        for ballot in range(1, 500):
            frame = signer.frame(BallotChange(3, victim.state.sample, ballot, None), parts)
            padding = bytes(9999) if ballot % 2 else b""
            tell(
                victim, structs.replace(frame, evidence=padding, message=frame.message + b" " * 999)
            )
        await lab.until(lambda: journal.stat().st_size > before)
        assert journal.stat().st_size < before + 10_000
        await lab.ask(2)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_inputs_that_cannot_be_joined_stop_nobody(tmp_path):
    async def scenario(lab):
        victim = lab.nodes[0]
        for kind in "|u1", ">u1":
            tell(victim, forwarded(packed(wire.InputsFrame(kind, (1, 0, 2**62), b""))))
        with pytest.raises(WireError):
            victim._receive(3, packed(forwarded(msgpack.encode([3, "|u1", [1], b"1", [[[]]]]))))
        await lab.until(lambda: victim.status().counts.failures > 2)

    # If node 3 ran, its list of waiting requests would withdraw these inputs.
    run_lab(tmp_path, scenario, range(3))


def test_no_median_of_numbers_is_taken_for_a_membership_change():
    numbers = [number_of(label, 0) for label in (0, ACCEPTED, ACCEPTED + 1)]
    labels, problem = labels_from_numbers(numbers, 3, 0)
    assert labels == (ABSTAINS, ABSTAINS, ACCEPTED + 1)
    assert "the smallest possible number is -3999997852516352" in problem


@pytest.mark.slow  # Runs real nodes.
def test_only_what_operators_have_approved_gets_into_the_list_of_members(tmp_path):
    async def scenario(lab):
        change, before = NewMember(lab, 4, (0, 1, 2)).change, lab.nodes[0].folder.cluster
        padded = change[:-1] + b',"more":' + b"[" * 500 + b"]" * 500 + b"}"
        for number in range(3):
            tell(lab.nodes[number], forwarded(change_request(padded)[1]))
        await lab.until(lambda: lab.nodes[0].counts.decisions and not lab.nodes[0].status().waiting)
        assert lab.nodes[0].folder.cluster == before
        lab.nodes[0].change(padded)  # The node of the operator leaves the rest out.
        await begun(lab, 1)
        (link,) = read_epochs(lab.folder / "node1").links
        assert link.change == change
        random = Random(0)
        for _ in range(200):
            with suppress(WireError):
                frame = wire.MemberChangesFrame(mutated(json.encode([link]), random))
                for taken in read_proofs(frame, before):
                    assert (taken.change, taken.state) == (link.change, link.state)

    run_lab(tmp_path, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_a_change_is_proved_although_an_earlier_vote_on_it_has_failed(tmp_path):
    async def scenario(lab):
        name, data = change_request(NewMember(lab, 4, (0, 1, 2)).change)
        tell(lab.nodes[1], forwarded(data))
        lab.nodes[1]._requests.decide(name, 1)  # As after its last try.
        for signer in 0, 3:  # Node 0 signs this if a leader announces a change that it lacks.
            failed = lab.nodes[signer]._answers.sign(0, ((name, (None,)),))
            lab.nodes[1]._receive(signer, packed(failed))
        for number in 0, 2:
            tell(lab.nodes[number], forwarded(data))
        await begun(lab, 1, 0, 1, 2)

    run_lab(tmp_path, scenario)


def frames_of_every_kind(lab, heard):
    """Return kind -> frames that node 3 could send to node 0 now."""
    liar, name = lab.nodes[3], request_of(inputs(1))[0]
    signer, frames = WireFormat(liar.folder.cluster, liar.folder.key), [one for _, one in heard]
    now = lab.nodes[0].state.sample
    for sample in now, now + 1:  # A message about the next batch is handled later.
        frames += [
            *(signer.frame(SignedPrediction(3, sample, Batch(7, (1, 2)))),) * 5,
            *(signer.frame(BallotChange(3, sample, 1, None)),) * 5,
            wire.BatchFrame(sample, liar.history.clock.dated((wire.BatchPart(name, 1),))),
        ]
        for _, old in heard:
            if isinstance(old, wire.MessageFrame):
                message = re.sub(rb'"sample":\d+', b'"sample":%d' % sample, old.message)
                frames.append(structs.replace(old, sample=sample, message=message))
    frames += [
        unpacked(request_of(inputs(9))[1]),
        forwarded(request_of(inputs(9))[1]),
        forwarded(request_of(["text"])[1]),
        forwarded(change_request(NewMember(lab, 4, (3,)).change)[1]),
        wire.FetchFrame((name,)),
        wire.AwaitedFrame((name,), (bytes(32),)),
        wire.CatchUpFrame(0),
        wire.StateFrame(now + 500, 3, ("1",) * 4),
        wire.MemberChangesFrame(b"[]"),
        wire.FetchEntriesFrame(0, ((0, 256),)),
        wire.FetchEntriesFrame(1),
        entries_after(liar.history.recorder.store, 0),
    ]
    return {kind: [one for one in frames if type(one) is kind] for kind in get_args(Frame)}


async def offer_entries(lab, random, count):
    """Let node 0 fetch history entries from node 3, which changes them and mends their leaves."""
    liar, victim, served = lab.nodes[3], lab.nodes[0], asyncio.Event()
    true = entries_after(liar.history.recorder.store, 0)

    def serve(peer, asked):
        entry = random.choice([true.entries[0], random.choice(true.entries)])
        field = random.choice(["body", "body", "proof"])
        entry = structs.replace(entry, **{field: mutated(getattr(entry, field), random)})
        leaf = leaf_bytes(read_leaf(entry.leaf)._replace(body=digest(entry.body)))
        entries = (structs.replace(entry, leaf=leaf),)
        liar.connections.send(
            peer, packed(structs.replace(true, first=asked.size, entries=entries))
        )
        served.set()

    pytest.MonkeyPatch().setattr(liar.history._transfer, "serve", serve)
    for _ in range(count):
        served.clear()
        while not served.is_set():
            tell(victim, wire.HeadFrame(10**6, bytes(32), 0, 0))
            victim.history._may_lack.set()
            assert not lab._tasks[0].done(), lab._tasks[0].exception()
            await asyncio.sleep(0.002)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=3))
def test_random_changes_to_frames_of_every_kind_stop_nobody(tmp_path, seed):
    async def scenario(lab):
        random = Random(seed)
        lab.start(0, 1, 2, 3)
        heard = heard_by(lab.nodes[0])
        await lab.connected()
        for label in range(4):
            await lab.ask(1, label, at=label)
        await one_history(lab)
        heard, before = [*heard], settings(lab)
        for number in range(scaled(ci=1, soak=30)):
            for kind, frames in frames_of_every_kind(lab, heard).items():
                for _ in range(300 if kind is wire.MessageFrame else 25):
                    tell(lab.nodes[0], mutated(packed(random.choice(frames)), random))
                    await asyncio.sleep(0)
            await offer_entries(lab, random, 40)
            await lab.ask(number + 10, at=1)
        assert settings(lab) == before
        await lab.kill(0, 3)
        lab.start(0)
        await lab.ask(99)
        await one_history(lab)

    folder = run_lab(tmp_path, scenario, nodes=())
    assert audit_of(folder, files=[*folder.glob("node[012]/history.sqlite")]).verdict == "holds"
