"""A node that has refused an old copy of its folder keeps refusing it, until an operator acts."""

import shutil

import pytest
from cluster_world import Lab
from operators import run_with_operators

from poqi_cluster.config import read_node
from poqi_cluster.errors import ClusterError
from poqi_cluster.storage.journal import Journal
from poqi_cluster.storage.outdated import mark_outdated


@pytest.mark.slow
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


def test_the_mark_counts_for_its_keys_even_if_it_is_damaged(tmp_path):
    lab = Lab(tmp_path / "lab")
    marked, other = (read_node(lab.folder / name) for name in ("node0", "node1"))
    mark_outdated(marked)
    mark = marked.path / "journal.outdated"
    shutil.copy(mark, other.path)
    Journal(other).close()
    for content in mark.read_bytes(), b"", b"\xff", mark.read_bytes()[:10]:
        mark.write_bytes(content)
        with pytest.raises(ClusterError, match="old copy"):
            Journal(marked)
    mark.unlink()
    Journal(marked).close()
