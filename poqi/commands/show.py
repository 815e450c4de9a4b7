"""Print or draw a recorded run (a trace file): who did what, what broke, and why.

Examples:
  poqi show out.itf.json
  poqi show --html out.html out.itf.json
  poqi show --svg out.svg --png out.png out.itf.json

`poqi FILE` does the same as `poqi show FILE`.  You get a warning if this version of PoQI would act
differently from the recorded nodes.

Exit status: 0 shown, 2 the file is not a trace.
"""

import argparse
import json
from collections.abc import Mapping, Sequence
from pathlib import Path

import poqi_traces
from poqi.checking.loading import cluster_decisions, departure, load_any, run_as_json, run_as_text
from poqi_common.errors import CommandError, Exit
from poqi_common.output import STANDARD_STREAM, check_all_writable, print_answer, write_result
from poqi_common.progress import TaskProgress
from poqi_common.terminal import fitted
from poqi_common.words import joined
from poqi_core.version import format_fields


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options] FILE"
    parser.add_argument(
        "file", metavar="FILE", nargs="?", help="trace file, or - for standard input"
    )
    parser.add_argument(
        "--html",
        type=Path,
        metavar="OUT",
        help="write a web page on which you can go through the run",
    )
    parser.add_argument("--svg", type=Path, metavar="OUT", help="write a picture for a slide")
    parser.add_argument("--png", type=Path, metavar="OUT", help="write the same picture as PNG")
    parser.add_argument("--json", action="store_true", help="print one JSON object with every step")
    parser.add_argument(
        "--all",
        action="store_true",
        dest="everything",
        help="also show steps that do not matter; a picture then has the text of each",
    )


def run(arguments: argparse.Namespace) -> int:
    """Print a recorded run, or draw it."""
    if arguments.file is None:
        raise CommandError("name the trace file last: poqi show --html OUT FILE")
    given: dict[str, Path | None] = {way: getattr(arguments, way) for way in ("html", "svg", "png")}
    drawings = {way: path for way, path in given.items() if path is not None}
    paths = [*drawings.values()]
    check_all_writable(paths, prints=arguments.json)
    trace = load_any(arguments.file)
    if isinstance(trace, poqi_traces.OwnTrace):
        return _show_own(trace, arguments, drawings)
    everything: bool = arguments.everything
    for way, path in drawings.items():
        with TaskProgress("drawing the run"):
            drawn = _drawn(way, trace, everything=everything)
        write_result(path, drawn)
    if arguments.json:
        print(_as_json(trace))
    elif paths:
        _say_drawn(poqi_traces.headline(trace), paths)
    else:
        told = cluster_decisions(arguments.file, trace) + run_as_text(trace, everything=everything)
        print(told.removesuffix("\n"))
    return Exit.OK


def _drawn(way: str, trace: poqi_traces.Trace, *, everything: bool) -> str | bytes:
    """Draw the run as a web page, or as a picture in SVG or PNG."""
    if way == "html":
        return poqi_traces.html(trace, everything=everything)
    return _as_asked(way, poqi_traces.svg(trace, everything=everything))


def _as_asked(way: str, picture: str) -> str | bytes:
    """Return ``picture`` in the format ``way``: unchanged for ``svg``, rendered for ``png``."""
    if way == "svg":
        return picture
    from poqi_common.parallel import in_processes
    from poqi_common.png import png

    # Another process converts the picture, since the progress line would freeze otherwise.
    ((_, drawn),) = in_processes(png, [picture], 2)
    return drawn


def _show_own(
    trace: poqi_traces.OwnTrace, arguments: argparse.Namespace, drawings: Mapping[str, Path]
) -> int:
    """Print or draw a run of a custom protocol."""
    for way, path in drawings.items():
        with TaskProgress("drawing the run"):
            if way == "html":
                drawn: str | bytes = poqi_traces.own_html(trace)
            else:
                drawn = _as_asked(way, poqi_traces.own_svg(trace))
        write_result(path, drawn)
    if arguments.json:
        told = {
            "property": trace.violated,
            "protocol": trace.protocol,
            "conjunct": None,
            "reason": None if trace.violated is None else trace.headline,
            "nodes": [name for name, _ in trace.run.begins],
            "byzantine": list(dict.fromkeys(it for step in trace.run.every for it in step.liars)),
            "scope": trace.scope,
            "departure": None,  # Not checked, as a replay would execute the protocol's file.
        }
        print(
            json.dumps({**format_fields(1, "schema"), **told, **run_as_json(trace.run)}, indent=1)
        )
    elif drawings:
        _say_drawn(trace.headline, [*drawings.values()])
    else:
        print(fitted(str(trace)))
    return Exit.OK


def _say_drawn(headline: str, paths: Sequence[Path]) -> None:
    """Print which files were written."""
    answer = f"{headline}; drawn in {joined([str(path) for path in paths])}"
    print_answer(answer, STANDARD_STREAM if STANDARD_STREAM in paths else None)


def _as_json(trace: poqi_traces.Trace) -> str:
    breach = trace.breach
    return json.dumps(
        {
            **format_fields(1, "schema"),
            "property": None if breach is None else breach.property,
            "conjunct": None if breach is None else breach.conjunct,
            "reason": None if breach is None else poqi_traces.reason(trace),
            "nodes": None if breach is None else list(breach.nodes),
            "byzantine": list(trace.byzantine),
            "scope": trace.origin.scope,
            "departure": departure(trace),
            "steps": [step._asdict() for step in poqi_traces.story(trace)],
        },
        indent=1,
    )
