"""Beside each finding, the vote and each model's accuracy are those of a count by hand."""

import json
import re
import warnings
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import poqi
from tests.ensembles.helpers.read_files import refusal_of, report_on, screen_of, vote_and_warnings
from tests.ensembles.reading.findings import ELSEWHERE, WITH_EXAMPLES
from tests.ensembles.reading.test_doubts import PETS, draw, scores_of

pytestmark = pytest.mark.slow

NUMBERS, VOTES = draw(0, samples=60)
TRUE, SAID, LOGITS = PETS[NUMBERS], PETS[VOTES].astype(object), scores_of(VOTES, 3)
SHARES = np.exp(LOGITS) / np.exp(LOGITS).sum(axis=2, keepdims=True)
IDS = np.array([f"p{row}" for row in range(60)])
NONE = [None] * 60
FIRST = np.arange(60) == 0


class Example(NamedTuple):
    """An input, and what each voter means by it; None is no answer.  ``truth`` is evaluated."""

    answers: object
    meant: object = SAID
    keys: dict = {}  # noqa: RUF012
    truth: object = TRUE


def named(*rows, names="abcde"):
    return dict(zip(names, rows, strict=False))


def saved(*tables, names="abcde", **files):
    """Save columns for each model, and further files; return their folder."""
    Path("runs").mkdir()
    for name, columns in (named(*tables, names=names) | files).items():
        pd.DataFrame(columns).to_csv(f"runs/{name}.csv", index=False)
    return "runs"


def tables(rows=SAID, **more):
    return [{"id": IDS, "pred": own, **more} for own in rows]


def frames():
    return [pd.DataFrame(own, columns=PETS) for own in SHARES]


def beside(row, meant=None, name="e", truth=TRUE, **keys):
    """Return four ordinary voters and one more."""
    answers = named(*SAID, row, names=[*"abcd", name])
    return Example(answers, [*SAID, row if meant is None else meant], keys, truth)


def a_result_that_votes():
    for name, own in named(*VOTES).items():
        poqi.agree([own]).save(f"{name}.npy")
    return Example(
        [Path(f"{name}.npy") for name in "abcd"], VOTES.astype(str), truth=NUMBERS.astype(str)
    )


def similar_names():
    days = [
        pd.concat(
            pd.DataFrame({"id": f"{day}/" + IDS + ".png", "by": day + name, "pred": own})
            for name, own in named(*SAID[at : at + 2]).items()
        )
        for day, at in (("x", 0), ("y", 2))
    ]
    meant = [[*own, *NONE] if at < 2 else [*NONE, *own] for at, own in enumerate(SAID)]
    return Example(saved(*days), meant, {"sample": "id", "model": "by", "answer": "pred"}, None)


def larger_folders():
    folder = saved(*tables())
    for name in "xy":
        Path(folder, name).mkdir()
        pd.DataFrame({"pred": [*TRUE] * 100}).to_csv(f"{folder}/{name}/train.csv", index=False)
    return Example(folder, keys=BY_PRED)


def one_voter_in_another_order():
    files = [{"pred": own, "y": TRUE} for own in SAID] + [{"pred": TRUE[::-1], "y": TRUE[::-1]}]
    return Example(saved(*files), [*SAID, TRUE[::-1]], {"answer": "pred", "truth": "y"}, None)


def a_file_with_several_voters():
    return Example(saved(tables()[0], {"id": IDS, **named(*SAID[1:], names="uvw")}))


def a_less_likely_layout():
    shares = np.random.default_rng(0).random((20, 4)).round(3)
    table = pd.DataFrame(shares, columns=[*"abcd"]).round({"d": 1})
    return Example(table, np.where(table == 0.5, None, table > 0.5).T, truth=None)


def a_result_beside_the_models():
    poqi.agree(saved(*tables())).save("runs/agreed.csv")
    return Example("runs")


LONG = "a cat in a box"
BY_PRED = {"schema": {"sample": "id", "answer": "pred"}}
TEXTS = {"kind": "texts", "classes": [*PETS]}

