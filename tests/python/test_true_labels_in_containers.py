"""The same true labels give the same result in any container, however the answers arrive.

Tests of :mod:`poqi.evaluating.given_truth` and :mod:`poqi_ensembles.reading.truth_keys`.
"""

from pathlib import Path, PurePath

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.selection import as_slow
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("error::UserWarning", "ignore:names repeat")

SAMPLES, MODELS = 30, ["ann", "bob", "eve", "joe"]
NAMES = [f"q{row}" for row in range(SAMPLES)]
CLASSES = np.array(["cat", "dog", "fox"])

FIGURES = {
    "evaluate": lambda *given, **more: poqi.evaluate(*given, profile="hardened", **more).accuracy,
    "certify": lambda *given, **more: poqi.certify(*given, workers=1, **more).certified.tolist(),
    "robustness": lambda *given, **more: poqi.robustness(*given, **more),
    "experiment": lambda *given, **more: (
        poqi.experiment(*given, methods="mean", attacks="random", liars=0, workers=1, **more).rows
    ),
}


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def draw_answers(form: str, random):
    """Return answers, their options, the true labels, and the names of the samples or None."""
    truth = random.permutation(SAMPLES) % 3
    logits = random.normal(size=(4, SAMPLES, 3)) + 2 * np.eye(3)[truth]
    wide = pd.DataFrame(CLASSES[logits.argmax(axis=2)].T, pd.Index(NAMES, name="id"), MODELS)
    if form in ("array", "from 1"):
        return logits, {}, truth + (form == "from 1"), None
    if form == "named":
        return dict(zip(MODELS, logits, strict=True)), {"sample_names": NAMES}, truth, NAMES
    if form == "asked":
        models = {name: own.__getitem__ for name, own in zip(MODELS, logits, strict=True)}
        return poqi.ask(models, np.arange(SAMPLES), fresh=True), {}, truth, None
    wide.to_csv("votes.csv")
    long = wide.reset_index().melt("id", var_name="model", value_name="answer")
    answers = {"file": "votes.csv", "long": long, "series": dict(wide.items())}.get(form, wide)
    options = {"texts": {"kind": "texts"}, "first": {"samples": 20}}.get(form, {})
    return answers, options, CLASSES[truth], NAMES


def put_in_containers(truth, names, random):
    np.save("true.npy", truth)
    shuffled = pd.Series(truth, names, name="label").sample(frac=1, random_state=random)
    shuffled.to_csv("true.csv", index_label="id")
    yield from ("true.npy", PurePath("true.npy"), "true.csv", shuffled.to_dict())
    yield from (truth, truth[:, None], iter(truth), dict(enumerate(truth)).values())
    yield from (pd.Series(truth), pd.Series(truth, random.permutation(SAMPLES), "category"))
    if names:
        yield from (shuffled, shuffled.to_frame(), pd.concat([shuffled, shuffled]))
    if 0 in truth.tolist():
        yield np.eye(3)[truth]


def check_law(function: str, form: str, seed: int) -> None:
    random = np.random.default_rng(seed)
    answers, options, truth, names = draw_answers(form, random)
    expected = FIGURES[function](answers, truth.tolist(), **options)
    assert expected
    for container in put_in_containers(truth, names, random):
        assert FIGURES[function](answers, container, **options) == expected, container


@pytest.mark.slow
@pytest.mark.parametrize("form", ["array", *as_slow("named", "asked", "wide")])
def test_an_evaluation_is_the_same_for_any_container(form: str) -> None:
    check_law("evaluate", form, 0)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.each_value
@pytest.mark.parametrize("function", FIGURES)
@pytest.mark.parametrize(
    "form",
    ["array", "from 1", "named", "asked", "wide", "long", "series", "file", "texts", "first"],
)
def test_every_function_is_the_same_for_any_container(function: str, form: str) -> None:
    for seed in seed_range(ci=1, soak=10):
        check_law(function, form, seed)


def truth_of(truth, names=None, votes=(0, 1, 2, 3), **options) -> list[int]:
    result = poqi.evaluate([[*votes]] * 4, truth, sample_names=names, **options)
    return result.vote.truth.tolist()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("names", "index", "expected"),
    [
        ([*"abcd"], [*"bacd"], [1, 0, 2, 3]),
        ([*"abcd"], [*"bacxd"], [1, 0, 2, 4]),
        ([7, 3, 9, 1], ["3", "7", "9", "1"], [1, 0, 2, 3]),
        (["a, 1", "a, 2", "b, 1", "b, 2"], [[*"aabb"], [2, 1, 1, 2]], [1, 0, 2, 3]),
        ([1, 0, 2, 3], [*"0132"], [1, 0, 3, 2]),
        ([1, 0, 2, 3], [*"0123"], [0, 1, 2, 3]),
        ([0, 1, 2, 3], [*"1023"], [0, 1, 2, 3]),
        (None, [1, 0, 2, 3], [0, 1, 2, 3]),
        ([*"abcd"], [*"abcx"], [0, 1, 2, 3]),
        ([*"aabc"], [*"aabc"], [0, 1, 2, 3]),
    ],
)
def test_a_series_goes_by_name_only_if_both_sides_have_names(names, index, expected) -> None:
    assert truth_of(pd.Series(range(max(expected) + 1), index), names) == expected


