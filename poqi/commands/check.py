"""Search all runs of the protocol, within limits, for one that breaks a property.

Examples:
  poqi check --profile paper --nodes 5 --faulty 1 --property agreement --trace out.itf.json
  poqi check -n 4 -f 1 --samples 2 --network rounds --profile synchronous

Exit status: 0 holds, 1 violated, 2 wrong options, 3 a limit was reached.
"""

import argparse
import json
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import poqi_traces
from poqi.checking.gaps import Gap, in_order_of_the_paper, unchecked, with_second_sample
from poqi.checking.loading import run_as_text, this_command
from poqi.checking.options import add_question_options, question_of, require_nodes, warnings_about
from poqi.checking.printing import add_output_options, verdict_lines, write_counterexample
from poqi.checking.scope import scope_of
from poqi.command_line.options import seconds, whole_number_from
from poqi_checker.answer import answer
from poqi_checker.budget import STOP_REASONS, Limits
from poqi_checker.poqi_protocol.assumptions.notes import failure_notes
from poqi_checker.poqi_protocol.planner.shortest import FEW_NODES, seconds_for_shortest
from poqi_checker.poqi_protocol.planner.verdicts import PropertyResult, QuestionResult
from poqi_checker.progress import SearchProgress
from poqi_checker.question import ENGINES, Question
from poqi_checker.verdict import Verdict
from poqi_common.errors import CommandError, Exit
from poqi_common.interrupt import ctrl_c_ends_searches
from poqi_common.output import check_writable, print_answer
from poqi_common.resources import affordable_mebibytes, cores
from poqi_common.terminal import fitted
from poqi_common.words import counted, joined
from poqi_core.version import format_fields
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]     %(prog)s FILE.py [options]"
    parser.set_defaults(drawn=False)
    parser.add_argument("file", metavar="FILE.py", nargs="?", help=argparse.SUPPRESS)
    add_question_options(parser)
    add_output_options(parser)
    parser.add_argument("--members", metavar="NODES", help="new list of members, such as 0,1,2,new")
    parser.add_argument("--stolen", metavar="NODES", help=argparse.SUPPRESS)
    search = parser.add_argument_group("search")
    search.add_argument(
        "--first", action="store_true", help="stop at the first violation (only for FILE.py)"
    )
    search.add_argument("--max-seconds", type=seconds, metavar="S", help="stop after S seconds")
    search.add_argument(
        "--max-states", type=whole_number_from(1), metavar="K", help="stop after K distinct states"
    )
    search.add_argument(
        "--max-memory",
        type=whole_number_from(1),
        metavar="MIB",
        help="memory limit of the search (3/4 of the free memory)",
    )
    search.add_argument(
        "--workers",
        type=whole_number_from(1),
        metavar="K",
        help="number of processes (one for each core)",
    )
    search.add_argument(
        "--engine",
        choices=ENGINES,
        default=Question.engine,
        metavar="NAME",
        help=f"search algorithm: {', '.join(ENGINES)} ({Question.engine})",
    )
    search.add_argument(
        "--save",
        type=Path,
        metavar="FOLDER",
        help="save a long search here, or resume it (only for FILE.py)",
    )
    search.add_argument(
        "--ray",
        nargs="?",
        const="local",
        metavar="ADDRESS",
        help="search on all machines that Ray connects",
    )


def run(arguments: argparse.Namespace) -> int:
    """Search for violations, and print which properties hold."""
    # Lazy imports, so that a check of PoQI's own protocol starts faster.
    if arguments.file is not None:
        from poqi.checking.custom import CHECK_OPTIONS, check_protocol, refuse_others

        refuse_others(arguments, configure, CHECK_OPTIONS)
        return check_protocol(arguments)
    require_nodes(arguments, "check")
    if arguments.first:
        raise CommandError("--first applies only to a custom protocol: poqi check FILE.py --first")
    if arguments.save is not None:
        raise CommandError(
            "--save applies only to a custom protocol: poqi check FILE.py --save FOLDER"
        )
    if arguments.members is not None:
        from poqi.checking.custom import check_members

        return check_members(arguments, configure)
    if arguments.stolen is not None:
        raise CommandError(
            "--stolen applies only to a membership change; list the new members with --members"
        )
    if arguments.ray is not None and arguments.engine == "auto":
        arguments.engine = "fast"
    question = question_of(arguments)
    if arguments.ray is not None and question.engine != "fast":
        raise CommandError(f"--ray needs the engine fast, not {question.engine}")
    trace: Path | None = arguments.trace
    limits = limits_of(arguments, shows_runs=trace is not None or len(question.properties) == 1)
    check_writable(trace)
    for warning in warnings_about(question, named=bool(arguments.property)):
        print(fitted(f"poqi check: {warning}"), file=sys.stderr)
    with ExitStack() as stack:
        if arguments.ray is not None:
            from poqi.checking.distributed import RayPartitions, connected

            stack.enter_context(connected(arguments.ray))
            partitions = RayPartitions(arguments.max_memory)
            limits = replace(limits, partitions=partitions, workers=1)
        stack.enter_context(ctrl_c_ends_searches())
        progress = stack.enter_context(SearchProgress())
        found = answer(question, limits, progress.report)
    scope = scope_of(arguments.profile, question, found)
    notes = tuple(failure_notes(question, found))
    traces = {
        result.name: poqi_traces.record(
            result.run, result.name, profile=arguments.profile, scope=scope, command=this_command()
        )
        for result in found.results
        if result.run is not None
    }
    gaps = [] if arguments.property else unchecked(arguments.profile, question)
    commands = {
        result.name: with_second_sample(arguments.profile, question, result)
        for result in found.results
    }
    report = _Report(found, scope, traces, notes, gaps, commands)
    text = _as_json(report, trace) if arguments.json else _as_text(report, question)
    print_answer(text, trace)
    write_counterexample(arguments, next(iter(traces.values()), None))
    return Exit.of_verdict(found.verdict.value)


