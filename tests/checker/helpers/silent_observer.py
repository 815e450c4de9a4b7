"""An observer that reports no violation, so that a search visits every state."""

from collections.abc import Sequence

from poqi_checker.poqi_protocol.all_nodes.observers import RecordObserver
from poqi_checker.poqi_protocol.all_nodes.records import Facts
from poqi_core.history import Record


class SilentObserver:
    """An observer that reports no violation, so that searches visit all states."""

    def __init__(self, watched: RecordObserver) -> None:
        self._watched = watched

    @property
    def properties(self) -> Sequence[str]:
        return ("nothing",)

    def start(self) -> Record:
        return self._watched.start()

    def observe(self, seen: Record, shown: Facts) -> Record:
        return self._watched.observe(seen, shown)

    def broken(self, seen: Sequence[Record], *, stuck: bool) -> Sequence[str]:
        return ()
