"""What :class:`.Protocol` and :class:`.Model` share: random runs, replay and shrinking."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial

from poqi_checker.random_runs import Note, RunSource, Series, draw_runs
from poqi_checker.verdict import Verdict
from poqi_custom.processes.errors import method_timeout
from poqi_custom.runs.replay import first_that_fits, replayed, shorten_told_run
from poqi_custom.runs.result import FoundRun, ModelResult, SimulatedFindings
from poqi_custom.runs.run import RunSetup, repeat_while_learning
from poqi_custom.runs.simulation import STEPS, CustomRunSource
from poqi_traces.custom.trace import ToldRun

# Only the author of the protocol knows the types of its states and messages.
type AnySetup = RunSetup

type Answering = Callable[[ModelResult | None], ModelResult | None]
"""A function that turns the find of random runs, if any, into their answer."""


class Runnable(ABC):
    """A custom protocol whose single runs can be drawn at random, replayed and shrunk."""

    @abstractmethod
    def run_setups(self) -> Mapping[str, Callable[[], AnySetup]]:
        """Map each choice of faulty processes to a function that creates a :class:`.RunSetup`."""

    def _setups_for(self, run: ToldRun, name: str) -> Iterable[Callable[[], AnySetup]]:
        """Return the setups in which ``run``, which violates ``name``, may have been recorded."""
        return self.run_setups().values()

    def _run_source(self, steps: int) -> RunSource[ToldRun]:
        """Return the way to draw random runs of at most ``steps`` steps."""
        return CustomRunSource(list(self.run_setups().values()), steps)

    def simulate(
        self,
        runs: int,
        seed: int = 0,
        steps: int = STEPS,
        seconds: float | None = None,
        progress: Callable[[int], object] | None = None,
        workers: int = 1,
        handled: Counter[str] | None = None,
        notes: list[str] | None = None,
    ) -> SimulatedFindings:
        """Simulate random runs, for a protocol that is too large for an exhaustive search.

        Return ``(violation, number of runs)``.  The violation is the first one found, with a shrunk
        counterexample, or None.  If the only property is a ``sometimes``, a run that reaches it
        takes the place of the violation, with the verdict that it holds.  Only then is the pair
        true.

        Args:
            runs: the maximum number of runs.
            seed: the random seed.
            steps: the maximum number of steps per run.
            seconds: the time after which no further run begins; None for no limit.
            progress: called periodically with the number of runs so far.
            workers: the number of worker processes.
            handled: updated with how often each timer and each kind of message had an effect.
            notes: gets a note if an error was not counted, as it takes an unusual lie.

        Raises:
            ModelError: the protocol has a mistake.
        """
        series = Series(seed, runs, seconds, workers)
        notes = [] if notes is None else notes
        with self._simulation(notes) as answer:
            with method_timeout():
                source = self._run_source(steps)
            drawn = draw_runs(source, series, progress)
            notes += [str(one) for one in drawn.counts if isinstance(one, Note)][:1]
            found = (ModelResult(it, Verdict.VIOLATED, run) for it, (_, run) in drawn.first.items())
            result = answer(next(found, None))
        if handled is not None:
            handled.update({it: n for it, n in drawn.counts.items() if not isinstance(it, Note)})
        if result is not None:
            result = FoundRun(result.name, result.verdict, result.run, result.reason)
        return SimulatedFindings(result, drawn.runs)

    @contextmanager
    def _simulation(self, notes: list[str]) -> Iterator[Answering]:
        """Enclose random runs; the answer for what they find may add to their ``notes``."""
        yield lambda found: found

    def shrink(self, run: ToldRun, name: str) -> ToldRun:
        """Return ``run`` without the steps that are not needed to violate the property ``name``.

        Raises:
            DepartureError: the protocol cannot replay the run.
            ModelError: the protocol has a mistake, or has no property with this name.
        """
        setups = self._setups_for(run, name)
        return first_of(setups, lambda setup: shorten_told_run(setup, run, name))

    def replay(self, run: ToldRun, name: str = "") -> None:
        """Replay ``run``; if ``name`` is given, check that the run violates that property.

        Raises:
            DepartureError: the protocol cannot replay the run, or the property is not violated.
            ModelError: the protocol has a mistake, or has no property with this name.
        """
        setups = self._setups_for(run, name)
        first_of(setups, lambda setup: replayed(setup, run, name))


def first_of[Result](
    setups: Iterable[Callable[[], AnySetup]], work: Callable[[AnySetup], Result]
) -> Result:
    """Try ``work`` with each choice of faulty processes until it succeeds; return its result.

    Raises:
        DepartureError: ``work`` fails with every choice.
    """

    def attempt(make_setup: Callable[[], AnySetup]) -> Result:
        return repeat_while_learning(lambda: work(make_setup()))

    return first_that_fits(partial(attempt, make_setup) for make_setup in setups)
