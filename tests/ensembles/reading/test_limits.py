"""What exceeds a limit of size is refused as too large, before it is read."""

import json
from pathlib import Path

import numpy as np
import pytest

import poqi
from tests.ensembles.helpers.read_files import report_on, vote_on


@pytest.mark.slow
def test_too_many_scores_are_refused_but_the_first_samples_are_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("poqi_runner.arrays.MOST_NUMBERS", 50_000)
    scores = np.random.default_rng(0).dirichlet(np.ones(3), 5000)
    for name in "abcd":
        np.save(tmp_path / name, scores)
    with pytest.raises(ValueError, match="too large: 4 x 5,000 x 3 numbers"):
        poqi.agree(tmp_path)
    assert report_on(tmp_path, "--samples", 10)["samples"] == 10


def test_one_model_with_too_many_scores_does_not_stop_the_vote(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("poqi_runner.arrays.MOST_NUMBERS", 1000)
    scores = np.eye(3)[[0, 1, 2]] * 0.7 + 0.1
    vote = vote_on([np.full((3, 500), 0.002), scores, scores, scores])
    assert vote.predictions[1:].tolist() == [[0, 1, 2]] * 3


@pytest.mark.slow
@pytest.mark.parametrize("is_list", [True, False])
def test_objects_with_too_many_different_keys_are_refused(is_list: bool, tmp_path: Path) -> None:
    records = {f"w{n}": {f"t{n}": "cat"} for n in range(4100)}
    (tmp_path / "a.json").write_text(json.dumps([*records.values()] if is_list else records))
    with pytest.raises(ValueError, match="too large for a table: 4,100 objects with 4,100 diff"):
        poqi.agree(tmp_path / "a.json")


@pytest.mark.slow
@pytest.mark.parametrize(("classes", "counted"), [(100, 100), (101, 7), (1000, 7)])
def test_simulated_votes_of_many_classes_count_only_a_few(
    classes: int, counted: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    true = np.linspace(0, classes - 1, 10).astype(int)
    arguments = {"classes": range(classes), "profile": "paper"}
    monkeypatch.setattr("poqi_runner.votes._MOST_SCORES", 4 * 10 * counted)
    assert poqi.evaluate([true] * 4, true, **arguments).vote.truth.tolist() == true.tolist()
    monkeypatch.setattr("poqi_runner.votes._MOST_SCORES", 4 * 10 * (counted - 1) - 1)
    with pytest.raises(ValueError, match="the votes as scores are too large"):
        poqi.evaluate([true] * 4, true, **arguments)
