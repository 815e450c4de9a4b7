"""The figure of an experiment: accuracy against liars, with a panel for each attack.

If the costs were measured, a last panel has accuracy against bytes.  With several numbers of nodes,
N, the panels have accuracy against N, and the last one bytes against N.

Each method has a marker of its own, so that the figure can be printed in grey.  The bars are the
table's intervals.

The figure is dark on white, with sizes that suit a paper.  Of matplotlib's style it takes only the
typeface, since colours and sizes from there can hide a method, or push the labels out.
"""

import io
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from itertools import chain, groupby
from math import ceil, floor, log10, nan
from operator import attrgetter
from textwrap import fill
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from poqi_common.errors import install_hint
from poqi_common.file_kinds import MARK
from poqi_common.words import counted
from poqi_ensembles.experiments.rows import (
    ExperimentRow,
    has_costs,
    has_sizes,
    name_varied,
    state_assumptions,
)

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

FIGURES = (".pdf", ".svg", ".png")
"""Endings of the formats for the figure."""

NEEDS_MATPLOTLIB = f"the figure needs matplotlib; {install_hint('experiments')}"

_COLOURS = "#000000", "#E69F00", "#0072B2", "#D55E00", "#332288", "#56B4E9", "#CC79A7", "#009E73"
"""Colours that the colour-blind can tell apart, most of them Okabe and Ito's."""

_MARKERS = {"o": 4.5, "s": 4.5, "^": 5.5, "d": 5.5, "*": 8, "v": 5.5, "X": 6.5, ">": 5.5, "P": 6.5}
"""Marker -> its size.  Similar shapes get a dark and a light colour."""

_ARROW = [(0, 0), (0, -20), (-5, -13), (5, -13), (0, -20)]
"""The marker that points down from a certified bound which is below the panel."""

_BELOW = "bound below the axis"

_WIDTH = 7.0
"""Inches across both columns of a paper."""

_PANEL_HEIGHT = 2.5
_FONT_SIZE = 8
_LINE_HEIGHT = 0.14
_LEGEND_HANDLE = 0.45
_AXIS_LABELS = 0.6
"""Inches for a line of text, for a sign in the legend with its gaps, and beside a panel."""

_SETTINGS = {
    "font.size": _FONT_SIZE,
    "text.parse_math": False,  # Names are text, also if they have a dollar sign.
    "pdf.fonttype": 42,  # Publishers refuse the Type 3 fonts that are the default.
    "svg.fonttype": "none",
    "svg.hashsalt": MARK,
}

_TYPEFACE = r"^font\.(family|serif|sans-serif|monospace|cursive|fantasy)$"
"""The settings of the user's style that are kept."""

_LIARS_IN_FULL = 3
"""Up to this number all liars of a choice are named, and beyond it those that join the last one."""

_PANELS_IN_A_ROW = 3

_SERIES = attrgetter("title", "attack")
"""What the rows of one line in the panel of costs have in common."""

_DEEPEST = 3
"""How many times the range of the bars a panel may span, to show certified bounds."""

_ROOM_FOR_ARROWS = 0.175
"""The share of its range by which a panel with arrows grows at the bottom."""


type _Panel = tuple[str, list[ExperimentRow]]
"""The title of a panel, and its rows."""

type _Place = Callable[[ExperimentRow], int]
"""Where a row stands along the axis of its panel."""


class _Style(NamedTuple):
    colour: str
    marker: str
    shift: float
    """How far the points stand beside their number of liars, so that none hides another."""
    reach: float | None
    """None if lines join the points.  Named liars have no order, so there a bound is a short line
    that reaches so far to both sides."""

    def make_line(self, at: Sequence[float] = (), accuracies: Sequence[float] = ()) -> Line2D:
        """Return the line of the method.  A dark edge keeps the shape of a light marker clear."""
        from matplotlib.lines import Line2D

        line = Line2D(at, accuracies, color=self.colour, linewidth=1.1, marker=self.marker)
        line.set(markersize=_MARKERS[self.marker], markeredgecolor="black", markeredgewidth=0.4)
        line.set_linestyle("-" if self.reach is None else "none")
        return line

    def make_bound(self, at: Sequence[float], bounds: Sequence[float], linestyle: str) -> Line2D:
        """Return a line with hollow markers, behind any method that meets it."""
        line = self.make_line(at, bounds)
        line.set(linestyle=linestyle, linewidth=0.8, zorder=1.5)
        line.set(markerfacecolor="white", markeredgecolor=self.colour, markeredgewidth=0.7)
        if self.reach is not None and linestyle != "none":
            sides = np.add.outer(at, [-self.reach, 0, self.reach, nan])
            line.set(data=(sides.ravel(), np.repeat(bounds, 4)), markevery=(1, 4))
        return line


