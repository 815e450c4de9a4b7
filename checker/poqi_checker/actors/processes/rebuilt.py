"""``Rebuilt``: an object that cannot be copied, and is made again from its calls so far.

A *part* is an object that the library's object shares with its process: a result, a field or an
argument.  A part that Python cannot look into is wrapped, so that its calls are kept, too.  Any
other part is *lent* as it is, and a change of it is a blind spot (:mod:`.blind_spots`).
"""

import weakref
from collections.abc import Hashable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from inspect import getattr_static
from itertools import groupby
from operator import attrgetter
from types import CoroutineType, GeneratorType, MemberDescriptorType
from typing import NamedTuple, Self, cast

from poqi_checker.actors.processes.blind_spots import note_blind_spot
from poqi_checker.actors.processes.discarded import OPEN_FILES, discard, expect_garbage
from poqi_checker.actors.processes.freeze import UncopyableError, freeze, hides_state
from poqi_checker.actors.processes.frozen import PLAIN
from poqi_checker.actors.processes.snapshot import LiveContents, snapshot
from poqi_checker.actors.processes.text import value_as_text
from poqi_checker.actors.processes.thaw import AnyCall, thaw
from poqi_checker.system import ModelError
from poqi_traces.custom.fields import once_per_class

_MAKE, _GET, _SET, _DELETE = "", "__getattribute__", "__setattr__", "__delattr__"
_BUILT_IN: dict[str, object] = {_GET: getattr, _SET: setattr, _DELETE: delattr}
_RESUMING = "send", "throw", "close"

_OPERATORS = "add sub mul matmul truediv floordiv mod divmod pow and or xor lshift rshift"
_OTHERS = (
    "eq ne lt le gt ge hash bool call len iter next reversed contains getitem setitem delitem "
    "enter exit await aiter anext aenter aexit neg pos abs invert round trunc floor ceil "
    "int index float complex str bytes format"
)
_SPECIAL = (
    *(f"__{prefix}{name}__" for name in _OPERATORS.split() for prefix in ("", "r", "i")),
    *(f"__{name}__" for name in _OTHERS.split()),
)
"""The special methods that are forwarded; Python looks for them in the class alone."""

_LIVE: ContextVar[list[object] | None] = ContextVar("live", default=None)
_IS_OBSERVING = ContextVar("is_observing", default=False)


@contextmanager
def observing() -> Iterator[None]:
    """Enclose a property; it may change the parts of its copies, since these are discarded."""
    token = _IS_OBSERVING.set(True)
    try:
        yield
    finally:
        _IS_OBSERVING.reset(token)


@contextmanager
def without_rebuilding(made: list[object] | None) -> Iterator[None]:
    """Let ``Rebuilt(C)`` return ``C()`` itself, and append that to ``made``, unless it is None."""
    token = _LIVE.set(made)
    try:
        yield
    finally:
        _LIVE.reset(token)


class _Callback(NamedTuple):
    """Stands for a function among the arguments of a call, by its number."""

    number: int


class _Target(NamedTuple):
    """Stands for the object itself or a wrapped part among the arguments; see :class:`_Call`."""

    number: int


