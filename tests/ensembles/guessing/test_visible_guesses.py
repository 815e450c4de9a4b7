"""A guess that may be wrong says so, and tables that are only close to it pass without a word."""

import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from tests.ensembles.helpers.read_files import doubt_about, offered_for, vote_and_warnings, vote_on


def votes_on(truth: np.ndarray, random: np.random.Generator, skill: float = 0.85) -> np.ndarray:
    return np.where(random.random(len(truth)) < skill, truth, random.permutation(truth))


def is_doubted(given: object, words: str, **options: object) -> bool:
    doubt = doubt_about(given, **options)
    assert not doubt or re.search(words, doubt), doubt
    return bool(doubt)


@pytest.mark.slow
@pytest.mark.parametrize("field", ["label", "verdict"])
def test_a_rare_class_votes_beside_a_field_that_follows_the_sample(field: str) -> None:
    random = np.random.default_rng(0)
    truth, level = np.where(np.arange(200) % 16, "safe", "unsafe"), random.integers(4, size=200)
    table = pd.concat(
        pd.DataFrame({"id": range(200), "model": name, "stars": votes_on(level, random)}).assign(
            **{field: np.where(np.arange(200) % 67 == place, "unsafe", truth)}
        )
        for place, name in enumerate(["ann", "bob", "eve"])
    )
    result, warnings = vote_and_warnings(table.reset_index(drop=True))
    assert (result.answers.tolist(), warnings) == (truth.tolist(), [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("north", "south", "lacking", "samples"),
    [
        ("{}.png", "{}", 0, 20),
        ("images/{:03}.JPG", "{:03}.jpg", 0, 20),
        ("{}.png", "{}", 2, 38),
        ("day1/{}.png", "day2/{}.png", 0, 40),
    ],
)
def test_two_teams_spell_their_samples_differently(
    north: str, south: str, lacking: int, samples: int, tmp_path: Path
) -> None:
    for team, spelling, count in ("a", north, 20 - lacking), ("b", south, 20):
        rows = [
            (spelling.format(n + 10 * lacking * (n < lacking and team == "a")), team + model, n % 3)
            for model in "xyz"
            for n in range(count)
        ]
        table = pd.DataFrame(rows, columns=["id", "model", "label"])
        table.to_csv(tmp_path / f"{team}.csv", index=False)
    result, warnings = vote_and_warnings(tmp_path, sample="id", model="model", answer="label")
    assert len(result.answers) == samples
    assert any("count as different samples" in one for one in warnings) == (samples > 20)


@pytest.mark.slow
@pytest.mark.parametrize("doubled", [1, 3])
def test_no_model_votes_twice_from_its_own_file(doubled: int, tmp_path: Path) -> None:
    random = np.random.default_rng(0)
    truth = random.integers(3, size=60)
    for number, name in enumerate(["ann", "bob", "eve"]):
        said = votes_on(truth, random)
        again = said if number < doubled else votes_on(truth, random)
        table = pd.DataFrame({"id": range(60), f"pred_{name}": said, f"raw_{name}": again})
        table.to_csv(tmp_path / f"{name}.csv", index=False)
    if doubled == 1:
        assert "raw_ann: it has the same outputs as" in " ".join(vote_and_warnings(tmp_path)[1])
    else:
        single, _ = offered_for(tmp_path, "one model may vote twice")
        assert vote_on(tmp_path, schema=single).predictions.shape == (3, 60)


@pytest.mark.slow
@pytest.mark.parametrize(("worker", "item"), [("amt_worker_ids", "orig_id"), ("who", "what")])
def test_no_offer_lets_items_vote_on_workers_with_a_habit(worker: str, item: str) -> None:
    random, rows = np.random.default_rng(0), []
    for task in range(200):
        true = random.integers(2)
        asked = [*random.choice(6, 4, replace=False), *6 + random.choice(30, 6, replace=False)]
        rows += [(f"W{who}", f"t{task}", who % 2 if who < 6 else true) for who in asked]
    offers = offered_for(pd.DataFrame(rows, columns=[worker, item, "response"]))
    assert {offer["model"] for offer in offers if "model" in offer} - {"?"} == {worker}


@pytest.mark.slow
def test_no_offer_lets_the_number_of_a_worker_vote() -> None:
    random = np.random.default_rng(0)
    truth = random.integers(3, size=100)
    table = pd.concat(
        pd.DataFrame({"topic": range(100), "grade": votes_on(truth, random, 0.6)}).assign(
            number=who, login=f"w{who}", team=who % 2
        )
        for who in range(4)
    )
    offers = offered_for(table.reset_index(drop=True))
    assert {str(offer["answer"]) for offer in offers} - {"?"} == {"grade"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "are_two"),
    [
        (("hair_{}", "pen_{}"), True),
        (("q1_rater{}", "q2_rater{}"), True),
        (("rater{}_q1", "rater{}_q2"), True),
        (("svm_{}", "knn_{}"), False),
        (("fold1_seed{}", "fold2_seed{}"), False),
    ],
)
def test_two_series_that_agree_as_two(names: tuple[str, str], are_two: bool) -> None:
    random = np.random.default_rng(0)
    truths = random.integers(3, size=(2, 150))
    columns = {
        name.format(number): votes_on(truths[series * are_two], random)
        for series, name in enumerate(names)
        for number in (1, 2, 3)
    }
    assert is_doubted(pd.DataFrame(columns), "two series") == are_two


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("keys", "repeat"),
    [
        ({"id": np.arange(120) // 4}, True),
        ({"sentence": [f"Text {n % 40}" for n in range(120)]}, True),
        ({"id": np.arange(120) + 7, "patient_id": np.arange(120) // 4}, False),
        ({"task": ["sums", "words"] * 60}, False),
    ],
)
def test_ids_that_repeat(keys: dict[str, object], repeat: bool) -> None:
    random = np.random.default_rng(0)
    truth = random.choice([*"abc"], 120)
    table = pd.DataFrame(keys | {name: votes_on(truth, random) for name in ("ann", "bob", "eve")})
    assert is_doubted(table, "120 rows counts as a sample|120 samples have only") == repeat


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("models", "skill", "are_open"), [(3, 0, True), (15, 0, True), (3, 0.7, False)]
)
def test_hundreds_of_numbers_as_classes(models: int, skill: float, are_open: bool) -> None:
    random = np.random.default_rng(0)
    truth = random.integers(20, 900, 400)
    noise = random.integers(-15, 15, (models, 400)) * (random.random((models, 400)) > skill)
    assert is_doubted([*truth + noise], "kind='numbers'") == are_open
    assert not is_doubted([*truth + noise], "kind='numbers'", kind="votes")


@pytest.mark.slow
def test_advice_names_no_column_called_none(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    random = np.random.default_rng(0)
    truth = random.integers(3, size=100)
    table = pd.DataFrame({name: votes_on(truth, random, 0.6) for name in ("svm", "knn", "tree")})
    table = table.map("ABC".__getitem__)
    raw = [f"It is {one}" if row % 2 else one for row, one in enumerate(table.tree)]
    table.assign(raw=raw).to_csv(tmp_path / "a.csv", index=False)
    assert main(["evaluate", "--outputs", str(tmp_path / "a.csv")]) == 2
    assert 'answer = ["svm", "knn", "tree"]' in capsys.readouterr().err
