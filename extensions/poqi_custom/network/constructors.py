"""The arguments from which a class's own code makes an object.

A constructor can compute attributes, such as the hash of a block.  A receiver of real bytes would
run it, too.  So a liar changes only the arguments, and the rest is computed again.
"""

from collections.abc import Collection, Hashable, Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cache, cached_property
from inspect import Parameter
from sys import stdlib_module_names
from types import FunctionType

from poqi_common.type_hints import signature_of
from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.frozen import PLAIN, Frozen, has_shared
from poqi_custom.processes.thaw import thaw
from poqi_traces.custom.fields import as_in_source, fields_of


class UnmakeableError(Exception):
    """A user's constructor refuses the arguments that a liar has put together."""


def constructed(kind: type, arguments: Mapping[str, Hashable]) -> Hashable:
    """Return the frozen object that the class ``kind`` makes of frozen ``arguments``.

    Raises:
        UnmakeableError: the constructor raises an error.
    """
    try:
        return freeze(kind(**{name: thaw(value) for name, value in arguments.items()}))
    except Exception as error:
        raise UnmakeableError from error


def arguments_of(kind: type, frozen: Hashable) -> dict[str, Hashable] | None:
    """Return the frozen arguments from which the class ``kind`` makes the object ``frozen``.

    The result is None if the class computes nothing, or if no such arguments are found, as for an
    object that was changed later.
    """
    parameters = _parameters(kind)
    if not parameters:
        return None
    one, arguments = thaw(frozen), dict[str, Hashable]()
    if has_shared(frozen):
        frozen = freeze(one)  # Its numbers were those of a larger value.
    private = {as_in_source(kind, name): name for name in fields_of(one)}
    for parameter in parameters:
        spellings = parameter.name, f"_{parameter.name}", private.get(f"__{parameter.name}", "")
        names = [name for name in spellings if hasattr(one, name)]
        if names:
            arguments[parameter.name] = freeze(getattr(one, names[0]))
    if not arguments or not _makes(kind, arguments, frozen):
        return None
    for parameter in parameters:
        # A parameter such as ``digest=None`` is filled in by the constructor if it is left out.
        value = arguments.get(parameter.name)
        if value and type(parameter.default) in PLAIN and not parameter.default:
            others = {name: it for name, it in arguments.items() if name != parameter.name}
            if others and _makes(kind, others, frozen):
                arguments = others
    return arguments


def _makes(kind: type, arguments: Mapping[str, Hashable], frozen: Hashable) -> bool:
    try:
        made = constructed(kind, arguments)
    except UnmakeableError:
        return False
    if isinstance(made, Frozen) and isinstance(frozen, Frozen):
        fresh, held = dict(made.attributes), dict(frozen.attributes)
        caches = [
            name for name in held if fresh.get(name) is None and _is_cache(kind, name, held[name])
        ]
        made, frozen = (_without(one, caches) for one in (made, frozen))
    return Strict(made) == Strict(frozen)


def _is_cache(kind: type, name: str, value: Hashable) -> bool:
    """Return whether an attribute that the constructor leaves empty is filled on first use."""
    is_private = name.startswith("_") and type(value) in PLAIN
    return is_private or isinstance(getattr(kind, name, None), cached_property)


def _without(frozen: Frozen, names: Collection[str]) -> Frozen:
    return frozen._replace(attributes=tuple(it for it in frozen.attributes if it[0] not in names))


@cache
def _parameters(kind: type) -> tuple[Parameter, ...]:
    """Return the parameters of a class that may compute attributes; none for any other class."""
    if kind.__module__.partition(".")[0] in stdlib_module_names or issubclass(kind, Enum | type):
        return ()
    # A named tuple with its own ``__eq__`` is frozen in one piece, which only its class can open.
    methods = ["__post_init__", "__init__", "__new__"]
    methods += ["__eq__"] if issubclass(kind, tuple) else []
    has_code = any(_is_handwritten(getattr(kind, name, None)) for name in methods)
    has_cache = any(isinstance(getattr(kind, name, None), cached_property) for name in dir(kind))
    has_other_fields = is_dataclass(kind) and not all(field.init for field in fields(kind))
    if not (has_code or has_cache or has_other_fields):
        return ()
    try:
        return tuple(signature_of(kind).parameters.values())
    except ValueError:
        return ()


def _is_handwritten(method: object) -> bool:
    """Return whether a method is written in Python, and not by ``dataclass`` or ``NamedTuple``."""
    return (
        isinstance(method, FunctionType)
        and not method.__code__.co_qualname.startswith("__create_fn__")
        and not (method.__module__ or "").startswith("namedtuple_")
    )
