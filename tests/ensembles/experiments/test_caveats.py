"""Warnings and notes of an experiment come where a figure's meaning changes, and only there."""

import re
import threading
import warnings
from functools import partial

import numpy as np
import pandas
import pytest

import poqi


@pytest.fixture
def warned(experiment):
    """Return a function that makes an experiment, and returns its warnings as one text."""

    def run(*table, **options):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            experiment(*table, **options)
        return " ".join(str(warning.message) for warning in caught)

    return run


def write_votes(folder, layout, names):
    random = np.random.default_rng(0)
    table = pandas.DataFrame({"image": names, "truth": random.choice(["cat", "dog"], len(names))})
    models = ["ann", "bob", "eve", "joe"]
    for model in models:
        table[model] = np.where(random.random(len(names)) < 0.8, table["truth"], "fox")
    folder.mkdir()
    if layout == "files":
        for model in models:
            part = table[["image", model, "truth"]].rename(columns={model: "pred"})
            part.to_csv(folder / f"{model}.csv", index=False)
        return folder
    if layout == "long":
        table = table.melt(["image", "truth"], var_name="model", value_name="pred")
    table.to_csv(folder / "votes.csv", index=False)
    return folder / "votes.csv"


@pytest.mark.slow  # Runs experiments.
@pytest.mark.each_value
@pytest.mark.parametrize("rows", [1, 3])
@pytest.mark.parametrize(
    ("layout", "options"),
    [("wide", {}), ("wide", {"index_col": "image"}), ("files", {"samples": 12}), ("long", {})],
)
def test_samples_whose_names_repeat_stop_a_guess(layout, options, rows, warned, tmp_path):
    names = [f"{number // rows}.png" for number in range(30)]
    votes = write_votes(tmp_path / "votes", layout, names)
    if rows == 1:
        assert "names repeat" not in warned(votes, liars=0, **options)
        return
    samples = options.get("samples", 30)
    with pytest.raises(
        ValueError, match=f"{samples} samples have only {samples // rows} different"
    ):
        warned(votes, liars=0, **options)


@pytest.mark.slow
@pytest.mark.parametrize("names", [["all.zip"] * 30, ["1.png", "2.png"] + [""] * 28])
def test_a_column_that_is_constant_or_blank_names_no_samples(names, warned, tmp_path):
    assert "names repeat" not in warned(write_votes(tmp_path / "votes", "files", names), liars=0)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("models", "faults", "is_median"), [(4, 1, True), (5, 1, False), (5, 2, True), (7, 2, False)]
)
def test_a_trimmed_mean_that_is_the_median_gets_a_warning(models, faults, is_median, drawn, warned):
    table = drawn(models=models)
    text = warned(*table, methods=["mean", "trimmed_mean"], faults=faults, liars=0)
    assert text.count("is the median") == is_median


def surest(scores):
    return scores.max(axis=0).argmax(axis=-1)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("classes", "options", "subject"),
    [
        (101, {"attacks": "random"}, "the attack random can see only 7 of the 101 classes"),
        (101, {"methods": surest}, "the method surest can see only 7"),
        (100, {"attacks": "random"}, ""),
        (101, {"attacks": "random", "liars": 0}, ""),
        (101, {"attacks": "random", "liars": [0, 1]}, "the attack random can see only 7"),
        (101, {"attacks": "adaptive"}, ""),
    ],
)
def test_what_sees_only_some_classes_gets_a_warning(classes, options, subject, drawn, warned):
    scores, truth = drawn()
    text = warned(scores.argmax(axis=-1), truth, kind="votes", classes=range(classes), **options)
    assert subject in text
    assert ("can see only" in text) == bool(subject)


class Reputation:
    def __init__(self):
        self.weights = np.ones(4)

    def __call__(self, scores):
        labels = np.tensordot(self.weights, scores, 1).argmax(axis=-1)
        self.weights = self.weights * (scores.argmax(axis=-1) == labels).mean(axis=1) ** 4
        return labels


@pytest.mark.filterwarnings("error")
def test_each_node_of_each_run_starts_from_the_rule_as_it_was_given(experiment):
    methods = {
        "afresh": lambda scores: Reputation()(scores),
        "object": Reputation(),
        "bound": Reputation().__call__,
        "partial": partial(Reputation.__call__, Reputation()),
    }
    rows = experiment(methods=methods, attacks="colluding", liars=[0, 1]).rows
    assert len({(row.liars, row.accuracy, row.differ) for row in rows}) == 2


@pytest.mark.slow
def test_state_that_cannot_be_copied_gets_a_warning_if_it_changes_labels(warned):
    shared = Reputation()
    locked = Reputation()
    locked.lock = threading.Lock()
    calls = []
    methods = {
        "closure": lambda scores: shared(scores),
        "locked": locked,
        "spy": lambda scores: calls.append(1) or surest(scores),
        "inside": poqi.inside("hardened", lambda votes: votes[int(len(calls) > 1)]),
    }
    text = warned(methods=methods, attacks="colluding")
    assert [name for name in methods if f"the method {name} gives" in text] == [
        "closure",
        "locked",
        "inside",
    ]


