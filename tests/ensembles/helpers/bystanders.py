"""Drawn tables of answers with a bystander: a column that is neither a key nor a model's answer.

This module uses only public names, so that an earlier release can read the same tables.
"""

import re
import warnings
from ast import literal_eval
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from random import Random
from typing import NamedTuple

import numpy as np
import pandas as pd

import poqi

BYSTANDERS = {
    "fold": ("fold", "fold_id", "kfold", "fold_idx", "cv_fold"),
    "row in fold": ("index", "idx", "row", "row_id", "row_in_fold"),
    "reward": ("reward", "pay", "bonus"),
    "fraction": ("difficulty", "weight", "sample_weight"),
    "copy": ("label", "target", "gold", "y_true", "species"),
}
"""Kind of bystander -> its names.  Only ``label_col`` tells that ``species`` has true labels."""

_MODELS = (("ann", "bob", "dan", "eve", "joe"), tuple(f"model_{number}" for number in range(5)))
_WORDS = ("cat", "dog", "fox", "owl", "yak")


class Outcome(StrEnum):
    """What PoQI makes of a drawn table; the first two keep the law."""

    RIGHT = "right"
    ASKED = "asked, with the right schema first"
    REFUSED = "refused, or asked without the right schema first"
    WRONG = "wrong"


class Drawn(NamedTuple):
    """The choices that make a table.

    Attributes:
        layout: ``files``, one for each model; ``wide``; or ``long``, with a row for each answer.
        answers: ``votes``; ``scores`` of all classes, which add up to 1; their ``logits``; or
            one ``probability``.
        labels: the file of true labels: ``none``, ``plain``, or ``with answers`` of an older model.
        is_named: True if ``label_col`` names the column of the true labels.
        splits: the number of different divisions into folds among the models.
        outdated: the number of models whose copy of the true labels has other ones in a few rows.
    """

    seed: int
    layout: str
    answers: str
    classes: tuple[object, ...]
    models: tuple[str, ...]
    samples: int
    key: str
    has_numbers_as_ids: bool
    answer: str
    order: str
    is_file: bool
    has_gaps: bool
    has_excellent_model: bool
    labels: str
    is_named: bool
    bystander: str
    name: str
    splits: int
    outdated: int


def draw(seed: int, **fixed: object) -> Drawn:
    """Draw the choices that are not ``fixed``."""
    random = Random(seed)

    def choose(name: str, *options: object):
        return fixed.get(name, random.choice(options))

    layout = choose("layout", "files", "wide", "long")
    scores = ("scores", "probability", "scores" if layout == "wide" else "logits")
    answers = choose("answers", "votes", "votes", "votes", *scores)
    count = 2 if answers == "probability" else random.choice([2, 3, 5])
    numbers, words = tuple(range(count)), _WORDS[:count]
    classes = choose("classes", numbers, numbers if answers == "probability" else words)
    models = random.choice(_MODELS)[: random.randint(3, 5)]
    bystander = choose("bystander", *BYSTANDERS)
    labels = choose("labels", "none", "plain", "plain", "with answers")
    name = choose("name", *BYSTANDERS[bystander])
    is_named = name == "species" or labels == "with answers" or random.random() < 0.5
    return Drawn(
        seed,
        layout,
        answers,
        classes,
        models,
        choose("samples", 40, 60, 120),
        choose("key", "id", "image", "filename", "task", "post"),
        choose("has_numbers_as_ids", False, False, True),
        choose("answer", *(one for one in ("pred", "label", "response", "guess") if one != name)),
        choose("order", "by sample", "by model", "by class", "by fold", "shuffled"),
        choose("is_file", True, True, False),
        choose("has_gaps", False, False, False, True),
        choose("has_excellent_model", False, False, True),
        "plain" if labels == "none" and name == "species" else labels,
        choose("is_named", is_named),
        bystander,
        name,
        choose("splits", 1, 2, len(models)),
        # Without a file of labels the copies are the true labels, so most must be right.
        choose("outdated", 1, 1 if labels == "none" else random.randint(0, len(models))),
    )


