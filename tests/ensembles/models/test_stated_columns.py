"""A model gets the columns that it names, and a prompt gets each cell as it is written."""

import csv
import warnings
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
import pytest
from sklearn.compose import make_column_transformer
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OrdinalEncoder
from sklearn.tree import DecisionTreeClassifier

import poqi
from tests.ensembles.helpers.chat_servers import chat_server
from tests.soaking import scaled

pytestmark = [pytest.mark.usefixtures("own_folder"), pytest.mark.filterwarnings("ignore")]

CLASSES = ["no", "yes"]
NAMES = ["smoker", "y", "class", "category", "target", "id", "name"]


def patients(seed: int) -> tuple[pd.DataFrame, np.ndarray]:
    """Return features, of which one is called like something else or looks like the classes."""
    random = np.random.default_rng(seed)
    rows, name = random.choice([6, 40]), NAMES[seed % len(NAMES)]
    ill = random.permutation(np.resize(CLASSES, rows))
    odd = [random.choice(CLASSES, rows), ill][random.integers(2)]
    if name in ("id", "name"):
        odd = [f"p{number}" for number in range(rows)]
    table = pd.DataFrame(
        {"age": random.integers(18, 80, rows), "bmi": random.random(rows).round(2)}
    )
    return table.assign(**{name: odd})[random.permutation(["age", "bmi", name])], ill


def ask_unless_it_leaks(model: object, table: pd.DataFrame, truth, **options) -> poqi.AskedModels:
    """Ask about a.csv; a column of the ``table`` that equals the ``truth`` needs ``usecols``."""
    if truth is not None and any([*table[name]] == [*truth] for name in table):
        with pytest.raises(ValueError, match=r"give the true labels away.* usecols="):
            poqi.ask([model], "a.csv", classes=CLASSES, **options)
        options["usecols"] = [*table]
    return poqi.ask([model], "a.csv", classes=CLASSES, **options)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(scaled(ci=4, soak=14)))
def test_an_estimator_gets_the_columns_on_which_it_was_fitted(seed: int) -> None:
    table, ill = patients(seed)
    encoder = make_column_transformer(
        (OrdinalEncoder(), [NAMES[seed % len(NAMES)]]), remainder="passthrough"
    )
    tree = make_pipeline(encoder, DecisionTreeClassifier(random_state=0)).fit(table, ill)
    joblib.dump(tree, "tree.joblib")
    Path("mine.py").write_text("import joblib\ntree = joblib.load('tree.joblib')")
    (table.assign(label=ill) if seed % 2 else table).to_csv("a.csv", index=False)
    for _ in range(2):  # The second run takes the columns from the cache.
        model = [tree, "tree.joblib", "mine:tree"][seed % 3]
        asked = ask_unless_it_leaks(model, table, ill if seed % 2 else None)
        assert poqi.agree(asked).answers.tolist() == tree.predict(table).tolist()
        assert asked.truth == (ill.tolist() if seed % 2 else None)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(scaled(ci=4, soak=14)))
def test_a_prompt_gets_the_columns_that_it_names(seed: int) -> None:
    table, ill = patients(seed)
    (table.assign(label=ill) if seed % 2 else table).head(6).to_csv("a.csv", index=False)
    prompt = " ".join(f"{{{name}}}" for name in table)
    with chat_server() as (api, requests), warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        # Without another, a column of classes with such a name has the true labels.
        called = table.head(6).filter(["y", "class", "category", "target"])
        truth = ill[:6] if seed % 2 else next((called[name] for name in called), None)
        if "smoker" in table:  # So few rows can equal the labels by chance.
            truth = None
        ask_unless_it_leaks(f"chat:m@{api}", table.head(6), truth, prompt=prompt)
    rows = table.head(6).to_dict("records")
    assert {one.question for one in requests} == {prompt.format(**row) for row in rows}
    assert not any("no model gets" in str(one.message) for one in said)


@pytest.mark.parametrize("is_fitted_on_it", [False, True])
def test_the_number_of_features_settles_a_doubt(is_fitted_on_it: bool) -> None:
    table = pd.DataFrame({"age": [20, 30, 60, 70], "bmi": [1.5, 2, 3, 4], "smoker": [0, 1, 1, 0]})
    rows = table.to_numpy()[:, : 2 + is_fitted_on_it]
    table.to_csv("a.csv", index=False)
    asked = poqi.ask([DecisionTreeClassifier().fit(rows, [0, 0, 1, 1])], "a.csv", classes=[0, 1])
    assert [*map(str, poqi.agree(asked).answers)] == [*"0011"]


