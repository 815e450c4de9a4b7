"""An estimator gets slices of what the user has given, and answers in the type of its labels."""

import hashlib
import json
import marshal
import pickle
from collections.abc import Callable
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from scipy import sparse
from sklearn.dummy import DummyClassifier
from sklearn.ensemble import RandomForestClassifier
from sklearn.feature_extraction import DictVectorizer
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.neighbors import KNeighborsClassifier
from sklearn.pipeline import make_pipeline
from sklearn.svm import SVC
from sklearn.tree import DecisionTreeClassifier

import poqi
from poqi_ensembles.models.asking import batches

pytestmark = [
    pytest.mark.usefixtures("own_folder"),
    pytest.mark.filterwarnings("ignore:b. it has the same outputs"),
]


CONTAINERS: dict[str, Callable[[pd.DataFrame], object]] = {
    "frame": lambda table: table,
    "numbered columns": lambda table: table.set_axis([2, 0, 1], axis=1),
    "polars": pl.from_pandas,
    "arrow": lambda table: pa.Table.from_pandas(table, preserve_index=False),
    "records": lambda table: table.to_dict("records"),
    "array": lambda table: table.to_numpy(np.float32),
    "lists": lambda table: table.to_numpy().tolist(),
    "csr": lambda table: sparse.csr_matrix(table.to_numpy()),
    "coo": lambda table: sparse.coo_array(table.to_numpy()),
}
LABELS = [
    np.array([0, 1, 2]),
    np.array([5, -1, 200], np.int16),
    np.array([1.0, 2.0, 3.0], np.float32),
    np.array([False, True, True]),
    np.array(["0", "1", "2"]),
    np.array(["007", "7.0", " x"]),
    np.array(["None", "cat", "NA"], object),
]
ESTIMATORS = [
    LogisticRegression,
    lambda: KNeighborsClassifier(2),  # It has ties.
    SVC,  # It has no probabilities.
    lambda: RandomForestClassifier(4, random_state=0),
    Ridge,
]


def drawn_table(random: np.random.Generator, rows: int = 30) -> pd.DataFrame:
    cells = {"width": random.normal(size=rows), "height": random.normal(size=rows)}
    return pd.DataFrame(cells | {"depth": random.integers(3, size=rows)}, random.permutation(rows))


def answers_of(model: object, given: object, **options: object) -> np.ndarray:
    return poqi.agree(poqi.ask({"a": model, "b": model}, given, **options)).answers


def assert_same(answers: np.ndarray, own: np.ndarray) -> None:
    assert answers.dtype == (object if own.dtype.kind == "U" else own.dtype)
    assert np.array_equal(answers, own)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(9 * 7))
def test_the_answers_are_those_of_predict(seed: int) -> None:
    random, container = np.random.default_rng(seed), [*CONTAINERS][seed % 9]
    table, labels = drawn_table(random), LABELS[seed % 7]
    model, given = ESTIMATORS[seed % 5](), CONTAINERS[container](table)
    truth = labels[table.to_numpy().argsort(axis=0).argsort(axis=0).argmax(axis=1)]
    is_regression = isinstance(model, Ridge)
    model = make_pipeline(DictVectorizer(sparse=False), model) if container == "records" else model
    model.fit(given, table.width.to_numpy() if is_regression else truth)
    answers, own = (
        answers_of(model, given, batch_size=random.choice([None, 7])),
        model.predict(given),
    )
    if is_regression:  # The rounding of a matrix product depends on its size.
        assert (answers.dtype, answers) == (own.dtype, pytest.approx(own, abs=1e-5))
    else:
        assert_same(answers, own)


class Spy:
    """An estimator that says nothing about itself."""

    def __init__(self) -> None:
        self.seen: list[object] = []

    def predict(self, rows: object) -> np.ndarray:
        self.seen.append(rows)
        return np.zeros(rows.shape[0] if hasattr(rows, "shape") else len(rows), np.uint8)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("container", [name for name in CONTAINERS if name != "numbered columns"])
