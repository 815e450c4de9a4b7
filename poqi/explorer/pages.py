"""The pages of ``poqi explore``, for any protocol whose runs are an :class:`ExploredRun`.

A URL holds the whole run.  For example, ``/?walk=3.0.7`` means the first 3 steps of the trace file,
then entry 0 in the list of next steps, and then entry 7 in the following list.  So the server is
stateless, and the browser's back button works.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from html import escape
from itertools import groupby, islice
from typing import NamedTuple, Protocol, TypeAlias

from poqi_common.words import counted
from poqi_traces.drawings.diagram import as_html
from poqi_traces.drawings.page import page

Choices: TypeAlias = tuple[int, ...]
"""The user's choices that make up a run, such as (3, 0, 7) for ``walk=3.0.7``."""

MOST_CHOICES = 500
"""Maximum number of choices that a user can make in one run."""

MOST_LISTED = 300
"""Maximum number of next steps that a page lists."""

NOT_BEGUN = -1
"""The number of steps of a run whose initial state the user has yet to choose."""


class ListedStep(NamedTuple):
    """An entry in a page's list of possible next steps.

    Attributes:
        number: the index of the step in the list, which identifies it in URLs.
        where: the heading above the step, such as the name of the node.
        what: the event, such as the arrival of a message.
        outcome: the effects of the event, one sentence each.
    """

    number: int
    where: str
    what: str
    outcome: Iterable[str]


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


class ExploredRun(Protocol):
    """A run that the user extends step by step; a step gives a new run and leaves this one."""

    @property
    def steps(self) -> int:
        """The number of steps so far, or :data:`NOT_BEGUN`."""
        ...

    def next_steps(self) -> Iterator[ListedStep]:
        """Yield the steps that can come next, those with the same heading together."""
        ...

    def after(self, choice: int) -> "ExploredRun | None":
        """Return the run after the next step with the number ``choice``; None if there is none."""
        ...

    def picture(self, address_of_step: Callable[[int], str]) -> Picture:
        """Return what a page shows of the run; each step in the diagram links to its address."""
        ...

    def file(self) -> str:
        """Return the run as a trace file, which is a counterexample if it violates a property.

        Raises:
            ValueError: the run has not begun.
        """
        ...


class Pages:
    """Pages on which a user chooses the steps of a run.

    Attributes:
        first_steps: the number of steps that come from a trace file.  The user starts after them.
    """

    def __init__(self, begin: Callable[[int], ExploredRun], first_steps: int) -> None:
        """Create the pages; ``begin(k)`` returns the run after k steps of the trace file."""
        self._begin, self.first_steps = begin, first_steps
        self._run = lru_cache(maxsize=MOST_CHOICES)(self._explore)

    def _explore(self, chosen: Choices) -> ExploredRun:
        if len(chosen) == 1:
            if not 0 <= chosen[0] <= self.first_steps:
                raise ValueError(f"the run to start from has {counted(self.first_steps, 'step')}")
            return self._begin(chosen[0])
        before = self._run(chosen[:-1])
        run = before.after(chosen[-1])
        if run is None:
            steps = counted(max(before.steps, 0), "step")
            raise ValueError(f"there is no choice {chosen[-1]} after {steps}")
        return run

    def _runs(self, chosen: Choices) -> list[ExploredRun]:
        """Return the run after each of the user's choices."""
        if len(chosen) > MOST_CHOICES:
            raise ValueError(f"it has more than {MOST_CHOICES} choices")
        return [self._run(chosen[:length]) for length in range(1, len(chosen) + 1)]

    def file(self, chosen: Choices) -> str:
        """Return the content of a trace file with the run that the user has chosen.

        Raises:
            ValueError: no page has offered one of these choices, or the run has not begun.
        """
        return self._runs(chosen)[-1].file()

    def html(self, chosen: Choices, search: str = "") -> str:
        """Return the page on which the user chooses the next step.

        The page lists only the next steps whose description contains ``search``.

        Raises:
            ValueError: no page has offered one of these choices.
        """
        runs = self._runs(chosen)
        run, lengths = runs[-1], [earlier.steps for earlier in runs]
        choices = _list_of_steps(run.next_steps(), chosen, search, run.steps)
        if run.steps == NOT_BEGUN:
            head = "<header><h1>How does it begin?</h1></header><main><div><section>"
            return page("PoQI explorer", [head, *choices, "</section></div></main>"])

        def address_of_step(number: int) -> str:
            walk = (number,) if number <= chosen[0] else chosen[: lengths.index(number) + 1]
            return _address(walk, number)

        picture = run.picture(address_of_step)
        violations = [
            f"<p><strong>{as_html(name)} is violated</strong>{why and ': '}{as_html(why)}</p>"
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
            f"</section></div><aside><h2>After {counted(run.steps, 'step')}</h2>",
            *(violations or ["<p>Nothing is violated so far.</p>"]),
            f"<p>{_link('/walk.itf.json?' + _query(chosen), 'Save as a trace file')}, or ",
            f"{_link('/?walk=0', 'start again')}</p>",
            *picture.cards,
            "</aside></main>",
        ]
        return page("PoQI explorer", body)


def _query(chosen: Choices) -> str:
    return f"walk={'.'.join(map(str, chosen))}"


def _address(chosen: Choices, step: int) -> str:
    """Return the URL of the page for the run ``chosen``, scrolled to step ``step``."""
    return f"/?{_query(chosen)}#step-{step}"


def _link(to: str, html: str) -> str:
    return f'<a href="{escape(to)}">{html}</a>'


def _list_of_steps(
    listed_steps: Iterable[ListedStep], chosen: Choices, search: str, steps: int
) -> Iterator[str]:
    """Yield the HTML of the list of possible next steps, with a search field.

    Only steps whose description contains ``search`` are listed.  ``steps`` is the length of the run
    so far.
    """
    yield (
        f'<form action="/#step-{steps}">'
        f'<input type="hidden" name="walk" value="{".".join(map(str, chosen))}">'
        f'<input type="search" name="only" value="{escape(search)}" aria-label="only those with">'
        ' <button>Filter</button></form><div class="choices">'
    )
    found = (step for step in listed_steps if search.lower() in step.what.lower())
    shown = list(islice(found, MOST_LISTED))
    for where, offered in groupby(shown, lambda step: step.where):
        yield f"<ul><li><h3>{escape(where)}</h3></li>"
        for step in offered:
            html = f"<b>{as_html(step.what)}</b><br>{as_html('; '.join(step.outcome))}"
            yield f"<li>{_link(_address((*chosen, step.number), steps + 1), html)}</li>"
        yield "</ul>"
    yield "</div>"
    if search and not shown:
        yield "<p>No step matches the filter.</p>"
    elif not shown:
        yield "<p>Nothing can happen that would change a state.</p>"
    elif next(found, None) is not None:
        yield f"<p>Only the first {MOST_LISTED} are shown; use the filter to find others.</p>"
