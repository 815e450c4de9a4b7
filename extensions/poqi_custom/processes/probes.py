"""Find the lines of a user's protocol that nothing executes during a check.

For the time of the check, each function in the user's files (:mod:`.user_code`) has code with
probes (:mod:`.probed_code`).  A function that cannot get such code is *unwatched*.
"""

import linecache
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from types import CodeType, FunctionType
from typing import NamedTuple

from poqi_custom.processes.probed_code import (
    ORIGINALS,
    has_placeholders,
    is_placeholder,
    lines_of,
    place_of,
    with_placeholders,
)
from poqi_custom.processes.thaw import FUNCTIONS
from poqi_custom.processes.user_code import UserFunctions


class SourceLines(NamedTuple):
    """Some lines of a function, from ``first`` to ``last``."""

    file: str
    first: int
    last: int
    function: str


class _Probe:
    __slots__ = ("is_reached",)

    def __init__(self) -> None:
        self.is_reached = False


@dataclass
class _WatchedCode:
    """The code of one ``def``, which several functions can share.

    Attributes:
        blocks: the lines that its own probes mark.
        nested: the functions and classes that it defines.
        is_expected: whether it belongs to the protocol even if nothing calls it.
    """

    plain: CodeType
    probed: CodeType
    blocks: list[SourceLines] = field(default_factory=list)
    nested: list[_WatchedCode] = field(default_factory=list)
    is_expected: bool = False

    def all_blocks(self) -> Iterator[SourceLines]:
        yield from self.blocks
        for code in self.nested:
            yield from code.all_blocks()


def _lines_in(code: CodeType, first: int, last: int) -> SourceLines:
    return SourceLines(code.co_filename, first, last, code.co_qualname.rpartition("<locals>.")[2])


def _whole(code: CodeType) -> SourceLines:
    last = max((line for _, _, line in code.co_lines() if line), default=code.co_firstlineno)
    return _lines_in(code, code.co_firstlineno, last)


def _contains(outer: SourceLines, inner: SourceLines) -> bool:
    return outer.file == inner.file and outer.first <= inner.first and inner.last <= outer.last


class Probes:
    """The probes in the functions of a protocol.

    A set of probes is a number with a bit for each, which is the same in a forked process.
    """

    def __init__(self, functions: UserFunctions) -> None:
        """Prepare the probes."""
        self._probes: dict[SourceLines, _Probe] = {}
        self._codes: dict[tuple[str, CodeType], _WatchedCode] = {}
        self._watched: dict[FunctionType, _WatchedCode] = {}
        self._unwatched: list[SourceLines] = []
        every = *functions.expected, *functions.others
        self._files = list(dict.fromkeys(function.__code__.co_filename for function in every))
        for file in self._files:
            linecache.checkcache(file)
        for function in functions.expected:
            self._watch(function, functions.hidden, is_expected=True)
        for function in functions.others:
            self._watch(function, functions.hidden, is_expected=False)
        self._reached = 0
        self._waiting = list(enumerate(self._probes.values()))

    def _watch(
        self, function: FunctionType, hidden: Collection[FunctionType], *, is_expected: bool
    ) -> None:
        code = function.__code__
        probed = None if function in hidden else with_placeholders(function)
        if probed is None:
            # A lambda has no block, and nobody has written the methods that a dataclass gets.
            is_generated = code.co_filename.startswith("<") and not is_expected
            if code.co_name != "<lambda>" and not is_generated:
                self._unwatched.append(_whole(code))
        elif has_placeholders(probed):
            self._watched[function] = watched = self._with_probes(probed, code)
            watched.is_expected |= is_expected

    def _with_probes(self, probed: CodeType, plain: CodeType) -> _WatchedCode:
        """Put probes for the placeholders in ``probed``, and in the functions that it defines."""
        key = plain.co_filename, plain
        if key in self._codes:
            return self._codes[key]
        watched = self._codes[key] = _WatchedCode(plain, probed)
        nested = {place_of(it): it for it in plain.co_consts if isinstance(it, CodeType)}

        def replaced(constant: object) -> object:
            if is_placeholder(constant):
                watched.blocks.append(_lines_in(plain, *lines_of(constant)))
                return self._probes.setdefault(watched.blocks[-1], _Probe())
            if isinstance(constant, CodeType) and has_placeholders(constant):
                # The compiler drops a definition that cannot run, but may keep it beside a probe.
                inner = self._with_probes(constant, nested.get(place_of(constant), constant))
                watched.nested.append(inner)
                return inner.probed
            return constant

        watched.probed = probed.replace(co_consts=tuple(map(replaced, probed.co_consts)))
        return watched

    @contextmanager
    def in_place(self) -> Iterator[None]:
        """Let the functions have their probes for the duration of a block."""
        by_plain = {code.plain: code for code in self._codes.values()}
        # The copies of a nested function are made from the first one, also of an earlier check.
        firsts = {it: by_plain[it.__code__] for it in FUNCTIONS.values() if it.__code__ in by_plain}
        functions = firsts | self._watched
        originals = {id(code.probed): code.plain for code in self._codes.values()}
        try:
            ORIGINALS.update(originals)
            for function, code in functions.items():
                function.__code__ = code.probed
            yield
        finally:
            for function, code in functions.items():
                if function.__code__ is not code.probed:  # A check in another thread took over.
                    self._unwatched.append(_whole(code.plain))
                function.__code__ = code.plain
            for function in list(FUNCTIONS.values()):
                function.__code__ = originals.get(id(function.__code__), function.__code__)
            for key in originals:
                del ORIGINALS[key]

    def reached(self) -> int:
        """Return the probes that this process has reached so far."""
        if any(probe.is_reached for _, probe in self._waiting):
            self._reached |= sum(1 << bit for bit, probe in self._waiting if probe.is_reached)
            self._waiting = [pair for pair in self._waiting if not pair[1].is_reached]
        return self._reached

    @property
    def unwatched(self) -> tuple[SourceLines, ...]:
        """The functions of which nothing is known."""
        return self._outermost(self._unwatched)

    def unreached(self, elsewhere: int = 0) -> tuple[SourceLines, ...] | None:
        """Return the outermost blocks that were reached neither here nor ``elsewhere``.

        Return None if no function could be watched.
        """
        if self._unwatched and not self._watched:
            return None
        bits = self.reached() | elsewhere
        reached = {lines for bit, lines in enumerate(self._probes) if bits >> bit & 1}
        blocks = {
            lines
            for code in self._codes.values()
            if code.is_expected or not reached.isdisjoint(code.blocks)
            for lines in code.all_blocks()
        }
        # A function that was made before the check can run, although its ``def`` does not.
        return self._outermost(
            lines
            for lines in blocks - reached
            if not any(_contains(lines, other) for other in reached)
            if not any(_contains(other, lines) for other in self._unwatched)
        )

    def _outermost(self, blocks: Iterable[SourceLines]) -> tuple[SourceLines, ...]:
        """Sort some blocks, with the files of the processes first, and drop those within others."""
        ranks, found = {file: rank for rank, file in enumerate(self._files)}, list[SourceLines]()
        for lines in sorted(blocks, key=lambda it: (ranks[it.file], it.first, -it.last)):
            if not (found and _contains(found[-1], lines)):
                found.append(lines)
        return tuple(found)
