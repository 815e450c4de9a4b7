"""Worker processes give each result once, and leave nothing behind, however their pool ends."""

import multiprocessing
import os
import select
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import BrokenExecutor
from contextlib import suppress
from itertools import count, islice
from random import Random

import pytest

from poqi_common.parallel import in_background, in_order, in_processes
from tests.soaking import scaled

LARGER_THAN_A_PIPE = 1 << 20


@pytest.fixture(autouse=True)
def nothing_is_left():
    before = set(multiprocessing.active_children()), set(threading.enumerate())
    yield
    assert set(multiprocessing.active_children()) <= before[0]
    assert set(threading.enumerate()) <= before[1]


@pytest.mark.slow  # Starts worker processes.
@pytest.mark.parametrize("seed", range(scaled(ci=2, soak=6)))
def test_a_pool_that_is_closed_at_any_moment_has_given_the_right_results(seed):
    random = Random(seed)
    sizes = [random.choice([0, 1, LARGER_THAN_A_PIPE]) for _ in range(random.randrange(12))]
    items = [bytes([number]) * size for number, size in enumerate(sizes)]
    wanted, workers = random.randrange(len(items) + 2), random.choice([2, 3])
    threads = set(threading.enumerate())

    ordered = in_order(bytes.hex, items, workers, is_fresh=seed % 2 == 0)
    assert list(islice(ordered, wanted)) == [item.hex() for item in items[:wanted]]
    # The next process that is forked could inherit a lock that a thread of the pool holds.
    assert set(threading.enumerate()) <= threads
    ordered.close()

    pairs = in_processes(bytes.hex, items, workers)
    assert sorted(pairs) == sorted((item, item.hex()) for item in items)


@pytest.mark.slow  # Starts worker processes.
def test_a_fresh_process_knows_no_earlier_item():
    seen = []

    def remember(item):
        seen.append(item)
        return len(seen)

    assert list(in_order(remember, range(6), 2, is_fresh=True)) == [1] * 6
    assert max(in_order(remember, range(6), 2)) >= 3
    assert seen == []


@pytest.mark.slow  # Starts worker processes.
def test_a_killed_worker_costs_only_its_own_item():
    def work(item):
        return os.kill(os.getpid(), signal.SIGKILL) if item < 2 else item

    assert list(in_order(work, range(6), 2, if_killed=lambda: "lost")) == ["lost"] * 2 + [
        2,
        3,
        4,
        5,
    ]


@pytest.mark.slow  # Starts worker processes.
def test_endless_items_are_taken_only_a_little_ahead():
    items = count()
    results = in_order(lambda item: time.sleep(0.3 * (item == 0)), items, 2)
    next(results)
    results.close()
    assert next(items) < 50


@pytest.mark.slow  # Starts worker processes.
def test_an_error_does_not_wait_for_busy_workers():
    with suppress(LookupError):
        for _ in in_order(time.sleep, [0, 3600, 3600], 2):
            raise LookupError
    with suppress(LookupError), in_background(lambda: time.sleep(3600), 2):
        raise LookupError
    assert not multiprocessing.active_children()


def test_an_error_in_a_worker_comes_after_the_results_before_it():
    results = in_order(lambda item: 6 // item, [3, 2, 0, 1], 2)
    assert [next(results), next(results)] == [2, 3]
    with pytest.raises(ZeroDivisionError) as raised:
        next(results)
    assert "6 // item" in str(raised.value.__cause__)


class TwoPartError(Exception):
    """Can be pickled, but not unpickled."""

    def __init__(self, what, where):
        super().__init__(f"{what} in {where}")


def test_an_error_that_cannot_be_sent_keeps_its_message():
    def fail(_):
        raise TwoPartError("a gap", "the table")

    with pytest.raises(RuntimeError, match="TwoPartError: a gap in the table"):
        list(in_processes(fail, [1], 2))


@pytest.mark.slow  # Starts worker processes.
def test_a_worker_that_is_killed_while_it_sends_is_reported():
    def die_while_sending(_):
        threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGKILL)).start()
        return bytes(LARGER_THAN_A_PIPE)

    def slowly():
        yield from range(2)
        time.sleep(0.5)  # Nobody reads the results meanwhile.

    with pytest.raises(BrokenExecutor):
        list(in_order(die_while_sending, slowly(), 3))


BUSY_WORKERS = """
import os, time
from poqi_common.parallel import in_background, in_order

def work(_=None):
    os.write(1, b".")
    time.sleep(3600)

with in_background(work, 2):
    list(in_order(work, range(2), 2))
"""


def test_busy_workers_end_with_a_parent_that_is_killed():
    command = sys.executable, "-c", BUSY_WORKERS
    with subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as parent:
        try:
            assert parent.stdout.read(3) == b"..."
            parent.kill()
            # The pipe ends when the last process that has it does.
            assert select.select([parent.stdout], [], [], 30)[0]
            assert parent.stdout.read() == b""
        finally:
            with suppress(ProcessLookupError):
                os.killpg(parent.pid, signal.SIGKILL)


def test_what_a_worker_prints_is_not_lost(tmp_path, monkeypatch):
    with (tmp_path / "printed").open("w") as buffered:
        monkeypatch.setattr("sys.stdout", buffered)
        list(in_processes(print, ["one", "two"], 2))
    assert sorted((tmp_path / "printed").read_text().split()) == ["one", "two"]


def test_a_worker_does_its_own_parallel_work():
    def processes_used(_):
        return set(in_order(lambda _: os.getpid(), range(3), 2)) - {os.getpid()}

    assert list(in_order(processes_used, range(2), 2)) == [set(), set()]


def test_without_shared_memory_there_is_one_process(monkeypatch):
    def refused(*_, **__):
        raise PermissionError

    monkeypatch.setattr(multiprocessing.get_context("fork"), "Lock", refused)
    assert set(in_order(lambda _: os.getpid(), range(3), 2)) == {os.getpid()}
