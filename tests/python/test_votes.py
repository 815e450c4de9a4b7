"""Tests of votes in ``poqi.agree``: which answers count, are missing, or are ambiguous."""

import io
import json
import re
from collections.abc import Callable, Sequence

import numpy as np
import pandas as pd
import polars as pl
import pytest

import poqi
from poqi.main import main

NAN = float("nan")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("votes", "answers"),
    [
        ([["cat", "dog"], ["cat", "dog"], ["dog", "dog"]], ["cat", "dog"]),
        ([["cat", None], ["cat", "dog"], ["dog", "dog"]], ["cat", "dog"]),
        ([["cat", ""], ["cat", NAN], ["dog", pd.NA]], ["cat", None]),
        ([[7, 5], [7, 5], [5, 5]], [7, 5]),
        ([[7, None], [7, 5.0], ["5", 5]], [7, 5]),
        ([[7, NAN], [7, 5.0], [5, 5]], [7, 5]),
        ([[True, False], [True, False], [False, False]], [True, False]),
        ([[True, False], [1, 0], [0, 0]], [1, 0]),
        ([["Cat", "dog"], ["cat", "dog "], ["dog", "dog"]], ["Cat", "dog"]),
        (["cat", "cat", "dog"], ["cat"]),
    ],
    ids=str,
)
def test_a_vote_is_a_text_a_number_or_nothing(votes: Sequence[object], answers: object) -> None:
    assert poqi.agree(votes).answers.tolist() == answers


def test_whole_numbers_stand_for_themselves() -> None:
    result = poqi.agree([[7, None], [7, 5], [5, 5]])
    assert result.labels.tolist() == [7, 5]
    assert result.predictions.tolist() == [[7, -1], [7, 5], [5, 5]]


@pytest.mark.filterwarnings("ignore:node . has NaN")
def test_equal_scores_for_all_classes_are_no_answer() -> None:
    """If equal scores counted as votes for the first class, that class would win here."""
    unsure = [[0.25] * 4, [0.0] * 4, [NAN] * 4, [0.7, 0.1, 0.1, 0.1]]
    sure = [[0.1, 0.1, 0.7, 0.1]] * 4
    result = poqi.agree([unsure, unsure, unsure, sure, sure, sure])
    assert result.predictions[0].tolist() == [-1, -1, -1, 0]
    assert result.answers.tolist()[:3] == [2, 2, 2]


TABLE = pd.DataFrame(
    {
        "question": ["capital of France", "2 + 2", "largest ocean"],
        "gpt": ["Paris", "4", "Pacific"],
        "claude": ["Paris", "4", None],
        "llama": ["Lyon", "4", "Atlantic"],
        "mistral": ["Paris", "5", "Pacific"],
    }
)


@pytest.mark.parametrize(
    "table",
    [TABLE, TABLE.set_index("question"), pl.from_pandas(TABLE)],
    ids=["pandas", "with an index", "polars"],
)
def test_a_table_has_a_column_for_each_model(table: object) -> None:
    result = poqi.agree(table)
    assert result.nodes == ("gpt", "claude", "llama", "mistral")
    assert result.samples == tuple(TABLE.question)
    assert result.answers.tolist() == ["Paris", "4", "Pacific"]


LONG = TABLE.melt("question", var_name="model", value_name="answer")


@pytest.mark.parametrize(
    "table",
    [
        LONG,
        LONG.rename(columns={"question": "task", "model": "worker", "answer": "label"}),
        TABLE.to_dict("records"),
    ],
    ids=["a row for each answer", "as in crowd-kit", "records"],
)
def test_other_tables_hold_the_answers_of_all_models(table: object) -> None:
    assert poqi.agree(table).to_frame().agreed_label.to_dict() == {
        "capital of France": "Paris",
        "2 + 2": "4",
        "largest ocean": "Pacific",
    }


def test_models_that_name_their_samples_need_not_answer_all_in_one_order() -> None:
    votes = {
        "ann": pd.Series({"a.png": "dog", "b.png": "cat"}),
        "bob": pd.Series({"b.png": "cat", "a.png": "dog"}),
        "eve": pd.Series({"b.png": "dog"}),
    }
    for given in (votes, {name: one.to_dict() for name, one in votes.items()}):
        agreed = poqi.agree(given).to_frame().agreed_label
        assert agreed.to_dict() == {"a.png": "dog", "b.png": "cat"}
    elsewhere = votes | {"joe": pd.Series({"c.png": "dog"})}
    with pytest.warns(UserWarning, match="joe has no sample of ann, but 'c"):
        assert poqi.agree(elsewhere).samples == ("a.png", "b.png")


