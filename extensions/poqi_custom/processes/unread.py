"""Call a method of a process that has only some of its attributes, to learn which ones it reads.

A call that ends without reading a missing attribute does the same in all states that agree in the
given ones.  So a message that fails a test of the view is tried once for each view, and not once
for each state.
"""

import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from threading import RLock
from types import FrameType

from poqi_custom.processes.process import Process

EVERYTHING = "__dict__"
"""Stands for all attributes at once, which ``vars(self)`` and ``copy(self)`` read."""

_READ_EVERYTHING = frozenset((EVERYTHING, "__reduce_ex__", "__reduce__", "__getstate__", "__dir__"))
_patching = RLock()

type Loader = Callable[[Process, str, FrameType], object]
"""A function that returns the attribute with a name to the code that is loading it."""


class UnreadError(BaseException):
    """A method reads an attribute that it was not given; ``except Exception`` lets this pass."""


class Unread:
    """The calls of methods of one class with only some attributes.

    Attributes:
        wanted: the first missing attribute that was read; the caller resets it to None.
        methods: the names that were taken for methods, and so must not be those of attributes.
    """

    def __init__(self, kind: type[Process]) -> None:
        self._kind = kind
        self.wanted: str | None = None
        self.methods = {"_turn", "__class__", "receive"}

    @contextmanager
    def only(
        self, given: Collection[str], loaders: Mapping[str, Loader] | None = None
    ) -> Iterator[None]:
        """Make processes raise :class:`UnreadError` for attributes that are not in ``given``.

        An attribute that the call has set itself can be read.  ``loaders`` supply the values of
        further attributes.
        """
        if EVERYTHING in given:
            yield
            return
        kind, methods, usual = self._kind, self.methods, self._kind.__getattribute__

        def want(name: str) -> None:
            self.wanted = self.wanted or name
            raise UnreadError

        def look(process: Process, name: str) -> object:
            if name not in given and name not in methods:
                if loaders and name in loaders:
                    return loaders[name](process, name, sys._getframe(1))
                if name in _READ_EVERYTHING:
                    want(EVERYTHING)
                member = getattr(kind, name, None)
                if callable(member) or isinstance(member, property):
                    methods.add(name)
                elif name not in object.__getattribute__(process, EVERYTHING):
                    want(name)
            return usual(process, name)

        hooks = {"__getattribute__": look, "__delattr__": lambda process, name: want(EVERYTHING)}
        with hooked([kind], hooks):
            yield


@contextmanager
def hooked(kinds: Iterable[type[Process]], hooks: Mapping[str, object]) -> Iterator[None]:
    """Give classes other special methods, by name, for the duration of a block.

    The classes themselves are changed, since a user's code could tell a subclass by ``type(one)``.
    """
    with _patching:
        before = [(kind, name, vars(kind).get(name)) for kind in kinds for name in hooks]
        try:
            for kind, name, _ in before:
                setattr(kind, name, hooks[name])
            yield
        finally:
            for kind, name, own in before:
                if own is not None:
                    setattr(kind, name, own)
                elif name in vars(kind):
                    delattr(kind, name)
