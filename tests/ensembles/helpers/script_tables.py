"""Drawn tables as evaluation scripts write them, from models of any quality.

This module uses only public names, so that an earlier release can read the same tables.
"""

import re
import warnings
from ast import literal_eval
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import NamedTuple

import numpy as np
import pandas as pd

import poqi
from tests.ensembles.helpers.bystanders import Outcome

EXTRAS = ("class names", "class numbers", "counters", "task", "prediction", "confidence")
"""The kinds of columns that a script adds to the answers."""

QUALITIES = {
    "weak": (0.6,) * 5,
    "good": (0.9,) * 5,
    "excellent": (0.99,) * 5,
    "one perfect": (0.9, 1, 0.9, 0.9, 0.9),
    "most perfect": (0.97, 1, 1, 1, 1),
    "perfect": (1,) * 5,
    "unanimous": (0.9,) * 5,
}
"""Quality -> the accuracy of each model.  Unanimous models make the same errors."""

_MODELS = ("densenet", "resnet", "swin", "vgg", "vit")
_NAMES = (("true_name", "pred_name"), ("class_name", "predicted_name"), ("breed_name", "name"))
_NUMBERS = (("true_idx", "pred_idx"), ("target_id", "output_id"), ("breed_id", "argmax_idx"))
_COUNTERS = (("batch_idx", "idx"), ("batch_id", "sample_idx"), ("step", "row"), ("batch", "index"))


class Script(NamedTuple):
    """The choices that make a table.

    Attributes:
        layout: ``files``, one for each model; ``wide``; or ``long``, with a row for each answer.
        answers: ``votes``, ``scores`` that add up to 1, or one ``probability``.
        answer: the column of the votes or of the probability.
        key: the column that names the samples; empty if there is none.
        order: ``shuffled``, ``by class``, or ``in turn``, as in cat, dog, cat, dog.
        labels: where the true labels are: ``none``, ``beside``, ``file``, or ``named``: in a file,
            in a column that is called like that of the votes, and is given as ``label_col``.
        noise: how far a probability can be from 0 or 1.
    """

    seed: int
    layout: str
    answers: str
    answer: str
    classes: int
    has_words: bool
    models: int
    samples: int
    key: str
    order: str
    labels: str
    noise: float
    quality: str
    extras: tuple[str, ...]


def draw(seed: int, **fixed: object) -> Script:
    """Draw the choices that are not ``fixed``."""
    random = Random(seed)

    def choose(name: str, *options: object):
        return fixed.get(name, random.choice(options))

    layout = choose("layout", "files", "files", "files", "wide", "long")
    answers = choose("answers", "votes", "votes", "votes", "scores", "probability")
    can_be_named = answers == "votes" and layout != "wide"
    labels = choose("labels", "none", "beside", "file", "named" if can_be_named else "beside")
    names = ("label", "species") if labels == "named" else ("pred", "y_pred", "prediction")
    classes = choose("classes", 2, 3, 10, 37 if answers == "votes" else 5)
    return Script(
        seed,
        layout,
        answers,
        choose("answer", *(("prob", "score") if answers == "probability" else names)),
        2 if answers == "probability" else classes,
        choose("has_words", False, answers != "probability"),
        choose("models", 3, 4, 4, 5),
        choose("samples", 60, 100, 200, 400),
        choose("key", "id", "filename", "image", "photo", "id" if layout == "long" else ""),
        choose("order", "shuffled", "shuffled", "by class", "in turn"),
        labels,
        choose("noise", 0.004, 0.04, 0.4),
        choose("quality", "good", "good", *QUALITIES),
        choose("extras", tuple(random.sample(EXTRAS, random.randint(1, 3)))),
    )


def _spoil(true: np.ndarray, accuracy: object, count: int, seed: object) -> np.ndarray:
    random = np.random.default_rng(seed)
    is_wrong = random.random(np.broadcast_shapes(true.shape, np.shape(accuracy))) >= accuracy
    return (true + is_wrong * random.integers(1, count, is_wrong.shape)) % count


