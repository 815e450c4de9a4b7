"""``Rebuilt``: an object that cannot be copied, and is made again from its calls so far."""

import gc
from collections.abc import Hashable, Iterator
from contextlib import suppress
from functools import partial
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType
from typing import NamedTuple, cast

from poqi_checker.actors.processes.freeze import Strict, UncopyableError, freeze, outline
from poqi_checker.actors.processes.text import value_as_text
from poqi_checker.actors.processes.thaw import AnyCall, thaw
from poqi_checker.system import ModelError

_MAKE, _SET = "", "__setattr__"
_SUSPENDED: dict[type, str] = {
    GeneratorType: "gi_frame",
    CoroutineType: "cr_frame",
    AsyncGeneratorType: "ag_frame",
}
"""The classes of calls that can be resumed -> the attribute with the frame of such a call."""


class _Callback(NamedTuple):
    """Stands for a function among the arguments of a call, by its number."""

    number: int


class _Call(NamedTuple):
    """A call of the object, or of a generator that it has returned.

    Attributes:
        target: 0 for the object itself; its generators are numbered from 1.
        method: :data:`_MAKE` for the call that creates the object.
    """

    target: int
    method: str
    arguments: tuple[object, ...]
    keywords: tuple[tuple[str, object], ...]


class _Answer(NamedTuple):
    """What a callback has returned, or raised."""

    value: object
    is_error: bool = False


def _copied(value: object) -> object:
    """Return a copy of an argument, or of the result of a callback."""
    try:
        return thaw(freeze(value))
    except UncopyableError as error:
        raise ModelError(
            f"Rebuilt cannot keep an object of the class {type(error.objects[0]).__name__}; give "
            "it only data, and functions such as self.send as arguments of their own"
        ) from None


class Rebuilt:
    """A library's object that cannot be copied, such as one that parses with a generator.

    ``Rebuilt(Parser, 1024)`` is used like ``Parser(1024)``.  Its state is the calls and assignments
    that have changed it, and each step makes a new object and repeats these.  Arguments are copied.
    A function among them, such as ``self.send``, is not called again; its result is kept.
    """

    __slots__ = ("_poqi_history",)
    _poqi_history: "_History"
    _not_fields = ()  # It is printed as a whole, like its history.

    def __init__(self, make: object, /, *arguments: object, **named: object) -> None:
        """Create the object as ``make(*arguments, **named)``."""
        object.__setattr__(self, "_poqi_history", _History(cast("AnyCall", make)))
        self._poqi_history.record(0, _MAKE, arguments, named)

    def __getattr__(self, name: str) -> object:
        if name.startswith("__") or name == "_poqi_history":
            raise AttributeError(name)
        value = getattr(self._poqi_history.objects()[0], name)
        is_method = callable(value) and not isinstance(value, type)
        return partial(self._poqi_history.call, 0, name) if is_method else value

    def __setattr__(self, name: str, value: object) -> None:
        self._poqi_history.call(0, _SET, name, value)

    def __repr__(self) -> str:
        return repr(self._poqi_history)


class _Resumable:
    """Stands for a generator or a coroutine that a call has returned, and records its steps."""

    def __init__(self, history: "_History", target: int) -> None:
        self.history, self.target = history, target

    def __iter__(self) -> "_Resumable":
        return self

    def __next__(self) -> object:
        return self.send(None)

    def send(self, value: object) -> object:
        return self.history.call(self.target, "send", value)

    def throw(self, error: BaseException) -> object:
        return self.history.call(self.target, "throw", error)

    def close(self) -> None:
        self.history.call(self.target, "close")


