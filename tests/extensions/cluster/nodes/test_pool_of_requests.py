"""A request waits while any node wants it, and fares no worse for coming from two nodes."""

from itertools import permutations

import pytest

from poqi_cluster.models.queue import Request
from poqi_cluster.node.requests import BusyError, KeptForOthers, RequestPool
from tests.extensions.cluster.helpers.cluster_world import QuickModel, inputs

NAME = b"name"
LARGEST = bytes(1 << 25)
"""Half of what one node's clients may have waiting, and so all that one of them may."""


@pytest.fixture
def pool():
    return RequestPool(QuickModel(), lambda: None, KeptForOthers())


def request(source, client="ann", frame=b"frame", size=1):
    return Request(frame, inputs(*[1] * size), source, client)


@pytest.mark.parametrize("order", [*permutations(range(3))])
def test_a_request_is_dropped_when_the_last_node_that_wants_it_withdraws(pool, monkeypatch, order):
    dropped = []
    monkeypatch.setattr(pool, "dropped", dropped.append)
    assert [pool.add(NAME, request(source)) for source in (0, 0, 1)] == [True, False, False]
    assert pool.release([NAME], 2) == pool.release([NAME], 0) == []
    for place, source in enumerate(order):
        pool.drop_unwanted(source, {NAME})
        pool.drop_unwanted(3, ())
        waiting, remaining = pool.waiting(NAME), set(order[place:])
        assert (waiting.source, waiting.wanted_by) == (min(remaining), remaining - {min(remaining)})
        assert not dropped
        pool.drop_unwanted(source, ())
    assert (len(pool), len(dropped)) == (0, 1)


def test_a_request_counts_against_the_limit_of_the_node_that_still_wants_it(pool):
    for source in 0, 1:
        pool.add(NAME, request(source, frame=LARGEST))
    pool.drop_unwanted(0, ())
    assert pool.add(b"other", request(0, frame=LARGEST))
    with pytest.raises(BusyError):
        pool.add(b"third", request(1))


def test_a_held_request_waits_for_as_many_different_peers_as_are_needed(pool):
    pool.add(NAME, request(0), held=True)
    assert [pool.arrived(NAME, peer, needed=2) for peer in (1, 1)] == [False, False]
    assert pool.not_yet_sent(NAME, [1, 2, 3]) == [2, 3]
    assert [pool.arrived(NAME, peer, needed=2) for peer in (2, 3)] == [True, False]
    assert (NAME in pool, pool.not_yet_sent(NAME, [1, 2, 3])) == (True, [])


@pytest.mark.parametrize("held", [False, True])
def test_a_request_stays_held_only_if_it_is_held_each_time_that_it_comes(pool, held):
    pool.add(NAME, request(0), held=True)
    assert not pool.add(NAME, request(1), held=held)
    assert (pool.is_held(NAME), NAME in pool) == (held, not held)


@pytest.mark.parametrize(
    ("slow", "owner"), [("", (0, "ann")), ("ann", (1, "bob")), ("ann bob", (0, "ann"))]
)
def test_a_quick_client_takes_over_the_request_of_a_slow_one(pool, monkeypatch, slow, owner):
    monkeypatch.setattr(pool.model_queue, "is_slow", lambda asked: asked.client in slow)
    pool.add(NAME, request(0))
    pool.add(NAME, request(1, "bob"))
    waiting = pool.waiting(NAME)
    assert (waiting.client_id, waiting.wanted_by) == (owner, {1 - owner[0]})


def test_a_request_has_the_better_place_of_its_two_clients(pool, monkeypatch):
    monkeypatch.setattr("time.monotonic", lambda: 100.0)
    pool.add(b"large", request(0, size=100))
    for client, order in ("ann", [b"large", NAME]), ("bob", [NAME, b"large"]):
        pool.add(NAME, request(0, client))
        assert [name for name, _ in pool.in_order()] == order
