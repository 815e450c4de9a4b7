"""Detect global variables and class attributes through which processes share memory."""

from collections.abc import Collection, Hashable, Iterator, Mapping
from contextlib import suppress
from types import FunctionType

from poqi_checker.own_protocols.process import Process
from poqi_checker.own_protocols.steps.frozen_objects import freeze
from poqi_checker.system import ModelError


def global_values(kinds: Collection[type[Process]]) -> dict[str, Hashable]:
    """Take a snapshot of the processes' class attributes and of the globals that they use.

    The result maps each variable's name to a frozen copy of its value.
    """
    functions, found = list[FunctionType](), dict[str, object]()
    for kind in kinds:
        for base in kind.__mro__[: kind.__mro__.index(Process)]:
            found |= {f"{base.__name__}.{name}": value for name, value in vars(base).items()}
            functions += [value for value in vars(base).values() if isinstance(value, FunctionType)]
    for function in functions:  # This list grows while the loop runs.
        for name in function.__code__.co_names:
            value = function.__globals__.get(name)
            if isinstance(value, FunctionType) and value not in functions:
                functions.append(value)
            found[name] = value
    values = dict[str, Hashable]()
    for name, value in found.items():
        if isinstance(value, int | float | str | list | dict | set):
            with suppress(ModelError):
                values[name] = freeze(value)
    return values


def changed_globals(before: Mapping[str, Hashable], now: Mapping[str, Hashable]) -> Iterator[str]:
    """Yield a warning for each global variable or class attribute that processes have changed."""
    for name, value in now.items():
        if before.get(name, value) != value:
            yield (
                f"{name} changed during the search; processes must not share memory, so keep it "
                "in an attribute of the process"
            )
