"""The answer of a replay for one file: its status, its text and its fields in JSON."""

from typing import NamedTuple

from poqi.replaying.fate import RunFate, find_fate
from poqi.replaying.recorded import RecordedOwnRun, RecordedPoqiRun, RecordedRun
from poqi_common.core_edits import edited_rules, name_with_edits
from poqi_common.errors import CommandError, Exit
from poqi_common.words import counted, joined
from poqi_core.config import ConfigError
from poqi_core.runs.possible_events import DepartureError
from poqi_core.version import format_fields
from poqi_traces import TraceError
from poqi_traces.ongoing import CorrectedVerdictError

_OLD_START = (
    "the run starts in states that an evaluation reached under the old rules; evaluate again to "
    "see what the new rules do"
)

_COUNTED_AS = {Exit.OK: "violated", Exit.VIOLATED: "not violated", Exit.UNDETERMINED: "unknown"}
"""The status of a fate -> the word under which the last line counts its file."""


class ReplayAnswer(NamedTuple):
    """The result for one file.

    Attributes:
        fields: its object in JSON.
        lines: its text if it is the only file.
        brief: its text among several files.
        group: the word under which it is counted among them.
    """

    status: Exit
    fields: dict[str, object]
    lines: list[str]
    brief: str
    group: str


def answer_replay(
    recorded: RecordedRun, name: str | None, profile: str | None, readings: dict[str, str]
) -> ReplayAnswer:
    """Replay a run as recorded, or else for the property ``name`` or under other rules.

    Raises:
        CommandError: an option does not fit the run.
    """
    if profile or readings or name is not None:
        answer = _ask_again(recorded, name, profile, readings)
    else:
        departure = _compare(recorded)
        answer = _reproduced(recorded) if departure is None else _departed(recorded, departure)
    early = recorded.trace.early_sample_step if isinstance(recorded, RecordedPoqiRun) else None
    return answer if early is None else _note_early_sample(answer, early)


def _note_early_sample(answer: ReplayAnswer, step: int) -> ReplayAnswer:
    note = (
        f"note: a sample comes early in step {step} of the trace, so the run is outside the "
        "specification, and refutes no 'holds'"
    )
    return answer._replace(
        fields={**answer.fields, "early_sample_step": step},
        lines=[*answer.lines, note],
        brief=f"{answer.brief}; {note}",
    )


def _reproduced(recorded: RecordedRun) -> ReplayAnswer:
    """Return the answer for a run in which every state is as recorded."""
    same = f"takes the same {counted(recorded.steps, 'step')}"
    lines = [f"{recorded.name}: {recorded.protocol} {same}", recorded.outcome()]
    after = recorded.steps - recorded.later_steps if recorded.violated else None
    fields = {**_fields(recorded, None), "violated_after": after}
    lacks_function = isinstance(recorded, RecordedPoqiRun) and recorded.trace.lacks_function
    if recorded.violated is None or lacks_function:
        return ReplayAnswer(Exit.OK, fields, lines, same, "unchanged")
    return ReplayAnswer(Exit.OK, fields, lines, f"still violates {recorded.violated}", "violated")


def _departed(recorded: RecordedRun, departure: DepartureError) -> ReplayAnswer:
    """Return the answer for a run that the protocol no longer takes as recorded.

    Its status says whether the run still violates its property.
    """
    where, advice = recorded.difference(departure)
    fields = {**_fields(recorded, departure), "violated_after": None}
    name = recorded.violated
    if name is None or (isinstance(recorded, RecordedPoqiRun) and recorded.trace.unknown_settings):
        return ReplayAnswer(Exit.VIOLATED, fields, [where, advice], "differs", "different")
    if isinstance(departure, CorrectedVerdictError):
        answer = _unknown(name, "the run ends before it shows a violation", fields)
    elif isinstance(recorded, RecordedOwnRun):
        answer = _follow(recorded, name, fields)
    elif isinstance(recorded, RecordedPoqiRun) and not recorded.trace.lacks_function:
        answer = _of_fate(find_fate(recorded.trace, name), fields, has_other_rules=True)
    else:
        answer = _unknown(name, "the file lacks the function of this property", fields)
    # Without a violation, the command in the advice may find nothing to record.
    lines = [where, *answer.lines, *([] if answer.status is Exit.VIOLATED else [advice])]
    return answer._replace(lines=lines, brief=f"differs; {answer.brief}")


