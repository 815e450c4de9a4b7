"""A node that has refused an old copy of its folder keeps refusing it, until an operator acts."""

import asyncio
import shutil

import pytest
from msgspec import structs

from poqi_cluster.config import read_node
from poqi_cluster.errors import ClusterError
from poqi_cluster.network.wire import KnownSignaturesFrame, SignedStatement, packed
from poqi_cluster.storage.journal import Journal, entries
from poqi_cluster.storage.outdated import mark_outdated
from poqi_cluster.storage.records import MessageEntry
from tests.extensions.cluster.helpers.cluster_world import Lab, run_lab
from tests.extensions.cluster.helpers.operators import run_with_operators


@pytest.mark.slow  # Runs real nodes.
def test_an_old_copy_stays_refused_after_its_peers_have_restarted(tmp_path, capsys):
    async def scenario(operators):
        lab, folder, copy = operators.lab, operators.lab.folder / "node3", tmp_path / "copy"
        await operators.stop(2, 3)
        shutil.copytree(folder, copy)
        await operators.start(folder, 3)
        await lab.ask(1)  # This needs the signatures of node 3.
        await operators.delete_node(3)
        copy.rename(folder)
        lab.start(3)
        with pytest.raises(ClusterError, match="the journal is an old copy"):
            await lab.until(lambda: False)
        del lab.services[3], lab._tasks[3]
        await operators.stop(0, 1)
        for number in range(3):
            await operators.start(lab.folder / f"node{number}", number)
        with pytest.raises(ClusterError, match=r"an old copy.*delete .*node3/journal\.outdated"):
            lab.start(3)
        await lab.connected()
        await operators.run("replace", lab.folder, 3, "--model", "any:model")
        await operators.start(folder, 3)
        await lab.ask(2, at=3)

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(("peers", "has_message"), [([0], True), ([0, 1], False)])
def test_one_proof_exposes_an_old_copy_and_so_do_two_words(tmp_path, peers, has_message):
    """PoQI 0.7.0 reports a signature without its message."""

    async def scenario(lab):
        folder = lab.folder / "node3"
        await lab.kill(3)
        old = (folder / "journal").read_bytes()
        lab.start(3)
        await lab.ask(1)
        known = [*lab.nodes[0]._journal_check._signatures[3].values()]
        if not has_message:
            known = [SignedStatement(one.sample, one.signed, one.signature) for one in known]
        await lab.stop()
        (folder / "journal").write_bytes(old)
        lab.start(3)
        await lab.until(lambda: lab.nodes[3].has_started)
        for peer in peers:
            assert not (folder / "journal.outdated").exists()
            lab.nodes[3]._receive(peer, packed(KnownSignaturesFrame(tuple(known))))
            await asyncio.sleep(0.05)
        with pytest.raises(ClusterError, match="the journal is an old copy"):
            await lab.kill(3)
        del lab.services[3]
        with pytest.raises(ClusterError, match="an earlier start has found"):
            lab.start(3)

    run_lab(tmp_path, scenario, nodes=(0, 1, 3))


@pytest.mark.slow  # Runs real nodes.
def test_nodes_that_one_peer_has_made_mark_themselves_are_not_lost(tmp_path, capsys):
    async def scenario(operators):
        lab = operators.lab
        await lab.ask(1)
        await operators.stop(0, 1, 2, 3)
        marks = [lab.folder / f"node{number}/journal.outdated" for number in range(3)]
        for mark in marks:  # As PoQI 0.7.0 writes it.
            mark.write_text(read_node(mark.parent).public.hex() + "\n")
        with pytest.raises(ClusterError, match=r"may have lied.*delete .*node0/journal\.outdated"):
            lab.start(0)
        assert "may have lied" in await operators.run("recover", lab.folder, status=2)
        for number, mark in enumerate(marks):
            mark.unlink()
            await operators.start(mark.parent, number)
        assert (await lab.ask(2)).epoch == 0

    run_with_operators(tmp_path, capsys, scenario)


@pytest.mark.slow  # Runs real nodes.
def test_one_journal_cannot_make_recover_take_the_others_for_old_copies(tmp_path, capsys):
    async def scenario(operators):
        lab = operators.lab
        await lab.ask(1)
        await operators.stop(0, 1, 2, 3)
        journal = Journal(read_node(lab.folder / "node3"))
        heard = [one for one in entries(journal.path) if isinstance(one, MessageEntry)]
        journal.append(
            [MessageEntry(one.sender, structs.replace(one.frame, sample=99)) for one in heard]
        )
        journal.close()
        assert "4 of 4 nodes are left" in await operators.run("recover", lab.folder, status=2)

    run_with_operators(tmp_path, capsys, scenario)


def test_the_mark_counts_for_its_keys_even_if_it_is_damaged(tmp_path):
    lab = Lab(tmp_path / "lab")
    marked, other = (read_node(lab.folder / name) for name in ("node0", "node1"))
    mark_outdated(marked, "node 1 has shown it")
    mark = marked.path / "journal.outdated"
    shutil.copy(mark, other.path)
    Journal(other).close()
    for content in mark.read_bytes(), b"", b"\xff", mark.read_bytes()[:10]:
        mark.write_bytes(content)
        with pytest.raises(ClusterError, match="old copy"):
            Journal(marked)
    mark.unlink()
    Journal(marked).close()
