"""Nodes notice if their journal was lost, damaged or written by another release."""

import asyncio
import os
import re
import zipfile
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from poqi_cluster.admin.create import create
from poqi_cluster.config import read_node
from poqi_cluster.errors import ClusterError
from poqi_cluster.network.wire import StateFrame
from poqi_cluster.node import replica
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.storage import journal
from poqi_cluster.storage.journal import JOURNAL, WRITER, entries
from poqi_cluster.storage.records import FlushedEntry, TimerEntry, UnsignedBallotEntry, WriterEntry
from poqi_core.messages.events import Sample
from tests.extensions.cluster.helpers.cluster_world import (
    QuickModel,
    check_journals,
    free_port,
    has_signed,
    inputs,
    run_lab,
)
from tests.extensions.cluster.helpers.histories import stop_the_clock
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.soaking import scaled

OUTAGE = Path(__file__).parents[3] / "released" / "d83d1e6" / "outage.zip"


@pytest.fixture
def outage(tmp_path):
    """Return the folder of a cluster that was stopped in the middle of a sample.

    The first release of PoQI wrote the folder.  The nodes' addresses are changed to free ports.
    """
    zipfile.ZipFile(OUTAGE).extractall(tmp_path)
    lab = tmp_path / "lab"
    ports = iter(range(free_port(8), 1 << 16))
    text = (lab / "cluster.toml").read_text()
    text = re.sub(r"(?<=127.0.0.1:)\d+", lambda _: str(next(ports)), text)
    for folder in lab, *lab.glob("node*"):
        (folder / "cluster.toml").write_text(text)
    return lab


def restore(folder):
    """Return the node in ``folder`` with the state from its journal, without running the node."""
    node = ClusterNode(read_node(folder), QuickModel())
    node._core.close()
    return node


@pytest.mark.slow  # Runs real nodes.
def test_nodes_go_on_with_the_journals_of_the_first_release(outage, tmp_path):
    async def scenario(lab):
        states = [node.status() for node in lab.nodes.values()]
        assert [state.sample for state in states] == [20] * 4
        assert [state.ballot for state in states] == [1, 1, 0, 0]
        await lab.ask(9, at=2)
        await lab.caught_up()

    check_journals(run_lab(tmp_path, scenario))


@pytest.mark.slow  # Reads a journal again for each bit.
def test_every_flipped_bit_is_noticed(outage):
    """Journal records are length-prefixed, so a flipped bit can corrupt a length.

    The node must then report damage, and not silently skip the rest of the file.
    """
    old = (outage / "node0" / JOURNAL).read_bytes()
    restore(outage / "node0")
    file = outage / "node0" / JOURNAL
    whole, random = file.read_bytes(), Random(1)
    assert whole.startswith(old)
    assert list(entries(file))
    for data in old, whole:
        for place in [*random.sample(range(len(data)), 100), *range(len(data) - 20, len(data))]:
            damaged = bytearray(data)
            damaged[place] ^= 1 << random.randrange(8)
            file.write_bytes(damaged)
            with pytest.raises(ClusterError, match="damaged"):
                list(entries(file))


def test_a_journal_that_a_power_failure_left_with_a_gap_is_no_damaged_one(tmp_path, monkeypatch):
    """A power failure leaves a gap in journal records that were not flushed to disk yet.

    This is harmless: a node sends messages only after a flush, so no peer has seen what was lost.
    """
    lab = tmp_path / "lab"
    create(lab, ["127.0.0.1"] * 4, [""] * 4, 1, (), 7100)
    written = journal.Journal(read_node(lab / "node0"))
    safe = written.size
    for _ in range(3):
        written.append([TimerEntry(collection=True)])
    written.close()
    data = bytearray(written.path.read_bytes())
    data[safe : safe + 10] = bytes(10)
    written.path.write_bytes(data)
    assert journal.Journal(read_node(lab / "node0")).size == safe


