"""Every guess passes one check; otherwise PoQI lists the fields, and offers schemas that work."""

import json
import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.read_files import doubt_about, offered_for, vote_on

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


def question_about(answers: object, doubt: str, least: int = 2) -> str:
    with pytest.raises(ValueError, match=doubt) as question:
        poqi.agree(answers)
    assert re.search(r"field +values +examples", str(question.value))
    offers = [one for one in offered_for(answers) if one.get("answer") != "?"]
    assert len(offers) >= least
    for schema in offers:
        vote_on(answers, schema=schema)
    return str(question.value)


@pytest.mark.slow  # Tries many forms of input.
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


@pytest.mark.slow
def test_a_note_with_numbers_does_not_beat_the_answers_of_a_crowd(tmp_path: Path) -> None:
    rows = [
        (task, "Batch:12;Form:98;", f"{task}{name}", name, PETS[VOTES[number, row]])
        for row, task in enumerate(IDS)
        for number, name in enumerate(MODELS)
    ]
    columns = ["HITId", "Note", "AssignmentId", "WorkerId", "Answer.pet"]
    pd.DataFrame(rows, columns=columns).to_csv(tmp_path / "batch.csv", index=False)
    question = question_about(tmp_path / "batch.csv", "the answers may be in Answer.pet", least=1)
    assert re.search(r"Answer\.pet +3 +(cat|dog|fox), ", question)


@pytest.mark.slow
def test_a_mean_of_the_models_is_no_model(tmp_path: Path) -> None:
    models = dict(zip(MODELS, SHARES.round(9), strict=True))
    assert poqi.agree(file_of(tmp_path, **models, avg=SHARES.mean(axis=0).round(9))).nodes == MODELS
    ratings = dict(zip(MODELS, VOTES, strict=True))
    with pytest.raises(ValueError, match="avg seems to be a mean"):
        poqi.agree(pd.DataFrame(ratings).assign(avg=VOTES.mean(axis=0)), kind="numbers")
    blend = ([0.4, 0.3, 0.2, 0.1] @ SHARES).round(4)
    question_about(file_of(tmp_path, blend=blend, **models), "blend in .* seems to be a mean")


@pytest.mark.slow
def test_true_labels_are_not_taken_for_answers_in_any_order_of_rows(tmp_path: Path) -> None:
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
    assert offered_for(tmp_path)[0]["answer"] == "runs/0/said"
    assert re.search(r"runs/\*/said +3 ", question)


@pytest.mark.slow
def test_numbers_whose_order_never_changes_are_no_scores(tmp_path: Path) -> None:
    places = folder_of(tmp_path, lambda n: {"lat": 40 + SHARES[n], "lon": SHARES[n] - 70})
    question_about(places, "give one answer to all samples in lat, lon", least=1)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:no vote for y")
def test_a_model_cannot_give_itself_more_votes_without_a_word(tmp_path: Path) -> None:
    scores = np.eye(3)[TRUE] * 0.7 + 0.1
    for name in MODELS[:3]:
        np.savez(tmp_path / f"{name}.npz", scores=scores)
    np.savez(tmp_path / "joe.npz", **dict.fromkeys("vwxyz", scores[::-1]))
    question_about(tmp_path, "joe.npz would have 5 of the 8 votes")
    table = pd.DataFrame(dict.fromkeys("xyz", PETS[TRUE[::-1]]))
    with pytest.warns(UserWarning, match="joe has no vote"):
        result = poqi.agree(dict.fromkeys(MODELS[:3], PETS[TRUE]) | {"joe": table})
    assert (result.nodes, result.answers.tolist()) == (MODELS, PETS[TRUE].tolist())


