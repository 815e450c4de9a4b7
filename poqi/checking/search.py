"""The way from the options of ``poqi check`` to its report; :func:`poqi.check` takes it too."""

import argparse
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import poqi_traces
from poqi.checking.gaps import in_order_of_the_paper, unchecked, with_second_sample
from poqi.checking.loading import this_command
from poqi.checking.options import add_question_options, question_of, require_nodes, warnings_about
from poqi.checking.printing import CheckReport, add_output_options, report_of_search
from poqi.checking.scope import deciding_bounds, scope_of, table_of_scope
from poqi.options.common import seconds, whole_number_from
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.shortest import FEW_NODES, work_for_shortest
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult, QuestionResult
from poqi_checker.progress import SearchProgress
from poqi_checker.question import ENGINES, Question
from poqi_checker.verdict import Verdict
from poqi_common.errors import CommandError
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.output import check_writable
from poqi_common.resources import affordable_mebibytes, cores
from poqi_common.words import counted, joined
from poqi_traces.text.words import node_names


def add_search_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options of ``poqi check``."""
    parser.set_defaults(drawn=False)
    parser.add_argument("file", metavar="FILE.py", nargs="?", help=argparse.SUPPRESS)
    add_question_options(parser)
    add_output_options(parser)
    parser.add_argument("--members", metavar="NODES", help="new list of members, such as 0,1,2,new")
    parser.add_argument("--stolen", metavar="NODES", help=argparse.SUPPRESS)
    search = parser.add_argument_group("search")
    search.add_argument(
        "--first",
        action="store_true",
        help="stop at the first violation (for PoQI: of each property)",
    )
    search.add_argument("--max-seconds", type=seconds, metavar="S", help="stop after S seconds")
    search.add_argument(
        "--max-states", type=whole_number_from(1), metavar="K", help="stop after K distinct states"
    )
    search.add_argument(
        "--max-memory",
        type=whole_number_from(1),
        metavar="MIB",
        help="memory limit of the search (default: 3/4 of the free memory)",
    )
    search.add_argument(
        "--workers",
        type=whole_number_from(1),
        metavar="K",
        help="number of processes (default: one for each core)",
    )
    search.add_argument(
        "--engine",
        choices=ENGINES,
        default=Question.engine,
        metavar="NAME",
        help=f"search algorithm: {', '.join(ENGINES)} (default: {Question.engine})",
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


def search(
    arguments: argparse.Namespace, warn: Callable[[str], None], *, keeps_runs: bool = False
) -> CheckReport:
    """Search the runs of the protocol that the options name.

    Args:
        arguments: the options that :func:`add_search_options` declares.
        warn: called with each warning about the question, before the search.
        keeps_runs: True if the caller wants short counterexamples even without ``--trace``.

    Raises:
        CommandError: options are invalid or contradict each other.
    """
    # Lazy imports, so that a check of PoQI's own protocol starts faster.
    if arguments.file is not None:
        from poqi.checking.custom import CHECK_OPTIONS, check_protocol, refuse_others

        refuse_others(arguments, add_search_options, CHECK_OPTIONS)
        return check_protocol(arguments)
    require_nodes(arguments, "check")
    if arguments.save is not None:
        raise CommandError(
            "--save applies only to a custom protocol: poqi check FILE.py --save FOLDER"
        )
    if arguments.members is not None:
        from poqi.checking.custom import check_members

        return check_members(arguments, add_search_options)
    if arguments.stolen is not None:
        raise CommandError(
            "--stolen applies only to a membership change; list the new members with --members"
        )
    if arguments.ray is not None and arguments.engine == "auto":
        arguments.engine = "fast"
    started = time.monotonic()
    question = question_of(arguments)
    if arguments.ray is not None and question.engine != "fast":
        raise CommandError(f"--ray needs the engine fast, not {question.engine}")
    trace: Path | None = arguments.trace
    shows_runs = keeps_runs or trace is not None or len(question.properties) == 1
    limits = limits_of(arguments, shows_runs=shows_runs)
    check_writable(trace)
    for warning in warnings_about(question, named=bool(arguments.property)):
        warn(warning)
    with ExitStack() as stack:
        if arguments.ray is not None:
            from poqi.checking.distributed import RayPartitions, connected

            stack.enter_context(connected(arguments.ray))
            partitions = RayPartitions(arguments.max_memory)
            limits = replace(limits, partitions=partitions, workers=1)
        stack.enter_context(ctrl_c_of_a_command())
        progress = stack.enter_context(SearchProgress())
        try:
            answered = answer(question, limits.since(started), progress.report)
        except QuestionError as error:
            raise CommandError(str(error)) from error
    return _report(arguments, question, answered)


def limits_of(arguments: argparse.Namespace, *, shows_runs: bool) -> Limits:
    """Return the limits that the options set, with this machine's defaults for the others."""
    memory: int | None = arguments.max_memory
    workers: int | None = arguments.workers
    return Limits(
        seconds=arguments.max_seconds,
        states=arguments.max_states,
        mebibytes=affordable_mebibytes() if memory is None else memory,
        workers=cores() if workers is None else workers,
        shortest_work=0 if arguments.first else work_for_shortest(arguments.nodes or FEW_NODES),
        shows_runs=shows_runs,
    )


