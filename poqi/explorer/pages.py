"""The pages of ``poqi explore``, for any protocol whose runs are an :class:`.OngoingRun`.

A URL holds the whole run.  For example, ``/?walk=3.0.7`` means the first 3 steps of the trace file,
then entry 0 in the list of next steps, and then entry 7 in the following list.  So the server is
stateless, and the browser's back button works.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from html import escape
from itertools import groupby, islice
from typing import Any, NamedTuple

from poqi_common.public_calls import public_call
from poqi_common.words import counted
from poqi_traces.drawings.diagram import as_html
from poqi_traces.drawings.page import page
from poqi_traces.ongoing import OngoingRun, StepText
from poqi_traces.text.titles import violated_in_words

# The pages hand steps from a run back to it, whatever their type is.
type AnyRun = OngoingRun[Any, Any]  # type: ignore[explicit-any]

type Choices = tuple[int, ...]
"""The user's choices that make up a run, such as (3, 0, 7) for ``walk=3.0.7``."""

MOST_CHOICES = 500
"""Maximum number of choices that a user can make in one run."""

MOST_LISTED = 300
"""Maximum number of next steps that a page lists."""


class Picture(NamedTuple):
    """What a page shows of the run so far.

    Attributes:
        diagram: the HTML of the sequence diagram.
        cards: the HTML of the state of each process.
        violations: ``(name, why)`` for each violated property; ``why`` may be empty.
        remarks: sentences about what can happen next.
        settings: the HTML of the protocol's settings.
    """

    diagram: Iterable[str] = ()
    cards: Iterable[str] = ()
    violations: Iterable[tuple[str, str]] = ()
    remarks: Iterable[str] = ()
    settings: Iterable[str] = ()


class Beginning[Explored: AnyRun](ABC):
    """An initial state of a protocol, and how the runs from it are drawn and saved."""

    told: str = ""
    """What tells this beginning from the others, if the user chooses among several."""

    @abstractmethod
    def with_start[Result](self, work: Callable[[Explored], Result]) -> Result:
        """Return ``work(start)``, where ``start`` is the run without steps, which must stay so.

        If that run becomes outdated, ``work`` is called again with a new one.
        """

    @abstractmethod
    def picture(self, run: Explored, address_of_step: Callable[[int], str]) -> Picture:
        """Return what a page shows of ``run``; each step in the diagram links to its address."""

    @abstractmethod
    def file(self, run: Explored) -> str:
        """Return ``run`` as a trace file, which is a counterexample if it violates a property."""


type AnyBeginning = Beginning[Any]  # type: ignore[explicit-any]


class _Position:
    """The place that a user has reached.

    Attributes:
        length: the number of steps that the run counts.
        offered: the steps that can come next.
    """

    def __init__(
        self, beginning: AnyBeginning, steps: Sequence[object], before: _Position | None = None
    ) -> None:
        """Take ``steps``; ``before`` is the position before the last of them, if it is known."""
        self.beginning, self.steps, self._before = beginning, steps, before
        self._runs: dict[AnyRun, AnyRun] = {}
        """Start -> the run after the steps.  There is another start if one was outdated."""
        self.length, self.offered = self.with_run(lambda run: (run.length, [*run.next_steps()]))

    def with_run[Result](self, work: Callable[[AnyRun], Result]) -> Result:
        """Return ``work(run)`` for the run up to here."""
        return self.beginning.with_start(lambda start: work(self._run_from(start)))

    def _run_from(self, start: AnyRun) -> AnyRun:
        if start not in self._runs:
            earlier = None if self._before is None else self._before._runs.get(start)
            run = (earlier or start).fork()
            for step in self.steps if earlier is None else self.steps[-1:]:
                run.take(step)
            self._runs[start] = run
        return self._runs[start]


