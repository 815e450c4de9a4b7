"""Sets of votes with known truth, and liars who are planted among their workers.

A folder has two files for each set: NAME_votes.csv with the columns task, worker and label, and
NAME_truth.csv with task and truth.  They can be compressed.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from numpy.typing import NDArray

SCHEMA = {"sample": "task", "model": "worker", "answer": "label"}

FAR_BELOW = 10
"""Number of points below the majority from which a run counts as a collapse."""

ATTACKS = {
    "random": "any label, each liar for itself",
    "colluding": "always the most popular wrong label",
    "sleeping": "their own votes on the first half of the tasks, then colluding",
    "turning": "colluding only where that turns the vote",
    "hard": "colluding only on the harder half of the tasks",
    "sly": "turning half of the tasks that they can turn, and the truth on the other half",
    "smearing": "outvoting the best honest worker on the first half of the tasks, then colluding",
    "two gangs": "each gang lies on its own two thirds of the tasks, with its own label",
    "blind": "without the truth: one random label for each task",
    "contrary": "without the truth: the honest workers' second choice, on half of the tasks",
    "loose": "each liar colludes on its own seven tenths of the tasks",
    "guess half": "colluding, but not on half of the known tasks and a tenth of the others",
    "guess all": "colluding, but not on the known tasks",
}
"""Name of each attack -> what the liars answer."""


def read_set(votes_file: Path) -> tuple[pd.DataFrame, pd.Series]:
    """Return the votes and the true labels of a set, with tasks and labels numbered from 0."""
    votes = pd.read_csv(votes_file)
    truth_file = votes_file.with_name(votes_file.name.replace("_votes.csv", "_truth.csv"))
    truth = pd.read_csv(truth_file, index_col="task").truth.dropna()
    tasks, labels = np.unique(votes.task), np.unique([*votes.label, *truth])
    truth = truth[truth.index.isin(tasks)]
    numbered = votes.assign(
        task=tasks.searchsorted(votes.task), label=labels.searchsorted(votes.label)
    )
    return numbered, pd.Series(labels.searchsorted(truth), tasks.searchsorted(truth.index))


def read_sets(folder: Path) -> Iterator[tuple[str, pd.DataFrame, pd.Series, tuple[int, int]]]:
    """Yield each set's name, votes and true labels, and its numbers of tasks and labels."""
    for file in sorted(folder.glob("*_votes.csv*")):
        votes, truth = read_set(file)
        shape = votes.task.max() + 1, max(votes.label.max(), truth.max()) + 1
        yield file.name.partition("_votes")[0], votes, truth, shape


def counted(votes: pd.DataFrame, shape: tuple[int, int]) -> NDArray[np.float64]:
    """Return the number of votes for each task and label."""
    counts = np.zeros(shape)
    np.add.at(counts, (votes.task.to_numpy(), votes.label.to_numpy()), 1)
    return counts


def majority_accuracy(votes: pd.DataFrame, truth: pd.Series, shape: tuple[int, int]) -> float:
    """Return the share of ``truth`` that a plain majority finds; a tie counts as a fair draw."""
    counts = counted(votes, shape)[truth.index]
    leads = counts == counts.max(axis=1, keepdims=True)
    return float(np.mean(leads[np.arange(len(truth)), truth] / leads.sum(axis=1)))


def liars_of(votes: pd.DataFrame, share: float, seed: int = 0) -> list[object]:
    """Draw workers who cast at most ``share`` of the votes."""
    liars, left = [], share * len(votes)
    loads = votes.worker.value_counts().sort_index().sample(frac=1, random_state=seed)
    for worker, load in loads.items():
        if load <= left * 1.01:
            liars.append(worker)
            left -= load
    return liars


def attacked(
    votes: pd.DataFrame,
    truth: pd.Series,
    share: float,
    shape: tuple[int, int],
    seed: int = 0,
    known: Sequence[int] = (),
) -> dict[str, pd.DataFrame]:
    """Return the votes under each of :data:`ATTACKS` by workers who cast at most ``share`` of them.

    The liars know all votes, and the truth or else the majority's label.  ``known`` has the tasks
    whose truth the vote is given.
    """
    random, liars = np.random.default_rng(seed), liars_of(votes, share, seed)
    is_lie, task = votes.worker.isin(liars).to_numpy(), votes.task.to_numpy()
    honest, tasks, own = counted(votes[~is_lie], shape), np.arange(shape[0]), votes.label.to_numpy()
    shaken = honest + random.uniform(0, 0.5, shape)  # No label is favoured in a tie.
    everyone, leader = counted(votes, shape), shaken.argmax(axis=1)
    right, gang = everyone.argmax(axis=1), np.bincount(task[is_lie], minlength=shape[0])
    right[truth.index] = truth

    def best_but(*labels: NDArray[np.int64]) -> NDArray[np.int64]:
        is_barred = np.eye(shape[1], dtype=bool)[[*labels]].any(axis=0)
        return np.asarray(np.where(is_barred, -1, shaken).argmax(axis=1))

    def turned(label: NDArray[np.int64], instead: NDArray[np.int64]) -> NDArray[np.int64]:
        can_turn = honest[tasks, best_but(label)] + gang >= honest[tasks, label]
        return np.asarray(np.where(can_turn, instead, leader)[task])

    def some(part: float) -> NDArray[np.bool_]:
        return random.random(shape[0]) < part

    wrong, is_early, is_known = best_but(right), 2 * task < shape[0], np.isin(tasks, known)
    lies = {"random": random.integers(shape[1], size=len(votes)), "colluding": wrong[task]}
    lead = (everyone[tasks, right] - everyone[tasks, wrong]) / everyone.sum(axis=1)
    ease = lead + random.uniform(0, 1e-6, shape[0])
    skill = pd.Series(own == right[task]).groupby(votes.worker.to_numpy())
    skill = np.where(is_lie, -1, (skill.transform("sum") + 1) / (skill.transform("size") + 2))
    of_best = own[pd.Series(skill).groupby(task).idxmax()]
    other_wrong = best_but(right, wrong) if shape[1] > 2 else wrong
    lies |= {
        "sleeping": np.where(is_early, own, wrong[task]),
        "turning": turned(right, wrong),
        "hard": np.where((ease < np.median(ease))[task], wrong[task], own),
        "sly": turned(right, np.where(some(0.5), wrong, right)),
        "smearing": np.where(is_early, turned(of_best, best_but(of_best)), wrong[task]),
        "two gangs": np.where(
            votes.worker.isin(liars[::2]),
            np.where(some(2 / 3)[task], wrong[task], own),
            np.where(some(2 / 3)[task], other_wrong[task], own),
        ),
        "blind": random.integers(shape[1], size=shape[0])[task],
        "contrary": np.where(some(0.5), best_but(leader), leader)[task],
        "guess half": np.where(np.where(is_known, some(0.5), some(0.1)), right, wrong)[task],
        "guess all": np.where(is_known, right, wrong)[task],
        "loose": np.where(random.random(len(votes)) < 0.7, wrong[task], own),
    }
    return {name: votes.assign(label=np.where(is_lie, lies[name], own)) for name in ATTACKS}
