"""If a table has a second reading, PoQI offers both as schemas; tables that are close do not."""

from collections.abc import Callable
from pathlib import Path
from random import Random

import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    offered_for,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

Row = dict[str, object]

SEEDS = pytest.mark.parametrize("seed", seed_range(ci=1, soak=12))


def word(random: Random) -> str:
    return "".join(random.choices("bcdfghjklmnpqrstvwz", k=6))


def containers(rows: list[Row], folder: Path) -> list[object]:
    frame = pd.DataFrame(rows)
    frame.to_csv(folder / "all.csv", index=False)
    frame.to_json(folder / "all.jsonl", orient="records", lines=True)
    return [folder / "all.csv", folder / "all.jsonl", frame, frame.to_dict("list")]


def said(random: Random, labels: list[object], tasks: int) -> tuple[list, list[list]]:
    """Return true labels, and three votes on each, of which two are always right."""
    truth = random.choices(labels, k=tasks)
    votes = [[true] * 3 for true in truth]
    for own in votes[::2]:
        own[random.randrange(3)] = random.choice(labels)
    return truth, votes


def assert_that_the_first_offer_is_right(given: object, doubt: str, truth: list) -> None:
    first, guess = offered_for(given, doubt)
    answers = vote_on(given, schema=first).answers
    assert sorted(str(one).strip("[]{}'") for one in answers) == sorted(map(str, truth))
    assert len(vote_on(given, schema=guess).answers)


@pytest.mark.slow  # Tries many drawn inputs.
@SEEDS
@pytest.mark.parametrize(
    ("labels", "cell"),
    [(["good", "bad"], lambda label: [label]), ([0, 1, 2], lambda label: [label]), ([*"abc"], str)],
    ids=["lists", "numbers", "plain"],
)
def test_a_status_does_not_vote_beside_the_choices(
    seed: int, labels: list[object], cell: Callable[[object], object], tmp_path: Path
) -> None:
    random = Random(seed)
    truth, votes = said(random, labels, random.choice([40, 100]))
    choice, rejected = word(random), random.choice([0.02, 0.12])
    rows = [
        {"text": f"message {task}", choice: cell(own[place]), "annotator": name}
        | {"answer": "reject" if random.random() < rejected or task == place else "accept"}
        for place, name in enumerate(["ann", "bob", "eve"])
        for task, own in enumerate(votes)
    ]
    for given in containers(rows, tmp_path):
        assert_that_the_first_offer_is_right(given, "the votes in answer hardly vary", truth)


@pytest.mark.slow  # Tries many forms of input.
@SEEDS
@pytest.mark.parametrize("gold", [0, 0.3, 1])
def test_tasks_by_workers_are_found_whatever_they_are_called(
    seed: int, gold: float, tmp_path: Path
) -> None:
    random = Random(seed)
    truth, votes = said(random, random.choice([["yes", "no"], [1, 2, 3]]), 60)
    task, answer, golden, page, worker = (word(random) for _ in range(5))
    crowd = [word(random) for _ in range(random.choice([3, 12, 40]))]
    rows = [
        {task: f"http://x/{number}.jpg", answer: vote, golden: true if number < 60 * gold else None}
        | {page: f"{name}{number // 20}", worker: name}
        for number, (true, own) in enumerate(zip(truth, votes, strict=True))
        for name, vote in zip(random.sample(crowd, 3), own, strict=True)
    ]
    random.shuffle(rows)
    for given in containers(rows, tmp_path):
        first, *others = offered_for(given)
        assert (first["sample"], first["model"], first["answer"]) == (task, worker, answer)
        answers = vote_on(given, schema=first).answers
        assert others
        assert sorted(map(str, answers)) == sorted(map(str, truth))


@pytest.mark.slow
def test_a_command_offers_schemas_that_can_be_saved(tmp_path: Path) -> None:
    truth, votes = said(Random(0), ["yes", "no"], 30)
    rows = [
        {"query": f"q{n // 6}", "page": f"p{n % 6}", "said": vote, "known": true, "by": f"w{place}"}
        for n, (true, own) in enumerate(zip(truth, votes, strict=True))
        for place, vote in enumerate(own)
    ]
    path = containers(rows, tmp_path)[0]
    offer = refusal_of(path).partition("30 samples ")[2].partition(" #")[0]
    for key in "sample", "model", "answer":
        offer = offer.replace(f" {key} =", f"\n{key} =")
    (tmp_path / "schema.toml").write_text(offer)
    report = report_on(path)
    assert (len(report["outputs"]), report["samples"]) == (3, 30)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "field",
    [
        lambda random, task, label: "abc"[task % 3],
        lambda random, task, label: random.randrange(50, 900),
        lambda random, task, label: random.choice(["high", "low"]),
        lambda random, task, label: [f"It is {label}.", f"{label}!", label][task % 3],
    ],
    ids=["topic", "latency", "confidence", "raw"],
)
def test_other_fields_beside_a_rare_class_are_no_second_reading(
    field: Callable[[Random, int, str], object], tmp_path: Path
) -> None:
    random = Random(0)
    truth, votes = said(random, ["safe"] * 19 + ["harmful"], 100)
    rows = [
        {"id": f"s{task}", "model": name, "label": own[place]}
        | {"other": field(random, task, own[place])}
        for place, name in enumerate(["ann", "bob", "eve"])
        for task, own in enumerate(votes)
    ]
    result, warnings = vote_and_warnings(containers(rows, tmp_path)[0])
    assert (result.answers.tolist(), warnings) == (truth, [])


@pytest.mark.slow
@pytest.mark.parametrize("is_lasting", [False, True])
def test_patients_by_visits_are_no_crowd(is_lasting: bool, tmp_path: Path) -> None:
    truth, votes = said(Random(0), [*"abc"], 90)
    rows = [
        {"patient": f"p{row // 3}", "visit": row % 3}
        | dict(zip(["svm", "knn", "mlp"], votes[row - row % 3 * is_lasting], strict=True))
        for row in range(90)
    ]
    for given in containers(rows, tmp_path):
        assert len(vote_on(given).answers) == len(truth)
