"""Sequence diagrams: the layout of lanes, arrows and text, and its content for a run of PoQI.

Time runs downwards, and the text of each step is to the right of the lanes.  All lengths are in
pixels.  The layout serves any kind of run, also that of a custom protocol.
"""

import re
import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from html import escape
from pathlib import Path
from typing import NamedTuple

from poqi_common.file_kinds import MARK
from poqi_common.png import FONT_FAMILY
from poqi_common.words import counted
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Received
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_core.sameness import are_same
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.causes import causes
from poqi_traces.drawings.presentation import with_attributes
from poqi_traces.text.names import model_name
from poqi_traces.text.run import describe_steps, meaning, reason
from poqi_traces.text.steps import Step
from poqi_traces.text.words import letter, time_in_words
from poqi_traces.trace import Trace

HEAD = 48
"""The height of the header with the lanes' names, in pixels."""

_LEAST_WIDTH = 820
_LEAST_TEXT = 380
"""The minimum width of the column of step texts, in pixels."""
_GUTTER = 44
"""The width of the column of step numbers, in pixels."""
_LANE, _NARROW_LANE = 72, 42
"""The minimum lane width in pixels, with few lanes and with many.  Long names widen the lanes."""
_LONGEST_NAME = 16
"""The maximum length of a name or role, in characters; longer ones are truncated."""
MOST_WIDE = 5
"""The maximum number of lanes for which a drawing uses wide lanes and full names."""
_LINE = 17
"""The height of a line of text, in pixels."""
_PADDING = 9
"""The space above and below the text of a step, in pixels."""
_CHARACTER = 7.2
"""The width of an average letter in pixels, rounded up.  Bold letters are a sixth wider."""
_FLIGHT = 13
"""The height of the arrow for a message from a faulty process, in pixels.

Such a message has no sending step, so its arrow starts this far above the receiving step.
"""

_ARROW_HEADS = "".join(
    f'<marker id="{name}" viewBox="0 0 8 7" refX="14" refY="3.5" markerWidth="8" markerHeight="7" '
    'markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 3.5L0 7Z"/></marker>\n'
    for name in ("tip", "byzantine-tip")
)


class Lane(NamedTuple):
    """A process, drawn as a vertical line.

    Attributes:
        short: a short name, for drawings with many lanes.
        role: the text below the name.
        follows: True if the process follows the protocol.
    """

    name: str
    short: str
    role: str
    follows: bool


class Arrival(NamedTuple):
    """A message that a step receives, drawn as an arrow.

    Attributes:
        sender: the number of the sender's lane.
        sending: the number of the step that sent the message; None if a faulty process sent it.
    """

    sender: int
    sending: int | None


class StepRow(NamedTuple):
    """A step, drawn as a dot on a lane with text beside it.

    Attributes:
        number: the number of the step, from 1.
        lane: the number of the lane on which the step happens.
        what: the event as text.
        changes: the changes at the process as text.
        sent: the text of each message that the step sends, with the recipients.
        is_bold: True to draw ``changes`` in bold, and a larger dot.
        is_idle: True if the step changes nothing.
        heading: the heading of a group of steps, such as "round 2".  It is drawn above the first
            step of the group.
    """

    number: int
    lane: int
    what: str
    changes: str
    sent: Sequence[str] = ()
    arrivals: Sequence[Arrival] = ()
    is_bold: bool = False
    is_idle: bool = False
    heading: str = ""


class ShownViolation(NamedTuple):
    """The violation at the end of a run, as the drawing shows it.

    Attributes:
        lanes: the numbers of the lanes of the processes involved in the violation.
        promise: what the property promises.
    """

    lanes: Sequence[int]
    sentence: str
    promise: str


