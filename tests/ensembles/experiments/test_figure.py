"""The figure of an experiment shows each number of its rows, and says what they are."""

from io import BytesIO
from itertools import combinations

import numpy as np
import pytest
from matplotlib import style
from matplotlib.colors import to_rgb
from matplotlib.image import imread
from numpy.testing import assert_allclose

from poqi_ensembles.experiments import figure as drawing
from poqi_ensembles.experiments.figure import draw
from poqi_ensembles.experiments.rows import ExperimentRow
from poqi_runner.voting.significance import interval_over_samples

BARS = "95 % CI over samples"


def row(method="mean", attack="random", liars=(), accuracy=0.5, certified=None):
    low, high = interval_over_samples(accuracy, 100)
    figures = accuracy, low, high, "samples", 0, certified, None, None, 1
    return ExperimentRow(method, attack, len(liars), *figures, ", ".join(liars))


def texts_of(artists):
    return [artist.get_text() for artist in artists]


@pytest.mark.slow
def test_a_panel_has_the_accuracies_intervals_and_bounds_side_by_side():
    figure = draw(
        [
            row("mean", liars="ab", accuracy=0.3),
            row("mean", accuracy=0.7, certified=0.6),
            row("median", liars="ab", accuracy=0.4)._replace(low=0.3, high=0.6),
        ]
    )
    (axes,) = figure.axes
    mean, bound, median = axes.lines
    assert_allclose(mean.get_xydata(), [[-0.035, 70], [1.965, 30]])
    assert_allclose(median.get_xydata(), [[2.035, 40]])
    assert_allclose(bound.get_ydata(), [60, np.nan])
    assert_allclose(axes.collections[1].get_segments(), [[[2.035, 30], [2.035, 60]]])
    assert_allclose(axes.get_xlim(), [-0.4, 2.4])
    assert ([*axes.get_xticks()], texts_of(axes.get_xticklabels())) == ([0, 2], ["0", "2"])
    assert texts_of(figure.legends[0].texts) == ["mean", "median", "certified bound", BARS]
    assert (figure.get_figwidth(), axes.get_xlabel()) == (3.5, "liars")
    assert bound.get_zorder() < mean.get_zorder(), "a tight bound must not hide its method"
    assert not axes.yaxis.get_major_formatter().get_useOffset(), "ticks are whole accuracies"
    assert (axes.yaxis.get_gridlines()[0].get_visible(), axes.get_axisbelow()) == (True, True)
    assert [side for side, line in axes.spines.items() if line.get_visible()] == ["left", "bottom"]


@pytest.mark.slow
def test_choices_with_the_same_number_of_liars_are_named():
    (axes,) = draw([row(liars=liars) for liars in ("ab", "", "bc")]).axes
    assert [*axes.get_xticks()] == [0, 1, 2]
    assert texts_of(axes.get_xticklabels()) == ["0", "a\nb", "b\nc"]


@pytest.mark.slow
def test_four_attacks_make_two_even_rows_across_the_page():
    figure = draw([row(attack=attack) for attack in "wxyz"])
    assert [axes.get_title() for axes in figure.axes] == [*"wxyz"]
    assert [axes.get_ylabel() for axes in figure.axes] == ["accuracy in %", ""] * 2
    assert (figure.get_figwidth(), texts_of(figure.legends[0].texts)) == (7, ["mean", BARS])


@pytest.mark.slow  # Draws pictures.
@pytest.mark.parametrize(
    ("name", "columns"), [("median", 3), ("a method with a title that is very long", 2)]
)
def test_the_legend_has_as_many_columns_as_fit(name, columns):
    figure = draw([row("mean"), row(name, "flip")])
    figure.draw_without_rendering()
    edges = {round(text.get_window_extent().x0) for text in figure.legends[0].texts}
    assert len(edges) == columns


@pytest.mark.slow  # Draws pictures.
def test_an_svg_has_its_words_as_text():
    assert b">accuracy in %</text>" in drawing.rendered(draw([row()]), ".svg")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("certified", "is_shown"), [(0.59, True), (0.58, False), (0.0, False)])
def test_a_bound_far_below_all_bars_becomes_an_arrow(certified, is_shown):
    figure = draw([row(accuracy=0.9, certified=certified)])
    (axes,) = figure.axes
    bottom, top = axes.get_ylim()
    low, high = axes.collections[0].get_segments()[0][:, 1]
    assert bottom < low < high < top < bottom + 3.4 * (high - low)
    assert (bottom < 100 * certified) == is_shown
    assert ("bound below the axis" in texts_of(figure.legends[0].texts)) != is_shown
    _, bound, *at_the_edge = axes.lines
    assert np.isnan(bound.get_ydata()).all() != is_shown
    assert len(at_the_edge) == (0 if is_shown else 2)
    assert all(bottom < line.get_ydata()[0] < low for line in at_the_edge)


@pytest.mark.slow
def test_no_two_of_eight_methods_look_alike_in_grey():
    lines = draw([row(method) for method in "abcdefgh"]).axes[0].lines
    assert len({line.get_marker() for line in lines}) == len({x.get_color() for x in lines}) == 8
    triangles = [line for line in lines if line.get_marker() in "^v"]
    dark, light = (np.dot(to_rgb(line.get_color()), [0.3, 0.59, 0.11]) for line in triangles)
    assert light - dark > 0.2


