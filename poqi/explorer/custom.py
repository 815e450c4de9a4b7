"""Runs of a custom protocol in ``poqi explore``: initial states, next steps and saved trace."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import islice, product
from typing import NamedTuple, TypeAlias, TypeVar

from poqi.checking.loading import Own
from poqi.explorer.pages import NOT_BEGUN, ListedStep, Pages, Picture
from poqi_checker.actors.protocol import Protocol
from poqi_checker.actors.replay import events_of
from poqi_checker.actors.run import RunSetup, SingleRun
from poqi_checker.system import LearnedError, ProcessDelivery
from poqi_core.runs.possible_events import DepartureError
from poqi_traces import OwnTrace, write_own
from poqi_traces.custom.drawing import own_cards, own_diagram
from poqi_traces.custom.trace import AT_REST
from poqi_traces.drawings.page import diagram

MOST_INITIAL_STATES = 1_000
"""Maximum number of initial states that a page offers for each choice of faulty processes."""

Result = TypeVar("Result")

# Only the author of the protocol knows the types of its states and messages.
OwnSetup: TypeAlias = RunSetup
OwnDelivery: TypeAlias = ProcessDelivery


class _Case:
    """The protocol in ``file``, with one choice of the processes that can crash or lie."""

    def __init__(self, file: str, faults: str, make_setup: Callable[[], OwnSetup]) -> None:
        self.file, self._faults, self._make_setup = file, faults, make_setup
        self._setup: OwnSetup | None = None

    def with_setup(self, work: Callable[[OwnSetup], Result]) -> Result:
        """Return ``work(setup)``.

        The setup becomes outdated if the checker learns something new, for example that a property
        reads another attribute.  Then ``work`` is called again with a fresh setup.
        """
        while True:
            try:
                self._setup = self._setup or self._make_setup()
                return work(self._setup)
            except LearnedError:
                self._setup = None

    def beginnings(self, setup: OwnSetup) -> list["_Beginning"]:
        """List the initial states."""
        system, beginnings = setup.system, []
        states = [system.initial(process) for process in system.processes]
        for first in islice(product(*states), MOST_INITIAL_STATES):
            told = [
                f"{system.name(process)}: {system.tell_state(process, state)}"
                for process, state, possible in zip(system.processes, first, states, strict=True)
                if len(possible) > 1
            ]
            beginnings.append(
                _Beginning(self, first, "; ".join(filter(None, (self._faults, *told))))
            )
        return beginnings


class _Beginning(NamedTuple):
    """An initial state, from which a run can begin.

    Attributes:
        first: the state of each process.
        told: the description of these states and of the faults, as shown on the page.
    """

    case: _Case
    first: tuple[object, ...]
    told: str = ""


class _OwnRun:
    """The state of a run after the steps that the user has chosen (:class:`.ExploredRun`)."""

    def __init__(self, beginning: _Beginning, deliveries: Sequence[OwnDelivery] = ()) -> None:
        self._beginning, self._deliveries, self.steps = beginning, deliveries, len(deliveries)
        beginning.case.with_setup(self._follow)

    def _follow(self, setup: OwnSetup) -> None:
        run = SingleRun(setup, self._beginning.first)
        told = run.told([*filter(None, map(run.deliver, self._deliveries))])
        self._offered = list(run.next_steps())
        # A liveness property counts as violated only if the run can end here.
        resting = not any(step.progress for step in self._offered) and run.is_in_scope()
        self._broken = [*run.broken(), *(run.violated_at_end() if resting else ())]
        reason = run.reason(self._broken[0]) if self._broken else ""
        self._told = told._replace(resting=resting, values=run.values(), reason=reason)

    def next_steps(self) -> Iterator[ListedStep]:
        for number, (_, told, _) in enumerate(self._offered):
            outcome = [*told.changes, *(f"sends {sent}" for sent in told.sent)]
            outcome += [] if told.shows is None else [f"shows {told.shows}"]
            yield ListedStep(number, f"at {told.process}", told.event, outcome)

    def after(self, choice: int) -> "_OwnRun | None":
        if not 0 <= choice < len(self._offered):
            return None
        return _OwnRun(self._beginning, [*self._deliveries, self._offered[choice].delivery])

    def picture(self, address_of_step: Callable[[int], str]) -> Picture:
        drawn = own_diagram(
            OwnTrace(self._told, None, self._beginning.case.file, ""), address_of_step
        )
        remarks = (AT_REST, *self._told.in_vain()) if self._told.resting else ()
        return Picture(
            diagram(drawn) if self.steps else (),
            own_cards(self._told),
            [(name, "") for name in self._broken],
            [f"{remark[0].upper()}{remark[1:]}." for remark in remarks],
        )

    def file(self) -> str:
        file, violated = self._beginning.case.file, next(iter(self._broken), None)
        return write_own(OwnTrace(self._told, violated, file, f"poqi explore {file}"))


class _NotBegun:
    """A run whose next step is the choice of its initial state (:class:`.ExploredRun`)."""

    steps = NOT_BEGUN

    def __init__(self, beginnings: Sequence[_Beginning]) -> None:
        self._beginnings = beginnings

    def next_steps(self) -> Iterator[ListedStep]:
        for number, beginning in enumerate(self._beginnings):
            yield ListedStep(number, "choose one", beginning.told, ())

    def after(self, choice: int) -> _OwnRun | None:
        return _OwnRun(self._beginnings[choice]) if 0 <= choice < len(self._beginnings) else None

    def picture(self, address_of_step: Callable[[int], str]) -> Picture:
        return Picture()

    def file(self) -> str:
        raise ValueError("no initial state is chosen")


def _cases(own: Own, file: str) -> list[_Case]:
    return [_Case(file, faults, make_setup) for faults, make_setup in own.run_setups().items()]


def own_pages(own: Own, file: str) -> Pages:
    """Return pages that begin in an initial state of the protocol ``own`` from ``file``."""
    beginnings = [first for case in _cases(own, file) for first in case.with_setup(case.beginnings)]
    if len(beginnings) > 1:
        return Pages(lambda _: _NotBegun(beginnings), 0)
    return Pages(lambda _: _OwnRun(beginnings[0]), 0)


def pages_from(trace: OwnTrace, own: Own, file: str) -> Pages:
    """Return pages that continue the run in ``trace``; a cycle at its end is executed once.

    Raises:
        DepartureError: the protocol has changed, and no longer reproduces the run.
    """
    try:
        return _continuing(trace, _cases(own, file))
    except DepartureError:
        if not isinstance(own, Protocol):
            raise
    # A search for one property can have left out the history, and so the recorded events.
    return _continuing(trace, _cases(own.for_run(trace.run, trace.violated or ""), file))


def _continuing(trace: OwnTrace, cases: Sequence[_Case]) -> Pages:
    departures = list[DepartureError]()
    for case in cases:
        try:
            run = case.with_setup(partial(events_of, run=trace.run, name=""))
            break
        except DepartureError as error:
            departures.append(error)
    else:
        raise max(departures, key=lambda error: error.step)
    beginning, deliveries = _Beginning(case, run.initial), (*run.deliveries, *run.for_ever)
    return Pages(lambda steps: _OwnRun(beginning, deliveries[:steps]), len(deliveries))