class SequenceDiagram:
    """The drawing of a run, without title and margins.

    Attributes:
        lanes: the total width of the lanes and step numbers, in pixels.  The text is to their
            right.
        height: the height of the drawing, including the names of the lanes.
        heads: the names of the lanes, as SVG.
        body: everything below the names, as SVG.
    """

    def __init__(
        self,
        lanes: Sequence[Lane],
        rows: Sequence[StepRow],
        steps: int,
        verdict: ShownViolation | None,
        *,
        address: Callable[[int], str] = "#step-{}".format,
    ) -> None:
        """Draw the steps in ``rows``, which may be a subset of the run.

        ``steps`` is the number of steps in the whole run.  ``address`` maps a step number to the
        URL that the step links to.
        """
        self._processes, self._rows_by_number = lanes, {row.number: row for row in rows}
        self._wide = len(lanes) <= MOST_WIDE
        self._heads = [
            (_shortened(lane.name if self._wide else lane.short), _shortened(lane.role))
            for lane in lanes
        ]
        # Names are bold, and bold letters are a sixth wider.
        letters = max((max(len(name) * 7 / 6, len(role)) for name, role in self._heads), default=0)
        self._lane = max(_LANE if self._wide else _NARROW_LANE, int(letters * _CHARACTER) + 7)
        self.lanes = _GUTTER + len(lanes) * self._lane
        self._text_x = self.lanes + 18
        self.width = max(_LEAST_WIDTH, self._text_x + _LEAST_TEXT)
        self.height = HEAD
        self._address = address
        self._marks: dict[int, int] = {}
        """Step number -> the y coordinate of its dot."""
        self.heads = "".join(self._names())
        words = "".join(self._rows(steps))
        sentence = "" if verdict is None else "".join(self._verdict(verdict))
        shapes = [*self._lanes(), *self._messages(), *self._dots()]
        self.body = f'{words}<g class="shapes">\n{_ARROW_HEADS}{"".join(shapes)}</g>\n{sentence}'

    def _x(self, lane: int) -> int:
        return _GUTTER + lane * self._lane + self._lane // 2

    def _names(self) -> Iterator[str]:
        for index, (name, role) in enumerate(self._heads):
            yield svg_text("name", self._x(index), 18, name, anchor="middle")
            yield svg_text("role", self._x(index), 36, role, anchor="middle")

    def _rows(self, steps: int) -> Iterator[str]:
        """Draw the text of the steps, and notes on omitted steps."""
        last_number, last_heading = 0, ""
        for row in self._rows_by_number.values():
            yield from self._gap(row.number - last_number - 1)
            if row.heading != last_heading:
                yield self._line("round", row.heading)
            yield self._row(row)
            last_number, last_heading = row.number, row.heading
        yield from self._gap(steps - last_number)

    def _gap(self, steps: int) -> Iterator[str]:
        """Draw a note that ``steps`` steps are omitted, unless ``steps`` is 0."""
        if steps:
            yield self._line("gap", f"{counted(steps, 'step')} left out")

    def _row(self, row: StepRow) -> str:
        top = self.height
        self.height += _PADDING
        self._marks[row.number] = self.height + _LINE // 2
        number = svg_text("number", _GUTTER - 16, self.height + 12, str(row.number), anchor="end")
        words = self._line("what", row.what)
        words += self._line("fact" if row.is_bold else "change", row.changes)
        words += "".join(self._line("sent", f"sends {sent}") for sent in row.sent)
        self.height += _PADDING
        return (
            f'<a class="step" id="step-{row.number}" href="{escape(self._address(row.number))}">'
            f'<rect y="{top}" width="{self.width}" height="{self.height - top}"/>\n'
            f"{number}{words}</a>\n"
        )

    def _line(self, style: str, text: str) -> str:
        """Draw ``text`` at the bottom of the drawing, wrapped to its width."""
        letters = (self.width - self._text_x) / _CHARACTER
        bold = style in ("fact", "verdict")
        lines = textwrap.wrap(
            typeset(text), int(letters * 6 / 7 if bold else letters), break_on_hyphens=False
        )
        top = self.height + 12
        self.height += _LINE * len(lines)
        return "".join(
            svg_text(style, self._text_x, top + index * _LINE, line)
            for index, line in enumerate(lines)
        )

    def _verdict(self, verdict: ShownViolation) -> Iterator[str]:
        self.height += _PADDING
        for lane in verdict.lanes:
            position = f"translate({self._x(lane)} {self.height + _LINE // 2})"
            yield f'<path class="cross" transform="{position}" d="M-5-5L5 5M-5 5L5-5"/>\n'
        yield self._line("verdict", verdict.sentence)
        yield self._line("sent", verdict.promise)
        self.height += _PADDING

    def _lanes(self) -> Iterator[str]:
        for index, lane in enumerate(self._processes):
            style = "lane" if lane.follows else "lane byzantine"
            yield svg_line(style, self._x(index), HEAD - 4, self._x(index), self.height)

    def _messages(self) -> Iterator[str]:
        """Draw a line from each step that sends a message to the step that receives it.

        A message from a faulty process has no sending step, so its line starts at a diamond on the
        sender's lane.
        """
        for number, y in self._marks.items():
            x = self._x(self._rows_by_number[number].lane)
            for sender, sending in self._rows_by_number[number].arrivals:
                sender_x = self._x(sender)
                if sending is None:
                    yield svg_line("message byzantine", sender_x, y - _FLIGHT, x, y, f"{number}")
                    position = f"translate({sender_x} {y - _FLIGHT})"
                    yield f'<path class="forged" transform="{position}" d="M0-5L5 0L0 5L-5 0Z"/>\n'
                elif sending in self._marks:
                    sending_y = self._marks[sending]
                    draw = svg_arc if sender_x == x else svg_line
                    yield draw("message", sender_x, sending_y, x, y, f"{sending} {number}")

    def _dots(self) -> Iterator[str]:
        for number, y in self._marks.items():
            row = self._rows_by_number[number]
            style, radius = "dot", 4.5
            if row.is_bold:
                style, radius = "dot fact", 6
            elif row.is_idle:
                style = "dot idle"
            yield f'<circle class="{style}" cx="{self._x(row.lane)}" cy="{y}" r="{radius}"/>\n'


