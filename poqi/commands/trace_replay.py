"""Run a trace on the core again, and check that it ends the same.

Examples:
  poqi check -n 4 -f 1 --predictions '?AAB' --reading check_final=no --trace out.itf.json
  poqi trace replay out.itf.json
  poqi trace replay out.itf.json --reading check_final=yes

With --reading, --profile or --property, the same events happen under other rules, or are judged by
another property.  The answer says whether the run still violates the property, or at which step it
diverges from the trace.  The profile and the property are by default those of the file.

A custom protocol is code.  For its trace, this runs the Python file that the trace names, if the
file is seen to define a protocol, and is in the working folder, beside the trace, or one that you
have run before.

Exit status: 0 the result is the same (the property is still violated), 1 it differs, 2 the file is
not a recorded run.
"""

import argparse
import json
from dataclasses import replace

from poqi.arguments.readings import parse_changes
from poqi.checking.recorded import (
    RecordedPoqiRun,
    RecordedRun,
    read_run,
)
from poqi.options.common import add_readings_options
from poqi.options.recorded import add_protocol_file_option
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import fitted
from poqi_common.words import counted, joined
from poqi_core.config import ConfigError
from poqi_core.runs.possible_events import DepartureError
from poqi_core.version import format_fields
from poqi_traces import Trace, TraceError, reason, record, replay
from poqi_traces.other_rules import NotViolatedError, with_other_rules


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
    departure = None
    if arguments.profile or arguments.reading or arguments.property is not None:
        return _ask_again(recorded, arguments)
    with recorded.explained():
        try:
            recorded.replay()
        except DepartureError as error:
            departure = error
    if arguments.json:
        print(json.dumps(_fields(recorded, departure)))
    elif departure is not None:
        print(*recorded.difference(departure), sep="\n")
    else:
        steps = counted(recorded.steps, "step")
        print(f"{recorded.name}: {recorded.protocol} takes the same {steps}")
        print(recorded.outcome())
    return Exit.OK if departure is None else Exit.VIOLATED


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
    trace = recorded.trace
    profile = arguments.profile
    readings = parse_changes(profile or "paper", arguments.reading)
    name = recorded.violated if arguments.property is None else arguments.property
    violating, departure = None, None
    try:
        recorded.replay()
    except DepartureError as error:  # Then the file says nothing about today's rules.
        raise CommandError("; ".join(recorded.difference(error))) from None
    try:
        steps = replay(trace, profile=profile, readings=readings, property=arguments.property)
    except DepartureError as error:
        departure = error
    except (ConfigError, TraceError) as error:
        raise CommandError(f"{recorded.name}: {error}") from None
    else:
        other = with_other_rules(trace.run, profile, readings)
        violating = record(replace(other, deliveries=tuple(one.delivery for one in steps)), name)
    if arguments.json:
        after = None if violating is None or name is None else violating.steps
        asked = {"property": name, "profile": profile, "readings": readings}
        print(json.dumps({**_fields(recorded, departure), **asked, "violated_after": after}))
    else:
        rules = [f"profile {profile}"] if profile else []
        rules += (f"{reading}={value}" for reading, value in readings.items())
        under = f"with {joined(rules)}, " if rules else ""
        print(fitted(f"{recorded.name}: {under}{_answer(recorded, name, violating, departure)}"))
    return Exit.OK if departure is None else Exit.VIOLATED


def _answer(
    recorded: RecordedRun, name: str | None, again: Trace | None, departure: DepartureError | None
) -> str:
    """Say that the run ``again`` violates the property ``name``, or where the record ends."""
    is_same = name == recorded.violated
    if again is not None:
        steps = counted(again.steps, "step")
        if name is None:
            return f"nodes send and decide the same in all {steps}"
        verdict = "still violates" if is_same else "also violates"
        return f"the run {verdict} {name}, after {steps}\n{reason(again)}"
    assert departure is not None
    why = departure.reason
    if not isinstance(departure, NotViolatedError):
        why = f"it diverges from the trace at step {departure.step} of {recorded.steps}: {why}"
    if name is None:
        return f"the run differs\n{why}"
    verdict = "no longer violates" if is_same else "does not violate"
    return f"the run {verdict} {name}\n{why}\nother runs may violate it; poqi check searches them"
