"""A whole run as text for a terminal: summary, scope, steps, the nodes in the end, and the cause.

The summary of a violation is its tested cause (:mod:`.cause`), such as ``Node 0 lied, so node 1
decided A``.  A long run also has a sentence for each view (:mod:`.episode_sentences`).  The cause
is said again in the last lines, as only these stay on a screen.
"""

import re
import textwrap
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from poqi_common.public_calls import public_call
from poqi_common.terminal import SCREEN_ROWS
from poqi_common.words import briefly, counted, first_of
from poqi_core.history import Record
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import PAPER, PROFILES
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.causes import find_held_messages, steps_behind_violation
from poqi_traces.common_order import Order
from poqi_traces.counterfactuals.needed_faults import SHORT, Cause, cause_of
from poqi_traces.first_violation import NO_VIOLATION, judged
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.itf.migrations import NOT_READINGS
from poqi_traces.itf.unknown_rules import knows_rules
from poqi_traces.text.cause import cause_in_words
from poqi_traces.text.crashes import NodeCrash, find_crashes
from poqi_traces.text.episode_sentences import sentences
from poqi_traces.text.episodes import episodes
from poqi_traces.text.explanation import explanation
from poqi_traces.text.names import in_own_names, legend
from poqi_traces.text.steps import (
    Step,
    describe_step,
    learned_in_view,
    node_in_words,
    summary,
)
from poqi_traces.text.titles import headline
from poqi_traces.text.words import (
    letter,
    losses_in_words,
    node_names,
    pattern,
    rewards_in_words,
    time_in_words,
)
from poqi_traces.trace import Trace, TraceError

_NUMBER = re.compile(r"-?\d+")
_LABELS = re.compile(r"(?:\blabels? |\bpredicted |: )-?\d+(?: and -?\d+)*")
"""A regular expression for the labels in a sentence about a violation: ``label 0``, ``labels 0 and
1``, or ``(node: label, ...)``."""


def violation_summary(trace: Trace, cause: Cause) -> str:
    """Say which faults the violation needs, and what followed; empty if there is no violation."""
    if trace.breach is None:
        return ""
    words = cause_in_words(trace, cause, _effect(trace), _list_crashes(trace))
    return in_own_names(words, trace.run, models=True)


def short_summary(trace: Trace) -> str:
    """Describe the violation in one sentence, without the lies; empty if there is no violation."""
    if trace.breach is None:
        return ""
    trace = trace.up_to_violation()
    cause = cause_of(recorded_steps(trace))
    words = cause_in_words(trace, cause, _effect(trace), _list_crashes(trace), is_brief=True)
    return in_own_names(words, trace.run)


def mechanism(trace: Trace) -> str:
    """Say which rules make the violation possible; empty if no tested reason applies."""
    executed = recorded_steps(trace)
    steps = describe_steps(executed.trace, executed.steps)
    return opening(executed.trace, executed.steps, steps, cause_of(executed))[1]


def _list_crashes(trace: Trace) -> list[NodeCrash]:
    if not trace.run.fault.crashes:  # This spares a replay.
        return []
    return list(find_crashes(trace.run, recorded_steps(trace).steps))


def opening(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step], cause: Cause
) -> tuple[str, str, list[str]]:
    """Return the cause of the violation, why it works, and for a long run each view's sentence."""
    end = trace.violated_after
    trace, executed, steps = trace.up_to_violation(), executed[:end], steps[:end]
    if not knows_rules(trace.run.config):
        return violation_summary(trace, cause), "", []
    is_long = trace.breach is not None and sum(step.needed for step in steps) > SHORT
    views = sentences(trace, episodes(trace, executed, steps) if is_long else [])
    why = in_own_names(explanation(trace, executed, steps), trace.run)
    return violation_summary(trace, cause), why, [in_own_names(one, trace.run) for one in views]


def _effect(trace: Trace) -> str:
    return with_letters(trace.violation.conjunct)


def meaning(trace: Trace) -> str:
    """Return what the violated property promises."""
    if "property" in trace.unknown_settings:
        return "a property of another version of PoQI"
    return trace.violated_property.meaning


