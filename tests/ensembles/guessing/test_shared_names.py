"""Rows that name different samples never vote as one without a word, and other columns say none.

Tests of :mod:`poqi_ensembles.guessing.shared_names` and :mod:`poqi_ensembles.guessing.samples`.
"""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    models_in,
    offered_for,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)
from tests.soaking import seed_range

CLASSES = np.array(["bird", "cat", "dog", "frog"])
MODELS = ["densenet", "resnet", "vgg", "vit"]
ROWS = 40
FOLDS = 7  # The guess itself looks at seven files.
TRUTH = np.repeat(np.arange(4), ROWS // 4)


def answers(random, is_hard):
    """Return the table of one model on rows that are sorted by class."""
    is_wrong = is_hard | (random.random(ROWS) < 0.04)
    said = (TRUTH + is_wrong * random.integers(1, 4, ROWS)) % 4
    return pd.DataFrame({"idx": range(ROWS), "truth": CLASSES[TRUTH], "prediction": CLASSES[said]})


def folds(seed, header, spell, *, count=FOLDS, shuffles=False):
    """Return a table for each model and fold, in which a counter stands before the names."""
    random, tables = np.random.default_rng(seed), {}
    for fold in range(count):
        is_hard = random.random(ROWS) < 0.1
        for model in MODELS[:2]:
            table = answers(random, is_hard)
            table[header] = [spell(model, fold, count * row + fold) for row in range(ROWS)]
            if shuffles:  # Within each class
                order = np.lexsort([random.random(ROWS), TRUTH])
                table = table.iloc[order].assign(idx=range(ROWS))
            tables[f"{model}_fold{fold}"] = table
    return tables


def write(folder, tables):
    for name, table in tables.items():
        table.to_csv(folder / f"{name}.csv", index=False)
    return folder


NAMES = {
    "image_path": lambda model, fold, number: f"img_{number}.png",
    "imagename": lambda model, fold, number: f"/runs/{model}/{number}.JPEG",
    "stimulus": lambda model, fold, number: f"n0{number}",
    "image_id": lambda model, fold, number: number,
    "question": lambda model, fold, number: f"What is in picture {number} of these?",
}


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.each_value
@pytest.mark.parametrize("shuffles", [False, True])
@pytest.mark.parametrize("header", NAMES)
def test_the_folds_of_a_model_are_not_one(header, shuffles, tmp_path):
    for seed in seed_range(ci=1, soak=20):
        write(tmp_path, folds(seed, header, NAMES[header], shuffles=shuffles))
        try:
            samples = len(vote_on(tmp_path).answers)
        except ValueError:
            schema = offered_for(tmp_path, header)[0]
            assert schema["sample"] == header, seed
            samples = len(vote_on(tmp_path, schema=schema).answers)
        assert samples == FOLDS * ROWS, seed


@pytest.mark.slow
def test_the_offered_schema_keeps_the_true_labels(tmp_path):
    write(tmp_path, folds(0, "image_path", NAMES["image_path"]))
    offer = refusal_of(tmp_path).partition("# if image_path")[2].partition("# as guessed")[0]
    assert 'truth = "truth"' in offer


@pytest.mark.slow
def test_models_can_have_the_names_under_different_headers(tmp_path):
    tables = folds(0, "imagename", NAMES["image_path"])
    for name in [name for name in tables if name.startswith("resnet")]:
        tables[name] = tables[name].rename(columns={"imagename": "stimulus"})
    offered_for(write(tmp_path, tables), "are one sample by idx, although they differ in imagename")


@pytest.mark.slow
def test_an_offer_in_another_question_has_a_tested_key(tmp_path):
    random = np.random.default_rng(0)
    tables = folds(0, "imagename", NAMES["image_path"])
    for number, table in enumerate(tables.values()):
        table["rt"], table["sent"] = random.random(ROWS), times(100 * number)
    offers = offered_for(write(tmp_path, tables))
    assert [one["sample"] for one in offers if one.get("answer") == "prediction"] == ["imagename"]


@pytest.mark.slow
def test_a_key_that_the_user_gives_is_not_tested(tmp_path):
    write(tmp_path, folds(0, "image_path", NAMES["image_path"]))
    assert len(vote_on(tmp_path, sample="idx").answers) == ROWS


@pytest.mark.slow
def test_folds_in_one_long_table_are_not_one():
    tables = folds(0, "imagename", NAMES["image_path"])
    long = pd.concat(table.assign(model=name) for name, table in tables.items())
    assert len(vote_on(long.reset_index(drop=True)).answers) == FOLDS * ROWS


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("key", ["idx", "imagename"])
def test_names_that_differ_only_in_their_folder_are_doubted(key, tmp_path):
    tables = folds(0, "imagename", lambda _, fold, number: f"{fold}/{number // FOLDS}.png")
    for table in tables.values() if key == "idx" else ():
        table["idx"] = [f"q{row}" for row in range(ROWS)]
    guess, schema = offered_for(write(tmp_path, tables), f"by {key}, although they differ in image")
    assert len(vote_on(tmp_path, schema=guess).answers) == ROWS
    assert len(vote_on(tmp_path, schema=schema).answers) == FOLDS * ROWS


@pytest.mark.slow
def test_one_other_image_in_the_last_of_many_files_is_noticed(tmp_path):
    table = folds(0, "imagename", NAMES["image_path"], count=1)["resnet_fold0"]
    random = np.random.default_rng(0)
    tables = {
        name: answers(random, False).assign(imagename=table.imagename) for name in "abcdefghij"
    }
    for table in tables.values():
        table["idx"] = [f"q{row}" for row in range(ROWS)]
    tables["j"].loc[30, "imagename"] = "other.png"
    assert offered_for(write(tmp_path, tables), "'other.png' in .*j.csv")


def panel(header, spell, rows=ROWS):
    """Return four models' tables with the key ``idx``, and ``spell(model, row)`` beside it."""
    random, tables = np.random.default_rng(0), {}
    for model, name in enumerate("abcd"):
        table = answers(random, False).iloc[:: ROWS // rows][:rows]
        cells = [spell(model, row) for row in range(rows)]
        tables[name] = table.assign(idx=[f"q{row}" for row in range(rows)], **{header: cells})
    return tables


def in_two_folds(form):
    """Spell names so that the first two models have one fold, and the others another."""
    return lambda model, row: form.format(model=model, fold=model // 2, row=row, half=row // 2)


def but_for_one(form, odd_row):
    """Spell names so that the last model has another sample in one row."""
    return lambda model, row: form.format("x" if (model, row) == (3, odd_row) else row)


DIFFERENT = {
    "eight words": ("thing", in_two_folds("n{fold}x{row}"), 8),
    "a few files": ("thing", in_two_folds("n{fold}x{row}.png"), 7),
    "a few questions": ("question", in_two_folds("n{fold}x{row}"), 7),
    "words in most rows": ("thing", lambda model, row: f"n{model // 2 * (row < 21)}x{row}"),
    "each file twice": ("thing", in_two_folds("n{fold}x{half}.png")),
    "paths without an ending": ("thing", in_two_folds("runs/{model}/n{fold}x{row}")),
    "files with a space": ("thing", in_two_folds("runs/{model}/n{fold}x{row} copy.png")),
    "numbers that are called ids": ("image_id", in_two_folds("{fold}1{row}")),
    "one question": ("question", but_for_one("n{}", 5)),
    "the file with the number 0": ("thing", but_for_one("{}.png", 0)),
    "files swapped within a class": ("thing", lambda model, row: f"n{row ^ (model == 3)}.png"),
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("case", DIFFERENT)
def test_rows_with_different_names_are_asked_about(case, tmp_path):
    header = DIFFERENT[case][0]
    folder = write(tmp_path, panel(*DIFFERENT[case]))
    assert offered_for(folder, f"are one sample by idx, although they differ in {header}")


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("has_own_truth", [False, True])
@pytest.mark.parametrize("files", ["dabc", "abcd", "da bc", "adb c", "abc d"])
def test_another_image_is_noticed_however_the_models_share_files(files, has_own_truth, tmp_path):
    """Each word of ``files`` is a file with these models; several make a long table."""
    own, tables = panel("imagename", but_for_one("n{}.png", 5)), {}
    if has_own_truth:
        tables["labels"] = own["a"][["idx", "truth"]]
        own = {name: table.drop(columns="truth") for name, table in own.items()}
    for models in files.split():
        table = pd.concat(own[name].assign(model=name) for name in models)
        tables[models] = table if len(models) > 1 else own[models]
    assert "although they differ in imagename" in refusal_of(write(tmp_path, tables))


HARMLESS = {
    "seven words": ("thing", in_two_folds("n{fold}x{row}"), 7),
    "words in half of the rows": ("thing", lambda model, row: f"n{model // 2 * (row < 20)}x{row}"),
    "each file three times": ("thing", lambda model, row: f"n{model // 2}x{row // 3}.png"),
    "files of half of the models": ("thing", lambda model, row: f"n{model < 2 and row}.png"),
    "times of day": ("thing", in_two_folds("1{fold}:{row:02}")),
    "row numbers from 0 and from 1": ("thing", lambda model, row: row + model // 2),
    "numbers of requests": ("thing", lambda model, row: f"n{row * (7 if model == 3 else 1) % 40}"),
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("case", HARMLESS)
def test_cells_that_need_not_be_names_may_differ(case, tmp_path):
    tables = panel(*HARMLESS[case])
    vote, said = vote_and_warnings(write(tmp_path, tables))
    assert (len(vote.answers), said) == (len(tables["a"]), [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "stem"), [("n{fold}x{row}.png", False), ("runs/{model}/n{fold}x{row}.png", True)]
)
def test_the_offer_drops_only_folders_that_are_a_models_own(form, stem, tmp_path):
    def shuffled(model, row):
        name = (row + 7 * (model // 2)) % ROWS
        return form.format(model=model, fold=0, row=name)

    schema = offered_for(write(tmp_path, panel("thing", shuffled)))[0]
    assert (schema["sample"], "extract" in schema) == ("thing", stem)
    # Models of two folds have only half of the samples each, and the guess would mix these.
    (template,) = offered_for(write(tmp_path, panel("thing", in_two_folds(form))), "thing names")
    assert template["answer"] == "?"


@pytest.mark.slow
def test_rows_without_a_key_are_tested_too(tmp_path):
    tables = panel("thing", in_two_folds("n{fold}x{half}.png"))
    write(tmp_path, {name: table.drop(columns="idx") for name, table in tables.items()})
    assert "are one sample by the order of the rows, although" in refusal_of(tmp_path)


@pytest.mark.slow
def test_the_names_of_models_that_do_not_vote_do_not_matter(tmp_path):
    write(tmp_path, panel("thing", in_two_folds("n{fold}x{row}.png")))
    assert models_in(report_on(tmp_path, "--nodes", "a,b")) == ["a", "b"]


@pytest.mark.slow
def test_under_another_header_only_known_names_count(tmp_path):
    tables = panel("thing", in_two_folds("n{fold}x{row}.png"))
    for name in "bd":
        tables[name] = tables[name].rename(columns={"thing": "stimulus"})
        tables[name].insert(1, "ticket", [f"{name}{row}" for row in range(ROWS)])
    assert "are one sample by idx, although they differ in" in refusal_of(write(tmp_path, tables))


@pytest.mark.slow
@pytest.mark.parametrize("ranked", [3, 4])
def test_the_ranks_of_weak_answers_name_no_samples(ranked, tmp_path):
    random, tables = np.random.default_rng(0), {}
    truth = random.integers(4, size=400)
    for model, name in enumerate("abcd"):
        said = np.where(random.random(400) < 0.4, truth, random.integers(4, size=400))
        order = np.lexsort([random.random(400), said * (model < ranked)])
        keys = [f"q{row}" for row in range(400)]
        tables[name] = pd.DataFrame({"id": keys, "label": CLASSES[said], "place": order.argsort()})
    assert [*vote_on(write(tmp_path, tables)).samples] == keys


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "highest"), [("prompt_tokens", 100), ("length", 100_000), ("num_images", 100)]
)
def test_counts_that_some_models_share_name_no_samples(header, highest, tmp_path):
    for seed in seed_range(ci=1, soak=30):
        random = np.random.default_rng(seed)
        counts = random.integers(highest, size=ROWS) + random.integers(30, size=(2, ROWS))
        tables = panel(header, lambda model, row, counts=counts: counts[model // 2, row])
        assert [*as_guessed(write(tmp_path, tables)).samples] == [*tables["a"].idx]
        assert not doubt_about(tmp_path) or highest > 100 or header == "num_images"


@pytest.mark.slow
@pytest.mark.parametrize(
    "spell",
    [
        in_two_folds("{fold}1{row}"),
        lambda model, row: 100 * (1 + model // 2) + max(row, 1),
        lambda model, row: 100 + 39 * (model // 2) + row,
    ],
)
def test_numbers_that_may_name_two_folds_are_doubted(spell, tmp_path):
    assert "although they differ in thing" in doubt_about(write(tmp_path, panel("thing", spell)))


def times(start):
    return pd.date_range("2025-03-01 10:00", periods=ROWS, freq="s") + pd.Timedelta(seconds=start)


OTHERS = {
    "request_id": lambda random, model: [f"req-{n}" for n in random.integers(1 << 40, size=ROWS)],
    "reply_id": lambda random, model: [f"reply-{n}" for n in random.permutation(ROWS)],
    "call_id": lambda random, model: np.arange(ROWS) + 100 + model,
    "timestamp": lambda random, model: times(3 * model),
    "created_at": lambda random, model: times(3600 * (model // 2)),
    "created": lambda random, model: np.arange(ROWS) + 1_772_618_400 + 3600 * (model // 2),
    "latency_ms": lambda random, model: random.integers(100, 160, ROWS),
    "tokens": lambda random, model: random.integers(100, 160, ROWS),
    "saved_as": lambda random, model: [f"out/{model}/{row}.png" for row in range(ROWS)],
    "photo": lambda random, model: [f"{row:0{model + 1}}.png" for row in range(ROWS)],
    "draft": lambda random, model: [f"w{n + 50 * (random.random() < 0.2)}" for n in range(ROWS)],
    "prompt": lambda random, model: [f"<{model}> What is {row}? </s>" for row in range(ROWS)],
}


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("header", OTHERS)
def test_a_column_that_names_no_samples_changes_nothing(header, tmp_path):
    for seed in seed_range(ci=1, soak=30):
        random = np.random.default_rng(seed)
        is_hard = random.random(ROWS) < 0.1
        tables = {name: answers(random, is_hard) for name in MODELS}
        for table in tables.values():
            table["idx"] = [f"q{row}" for row in range(ROWS)]
        plain, said = vote_and_warnings(write(tmp_path, tables))
        for model, table in enumerate(tables.values()):
            table[header] = OTHERS[header](random, model)
        vote, now_said = vote_and_warnings(write(tmp_path, tables))
        assert (vote.answers.tolist(), now_said) == (plain.answers.tolist(), said), seed