def _draw_votes(script: Script) -> tuple[np.ndarray, np.ndarray]:
    """Return the class numbers of the true labels, and of the votes; shape (models, samples)."""
    true = np.arange(script.samples) % script.classes
    if script.order != "in turn":
        shuffled = np.random.default_rng(script.seed).permutation(true)
        true = np.sort(true) if script.order == "by class" else shuffled
    accuracies = np.array(QUALITIES[script.quality][: script.models])[:, np.newaxis]
    votes = _spoil(true, accuracies, script.classes, [script.seed, 1])
    return true, votes[[0] * script.models] if script.quality == "unanimous" else votes


def _spell(script: Script, numbers: np.ndarray) -> np.ndarray:
    return _name(numbers) if script.has_words else numbers


def _name(numbers: np.ndarray) -> np.ndarray:
    return np.array([f"{chr(97 + one // 26)}{chr(97 + one % 26)}bird" for one in numbers])


def _draw_task(script: Script) -> np.ndarray:
    """Return the true labels of a second task, which can go with those of the first."""
    true, _ = _draw_votes(script)
    return _spoil(true % 2, Random(script.seed).choice([0.5, 0.8]), 2, [script.seed, 2])


def _draw_answers(script: Script, model: int) -> dict[str, object]:
    votes, random = _draw_votes(script)[1][model], np.random.default_rng([script.seed, 3, model])
    if script.answers == "votes":
        return {script.answer: _spell(script, votes)}
    rest = random.uniform(0.05, 1, (len(votes), 1)) * script.noise
    scores = rest * random.dirichlet(np.ones(script.classes), len(votes))
    scores = (scores + (1 - rest) * np.eye(script.classes)[votes]).round(4)
    if script.answers == "probability":
        return {script.answer: scores[:, 1]}
    classes = _spell(script, np.arange(script.classes))
    names = classes if script.has_words else [f"p{one}" for one in classes]
    return dict(zip(names, scores.T, strict=True))


def _draw_extras(script: Script, model: int) -> tuple[dict[str, object], dict[str, object]]:
    """Return the added columns that all models share, and those of one model."""
    (true, votes), random, rows = _draw_votes(script), Random(script.seed), range(script.samples)
    batches = np.divmod(rows, random.choice([2, 8, 32, 64]))
    second = _spoil(true, 0.85, script.classes, [script.seed, 4, model])
    sure = np.random.default_rng([script.seed, 5, model]).uniform(0.5, 1, len(rows)).round(4)
    sex = _spoil(_draw_task(script), 0.9, 2, [script.seed, 6, model])
    names, numbers, counters = map(random.choice, (_NAMES, _NUMBERS, _COUNTERS))
    other = random.choice(["pred_no_tta", "pred_ema", "baseline"])
    confidence = random.choice(["confidence", "prob"]).replace(script.answer, "conf")
    columns = {
        "class names": ({names[0]: _name(true)}, {names[1]: _name(votes[model])}),
        "class numbers": ({numbers[0]: true}, {numbers[1]: votes[model]}),
        "counters": ({counters[0]: batches[0], counters[1]: batches[1]}, {}),
        "task": ({}, {"sex": np.array(["f", "m"])[sex] if script.has_words else sex}),
        "prediction": ({}, {other: _spell(script, second)}),
        "confidence": ({}, {confidence: sure}),
    }
    shared, own = {}, {}
    for extra in script.extras:
        shared |= columns[extra][0]
        own |= columns[extra][1]
    return shared, own


def _list_keys(script: Script) -> dict[str, object]:
    names = [row if script.key == "id" else f"im{row}.jpg" for row in range(script.samples)]
    return {script.key: names} if script.key else {}


