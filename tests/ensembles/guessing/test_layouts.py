"""Tests of detecting where models, samples and classes are in tables that real programs write."""

import json
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.load import read
from tests.ensembles.helpers.read_files import models_in, report_on, vote_on

ANIMALS = ["cat", "dog", "fox", "owl"]
PICTURES = [f"{name}.jpg" for name in np.random.default_rng(5).permutation(90)[:30]]
TRUE = np.random.default_rng(1).integers(4, size=30)
LOGITS = np.random.default_rng(2).normal(size=(3, 30, 4)) + 3 * np.eye(4)[TRUE]
PROBABILITIES = np.exp(LOGITS) / np.exp(LOGITS).sum(axis=2, keepdims=True)
ANSWERS = LOGITS.argmax(axis=2)
BEST_FIRST = np.argsort(-LOGITS, axis=2)
FRAMES = [pd.DataFrame(rows, PICTURES, ANIMALS).rename_axis("image") for rows in PROBABILITIES]
TIMES = np.random.default_rng(3).gamma(4, 5, size=(3, 30)).round(1)

Writer = Callable[[Path], object]


def save(frames: list[pd.DataFrame], folder: Path) -> None:
    for node, frame in enumerate(frames):
        frame.to_csv(folder / f"m{node}.csv")


def xgboost_softprob(folder: Path) -> None:
    for node, rows in enumerate(PROBABILITIES):
        np.save(folder / f"m{node}.npy", rows.ravel())


def the_best_three_of_timm(folder: Path) -> None:
    for node, (order, rows) in enumerate(zip(BEST_FIRST, PROBABILITIES, strict=True)):
        best = order[:, :3]
        held = {"index": best.tolist(), "prob": np.take_along_axis(rows, best, 1).tolist()}
        pd.DataFrame(held, PICTURES).to_parquet(folder / f"m{node}.parquet")


def all_classes_with_the_best_first(folder: Path) -> None:
    for node, (order, rows) in enumerate(zip(BEST_FIRST, PROBABILITIES, strict=True)):
        table = pd.DataFrame(index=PICTURES)
        for index, best in enumerate(order.T):
            table[f"class_{index}"] = np.array(ANIMALS)[best]
            table[f"score_{index}"] = rows[np.arange(30), best]
        table.to_csv(folder / f"m{node}.csv")


def a_pipeline_with_the_best_class(folder: Path) -> None:
    labels = np.array(ANIMALS)[ANSWERS]
    for node, rows in enumerate(PROBABILITIES):
        held = {"text": PICTURES, "label": labels[node], "score": rows.max(axis=1)}
        pd.DataFrame(held).to_csv(folder / f"m{node}.csv", index=False)


def judges_in_columns(folder: Path) -> None:
    table = pd.DataFrame(np.array(ANIMALS)[ANSWERS.T], PICTURES, ["gpt", "claude", "llama"])
    table.to_excel(folder / "verdicts.xlsx")


