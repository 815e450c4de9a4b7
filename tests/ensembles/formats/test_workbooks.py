"""Tests of reading workbooks as Excel, WPS Office and libraries write them."""

import re
from collections.abc import Callable
from pathlib import Path
from zipfile import ZipFile

import numpy as np
import pandas as pd
import pytest
from openpyxl import Workbook

from tests.ensembles.helpers.read_files import vote_on

ROWS = [["image", "cat", "dog"], ["a.png", 0.25, 0.75], ["b.png", 1, 0]]


def written(path: Path, *rows: list[object]) -> Workbook:
    book = Workbook()
    for row in rows:
        book.active.append(row)
    book.save(path)
    return book


def rows_in(path: Path) -> list[list[object]]:
    """Return the table that a vote on numbers finds, with a model in each column."""
    vote = vote_on(path, kind="numbers", sample="image")
    rows = zip(vote.samples, vote.predictions.T.tolist(), strict=True)
    return [["image", *vote.nodes], *([sample, *numbers] for sample, numbers in rows)]


def test_the_stated_size_of_a_sheet_can_be_wrong(tmp_path: Path) -> None:
    """WPS Office and R's openxlsx wrongly declare that each sheet has only one cell."""
    written(tmp_path / "m.xlsx", *ROWS)
    with ZipFile(tmp_path / "m.xlsx") as source, ZipFile(tmp_path / "wps.xlsx", "w") as target:
        for member in source.namelist():
            sheet = re.sub(rb'(<dimension ref=)"A1:C3"', rb'\1"A1"', source.read(member))
            assert member != "xl/worksheets/sheet1.xml" or b'ref="A1"' in sheet
            target.writestr(member, sheet)
    assert rows_in(tmp_path / "wps.xlsx") == ROWS


def test_hidden_and_empty_sheets_do_not_count(tmp_path: Path) -> None:
    book = written(tmp_path / "m.xlsx", *ROWS)
    book.create_sheet("empty")
    draft = book.create_sheet("old", 0)
    for row in ["image", "cat", "dog"], ["c.png", 0.5, 0.5]:
        draft.append(row)
    book["old"].sheet_state = "hidden"
    book.active = 1
    book.save(tmp_path / "m.xlsx")
    assert rows_in(tmp_path / "m.xlsx") == ROWS


def test_days_are_written_as_in_csv(tmp_path: Path) -> None:
    days = pd.to_datetime(["2024-05-01", "2024-05-02"])
    pd.DataFrame({"day": days, "rain": [0.2, 0.9]}).to_excel(tmp_path / "m.xlsx", index=False)
    vote = vote_on(tmp_path / "m.xlsx", sample="day", number="rain")
    assert vote.samples == ("2024-05-01", "2024-05-02")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("name", "output", "fault"),
    [
        (lambda row: f"{row}.png", lambda row: f"=1-B{row}", "C2"),
        (lambda row: f"{row}.png", lambda row: f"=Raw!D{row}", "C2"),
        (lambda row: "=ROW()-1", lambda row: 0.5, None),
        (lambda row: f'="img"&A{row + 1}', lambda row: 0.5, None),
    ],
)
def test_only_outputs_must_have_their_values_stored(
    name: Callable[[int], object],
    output: Callable[[int], object],
    fault: str | None,
    tmp_path: Path,
) -> None:
    rows = [[name(row), row / 10, output(row)] for row in (2, 3)]
    written(tmp_path / "m.xlsx", ["image", "cat", "dog"], *rows)
    if fault is None:
        assert vote_on(tmp_path / "m.xlsx", kind="numbers").predictions[:, 0].tolist() == [0.2, 0.5]
        return
    with pytest.raises(ValueError, match=f"a formula in {fault} without a value"):
        vote_on(tmp_path / "m.xlsx")


def two_sheets(path: Path, first: str, second: str, *, begin: int = 0) -> Path:
    """Write two sheets with two models each; the second sheet's samples count from ``begin``."""
    random = np.random.default_rng(0)
    truth = random.integers(3, size=60)
    with pd.ExcelWriter(path) as book:
        for sheet, (models, start) in enumerate([(first, 0), (second, begin)]):
            columns = {"image": [f"{sample}.png" for sample in range(start, start + 30)]}
            for model in models.split():
                scores = np.exp(3 * np.eye(3)[truth[start:][:30]] + random.normal(size=(30, 3)))
                scores /= scores.sum(axis=1, keepdims=True)
                names = [f"{model}_{name}" for name in ("cat", "dog", "fox")]
                columns |= dict(zip(names, scores.T, strict=True))
            pd.DataFrame(columns).to_excel(book, sheet_name=f"s{sheet}", index=False)
    return path


@pytest.mark.slow
def test_every_model_of_every_sheet_takes_part(tmp_path: Path) -> None:
    vote = vote_on(two_sheets(tmp_path / "a.xlsx", "vgg res", "vit mob"))
    assert (vote.nodes, len(vote.samples)) == (("vgg", "res", "vit", "mob"), 30)
    vote = vote_on(two_sheets(tmp_path / "b.xlsx", "vgg res", "vgg res", begin=30))
    assert (vote.nodes, len(vote.samples)) == (("vgg", "res"), 60)


@pytest.mark.slow
@pytest.mark.parametrize(("second", "begin"), [("vgg res", 0), ("vgg vit", 30), ("res vgg", 30)])
def test_sheets_that_repeat_models_are_asked_about(second, begin, tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="models with the same name in several sheets"):
        vote_on(two_sheets(tmp_path / "a.xlsx", "vgg res", second, begin=begin))
