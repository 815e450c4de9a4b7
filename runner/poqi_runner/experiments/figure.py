"""The figure of an experiment: accuracy against liars, with a panel for each attack.

Each method has a marker of its own, so that the figure can be printed in grey.
"""

import io
from collections.abc import Sequence
from math import ceil, nan
from typing import TYPE_CHECKING, NamedTuple

from poqi_common.errors import install_hint
from poqi_common.output import MARK
from poqi_runner.experiments.rows import ExperimentRow, choices_of_liars

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

FIGURES = (".pdf", ".svg", ".png")
"""Endings of the formats for the figure."""

NEEDS_MATPLOTLIB = f"the figure needs matplotlib; {install_hint('experiments')}"

_COLOURS = "#000000", "#0072B2", "#E69F00", "#009E73", "#D55E00", "#56B4E9", "#CC79A7"
"""Okabe and Ito's colours, which the colour-blind can tell apart."""

_MARKERS = "os^DvPX*<>h"

_WIDTH = 7.0
"""Inches across both columns of a paper."""

_PANELS_IN_A_ROW = 3


class _Style(NamedTuple):
    colour: str
    marker: str
    shift: float
    """How far the points stand beside their number of liars, so that none hides another."""


def draw(rows: Sequence[ExperimentRow]) -> "Figure":
    """Draw the figure, without the global state of pyplot.

    Raises:
        ModuleNotFoundError: matplotlib is not installed.
    """
    try:
        from matplotlib import rc_context
        from matplotlib.figure import Figure
    except ModuleNotFoundError as error:
        raise ModuleNotFoundError(NEEDS_MATPLOTLIB, name=error.name) from None

    attacks = [*dict.fromkeys(row.attack for row in rows)]
    methods = [*dict.fromkeys(row.method for row in rows)]
    step = min(0.06, 0.4 / len(methods))
    styles = {
        method: _Style(
            _COLOURS[number % len(_COLOURS)],
            _MARKERS[number % len(_MARKERS)],
            step * (number - (len(methods) - 1) / 2),
        )
        for number, method in enumerate(methods)
    }
    lines = ceil(len(attacks) / _PANELS_IN_A_ROW)
    columns = ceil(len(attacks) / lines)
    width = _WIDTH if columns > 1 else _WIDTH / 2
    # Names are text, also if they have a dollar sign.
    with rc_context({"font.size": 8, "text.parse_math": False, "text.usetex": False}):
        figure = Figure((width, 0.5 + 2.4 * lines), layout="constrained")
        for number, attack in enumerate(attacks):
            axes = figure.add_subplot(lines, columns, number + 1)
            _draw_panel(axes, [row for row in rows if row.attack == attack], styles)
            if number % columns == 0:
                axes.set_ylabel("accuracy in %")
        _add_legend(figure, styles, any(row.certified is not None for row in rows), width)
    return figure


def _draw_panel(axes: "Axes", rows: Sequence[ExperimentRow], styles: dict[str, _Style]) -> None:
    choices = choices_of_liars(rows)
    are_numbers = all(choices[row.faulty_nodes] == str(row.liars) for row in rows)
    places = {row.faulty_nodes: row.liars for row in sorted(rows, key=lambda row: row.liars)}
    if not are_numbers:
        places = {names: place for place, names in enumerate(places)}
    for method, (colour, marker, shift) in styles.items():
        own = [row for row in rows if row.method == method]
        own.sort(key=lambda row: places[row.faulty_nodes])
        at = [places[row.faulty_nodes] + shift for row in own]
        accuracies = [100 * row.accuracy for row in own]
        lows = [100 * row.low for row in own]
        highs = [100 * row.high for row in own]
        axes.vlines(at, lows, highs, color=colour, linewidth=0.8)
        axes.plot(at, accuracies, color=colour, marker=marker, ms=4.5, lw=1.2, label=method)
        if any(row.certified is not None for row in own):
            bounds = [nan if row.certified is None else 100 * row.certified for row in own]
            (line,) = axes.plot(at, bounds, "--", color=colour, marker=marker, ms=4, lw=1)
            line.set(markerfacecolor="white", zorder=1.5)  # A tight bound must not hide its method.
    labels = [choices[names].replace(", ", "\n") for names in places]
    axes.set_xticks([*places.values()], labels)
    axes.set_xlim(min(places.values()) - 0.3, max(places.values()) + 0.3)
    axes.set_xlabel("liars")
    axes.set_title(rows[0].attack)
    axes.ticklabel_format(axis="y", useOffset=False)
    axes.grid(axis="y", color="0.9", linewidth=0.6)
    axes.set_axisbelow(True)
    axes.spines[["top", "right"]].set_visible(False)


def _add_legend(
    figure: "Figure", styles: dict[str, _Style], has_bounds: bool, width: float
) -> None:
    from matplotlib.lines import Line2D

    labels = [*styles]
    handles = [
        Line2D([], [], color=style.colour, marker=style.marker, ms=4.5, lw=1.2)
        for style in styles.values()
    ]
    if has_bounds:
        labels.append("certified bound")
        handles.append(Line2D([], [], color="0.4", linestyle="--", lw=1))
    inches = 0.6 + 0.065 * max(map(len, labels))  # The handle and the text of the widest entry.
    columns = max(1, int(width / inches))
    figure.legend(handles, labels, loc="outside lower center", ncols=columns, frameon=False)


def rendered(rows: Sequence[ExperimentRow], ending: str) -> bytes:
    """Return the figure as a file with one of the endings :data:`FIGURES`, without a date.

    Raises:
        ModuleNotFoundError: matplotlib is not installed.
    """
    figure = draw(rows)
    from matplotlib import rc_context

    metadata: dict[str, dict[str, str | None]] = {
        ".pdf": {"CreationDate": None},
        ".svg": {"Date": None},
        ".png": {"Software": MARK},
    }
    stream = io.BytesIO()
    # Publishers refuse the Type 3 fonts that are the default, and text in an SVG should be text.
    with rc_context({"pdf.fonttype": 42, "svg.fonttype": "none", "svg.hashsalt": MARK}):
        figure.savefig(stream, format=ending[1:], dpi=200, metadata=metadata[ending])
    content = stream.getvalue()
    # A command replaces a file only if it finds the mark near one of its ends.
    if ending == ".pdf":
        before, keyword, after = content.rpartition(b"startxref")
        return before + f"% {MARK}\n".encode() + keyword + after
    return content + f"<!-- {MARK} -->\n".encode() if ending == ".svg" else content
