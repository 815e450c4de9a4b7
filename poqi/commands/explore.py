"""Choose each step of a run in a browser, and see what it changes.

Examples:
  poqi explore out.itf.json
  poqi explore election.py
  poqi explore -n 4 -f 1 --predictions '?AAB' --reading check_final=no
  poqi explore -n 4 -f 1 --predictions ABCA --network rounds

The page can be opened only on this machine, with the secret in the printed address.  Ctrl-C ends
the command.

A custom protocol is code, and a trace never runs it unasked: name its file with --protocol.
"""

import argparse
import re

from poqi.checking.loading import load_protocol
from poqi.explorer.excerpt import ExcerptScenario
from poqi.explorer.pages import Pages
from poqi.explorer.poqi_protocol import Scenario, scenario_of_question, scenario_of_trace
from poqi.explorer.server import PORT, ExplorerServer
from poqi.options.question import (
    add_instance_options,
    add_protocol_options,
    find_other_options,
    read_question,
)
from poqi.options.recorded import add_protocol_file_option
from poqi.replaying.recorded import RecordedOwnRun, read_run, refuse_protocol_file
from poqi_checker.instance import QuestionError
from poqi_checker.system import ModelError
from poqi_common.errors import CommandError, Exit
from poqi_common.progress import TaskProgress


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s FILE [options]\n       %(prog)s -n N -f F [options]"
    parser.add_argument(
        "file",
        metavar="FILE",
        nargs="?",
        help="trace file to start from, or Python file of a custom protocol",
    )
    add_protocol_file_option(parser)
    add_protocol_options(parser)
    add_instance_options(parser, ("asynchronous", "rounds"))
    parser.add_argument(
        "--port",
        type=int,
        default=PORT,
        metavar="P",
        help="port of the page (default: any free one)",
    )
    parser.set_defaults(property=None, labels=None)
    parser.set_defaults(fault="byzantine", losses=0, partition=None)


def run(arguments: argparse.Namespace) -> int:
    """Let the user choose steps in the browser, until Ctrl-C."""
    with ExplorerServer(_pages(arguments), arguments.port) as server:
        try:
            print(f"exploring at {server.url}  (Ctrl-C ends it)", flush=True)
            server.serve_forever(poll_interval=0.1)
        except KeyboardInterrupt:
            print("\nended", flush=True)
    return Exit.OK


def _pages_for(scenario: Scenario) -> Pages:
    """Create the explorer pages for PoQI's own protocol, showing progress in the meantime."""
    with TaskProgress("listing what can happen"):
        _ = scenario.system
    return scenario.pages()


def _pages(arguments: argparse.Namespace) -> Pages:
    """Create the explorer pages for a trace file, a Python file, or the command-line options.

    Raises:
        CommandError: a file cannot be used, or options are missing.
    """
    name: str | None = arguments.file
    if name is None:
        refuse_protocol_file(arguments.protocol)
        for option, value in ("--nodes", arguments.nodes), ("-f", arguments.faults):
            if value is None:
                raise CommandError(f"name a trace file, or say with {option} what to explore")
        request = read_question(arguments, "explore")
        try:
            return _pages_for(scenario_of_question(request.build_question(), request.profile))
        except QuestionError as error:
            raise CommandError(str(error)) from None
    for option in find_other_options(arguments, configure, {"file", "port", "protocol"}):
        raise CommandError(f"{name} already says what to explore; leave out {option}")
    if re.search(r"\.py(:\w+)?$", name):
        from poqi.explorer.custom import own_pages  # Lazy, as only this needs the extension.

        refuse_protocol_file(arguments.protocol)
        try:
            return own_pages(load_protocol(name), name)
        except ModelError as error:
            raise CommandError(f"{name}: {error}") from None
    recorded = read_run(name, arguments.protocol)
    with recorded.explained():
        if isinstance(recorded, RecordedOwnRun):
            from poqi.explorer.custom import pages_from

            return pages_from(recorded.trace, recorded.own, recorded.protocol)
        recorded.replay()
    try:
        if recorded.trace.run.excerpt is not None:
            trace = recorded.trace
            return ExcerptScenario(trace.run, trace.origin.profile, recorded.violated).pages()
        return _pages_for(scenario_of_trace(recorded.trace))
    except QuestionError as error:
        raise CommandError(f"{name} cannot be explored: {error}") from None
