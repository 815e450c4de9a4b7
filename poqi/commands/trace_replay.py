"""Repeat a recorded run (a trace file), and check that it has the same result today.

Examples:
  poqi check -n 4 -f 1 --predictions '?AAB' --reading check_final=no --trace out.itf.json
  poqi trace replay out.itf.json

A custom protocol is code.  For its trace, this runs the Python file that the trace names, if the
file is seen to define a protocol, and is in the working folder, beside the trace, or one that you
have run before.

Exit status: 0 the result is the same, 1 it differs, 2 the file is not a recorded run.
"""

import argparse
import json

from poqi.checking.recorded import add_protocol_file_option, recorded_run
from poqi_common.errors import Exit
from poqi_common.words import counted
from poqi_core.runs.possible_events import DepartureError
from poqi_core.version import format_fields


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    add_protocol_file_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Replay the run, and print whether the result is the same."""
    recorded, departure = recorded_run(arguments), None
    with recorded.explained():
        try:
            recorded.replay()
        except DepartureError as error:
            departure = error
    if arguments.json:
        document = {
            **format_fields(1, "schema"),
            "file": recorded.name,
            "steps": recorded.steps,
            "property": recorded.violated,
            "departure": departure and {"step": departure.step, "reason": departure.reason},
        }
        print(json.dumps(document))
    elif departure is not None:
        print(*recorded.difference(departure), sep="\n")
    else:
        steps = counted(recorded.steps, "step")
        print(f"{recorded.name}: {recorded.protocol} takes the same {steps}")
        print(recorded.outcome())
    return Exit.OK if departure is None else Exit.VIOLATED