class Pages:
    """Pages on which a user chooses the steps of a run.

    Attributes:
        first_steps: the number of steps that come from a trace file.  The user starts after them.
    """

    def __init__(self, beginnings: Sequence[AnyBeginning], recorded: Sequence[object] = ()) -> None:
        """Create the pages; ``recorded`` are the steps of a trace file from the only beginning."""
        self._beginnings, self._recorded, self.first_steps = beginnings, recorded, len(recorded)
        self._position = lru_cache(maxsize=MOST_CHOICES)(self._explore)

    def _explore(self, chosen: Choices) -> _Position | None:
        """Return where ``chosen`` leads; None if the user has yet to choose a beginning."""
        choice, beginnings = chosen[-1], self._beginnings
        if len(chosen) == 1:
            if not 0 <= choice <= self.first_steps:
                raise ValueError(f"the run to start from has {counted(self.first_steps, 'step')}")
            return None if beginnings[1:] else _Position(beginnings[0], self._recorded[:choice])
        before = self._position(chosen[:-1])
        if before is None and 0 <= choice < len(beginnings):
            return _Position(beginnings[choice], ())
        if before is not None and 0 <= choice < len(before.offered):
            return _Position(before.beginning, (*before.steps, before.offered[choice]), before)
        steps = counted(0 if before is None else before.length, "step")
        raise ValueError(f"there is no choice {choice} after {steps}")

    def _positions(self, chosen: Choices) -> list[_Position | None]:
        """Return the position after each of the user's choices."""
        if len(chosen) > MOST_CHOICES:
            raise ValueError(f"it has more than {MOST_CHOICES} choices")
        return [self._position(chosen[:length]) for length in range(1, len(chosen) + 1)]

    @public_call()
    def file(self, chosen: Choices) -> str:
        """Return the content of a trace file with the run that the user has chosen.

        Raises:
            ValueError: no page has offered one of these choices, or the run has not begun.
        """
        position = self._positions(chosen)[-1]
        if position is None:
            raise ValueError("no initial state is chosen")
        return position.with_run(position.beginning.file)

    @public_call()
    def html(self, chosen: Choices, search: str = "") -> str:
        """Return the page on which the user chooses the next step.

        The page lists only the next steps whose description contains ``search``.

        Raises:
            ValueError: no page has offered one of these choices.
        """
        positions = self._positions(chosen)
        position, lengths = positions[-1], [earlier and earlier.length for earlier in positions]
        if position is None:
            offered = (StepText("choose one", beginning.told) for beginning in self._beginnings)
            choices = list(_list_of_steps(offered, chosen, search, -1))
            head = "<header><h1>How does it begin?</h1></header><main><div><section>"
            return page("PoQI explorer", [head, *choices, "</section></div></main>"])

        def address_of_step(number: int) -> str:
            walk = (number,) if number <= chosen[0] else chosen[: lengths.index(number) + 1]
            return _address(walk, number)

        def shown(run: AnyRun) -> tuple[Picture, list[str]]:
            offered = map(run.describe, position.offered)
            choices = list(_list_of_steps(offered, chosen, search, run.length))
            return position.beginning.picture(run, address_of_step), choices

        picture, choices = position.with_run(shown)
        violations = [
            f"<p><strong>{as_html(violated_in_words(name))}</strong>"
            f"{why and ': '}{as_html(why)}</p>"
            for name, why in picture.violations
        ]
        body = [
            "<header><h1>Explore a run</h1>",
            "<p>Choose what happens next, and see what it changes. To go back, click an earlier "
            "step, or use your browser's button.</p>",
            *picture.settings,
            "</header><main><div>",
            *picture.diagram,
            "<section><h2>What can happen next</h2>",
            *(f"<p>{as_html(remark)}</p>" for remark in picture.remarks),
            *choices,
            f"</section></div><aside><h2>After {counted(position.length, 'step')}</h2>",
            *(violations or ["<p>Nothing is violated so far.</p>"]),
            f"<p>{_link('walk.itf.json?' + _query(chosen), 'Save as a trace file')}, or ",
            f"{_link('?walk=0', 'start again')}</p>",
            *picture.cards,
            "</aside></main>",
        ]
        return page("PoQI explorer", body)


def _query(chosen: Choices) -> str:
    return f"walk={'.'.join(map(str, chosen))}"


def _address(chosen: Choices, step: int) -> str:
    """Return the URL of the page for the run ``chosen``, scrolled to step ``step``.

    Like all links it is relative, and so keeps the secret of the address.
    """
    return f"?{_query(chosen)}#step-{step}"


def _link(to: str, html: str) -> str:
    return f'<a href="{escape(to)}">{html}</a>'


def _list_of_steps(
    offered: Iterable[StepText], chosen: Choices, search: str, steps: int
) -> Iterator[str]:
    """Yield the HTML of the list of possible next steps, with a search field.

    Only steps whose description contains ``search`` are listed.  ``steps`` is the length of the run
    so far, or -1 if it has not begun.
    """
    yield (
        f'<form action="./#step-{steps}">'
        f'<input type="hidden" name="walk" value="{".".join(map(str, chosen))}">'
        f'<input type="search" name="only" value="{escape(search)}" aria-label="only those with">'
        ' <button>Filter</button></form><div class="choices">'
    )
    matching = (pair for pair in enumerate(offered) if search.lower() in pair[1].what.lower())
    shown = list(islice(matching, MOST_LISTED))
    for where, together in groupby(shown, lambda pair: pair[1].where):
        yield f"<ul><li><h3>{escape(where)}</h3></li>"
        for number, step in together:
            html = f"<b>{as_html(step.what)}</b><br>{as_html('; '.join(step.outcome))}"
            yield f"<li>{_link(_address((*chosen, number), steps + 1), html)}</li>"
        yield "</ul>"
    yield "</div>"
    if search and not shown:
        yield "<p>No step matches the filter.</p>"
    elif not shown:
        yield "<p>Nothing can happen that would change a state.</p>"
    elif next(matching, None) is not None:
        yield f"<p>Only the first {MOST_LISTED} are shown; use the filter to find others.</p>"
