"""A run of PoQI's protocol as text for the terminal."""

import shlex
import shutil
from pathlib import Path
from typing import TextIO

import poqi_traces
from poqi_common.output import STANDARD_STREAM, stream_for_answer
from poqi_common.progress import TaskProgress
from poqi_common.terminal import SCREEN_ROWS, columns, fitted, has_colours
from poqi_traces.text.run import ANSI, PLAIN, Style, show_cause

_MOST_STEPS = 100
"""Beyond this length of a run, the test of its cause would take long for what nobody asked for."""


def terminal_style() -> Style:
    """Return the terminal's width, with colours if the terminal supports them."""
    return (ANSI if has_colours() else PLAIN)._replace(width=columns())


def run_as_text(
    trace: poqi_traces.Trace,
    *,
    everything: bool = False,
    brief: bool = False,
    verbose: bool = False,
) -> str:
    """Format a run for the terminal's width, in colour if the terminal supports it."""
    style = terminal_style()
    with TaskProgress("writing the run"):
        return poqi_traces.show(
            trace, everything=everything, style=style, brief=brief, verbose=verbose
        )


def run_before_table(trace: poqi_traces.Trace, table: str, trace_file: Path | None) -> str:
    """Return a check's run and its ``table``; of the run, only as much as fits the screen."""
    whole, stream = f"{run_as_text(trace)}\n{table}", stream_for_answer(trace_file)
    if _fits_screen(whole, stream):
        return whole
    how = "add --verbose"
    if trace_file not in (None, STANDARD_STREAM):
        how = f"poqi show {shlex.quote(str(trace_file))}"
    pointer = fitted(f"For the steps, which do not fit this screen: {how}")
    brief = f"{run_as_text(trace, brief=True)}{pointer}\n\n{table}"
    if _fits_screen(brief, stream):
        return brief
    return f"{show_cause(trace, terminal_style())}{pointer}\n\n{table}"


def cause_before_table(trace: poqi_traces.Trace, table: str) -> str:
    """Return the ``table`` of several properties, after the cause of a short run if both fit."""
    if trace.steps > _MOST_STEPS or len(table.splitlines()) > SCREEN_ROWS:
        return table
    whole = f"{show_cause(trace, terminal_style(), has_mechanism=False)}\n{table}"
    return whole if len(whole.splitlines()) <= SCREEN_ROWS else table


def _fits_screen(text: str, stream: TextIO) -> bool:
    """Return whether ``text`` and the next prompt fit; a file or a pipe has room for anything."""
    return not stream.isatty() or len(text.splitlines()) < shutil.get_terminal_size().lines
