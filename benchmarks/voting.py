"""Measure ``poqi.agree`` beside a majority, soft voting, and the Dawid-Skene model of crowd-kit.

    pip install pandas crowd-kit
    python benchmarks/voting.py DIR              # everything
    python benchmarks/voting.py --only networks  # or: crowds, time

DIR has two files for each set: NAME_votes.csv with the columns task, worker and label, and
NAME_truth.csv with task and truth.  They can be compressed.  Accuracies are in per cent of the
tasks that have a truth, and an undecided task is wrong.  Times are processor times.
"""

import argparse
from collections.abc import Callable
from functools import partial
from pathlib import Path
from time import process_time

import numpy as np
import pandas as pd
from crowdkit.aggregation import DawidSkene
from crowds import FAR_BELOW, SCHEMA, attacked, majority_accuracy, read_sets
from numpy.typing import NDArray

import poqi
from poqi_runner.paper.outputs import SHIPPED, read_outputs, shipped_outputs

SHARES = (0.1, 0.2, 0.3)
"""The parts of all votes that liars cast."""

ATTACKS = ("random", "colluding", "sleeping", "turning")


def accuracies(votes: pd.DataFrame, truth: pd.Series, shape: tuple[int, int]) -> dict[str, float]:
    """Return the accuracy of each method.  A tie of the majority counts as a fair draw."""
    found = {"majority": majority_accuracy(votes, truth, shape)}
    found["Dawid-Skene"] = np.mean(DawidSkene().fit_predict(votes)[truth.index] == truth)
    agree = partial(poqi.agree, schema=SCHEMA)
    for name, result in (
        ("default", agree(votes)),
        ("learned", agree(votes, weights="learned")),
        ("learned, f=0", agree(votes, weights="learned", faults=0)),
    ):
        tasks = [int(str(task)) for task in result.samples] or None
        found[name] = np.mean(pd.Series(result.answers, tasks)[truth.index] == truth)
    return {name: 100 * float(share) for name, share in found.items()}


def crowds(folder: Path) -> None:
    """Print the accuracy on each set, and the means under attack."""
    clean, runs = {}, {}
    for name, votes, truth, shape in read_sets(folder):
        clean[name] = accuracies(votes, truth, shape)
        for share in SHARES:
            lies = attacked(votes, truth, share, shape)
            for attack in ATTACKS:
                runs[f"{share:.0%}", attack, name] = accuracies(lies[attack], truth, shape)
    sets, lying = pd.DataFrame(clean).T, pd.DataFrame(runs).T
    sets.loc["mean"] = sets.mean()
    behind = lying.rsub(lying.majority, axis=0)
    for title, table in (
        ("no liars", sets),
        ("liars", lying.groupby(level=0).mean()),
        ("by attack", lying.groupby(level=[0, 1]).mean()),
        (
            f"runs {FAR_BELOW} points below the majority",
            (behind >= FAR_BELOW).groupby(level=0).sum(),
        ),
        ("most points below the majority", behind.groupby(level=0).max()),
    ):
        print(f"{title}\n{table.round(1).to_string()}\n", flush=True)


def networks() -> None:
    """Print the accuracy on the probabilities of the networks that come with PoQI.

    Then the first f networks lie: they are sure of the wrong class that the others like best.
    """
    rows = {}
    for name in SHIPPED:
        stored = read_outputs(shipped_outputs(name))
        honest, truth = stored.vectors.astype(np.float64), stored.labels
        faults, one_hot = (len(honest) - 1) // 3, np.eye(honest.shape[2])
        lying = honest.copy()
        lying[:faults] = one_hot[(honest[faults:].mean(axis=0) - 2 * one_hot[truth]).argmax(axis=1)]
        for row, scores in (name, honest), (f"{name}, {faults} lying", lying):
            found = {
                "majority": one_hot[scores.argmax(axis=2)].sum(axis=0).argmax(axis=1),
                "soft voting": scores.sum(axis=0).argmax(axis=1),
                "default": poqi.agree(scores).labels,
                "default, f=0": poqi.agree(scores, faults=0).labels,
                "learned": poqi.agree(scores, weights="learned").labels,
                "learned, f=0": poqi.agree(scores, weights="learned", faults=0).labels,
            }
            rows[row] = {method: 100 * (labels == truth).mean() for method, labels in found.items()}
    print(f"{pd.DataFrame(rows).T.round(2).to_string()}\n", flush=True)


