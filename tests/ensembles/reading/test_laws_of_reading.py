"""Five laws of the reader, tried on random answers in the common layouts."""

import re
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import NamedTuple

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.ensembles.helpers.read_files import vote_on
from tests.soaking import seed_range

CLASSES = (("cat", "dog", "fox", "owl"), ("no", "yes"), (0, 1, 2), ("A", "B", "C", "D", "E"))
MODELS = ("resnet", "vgg", "vit", "swin", "bert", "svm", "knn")

Said = dict[str, dict[str, object]]
"""Model -> sample -> answer."""

Vote = poqi.Agreement | poqi.AgreedNumbers


def seeds(ci: int, soak: int) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("seed", seed_range(ci, soak))


class World:
    """Random answers of four to seven models; each has a table with a row for each sample."""

    def __init__(self, seed: int, kind: str | None = None) -> None:
        self.random, numbers = Random(seed), np.random.default_rng(seed)
        self.kind = kind or ("votes", "scores", "votes", "tags", "scores", "numbers")[seed % 6]
        self.classes = self.random.choice(CLASSES)
        count, width = self.random.choice([12, 36, 60]), len(self.classes)
        self.samples = [f"{number}.jpg" for number in numbers.permutation(900)[:count]]
        self.truth = numbers.integers(width, size=count)
        if seed % 3 == 0:  # A balanced test set that is sorted by class.
            self.truth = np.sort(np.arange(count) % width)
        self.tables, self.said = {}, {}
        for model in MODELS[: self.random.randint(4, 7)]:
            scores = np.exp(2.5 * np.eye(width)[self.truth] + numbers.normal(size=(count, width)))
            scores = (scores / scores.sum(axis=1, keepdims=True)).round(5)
            said = [str(self.classes[best]) for best in scores.argmax(axis=1)]
            cells = dict(zip(map(str, self.classes), scores.T, strict=True))
            if self.kind == "votes":
                cells = {"prediction": [self.classes[best] for best in scores.argmax(axis=1)]}
            elif self.kind == "numbers":
                cells = {"price": (100 * scores[:, 0] + 0.5).round(2)}
                said = cells["price"].tolist()
            elif self.kind == "tags":
                said = [{*map(str, np.array(self.classes)[row > 0.5])} for row in scores]
            self.tables[model] = pd.DataFrame({"image": self.samples, **cells})
            self.said[model] = dict(zip(self.samples, said, strict=True))

    @property
    def values(self) -> list[str]:
        """The columns with the answers."""
        return [*next(iter(self.tables.values())).columns[1:]]

    @property
    def named_kind(self) -> str | None:
        """The kind that a user must name, as for tags and numbers."""
        return {"tags": "multilabel", "numbers": "numbers"}.get(self.kind)

    def read(self, source: object, **keys: object) -> Vote:
        """Say no more than the kind of tags and numbers, unless there are ``keys``."""
        return vote_on(source, kind=self.named_kind, **keys)


class Layout(NamedTuple):
    """Tables by the name of their file, and the keys of the schema that describes them."""

    tables: dict[str, pd.DataFrame]
    keys: dict[str, object]


def role_of(world: World) -> dict[str, object]:
    role = {"votes": "answer", "numbers": "number"}.get(world.kind, world.kind)
    return {"sample": "image", role: world.values if len(world.values) == 1 else "{class}"}


def each_by_itself(world: World) -> Layout:
    return Layout(world.tables, role_of(world))


def one_below_the_other(world: World) -> Layout:
    tables = [table.assign(model=name) for name, table in world.tables.items()]
    return Layout(
        {"all": pd.concat(tables, ignore_index=True)}, role_of(world) | {"model": "model"}
    )


def side_by_side(world: World) -> Layout:
    if len(world.values) > 1:
        return one_below_the_other(world)
    columns = {
        name: table.drop_duplicates("image").set_index("image").iloc[:, 0].reindex(world.samples)
        for name, table in world.tables.items()
    }
    role = "answer" if world.kind == "votes" else "number"
    return Layout(
        {"all": pd.DataFrame(columns).reset_index()}, {"sample": "image", role: "{model}"}
    )


LAYOUTS = (each_by_itself, one_below_the_other, side_by_side, each_by_itself)


def saved(layout: Layout, folder: Path, ending: str = "csv") -> Path:
    folder.mkdir()
    for name, table in layout.tables.items():
        if ending == "csv":
            table.to_csv(folder / f"{name}.csv", index=False)
        else:
            table.to_json(folder / f"{name}.jsonl", orient="records", lines=True)
    return folder


