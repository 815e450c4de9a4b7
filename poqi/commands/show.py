"""Print or draw a trace: who did what, what broke, and why.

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
import sys
from pathlib import Path

from poqi.checking.recorded import RecordedRun, read_run
from poqi_common.errors import CommandError, Exit
from poqi_common.output import STANDARD_STREAM, check_all_writable, write_result
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message, print_warnings
from poqi_common.words import joined
from poqi_core.version import format_fields

_SUFFIXES = {"html": (".html", ".htm"), "svg": (".svg",), "png": (".png",)}
"""The usual ends of a file's name, for each kind of drawing."""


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
    parser.add_argument("--svg", type=Path, metavar="OUT", help="write an image for a slide")
    parser.add_argument("--png", type=Path, metavar="OUT", help="write the same image as PNG")
    parser.add_argument("--json", action="store_true", help="print one JSON object with every step")
    parser.add_argument(
        "--all",
        action="store_true",
        dest="everything",
        help="also show steps that do not matter; an image then has the text of each",
    )


def run(arguments: argparse.Namespace) -> int:
    """Print a recorded run, or draw it."""
    if arguments.file is None:
        raise CommandError("name the trace file last: poqi show --html OUT FILE")
    given: dict[str, Path | None] = {way: getattr(arguments, way) for way in ("html", "svg", "png")}
    drawings = {way: path for way, path in given.items() if path is not None}
    paths = [*drawings.values()]
    check_all_writable(paths, prints=arguments.json)
    recorded = read_run(arguments.file, None)
    for way, path in drawings.items():
        with TaskProgress("drawing the run"):
            drawn = _drawn(way, recorded, everything=arguments.everything)
        write_result(path, drawn)
        print_warnings("show", _warnings_about_name(way, path))
    if arguments.json:
        print(json.dumps({**format_fields(1, "schema"), **recorded.fields()}, indent=1))
    elif paths:
        answer = f"{recorded.headline}; drawn in {joined([str(path) for path in paths])}"
        print_message(answer, sys.stderr if STANDARD_STREAM in paths else sys.stdout)
    else:
        print(recorded.text(everything=arguments.everything))
    return Exit.OK


def _warnings_about_name(way: str, path: Path) -> list[str]:
    """Warn if the name of a drawing promises another format."""
    if path.suffix.lower() in ("", *_SUFFIXES[way]):
        return []
    return [
        f"{path} is {way.upper()}, although its name ends in {path.suffix}; name it "
        f"{path.with_suffix(f'.{way}')}, and convert that file if you need another format"
    ]


def _drawn(way: str, recorded: RecordedRun, *, everything: bool) -> str | bytes:
    """Draw the run as a web page, or as an image in SVG or PNG."""
    drawing = recorded.drawing(as_page=way == "html", everything=everything)
    if way != "png":
        return drawing
    from poqi_common.parallel import in_processes
    from poqi_common.png import png

    # Another process converts the image, since the progress line would freeze otherwise.
    ((_, drawn),) = in_processes(png, [drawing], 2)
    return drawn
