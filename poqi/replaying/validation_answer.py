"""The answer of ``poqi trace validate`` for one file: its status, its text and its JSON."""

from pathlib import Path

from poqi.checking.loading import load_any
from poqi.replaying.replay_answer import ReplayAnswer
from poqi_common.core_edits import list_edit_fields
from poqi_common.errors import CommandError, Exit
from poqi_common.progress import TaskProgress
from poqi_common.words import counted, joined
from poqi_core.readings import PAPER, PROFILES
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_core.version import format_fields
from poqi_traces import Trace
from poqi_traces.text.steps import delivery_in_words
from poqi_traces.tla.kept_folder import keep_model
from poqi_traces.tla.trace_model import list_unchecked
from poqi_traces.tla.validation import Mismatch, Refusal, Validation, Verdict, validate

_STATUS = {
    Verdict.CONFIRMED: Exit.OK,
    Verdict.BEHAVIOUR: Exit.OK,
    Verdict.REFUSED: Exit.VIOLATED,
    Verdict.NOT_VIOLATED: Exit.VIOLATED,
    Verdict.UNDETERMINED: Exit.UNDETERMINED,
}


def answer_validation(file: str, folder: Path | None, max_seconds: float) -> ReplayAnswer:
    """Let TLC validate the trace in ``file``, and keep its input in ``folder`` if there is one.

    Raises:
        CommandError: the file is not a run of PoQI's protocol, TLC does not run, or the folder
            cannot be written.
    """
    trace = load_any(file)
    if not isinstance(trace, Trace):
        raise CommandError(
            f"{file} is a run of a custom protocol, which has no specification in TLA+; check it "
            "with poqi trace replay"
        )
    trace = trace.up_to_violation()  # TLC judges the last state.
    command = None if folder is None else keep_model(trace, folder)
    with TaskProgress(f"TLC follows {file}"):
        result = validate(trace, max_seconds)
    verdict, refusal = result.verdict.value, result.refusal
    reason = _explain(trace, result, max_seconds)
    unchecked = list_unchecked(trace) if result.tlc_version else []
    fields: dict[str, object] = {
        **format_fields(1, "schema"),
        "file": file,
        "steps": trace.steps,
        "property": trace.breach and trace.breach.property,
        "verdict": verdict,
        "reason": reason,
        "is_behaviour": result.is_behaviour,
        "departure": refusal and {"step": refusal.step, "reason": _why_refused(trace, refusal)},
        "lacking": list(result.lacking),
        "tlc_command": command,
        "steps_checked": result.steps_checked,
        "unchecked": unchecked,
        "profile": trace.origin.profile,
        **list_edit_fields(trace.edited_rules),
        "readings": _find_changed_readings(trace),
        "tlc_version": result.tlc_version,
        "faults": trace.run.config.faults,
        "faulty": list(trace.run.faulty),
    }
    brief = f"{verdict}: {reason}"
    if folder is not None and command is None:
        brief += f"; nothing is kept in {folder}"
    basis = _describe_basis(trace, result, unchecked)
    lines = [f"{file}: {brief}", *basis]
    if result.verdict is Verdict.CONFIRMED:
        brief = f"{verdict}: violates {trace.violation.property}"
    brief += f" ({'; '.join(basis)})"
    return ReplayAnswer(_STATUS[result.verdict], fields, lines, brief, verdict)


def _find_changed_readings(trace: Trace) -> dict[str, str]:
    usual = dict(PROFILES.get(trace.origin.profile, PAPER).items())
    readings = trace.run.config.readings.items()
    return {name: str(value) for name, value in readings if value != usual[name]}


def _describe_basis(trace: Trace, result: Validation, unchecked: list[str]) -> list[str]:
    """Say what the verdict rests on, in a line each."""
    run, rules = trace.run, f"profile {trace.profile_name}"
    if changed := _find_changed_readings(trace):
        rules += " with " + joined([f"{name}={value}" for name, value in changed.items()])
    lines = [f"{rules}, TLC {result.tlc_version}" if result.tlc_version else rules]
    if len(run.faulty) > run.config.faults:
        faulty = counted(len(run.faulty), "liar" if run.fault.forges else "faulty node")
        lines.append(f"the run has {faulty}, more than f = {run.config.faults}")
    if unchecked:
        lines.append(f"{joined(unchecked)} were not checked")
    return lines


def _explain_undetermined(trace: Trace, result: Validation, max_seconds: float) -> str:
    """Say how far TLC has come, why it has stopped, and what to do."""
    advice = "check the run with poqi trace replay"
    if result.is_out_of_time:
        why, advice = f"TLC has no answer after {max_seconds:g} s", "raise --max-seconds"
    elif result.shortage is not None:
        why, advice = result.shortage.value, result.shortage.advise()
    elif result.error is None:
        why = f"the specification lacks {joined(result.lacking)}"
    else:
        why = f"TLC has stopped with an error: {result.error}"
        if "Overflow" in result.error:
            why += " (its integers have 32 bits)"
    checked = "no step"
    if result.steps_checked:
        checked = f"{result.steps_checked:,} of {counted(trace.steps, 'step')}, and no property"
    return f"{why}; TLC has checked {checked}; {advice}"


def _explain(trace: Trace, result: Validation, max_seconds: float) -> str:
    if result.is_behaviour is None:
        return _explain_undetermined(trace, result, max_seconds)
    if result.refusal is not None:
        step, why = result.refusal.step, _why_refused(trace, result.refusal)
        if step == 0:
            return why
        what = delivery_in_words(trace.run.deliveries[step - 1], trace.run)
        return f"TLC cannot take step {step} ({what}): {why}"
    takes = f"TLC takes the same {counted(trace.steps, 'step')}"
    if trace.run.network == PARTIALLY_SYNCHRONOUS:
        takes += " (without their times)"
    if result.lacking:
        lacks = f"the specification lacks {joined(result.lacking)}"
        return f"{takes}, but {lacks}; check the property with poqi trace replay"
    if trace.breach is None:
        return f"{takes} in the specification; the trace claims no violation"
    if result.verdict is Verdict.NOT_VIOLATED:
        return f"{takes} in the specification, but {trace.breach.property} is not violated there"
    return f"{takes} in the specification, and {trace.breach.property} is violated there"


def _why_refused(trace: Trace, refusal: Refusal) -> str:
    if refusal.step == 0:
        return "the first state of the file is not the initial state of the specification"
    if refusal.mismatch is Mismatch.STATE:
        return "the specification leads to another state than the file has"
    if refusal.mismatch is Mismatch.ROUND:
        number = trace.run.deliveries[refusal.step - 1].round
        return f"in the specification, round {number} cannot begin here"
    if refusal.step == trace.early_sample_step:
        return "the sample comes early; in the specification, the node gets it in the next round"
    return "in the specification, this event cannot happen here"