LONG = "geometric median of the calibrated scores, as Weiszfeld's smoothed iteration finds it, "
NAMES = ["microsoft/resnet-50", "google/vit-base-patch16-224", "vgg11", "vgg16", "convnext-tiny"]


@pytest.mark.slow  # Draws pictures.
@pytest.mark.parametrize(
    ("methods", "attacks", "choices"),
    [
        (8, 4, [(), *combinations(NAMES[:3], 1), NAMES[:2], NAMES[3:]]),
        (2, 3, [["model"] * count for count in range(40)]),
        (3, 1, [NAMES[2:4], NAMES[3:]]),
    ],
)
def test_no_text_overlaps_another_or_leaves_the_figure(methods, attacks, choices):
    figure = draw(
        [
            row(f"{LONG}{method}", f"{LONG}{attack}", liars, 0.9 - method / 50, certified=0.01)
            for attack in range(attacks)
            for liars in choices
            for method in range(methods)
        ]
    )
    figure.draw_without_rendering()
    texts = [*figure.legends[0].texts, figure.legends[0].get_title()]
    for axes in figure.axes:
        texts += [axes.title, axes.xaxis.label, axes.yaxis.label, *axes.get_xticklabels()]
        assert axes.get_window_extent().height > 1.5 * figure.dpi
    boxes = [text.get_window_extent() for text in texts if text.get_text()]
    assert not any(box.overlaps(other) for box, other in combinations(boxes, 2))
    assert all(figure.bbox.contains(*corner) for box in boxes for corner in box.corners())


@pytest.mark.slow
@pytest.mark.parametrize(("lower", "has_arrow"), [(0.53, False), (0.52, True)])
def test_an_arrow_stands_only_for_a_bound_below_the_axis(lower, has_arrow):
    higher = row(accuracy=0.9, certified=0.59)
    (axes,) = draw([higher._replace(method="other", certified=lower), higher]).axes
    assert any(line.get_label() == "bound below the axis" for line in axes.lines) == has_arrow
    assert (100 * lower < axes.get_ylim()[0]) == has_arrow


@pytest.mark.slow
def test_the_legend_names_the_liars_that_the_axis_only_counts():
    figure = draw([row(liars="abcde"[5 - count :]) for count in (0, 1, 3, 5)])
    title = figure.legends[0].get_title().get_text().replace("\n", " ")
    assert title == "1 liar: e; 3 liars: c, d, e; 5 liars: also a, b"


@pytest.mark.slow
def test_no_line_joins_choices_of_liars_that_have_no_order():
    (axes,) = draw([row(liars=liars, certified=0.45) for liars in ("ab", "cd")]).axes
    points, bounds = axes.lines
    assert points.get_linestyle() == "None"
    assert_allclose(bounds.get_xdata(), [-0.09, 0, 0.09, np.nan, 0.91, 1, 1.09, np.nan])


@pytest.mark.slow  # Draws pictures.
@pytest.mark.parametrize("name", ["dark_background", "seaborn-v0_8-poster", "classic"])
def test_a_style_of_matplotlib_changes_nothing_but_the_typeface(name):
    rows = [row(liars=liars, certified=0.45) for liars in ("", "a")]
    usual = drawing.rendered(draw(rows), ".png")
    with style.context([name, {"font.family": "DejaVu Sans", "savefig.facecolor": "black"}]):
        assert drawing.rendered(draw(rows), ".png") == usual
        figure = draw(rows)
        figure.savefig(saved := BytesIO(), format="png")
    saved.seek(0)
    assert imread(saved)[1, 1].min() == 1, "the paper stays white if the user saves the figure"
    ticks = figure.axes[0].get_yticklabels()
    assert {(to_rgb(tick.get_color()), tick.get_size()) for tick in ticks} == {((0, 0, 0), 8)}
    with style.context({"font.family": "serif"}):
        assert draw(rows).axes[0].title.get_family() == ["serif"]


@pytest.mark.slow
def test_the_legend_says_also_only_if_the_earlier_liars_stay():
    figure = draw([row(liars="e"), row(liars="abcd")])
    title = figure.legends[0].get_title().get_text().replace("\n", " ")
    assert title == "1 liar: e; 4 liars: a, b, c, d"


@pytest.mark.slow
def test_the_axis_names_choices_of_equally_many_liars_and_the_legend_does_not():
    figure = draw([row(liars=liars) for liars in ("", "a", "b")])
    assert texts_of(figure.axes[0].get_xticklabels()) == ["0", "a", "b"]
    assert figure.legends[0].get_title().get_text() == ""
    long = draw([row(), *(row(liars=[f"a_long_name_{number}"]) for number in range(5))])
    first = long.axes[0].get_xticklabels()[0]
    assert (first.get_text(), first.get_rotation()) == ("0", 90)


@pytest.mark.slow
def test_each_choice_of_liars_has_one_arrow_for_a_bound_below_the_axis():
    (axes,) = draw([row(liars=liars, accuracy=0.9, certified=0.1) for liars in "ab"]).axes
    (arrows,) = [line for line in axes.lines if line.get_label() == "bound below the axis"]
    assert_allclose(arrows.get_xdata(), [0, 1])