def limits_of(arguments: argparse.Namespace, *, shows_runs: bool) -> Limits:
    """Return the limits that the options set, with this machine's defaults for the others."""
    memory: int | None = arguments.max_memory
    workers: int | None = arguments.workers
    return Limits(
        seconds=arguments.max_seconds,
        states=arguments.max_states,
        mebibytes=affordable_mebibytes() if memory is None else memory,
        workers=cores() if workers is None else workers,
        shortest=seconds_for_shortest(arguments.nodes or FEW_NODES),
        shows_runs=shows_runs,
    )


class _Report(NamedTuple):
    """What the command prints.

    Attributes:
        traces: violated property -> its counterexample.
        notes: how edits to the protocol's code affected the search.
        gaps: those of the paper's properties that were not checked.
        commands: property -> the command that tests it, if it is vacuous here for lack of samples.
    """

    answer: QuestionResult
    scope: str
    traces: Mapping[str, poqi_traces.Trace]
    notes: Sequence[str]
    gaps: Sequence[Gap]
    commands: Mapping[str, str | None]


def _as_json(report: _Report, file: Path | None) -> str:
    """Return the result as one JSON object; the first counterexample is written to ``file``."""
    answer, scope, traces, notes, gaps, commands = report
    results = []
    for result in answer.results:
        trace = traces.get(result.name)
        results.append(
            {
                "property": result.name,
                "verdict": result.verdict.value,
                "vacuous": result.vacuous,
                "reason": result.reason,
                "command": commands[result.name],
                "engine": result.engine,
                "steps": result.steps,
                "shortest": None if trace is None else result.shortest,
                "predictions": result.predictions and ",".join(result.predictions),
                "byzantine": result.byzantine,
                "conjunct": None if trace is None else trace.violation.conjunct,
                "trace": str(file) if file and result.name == next(iter(traces), "") else None,
            }
        )
    return json.dumps(
        {
            **format_fields(2, "schema"),
            "verdict": answer.verdict.value,
            "results": results,
            "unchecked": [gap._asdict() for gap in gaps],
            "instances": answer.instances,
            "instances_finished": answer.finished,
            "states": answer.states,
            "transitions": answer.transitions,
            "exhausted": None if answer.exhausted is None else answer.exhausted.value,
            "seconds": round(answer.seconds, 3),
            "notes": notes,
            "scope": scope,
        },
        indent=1,
    )


def _as_text(report: _Report, question: Question) -> str:
    """Format the verdicts as text, after the counterexample if only one property is checked."""
    adjective = question.fault.adjective
    answer, scope, traces, notes, gaps, commands = report
    said = {gap.property: f"not checked: {gap.reason}" for gap in gaps}
    said |= {result.name: _verdict(answer, result, adjective) for result in answer.results}
    commands = {**commands, **{gap.property: gap.command for gap in gaps}}
    names = sorted(said, key=in_order_of_the_paper)
    lines = verdict_lines({name: said[name] for name in names})
    wanted = dict[str, list[str]]()
    for name in names:
        command, _, _ = (commands[name] or "").rpartition(" --property ")
        wanted.setdefault(command, []).append(name)
    for command, its in wanted.items():
        if command:
            options = "".join(f" --property {name}" for name in its)
            lines += ["", f"for a verdict on {joined(its)}:", f"  {command}{options}"]
    if len(answer.results) > 1 and traces:
        lines += ["", f"add --property {next(iter(traces))} to see the run"]
    effort = _effort(answer, names_engines=question.engine != "auto")
    text = fitted("\n".join([*lines, "", effort, *map("Note: {}.".format, notes), scope]))
    if len(answer.results) > 1 or not traces:
        return text
    (trace,) = traces.values()
    return f"{run_as_text(replace(trace, origin=trace.origin._replace(scope='')))}\n{text}"


def _effort(answer: QuestionResult, *, names_engines: bool) -> str:
    """Describe the size and duration of the search; the engines only to who has named one."""
    engines = sorted({result.engine for result in answer.results})
    parts = [f"engine {' and '.join(engines)}"] if names_engines else []
    parts.append(f"{answer.seconds:.1f} s")
    if answer.states and engines != ["composed"]:  # Its counts are not comparable.
        parts = [f"{answer.states:,} states", f"{answer.transitions:,} transitions", *parts]
    if answer.instances > 1:
        parts.insert(0, f"{answer.finished} of {answer.instances} cases searched")
    if answer.exhausted is not None:
        parts.append(f"stopped: {STOP_REASONS[answer.exhausted]}")
    return ", ".join(parts)


def _verdict(answer: QuestionResult, result: PropertyResult, adjective: str) -> str:
    """Describe the verdict on one property."""
    if result.vacuous:
        return f"vacuous: {result.reason}"
    line = result.verdict.value
    if result.verdict is Verdict.VIOLATED and result.predictions is not None:
        longer = "" if result.shortest else " (not necessarily a shortest run)"
        line += f" in {counted(result.steps or 0, 'step')}{longer}"
        line += f", predictions {', '.join(result.predictions)}"
        line += (
            f", {node_names(result.byzantine)} {adjective}" if result.byzantine else ", no fault"
        )
    elif result.verdict is Verdict.UNDETERMINED and not result.beyond and answer.exhausted is None:
        line += " (violated if messages can be late; no such run in rounds was found)"
    elif result.beyond:
        line += " (some runs continue past the last view or ballot that was searched)"
    return line
