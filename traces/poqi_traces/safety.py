"""What becomes of a violation of safety under other rules: it stays, it ends, or that is unknown.

Other rules may only delay a disagreement, for example until a timer expires.  So the run is played
out (:mod:`.playout`), and the violation has ended only if no honest step is left within the views,
ballots and samples of the trace.
"""

from collections.abc import Sequence

from poqi_common.words import counted
from poqi_core.properties import Property, property_named
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.deadlocks import UndeterminedError, describe_bound, list_nodes_at_bound
from poqi_traces.playout import Timing, play_out
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.names import in_own_names


def has_unreachable_start(run: Run) -> bool:
    """Return whether honest nodes begin with differences that the rules of ``run`` never cause.

    The repaired protocols compute views and rewards from agreed evidence.  Nodes that differ in
    them can decide differently, and that is no fault of the repair.
    """
    starts = {(state.view, state.rewards) for state in map(run.initial_state, run.honest)}
    return run.config.uses_evidence and len(starts) > 1


def play_to_a_violation(run: Run, entry: Property, recorded: Sequence[ExecutedStep]) -> PoqiRun:
    """Follow ``run`` as a plan: up to a violation of ``entry``, or until no honest step is left.

    Without rounds, added steps can come late or early, and either may hide the violation.  So each
    :class:`.Timing` is played.  Without a violation, the result is the first of these runs.

    Raises:
        UndeterminedError: no schedule violates the property, but one does not reach its end.
    """
    doubt, played = "", []
    for timing in [Timing.LAST] if run.has_rounds else Timing:
        ongoing = PoqiRun.for_trying(run, entry)
        if not play_out(run, ongoing, recorded, timing):
            doubt = f"it has not ended after {counted(ongoing.length, 'step')}"
        if ongoing.violated():
            return ongoing
        doubt = doubt or _why_open(ongoing)
        played.append(ongoing)
    if doubt:
        raise UndeterminedError(doubt)
    return played[0]


def _why_open(ongoing: PoqiRun) -> str:
    """Say why the end of an excerpt does not settle its sample; empty if it does."""
    run = ongoing.run
    if run.excerpt is None:
        return ""
    sample = run.excerpt.sample
    states = (ongoing.states[node] for node in run.honest)
    if not any(state.sample < sample or sample in dict(state.conflicts) for state in states):
        return ""
    return in_own_names(f"sample {sample} waits for a decision that lies outside the trace", run)


def describe_end(ongoing: PoqiRun) -> str:
    """Say how a run without further honest steps has ended."""
    steps = counted(ongoing.length, "step")
    if outside := list_nodes_at_bound(ongoing):
        return f"after {steps}, {describe_bound(ongoing.run, outside)}"
    if (waiting := ongoing.violation(property_named("termination"))) is not None:
        return in_own_names(f"after {steps}, {waiting.conjunct}", ongoing.run)
    return f"all honest nodes finish after {steps}"