@pytest.mark.parametrize("content", [None, b""])
def test_a_node_does_not_start_without_the_journal_that_it_had(tmp_path, outage, content):
    create(tmp_path / "new", ["127.0.0.1"] * 4, [""] * 4, 1, (), 7100)
    restore(outage / "node1")
    for folder in outage / "node1", tmp_path / "new" / "node1":
        (folder / JOURNAL).unlink()
        if content is not None:
            (folder / JOURNAL).write_bytes(content)
        with pytest.raises(ClusterError, match="journal is lost"):
            restore(folder)


def test_the_folder_is_flushed_once_a_new_journal_has_its_name(tmp_path, monkeypatch):
    """Otherwise a power failure could undo the rename, and lose what the node signs after it."""
    create(tmp_path / "lab", ["127.0.0.1"] * 4, [""] * 4, 1, (), 7100)
    folder = tmp_path / "lab" / "node0"
    flushed_journals = []

    def fsync(descriptor):
        if os.path.samestat(os.fstat(descriptor), folder.stat()):
            flushed_journals.append((folder / JOURNAL).stat().st_ino)

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(journal, "_LONGEST_JOURNAL", 0)
    with closing(journal.Journal(read_node(folder))) as written:
        first = written.path.stat().st_ino
        assert flushed_journals[-1:] == [first]
        written.append([StateFrame(40, 3, ("1",) * 4)])
        assert flushed_journals[-1] == written.path.stat().st_ino != first


def test_a_node_that_is_killed_while_it_begins_a_file_finds_its_state(outage, monkeypatch):
    monkeypatch.setattr(journal, "_LONGEST_JOURNAL", 0)
    folder, moves = read_node(outage / "node0"), []
    state = StateFrame(40, 3, ("1",) * 4)

    def rename(file, target):
        if moves:
            raise KeyboardInterrupt
        moves.append(target)
        file.rename(target)

    written = journal.Journal(folder)
    with monkeypatch.context() as patch:
        patch.setattr(Path, "replace", rename)
        with pytest.raises(KeyboardInterrupt):
            written.append([state])
    written.close()
    assert not written.path.exists()
    assert restore(folder.path).state == state.state(folder.cluster.config, 0)


def test_a_journal_names_what_wrote_it_and_a_later_format_is_refused(outage):
    file = outage / "node0" / JOURNAL
    assert journal.latest_writer(file) == WriterEntry(1, "0.1.0", 1)
    assert journal.outdated_release(read_node(outage / "node0")) == "0.1.0"
    restore(outage / "node0")
    assert journal.outdated_release(read_node(outage / "node0")) is None
    assert journal.latest_writer(file) == WRITER
    written = journal.Journal(read_node(outage / "node0"))
    ballot = UnsignedBallotEntry(StateFrame(20, 3, ("1",) * 4), 2)
    written.append([], ballot)
    written.append([], ballot)
    assert journal.latest_unsigned_ballot(file) == ballot
    with pytest.MonkeyPatch.context() as patch:  # Release 0.2 does not write its ballots.
        patch.setattr(journal, "FlushedEntry", lambda safe, ballot: FlushedEntry(safe))
        written.append([])
    assert journal.latest_unsigned_ballot(file) is None
    written.append([WriterEntry(9, "7.1.0", 9)])
    written.close()
    with pytest.raises(ClusterError, match=r"it has format 9, .*; PoQI 7.1.0 reads it"):
        restore(outage / "node0")


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("acts", ["says something else", "ignores what was said"])
def test_nodes_that_were_all_stopped_answer_with_a_core_that_acts_otherwise(
    tmp_path, monkeypatch, acts
):
    """All nodes are repeatedly killed and restarted with changed protocol code, as in an upgrade.

    They are killed between two samples, or when some of them have committed or decided a sample.
    """
    random, known = Random(3), {"step": replica.step, "crc32": replica.crc32}

    def otherwise(release):
        """Replace the protocol code, so that it reacts differently to the events in the journal."""
        if acts == "says something else":
            monkeypatch.setattr(replica, "crc32", lambda *said: known["crc32"](*said) ^ release)
        else:
            recover = replica.CoreAndJournal.recover

            def ignore(own, needed):
                with monkeypatch.context() as patch:
                    patch.setattr(replica, "step", lambda config, state, event: (state, ()))
                    recover(own, needed)

            if release == 1:
                monkeypatch.setattr(replica.CoreAndJournal, "recover", ignore)

    async def scenario(lab):
        for release in range(1, scaled(ci=4, soak=7)):
            asked = [lab.nodes[one].classify(inputs(release, one)) for one in range(4)]
            if release % 2:
                await asyncio.wait(asked)
            await asyncio.sleep(random.uniform(0, 0.03))
            await lab.kill(0, 1, 2, 3)
            otherwise(release)
            lab.start(0, 1, 2, 3)
            await lab.ask(release, 9, at=release % 4)
            await lab.ask(release, 1)
        await lab.caught_up()

    check_journals(run_lab(tmp_path, scenario))


