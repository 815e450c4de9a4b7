"""Freeze the attributes of a process, apart from those that it leaves out of its state.

A *path* such as ``raft.transport.lock`` leads from a process through the fields of its objects.  It
passes through containers: ``peers.lock`` means the lock of each peer.
"""

import gc
import re
from collections import deque
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from types import (
    FrameType,
    FunctionType,
    ModuleType,
)
from typing import cast
from weakref import KeyedRef, ProxyTypes, ReferenceType, WeakMethod

from poqi_checker.system import ModelError
from poqi_common.words import joined
from poqi_custom.processes.freeze import (
    UncopyableError,
    freeze,
    freeze_together,
    has_fields,
    outline,
)
from poqi_custom.processes.frozen import PLAIN, Outside
from poqi_custom.processes.rebuilt import note_shared_parts
from poqi_traces.custom.fields import as_in_source, fields_of, once_per_class

_INDEX = re.compile(r"\[[^]]*\]")
_MOST_LISTED = 6
_MOST_FOLLOWED = 10_000


@once_per_class
def paths_left_out(kind: type) -> tuple[str, ...]:
    """Return the paths in ``leaves_out`` of a class of processes.

    Raises:
        ModelError: they are not texts.
    """
    given = getattr(kind, "leaves_out", ())
    paths = [given] if isinstance(given, str) else given
    if not isinstance(paths, Collection) or not all(isinstance(path, str) for path in paths):
        raise ModelError(f'{kind.__name__}.leaves_out takes paths, as in ("transport.lock",)')
    return tuple(sorted({_INDEX.sub("", path).removeprefix("self.") for path in paths}))


def frozen_attributes(
    attributes: Mapping[str, object],
    names: Sequence[str],
    owner: object,
    process: int,
    in_order: Sequence[bool] = (),
) -> list[Hashable]:
    """Return the frozen ``attributes`` with these ``names``; see :func:`.freeze_together`.

    ``owner`` is the object that has them, and ``process`` is its number.

    Raises:
        ModelError: an object cannot be copied; the message has the path to it.
    """
    values, paths = [attributes[name] for name in names], paths_left_out(type(owner))
    hidden: list[tuple[object, str, object]] = []
    try:
        for path in paths:
            first, *rest = path.split(".")
            for index, name in enumerate(names):
                if first not in (name, as_in_source(type(owner), name)):
                    continue
                if rest:
                    _hide(values[index], rest, name, process, hidden)
                else:
                    values[index] = Outside(name, process, values[index], is_of_process=True)
        return freeze_together(values, in_order, owner, note_shared_parts)
    except UncopyableError as error:
        places = _places(zip(names, values, strict=True), error.objects, owner)
        advice = _advice(
            places, {id(owner), *outline(values, owner).met} - {*map(id, error.objects)}
        )
        raise ModelError(
            f"a process cannot remember {_described(places)}, which cannot be copied; {advice}"
        ) from None
    finally:
        for holder, name, value in hidden:
            object.__setattr__(holder, name, value)


def _advice(places: Mapping[str, object], state: Collection[int]) -> str:
    """Say how to do without copies of some objects; ``state`` has the ``id`` of the others."""
    rebuilt = (
        "write Rebuilt(Class, arguments) for the library's object in place of Class(arguments), "
        "so that it is made again from its calls"
    )
    # What is left out would go on working on the objects of the first run, not on their copies.
    if any(_refers_to(one, state) for one in places.values()):
        return rebuilt
    listed = tuple(dict.fromkeys(_INDEX.sub("", path) for path in places))[:_MOST_LISTED]
    return (
        f"if no result depends on that, add {listed!r} to leaves_out in the class of the process; "
        f"otherwise {rebuilt}"
    )