def draw(rows: Sequence[ExperimentRow]) -> Figure:
    """Draw the figure, without the global state of pyplot.

    Raises:
        ModuleNotFoundError: matplotlib is not installed.
    """
    try:
        from matplotlib import patches
        from matplotlib.figure import Figure
    except ModuleNotFoundError as error:
        raise ModuleNotFoundError(NEEDS_MATPLOTLIB, name=error.name) from None

    is_sweep = has_sizes(rows)
    groups = _group_by_liars(rows) if is_sweep else _group_by_attack(rows)
    methods = list(dict.fromkeys(row.title for row in rows))
    styles = _choose_styles(methods, are_joined=is_sweep or _are_numbered(rows))
    panels = len(groups) + has_costs(rows)
    lines = ceil(panels / _PANELS_IN_A_ROW)
    columns = ceil(panels / lines)
    width = _WIDTH if columns > 1 else _WIDTH / 2
    room = width / columns - _AXIS_LABELS
    with _use_own_style():
        figure = Figure((width, _PANEL_HEIGHT), layout="constrained")
        # If the user saves the figure, her style's savefig.facecolor replaces its own colour.
        paper = patches.Rectangle((0, 0), 1, 1, color="white", zorder=-1, in_layout=False)
        figure.add_artist(paper)
        for number, (title, panel) in enumerate(groups):
            axes = figure.add_subplot(lines, columns, number + 1)
            place = _label_sizes(axes, panel, room) if is_sweep else _label_liars(axes, panel, room)
            _draw_panel(axes, panel, styles, place)
            axes.set_title(_wrap(title, room), fontsize=_FONT_SIZE)
        if has_costs(rows) and is_sweep:
            _draw_bytes(figure.add_subplot(lines, columns, panels), *groups[0], styles, room)
        elif has_costs(rows):
            _draw_costs(figure.add_subplot(lines, columns, panels), rows, styles, room)
        for axes in figure.axes[::columns]:
            axes.set_ylabel(axes.get_ylabel() or "accuracy in %")
        notes = [_describe_liars(rows), *state_assumptions(rows)]
        legend_lines = _add_legend(figure, styles, notes, name_varied(rows), width)
        label_lines = max(map(_count_label_lines, figure.axes))
        figure.set_figheight(
            lines * (_PANEL_HEIGHT + _LINE_HEIGHT * (label_lines - 2)) + _LINE_HEIGHT * legend_lines
        )
    return figure


def _use_own_style() -> AbstractContextManager[None]:
    from matplotlib import rcParams, style

    typeface = {str(key): value for key, value in rcParams.find_all(_TYPEFACE).items()}
    return style.context(["default", typeface, _SETTINGS])


def _group_by_attack(rows: Sequence[ExperimentRow]) -> list[_Panel]:
    attacks = dict.fromkeys(row.attack for row in rows)
    return [(attack, [row for row in rows if row.attack == attack]) for attack in attacks]


def _group_by_liars(rows: Sequence[ExperimentRow]) -> list[_Panel]:
    """Return a panel for each attack and choice of liars that all sizes have.

    If the liars go up to an f that grows with N, one more panel has the most of each size.
    """
    panels: list[_Panel] = []
    for number, (attack, own) in enumerate(_group_by_attack(rows)):
        # For each size, the rows of each choice; all sizes have their choices in one order.
        sizes = [
            [[*choice] for _, choice in groupby(size, attrgetter("faulty_nodes"))]
            for _, size in groupby(own, attrgetter("nodes"))
        ]
        choices = [*zip(*sizes, strict=False)]
        if len({*map(len, sizes)}) > 1:
            choices.append((*(size[-1] for size in sizes),))
        for choice in choices:
            panel = [*chain(*choice)]
            numbers = [size[0].liars for size in choice]
            if len({*numbers}) > 1:
                panels.append((f"{attack}, {'/'.join(map(str, numbers))} liars", panel))
            elif numbers[0]:
                names = {row.name_liars() for row in panel}
                liars = names.pop() if len(names) == 1 else counted(numbers[0], "liar")
                panels.append((f"{attack}, {liars}", panel))
            elif number == 0:  # Without liars all attacks are alike.
                panels.append(("no liars", panel))
    return panels


def _are_numbered(rows: Sequence[ExperimentRow]) -> bool:
    """Return whether the axis has numbers of liars.  If two choices have one, it has names."""
    return len({row.liars for row in rows}) == len({row.faulty_nodes for row in rows})


