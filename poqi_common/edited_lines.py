"""The edited lines of the functions in ``poqi_core``, and which of them some code executes.

A line is edited if it belongs to a statement that the shipped function lacks.  The outlines in
``shipped_core.json`` tell that, so no copy of the shipped text is needed.  A statement that is only
removed leaves no line, and neither does an edit outside functions, such as that of a constant.
"""

import sys
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from types import CodeType, FrameType, FunctionType, MappingProxyType, ModuleType
from typing import TYPE_CHECKING, NamedTuple

from poqi_common import source
from poqi_common.core_edits import edited_rules, read_shipped_digests
from poqi_common.public_calls import list_caches_of_core
from poqi_common.syntax_digests import find_new_statements, outline_function, read_outline
from poqi_common.tracing import tracing_calls

if TYPE_CHECKING:
    from _typeshed import TraceFunction

_CORE = "poqi_core"
_WRAPPED = "__wrapped__", "__func__", "fget", "fset", "func"
"""The attributes in which a cache, a static method or a property has its function."""


class SourceLine(NamedTuple):
    """A line of code.  ``file`` is like ``poqi_core/step.py``, or names a notebook's cell."""

    file: str
    line: int


type Follower = Callable[[FrameType, str, object], None]
"""A function that gets the arguments of a local tracer."""


class LineWatch:
    """The edited lines, each until it is executed within :meth:`tracing`."""

    def __init__(self, is_watched: Callable[[str], bool]) -> None:
        """Take the files for which ``is_watched`` is True; it gets names like ``node/state.py``."""
        self._left: dict[CodeType, set[int]] = {}
        """The code of a function -> its edited lines that were not executed."""
        shipped = read_shipped_digests()
        edited = {place.partition(":")[0] for place in edited_rules()}
        for file, module in list_modules():
            if is_watched(file) and (file in edited or file not in shipped):
                self._add_module(module, shipped[file]["outlines"] if file in shipped else {})
        self.edited = self.list_unreached()
        """All edited lines, in order."""
        self._done: set[int] = set()
        """The identities of the code whose calls are of no more interest."""
        self._caches = list(list_caches_of_core())
        # To hash a code object takes long, and the tracer sees every call.
        self._left_by_id = {
            id(part): lines
            for code, lines in self._left.items()
            for part in (code, *source.nested_code(code))
        }

    def _add_module(self, module: ModuleType, outlines: dict[str, str]) -> None:
        for name, function in list_functions(module):
            is_own = function.__module__ in (module.__name__, "__main__")
            if (is_own or name in outlines) and not source.is_of_python(function):
                outline = outlines.get(function.__code__.co_qualname) if is_own else None
                lines = _find_edited_lines(function, outline or outlines.get(name, ""))
                self._left.setdefault(function.__code__, lines)

    @property
    def has_unreached(self) -> bool:
        """True if an edited line was not executed."""
        return any(self._left.values())

    def list_unreached(self) -> tuple[SourceLine, ...]:
        """Return the edited lines that were not executed, in order."""
        places = ((code.co_filename, line) for code in self._left for line in self._left[code])
        return tuple(sorted({SourceLine(name_file(file), line) for file, line in places}))

    def list_taken(self) -> tuple[int, ...]:
        """Return the lines that were executed, as indices into :attr:`edited`."""
        left = set(self.list_unreached())
        return tuple(index for index, line in enumerate(self.edited) if line not in left)

    def leave_out(self, reached: Container[SourceLine]) -> None:
        """Count these lines as executed."""
        for code, lines in self._left.items():
            file = name_file(code.co_filename)
            lines -= {line for line in lines if SourceLine(file, line) in reached}

    @contextmanager
    def tracing(
        self,
        tell: Callable[[FrameType], bool] | None = None,
        followers: Mapping[int, Follower] = MappingProxyType({}),
        is_exempt: Callable[[FrameType], bool] | None = None,
    ) -> Iterator[None]:
        """Count the lines that the block executes, also in functions with an ``lru_cache``.

        ``tell`` gets the frame of each call, as Python has only one tracer at a time.  It returns
        False if it needs no further call of that code, which it must then keep alive.

        ``followers`` maps the identity of some code to what gets each event inside it.  ``tell``
        may add to them.  ``is_exempt`` accepts the calls whose code can never be of interest.
        """
        left, done = self._left_by_id, self._done

        def on_call(frame: FrameType, event: str, _: object) -> TraceFunction | None:
            if (code := id(frame.f_code)) in done:
                return None
            is_told = tell is not None and not tell(frame)
            if code in followers:
                return on_event
            if is_told and not left.get(code):
                done.add(code)
            return on_line if left.get(code) else None

        def on_line(frame: FrameType, event: str, _: object) -> TraceFunction:
            if event == "line":
                left[id(frame.f_code)].discard(frame.f_lineno)
            return on_line

        def on_event(frame: FrameType, event: str, what: object) -> TraceFunction:
            followers[id(frame.f_code)](frame, event, what)
            if id(frame.f_code) in left:
                on_line(frame, event, what)
            return on_event

        for empty_cache in self._caches:
            empty_cache()
        with tracing_calls(on_call, is_exempt):
            yield


def list_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yield the imported modules of the core, each with its file."""
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] == _CORE and module.__name__ == name:
            parts = name.split(".")[1:] + ["__init__"] * hasattr(module, "__path__")
            yield f"{'/'.join(parts)}.py", module


def _list_members(holder: object, module: ModuleType, prefix: str) -> Iterator[tuple[str, object]]:
    """Yield the members of a module and of its own classes, with their qualified names."""
    for name, member in list(vars(holder).items()):
        if not isinstance(member, type):
            yield prefix + name, member
        elif (member.__module__, member.__qualname__) == (module.__name__, prefix + name):
            yield from _list_members(member, module, f"{prefix}{name}.")


def list_functions(module: ModuleType) -> Iterator[tuple[str, FunctionType]]:
    """Yield the functions and methods of a module, also those inside a decorator's wrapper."""
    for name, member in _list_members(module, module, ""):
        found = {id(member): member}
        waiting = [member]
        while waiting:
            value = waiting.pop()
            inner = [getattr(value, attribute, None) for attribute in _WRAPPED]
            if isinstance(value, FunctionType):
                yield name, value
                with suppress(ValueError):  # A cell can be empty.
                    inner += [cell.cell_contents for cell in value.__closure__ or ()]
            new = {id(one): one for one in inner if callable(one) and id(one) not in found}
            found |= new
            waiting += new.values()


def _find_edited_lines(function: FunctionType, shipped_outline: str) -> set[int]:
    code = function.__code__
    parts = code, *source.nested_code(code)
    with_code = {line for part in parts for _, _, line in part.co_lines() if line}
    try:
        outline = outline_function(source.definition_of(function))
    except source.UnsupportedError:  # Without its text, any line of the function may be new.
        return with_code - {code.co_firstlineno}
    lines = set[int]()
    for statement in find_new_statements(read_outline(shipped_outline), outline):
        # The compiler drops a statement that cannot run, such as one below "if False".
        lines.update(with_code.intersection(statement.lines) or statement.lines[:1])
    return lines


@cache
def name_file(file: str) -> str:
    """Return the path of a file of the core from ``poqi_core/`` on; any other stays as it is."""
    folder = Path(sys.modules[_CORE].__path__[0])
    is_inside = Path(file).is_relative_to(folder)
    return f"{_CORE}/{Path(file).relative_to(folder).as_posix()}" if is_inside else file
