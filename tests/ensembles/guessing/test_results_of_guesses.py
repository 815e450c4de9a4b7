"""A wrong guess gives itself away by its votes, whatever the columns are called."""

import json
from collections.abc import Callable
from pathlib import Path
from random import Random

import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    models_in,
    offered_for,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

Columns = dict[str, list[object]]

LABELS = (["cat", "dog", "fox"], [0, 1], [0, 1, 2, 3], [*"ABCD"])

SEEDS = pytest.mark.parametrize("seed", seed_range(ci=1, soak=16))


def word(random: Random) -> str:
    return "".join(random.choices("bcdfghjklmnpqrstvwz", k=6))


def drawn(random: Random, models: int, rows: int = 300) -> tuple[Columns, list[object]]:
    """Return the votes of models with meaningless names, and the true labels."""
    labels = random.choice(LABELS)
    truth = random.choices(labels, k=rows)
    return {
        word(random): [true if random.random() < 0.7 else random.choice(labels) for true in truth]
        for _ in range(models)
    }, truth


def saved(columns: Columns, path: Path) -> Path:
    rows = len(next(iter(columns.values())))
    pd.DataFrame({"id": [f"s{row}" for row in range(rows)], **columns}).to_csv(path, index=False)
    return path


def wrong(labels: list[object]) -> list[object]:
    classes = sorted({*labels})
    return [classes[classes.index(label) - 1] for label in labels]


@pytest.mark.slow
@SEEDS
def test_steady_voters_are_doubted(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, truth = drawn(random, random.randint(2, 4), 40)
    steady = {word(random): [truth[0]] * 40 for _ in range(len(votes) + random.randint(1, 3))}
    for given in saved(votes | steady, tmp_path / "a.csv"), pd.DataFrame(steady | votes):
        assert {*as_guessed(given).nodes} == {*votes, *steady}
        assert "most voters never vary" in doubt_about(given)


def test_counters_beside_a_list_of_annotations_do_not_vote(tmp_path: Path) -> None:
    votes, _ = drawn(Random(0), 3, 30)
    tasks = [
        {"id": f"s{row}", "predictions": 0, "pred_count": 0, "skips": 0}
        | {"work": [{"by": name, "said": own[row]} for name, own in votes.items()]}
        for row in range(30)
    ]
    (tmp_path / "a.json").write_text(json.dumps(tasks))
    inside, _ = offered_for(tmp_path / "a.json", "skips hardly vary")
    result = vote_on(tmp_path / "a.json", schema=inside)
    assert [*map(str, result.answers)] == [*map(str, vote_on(votes).answers)]


TWINS: dict[str, Callable[[Random, object], object]] = {
    "copy": lambda random, vote: vote,
    "raw": lambda random, vote: f"{vote}!" if random.random() < 0.2 else vote,
    "gaps": lambda random, vote: None if random.random() < 0.1 else vote,
}


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.each_value
@SEEDS
@pytest.mark.parametrize("twin", TWINS)
@pytest.mark.parametrize("doubled", [1, 3])
def test_no_model_votes_twice_unseen(seed: int, twin: str, doubled: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, _ = drawn(random, 3 if doubled > 1 else 4, 60 if doubled > 1 else 400)
    twins = {
        word(random): [TWINS[twin](random, vote) for vote in own]
        for own in [*votes.values()][:doubled]
    }
    path = saved(
        dict(random.sample([*(votes | twins).items()], len(votes | twins))), tmp_path / "a.csv"
    )
    if doubled > 1:
        parsed, every = offered_for(path, "one model may vote twice")
        # With the raw twins as voters, their spellings would stop the vote.
        assert {*every["answer"]} == ({"?"} if twin == "raw" else {*votes, *twins})
        assert sorted((votes | twins)[name] for name in parsed["answer"]) == sorted(votes.values())
    else:
        said = doubt_about(path).partition("\n")[0] or " ".join(vote_and_warnings(path)[1])
        assert "vote twice" in said or "both vote" in said
        assert all(name in said and name in as_guessed(path).nodes for name in twins)
    classes = sorted({vote for own in (votes | twins).values() for vote in own if vote})
    assert vote_on(path, answer=[*votes, *twins], classes=classes).nodes == (*votes, *twins)


@pytest.mark.slow
def test_raw_texts_and_the_answers_parsed_from_them_are_one_model(tmp_path: Path) -> None:
    random = Random(1)
    columns = {}
    for _ in range(3):
        parsed = ["ABCD"[row % 4] if random.random() < 0.7 else "A" for row in range(60)]
        columns |= {word(random): parsed, word(random): [f"The answer is {one}" for one in parsed]}
    for given in saved(columns, tmp_path / "a.csv"), pd.DataFrame(columns), columns:
        parsed, _ = offered_for(given, "one model may vote twice", kind="texts")
        assert vote_on(given, schema=parsed).nodes == (*columns,)[::2]


@pytest.mark.slow  # Tries many drawn inputs.
@SEEDS
def test_models_that_are_alike_for_good_reasons_pass(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, truth = drawn(random, random.randint(4, 7), random.choice([15, 60, 300]))
    one, other, *_ = votes
    steady = dict.fromkeys(votes, truth[:1] * len(truth))
    for changed in (
        {},
        dict.fromkeys(votes, truth),
        {one: truth, other: truth},
        {one: wrong(truth), other: wrong(truth)},
        dict.fromkeys(votes, truth) | {one: wrong(truth), other: wrong(truth)},
        {one: steady[one]},
        steady,
        steady | {one: [wrong(truth)[0], *steady[one][1:]]},
    ):
        # The option settles the layout, and leaves the check of the result in force.
        path = saved(votes | changed, tmp_path / "a.csv")
        report = report_on(path, "--kind", "votes", "--models-in", "columns")
        assert models_in(report) == [*votes]


@pytest.mark.slow  # Tries many drawn inputs.
@SEEDS
@pytest.mark.parametrize("shuffled", [1, 3])
def test_a_key_by_which_models_disagree_is_asked_about(
    seed: int, shuffled: int, tmp_path: Path
) -> None:
    random = Random(seed)
    votes, _ = drawn(random, 3)
    key = word(random)
    for number, (name, own) in enumerate(votes.items()):
        clicks = random.sample(range(500, 800), 300) if number < shuffled else range(500, 800)
        table = pd.DataFrame({"id": clicks, key: [f"t{row}" for row in range(300)], "label": own})
        table.to_csv(tmp_path / f"{name}.csv", index=False)
    offers = offered_for(tmp_path, f"far better if {key} names the samples, and not id")
    assert [schema["sample"] for schema in offers] == [key, "id"]
    assert "far better" in refusal_of(tmp_path, "--usecols", "label")
    assert len(vote_on(tmp_path, sample="id").answers) == 300


@pytest.mark.slow
@SEEDS
def test_row_numbers_of_sorted_files_are_no_better_key(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, _ = drawn(random, 3, 100)
    for name, own in votes.items():
        table = pd.DataFrame({"id": [f"s{row}" for row in range(100)], "label": own})
        table = (
            table.sort_values("label")
            if seed % 2 == 0
            else table.sample(frac=1, random_state=random.randrange(99))
        )
        table.reset_index(drop=True).to_csv(tmp_path / f"{name}.csv")
    assert {*vote_on(tmp_path).samples} == {f"s{row}" for row in range(100)}
