"""An estimator's vote is its own ``predict`` on the given frame, or on what pandas reads."""

import json
import pickle
import warnings
from decimal import Decimal
from functools import partial
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
import polars as pl
import pytest
from sklearn.compose import make_column_transformer
from sklearn.ensemble import VotingClassifier
from sklearn.feature_extraction.text import CountVectorizer
from sklearn.impute import SimpleImputer
from sklearn.model_selection import GridSearchCV
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import FunctionTransformer, OneHotEncoder, OrdinalEncoder
from sklearn.tree import DecisionTreeClassifier

import poqi
from poqi_ensembles.models.load import load_model

pytestmark = pytest.mark.usefixtures("own_folder")

Tree = partial(DecisionTreeClassifier, random_state=0)
OneHot = partial(OneHotEncoder, handle_unknown="ignore", sparse_output=False)

CELLS = {
    "home town": ["", "north", " north", "north ", " ", "NA", "null", "a,b", "Zoë", "missing"],
    "code": ["007", "7", "12", "", "n/a"],
    "size": ["1.50", "2", "", "-3e2", "NaN"],
    "rooms": ["1", "2", "5"],
    "is_new": ["True", "False", ""],
}
CATEGORIES = ["home town", "rooms", "is_new"]

FILES = {
    "a.csv": (partial(pd.DataFrame.to_csv, index=False), pd.read_csv),
    "a.tsv.gz": (partial(pd.DataFrame.to_csv, sep="\t"), partial(pd.read_csv, sep="\t")),
    "a.xlsx": (
        partial(pd.DataFrame.to_excel, index=False),
        partial(pd.read_excel, engine="calamine"),
    ),
    "a.jsonl": (
        partial(pd.DataFrame.to_json, orient="records", lines=True),
        partial(pd.read_json, lines=True),
    ),
    "a.parquet": (pd.DataFrame.to_parquet, pd.read_parquet),
    "a.feather": (pd.DataFrame.to_feather, pd.read_feather),
}


def votes(model: object, inputs: object, **options: object) -> list[str]:
    return [*map(str, poqi.agree(poqi.ask({"m": model}, inputs, **options)).answers)]


def predictions(model: object, table: object) -> list[str]:
    return [*map(str, model.predict(table))]


def encoding(columns: list[str], encoder: object = None) -> object:
    return make_column_transformer((encoder or OneHot(), columns), remainder="passthrough")


def estimator_of(kind: str) -> object:
    """Return a model that learns its rows by heart, so that each changed cell shows."""
    if kind.startswith("lightgbm"):
        from lightgbm import LGBMClassifier

        small = {"min_child_samples": 1, "min_data_per_group": 1, "min_data_in_bin": 1}
        boosted = LGBMClassifier(n_estimators=3, learning_rate=1, n_jobs=1, verbose=-1, **small)
    elif kind.startswith("xgboost"):
        from xgboost import XGBClassifier

        boosted = XGBClassifier(n_estimators=3, n_jobs=1, enable_categorical=True)
    elif kind == "imputed":
        texts = make_pipeline(SimpleImputer(strategy="constant", fill_value="unknown"), OneHot())
        return make_pipeline(encoding(["home town"], texts), Tree())
    else:
        return make_pipeline(encoding(["home town", "code"]), Tree())
    if kind.endswith("pipeline"):
        first = encoding(["size"], SimpleImputer()).set_output(transform="pandas")
        return make_pipeline(first, boosted)
    return boosted


KINDS = ["imputed", "lightgbm", "xgboost", "encoded"]
KINDS += ["lightgbm in a pipeline", "xgboost in a pipeline"]
SOURCES = ["a.csv", "frame", *[*FILES][1:]]


@pytest.mark.slow  # Fits estimators.
@pytest.mark.each_value
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("source", SOURCES)
def test_a_vote_is_the_estimators_own_prediction(kind: str, source: str) -> None:
    random = np.random.default_rng([KINDS.index(kind), SOURCES.index(source)])
    texts = pd.DataFrame({name: random.choice(cells, 40) for name, cells in CELLS.items()})
    texts.assign(label=random.permutation(np.arange(40) % 3)).to_csv("a.csv", index=False)
    table = pd.read_csv("a.csv")
    types = {} if kind in ("imputed", "encoded") else dict.fromkeys(CATEGORIES, "category")
    if "xgboost" in kind:  # It takes no truth values as categories.
        table["is_new"] = table["is_new"].map({True: "yes", False: "no"})
    if source in ("frame", "a.parquet", "a.feather"):
        table = table.astype(types)
    if source != "frame":
        write, read = FILES[source]
        if source != "a.csv" or "xgboost" in kind:
            write(table, source)
        table = read(source)
    features = table.astype(types)[random.permutation([*CELLS])]
    model = estimator_of(kind).fit(features, table["label"])
    for batch_size in None, int(random.integers(1, 4)):
        said = votes(model, table if source == "frame" else source, batch_size=batch_size)
        assert said == predictions(model, features)


