"""Run a trace on the core again, and check that it ends the same.

Examples:
  poqi check -n 4 -f 1 --predictions '?AAB' --reading check_final=no --trace out.itf.json
  poqi trace replay out.itf.json
  poqi trace replay out.itf.json --reading check_final=yes

With --reading, --profile or --property, the same events happen under other rules, or are judged by
another property.  Honest nodes also take the steps that other rules need.  The answer says whether
this one run still violates the property, or where it diverges and how it ends.  After an edit of
poqi_core or of a custom protocol, the replay says that too.  A trace that states no property is
judged by agreement, integrity and total order.

A custom protocol is code, and a trace never runs it unasked: name its file with --protocol.

Exit status: 0 the run still violates the property, 1 it does not, 2 the file is not a recorded run,
3 unknown; for several files, the highest.  A run without a violation has 0 if it is the same, and 1
if it differs.
"""

import argparse

from poqi.arguments.readings import parse_changes
from poqi.command_line.several_files import print_answers
from poqi.options.common import add_readings_options
from poqi.options.recorded import add_protocol_file_option
from poqi.replaying.recorded import read_run
from poqi.replaying.replay_answer import ReplayAnswer, answer_replay


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "files", metavar="FILE", nargs="+", help="trace file, or - for standard input"
    )
    add_readings_options(parser, default=None, otherwise="that of the trace")
    parser.add_argument("--property", metavar="NAME", help="judge the run by this property")
    add_protocol_file_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object a file")


def run(arguments: argparse.Namespace) -> int:
    """Replay the runs, and print whether the results are the same."""
    readings = parse_changes(arguments.profile or "paper", arguments.reading)

    def replay(file: str) -> ReplayAnswer:
        recorded = read_run(file, arguments.protocol)
        return answer_replay(recorded, arguments.property, arguments.profile, readings)

    return print_answers(arguments.files, replay, failed="not replayed", as_json=arguments.json)