def _draw_votes(drawn: Drawn) -> tuple[np.ndarray, np.ndarray]:
    """Return the class numbers of the true labels, and of the votes; shape (models, samples)."""
    random, count = np.random.default_rng(drawn.seed), len(drawn.classes)
    true = random.permutation(drawn.samples) % count
    is_wrong = random.random((len(drawn.models), drawn.samples)) < random.choice([0.1, 0.25])
    is_wrong[1] &= not drawn.has_excellent_model
    return true, (true + is_wrong * random.integers(1, count, is_wrong.shape)) % count


def _find_gaps(drawn: Drawn) -> np.ndarray:
    """Return which models have no row for which samples; shape (models, samples)."""
    is_gap = np.arange(drawn.samples) % 17 == np.arange(len(drawn.models))[:, np.newaxis] + 3
    return is_gap & drawn.has_gaps & (drawn.layout != "wide")


def _list_ids(drawn: Drawn) -> list[object]:
    return [row if drawn.has_numbers_as_ids else f"x{row}.png" for row in range(drawn.samples)]


def _draw_answers(drawn: Drawn, votes: np.ndarray, random: np.random.Generator) -> pd.DataFrame:
    count = len(drawn.classes)
    if drawn.answers == "votes":
        return pd.DataFrame({drawn.answer: np.array(drawn.classes)[votes]})
    scores = 0.4 * random.dirichlet(np.ones(count), len(votes)) + 0.6 * np.eye(count)[votes]
    if drawn.answers == "probability":
        return pd.DataFrame({"prob": scores[:, 1].round(4)})
    names = [one if isinstance(one, str) else f"p{one}" for one in drawn.classes]
    if drawn.answers == "logits":
        scores = np.log(scores) + random.normal(2, 0.3, (len(votes), 1))
    return pd.DataFrame(scores.round(4), columns=names)


def _draw_folds(drawn: Drawn, model: int) -> np.ndarray:
    split = model * drawn.splits // len(drawn.models)
    count = Random(drawn.seed).choice([3, 5, 5, 10])
    return np.random.default_rng([drawn.seed, 1, split]).permutation(drawn.samples) % count


def _draw_bystander(drawn: Drawn, model: int, true: np.ndarray) -> object:
    random, folds = np.random.default_rng([drawn.seed, 2]), _draw_folds(drawn, model)
    if drawn.bystander == "fold":
        return folds + random.integers(2)
    if drawn.bystander == "row in fold":
        return pd.Series(folds).groupby(folds).cumcount()
    if drawn.bystander == "reward":
        return (0.05, 0.5, 2.5, 1, 10)[random.integers(5)]
    if drawn.bystander == "fraction":
        return random.random(drawn.samples).round(random.choice([1, 2, 4]))
    is_outdated = (np.arange(drawn.samples) % 20 == 9) & (model < drawn.outdated)
    return np.array(drawn.classes)[(true + is_outdated) % len(drawn.classes)]


def make_tables(drawn: Drawn, *, has_bystander: bool = True) -> dict[str, pd.DataFrame]:
    """Return the table of each model, or one table of all."""
    (true, votes), random = _draw_votes(drawn), np.random.default_rng([drawn.seed, 3])
    tables = {}
    for model, name in enumerate(drawn.models):
        table = _draw_answers(drawn, votes[model], random)
        if drawn.layout == "wide":
            is_single = len(table.columns) == 1
            table.columns = [name if is_single else f"{name}_{one}" for one in table.columns]
        ranks = {"by class": true, "by fold": _draw_folds(drawn, model)}
        ranks["by model"] = model * drawn.samples + np.arange(drawn.samples)
        ranks["shuffled"] = random.random(drawn.samples)
        others = {drawn.key: _list_ids(drawn), "rank": ranks.get(drawn.order, table.index)}
        if drawn.layout == "long":
            others["worker" if drawn.key == "task" else "model"] = name
        table = pd.concat([pd.DataFrame(others), table], axis=1)
        if has_bystander:
            place = (0, 2, len(table.columns))[Random(drawn.seed).randrange(3)]
            table.insert(place, drawn.name, _draw_bystander(drawn, model, true))
            if drawn.bystander == "row in fold" and drawn.seed % 3 == 1:
                table.insert(place, "fold", _draw_folds(drawn, model))
        tables[name] = table[~_find_gaps(drawn)[model]]
    if drawn.layout != "files":
        table = pd.concat(tables.values(), axis=int(drawn.layout == "wide"))
        tables = {"all": table.loc[:, ~table.columns.duplicated()]}
    return {
        name: table.sort_values("rank", kind="stable", ignore_index=True).drop(columns="rank")
        for name, table in tables.items()
    }


