"""Text in a sequence diagram: each node's predictions, and each step."""

from collections.abc import Callable, Sequence

from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Received
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.drawings.diagram_layout import (
    MOST_WIDE,
    Arrival,
    Lane,
    SequenceDiagram,
    ShownViolation,
    StepRow,
    svg_document,
)
from poqi_traces.files.steps_of_other_versions import recorded_steps
from poqi_traces.needed_steps import causes
from poqi_traces.text.letters import letter
from poqi_traces.text.step_text import Step, describe_steps
from poqi_traces.text.violation_text import headline, meaning, reason, violation_summary
from poqi_traces.trace import Trace


def svg(trace: Trace, *, everything: bool = False) -> str:
    """Draw ``trace`` as a self-contained SVG document.

    Only steps that the violation depends on are drawn, unless ``everything`` is True.  A warning is
    included if this version of PoQI does not reproduce the trace.
    """
    executed = recorded_steps(trace)
    trace = executed.trace
    drawn = Drawing(trace, executed.steps, everything=everything)
    return svg_document(
        drawn, headline(trace), (violation_summary(trace, drawn.steps), executed.caveat)
    )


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
        rows = [
            _row(trace, step, executed, every[step.number - 1].sending)
            for step, executed in zip(self.steps, executed_steps, strict=True)
            if step.needed or everything
        ]
        super().__init__(_lanes(trace.run), rows, len(self.steps), verdict, address=address)


def _lanes(run: Run) -> list[Lane]:
    lanes = []
    for node in range(run.config.nodes):
        labels = " ".join(letter(labels[node]) for labels in run.predicted if node in labels)
        role = labels or (run.fault.adjective if run.config.nodes <= MOST_WIDE else "?")
        lanes.append(Lane(f"node {node}", str(node), role, node in run.honest))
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
        is_idle=executed.after == executed.before,
        heading="" if trace.run.network == "asynchronous" else f"round {step.round}",
    )


def _changes_record(executed: ExecutedStep) -> bool:
    return extend_record(Record(), executed.outputs, executed.after, EVERY_FACET) != Record()