def _describe_liars(rows: Sequence[ExperimentRow]) -> str:
    """Say which models the numbers of liars stand for; nothing if the axis names them."""
    if any(row.has_drawn_liars for row in rows):
        return "Each seed draws the liars."
    if has_sizes(rows):
        has_liars = any(row.liars for row in rows)
        return "The first N models take part." + " Unless named, the last ones lie." * has_liars
    if not _are_numbered(rows):
        return ""
    parts = []
    before = ""
    for number, names in sorted({(row.liars, row.faulty_nodes) for row in rows if row.liars}):
        added = names.removesuffix(f", {before}")
        is_short = number <= _LIARS_IN_FULL or added == names
        parts.append(f"{counted(number, 'liar')}: {names if is_short else f'also {added}'}")
        before = names
    return "; ".join(parts)


def _choose_styles(methods: Sequence[str], *, are_joined: bool) -> dict[str, _Style]:
    markers = list(_MARKERS)
    step = min(0.07, 0.56 / len(methods)) if are_joined else min(0.18, 0.72 / len(methods))
    return {
        method: _Style(
            _COLOURS[number % len(_COLOURS)],
            markers[number % len(markers)],
            step * (number - (len(methods) - 1) / 2),
            None if are_joined else step / 2,
        )
        for number, method in enumerate(methods)
    }


def _label_numbers(axes: Axes, numbers: Sequence[int], room: float) -> None:
    """Mark those of the rising ``numbers`` that have room on an axis."""
    least_gap = (numbers[-1] - numbers[0] + 1) * 1.5 * _measure(str(numbers[-1])) / room
    ticks = [numbers[0]]
    for number in numbers[1:]:
        if number - ticks[-1] >= least_gap:
            ticks.append(number)
    axes.set_xticks(ticks, list(map(str, ticks)))


def _label_sizes(axes: Axes, rows: Sequence[ExperimentRow], room: float) -> _Place:
    """Label the axis of N, ``room`` inches long."""
    sizes = sorted({row.nodes or 0 for row in rows})
    axes.set_xlabel("nodes, N")
    _label_numbers(axes, sizes, room)
    axes.set_xlim(sizes[0] - 0.6, sizes[-1] + 0.6)
    return lambda row: row.nodes or 0


def _label_liars(axes: Axes, rows: Sequence[ExperimentRow], room: float) -> _Place:
    """Label the axis of the liars, ``room`` inches long."""
    places = {row.faulty_nodes: row.liars for row in sorted(rows, key=lambda row: row.liars)}
    axes.set_xlabel("liars")
    if _are_numbered(rows):
        _label_numbers(axes, [*places.values()], room)
    else:
        places = {names: place for place, names in enumerate(places)}
        labels = [(names or "0").replace(", ", "\n") for names in places]
        if max(map(_measure, labels)) < 0.85 * room / len(places):
            axes.set_xticks(range(len(places)), labels)
        else:
            most_lines = max(1, int(room / len(places) / _LINE_HEIGHT))
            labels = [_wrap_into(names or "0", most_lines) for names in places]
            axes.set_xticks(range(len(places)), labels, rotation=90)
    margin = 0.4 if _are_numbered(rows) else 0.5
    axes.set_xlim(min(places.values()) - margin, max(places.values()) + margin)
    return lambda row: places[row.faulty_nodes]


def _draw_panel(
    axes: Axes, rows: Sequence[ExperimentRow], styles: dict[str, _Style], place_of: _Place
) -> None:
    bottom, top = _choose_range(rows)
    margin = 0.05 * (top - bottom)
    axes.set_ylim(bottom - margin, top + margin)
    for method, style in styles.items():
        points = sorted((row for row in rows if row.title == method), key=place_of)
        at = [place_of(row) + style.shift for row in points]
        bars = np.reshape([_compute_bar(row) for row in points], (-1, 2))
        axes.vlines(at, bars[:, 0], bars[:, 1], color=style.colour, linewidth=0.8)
        axes.add_line(style.make_line(at, [100 * row.accuracy for row in points])).set_label(method)
        if all(row.certified is None for row in points):
            continue
        bounds = [nan if row.certified is None else 100 * row.certified for row in points]
        shown = [bound if bound >= bottom else nan for bound in bounds]
        axes.add_line(style.make_bound(at, shown, "--"))
        if below := [place for place, bound in zip(at, bounds, strict=True) if bound < bottom]:
            axes.set_ylim(bottom=bottom - _ROOM_FOR_ARROWS * (top - bottom))
            edge = [bottom - 1.3 * margin] * len(below)
            arrows = axes.add_line(style.make_bound(below, edge, "none"))
            arrows.set(marker=_ARROW, markersize=20, markerfacecolor=style.colour, label=_BELOW)
            axes.add_line(style.make_bound(below, edge, "none"))
    _finish_panel(axes)


