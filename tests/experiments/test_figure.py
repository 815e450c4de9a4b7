"""The figure of an experiment shows each number of its rows, and says what they are."""

import numpy as np
import pytest
from numpy.testing import assert_allclose

from poqi_runner.experiments.figure import draw, rendered
from poqi_runner.experiments.rows import ExperimentRow


def row(method="mean", attack="random", liars=(), accuracy=0.5, certified=None):
    low, high = accuracy - 0.1, accuracy + 0.2
    figures = accuracy, low, high, "samples", 0, certified, None, None, 1
    return ExperimentRow(method, attack, len(liars), *figures, ", ".join(liars))


def texts_of(artists):
    return [artist.get_text() for artist in artists]


def test_a_panel_has_the_accuracies_intervals_and_bounds_side_by_side():
    figure = draw(
        [
            row("mean", liars="ab", accuracy=0.3),
            row("mean", accuracy=0.7, certified=0.6),
            row("median", liars="ab", accuracy=0.4),
        ]
    )
    (axes,) = figure.axes
    mean, bound, median = axes.lines
    assert_allclose(mean.get_xydata(), [[-0.03, 70], [1.97, 30]])
    assert_allclose(median.get_xydata(), [[2.03, 40]])
    assert_allclose(bound.get_ydata(), [60, np.nan])
    assert_allclose(axes.collections[1].get_segments(), [[[2.03, 30], [2.03, 60]]])
    assert_allclose(axes.get_xlim(), [-0.3, 2.3])
    assert ([*axes.get_xticks()], texts_of(axes.get_xticklabels())) == ([0, 2], ["0", "2"])
    assert texts_of(figure.legends[0].texts) == ["mean", "median", "certified bound"]
    assert (figure.get_figwidth(), axes.get_xlabel()) == (3.5, "liars")
    assert bound.get_zorder() < mean.get_zorder(), "a tight bound must not hide its method"
    assert not axes.yaxis.get_major_formatter().get_useOffset(), "ticks are whole accuracies"
    assert (axes.yaxis.get_gridlines()[0].get_visible(), axes.get_axisbelow()) == (True, True)
    assert [side for side, line in axes.spines.items() if line.get_visible()] == ["left", "bottom"]


def test_choices_with_the_same_number_of_liars_are_named():
    (axes,) = draw([row(liars=liars) for liars in ("ab", "", "bc")]).axes
    assert [*axes.get_xticks()] == [0, 1, 2]
    assert texts_of(axes.get_xticklabels()) == ["0", "a\nb", "b\nc"]


def test_four_attacks_make_two_even_rows_across_the_page():
    figure = draw([row(attack=attack) for attack in "wxyz"])
    assert [axes.get_title() for axes in figure.axes] == [*"wxyz"]
    assert [axes.get_ylabel() for axes in figure.axes] == ["accuracy in %", ""] * 2
    assert (figure.get_figwidth(), texts_of(figure.legends[0].texts)) == (7, ["mean"])


@pytest.mark.parametrize(
    ("name", "columns"), [("median", 2), ("a method with a title that is very long", 1)]
)
def test_the_legend_has_as_many_columns_as_fit(name, columns):
    figure = draw([row("mean"), row(name)])
    figure.draw_without_rendering()
    edges = {round(text.get_window_extent().x0) for text in figure.legends[0].texts}
    assert len(edges) == columns


def test_an_svg_has_its_words_as_text():
    assert b">accuracy in %</text>" in rendered([row()], ".svg")