def wrapped(kind: str) -> object:
    plain = make_pipeline(encoding(["place"]), Tree())
    if kind == "search":
        return GridSearchCV(plain, {"decisiontreeclassifier__max_depth": [None]}, cv=2)
    if kind == "ensemble":
        return VotingClassifier([("a", plain), ("b", plain)])
    if kind == "imputed":
        steps = make_pipeline(SimpleImputer(strategy="most_frequent"), OrdinalEncoder())
        return make_pipeline(encoding([1], steps), Tree())
    if kind == "own step":
        return make_pipeline(FunctionTransformer(pd.DataFrame.copy), plain)
    return plain if kind == "plain" else estimator_of(kind)


@pytest.mark.slow  # Fits estimators.
@pytest.mark.parametrize(
    ("kind", "cells"),
    [
        ("plain", ["NA", "EU", ""]),
        ("plain", ["007", "7", "7.0"]),
        *(
            (kind, ["NA", "None", "EU"])
            for kind in ("search", "ensemble", "imputed", "own step", "lightgbm", "xgboost")
        ),
    ],
)
def test_the_categories_of_an_estimator_decide_between_two_readings(
    kind: str, cells: list[str]
) -> None:
    table = pd.DataFrame({"size": 1, "place": cells * 8})
    table.to_csv("a.csv", index=False)
    table = table.astype({"place": "category"}) if kind in KINDS else table
    model = wrapped(kind).fit(table, [0, 1, 2] * 8)
    assert votes(model, "a.csv", batch_size=2) == predictions(model, table) == [*"012"] * 8


TABLE = pd.DataFrame({"size": [1234.5, 2.5, 2.5, 2.5], "place": ["a", "a", "b", np.nan]})


@pytest.mark.slow  # Fits estimators.
@pytest.mark.parametrize(
    "content",
    [
        "size, place\n1234.5, a\n2.5, a\n2.5, b\n2.5, \n",
        "size;place\n1.234,5;a\n2,5;a\n2,5;b\n2,5;\n",
        "sep=;\nsize;place\n1234.5;a\n2.5;a\n2.5;b\n2.5;\n",
        'size,place\n"1,234.5",a\n2.5,a\n2.5,b\n2.5,\n',
        "size,place\n1234.5,a,\n2.5,a,\n2.5,b,\n2.5,,\n",
        "\ufeffsize,place,label\r\n1234.5,a,0\r\n,,\r\n2.5,a,1\r\n2.5,b,2\r\n2.5,,3\r\n,,\r\n",
    ],
)
def test_a_file_that_pandas_reads_only_with_options(content: str) -> None:
    Path("a.csv").write_text(content, "utf-8", newline="")
    model = make_pipeline(encoding(["place"]), Tree()).fit(TABLE, range(4))
    assert votes(model, "a.csv", batch_size=1) == [*"0123"]


@pytest.mark.slow
def test_a_row_of_gaps_keeps_its_place_and_files_are_joined() -> None:
    Path("a.csv").write_text("size,place\n1,a\n,\n2,b\n")
    table = pd.read_csv("a.csv")
    model = make_pipeline(encoding(["place"]), Tree()).fit(table, range(3))
    assert votes(model, "a.csv") == [*"012"]
    table[::-1].to_parquet("b.parquet")
    assert votes(model, [Path("a.csv"), Path("b.parquet")]) == [*"012210"]


class Scaling:
    """A step that names no columns, needs a frame, and changes it."""

    def fit(self, *_: object) -> Scaling:
        return self

    def transform(self, table: pd.DataFrame) -> pd.DataFrame:
        table["size"] *= 100
        return table


@pytest.mark.slow  # Fits estimators.
def test_estimators_that_name_no_columns() -> None:
    TABLE.to_csv("a.csv", index=False)
    model = make_pipeline(Scaling(), encoding(["place"]), Tree()).fit(TABLE.copy(), range(4))
    assert votes(model, "a.csv") == [*"0123"]
    model = make_pipeline(encoding([1]), Tree()).fit(TABLE.to_numpy(), range(4))
    assert votes(model, "a.csv") == votes(model, TABLE.to_numpy().tolist()) == [*"0123"]
    texts = ["NA", "", " good", "good"]
    pd.DataFrame({"text": texts, "label": range(4)}).to_csv("b.csv", index=False)
    model = make_pipeline(CountVectorizer(analyzer="char"), Tree()).fit(texts, range(4))
    assert votes(model, "b.csv") == [*"0123"]


