"""Shorten a recorded run (a trace file) to the steps that its violation needs.

Examples:
  poqi trace shrink walk.itf.json -o short.itf.json
  poqi trace shrink walk.itf.json | poqi show -

Steps are left out as long as the run still breaks the same property.

A custom protocol is code.  For its trace, this runs the Python file that the trace names, if the
file is seen to define a protocol, and is in the working folder, beside the trace, or one that you
have run before.

Exit status: 0 done, 1 the run no longer replays as recorded, 2 it breaks no property.
"""

import argparse
from pathlib import Path

import poqi_traces
from poqi.checking.custom import shrink_own
from poqi.checking.loading import departure_error, load_any
from poqi.checking.recorded import add_protocol_file_option, refuse_protocol_file
from poqi_common.errors import CommandError, Exit
from poqi_common.output import STANDARD_STREAM, check_writable, print_answer, write_result
from poqi_common.progress import TaskProgress
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.text.words import counted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    parser.add_argument(
        "-o",
        "--output",
        type=Path,
        default=STANDARD_STREAM,
        metavar="OUT",
        help="file for the shorter run (standard output)",
    )
    add_protocol_file_option(parser)


def run(arguments: argparse.Namespace) -> int:
    """Shorten the run, write it, and print how many steps are left."""
    name: str = arguments.file
    output: Path = arguments.output
    check_writable(output)
    trace = load_any(name)
    if isinstance(trace, poqi_traces.OwnTrace):
        with TaskProgress("looking for a shorter run"):
            less = shrink_own(name, trace, arguments.protocol)
        _say(name, less.violated, len(less.run.steps), len(trace.run.steps), output)
        write_result(output, poqi_traces.write_own(less))
        return Exit.OK
    refuse_protocol_file(arguments)
    try:
        with TaskProgress("looking for a shorter run"):
            shrunk = poqi_traces.shrink(trace)
        text = poqi_traces.write(shrunk)
    except DepartureError as error:
        raise departure_error(name, trace, error) from None
    except poqi_traces.TraceError as error:
        raise CommandError(f"{name} cannot be shrunk: {error}") from None
    _say(name, trace.violation.property, shrunk.steps, trace.steps, output)
    write_result(output, text)
    return Exit.OK


def _say(name: str, violated: str | None, left: int, before: int, output: Path) -> None:
    """Print how many steps the shortened run has."""
    steps = counted(left, "step")
    less = (
        f"in {steps} instead of {before}" if left < before else f"in {steps}; none can be left out"
    )
    print_answer(f"{name}: {violated} is violated {less}", output)
