"""Drawings and web pages of runs of a custom protocol."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence

from poqi_traces.custom.signatures import with_short_signatures
from poqi_traces.custom.trace import AT_REST, OwnTrace, ToldRun, ToldStep
from poqi_traces.drawings.diagram import (
    Arrival,
    Lane,
    SequenceDiagram,
    ShownViolation,
    StepRow,
    svg_document,
)
from poqi_traces.drawings.page import state_cards, step_in_words, stepping_page

_PARTS = re.compile(r", (?=\w+ = )")
"""The separator between the attributes of a process in the text of its state."""

_SHORT = 8
"""The maximum length of a process's short name, in characters."""


def own_svg(trace: OwnTrace) -> str:
    """Draw ``trace`` as a self-contained SVG document."""
    return svg_document(own_diagram(trace), trace.headline, ())


def own_html(trace: OwnTrace) -> str:
    """Write ``trace`` as a self-contained HTML page on which readers can step through the run."""
    run = _shortened(trace.run)
    in_words = []
    for number, step in enumerate(run.every, 1):
        told = [*step.changes, *(f"sends {sent}" for sent in step.sent)]
        in_words += [*step_in_words(number, f"{step.process} {step.event}", told), "</section>"]
    drawn = own_diagram(trace)
    return stepping_page(drawn, trace.headline, (), in_words, own_cards(run), "process")


def own_cards(run: ToldRun) -> Iterator[str]:
    """Yield an HTML card for each state of each process.

    Only the final states are visible until the reader selects a step in the drawing.
    """
    for lane, (name, state) in enumerate(run.begins):
        its = [(number, step) for number, step in enumerate(run.every, 1) if step.process == name]
        states = [(0, state), *((number, step.state) for number, step in its)]
        yield from state_cards(
            lane,
            name,
            [(at, list(map(with_short_signatures, _PARTS.split(told)))) for at, told in states],
        )


def own_diagram(
    trace: OwnTrace, address: Callable[[int], str] = "#step-{}".format
) -> SequenceDiagram:
    """Draw ``trace``.

    ``address`` maps a step number to the URL that the step links to.
    """
    run = _shortened(trace.run)
    names = [name for name, _ in run.begins]
    liars = dict.fromkeys(liar for step in run.every for liar in step.liars)
    lanes = [Lane(*_name(name), follows=True) for name in names]
    lanes += [Lane(*_name(name), follows=False) for name in liars]
    places = {name: place for place, name in enumerate([*names, *liars])}
    rows = [_row(number, step, run, places) for number, step in enumerate(run.every, 1)]
    end = "it goes on like this forever" if run.for_ever else "this is where it ends"
    if run.resting:
        end = "; ".join([AT_REST, *run.in_vain()])
    end = run.reason or end
    if trace.violated is None:
        return SequenceDiagram(lanes, rows, len(rows), None, address=address)
    verdict = ShownViolation((), f"{trace.violated}: violated", end)
    return SequenceDiagram(lanes, rows, len(rows), verdict, address=address)


def _shortened(run: ToldRun) -> ToldRun:
    """Return ``run`` with short signatures in the texts of its steps."""

    def short(step: ToldStep) -> ToldStep:
        return step._replace(
            event=with_short_signatures(step.event),
            sends=tuple(map(with_short_signatures, step.sends)),
            again=tuple(map(with_short_signatures, step.again)),
            changes=tuple(map(with_short_signatures, step.changes)),
        )

    return run._replace(
        steps=tuple(map(short, run.steps)), for_ever=tuple(map(short, run.for_ever))
    )


def _name(name: str) -> tuple[str, str, str]:
    """Split a process name into ``(name, short name, number)`` for the heading of its lane."""
    kind, _, number = name.rpartition(" ")
    if not kind or not number.isdigit():
        return name, name[:4], ""
    noun = kind.rpartition(" ")[2]
    return kind, noun if len(noun) <= _SHORT else f"{noun[: _SHORT - 1]}…", number


def _row(number: int, step: ToldStep, run: ToldRun, places: Mapping[str, int]) -> StepRow:
    every: Sequence[ToldStep] = run.every
    # A lie needs the steps in which its signatures were sent, but not to this process.
    is_lie = bool(step.liars and step.message)
    upon = () if is_lie else step.upon
    arrivals = [Arrival(places[every[sending - 1].process], sending) for sending in upon]
    arrivals += [Arrival(places[liar], None) for liar in step.liars]
    return StepRow(
        number,
        places[step.process],
        f"{step.process} {step.event}",
        "; ".join([*([] if step.shows is None else [f"shows {step.shows}"]), *step.changes]),
        step.sent,
        arrivals,
        is_bold=step.shows is not None,
        heading="again and again" if number > len(run.steps) else "",
    )