def _draw_bytes(
    axes: Axes, title: str, rows: Sequence[ExperimentRow], styles: dict[str, _Style], room: float
) -> None:
    """Draw the bytes against N, for the rows of the panel with this ``title``."""
    place_of = _label_sizes(axes, rows, room)
    for method, style in styles.items():
        points = [row for row in rows if row.title == method]
        at = [place_of(row) + style.shift for row in points]
        axes.add_line(style.make_line(at, [row.bytes or 0.0 for row in points])).set_label(method)
    axes.set_title(_wrap(f"cost: {title}", room), fontsize=_FONT_SIZE)
    _finish_panel(axes)
    _label_bytes(axes, "y", [row.bytes or 0.0 for row in rows])


def _draw_costs(
    axes: Axes, rows: Sequence[ExperimentRow], styles: dict[str, _Style], room: float
) -> None:
    """Draw a mark for each row; lines lead from the fewest liars to the most of each attack."""
    fewest = min(row.liars for row in rows)
    for (method, _), group in groupby(sorted(rows, key=_SERIES), _SERIES):
        points, style = sorted(group, key=lambda row: row.liars), styles[method]
        at = np.array([row.bytes for row in points], float)
        accuracies = np.array([100 * row.accuracy for row in points])
        bars = np.reshape([_compute_bar(row) for row in points], (-1, 2))
        axes.vlines(at, bars[:, 0], bars[:, 1], color=style.colour, linewidth=0.4)
        line = axes.add_line(style.make_line(at.tolist(), accuracies.tolist()))
        line.set(linewidth=0.6, markersize=0.55 * line.get_markersize(), label=method)
        is_first = np.array([row.liars == fewest for row in points])
        first = style.make_line(at[is_first].tolist(), accuracies[is_first].tolist())
        axes.add_line(first).set_linestyle("none")
    has_more = any(row.liars > fewest for row in rows)
    title = "cost (small: more liars)" if has_more else "cost"
    axes.set_title(_wrap(title, room), fontsize=_FONT_SIZE)
    _label_bytes(axes, "x", [row.bytes or 0.0 for row in rows])
    _finish_panel(axes)


def _label_bytes(axes: Axes, name: str, sizes: Sequence[float]) -> None:
    """Give the axis x or y powers of ten at its ends, and 0 only if a method sends nothing."""
    from matplotlib.ticker import EngFormatter, NullFormatter

    positive = [size for size in sizes if size] or [1.0]
    powers = range(floor(log10(min(positive))), ceil(log10(max(positive))) + 1)
    ticks = [10.0**power for power in powers]
    axis, set_scale = (
        (axes.xaxis, axes.set_xscale) if name == "x" else (axes.yaxis, axes.set_yscale)
    )
    set_scale("symlog", linthresh=ticks[0] / 2, subs=range(2, 10))
    limits = 0.7 * ticks[0] if all(sizes) else -ticks[0] / 8, 1.4 * ticks[-1]
    axes.set(**{f"{name}lim": limits})
    axis.set_ticks([0.0] * (not all(sizes)) + ticks)
    axis.set_major_formatter(EngFormatter(sep=""))
    axis.set_minor_formatter(NullFormatter())
    axis.get_minor_ticks()
    axis.set_label_text("bytes for a sample")


def _finish_panel(axes: Axes) -> None:
    axes.ticklabel_format(axis="y", useOffset=False)
    axes.grid(axis="y", color="0.9", linewidth=0.6)
    axes.set_axisbelow(True)
    axes.spines[["top", "right"]].set_visible(False)
    # Ticks are made when they are first needed, in the style of that time; later ones copy these.
    axes.yaxis.get_major_ticks()


def _compute_bar(row: ExperimentRow) -> tuple[float, float]:
    return 100 * row.low, 100 * row.high


def _choose_range(rows: Sequence[ExperimentRow]) -> tuple[float, float]:
    """Return the range of a panel: all bars, and the bounds that leave these enough room."""
    bars = [_compute_bar(row) for row in rows]
    bottom = min(low for low, _ in bars)
    top = max(high for _, high in bars)
    deepest = top - _DEEPEST * (top - bottom)
    bounds = [100 * row.certified for row in rows if row.certified is not None]
    for bound in sorted(bounds, reverse=True):
        # An arrow says that its bound is below the axis, which goes on beside the arrows.
        if bound >= min(deepest, bottom - _ROOM_FOR_ARROWS * (top - bottom)):
            bottom = min(bottom, bound)
    return bottom, top


