"""Record a run as a trace, replay it, and report where the replay differs."""

from collections.abc import Mapping
from dataclasses import replace

from poqi_common.core_edits import digest_edits, edited_rules
from poqi_common.public_calls import public_call
from poqi_common.words import counted
from poqi_core.properties import IN_TRACES, Property, property_named
from poqi_core.runs.possible_events import DepartureError, ExecutedStep
from poqi_core.runs.run import Run
from poqi_core.version import __version__
from poqi_traces.common_order import Order
from poqi_traces.first_violation import judged
from poqi_traces.itf.inferred_steps import inferred_steps
from poqi_traces.itf.migrations import ADDED_TYPES, unknown_settings_error
from poqi_traces.ongoing import replay_steps
from poqi_traces.other_rules import replay_deadlock_under, replay_under, with_other_rules
from poqi_traces.outcome_types import blaming_outcome
from poqi_traces.poqi_run import PoqiRun, RecordedStep
from poqi_traces.trace import Breach, Origin, Trace, TraceError


@public_call()
def record(
    run: Run,
    property_name: str | Property | None,
    *,
    profile: str = "paper",
    scope: str = "",
    command: str = "",
    is_ordered: bool = False,
) -> Trace:
    """Record ``run`` as a trace.

    ``property_name`` is the property that is violated after the last step, or its name; None if the
    trace only shows a run.  ``scope`` says what the search covered, as a sentence.  ``is_ordered``
    says that the run was found in the network ``ordered``.

    In rounds, a node may get its next sample in the round in which it decides.  Such a run is
    outside the specification, and ``Trace.early_sample_step`` names the step.

    Raises:
        TraceError: the property is not violated at the end, or is violated before the end.
        DepartureError: an event was not possible.
    """
    entry = property_named(property_name) if isinstance(property_name, str) else property_name
    property_name = None if entry is None else entry.name
    own = None if property_name in [known.name for known in IN_TRACES] else entry
    ongoing = PoqiRun(replace(run, allows_early_samples=True), [] if entry is None else [entry])
    snapshots = [ongoing.snapshot()]
    for delivery in run.deliveries:
        if ongoing.violated():
            steps = counted(ongoing.length, "step")
            raise TraceError(f"{property_name} is already violated after {steps}")
        ongoing.perform(delivery)
        snapshots.append(ongoing.snapshot())
    breach = None
    if property_name is not None:
        violation = ongoing.violations().get(property_name)
        if violation is None:
            raise TraceError(f"the run does not violate {property_name}")
        breach = Breach(property_name, *violation)
    origin = Origin(__version__, profile, _one_line(scope), _one_line(command))
    run = replace(run, allows_early_samples=False)  # The trace allows them again if it has one.
    order = Order.COMMON if is_ordered else None
    agree_on = run.config.readings.agree_on
    edits = edited_rules(agree_on), digest_edits(agree_on)
    return Trace(run, breach, origin, tuple(snapshots), {}, own, order, *edits)


@blaming_outcome()
@public_call()
def replay(
    trace: Trace,
    *,
    profile: str | None = None,
    readings: Mapping[str, str] | None = None,
    property: str | Property | None = None,
) -> tuple[ExecutedStep, ...]:
    """Rerun the protocol on the events of ``trace``, and return the steps.

    A file lacks the function of a user's property, so only the states of such a run are compared.
    A trace that states no property is judged by agreement, integrity and total order.

    With any of the options, the question is whether the same events still violate the property.
    States may then differ from the file, as they do after an edit of the core, and the steps end
    with the violation.  Honest nodes also take the steps that other rules need, until none is left
    within the views, ballots and samples of the trace.

    Args:
        trace: the recorded run.
        profile: other rules, such as ``literal``; by default those of the trace.
        readings: changes to these rules, such as ``{"name_sample": "yes"}``.
        property: another property, or its name; by default the one that the trace violates.

    Raises:
        DepartureError: a state differs from the file, the violation is not reproduced, or an event
            is impossible.  The error names the step, and says why.
        UndeterminedError: the run does not reach its end, so the answer is unknown.
        ValueError: an option is unknown, or does not fit the run.
    """
    trace = judged(trace)
    if profile is None and not readings and property is None:
        return _replay_as_recorded(trace)
    run = with_other_rules(trace.run, profile, readings or {})
    try:
        recorded, is_inferred = _replay_as_recorded(trace), False
    except DepartureError:
        if trace.unknown_settings:  # Then the run itself is unknown.
            raise
        recorded, is_inferred = tuple(inferred_steps(trace)), True
    entry = _property_for(trace, run, property)
    was_violated = bool(entry and trace.breach and entry.name == trace.breach.property)
    if entry and entry.when_stuck and was_violated:
        if trace.later_steps:  # A lie after the deadlock may have ended it.
            return replay(
                trace.up_to_violation(), profile=profile, readings=readings, property=entry
            )
        if run == trace.run and entry == trace.violated_property and not is_inferred:
            return recorded
        return replay_deadlock_under(run, recorded, entry, is_inferred=is_inferred)
    return replay_under(run, recorded, entry, is_inferred=is_inferred, was_violated=was_violated)


def _property_for(trace: Trace, run: Run, asked: str | Property | None) -> Property | None:
    """Return the property to judge in ``run``, which is that of ``trace`` under other rules."""
    if asked is None:
        if trace.breach is None:
            return None
        if trace.lacks_function:
            name = trace.breach.property
            raise TraceError(f"the file lacks the function of {name}; name a property")
        asked = trace.own_property or trace.breach.property
    if isinstance(asked, str):
        known = [entry.name for entry in IN_TRACES]
        if asked not in known:
            raise TraceError(f"there is no property {asked!r}; there are {', '.join(known)}")
        asked = property_named(asked)
    entry = asked.for_protocol(run.config)
    if entry.of_evidence and not run.config.uses_evidence:
        raise TraceError(f"{entry.name} is about evidence, which the published protocol lacks")
    if entry.of_truth is not None and not run.truth:
        raise TraceError(f"{entry.name} needs true labels, which only the trace of a witness has")
    if entry.outcome == "median" and not run.config.decides_numbers:
        raise TraceError(f"{entry.name} is about numbers, but the labels are classes")
    return entry


def _replay_as_recorded(trace: Trace) -> tuple[ExecutedStep, ...]:
    if added := trace.unknown_settings.get(ADDED_TYPES):
        raise DepartureError(0, f"it has types that the present rules lack: {added}")
    if trace.unknown_settings:
        raise DepartureError(0, unknown_settings_error(trace.unknown_settings))
    if trace.later_steps:
        _replay_as_recorded(trace.up_to_violation())
        trace = replace(trace, breach=None, later_steps=0)
    name = None if trace.breach is None or trace.lacks_function else trace.breach.property
    ongoing = PoqiRun(trace.run, [] if name is None else [trace.violated_property])
    breaches = [*[None] * trace.steps, trace.breach]
    ongoing.compare(trace.snapshots[0], breaches[0])
    recorded = [
        RecordedStep(delivery, trace.snapshots[number], breaches[number])
        for number, delivery in enumerate(trace.run.deliveries, 1)
    ]
    replay_steps(ongoing, recorded, name)
    return tuple(ongoing.executed_steps)


def _one_line(text: str) -> str:
    """Replace line breaks and other unprintable characters in ``text`` by their escapes."""
    return "".join(letter if letter.isprintable() else ascii(letter)[1:-1] for letter in text)
