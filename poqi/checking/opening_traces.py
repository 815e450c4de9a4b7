"""Open a trace file or cluster folder, and explain why a run cannot be replayed."""

import shlex
import sys
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

import poqi_traces
from poqi.command_line.errors import CommandError, Exit
from poqi.command_line.progress import TaskProgress
from poqi.command_line.terminal import columns, has_colours
from poqi.command_line.written_files import STANDARD_STREAM
from poqi_core.runs.possible_events import DepartureError
from poqi_traces.files.trace_file import AnyTrace, read_any
from poqi_traces.text.run_text import ANSI, PLAIN


def load(name: str) -> poqi_traces.Trace:
    """Read a recorded run of the PoQI protocol from a trace file or a cluster's journals.

    Args:
        name: a trace file, the folder of a cluster, or ``-`` for standard input.

    Raises:
        CommandError: the file is not a trace, or cannot be read.
    """
    return _load(name, poqi_traces.read_stream)


def load_any(name: str) -> poqi_traces.Trace | poqi_traces.OwnTrace:
    """Read a recorded run of PoQI's protocol, or of a user's own protocol.

    Args:
        name: a trace file, the folder of a cluster, or ``-`` for standard input.

    Raises:
        CommandError: the file is not a trace, or cannot be read.
    """
    return _load(name, read_any)


def _load(name: str, read: Callable[[BinaryIO, str], AnyTrace]) -> AnyTrace | poqi_traces.Trace:
    """Read a recorded run from a trace file, or from the folder of a cluster.

    ``read`` parses trace files.  For a cluster, the run is built from the journals of the nodes.

    Raises:
        CommandError: the file is not a trace; or the file or a journal cannot be read.
    """
    with TaskProgress(f"reading {name}"):
        if _is_cluster(name):
            return _of_cluster(Path(name))
        try:
            if name != str(STANDARD_STREAM):
                with Path(name).open("rb") as stream:
                    return read(stream, name)
            if sys.stdin is None:
                raise CommandError("the standard input is closed; name a file")
            return read(sys.stdin.buffer, "the standard input")
        except poqi_traces.TraceError as error:
            raise CommandError(str(error)) from None
        except OSError as error:
            raise CommandError(f"cannot read {name}: {error.strerror}") from None


def _is_cluster(name: str) -> bool:
    return (Path(name) / "cluster.toml").is_file()


def cluster_decisions(name: str, trace: poqi_traces.Trace) -> str:
    """Describe the labels that a cluster has decided, and each node's vote.

    Return an empty string if ``name`` is a trace file rather than a cluster folder.
    """
    if not _is_cluster(name):
        return ""
    from poqi_cluster.members.cluster_file import read_cluster
    from poqi_cluster.storage.run_from_journals import decisions_in_words

    return decisions_in_words(trace, read_cluster(Path(name))) + "\n\n"


def _of_cluster(folder: Path) -> poqi_traces.Trace:
    """Build a run from the journals in the folder of a cluster.

    Raises:
        CommandError: a journal is missing or damaged.
    """
    from poqi_cluster.errors import ClusterError
    from poqi_cluster.storage.run_from_journals import trace_of

    try:
        return trace_of(folder)
    except ClusterError as error:
        raise CommandError(str(error)) from None


def run_as_text(trace: poqi_traces.Trace, *, everything: bool = False) -> str:
    """Format a run for the terminal's width, in colour if the terminal supports it."""
    style = (ANSI if has_colours() else PLAIN)._replace(width=columns())
    with TaskProgress("writing the run"):
        return poqi_traces.show(trace, everything=everything, style=style)


def departure(trace: poqi_traces.Trace) -> dict[str, int | str] | None:
    """Replay a recorded run with the protocol's current code.

    Returns:
        None if the replay matches; otherwise the ``step`` and ``reason`` of the first difference.
    """
    try:
        poqi_traces.replay(trace)
    except DepartureError as error:
        return {"step": error.step, "reason": error.reason}
    return None


def departure_error(name: str, trace: poqi_traces.Trace, error: DepartureError) -> CommandError:
    """Return the error to report if the protocol no longer behaves as in a recorded run.

    ``name`` is the trace file of the run.
    """
    return CommandError(
        f"{name} differs from the protocol at step {error.step}: {error.reason}; "
        f"{reason_for_departure(trace)}",
        Exit.VIOLATED,
    )


def reason_for_departure(trace: poqi_traces.Trace) -> str:
    """Explain why a recorded run no longer replays, and which command records it again."""
    command = trace.origin.command
    why = "it was edited, or the protocol has changed since it was recorded"
    return f"{why}; to record it again: {command}" if command else why


def this_command() -> str:
    """Return the command that the user typed, which is stored in traces."""
    return shlex.join(["poqi", *sys.argv[1:]])


def run_as_json(run: poqi_traces.ToldRun) -> dict[str, object]:
    """Convert a run of a user's own protocol to a dict for JSON."""
    return {
        "initial": dict(run.initial),
        "steps": [step._asdict() for step in run.steps],
        "for_ever": [step._asdict() for step in run.for_ever],
        "final": dict(run.final),
        "resting": run.resting,
    }
