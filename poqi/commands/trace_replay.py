"""Run a trace on the core again, and check that it ends the same.

Examples:
  poqi check -n 4 -f 1 --predictions '?AAB' --reading check_final=no --trace out.itf.json
  poqi trace replay out.itf.json
  poqi trace replay out.itf.json --reading check_final=yes

With --reading, --profile or --property, the same events happen under other rules, or are judged by
another property.  The answer says whether the run still violates the property, or at which step it
diverges from the trace.  The profile and the property are by default those of the file.

After an edit of poqi_core, the replay gives that answer too.  With --property, it is the exit
status.

A custom protocol is code.  For its trace, this runs the Python file that the trace names, if the
file is seen to define a protocol, and is in the working folder, beside the trace, or one that you
have run before.

Exit status: 0 the result is the same (the property is still violated), 1 it differs, 2 the file is
not a recorded run.
"""

import argparse
import json
from typing import TypeGuard

from poqi.arguments.readings import parse_changes
from poqi.checking.fate import find_fate
from poqi.checking.recorded import (
    RecordedPoqiRun,
    RecordedRun,
    read_run,
)
from poqi.options.common import add_readings_options
from poqi.options.recorded import add_protocol_file_option
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted, joined
from poqi_core.config import ConfigError
from poqi_core.runs.possible_events import DepartureError
from poqi_core.version import format_fields
from poqi_traces import TraceError
from poqi_traces.ongoing import CorrectedVerdictError


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    add_readings_options(parser, default=None)
    parser.add_argument("--property", metavar="NAME", help="judge the run by this property")
    add_protocol_file_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Replay the run, and print whether the result is the same."""
    recorded = read_run(arguments.file, arguments.protocol)
    if arguments.profile or arguments.reading or arguments.property is not None:
        return _ask_again(recorded, arguments)
    departure, fate = _compare(recorded), None
    if departure is not None and _can_be_judged(recorded, departure):
        fate = find_fate(recorded.trace, recorded.violated)
    if arguments.json:
        after = recorded.steps if departure is None and recorded.violated else None
        after = after if fate is None else fate.violated_after
        print(json.dumps({**_fields(recorded, departure), "violated_after": after}))
    elif departure is None:
        steps = counted(recorded.steps, "step")
        print_message(f"{recorded.name}: {recorded.protocol} takes the same {steps}")
        print_message(recorded.outcome())
    else:
        where, advice = recorded.difference(departure)
        print_message("\n".join([where, *(() if fate is None else fate.describe())]))
        if fate is None or fate.again is not None:  # Else the command may find nothing to record.
            print_message(advice)
    return Exit.OK if departure is None else Exit.VIOLATED


def _compare(recorded: RecordedRun) -> DepartureError | None:
    """Replay the run, and return where a state first differs from the file."""
    with recorded.explained():
        try:
            recorded.replay()
        except DepartureError as error:
            return error
    return None


def _can_be_judged(recorded: RecordedRun, departure: DepartureError) -> TypeGuard[RecordedPoqiRun]:
    """Return whether it is open if the events of a run that differs still violate its property."""
    if not isinstance(recorded, RecordedPoqiRun) or isinstance(departure, CorrectedVerdictError):
        return False
    trace = recorded.trace
    return trace.breach is not None and not trace.lacks_function and not trace.unknown_settings


def _fields(recorded: RecordedRun, departure: DepartureError | None) -> dict[str, object]:
    return {
        **format_fields(1, "schema"),
        "file": recorded.name,
        "steps": recorded.steps,
        "property": recorded.violated,
        "departure": departure and {"step": departure.step, "reason": departure.reason},
    }


def _ask_again(recorded: RecordedRun, arguments: argparse.Namespace) -> int:
    """Replay the run under other rules or for another property, and print what becomes of it."""
    if not isinstance(recorded, RecordedPoqiRun):
        raise CommandError(
            "--reading, --profile and --property apply only to a trace of PoQI; to try other rules "
            "of a custom protocol, name their file with --protocol FILE.py"
        )
    profile = arguments.profile
    readings = parse_changes(profile or "paper", arguments.reading)
    difference = _compare(recorded)
    if difference is not None and recorded.trace.unknown_settings:
        raise CommandError("; ".join(recorded.difference(difference)))
    try:
        fate = find_fate(recorded.trace, arguments.property, profile, readings)
    except (ConfigError, TraceError) as error:
        raise CommandError(f"{recorded.name}: {error}") from None
    if arguments.json:
        asked = {"property": fate.name, "profile": profile, "readings": readings}
        fields = _fields(recorded, fate.departure)
        print(json.dumps({**fields, **asked, "violated_after": fate.violated_after}))
    else:
        rules = [f"profile {profile}"] if profile else []
        rules += (f"{reading}={value}" for reading, value in readings.items())
        under = f"with {joined(rules)}, " if rules else ""
        if difference is not None:
            print_message(recorded.difference(difference)[0])
        print_message(f"{recorded.name}: {under}" + "\n".join(fate.describe()))
    return Exit.OK if fate.departure is None else Exit.VIOLATED
