"""The open fields of messages that edited functions name in their source.

The search by views runs the rules in only some of the states that it stands for.  So a watch can
miss a read there, unlike in the other searches, and the source is read as well.
"""

import ast
import inspect
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from operator import attrgetter
from textwrap import dedent
from typing import NamedTuple

from poqi_checker.field_watch import name_place
from poqi_checker.poqi_protocol.assumptions.open_fields import OpenField, list_open_fields
from poqi_checker.printed_text import list_printed
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config

_NO_MESSAGES = "node", "state", "log", "config", "readings"
"""The usual names of what may have an attribute with the name of a field, such as ``reward``."""


class _Function(NamedTuple):
    """The ``parts`` of a function's syntax, without what it only prints, and its ``file``."""

    parts: Sequence[ast.AST] = ()
    file: str = ""


def find_named_field(config: Config) -> str | None:
    """Name an open field that an edited function may read, and the line; None if none does."""
    fields = list_open_fields(config).values()
    for place in edited_rules(config.readings.agree_on):
        parts, file = _parse(place)
        for field in fields:
            for read in _list_reads(parts, field):
                return name_place(str(field), file, read.lineno)
    return None


def _parse(place: str) -> _Function:
    """Return the function at ``place``, as :func:`.edited_rules` names it."""
    file, _, name = place.partition(":")
    module = sys.modules.get(f"poqi_core.{file.removesuffix('.py').replace('/', '.')}")
    with suppress(AttributeError, OSError, SyntaxError, TypeError):  # No function, or no source.
        function = inspect.unwrap(attrgetter(name)(module))
        lines, first = inspect.getsourcelines(function)
        parts = [*ast.walk(ast.increment_lineno(ast.parse(dedent("".join(lines))), first - 1))]
        names = function.__globals__ | dict.fromkeys(function.__code__.co_varnames)
        printed = {one for part in parts for one in list_printed(part, names)}
        return _Function([one for one in parts if one not in printed], inspect.getfile(function))
    return _Function()


def _list_reads(parts: Sequence[ast.AST], field: OpenField) -> Iterator[ast.expr | ast.pattern]:
    form = field.form.__name__
    hints = {
        part.arg: ast.unparse(part.annotation)
        for part in parts
        if isinstance(part, ast.arg) and part.annotation
    }
    checks = {getattr(check, "__name__", "") for check in field.watched().checks}
    checked = {
        part.args[0]
        for part in parts
        if isinstance(part, ast.Call) and part.args and ast.unparse(part.func) in checks
    }
    for part in parts:
        if isinstance(part, ast.MatchClass) and ast.unparse(part.cls) == form:
            named = *vars(field.form)["__match_args__"][: len(part.patterns)], *part.kwd_attrs
            yield from [part] if field.name in named else []
        if isinstance(part, ast.Attribute) and part.attr == field.name and part not in checked:
            owner = ast.unparse(part.value)
            if owner.rpartition(".")[2] in _NO_MESSAGES:
                continue
            # Most things have a label, so there only a declared type tells.
            if hints.get(owner) == form or not (field.is_label or _is_other(hints.get(owner))):
                yield part


def _is_other(hint: str | None) -> bool:
    """Return whether ``hint`` is one class of messages, and no union or unknown type."""
    return isinstance(vars(sys.modules["poqi_core.messages.message_types"]).get(hint or ""), type)
