"""Terminal output of a run: colours, sections, and the note on omitted steps."""

import textwrap
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_core.history import Record
from poqi_core.runs.run import Run
from poqi_traces.files.steps_of_other_versions import recorded_steps
from poqi_traces.text.lists_in_words import counted, node_names
from poqi_traces.text.message_text import node_in_words
from poqi_traces.text.settings_text import (
    COMMAND,
    run_settings,
)
from poqi_traces.text.step_text import Step, describe_steps, learned_in_view, summary
from poqi_traces.text.violation_text import headline, meaning, reason, violation_summary
from poqi_traces.trace import Trace

_KEY = 14
"""The width of the column with the names of settings, in characters."""


class Style(NamedTuple):
    """The line width and the colour escape sequences for terminal output."""

    width: int = 96
    """The maximum line length, in characters."""
    faulty: str = ""
    fact: str = ""
    faint: str = ""
    reset: str = ""

    def painted(self, colour: str, text: str) -> str:
        """Return ``text`` in one of the colours of this style."""
        return f"{colour}{text}{self.reset}" if colour else text

    def wrapped(self, first: str, rest: str, text: str) -> list[str]:
        """Wrap ``text``, prefixing the first line with ``first`` and the others with ``rest``."""
        return textwrap.wrap(
            text,
            self.width,
            initial_indent=first,
            subsequent_indent=rest,
            break_on_hyphens=False,
            break_long_words=False,
        )


PLAIN = Style()
"""The style without colours."""
ANSI = Style(faulty="\x1b[31m", fact="\x1b[1m", faint="\x1b[2m", reset="\x1b[0m")
"""The style with colours, for terminals."""


def show(trace: Trace, *, everything: bool = False, style: Style = PLAIN) -> str:
    """Describe ``trace`` as text.

    Only steps that the violation depends on are shown, unless ``everything`` is True.  A warning is
    included if this version of PoQI does not reproduce the trace.
    """
    executed = recorded_steps(trace)
    trace = executed.trace
    steps = describe_steps(trace, executed.steps)
    shown = [step for step in steps if step.needed or everything]
    blocks = [
        list(_header(trace, steps, executed.caveat, style)),
        list(_steps(shown, len(steps), trace.run, style)),
        list(_omitted(len(steps) - len(shown))),
        list(_ending(trace, style)),
        list(_violation(trace, style)),
        list(_waiting(trace, style)),
        list(_scope(trace, style)),
    ]
    return "\n\n".join("\n".join(block) for block in blocks if block) + "\n"


def _header(trace: Trace, steps: Sequence[Step], caveat: str, style: Style) -> Iterator[str]:
    yield style.painted(style.fact, headline(trace))
    sentences = [violation_summary(trace, steps), caveat]
    for sentence in filter(None, sentences):
        yield from style.wrapped("", "", sentence)
    if any(sentences):
        yield ""
    for key, value in run_settings(trace).items():
        first = f"  {key:<{_KEY - 2}}"
        if key == COMMAND:  # Users copy the command, so it is not wrapped.
            yield first + value
        else:
            yield from style.wrapped(first, " " * _KEY, value)


def _steps(shown: list[Step], total: int, run: Run, style: Style) -> Iterator[str]:
    wide = len(str(total))
    inner = " " * (wide + 6)
    last_round: int | None = None
    for step in shown:
        if run.network != "asynchronous" and step.round != last_round:
            yield f"{'round':>{wide + 3}} {step.round}"
            last_round = step.round
        colour = "" if step.byzantine is None else style.faulty
        for line in style.wrapped(f"  {step.number:>{wide}}  ", inner, step.what):
            yield style.painted(colour, line)
        if step.changes:
            fact = any(change.startswith(("DECIDES", "REJECTS")) for change in step.changes)
            for line in style.wrapped(inner, inner, "; ".join(step.changes)):
                yield style.painted(style.fact if fact else "", line)
        for sent in step.sent:
            for line in style.wrapped(f"{inner}sends ", f"{inner}      ", sent):
                yield style.painted(style.faint, line)


def _omitted(omitted: int) -> Iterator[str]:
    if omitted:
        steps = counted(omitted, "step")
        yield f"  (left out: {steps} that the violation does not need; see --all)"


def _ending(trace: Trace, style: Style) -> Iterator[str]:
    yield "in the end"
    end = trace.snapshots[-1]
    for node, state in end.nodes.items():
        parts = summary(trace.run.config, state, end.records.get(node, Record()))
        shown = parts if node in end.records else parts[:1]
        name = f"  node {node_in_words(node, trace.run)}  "
        yield from style.wrapped(name, " " * 12, "; ".join(shown))


def _violation(trace: Trace, style: Style) -> Iterator[str]:
    if trace.breach is not None:
        yield style.painted(style.fact, f"{trace.breach.property} breaks at step {trace.steps}")
        yield from style.wrapped("  promised: ", "            ", meaning(trace))
        yield from style.wrapped("  but:      ", "            ", reason(trace))


def _waiting(trace: Trace, style: Style) -> Iterator[str]:
    """Describe what each undecided node of a stuck run has received, and what it still needs."""
    if (
        trace.breach is None
        or trace.breach.property != "termination"
        or "loop" in trace.unknown_settings
    ):
        return
    alike: dict[tuple[str, ...], list[int]] = {}
    for node in trace.breach.nodes:
        known = learned_in_view(trace.run.config, trace.snapshots[-1].nodes[node])
        alike.setdefault(known, []).append(node)
    if any(alike):
        yield "what they know when no more messages can arrive"
    for known, nodes in alike.items():
        if known:
            yield from style.wrapped(f"  {node_names(nodes)}: ", " " * 4, "; ".join(known))


def _scope(trace: Trace, style: Style) -> Iterator[str]:
    if trace.origin.scope:
        yield from style.wrapped("", "", trace.origin.scope)