def trusted(scores):
    """Drop the models that mostly disagree with the majority."""
    votes = scores.argmax(axis=-1)
    shares = (votes == np.eye(3)[votes].sum(axis=0).argmax(axis=-1)).mean(axis=1)
    return surest(scores[shares >= min(0.5, shares.max())])


def find_subjects(result):
    return [caveat.partition(":")[0] for caveat in result.caveats]


@pytest.mark.slow  # Runs experiments.
def test_the_notes_name_the_methods_that_adaptive_flatters(experiment):
    methods = ["majority", surest, trusted, "experiments", "literal", "hardened", "synchronous"]
    result = experiment(methods=methods)
    assert find_subjects(result) == [
        "trusted",
        "surest and trusted",
        "experiments and literal",
        "hardened",
    ]
    assert all("adaptive" in caveat for caveat in result.caveats)


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"attacks": "colluding"}, {"liars": 0}])
def test_without_adaptive_liars_there_is_no_note_on_them(options, experiment):
    assert experiment(methods=[trusted, "experiments"], **options).caveats == ()


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize(("profile", "warns"), [("experiments", False), ("paper", True)])
def test_three_liars_of_seven_are_tolerated_by_the_profile_experiments(
    profile, warns, drawn, warned, recwarn
):
    scores, truth = drawn(models=7, samples=4)
    assert ("tolerates only 2" in warned(scores, truth, methods=profile, liars=3)) == warns
    poqi.agree(scores, faulty=[0, 1, 2], attack="colluding", profile=profile)
    assert any("tolerates" in str(warning.message) for warning in recwarn) == warns


@pytest.mark.parametrize(
    ("attacks", "liars", "is_noted"),
    [(["random", "adaptive"], [0, 1], True), ("adaptive", 0, False), ("random", 1, False)],
)
def test_one_adaptive_run_with_liars_is_enough_for_its_note(attacks, liars, is_noted, experiment):
    result = experiment(methods=trusted, attacks=attacks, liars=liars)
    assert any("other attacks can do" in note for note in result.caveats) == is_noted


@pytest.mark.slow
@pytest.mark.parametrize(
    ("classes", "methods", "is_noted"),
    [
        (12, ["mean", "geometric_median"], True),
        (11, "geometric_median", False),
        (12, "mean", False),
    ],
)
def test_a_note_tells_if_adaptive_skips_wrong_classes(
    classes, methods, is_noted, drawn, experiment
):
    result = experiment(*drawn(samples=3, classes=classes), methods=methods)
    note = "geometric_median: adaptive tries only a sample's 10 strongest wrong classes."
    assert result.caveats == (note,) * is_noted


@pytest.mark.slow
@pytest.mark.parametrize(
    ("position", "when"), [(0, "on the first sample"), (3, "after 3 samples"), (8, None)]
)
def test_the_certificate_of_paper_ends_at_the_first_deadlock(position, when, experiment):
    truth = np.arange(8) % 2
    votes = np.tile(truth, (3, 1))
    # With f=1, two of three nodes are no quorum, and one cannot reject the primary.
    votes[2, position : position + 1] = 2
    deadlocks = poqi.evaluate(votes, truth, 1, profile="paper").interventions
    assert deadlocks == ([position] if when else [])
    found = experiment(votes, truth, methods="paper", attacks="random", liars=0, faults=1)
    assert (found.rows[0].certified, found.rows[0].accuracy) == (
        position / 8,
        1 - len(deadlocks) / 8,
    )
    notes = re.findall(
        "even without liars, a node may get stuck or out of step ([^,]*)",
        " ".join(str(found).split()),
    )
    assert notes == ([when] if when else [])


@pytest.mark.slow
def test_the_note_on_a_stall_names_the_first_liars_who_can_cause_one(experiment):
    votes = {name: [0, 1] for name in ("ann", "bob", "eve")}
    options = {"methods": ["paper", "synchronous"], "attacks": "random", "faults": 1}
    found = experiment(votes, [0, 1], liars=[0, ["bob"], ["eve"]], **options)
    assert re.findall(r"(\w+): (.*), a node may get stuck", str(found)) == [
        ("paper", "with lies by bob")
    ]


@pytest.mark.slow
def test_the_guide_has_the_figures_of_paper_on_the_bundled_outputs(experiment):
    found = experiment(None, methods=["paper", "hardened"], attacks="random", liars=0, samples=300)
    assert (found.rows[0].certified, round(found.rows[0].accuracy, 4)) == (37 / 300, 0.9033)
    assert poqi.evaluate(samples=300).interventions[0] == 37
    assert str(found).count("a node may get stuck") == 1
