"""The tree of a history gives the roots and proofs of RFC 6962, whatever was saved or pruned."""

import random
from functools import cache
from hashlib import sha256

import pytest

from poqi_cluster.history import ledger
from poqi_cluster.history.ledger import Head, Leaf, Tree, spans
from poqi_cluster.history.queries import tile_in
from poqi_cluster.history.store import HistoryStore
from poqi_cluster.history.tree import SHA256, TILE, leaf_bytes, root_above, siblings
from poqi_cluster.network.wire import HistoryEntry

LEAVES = [Leaf(0, max(at - 1, 0), at, bytes(32), sha256(b"%d" % at).digest()) for at in range(2100)]


@cache
def root(begin, end):
    """Return the hash of some leaves, by the definition in the RFC."""
    if end - begin == 1:
        return sha256(b"\0" + leaf_bytes(LEAVES[begin])).digest()
    half = max(2**power for power in range(12) if 2**power < end - begin)
    return sha256(b"\1" + root(begin, begin + half) + root(begin + half, end)).digest()


@pytest.fixture
def store(tmp_path, monkeypatch):
    with HistoryStore(tmp_path / "history.sqlite") as store:
        monkeypatch.setattr(
            store, "end", ledger.opened(store.end, "origin", LEAVES[0], is_first=True)
        )
        for position, leaf in enumerate(LEAVES):
            entry = HistoryEntry(leaf_bytes(leaf), bytes(300), b"", b"index", position)
            store.append(entry, ledger.appended(SHA256, store.end, leaf))
            assert store.end.tree.root(SHA256) == root(0, position + 1)
        store.save()
        yield store


def check_proofs(store, first):
    draw = random.Random(0)
    edges = [size for size in (1, 2, 255, 256, 257, 1024, 2047, 2048, 2100) if size > first]
    for size in edges + [draw.randint(first + 1, len(LEAVES)) for _ in range(20)]:
        position = draw.randrange(first, size)
        path, leaf = store.hashes(siblings(position, size)), leaf_bytes(LEAVES[position])
        assert root_above(leaf, position, size, path) == root(0, size)
        assert root_above(leaf + b" ", position, size, path) != root(0, size)
        earlier = Tree(position, store.hashes(list(spans(0, position))))
        proof, head = store.hashes(list(spans(position, size))), Head("", size, root(0, size))
        assert ledger.grows_to(SHA256, earlier, proof, head)
        assert not ledger.grows_to(SHA256, earlier, (bytes(32), *proof[1:]), head)
        assert not ledger.grows_to(SHA256, earlier, proof[1:], head)


@pytest.mark.slow
def test_inclusion_and_consistency_are_proved_for_any_sizes(store):
    check_proofs(store, 0)
    assert [store.position(sample) for sample in (0, 700, 2098, 5000)] == [1, 701, 2099, 2100]


def test_tiles_have_the_hashes_of_their_level_and_no_other_path_has_any(store):
    assert tile_in(store.path, "tile/0/001") == b"".join(root(at, at + 1) for at in range(256, 512))
    assert tile_in(store.path, "tile/1/000.p/2") == root(0, 256) + root(256, 512)
    assert tile_in(store.path, "tile/entries/008.p/1") == b"\0\x55" + leaf_bytes(LEAVES[2048])
    missing = "0/008 0/008.p/53 0/000.p/0 0/000.p/256 0/1 0/x000/001 00/000 1/000.p/9 2/000.p/1"
    for name in *missing.split(), "6/x999/x999/x999/x999/x999/999":
        assert tile_in(store.path, f"tile/{name}") is None


@pytest.mark.slow
def test_old_bodies_are_pruned_but_not_their_leaves_nor_unsigned_entries(store):
    store.prune_before(700.5, 9000, prunable=2100)
    assert (store.first_leaf, store.first_body) == (0, 700)
    store.prune_before(8999, 9000, prunable=900)
    assert (store.first_leaf, store.first_body) == (0, 900)
    assert [bool(entry.body) for entry in store.page(899, 901, 9999).entries] == [False, True]
    check_proofs(store, 0)


@pytest.mark.slow
def test_the_file_stays_below_its_size_and_still_proves_what_it_keeps(store):
    for _ in range(3):
        store.prune_to(200_000, prunable=2100)
    assert 0 < store.first_leaf < store.first_body < 2100
    check_proofs(store, store.first_leaf)
    assert store.hashes([(0, TILE), (0, 1)]) == (root(0, TILE), b"")
    store.close()
    assert store.path.stat().st_size <= 200_000
