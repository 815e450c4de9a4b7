"""Snapshots of live objects that cannot be copied, which tell whether they have changed."""

import gc
from collections.abc import Hashable, Iterable, Mapping
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType, MappingProxyType
from typing import NamedTuple

from poqi_checker.system import ModelError
from poqi_custom.processes.freeze import Strict, outline

_SUSPENDED: dict[type, str] = {
    GeneratorType: "gi_frame",
    CoroutineType: "cr_frame",
    AsyncGeneratorType: "ag_frame",
}
"""The classes of calls that can be resumed -> the attribute with the frame of such a call."""
_VIEWS: set[type] = {type({}.keys()), type({}.values()), type({}.items()), MappingProxyType}
_WITH_VALUES = "builtins", "datetime", "decimal", "re", "types", "zoneinfo", "numpy"
"""The packages whose C classes with a hash and an equality are known to be immutable."""


class LiveContents(NamedTuple):
    """What some objects hold at one moment.

    Attributes:
        content: changes with each change that Python can see; None if the walk has failed.
        parts: the objects in them that can change, by ``id``.
        is_opaque: whether one of these has state that Python cannot see, as a socket does.
        is_complete: whether nothing can change without changing ``content``.
    """

    content: Hashable
    parts: Mapping[int, object]
    is_opaque: bool
    is_complete: bool


def snapshot(objects: Iterable[object], owner: object) -> LiveContents:
    """Return a snapshot of ``objects`` and of all that they refer to, apart from ``owner``."""
    roots, places = [*objects], dict[int, int]()
    while True:
        try:
            frozen, met, refused, foreign = outline(roots, owner)
        except ModelError, RecursionError:
            return LiveContents(None, {}, is_opaque=True, is_complete=False)
        visible = {id(it): it for it in refused if type(it) in _SUSPENDED or type(it) in _VIEWS}
        new = [one for key, one in visible.items() if key not in places]
        if not new:
            break
        for one in new:
            frame = getattr(one, _SUSPENDED.get(type(one), ""), None)
            places[id(one)] = -1 if frame is None else frame.f_lasti
            # These are its variables, and the iterators of its loops.
            roots += [it for it in gc.get_referents(one) if type(it) is not FrameType]
    opaque = [it for it in refused if id(it) not in visible]
    are_values = all(
        type(one).__module__.partition(".")[0] in _WITH_VALUES or hasattr(one, "__name__")
        for one in foreign
    )
    parts = {**met, **visible, **{id(one): one for one in opaque}}
    content = Strict((*frozen, *places.items()))
    return LiveContents(content, parts, bool(opaque), are_values and not opaque)