@pytest.mark.slow  # Runs real nodes.
def test_a_node_whose_new_core_acts_otherwise_does_not_contradict_itself(tmp_path, monkeypatch):
    """Node 3 restarts during a sample, with protocol code that reads its journal otherwise.

    Node 3 must not contradict its earlier signatures, so it continues in the next ballot.  There it
    votes again, before the others can decide, and must sign the same labels as before.
    """
    stop_the_clock(monkeypatch)
    step = replica.step

    def other_step(config, state, event):
        if isinstance(event, Sample) and (state.node, event.index) == (3, 1):
            event = Sample(1, event.prediction._replace(labels=(7,)))
        return step(config, state, event)

    async def scenario(lab):
        await lab.ask(1)
        await lab.caught_up()
        lab.partition(1, 3)
        lab.nodes[3].classify(inputs(2))
        await lab.until(lambda: has_signed(lab.folder / "node1" / JOURNAL, 3, 1))
        await lab.kill(3)
        lab.models[3].answer = (8,)
        with monkeypatch.context() as patch:
            patch.setattr(replica, "step", other_step)
            lab.start(3)
        node = lab.nodes[3]
        assert node.state.ballots.ballot == 1
        with monkeypatch.context() as patch:
            for number in 0, 1, 2:  # They take no part until node 3 has voted again.
                patch.setattr(lab.nodes[number]._batch, "vote", lambda: False)
            lab.heal()
            asked = node.classify(inputs(2))
            await lab.until(lambda: node.state.prediction)
            assert (node.state.sample, node.state.prediction.labels) == (1, (2,))
        assert (await asked).labels == (2,)
        lab.models[3].answer = None
        await lab.ask(3, at=3)
        await lab.caught_up()
        assert node.counts.outvoted == 0

    check_journals(run_simulated(tmp_path, scenario))


@pytest.mark.slow  # Runs real nodes.
def test_a_journal_that_ends_too_early_between_two_records_is_noticed_by_the_others(tmp_path):
    """The journal is truncated at a record boundary, so it looks intact to its own node.

    But peers hold messages that the node has signed, and these are missing from its journal.
    """

    async def scenario(lab):
        await lab.ask(1)
        await lab.caught_up()
        file = lab.folder / "node3" / JOURNAL
        before = file.read_bytes()
        await lab.ask(2)
        await lab.caught_up()
        await lab.kill(3)
        assert file.read_bytes().startswith(before)
        file.write_bytes(before)
        lab.start(3)
        with pytest.raises(
            ClusterError, match=r"other nodes have messages .* poqi cluster replace"
        ):
            await lab._tasks.pop(3)
        del lab.services[3]
        await lab.ask(3)

    check_journals(run_lab(tmp_path, scenario))
