"""A table on a slide: a row of headings, then rows of nodes, with lines of text in each cell."""

import re
import textwrap
from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from poqi_common.words import counted
from poqi_traces.drawings.diagram import svg_line, svg_text
from poqi_traces.drawings.frame import CHARACTER, FOOT, INKS, MARGIN, Frame, Slide, tag
from poqi_traces.text.names import in_own_names
from poqi_traces.trace import Trace

_LINE = 20
"""The height of a line in a cell, in pixels."""
_WRAPS = 110, 80, 56, 44, 36, 30, 24, 18, 15
"""The lengths at which lines are broken; the one that leaves the largest letters is used."""


class CellLine(NamedTuple):
    """A line in a cell; ``says`` chooses its colour, and is empty for plain text."""

    style: str
    words: str
    says: str = ""


type Cell = tuple[CellLine, ...]
type Row = tuple[Cell, ...]


def table_slide(
    trace: Trace, sentences: Sequence[str], rows: Sequence[tuple[Collection[int], Row]], legend: str
) -> Slide:
    """Lay ``rows`` out below ``sentences``; the first row has the headings, and no nodes."""

    def named(cell: Cell) -> Cell:
        return tuple(entry._replace(words=in_own_names(entry.words, trace.run)) for entry in cell)

    rows = [(nodes, tuple(map(named, row))) for nodes, row in rows]
    layouts = (_Layout(trace, sentences, rows, wrap) for wrap in _WRAPS)
    table = min(layouts, key=lambda layout: layout.frame.zoom)
    shapes = [*table.shapes(), svg_text("note", MARGIN, table.frame.height - FOOT + 20, legend)]
    summed_up = f"{counted(trace.steps, 'step')} are summed up; --all draws each"
    return Slide(table.frame, shapes, summed_up)


class _Layout:
    """The positions of the cells, whose lines have at most ``wrap`` letters."""

    def __init__(
        self,
        trace: Trace,
        sentences: Sequence[str],
        rows: Sequence[tuple[Collection[int], Row]],
        wrap: int,
    ) -> None:
        self._nodes = [nodes for nodes, _ in rows]
        # A decision is never broken, so the other lines of its column can be as long.
        wraps = [
            max([wrap, *(len(one.words) for one in chain(*column) if one.style == "decision")])
            for column in zip(*(row for _, row in rows), strict=True)
        ]
        self._cells = [list(map(_wrapped, row, wraps, strict=False)) for _, row in rows]
        entries = [entry for row in self._cells for cell in row for entry in cell]
        contents = sorted({entry.says for entry in entries if entry.says})
        self._inks = {says: f"ink{place % INKS}" for place, says in enumerate(contents)}
        heights = [max(2, *map(len, row)) * _LINE + 8 for row in self._cells]
        widths = [
            max(_width(entry) for cell in column for entry in cell)
            for column in zip(*self._cells, strict=True)
        ]
        self.frame = frame = Frame(trace, sentences, self._nodes[1:], sum(widths), sum(heights))
        self._lefts = _edges(frame.left, widths, frame.width - MARGIN)
        self._tops = [frame.top - 6, *_edges(frame.top + heights[0], heights[1:], frame.bottom)]

    def shapes(self) -> Iterator[str]:
        for left in self._lefts[:-1]:
            yield svg_line("border", left, self._tops[0], left, self._tops[-1])
        for place, (nodes, row) in enumerate(zip(self._nodes, self._cells, strict=True)):
            top, bottom = self._tops[place : place + 2]
            middle = (top + bottom) // 2
            if nodes:
                yield svg_line("lane", MARGIN, top, self._lefts[-1], top)
                yield from self.frame.name_of(nodes, middle - 3)
            for left, cell in zip(self._lefts, row, strict=False):
                lines = len(cell) if nodes else max(map(len, row))
                for line, entry in enumerate(cell):
                    yield self._entry(entry, left, middle + (2 * line + 1 - lines) * _LINE // 2)

    def _entry(self, entry: CellLine, left: int, y: int) -> str:
        if entry.style == "decision":
            return tag(f"decision {self._inks[entry.says]}", left + 6, y, entry.words, is_left=True)
        if entry.says:
            text = svg_text("name", left + 8, y + 6, entry.words)
            return f'<g class="label {self._inks[entry.says]}">{text}</g>\n'
        return svg_text(entry.style, left + 8, y + 6, entry.words)


def _width(entry: CellLine) -> int:
    """Return the width that an entry needs in pixels; a decision has a box around it."""
    return CHARACTER * len(entry.words) + (18 if entry.style == "decision" else 10)


def _wrapped(cell: Cell, wrap: int) -> list[CellLine]:
    wrapper = textwrap.TextWrapper(
        wrap, subsequent_indent="\u00a0\u00a0", break_on_hyphens=False, break_long_words=False
    )
    # A number stays on the line of the word before it.
    return [
        entry._replace(words=line.replace("\0", " "))
        for entry in cell
        for line in wrapper.wrap(re.sub(r"(?<=[a-z]) (?=\d)", "\0", entry.words))
    ]


def _edges(start: int, sizes: Sequence[int], end: int) -> list[int]:
    """Return the edges of cells of at least these ``sizes``, which share the room up to ``end``."""
    spare = (end - start - sum(sizes)) // len(sizes)
    edges = [start]
    for size in sizes:
        edges.append(edges[-1] + size + spare)
    return edges
