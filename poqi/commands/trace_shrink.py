"""Shorten a trace to the steps that its violation needs.

Examples:
  poqi trace shrink long.itf.json -o short.itf.json
  poqi trace shrink long.itf.json | poqi show -

Whole samples, views, ballots and lies are dropped first, and then single steps, as long as the run
still breaks the same property.  Predictions and faulty nodes change only if the command that found
the run left them open.  Ctrl-C writes the best run so far.  For a run of --network ordered, the
answer says whether the shorter run keeps the common order.

A custom protocol is code, and a trace never runs it unasked: name its file with --protocol.

Exit status: 0 done, 1 the run no longer replays as recorded, 2 it breaks no property.
"""

import argparse
import shlex
import sys
from itertools import count
from pathlib import Path

from poqi.options.recorded import add_protocol_file_option
from poqi.replaying.recorded import RecordedPoqiRun, read_run, read_text_of_run
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import STANDARD_STREAM, check_writable, stream_for_answer, write_result
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message
from poqi_common.words import counted
from poqi_traces import Order, TraceError
from poqi_traces.itf.file import from_text
from poqi_traces.shrink import HAS_LOST_ORDER
from poqi_traces.text.titles import violated_in_words


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    parser.add_argument(
        "-o",
        "--output",
        type=Path,
        default=STANDARD_STREAM,
        metavar="OUT",
        help="file for the shorter run (default: standard output; a terminal gets it as text)",
    )
    add_protocol_file_option(parser)


def run(arguments: argparse.Namespace) -> int:
    """Shorten the run, write it, and print how many steps are left."""
    output: Path = arguments.output
    check_writable(output, FileKind.TRACE)
    recorded = read_run(arguments.file, arguments.protocol)
    try:
        if recorded.violated is None and recorded.reached is None:
            raise TraceError(recorded.no_violation)
        with TaskProgress("looking for a shorter run"), recorded.explained():
            before, left, text = recorded.shortened()
    except TraceError as error:
        raise CommandError(f"{recorded.name} cannot be shrunk: {error}") from None
    gain = f" instead of {before}" if left < before else "; none can be left out"
    steps = counted(left, "step")
    outcome = recorded.outcome() if recorded.reached else violated_in_words(recorded.violated or "")
    summary = f"{recorded.name}: {outcome} in {steps}{gain}"
    if isinstance(recorded, RecordedPoqiRun) and recorded.trace.order is not Order.ANY:
        is_kept = from_text(text).order is Order.COMMON
        summary += "\nThe run keeps the common order." if is_kept else f"\n{HAS_LOST_ORDER}"
    if output == STANDARD_STREAM and sys.stdout.isatty():
        print(read_text_of_run(text).text(everything=False), end="\n\n")
        print_message(f"{summary}\nTo save this run:\n  {_spell_saving(arguments)}")
    else:
        print_message(summary, stream_for_answer(output))
        write_result(output, text)
    return Exit.OK


def _spell_saving(arguments: argparse.Namespace) -> str:
    """Return the same command, with an output file."""
    protocol = ["--protocol", arguments.protocol] if arguments.protocol else []
    names = (f"short{number or ''}.itf.json" for number in count())
    unused = next(name for name in names if not Path(name).exists())
    return shlex.join(["poqi", "trace", "shrink", arguments.file, *protocol, "-o", unused])