def _save(drawn: Drawn, folder: Path, has_bystander: bool) -> tuple[object, dict[str, object]]:
    """Return the answers and the further arguments of ``poqi.evaluate``."""
    tables, (true, votes) = make_tables(drawn, has_bystander=has_bystander), _draw_votes(drawn)
    answers: object = tables.get("all", tables)
    (folder / "runs").mkdir(parents=True)
    if drawn.is_file:
        answers = folder / "runs"
        for name, table in tables.items():
            table.to_csv(answers / f"{name}.csv", index=False)
    if drawn.labels == "none":
        return answers, {}
    column = drawn.name if drawn.bystander == "copy" else "truth"
    gold = pd.DataFrame({drawn.key: _list_ids(drawn), column: np.array(drawn.classes)[true]})
    if drawn.labels == "with answers":
        gold = gold.join(_draw_answers(drawn, votes[0], np.random.default_rng(0)))
    gold.to_csv(folder / "gold.csv", index=False)
    named = {"label_col": column} if drawn.is_named else {}
    return answers, {"truth": folder / "gold.csv", **named}


def _has_right_figures(drawn: Drawn, answers: object, arguments: dict[str, object]) -> bool:
    """Return whether PoQI finds each model's vote on each sample, and its true label."""
    true, votes = _draw_votes(drawn)
    votes[_find_gaps(drawn)] = -1
    if "truth" in arguments:
        vote = poqi.evaluate(answers, profile="hardened", **arguments).vote
    else:
        vote = poqi.agree(answers, **arguments)
    found = np.asarray(vote.predictions)
    if found.shape != votes.shape:
        return False
    names = [str(one) for one in vote.classes or range(found.max() + 1)]
    meant = {str(one): number for number, one in enumerate(drawn.classes)}
    numbers = np.array([*(meant.get(name.removeprefix("p"), -2) for name in names), -1])
    if "truth" not in arguments:
        return _sort(numbers[found]) == _sort(votes)
    return _sort(numbers[found], numbers.take(vote.truth, mode="clip")) == _sort(votes, true)


def _sort(votes: np.ndarray, *true: np.ndarray) -> list[list[int]]:
    """List the votes on each sample; the order of the models and of the samples is no figure."""
    return sorted(np.vstack([np.sort(votes, axis=0), *true]).T.tolist())


def judge(drawn: Drawn, folder: Path, *, has_bystander: bool = True) -> tuple[Outcome, str]:
    """Save the tables in a new ``folder``, and return how PoQI reads them, and what it says."""
    answers, arguments = _save(drawn, folder, has_bystander)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            is_right = _has_right_figures(drawn, answers, arguments)
        except ValueError as error:
            question = str(error)
        else:
            said = "\n".join(str(one.message) for one in caught)
            return Outcome.RIGHT if is_right else Outcome.WRONG, said
        if offer := re.search(r"^schema=([^?\n]*)$", question, re.M):
            arguments["schema"] = literal_eval(offer[1])
            with suppress(ValueError):
                if _has_right_figures(drawn, answers, arguments):
                    return Outcome.ASKED, question
    return Outcome.REFUSED, question