def _add_legend(
    figure: Figure, styles: dict[str, _Style], notes: Sequence[str], varied: str, width: float
) -> int:
    """Add the legend below the panels, with the ``notes`` as its title; return its lines."""
    from matplotlib.lines import Line2D

    entries = [(method, style.make_line()) for method, style in styles.items()]
    drawn = [line for axes in figure.axes for line in axes.lines]
    if any(line.get_linestyle() == "--" for line in drawn):
        entries.append(("certified bound", Line2D([], [], color="0.4", linestyle="--", lw=0.8)))
    if any(line.get_label() == _BELOW for line in drawn):
        centred = [(x, y + 10) for x, y in _ARROW]
        arrow = Line2D([], [], color="0.4", marker=centred, ms=8, mew=0.7, linestyle="none")
        entries.append((_BELOW, arrow))
    bar = Line2D([], [], color="0.4", marker="|", ms=9, mew=0.8, linestyle="none")
    entries.append((f"95 % CI over {varied}", bar))
    labels = [_wrap(label, _WIDTH / 2 - _LEGEND_HANDLE - 0.1) for label, _ in entries]
    columns = max(1, int(width / (_LEGEND_HANDLE + max(map(_measure, labels)))))
    handles = [handle for _, handle in entries]
    legend = figure.legend(
        handles, labels, loc="outside lower center", ncols=columns, columnspacing=1, frameon=False
    )
    title = "\n".join(_wrap(note, width - 0.3) for note in notes if note)
    legend.set_title(title)
    legend.get_title().set_multialignment("center")
    label_lines = ceil(sum(label.count("\n") + 1.25 for label in labels) / columns)
    return label_lines + len(title.splitlines()) + 1


def _count_label_lines(axes: Axes) -> float:
    """Return the height of a panel's title and of the labels of its liars, in lines."""
    ticks = axes.get_xticklabels()
    if ticks[0].get_rotation():
        height = max(_measure(tick.get_text()) for tick in ticks) / _LINE_HEIGHT
    else:
        height = max(tick.get_text().count("\n") + 1 for tick in ticks)
    return height + axes.get_title().count("\n") + 1


def _measure(text: str) -> float:
    """Return the width of the longest line of a text, in inches."""
    from matplotlib.font_manager import FontProperties
    from matplotlib.textpath import text_to_path

    font = FontProperties(size=_FONT_SIZE)
    sizes = (
        text_to_path.get_text_width_height_descent(line, font, False) for line in text.split("\n")
    )
    return float(max(width for width, _, _ in sizes)) / 72


def _wrap(text: str, room: float) -> str:
    """Break a text into lines of at most ``room`` inches."""
    width = _measure(text)
    if width <= room:
        return text
    widths = range(ceil(len(text) * room / width), 0, -1)
    return _wrap_until(text, widths, lambda wrapped: _measure(wrapped) <= room)


def _wrap_into(text: str, lines: int) -> str:
    """Break a text into at most so many ``lines``, which are as short as can be read."""
    return _wrap_until(text, range(22, len(text)), lambda wrapped: wrapped.count("\n") < lines)


def _wrap_until(text: str, widths: range, fits: Callable[[str], bool]) -> str:
    return next(filter(fits, (fill(text, width, break_on_hyphens=False) for width in widths)), text)


def rendered(figure: Figure, ending: str, description: str = "") -> bytes:
    """Return a figure as a file with one of the endings :data:`FIGURES`, without a date.

    The ``description`` goes into its metadata.
    """
    metadata: dict[str, dict[str, str | None]] = {
        ".pdf": {"CreationDate": None},
        ".svg": {"Date": None},
        ".png": {"Software": MARK},
    }
    if description:
        metadata[ending]["Subject" if ending == ".pdf" else "Description"] = description
    stream = io.BytesIO()
    with _use_own_style():
        figure.savefig(stream, format=ending[1:], dpi=200, metadata=metadata[ending])
    content = stream.getvalue()
    # PoQI replaces a figure only if it ends with the mark.
    if ending == ".pdf":
        before, keyword, after = content.rpartition(b"startxref")
        return before + f"% {MARK}\n".encode() + keyword + after
    return content + f"<!-- {MARK} -->\n".encode() if ending == ".svg" else content
