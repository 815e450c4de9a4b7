"""Which edited lines the runs behind a ``holds`` have not reached."""

from typing import NamedTuple

from poqi_checker.budget import Resource
from poqi_common.core_edits import is_run_by
from poqi_common.edited_lines import LineWatch, SourceLine

_AROUND_THE_NODES = (
    "history.py",
    "interning.py",
    "messages/message_content.py",
    "messages/quoted_signatures.py",
    "misbehaviour.py",
    "properties.py",
    "runs/",
)
"""The parts of the core that make and judge runs.  No step of a node executes them."""


def watch_edited_lines(agree_on: str) -> LineWatch:
    """Return a watch of the edited lines that a node of this protocol can execute."""
    return LineWatch(
        lambda file: is_run_by(file, agree_on) and not file.startswith(_AROUND_THE_NODES)
    )


class SearchedCases(NamedTuple):
    """Of all ``cases`` with so many ``samples``, those that were searched to their end."""

    samples: int
    finished: int
    cases: int


class UnreachedLines(NamedTuple):
    """The edited lines that no step of some runs within the question has executed.

    Attributes:
        lines: those lines, in order; never empty.
        random_runs: the random runs that were played to their end.
        searched: how far the plain search in rounds has got; None if it has not begun.
        stopped_by: the limit that ended these runs; None if none did.
    """

    lines: tuple[SourceLine, ...]
    random_runs: int
    searched: SearchedCases | None = None
    stopped_by: Resource | None = None
