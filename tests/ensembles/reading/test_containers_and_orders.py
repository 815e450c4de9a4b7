"""Equal votes give equal answers in any container, in the order of the rows, or PoQI asks."""

import csv
import json
from collections.abc import Callable
from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import polars as pl
import pytest

import poqi
from tests.ensembles.helpers.read_files import refusal_of, report_on, vote_on
from tests.soaking import seed_range

Columns = dict[str, list[object]]

LABELS = (("cat", "dog", "fox"), ("no", "yes"), (0, 1, 2), (0, 1), (1, 2, 3, 4, 5), (*"ABCD",))
MODELS = (
    ("ann", "bob", "cem", "dee", "eli", "fay", "gus"),
    tuple(f"model_{number}" for number in range(7)),
    ("resnet", "vgg", "vit", "swin", "bert", "svm", "knn"),
)
WORDS = ("rain", "late", "bus", "again", "lovely", "great", "queue", "monday", "coffee", "cold")


def seeds(ci: int, soak: int) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("seed", seed_range(ci, soak))


def drawn_votes(random: Random) -> tuple[Columns, list[object]]:
    """Return the votes of three to seven models, some with gaps, and the true labels."""
    labels = random.choice(LABELS)
    truth = [random.choice(labels) for _ in range(random.choice([12, 30, 90]))]
    gaps = random.choice([0, 0, 0.15])

    def vote(true: object) -> object:
        if random.random() < gaps:
            return None
        return true if random.random() < 0.7 else random.choice(labels)

    models = random.choice(MODELS)[: random.randint(3, 7)]
    return {model: [*map(vote, truth)] for model in models}, truth


def other_columns(random: Random, truth: list[object]) -> Columns:
    """Return some of an id, a time, a text and the true label."""
    rows = range(len(truth))
    ids = [[*rows], [row + 1 for row in rows], random.sample(rows, len(rows))]
    ids.append([f"{number}.png" for number in random.sample(range(999), len(rows))])
    times = [
        [round(random.uniform(0.2, 9), 3) for _ in rows],
        [round(random.random(), 3) for _ in rows],
        [random.randint(300, 9000) for _ in rows],
        [f"2024-03-{1 + row // 24:02} {row % 24:02}:15:00" for row in rows],
    ]
    texts = [" ".join(random.sample(WORDS, 6)) for _ in rows]
    columns = [
        (random.choice(["id", "image", "item", "uuid", "post"]), random.choice(ids)),
        (random.choice(["time", "seconds", "rt", "created"]), random.choice(times)),
        (random.choice(["text", "sentence", "tweet", "comment"]), texts),
        (random.choice(["truth", "gold", "label", "y_true"]), truth),
    ]
    return dict(random.sample(columns, random.choice([0, 1, 1, 1, 2, 4])))


def shuffled(columns: Columns, random: Random) -> Columns:
    return dict(random.sample([*columns.items()], len(columns)))


def records(columns: Columns) -> list[dict[str, object]]:
    return [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]


def masked(cells: list[object]) -> np.ma.MaskedArray:
    """Hide another answer under each gap."""
    hidden = next(cell for cell in cells if cell is not None)
    filled = [hidden if cell is None else cell for cell in cells]
    return np.ma.masked_array(filled, [cell is None for cell in cells])


def as_csv(columns: Columns, folder: Path) -> Path:
    with (folder / "votes.csv").open("w", newline="") as file:
        csv.writer(file).writerows([columns, *zip(*columns.values(), strict=True)])
    return folder / "votes.csv"


def as_json_lines(columns: Columns, folder: Path) -> Path:
    (folder / "votes.jsonl").write_text("\n".join(map(json.dumps, records(columns))))
    return folder / "votes.jsonl"


CONTAINERS: dict[str, Callable[[Columns, Path], object]] = {
    "pandas": lambda columns, _: pd.DataFrame(columns),
    "polars": lambda columns, _: pl.DataFrame(columns),
    "lists": lambda columns, _: columns,
    "arrays": lambda columns, _: {name: np.array(own) for name, own in columns.items()},
    "series": lambda columns, _: {name: pd.Series(own) for name, own in columns.items()},
    "masked arrays": lambda columns, _: {name: masked(own) for name, own in columns.items()},
    "records": lambda columns, _: records(columns),
    "CSV": as_csv,
    "JSON Lines": as_json_lines,
}


