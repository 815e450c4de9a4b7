"""``Rebuilt``: an object that cannot be copied, and is made again from its calls so far."""

import gc
from collections.abc import Hashable, Iterator
from contextlib import suppress
from functools import partial
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType, MethodType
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
    """A call of the object; ``method`` is :data:`_MAKE` for the one that creates it."""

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

    __slots__ = ("__calls", "__functions", "__make", "__object", "__replay")
    _not_fields = ("_Rebuilt__object", "_Rebuilt__replay")

    def __init__(self, make: object, /, *arguments: object, **named: object) -> None:
        """Create the object as ``make(*arguments, **named)``."""
        self.__make = cast("AnyCall", make)
        self.__replay: Iterator[_Call | _Answer] | None = None
        self.__object: object
        self.__calls: tuple[_Call | _Answer, ...] = ()
        self.__functions: tuple[AnyCall, ...] = ()
        self.__record(_MAKE, arguments, named)

    def __getattr__(self, name: str) -> object:
        if name.startswith(("__", "_Rebuilt__")):
            raise AttributeError(name)
        value = getattr(self.__present(), name)
        is_method = callable(value) and not isinstance(value, type)
        return MethodType(partial(Rebuilt.__call, name), self) if is_method else value

    def __setattr__(self, name: str, value: object) -> None:
        if name.startswith("_Rebuilt__"):
            object.__setattr__(self, name, value)
        else:
            Rebuilt.__call(_SET, self, name, value)

    def __repr__(self) -> str:
        maker = getattr(self.__make, "__name__", None) or value_as_text(self.__make)
        calls = (one for one in self.__calls if isinstance(one, _Call))
        return maker + "".join(map(self.__call_as_text, calls))

    def __call_as_text(self, call: _Call) -> str:
        def text(value: object) -> str:
            is_callback = type(value) is _Callback
            return "..." if is_callback else value_as_text(value)

        if call.method == _SET:
            return f".({call.arguments[0]} = {text(call.arguments[1])})"
        listed = [*map(text, call.arguments), *(f"{key}={text(it)}" for key, it in call.keywords)]
        return f"{call.method and '.'}{call.method}({', '.join(listed)})"

    def __present(self) -> object:
        """Return the object, after repeating its calls if this is a copy."""
        if not hasattr(self, "_Rebuilt__object"):
            self.__replay = iter(self.__calls)
            self.__repeat(self.__replay)
            self.__replay = None
        return self.__object

    def __repeat(self, calls: Iterator[_Call | _Answer]) -> _Answer | None:
        """Repeat ``calls`` up to the next answer of a callback, and return that."""
        for one in calls:
            if isinstance(one, _Answer):
                return one
            with suppress(Exception):  # The process has dealt with the error the first time.
                self.__apply(one)
        return None

    @staticmethod
    def __call(method: str, one: "Rebuilt", /, *arguments: object, **named: object) -> object:
        """Call a method, and keep the call unless it has left the object as it was."""
        one.__present()
        kept, before = (one.__calls, one.__functions), one.__outline()
        try:
            return one.__record(method, arguments, named)
        finally:
            # Otherwise each question, and each repeated message, would make another state.
            if before is not None and before == one.__outline():
                one.__calls, one.__functions = kept

    def __record(
        self, method: str, arguments: tuple[object, ...], named: dict[str, object]
    ) -> object:
        def kept(value: object) -> object:
            if not callable(value) or isinstance(value, type):
                return _copied(value)
            self.__functions += (value,)
            return _Callback(len(self.__functions) - 1)

        keywords = tuple((name, kept(value)) for name, value in named.items())
        call = _Call(method, tuple(map(kept, arguments)), keywords)
        self.__calls += (call,)
        return self.__apply(call)

    def __apply(self, call: _Call) -> object:
        def given(value: object) -> object:
            if type(value) is _Callback:
                return partial(self.__call_back, value.number)
            return _copied(value)

        function = self.__make if call.method == _MAKE else getattr(self.__object, call.method)
        result = function(*map(given, call.arguments), **{k: given(it) for k, it in call.keywords})
        if call.method == _MAKE:
            self.__object = result
        return result

    def __call_back(self, number: int, /, *arguments: object, **named: object) -> object:
        if self.__replay is not None:
            answer = self.__repeat(self.__replay) or _Answer(None)
            if answer.is_error:
                raise cast("Exception", _copied(answer.value))
            return _copied(answer.value)
        try:
            result = self.__functions[number](*arguments, **named)
        except Exception as error:
            self.__calls += (_Answer(_copied(error), is_error=True),)
            raise
        self.__calls += (_Answer(_copied(result)),)
        return _copied(result)

    def __outline(self) -> Hashable | None:
        """Return what changes with any change of the object; None if a part does not show that."""
        roots, places = [self.__object], dict[object, int]()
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
