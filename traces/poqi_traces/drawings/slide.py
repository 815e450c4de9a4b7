"""A counterexample as a slide: the steps that matter, from left to right, with labelled arrows.

Steps that do not depend on each other share a column, so the two halves of an equivocation stand
above each other.  The colour of an arrow stands for what its message says.  A run that is too
large for arrows is drawn as a table of its views (:mod:`.overview`).  So is a run that needs a
message to be missing, and one with a loop (:mod:`.endless`).
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from poqi_common.public_calls import public_call
from poqi_common.words import counted
from poqi_core.messages.events import Crash, Received, Sample
from poqi_core.node.step_outputs import Conflicted, Decided, Rejected, Undecided
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.causes import causes, find_held_messages
from poqi_traces.counterfactuals.missing_messages import find_violating_loss
from poqi_traces.counterfactuals.needed_faults import Cause, cause_of
from poqi_traces.drawings.diagram import Drawing, svg_arc, svg_document, svg_line, svg_text
from poqi_traces.drawings.endless import endless_slide
from poqi_traces.drawings.frame import CHARACTER, INKS, MARGIN, Frame, Slide, tag
from poqi_traces.drawings.overview import Overview
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.itf.unknown_rules import knows_rules
from poqi_traces.text.episodes import episodes, message_label
from poqi_traces.text.explanation import stuck_nodes
from poqi_traces.text.names import in_own_names
from poqi_traces.text.run import describe_steps, opening
from poqi_traces.text.steps import Step
from poqi_traces.text.titles import title
from poqi_traces.text.words import letter
from poqi_traces.trace import Trace

_LANE = 90
"""The least distance between two lanes, in pixels."""
_MOST_ZOOM = 1.4
"""A slide with arrows may be this many times larger than usual; its labels then have 11 pixels."""
_MANY_NODES = 7
"""From this number on, nodes that act alike are drawn as one, which only the table does."""
_HELD = "*"
"""Follows the label of a held message; the last line of the slide explains it."""


class _Fact(NamedTuple):
    """What a node concludes, as text; ``decided`` is the letter of the label if it decides."""

    text: str
    decided: str | None = None


class _Mark(NamedTuple):
    """A step on the slide.

    Attributes:
        label: the message that arrives, or the timer that expires; empty for a sample.
        says: the content of the message, which chooses its colour; empty if it has no label.
        sender: the node that sent the message; None if no message arrives.
        sending: the index of the step that sent it; None if its sender is Byzantine.
        facts: what the node concludes, such as "decides A".
        is_lie: True if the message belongs to a lie that the first sentence names.
        is_held: True if the message came in an earlier round, too early for its recipient.
    """

    node: int
    column: int
    round: int
    label: str
    says: str
    sender: int | None
    sending: int | None
    facts: tuple[_Fact, ...]
    is_lie: bool
    is_held: bool

    @property
    def is_byzantine(self) -> bool:
        return self.sender is not None and self.sending is None


@public_call()
def svg(trace: Trace, *, everything: bool = False) -> str:
    """Draw ``trace`` as a self-contained SVG document: a slide with the steps that matter.

    With ``everything``, it is the sequence diagram of all steps instead, with the text of each.  A
    warning is included if this version of PoQI does not reproduce the trace.
    """
    executed = recorded_steps(trace)
    trace = executed.trace
    steps = describe_steps(trace, executed.steps)
    cause = cause_of(executed)
    summary, why, _ = opening(trace, executed.steps, steps, cause)
    sentences = [summary, why, executed.caveat]
    # A slide sums up the run by its views, which only the recorded rules can tell.
    if everything or not knows_rules(trace.run.config):
        drawn = Drawing(trace, executed.steps, everything=True)
        return svg_document(drawn, title(trace), [*sentences, executed.remark_on_edits])
    return slide_of(trace, executed.steps, steps, cause, sentences).document()


def slide_of(
    trace: Trace,
    executed: Sequence[ExecutedStep],
    steps: Sequence[Step],
    cause: Cause,
    sentences: Sequence[str],
) -> Slide:
    """Draw the steps that matter below ``sentences``: as arrows if legible, or as a table."""
    end = trace.violated_after
    trace, executed, steps = trace.up_to_violation(), executed[:end], steps[:end]
    if trace.run.loop is not None and trace.breach is not None:
        return endless_slide(trace, executed, sentences)
    if cause.losses and (loss := find_violating_loss(trace.run, executed, trace.violated_property)):
        cause = replace(cause, missing=[loss])  # The violation names it, so the cause does not.
    # A fault can work by what it prevents, and so lie outside the causal past of the violation.
    blamed = cause.lying_steps.union(cause.early_timers)
    steps = [step._replace(needed=step.needed or step.number - 1 in blamed) for step in steps]
    needed = [step.number - 1 for step in steps if step.needed]
    marks = _marks(trace, executed, needed, cause.lying_steps)
    arrows, story = _Arrows(trace, marks, sentences), episodes(trace, executed, steps)
    if not story:
        return arrows.slide()
    table = Overview(trace, story, cause)
    is_crowded = trace.run.config.nodes >= _MANY_NODES and table.merges
    if _splits_broadcast(trace, needed):
        return table.slide(sentences)
    # Arrows cannot show that nothing happens, or that a message does not arrive.
    if is_crowded or arrows.frame.zoom > _MOST_ZOOM or stuck_nodes(trace) or cause.missing:
        return table.slide(sentences)
    return arrows.slide()


def _splits_broadcast(trace: Trace, needed: Sequence[int]) -> bool:
    """Return whether the arrows of these steps would bring a broadcast lie to some nodes only."""
    drawn = {trace.run.deliveries[index][:2] for index in needed}
    lies = find_broadcast_lies(trace) & {event for _, event in drawn}
    return any((node, lie) not in drawn for lie in lies for node in trace.run.honest)


def _marks(
    trace: Trace, steps: Sequence[ExecutedStep], needed: Sequence[int], lies: Collection[int]
) -> dict[int, _Mark]:
    """Put each needed step into the first column after its causes; return index -> mark."""
    run, nodes = trace.run, trace.run.config.nodes
    caused, held = causes(steps, run.network), find_held_messages(run, steps)
    sendings = {caused[index].sending for index in needed}
    marks: dict[int, _Mark] = {}
    free: dict[int, int] = {}
    first_of_round = current_round = 0
    for index in needed:
        node, event, in_round = steps[index].delivery
        facts = tuple(_facts(steps[index], run))
        if isinstance(event, Sample) and index not in sendings and not facts:
            continue  # The name of the lane has the prediction.
        if run.has_rounds and in_round != current_round:
            first_of_round, current_round = max(free.values(), default=0), in_round
        sending = caused[index].sending
        earlier = [marks[at].column + 1 for at in (sending, *caused[index].others) if at in marks]
        node %= nodes  # In old traces node 0 can run twice, as 0 and N.
        column = max(first_of_round, free.get(node, 0), *earlier)
        free[node] = column + 1
        sender = event.sender % nodes if isinstance(event, Received) else None
        label, says = (in_own_names(words, run) for words in _label(steps[index]))
        is_lie, is_held = index in lies, index in held
        label += _HELD * is_held
        marks[index] = _Mark(
            node, column, current_round, label, says, sender, sending, facts, is_lie, is_held
        )
    return marks


def _label(step: ExecutedStep) -> tuple[str, str]:
    """Return the label of a step's arrow or dot, and what its message says."""
    match step.delivery.event:
        case Received(message=message):
            return message_label(message, step.before.view)
        case Sample():
            return "", ""
        case Crash():
            return "crashes", ""
    return "timer", ""


