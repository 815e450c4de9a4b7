"""The random runs of ``poqi check`` and of ``poqi simulate``."""

import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import NamedTuple

from poqi_checker.budget import Budget, Resource, bounded_by, work_so_far
from poqi_checker.random_runs import Note, RunSource, Series
from poqi_checker.shares import Shares
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_custom.fuzzing.fuzzer import Fuzzer, Target
from poqi_custom.fuzzing.variety import most_values
from poqi_custom.processes.errors import NO_ERROR, method_timeout
from poqi_custom.processes.probes import Probes
from poqi_custom.runs.result import NOT_REPEATED, Findings
from poqi_traces.custom.trace import ToldRun

type RandomFind = tuple[str, ToldRun]
"""The name of a property, and a random run that violates it."""

_STEPS = 400
"""The maximum number of steps in a random run of a check."""
_LARGEST = 1_500_000
"""The :attr:`.Fuzzer.size` at which the runs forget all and begin again: some 150 MB."""
_SMALL = 2_000
"""The :attr:`.Fuzzer.size` up to which each run is followed by a count of all values."""
_PATIENCE = 150
"""After how many runs without a new step the runs of a check end, if that is most of them."""


class DrawnRun(NamedTuple):
    """One random run of a check, and what all runs up to it have seen.

    Attributes:
        number: how many runs have ended.
        work: the work of this one.
        finds: its counterexamples.
        errors: the notes on errors that only an unusual lie has led to.
        variety: what has had the most values (:func:`.most_values`).
        handlers: the timers and kinds of messages; ``effective`` has those that had an effect.
        probes: those that the process has reached which draws the runs (:class:`.Probes`).
    """

    number: int = 0
    work: int = 0
    finds: tuple[RandomFind, ...] = ()
    errors: tuple[str, ...] = ()
    variety: str = ""
    handlers: frozenset[str] = frozenset()
    effective: frozenset[str] = frozenset()
    probes: int = 0

    def followed_by(self, run: DrawnRun) -> DrawnRun:
        """Return ``run``, which may be of another seed, as the one after this."""
        errors = tuple(dict.fromkeys((*self.errors, *run.errors)))
        handlers, effective = self.handlers | run.handlers, self.effective | run.effective
        return run._replace(
            number=self.number + 1, errors=errors, handlers=handlers, effective=effective
        )


class CheckRuns:
    """The random runs beside the searches of a check; they depend on the protocol alone.

    Attributes:
        last: the last run that the check has taken into account.
    """

    def __init__(self, target: Target, probes: Probes | None = None) -> None:
        self._target, self._probes, self.last = target, probes, DrawnRun()

    def draw(self, shares: Shares) -> Iterator[DrawnRun]:
        """Yield the runs, which count their work (:func:`.count_work`), until none is new."""
        found, last, due = set[str](), DrawnRun(), 0.0
        second, work = self._series("1", found), 0
        has_liars = any(faults.lying for faults in self._target.choices)
        for run in self._series("0", found):
            last = last.followed_by(run)
            yield last
            work += run.work
            if has_liars and work > shares.search_patience:
                due += shares.second_seed * run.work
            while due > 0 and (other := next(second, None)) is not None:
                due -= other.work
                last = last.followed_by(other._replace(variety=run.variety))
                yield last

    def _series(self, seed: str, found: set[str]) -> Iterator[DrawnRun]:
        """Yield the runs of one seed, and add the properties that they violate to ``found``."""
        fuzzer = Fuzzer(self._target, seed, _STEPS)
        run, last_news, described = DrawnRun(), 0, 0
        while run.number - last_news < max(_PATIENCE, last_news):
            size, began = fuzzer.size, work_so_far()
            try:
                violations = fuzzer.run(frozenset(found))
            except ModelError as error:
                # A search reports such a mistake more precisely, if it gets there.
                early = f"the random runs ended early, as {error}"
                run = run._replace(work=work_so_far() - began, finds=(), errors=(early,))
                yield self._with_coverage(run, fuzzer)
                return
            found.update(violations)
            number, variety = run.number + 1, run.variety
            last_news = number if fuzzer.size > size else last_news
            # This looks at all states, so it is done seldom once there are many.
            if fuzzer.size > described * (1 if described < _SMALL else 2):
                described, variety = fuzzer.size, most_values(fuzzer.handlers)
            finds, errors = tuple(violations.items()), tuple(fuzzer.notes())
            run = DrawnRun(number, work_so_far() - began, finds, errors, variety)
            run = self._with_coverage(run, fuzzer)
            if fuzzer.size > _LARGEST:
                fuzzer = Fuzzer(self._target, f"{seed} again {number}", _STEPS)
            yield run

    def _with_coverage(self, run: DrawnRun, fuzzer: Fuzzer) -> DrawnRun:
        news = fuzzer.news_of_handlers()
        return run._replace(
            handlers=frozenset(news),
            effective=frozenset(filter(news.get, news)),
            probes=0 if self._probes is None else self._probes.reached(),
        )

    def notes(self, found: Findings) -> Iterator[str]:
        """Yield the notes on errors, and for an undetermined result what the runs have seen."""
        runs, _, _, errors, variety, *_ = self.last
        if not any(result.name == NO_ERROR for result in found.results):
            yield from errors
        is_open = any(
            it.verdict is Verdict.UNDETERMINED and it.reason != NOT_REPEATED for it in found.results
        )
        if runs and is_open and found.exhausted is not Resource.VIOLATION:
            yield (
                f"{counted(runs, 'random run')} found no violation of the undetermined "
                f"properties{f'; {variety}' if variety else ''}"
            )


class SimulatedRuns(RunSource[ToldRun]):
    """Random runs up to the first violation.

    A batch counts how often each timer and each kind of message had an effect.  Its runs learn only
    from each other, so later batches are longer and get deeper.
    """

    batch_sizes = 50, 500, 2_000, 8_000, 32_000
    ends_at_violation = learns = True

    def __init__(self, target: Target, steps: int) -> None:
        self._target = target
        self._steps = steps

    @contextmanager
    def batch(
        self, series: Series, number: int, counts: Counter[str]
    ) -> Iterator[Callable[[], Mapping[str, ToldRun]]]:
        """Begin a batch, whose runs can continue its earlier runs."""
        fuzzer = Fuzzer(self._target, f"{series.seed} {number}", self._steps)

        def add_counts() -> None:
            counts.update(fuzzer.handled())
            counts.update(map(Note, fuzzer.notes()))

        def draw_run() -> Mapping[str, ToldRun]:
            nonlocal fuzzer
            if fuzzer.size > _LARGEST:
                add_counts()
                fuzzer = Fuzzer(self._target, f"{fuzzer.seed} again", self._steps)
            return fuzzer.run()

        with method_timeout(), bounded_by(Budget(seconds=series.deadline - time.monotonic())):
            yield draw_run
            add_counts()