def test_a_mask_is_voted_on_pixel_by_pixel() -> None:
    mask = np.random.default_rng(0).integers(3, size=(6, 5))
    scores = np.eye(3)[mask]
    expected = mask.tolist()
    assert poqi.agree([mask, mask, (mask + 1) % 3]).labels.tolist() == expected
    assert poqi.agree([scores, scores, scores[::-1]]).labels.tolist() == expected
    first = np.moveaxis(scores, -1, 0)
    assert poqi.agree([first] * 3).labels.tolist() == expected, "probabilities tell the axis"
    logits = 4 * first - 2
    named = poqi.agree([logits] * 3, classes=["sky", "road", "car"])
    assert named.labels.tolist() == expected, "so do names of classes"


@pytest.mark.slow
def test_columns_that_describe_the_samples_have_no_vote() -> None:
    described = TABLE.assign(age=[61, 47, 61], sex=["F", "M", "F"])
    with pytest.warns(UserWarning, match="no vote for age, sex; if these are models"):
        result = poqi.agree(described)
    assert result.answers.tolist() == poqi.agree(TABLE).answers.tolist()
    assert result.nodes == poqi.agree(TABLE).nodes


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (
            lambda: poqi.agree([[-1, 0, 1], [1, -1, 1], [1, 0, 1]]),
            "-1 can mean a class or a missing answer; use missing=-1, or name the classes with "
            "classes=[-1, 0, 1]",
        ),
        (
            lambda: poqi.agree([[3.2, 5.1], [3.1, 5.0], [9.5, 2.0]]),
            "node 0 has one number for each sample, from 3.2 to 5.1: per cent, or logits? Divide "
            "them by 100, or use kind='logits'; if these are numbers, use kind='numbers'",
        ),
        (
            lambda: poqi.agree([[-3.2, 5.1], [-3.1, 5.0], [-9.5, 2.0]]),
            "node 0 has one number for each sample, not all from 0 to 1; use kind='logits' if they "
            "are scores of the second of two classes; if these are numbers, use kind='numbers'",
        ),
        (
            lambda: poqi.agree([np.arange(60.0).reshape(3, 4, 5) - 9] * 4),
            "node 0 has scores of shape (3, 4, 5): are the classes on the last axis, as here, or "
            "on axis 0, as in torch? Name them with classes=, or give probabilities",
        ),
        (
            lambda: poqi.agree([np.array([[[0, 1, 2], [3, 1, 0]]])] * 3),
            "node 0 has whole numbers of shape (1, 2, 3): are they class numbers, or a score for "
            "each class? Use kind='votes' or kind='logits'",
        ),
        (
            lambda: poqi.agree([np.eye(3), np.eye(3)[:, :2] + 0.1]),
            "node 1 has scores for 2 classes, and other models for 3; name the columns, such as "
            "with pandas.DataFrame(scores, columns=model.classes_)",
        ),
        (
            lambda: poqi.agree("votes.csv"),
            "there is no folder votes.csv, nor a file of that name",
        ),
        (
            lambda: poqi.agree([[0.2, 0.7, 0.1], [0.5, 0.3, 0.2], [0.9, 0.1, 0]]),
            "node 0 has numbers that add up to 1, like the probabilities of a single sample; give "
            "an array (samples, classes) for each model, or use kind='votes'",
        ),
        (
            lambda: poqi.agree([["a", None], ["a", "b"], ["a", "b"]], profile="paper"),
            "the profile paper needs an answer from every model, but some are missing; use "
            "profile='hardened', or leave these samples out",
        ),
    ],
)
def test_what_can_mean_two_things_is_asked_about(call: Callable[[], object], message: str) -> None:
    with pytest.raises(ValueError, match=f"^{re.escape(message)}$"):
        call()


@pytest.mark.parametrize("cells", [{"truth": "?"}, {"gpt_sure": [0.9, 0.8, 0.7]}], ids=str)
def test_true_labels_and_confidences_have_no_vote(cells: dict[str, object]) -> None:
    with pytest.warns(UserWarning, match=f"no vote for {min(cells)}"):
        assert poqi.agree(TABLE.assign(**cells)).nodes == poqi.agree(TABLE).nodes


