"""The classes whose instances only hold their fields, and the members of a class."""

import dataclasses
from types import FunctionType, MemberDescriptorType
from typing import NamedTuple

from poqi_common import source
from poqi_common.watching_members import unwatched_member

MISSING = object()
"""What stands for a member that a class lacks."""

_OF_TEXTS = "__format__", "__repr__", "__str__"
"""Special methods whose result is never known."""


class Layout(NamedTuple):
    """A named tuple, or a frozen data class.

    Attributes:
        builder: the generated function that stores its arguments in the ``fields``; None if a new
            instance also runs other code.
    """

    fields: tuple[str, ...]
    builder: FunctionType | None


def member_of(kind: type, name: str) -> object:
    """Return what ``kind`` or a base defines as ``name``, without running any of its code."""
    for base in kind.__mro__:
        if name in vars(base):
            return unwatched_member(vars(base)[name])
    return MISSING


def is_plain(kind: type, *allowed: str) -> bool:
    """Return whether operators, tests and attributes have their usual meaning for ``kind``."""
    try:
        source.check_plain(kind, *_OF_TEXTS, *allowed)
    except source.UnsupportedError:
        return False
    return True


def is_field(member: object) -> bool:
    """Return whether a member of a class only fetches a slot, or a part of a tuple."""
    return type(member) is MemberDescriptorType or type(member).__name__ == "_tuplegetter"


def find_layout(kind: type) -> Layout | None:
    """Return the layout of ``kind``; None unless it is a plain record that cannot change."""
    if not (source.is_record(kind) and is_plain(kind)):
        return None
    if issubclass(kind, tuple):
        names = member_of(kind, "_fields")
        if dataclasses.is_dataclass(kind) or type(names) is not tuple:
            return None
        members = (member_of(kind, name) for name in names)
        if [is_field(one) and one.__reduce__()[1][0] for one in members] != [*range(len(names))]:
            return None
        is_stored = all(is_field(member_of(kind, name)) for name in names)
        return Layout(names, _find_builder(kind.__new__, names)) if is_stored else None
    assert dataclasses.is_dataclass(kind)
    fields = dataclasses.fields(kind)
    names = tuple(field.name for field in fields)
    is_frozen = getattr(member_of(kind, "__dataclass_params__"), "frozen", False)
    if not (is_frozen and all(_is_stored(kind, name) for name in names)):
        return None
    has_factory = any(field.default_factory is not dataclasses.MISSING for field in fields)
    if has_factory or member_of(kind, "__post_init__") is not MISSING:
        return Layout(names, None)
    return Layout(names, _find_builder(member_of(kind, "__init__"), names))


def _is_stored(kind: type, name: str) -> bool:
    member = member_of(kind, name)
    if isinstance(member, MemberDescriptorType):
        return member.__name__ == name
    return not hasattr(type(member), "__get__")


def _find_builder(function: object, names: tuple[str, ...]) -> FunctionType | None:
    if not (isinstance(function, FunctionType) and source.is_generated(function)):
        return None
    code = function.__code__
    parameters = code.co_varnames[1 : code.co_argcount + code.co_kwonlyargcount]
    return function if parameters == names else None