def credible_intervals(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        parts = [frame, frame.mul(0.8).add_suffix("_low"), frame.mul(1.1).add_suffix("_high")]
        wide = pd.concat(parts, axis=1)
        wide[sorted(wide)].assign(area=TIMES[node]).to_csv(folder / f"m{node}.csv")


def logits_and_times(folder: Path) -> None:
    logits = [pd.DataFrame(rows.round(4), PICTURES, ANIMALS) for rows in LOGITS]
    save([one.assign(latency_ms=times) for one, times in zip(logits, TIMES, strict=True)], folder)


def a_folder_for_each_run(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        (folder / f"run{node}").mkdir()
        frame.to_csv(folder / f"run{node}" / "predictions.csv")


def a_text_for_each_picture(folder: Path) -> None:
    for node in range(3):
        (folder / f"run{node}").mkdir()
        for index, name in enumerate(PICTURES):
            lines = [
                f"{PROBABILITIES[node, index, n]:.4f} {ANIMALS[n]}\n"
                for n in BEST_FIRST[node, index]
            ]
            (folder / f"run{node}" / name.replace("jpg", "txt")).write_text("".join(lines))


def annotations_of_prodigy(folder: Path) -> None:
    pairs = [(node, index) for node in range(3) for index in range(30)]
    records = [
        {
            "text": PICTURES[index],
            "options": [{"id": name, "text": name.title()} for name in ANIMALS],
            "accept": [ANIMALS[ANSWERS[node, index]]],
            "answer": "accept",
            "_timestamp": 1772618400 + 7 * number,
            "_annotator_id": f"animals-{'abc'[node]}",
        }
        for number, (node, index) in enumerate(pairs)
    ]
    pd.DataFrame(records).to_json(folder / "animals.jsonl", orient="records", lines=True)


def annotations_and_the_time_they_took(folder: Path) -> None:
    tables = [
        pd.DataFrame({"lead_time": TIMES[node], "choice": labels, "image": PICTURES}).assign(
            annotator=node + 1, created_at=[f"2026-03-0{node + 1} 10:{n}" for n in range(10, 40)]
        )
        for node, labels in enumerate(np.array(ANIMALS)[ANSWERS])
    ]
    pd.concat(tables).to_csv(folder / "project.csv", index=False)


def json_with_a_record_for_each_row_number(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        frame.reset_index().to_json(folder / f"m{node}.json", orient="index")


def json_with_rows_without_names(folder: Path) -> None:
    for node, frame in enumerate(FRAMES):
        frame.reset_index().to_json(folder / f"m{node}.json", orient="values")


def weights_of_the_models_beside(folder: Path) -> None:
    save(FRAMES, folder)
    weights = pd.DataFrame({"model": ["m0", "m1", "m2", "m3"], "weight": [0.2, 0.1, 0.3, 0.2]})
    weights.to_csv(folder / "weights.csv", index=False)


def a_confusion_matrix_and_the_ensemble_beside(folder: Path) -> None:
    save(FRAMES, folder)
    pd.DataFrame(np.eye(4, dtype=int), ANIMALS, ANIMALS).to_csv(folder / "confusion.csv")
    mean = pd.DataFrame(PROBABILITIES.mean(axis=0), PICTURES, ANIMALS).rename_axis("image")
    mean.to_csv(folder / "ensemble.csv")


def votes_and_how_sure_each_is(folder: Path) -> None:
    table = pd.DataFrame(index=PICTURES)
    for node, name in enumerate(["resnet", "vgg", "vit"]):
        table[name] = np.array(ANIMALS)[ANSWERS[node]]
        table[f"{name}_conf"] = PROBABILITIES[node].max(axis=1)
    table.to_csv(folder / "all.csv")


def json_with_a_list_of_classes_in_each_record(folder: Path) -> None:
    for node, rows in enumerate(PROBABILITIES):
        records = [
            {
                "image": name,
                "predictions": [
                    {"class": label, "class_id": index, "confidence": row[index]}
                    for index, label in enumerate(ANIMALS)
                ],
            }
            for name, row in zip(PICTURES, rows.tolist(), strict=True)
        ]
        (folder / f"m{node}.json").write_text(json.dumps(records))


def json_with_a_matrix_for_each_model(folder: Path) -> None:
    held = dict(zip(["resnet", "vgg", "vit"], PROBABILITIES.tolist(), strict=True))
    (folder / "all.json").write_text(json.dumps(held | {"class_names": ANIMALS}))


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    "write",
    [
        xgboost_softprob,
        the_best_three_of_timm,
        all_classes_with_the_best_first,
        a_pipeline_with_the_best_class,
        judges_in_columns,
        credible_intervals,
        logits_and_times,
        a_folder_for_each_run,
        a_text_for_each_picture,
        annotations_of_prodigy,
        annotations_and_the_time_they_took,
        json_with_a_record_for_each_row_number,
        json_with_rows_without_names,
        weights_of_the_models_beside,
        a_confusion_matrix_and_the_ensemble_beside,
        votes_and_how_sure_each_is,
        json_with_a_list_of_classes_in_each_record,
        json_with_a_matrix_for_each_model,
    ],
)
def test_the_one_layout_that_fits_is_taken(write: Writer, tmp_path: Path) -> None:
    write(tmp_path)
    vote = vote_on(tmp_path)
    assert vote.predictions.shape == (3, 30)
    names = [name.partition(".")[0] for name in vote.samples]
    rows = [names.index(name.partition(".")[0]) for name in PICTURES] if names else slice(None)
    labels = np.array(vote.classes or ANIMALS)[vote.predictions[:, rows]]
    assert labels.tolist() == np.array(ANIMALS)[ANSWERS].tolist()
    report = report_on(tmp_path)
    assert (report["classes"], len(report["layouts"])) == (4, 1)


@pytest.mark.slow
@pytest.mark.parametrize("favour", [0, 9])
def test_a_column_that_repeats_the_highest_logit_is_no_class(favour: int, tmp_path: Path) -> None:
    """The column "max_logit" is not a class, even if it equals the column of the class "dog"."""
    logits = LOGITS + favour * np.eye(4)[1] - 20
    frames = [pd.DataFrame(rows, PICTURES, ANIMALS) for rows in logits]
    save([frame.assign(max_logit=frame.max(axis=1)) for frame in frames], tmp_path)
    vote = vote_on(tmp_path)
    assert vote.classes == tuple(ANIMALS)
    assert vote.predictions.tolist() == logits.argmax(axis=2).tolist()


@pytest.mark.slow
@pytest.mark.parametrize("lengthened", [pd.DataFrame.stack, pd.DataFrame.unstack])
def test_models_in_a_column_without_a_name_are_not_taken_for_classes(
    lengthened: Callable[[pd.DataFrame], pd.Series[float]], tmp_path: Path
) -> None:
    """A column without a header can name the models, and must not be read as classes.

    The table has three columns: samples and models, both without a header, and probabilities.
    """
    noise = np.random.default_rng(4).normal(size=(30, 3))
    shares = 1 / (1 + np.exp(noise + 3 - 6 * (TRUE[:, np.newaxis] % 2)))
    table = pd.DataFrame(shares, PICTURES, ["vgg", "vit", "mlp"])
    lengthened(table).rename("p").to_csv(tmp_path / "all.csv")
    reading = read(tmp_path)
    assert reading.names == ("vgg", "vit", "mlp")
    np.testing.assert_allclose(reading.answers.vectors[:, :, 1].T, shares)


@pytest.mark.slow
def test_a_column_that_does_not_compete_with_the_logits_is_no_class(tmp_path: Path) -> None:
    frames = [pd.DataFrame(rows, PICTURES, ANIMALS).assign(area=TIMES[0]) for rows in LOGITS]
    save([frame + 0.1 * node for node, frame in enumerate(frames)], tmp_path)
    assert vote_on(tmp_path).classes == tuple(ANIMALS)


def two_epochs(folder: Path) -> None:
    pd.concat([FRAMES[0].assign(epoch=1), FRAMES[1].assign(epoch=2)]).to_csv(folder / "all.csv")


def margins_of_boosters(folder: Path) -> None:
    margins = (LOGITS[:, :, 1] - LOGITS[:, :, 0]).T
    pd.DataFrame(margins, PICTURES, ["xgb", "lgbm", "net"]).to_csv(folder / "all.csv")


def ranks(folder: Path) -> None:
    save([frame.rank(axis=1).astype(int) for frame in FRAMES], folder)


def the_best_scores_without_their_classes(folder: Path) -> None:
    best = -np.sort(-PROBABILITIES[0], axis=1)[:, :3]
    pd.DataFrame(best, PICTURES, ["p1", "p2", "p3"]).to_csv(folder / "all.csv")


def distances(folder: Path) -> None:
    save([frame.rsub(2).add_prefix("dist_") for frame in FRAMES], folder)


def passes_of_dropout(folder: Path) -> None:
    np.save(folder / "m.npy", np.repeat(PROBABILITIES[0][:, np.newaxis], 10, axis=1))


def two_samples(folder: Path) -> None:
    pd.DataFrame({"svm": [0.2, 0.9], "knn": [0.1, 0.7]}).to_csv(folder / "all.csv")


VOTES = pd.DataFrame(np.array(ANIMALS)[ANSWERS.T], PICTURES, ["net0", "net1", "net2"])


def an_odd_column_beside_the_models(folder: Path) -> None:
    VOTES.assign(species=np.array(ANIMALS)[TRUE]).to_csv(folder / "votes.csv")


def the_majority_beside_the_models(folder: Path) -> None:
    names = ["vgg", "resnet", "vit", "bert", "svm"]
    votes = pd.DataFrame(np.random.default_rng(4).choice(ANIMALS, (60, 5)), columns=names)
    votes.assign(majority=votes.mode(axis=1)[0]).to_csv(folder / "votes.csv")


def votes_above_a_total(folder: Path) -> None:
    total = pd.DataFrame([[11, 12, 9]], ["Total cat"], VOTES.columns)
    pd.concat([VOTES, total]).to_csv(folder / "votes.csv")


def votes_by_question_and_judge(folder: Path) -> None:
    VOTES.T.to_json(folder / "votes.json")


def thousands_of_trees(folder: Path) -> None:
    counts = (FRAMES[0] * 5000).round().astype(int)
    counts.map(lambda count: f"{count:,}".replace(",", ".")).to_csv(folder / "m.csv", sep=";")


def a_threshold_of_its_own(folder: Path) -> None:
    share = FRAMES[0]["cat"]
    answers = np.where(share > 0.2, "cat", "other")
    pd.DataFrame({"predict": answers, "cat": share, "other": 1 - share}).to_csv(folder / "m.csv")


def models_below_each_other_without_names(folder: Path) -> None:
    pd.concat([frame.reset_index(drop=True) for frame in FRAMES]).to_csv(folder / "all.csv")


def classes_on_the_second_axis(folder: Path) -> None:
    np.save(folder / "all.npy", PROBABILITIES.transpose(1, 2, 0))


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize(
    ("write", "question"),
    [
        (the_majority_beside_the_models, "(?s)several ways.*: 6 models.*: 5 models"),
        (votes_by_question_and_judge, "(?s)several ways.*# if it has a row for each model"),
        (thousands_of_trees, "use decimal=',' if"),
        (a_threshold_of_its_own, "the answers may be in predict, which the guess"),
        (models_below_each_other_without_names, "tables of 3 models: its row index restarts at 0"),
        (classes_on_the_second_axis, "sum to 1 along axis 1"),
        (votes_above_a_total, "has 11 in its last row"),
        (two_epochs, "several rows for one sample, one for each epoch"),
        (margins_of_boosters, r"can be read in several ways.\s+field +values"),
        (ranks, "has the rank of each class"),
        (
            the_best_scores_without_their_classes,
            r"(?s)has no outputs that PoQI recognizes.*\n  p3 +30 ",
        ),
        (distances, "called dist, where lower is better"),
        (passes_of_dropout, "the second axis has several outputs for each sample"),
        (two_samples, "(?s)several ways.*# if it has a column for each model"),
    ],
)
def test_what_can_be_read_in_several_ways_is_asked_about(
    write: Writer, question: str, tmp_path: Path
) -> None:
    write(tmp_path)
    with pytest.raises(ValueError, match=question):
        vote_on(tmp_path)


@pytest.mark.slow
def test_a_column_that_may_be_no_model_votes_with_a_warning(tmp_path: Path) -> None:
    an_odd_column_beside_the_models(tmp_path)
    assert "could also have the voters net0, net1, net2;" in report_on(tmp_path)["warnings"][0]


@pytest.mark.slow
def test_two_true_labels_show_that_margins_are_of_models(tmp_path: Path) -> None:
    margins_of_boosters(tmp_path)
    pd.DataFrame({"image": PICTURES, "label": TRUE % 2}).to_csv(tmp_path / "labels.csv")
    report = report_on(tmp_path)
    assert (models_in(report), report["classes"]) == (["xgb", "lgbm", "net"], 2)


@pytest.mark.slow
@pytest.mark.parametrize(("write", "where"), [(two_epochs, "epoch"), (two_samples, "columns")])
def test_an_option_says_where_the_models_are(write: Writer, where: str, tmp_path: Path) -> None:
    write(tmp_path)
    assert len(report_on(tmp_path, "--models-in", where)["outputs"]) == 2


@pytest.mark.parametrize(
    ("write", "options", "nodes"),
    [
        (an_odd_column_beside_the_models, {"truth": "species"}, 3),
        (thousands_of_trees, {"decimal": ",", "kind": "logits"}, 1),
    ],
)
def test_the_option_that_a_question_names_settles_it(
    write: Writer, options: dict[str, str], nodes: int, tmp_path: Path
) -> None:
    write(tmp_path)
    vote = vote_on(tmp_path, **options)
    labels = np.array(vote.classes)[vote.predictions]
    assert labels.tolist() == np.array(ANIMALS)[ANSWERS[:nodes]].tolist()


@pytest.mark.slow
def test_an_option_says_that_the_models_are_rows(tmp_path: Path) -> None:
    votes_by_question_and_judge(tmp_path)
    schema = report_on(tmp_path, "--models-in", "rows")["input"]["schema"]
    vote = vote_on(tmp_path, schema=schema)
    assert np.array(vote.classes)[vote.predictions].tolist() == np.array(ANIMALS)[ANSWERS].tolist()


@pytest.mark.slow
def test_more_than_fifty_models_can_vote(tmp_path: Path) -> None:
    votes = pd.DataFrame({f"worker{n}": np.array(ANIMALS)[ANSWERS[n % 3]] for n in range(70)})
    votes.to_csv(tmp_path / "votes.csv")
    assert len(vote_on(tmp_path).nodes) == 70


@pytest.mark.slow
def test_each_file_is_read_or_left_out_by_name(tmp_path: Path) -> None:
    save(FRAMES, tmp_path)
    FRAMES[0].assign(**dict.fromkeys(ANIMALS, 0.25)).to_csv(tmp_path / "sample_submission.csv")
    pd.DataFrame({"epoch": range(9), "loss": np.linspace(2, 0.1, 9)}).to_csv(tmp_path / "log.csv")
    (tmp_path / "m4.pkl").write_bytes(b"")
    (tmp_path / "README.md").write_text("These are mine.")
    report = report_on(tmp_path)
    assert models_in(report) == ["m0", "m1", "m2"]
    assert {*report["input"]["files_not_used"]} == {
        *("sample_submission.csv", "log.csv", "m4.pkl", "README.md")
    }
    assert len(report["warnings"]) == 3, "each says why"