def _unknown(name: str, why: str, fields: dict[str, object]) -> ReplayAnswer:
    """Return the answer for a run that differs, and cannot be judged by the property ``name``."""
    lines = [f"it is unknown whether the run violates {name}", why]
    fields = {**fields, "undetermined": why}
    return ReplayAnswer(Exit.UNDETERMINED, fields, lines, f"unknown for {name}", "unknown")


def _follow(recorded: RecordedOwnRun, name: str, fields: dict[str, object]) -> ReplayAnswer:
    """Say whether the events of a custom protocol's run still violate the property ``name``."""
    from poqi_custom.protocol import Protocol  # An extension is loaded only when it is needed.

    if not isinstance(recorded.own, Protocol):
        return _unknown(name, "this protocol can only take the very steps of a trace", fields)
    with recorded.explained():
        try:
            fates = recorded.own.follow(recorded.trace.run, name)
        except DepartureError as error:
            return _unknown(name, error.reason, fields)
    if again := [fate for fate in fates if fate.violated == name]:
        brief, steps = f"still violates {name}", again[0].steps
        lines = [f"the run {brief}, after {counted(steps, 'step')}"]
        return ReplayAnswer(Exit.OK, {**fields, "violated_after": steps}, lines, brief, "violated")
    if any(fate.violated for fate in fates):
        return _unknown(name, "it now ends in an error of a method", fields)
    if all(fate.doubt or fate.open_end for fate in fates):
        return _unknown(name, fates[0].doubt or f"played on, {fates[0].open_end}", fields)
    brief = f"no longer violates {name}"
    lines = [f"the run {brief}", "other runs may violate it"]
    return ReplayAnswer(Exit.VIOLATED, fields, lines, brief, "not violated")


def _of_fate(fate: RunFate, fields: dict[str, object], *, has_other_rules: bool) -> ReplayAnswer:
    fields = {**fields, "violated_after": fate.violated_after}
    lines, brief, group = [*fate.describe()], fate.verdict, _COUNTED_AS[fate.status]
    if fate.name is None:
        group = "different" if fate.again is None else "unchanged"
    if fate.undetermined is not None:
        fields["undetermined"] = fate.undetermined
    if has_other_rules and fate.run.excerpt is not None:
        fields["start_under_old_rules"] = True
        lines.append(_OLD_START)
        brief += ", from a start under the old rules"
    return ReplayAnswer(fate.status, fields, lines, brief, group)


def _compare(recorded: RecordedRun) -> DepartureError | None:
    """Replay the run, and return where a state first differs from the file."""
    with recorded.explained():
        try:
            recorded.replay()
        except DepartureError as error:
            return error
    return None


def _fields(recorded: RecordedRun, departure: DepartureError | None) -> dict[str, object]:
    return {
        **format_fields(1, "schema"),
        "file": recorded.name,
        "steps": recorded.steps,
        "property": recorded.violated,
        "departure": departure and {"step": departure.step, "reason": departure.reason},
    }


def _ask_again(
    recorded: RecordedRun, name: str | None, profile: str | None, readings: dict[str, str]
) -> ReplayAnswer:
    """Replay the run under other rules or for another property, and say what becomes of it."""
    if not isinstance(recorded, RecordedPoqiRun):
        raise CommandError(
            "--reading, --profile and --property apply only to a trace of PoQI; to try other rules "
            "of a custom protocol, name their file with --protocol FILE.py"
        )
    difference = _compare(recorded)
    if difference is not None and recorded.trace.unknown_settings:
        raise CommandError("; ".join(recorded.difference(difference)))
    try:
        fate = find_fate(recorded.trace, name, profile, readings)
    except (ConfigError, TraceError) as error:
        raise CommandError(f"{recorded.name}: {error}") from None
    asked = {"property": fate.name, "profile": profile, "readings": readings}
    answer = _of_fate(
        fate,
        {**_fields(recorded, fate.departure), **asked},
        has_other_rules=difference is not None or fate.run.config != recorded.trace.run.config,
    )
    edits = edited_rules(fate.run.config.readings.agree_on)
    rules = [f"profile {name_with_edits(profile, edits)}"] if profile else []
    rules += (f"{reading}={value}" for reading, value in readings.items())
    under = f"with {joined(rules)}, " if rules else ""
    where = [] if difference is None else [recorded.difference(difference)[0]]
    verdict, *reasons = answer.lines
    return answer._replace(lines=[*where, f"{recorded.name}: {under}{verdict}", *reasons])
