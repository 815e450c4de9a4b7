"""The way from the options of ``poqi check`` to its report; :func:`poqi.check` takes it too."""

import argparse
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from poqi.arguments.readings import select_readings
from poqi.checking.gaps import unchecked
from poqi.checking.options import add_question_options, question_of, require_nodes, warnings_about
from poqi.checking.plain_check import is_plain, with_four_properties
from poqi.checking.printing import CheckReport, add_output_options
from poqi.checking.report import report_of_answer
from poqi.options.common import seconds, whole_number_from
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner.shortest import FEW_NODES, work_for_shortest
from poqi_checker.progress import SearchProgress
from poqi_checker.question import ENGINES, Question
from poqi_common.errors import CommandError
from poqi_common.interrupt import ctrl_c_of_a_command
from poqi_common.output import check_writable
from poqi_common.resources import affordable_mebibytes, cores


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
    leads_with_four = is_plain(arguments, add_search_options)
    if (
        not arguments.names_network
        and select_readings(arguments.profile, arguments.reading).agree_on == "broadcast"
    ):
        arguments.network = "rounds"  # The protocol runs in no other network without losses.
    question = question_of(arguments)
    if arguments.ray is not None and question.engine != "fast":
        raise CommandError(f"--ray needs the engine fast, not {question.engine}")
    profile: str = arguments.profile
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
            gaps = [] if arguments.property else unchecked(profile, question)
            report = report_of_answer(profile, question, answered, gaps=gaps, file=trace)
            if leads_with_four:
                left = limits.since(started)
                return with_four_properties(report, arguments, question, left, progress.report)
        except QuestionError as error:
            raise CommandError(str(error)) from error
    return report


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
