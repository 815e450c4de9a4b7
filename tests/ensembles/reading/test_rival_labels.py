"""Wrong true labels get a warning that names their cause, and right ones get none.

Tests of :mod:`poqi_ensembles.kinds.rival_labels` and :mod:`poqi_ensembles.kinds.checks`.
"""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from poqi_ensembles.kinds.checks import chance_of, warnings_about_accuracy
from tests.ensembles.helpers.read_files import (
    doubt_about,
    doubt_of,
    refusal_of,
    report_on,
)
from tests.soaking import seed_range

TRUE, OTHER = np.random.default_rng(0).integers(4, size=(2, 200))
WORDS = np.array(["bird", "cat", "dog", "frog"])


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(name, array):
    Path(name).parent.mkdir(exist_ok=True)
    np.save(name, array)
    return f"{name}.npy"


def models(form="{}/logits", lead=2.5):
    noise = np.random.default_rng(1).normal(size=(4, 200, 4))
    return [save(form.format("abcd"[n]), noise[n] + lead * np.eye(4)[TRUE]) for n in range(4)]


def doubts(*words):
    return [one for one in [doubt_of(*words)] if "are taken from" in one]


def spoiled(count):
    return (TRUE + (np.arange(200) < count)) % 4


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("own", [OTHER, spoiled(1), TRUE[:150]])
@pytest.mark.parametrize("are_named", [False, True])
def test_folders_with_different_labels_under_one_name(own, are_named):
    labels = [save("a/labels", TRUE), save("b/labels", TRUE.astype("u1")), save("d/labels", own)]
    files = [*models(), *labels * are_named]
    doubt = refusal_of(*files)
    assert "from a/labels.npy, but they differ from d/labels.npy, so" in doubt
    assert "order; name the right file with --labels" in doubt
    assert not doubts(*files, "--labels", labels[0])
    assert not doubts(*files, "--schema", f"labels={labels[0]}")


@pytest.mark.parametrize("kind", ["votes", "texts"])
@pytest.mark.slow
def test_named_labels_may_have_another_order_or_lack_samples(kind):
    random, ids = np.random.default_rng(2), [f"q{row}" for row in range(200)]
    labels = pd.DataFrame({"id": ids, "label": WORDS[TRUE]})
    for name in "abcd":
        Path(name).mkdir()
        said = WORDS[np.where(random.random(200) < 0.8, TRUE, OTHER)]
        pd.DataFrame({"id": ids, "prediction": said}).to_csv(f"{name}/out.csv", index=False)
        own = labels[TRUE > 0] if name == "c" else labels
        own.sample(frac=1, random_state=random).to_csv(f"{name}/labels.csv", index=False)
    command = [*(f"{name}/out.csv" for name in "abcd"), "--kind", kind]
    assert not doubts(*command)
    labels.assign(label=WORDS[TRUE[::-1]]).to_csv("a/labels.csv", index=False)
    (warning,) = doubts(*command)
    assert "they differ from b/labels.csv" in warning


@pytest.mark.slow
def test_a_right_guess_beside_other_splits_gets_no_warning():
    files = models("runs/{}")
    for name, labels in ("test_labels", TRUE), ("val_labels", OTHER), ("y_val", OTHER[:50]):
        save(f"runs/{name}", labels)
    save("runs/train_labels", np.tile(OTHER, 5))
    report = report_on("runs")
    assert not report["warnings"]
    assert report["input"]["files_not_used"] == ["val_labels.npy", "y_val.npy", "train_labels.npy"]
    Path("runs/train_labels.npy").rename("runs/svm.npy")
    assert report_on("runs")["warnings"] == ["svm.npy is left out: it has only labels"]
    Path("runs/old_labels.npy").write_text("damaged")
    assert not report_on(*files)["warnings"]


@pytest.mark.each_value
@pytest.mark.parametrize("other", [spoiled(1), OTHER, TRUE[:150]])
@pytest.mark.parametrize("names", [("labels", "y_true"), ("test_labels", "y_test")])
@pytest.mark.slow
def test_a_second_file_of_true_labels_is_named_if_it_differs(names, other):
    models("runs/{}")
    first, second = (save(f"runs/{name}", TRUE) for name in names)
    Path("runs/label.txt").write_text("\n".join(WORDS))
    assert not doubts("runs")
    np.save(second, other)
    (warning,) = doubts("runs")
    assert f"from {first}, but there are other labels in {second}; name" in warning


@pytest.mark.each_value
@pytest.mark.parametrize(("field", "shuffled"), [("labels", 4), ("y_true", 4), ("y_true", 1)])
@pytest.mark.parametrize("has_ids", [False, True])
@pytest.mark.slow
def test_files_whose_own_labels_differ_may_be_in_different_orders(field, shuffled, has_ids):
    random = np.random.default_rng(0)
    ids = {"id": [f"q{row}" for row in range(200)]} if has_ids else {}
    for model in range(4):
        own = random.permutation(TRUE) if model < shuffled else TRUE
        logits = random.normal(size=(200, 4)) + 2.5 * np.eye(4)[own]
        np.savez("abcd"[model], logits=logits, **{field: own}, **ids)
    said = refusal_of(".")
    assert said.index("labels") < said.index("in different orders")
    assert ("name the samples" not in said) == has_ids


