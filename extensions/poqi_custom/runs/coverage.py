"""What a check has covered, for a user who gets no verdict, or doubts a ``holds``."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from pathlib import Path
from textwrap import wrap

from poqi_common.words import counted, joined
from poqi_custom.processes.probes import SourceLines

_WIDTH, _LINES = 80, 2
"""Each statement has at most so many lines, on a terminal of this width."""
_MOST_NAMED = 30


@dataclass(frozen=True)
class Coverage:
    """What the check of a custom protocol has covered.

    Attributes:
        choices: the number of choices of faulty processes.
        settled: those whose runs were all searched, such as "voter 0 can crash".
        depths: for each other choice whose search has begun, every run of up to so many steps was
            searched.
        has_all_lies: False if ``settled`` and ``depths`` are only for the lies known at the time;
            an unfinished search can teach liars more.
        random_runs: the number of random runs.
        idle_handlers: the timers, and the kinds of messages that were sent, which had no effect in
            any of these runs.
        unreached: the lines of the protocol's functions that nothing in the check has executed.
            None if that says too little: the search was resumed, has ended early with its answer,
            or could watch no function.  It leaves out properties, lambdas, blocks that only raise
            an error, and blocks on the line of their ``if``.
        unwatched: the functions of which ``unreached`` says nothing, for example since their file
            was edited after it was imported.
    """

    choices: int
    settled: tuple[str, ...]
    depths: tuple[tuple[str, int], ...]
    has_all_lies: bool
    random_runs: int
    idle_handlers: tuple[str, ...]
    unreached: tuple[SourceLines, ...] | None
    unwatched: tuple[SourceLines, ...] = ()

    @property
    def depth(self) -> int | None:
        """The depth that is complete in all choices that are not settled; None if there is none."""
        have_begun = len(self.settled) + len(self.depths) == self.choices
        return self._least_depth if have_begun else None

    @property
    def _least_depth(self) -> int | None:
        return min((depth for _, depth in self.depths), default=None)

    def statements(self, *, is_undetermined: bool) -> Iterator[str]:
        """Yield the text; beside a verdict, it has only the unreached and unwatched lines."""
        if is_undetermined:
            yield _fitting(self._searched, self.settled)
        if is_undetermined and self.idle_handlers:
            yield _fitting(_idle_as_text, [f"'{name}'" for name in self.idle_handlers])
        if self.unreached:
            yield _lines_as_text("never executed", self.unreached)
        if self.unwatched:
            yield _lines_as_text("could not be watched", self.unwatched)

    def _searched(self, settled: Sequence[str]) -> str:
        parts, least = list[str](), self._least_depth
        if self.choices > 1:
            named = f" ({'; '.join(settled)})" if 0 < len(self.settled) < self.choices else ""
            parts.append(f"{len(self.settled)} of {counted(self.choices, 'case')}{named}")
        elif self.settled:
            parts.append("the whole search")
        if least is not None:
            cases = f" in {counted(len(self.depths), 'open case')}" if self.choices > 1 else ""
            parts.append(f"every run of up to {counted(least, 'step')}{cases}")
        searched = ", and ".join(parts) or "no complete depth"
        has_lies = not self.has_all_lies and (self.settled or self.depths)
        lies = ", with the lies known at the time" if has_lies else ""
        return f"covered: {searched}{lies}; {counted(self.random_runs, 'random run')}"


def _idle_as_text(handlers: Sequence[str]) -> str:
    return f"random runs saw no effect from {joined(handlers)}"


def _lines_as_text(heading: str, blocks: Sequence[SourceLines]) -> str:
    def as_text(places: Sequence[str]) -> str:
        return f"{heading}: {', '.join(places)}"

    named = as_text(_places(blocks, names_functions=True))
    return named if _fits(named) else _fitting(as_text, _places(blocks, names_functions=False))


def _places(unreached: Sequence[SourceLines], *, names_functions: bool) -> list[str]:
    """Return a text for each of some lines; the first in a file names that."""
    places = []
    for file, blocks in groupby(unreached, attrgetter("file")):
        for index, (_, first, last, function) in enumerate(blocks):
            place = "" if index else f"{Path(file).name}:"
            place += str(first) if first == last else f"{first}-{last}"
            places.append(f"{place} ({function})" if names_functions else place)
    return places


def _fits(text: str) -> bool:
    return len(wrap(text, _WIDTH, break_long_words=False, break_on_hyphens=False)) <= _LINES


def _fitting(as_text: Callable[[Sequence[str]], str], items: Sequence[str]) -> str:
    """Return a text with as many of some items as fit, and with the number of the others."""
    for count in range(min(len(items), _MOST_NAMED), -1, -1):
        others = [f"{len(items) - count} more"] if count < len(items) else []
        text = as_text([*items[:count], *others])
        if _fits(text):
            break
    return text
