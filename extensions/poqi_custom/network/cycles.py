"""Take apart a message whose objects refer to each other in a cycle.

The objects of the cycle stay as they are, and form a *frame*.  Each other value in their fields is
a part that liars can replace.
"""

from collections.abc import Hashable, Sequence
from typing import cast

from poqi_custom.processes.freeze import freeze
from poqi_custom.processes.frozen import Frozen, Link, Shared, is_open
from poqi_custom.processes.thaw import FIRST_FREE_KEY, maker_of, thaw

_Path = tuple[Hashable, ...]


def frame_of(cycle: Hashable) -> tuple[Hashable, dict[Hashable, Hashable]]:
    """Return the frame of a frozen cycle, and its parts by name; a deep part's name is its path."""
    parts = dict[Hashable, Hashable]()

    def part(value: Hashable, path: _Path) -> Hashable:
        if is_open(value):
            return frame(value, path)
        parts[path if len(path) > 1 else path[0]] = value
        return Link(FIRST_FREE_KEY + 1 - len(parts))

    def elements(values: Sequence[Hashable], path: _Path) -> list[Hashable]:
        return [part(value, (*path, index)) for index, value in enumerate(values)]

    def frame(value: Hashable, path: _Path) -> Hashable:
        if isinstance(value, Shared):
            return Shared(value.number, frame(value.content, path))
        if not isinstance(value, Frozen):
            is_tuple = isinstance(value, tuple) and not isinstance(value, Link)
            return maker_of(value)(elements(cast("_Path", value), path)) if is_tuple else value
        content = value.content
        if issubclass(value.kind, dict):
            items = cast("Sequence[tuple[Hashable, Hashable]]", content)
            content = tuple((key, part(it, (*path, key))) for key, it in items)
        elif issubclass(value.kind, Sequence):
            content = tuple(elements(tuple(content), path))
        attributes = tuple((name, part(it, (*path, name))) for name, it in value.attributes)
        return value._replace(content=content, attributes=attributes)

    return frame(cycle, ()), parts


def filled(frame: Hashable, parts: Sequence[Hashable]) -> Hashable:
    """Return the frozen cycle with a ``frame`` and these frozen ``parts``."""
    return freeze(thaw(frame, {FIRST_FREE_KEY - at: thaw(part) for at, part in enumerate(parts)}))