def answers_of(given: object, **keys: object) -> list[str] | None:
    """Return the agreed answers as texts; None if PoQI asks."""
    try:
        answers = vote_on(given, **keys).answers.tolist()
    except ValueError:
        return None
    return [str(answer).removesuffix(".0") for answer in answers]


def assert_that_the_command_decides_alike(path: Path, answers: list[str] | None) -> None:
    if answers is None:
        assert refusal_of(path)
        return
    report_on(path, "--save-labels", path.parent / "agreed.csv")
    saved = pd.read_csv(path.parent / "agreed.csv", dtype=str, keep_default_na=False)
    assert [label or "None" for label in saved.agreed_label] == answers


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(1, 125)
def test_a_column_for_each_model(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, truth = drawn_votes(random)
    expected = answers_of([*votes.values()])
    assert expected is not None
    columns = shuffled(votes | other_columns(random, truth), random)
    for name, contain in CONTAINERS.items():
        given = contain(columns, tmp_path)
        answers = answers_of(given)
        assert answers in (expected, None), (name, [*columns])
        assert answers_of(given, answer=[*votes]) == expected, name
        if isinstance(given, Path):
            assert_that_the_command_decides_alike(given, answers)


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(1, 30)
def test_a_row_for_each_answer(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    votes, truth = drawn_votes(random)
    others = other_columns(random, truth)
    others = {name: own for name, own in others.items() if name not in ("label", "id", "item")}
    tasks = random.sample(range(len(truth)), len(truth))
    tasks = random.choice([tasks, [f"t{task}" for task in tasks]])
    # Each task has a row for all workers, so that the same samples and models are in every form.
    rows = [
        {"task": task, "worker": worker, "label": own[row]}
        | {name: cells[row] for name, cells in others.items()}
        for row, task in enumerate(tasks)
        for worker, own in random.sample([*votes.items()], len(votes))
    ]
    columns = shuffled({name: [row[name] for row in rows] for name in rows[0]}, random)
    expected = answers_of([*votes.values()])
    for name, contain in CONTAINERS.items():
        given = contain(columns, tmp_path)
        answers = answers_of(given)
        assert answers in (expected, None), (name, [*columns])
        assert answers_of(given, sample="task", model="worker", answer="label") == expected, name
        if isinstance(given, Path):
            assert_that_the_command_decides_alike(given, answers)


@pytest.mark.slow
@seeds(2, 20)
def test_a_masked_cell_is_no_vote(seed: int) -> None:
    votes, _ = drawn_votes(Random(seed))
    for own in [*votes.values()][1:]:
        own[seed % 12] = None
    arrays = [*map(masked, votes.values())]
    fields = [(name, own.dtype) for name, own in zip(votes, arrays, strict=True)]
    structured = np.ma.masked_all(len(arrays[0]), fields)
    for name, own in zip(votes, arrays, strict=True):
        structured[name] = own
    expected = vote_on([*votes.values()])
    for given in np.ma.stack(arrays), arrays, [*map(list, arrays)], structured:
        result = vote_on(given)
        assert result.answers.tolist() == expected.answers.tolist()
        assert result.cast.tolist() == expected.cast.tolist()


CELLS = {
    "texts": (
        lambda said: {"votes": ",".join(said.values()), "voters": ",".join(said)},
        {"answer": "votes", "model": "voters", "split": ","},
    ),
    "lists": (
        lambda said: {"votes": [*said.values()], "voters": [*said]},
        {"answer": "votes", "model": "voters", "split": ","},
    ),
    "dicts": (lambda said: {"votes": said}, {"answer": "votes/{model}"}),
    "replies": (
        lambda said: {"replies": [{"by": by, "label": label} for by, label in said.items()]},
        {"answer": "replies/*/label", "model": "replies/*/by"},
    ),
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@seeds(1, 12)
@pytest.mark.parametrize("form", CELLS)
def test_voters_in_the_cells_of_a_row(seed: int, form: str, tmp_path: Path) -> None:
    """Each row is a sample, also if nobody has answered it, and also across files."""
    random = Random(seed)
    workers = [f"w{number}" for number in range(random.choice([4, 5, 12]))]
    truth = [random.choice(["cat", "dog", "fox"]) for _ in range(30)]
    sizes = [random.choice([0, 3, 4, 4, 4, 4]) for _ in truth]
    if seed % 2:  # One worker has answered a row alone, and all have answered the others.
        sizes = [len(workers)] * len(truth)
        sizes[random.randrange(30)] = 1
    write, schema = CELLS[form]
    rows = [
        {"id": name, **write(dict.fromkeys(random.sample(workers, size), true))}
        for name, true, size in zip(random.sample(range(30), 30), truth, sizes, strict=True)
    ]
    expected = [true if size else "None" for true, size in zip(truth, sizes, strict=True)]
    (tmp_path / "all.jsonl").write_text("\n".join(map(json.dumps, rows)))
    for given in rows, pd.DataFrame(rows), tmp_path / "all.jsonl":
        for keys in schema, schema | {"sample": "id"}:
            assert answers_of(given, faults=0, **keys) == expected, (type(given), keys)
    parts = [tmp_path / f"part{number}.jsonl" for number in range(3)]
    for number, path in enumerate(parts):
        path.write_text("\n".join(map(json.dumps, rows[10 * number :][:10])))
    for keys in schema, schema | {"sample": "id"}:
        assert answers_of(parts, faults=0, **keys) == expected, keys


@pytest.mark.slow
def test_an_entry_of_a_dict_that_is_no_model_is_named() -> None:
    votes = dict.fromkeys(["ann", "bob", "eve"], ["cat", "dog"] * 10)
    given = votes | {"joe": [f"thought {number}" for number in range(20)]}
    with pytest.warns(UserWarning, match="no vote for joe; if these are models"):
        assert poqi.agree(given).nodes == (*votes,)
    for keys in {"faulty": ["joe"]}, {"faults": 1}, {"weights": [1] * 4}, {"answer": [*given]}:
        assert vote_on(given, **keys).nodes == (*given,)
    named_like_others = votes | {"vit_image": votes["ann"], "low_cost": votes["bob"]}
    assert poqi.agree(named_like_others).nodes == (*named_like_others,)
    senses = dict(zip(["model", "text", "image"], votes.values(), strict=True))
    for given in senses, dict.fromkeys(senses, (0, 1)), dict.fromkeys(senses, (0.2, 0.9, 0.4)):
        assert poqi.agree(given).nodes == (*senses,)
    scores = dict.fromkeys(votes, np.eye(2)[[0, 1, 1]] * 0.8 + 0.1)
    with pytest.warns(UserWarning, match="no vote for labels"):
        assert poqi.agree(scores | {"labels": [0, 1, 0]}).nodes == (*votes,)


@pytest.mark.slow
@pytest.mark.parametrize("container", CONTAINERS)
def test_numbers_of_tasks_and_workers_do_not_vote(container: str, tmp_path: Path) -> None:
    random = Random(0)
    rows = [(task, worker, random.randrange(3)) for task in range(30) for worker in range(5)]
    columns = dict(zip("qwa", map(list, zip(*rows, strict=True)), strict=True))
    answers = answers_of(CONTAINERS[container](columns, tmp_path))
    assert answers in (None, answers_of(columns, sample="q", model="w", answer="a"))


def test_a_masked_pixel_is_no_vote() -> None:
    masks = np.ma.masked_array(np.stack([np.arange(12).reshape(3, 4) % 3] * 4))
    masks[0, 0, 1] = np.ma.masked
    result = poqi.agree(masks, kind="masks")
    assert result.answers.tolist() == masks[1].tolist()
    assert result.support.ravel().tolist() == [4, 3, *[4] * 10]