def reason(trace: Trace) -> str:
    """Return the sentence that describes the violation, with letters or names for the labels.

    Raises:
        TraceError: the trace shows no violation.
    """
    if (trace := judged(trace)).breach is None:
        raise TraceError(NO_VIOLATION)
    return in_own_names(_effect(trace), trace.run, models=True)


def with_letters(sentence: str) -> str:
    """Return a violation's stored text for the screen: ``label 0`` becomes ``label A``."""
    sentence = sentence.replace("no honest step is left", "no honest node can act any more")
    return _LABELS.sub(
        lambda found: _NUMBER.sub(lambda number: letter(int(number[0])), found[0]), sentence
    )


COMMAND = "found by"
"""The name of the setting that shows the command with which the run was found."""

_ORDERS = {
    Order.COMMON: "all nodes handle a round's messages in a common order",
    Order.LOST: "a common order at first, which this shortened run need not have",
}


def run_settings(trace: Trace) -> dict[str, str]:
    """Return the settings of a run as ``{name: text}``, omitting empty ones."""
    run, config = trace.run, trace.run.config
    quorum = f", quorum {config.quorum}" if knows_rules(config) else ""
    known = {
        "property": "" if trace.breach is None else f"{trace.breach.property}: {meaning(trace)}",
        "nodes": f"N = {config.nodes}, f = {config.faults}{quorum}",
        "Byzantine" if run.fault.forges else "faulty": _faulty(trace),
        "predictions": ", ".join(
            briefly([pattern(predicted, config.nodes) for predicted in run.predicted])
        )
        + f"   (one letter per node, from node 0; {_signs(run)})",
        **legend(run),
        "start": _start(run),
        "network": f"{_network(trace)}, from view {run.start_view}{_bounds(trace)}",
        "order": _ORDERS.get(trace.order, ""),
        "readings": _readings(trace),
        "edits": first_of(trace.edited_rules, 3),
        COMMAND: trace.origin.command,
        "recorded by": trace.origin.version and f"poqi {trace.origin.version}",
    }
    return {key: value for key, value in known.items() if value}


def _start(run: Run) -> str:
    """Say where the first states of an excerpt come from, and how they differ."""
    if run.excerpt is None:
        return ""
    alike: dict[str, list[int]] = {}
    for state in run.excerpt.states:
        parts = [f"view {state.view}", f"rewards {rewards_in_words(state.rewards)}"]
        parts += [f"open conflict sample {conflict.sample}" for conflict in state.conflicts]
        alike.setdefault(", ".join(parts), []).append(state.node)
    states = "; ".join(f"{node_names(nodes)}: {state}" for state, nodes in alike.items())
    return in_own_names(
        f"taken from the evaluation, before sample {run.start_sample} ({states}); properties "
        f"judge only sample {run.excerpt.sample}",
        run,
    )


def _signs(run: Run) -> str:
    """Return the legend for the symbols ``?`` and ``_`` in the patterns of a run."""
    silent = any(ABSTAINS in labels.values() for labels in run.predicted)
    return f"? is {run.fault.adjective}" + (", _ has no answer" if silent else "")


def _faulty(trace: Trace) -> str:
    fault = trace.run.fault
    nodes = node_names(trace.byzantine) if trace.byzantine else "none"
    return nodes if fault.forges else f"{nodes}; fault {fault.name}: {fault.meaning}"


def name_network(run: Run) -> str:
    """Return the name of the network; an excerpt does not store that of its evaluation."""
    is_of_replay = run.excerpt is not None and not run.has_rounds
    return run.network + " (only the network of the replay)" * is_of_replay


def _network(trace: Trace) -> str:
    run = trace.run
    if run.network != "lossy":
        return name_network(run)
    partition = "" if run.partition is None else f", partition {run.partition.text()}"
    losses = losses_in_words(
        run.losses, has_timers=run.config.has_timers or bool(trace.edited_rules)
    )
    return f"lossy ({losses}{partition})"


