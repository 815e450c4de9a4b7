"""``Rebuilt``: an object that cannot be copied, and is made again from its calls so far.

A *part* is an object that the library's object shares with its process: a result, a field or an
argument.  A part that Python cannot look into is wrapped, so that its calls are kept, too.  Any
other part is *lent* as it is, and a change of it is a blind spot (:mod:`.blind_spots`).

A process can keep a lent part beyond its step.  The rebuilt object then has a *twin* of it, which
does as well until either is changed, unless the part equals only itself.

Two things cannot be passed on, and are refused where they arise.  One is another ``Rebuilt``, since
a rebuilt object would get a copy of it, or repeat its calls on it.  The other is any use of a
callback but calling and comparing it, since the library has only a *stand-in*.
"""

import weakref
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from inspect import getattr_static
from itertools import groupby
from operator import attrgetter
from types import CellType, CoroutineType, FunctionType, GeneratorType, MemberDescriptorType
from typing import NamedTuple, NoReturn, Self, cast

from poqi_checker.system import ModelError
from poqi_custom.processes.blind_spots import note_blind_spot
from poqi_custom.processes.discarded import OPEN_FILES, discard, expect_garbage
from poqi_custom.processes.freeze import (
    Strict,
    UncopyableError,
    freeze,
    freeze_together,
    hides_state,
    outline,
)
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.snapshot import LiveContents, snapshot
from poqi_custom.processes.text import value_as_text
from poqi_custom.processes.thaw import AnyCall, thaw
from poqi_traces.custom.fields import equals_only_itself, once_per_class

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
_OF_A_STAND_IN = "__call__", "__eq__", "__ne__", "__hash__"

_LIVE: ContextVar[list[object] | None] = ContextVar("live", default=None)
_IS_OBSERVING = ContextVar("is_observing", default=False)
_RUNNING: ContextVar[int | None] = ContextVar("running", default=None)
"""The ``id`` of the history whose library's code is running; None in the code of a process."""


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


@contextmanager
def _running(history: _History | None) -> Iterator[None]:
    token = _RUNNING.set(None if history is None else id(history))
    try:
        yield
    finally:
        _RUNNING.reset(token)


def _refuse(note: str) -> NoReturn:
    """Raise an error; the blind spot stays if the library catches that."""
    note_blind_spot(note)
    raise ModelError(note)


class _Callback(NamedTuple):
    """Stands for a function among the arguments of a call, by its number."""

    number: int


class _Target(NamedTuple):
    """Stands for the object itself or a wrapped part among the arguments; see :class:`_Call`."""

    number: int


class _Inside(NamedTuple):
    """Stands for a part that the object has already, so that a rebuilt one finds its own.

    Attributes:
        content: a copy of it.
        rank: how many parts with the same content come before it.
    """

    content: object
    rank: int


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


def _refuse_histories(values: Sequence[object], owner: object, met: Mapping[int, object]) -> bool:
    """Refuse a value that has a :class:`Rebuilt` among its mutable objects ``met``."""
    for part in met.values():
        if type(part) is _History:
            _refuse(_nested_as_text(part.maker))
    return False


def _copied(value: object) -> object:
    """Return a copy of an argument, or of the result of a callback."""
    try:
        return thaw(freeze_together([value], prepare=_refuse_histories)[0])
    except UncopyableError as error:
        note = (
            f"Rebuilt cannot keep an object of the class {type(error.objects[0]).__name__}; give "
            "it only data, and functions such as self.send as arguments of their own"
        )
    if not _IS_OBSERVING.get():
        note_blind_spot(note)
    raise ModelError(note)


def _is_like(part: object, other: object) -> bool:
    try:
        return type(part) is type(other) and Strict(freeze(part)) == Strict(freeze(other))
    except UncopyableError:
        return False


def _has_identity(part: object) -> bool:
    """Return whether no copy equals a part; what a function holds is a part of its own."""
    return equals_only_itself(type(part)) and not isinstance(part, _FUNCTION_PARTS)


