"""A partially synchronous run that never ends, as a slide.

The table has a column for the time before the network is timely, one for the time up to the loop,
and then the loop, with a column for each ballot that nodes leave in it.  The first two say where
each node has got to.  The others say what it refuses or waits for.
"""

from collections.abc import Iterator, Sequence

from poqi_core.messages.events import Received
from poqi_core.node.state import NodeState, finished
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.endless_runs import steps_of_loop
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.drawings.frame import Slide, numbers
from poqi_traces.drawings.table import Cell, CellLine, Row, table_slide
from poqi_traces.text.endless import arrivals, last_states
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.waiting import next_in_ballot, refusal, waits_for
from poqi_traces.trace import Trace

_LEGEND = "Numbers are nodes. The first two columns say where a node has got to."


def endless_slide(
    trace: Trace, executed: Sequence[ExecutedStep], sentences: Sequence[str]
) -> Slide:
    """Draw a run that ends in a loop, or in a deadlock of the timely network."""
    table = _EndlessTable(trace, executed)
    alike: dict[tuple[bool, Row], list[int]] = {}
    for node in (*trace.run.faulty, *trace.run.honest):
        alike.setdefault((node in trace.run.honest, table.row(node)), []).append(node)
    rows = [(nodes, row) for (_, row), nodes in alike.items()]
    return table_slide(trace, sentences, [([], tuple(table.headings())), *rows], _LEGEND)


class _EndlessTable:
    """The cells of the table."""

    def __init__(self, trace: Trace, executed: Sequence[ExecutedStep]) -> None:
        self._trace = trace
        self._run = trace.run
        self._executed = executed
        untimely = sum(step.delivery.round == 0 for step in executed)
        before_loop = len(executed) - len(steps_of_loop(trace.run))
        self._spans = [range(untimely), range(untimely, before_loop)]
        """The steps of the columns before the loop."""
        self._repeated = executed[before_loop:]
        self._last = last_states(trace, executed)
        ends = trace.snapshots[-1].nodes
        self._left = [state for state in self._last if state != ends[state.node]]
        """The nodes as they leave a ballot in the loop."""
        self._ballots = sorted({(state.sample, state.ballots.ballot) for state in self._left})

    def headings(self) -> Iterator[Cell]:
        yield CellLine("name", "before the network is timely"), CellLine("note", "time 0")
        yield CellLine("name", "the network is timely"), CellLine("note", "from time 1 on")
        if not self._repeated:
            yield CellLine("lie needed", "deadlock"), CellLine("note", "nothing happens any more")
        elif not self._ballots:
            yield (
                CellLine("lie needed", "the loop"),
                CellLine("note", "the same steps, again and again"),
            )
        for sample, ballot in self._ballots:
            state = next(one for one in self._left if one.sample == sample)
            leader = leader_of(self._run.config, state, ballot)
            style = "note" if leader in self._run.honest else "lie"
            yield (
                CellLine("lie needed", "the loop"),
                CellLine("name", self._place(sample, ballot)),
                CellLine(style, f"leader: node {leader}"),
            )

    def row(self, node: int) -> Row:
        if node not in self._run.honest:
            steps = [self._executed[span.start : span.stop] for span in self._spans]
            return tuple(tuple(_lies(node, some)) for some in (*steps, *self._steps_of_columns()))
        before = [tuple(self._reached(node, span)) for span in self._spans]
        own = {(one.sample, one.ballots.ballot): one for one in self._left if one.node == node}
        if not own:
            return (*before, tuple(self._staying(node)), *[()] * (len(self._ballots) - 1))
        loop = (tuple(self._leaving(own[key])) if key in own else () for key in self._ballots)
        return (*before, *loop)

    def _steps_of_columns(self) -> list[list[ExecutedStep]]:
        """Return the steps of each column of the loop; its last ballot is its first once more."""
        columns: list[list[ExecutedStep]] = [[] for _ in range(max(1, len(self._ballots)))]
        for step in self._repeated:
            key = step.before.sample, step.before.ballots.ballot
            columns[self._ballots.index(key) if key in self._ballots else 0].append(step)
        return columns

    def _place(self, sample: int, ballot: int) -> str:
        return f"sample {sample}, " * (len(self._run.predicted) > 1) + f"ballot {ballot}"

    def _reached(self, node: int, span: range) -> Iterator[CellLine]:
        """Say where a node is after the steps ``span``."""
        state = self._trace.snapshots[span.stop].nodes[node]
        if finished(self._run.config, state):
            yield CellLine("", "has decided")
            return
        yield CellLine("", f"in {self._place(state.sample, state.ballots.ballot)}")
        if state.ballots.lock is not None:
            yield CellLine("note", f"locked in ballot {state.ballots.lock.ballot}")

    def _obstacle(self, state: NodeState, waiting: str) -> CellLine:
        if refused := refusal(self._run.config, state, arrivals(state.node, self._executed)):
            return CellLine("lie needed", f"refuses {refused}")
        return CellLine("name", waiting)

    def _leaving(self, state: NodeState) -> Iterator[CellLine]:
        # The next line says how the node goes on instead.
        _, needed = next_in_ballot(self._run.config, state)
        yield self._obstacle(state, f"waits for {needed}")
        yield CellLine("note", "changes the ballot")

    def _staying(self, node: int) -> Iterator[CellLine]:
        for state in self._last:
            if state.node == node:
                awaited = waits_for(self._run.config, state)
                yield self._obstacle(state, f"waits forever for {awaited}")
        outputs = (
            output
            for step in self._repeated
            if step.delivery.node == node
            for output in step.outputs
        )
        sent = (type(output.message) for output in outputs if isinstance(output, Send))
        for kind in dict.fromkeys(sent):
            yield CellLine("note", f"resends its {name_in_words(kind).replace('-', ' ')}")


def _lies(liar: int, steps: Sequence[ExecutedStep]) -> Iterator[CellLine]:
    """Yield each kind of message that a faulty node sends in ``steps``, with its receivers."""
    receivers: dict[str, set[int]] = {}
    for (node, event, _), *_ in steps:
        if isinstance(event, Received) and event.sender == liar:
            receivers.setdefault(name_in_words(type(event.message)), set()).add(node)
    for kind, nodes in receivers.items():
        yield CellLine("lie", f"{kind.replace('-', ' ')} to {numbers(nodes)}")
    if not receivers:
        yield CellLine("lie", "sends nothing")