def seconds(work: Callable[[], object], runs: int = 3) -> float:
    """Return the least processor time of some runs of ``work``."""
    times = []
    for _ in range(runs):
        began = process_time()
        work()
        times.append(process_time() - began)
    return min(times)


def vote_on_array(labels: NDArray[np.int64]) -> NDArray[np.int64]:
    """Take a plain vote on labels of shape (models, samples)."""
    counts = np.zeros((labels.shape[1], labels.max() + 1), dtype=np.int64)
    for own in labels:
        counts[np.arange(len(own)), own] += 1
    return np.asarray(counts.argmax(axis=1))


def vote_on_list(votes: pd.DataFrame) -> NDArray[np.int64]:
    """Take a plain vote on a table of tasks, workers and labels."""
    (task, tasks), (label, labels) = pd.factorize(votes.task), pd.factorize(votes.label)
    counts = np.bincount(task * len(labels) + label, minlength=len(tasks) * len(labels))
    return np.asarray(counts.reshape(len(tasks), -1).argmax(axis=1))


def speed() -> None:
    """Print the time for a million tasks, which seven models answer, or five of 5,000 workers."""
    scores = np.tile(read_outputs(shipped_outputs("cifar10")).vectors.astype(np.float64), (100, 1))
    labels = scores.argmax(axis=2)
    worker, task = np.indices(labels.shape).reshape(2, -1)
    listed = pd.DataFrame({"task": task, "worker": worker, "label": labels.ravel()})
    random, task = np.random.default_rng(0), np.arange(1_000_000).repeat(5)
    worker = random.integers(1000, size=len(task)) + np.arange(len(task)) % 5 * 1000
    knows = random.random(len(task)) < random.uniform(0.3, 0.95, 5000)[worker]
    label = np.where(knows, task % 4, random.integers(4, size=len(task)))
    crowd = pd.DataFrame({"task": task, "worker": worker, "label": label})

    def row(
        answers: NDArray[np.float64] | NDArray[np.int64] | pd.DataFrame,
        plain: Callable[[], object],
        peer: float,
    ) -> dict[str, float]:
        agree = partial(poqi.agree, schema=SCHEMA if answers is crowd else None)
        found = {
            "numpy vote": seconds(plain),
            "default": seconds(lambda: agree(answers)),
            "Dawid-Skene": peer,
            "learned": seconds(lambda: agree(answers, weights="learned"), 2),
        }
        return found | {
            "default / vote": found["default"] / found["numpy vote"],
            "learned / D-S": found["learned"] / peer,
        }

    of_models = seconds(lambda: DawidSkene().fit(listed), 1)
    of_crowd = seconds(lambda: DawidSkene().fit(crowd), 1)
    rows = {
        "7 models, probabilities": row(
            scores, lambda: vote_on_array(scores.argmax(axis=2)), of_models
        ),
        "7 models, labels": row(labels, lambda: vote_on_array(labels), of_models),
        "5 of 5,000 workers": row(crowd, lambda: vote_on_list(crowd), of_crowd),
    }
    print(pd.DataFrame(rows).T.round(2).to_string())


def main() -> None:
    """Print the tables of ``docs/results/voting.md``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", metavar="DIR", type=Path, nargs="?", help="the sets of votes")
    parser.add_argument("--only", choices=("crowds", "networks", "time"), help="one part (all)")
    arguments = parser.parse_args()
    if arguments.only in (None, "crowds"):
        if arguments.folder is None or not any(arguments.folder.glob("*_votes.csv*")):
            parser.error("name a folder with files NAME_votes.csv and NAME_truth.csv")
        crowds(arguments.folder)
    if arguments.only in (None, "networks"):
        networks()
    if arguments.only in (None, "time"):
        speed()


if __name__ == "__main__":
    main()