def test_what_settles_a_question_is_taken() -> None:
    assert poqi.agree([[-1, 1], [-1, 1], [1, 1]], classes=[-1, 1]).answers.tolist() == [-1, 1]
    assert poqi.agree([[-1, 1], [0, 1], [0, 1]], classes=[0, 1]).answers.tolist() == [0, 1]
    assert poqi.agree([[-1, 1], [-1, 1], [0, 1]], missing=-1).answers.tolist() == [0, 1]
    whole = np.array([[0, 1, 2], [3, 1, 0]])
    assert poqi.agree([whole] * 3, kind="votes").labels.tolist() == whole.tolist()
    with pytest.warns(UserWarning, match="the same outputs as"):
        assert poqi.agree([whole] * 3, kind="logits").labels.tolist() == [2, 0]


def test_answers_that_nobody_shares_are_warned_about() -> None:
    own_words = [["It is Paris.", "Four."], ["Paris, I think", "That is 4"]]
    with pytest.warns(UserWarning, match="no two models ever give the same answer"):
        poqi.agree(own_words)


def test_two_spellings_that_all_nodes_use_differ_only_if_both_are_named() -> None:
    with pytest.raises(ValueError, match="node 0 answers 'a' and 'A', which count as different"):
        poqi.agree([["a", "A"]] * 3)
    assert poqi.agree([["a", "A"]] * 3, classes=["a", "A"]).answers.tolist() == ["a", "A"]


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.filterwarnings("ignore:.*the same outputs")  # The honest models are always right.
def test_open_questions_can_have_any_number_of_answers() -> None:
    """Here 20,000 questions get 40,000 different answers.

    A dense array of scores by model, question and answer would take 25 GB.
    """
    texts = [[f"{word} {row}" for row in range(20_000)] for word in ("yes", "no", "maybe")]
    votes = [texts[0], texts[0], texts[0], [*texts[1][:10_000], *texts[2][10_000:]]]
    result = poqi.agree(votes, faulty=[3], attack="colluding")
    assert (result.answers == texts[0]).all()
    assert result.predictions.tolist() == poqi.agree(votes).predictions.tolist()
    assert result.histories[0] == poqi.agree(votes).histories[0]


@pytest.mark.slow  # Simulates nodes.
def test_classes_without_votes_change_no_figure_of_a_simulation(tmp_path, capsys) -> None:
    """With more than a hundred classes, each sample keeps scores for only a few."""
    names = [f"c{number:03}" for number in range(120)]
    votes = np.random.default_rng(0).choice(names[:20], size=(60, 8))
    pd.DataFrame(votes, columns=[*"abcdefg", "truth"]).to_csv(tmp_path / "votes.csv", index=False)
    figures = []
    for classes in names[:20], names:
        options = "--profile", "paper", "--classes", ",".join(classes), "--json"
        assert main(["evaluate", "--outputs", str(tmp_path / "votes.csv"), *options]) == 0
        report = json.loads(capsys.readouterr().out)
        assert report["classes"] == len(classes)
        figures.append(report["accuracy"])
    assert figures[0] == figures[1]
    assert figures[0]["majority"] > 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("classes", "options", "is_warned"),
    [
        (101, "--profile paper", True),
        (100, "--profile paper", False),
        (101, "--profile paper --reading name_sample=yes", False),
        (101, "--profile hardened", False),
    ],
)
def test_many_classes_get_a_warning_if_messages_can_count_for_another_sample(
    classes: int, options: str, is_warned: bool, tmp_path, capsys
) -> None:
    names = [f"c{number:03}" for number in range(classes)]
    votes = np.tile(names[:8], (4, 1))
    votes[np.arange(4), np.arange(4)] = names[9]
    pd.DataFrame(votes.T, columns=[*"abcd"]).to_csv(tmp_path / "votes.csv", index=False)
    command = ["evaluate", "--outputs", str(tmp_path / "votes.csv"), "--classes", ",".join(names)]
    assert main([*command, "--faulty-nodes", "3", *options.split()]) == 0
    assert ("numbers them anew" in " ".join(capsys.readouterr().err.split())) == is_warned


