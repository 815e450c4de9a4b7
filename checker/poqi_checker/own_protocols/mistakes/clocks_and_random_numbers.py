"""Warn about methods that use ``random`` or ``time``, which makes runs irreproducible."""

from collections.abc import Collection, Iterator
from types import FunctionType

from poqi_checker.own_protocols.mistakes.errors_in_methods import line_of_function
from poqi_checker.own_protocols.process import Process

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