def in_python(layout: Layout) -> object:
    return layout.tables.get("all", layout.tables)


def said_in(vote: Vote) -> Said:
    """Return what each model was understood to say."""

    def named(label: np.ndarray) -> object:
        if isinstance(vote, poqi.AgreedNumbers):
            return None if np.isnan(label) else float(label)
        if vote.labels_of_sets:
            return {str(vote.labels_of_sets[tag]) for tag in np.flatnonzero(label == 1)}
        return None if label < 0 else str(vote.classes[label] if vote.classes else label)

    return {
        model: {
            sample: answer
            for sample, answer in zip(vote.samples, map(named, labels), strict=True)
            if answer is not None
        }
        for model, labels in zip(vote.nodes, vote.predictions, strict=True)
    }


def laid_out(world: World) -> Layout:
    return world.random.choice(LAYOUTS)(world)


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(2, 24)
def test_one_door_and_what_releases_read(seed: int, tmp_path: Path) -> None:
    """Files and data frames give the answers that were written, with a schema and without."""
    world = World(seed)
    layout = laid_out(world)
    for source in (
        saved(layout, tmp_path / "data", world.random.choice(["csv", "jsonl"])),
        in_python(layout),
    ):
        for keys in {}, layout.keys:
            assert said_in(world.read(source, **keys)) == world.said


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(2, 24)
def test_order_means_nothing(seed: int, tmp_path: Path) -> None:
    world = World(seed)
    layout = laid_out(world)
    names = world.random.sample([*layout.tables], len(layout.tables))
    mixed = {
        name: layout.tables[name]
        .sample(frac=1, random_state=number)
        .sample(frac=1, axis=1, random_state=seed + number)
        for number, name in enumerate(names)
    }
    layout = layout._replace(tables=mixed)
    for source in saved(layout, tmp_path / "data"), in_python(layout):
        assert said_in(world.read(source)) == world.said


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(2, 24)
def test_the_printed_schema_reads_the_same(
    seed: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = World(seed)
    if seed % 2 and world.kind != "tags":
        for table in world.tables.values():
            table["y_true"] = (
                np.array(world.classes)[world.truth] if world.kind != "numbers" else 1.5
            )
    folder = saved(each_by_itself(world) if seed % 2 else laid_out(world), tmp_path / "data")
    assert said_in(world.read(folder)) == world.said
    command = ["evaluate", "--profile", "hardened", "--outputs", str(folder)]
    assert main([*command, *(["--kind", world.named_kind] if world.named_kind else [])]) == 0
    report, guess = re.split("This schema is a guess.*", capsys.readouterr().out)
    (tmp_path / "schema.toml").write_text(guess.partition("\n\n")[0])
    assert main([*command, "--schema", str(tmp_path / "schema.toml")]) == 0
    again, schema = capsys.readouterr().out.split("The data was read by this schema:")
    options = re.compile(r" --(schema|kind) \S+$", re.M)  # A suggested command repeats them.
    # Their length decides whether the remarks stand above the accuracies, or below.
    assert {*options.sub("", schema).strip().split("\n\n")} == {
        *options.sub("", guess).strip().split("\n\n")
    }
    assert re.sub("time: .*\n", "", again) == re.sub("(layout|time): .*\n", "", report)
    assert said_in(vote_on(folder, schema=tmp_path / "schema.toml")) == world.said


ODD = (
    1.01,
    -3,
    -1,
    np.nan,
    np.inf,
    1e300,
    2**31 - 1,
    None,
    "",
    "Cat",
    "zebra",
    "0,5",
    "image",
    [1, 2],
    {"a": {}},
)


def with_cells(table: pd.DataFrame, random: Random, share: float) -> pd.DataFrame:
    """Replace a share of the answers, and at least one, by the same odd value."""
    table, odd = table.astype(object), random.choice(ODD)
    cells = [(row, column) for row in range(len(table)) for column in range(1, table.shape[1])]
    for cell in random.sample(cells, max(1, int(share * len(cells)))):
        table.iat[cell] = odd
    return table


LIES: tuple[Callable[[pd.DataFrame, Random], pd.DataFrame], ...] = (
    lambda table, random: with_cells(table, random, 0),
    lambda table, random: with_cells(table, random, 0),
    lambda table, random: with_cells(table, random, 0.4),
    lambda table, random: with_cells(table, random, 1),
    lambda table, random: table[: random.choice([0, 1, len(table) - 1])],
    lambda table, random: pd.concat([table, table.assign(image=table.image.to_numpy()[::-1])]),
    lambda table, random: pd.concat([table, table.assign(image="new " + table.image)]),
    lambda table, random: table.assign(image="other " + table.image),
    lambda table, random: table.iloc[::-1, [0, *range(table.shape[1] - 1, 0, -1)]],
)


def others_are_as_before(vote: Vote, world: World, liar: str) -> bool:
    said = said_in(vote)
    said.pop(liar, None)
    return said == {model: own for model, own in world.said.items() if model != liar}


@pytest.mark.slow
def test_a_liars_table_without_a_row_that_can_be_read_stops_nothing(tmp_path: Path) -> None:
    test_a_liar_cannot_use_the_reader(20_261_363, tmp_path)


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(5, 180)
def test_a_liar_cannot_use_the_reader(seed: int, tmp_path: Path) -> None:
    world = World(seed)
    keys, liar = role_of(world), world.random.choice([*world.tables][:2])
    world.tables[liar] = world.random.choice(LIES)(world.tables[liar], world.random)
    layout = laid_out(world)
    folder = saved(layout, tmp_path / "data", world.random.choice(["csv", "jsonl"]))
    for source in folder, in_python(layout):
        for keys in layout.keys, {}:
            assert others_are_as_before(world.read(source, **keys), world, liar)


@pytest.mark.slow  # Tries many drawn inputs.
@seeds(1, 12)
def test_a_liar_cannot_stop_the_vote_with_its_file(seed: int, tmp_path: Path) -> None:
    world = World(seed)
    layout = each_by_itself(world)
    path = saved(layout, tmp_path / "data") / "resnet.csv"
    text = path.read_bytes()
    many = b"image,a,b,c,d,e\n" + b"".join(f"{n},x,x,x,x,x\n".encode() for n in world.samples)
    for lie in (
        b"",
        b"\xff\x00\xfe",
        text[: len(text) // 2],
        text.partition(b"\n")[2],
        text.replace(b",", b",,"),
        many,
    ):
        path.write_bytes(lie)
        for keys in layout.keys, {}:
            vote = world.read(path.parent, **keys)
            assert others_are_as_before(vote, world, "resnet"), lie[:40]


SCORES = np.eye(3)[[0, 1, 2, 1, 0, 2]] * 0.7 + 0.1

HONEST = {
    "scores": SCORES,
    "logits": np.log(SCORES) + 1,
    "sigmoids": SCORES[:, 0],
    "numbers of classes": [7, 5, 7, 7, 5, 3],
    "names": ["cat", "dog", "cat", "cat", "dog", "fox"],
    "pipelines": [[{"label": f"c{n}", "score": p} for n, p in enumerate(row)] for row in SCORES],
    "sets": [{"cat"}, {"cat", "dog"}, set(), {"dog"}, {"cat"}, {"fox"}],
}

WHOLE_LIES = (
    None, "cat", [], {}, object(), [None] * 6, [object()] * 6, [-1] * 6, [2**31 - 2] * 6,
    [1.01] * 6,
    ["CAT", "Cat", "cAt", "DOG", "dog", "Dog"], [[1], [1, 2]] * 3, [{"label": 1}] * 6, [{1, 2}] * 6,
    np.full((6, 3), np.nan), np.full((6, 3), -3.0), np.ones((6, 5000)), np.ones((6, 3, 3)),
    np.ones(7), np.full((6, 2, 2), "cat"),
    pd.DataFrame({"x": [1] * 6, "y": ["a"] * 6}), {"a": "cat"},
    [{"boxes": [[0, 0, 1, 1]] * 10_000, "labels": [1] * 10_000}] * 6,
)  # fmt: skip


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("honest", HONEST.values(), ids=HONEST)
def test_whatever_one_model_returns_in_python_the_vote_goes_on(honest: object) -> None:
    expected = poqi.agree([honest] * 4).answers.tolist()
    for lie in WHOLE_LIES:
        assert vote_on([lie, honest, honest, honest]).answers.tolist() == expected, repr(lie)[:80]


def test_an_invalid_answer_abstains_with_a_warning() -> None:
    lie = SCORES.copy()
    lie[1, 0] = 1.01
    for kind, problem in (None, "a number above 1"), ("multilabel", "1.01 for a tag in row 1"):
        with pytest.warns(UserWarning, match=f"node 3 has {problem}"):
            result = poqi.agree([SCORES, SCORES, SCORES, lie], kind=kind)
        assert np.count_nonzero(result.predictions < 0) == 1
