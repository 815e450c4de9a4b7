"""Whether an expression of a rule goes straight into ``print`` or ``logging``.

No node can act on such a text, so the fields in it are not read (:mod:`.field_watch`).  *Straight*
means: as an argument of the call, with nothing but formatting on the way.  A text that is stored
first, or that goes to a ``file`` other than a standard stream, could come back to a rule.
"""

import ast
import builtins
import logging
import sys
from collections.abc import Iterator, Mapping
from types import ModuleType

from poqi_checker.symbolic.log_calls import LOG_CALLS

_TO_TEXT = str, repr, ascii, format
_LOGGERS = logging.Logger, logging.LoggerAdapter


def list_printed(call: ast.AST, names: Mapping[str, object]) -> list[ast.AST]:
    """Return ``call`` and the parts of its text, if it prints or logs; else nothing.

    ``names`` has the variables that the call can see, without the built-in ones.
    """
    if not (isinstance(call, ast.Call) and _is_printing(call, names)):
        return []
    return [call, *(part for one in call.args for part in _list_parts(one, names))]


def _is_printing(call: ast.Call, names: Mapping[str, object]) -> bool:
    callee = _look_up(call.func, names)
    if callee is print:
        files = (one.value for one in call.keywords if one.arg in ("file", None))
        return all(_is_among(_look_up(file, names), sys.stdout, sys.stderr) for file in files)
    match call.func:
        case ast.Attribute(ast.Call(getter), method) if method in LOG_CALLS:
            return _look_up(getter, names) is logging.getLogger
        case ast.Attribute(owner, method) if isinstance(_look_up(owner, names), _LOGGERS):
            return method in LOG_CALLS
    return _is_among(callee, *(getattr(logging, name) for name in LOG_CALLS))


def _list_parts(text: ast.AST, names: Mapping[str, object]) -> Iterator[ast.AST]:
    """Yield the expressions that only format values for ``text``, and the fields that they get."""
    inner: list[ast.expr]
    match text:
        case ast.Attribute() | ast.Constant() | ast.Name():
            inner = []
        case ast.JoinedStr(values) | ast.Tuple(values):
            inner = values
        case ast.FormattedValue(value, format_spec=spec):
            inner = [value] if spec is None else [value, spec]
        case ast.BinOp(ast.Constant(str()), ast.Mod(), value):
            inner = [value]
        case ast.BinOp(left, ast.Add(), right) | ast.IfExp(_, left, right):
            inner = [left, right]
        case ast.Call(ast.Attribute(ast.Constant(str()), "format"), arguments, keywords):
            inner = [*arguments, *(one.value for one in keywords)]
        case ast.Call(callee, [value, *_]) if _is_among(_look_up(callee, names), *_TO_TEXT):
            inner = [value]
        case _:
            return
    yield text
    for part in inner:
        yield from _list_parts(part, names)


def _look_up(expression: ast.expr, names: Mapping[str, object]) -> object:
    """Return the value of a variable, or of a module's member; None for any other expression."""
    match expression:
        case ast.Name(name):
            return names.get(name, vars(builtins).get(name))
        case ast.Attribute(owner, name) if type(module := _look_up(owner, names)) is ModuleType:
            return vars(module).get(name)
    return None


def _is_among(value: object, *others: object) -> bool:
    return any(value is other for other in others)
