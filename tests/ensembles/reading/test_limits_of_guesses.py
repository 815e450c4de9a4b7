"""Each threshold in the matching of true labels, tried at its value and one step beyond it."""

from pathlib import Path

import pandas as pd
import pytest

from poqi.main import main

SAMPLES = 16
IDS = [f"s{number}" for number in range(SAMPLES)]
ANSWERS = ["cat", "dog"] * (SAMPLES // 2)
OTHER = {"cat": "dog", "dog": "cat"}


def write_outputs(ids: list[object]) -> None:
    for model in "abcd":
        pd.DataFrame({"id": ids, "pred": ANSWERS}).to_csv(f"runs/{model}.csv", index=False)


@pytest.fixture
def evaluate(tmp_path: Path, monkeypatch, capsys):
    """Return a function from the columns of the true labels to the status and all output."""
    monkeypatch.chdir(tmp_path)
    Path("runs").mkdir()
    write_outputs(IDS)

    def run(*options: str, **columns: list[object]) -> tuple[int, str]:
        pd.DataFrame(columns).to_csv("gold.csv", index=False)
        status = main(["evaluate", "--outputs", "runs", "--labels", "gold.csv", *options])
        return status, " ".join("".join(capsys.readouterr()).split())

    return run


@pytest.mark.slow
@pytest.mark.parametrize(("distinct", "are_ids"), [(8, False), (9, True)])
def test_a_column_has_ids_only_if_more_than_half_of_its_cells_differ(distinct, are_ids, evaluate):
    write_outputs([*range(1, SAMPLES + 1)])
    ids = [1000 + 7 * (number % distinct) for number in range(SAMPLES)]
    status, printed = evaluate(sample_id=ids, label=ANSWERS)
    assert status == 2 * are_ids, printed
    assert "by position" in printed
    assert ("match=position" in printed) == are_ids


@pytest.mark.slow
@pytest.mark.parametrize(("wrong", "is_clear"), [(8, False), (9, True)])
def test_a_column_of_labels_wins_only_by_more_than_two_standard_errors(wrong, is_clear, evaluate):
    """With 16 samples, PoQI takes 1/4 as the standard error of an accuracy."""
    rival = [OTHER[answer] for answer in ANSWERS[:wrong]] + ANSWERS[wrong:]
    status, printed = evaluate(id=IDS, first=rival, second=ANSWERS)
    assert (status == 0) == is_clear, printed
    assert ("column second, by id" if is_clear else "could be in") in printed


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("distinct", "is_offered"), [(8, False), (9, True)])
def test_advice_offers_a_column_only_if_most_of_its_cells_differ(distinct, is_offered, evaluate):
    photos = IDS[: distinct - 1] + ["unknown"] * (SAMPLES - distinct + 1)
    columns = {"key": [f"x{n}" for n in range(SAMPLES)], "photo": photos}
    status, printed = evaluate("--schema", "match=key", **columns, label=ANSWERS)
    assert status == 2
    assert ("match=photo" in printed) == is_offered, printed
