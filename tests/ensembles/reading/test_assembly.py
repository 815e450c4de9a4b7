"""Reading warns of columns without a vote and of doubtful voters, each with its remedy."""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import doubt_about, vote_and_warnings

VOTES = {
    "ann": ["cat", "dog", "cat", "dog"] * 3,
    "bob": ["cat", "dog", "dog", "dog"] * 3,
    "eve": ["cat", "cat", "cat", "dog"] * 3,
}
GOLD = ["dog", "dog", "cat", "dog"] * 3


def in_layout(layout, folder):
    votes = {**VOTES, "y_gold": GOLD}
    wide = pd.DataFrame(votes).rename_axis("id").reset_index()
    long = wide.melt("id", var_name="model", value_name="answer")
    if layout == "files":
        for name, rows in long.groupby("model"):
            rows[["id", "answer"]].to_csv(folder / f"{name}.csv", index=False)
    elif layout == "file of rows":
        long.to_csv(folder / "votes.csv", index=False)
    return {"lists": votes, "columns": wide, "rows": long}.get(layout, folder)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("layout", "remedy"),
    [
        ("lists", "truth='y_gold'"),
        ("columns", "truth='y_gold'"),
        ("rows", "a column of their own"),
        ("file of rows", "a column of their own"),
        ("files", "schema={'labels': 'y_gold.csv'}"),
    ],
)
def test_the_remedy_for_a_voter_with_a_name_of_true_labels_fits_the_layout(
    layout, remedy, tmp_path
):
    doubt = doubt_about(in_layout(layout, tmp_path))
    assert f"y_gold votes as a model; if it has the true labels, say so with {remedy}" in doubt


def test_that_voter_is_not_doubted_if_the_user_names_it_or_all_are_called_so():
    assert (
        vote_and_warnings({**VOTES, "y_gold": GOLD}, weights=dict.fromkeys([*VOTES, "y_gold"], 1))[
            1
        ]
        == []
    )
    assert vote_and_warnings({f"gold_{name}": own for name, own in VOTES.items()})[1] == []


def test_a_column_without_a_vote_is_named_unless_the_user_has_chosen():
    table = pd.DataFrame({**VOTES, "seconds": np.arange(12) / 7})
    (warning,) = vote_and_warnings(table)[1]
    assert "seconds" in warning
    assert vote_and_warnings(table, answer=[*VOTES])[1] == []