@pytest.mark.slow  # Runs models.
def test_a_frame_keeps_its_types() -> None:
    seen = []
    table = pd.DataFrame(
        {
            "count": pd.array([1, None], "Int64"),
            "flag": pd.array([None, True], "boolean"),
            "note": pd.array(["a", None], "string"),
            "day": pd.to_datetime(["2024-01-01", None], utc=True),
            "band": pd.cut([1, 9], [0, 5, 10]),
            "price": [Decimal("1.10"), None],
            "share": np.float32([0.1, 0.2]),
        }
    )
    spy = FunctionTransformer(lambda rows: seen.append(rows) or np.zeros((len(rows), 1)))
    model = make_pipeline(spy, Tree()).fit(table, [0, 0])
    table.drop(columns="band").to_parquet("a.parquet")
    asked = poqi.ask([model], table, batch_size=1)
    pd.testing.assert_frame_equal(seen[-1], table[1:])
    assert pickle.loads(pickle.dumps(asked)).inputs.frame is None
    poqi.ask([model.fit(pd.read_parquet("a.parquet"), [0, 0])], "a.parquet")
    pd.testing.assert_frame_equal(seen[-1], pd.read_parquet("a.parquet"))
    polars = pl.DataFrame({"size": [1, 1, 1], "place": ["a", None, "b"]})
    model = make_pipeline(encoding(["place"]), Tree()).fit(polars, range(3))
    assert votes(model, polars, batch_size=1) == [*"012"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["encoded", "lightgbm", "xgboost"])
def test_a_node_answers_one_record_as_the_estimator_does(kind: str) -> None:
    table = pd.DataFrame({"home town": ["a", "b", np.nan] * 8, "code": 1.5})
    table = table if kind == "encoded" else table.astype({"home town": "category"})
    joblib.dump(estimator_of(kind).fit(table, [0, 1, 2] * 8), "m.joblib")
    model = load_model("m.joblib")
    said = [model([{"code": 1.5, "home town": town}]).argmax() for town in ("a", "b", None)]
    assert said == [0, 1, 2]


@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.slow_after_first
@pytest.mark.parametrize("kind", ["xgboost", "lightgbm", "plain"])
def test_blanks_around_a_known_category_do_not_count(kind: str) -> None:
    table = pd.DataFrame({"size": 1, "place": pd.Categorical(["a", "b", None] * 8)})
    Path("a.csv").write_text("size,place\n1,b\n1, a\n1,b \n1,\n")
    assert votes(wrapped(kind).fit(table, [0, 1, 2] * 8), "a.csv") == [*"1012"]


@pytest.mark.slow
@pytest.mark.parametrize("source", ["frame", "a.csv"])
def test_a_new_category_gets_what_the_library_gives(source: str) -> None:
    table = pd.DataFrame({"size": 1, "place": pd.Categorical(["a", "b", None] * 8)})
    new = pd.DataFrame({"size": 1, "place": pd.Categorical([*"bza"])})
    new.to_csv("a.csv", index=False)
    inputs = new.astype({"place": str}) if source == "frame" else source
    light, boosted = (wrapped(kind).fit(table, [0, 1, 2] * 8) for kind in ("lightgbm", "xgboost"))
    with warnings.catch_warnings(action="ignore"):
        assert votes(light, inputs) == predictions(light, new)
    with pytest.raises(ValueError, match="category"):
        boosted.predict(new)
    with pytest.warns(UserWarning, match="no answer for 1 of 3 inputs.*'z' in 'place'"):
        assert votes(boosted, inputs) == ["1", "None", "0"]


@pytest.mark.slow
def test_answers_that_were_saved_beside_a_doubt_are_not_used() -> None:
    TABLE.to_csv("a.csv", index=False)
    joblib.dump(wrapped("plain").fit(TABLE, range(4)), "m.joblib")
    arrays = {**poqi.ask({"m": "m.joblib"}, "a.csv").arrays["m"]}
    note = json.loads(str(arrays["note"]))
    note["about"]["warnings"] = [
        "it gets ' a' in 'place' as pandas reads it, but was fitted on 'a'"
    ]
    np.savez("poqi-outputs/m.npz", **arrays | {"note": json.dumps(note)})
    assert [poqi.ask({"m": "m.joblib"}, "a.csv").cached["m"] for _ in "12"] == [0, 4]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("name", ["m.joblib", "mine:m"])
def test_the_cache_tells_apart_what_the_estimator_does(name: str) -> None:
    places = ["north", " north", "NA", np.nan]
    model = make_pipeline(encoding(["place"]), Tree())
    joblib.dump(model.fit(pd.DataFrame({"size": 1, "place": places}), range(4)), "m.joblib")
    Path("mine.py").write_text("import joblib\nm = joblib.load('m.joblib')")
    for rows, cached in ([0, 2], 0), ([1, 3], 0), ([3, 2, 1, 0], 4):
        pd.DataFrame({"size": 1, "place": [places[row] for row in rows]}).to_csv("a.csv")
        asked = poqi.ask({"m": name}, "a.csv")
        assert ([*map(int, poqi.agree(asked).answers)], asked.cached["m"]) == (rows, cached)
