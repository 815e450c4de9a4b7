"""Which edited lines the runs behind a ``holds`` have not reached."""

from dataclasses import replace
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

from poqi_checker.budget import Resource
from poqi_common.core_edits import is_run_by
from poqi_common.edited_lines import LineWatch, SourceLine
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.protocols.running_timers import duration, running_timers
from poqi_core.runs.run import Run
from poqi_core.step import step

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


class TakenLines:
    """The edited lines that some steps execute.

    Adversaries and searches call ``step`` for more than the steps of runs.  So these are noted
    first, and then repeated under a tracer.
    """

    def __init__(self, agree_on: str) -> None:
        self.watch = watch_edited_lines(agree_on)
        self._new: list[tuple[Config, NodeState, Event]] = []

    def note(self, config: Config, state: NodeState, event: Event) -> None:
        """Keep a step for :meth:`trace`."""
        self._new.append((config, state, event))

    def trace(self, run: Run) -> None:
        """Begin ``run``, repeat the new steps, and ask the nodes what they wait for."""
        new, self._new = self._new, []
        with self.watch.tracing():
            for known, steps in groupby(new, itemgetter(0)):
                config = replace(known)  # A copy computes its cached thresholds again.
                for node in run.running:
                    replace(run, config=config).initial_state(node)
                for state, in_state in groupby(steps, itemgetter(1)):
                    if not self.watch.has_unreached:
                        return
                    awaited_sample(state)
                    for timer in running_timers(config, state):
                        duration(timer)
                    for _, _, event in in_state:
                        step(config, state, event)


class UnreachedLines(NamedTuple):
    """The edited lines that no step of some runs within the question has executed.

    Attributes:
        lines: those lines, in order; never empty.
        random_runs: the random runs that were played to their end.
        is_searched: True if the steps of the search behind the ``holds`` have counted too.
        stopped_by: the limit that ended these runs; None if none did.
        withdrawn: the properties that lack a ``holds`` for them, as a bound is only a default.
    """

    lines: tuple[SourceLine, ...]
    random_runs: int
    is_searched: bool = False
    stopped_by: Resource | None = None
    withdrawn: tuple[str, ...] = ()
