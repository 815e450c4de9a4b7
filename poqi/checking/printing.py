"""The output that ``poqi check`` and ``poqi simulate`` have in common, for any protocol."""

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path

from poqi_common.output import STANDARD_STREAM, write_result
from poqi_traces import OwnTrace, Trace, write, write_own


def add_output_options(parser: argparse.ArgumentParser) -> None:
    """Declare ``--trace`` and ``--json``."""
    parser.add_argument(
        "--trace", type=Path, metavar="FILE", help="write a run that breaks a property"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def verdict_lines(verdicts: Mapping[str, str]) -> list[str]:
    """Return one line for each property: its name, and in a second column its verdict."""
    width = max(map(len, verdicts), default=0)
    return [f"{name:<{width}}  {verdict}" for name, verdict in verdicts.items()]


def write_counterexample(
    arguments: argparse.Namespace, trace: Trace | OwnTrace | None, hint: str | None = None
) -> None:
    """Write ``trace`` to the file of ``--trace``; without one, warn if an old file is there.

    ``hint`` tells where the run is and how to see it, by default with ``poqi show``.
    """
    file: Path | None = arguments.trace
    if file is None:
        return
    if trace is None:
        if file.is_file():
            print(f"no counterexample was found; {file} is from an earlier run", file=sys.stderr)
        return
    write_result(file, write(trace) if isinstance(trace, Trace) else write_own(trace))
    if hint is None:
        violated = trace.violation.property if isinstance(trace, Trace) else trace.violated
        hint = f"the counterexample to {violated} is in {file}; poqi show {file}"
    if hint and not arguments.json and file != STANDARD_STREAM:
        print(hint)
