"""A selected part of a run: the steps of one node, or the states of the nodes after one step.

The phrases are those of :mod:`.steps` and :mod:`.waiting`.  Each step also cites the paper.
"""

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import NamedTuple

from poqi_common.words import counted, joined
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Crash, Received
from poqi_core.node.step_outputs import AppliedRule
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.itf.unknown_rules import knows_rules
from poqi_traces.text.names import in_own_names, model_name
from poqi_traces.text.run import Style, step_lines, steps_in_letters
from poqi_traces.text.steps import Step, learned_in_view, message_in_words, node_in_words, summary
from poqi_traces.text.titles import headline
from poqi_traces.text.untaken import UntakenMessage, describe_untaken, find_untaken
from poqi_traces.text.waiting import NOTHING, waits_for
from poqi_traces.text.words import node_names
from poqi_traces.trace import Trace

_COLUMNS, _ROWS = 80, 24
"""The screen on which the state of one node should fit."""

_LONG_FRACTION = re.compile(r"\b(\d+)/(\d{3,})\b")
"""A reward that was halved many times.  In an evaluation it can have hundreds of digits."""

_INFERRED = "The outputs of the steps are only inferred, so no rule of the paper is named."


class DescribedState(NamedTuple):
    """The state of a node after a step.

    Attributes:
        state: phrases whose subject is the node, such as "predicts A".
        changed: those of the phrases that did not apply before the step.
    """

    node: int
    state: tuple[str, ...]
    changed: tuple[str, ...]


