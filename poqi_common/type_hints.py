"""Signatures and type hints of users' code, however it spells them.

A hint may name what only a type checker imports (PEP 649); such a part counts as ``object``.  An
alias of the statement ``type`` counts as its value, and a type parameter as its argument, or else
as its bound.
"""

import inspect
from annotationlib import Format, ForwardRef, call_evaluate_function
from collections.abc import Callable, Mapping
from types import GenericAlias
from typing import (
    Generic,
    TypeAliasType,
    TypeVar,
    Union,
    cast,
    get_args,
    get_origin,
    get_type_hints,
)


def signature_of(function: object, *, follow_wrapped: bool = True) -> inspect.Signature:
    """Return the signature of a function or class, even if its hints cannot be evaluated."""
    called = cast("Callable[[], object]", function)
    return inspect.signature(
        called, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF
    )


def read_written_hints(owner: object) -> dict[str, object]:
    """Return the hints of a class or function with their aliases; ``Box[int]`` fills in ``T``."""
    form = class_in(owner)
    hints = get_type_hints(form, format=Format.FORWARDREF)
    arguments = _bind_parameters(form, owner)
    return {name: _substitute(hint, arguments) for name, hint in hints.items()}


def read_hints(owner: object) -> dict[str, object]:
    """Return the hints of a class or function as they would be without aliases and parameters."""
    return {name: expand(hint) for name, hint in read_written_hints(owner).items()}


def class_in(hint: object) -> object:
    """Return ``Box`` for ``Box[int]``, if that class has type parameters; else ``hint`` itself."""
    origin = get_origin(hint)
    return origin if isinstance(origin, type) and Generic in origin.__mro__ else hint


def resolve(hint: object) -> object:
    """Return what an alias, a type parameter or an unknown name stands for; else ``hint``."""
    if isinstance(alias := get_origin(hint) or hint, TypeAliasType):
        value = call_evaluate_function(alias.evaluate_value, Format.FORWARDREF)
        return _substitute(value, _bind_parameters(alias, hint))
    if isinstance(hint, TypeVar):
        if hint.evaluate_bound is None:
            return object
        return call_evaluate_function(hint.evaluate_bound, Format.FORWARDREF)
    return object if isinstance(hint, ForwardRef) else hint


def expand(hint: object, within: tuple[object, ...] = ()) -> object:
    """Resolve ``hint`` at every depth; an alias that occurs ``within`` itself is ``object``."""
    if (resolved := resolve(hint)) is hint:
        return _map_parts(hint, lambda part: expand(part, within))
    alias = get_origin(hint) or hint
    if alias in within:
        return object
    # In ``Pair[Pair[int]]``, the inner alias is an argument, and no recursion.
    if alias is not hint:
        resolved = resolve(_map_parts(hint, lambda part: expand(part, within)))
    return expand(resolved, (*within, alias))


def list_alternatives(hint: object) -> tuple[object, ...]:
    """Return the members of a union, or else the one type."""
    hint = expand(hint)
    return get_args(hint) if get_origin(hint) is Union else (hint,)


def _bind_parameters(generic: object, hint: object) -> dict[object, object]:
    return dict(zip(getattr(generic, "__parameters__", ()), get_args(hint), strict=False))


def _substitute(hint: object, arguments: Mapping[object, object]) -> object:
    if isinstance(hint, TypeVar):
        return arguments.get(hint, hint)
    return _map_parts(hint, lambda part: _substitute(part, arguments))


def _map_parts(hint: object, change: Callable[[object], object]) -> object:
    """Return a union or a subscripted type with ``change`` applied to its arguments."""
    origin, parts = get_origin(hint), get_args(hint)
    if not (origin is Union or isinstance(origin, type | TypeAliasType)):
        return hint
    changed = tuple(map(change, parts))
    if all(new is old for new, old in zip(changed, parts, strict=True)):
        return hint
    if origin is Union:
        return Union[changed]  # noqa: UP007  # The members are only known now.
    return GenericAlias(origin, changed)  # type: ignore[arg-type]
