"""Pages of ``poqi explore`` for the PoQI protocol: their text, and the saved trace."""

from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache

import poqi_traces
from poqi.explorer.explored_run import ExploredRun, Scenario
from poqi.explorer.next_steps import ListedStep, list_of_steps
from poqi.explorer.page_urls import MOST_CHOICES, Choices, address, link, query
from poqi_traces.drawings.diagram_content import Drawing
from poqi_traces.drawings.diagram_layout import as_html
from poqi_traces.drawings.page import cards, diagram, page, settings
from poqi_traces.text.lists_in_words import counted

END_ROUND = -1
"""Special choice in a URL that ends the current round instead of selecting a step."""


class PoqiPages:
    """Pages on which a user chooses the steps of a run of PoQI's protocol."""

    def __init__(self, scenario: Scenario) -> None:
        self.scenario = scenario
        self._explored = lru_cache(maxsize=MOST_CHOICES)(self._explore)

    @property
    def first_steps(self) -> int:
        """Number of steps that come from a trace file.  The user starts after them."""
        return len(self.scenario.start)

    def explored_runs(self, chosen: Choices) -> list[ExploredRun]:
        """Return the state of the run after each of the user's choices.

        Raises:
            ValueError: the page did not offer one of these choices.
        """
        if len(chosen) > MOST_CHOICES:
            raise ValueError(f"it has more than {MOST_CHOICES} choices")
        return [self._explored(chosen[:length]) for length in range(1, len(chosen) + 1)]

    def _explore(self, chosen: Choices) -> ExploredRun:
        """Return the state of the run after all of the user's choices.

        Raises:
            ValueError: the page did not offer the last of these choices.
        """
        *before, choice = chosen
        if not before:
            if not 0 <= choice <= len(self.scenario.start):
                raise ValueError(
                    f"the run to start from has {counted(len(self.scenario.start), 'step')}"
                )
            return ExploredRun(self.scenario, self.scenario.start[:choice])
        explored = self._explored(tuple(before))
        if choice == END_ROUND and explored.can_end_round:
            return ExploredRun(self.scenario, explored.deliveries, explored.round + 1)
        if not 0 <= choice < len(explored.possible_steps):
            raise ValueError(
                f"there is no choice {choice} after {counted(len(explored.deliveries), 'step')}"
            )
        return ExploredRun(self.scenario, (*explored.deliveries, explored.possible_steps[choice]))

    def file(self, chosen: Choices) -> str:
        """Return the content of a trace file with the run that the user has chosen.

        If the last step violates a property, the file says so.  Then commands such as ``poqi show``
        treat the run as a counterexample.

        Raises:
            ValueError: the page did not offer one of these choices.
        """
        explored = self.explored_runs(chosen)[-1]
        run, profile = self.scenario.run(explored.deliveries), self.scenario.profile
        for entry, _ in explored.violations():
            # Recording fails if the property was violated before the last step; try the next.
            with suppress(poqi_traces.TraceError):
                return poqi_traces.write(poqi_traces.record(run, entry.name, profile=profile))
        return poqi_traces.write(poqi_traces.record(run, None, profile=profile))

    def html(self, chosen: Choices, search: str = "") -> str:
        """Return the page on which the user chooses the next step.

        The page lists only the next steps whose description contains ``search``.

        Raises:
            ValueError: the page did not offer one of these choices.
        """
        explored_runs = self.explored_runs(chosen)
        explored = explored_runs[-1]
        run = self.scenario.run(explored.deliveries)
        trace = poqi_traces.record(run, None, profile=self.scenario.profile)
        steps = [len(explored.deliveries) for explored in explored_runs]

        def address_of_step(number: int) -> str:
            if number <= chosen[0]:
                return address((number,), number)
            return address(chosen[: steps.index(number) + 1], number)

        drawn = Drawing(trace, explored.executed_steps, address=address_of_step)
        body = [
            "<header><h1>Explore a run</h1>",
            "<p>Choose what happens next, and see what it changes. To go back, click an earlier "
            "step, or use your browser's button.</p>",
            *settings(trace),
            "</header><main><div>",
            *diagram(drawn),
            "<section><h2>What can happen next</h2>",
            *_next_steps(explored, chosen, search),
            f"</section></div><aside><h2>After {counted(steps[-1], 'step')}</h2>",
            *_violations(explored),
            f"<p>{link('/walk.itf.json?' + query(chosen), 'Save as a trace file')}, or ",
            f"{link('/?walk=0', 'start again')}</p>",
            *cards(trace, explored.executed_steps),
            "</aside></main>",
        ]
        return page("PoQI explorer", body)


def _violations(explored: ExploredRun) -> Iterator[str]:
    """Yield the HTML that says which properties are violated."""
    violations = list(explored.violations())
    for entry, why in violations:
        yield f"<p><strong>{entry.name} is violated</strong>: {as_html(why)}</p>"
    if not violations:
        yield "<p>Every property holds so far.</p>"


def _next_steps(explored: ExploredRun, chosen: Choices, search: str) -> Iterator[str]:
    """Yield the HTML with the steps that can come next, grouped by node."""
    steps = len(explored.deliveries)
    if explored.execution.rounds is not None:
        end = link(address((*chosen, END_ROUND), steps), "End it")
        due = "It can end when no node has anything left to do in it."
        yield f"<p>This is round {explored.round}. {end if explored.can_end_round else due}</p>"
    described = (
        (number, explored.described(one)) for number, one in enumerate(explored.possible_steps)
    )
    listed_steps = (
        ListedStep(
            number,
            f"at node {step.node}",
            step.what,
            [*step.changes, *(f"sends {sent}" for sent in step.sent)],
        )
        for number, step in described
    )
    yield from list_of_steps(listed_steps, chosen, search, steps)
