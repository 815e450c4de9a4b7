"""Find the objects that a global variable or a class attribute names, such as ``LEADER = Role()``.

An object without ``__eq__`` equals only itself, so a copy of ``LEADER`` would be another role.  A
state therefore refers to such a *constant* instead of copying it, and nobody may change it.

There are two sorts.  Ordinary objects that a variable holds directly are found by their class, and
printed by name.  *Further* constants are those that the code of a protocol leads to when it is
defined (:mod:`.variables`): fields of global objects, dataclasses and callable objects.
"""

import sys
from collections.abc import Iterable, Iterator, Mapping
from types import ModuleType

from poqi_custom.processes.frozen import Outside
from poqi_traces.custom.fields import equals_only_itself

_constants: dict[type, dict[int, Outside]] = {}
"""Class -> ``id`` of a constant -> the reference to it."""

contents: dict[Outside, object] = {}
"""What the fields of each constant held when a process first had it."""

further: dict[int, Outside] = {}
"""``id`` of a further constant -> the reference to it."""


def add_constant(name: str, value: object) -> None:
    """Make an object a further constant."""
    further.setdefault(id(value), Outside(name, id(value), value))


def forget_constants() -> None:
    """Look for constants again from now on, as a program may have defined or changed some."""
    _constants.clear()
    contents.clear()


def constant_for(value: object) -> Outside | None:
    """Return the reference to an ordinary object that a variable holds, and otherwise None."""
    kind = type(value)
    known = _constants.get(kind)
    if known is None:
        known = _constants[kind] = {}
        is_ordinary = equals_only_itself(kind) and not callable(value)
        for name, one in _variables(kind) if is_ordinary else ():
            if type(one) is kind:
                known.setdefault(id(one), Outside(name, id(one), one))
    return known.get(id(value))


def _variables(kind: type) -> Iterator[tuple[str, object]]:
    """Yield the variables, and their elements, in the modules that may have a ``kind``."""
    for module in _modules(kind):
        variables = list(vars(module).items())
        for name, value in variables[:]:
            if issubclass(type(value), type) and vars(value).get("__module__") == module.__name__:
                variables += [(f"{name}.{field}", part) for field, part in vars(value).items()]
        for name, value in variables:
            # An interactive session keeps its last results under names such as ``_`` and ``_3``.
            if name.strip("_0123456789") and not name.endswith("__"):
                yield name, value
                yield from ((f"{name}[{key!r}]", part) for key, part in _elements(value, kind))


def _elements(value: object, kind: type) -> Iterable[tuple[object, object]]:
    if type(value) is dict:
        pairs: Mapping[object, object] = value
        return [pair for pair in pairs.items() if type(pair[1]) is kind]
    if type(value) is tuple or type(value) is list:
        return [pair for pair in enumerate(value) if type(pair[1]) is kind]
    return ()


def _modules(kind: type) -> Iterator[ModuleType]:
    """Yield the package of a class, and the user's own modules; any library for ``object``."""
    package = kind.__module__.partition(".")[0]
    for name, module in sorted(sys.modules.items()):
        if type(module) is ModuleType and not name.startswith("poqi_custom."):
            top, file = name.partition(".")[0], str(vars(module).get("__file__"))
            is_installed = kind is not object and "-packages" in file
            if top == package or not (is_installed or top in sys.stdlib_module_names):
                yield module
