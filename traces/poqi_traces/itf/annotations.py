"""Type annotations, reduced to the few forms that a trace file tells apart.

Python has many spellings of one type, such as ``Optional[T]`` and ``T | None``, or a ``NewType``
and its base.  :func:`form_of` gives them one, so that writing and reading agree.
"""

from collections.abc import Hashable, Mapping, Sequence, Set
from decimal import Decimal
from enum import Enum, auto
from fractions import Fraction
from functools import cache, lru_cache
from types import NoneType
from typing import Annotated, Any, Final, Literal, NewType, Union, get_args, get_origin

from poqi_common.type_hints import resolve
from poqi_core.messages.message_types import Message


class Form(Enum):
    """The outermost structure of a type."""

    PLAIN = auto()
    """A record or a value without parts; the only part is its class."""
    OPTIONAL = auto()
    UNION = auto()
    LITERAL = auto()
    """The parts are the values themselves."""
    LIST = auto()
    """A tuple of any length."""
    TUPLE = auto()
    SET = auto()
    MAPPING = auto()


_UNDECLARED = (
    *(NoneType, bool, int, float, Fraction, Decimal, str, bytes, tuple, frozenset),
    *get_args(Message),
)
"""The types that a value can have if its annotation names none."""


def form_of(hint: object) -> tuple[Form, tuple[object, ...]]:
    """Return the form of the annotation ``hint``, and the annotations of its parts."""
    return _form_of_class(hint) if type(hint) is type else _form_of(hint)


def _form_of(hint: object) -> tuple[Form, tuple[object, ...]]:
    origin, parts = get_origin(hint) or hint, get_args(hint)
    if origin is Annotated or origin is Final:
        return form_of(parts[0] if parts else object)
    if isinstance(hint, NewType):
        return form_of(hint.__supertype__)
    if (resolved := resolve(hint)) is not hint:
        return form_of(resolved)
    if hint is object or hint is Any or origin is Hashable:
        return Form.UNION, _UNDECLARED
    if origin is Literal:
        return Form.LITERAL, parts
    if origin is Union:
        present = tuple(part for part in parts if part is not NoneType)
        if len(present) == len(parts):
            return Form.UNION, parts
        return Form.OPTIONAL, (Union[present],)  # noqa: UP007  # The members are only known now.
    if origin is tuple and hasattr(hint, "__args__") and parts[1:] != (...,):
        return Form.TUPLE, parts
    if origin is tuple or origin is Sequence:
        return Form.LIST, parts[:1] or (object,)
    if origin is frozenset or origin is Set:
        return Form.SET, parts or (object,)
    if origin is Mapping and parts:
        return Form.MAPPING, parts
    return Form.PLAIN, (NoneType if hint is None else hint,)


# Only classes are cached: unions are equal in any order, but the order decides on their tags.
_form_of_class = cache(_form_of)


@lru_cache(maxsize=256)
def tags_of(members: tuple[object, ...]) -> dict[str, object]:
    """Return tag -> member of a union.  A second ``tuple`` has the tag ``tuple_``."""
    tags: dict[str, object] = {}
    for member in members:
        tag = "Label" if member is int else getattr(member, "__name__", "")
        while tag in tags:
            tag += "_"
        tags[tag] = member
    return tags


def name_of(hint: object) -> str:
    """Return the annotation ``hint`` for an error message."""
    if get_origin(hint) is Union:
        return " | ".join(map(name_of, get_args(hint)))
    return hint.__name__ if isinstance(hint, type) else str(hint).replace("typing.", "")