def _bounds(trace: Trace) -> str:
    run, samples = trace.run, trace.run.config.samples
    bounds = []
    if samples is not None:
        bounds.append(counted(samples, "sample"))
    if run.views is not None:
        bounds.append(f"at most {counted(run.views, 'view')} per sample")
    if run.ballots is not None:
        bounds.append(f"at most {counted(run.ballots, 'ballot')} per sample")
    return "".join(f"; {bound}" for bound in bounds)


def _readings(trace: Trace) -> str:
    usual = dict(PROFILES.get(trace.origin.profile, PAPER).items())
    changed = [
        f"{name} = {value}"
        for name, value in trace.run.config.readings.items()
        if value != usual[name] and name not in trace.unknown_settings
    ]
    changed += [
        f"{name} = {trace.unknown_settings[name]}"
        for name in trace.unknown_settings
        if name not in NOT_READINGS
    ]
    return f"profile {trace.profile_name}" + (f", but {', '.join(changed)}" if changed else "")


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


def describe_steps(trace: Trace, executed_steps: Sequence[ExecutedStep]) -> tuple[Step, ...]:
    """Describe every step of ``trace`` in its own names, given the steps of its replay."""
    return tuple(step.named(trace.run) for step in steps_in_letters(trace, executed_steps))


def steps_in_letters(trace: Trace, executed_steps: Sequence[ExecutedStep]) -> tuple[Step, ...]:
    """Describe every step of ``trace`` with letters for labels, given the steps of its replay."""
    if not knows_rules(trace.run.config):  # Only the rules know which step needs which other.
        return tuple(
            describe_step(trace.run, index, executed, needed=True)._replace(sent=())
            for index, executed in enumerate(executed_steps)
        )
    # A crash works by what it prevents, and so lies outside the causal past of the violation.
    crashes = (crash.step for crash in find_crashes(trace.run, executed_steps))
    needed = {*steps_behind_violation(trace, executed_steps), *crashes}
    held = find_held_messages(trace.run, executed_steps)
    return tuple(
        describe_step(trace.run, index, executed, needed=index in needed, due=held.get(index))
        for index, executed in enumerate(executed_steps)
    )


@public_call()
def story(trace: Trace) -> tuple[Step, ...]:
    """Describe every step of ``trace``.

    The text follows the recorded behaviour, even if this version of PoQI would act differently.
    """
    executed = recorded_steps(trace)
    return steps_in_letters(executed.trace, executed.steps)


@public_call()
def show(
    trace: Trace,
    *,
    everything: bool = False,
    style: Style = PLAIN,
    brief: bool = False,
    verbose: bool = False,
) -> str:
    """Describe ``trace`` as text.

    Only steps that the violation depends on are shown, unless ``everything`` is True.  With
    ``brief``, the text has only the violation, its cause and the views.  ``verbose`` adds the
    sentence on all that the search has covered.  A warning is included if this version of PoQI does
    not reproduce the trace.  A trace that states no property is judged by agreement, integrity and
    total order.
    """
    executed = recorded_steps(trace)
    trace = executed.trace
    steps = describe_steps(trace, executed.steps)
    outcome, why, views = opening(trace, executed.steps, steps, cause_of(executed))
    head = list(_opening_lines(trace, outcome, why, views, executed.caveat, style))
    if brief:
        rules = style.wrapped("", "", executed.remark_on_edits)
        if views and len(head) + len(rules) > SCREEN_ROWS:
            head += ["", *_opening_lines(trace, outcome, why, [], "", style)]
        return "\n".join([*head, *rules]) + "\n"
    shown = [step for step in steps if step.needed or everything]
    blocks = [
        [*head, *([""] if outcome or executed.caveat else []), *_settings(trace, style)],
        list(_scope(trace, style, is_verbose=verbose)),
        list(step_lines(shown, len(steps), trace.run, style)),
        list(_omitted(len(steps) - len(shown))),
        list(_ending(trace, style)),
        list(_waiting(trace.up_to_violation(), style)),
        list(_violation(trace, f"{outcome} {why}".strip(), style)),
    ]
    return "\n\n".join("\n".join(block) for block in blocks if block) + "\n"


