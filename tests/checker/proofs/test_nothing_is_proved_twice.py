"""A stronger proof on disk serves a weaker question, and a process waits for one that has begun.

These tests are about which formulas are asked for, so a stand-in answers in place of z3.
"""

import multiprocessing
import os
import signal
import time
from contextlib import contextmanager
from itertools import islice

import pytest

from poqi_checker.budget import Budget, ExhaustedError, bounded_by
from poqi_checker.poqi_protocol.conformance import check, refutation, start
from poqi_checker.poqi_protocol.conformance.kinds import Proved, actions_of, direct_kinds
from poqi_checker.poqi_protocol.results.proof_lock import proof_lock
from poqi_checker.symbolic.read_sets import ReadSet
from poqi_core import Config
from poqi_core.readings import HARDENED

NOTHING_READ = ReadSet(*(frozenset() for _ in ReadSet._fields))
FORK = multiprocessing.get_context("fork")


@pytest.fixture
def formulas(tmp_path, monkeypatch):
    """Return the kinds of steps that this process proves, with an empty cache."""
    asked = []

    def prove(kind, work):
        asked.append(kind)
        return Proved(NOTHING_READ, frozenset(actions_of(kind.config)))

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(refutation, "check", prove)
    monkeypatch.setattr(check, "direct_kinds", lambda *args: islice(direct_kinds(*args), 1))
    monkeypatch.setattr(check, "retried_kinds", lambda *args: [])
    monkeypatch.setattr(check, "_ENTRIES", ())  # Their digest would take most of the time.
    monkeypatch.setattr(start, "check_start", lambda *_: Proved(NOTHING_READ))
    monkeypatch.setattr(check, "wrong_outcome", lambda config: None)
    yield asked
    check._results.cache_clear()


def prove_afresh(nodes=4, proofs=0, with_buffer=True) -> None:
    """Ask for a proof as a new process would, which knows only what is on disk."""
    check._results.cache_clear()
    config = Config(nodes, 1, HARDENED, proofs=proofs)
    assert check.forbidden_step(config, with_buffer=with_buffer) is None


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("first", "second", "serves"),
    [
        ({}, {"proofs": 2}, True),
        ({"proofs": 2}, {"proofs": 1}, True),
        ({}, {"with_buffer": False}, True),
        ({"with_buffer": False, "proofs": 2}, {}, False),
        ({"nodes": 5}, {"nodes": 5, "with_buffer": False}, False),
        ({"nodes": 5, "proofs": 1}, {}, False),
    ],
    ids=str,
)
def test_only_a_stronger_proof_on_disk_serves(first, second, serves, formulas) -> None:
    prove_afresh(**first)
    formulas.clear()
    prove_afresh(**second)
    assert (not formulas) == serves


@contextmanager
def other_process(work):
    """Run ``work(begun)`` in another process, and yield it once it has set that event."""
    begun = FORK.Event()
    process = FORK.Process(target=work, args=(begun,))
    process.start()
    try:
        assert begun.wait(60)
        yield process
    finally:
        process.kill()
        process.join()


def hold_the_lock(begun) -> None:
    with proof_lock("a proof"):
        begun.set()
        time.sleep(120)


def takes_the_lock(key: str, seconds: float) -> bool:
    try:
        with bounded_by(Budget(seconds=seconds)), proof_lock(key):
            return True
    except ExhaustedError:
        return False


@pytest.mark.slow  # Starts worker processes.
@pytest.mark.parametrize(("first", "second"), [(True, False), (True, True), (False, True)])
def test_a_second_process_waits_for_a_proof_that_serves_it(
    first, second, formulas, monkeypatch
) -> None:
    is_waiting = FORK.Event()

    def prove_slowly(begun) -> None:
        def check_start(*_):
            begun.set()
            is_waiting.wait(60)
            return Proved(NOTHING_READ)

        monkeypatch.setattr(start, "check_start", check_start)
        prove_afresh(with_buffer=first)

    parts_done = []

    def note_progress(*_) -> None:
        """A process that reports progress before any part of its own proof is waiting."""
        parts_done.append(budget.work.part_done)
        if not any(parts_done):
            is_waiting.set()

    budget = Budget(progress=note_progress)
    with other_process(prove_slowly), bounded_by(budget):
        prove_afresh(with_buffer=second)
        assert is_waiting.is_set() == (first >= second)
    assert bool(formulas) == (first < second)


@pytest.mark.parametrize("fate", [signal.SIGKILL, signal.SIGSTOP])
def test_the_wait_ends_at_the_time_limit_or_with_the_first_process(fate, formulas) -> None:
    with other_process(hold_the_lock) as first:
        assert not takes_the_lock("a proof", seconds=0.01)
        assert takes_the_lock("another proof", seconds=0.01)
        os.kill(first.pid, fate)
        assert takes_the_lock("a proof", seconds=60)


def test_a_proof_needs_no_cache_folder(formulas, tmp_path) -> None:
    (tmp_path / "poqi").write_text("a file in place of the folder")
    prove_afresh(proofs=1)
    assert formulas
    formulas.clear()
    assert check.forbidden_step(Config(4, 1, HARDENED)) is None
    assert not formulas
