"""A property that only a late case violates, and an executor that needs no other process."""

from concurrent.futures import Executor, Future

from poqi_core.history import Facet
from poqi_core.properties import Property, Violation


def find_late_decision(records, predicted) -> Violation | None:
    """Blame two decisions, but only in the case ``BA?``."""
    deciders = tuple(node for node, record in sorted(records.items()) if record.history)
    is_late = dict(predicted[0]) == {0: 1, 1: 0}
    return Violation("two have decided", deciders) if is_late and len(deciders) > 1 else None


LATE = Property("late", "no two nodes decide in a late case", Facet.HISTORY, find_late_decision)


class InlineExecutor(Executor):
    """It calls each function at once."""

    def submit(self, function, /, *arguments):
        future = Future()
        future.set_result(function(*arguments))
        return future