def show_cause(trace: Trace, style: Style, *, has_mechanism: bool = True) -> str:
    """Return the lines with the violation and its cause; ``has_mechanism`` adds why it works."""
    executed = recorded_steps(trace)
    trace = executed.trace
    steps = describe_steps(trace, executed.steps)
    outcome, why, _ = opening(trace, executed.steps, steps, cause_of(executed))
    lines = _opening_lines(trace, outcome, why if has_mechanism else "", [], executed.caveat, style)
    return "\n".join(lines) + "\n"


def _opening_lines(
    trace: Trace, outcome: str, why: str, views: Sequence[str], caveat: str, style: Style
) -> Iterator[str]:
    yield style.painted(style.fact, headline(trace))
    yield from style.wrapped("", "", outcome)
    yield from style.wrapped("", "", why)
    for sentence in views:
        yield from style.wrapped("- ", "  ", sentence)
    yield from style.wrapped("", "", caveat)


def _settings(trace: Trace, style: Style) -> Iterator[str]:
    for key, value in run_settings(trace).items():
        first = f"  {key:<{_KEY - 2}}"
        if key == COMMAND:  # Users copy the command, so it is not wrapped.
            fits = len(first + value) <= style.width
            yield from [first + value] if fits else [first.rstrip(), f"    {value}"]
        else:
            yield from style.wrapped(first, " " * _KEY, value)


def step_lines(
    shown: Sequence[Step],
    total: int,
    run: Run,
    style: Style,
    cite: Callable[[Step], Sequence[str] | None] = lambda step: None,
) -> Iterator[str]:
    """Yield the lines for some of a run's ``total`` steps; ``cite`` gives places in the paper."""
    wide = len(str(total))
    inner = " " * (wide + 6)
    last_round: int | None = None
    for step in shown:
        if step.round != last_round and (heading := time_in_words(run, step.round)):
            yield f"{'':>{max(wide - 2, 0)}}{heading}"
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
        # No line may break within a citation.
        places = "; ".join(place.replace(" ", "~") for place in cite(step) or ())
        for line in style.wrapped(f"{inner}rules ", f"{inner}      ", places):
            yield style.painted(style.faint, line.replace("~", " "))


def _omitted(omitted: int) -> Iterator[str]:
    if omitted:
        steps = counted(omitted, "step")
        yield f"  (left out: {steps} that the violation does not need; see poqi show --all)"


def _ending(trace: Trace, style: Style) -> Iterator[str]:
    yield "in the end"
    end = trace.snapshots[-1]
    for node, state in end.nodes.items():
        parts = summary(trace.run.config, state, end.records.get(node, Record()))
        shown = parts if node in end.records else parts[:1]
        name = f"  node {node_in_words(node, trace.run)}  "
        yield from style.wrapped(name, " " * 12, in_own_names("; ".join(shown), trace.run))


def _violation(trace: Trace, cause: str, style: Style) -> Iterator[str]:
    if trace.breach is not None:
        breaks = f"{trace.breach.property} breaks at step {trace.violated_after}"
        yield style.painted(style.fact, breaks)
        yield from style.wrapped("  promised: ", "            ", meaning(trace))
        yield from style.wrapped("  but:      ", "            ", reason(trace))
        yield from style.wrapped("  cause:    ", "            ", cause)


def _waiting(trace: Trace, style: Style) -> Iterator[str]:
    """Describe what each undecided node of a stuck run has received, and what it still needs."""
    if (
        trace.breach is None
        or trace.breach.property != "termination"
        or "loop" in trace.unknown_settings
        or trace.run.loop is not None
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
            words = in_own_names("; ".join(known), trace.run)
            yield from style.wrapped(f"  {node_names(nodes)}: ", " " * 4, words)


def _scope(trace: Trace, style: Style, *, is_verbose: bool) -> Iterator[str]:
    """Yield a remark on the run; the sentence of a search mostly repeats the settings."""
    if is_verbose or not trace.origin.scope.startswith("Scope: "):
        yield from style.wrapped("", "", trace.origin.scope)
