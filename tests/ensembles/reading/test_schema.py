"""A schema says what files mean; a guess is shown; what libraries return is taken or refused."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.formats.registry import read_tables
from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.reading.containers import answers_of

MODELS = ("ann", "bob", "eve", "joe")
PETS = ["cat", "dog", "dog"]
SCORES = np.array([[0.8, 0.2], [0.3, 0.7], [0.1, 0.9]])
ROWS = [*zip("abc", PETS, SCORES.tolist(), strict=True)]


def lines(*rows: object) -> str:
    return "".join(f"{row if isinstance(row, str) else json.dumps(row)}\n" for row in rows)


WIDE = lines("id,comment,ann,bob,eve,joe", *(f"{n},dog" + f",{pet}" * 4 for n, pet, _ in ROWS))


def test_a_file_without_a_header_has_its_own_mark_for_gaps(tmp_path: Path) -> None:
    for model in MODELS:
        rows = "x,?" if model == "ann" else "x,cat", "y,dog", "z,dog"
        (tmp_path / f"{model}.csv").write_text(lines(*rows))
    (tmp_path / "schema.toml").write_text(lines("header = false", "answer = 1", 'missing = "?"'))
    result = poqi.agree(tmp_path)
    assert (result.answers.tolist(), result.cast.tolist()) == (PETS, [3, 4, 4])
    assert "guess" not in repr(result)


@pytest.mark.slow
def test_a_guess_is_shown_with_what_it_leaves_out(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "votes.csv"
    path.write_text(lines("id,age,ann,bob,eve,joe", "a,31,x,x,x,y", "b,45,y,y,y,y", "c,27,x,y,x,x"))
    assert main(["evaluate", "--outputs", str(path)]) == 0
    for text in capsys.readouterr().out, repr(poqi.agree(path)):
        guess = text[text.index("is a guess") :]
        assert "age" in guess
        assert ["a", "x", "x", "x", "y"] in [line.split() for line in guess.splitlines()]
    assert main(["evaluate", "--outputs", str(path), "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)["input"]
    assert (shown["is_guess"], shown["fields_not_used"]) == (True, ["age"])


@pytest.mark.parametrize(
    ("schema", "error"),
    [
        ({"anser": "ann"}, "anser.*answer"),
        ({"answer": "tom"}, "has no answer 'tom'; it has id, comment"),
        ({"answer": "{modell}"}, "modell"),
    ],
)
def test_a_wrong_schema_is_refused(schema: dict[str, str], error: str, tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text(WIDE)
    with pytest.raises(ValueError, match=error):
        poqi.agree(tmp_path / "a.csv", schema=schema)


def test_a_pattern_does_not_take_the_index_of_a_frame() -> None:
    frame = pd.DataFrame(SCORES, index=[7, 8, 9], columns=["cat", "dog"])
    assert poqi.agree([frame] * 4, scores="{class}").answers.tolist() == PETS


@pytest.mark.slow  # Reads a large input.
def test_a_long_table_of_whole_numbers_stays_sparse() -> None:
    numbers = np.random.default_rng(0)
    tasks = np.repeat(np.arange(6000), 3)
    workers = (tasks + np.tile([0, 7, 50], 6000)) % 200
    table = pd.DataFrame(
        {"task": tasks, "worker": workers, "label": numbers.integers(3, size=18_000)}
    )
    for part, shape in (table, (200, 6000)), (table[:300], (150, 100)):
        votes = poqi.agree(part).votes
        assert votes.shape == shape
    assert not isinstance(poqi.agree(table).votes, np.ndarray)


PIPELINE = [[{"label": "cat", "score": a}, {"label": "dog", "score": b}] for a, b in SCORES]
BEST = [{"label": pet, "score": max(row)} for _, pet, row in ROWS]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("answers", [PIPELINE, BEST, [SCORES[:2], SCORES[2:]], SCORES, PETS])
@pytest.mark.parametrize("classes", [{0: "cat", 1: "dog"}, {"dog": 1, "cat": 0}])
def test_what_libraries_return_is_taken(answers: object, classes: dict[object, object]) -> None:
    result = poqi.agree([answers, answers, SCORES, PETS], classes=classes)
    assert result.answers.tolist() == PETS
    assert (result.predictions >= 0).all()
    assert answers_of("vgg", answers).rows == 3


def test_models_in_place_of_their_answers_are_refused_by_name() -> None:
    class Forest:
        def __iter__(self) -> None:
            pytest.fail("iterated")

    with pytest.raises(ValueError, match="Forest"):
        poqi.agree([Forest()] * 4)


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize("odd", ["", "a,b,0.5", '"a,1",b,0.5', ",,", "a" * 50 + ",b,1", "a,b,NA"])
def test_a_long_file_is_read_like_a_short_one(
    odd: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    numbers = np.random.default_rng(0).integers(400, size=3000).tolist()
    rows = [f"{'é' * (n % 11)}{n},{'w' * (n % 3)},{n / 7}" for n in numbers]
    path = tmp_path / "long.csv"
    path.write_bytes("\r\n".join(["task,worker,score", *rows, odd]).encode())
    (short,) = read_tables(path, TableOptions())
    monkeypatch.setattr("poqi_ensembles.formats.csv._LONG_AND_NARROW", (range(1 << 29), 16))
    monkeypatch.setattr("poqi_ensembles.formats.csv._CHUNK", 100)
    (long,) = read_tables(path, TableOptions())
    for one, other in zip(short.columns, long.columns, strict=True):
        np.testing.assert_array_equal(one.cells, other.cells)
    assert short.columns[0].texts.values == long.columns[0].texts.values


@pytest.mark.slow
def test_a_column_of_models_does_not_name_the_samples(tmp_path: Path) -> None:
    rows = (f"s{n},{model},{7 * n + 0.25 * len({*model})}" for n in range(30) for model in MODELS)
    (tmp_path / "a.csv").write_text(lines("sample,model,label", *rows))
    with pytest.raises(ValueError, match="nothing shows that it scores a class"):
        poqi.agree(tmp_path / "a.csv")
    assert len(poqi.agree(tmp_path / "a.csv", kind="numbers").answers) == 30


@pytest.mark.slow_after_first
@pytest.mark.parametrize("field", ["2", "column 2"])
@pytest.mark.parametrize("keys", [{"sample": 0}, {"sample": 0, "ignore": 1}, {"truth": 1}])
def test_the_number_of_a_column_is_not_that_of_a_voter_in_a_list(
    tmp_path: Path, field: str, keys: dict[str, int]
) -> None:
    path = tmp_path / "ratings.tsv"
    path.write_text("".join(f"word{row}\t{row % 3}\t{[row % 3] * 4}\n" for row in range(9)))
    for role in "answer", "number":
        result = poqi.agree(path, header=False, sep="\t", **keys, **{role: f"{field}/{{model}}"})
        assert result.nodes == (*"0123",)
        assert [*map(float, result.answers)] == [0, 1, 2] * 3


@pytest.mark.slow  # Reads a large input.
def test_json_with_too_many_keys_for_a_table_is_read_by_a_schema() -> None:
    pets = ["cat", "dog", "fox"] * 1400
    workers = [[f"w{(task + turn) % 4100}" for turn in range(2)] for task in range(len(pets))]
    records = [{"id": f"q{n}", **dict.fromkeys(workers[n], pet)} for n, pet in enumerate(pets)]
    result = poqi.agree(records, sample="id", answer="{model}")
    assert (len(result.nodes), result.answers.tolist()) == (4100, pets)
    with pytest.raises(ValueError, match="too large for a table"):
        poqi.agree(records, sample="id", answer=["w1", "w2", "w3"])