def _shortened(text: str) -> str:
    return text if len(text) <= _LONGEST_NAME else f"{text[: _LONGEST_NAME - 1]}…"


def svg_text(style: str, x: int, y: int, words: str, anchor: str = "start") -> str:
    """Draw one line of text, escaping XML special characters."""
    where = "" if anchor == "start" else f' text-anchor="{anchor}"'
    return f'<text class="{style}" x="{x}" y="{y}"{where}>{escape(words)}</text>\n'


def svg_arc(style: str, x1: int, y1: int, x2: int, y2: int, steps: str = "") -> str:
    """Draw a message to its own sender: like :func:`svg_line`, but bent away from the lane."""
    data = f' data-steps="{steps}"' if steps else ""
    bend = 40  # The distance from the lane to the control point, in pixels.
    x, y = (x1 + bend, (y1 + y2) // 2) if x1 == x2 else ((x1 + x2) // 2, y1 - bend)
    return f'<path class="{style}" fill="none" d="M{x1} {y1}Q{x} {y} {x2} {y2}"{data}/>\n'


def svg_line(style: str, x1: int, y1: int, x2: int, y2: int, steps: str = "") -> str:
    """Draw a straight line.  ``steps`` lists the numbers of the steps that it connects."""
    data = f' data-steps="{steps}"' if steps else ""
    return f'<line class="{style}" x1="{x1}" y1="{y1}" x2="{x2}" y2="{y2}"{data}/>\n'


_NUMBERED = re.compile(r"\b(node|view|sample|ballot|step) (?=\d)")


def typeset(text: str) -> str:
    """Replace ``->`` by real arrows, and keep a number on the same line as its noun."""
    return _NUMBERED.sub("\\1\u00a0", text.replace("->", "→").replace(" = ", "\u00a0=\u00a0"))


def as_html(text: str) -> str:
    """Convert plain text to HTML.  Special characters are escaped, and ``->`` becomes an arrow."""
    return escape(typeset(text))


def svg_document(drawn: SequenceDiagram, title: str, sentences: Iterable[str]) -> str:
    """Build an SVG document with ``title`` and ``sentences`` above the drawing."""
    lines = [(title, "headline")]
    columns = int(drawn.width / _CHARACTER)
    for sentence in sentences:
        lines += [(line, "what") for line in textwrap.wrap(sentence, columns)]
    margin, top = 20, 28 + 20 * len(lines)
    width, height = drawn.width + 2 * margin, drawn.height + top + margin
    above = "".join(
        svg_text(style, margin, 38 + 20 * index, line) for index, (line, style) in enumerate(lines)
    )
    drawing = f'<g transform="translate({margin} {top})">\n{drawn.heads}{drawn.body}</g>\n'
    return svg_file(title, width, height, above + drawing)


def svg_file(title: str, width: int, height: int, shapes: str, *style_sheets: str) -> str:
    """Build an SVG document that needs no CSS, from ``drawing.css`` and further sheets."""
    size = f'width="{width}" height="{height}"'
    style = "".join(map(asset, ("drawing.css", *style_sheets)))
    paper = f'<rect class="paper" {size}/>\n'
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {width} {height}" '
        f'font-family="{FONT_FAMILY}">\n<!-- {MARK} -->\n<title>{escape(title)}</title>\n'
        f"{with_attributes(paper + shapes, style)}</svg>\n"
    )