def _make_tables(script: Script) -> dict[str, pd.DataFrame]:
    first = _list_keys(script)
    if script.labels == "beside":
        first["y_true"] = _spell(script, _draw_votes(script)[0])
    tables = {}
    for model, name in enumerate(_MODELS[: script.models]):
        answers, (shared, own) = _draw_answers(script, model), _draw_extras(script, model)
        if script.layout == "wide":  # A model's further columns would be further models.
            own, is_single = {}, len(answers) == 1
            answers = {name if is_single else f"{name}_{k}": one for k, one in answers.items()}
        tables[name] = pd.DataFrame(first | answers | shared | own)
    if script.layout == "long":
        return {"all": pd.concat(table.assign(model=name) for name, table in tables.items())}
    if script.layout == "wide":
        table = pd.concat(tables.values(), axis=1)
        return {"all": table.loc[:, ~table.columns.duplicated()]}
    return tables


def _save(script: Script, folder: Path) -> dict[str, object]:
    """Save the tables in ``runs``, and return the further arguments of ``poqi.evaluate``."""
    (folder / "runs").mkdir(parents=True)
    for name, table in _make_tables(script).items():
        table.to_csv(folder / "runs" / f"{name}.csv", index=False)
    if script.labels in ("none", "beside"):
        return {}
    is_named = script.labels == "named"
    column = script.answer if is_named else "truth"
    gold = _list_keys(script) | {column: _spell(script, _draw_votes(script)[0])}
    if is_named and "task" in script.extras:
        task = _draw_task(script)
        gold["sex"] = np.array(["f", "m"])[task] if script.has_words else task
    pd.DataFrame(gold).to_csv(folder / "gold.csv", index=False)
    return {"truth": folder / "gold.csv"} | ({"label_col": column} if is_named else {})


def _has_right_figures(script: Script, folder: Path, arguments: dict[str, object]) -> bool:
    """Return whether PoQI finds each model's vote on each sample, and its true label."""
    true, votes = _draw_votes(script)
    if script.labels == "none":
        vote = poqi.agree(folder / "runs", **arguments)
    else:
        vote = poqi.evaluate(folder / "runs", profile="hardened", **arguments).vote
    found = np.asarray(vote.predictions)
    if found.shape != votes.shape:
        return False
    numbers = range(script.classes)
    spellings = (_name(numbers), map(str, numbers), (f"p{one}" for one in numbers))
    meant = {name: number for names in spellings for number, name in enumerate(names)}
    classes = np.array([meant.get(str(one), -1) for one in vote.classes or range(found.max() + 99)])
    has_truth = script.labels == "none" or np.array_equal(classes[vote.truth], true)
    return has_truth and np.array_equal(classes[found], votes)


def _is_true(warning: str, script: Script) -> bool:
    """Return whether a warning states a fact about the models or their second predictions."""
    true, votes = _draw_votes(script)
    own = dict(zip(_MODELS, votes, strict=False))
    if found := re.match(r"(\w+): it has the same outputs as (\w+),", warning):
        return {*found.groups()} <= {*own} and np.array_equal(own[found[1]], own[found[2]])
    if found := re.match(r"(\w+): it equals the true labels", warning):
        return np.array_equal(own.get(found[1]), true)
    if "no more often than by chance" in warning:
        return script.quality == "weak" and script.classes == 2
    return "prediction" in script.extras and "the decisions in pred_" in warning


def judge(script: Script, folder: Path) -> tuple[Outcome, list[str]]:
    """Save the tables in a new ``folder``; return the outcome, and the question or the warnings.

    Warnings that are true of the table are left out.
    """
    arguments = _save(script, folder)
    with warnings.catch_warnings(record=True, action="always") as caught:
        try:
            is_right = _has_right_figures(script, folder, arguments)
        except ValueError as error:
            question = str(error)
        else:
            said = [str(one.message) for one in caught if not _is_true(str(one.message), script)]
            return Outcome.RIGHT if is_right else Outcome.WRONG, said
        if offer := re.search(r"^schema=([^?\n]*)$", question, re.M):
            schema = literal_eval(offer[1])
            # A schema ends the guess, also that of the true labels.
            true = {"label_col": "y_true"} if script.labels == "beside" else {}
            with suppress(ValueError):
                if _has_right_figures(script, folder, arguments | true | {"schema": schema}):
                    return Outcome.ASKED, [question]
    return Outcome.REFUSED, [question]