@pytest.mark.parametrize(("names", "index"), [("abcd", "bacx"), ("aabc", "baac"), ("abcd", "BACD")])
def test_a_series_that_would_go_by_position_against_its_index_stops(names, index) -> None:
    with pytest.raises(ValueError, match=f"'a' gets the true label that has the index '{index[0]}"):
        truth_of(pd.Series(range(4), [*index]), [*names])


@pytest.mark.slow
def test_so_does_a_shuffled_series_beside_a_column_that_numbers_the_samples() -> None:
    votes = pd.DataFrame({"task": range(4), **{name: [*"xyyx"] for name in MODELS}})
    truth = pd.Series([*"yxyx"], [*"1023"])
    with pytest.raises(ValueError, match=r"go by position.*give truth\.to_dict\(\)"):
        poqi.evaluate(votes, truth, index_col="task")
    assert poqi.evaluate(votes, truth.to_dict(), index_col="task").accuracy["poqi"] == 1


@pytest.mark.slow
def test_a_dict_may_have_fewer_or_more_samples_as_a_file_may() -> None:
    assert truth_of({3: 3, 0: 0, 1: None}) == [0, -1, -1, 3]
    assert truth_of({4: 0, 3: 3, 2: 2, 1: 1, 0: 0}) == [0, 1, 2, 3]
    assert truth_of({"c": "y", "a": "x", "b": None}, [*"abcd"], "xxyy") == [0, -1, 1, -1]
    assert truth_of({"b.png": 1, "a.png": 0, "c.png": 2}, [*"abab"]) == [0, 1, 0, 1]
    with pytest.warns(UserWarning, match="such as 'x', and no label for 1 of the samples"):
        assert truth_of({"a": 0, "b": 1, "c": 2, "x": 3}, [*"abcd"]) == [0, 1, 2, -1]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("truth", "names", "error"),
    [
        (Path("absent.npy"), None, "absent.npy"),
        ("absent.npy", None, "no such column, and there is no such file"),
        ("absent", None, "no such column$"),
        ({}, None, "matched by its keys"),
        ({0: 0, 1: 1}, [*"abcd"], "the 4 samples are called 'a' to 'd'"),
        ({4: 3, 1: 0, 2: 1, 3: 2}, None, "called '0' to '3'"),
        (pd.Series(range(5), [*"abcda"]), [*"abcd"], "two different labels for the sample 'a'"),
        (pd.Series(range(3), [*"abc"]), [*"abcd"], "4 samples, but 3 labels; to match"),
        ([0, 1, 2], None, "4 samples, but 3 labels$"),
        (pd.DataFrame(np.eye(4)), None, r"shape \(4, 4\)"),
        (np.ones((4, 2)), None, r"shape \(4, 2\)"),
    ],
)
def test_labels_that_cannot_be_matched_are_an_error(truth, names, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        truth_of(truth, names)


@pytest.mark.slow
def test_a_file_beside_answers_in_memory_takes_the_options_of_files() -> None:
    Path("both.csv").write_text("old,new\n0,0\n1,1\n2,2\n3,2\n")
    assert truth_of("both.csv", label_col="new") == [0, 1, 2, 2]
    np.save("names.npy", [*"xyyy"])
    votes = pd.DataFrame({name: [*"xyyx"] for name in MODELS}, [*"abcd"])
    assert poqi.evaluate(votes, "names.npy").accuracy["poqi"] == 0.75
    assert truth_of("old", schema={"labels": "both.csv"}) == [0, 1, 2, 3]


@pytest.mark.slow
def test_without_the_argument_only_labels_beside_the_answers_count() -> None:
    votes = pd.DataFrame({name: [*"xyyx"] for name in MODELS})
    assert not poqi.evaluate(votes, None).accuracy
    votes.to_csv("votes.csv", index=False)
    Path("labels.txt").write_text("x\ny\ny\ny\n")
    assert poqi.evaluate("votes.csv", None).accuracy["poqi"] == 0.75
    assert poqi.evaluate("votes.csv", [*"xyyx"]).accuracy["poqi"] == 1


@pytest.mark.slow
def test_a_list_can_have_a_class_that_no_model_scores_or_count_from_1() -> None:
    scores = np.eye(3)[[0, 1, 2, 2]] * 0.7 + 0.1
    assert truth_of([0, 1, 2, 3], votes=scores) == [0, 1, 2, 3]
    assert truth_of([1, 1, 2, 3], votes=[0, 1, 2, 2]) == [1, 1, 2, 3]
    assert "labels 1 to 3 are taken as the classes" in str(
        poqi.evaluate([scores] * 4, [1, 2, 3, 3])
    )