def _facts(step: ExecutedStep, run: Run) -> Iterator[_Fact]:
    for output in step.outputs:
        match output:
            case Decided(sample, label):
                about = f" for sample {sample}" if len(run.predicted) > 1 else ""
                text = in_own_names(f"decides {letter(label)}{about}", run)
                yield _Fact(text, in_own_names(letter(label), run))
            case Rejected(view=view):
                yield _Fact(f"rejects view {view}")
            case Conflicted():
                yield _Fact("conflict")
            case Undecided():
                yield _Fact("undecided")


class _Arrows:
    """The positions of lanes and columns, and the shapes that are drawn at them."""

    def __init__(self, trace: Trace, marks: Mapping[int, _Mark], sentences: Sequence[str]) -> None:
        self._trace, self._marks = trace, marks
        self._lanes = _lanes(trace, marks)
        lies_first = sorted(marks.values(), key=lambda mark: not mark.is_byzantine)
        contents = dict.fromkeys(mark.says for mark in lies_first if mark.says)
        self._inks = {says: f"ink{place % INKS}" for place, says in enumerate(contents)}
        widths = [0] * (max((mark.column for mark in marks.values()), default=-1) + 1)
        for mark in marks.values():
            letters = max(map(len, (mark.label, *(fact.text for fact in mark.facts))))
            widths[mark.column] = max(widths[mark.column], (letters + 3) * CHARACTER)
        height = _LANE * len(self._lanes)
        self.frame = Frame(trace, sentences, self._lanes, sum(widths) + MARGIN, height)
        self._top, self._bottom, left = self.frame.top, self.frame.bottom, self.frame.left
        spare = (self.frame.width - left - sum(widths) - 2 * MARGIN) // max(len(widths), 1)
        self._edges = [left]
        """The x coordinates between the columns.  A step is at the right edge of its column."""
        for width in widths:
            self._edges.append(self._edges[-1] + width + min(spare, 2 * _LANE))

    def slide(self) -> Slide:
        tips = "".join(
            f'<marker id="tip-{ink}" class="{ink}" viewBox="0 0 8 7" refX="12" refY="3.5" '
            'markerWidth="13" markerHeight="12" markerUnits="userSpaceOnUse" orient="auto">'
            '<path d="M0 0L8 3.5L0 7Z"/></marker>\n'
            for ink in dict.fromkeys(self._inks.values())
        )
        shapes = [
            tips,
            *self._rounds(),
            *self._names(),
            *self._arrows(),
            *(shape for mark in self._marks.values() for shape in self._step(mark)),
            *self._legend(),
        ]
        drawn = f"{len(self._marks)} of {counted(self._trace.steps, 'step')} are drawn"
        if any(mark.is_held for mark in self._marks.values()):
            drawn += f"; {_HELD} came too early for its node, and was held"
        return Slide(self.frame, shapes, drawn)

    def _x(self, column: int) -> int:
        return self._edges[column + 1] - 16

    def _y(self, node: int) -> int:
        distance = (self._bottom - self._top) / len(self._lanes)
        place = next(place for place, nodes in enumerate(self._lanes) if node in nodes)
        return round(self._top + distance * (place + 0.5))

    def _rounds(self) -> Iterator[str]:
        if not self._trace.run.has_rounds:
            return
        begins: dict[int, int] = {}
        for mark in self._marks.values():
            begins[mark.round] = min(mark.column, begins.get(mark.round, mark.column))
        for number, column in begins.items():
            x = self._edges[column]
            yield svg_line("border", x, self._top - 12, x, self._bottom)
            yield svg_text("note", x + 6, self._top, f"round {number}")

    def _names(self) -> Iterator[str]:
        run = self._trace.run
        for nodes in self._lanes:
            y, style = self._y(nodes[0]), "" if nodes[0] in run.honest else " byzantine"
            yield svg_line(f"lane{style}", self._edges[0] - 12, y, self.frame.width - MARGIN, y)
            yield from self.frame.name_of(nodes, y)

    def _start(self, mark: _Mark) -> tuple[int, int]:
        """Return where the arrow to a step begins; a liar's begins at the edge of its column."""
        assert mark.sender is not None
        if mark.sending is not None and mark.sending in self._marks:
            return self._x(self._marks[mark.sending].column), self._y(mark.sender)
        return self._edges[mark.column] + 10, self._y(mark.sender)

    def _arrows(self) -> Iterator[str]:
        for mark in self._marks.values():
            if mark.sender is not None:
                ink, (x, y) = self._inks[mark.says], self._start(mark)
                style = f"arrow {ink}" + " byzantine" * mark.is_byzantine + " lie" * mark.is_lie
                draw = svg_arc if mark.sender == mark.node else svg_line
                yield draw(style, x, y, self._x(mark.column), self._y(mark.node))
                if mark.is_byzantine:
                    yield f'<path class="forged" d="M{x} {y - 7}l7 7l-7 7l-7-7Z"/>\n'

    def _step(self, mark: _Mark) -> Iterator[str]:
        """Draw a dot, the label at the arrow's tip, and the facts on the lane's other side."""
        x, y = self._x(mark.column), self._y(mark.node)
        side = 1 if mark.sender is not None and self._y(mark.sender) > y else -1
        yield f'<circle class="dot" cx="{x}" cy="{y}" r="{7 if mark.facts else 5}"/>\n'
        if mark.label:
            ink = self._inks.get(mark.says, "")
            yield tag(f"label {ink}", x - 14, y + 19 * side, mark.label)
        # On either side of the lane, the facts are read from the top.
        top = y + 22 if side < 0 else y - 22 - 23 * (len(mark.facts) - 1)
        for place, (text, decided) in enumerate(mark.facts):
            style = "label" if decided is None else f"decision {self._inks.get(decided, '')}"
            yield tag(style, x + 14, top + 23 * place, text)

    def _legend(self) -> Iterator[str]:
        x, y = MARGIN, self._bottom + 20
        lies = dict.fromkeys(mark.says for mark in self._marks.values() if mark.is_lie)
        keys = [(f"arrow {self._inks[says]} byzantine lie", f"lie: {says}") for says in lies][:INKS]
        if any(mark.is_byzantine and not mark.is_lie for mark in self._marks.values()):
            other = "other " if lies else ""
            keys.append(("arrow byzantine", f"{other}message of a Byzantine node"))
        usual = "message" if self._trace.run.fault.crashes else "message of an honest node"
        for style, words in (*keys, ("arrow", usual)):
            yield svg_line(f"{style} key", x, y - 5, x + 44, y - 5)
            yield svg_text("note", x + 52, y, words)
            x += 76 + len(words) * 8


def _lanes(trace: Trace, marks: Mapping[int, _Mark]) -> list[list[int]]:
    """Return the nodes of each lane: the faulty ones between the honest, and the silent in one."""
    run = trace.run
    involved = {mark.node for mark in marks.values()}
    involved |= {mark.sender for mark in marks.values() if mark.sender is not None}
    involved |= {node % run.config.nodes for node in trace.breach.nodes} if trace.breach else set()
    honest = sorted(
        involved.intersection(run.honest) or run.honest,
        key=lambda node: ([labels.get(node, 0) for labels in run.predicted], node),
    )
    middle = (len(honest) + 1) // 2
    lanes = [*honest[:middle], *sorted(involved.difference(run.honest)), *honest[middle:]]
    silent = [node for node in run.faulty if node not in involved]
    return [*([node] for node in lanes), *([silent] if silent else ())]