@pytest.mark.slow
def test_one_file_has_one_vote_beside_others(
    tmp_path: Path,
) -> None:
    def rows_of(*names: str) -> pd.DataFrame:
        return pd.concat(
            pd.DataFrame({"id": IDS, "model": name, "answer": PETS[VOTES[ord(name[0]) % 4]]})
            for name in names
        )

    for name in MODELS[:3]:
        rows_of(name).to_csv(tmp_path / f"{name}.csv", index=False)
    rows_of(*"vwxyz").to_csv(tmp_path / "joe.csv", index=False)
    for given in tmp_path, [tmp_path / "joe.csv", tmp_path / "ann.csv"]:
        with suppress(ValueError):
            assert {*vote_on(given).nodes} <= {*MODELS}
    for name in MODELS:
        (tmp_path / f"{name}.csv").unlink()
    pd.DataFrame({"id": IDS, "answer": PETS[VOTES[0]]}).to_csv(tmp_path / "ann.csv", index=False)
    for lies in [VOTES[1]] * 3, (VOTES[1:] + 1) % 3:
        file_of(tmp_path, **dict(zip("uvw", PETS[lies], strict=True)))
        question_about(tmp_path, "all.csv would have 3 of the 4 votes")
    file_of(tmp_path, **dict(zip("uvw", PETS[VOTES[1:]], strict=True)))
    with pytest.warns(UserWarning, match="all.csv has 3 of the 4 votes"):
        assert len(poqi.agree(tmp_path).nodes) == 4


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("honest", [PETS, np.arange(3)], ids=["words", "numbers"])
@pytest.mark.parametrize("lies", [np.array([*"xyz"]), np.arange(5, 8), np.array([0.1, 0.6, 0.9])])
def test_two_columns_never_push_out_four(
    tmp_path: Path, honest: np.ndarray, lies: np.ndarray
) -> None:
    columns = [*zip(MODELS, honest[VOTES], strict=True), *((name, lies[TRUE]) for name in "mn")]
    for order in columns, columns[::-1]:
        for given in pd.DataFrame(dict(order)), file_of(tmp_path, **dict(order)):
            with suppress(ValueError):
                assert {*vote_on(given).nodes} >= {*MODELS}


@pytest.mark.slow
def test_more_flags_than_models_do_not_stop_the_vote(tmp_path: Path) -> None:
    flags = np.random.default_rng(1).choice(["yes", "no"], (6, 40))
    names = ["smoker", "insured", "married", "urban", "retired", "vegan"]
    columns = dict(zip([*MODELS, *names], [*PETS[VOTES], *flags], strict=True))
    assert poqi.agree(file_of(tmp_path, **columns)).nodes == MODELS


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("key", ["tweet", "filename"])
@pytest.mark.parametrize("numbered", [False, True])
def test_a_key_that_differs_between_models_does_not_split_samples(
    tmp_path: Path, key: str, numbered: bool
) -> None:
    true = np.random.default_rng(1).integers(3, size=120)
    for number, name in enumerate(MODELS):
        texts = [
            f"see #{row}" if row % 4 == 0 or number < 2 else f"see {row}" for row in range(120)
        ]
        said = np.where(np.arange(120) % 9 == number, 0, true)
        table = pd.DataFrame({key: texts, "prediction": PETS[said]})
        if numbered:
            table = table.sample(frac=1, random_state=number)
        table.to_csv(tmp_path / f"{name}.csv", index=numbered)
    question_about(tmp_path, f"{key} differs .* 210 samples in place of 120")


@pytest.mark.slow
def test_a_few_split_samples_are_doubted_unless_the_key_is_an_id(tmp_path: Path) -> None:
    for key in "tweet", "id":
        for number, name in enumerate(MODELS[:3]):
            names = [*IDS[:-1], "caf\u00e9" if number else "cafe"]
            table = pd.DataFrame({key: names, "prediction": PETS[VOTES[number]]})
            table.to_csv(tmp_path / f"{name}.csv", index=False)
        assert ("41 samples in place of 40" in doubt_about(tmp_path)) == (key == "tweet")


@pytest.mark.parametrize("write", [list, str, lambda row: "|".join(map(str, row))])
def test_the_mean_of_votes_in_a_cell_is_no_model(write: Callable[[list[int]], object]) -> None:
    votes = (VOTES.T > 0).astype(int)
    table = pd.DataFrame({"said": [*map(write, votes.tolist())], "p_yes": votes.mean(axis=1)})
    with pytest.raises(ValueError, match="seems to have only one model"):
        poqi.agree(table.assign(p_no=1 - table.p_yes))


@pytest.mark.slow
def test_reaction_times_are_not_advised_as_logits(tmp_path: Path) -> None:
    trials = folder_of(tmp_path, lambda n: {"rt": 0.6 + SHARES[n], "response": PETS[VOTES[n]]})
    assert re.search(r"response +3 ", question_about(trials, "nothing shows that it scores"))
    assert "response" in [schema.get("answer") for schema in offered_for(trials)]


@pytest.mark.slow
def test_one_model_is_asked_about_or_warned_of(tmp_path: Path) -> None:
    question_about(file_of(tmp_path, ratings=[*map(str, (VOTES.T - 1).tolist())]), "only one model")
    with pytest.warns(UserWarning, match="has only one model"):
        poqi.agree(file_of(tmp_path, cat=SHARES[0], dog=1 - SHARES[0]))


@pytest.mark.slow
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


@pytest.mark.slow_after_first
@pytest.mark.each_value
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