def test_a_column_on_which_one_model_was_fitted_raises_no_doubt_for_the_others() -> None:
    table = pd.DataFrame({"age": [1, 2, 3, 4], "bmi": 1.5, "odd": [0, 1] * 2})
    tree, seen = DecisionTreeClassifier().fit(table, CLASSES * 2), []
    models = [tree, lambda rows: seen.extend(rows) or ["no"] * len(rows)]
    with pytest.warns(UserWarning, match="the models take 'odd', which maps onto the true labels"):
        poqi.ask(models, table.assign(label=CLASSES * 2))
    assert [*seen[0]] == ["age", "bmi", "odd"]


@pytest.mark.slow
@pytest.mark.parametrize("form", [pd.DataFrame, np.asarray])
def test_a_model_that_was_fitted_on_a_copy_of_the_labels_stops_the_run(form) -> None:
    table = pd.DataFrame({"age": range(40), "bmi": 1.5, "code": [3, 7] * 20})
    tree, inputs = DecisionTreeClassifier().fit(form(table), CLASSES * 20), [*table]
    table["label"] = CLASSES * 20
    with pytest.raises(ValueError, match=r"'code', which may give the true labels.* usecols="):
        poqi.ask([tree], table)
    assert poqi.agree(poqi.ask([tree], table, usecols=inputs)).answers.tolist() == CLASSES * 20


def test_a_model_that_counts_its_features_may_take_one_with_the_classes() -> None:
    table = pd.DataFrame({"age": range(6), "before": [*"aabbba"], "label": [*"ababab"]})
    encoder = make_column_transformer((OrdinalEncoder(), [1]), remainder="passthrough")
    tree = make_pipeline(encoder, DecisionTreeClassifier()).fit(
        table.to_numpy()[:, :2], [*"ababab"]
    )
    assert poqi.agree(poqi.ask([tree], table, classes=[*"ab"])).answers.tolist() == [*"ababab"]


@pytest.mark.parametrize(
    ("columns", "option"),
    [
        ({"age": [1, 2, 3, 4], "bmi": 1.5, "odd": CLASSES * 2}, "label_col='odd'"),
        ({"text": [*"abcd"], "odd": CLASSES * 2}, "label_col='odd'"),
        ({"age": [1, 2, 3, 4], "odd": [0, 1] * 2, "label": CLASSES * 2}, r"usecols=\['age'\]"),
    ],
)
def test_a_doubt_stops_the_run_and_names_both_ways(columns: dict[str, object], option: str) -> None:
    seen = []
    models = [lambda rows: seen.extend(rows) or ["no"] * len(rows)]
    with pytest.raises(ValueError, match=rf"use usecols=\[.*'odd'\], and otherwise {option}"):
        poqi.ask(models, pd.DataFrame(columns), classes=CLASSES)
    assert not seen
    used = [name for name in columns if name != "label"]
    poqi.ask(models, pd.DataFrame(columns), classes=CLASSES, usecols=used)
    assert [*seen[0]] == used


CELLS = [
    ["3.10", "3.9", "7", "12.50", "1e3", "-0.0", "+4930123", "007", "NA", "", "85 %", "1,234.5"],
    ["3.100", "7", "1.000", "12,50", "True", "1D+05", "12345678901234567890"],
    ["[1,2]", "[0.50, 1]", "{'a': 1}", "cat:0.90 dog:0.10"],
    ["  indented", "trailing ", "a\xa0b", "e\u0301", 'say "no", twice', "two\nlines", "x,*0.9"],
]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("seed", range(scaled(ci=3, soak=12)))
def test_a_cell_reaches_a_prompt_as_it_is_written(seed: int) -> None:
    random = np.random.default_rng(seed)
    columns = {f"c{n}": random.choice(cells, 6).tolist() for n, cells in enumerate(CELLS)}
    table = pd.DataFrame({"k": [*"uvwxyz"], **columns})
    name = ["a.csv", "a.tsv", "a.parquet", "a.xlsx"][seed % 4]
    if name.endswith("sv"):
        with Path(name).open("w", newline="", encoding="utf-8") as file:
            writer = csv.writer(file, delimiter="," if name == "a.csv" else "\t")
            writer.writerows([table.columns, *table.to_numpy()])
    else:
        (table.to_parquet if name == "a.parquet" else table.to_excel)(name, index=False)
    prompt = "|".join(f"{{{column}}}" for column in table) + "|"
    with chat_server() as (api, requests):
        poqi.ask([f"chat:m@{api}"], name, prompt=prompt)
    rows = table.to_dict("records")
    assert {one.question for one in requests} == {prompt.format(**row) for row in rows}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["a.csv", "a.jsonl"])
def test_a_whole_row_is_json_with_the_written_digits(name: str) -> None:
    row = '{"version": 3.10, "phone": "+49", "price": null, "note": "a b"}'
    Path("a.csv").write_text("version, phone, price, note\n3.10, +49, , a b\n3.9, +1, 7, c\n")
    Path("a.jsonl").write_text(f"{row}\n")
    with chat_server() as (api, requests):
        poqi.ask([f"chat:m@{api}"], name, prompt="{input}", classes=CLASSES)
    assert requests[0].question == row