@pytest.mark.slow
def test_predictions_are_no_rivals():
    files = models()
    save("a/labels", spoiled(60))
    for name in "predicted_labels", "ensemble_labels", "teacher":
        save(f"a/{name}", TRUE)
    save("a/resnet_labels", np.load(files[0]).argmax(axis=1))
    assert not doubts(*files, "--save-labels", "b/labels.npy")
    assert not doubts(*files)


@pytest.mark.slow
def test_beside_numbers_the_other_files_are_only_named(capsys):
    for name in "a", "b", "c", "y_test", "y_val":
        save(f"runs/{name}", TRUE + ord(name[0]) / 7)
    assert main(["evaluate", "--outputs", "runs", "--kind", "numbers"]) == 2
    assert "from runs/y_test.npy, and not from runs/y_val.npy" in capsys.readouterr().err


def verdict(given, true, classes):
    return "".join(warnings_about_accuracy(["m"], given[np.newaxis], true, classes))


@pytest.mark.slow
def test_chance_is_that_of_shuffled_rows():
    random = np.random.default_rng(0)
    given, true = np.repeat([0, 1, 3], [12, 6, 4]), np.repeat([0, 1, 2], [12, 8, 2])
    right = (random.permuted(np.tile(given, (50_000, 1)), axis=1) == true).sum(axis=1)
    assert chance_of(given, true, 4) == pytest.approx((right.mean(), right.std()), rel=0.01)
    assert chance_of(given[:-1], true[:-1], 4) == pytest.approx((21 / 4, (21 * 3 / 16) ** 0.5))


@pytest.mark.parametrize("shares", [[7, 1], [1, 1], [20, 3, 1], [1] * 10, [1] * 30])
@pytest.mark.slow
def test_shuffled_rows_and_permuted_classes_are_told_apart(shares):
    classes, shuffled = len(shares), []
    for seed in seed_range(ci=100, soak=2000):
        random = np.random.default_rng(seed)
        true = random.choice(classes, 600, p=np.divide(shares, sum(shares)))
        given = np.where(random.random(600) < 0.85, true, random.permutation(true))
        assert not verdict(given, true, classes)
        assert "look permuted" in verdict((given + 1) % classes, true, classes)
        shuffled.append(verdict(random.permutation(given), true, classes))
    assert np.mean(["by chance" in one for one in shuffled]) > 0.95
    assert np.mean(["permuted" in one for one in shuffled]) < 0.005


@pytest.mark.parametrize(
    ("samples", "right", "is_named"),
    [(98, 49, False), (98, 38, True), (100, 55, True), (100, 56, False), (4000, 2080, False)],
)
def test_a_weak_model_is_not_called_chance(samples, right, is_named):
    true = np.arange(samples) % 2
    given = np.where(np.arange(samples) < right, true, 1 - true)
    assert ("by chance" in verdict(given, true, 2)) == is_named


@pytest.mark.parametrize(("right", "is_named"), [(108, True), (110, False)])
def test_a_lead_is_no_luck_if_it_mends_a_tenth_of_the_mistakes(right, is_named):
    true = np.arange(200) % 2
    given = np.where(np.arange(200) < right, true, 1 - true)
    assert ("by chance" in verdict(given, true, 2)) == is_named


def test_one_answer_to_all_is_chance_unless_the_labels_hardly_vary():
    for rare, is_named in (0, False), (9, False), (10, True):
        true = (np.arange(200) < rare).astype(int)
        assert ("by chance" in verdict(0 * true, true, 2)) == is_named


def is_doubted(votes, true):
    table = {f"m{model}": own for model, own in enumerate(votes)} | {"y": true}
    return "only by chance" in doubt_about(table, answer="m{model}", truth="y", missing=-1)


@pytest.mark.parametrize(
    ("samples", "right", "is_named"),
    [(29, 14, False), (30, 19, True), (30, 20, False), (100, 61, True), (100, 62, False)],
)
def test_a_unanimous_vote_at_chance_stops_from_30_labels(samples, right, is_named):
    true = np.arange(110) % 2
    votes = np.tile(np.where(np.arange(110) < right, true, 1 - true), (3, 1))
    true[samples:] = -1
    assert is_doubted(votes, true) == is_named


@pytest.mark.parametrize(("samples", "classes"), [(30, 4), (60, 2), (90, 10)])
@pytest.mark.slow
def test_shifted_labels_are_named_only_if_the_models_agree(samples, classes):
    named = []
    for seed in seed_range(ci=13, soak=2000):
        random = np.random.default_rng(seed)
        true, *noise = random.integers(classes, size=(6, samples))
        votes = np.where(random.random((5, samples)) < 0.75, true, noise)
        assert not is_doubted(votes, true)
        assert not is_doubted(np.array(noise), true)
        named.append(bool(is_doubted(votes, np.roll(true, 1))))
    assert np.mean(named) > 0.9


@pytest.mark.slow
def test_labels_of_other_samples_stop_the_evaluation_until_they_are_trusted():
    files = [*models(), "--labels", save("shifted", np.roll(TRUE, 2))]
    for more in [], ["--samples", 40]:
        assert "the models agree well" in refusal_of(*files, *more)
    (warning,) = report_on(*files, "--schema", "trust_labels=true")["warnings"]
    assert "no more often than by chance" in warning
