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

import poqi_traces
from poqi.checking.custom import replay_own
from poqi.checking.loading import departure, load_any, reason_for_departure
from poqi.checking.recorded import add_protocol_file_option, refuse_protocol_file
from poqi_common.errors import Exit
from poqi_core.version import format_fields
from poqi_traces.text.words import counted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("file", metavar="FILE", help="trace file, or - for standard input")
    add_protocol_file_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Replay the run, and print whether the result is the same."""
    name: str = arguments.file
    trace = load_any(name)
    if isinstance(trace, poqi_traces.OwnTrace):
        return _replay_own(name, trace, arguments.protocol, as_json=arguments.json)
    refuse_protocol_file(arguments)
    departed = departure(trace)
    if arguments.json:
        document = {
            **format_fields(1, "schema"),
            "file": name,
            "steps": trace.steps,
            "property": None if trace.breach is None else trace.breach.property,
            "departure": departed,
        }
        print(json.dumps(document))
        return Exit.OK if departed is None else Exit.VIOLATED
    if departed is not None:
        print(
            f"{name} differs from the protocol at step {departed['step']}: {departed['reason']}\n"
            f"{reason_for_departure(trace)}"
        )
        return Exit.VIOLATED
    print(f"{name}: the protocol takes the same {counted(trace.steps, 'step')}")
    if trace.breach is None:
        print("the trace shows no violation")
    else:
        print(f"{trace.breach.property} is violated: {poqi_traces.reason(trace)}")
    return Exit.OK


def _replay_own(
    name: str, trace: poqi_traces.OwnTrace, chosen: str | None, *, as_json: bool
) -> int:
    """Replay a run of a custom protocol, and print whether the result is the same."""
    departed, steps = replay_own(name, trace, chosen), len(trace.run.every)
    file = chosen or trace.protocol
    if as_json:
        document = {
            **format_fields(1, "schema"),
            "file": name,
            "steps": steps,
            "property": trace.violated,
            "departure": departed and {"step": departed.step, "reason": departed.reason},
        }
        print(json.dumps(document))
    elif departed is not None:
        where = f"at step {departed.step}" if departed.step else "from the beginning"
        print(
            f"{name} differs from {file} {where}: {departed.reason}\n"
            f"one of them has changed; to record it again: {trace.command}"
        )
    else:
        violated = f"{trace.violated} is violated" if trace.violated else "it shows no violation"
        print(f"{name}: {file} takes the same {counted(steps, 'step')}; {violated}")
    return Exit.OK if departed is None else Exit.VIOLATED
