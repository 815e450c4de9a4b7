"""A run of PoQI's protocol as text for the terminal."""

import poqi_traces
from poqi_common.progress import TaskProgress
from poqi_common.terminal import columns, has_colours
from poqi_traces.text.run import ANSI, PLAIN, Style


def terminal_style() -> Style:
    """Return the terminal's width, with colours if the terminal supports them."""
    return (ANSI if has_colours() else PLAIN)._replace(width=columns())


def run_as_text(trace: poqi_traces.Trace, *, everything: bool = False) -> str:
    """Format a run for the terminal's width, in colour if the terminal supports it."""
    with TaskProgress("writing the run"):
        return poqi_traces.show(trace, everything=everything, style=terminal_style())