@pytest.mark.slow  # Reads a large input.
def test_votes_whose_scores_would_not_fit_into_memory_are_refused_at_once() -> None:
    votes = np.tile(np.arange(100), (5, 5400))
    np.fill_diagonal(votes, 99)  # No model is a copy of another.
    with pytest.raises(ValueError, match="pass fewer samples at a time"):
        poqi.agree(votes, faulty=[0], attack="random")


@pytest.mark.slow
def test_texts_beside_numbers_name_the_samples_in_the_shortest_tables() -> None:
    table = pd.DataFrame({"q": ["1+1?", "2+2?"], "gpt": [2, 4], "claude": [2, 4], "llama": [3, 4]})
    for as_saved in table, table.astype(str):  # Files can have numbers as text.
        assert poqi.agree(as_saved).samples == ("1+1?", "2+2?")
    assert poqi.agree(table, samples="q").answers.tolist() == [2, 4]


def test_counts_of_votes_are_not_taken_for_votes() -> None:
    """Ten people have labelled each sample, and each column says how many of them chose a class."""
    cats = np.random.default_rng(0).integers(4, 8, 20)
    counts = pd.DataFrame({"cat": cats, "dog": 9 - cats, "bird": np.ones(20, int)})
    for given in counts, counts.to_dict("list"):
        with pytest.raises(ValueError, match="counts of how often each class was chosen"):
            poqi.agree(given)
    assert poqi.agree(counts, kind="votes").nodes == ("cat", "dog", "bird")
    rotated = [np.arange(20) % 3, np.arange(1, 21) % 3, np.arange(2, 22) % 3]
    with pytest.warns(UserWarning, match="never has the same answer"):
        assert len(poqi.agree(rotated).labels) == 20


@pytest.mark.parametrize(
    ("others", "kind"),
    [
        ({"b": [0, 1, 2], "c": [0, 1, 2], "d": [2, 2, 0]}, None),
        ({"b": [1, 2, 0], "c": [1, 2, 2], "d": [2, 2, 0]}, None),
        ({"b": [0.1, 1.2, 1.9], "c": [0.2, 1.1, 2.3], "d": [9, 9, 9]}, "numbers"),
    ],
)
def test_a_model_whose_answers_look_like_row_numbers_is_warned_about(others, kind) -> None:
    columns = {"a": [0, 1, 2], **others}
    with pytest.warns(UserWarning, match="could also have the voters b, c, d;"):
        poqi.agree(pd.DataFrame(columns), kind=kind)
    assert len(poqi.agree(columns, kind=kind).predictions) == 4


def test_row_numbers_that_no_model_could_have_answered_name_the_samples() -> None:
    votes = {name: [0, 1, 1, 0, 2, 1, 0, 0] for name in "abc"}
    assert len(poqi.agree(pd.DataFrame({"X": range(1, 9), **votes})).predictions) == 3
    short = pd.DataFrame({"X": range(8), **votes}).head(3)
    assert len(poqi.agree(short, samples="X").predictions) == 3


def test_a_long_table_can_have_the_index_that_pandas_saves() -> None:
    long = pd.DataFrame({"sample": [*"xyxyxy"], "model": [*"aabbcc"], "answer": ["cat", "dog"] * 3})
    saved = pd.read_csv(io.StringIO(long.to_csv()))
    assert poqi.agree(saved).answers.tolist() == ["cat", "dog"]


@pytest.mark.slow  # Reads a large input.
def test_a_table_beyond_the_limit_is_refused_before_it_is_built() -> None:
    votes = np.zeros(700_000, np.int8)
    with pytest.raises(ValueError, match="200 models and 700,000 samples are too large"):
        poqi.certify({f"m{number}": votes for number in range(200)}, "truth")
    voters = np.arange(24_000) // 2
    crowd = {"task": voters.tolist(), "worker": np.roll(voters, 1).tolist(), "size": [1.5] * 24_000}
    with pytest.raises(ValueError, match="12,000 models and 12,000 samples are too large"):
        poqi.agree(crowd, sample="task", model="worker", number="size")


def test_words_beside_numbers_stay_answers() -> None:
    votes = [[1, "cat", 2, "dog"]] * 3 + [[1, "cat", 2, "cat"]]
    assert [*map(str, poqi.agree(votes).answers)] == ["1", "cat", "2", "dog"]
