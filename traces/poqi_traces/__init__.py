"""Traces of runs: read, write, replay, shrink, draw and explain them.

A trace contains every state of a run, and is usually a counterexample to a property.  Trace files
use the Informal Trace Format (``docs/reference/trace-format.md``).  A replay reruns the protocol
and compares every state with the file, so it detects edited files.
"""

from poqi_core.runs.possible_events import DepartureError
from poqi_traces.blame import Accusation, RecordedMessage, blame, unproved
from poqi_traces.common_order import Order
from poqi_traces.custom.drawing import own_html, own_svg
from poqi_traces.custom.trace import OWN, OwnTrace, ToldRun, ToldStep, own_from_text, write_own
from poqi_traces.deadlocks import UndeterminedError
from poqi_traces.display import draw, summarize
from poqi_traces.drawings.page import html
from poqi_traces.drawings.slide import svg
from poqi_traces.itf.file import LARGEST_FILE, read, read_stream, write
from poqi_traces.recording import record, replay
from poqi_traces.shrink import shrink
from poqi_traces.text.run import reason, show, story
from poqi_traces.text.steps import Step
from poqi_traces.text.titles import headline
from poqi_traces.trace import Breach, Origin, Snapshot, Trace, TraceError

__all__ = [
    "LARGEST_FILE",
    "OWN",
    "Accusation",
    "Breach",
    "DepartureError",
    "Order",
    "Origin",
    "OwnTrace",
    "RecordedMessage",
    "Snapshot",
    "Step",
    "ToldRun",
    "ToldStep",
    "Trace",
    "TraceError",
    "UndeterminedError",
    "blame",
    "headline",
    "html",
    "own_from_text",
    "own_html",
    "own_svg",
    "read",
    "read_stream",
    "reason",
    "record",
    "replay",
    "show",
    "shrink",
    "story",
    "svg",
    "unproved",
    "write",
    "write_own",
]

summarize.register(Trace, headline)
summarize.register(OwnTrace, lambda trace: trace.headline)
draw.register(Trace, svg)
draw.register(OwnTrace, own_svg)
