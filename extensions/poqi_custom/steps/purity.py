"""Report methods that depend on more than the process and the message.

Such a method uses a clock, random numbers, or a global variable or class attribute that changes.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Sequence
from types import FunctionType

from poqi_custom.network.channels import NetworkKind
from poqi_custom.processes.errors import line_of_function
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.process import Packet, Process


def comparable_messages(sends: Sequence[Packet], network: NetworkKind) -> Hashable:
    """Return a key that is equal for two steps if they send the same messages.

    Order matters only in the ``fifo`` network.
    """
    if not network.arrives_once:
        return frozenset(map(Strict, sends))
    copies = [(recipient, Strict(packet)) for packet in sends for recipient in packet.to]
    if network.name == "fifo":
        return tuple(sorted(copies, key=lambda copy: copy[0]))
    return frozenset(Counter(copies).items())


def difference_as_text(name: str, doing: str, first: str, second: str) -> str:
    """Return the error message for a method that gave different results when run twice.

    Args:
        name: the name of the process, such as "voter 0".
        doing: the event that called the method, such as "starts".
        first: what the method did the first time; empty for nothing.
        second: what the method did the second time; empty for nothing.
    """
    return (
        f"{name} {doing}, and this step is not deterministic: first {first or 'nothing'}, then "
        f"{second or 'nothing'}; it must depend only on the process and the message, not on "
        "random numbers, a clock, a global variable or the order of a set; use self.choose(...) "
        "to try several possibilities"
    )


_UNSTEADY = frozenset({"time", "random", "secrets", "uuid"})
_NOW = frozenset({"now", "utcnow", "today"})


def clocks_and_random_numbers(kinds: Collection[type[Process]]) -> Iterator[str]:
    """Yield a warning for each method that reads a clock or draws random numbers."""
    methods = [
        (kind, name, method)
        for kind in kinds
        for name in dir(kind)
        if isinstance(method := getattr(kind, name), FunctionType)
    ]
    for kind, name, method in methods:
        names = method.__code__.co_names
        for known in [method.__globals__[one] for one in names if one in method.__globals__]:
            source = getattr(known, "__module__", None) or getattr(known, "__name__", "")
            if source in _UNSTEADY or (source == "datetime" and not _NOW.isdisjoint(names)):
                where = f"{kind.__name__}.{name} {line_of_function(method.__code__)}"
                yield (
                    f"{where} uses {source}, whose "
                    "results differ from run to run; use a @timer or self.choose(...) instead"
                )
