"""Record a run as a trace, replay it, and report where the replay differs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass

from poqi_common.words import counted
from poqi_core.properties import Property, Violation, property_named
from poqi_core.runs.possible_events import DepartureError, ExecutedStep, Execution
from poqi_core.runs.run import Run
from poqi_core.version import __version__
from poqi_traces.itf.migrations import unknown_settings_error
from poqi_traces.trace import Breach, Origin, Snapshot, Trace, TraceError


def record(
    run: Run,
    property_name: str | None,
    *,
    profile: str = "paper",
    scope: str = "",
    command: str = "",
) -> Trace:
    """Record ``run`` as a trace.

    ``property_name`` is the property that is violated after the last step; None if the trace only
    shows a run.  ``scope`` says what the search covered, as a sentence.

    Raises:
        TraceError: the property is not violated at the end, or is violated before the end.
        DepartureError: an event was not possible.
    """
    snapshots: list[Snapshot] = []
    violation: Violation | None = None
    for _, snapshot, violation in _executed(run, property_name):
        if violation is not None and len(snapshots) < len(run.deliveries):
            steps = counted(len(snapshots), "step")
            raise TraceError(f"{property_name} is already violated after {steps}")
        snapshots.append(snapshot)
    breach = None
    if property_name is not None:
        if violation is None:
            raise TraceError(f"the run does not violate {property_name}")
        breach = Breach(property_name, *violation)
    origin = Origin(__version__, profile, _one_line(scope), _one_line(command))
    return Trace(run, breach, origin, tuple(snapshots))


def replay(trace: Trace) -> tuple[ExecutedStep, ...]:
    """Rerun the protocol on the events of ``trace``, and return the steps.

    Raises:
        DepartureError: a state differs from the file, the recorded violation is not reproduced, or
            an event is impossible.  The error names the step.
    """
    if trace.unknown_settings:
        raise DepartureError(0, unknown_settings_error(trace.unknown_settings))
    steps: list[ExecutedStep] = []
    name = None if trace.breach is None else trace.breach.property
    for number, (step, snapshot, violation) in enumerate(_executed(trace.run, name)):
        reason = _difference(trace.snapshots[number], snapshot)
        claimed = None if number < trace.steps or trace.breach is None else trace.breach[1:]
        if reason is None and violation != claimed:
            found = "not violated here" if violation is None else f"violated: {violation.conjunct}"
            reason = f"in the replay {name} is {found}"
        if reason is not None:
            raise DepartureError(number, reason)
        steps += [] if step is None else [step]
    return tuple(steps)


def violation_now(entry: Property, execution: Execution) -> Violation | None:
    """Return how the run so far violates the property ``entry``, or None if it does not.

    Properties with ``when_stuck`` are violated only if no honest node can take another step.
    """
    violation = execution.violation(entry)
    if violation is not None and entry.when_stuck:
        if next(execution.honest_steps(), None) is not None:
            return None
    return violation


def _executed(
    run: Run, property_name: str | None
) -> Iterator[tuple[ExecutedStep | None, Snapshot, Violation | None]]:
    """Yield ``(step, state after it, violation or None)`` for each state of ``run``.

    The initial state comes first, with None as its step.
    """
    entry = None if property_name is None else property_named(property_name)
    execution = Execution(run)
    for delivery in (None, *run.deliveries):
        step = None if delivery is None else execution.perform(delivery)
        snapshot = Snapshot(delivery, dict(execution.states), dict(execution.records))
        yield step, snapshot, None if entry is None else violation_now(entry, execution)


def _difference(in_file: object, on_core: object, path: str = "") -> str | None:
    """Describe the first difference between a recorded and a replayed value; None if equal."""
    if in_file == on_core:
        return None
    mine, theirs = _parts(in_file), _parts(on_core)
    if mine.keys() == theirs.keys():
        for name, part in mine.items():
            if part != theirs[name]:
                return _difference(part, theirs[name], path + name)
    one, other = (f"{value!s:.60}" for value in (in_file, on_core))
    return f"{path.removeprefix('.')} is {one} in the file and {other} in the replay"


def _parts(value: object) -> dict[str, object]:
    """Return the parts of a tuple, mapping or record, keyed by accessor: ``[0]``, ``.view``."""
    if isinstance(value, Mapping):
        return {f"[{key}]": part for key, part in value.items()}
    if isinstance(value, tuple) and not hasattr(value, "_fields"):
        return {f"[{index}]": part for index, part in enumerate(value)}
    names: Sequence[str] = getattr(value, "_fields", ())
    if is_dataclass(value):
        names = [field.name for field in fields(value)]
    return {f".{name}": getattr(value, name) for name in names}


def _one_line(text: str) -> str:
    """Replace line breaks and other unprintable characters in ``text`` by their escapes."""
    return "".join(letter if letter.isprintable() else ascii(letter)[1:-1] for letter in text)
