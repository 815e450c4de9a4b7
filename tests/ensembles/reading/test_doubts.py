"""A reading is right, or stops; what stops it can be settled, and no single voter can cause it."""

import json
import re

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.ensembles.helpers.read_files import (
    doubt_about,
    doubt_of,
    offers_in,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

PETS = np.array(["cat", "dog", "fox"])
TRUST = {"trust_labels": True}


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "runs").mkdir()


def draw(seed, classes=3, samples=200, models=4, skill=0.8):
    """Return true classes, and the votes of models that otherwise guess."""
    random = np.random.default_rng(seed)
    true = random.permutation(np.arange(samples) % classes)
    guesses = random.integers(classes, size=(models, samples))
    return true, np.where(random.random((models, samples)) < skill, true, guesses)


def scores_of(votes, classes):
    noise = np.random.default_rng(0).random((*votes.shape, classes))
    return noise + 2 * np.eye(classes)[votes] - 1


def save_each(columns_of, models=4):
    for model in range(models):
        pd.DataFrame(columns_of(model)).to_csv(f"runs/m{model}.csv", index=False)


def first_offer(answers):
    with pytest.raises(ValueError, match="Choose a schema") as question:
        poqi.evaluate(answers, profile="hardened")
    return next(iter(offers_in(question.value).values()))


def accuracies(answers, *truth, **arguments):
    result = poqi.evaluate(answers, *truth, profile="hardened", **arguments)
    return pytest.approx(result.accuracy["nodes"])


MISTAKES = {
    "SVHN": (lambda true, count: np.where(true == 0, count, true), "SVHN"),
    "a shift": (lambda true, count: (true + 1) % count, "each label is 1 less"),
    "a swap": (lambda true, count: np.where(true < 2, 1 - true, true), "label 0 is class 1"),
    "other rows": (lambda true, count: np.roll(true, 7), "only by chance"),
}


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES)
def test_true_labels_that_do_not_fit_stop_until_they_are_trusted(mistake):
    spoil, cause = MISTAKES[mistake]
    for seed in seed_range(ci=2, soak=200):
        count = (4, 10, 20, 5)[seed % 4]
        true, votes = draw(seed, count, 300, 3 + seed % 5)
        scores, wrong = scores_of(votes, count), spoil(true, count)
        assert (votes == true).mean(axis=1).tolist() == accuracies(scores, true)
        with pytest.raises(ValueError, match=f"{cause}.*trust_labels"):
            poqi.evaluate(scores, wrong)
        assert (
            poqi.evaluate(scores, wrong, profile="hardened", schema=TRUST).accuracy["poqi"] < 0.92
        )


def test_votes_from_0_beside_labels_from_1_stop_even_with_one_sample_of_each_class():
    true, votes = draw(0, classes=25, samples=25)
    with pytest.raises(ValueError, match="counts from 1"):
        poqi.evaluate(list(votes), true + 1)