def test_only_the_withheld_columns_are_missing(container: str) -> None:
    table, spy = drawn_table(np.random.default_rng(0), 12), Spy()
    is_table = container in ("frame", "polars", "arrow", "records")
    given = CONTAINERS[container](table.assign(label=[0, 1] * 6) if is_table else table)
    assert_same(answers_of(spy, given, batch_size=8), np.zeros(12, np.uint8))
    seen, wanted = spy.seen[1], CONTAINERS[container](table[8:])
    assert (type(seen), getattr(seen, "dtype", None)) == (
        type(wanted),
        getattr(wanted, "dtype", None),
    )
    if sparse.issparse(seen):
        seen, wanted = seen.toarray(), wanted.toarray()
    assert seen.equals(wanted) if hasattr(seen, "equals") else np.array_equal(seen, wanted)


def test_other_shapes_and_series_stay_as_they_are() -> None:
    spy, series = Spy(), pd.Series(["a", "b"], [7, 3], name="text")
    for given in np.arange(24).reshape(2, 3, 4), np.arange(2.0), series, series.to_frame():
        poqi.ask([spy], given)
        assert (type(spy.seen[-1]), spy.seen[-1].shape) == (type(given), given.shape)


class ByName:
    """Like CatBoost: it takes the columns of a frame by their names, and of an array by place."""

    n_features_in_, classes_ = 2, np.array([0, 1])

    def __init__(self, names: list[str] | None) -> None:
        self.feature_names_ = names

    def predict(self, rows: object) -> np.ndarray:
        return np.asarray((rows["height"] if hasattr(rows, "columns") else rows[:, 0]) > 0, int)


@pytest.mark.slow
@pytest.mark.parametrize("names", [["height", "width"], None])
def test_an_estimator_that_goes_by_names_gets_them(names: list[str] | None) -> None:
    table = drawn_table(np.random.default_rng(0))
    table = table if names else table.drop(columns="depth")
    table.to_csv("a.csv", index=False)
    for given in table, "a.csv":
        assert_same(answers_of(ByName(names), given), ByName(names).predict(table))


@pytest.mark.slow
@pytest.mark.parametrize("source", ["frame", "a.parquet", "a.csv"])
def test_a_shuffled_index_moves_no_row_of_a_converted_table(source: str) -> None:
    table = drawn_table(np.random.default_rng(0)).rename(columns={"width": "the width"})
    model = DecisionTreeClassifier(random_state=0).fit(table, np.arange(30) % 5)
    other = table.rename(columns={"the width": "the_width"})  # The model refuses this frame.
    other.to_parquet("a.parquet")
    other.to_csv("a.csv")
    assert_same(answers_of(model, other if source == "frame" else source), model.predict(table))


@pytest.mark.parametrize("attributes", [{}, {"classes_": np.array([])}, {"classes_": None}])
def test_an_estimator_without_classes_gives_numbers(attributes: dict[str, object]) -> None:
    model = type("Shares", (), {"predict": lambda _, rows: rows[:, 0] / 8, **attributes})()
    rows = np.arange(8, dtype=np.float32).reshape(8, 1)
    assert_same(answers_of(model, rows), model.predict(rows))


@pytest.mark.slow
@pytest.mark.parametrize(("name", "lines"), [("timestamp", True), ("created_at", False)])
def test_numbers_in_json_are_dates_only_if_the_estimator_needs_dates(
    name: str, lines: bool
) -> None:
    table, path = pd.DataFrame({name: 1_700_000_000 + 86_400 * np.arange(8), "size": 1}), "a.json"
    table.to_json(path := path + "l" * lines, orient="records", lines=lines)
    spy = Spy()
    poqi.ask([spy], path)
    pd.testing.assert_frame_equal(spy.seen[0], table)
    model = type("Days", (), {"predict": lambda _, rows: rows[name].dt.day.to_numpy()})()
    assert answers_of(model, path).tolist() == [*range(14, 22)]


