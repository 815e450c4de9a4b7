"""What a process remembers after a crash and restart: the attributes in ``keeps``."""

from collections.abc import Callable, Collection

from poqi_checker.own_protocols.mistakes.misspelt_names import suggestion
from poqi_checker.own_protocols.process import Process
from poqi_checker.own_protocols.properties.observed_attributes import Memory
from poqi_checker.own_protocols.steps.frozen_objects import thaw
from poqi_checker.system import ModelError


def crash(one: Process) -> None:
    """Mark a process as permanently crashed."""
    one.crashed = True


def restart_after(crashed: Memory, kind: type[Process]) -> Callable[[Process], None]:
    """Return a function that restarts a process of the class ``kind`` after a crash.

    The function calls ``start``, restores the attributes in ``kind.keeps``, and calls ``restart``.
    ``crashed`` holds the attributes from before the crash.

    Raises:
        ModelError: ``kind.keeps`` names an attribute that the class never sets.
    """
    names = names_on_disk(kind, [name for name, _ in crashed])
    on_disk = [(name, value) for name, value in crashed if name in names]

    def restart(one: Process) -> None:
        one.start()
        shared = dict[int, object]()
        vars(one).update((name, thaw(value, shared)) for name, value in on_disk)
        one.restart()

    return restart


def names_on_disk(kind: type[Process], held: Collection[str]) -> frozenset[str]:
    """Return the names in ``kind.keeps``: the attributes of a process that survive a restart.

    ``held`` contains the names of the process's current attributes.

    Raises:
        ModelError: ``kind.keeps`` names an attribute that the class never sets.
    """
    names = frozenset([kind.keeps] if isinstance(kind.keeps, str) else kind.keeps)
    for name in names.difference(held):
        if name in _mentioned(kind):
            continue
        hint = suggestion(name, held)
        raise ModelError(f"{kind.__name__}.keeps names {name!r}, which is never set{hint}")
    return names


def _mentioned(kind: type[Process]) -> set[str]:
    """Return every name that the class defines or its methods use, including attribute names."""
    found = set[str]()
    for one in kind.__mro__:
        found |= vars(one).keys()
        for method in vars(one).values():
            code = getattr(method, "__code__", None)
            found.update(() if code is None else code.co_names)
    return found
