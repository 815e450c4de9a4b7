"""Runs of a custom protocol in ``poqi explore``: initial states, picture and saved trace."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import islice, product

from poqi.checking.loading import Own
from poqi.explorer.pages import Beginning, Pages, Picture
from poqi_checker.system import LearnedError
from poqi_core.runs.possible_events import DepartureError
from poqi_custom.protocol import Protocol
from poqi_custom.runs.replay import first_that_fits, replayed
from poqi_custom.runs.run import RunSetup, SingleRun
from poqi_traces import OwnTrace, ToldRun, write_own
from poqi_traces.custom.drawing import own_cards, own_diagram
from poqi_traces.custom.trace import AT_REST
from poqi_traces.drawings.page import diagram

MOST_INITIAL_STATES = 1_000
"""Maximum number of initial states that a page offers for each choice of faulty processes."""

# Only the author of the protocol knows the types of its states and messages.
type OwnSetup = RunSetup
type OwnRun = SingleRun[object, object, object, object, object]


class _Case:
    """The protocol in ``file``, with one choice of the processes that can crash or lie."""

    def __init__(self, file: str, faults: str, make_setup: Callable[[], OwnSetup]) -> None:
        self.file, self._faults, self._make_setup = file, faults, make_setup
        self._setup: OwnSetup | None = None

    def with_setup[Result](self, work: Callable[[OwnSetup], Result]) -> Result:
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

    def beginnings(self, setup: OwnSetup) -> list[_OwnBeginning]:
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
                _OwnBeginning(self, first, "; ".join(filter(None, (self._faults, *told))))
            )
        return beginnings


@dataclass
class _OwnBeginning(Beginning[OwnRun]):
    """An initial state, from which a run can begin.

    Attributes:
        first: the state of each process.
        told: the description of these states and of the faults, as shown on the page.
    """

    case: _Case
    first: tuple[object, ...]
    told: str = ""
    _start: tuple[OwnSetup, OwnRun] | None = None

    def with_start[Result](self, work: Callable[[OwnRun], Result]) -> Result:
        def with_current_start(setup: OwnSetup) -> Result:
            if self._start is None or self._start[0] is not setup:
                self._start = setup, SingleRun(setup, self.first)
            return work(self._start[1])

        return self.case.with_setup(with_current_start)

    def picture(self, run: OwnRun, address_of_step: Callable[[int], str]) -> Picture:
        told, violated = _told(run)
        drawn = own_diagram(OwnTrace(told, None, self.case.file, ""), address_of_step)
        remarks = (AT_REST, *told.in_vain()) if told.resting else ()
        return Picture(
            diagram(drawn) if run.length else (),
            own_cards(told),
            [(name, "") for name in violated],
            [f"{remark[0].upper()}{remark[1:]}." for remark in remarks],
        )

    def file(self, run: OwnRun) -> str:
        file, (told, violated) = self.case.file, _told(run)
        return write_own(OwnTrace(told, next(iter(violated), None), file, f"poqi explore {file}"))


def _told(run: OwnRun) -> tuple[ToldRun, list[str]]:
    """Return the description of a run so far, and the properties that it violates."""
    # A liveness property counts as violated only if the run can end here.
    resting = run.is_resting()
    violated = [*run.violated(), *(run.violated_at_end() if resting else ())]
    reason = run.reason(violated[0]) if violated else ""
    return run.told()._replace(resting=resting, values=run.values(), reason=reason), violated


def _cases(own: Own, file: str) -> list[_Case]:
    own = own.without_sometimes() if isinstance(own, Protocol) else own
    return [_Case(file, faults, make_setup) for faults, make_setup in own.run_setups().items()]


def own_pages(own: Own, file: str) -> Pages:
    """Return pages that begin in an initial state of the protocol ``own`` from ``file``."""
    cases = _cases(own, file)
    return Pages([beginning for case in cases for beginning in case.with_setup(case.beginnings)])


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
    return _continuing(trace, _cases(own.for_run(trace.run, trace.property_name), file))


def _continuing(trace: OwnTrace, cases: Sequence[_Case]) -> Pages:
    def pages(case: _Case) -> Pages:
        run = case.with_setup(partial(replayed, run=trace.run, name=""))
        return Pages([_OwnBeginning(case, run.initial)], (*run.deliveries, *run.for_ever))

    return first_that_fits(partial(pages, case) for case in cases)
