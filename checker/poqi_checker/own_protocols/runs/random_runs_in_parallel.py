"""Distribute random runs over the cores, in groups of growing size.

Each worker process executes one group at a time.  The random numbers of a group depend only on the
seed and the group's number, so the result does not depend on the number of workers.
"""

import multiprocessing
import signal
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from itertools import count
from multiprocessing.pool import AsyncResult
from multiprocessing.sharedctypes import Synchronized
from random import Random
from typing import Generic, NamedTuple

from poqi_checker.own_protocols.runs.random_runs import RandomRuns
from poqi_checker.own_protocols.runs.shrinking import shorter_run
from poqi_checker.own_protocols.runs.single_run import RunSetup, tell
from poqi_checker.system import (
    Event,
    LearnedError,
    Message,
    Seen,
    Shown,
    State,
)
from poqi_checker.worker_pool import fork_context
from poqi_traces.own_protocols.own_run import ToldRun

_GROUP_SIZES = 50, 500, 2_000, 8_000
"""Sizes of the groups into which random runs are split; a worker executes one group at a time.

The first group has 50 runs, the second 500, and so on; the last size repeats.  The first group runs
before any worker is started, because a few runs often suffice to find a violation.
"""

_REPORT_EVERY = 0.1
"""Seconds between two progress reports."""


class RandomRunResults(NamedTuple):
    """The result of a series of random runs, which stops at the first violation.

    Attributes:
        violated: the name of the violated property; None if no run violates any.
        run: the counterexample, shrunk.
        handled: how often each timer and each kind of message had an effect.
    """

    runs: int
    violated: str | None
    run: ToldRun | None
    handled: Counter[str]


class RandomRunSettings(NamedTuple, Generic[State, Event, Message, Shown, Seen]):
    """Settings for random runs: which protocol, how many runs, and how long.

    Attributes:
        setups: a :class:`.RunSetup` factory for each choice of faulty processes.  Each run picks
            one at random.
        runs: the maximum number of runs.
        steps: the maximum number of steps per run.
        deadline: the ``time.monotonic`` value after which no further run starts.
        guard: a factory for the context manager in which the runs execute.  For example,
            ``method_timeout`` interrupts a method of the user's protocol that hangs.
    """

    setups: Sequence[Callable[[], RunSetup[State, Event, Message, Shown, Seen]]]
    runs: int
    seed: int
    steps: int
    deadline: float
    guard: Callable[[], AbstractContextManager[object]] = nullcontext

    def groups(self) -> Iterator[tuple[int, int]]:
        """Yield ``(group number, number of runs)`` for each group of runs."""
        left = self.runs
        for number in count():
            size = min(left, _GROUP_SIZES[min(number, len(_GROUP_SIZES) - 1)])
            if not size:
                return
            yield number, size
            left -= size

    def make_group(self, number: int, size: int, note: Callable[[int], object]) -> RandomRunResults:
        """Execute one group of ``size`` random runs, stopping at the first violation.

        ``number`` is part of the group's seed.  ``note`` is called after each run with the group's
        number of runs so far.
        """
        with self.guard():
            return self._made(Random(f"{self.seed} {number}"), size, note)

    def _made(self, random: Random, size: int, note: Callable[[int], object]) -> RandomRunResults:
        by_faults: dict[int, RandomRuns[State, Event, Message, Shown, Seen]] = {}
        handled, runs = Counter[str](), 0
        while runs < size and time.monotonic() < self.deadline:
            which = random.randrange(len(self.setups))
            try:
                if which not in by_faults:
                    by_faults[which] = RandomRuns(self.setups[which]())
                found = by_faults[which].run(random, self.steps)
                runs += 1
                note(runs)
                if found is not None:
                    setup = self.setups[which]()
                    run, _ = tell(setup, shorter_run(setup, found), grouped=False)
                    return RandomRunResults(
                        runs, found.property_name, run, self._handled(by_faults, handled)
                    )
            except LearnedError:
                # Rebuild the runs for this choice of faults, using what was learnt.
                by_faults.pop(which, None)
        return RandomRunResults(runs, None, None, self._handled(by_faults, handled))

    @staticmethod
    def _handled(
        by_faults: dict[int, RandomRuns[State, Event, Message, Shown, Seen]], handled: Counter[str]
    ) -> Counter[str]:
        for one in by_faults.values():
            handled.update(one.handled())
        return handled


def make_random_runs(
    settings: RandomRunSettings[State, Event, Message, Shown, Seen],
    progress: Callable[[int], object] | None = None,
    workers: int = 1,
) -> RandomRunResults:
    """Execute random runs until a violation, a limit in ``settings``, or Ctrl-C.

    ``progress`` is called with the number of runs so far.
    """
    runs, handled = 0, Counter[str]()

    def report(more: int) -> None:
        if progress is not None:
            progress(runs + more)

    with suppress(KeyboardInterrupt):
        for drawn in _results_in_order(settings, report, workers):
            runs += drawn.runs
            handled.update(drawn.handled)
            if drawn.violated is not None:
                return drawn._replace(runs=runs, handled=handled)
            report(0)
    return RandomRunResults(runs, None, None, handled)


def _results_in_order(
    settings: RandomRunSettings[State, Event, Message, Shown, Seen],
    report: Callable[[int], object],
    workers: int,
) -> Iterator[RandomRunResults]:
    """Yield the result of each group of random runs, in the order of the groups.

    ``report`` is called periodically with the number of runs that are finished but not yet yielded.
    """
    groups = settings.groups()
    # Run the first group here: it often finds a violation, which saves starting workers.
    for number, size in groups:
        yield settings.make_group(number, size, report)
        break
    context = fork_context() if workers > 1 else None
    if context is None:
        for number, size in groups:
            yield settings.make_group(number, size, report)
        return
    drawn: Synchronized[int] = multiprocessing.Value("q", 0)
    # Fork a fresh worker per group, so that each group starts from this process's state.
    with context.Pool(workers, _begin_worker, (settings, drawn), maxtasksperchild=1) as pool:
        waiting = deque[AsyncResult[RandomRunResults]]()
        finished = 0
        while time.monotonic() < settings.deadline or waiting:
            for group in groups:
                waiting.append(pool.apply_async(_make_group_in_worker, group))
                if len(waiting) > workers:
                    break
            if not waiting:
                return
            while not waiting[0].ready():
                waiting[0].wait(_REPORT_EVERY)
                report(max(0, drawn.value - finished))
            found = waiting.popleft().get()
            finished += found.runs
            yield found
            if time.monotonic() >= settings.deadline:
                groups = iter(())


_of_worker: "list[tuple[RandomRunSettings, Synchronized[int]]]" = []  # type: ignore[type-arg]
"""Global of a worker process: ``(settings, shared counter of the runs of all workers)``."""


def _begin_worker(settings: RandomRunSettings, drawn: "Synchronized[int]") -> None:  # type: ignore[type-arg]
    _of_worker.append((settings, drawn))
    # Drop any inherited alarm handler, so that the parent's timeout does not apply here.
    if hasattr(signal, "SIGALRM"):
        signal.signal(signal.SIGALRM, signal.SIG_DFL)


def _make_group_in_worker(number: int, size: int) -> RandomRunResults:
    settings, drawn = _of_worker[-1]
    noted = 0

    def note(runs: int) -> None:
        nonlocal noted
        if runs - noted >= 100:
            with drawn.get_lock():
                drawn.value += runs - noted
            noted = runs

    with suppress(KeyboardInterrupt):
        return settings.make_group(number, size, note)
    return RandomRunResults(0, None, None, Counter())
