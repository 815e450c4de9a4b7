"""Print or draw a trace: who did what, what broke, and why.

Examples:
  poqi show --brief out.itf.json
  poqi show out.itf.json
  poqi show out.itf.json --node 2 --step 14
  poqi show --html out.html out.itf.json
  poqi show --svg out.svg --png out.png out.itf.json

`poqi FILE` does the same as `poqi show FILE`.  You get a warning if this version of PoQI would act
differently from the recorded nodes.

Exit status: 0 shown, 2 the file is not a trace, or lacks that node or step.
"""

import argparse
import json
import sys
from pathlib import Path

from poqi.checking.run_text import terminal_style
from poqi.options.common import add_verbose_option
from poqi.replaying.recorded import RecordedPoqiRun, RecordedRun, read_run
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import STANDARD_STREAM, check_all_writable, write_result
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message, print_warnings
from poqi_common.words import joined
from poqi_core.version import format_fields
from poqi_traces.text.selection import Selection

_DRAWN = FileKind.PAGE_OF_A_RUN | FileKind.DRAWING_OF_A_RUN

_SUFFIXES = {"html": (".html", ".htm"), "svg": (".svg",), "png": (".png",)}
"""The usual ends of a file's name, for each kind of drawing."""


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s [options] FILE"
    parser.add_argument(
        "file", metavar="FILE", nargs="?", help="trace file, or - for standard input"
    )
    parser.add_argument(
        "--brief", action="store_true", help="only the violation, its cause and the views"
    )
    parser.add_argument(
        "--node", type=int, metavar="K", help="all steps of node K, or a liar's messages"
    )
    parser.add_argument(
        "--step", type=int, metavar="S", help="the state after step S; 0 is the start"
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
    add_verbose_option(parser, "all that the search behind the run has covered")


def run(arguments: argparse.Namespace) -> int:
    """Print a recorded run, or draw it."""
    if arguments.file is None:
        raise CommandError("name the trace file last: poqi show --html OUT FILE")
    given: dict[str, Path | None] = {way: getattr(arguments, way) for way in ("html", "svg", "png")}
    drawings = {way: path for way, path in given.items() if path is not None}
    paths = [*drawings.values()]
    selects = arguments.node is not None or arguments.step is not None
    if selects and drawings:
        options = joined([f"--{way}" for way in drawings])
        raise CommandError(
            f"--node and --step give text or JSON, not a picture; leave out {options}"
        )
    others = selects, drawings, arguments.json, arguments.everything, arguments.verbose
    if arguments.brief and any(others):
        raise CommandError("--brief prints only the opening of the text; give it no other option")
    check_all_writable(paths, _DRAWN, prints=arguments.json)
    recorded = read_run(arguments.file, None)
    selection = _select(recorded, arguments.node, arguments.step) if selects else None
    for way, path in drawings.items():
        with TaskProgress("drawing the run"):
            drawn = _drawn(way, recorded, everything=arguments.everything)
        write_result(path, drawn)
        print_warnings("show", _warnings_about_name(way, path))
    if arguments.json:
        fields = recorded.fields() | ({} if selection is None else selection.fields())
        print(json.dumps({**format_fields(1, "schema"), **fields}, indent=1))
    elif selection is not None:
        print(selection.text(terminal_style()))
    elif paths:
        answer = f"{recorded.headline}; drawn in {joined([str(path) for path in paths])}"
        print_message(answer, sys.stderr if STANDARD_STREAM in paths else sys.stdout)
    elif arguments.brief:
        print(recorded.opening())
    else:
        print(recorded.text(everything=arguments.everything, verbose=arguments.verbose))
    return Exit.OK


def _select(recorded: RecordedRun, node: int | None, step: int | None) -> Selection:
    """Return the part of the run that ``--node`` and ``--step`` name.

    Raises:
        CommandError: the run is of a custom protocol, or lacks the node or the step.
    """
    if not isinstance(recorded, RecordedPoqiRun):
        raise CommandError(
            f"{recorded.name} is a run of a custom protocol, to which --node and --step do not "
            "apply; --html OUT writes a page with every state"
        )
    last_node = recorded.trace.run.config.nodes - 1
    for name, given, last in ("node", node, last_node), ("step", step, recorded.steps):
        if given is not None and not 0 <= given <= last:
            raise CommandError(
                f"{recorded.name} has no {name} {given}; choose --{name} from 0 to {last}"
            )
    with TaskProgress("reading the run"):
        return Selection(recorded.trace, node, step)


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
