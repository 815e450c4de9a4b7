"""What becomes of a recorded deadlock under other rules: it stays, it ends, or that is unknown.

Nodes that can take a step where the record ends may be stuck a few steps later.  So the run is
played out (:mod:`.playout`), and a deadlock has ended only if all honest nodes then finish.
"""

from collections.abc import Sequence
from dataclasses import replace

from poqi_common.words import counted
from poqi_core.messages.events import NextSample
from poqi_core.node.state import finished
from poqi_core.properties import is_termination
from poqi_core.runs.endless_runs import confirmed_shift
from poqi_core.runs.partial_synchrony import TIMEOUT
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Loop, Run
from poqi_traces.playout import IDLE_TIME, play_out
from poqi_traces.poqi_run import PoqiRun, needs_other_samples
from poqi_traces.text.names import in_own_names
from poqi_traces.text.words import node_names


class UndeterminedError(Exception):
    """A replay cannot tell whether a violation ends: the run leaves its bounds, or goes on."""


def play_to_the_end(
    run: Run, exact: PoqiRun, recorded: Sequence[ExecutedStep]
) -> tuple[PoqiRun, bool]:
    """Return the whole run under the rules of ``run``, and whether it violates its property.

    ``exact`` has taken those of the ``recorded`` steps that these rules allow in their place.  That
    can miss a lie or a crash, so the record is also followed as a plan.  Both runs must end well.

    Raises:
        UndeterminedError: no run violates the property, but one does not reach its end.
    """
    (entry,) = exact.properties
    attempts = [(run, PoqiRun.for_trying(run, entry))]
    if not _changes_samples_too_early(run, exact):
        attempts.insert(0, (_with_steps(run, exact.executed_steps), exact))
    doubts = []
    for plan, ongoing in attempts:
        try:
            if _ends_in_violation(plan, ongoing, recorded):
                return ongoing, True
        except UndeterminedError as doubt:
            doubts.append(doubt)
    if doubts:
        raise doubts[0]
    return ongoing, False


def as_endless_run(run: Run, steps: Sequence[ExecutedStep]) -> Run:
    """Return ``run`` with these steps.  A loop that no longer repeats becomes a time of silence."""
    again = _with_steps(run, steps)
    if run.loop is None or confirmed_shift(again) is not None:
        return again
    start = max((step.delivery.round for step in steps), default=0) + IDLE_TIME
    return replace(again, loop=Loop(start, start + TIMEOUT))


def _with_steps(run: Run, steps: Sequence[ExecutedStep]) -> Run:
    return replace(run, deliveries=tuple(step.delivery for step in steps))


def _changes_samples_too_early(run: Run, exact: PoqiRun) -> bool:
    """Return whether an excerpt may go on to a sample only because the old rules were done."""
    if run.excerpt is None or len(run.predicted) == 1:
        return False
    gives_up = any(isinstance(delivery.event, NextSample) for delivery in run.deliveries)
    return gives_up or exact.length < len(run.deliveries)


def _ends_in_violation(plan: Run, ongoing: PoqiRun, recorded: Sequence[ExecutedStep]) -> bool:
    (entry,) = ongoing.properties
    has_followed = ongoing.length == len(plan.deliveries)
    if has_followed and ongoing.violation(entry) and confirmed_shift(plan) is not None:
        return True
    if not play_out(plan, ongoing, recorded):
        raise UndeterminedError(f"it has not ended after {counted(ongoing.length, 'step')}")
    violation = ongoing.violation(entry)
    if violation is None and is_termination(entry):
        return False
    if outside := list_nodes_at_bound(ongoing):
        raise UndeterminedError(describe_bound(plan, outside))
    if violation is None:
        return False
    if needs_other_samples(ongoing, entry):
        assert plan.excerpt is not None
        waits = f"sample {plan.excerpt.sample} waits for a decision that lies outside the trace"
        raise UndeterminedError(in_own_names(waits, plan))
    if ongoing.clock is None:
        is_stuck = bool(ongoing.violated())
    else:
        is_stuck = confirmed_shift(as_endless_run(plan, ongoing.executed_steps)) is not None
    if not is_stuck:
        raise UndeterminedError("its nodes have neither finished nor stopped for good")
    return True


def list_nodes_at_bound(ongoing: PoqiRun) -> list[int]:
    """Return the honest nodes that have stopped only at the run's bound on views or ballots."""
    run, states = ongoing.run, ongoing.states
    working = (node for node in run.honest if not finished(run.config, states[node]))
    return [node for node in working if not run.is_within_limits(states[node])]


def describe_bound(run: Run, nodes: Sequence[int]) -> str:
    """Say at which bound of ``run`` these nodes have stopped."""
    bound, unit = (run.ballots, "ballot") if run.config.has_ballots else (run.views, "view")
    most = counted(bound or 0, unit)
    return f"{node_names(nodes)} would need more than the trace's {most} for a sample"
