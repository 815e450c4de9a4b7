"""What all slides have: their size, the title and summary, the nodes' names, and the settings.

A slide is 1280 by 720 pixels, and grows in these proportions if its content needs more room.
"""

import textwrap
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from poqi_traces.drawings.diagram import svg_file, svg_text
from poqi_traces.text.names import class_name, model_names
from poqi_traces.text.run import name_network, run_settings
from poqi_traces.text.titles import title
from poqi_traces.trace import Trace

_WIDTH, _HEIGHT = 1280, 720
MARGIN = 40
_NAMES = 130
"""The least width of the column with the names of the nodes, in pixels."""
FOOT = 64
"""The height of the legend and the settings, in pixels."""
CHARACTER = 9
"""The width of an average letter of a label in pixels, rounded up."""
INKS = 4
"""The number of colours and dash patterns in ``slide.css``; further contents use them again."""


class Frame:
    """A slide around some content.

    Attributes:
        top: the y coordinate at which the content begins.
        bottom: the y coordinate at which it ends.
        left: the x coordinate at which it begins.
        zoom: how many times larger than usual the slide is, and so how much smaller its text.
    """

    def __init__(
        self,
        trace: Trace,
        sentences: Sequence[str],
        rows: Iterable[Collection[int]],
        width: int,
        height: int,
    ) -> None:
        """Make room for ``sentences``, and for content of this size beside the named ``rows``."""
        self._trace = trace
        wrapper = textwrap.TextWrapper(115, break_on_hyphens=False)
        self._lines = [line for sentence in sentences for line in wrapper.wrap(sentence)]
        self.top = 84 + 26 * len(self._lines)
        names = (max(11 * len(self._title(row)), 8 * len(self._role(row))) + 16 for row in rows)
        self.left = MARGIN + max([_NAMES, *names])
        self.zoom = max(
            1, (self.left + width + MARGIN) / _WIDTH, (self.top + height + FOOT) / _HEIGHT
        )
        self.width = round(self.zoom * _WIDTH)
        self.height = round(self.zoom * _HEIGHT)
        self.bottom = self.height - FOOT

    def name_of(self, nodes: Collection[int], y: int) -> Iterator[str]:
        """Draw the name of some nodes that act alike, and below it their predictions or fault."""
        style = "node" if min(nodes) in self._trace.run.honest else "node byzantine"
        yield svg_text(style, MARGIN, y, self._title(nodes))
        yield svg_text("note", MARGIN, y + 20, self._role(nodes))

    def _title(self, nodes: Collection[int]) -> str:
        return model_names(self._trace.run, nodes) or _name(nodes)

    def _role(self, nodes: Collection[int]) -> str:
        run = self._trace.run
        every = {
            tuple(class_name(run, row[node]) for row in run.predicted if node in row)
            for node in nodes
        }
        labels = every.pop()
        if every or not labels:
            return "honest" if labels else run.fault.adjective
        verb = "predict" if len(nodes) > 1 else "predicts"
        return f"{verb} {', then '.join(labels[:2])}" + ("…" if len(labels) > 2 else "")

    def document(self, shapes: Iterable[str], what_is_drawn: str) -> str:
        """Return the SVG document with the content ``shapes``."""
        heading, settings = title(self._trace), run_settings(self._trace)
        facts = [
            settings["readings"],
            settings["nodes"],
            f"network {name_network(self._trace.run)}",
        ]
        parts = [svg_text("title", MARGIN, 52, heading)]
        if (breach := self._trace.breach) is not None and breach.property not in heading.split():
            name = f"property {breach.property}"
            parts.append(svg_text("note", self.width - MARGIN, 52, name, anchor="end"))
        for place, line in enumerate(self._lines):
            parts.append(svg_text("summary", MARGIN, 84 + 26 * place, line))
        parts += shapes
        parts.append(svg_text("note", MARGIN, self.height - 20, "; ".join([*facts, what_is_drawn])))
        return svg_file(heading, self.width, self.height, "".join(parts), "slide.css")


class Slide(NamedTuple):
    """A frame with its content, and a note on which steps are drawn."""

    frame: Frame
    shapes: Sequence[str]
    what_is_drawn: str

    def document(self) -> str:
        """Return the slide as an SVG document."""
        return self.frame.document(self.shapes, self.what_is_drawn)

    def in_a_page(self) -> str:
        """Return only the content, as an element of a page that has the style sheet of slides."""
        frame, top = self.frame, self.frame.top - 24
        window = f"{MARGIN - 2} {top} {frame.width - 2 * MARGIN + 4} {frame.bottom + 32 - top}"
        label = 'role="img" aria-label="the run at a glance"'
        return f'<svg class="slide" viewBox="{window}" {label}>{"".join(self.shapes)}</svg>'


def numbers(nodes: Iterable[int]) -> str:
    """List nodes briefly, such as ``0, 2, 4-7``."""
    parts: list[str] = []
    for _, group in groupby(enumerate(sorted(nodes)), key=lambda pair: pair[1] - pair[0]):
        row = [str(node) for _, node in group]
        parts += [f"{row[0]}-{row[-1]}"] if len(row) > 3 else row
    return ", ".join(parts)


def _name(nodes: Collection[int]) -> str:
    return f"node{'s' if len(nodes) > 1 else ''} {numbers(nodes)}"


def tag(style: str, x: int, y: int, words: str, *, is_left: bool = False) -> str:
    """Draw words on a background at the height ``y``; ``x`` is its right edge, or its left one."""
    width = len(words) * CHARACTER + 8
    left = x if is_left else x - width
    box = f'<rect x="{left}" y="{y - 10}" width="{width}" height="21" rx="5"/>'
    text = svg_text("", left + width - width // 2, y + 6, words, anchor="middle")
    return f'<g class="{style.strip()}">{box}{text}</g>\n'
