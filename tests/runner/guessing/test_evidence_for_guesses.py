"""Every guess and every offer passes one check; otherwise PoQI lists the fields and asks."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi

RANDOM = np.random.default_rng(0)
MODELS = ("ann", "bob", "eve", "joe")
IDS = [f"s{number}" for number in range(40)]
TRUE = RANDOM.integers(3, size=40)
VOTES = np.where(RANDOM.random((4, 40)) < 0.8, TRUE, RANDOM.integers(3, size=(4, 40)))
PETS = np.array(["cat", "dog", "fox"])
SHARES = (RANDOM.uniform(0.2, 0.8, 40) + RANDOM.normal(0, 0.05, (4, 40))).clip(0, 1)


def folder_of(path: Path, fields: Callable[[int], dict[str, object]]) -> Path:
    """Write a table for each model, with the samples and the fields for the model's number."""
    for number, name in enumerate(MODELS):
        pd.DataFrame({"id": IDS, **fields(number)}).to_csv(path / f"{name}.csv", index=False)
    return path


def file_of(path: Path, **fields: object) -> Path:
    pd.DataFrame({"id": IDS, **fields}).to_csv(path / "all.csv", index=False)
    return path / "all.csv"


def question_about(answers: object, doubt: str) -> str:
    with pytest.raises(ValueError, match=doubt) as question:
        poqi.agree(answers)
    assert re.search(r"field +values +examples", str(question.value))
    assert not re.search(r"'scores': |: 1 model", str(question.value)), "this was just doubted"
    return str(question.value)


@pytest.mark.parametrize(
    "fields",
    [
        lambda n: {
            "north": 90 * SHARES[n],
            "south": 88 * SHARES[n - 1],
            "east": 91 * SHARES[n - 2],
        },
        lambda n: {"seconds": SHARES[n]},
        lambda n: {"temperature": 30 * SHARES[n] - 15},
        lambda n: {"marks": [str([int(vote) - 1, 0, n - 2]) for vote in VOTES[n]]},
    ],
)
def test_prices_times_and_ratings_are_not_taken_for_scores(
    tmp_path: Path, fields: Callable[[int], dict[str, object]]
) -> None:
    question_about(folder_of(tmp_path, fields), "nothing shows that they score classes")
    assert poqi.agree(tmp_path, kind="logits").nodes == MODELS


def test_a_note_with_numbers_does_not_beat_the_answers_of_a_crowd(tmp_path: Path) -> None:
    rows = [
        (task, "Batch:12;Form:98;", f"{task}{name}", name, PETS[VOTES[number, row]])
        for row, task in enumerate(IDS)
        for number, name in enumerate(MODELS)
    ]
    columns = ["HITId", "Note", "AssignmentId", "WorkerId", "Answer.pet"]
    pd.DataFrame(rows, columns=columns).to_csv(tmp_path / "batch.csv", index=False)
    question = question_about(tmp_path / "batch.csv", "the answers may be in Answer.pet")
    assert re.search(r"Answer\.pet +3 +(cat|dog|fox), ", question)


def test_a_mean_of_the_models_is_no_model(tmp_path: Path) -> None:
    models = dict(zip(MODELS, SHARES.round(9), strict=True))
    assert poqi.agree(file_of(tmp_path, **models, avg=SHARES.mean(axis=0).round(9))).nodes == MODELS
    ratings = dict(zip(MODELS, VOTES, strict=True))
    with pytest.raises(ValueError, match="avg seems to be a mean"):
        poqi.agree(pd.DataFrame(ratings).assign(avg=VOTES.mean(axis=0)), kind="numbers")
    blend = ([0.4, 0.3, 0.2, 0.1] @ SHARES).round(4)
    question_about(file_of(tmp_path, blend=blend, **models), "blend in .* seems to be a mean")


def test_true_labels_are_not_offered_as_answers_in_any_order_of_rows(tmp_path: Path) -> None:
    for number, name in enumerate(MODELS):
        records = (
            {
                "id": IDS[row],
                "label": PETS[TRUE[row]],
                "runs": [{"said": PETS[VOTES[number, row]]}] * 2,
            }
            for row in RANDOM.permutation(40)
        )
        (tmp_path / f"{name}.jsonl").write_text("\n".join(map(json.dumps, records)))
    question = question_about(tmp_path, "which may be the true labels")
    assert "'answer': 'label'" not in question
    assert re.search(r"runs/0/said +3 ", question)