EXAMPLES = {
    "a copy": lambda: beside(SAID[0]),
    "a perfect voter": lambda: beside(TRUE),
    "a contrary voter": lambda: beside(PETS[(VOTES[0] + 1) % 3]),
    "a random voter": lambda: Example(
        saved(*tables([*SAID, TRUE[::-1]])), [*SAID, TRUE[::-1]], BY_PRED
    ),
    "a voter called like the truth": lambda: Example(
        pd.DataFrame(named(*SAID, names=[*"abc", "y_true_guesser"])),
        keys={"schema": {"answer": "{model}"}},
    ),
    "a single model": lambda: Example(saved(*tables()[:1]), SAID[:1]),
    "a file with several voters": a_file_with_several_voters,
    "a less likely layout": a_less_likely_layout,
    "a column without a vote": lambda: Example(named(*SAID) | {"seconds": np.arange(60) + 0.5}),
    "a model of a cross-validation": lambda: Example(
        saved(*tables(), a_crossval={"id": IDS, "pred": TRUE})
    ),
    "a file that is left out": a_result_beside_the_models,
    "larger folders": larger_folders,
    "a result that votes": a_result_that_votes,
    "an unusable model": lambda: Example([*SAID, TRUE[:7]], [*SAID, NONE]),
    "an invalid answer": lambda: Example(
        [*LOGITS[:3], np.where(FIRST[:, None], np.nan, LOGITS[3])],
        [*VOTES[:3], np.where(FIRST, None, VOTES[3])],
        truth=NUMBERS,
    ),
    "a marker of no answer": lambda: Example(
        saved(*tables([*SAID[:3], np.where(FIRST, "None", SAID[3])], y_true=TRUE)),
        [*SAID[:3], np.where(FIRST, None, SAID[3])],
    ),
    "a text without a class": lambda: Example(
        saved(*tables([*SAID[:3], np.where(FIRST, "It is too dark", SAID[3])])),
        [*SAID[:3], np.where(FIRST, None, SAID[3])],
        {"classes": [*PETS]},
    ),
    "a model without a readable text": lambda: beside(["Hard to say"] * 60, NONE, **TEXTS),
    "several extracted parts": lambda: Example(
        named(*([f"<{one}>, not <owl>" for one in own] for own in SAID)),
        keys={"schema": {"extract": r"<(\w+)>"}, **TEXTS},
    ),
    "a sentence as a class": lambda: Example(
        [*np.where(SAID == "dog", LONG, SAID)],
        np.where(SAID == "dog", LONG, SAID),
        truth=np.where(TRUE == "dog", LONG, TRUE),
    ),
    "no common answer": lambda: Example(
        [IDS + one for one in "abc"], [IDS + one for one in "abc"], truth=IDS + "a"
    ),
    "scores without a sum": lambda: Example([*LOGITS + 5], VOTES, truth=NUMBERS),
    "a class without a score": lambda: Example(
        named(
            *frames(),
            frames()[0][["cat", "dog"]].pipe(lambda own: own.div(own.sum(axis=1), axis=0)),
        ),
        [*SAID, PETS[SHARES[0, :, :2].argmax(axis=1)]],
    ),
    "a second prediction": lambda: Example(
        saved(*(one.assign(pred_ema=SAID[at - 1]) for at, one in enumerate(frames())))
    ),
    "names from few models": lambda: Example([frames()[0], *SHARES[1:]]),
    "samples of one model": lambda: Example(
        saved(*tables()[:3], {"id": [*IDS, "own"], "pred": [*SAID[3], "cat"]}), keys=BY_PRED
    ),
    "repeated names": lambda: Example(
        saved(*({"id": IDS[np.arange(60) % 55], "pred": own} for own in SAID)), keys=BY_PRED
    ),
    "similar names": similar_names,
    "labels of other samples": lambda: Example(
        saved(*tables()), truth=dict(zip(["other", *IDS[1:]], TRUE, strict=True))
    ),
    "a guessed file of labels": lambda: Example(
        saved(*frames(), checked={"label": TRUE}), truth=...
    ),
    "one voter's spelling": lambda: beside(np.where(TRUE == "cat", "cat.", TRUE), truth=None),
    "one voter's second choice": lambda: Example(
        named(*SAID, PETS[(VOTES[3] + 1) % 3], names=[*"abc", "d_top1", "d_top2"]),
        [*SAID, PETS[(VOTES[3] + 1) % 3]],
        truth=None,
    ),
    "one voter's lost class": lambda: beside(
        np.where(TRUE == "cat", "cat: 0", TRUE),
        np.where(TRUE == "cat", None, TRUE),
        truth=None,
        **TEXTS,
    ),
    "one voter's true labels": one_voter_in_another_order,
}


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("finding", WITH_EXAMPLES)
def test_the_figures_beside_a_finding_are_right(finding):
    with warnings.catch_warnings(action="ignore"):
        answers, meant, keys, truth = EXAMPLES[finding]()
    with warnings.catch_warnings(record=True, action="always") as caught:
        if truth is None:
            vote = poqi.agree(answers, **keys)
        else:
            given = () if truth is ... else (truth,)
            result = poqi.evaluate(answers, *given, profile="hardened", **keys)
            vote = result.vote
    said = [str(one.message) for one in caught]
    assert re.search(WITH_EXAMPLES[finding], "\n".join(said)), said
    meant = np.array(meant, object)
    assert vote.votes.shape == meant.shape
    for agreed, own in zip(vote.answers.tolist(), meant.T.tolist(), strict=True):
        ((best, count),) = Counter(one for one in own if one is not None).most_common(1)
        assert agreed == best or 2 * count <= len(own)
    if truth is not None:
        true = (
            [*map(truth.get, IDS)] if isinstance(truth, dict) else TRUE if truth is ... else truth
        )
        is_known = np.not_equal(np.array(true, object), None)
        right = (meant == np.array(true, object))[:, is_known].mean(axis=1)
        assert result.accuracy["nodes"] == pytest.approx(right.tolist())