def _refers_to(value: object, others: Collection[int]) -> bool:
    """Return whether an object leads to one with an ``id`` in ``others``, not through globals."""
    found, met = [value], {id(value)}
    for one in islice(found, _MOST_FOLLOWED):  # This list grows while the loop runs.
        parts: Iterable[object] = gc.get_referents(one)
        if type(one) is FunctionType:
            parts = one.__closure__, one.__defaults__
        elif type(one) in (ReferenceType, WeakMethod, KeyedRef):
            parts = [cast("ReferenceType[object]", one)()]
        elif type(one) in ProxyTypes:
            return True
        for part in parts:
            if id(part) in others:
                return True
            if id(part) not in met and not isinstance(part, type | ModuleType | FrameType):
                met.add(id(part))
                found.append(part)
    return False


def frozen_message(message: object) -> Hashable:
    """Return a message, frozen.

    Raises:
        ModelError: a part of it cannot be copied; the error has the path to that.
    """
    try:
        return freeze(message)
    except UncopyableError as error:
        places = _places([("message", message)], error.objects, None)
    raise ModelError(
        f"a process cannot send {_described(places)}, which cannot be copied; send only data"
    )


def _hide(
    value: object,
    path: Sequence[str],
    way: str,
    process: int,
    hidden: list[tuple[object, str, object]],
) -> None:
    """Put a reference in the place of each field at ``path``, and note it in ``hidden``."""
    for its_way, holder in _holders(way, value, set()):
        for name, part in fields_of(holder).items():
            if path[0] not in (name, as_in_source(type(holder), name)) or type(part) is Outside:
                continue
            if len(path) > 1:
                _hide(part, path[1:], f"{its_way}.{name}", process, hidden)
            else:
                hidden.append((holder, name, part))
                reference = Outside(f"{its_way}.{name}", process, part, is_of_process=True)
                object.__setattr__(holder, name, reference)


def _holders(way: str, value: object, met: set[int]) -> Iterator[tuple[str, object]]:
    """Yield ``value`` and the objects in its containers, if they have fields, with their ways."""
    if id(value) not in met:
        met.add(id(value))
        if has_fields(value):
            yield way, value
        for suffix, part in _elements(value):
            yield from _holders(way + suffix, part, met)


def _elements(value: object) -> Iterator[tuple[str, object]]:
    """Yield the elements of a container that are not plain, with their keys in brackets."""
    pairs: Iterable[tuple[object, object]] = ()
    if isinstance(value, dict):
        pairs = [*dict.items(value), *((..., key) for key in dict.keys(value))]
    elif isinstance(value, list | tuple | deque):
        pairs = enumerate(value)
    elif isinstance(value, set | frozenset):
        pairs = ((..., part) for part in value)
    for key, part in pairs:
        if type(part) not in PLAIN:
            yield f"[{repr(key).replace(']', '') if type(key) in PLAIN else '...'}]", part


def _places(
    roots: Iterable[tuple[str, object]], objects: Collection[object], owner: object
) -> dict[str, object]:
    """Map a shortest path to each of some ``objects`` to that object."""
    left, found = {id(one): one for one in objects}, dict[str, object]()
    ways, met, ends = list(roots), {id(owner)}, list[tuple[str, object]]()
    for way, value in ways:  # This list grows while the loop runs.
        if id(value) in left:
            found[way] = left.pop(id(value))
        elif id(value) not in met:
            met.add(id(value))
            held = fields_of(value).items() if has_fields(value) else ()
            parts = [(f".{as_in_source(type(value), name)}", part) for name, part in held]
            parts += _elements(value)
            ways += [(way + suffix, part) for suffix, part in parts]
            ends += [] if parts else [(way, value)]
    # No path leads into a function or a bound method, so that has to stand for what it holds.
    for way, value in ends:
        for one in outline([value], owner).refused if left else ():
            if left.pop(id(one), None) is not None:
                found.setdefault(way, one)
    return found


def _described(places: Mapping[str, object]) -> str:
    some = [f"{path} (of the class {type(one).__name__})" for path, one in places.items()]
    more = [f"{len(some) - _MOST_LISTED} more"] if len(some) > _MOST_LISTED else []
    return joined([*some[:_MOST_LISTED], *more] or ["an object"])