class _History:
    """The calls that a :class:`Rebuilt` has had, and the functions among their arguments."""

    __slots__ = ("_objects", "_replay", "calls", "functions", "make")
    _not_fields = ("_objects", "_replay")

    def __init__(self, make: AnyCall) -> None:
        self.make = make
        self.calls: tuple[_Call | _Answer, ...] = ()
        self.functions: tuple[AnyCall, ...] = ()
        self._objects: list[object] = []
        self._replay: Iterator[_Call | _Answer] | None = None

    def __repr__(self) -> str:
        maker = getattr(self.make, "__name__", None) or value_as_text(self.make)
        calls = (one for one in self.calls if isinstance(one, _Call) and not one.target)
        return maker + "".join(map(_call_as_text, calls))

    def objects(self) -> list[object]:
        """Return the object and its generators, after repeating their calls if this is a copy."""
        if not hasattr(self, "_objects"):
            self._objects, self._replay = [], iter(self.calls)
            self._repeat(self._replay)
            self._replay = None
        return self._objects

    def _repeat(self, calls: Iterator[_Call | _Answer]) -> _Answer | None:
        """Repeat ``calls`` up to the next answer of a callback, and return that."""
        for one in calls:
            if isinstance(one, _Answer):
                return one
            with suppress(Exception):  # The process has dealt with the error the first time.
                self._apply(one)
        return None

    def call(self, target: int, method: str, /, *arguments: object, **named: object) -> object:
        """Call a method, and keep the call unless it has left all objects as they were."""
        kept, before = (self.calls, self.functions), self._outline()
        try:
            return self.record(target, method, arguments, named)
        finally:
            # Otherwise each question, and each repeated message, would make another state.
            if before is not None and before == self._outline():
                self.calls, self.functions = kept

    def record(
        self, target: int, method: str, arguments: tuple[object, ...], named: dict[str, object]
    ) -> object:
        """Call a method, and keep the call."""

        def kept(value: object) -> object:
            if not callable(value) or isinstance(value, type):
                return _copied(value)
            self.functions += (value,)
            return _Callback(len(self.functions) - 1)

        keywords = tuple((name, kept(value)) for name, value in named.items())
        call = _Call(target, method, tuple(map(kept, arguments)), keywords)
        self.calls += (call,)
        return self._apply(call)

    def _apply(self, call: _Call) -> object:
        def given(value: object) -> object:
            is_callback = type(value) is _Callback
            return (
                partial(self._call_back, *cast("_Callback", value))
                if is_callback
                else _copied(value)
            )

        is_first = call.method == _MAKE
        function = self.make if is_first else getattr(self._objects[call.target], call.method)
        result = function(*map(given, call.arguments), **{k: given(it) for k, it in call.keywords})
        if not is_first and type(result) not in (GeneratorType, CoroutineType):
            return result
        self._objects.append(result)
        return _Resumable(self, len(self._objects) - 1)

    def _call_back(self, number: int, /, *arguments: object, **named: object) -> object:
        if self._replay is not None:
            answer = self._repeat(self._replay) or _Answer(None)
            if answer.is_error:
                raise cast("Exception", _copied(answer.value))
            return _copied(answer.value)
        try:
            result = self.functions[number](*arguments, **named)
        except Exception as error:
            self.calls += (_Answer(_copied(error), is_error=True),)
            raise
        self.calls += (_Answer(_copied(result)),)
        return _copied(result)

    def _outline(self) -> Hashable | None:
        """Return what changes with any change of the objects; None if a part does not show that."""
        roots, places = [*self.objects()], dict[object, int]()
        while True:
            try:
                frozen, _, refused = outline(roots, self)
            except (ModelError, RecursionError):
                return None
            if not all(type(one) in _SUSPENDED for one in refused):
                return None
            new = [one for one in dict.fromkeys(refused) if one not in places]
            if not new:
                return Strict((*frozen, *places.items()))
            for one in new:
                frame = getattr(one, _SUSPENDED[type(one)])
                places[one] = -1 if frame is None else frame.f_lasti
                # These are its variables, and the iterators of its loops.
                roots += [it for it in gc.get_referents(one) if type(it) is not FrameType]


def _call_as_text(call: _Call) -> str:
    def text(value: object) -> str:
        return "..." if type(value) is _Callback else value_as_text(value)

    if call.method == _SET:
        return f".({call.arguments[0]} = {text(call.arguments[1])})"
    listed = [*map(text, call.arguments), *(f"{key}={text(it)}" for key, it in call.keywords)]
    return f"{call.method and '.'}{call.method}({', '.join(listed)})"
