"""The notes of an experiment's result, and the formats in which it is saved."""

import sys
from dataclasses import replace
from pathlib import Path

import pytest

from poqi_ensembles.experiments import result
from poqi_ensembles.experiments.result import Experiment, ending_of
from poqi_ensembles.experiments.rows import ExperimentRow
from poqi_ensembles.experiments.table import as_text

HONEST = ExperimentRow("mean", "flip", 0, 0.75, 0.5, 1.0, "samples", 0.0, None, None, None, 1, "")
LYING = HONEST._replace(
    method="own", liars=1, difference=0.0, p_value=1.0, seeds=5, faulty_nodes="d"
)._replace(varies="seeds and samples")


def result_with(*rows):
    return Experiment(rows, (*"abcd",), samples=8, faults=1, runs={})


def test_the_notes_name_liars_seeds_and_a_test_only_if_a_row_has_them():
    plain = result_with(HONEST).notes
    full = result_with(HONEST._replace(varies=LYING.varies), LYING).notes
    assert plain[0] == "In % of 8 samples; 4 models, with thresholds for f=1. Liars: none."
    assert plain[1].endswith("is over the samples (Wilson).")
    assert full[0].endswith("Liars: d.")
    assert "over 5 seeds and the samples" in full[1]
    assert full[-1].startswith("difference: the accuracy minus that of mean.")
    assert plain[2:] == full[2:-1]


@pytest.mark.parametrize(
    ("name", "part"), [("t.CSV", "mean,flip,0,0.75,"), ("t.md", "75.00 |"), ("t.tex", "75.00 &")]
)
def test_the_ending_selects_the_format(name, part, tmp_path):
    result_with(HONEST).save(tmp_path / name)
    assert part in (tmp_path / name).read_text()


def test_a_figure_is_drawn_for_the_ending_of_a_picture(tmp_path, monkeypatch):
    monkeypatch.setattr(result, "rendered", lambda figure, ending, _: ending.encode())
    monkeypatch.setattr(result, "draw", lambda rows: None)
    result_with(HONEST).save(tmp_path / "figure.SVG")
    assert (tmp_path / "figure.SVG").read_text() == ".svg"


def test_an_unknown_format_or_package_is_refused():
    with pytest.raises(ValueError, match=r"\.tex"):
        ending_of(Path("table.docx"))
    with pytest.raises(ValueError, match="'arrow' is not supported"):
        result_with(HONEST).to_frame("arrow")


@pytest.mark.parametrize(
    ("package", "advice"), [("pandas", "pip install .*pandas"), ("polars", "pip install polars")]
)
def test_a_frame_without_its_package_says_what_to_install(package, advice, monkeypatch):
    monkeypatch.setitem(sys.modules, package, None)
    with pytest.raises(ModuleNotFoundError, match=advice):
        result_with(HONEST).to_frame(package)


def test_the_notes_end_with_edits_and_caveats():
    edited = replace(result_with(HONEST), caveats=("Mind.",), edited_rules=("rules.py:halved",))
    *usual, edits, caveat = edited.notes
    assert (usual, caveat) == (result_with(HONEST).notes, "Mind.")
    assert "edited (rules.py:halved)" in edits


def test_without_matplotlib_only_the_figure_is_missing(monkeypatch):
    monkeypatch.setattr(result, "find_spec", lambda name: None)
    assert "<svg" not in result_with(HONEST)._repr_html_()
    assert ending_of(Path("table.md")) == ".md"
    with pytest.raises(ValueError, match=r"cannot write figure\.pdf.*matplotlib"):
        ending_of(Path("figure.pdf"))


@pytest.mark.parametrize(("spare", "lines"), [(0, 1), (-1, 2), (-30, 2)])
def test_a_method_gets_a_line_of_its_own_only_if_its_row_is_too_wide(spare, lines, monkeypatch):
    rows = [HONEST._replace(method="my_own_rule")]
    monkeypatch.setenv("COLUMNS", "200")
    rule = as_text(rows).splitlines()[1]
    monkeypatch.setenv("COLUMNS", str(len(rule) + spare))
    _, _, _, *row = as_text(rows).splitlines()
    assert len(row) == lines
    assert " ".join(row).split() == ["my_own_rule", "75.00", "50.00–100.00", "0.00"]


def test_the_advice_on_liars_follows_the_usual_notes():
    plain = result_with(LYING)
    assert replace(plain, advice="Try others.").notes == [*plain.notes, "Try others."]
