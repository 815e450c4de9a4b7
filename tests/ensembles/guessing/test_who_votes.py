"""Neither a name nor the features of a test set take the vote from a model."""

from contextlib import suppress
from pathlib import Path
from random import Random

import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    report_on,
    vote_and_warnings,
    vote_on,
)

RISKS = ["low", "medium", "high"]
LEVELS = [Random(row).random() for row in range(100)]
TRUE = [RISKS[int(3 * level)] for level in LEVELS]


def votes_of(*names: str) -> dict[str, list[str]]:
    random = Random(1)
    return {
        name: [true if random.random() < 0.75 else random.choice(RISKS) for true in TRUE]
        for name in names
    }


def features(*names: str) -> dict[str, list[int]]:
    random = Random(2)
    return {
        name: [min(5, max(1, round(random.gauss(0.5 + 5 * level, 1.2)))) for level in LEVELS]
        for name in names
    }


@pytest.mark.slow
@pytest.mark.parametrize("names", ["xyz", "XYZ", "vwxy", ["x", "y", "z", "gpt"]])
def test_y_is_a_letter_among_letters(names: str, tmp_path: Path) -> None:
    votes = votes_of(*names)
    pd.DataFrame(votes).to_csv(tmp_path / "all.csv", index=False)
    for given in votes, pd.DataFrame(votes), tmp_path / "all.csv":
        result, warnings = vote_and_warnings(given)
        assert (result.nodes, warnings) == ((*names,), [])
    assert vote_on(dict.fromkeys(names, LEVELS), kind="numbers").nodes == (*names,)


@pytest.mark.slow
@pytest.mark.parametrize("word", ["y", "reference", "target", "label", "answer"])
def test_a_word_takes_no_vote_that_is_needed_or_stated(word: str) -> None:
    three, four = votes_of("ann", word, "bob"), votes_of("ann", word, "bob", "eve")
    assert f"truth={word!r}" in doubt_about(three)
    assert vote_on(three, answer=[*three]).nodes == (*three,)
    short = {"ann": [*"aabbab"], word: [*"ababab"], "bob": [*"bbaaba"]}
    assert f"truth={word!r}" in doubt_about(short)
    for keys in (
        {"faults": 1, "answer": [*four]},
        {"faulty": [word]},
        {"faulty": [3]},
        {"weights": [1, 2, 1, 1]},
        {"weights": dict.fromkeys(four, 1)},
    ):
        assert vote_on(four, **keys).nodes == (*four,), keys


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("word", ["y", "label", "truth"])
@pytest.mark.parametrize("models", ["ann bob", "pred_a pred_b", "a b c"])
def test_true_labels_in_a_dict_still_have_no_vote(word: str, models: str) -> None:
    votes = votes_of(*models.split())
    assert vote_on({word: TRUE} | votes).nodes == (*votes,)
    assert vote_on({word: TRUE} | votes, weights=[1] * len(votes)).nodes == (*votes,)
    assert vote_on({"x": LEVELS, word: TRUE, "z": LEVELS[::-1]} | votes).nodes == (*votes,)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("models", "truth", "is_doubtful"),
    [("pred_a pred_b", {}, False), ("svm knn", {"y_true": TRUE}, False), ("svm knn mlp", {}, True)],
)
def test_features_that_correlate_do_not_vote(
    models: str, truth: dict[str, list[str]], is_doubtful: bool, tmp_path: Path
) -> None:
    votes = votes_of(*models.split())
    table = pd.DataFrame(features(*(f"q{number}" for number in range(8))) | truth | votes)
    table.to_csv(tmp_path / "test.csv", index=False)
    assert as_guessed(tmp_path / "test.csv").nodes == (*votes,)
    assert ("may be q0" in doubt_about(tmp_path / "test.csv")) == is_doubtful


@pytest.mark.slow
@pytest.mark.parametrize("honest", ["m{}", "rater_{}"])
def test_three_liars_with_words_of_their_own_do_not_push_out_seven(
    honest: str, tmp_path: Path
) -> None:
    columns = features(*map(honest.format, range(3, 10))) | dict.fromkeys(["m0", "m1", "m2"], TRUE)
    pd.DataFrame(columns).to_csv(tmp_path / "all.csv", index=False)
    with suppress(ValueError):
        assert len(vote_on(tmp_path / "all.csv").nodes) >= 7


@pytest.mark.slow_after_first
@pytest.mark.parametrize("models", [2, 3])
def test_tables_with_two_voters_of_their_own_names_get_a_question(models: int) -> None:
    names = ["ann", "bob", "eve"][:models]
    tables = {name: pd.DataFrame(votes_of(f"{name}_small", f"{name}_large")) for name in names}
    with pytest.raises(ValueError, match="ann has several answers for each sample"):
        vote_on(tables)


@pytest.mark.slow
def test_a_file_without_the_chosen_column_has_no_vote(tmp_path: Path) -> None:
    for name, column in {"ann": "said", "bob": "said", "eve": "other"}.items():
        pd.DataFrame(votes_of(column, "pred")).to_csv(tmp_path / f"{name}.csv", index=False)
    warnings = report_on(tmp_path, "--usecols", "said")["warnings"]
    assert any(warning.startswith("eve has no vote") for warning in warnings)