class _StandIn:
    """What the library gets for a function of the process; it compares as that function does."""

    __slots__ = ("__weakref__", "_poqi_hash", "_poqi_instance", "_poqi_number")
    _poqi_hash: int
    _poqi_instance: _Instance
    _poqi_number: int

    def __call__(self, /, *arguments: object, **named: object) -> object:
        return self._poqi_instance.call_back(self._poqi_number, *arguments, **named)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, _StandIn):
            return self is other or self == _function_of(other)
        return bool(_function_of(self) == other)

    def __hash__(self) -> int:
        return self._poqi_hash

    def __getattribute__(self, name: str) -> object:
        if name.startswith("_poqi_") or name in _OF_A_STAND_IN:
            return object.__getattribute__(self, name)
        if name == "__class__":  # Each ``isinstance`` that fails on the type asks for it.
            return type(_function_of(self))
        if hasattr(_function_of(self), name):
            _refuse_use(self, f"reads {name} of")
        raise AttributeError(name)

    def __setattr__(self, name: str, value: object) -> None:
        if not name.startswith("_poqi_"):
            _refuse_use(self, f"sets {name} of")
        object.__setattr__(self, name, value)

    def __delattr__(self, name: str) -> None:
        _refuse_use(self, f"deletes {name} of")


_FUNCTION_PARTS = FunctionType, partial, CellType, _StandIn


def _function_of(stand_in: _StandIn) -> object:
    return stand_in._poqi_instance.function(stand_in._poqi_number)


def _refuse_use(stand_in: _StandIn, use: str) -> NoReturn:
    _refuse(
        f"Rebuilt({stand_in._poqi_instance.maker}) has only a stand-in for a function, which can "
        f"be called and compared, but something {use} it; give Rebuilt a class that hands the "
        "library a function of its own"
    )


def _refusing(name: str) -> AnyCall:
    def refuse(self: _StandIn, /, *arguments: object) -> NoReturn:
        _refuse_use(self, f"calls {name} of")

    return cast("AnyCall", refuse)


@once_per_class
def _stand_in_for(kind: type) -> type[_StandIn]:
    """Return a class of stand-ins that refuses the other special methods of ``kind``."""
    defined = {name for base in kind.__mro__[:-1] for name in vars(base)}
    names = defined.intersection((*_SPECIAL, "__get__")).union(["__repr__", "__dir__"])
    methods = {name: _refusing(name) for name in names.difference(_OF_A_STAND_IN)}
    return type("_StandIn", (_StandIn,), {"__slots__": (), "__module__": __name__, **methods})