class Selection:
    """The part of a run that ``poqi show --node`` and ``--step`` select."""

    def __init__(self, trace: Trace, node: int | None, step: int | None) -> None:
        """Select a ``node``, a ``step`` or both, which must exist; step 0 is the start."""
        self._recorded = recorded_steps(trace)
        self._trace, self._run = self._recorded.trace, self._recorded.trace.run
        self._node, self._step = node, step
        every = steps_in_letters(self._trace, self._recorded.steps)
        self._steps = [described for described in every if self._is_selected(described)]

    def _is_selected(self, step: Step) -> bool:
        if self._step is not None:
            return step.number == self._step
        if self._node in self._trace.snapshots[0].nodes:
            return step.node in self._list_nodes()
        return step.byzantine == self._node

    def _list_nodes(self) -> list[int]:
        """Return the selected nodes.  In old traces node 0 can run twice, as 0 and N."""
        count = self._run.config.nodes
        every = sorted({*range(count), *self._trace.snapshots[0].nodes})
        return [node for node in every if self._node in (None, node % count)]

    def _cite(self, step: Step) -> list[str] | None:
        """Return the places in the paper of the rules that ``step`` applied; None if unknown."""
        if self._recorded.is_inferred:
            return None
        outputs = self._recorded.steps[step.number - 1].outputs
        clauses = (output.clause for output in outputs if isinstance(output, AppliedRule))
        return list(dict.fromkeys(clause.value.partition(":")[0] for clause in clauses))

    def _describe_states(self, number: int) -> Iterator[DescribedState]:
        for node in self._list_nodes():
            before = self._describe_node(node, max(number - 1, 0))
            after = self._describe_node(node, number)
            changed = tuple(phrase for phrase in after if phrase not in before)
            yield DescribedState(node, after, changed)

    def _describe_node(self, node: int, number: int) -> tuple[str, ...]:
        """Describe ``node`` after so many steps."""
        config, snapshot = self._run.config, self._trace.snapshots[number]
        state = snapshot.nodes.get(node)
        if state is None and self._run.fault.forges:
            return ("has no state, as it need not follow the protocol",)
        if state is None:
            return "takes no step in this run", f"waits for {NOTHING}"
        record, has_crashed = Record(), False
        # A trace stores no record for a node that can crash.
        for taken in self._recorded.steps[:number]:
            if taken.delivery.node == node:
                record = extend_record(record, taken.outputs, taken.after, EVERY_FACET)
                has_crashed |= isinstance(taken.delivery.event, Crash)
        place, decisions, rewards = summary(config, state, snapshot.records.get(node, record))
        phrases = [place, *learned_in_view(config, state._replace(early=())), rewards, decisions]
        if state.early:
            phrases.append(f"keeps {counted(len(state.early), 'message')} for later")
        if has_crashed:
            return *phrases, "has crashed", f"waits for {NOTHING}"
        if not knows_rules(config):
            return (*phrases,)
        return *phrases, f"waits for {waits_for(config, state)}"

    def fields(self) -> dict[str, object]:
        """Return the JSON fields that replace or join those of the whole run."""
        states = () if self._step is None else self._describe_states(self._step)
        fields: dict[str, object] = {
            "node": self._node,
            "step": self._step,
            "inferred": self._recorded.is_inferred,
            "steps": [{**step._asdict(), "rules": self._cite(step)} for step in self._steps],
            "states": [state._asdict() for state in states],
        }
        if self._step is None:
            fields["never_taken"] = [one._asdict() for one in self._list_untaken()]
        return fields

    def _list_untaken(self) -> list[UntakenMessage]:
        """Return the messages that the selected node never took; none if sends are inferred."""
        node = self._list_nodes()[0]
        if node not in self._trace.snapshots[0].nodes or self._recorded.is_inferred:
            return []
        return find_untaken(self._run, self._recorded.steps, node)

    def text(self, style: Style) -> str:
        """Return the selection as text, at most 80 columns wide."""
        style = style._replace(width=min(style.width, _COLUMNS))
        if self._step is None:
            return "\n".join(self._side_lines(style))
        lines = [*self._state_lines(self._step, style, is_compact=False)]
        if self._node is not None and len(lines) > _ROWS:
            lines = [*self._state_lines(self._step, style, is_compact=True)]
        return "\n".join(lines)

    def _side_lines(self, style: Style) -> Iterator[str]:
        """Yield a node's steps and what it never took; for a liar, the arrivals of its messages."""
        (node, *_), count = self._list_nodes(), len(self._steps)
        has_state = node in self._trace.snapshots[0].nodes
        if has_state:
            part = f"{self._name(node)} takes {counted(count, 'step')}"
        elif count:
            part = f"messages of {self._name(node)} arrive in {counted(count, 'step')}"
        else:
            part = f"{self._name(node)} takes no step, and no message of it arrives"
        yield from self._heading(f"{headline(self._trace)}; {part}", style)
        if count and not has_state:
            yield ""
            for sentence in self._describe_arrivals():
                yield from style.wrapped("  ", " " * 6, in_own_names(sentence, self._run))
        yield from self._step_lines(self._steps, style)
        if untaken := self._list_untaken():
            yield ""
            yield from style.wrapped("", "", f"messages that {self._name(node)} never took")
            for sentence in describe_untaken(untaken):
                yield from style.wrapped("  ", " " * 6, in_own_names(sentence, self._run))

    def _describe_arrivals(self) -> Iterator[str]:
        """Yield each message of a liar, with the nodes that it reached, be it without effect."""
        arrivals: dict[Received, list[Step]] = {}
        for step in self._steps:
            event = self._run.deliveries[step.number - 1].event
            assert isinstance(event, Received), "a liar's side has only its messages"
            arrivals.setdefault(event, []).append(step)
        for event, steps in arrivals.items():
            nodes = node_names(sorted({step.node for step in steps}))
            numbers = joined([str(step.number) for step in steps])
            when = f"step{'s' * (len(steps) > 1)} {numbers}"
            yield f"{message_in_words(event.message, event.sender)}: reached {nodes} ({when})"

    def _state_lines(self, number: int, style: Style, *, is_compact: bool) -> Iterator[str]:
        """Yield a step and the states after it; compact lines have only the step's event."""
        position = f"step {number} of {self._trace.steps}"
        title = f"after {position}; * marks what it changed" if number else f"{position}: the start"
        yield from self._heading(title, style)
        events = [step._replace(changes=(), sent=()) for step in self._steps]
        yield from self._step_lines(events if is_compact else self._steps, style)
        for node, state, changed in self._describe_states(number):
            yield ""
            yield from style.wrapped("", "", self._name(node))
            rows = [("  * " if phrase in changed else "    ", phrase) for phrase in state]
            if is_compact:
                unchanged = [phrase for phrase in state if phrase not in changed]
                rows = [("    ", "; ".join(unchanged)), ("  * ", "; ".join(changed))]
            for mark, words in rows:
                named = in_own_names(_round_rewards(words), self._run)
                yield from style.wrapped(mark, " " * 6, named)

    def _heading(self, title: str, style: Style) -> Iterator[str]:
        yield from (style.painted(style.fact, line) for line in style.wrapped("", "", title))
        if self._recorded.is_inferred:
            yield from style.wrapped("", "", self._recorded.caveat)
            yield from style.wrapped("", "", _INFERRED)

    def _step_lines(self, steps: Sequence[Step], style: Style) -> Iterator[str]:
        if steps:
            yield ""
        rounded = (step._replace(changes=(*map(_round_rewards, step.changes),)) for step in steps)
        named = [step.named(self._run) for step in rounded]
        yield from step_lines(named, self._trace.steps, self._run, style, self._cite)

    def _name(self, node: int) -> str:
        name, model = f"node {node_in_words(node, self._run)}", model_name(self._run, node)
        return f"{name} ({model})" if model else name


def _round_rewards(phrase: str) -> str:
    """Write each long fraction with three digits, such as ``~6.23``."""
    return _LONG_FRACTION.sub(lambda found: f"~{Decimal(found[1]) / Decimal(found[2]):.3g}", phrase)