class _Call(NamedTuple):
    """A call of the object, or of a wrapped part.

    Attributes:
        target: 0 for the object itself; its generators and other parts are numbered from 1.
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
        note = (
            f"Rebuilt cannot keep an object of the class {type(error.objects[0]).__name__}; give "
            "it only data, and functions such as self.send as arguments of their own"
        )
    if not _IS_OBSERVING.get():
        note_blind_spot(note)
    raise ModelError(note)


class Rebuilt:
    """A library's object that cannot be copied, such as one that parses with a generator.

    ``Rebuilt(Parser, 1024)`` is used like ``Parser(1024)``.  Its state is the calls and assignments
    that have changed it, and each step makes a new object and repeats these.  A function among the
    arguments, such as ``self.send``, is not called again; its result is kept.  A check replays runs
    with ``Parser(1024)`` itself, and gives no verdict if a step diverges.
    """

    __slots__ = ("_poqi_history",)
    _poqi_history: "_History"
    _poqi_target = 0
    _not_fields = ()  # It is printed as a whole, like its history.

    def __new__(cls, make: object, /, *arguments: object, **named: object) -> Self:
        """Create the object as ``make(*arguments, **named)``."""
        live = _LIVE.get()
        if live is not None:
            live.append(made := cast("AnyCall", make)(*arguments, **named))
            return cast("Self", made)
        history = _History(cast("AnyCall", make))
        return cast("Self", history.call(0, _MAKE, *arguments, **named))

    def __getattr__(self, name: str) -> object:
        if name.startswith(("__", "_poqi_")):
            raise AttributeError(name)
        return self._poqi_history.read(self._poqi_target, name)

    def __setattr__(self, name: str, value: object) -> None:
        self._poqi_history.call(self._poqi_target, _SET, name, value)

    def __delattr__(self, name: str) -> None:
        self._poqi_history.call(self._poqi_target, _DELETE, name)

    def __reduce__(self) -> tuple[object, ...]:
        return thaw, (freeze(self),)  # For ``copy``, which would share the history.

    def __repr__(self) -> str:
        return repr(self._poqi_history) + (f" #{self._poqi_target}" if self._poqi_target else "")


class _Part(Rebuilt):
    """Stands for a part that Python cannot look into, such as a database, and keeps its calls."""

    __slots__ = ("_poqi_target",)


def _forwarding(name: str) -> AnyCall:
    def forward(self: Rebuilt, /, *arguments: object, **named: object) -> object:
        if name == "__exit__":
            arguments = (*arguments[:2], None)  # A traceback cannot be kept.
        return self._poqi_history.call(self._poqi_target, name, *arguments, **named)

    return cast("AnyCall", forward)


@once_per_class
def _wrappers_of(kind: type) -> tuple[type, type]:
    """Return :class:`Rebuilt` and :class:`_Part`, with just the special methods of ``kind``."""
    defined = {name: it for base in kind.__mro__[-2::-1] for name, it in vars(base).items()}
    if "__repr__" in defined:
        defined.setdefault("__str__", str)
    methods = {name: defined[name] and _forwarding(name) for name in _SPECIAL if name in defined}
    if not methods:
        return Rebuilt, _Part
    body = {"__slots__": (), "__module__": __name__, **methods}
    return type("Rebuilt", (Rebuilt,), body), type("_Part", (_Part,), body)


class _Resumable:
    """Stands for a generator or a coroutine that a call has returned, and records its steps."""

    def __init__(self, history: "_History", target: int) -> None:
        self.history, self.target = history, target

    def __iter__(self) -> "_Resumable":
        return self

    def __await__(self) -> "_Resumable":
        return self

    def __next__(self) -> object:
        return self.send(None)

    def send(self, value: object) -> object:
        return self.history.call(self.target, "send", value)

    def throw(self, error: BaseException) -> object:
        return self.history.call(self.target, "throw", error)

    def close(self) -> None:
        self.history.call(self.target, "close")


class _Instance:
    """The objects that one copy of a history has made; they are discarded after that copy.

    Attributes:
        objects: the targets of calls.
        replay: the calls that are left while the objects are rebuilt, and otherwise None.
    """

    def __init__(self, history: "_History") -> None:
        self.objects: list[object] = []
        self.replay: Iterator[_Call | _Answer] | None = None
        self._history, self._maker = weakref.ref(history), history.maker
        self._lent: list[object] = []
        self._content_of_lent: Hashable = None
        expect_garbage()
        OPEN_FILES.limit()
        weakref.finalize(history, self._end)

    def _end(self) -> None:
        self.check_lent()
        self._content_of_lent = None
        discard(self._lent)
        discard(self.objects)

    def snapshot(self) -> LiveContents:
        return snapshot(self.objects, self)

    def number_of(self, value: object) -> int | None:
        return next((number for number, one in enumerate(self.objects) if one is value), None)

    def needs_wrapping(self, value: object) -> bool:
        if type(value) in PLAIN:
            return False
        return type(value) in (GeneratorType, CoroutineType) or snapshot([value], self).is_opaque

    def lend(self, values: Iterable[object], whole: LiveContents | None = None) -> None:
        """Note the parts that the process has now: those in ``values``, and the earlier ones."""
        shared = [it for it in values if type(it) not in PLAIN and self.number_of(it) is None]
        if (shared or self._lent) and not _IS_OBSERVING.get():
            parts = {id(one): one for one in self._lent} | {**snapshot(shared, self).parts}
            inside = (whole or self.snapshot()).parts if parts else {}
            self._lent = [one for key, one in parts.items() if key in inside]
            self._content_of_lent = snapshot(self._lent, self).content

    def check_lent(self) -> None:
        """Note a blind spot if the process has changed a part since :meth:`lend`."""
        if self._lent and snapshot(self._lent, self).content != self._content_of_lent:
            note_blind_spot(
                f"a method changes a part of Rebuilt({self._maker}) directly, which is lost when "
                "the object is rebuilt; give Rebuilt a class with a method that makes the change"
            )

    def call_back(self, number: int, /, *arguments: object, **named: object) -> object:
        history = self._history()
        # The finalizer of a discarded object must not send anything.
        return None if history is None else history.call_back(number, arguments, named)


class _History:
    """The calls that a :class:`Rebuilt` has had, and the functions among their arguments."""

    __slots__ = ("__weakref__", "_instance", "calls", "functions", "make")
    _not_fields = ("_instance",)

    def __init__(self, make: AnyCall) -> None:
        self.make = make
        self.calls: tuple[_Call | _Answer, ...] = ()
        self.functions: tuple[AnyCall, ...] = ()
        self._instance = _Instance(self)

    @property
    def maker(self) -> str:
        return getattr(self.make, "__name__", None) or value_as_text(self.make)

    def __repr__(self) -> str:
        calls = (one for one in self.calls if isinstance(one, _Call))
        shown = (one for one in calls if not (one.target and one.method in _RESUMING))
        texts = (
            (f" #{target}" if target or index else "") + "".join(map(_call_as_text, its))
            for index, (target, its) in enumerate(groupby(shown, attrgetter("target")))
        )
        return self.maker + "".join(texts)

    def instance(self) -> _Instance:
        """Return the objects, after repeating their calls if this is a copy."""
        if not hasattr(self, "_instance"):
            self._instance = _Instance(self)
            self._instance.replay = calls = iter(self.calls)
            self._repeat(calls)
            self._instance.replay = None
        return self._instance

    def _repeat(self, calls: Iterator[_Call | _Answer]) -> _Answer | None:
        """Repeat ``calls`` up to the next answer of a callback, and return that."""
        for one in calls:
            if isinstance(one, _Answer):
                return one
            with suppress(Exception):  # The process has dealt with the error the first time.
                arguments = [self._given(it, _copied(it)) for it in one.arguments]
                named = {name: self._given(it, _copied(it)) for name, it in one.keywords}
                self._apply(one, arguments, named)
        return None

    def read(self, target: int, name: str) -> object:
        """Return an attribute; to read a computed one, or a part to be wrapped, is a call."""
        instance = self.instance()
        one = instance.objects[target]
        found = getattr_static(one, name, None)
        is_stored = not hasattr(found, "__get__") or isinstance(found, MemberDescriptorType)
        is_computed = hasattr(type(one), "__getattr__") if found is None else not is_stored
        if is_computed and not callable(found):
            value = self.call(target, _GET, name)
        else:
            value = getattr(one, name)
            if not _is_function(value):
                instance.check_lent()
                if instance.number_of(value) is None and instance.needs_wrapping(value):
                    return self.call(target, _GET, name)
                instance.lend([value])
                return self._wrapped(value)
        return partial(self.call, target, name) if _is_function(value) else value

    def call(self, target: int, method: str, /, *arguments: object, **named: object) -> object:
        """Call a method, and keep the call unless it has left all objects as they were."""
        instance, result = self.instance(), None
        instance.check_lent()
        kept, before = (self.calls, self.functions), instance.snapshot()
        keywords = tuple((name, self._kept(value)) for name, value in named.items())
        call = _Call(target, method, tuple(map(self._kept, arguments)), keywords)
        self.calls += (call,)
        try:
            result = self._apply(
                call,
                list(map(self._given, call.arguments, arguments)),
                {name: self._given(it, named[name]) for name, it in keywords},
            )
            return self._wrapped(result)
        finally:
            after = instance.snapshot()
            # Otherwise each question, and each repeated message, would make another state.
            is_seen = before.is_complete or (method == _GET and before.content is not None)
            if is_seen and before.content == after.content:
                self.calls, self.functions = kept
            given = [it for it in (*arguments, *named.values()) if not _is_function(it)]
            instance.lend([result, *(it for it in given if self._target_of(it) is None)], after)

    def _target_of(self, value: object) -> int | None:
        if isinstance(value, Rebuilt) and value._poqi_history is self:
            return value._poqi_target
        return value.target if isinstance(value, _Resumable) and value.history is self else None

    def _kept(self, argument: object) -> object:
        """Return an argument as the history keeps it."""
        if (target := self._target_of(argument)) is not None:
            return _Target(target)
        if not _is_function(argument):
            return _copied(argument)
        self.functions += (cast("AnyCall", argument),)
        return _Callback(len(self.functions) - 1)

    def _given(self, kept: object, argument: object) -> object:
        """Return an argument as the library gets it."""
        if isinstance(kept, _Callback):
            return partial(self._instance.call_back, kept.number)
        return self._instance.objects[kept.number] if isinstance(kept, _Target) else argument

    def _apply(self, call: _Call, arguments: list[object], named: dict[str, object]) -> object:
        instance = self._instance
        if call.method == _MAKE:
            instance.objects.append(made := self.make(*arguments, **named))
            return made
        one = instance.objects[call.target]
        if call.method in _BUILT_IN:
            result = cast("AnyCall", _BUILT_IN[call.method])(one, *arguments)
        else:
            result = getattr(one, call.method)(*arguments, **named)
        is_method = call.method == _GET and _is_function(result)
        if not is_method and instance.number_of(result) is None and instance.needs_wrapping(result):
            instance.objects.append(result)
        return result

    def _wrapped(self, value: object) -> object:
        """Return what stands for a target of calls, and any other value as it is."""
        number = self._instance.number_of(value)
        if number is None:
            return value
        if number and type(value) in (GeneratorType, CoroutineType):
            return _Resumable(self, number)
        wrapper: object = object.__new__(_wrappers_of(type(value))[bool(number)])
        object.__setattr__(wrapper, "_poqi_history", self)
        if number:
            object.__setattr__(wrapper, "_poqi_target", number)
        return wrapper

    def call_back(
        self, number: int, arguments: tuple[object, ...], named: dict[str, object]
    ) -> object:
        """Call a function of the process for the library, or repeat what it has answered."""
        instance = self._instance
        if instance.replay is not None:
            answer = self._repeat(instance.replay) or _Answer(None)
            if answer.is_error:
                raise cast("Exception", _copied(answer.value))
            return _copied(answer.value)
        instance.lend([*arguments, *named.values()])
        try:
            result = self.functions[number](*map(self._wrapped, arguments), **named)
        except Exception as error:
            self.calls += (_Answer(_copied(error), is_error=True),)
            raise
        finally:
            instance.check_lent()
        self.calls += (_Answer(_copied(result)),)
        return result


def _is_function(value: object) -> bool:
    """Return whether a value is there to be called; a C object with state can be callable, too."""
    return callable(value) and not (isinstance(value, type | Rebuilt) or hides_state(value))


def _call_as_text(call: _Call) -> str:
    def text(value: object) -> str:
        if type(value) is _Target:
            return f"#{value.number}"
        return "..." if type(value) is _Callback else value_as_text(value)

    if call.method == _GET:
        return f".{call.arguments[0]}"
    if call.method == _SET:
        return f".({call.arguments[0]} = {text(call.arguments[1])})"
    listed = [*map(text, call.arguments), *(f"{key}={text(it)}" for key, it in call.keywords)]
    return f"{call.method and '.'}{call.method}({', '.join(listed)})"
