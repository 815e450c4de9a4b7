"""Tests of agreement on numbers (by median), sets (label by label) and boxes (by overlap)."""

import warnings
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi


def test_numbers_come_in_any_table_and_shape() -> None:
    prices = {
        "ann": [3.2, 5.1, None],
        "bob": [3.1, 5.0, 1],
        "joe": [3.3, 5.2, 2],
        "eve": [99, 0, 3],
    }
    result = poqi.agree(prices, kind="numbers")
    assert result.answers.tolist() == [3.25, 5.05, 2]
    assert result.lowest.tolist() == [3.2, 5.0, 1.5]
    assert result.highest.tolist() == [3.3, 5.1, 2.5]
    assert result.liars_withstood.tolist() == [1, 1, 1]
    named = poqi.agree(pd.DataFrame(prices, index=["a", "b", "c"]), kind="numbers").to_frame()
    assert named.agreed_number.to_dict() == {"a": 3.25, "b": 5.05, "c": 2}
    assert "with 1 liar" in repr(result)
    depths = np.ones((4, 6, 5))
    assert poqi.agree(depths, kind="numbers").answers.shape == (6, 5)


def test_numbers_can_be_saved_with_their_bounds(tmp_path: Path) -> None:
    result = poqi.agree(
        {"ann": [3.0, 5], "bob": [3.5, 5], "eve": [99, 0], "joe": [3.5, 6]}, kind="numbers"
    )
    result.save(tmp_path / "agreed.csv")
    assert pd.read_csv(tmp_path / "agreed.csv").equals(result.to_frame().reset_index())
    with pytest.raises(ValueError, match=r"must end in \.csv, .* or \.parquet"):
        result.save(tmp_path / "agreed.svg")


def test_too_few_numbers_are_no_answer() -> None:
    """If only two of four models answer, either could be the liar, so no number is agreed."""
    result = poqi.agree([[1.5, 1], [None, 1], [None, 1], [2.5, 1]], kind="numbers", faults=1)
    assert np.isnan(result.answers).tolist() == [True, False]


TAGS = {
    "ann": [{"cat", "dog"}, {"cat"}, None],
    "bob": [{"cat"}, set(), {"fox"}],
    "eve": [{"cat", "dog"}, {"fox"}, {"fox"}],
}


def test_each_of_several_labels_is_voted_on_by_itself() -> None:
    assert poqi.agree(TAGS).answers.tolist() == [{"cat", "dog"}, set(), {"fox"}]
    scores = np.array([[0.9, 0.8], [0.1, 0.6]])
    table = pd.DataFrame(scores, columns=["cat", "dog"])
    expected = [{"cat", "dog"}, {"dog"}]
    result = poqi.agree([scores] * 3, kind="multilabel", classes=["cat", "dog"])
    assert result.answers.tolist() == expected
    assert result.labels.tolist() == [[1, 1], [0, 1]]
    shuffled = [table, table[["dog", "cat"]], table]
    assert poqi.agree(shuffled, kind="multilabel").answers.tolist() == expected


def boxes(*found: tuple[str, int]) -> dict[str, list[object]]:
    """Return boxes that are ten pixels wide, given the class and the left edge of each."""
    return {
        "boxes": [[left, 0, left + 10, 10] for _, left in found],
        "labels": [label for label, _ in found],
    }


@pytest.mark.filterwarnings("ignore:eve has no class in common")
def test_boxes_are_matched_by_their_overlap_and_voted_on() -> None:
    street = {
        "ann": [boxes(("car", 0), ("dog", 50)), boxes()],
        "bob": [boxes(("dog", 51), ("car", 1)), boxes()],
        "joe": [boxes(("car", 2), ("cat", 50)), None],
        "eve": [boxes(("bus", 0), ("bus", 90)), boxes(("bus", 30))],
    }
    result = poqi.agree(street, kind="boxes")
    first, second = result.answers
    assert sorted(zip(first["labels"], first["support"], strict=True)) == [("car", 3), ("dog", 2)]
    assert sorted(np.asarray(first["boxes"])[:, 0].tolist()) == [1, 50.5]
    assert second["labels"] == []
    assert "4 nodes agree on 2 boxes in 2 images" in repr(result)


def test_what_is_no_box_is_refused() -> None:
    with pytest.raises(ValueError, match="bob has an answer without boxes"):
        poqi.agree({"ann": [boxes()], "bob": [{"label": 1}]}, kind="boxes")
    wide = {"boxes": [[50, 50, 10, 10]], "labels": ["car"]}
    with pytest.raises(ValueError, match="give left, top, right and bottom edge, not width"):
        poqi.agree([[wide]], kind="boxes")
    with pytest.raises(ValueError, match="for bounding boxes, use kind='boxes'"):
        poqi.agree([[boxes(("car", 0))]] * 3)


@pytest.mark.slow  # Runs whole votes.
def test_boxes_are_matched_as_by_trying_each_box_anew() -> None:
    """The groups are those of a slow search, which takes the box with most matches each time."""
    random = np.random.default_rng(5)
    for _ in range(10):
        nodes, corners = np.arange(24) // 6, random.integers(12, size=(24, 2)).astype(float)
        labels = random.integers(2, size=24)
        edges = np.hstack([corners, corners + random.integers(8, 12, size=(24, 2))])
        left, expected = {*range(24)}, []
        while left:
            candidates = []
            for box in sorted(left):
                best = [
                    max(
                        (fit(edges, labels, box, other), -other)
                        for other in left
                        if nodes[other] == node
                    )
                    for node in {nodes[other] for other in left} - {nodes[box]}
                ]
                matches = [match for match in best if match[0] > 0]
                group = sorted([box, *(-other for _, other in matches)])
                total = round(sum(how_well for how_well, _ in matches), 9)
                candidates.append((len(group), total, -box, group))
            group, votes = max(candidates)[-1], np.zeros(4, int)
            votes[nodes[group]] = 1 + labels[group]
            expected.append(votes.tolist())
            left -= {*group}
        models = [[{"boxes": edges[nodes == n], "labels": labels[nodes == n]}] for n in range(4)]
        with warnings.catch_warnings(action="ignore"):
            assert poqi.agree(models, kind="boxes").vote.predictions.T.tolist() == expected


def fit(edges: np.ndarray, labels: np.ndarray, one: int, other: int) -> float:
    """Return the overlap of two boxes, plus 1 for the same label; 0 if it is below half."""
    (left, top, right, bottom), (west, north, east, south) = edges[[one, other]].tolist()
    common = max(min(right, east) - max(left, west), 0) * max(
        min(bottom, south) - max(top, north), 0
    )
    union = (right - left) * (bottom - top) + (east - west) * (south - north) - common
    alike = labels[one] == labels[other]
    return common / union + alike if common / union >= 0.5 else 0


def test_no_single_model_can_raise_the_score_of_a_box() -> None:
    sure = {"ann": 0.6, "bob": 0.2, "joe": None, "eve": 1}
    found = {
        name: [
            boxes() | {"scores": []} if score is None else boxes(("car", 0)) | {"scores": [score]}
        ]
        for name, score in sure.items()
    }
    assert poqi.agree(found, kind="boxes").answers[0]["scores"] == [0.6]
    found["ann"][0]["scores"] = [60]
    with pytest.warns(UserWarning, match="ann needs a score from 0 to 1 for each of its boxes"):
        poqi.agree(found, kind="boxes")