def test_each_other_finding_names_a_test_that_exists():
    for test in ELSEWHERE.values():
        file, name = test.split("::")
        assert f"def {name}(" in (Path(__file__).parents[2] / file).read_text(encoding="utf-8")


def test_a_tag_of_one_model_changes_no_other():
    marks = pd.DataFrame(np.eye(3)[NUMBERS], columns=PETS)
    with pytest.warns(UserWarning, match="same outputs|has the tag 'owl'") as said:
        vote = poqi.agree([marks, marks, marks, marks.assign(owl=1.0)], kind="multilabel")
    assert "owl" in str([one.message for one in said])
    assert vote.labels.tolist() == marks.to_numpy().tolist()


def test_there_is_no_accuracy_without_a_label():
    folder = saved(*tables(), labels={"id": IDS[9:], "label": TRUE[9:]})
    report = report_on(folder, "--samples", 9)
    assert "has no true label for the 9" in str(report["warnings"])
    assert not report.get("accuracy")


def ask(rows, folder, names="abcd"):
    """Save the answers of models to the inputs ``rows``, which are numbers of samples."""
    models = {
        name: lambda batch, own=own: own[batch[:, 0].astype(int)]
        for name, own in named(*SHARES, names=names).items()
    }
    return poqi.ask(models, np.array(rows, float)[:, None], cache=folder).files


def test_one_model_that_is_asked_twice_votes_twice():
    files = ask(range(60), "runs")
    for name in "ac":
        arrays = dict(np.load(files[name]))
        note = json.loads(str(arrays["note"])) | {"model": {"name": "nets:small", "digest": "12"}}
        np.savez(files[name], **arrays | {"note": json.dumps(note)})
    with pytest.warns(UserWarning, match="same digest"):
        assert poqi.agree([*files.values()]).votes.tolist() == VOTES.tolist()


def test_answers_about_other_inputs_do_not_count():
    files = [*ask(range(50), "runs").values(), *ask(range(10, 60), "later", "e").values()]
    with pytest.warns(UserWarning, match="other inputs|same outputs|no vote there") as said:
        votes = poqi.agree(files).votes
    assert "e: 10 of its answers are about other inputs" in str([one.message for one in said])
    assert votes.tolist() == [*VOTES[:, :50].tolist(), [-1] * 10 + VOTES[0, 10:50].tolist()]


MASK = np.eye(4, dtype=np.uint8)


def save_masks(**folders):
    for name, masks in folders.items():
        Path("runs", name).mkdir(parents=True)
        for number, mask in enumerate(masks):
            Image.fromarray(mask).save(f"runs/{name}/{number}.png")


def test_only_valid_masks_with_a_true_one_count():
    both = [MASK, 1 - MASK]
    save_masks(a=both, b=both, c=both, d=[MASK, MASK[:2]], labels=[MASK])
    screen = screen_of("runs", "--kind", "masks")
    assert re.search(
        "d abstains in 1 of 2.*no true mask.*32 of 32.*agreed 100.00.* d 100.00", screen
    )


def test_one_model_with_other_pictures_is_outvoted_but_not_judged():
    save_masks(**named(*[[MASK]] * 3, [255 * MASK]))
    with pytest.warns(UserWarning, match="the foreground"):
        assert np.array_equal(poqi.agree("runs", kind="masks").answers[0], MASK)
    assert "the foreground" in refusal_of("runs", "--kind", "masks")
    usual = {"image_id": 1, "category_id": 3, "bbox": [30, 30, 10, 10], "score": 1}
    for odd, words in (
        ({"category_id": 7}, "no class in common"),
        ({"bbox": [1, 1, 5, 6]}, "like most"),
    ):
        for name, box in named(usual, usual, usual, usual | odd).items():
            Path(f"{name}.json").write_text(json.dumps([box]))
        files = [Path(f"{name}.json") for name in "abcd"]
        with pytest.warns(UserWarning, match=words):
            (found,) = poqi.agree(files, kind="boxes").answers
        assert (np.ravel(found["boxes"]).tolist(), [*found["labels"]]) == ([30, 30, 40, 40], [3])
        assert words in refusal_of(*files)


def test_one_file_with_a_doubtful_header_is_outvoted():
    for name, first in named(2, 2, 2, 1).items():
        np.savetxt(f"{name}.csv", np.c_[range(61), [first, *NUMBERS]], "%d", ",")
    vote, said = vote_and_warnings(".", sample=0, answer=1)
    assert "the first row of d.csv" in str(said)
    assert [*map(int, vote.answers)] == [2, *NUMBERS]
