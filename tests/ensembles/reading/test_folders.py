"""Names tell which files in a folder are tables, true labels, or the parts of one table."""

from pathlib import Path

import numpy as np
import pytest

from poqi_ensembles.reading.folders import are_parts, is_labels, tables_in


def test_tables_are_the_visible_files_in_a_known_format(tmp_path):
    for name in "m10.csv", "m2.csv", "_metadata.json", ".old.csv", "train.py":
        (tmp_path / name).touch()
    (tmp_path / "folder.csv").mkdir()
    assert [path.name for path in tables_in(tmp_path)] == ["m2.csv", "m10.csv"]


@pytest.mark.parametrize(
    ("stems", "expected"), [("12", True), ("abcdefghi", False), ("abcdefghij", True)]
)
def test_parts_are_numbered_or_at_least_ten(stems, expected):
    assert are_parts([Path(f"{stem}.csv") for stem in stems]) == expected


@pytest.mark.parametrize(
    ("arrays", "expected"),
    [("samples note", True), ("samples hashes note", False), ("samples hashes note votes", False)],
)
def test_cached_answers_are_no_true_labels_whatever_their_name(arrays, expected, tmp_path):
    np.savez(tmp_path / "labels.npz", **dict.fromkeys(arrays.split(), 0))
    assert is_labels(tmp_path / "labels.npz") == expected