def asset(name: str) -> str:
    """Return the text of a file in the folder of this module, such as ``drawing.css``."""
    return Path(__file__).with_name(name).read_text(encoding="utf-8")


class Drawing(SequenceDiagram):
    """The sequence diagram of a PoQI trace.

    Attributes:
        steps: the text of every step, including those that are not drawn.
    """

    def __init__(
        self,
        trace: Trace,
        executed_steps: Sequence[ExecutedStep],
        *,
        everything: bool = False,
        address: Callable[[int], str] = "#step-{}".format,
    ) -> None:
        """Draw the steps of a trace.

        Only steps that the violation depends on are drawn, unless ``everything`` is True.
        ``address`` maps a step number to the URL that the step links to.
        """
        self.steps = describe_steps(trace, executed_steps)
        breach, nodes = trace.breach, trace.run.config.nodes
        verdict = breach and ShownViolation(
            [node % nodes for node in breach.nodes],
            f"{breach.property} breaks: {reason(trace)}",
            f"promised: {meaning(trace)}",
        )
        every = causes(executed_steps, trace.run.network)
        self.shown_steps = _select_shown(trace, self.steps, everything=everything)
        rows = [
            _row(trace, step, executed_steps[step.number - 1], every[step.number - 1].sending)
            for step in self.shown_steps
        ]
        super().__init__(_lanes(trace.run), rows, len(self.steps), verdict, address=address)


def _select_shown(trace: Trace, steps: Sequence[Step], *, everything: bool) -> list[Step]:
    """Return all ``steps``, or the needed ones with each arrival of a needed broadcast lie."""
    events = {step.number: trace.run.deliveries[step.number - 1].event for step in steps}
    lies = find_broadcast_lies(trace) & {events[step.number] for step in steps if step.needed}
    return [step for step in steps if everything or step.needed or events[step.number] in lies]


def _lanes(run: Run) -> list[Lane]:
    lanes = []
    for node in range(run.config.nodes):
        labels = " ".join(letter(labels[node]) for labels in run.predicted if node in labels)
        role = labels or (run.fault.adjective if run.config.nodes <= MOST_WIDE else "?")
        lanes.append(
            Lane(f"node {node}", str(node), model_name(run, node) or role, node in run.honest)
        )
    return lanes


def _row(trace: Trace, step: Step, executed: ExecutedStep, sending: int | None) -> StepRow:
    node, event, _ = executed.delivery
    nodes = trace.run.config.nodes  # In old traces node 0 can run twice, as 0 and N.
    arrivals = []
    if isinstance(event, Received):
        arrivals = [Arrival(event.sender % nodes, None if sending is None else sending + 1)]
    return StepRow(
        step.number,
        node % nodes,
        step.what,
        "; ".join(step.changes),
        step.sent,
        arrivals,
        is_bold=_changes_record(executed),
        is_idle=are_same(executed.after, executed.before),
        heading=time_in_words(trace.run, step.round),
    )


def _changes_record(executed: ExecutedStep) -> bool:
    return extend_record(Record(), executed.outputs, executed.after, EVERY_FACET) != Record()
