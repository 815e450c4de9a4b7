"""Measure ``poqi.agree`` with twenty known samples, beside crowd-kit with the same samples.

    pip install pandas crowd-kit
    python benchmarks/known_samples.py DIR

DIR has sets of votes, and the attacks are described, in crowds.py.  Accuracies are in per cent of
the other tasks that have a truth, and an undecided task is wrong.
"""

import argparse
import warnings
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from crowds import FAR_BELOW, SCHEMA, attacked, majority_accuracy, read_sets

import poqi

KNOWN, SHARE = 20, 0.3
"""The number of known tasks, and the part of all votes that liars cast."""

CLEAN_DRAWS = 3
"""Number of draws of known tasks without liars, for each draw with liars."""


class Run(NamedTuple):
    """Votes under one attack, with the truth that methods get and that on which they are judged."""

    key: tuple[str, str, int]
    votes: pd.DataFrame
    known: pd.Series
    truth: pd.Series
    shape: tuple[int, int]


def runs(folder: Path, seeds: Sequence[int]) -> Iterator[Run]:
    """Yield each set under each attack, with other liars and known tasks for each seed."""
    for name, votes, truth, shape in read_sets(folder):
        for seed in seeds:
            for draw in range(CLEAN_DRAWS):
                known = truth.sample(KNOWN, random_state=CLEAN_DRAWS * seed + draw)
                key = name, "no liars", CLEAN_DRAWS * seed + draw
                yield Run(key, votes, known, truth.drop(known.index), shape)
            for attack, lies in attacked(votes, truth, SHARE, shape, seed, known.index).items():
                yield Run((name, attack, seed), lies, known, truth.drop(known.index), shape)


def accuracy(labels: pd.Series, run: Run) -> float:
    """Return the share of the tasks to be judged that have their true label."""
    return float(np.mean(labels[run.truth.index] == run.truth))


def of_peers(run: Run) -> dict[str, float]:
    """Return the accuracy of the majority, and of crowd-kit's two methods that take known tasks."""
    from crowdkit.aggregation import DawidSkene, MajorityVote
    from crowdkit.aggregation.utils import get_accuracy

    known = run.known.rename_axis("task")
    # These are the two steps of GoldMajorityVote, which fails if a worker saw no known task.
    skills = get_accuracy(run.votes, true_labels=known, by="worker") + 1e-6
    by_skill = MajorityVote(on_missing_skill="value", default_skill=skills.mean())
    return {
        "majority": majority_accuracy(run.votes, run.truth, run.shape),
        "Dawid-Skene": accuracy(DawidSkene(n_iter=20).fit_predict(run.votes, known), run),
        "gold majority": accuracy(by_skill.fit_predict(run.votes, skills), run),
    }


def of_poqi(run: Run) -> dict[str, float]:
    """Return the accuracy of learned weights, and of the vote with the known tasks."""
    results = {
        "learned": poqi.agree(run.votes, schema=SCHEMA, weights="learned"),
        "known": poqi.agree(run.votes, schema=SCHEMA, known=run.known.to_dict()),
    }
    tasks = [int(str(task)) for task in results["known"].samples] or None
    return {
        name: accuracy(pd.Series(result.answers, tasks), run) for name, result in results.items()
    }


def measured(method: Callable[[Run], dict[str, float]], all_runs: Iterator[Run]) -> pd.DataFrame:
    """Return a row of accuracies for each run."""
    table = pd.DataFrame({run.key: method(run) for run in all_runs}).T
    return 100 * table.rename_axis(["set", "attack", "seed"])


def main() -> None:
    """Print the table on known samples of ``docs/results/voting.md``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", metavar="DIR", type=Path, help="the sets of votes")
    parser.add_argument("--seeds", type=int, nargs="+", default=[0, 1, 2], help="draws (0 1 2)")
    parser.add_argument("--peers", type=Path, help="CSV file that keeps the peers' results")
    parser.add_argument("--runs", type=Path, help="CSV file to write the result of each run to")
    arguments = parser.parse_args()
    if not any(arguments.folder.glob("*_votes.csv*")):
        parser.error("name a folder with files NAME_votes.csv and NAME_truth.csv")
    warnings.simplefilter("ignore")
    if arguments.peers and arguments.peers.exists():
        peers = pd.read_csv(arguments.peers, index_col=["set", "attack", "seed"])
    else:
        peers = measured(of_peers, runs(arguments.folder, arguments.seeds))
        peers.to_csv(arguments.peers)
    table = peers.join(measured(of_poqi, runs(arguments.folder, arguments.seeds)), how="right")
    table.to_csv(arguments.runs)
    lying = table.drop("no liars", level="attack")
    falls = lying.rsub(lying.majority, axis=0) >= FAR_BELOW
    by_attack = table.groupby("attack", sort=False).mean()
    by_attack.loc["mean with liars"] = lying.mean()
    for title, shown in (
        ("by attack", by_attack),
        ("by set, with liars", lying.groupby("set").mean()),
        ("by set, no liars", table.xs("no liars", level="attack").groupby("set").mean()),
        (
            f"of {len(lying)} runs, those {FAR_BELOW} points below the majority",
            falls.groupby("attack", sort=False).sum(),
        ),
    ):
        print(f"{title}\n{shown.round(1).to_string()}\n")


if __name__ == "__main__":
    main()
