"""Two files with the same outputs give a warning, because one model may be voting twice."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from tests.ensembles.helpers.read_files import doubt_about, models_in, report_on, vote_and_warnings
from tests.ensembles.models.test_tables_of_answers import Classifier, ask
from tests.soaking import seed_range

CLASSES = "cat,dog,fox"


TRUTH = np.random.default_rng(0).integers(3, size=60)


def softmax_outputs(seed: int) -> np.ndarray:
    """Return random probabilities for 60 samples, from a model that is right about most of them."""
    logits = np.random.default_rng(seed).normal(size=(60, 3)) + 2 * np.eye(3)[TRUTH]
    return np.exp(logits) / np.exp(logits).sum(axis=1, keepdims=True)


def saved(path: Path, numbers: np.ndarray, decimals: str = "%.6f") -> None:
    np.savetxt(path, numbers, decimals, ",", header=CLASSES, comments="")


@pytest.mark.slow
def test_a_copy_by_the_browser_is_named_with_the_option_that_leaves_it_out(
    tmp_path: Path,
) -> None:
    for name, seed in {"a": 1, "a (1)": 1, "b": 2, "c": 3}.items():
        saved(tmp_path / f"{name}.csv", softmax_outputs(seed))
    _, (warning,) = vote_and_warnings(tmp_path)
    assert warning == (
        "a (1): it has the same outputs as a, and both vote; if one is a copy, leave it out"
    )
    (warning,) = report_on(tmp_path)["warnings"]
    assert "if one is a copy, add --exclude 'a (1)'" in warning
    report = report_on(tmp_path, "--exclude", "a (1)")
    assert (models_in(report), report["warnings"]) == (["a", "b", "c"], [])


def test_the_same_numbers_in_two_formats_are_copies(tmp_path: Path) -> None:
    saved(tmp_path / "table.csv", softmax_outputs(1), "%.4f")
    np.save(tmp_path / "array.npy", np.log(softmax_outputs(1)) + 3)
    np.save(tmp_path / "other.npy", softmax_outputs(2))
    _, (names, warning) = vote_and_warnings(tmp_path)
    assert re.match(r"the names of the classes \(.*\) come only from table, so no guarantee", names)
    assert warning.startswith("table: it has the same outputs as array, and both vote")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["b", "a copy"])
def test_models_that_are_nearly_always_sure_can_agree(tmp_path: Path, name: str) -> None:
    """On an easy task, equal labels give a warning only if a name says that a file is a copy."""
    nearly = np.where(np.arange(60) < 3, (TRUTH + 1) % 3, TRUTH)
    for file, numbers in {"a": TRUTH, name: TRUTH, "c": nearly}.items():
        saved(tmp_path / f"{file}.csv", np.eye(3)[numbers])
    assert len(vote_and_warnings(tmp_path)[1]) == (name == "a copy")


def test_equal_votes_from_other_scores_are_no_copies() -> None:
    sharper = softmax_outputs(1) ** 2
    scores = [softmax_outputs(1), sharper / sharper.sum(axis=1, keepdims=True), softmax_outputs(2)]
    assert vote_and_warnings(scores)[1] == []


def in_layout(votes: dict[str, np.ndarray], layout: str, folder: Path) -> object:
    """Return the votes of each model in one of the ways in which users have them."""
    wide = pd.DataFrame(votes).rename_axis("id").reset_index()
    if layout == "files":
        for seed, name in enumerate(votes):  # Each file has its own order.
            own = wide[["id", name]].rename(columns={name: "prediction"})
            own.sample(frac=1, random_state=seed).to_csv(folder / f"{name}.csv", index=False)
        return folder
    long = wide.melt("id", var_name="model", value_name="answer")
    return {"lists": votes, "columns": wide, "rows": long}[layout]


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.each_value
@pytest.mark.parametrize("layout", ["lists", "columns", "rows", "files"])
@pytest.mark.parametrize("kind", [None, "numbers"])
def test_exactly_the_copies_are_named_in_every_layout(layout: str, kind: str, tmp_path: Path):
    for seed in seed_range(ci=1, soak=100):
        random = np.random.default_rng(seed)
        truth = random.integers(3, size=120)
        noisy = np.where(random.random((6, 120)) < 0.3, random.integers(3, size=(6, 120)), truth)
        names = ["ann", "bob", "eve", "joe", "kim", "lee"]
        origins = [0, 1, 2, *(random.choice([0, own]) for own in (3, 4, 5))]
        values = np.array([1.5, 2.5, 4.5] if kind else CLASSES.split(","))
        votes = {name: values[noisy[origin]] for name, origin in zip(names, origins, strict=True)}
        _, warnings = vote_and_warnings(in_layout(votes, layout, tmp_path), kind=kind)
        named = re.findall(r"(\w+): it has the same outputs as ann", " ".join(warnings))
        assert named == [names[at] for at in (3, 4, 5) if origins[at] == 0], seed
        assert len(warnings) == len(named), warnings


@pytest.mark.parametrize(("samples", "warnings"), [(60, 0), (120, 2)])
def test_voters_that_are_all_the_same_are_suspect_on_many_samples(samples: int, warnings: int):
    assert len(vote_and_warnings([np.arange(samples) % 3] * 3)[1]) == warnings


def noisy_votes(samples: int, error: float, voters: int = 3, seed: int = 0, classes: int = 3):
    """Return true labels, and the votes of models that each err on that share of the samples."""
    random = np.random.default_rng(seed)
    truth = random.integers(classes, size=samples)
    wrong = (truth + random.integers(1, classes, size=(voters, samples))) % classes
    votes = np.where(random.random((voters, samples)) < error, wrong, truth)
    return truth, dict(zip(["ann", "bob", "eve", "joe", "kim"], votes, strict=False))


def with_errors(truth: np.ndarray, first: int, count: int) -> np.ndarray:
    places = np.arange(len(truth))
    return np.where((first <= places) & (places < first + count), (truth + 1) % 3, truth)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("gaps", "is_named"), [(1, True), (29, True), (30, False)])
@pytest.mark.parametrize("first", [True, False])
def test_a_copy_with_gaps_is_named_while_it_shares_most_samples(gaps, is_named, first):
    _, votes = noisy_votes(60, 0.4)
    again = {"again": [None] * gaps + votes["ann"][gaps:].tolist()}
    said = " ".join(vote_and_warnings(again | votes if first else votes | again)[1])
    assert ("again: it has the same outputs as ann" in said) == is_named


@pytest.mark.parametrize(
    ("samples", "errors", "is_named"),
    [
        (30, (7, 7), False),
        (30, (8, 8), True),
        (30, (1, 15), False),
        (99, (0, 15), False),
        (100, (0, 15), True),
        (100, (2, 15), False),
    ],
)
def test_equal_voters_are_copies_only_if_the_usual_other_differs(samples, errors, is_named):
    truth = np.arange(samples) % 3
    others = [with_errors(truth, 10 * at, count) for at, count in enumerate(errors)]
    said = vote_and_warnings([truth, truth, *others])[1]
    assert any(warning.startswith("node 1: it has the same") for warning in said) == is_named


def test_voters_that_always_give_one_class_are_no_copies():
    truth = np.arange(60) % 3
    constant = np.zeros(60, int)
    others = [with_errors(truth, 10 * at, 10) for at in range(3)]
    said = vote_and_warnings([constant, constant, *others])[1]
    assert not any("the same outputs" in warning for warning in said)


@pytest.mark.slow
def test_a_voter_that_skips_the_hard_samples_is_no_copy_beside_one_that_is():
    truth = np.arange(60) % 3
    others = dict.fromkeys("xyz", with_errors(truth, 0, 10).astype(float))
    skipping = np.where(np.arange(60) < 10, np.nan, truth)
    table = pd.DataFrame({"ann": truth, "bob": truth, "eve": skipping} | others, dtype="Int64")
    named = [warning.partition(":")[0] for warning in vote_and_warnings(table)[1]]
    assert "bob" in named
    assert "eve" not in named


@pytest.mark.parametrize(("errors", "is_named"), [(7, False), (8, True)])
def test_the_same_errors_show_a_copy(errors, is_named):
    truth = np.arange(40) % 3
    table = pd.DataFrame(dict.fromkeys(["ann", "bob"], with_errors(truth, 0, errors)))
    table = table.assign(eve=with_errors(truth, 1, errors), wanted=truth)
    assert bool(vote_and_warnings(table, truth="wanted")[1]) == is_named


@pytest.mark.slow  # Runs whole votes.
def test_honest_voters_of_small_easy_tables_are_no_copies() -> None:
    for seed in seed_range(ci=20, soak=300):
        _, votes = noisy_votes(12 + seed % 30, 0.06, 5, seed)
        votes["kim"] = noisy_votes(12 + seed % 30, 0.4, 5, seed)[1]["kim"]
        assert vote_and_warnings(votes)[1] == [], seed


@pytest.mark.slow_after_first
@pytest.mark.parametrize("kind", [None, "numbers", "texts"])
@pytest.mark.parametrize(
    ("errors", "is_named"), [((5, 5, 5), True), ((4, 4, 20), False), ((1, 5, 6), True)]
)
def test_a_voter_that_equals_the_true_labels_is_named(kind, errors, is_named):
    truth = np.arange(60) % 3
    others = {f"m{at}": with_errors(truth, 10 * at, count) for at, count in enumerate(errors)}
    table = pd.DataFrame({**others, "run7": truth, "wanted": truth}) + (0.5 if kind else 0)
    table.loc[59, "run7"] = None
    fields = {"number" if kind == "numbers" else "answer": [*others, "run7"]}
    said = vote_and_warnings(table, truth="wanted", kind=kind, **fields)[1]
    expected = "run7: it equals the true labels in all 59 samples, and votes as a model"
    assert [expected in warning for warning in said if "true" in warning] == [True] * is_named


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize(
    ("doubt", "errors", "is_named"), [(0, 0, True), (0, 1, False), (1, 0, False)]
)
def test_a_model_with_an_error_or_a_doubt_has_no_true_labels(doubt, errors, is_named, tmp_path):
    for seed in range(3):
        saved(tmp_path / f"m{seed}.csv", softmax_outputs(seed + 1))
    scores = np.eye(3)[with_errors(TRUTH, 0, errors)]
    saved(tmp_path / "best.csv", (scores + doubt / 10) / (1 + 3 * doubt / 10))
    np.save(tmp_path / "labels.npy", TRUTH)
    said = " ".join(report_on(tmp_path)["warnings"])
    assert ("best: it equals the true labels" in said and "add --exclude best" in said) == is_named


@pytest.mark.slow
def test_models_that_poqi_has_asked_can_be_perfect_or_always_differ(tmp_path):
    truth, votes = noisy_votes(60, 0.3)
    votes |= {"best": truth, "worst": (truth + 1) % 3}
    models = {name: lambda x, own=own: own[[r["at"] for r in x]] for name, own in votes.items()}
    asked = poqi.ask(models, pd.DataFrame({"at": range(60), "label": truth}), cache=tmp_path)
    assert not re.search("equals|never", " ".join(vote_and_warnings(asked)[1]))


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("name", "is_named"),
    [
        *((name, True) for name in ("groundtruth", "YTRUE", "truelabel2", "my_goldlabel")),
        *((name, False) for name in ("goldfish", "truncated", "target_net", "background")),
    ],
)
def test_a_name_of_true_labels_counts_without_its_blanks(name, is_named):
    truth, votes = noisy_votes(30, 0.3)
    said = doubt_about(pd.DataFrame({**votes, name: truth}))
    assert (f"{name} votes as a model" in said) == is_named


@pytest.mark.parametrize("classes", [2, 3, 10])
def test_a_second_choice_is_named(classes):
    _, votes = noisy_votes(200, 0.2, classes=classes)
    second = [None, *(votes["bob"][1:] + 1) % classes]
    said = " ".join(vote_and_warnings(votes | {"other": second})[1])
    assert re.findall(r"(\w+): it never has the same answer as (\w+) in 199 ", said) == [
        ("other", "bob")
    ]


@pytest.mark.parametrize(
    ("first", "second", "is_named"),
    [
        ([0, 1] * 4 + [0], [1, 0] * 4 + [1], True),
        ([0, 1] * 4, [1, 0] * 4, False),  # Chance does that to one of three pairs once in 85 times.
        ([0, 1] * 150, [1, 1] + [1, 0] * 149, False),
        ([0] * 50, [1] * 50, False),
        ([*range(50)], [*range(1, 51)], False),
    ],
)
def test_voters_can_always_differ_by_chance(first, second, is_named):
    said = " ".join(vote_and_warnings([first, second, first[:1] + second[:-1]], kind="votes")[1])
    assert ("node 1: it never has the same answer as node 0" in said) == is_named


def test_numbers_that_a_schema_calls_answers_are_refused_before_they_are_compared():
    table = pd.DataFrame({"ann": [1.5, 2.5], "bob": [1.5, 3.5]})
    with pytest.raises(ValueError, match="name the fields with number= in place of answer="):
        poqi.agree(table, kind="numbers", answer=["ann", "bob"])


def copies_in(answers: object, **arguments: object) -> list[str]:
    said = vote_and_warnings(answers, **arguments)[1]
    return [warning.partition(":")[0] for warning in said if "the same outputs" in warning]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("voters", "copies"), [(1, 0), (100, 1), (101, 0)])
def test_up_to_a_hundred_voters_are_compared(voters, copies):
    votes = (np.arange(voters)[:, None] >> np.arange(7)) % 2
    named = {"copy": votes[0]} | {f"m{number}": votes[number] for number in range(voters - 1)}
    assert len(copies_in(named)) == copies


def test_masks_are_not_compared():
    assert copies_in(dict.fromkeys(["a", "a copy"], np.eye(3, dtype=int)[None]), kind="masks") == []


@pytest.mark.parametrize(("errors", "copies"), [(0, ["a copy"]), (1, [])])
def test_one_other_vote_among_many_shows_a_model_of_its_own(errors, copies):
    truth = np.arange(200) % 3
    assert copies_in({"a": truth, "a copy": with_errors(truth, 199, errors)}) == copies


def test_voters_that_are_all_right_on_an_easy_task_are_no_copies():
    truth = np.arange(100) % 3
    table = pd.DataFrame(dict.fromkeys(["ann", "bob", "wanted"], truth))
    assert copies_in(table, truth="wanted") == []
    assert copies_in([truth, truth]) == ["node 1"]
    assert copies_in([truth[:99], truth[:99]]) == []


def test_the_labels_of_a_model_are_a_copy_of_its_scores():
    scores = softmax_outputs(1)
    assert copies_in({"a": scores, "a copy": np.eye(3)[scores.argmax(axis=1)]}) == ["a copy"]


@pytest.mark.parametrize(
    ("rows", "name", "change", "is_named"),
    [
        (4, "b", 0, True),
        (3, "b", 0, False),
        (3, "a copy", 0, True),
        (3, "a copy", 0.0005, False),
        (100, "b", 0.0009, True),
        (100, "b", 0.0011, False),
        (101, "b", 0.1, True),
    ],
)
def test_the_first_hundred_scores_show_a_copy_by_twelve_decimals(rows, name, change, is_named):
    scores = np.resize([[0.123, 0.877], [0.654, 0.346]], (rows, 2))
    other = scores.copy()
    other[-1] += change, -change
    assert copies_in({"a": scores, name: other}) == [name] * is_named


@pytest.mark.parametrize(("gaps", "is_named"), [(1, True), (29, True), (30, False)])
@pytest.mark.parametrize("seed", seed_range(ci=2, soak=50))
def test_a_gap_in_copied_scores_is_no_difference(gaps, is_named, seed):
    rows = np.random.default_rng(seed).permutation(60)[:gaps] if seed else range(gaps)
    again = softmax_outputs(1)
    again[rows] = np.nan
    scores = {"again": again, "a": softmax_outputs(1), "b": softmax_outputs(2)}
    assert copies_in(scores) == ["again"] * is_named


def test_scores_of_one_percent_count_as_sure():
    scores = np.resize([[0.01, 0.99], [0.99, 0.01]], (20, 2))
    assert copies_in([scores, scores]) == []


def test_numbers_may_always_differ():
    assert vote_and_warnings([[0.5, 1.5] * 10, [1.5, 0.5] * 10], kind="numbers")[1] == []


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "is_warned"), [("a,b,c", True), ("a,b", False)])
def test_two_files_of_one_model_matter_only_if_both_vote(nodes, is_warned, tmp_path: Path) -> None:
    files = ask(tmp_path, models={name: Classifier() for name in "abc"}).files
    for name in "ac":
        arrays = dict(np.load(files[name]))
        note = json.loads(str(arrays["note"])) | {"model": {"name": "nets:small", "digest": "12"}}
        np.savez(files[name], **arrays | {"note": json.dumps(note)})
    warnings = report_on(tmp_path, "--nodes", nodes)["warnings"]
    assert any("of the same model with the same digest" in one for one in warnings) == is_warned