@pytest.mark.slow
def test_weak_models_hard_tasks_and_strict_judges_do_not_stop():
    for seed in seed_range(ci=7, soak=500):
        count, samples = (2, 3, 5, 50)[seed % 4], (30, 100, 1000)[seed % 3]
        true, votes = draw(seed, count, samples, skill=(0, 0.1, 0.3)[seed // 4 % 3])
        assert (votes == true).mean(axis=1).tolist() == accuracies(list(votes), true)
        true, votes = draw(seed, 5, samples, skill=1)
        is_strict = np.random.default_rng(seed).random(votes.shape) < 0.5
        assert poqi.evaluate(list(np.maximum(votes - is_strict, 0)), true).accuracy


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", ["evaluate", "certify -f 1", "robustness", "experiment", "paper tables"]
)
def test_each_command_stops_at_a_doubt_about_the_guess_or_the_labels(command, capsys):
    true, votes = draw(0)
    prob = np.where(votes > 0, 0.3, 0.1) + np.random.default_rng(0).random(votes.shape) / 20
    np.save("y.npy", (true + 1) % 3)
    for columns_of, options, cause in (
        (
            lambda m: {"y_true": 1 * (true > 0), "prob": prob[m], "pred": 1 * (votes[m] > 0)},
            [],
            "pred",
        ),
        (lambda m: {"pred": votes[m]}, ["--labels", "y.npy"], "trust_labels"),
    ):
        save_each(columns_of)
        assert main([*command.split(), "--outputs", "runs", *options]) == 2
        printed = capsys.readouterr()
        assert cause in printed.err
        assert not printed.out


@pytest.mark.slow
def test_trust_can_stand_beside_a_schema_in_a_file(tmp_path):
    true, votes = draw(0)
    save_each(lambda model: {"a": votes[model], "b": votes[0], "y_true": (true + 1) % 3})
    for file in tmp_path / "own.toml", tmp_path / "runs" / "schema.toml":
        file.write_text('answer = "a"\ntruth = "y_true"')
        named = ["--schema", file] if file.parent == tmp_path else []
        assert "trust_labels" in refusal_of("runs", *named, "--schema", "trust_labels=false")
        report = report_on("runs", *named, "--schema", "trust_labels=true")
        assert report["input"]["schema"]["answer"] == "a"


LIES = {
    "the true labels": lambda true, others, random: PETS[true],
    "the others' vote": lambda true, others, random: PETS[np.sort(others, axis=0)[1]],
    "other names": lambda true, others, random: PETS[(true + 1) % 3],
    "other spellings": lambda true, others, random: [f"{one}." for one in PETS[true]],
    "both cases": lambda true, others, random: random.choice(["cat", "Cat", "CAT"], len(true)),
    "sentences": lambda true, others, random: [f"I think it is a {one} here" for one in PETS[true]],
    "one class": lambda true, others, random: ["cat"] * len(true),
    "blanks": lambda true, others, random: ["None"] * len(true),
    "numbers": lambda true, others, random: [*map(str, range(len(true)))],
}


@pytest.mark.slow
@pytest.mark.parametrize("lie", LIES)
def test_no_single_voter_stops_a_vote_on_arrays_or_under_a_schema(lie):
    for seed in seed_range(ci=2, soak=200):
        true, votes = draw(seed, models=3 + seed % 2, skill=(0.8, 0)[seed // 2 % 2])
        told = LIES[lie](true, votes, np.random.default_rng(seed))
        answers = {f"m{model}": own for model, own in enumerate([*PETS[votes], told])}
        pd.DataFrame(answers | {"y": PETS[true]}).to_csv("all.csv", index=False)
        assert not doubt_about([*answers.values()])
        assert not doubt_about("all.csv", answer=[*answers], truth="y")


def test_a_liar_who_joins_guessing_models_or_scatters_numbers_stops_no_vote():
    true, votes = draw(0, classes=2, samples=2000, models=3, skill=0)
    table = dict(zip("abc", votes, strict=True)) | {"d": np.sort(votes, axis=0)[1], "y": true}
    assert not doubt_about(table, answer=[*"abcd"], truth="y")
    _, votes = draw(0, classes=40, models=3, skill=0)
    assert not doubt_about([*votes, np.arange(200)])


@pytest.mark.parametrize(
    ("usual", "other"),
    [("cat", "ｃａｔ"), ("café", "cafe\u0301"), ("sea lake", "sea\xa0lake"), ("cat", "c\u200bat")],
)
def test_what_only_a_keyboard_changes_is_one_class(usual, other):
    _, votes = draw(0)
    said = [np.array([usual if model else other, "dog", "fox"])[votes[model]] for model in range(4)]
    vote, warnings = vote_and_warnings(said)
    assert ({*vote.classes}, warnings) == ({usual, "dog", "fox"}, [])


def test_a_power_is_not_merged_with_its_digits():
    assert "count as different" in doubt_about([["2²", "x"], ["2²", "x"], ["22", "x"], ["22", "x"]])


@pytest.mark.slow
@pytest.mark.parametrize(("name", "stops"), [("answers", True), ("key", True), ("vit", False)])
def test_a_voter_without_mistakes_stops_only_if_it_is_called_like_the_answers(name, stops):
    true, votes = draw(0)
    for own, cells in zip([*"abcd", name], [*votes, true], strict=True):
        np.save(f"runs/{own}.npy", cells)
    np.save("y.npy", true)
    assert ("equals the true labels" in doubt_of("runs", "--labels", "y.npy")) == stops


@pytest.mark.slow
@pytest.mark.parametrize("name", ["vit_id", "ViT (ID)", "best key", "item"])
def test_a_column_that_agrees_like_the_voters_is_offered_as_one(name):
    true, votes = draw(0, models=5)
    table = pd.DataFrame(dict(zip([*"abcd", name], PETS[votes], strict=True)))
    table.assign(id=[f"p{row}" for row in range(200)], label=PETS[true]).to_csv(
        "a.csv", index=False
    )
    schema = first_offer("a.csv")
    assert (votes == true).mean(axis=1).tolist() == accuracies("a.csv", schema=schema)
    table.assign(**{name: PETS[draw(1)[0]]}).to_csv("a.csv", index=False)
    assert len(vote_on("a.csv").nodes) == 4


@pytest.mark.slow
def test_true_labels_are_not_dropped_for_their_spelling():
    true, votes = draw(0)
    table = pd.concat(
        pd.DataFrame({"id": range(200), "y_true": true, "pred": own, "model": f"m{model}"}).assign(
            true_name=PETS[true], pred_name=PETS[own]
        )
        for model, own in enumerate(votes)
    )
    assert (votes == true).mean(axis=1).tolist() == accuracies(table, schema=first_offer(table))


@pytest.mark.slow
@pytest.mark.parametrize("order", [1, -1])
def test_a_probability_and_its_confidence_are_no_classes(order):
    true, votes = draw(0, classes=2)
    prob = abs(votes - np.random.default_rng(0).uniform(0.01, 0.49, votes.shape)).round(4)
    columns = [("prob", prob), ("confidence", np.maximum(prob, 1 - prob))][::order]
    save_each(lambda model: {"y_true": true} | {name: own[model] for name, own in columns})
    with pytest.raises(ValueError, match="Choose a schema") as question:
        poqi.evaluate("runs")
    schema = next(iter(offers_in(question.value).values()))
    assert (votes == true).mean(axis=1).tolist() == accuracies("runs", schema=schema)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("classes", "truth", "fixed"), [(2, "label", 0.9), (4, "true_label", None)]
)
def test_the_first_offer_beside_confidences_has_the_predictions_and_the_truth(
    classes, truth, fixed
):
    true, votes = draw(0, classes, models=3)
    sure = (
        0.99
        - 0.3 * np.random.default_rng(0).random(200)
        - 0.1 * np.random.default_rng(1).random((3, 200))
    )
    table = pd.DataFrame({truth: true})
    for name, own, confidence in zip(["cnn", "lstm", "llm"], votes, sure, strict=True):
        table[f"{name}_pred"], table[f"{name}_conf"] = own, (name == "llm" and fixed) or confidence
    table.to_csv("a.csv", index=False)
    schema = first_offer("a.csv")
    assert (votes == true).mean(axis=1).tolist() == accuracies("a.csv", schema=schema)


@pytest.mark.slow
def test_the_first_offer_takes_names_from_all_files_or_numbers_from_all():
    true, votes = draw(0)
    votes[1] = 1

    def columns_of(model):
        own = [
            (f"m{model}_predicted_label", votes[model]),
            (f"m{model}_prediction", PETS[votes[model]]),
        ]
        return {"label": true, "label_name": PETS[true]} | dict(own[:: -1 if model == 3 else 1])

    save_each(columns_of)
    schema = first_offer("runs")
    assert (votes == true).mean(axis=1).tolist() == accuracies("runs", schema=schema)


@pytest.mark.slow
@pytest.mark.parametrize("shape", [(8,), (1, 4, 2)])
def test_votes_are_offered_beside_a_list_of_numbers(shape, tmp_path):
    true, votes = draw(0)
    numbers = np.random.default_rng(0).normal(size=(200, *shape)).tolist()
    rows = zip(*PETS[votes].tolist(), PETS[true].tolist(), numbers, strict=True)
    records = (dict(zip([*"abcd", "label", "extra"], row, strict=True)) for row in rows)
    (tmp_path / "a.jsonl").write_text("\n".join(map(json.dumps, records)))
    schema = first_offer("a.jsonl")
    assert (votes == true).mean(axis=1).tolist() == accuracies("a.jsonl", schema=schema)


@pytest.mark.slow
def test_one_number_in_each_file_is_a_logit_only_beside_true_labels_or_a_kind():
    true, votes = draw(0, classes=2)
    for model, own in enumerate(votes):
        np.save(f"runs/m{model}.npy", 4 * own - 2 + np.random.default_rng(model).random(200))
    assert "kind='numbers'" in doubt_about("runs")
    assert not doubt_about("runs", kind="logits")
    assert (votes == true).mean(axis=1).tolist() == accuracies("runs", true)


@pytest.mark.filterwarnings("error::RuntimeWarning")
def test_a_folder_of_metrics_is_refused_without_a_warning_of_numpy(tmp_path):
    for number, name in enumerate("ab"):
        figures = {"model": name, "file": f"{name}.pt", "epoch": 3 + number, "loss": 0.3 + number}
        (tmp_path / "runs" / f"{name}_result.json").write_text(json.dumps(figures))
    setup = {"python": "3.12.1 (main)", "torch": "2.9.0+cpu", "device": "cpu"}
    (tmp_path / "runs" / "setup.json").write_text(json.dumps(setup))
    assert doubt_about("runs")


@pytest.mark.slow
def test_the_preview_drops_only_whole_words_of_the_names(capsys):
    _, votes = draw(0)
    for name, own in zip(["bert", "compact"], votes, strict=False):
        pd.DataFrame({"y_pred": own}).to_csv(f"runs/{name}_predictions.csv", index=False)
    assert main(["evaluate", "--outputs", "runs"]) == 0
    assert re.search(r"sample +bert +compact\n", capsys.readouterr().out)


def test_an_f_that_needs_every_entry_confirms_a_voter_called_reference() -> None:
    said = ["cat", "dog", "fox"], ["dog", "dog", "fox"], ["dog", "cat", "cat"]
    votes = dict(zip(("ann", "bob", "eve", "reference"), (*said, said[1]), strict=True))
    with pytest.warns(UserWarning, match="reference"):
        assert [*poqi.agree(votes, faults=1).nodes] == [*votes]
