"""Without liars, ``experiment`` and ``evaluate`` give a baseline or a profile one accuracy."""

import json

import numpy as np
import pandas
import pytest

from poqi.main import main
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.baselines import BASELINES, Baselines
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

SHOWN = [name for name in BASELINES if name != "mean"]
UNANSWERED = 3


def write_votes(folder, random, models, classes, gaps):
    truth = random.integers(classes, size=40)
    truth[:UNANSWERED] = 0
    wrong = (truth + random.integers(1, 3, size=(models, 40))) % classes
    votes = np.where(
        random.random((models, 40)) < random.uniform(0.4, 0.9, (models, 1)), truth, wrong
    )
    cells = np.where(random.random(votes.shape) < gaps, "", np.char.add("c", votes.astype(str)))
    cells[:, :UNANSWERED] = ""
    names = [f"m{model}" for model in range(models)]
    table = pandas.DataFrame(dict(zip(names, cells, strict=True)))
    table["id"] = [f"s{row // 2}" for row in range(40)]
    table["truth"] = [f"c{label}" for label in truth]
    table.to_csv(folder / "votes.csv", index=False)
    listing = ",".join(f"c{label}" for label in range(classes))
    schema = ["sample=id", "truth=truth", *(f"answer={name}" for name in names)]
    return ["--outputs", str(folder / "votes.csv"), "--classes", listing, "--schema", *schema]


def write_scores(folder, random, models, classes, gaps):
    """Write probabilities with two decimals, whose rows do not quite sum to 1."""
    truth = random.integers(classes, size=40)
    truth[:UNANSWERED] = 0
    scores = random.dirichlet(np.ones(classes), (models, 40)) + 0.2 * np.eye(classes)[truth]
    scores = np.round(scores / 1.2, 1)
    scores *= random.choice([0.992, 1.008], (models, 40, 1)) / scores.sum(axis=-1, keepdims=True)
    scores[random.random((models, 40)) < gaps] = np.nan
    scores[:, :UNANSWERED] = np.nan
    np.savez(folder / "all.npz", vectors=scores, labels=truth)
    return ["--outputs", str(folder / "all.npz")]


@pytest.mark.slow  # Runs experiments.
@pytest.mark.each_value
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=40))
@pytest.mark.parametrize(
    ("write", "models", "classes", "gaps", "profile"),
    [
        (write_votes, 7, 3, 0.4, "hardened"),
        (write_votes, 4, 150, 0.2, "synchronous"),
        (write_votes, 4, 3, 0.3, "paper"),
        (write_votes, 12, 3, 0.7, None),
        (write_scores, 4, 3, 0.1, "hardened"),
        (write_scores, 4, 3, 0, "experiments"),
    ],
)
def test_both_commands_print_one_accuracy(
    write, models, classes, gaps, profile, seed, tmp_path, capsys
):
    source = write(tmp_path, np.random.default_rng(seed), models, classes, gaps)

    def run(*words):
        assert main([*words, "--json", *source]) == 0
        return json.loads(capsys.readouterr().out)

    evaluated = run("evaluate", "--profile", profile or "hardened")["accuracy"]
    methods = [*SHOWN, *filter(None, [profile])]
    options = "--attacks", "random", "--liars", "0", "--workers", "1", "--store", str(tmp_path)
    rows = run("experiment", "--methods", *methods, *options)["rows"]
    assert [row["accuracy"] for row in rows] == [
        evaluated.get(m, evaluated["poqi_at_nodes"]) for m in methods
    ]
    assert all(row["accuracy"] >= (row["certified"] or 0) for row in rows)


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["hardened", "paper"])
def test_a_sample_that_nobody_has_answered_is_never_right(profile, experiment, tmp_path, capsys):
    file = tmp_path / "votes.csv"
    file.write_text("ann,bob,eve,joe,truth\n,,,,a\na,a,a,a,a\nb,b,b,b,b\nb,b,b,b,b\n")
    methods = [*BASELINES, profile, lambda scores: scores[0].argmax(axis=-1)]
    assert {row.accuracy for row in experiment(file, methods=methods, liars=0).rows} == {0.75}
    assert main(["evaluate", "--outputs", str(file), "--profile", profile, "--json"]) == 0
    accuracy = json.loads(capsys.readouterr().out)["accuracy"]
    assert {accuracy[name] for name in (*SHOWN, "poqi")} == {0.75}


@pytest.mark.slow_after_first
@pytest.mark.parametrize("faults", [None, 0, 1, 2, 5])
def test_votes_with_gaps_get_the_same_labels_as_scores_and_when_counted(faults):
    random = np.random.default_rng(0)
    votes = np.where(random.random((7, 60)) < 0.4, -1, random.integers(3, size=(7, 60)))
    votes[0] = random.integers(3, size=60)
    vectors = np.where(votes[..., np.newaxis] < 0, 1 / 3, np.eye(3)[votes])
    baselines = Baselines(
        AccuracyWeights(votes, random.integers(3, size=60)), faults, are_votes=True
    )
    counted = baselines.aggregate_votes(BASELINES, votes)
    assert (baselines.aggregate(BASELINES, vectors, slice(None)) == counted).all()
    # Twice the scores are no votes, but have the same labels under every rule.
    assert (baselines.aggregate(BASELINES, 2 * vectors, slice(None)) == counted).all()


def aggregate(names, vectors, are_votes):
    weights = AccuracyWeights(vectors.argmax(axis=2), np.zeros(vectors.shape[1], int))
    return Baselines(weights, 1, are_votes).aggregate(names, vectors, slice(None))


def test_in_a_table_of_votes_a_liars_scores_count_as_scores():
    vectors = np.array([[[1, 0]], [[1, 0]], [[1, 4.0]], [[0.5, 0.5]]])
    labels = aggregate(["mean", "median"], vectors, are_votes=True)
    assert labels.tolist() == [[1], [0]]


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("size", [1e160, 1e300, -1.7e308, 1.7e308])
def test_a_huge_lie_does_what_a_large_one_does(size, drawn, experiment):
    def lie(scores, liars, size):
        return size * np.eye(3)[scores[liars].argmin(axis=-1)] * [[[1]], [[0.7]]]

    attacks = {
        "large": lambda scores, liars: lie(scores, liars, np.sign(size) * 1e9),
        "huge": lambda scores, liars: lie(scores, liars, size),
    }
    runs = experiment(*drawn(models=7), methods=BASELINES, attacks=attacks, liars=2).runs
    for name in BASELINES if size > 0 else SHOWN[2:]:
        (large,), (huge,) = (runs[name, attack, (5, 6)] for attack in attacks)
        assert (large.right == huge.right).all(), name


def test_among_scores_a_row_of_equal_ones_counts_like_any_other():
    random = np.random.default_rng(0)
    scores = random.dirichlet(np.ones(4), size=(5, 200))
    scores[random.random((5, 200)) < 0.3] = 0.25
    medians = np.median(scores, axis=0)
    second, best = np.sort(medians)[:, -2:].T
    (labels,) = aggregate(["median"], scores, are_votes=False)
    assert np.array_equal(labels[best > second], medians.argmax(axis=1)[best > second])
