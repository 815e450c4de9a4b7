"""What all slides have: their size, the title and summary, the nodes' names, and the settings.

A slide is 1280 by 720 pixels, and grows in these proportions if its content needs more room.
"""

import textwrap
from collections.abc import Iterable, Iterator, Sequence

from poqi_traces.drawings.diagram import svg_file, svg_text
from poqi_traces.text.run import headline, run_settings
from poqi_traces.text.words import letter
from poqi_traces.trace import Trace

_WIDTH, _HEIGHT = 1280, 720
MARGIN = 40
NAMES = 130
"""The width of the column with the names of the nodes, in pixels."""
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
        zoom: how many times larger than usual the slide is, and so how much smaller its text.
    """

    def __init__(self, trace: Trace, sentences: Sequence[str], width: int, height: int) -> None:
        """Make room for ``sentences``, and for content of this size beside the nodes' names."""
        self._trace = trace
        self._lines = [line for sentence in sentences for line in textwrap.wrap(sentence, 115)]
        self.top = 84 + 26 * len(self._lines)
        self.zoom = max(
            1, (NAMES + width + 2 * MARGIN) / _WIDTH, (self.top + height + FOOT) / _HEIGHT
        )
        self.width = round(self.zoom * _WIDTH)
        self.height = round(self.zoom * _HEIGHT)

    def name_of(self, node: int, y: int) -> Iterator[str]:
        """Draw the name of a node, and below it its predictions or its fault."""
        run = self._trace.run
        labels = [letter(labels[node]) for labels in run.predicted if node in labels]
        role = f"predicts {', '.join(labels[:2])}" + ("…" if len(labels) > 2 else "")
        yield svg_text(
            "node" if node in run.honest else "node byzantine", MARGIN, y, f"node {node}"
        )
        yield svg_text("note", MARGIN, y + 20, role if labels else run.fault.adjective)

    def document(self, shapes: Iterable[str], what_is_drawn: str) -> str:
        """Return the SVG document with the content ``shapes``."""
        title, settings = headline(self._trace), run_settings(self._trace)
        facts = [settings["readings"], settings["nodes"], f"network {self._trace.run.network}"]
        parts = [svg_text("title", MARGIN, 52, title)]
        for place, line in enumerate(self._lines):
            parts.append(svg_text("summary", MARGIN, 84 + 26 * place, line))
        parts += shapes
        parts.append(svg_text("note", MARGIN, self.height - 20, "; ".join([*facts, what_is_drawn])))
        return svg_file(title, self.width, self.height, "".join(parts), "slide.css")


def tag(style: str, right: int, y: int, words: str) -> str:
    """Draw words on a background that ends at ``right`` and is centred on ``y``."""
    width = len(words) * CHARACTER + 8
    box = f'<rect x="{right - width}" y="{y - 10}" width="{width}" height="21" rx="5"/>'
    text = svg_text("", right - width // 2, y + 6, words, anchor="middle")
    return f'<g class="{style.strip()}">{box}{text}</g>\n'
