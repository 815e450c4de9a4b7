"""Charts of a report: bars, curves, a matrix of pairs, and a table of figures."""

from collections.abc import Callable, Iterable, Sequence
from math import ceil
from string import ascii_uppercase
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import percent
from poqi_ensembles.report.markup import Markup, named, shortened, tag

_FEW = 8
"""Number of models up to which a narrow matrix has room for figures in its cells."""

_LEAST_RANGE = 0.1
"""Smallest difference that the colours of a matrix span, so that they do not inflate noise."""


class Bar(NamedTuple):
    """Row of a bar chart.

    Attributes:
        length: from 0 to 1; NaN for no bar.
        figure: the text at the end of the row.
        role: ``agreed``, ``suspect``, ``others``, or "" for an ordinary model.
        coverage: the share of the samples that the model answers, as text; "" if it is not shown.
    """

    name: str
    length: float
    figure: str
    role: str = ""
    coverage: str = ""


def bar_chart(bars: Sequence[Bar]) -> Markup:
    """Return horizontal bars that all begin at zero."""
    has_coverage = any(bar.coverage for bar in bars)
    rows = (
        tag(
            f"tr.{bar.role}",
            tag("th", named(bar.name), scope="row"),
            tag("td", _bar(bar.length)),
            tag("td.figure", bar.figure),
            *([tag("td.coverage", bar.coverage)] if has_coverage else []),
        )
        for bar in bars
    )
    return tag("table.bars", *rows)


class Curve(NamedTuple):
    """Row of a chart of curves; a ``mark``, such as "liar", highlights it."""

    name: str
    values: Sequence[float]
    mark: str = ""


def curve_chart(places: Sequence[int], curves: Sequence[Curve], unit: str) -> Markup:
    """Return a row for each curve, all on one scale from 0.  ``places`` ascend from 0."""
    top = max(1, *(ceil(max(curve.values)) for curve in curves))

    def row(curve: Curve) -> Markup:
        points = " ".join(
            f"{place},{top - value:.2f}" for place, value in zip(places, curve.values, strict=True)
        )
        drawing = tag(
            "svg",
            tag("polyline", points=points),
            viewBox=f"0 0 {places[-1]} {top}",
            preserveAspectRatio="none",
        )
        marks = [tag("span.mark", curve.mark)] if curve.mark else []
        return tag(
            "tr.suspect" if curve.mark else "tr",
            tag("th", named(curve.name), " ", *marks, scope="row"),
            tag("td.range", tag("p", f"{top:,}"), tag("p", "0")),
            tag("td", drawing),
            tag("td.figure", f"{curve.values[-1]:,.2f}"),
        )

    axis = tag("p", tag("span", "0"), tag("span", unit), tag("span", f"{places[-1]:,}"))
    foot = tag("tr.axis", tag("td", colspan="2"), tag("td", axis), tag("td.figure", "at the end"))
    return tag("table.curves", *map(row, curves), foot)


def matrix_chart(shares: NDArray[np.float64], names: Sequence[str], roles: Sequence[str]) -> Markup:
    """Return a heatmap of ``shares`` for pairs of models, which get letters to head the columns."""
    known = shares[~np.eye(len(shares), dtype=np.bool_) & ~np.isnan(shares)]
    high = max(float(known.max(initial=0)), _LEAST_RANGE)
    low = min(float(known.min(initial=1)), high - _LEAST_RANGE)

    letters = ascii_uppercase[: len(names)]

    def cell(row: int, column: int) -> Markup:
        share = float(shares[row, column])
        if row == column or share != share:
            return tag("td", "" if row == column else "·")
        return tag(
            "td.heat",
            tag("span", percent(share, 0)),
            style=f"--heat:{(share - low) / (high - low):.0%}",
            title=f"{letters[row]} and {letters[column]}: {percent(share)} %",
        )

    head = tag("tr", tag("td"), *(tag("th", letter, scope="col") for letter in letters))
    rows = (
        tag(
            f"tr.{role}",
            tag("th", tag("span.letter", letters[row]), named(name), scope="row"),
            *(cell(row, column) for column in range(len(names))),
        )
        for row, (name, role) in enumerate(zip(names, roles, strict=True))
    )
    scale = tag("p.scale", f"{percent(low, 0)} %", tag("span"), f"{percent(high, 0)} %")
    element = "table.matrix.many" if len(names) > _FEW else "table.matrix"
    return tag("div", tag(element, head, *rows), scale)


def figure_table(
    header: Sequence[str],
    rows: Iterable[tuple[str, Iterable[float | None]]],
    formats: Sequence[Callable[[float, int], str]],
) -> Markup:
    """Return a table of shares from 0 to 1, each with a bar; None is a dash.

    ``formats`` has a function such as :func:`.percent` for each column of shares.  A row whose name
    begins with two blanks is a detail of the row above it.
    """

    def cell(share: float | None, formatted: Callable[[float, int], str]) -> Markup:
        if share is None:
            return tag("td", "–")
        return tag("td", formatted(share, 2), _bar(share))

    return tag(
        "table.figures",
        tag("tr", *(tag("th", title, scope="col") for title in header)),
        *(
            tag(
                "tr.detail" if name.startswith("  ") else "tr",
                tag("th", shortened(name, 120), scope="row"),
                *map(cell, shares, formats, strict=False),
            )
            for name, shares in rows
        ),
    )


def _bar(length: float) -> Markup:
    # Browsers print drawings, but by default no background colours.
    filled = tag("rect", width=f"{length if length == length else 0:.1%}", height="100%")
    return tag("svg.bar", filled)
