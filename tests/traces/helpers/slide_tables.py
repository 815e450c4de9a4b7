"""Read the table on a slide as a viewer does: by the lines between its cells."""

import xml.etree.ElementTree as ElementTree
from bisect import bisect

from poqi_traces.drawings.frame import Slide


def shapes_of(slide: Slide) -> ElementTree.Element:
    return ElementTree.fromstring(f"<g>{''.join(slide.shapes)}</g>")


def cells_of(slide: Slide) -> list[list[str]]:
    """Return the rows, each with its name first; `` / `` separates the entries of a cell."""
    shapes = shapes_of(slide)
    lefts = [int(line.get("x1")) for line in shapes.iterfind("line[@class='border']")]
    tops = [int(line.get("y1")) for line in shapes.iterfind("line[@class='lane']")]
    rows = [[[] for _ in range(len(lefts) + 1)] for _ in range(len(tops) + 1)]
    *texts, _legend = shapes.iter("text")
    for text in texts:
        rows[bisect(tops, int(text.get("y")))][bisect(lefts, int(text.get("x")))].append(text.text)
    return [[" / ".join(cell).replace(" / \u00a0\u00a0", " ") for cell in row] for row in rows]