@pytest.mark.slow  # Runs models.
def test_labels_keep_their_type_in_files_and_old_files_get_it() -> None:
    rows = np.arange(6.0).reshape(6, 1)
    model = KNeighborsClassifier(2).fit(rows, np.int32([7, 7, 3, 3, 9, 9]))
    joblib.dump(model, "m.joblib")
    asked = poqi.ask({"m": "m.joblib"}, rows)
    for stored in "poqi-outputs", pickle.loads(pickle.dumps(asked)):
        assert_same(poqi.agree(stored).answers, model.predict(rows))
    assert json.dumps([*poqi.agree(asked).answers]) == json.dumps(model.predict(rows).tolist())
    note = json.loads(str(asked.arrays["m"]["note"]))
    del note["about"]["labels"]  # As release 0.8 has written it
    np.savez("poqi-outputs/m.npz", **{**asked.arrays["m"], "note": json.dumps(note)})
    assert poqi.agree("poqi-outputs").answers.tolist() == [*map(str, model.predict(rows))]
    again = poqi.ask({"m": "m.joblib"}, rows)
    assert_same(poqi.agree(again).answers, model.predict(rows))


def test_a_function_gets_dense_rows_of_a_sparse_matrix() -> None:
    matrix = sparse.csc_matrix(np.eye(3)[[2, 0, 1, 2]])
    assert answers_of(lambda rows: rows.argmax(axis=1), matrix).tolist() == [2, 0, 1, 2]


@pytest.mark.slow
def test_the_hash_of_a_row_is_that_of_earlier_releases() -> None:
    table = drawn_table(np.random.default_rng(0), 1500).round(2)
    table = table.assign(note=["a", "Zoë", ""] * 500, last=table.width + 0.125)
    table.to_csv("a.csv", index=False, float_format="%.17g")
    rows = [marshal.dumps(row, 2) for row in table.to_dict("records")]
    for given in table, Path("a.csv"):
        hashes = poqi.ask([Spy()], given).inputs.hashes
        assert hashes == [hashlib.sha256(row).digest()[:16] for row in rows]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("column", [[1, 2], ["a", "a "]])
def test_cached_answers_count_only_for_the_same_cells_and_types(column: list[object]) -> None:
    joblib.dump(DummyClassifier().fit([[0]], [0]), "m.joblib")
    table = pd.DataFrame({"size": 1.5, "other": column})
    for given, cached in (
        (table[:1], 0),
        (table[::-1], 1),
        (table.astype({"size": np.float32}), 0),
        (table.set_axis([0.5, 1.5]), 0),
        (table.set_axis([0.5, 2.5]), 1),
    ):
        assert poqi.ask({"m": "m.joblib"}, given).cached == {"m": cached}


def test_a_probability_without_classes_scores_the_second_of_the_given_ones() -> None:
    model = type("Shares", (), {"predict": lambda _, rows: rows[:, 0]})()
    answers = answers_of(model, np.array([[0.2], [0.9]]), classes=["ham", "spam"])
    assert answers.tolist() == ["ham", "spam"]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(
    ("fixed", "each", "calls", "largest"),
    [
        (0.12, 0, 13, 8192),
        (30, 0.001, 13, 8192),
        (0, 1, 1251, 16),
        (1, 0.1, 316, 64),
    ],
)
def test_batches_grow_while_the_time_for_each_input_falls(
    fixed: float, each: float, calls: int, largest: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    sizes: list[int] = []
    monkeypatch.setattr(batches, "perf_counter", lambda: fixed * len(sizes) + each * sum(sizes))
    poqi.ask([lambda rows: sizes.append(len(rows)) or [0] * len(rows)], np.arange(20_000))
    assert (len(sizes), max(sizes)) == (calls, largest)
