"""The report on one question about PoQI's protocol: its verdicts, their JSON fields, and advice."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import poqi_traces
from poqi.checking.gaps import Gap, in_order_of_the_paper, with_second_sample
from poqi.checking.loading import this_command
from poqi.checking.printing import CheckReport, report_of_search
from poqi.checking.scope import limits_of_holds, rows_of_subject, scope_of, table_of_scope
from poqi.checking.wording import Wording, wording_of
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_common.words import joined


def report_of_answer(
    profile: str,
    question: Question,
    answered: QuestionResult,
    *,
    gaps: Sequence[Gap] = (),
    file: Path | None = None,
    wordings: Mapping[str, Wording] | None = None,
) -> CheckReport:
    """Return the report on an answer; it shows a run only if one property is checked.

    Args:
        profile: the name of the protocol.
        question: what was asked.
        answered: the checker's answer.
        gaps: those of the paper's properties that were not asked.
        file: where the run of the first violated property will be written.
        wordings: property -> its verdict in words, if the caller has added to them.
    """
    results = answered.results
    scope = scope_of(profile, question, answered)
    asked = {entry.name: entry for entry in question.properties}
    traces = {
        result.name: poqi_traces.record(
            result.run, asked[result.name], profile=profile, scope=scope, command=this_command()
        )
        for result in results
        if result.run is not None
    }
    first = next(iter(traces), "")
    verdicts = {gap.property: f"not checked: {gap.reason}" for gap in gaps}
    commands: dict[str, str | None] = {gap.property: gap.command for gap in gaps}
    rows = []
    for result in results:
        name = result.name
        wording = wordings[name] if wordings else wording_of(question, answered, result)
        verdicts[name] = wording.description
        commands[name] = with_second_sample(profile, question, result)
        own_file = file if name == first else None
        rows.append(_fields(result, wording, traces.get(name), commands[name], own_file))
    names = sorted(verdicts, key=in_order_of_the_paper)
    advice = list(_advice({name: commands[name] for name in names}))
    if len(results) > 1 and traces:
        advice += ["", f"add --property {first} to see the run"]
    engines = sorted({result.engine for result in results})
    limits = [*rows_of_subject(profile, question, answered), *limits_of_holds(question, answered)]
    report = report_of_search(
        answered,
        answered.seconds,
        scope,
        tuple(failure_notes(question, answered)),
        verdicts={name: verdicts[name] for name in names},
        fields={"results": rows, "unchecked": [gap._asdict() for gap in gaps]},
        counterexample=traces.get(first),
        advice=advice,
        engines=() if question.engine == "auto" else engines,
        has_counts=engines != ["composed"],  # Its counts are not comparable.
    )
    return replace(
        report,
        shows_run=len(results) == 1,
        scope_table=table_of_scope(profile, question, answered),
        limits=limits,
        counterexamples=traces,
    )


def _fields(
    result: PropertyResult,
    wording: Wording,
    trace: poqi_traces.Trace | None,
    command: str | None,
    file: Path | None,
) -> dict[str, object]:
    """Return the JSON fields of one property, whose counterexample ``trace`` goes to ``file``.

    ``command`` tests the property, if it is vacuous here for lack of samples.
    """
    return {
        "property": result.name,
        "verdict": result.verdict.value,
        "vacuous": result.vacuous,
        "reason": result.reason,
        "summary": wording.summary,
        "description": wording.description,
        "command": command if result.vacuous else None,
        "engine": result.engine,
        "steps": result.steps,
        "shortest": None if trace is None else result.shortest,
        "predictions": result.predictions and ",".join(result.predictions),
        "byzantine": result.byzantine,
        "conjunct": None if trace is None else trace.violation.conjunct,
        "trace": None if file is None else str(file),
    }


def _advice(commands: Mapping[str, str | None]) -> Iterator[str]:
    """Yield lines with the commands that give the missing verdicts, from each property's own."""
    together = dict[str, list[str]]()
    for name, command in commands.items():
        if command is not None:
            together.setdefault(command.rpartition(" --property ")[0], []).append(name)
    for command, names in together.items():
        options = "".join(f" --property {name}" for name in names)
        more = "" if names == ["validity"] else " with two samples"
        yield from ["", f"for a verdict on {joined(names)}{more}:", f"  {command}{options}"]