def _report(
    arguments: argparse.Namespace, question: Question, answered: QuestionResult
) -> CheckReport:
    """Return the report on PoQI's protocol; it shows a run only if one property is checked."""
    profile, results = arguments.profile, answered.results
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
    gaps = [] if arguments.property else unchecked(profile, question)
    verdicts = {gap.property: f"not checked: {gap.reason}" for gap in gaps}
    commands: dict[str, str | None] = {gap.property: gap.command for gap in gaps}
    rows = []
    for result in results:
        name = result.name
        verdicts[name] = _verdict(question, answered, result)
        commands[name] = with_second_sample(profile, question, result)
        file = arguments.trace if name == first else None
        rows.append(_fields(result, traces.get(name), commands[name], file))
    names = sorted(verdicts, key=in_order_of_the_paper)
    advice = list(_advice({name: commands[name] for name in names}))
    if len(results) > 1 and traces:
        advice += ["", f"add --property {first} to see the run"]
    engines = sorted({result.engine for result in results})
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
    table = table_of_scope(profile, question, answered)
    return replace(report, shows_run=len(results) == 1, scope_table=table, counterexamples=traces)


def _fields(
    result: PropertyResult, trace: poqi_traces.Trace | None, command: str | None, file: Path | None
) -> dict[str, object]:
    """Return the JSON fields of one property, whose counterexample ``trace`` goes to ``file``.

    ``command`` tests the property, if it is vacuous here for lack of samples.
    """
    return {
        "property": result.name,
        "verdict": result.verdict.value,
        "vacuous": result.vacuous,
        "reason": result.reason,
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


def _verdict(question: Question, answer: QuestionResult, result: PropertyResult) -> str:
    """Describe the verdict on one property."""
    if result.vacuous:
        return f"vacuous: {result.reason}"
    line, adjective = result.verdict.value, question.fault.adjective
    if result.verdict is Verdict.VIOLATED and result.predictions is not None:
        longer = "" if result.shortest else " (not necessarily a shortest run)"
        line += f" in {counted(result.steps or 0, 'step')}{longer}"
        line += f", predictions {', '.join(result.predictions)}"
        line += (
            f", {node_names(result.byzantine)} {adjective}" if result.byzantine else ", no fault"
        )
    elif result.reason is not None:
        line += f" ({result.reason})"
    elif result.verdict is Verdict.HOLDS:
        line = f"{line} {deciding_bounds(question)}".rstrip()
    elif answer.forbidden_step is not None:
        runs = counted(answer.random_runs, "random run")
        line += f" (the proof does not cover these rules; no violation in {runs})"
    elif result.verdict is Verdict.UNDETERMINED and not result.beyond and answer.exhausted is None:
        line += " (violated if messages can be late; no such run in rounds was found)"
    elif result.beyond:
        line += " (some runs continue past the last view or ballot that was searched)"
    return line
