"""The calls of ``logging`` in the subset, and the arguments with which they have no effect.

``logging`` catches an error in formatting a line, but raises if it cannot make the record.  Most
such mistakes show only at a level at which the line is written, so no level is assumed.  Handlers
and filters are taken to return, and to leave the program's values alone.
"""

import logging
from collections.abc import Callable, Iterable
from enum import Enum
from types import FunctionType, NoneType

from poqi_checker.symbolic.terms import Bool, fresh
from poqi_checker.symbolic.values import (
    Either,
    Items,
    Lazy,
    Mutable,
    Native,
    Opaque,
    Struct,
    Value,
    Vector,
    cases_of,
    is_number,
)
from poqi_common.source import UnsupportedError

LOG_CALLS = "critical", "debug", "error", "exception", "info", "log", "warning"
"""The functions of ``logging``, and the methods of a logger, that write a line."""

FORMATTED_TEXT = "a formatted text"
"""The name of the opaque value of an f-string."""

_KEYWORDS = "msg", "exc_info", "extra", "stack_info", "stacklevel"
_OF_A_RECORD = frozenset({"asctime", "message", *vars(logging.makeLogRecord({}))})
"""The keys that ``extra`` must not have."""


class LogCalls:
    """Stands in for ``logging``, and refuses the arguments with which a call may have an effect."""

    def __init__(self, check_plain: Callable[[type], None]) -> None:
        """``check_plain`` refuses a class with special methods, which formatting would call."""
        self._check_plain = check_plain

    def functions(self) -> dict[object, object]:
        """Return what is called in place of each function of the module."""
        lines = {getattr(logging, name): self._line_of(name) for name in LOG_CALLS}
        return {**lines, logging.getLogger: _get_logger}

    def methods(self, logger: logging.Logger) -> dict[str, object]:
        """Return what is called in place of each method of ``logger``, by name."""
        check_logger(logger)
        return {**{name: self._line_of(name) for name in LOG_CALLS}, "isEnabledFor": _is_enabled}

    def _line_of(self, name: str) -> object:
        return self._line_with_level if name == "log" else self._line

    def _line_with_level(self, level: Value, *args: Value, **named: Value) -> None:
        _check_integer(level, "level")
        self._line(*args, **named)

    def _line(self, *args: Value, **named: Value) -> None:
        check_keywords(named)
        if bool(args) == ("msg" in named):
            raise UnsupportedError("gives a log call no message, or two")
        _check_integer(named.get("stacklevel", 1), "stacklevel")
        for _, extra in cases_of(named.get("extra")):
            _check_extra(extra)
        for argument in (*args, *named.values()):
            self._check_data(argument, set())

    def _check_data(self, x: Value, seen: set[int]) -> None:
        """Refuse a value whose text would be made by code that the executor has not read."""
        if id(x) in seen or is_number(x) or isinstance(x, Vector | Opaque | Lazy | Native | type):
            return
        seen.add(id(x))
        if isinstance(x, Enum):
            self._check_plain(type(x))
        elif isinstance(x, Either | Struct | Items | Mutable):
            for part in _parts_of(x):
                self._check_data(part, seen)
        elif type(x) not in (NoneType, str, bytes, float, FunctionType):
            raise UnsupportedError(f"gives a log call a {type(x).__name__}")


def check_logger(logger: logging.Logger) -> None:
    """Refuse a logger whose methods are not those of ``logging``."""
    if not vars(logger).keys().isdisjoint((*LOG_CALLS, "isEnabledFor")):
        raise UnsupportedError("makes a log call whose method has been replaced")


def check_keywords(keywords: Iterable[str]) -> None:
    """Refuse a keyword that a log call does not take."""
    for keyword in keywords:
        if keyword not in _KEYWORDS:
            raise UnsupportedError(f"gives a log call the keyword {keyword}")


def _parts_of(x: Either | Struct | Items | Mutable) -> list[Value]:
    if isinstance(x, Either):
        return [part for _, part in x.cases]
    if isinstance(x, Struct):
        return [*x.fields.values()]
    return [slot.item for slot in x.slots]


def _get_logger(name: Value = None) -> logging.Logger:
    for _, text in cases_of(name):
        if not (type(text) in (NoneType, str) or getattr(text, "name", "") == FORMATTED_TEXT):
            raise UnsupportedError("gives a log call something else than a text as a logger's name")
    return logging.root  # All loggers are alike here.


def _is_enabled(level: Value) -> Bool:
    _check_integer(level, "level")
    return fresh(is_bool=True)


def _check_integer(x: Value, name: str) -> None:
    if not all(is_number(number) for _, number in cases_of(x)):
        raise UnsupportedError(f"gives a log call a {name} that is no integer")


def _check_extra(extra: Value) -> None:
    if extra is None:
        return
    if not (isinstance(extra, Mutable) and extra.cls is dict):
        raise UnsupportedError("gives a log call an extra that is no dictionary")
    for slot in extra.slots:
        assert isinstance(slot.item, Items)
        for _, key in cases_of(slot.item.slots[0].item):
            if type(key) is not str or key in _OF_A_RECORD:
                raise UnsupportedError("gives a log call an extra key that a record may have")