class Rebuilt:
    """A library's object that cannot be copied, such as one that parses with a generator.

    ``Rebuilt(Parser, 1024)`` is used like ``Parser(1024)``.  Its state is the calls and assignments
    that have changed it, and each step makes a new object and repeats these.  A function among the
    arguments, such as ``self.send``, is not called again; its result is kept.  A check replays runs
    with ``Parser(1024)`` itself, and gives no verdict if a step diverges.

    The object cannot use another ``Rebuilt``, and can only call and compare a function that it is
    given.  Anything else raises a :class:`.ModelError`.
    """

    __slots__ = ("_poqi_history",)
    _poqi_history: _History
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

    def __init__(self, history: _History, target: int) -> None:
        self.history, self.target = history, target

    def __iter__(self) -> _Resumable:
        return self

    def __await__(self) -> _Resumable:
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
        inside: the ``id`` of the history whose library has made this one, if one has.
        replay: the calls that are left while the objects are rebuilt, and otherwise None.
        passed: the arguments and results of callbacks, which the library may keep later.
        twins: the ``id`` of each part that the process has kept from earlier steps -> its twin.
    """

    def __init__(self, history: _History) -> None:
        self.objects: list[object] = []
        self.replay: Iterator[_Call | _Answer] | None = None
        self.inside: int | None = None
        self.maker = history.maker
        self._history = weakref.ref(history)
        self.passed: list[object] = []
        self.twins: dict[int, object] = {}
        self.lent: list[object] = []
        self._functions: dict[int, _StandIn] = {}
        self._content_of_lent: Hashable = None
        expect_garbage()
        OPEN_FILES.limit()
        weakref.finalize(history, self._end)

    def _end(self) -> None:
        self.check_lent()
        self._content_of_lent = None
        self.twins.clear()
        self._functions.clear()
        discard(self.passed)
        discard(self.lent)
        discard(self.objects)

    def snapshot(self) -> LiveContents:
        return snapshot(self.objects, self)

    def number_of(self, value: object) -> int | None:
        return next((number for number, one in enumerate(self.objects) if one is value), None)

    def needs_wrapping(self, value: object) -> bool:
        if type(value) in PLAIN or value is NotImplemented:
            return False
        return type(value) in (GeneratorType, CoroutineType) or snapshot([value], self).is_opaque

    def lend(self, values: Iterable[object], whole: LiveContents | None = None) -> None:
        """Note the parts that the process has now: those in ``values``, and the earlier ones."""
        shared = [it for it in values if type(it) not in PLAIN and self.number_of(it) is None]
        if (shared or self.lent) and not _IS_OBSERVING.get():
            parts = {id(one): one for one in self.lent} | {**snapshot(shared, self).parts}
            inside = (whole or self.snapshot()).parts if parts else {}
            self.lent = [one for key, one in parts.items() if key in inside]
            self._content_of_lent = snapshot(self.lent, self).content

    def check_lent(self) -> None:
        """Note a blind spot if the process has changed a part since :meth:`lend`."""
        if self.lent and snapshot(self.lent, self).content != self._content_of_lent:
            note_blind_spot(
                f"a method changes a part of Rebuilt({self.maker}) directly, which is lost when "
                "the object is rebuilt; give Rebuilt a class with a method that makes the change"
            )

    def place_of(self, part: object, whole: LiveContents) -> _Inside:
        alike = [id(one) for one in whole.parts.values() if _is_like(one, part)]
        return _Inside(_copied(part), alike.index(id(part)))

    def part_at(self, place: _Inside) -> object:
        alike = [one for one in self.snapshot().parts.values() if _is_like(one, place.content)]
        if place.rank < len(alike):
            return alike[place.rank]
        self.note_shared(place.content)
        return _copied(place.content)

    def note_shared(self, part: object) -> None:
        if not _IS_OBSERVING.get():
            note_blind_spot(_shared_as_text(self.maker, part))

    def function(self, number: int) -> object:
        """Return a function of the process; a discarded object has none that equals another."""
        history = self._history()
        return object() if history is None else history.functions[number]

    def stand_in(self, number: int) -> _StandIn:
        """Return the one object that stands for a function of the process."""
        if number not in self._functions:
            function = self.function(number)
            made = self._functions[number] = _stand_in_for(type(function))()
            made._poqi_instance = self
            made._poqi_number = number
            made._poqi_hash = hash(function) if isinstance(function, Hashable) else 0
        return self._functions[number]

    def check_stand_ins(self) -> None:
        """Refuse a weak reference to a stand-in, which lives longer than a bound method does."""
        for stand_in in self._functions.values():
            if weakref.getweakrefcount(stand_in):
                _refuse_use(stand_in, "keeps a weak reference to")

    def forget_functions(self, first: int) -> None:
        self._functions = {number: it for number, it in self._functions.items() if number < first}

    def call_back(self, number: int, /, *arguments: object, **named: object) -> object:
        history = self._history()
        # The finalizer of a discarded object must not send anything.
        return None if history is None else history.call_back(number, arguments, named)


class _History:
    """The calls that a :class:`Rebuilt` has had, and the functions among their arguments."""

    __slots__ = ("__weakref__", "_instance", "_shared", "calls", "functions", "make")
    _not_fields = ("_instance",)
    _shared: tuple[tuple[object, _Inside], ...]
    """Each part that the process keeps, with the place of its twin; not set if there is none."""

    def __init__(self, make: AnyCall) -> None:
        self.make = make
        self.calls: tuple[_Call | _Answer, ...] = ()
        self.functions: tuple[AnyCall, ...] = ()
        self._instance = _Instance(self)
        self._instance.inside = _RUNNING.get()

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
        inside = self._instance.inside if hasattr(self, "_instance") else None
        if _RUNNING.get() not in (None, id(self), inside):
            _refuse(_nested_as_text(self.maker))
        if not hasattr(self, "_instance"):
            self._instance = _Instance(self)
            self._instance.replay = calls = iter(self.calls)
            self._repeat(calls)
            self._instance.replay = None
            self._instance.twins = {
                id(it): self._instance.part_at(at) for it, at in self._kept_parts
            }
        self._check_twins()
        return self._instance

    @property
    def _kept_parts(self) -> Sequence[tuple[object, _Inside]]:
        return getattr(self, "_shared", ())

    def _check_twins(self) -> None:
        """Note a blind spot if a part that the process has kept, or its twin, has changed."""
        instance = getattr(self, "_instance", None)
        for part, place in () if _IS_OBSERVING.get() else self._kept_parts:
            twin = part if instance is None else instance.twins.get(id(part))
            if twin is not None and not all(_is_like(it, place.content) for it in (part, twin)):
                note_blind_spot(_shared_as_text(self.maker, part))

    @property
    def has_lent(self) -> bool:
        return bool(self._kept_parts or (hasattr(self, "_instance") and self._instance.lent))

    def release(self) -> dict[int, tuple[object, _Inside | None]]:
        """Forget which parts the process keeps; return those that it may, by ``id``."""
        self._check_twins()
        parts: dict[int, tuple[object, _Inside | None]] = {id(it[0]): it for it in self._kept_parts}
        if parts:
            del self._shared
        if hasattr(self, "_instance"):
            kept = [it for it, _ in parts.values() if id(it) in self._instance.twins]
            return {id(it): (it, None) for it in (*kept, *self._instance.lent)}
        return parts

    def share(self, parts: Iterable[tuple[object, _Inside | None]]) -> None:
        """Remember the parts that the process keeps, and where the object has them."""
        shared, whole = list[tuple[object, _Inside]](), None
        for part, place in parts:
            if place is None:
                instance = self._instance
                twin, whole = instance.twins.get(id(part), part), whole or instance.snapshot()
                if id(twin) not in whole.parts or isinstance(part, _FUNCTION_PARTS):
                    continue
                if _has_identity(part):
                    instance.note_shared(part)
                    continue
                place = instance.place_of(twin, whole)
            shared.append((part, place))
        if shared:
            self._shared = tuple(shared)

    def _repeat(self, calls: Iterator[_Call | _Answer]) -> _Answer | None:
        """Repeat ``calls`` up to the next answer of a callback, and return that."""
        for one in calls:
            if isinstance(one, _Answer):
                return one
            with suppress(Exception):  # The process has dealt with the error the first time.
                arguments = list(map(self._given_again, one.arguments))
                named = {name: self._given_again(it) for name, it in one.keywords}
                self._apply(one, arguments, named)
        return None

    def read(self, target: int, name: str) -> object:
        """Return an attribute; to read a computed one, or a part to be wrapped, is a call."""
        instance = self.instance()
        one = instance.objects[target]
        found = getattr_static(one, name, None)
        is_stored = not hasattr(type(found), "__get__") or isinstance(found, MemberDescriptorType)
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
        arguments = tuple(instance.twins.get(id(it), it) for it in arguments)
        named = {name: instance.twins.get(id(it), it) for name, it in named.items()}
        keywords = tuple((name, self._kept(value, before)) for name, value in named.items())
        call = _Call(target, method, tuple(self._kept(it, before) for it in arguments), keywords)
        self.calls += (call,)
        try:
            result = self._apply(
                call,
                list(map(self._given, call.arguments, arguments, strict=False)),
                {name: self._given(it, named[name]) for name, it in keywords},
            )
            instance.check_stand_ins()
            return self._wrapped(result)
        finally:
            after = instance.snapshot()
            # Otherwise each question, and each repeated message, would make another state.
            is_seen = before.is_complete or (method == _GET and before.content is not None)
            given = [it for it in (*arguments, *named.values()) if not _is_function(it)]
            given = [it for it in given if self._target_of(it) is None]
            if is_seen and before.content == after.content:
                self.calls, self.functions = kept
                instance.forget_functions(len(self.functions))
            else:
                self._check_copies(given, before)
            instance.lend([result, *given, *instance.passed], after)

    def _check_copies(self, arguments: Iterable[object], whole: LiveContents) -> None:
        """Note a blind spot if copies of the arguments of a call would make two objects of one."""
        instance, known = self._instance, set(whole.parts)
        for argument in arguments:
            if type(argument) not in PLAIN and id(argument) not in whole.parts:
                parts = snapshot([argument], instance).parts
                for part in filter(_has_identity, map(parts.get, known.intersection(parts))):
                    instance.note_shared(part)
                known.update(parts)

    def _target_of(self, value: object) -> int | None:
        if isinstance(value, Rebuilt) and value._poqi_history is self:
            return value._poqi_target
        return value.target if isinstance(value, _Resumable) and value.history is self else None

    def _kept(self, argument: object, whole: LiveContents) -> object:
        """Return an argument as the history keeps it; ``whole`` is what the objects hold."""
        if (target := self._target_of(argument)) is not None:
            return _Target(target)
        if not _is_function(argument):
            copied = _copied(argument)
            return (
                self._instance.place_of(argument, whole) if id(argument) in whole.parts else copied
            )
        if isinstance(argument, _StandIn) and argument._poqi_instance is self._instance:
            return _Callback(argument._poqi_number)
        for number, function in enumerate(self.functions):
            if function is argument:
                return _Callback(number)
        self.functions += (cast("AnyCall", argument),)
        return _Callback(len(self.functions) - 1)

    def _given(self, kept: object, argument: object) -> object:
        """Return an argument as the library gets it."""
        if isinstance(kept, _Callback):
            return self._instance.stand_in(kept.number)
        return self._instance.objects[kept.number] if isinstance(kept, _Target) else argument

    def _given_again(self, kept: object) -> object:
        """Return an argument as the library gets it while it is rebuilt."""
        if isinstance(kept, _Inside):
            return self._instance.part_at(kept)
        return self._given(kept, _copied(kept))

    def _apply(self, call: _Call, arguments: list[object], named: dict[str, object]) -> object:
        instance = self._instance
        with _running(self):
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
            with _running(None):
                result = self.functions[number](*map(self._wrapped, arguments), **named)
        except Exception as error:
            self.calls += (_Answer(_copied(error), is_error=True),)
            raise
        finally:
            instance.check_lent()
        self.calls += (_Answer(_copied(result)),)
        instance.passed += [
            it for it in (*arguments, *named.values(), result) if type(it) not in PLAIN
        ]
        return result


def note_shared_parts(values: Sequence[object], owner: object, met: Mapping[int, object]) -> bool:
    """Let each :class:`Rebuilt` among the attributes of a process note which parts these keep.

    ``met`` has their mutable objects by ``id``.  Return whether a history may have changed.
    """
    if _History not in map(type, met.values()):
        return False
    histories = [one for one in met.values() if type(one) is _History and one.has_lent]
    if not histories:
        return False
    lent = [one.release() for one in histories]
    held = outline(values, owner).met
    for history, parts in zip(histories, lent, strict=True):
        # Two objects can share a part that the process has not kept.
        elsewhere = {key for other in lent if other is not parts for key in other}
        history.share(part for key, part in parts.items() if key in held or key in elsewhere)
    return True


def _shared_as_text(maker: str, part: object) -> str:
    name = type(part).__name__
    if _has_identity(part):
        return (
            f"a process shares an object of the class {name} with Rebuilt({maker}), which gets "
            "another one when it is rebuilt; let them share a number or a name instead"
        )
    return (
        f"a process shares a {name} with Rebuilt({maker}), and one of them changes it, which the "
        "other does not see once the object is rebuilt; let only one keep it, or hand over a copy"
    )


def _nested_as_text(maker: str) -> str:
    return (
        f"Rebuilt({maker}) gets into a rebuilt object, which would not have the object itself; "
        "hand over plain data, or give one Rebuilt a class that makes and holds both"
    )


def _is_function(value: object) -> bool:
    """Return whether a value is there to be called; a C object with state can be callable, too."""
    return callable(value) and not (isinstance(value, type | Rebuilt) or hides_state(value))


def _call_as_text(call: _Call) -> str:
    def text(value: object) -> str:
        if type(value) is _Inside:
            return value_as_text(value.content)
        if type(value) is _Target:
            return f"#{value.number}"
        return "..." if type(value) is _Callback else value_as_text(value)

    if call.method == _GET:
        return f".{call.arguments[0]}"
    if call.method == _SET:
        return f".({call.arguments[0]} = {text(call.arguments[1])})"
    listed = [*map(text, call.arguments), *(f"{key}={text(it)}" for key, it in call.keywords)]
    return f"{call.method and '.'}{call.method}({', '.join(listed)})"