def test_numbers_whose_order_never_changes_are_no_scores(tmp_path: Path) -> None:
    places = folder_of(tmp_path, lambda n: {"lat": 40 + SHARES[n], "lon": SHARES[n] - 70})
    question_about(places, "give one answer to all samples in lat, lon")


def test_a_model_cannot_give_itself_more_votes_without_a_word(tmp_path: Path) -> None:
    scores = np.eye(3)[TRUE] * 0.7 + 0.1
    for name in MODELS[:3]:
        np.savez(tmp_path / f"{name}.npz", scores=scores)
    np.savez(tmp_path / "joe.npz", **dict.fromkeys("vwxyz", scores[::-1]))
    with pytest.warns(UserWarning, match="joe.npz has 5 of the 8 models"):
        poqi.agree(tmp_path)
    table = pd.DataFrame(dict.fromkeys("xyz", PETS[TRUE[::-1]]))
    with pytest.warns(UserWarning, match="joe has no vote"):
        result = poqi.agree(dict.fromkeys(MODELS[:3], PETS[TRUE]) | {"joe": table})
    assert (result.nodes, result.answers.tolist()) == (MODELS, PETS[TRUE].tolist())


def test_one_model_is_asked_about_or_warned_of(tmp_path: Path) -> None:
    question_about(file_of(tmp_path, ratings=[*map(str, (VOTES.T - 1).tolist())]), "only one model")
    with pytest.warns(UserWarning, match="has only one model"):
        poqi.agree(file_of(tmp_path, cat=SHARES[0], dog=1 - SHARES[0]))


@pytest.mark.parametrize("names", [PETS, np.arange(3), np.arange(3, 6)])
@pytest.mark.parametrize("honest", [2, 3])
def test_models_that_always_agree_all_vote(tmp_path: Path, names: np.ndarray, honest: int) -> None:
    votes = [*VOTES[: 4 - honest], *[TRUE] * honest]
    path = file_of(tmp_path, **{name: names[own] for name, own in zip(MODELS, votes, strict=True)})
    assert poqi.agree(path).nodes == MODELS


CELLS = {
    "numbers": ["[1, 0, 1]", "[0, 0]", "", "[1, null, 1, 0]"],
    "NumPy": ["[1 0 1]", "[0 0]", "[]", "[1, nan, 1, 0]"],
    "Python": ["['1', '0', '1']", "('0', '0')", "[]", "['1', None, '1', '0']"],
    "dicts": ['{"0": 1, "1": 0, "2": 1}', '{"1": 0, "0": 0}', "{}", '{"2": 1, "0": 1, "3": 0}'],
    "plain": ["1,0,1", "0, 0", "", "1,,1,0"],
    "lists": [[1, 0, 1], [0, 0], [], [1, None, 1, 0]],
}


@pytest.mark.parametrize("form", CELLS)
@pytest.mark.parametrize("keys", [{"answer": "votes/{model}"}, {"answer": "votes", "split": ","}])
def test_a_schema_reads_a_list_of_votes_in_a_cell(
    tmp_path: Path, form: str, keys: dict[str, str]
) -> None:
    table = pd.DataFrame({"word": [*"wxyz"], "votes": CELLS[form]})
    table.to_csv(tmp_path / "a.tsv", sep="\t", index=False)
    table.to_json(tmp_path / "a.jsonl", orient="records", lines=True)
    for given in table, tmp_path / "a.tsv", tmp_path / "a.jsonl":
        result = poqi.agree(given, sample="word", faults=0, **keys)
        answers = dict(zip(result.samples, map(str, result.answers), strict=True))
        assert answers == {"w": "1", "x": "0", "y": "None", "z": "1"}, given
        assert sorted(result.cast.tolist()) == [0, 2, 3, 3]


def test_the_voters_can_be_a_list_beside_the_votes() -> None:
    table = pd.DataFrame(
        {"votes": [["a", "a"], ["b", "b"]], "by": [["ann", "bob"], ["eve", "ann"]]}
    )
    result = poqi.agree(table, answer="votes", model="by", split=",")
    assert (result.nodes, result.answers.tolist()) == (MODELS[:3], ["a", "b"])
