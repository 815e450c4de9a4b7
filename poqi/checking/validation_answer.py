"""The answer of ``poqi trace validate`` for one file: its status, its text and its JSON."""

from pathlib import Path

from poqi.checking.loading import load_any
from poqi.checking.replay_answer import ReplayAnswer
from poqi_common.errors import CommandError, Exit
from poqi_common.progress import TaskProgress
from poqi_common.words import counted, joined
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_core.version import format_fields
from poqi_traces import Trace
from poqi_traces.text.steps import delivery_in_words
from poqi_traces.tla.kept_folder import keep_model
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
    command = None if folder is None else keep_model(trace, folder)
    with TaskProgress(f"TLC follows {file}"):
        result = validate(trace, max_seconds)
    verdict, refusal = result.verdict.value, result.refusal
    reason = _explain(trace, result, max_seconds)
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
    }
    brief = f"{verdict}: {reason}"
    if folder is not None and command is None:
        brief += f"; nothing is kept in {folder}"
    lines = [f"{file}: {brief}"]
    if result.verdict is Verdict.CONFIRMED:
        brief = f"{verdict}: violates {trace.violation.property}"
    return ReplayAnswer(_STATUS[result.verdict], fields, lines, brief, verdict)


def _explain(trace: Trace, result: Validation, max_seconds: float) -> str:
    if result.is_out_of_time:
        return f"TLC has no answer after {max_seconds:g} s; raise --max-seconds"
    if result.error is not None:
        return f"TLC has stopped with an error: {result.error}"
    if result.refusal is not None:
        step, why = result.refusal.step, _why_refused(trace, result.refusal)
        if step == 0:
            return why
        what = delivery_in_words(trace.run.deliveries[step - 1], trace.run)
        return f"TLC cannot take step {step} ({what}): {why}"
    lacks = f"the specification lacks {joined(result.lacking)}"
    if not result.is_behaviour:
        return lacks
    takes = f"TLC takes the same {counted(trace.steps, 'step')}"
    if trace.run.network == PARTIALLY_SYNCHRONOUS:
        takes += " (without their times)"
    if result.lacking:
        return f"{takes}, but {lacks}"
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
