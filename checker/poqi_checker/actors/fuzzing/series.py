"""The random runs of ``poqi check`` and of ``poqi simulate``."""

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import TypeAlias

from poqi_checker.actors.fuzzing.fuzzer import Fuzzer, Target
from poqi_checker.actors.fuzzing.variety import most_values
from poqi_checker.actors.processes.errors import NO_ERROR, method_timeout
from poqi_checker.actors.runs.result import Findings
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.random_runs import Note, RunSource, Series
from poqi_checker.system import ModelError
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_traces.custom.trace import ToldRun

RandomFind: TypeAlias = tuple[str, ToldRun]
"""The name of a property, and a random run that violates it."""

_STEPS = 400
"""The maximum number of steps in a random run of a check."""
_LARGEST = 1_500_000
"""The :attr:`.Fuzzer.size` at which the runs forget all and begin again: some 150 MB."""
_ADVANCE, _MOST_ADVANCE = 100, 2_500_000
"""The work that the runs do in one piece, for each pair of messages that liars know, and at most.

A search with many lies takes seconds to begin, and gives no turns meanwhile.
"""
_PATIENCE = 150
"""After how many runs without a new step the runs of a check end, if that is most of them."""


class CheckRuns:
    """The random runs beside the searches of a check; they are the same in every check.

    Attributes:
        runs: the number of runs so far.
    """

    def __init__(self, target: Target, violated: Collection[str]) -> None:
        """Prepare the runs; ``violated`` is kept up to date with what the searches have found."""
        self._target = target
        self._violated = violated
        self._fuzzer = Fuzzer(target, "0", _STEPS)
        self._notes: list[str] = []
        self.runs = 0

    def pieces(self, messages: int) -> Iterator[RandomFind | None]:
        """Yield the counterexamples, and between them None after each piece of work.

        ``messages`` is the number that the liars of the searches know at first.
        """
        advance = min(_ADVANCE * messages**2, _MOST_ADVANCE)
        found, last_news = set[str](), 0
        while self.runs - last_news < max(_PATIENCE, last_news):
            size = self._fuzzer.size
            try:
                violations = self._fuzzer.run(found.union(self._violated))
            except ExhaustedError:
                return
            except ModelError as error:
                # A search reports such a mistake more precisely, if it gets there.
                self._notes.append(f"the random runs ended early, as {error}")
                return
            self.runs += 1
            if self._fuzzer.size > size:
                last_news = self.runs
            if self._fuzzer.size > _LARGEST:
                self._notes = self._notes or list(self._fuzzer.notes())
                self._fuzzer = Fuzzer(self._target, str(self.runs), _STEPS)
            found.update(violations)
            yield from violations.items()
            if not violations and (found or self._fuzzer.handlers.work > advance):
                yield None

    def notes(self, found: Findings) -> Iterator[str]:
        """Yield the notes on errors, and for an undetermined result what the runs have seen."""
        if not any(result.name == NO_ERROR for result in found.results):
            yield from self._notes or self._fuzzer.notes()
        is_open = any(result.verdict is Verdict.UNDETERMINED for result in found.results)
        if self.runs and is_open and found.exhausted is not Resource.VIOLATION:
            variety = most_values(self._fuzzer.handlers)
            yield (
                f"{counted(self.runs, 'random run')} found no violation of the undetermined "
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
