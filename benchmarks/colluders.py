"""Measure what colluders do without gold labels: the ties that they win, suspects, and blocs.

    pip install pandas
    python benchmarks/colluders.py DIR
    python benchmarks/colluders.py --simulated   # blocs in small honest crowds, and the time

DIR has sets of votes, and the attacks are described, in crowds.py.  Accuracies are in per cent of
the tasks that have a truth, and an undecided task is wrong.  Ties are those that the default vote
decides; a fair draw takes any of the labels with most votes.

A run is *captured* if learned weights are 15 points below what they get from the honest workers
alone.  The gang is *named* if liars cast most of the votes of the result's bloc, *wrongly named* if
honest workers do, and *missed* if there is no bloc.
"""

import argparse
import warnings
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path
from time import process_time

import numpy as np
import pandas as pd
from crowds import SCHEMA, attacked, counted, liars_of, majority_accuracy, read_sets

import poqi

SHARES = (0.1, 0.2, 0.3, 0.4)
"""The parts of all votes that liars cast."""

ATTACKS = ("colluding", "sleeping", "turning", "smearing")

BLOC_SHARES = (0.15, 0.3)

BLOC_ATTACKS = ("random", "hard", "sly", *ATTACKS)

CAPTURED = 15
"""Number of points by which liars must lower the accuracy of learned weights to capture a run."""

KNOWN = 20
"""The number of gold labels, with which the suspects are counted again."""


def right_answers(result: poqi.Agreement, truth: pd.Series) -> pd.Series:
    """Return for each task with a truth whether the vote has found it."""
    tasks = [int(str(task)) for task in result.samples] or None
    return pd.Series(result.answers, tasks).reindex(truth.index) == truth


def of_ties(
    result: poqi.Agreement, votes: pd.DataFrame, truth: pd.Series, shape: tuple[int, int]
) -> dict[str, float]:
    """Return the accuracy of the vote and of the majority, and what the tie-break adds to it."""
    tasks = [int(str(task)) for task in result.samples] or None
    is_right = right_answers(result, truth)
    is_tied = pd.Series(result.tied, tasks)[truth.index]
    counts = counted(votes, shape)[truth.index]
    leads = counts == counts.max(axis=1, keepdims=True)
    drawn = leads[np.arange(len(truth)), truth] / leads.sum(axis=1)
    return {
        "majority": 100 * majority_accuracy(votes, truth, shape),
        "default": 100 * is_right.mean(),
        "rewards - draw": 100 * (is_tied * (is_right - drawn)).mean(),
    }


def of_suspects(result: poqi.Agreement, liars: Sequence[object], label: str) -> dict[str, float]:
    """Count the honest workers and the liars among the suspects."""
    named, lying = {one.name for one in result.suspects}, {*map(str, liars)}
    return {f"honest{label}": len(named - lying), f"liars{label}": len(named & lying)}


def runs(folder: Path, seed: int) -> Iterator[dict[str, object]]:
    """Yield the figures for each set without liars, and for each share of liars and attack."""
    for name, clean, truth, shape in read_sets(folder):
        known = truth.sample(KNOWN, random_state=seed).to_dict()
        for share in 0, *SHARES:
            liars, lies = liars_of(clean, share, seed), attacked(clean, truth, share, shape, seed)
            for attack in ATTACKS if share else ("none",):
                votes = lies.get(attack, clean)
                result = poqi.agree(votes, schema=SCHEMA)
                figures = of_ties(result, votes, truth, shape) | of_suspects(result, liars, "")
                if attack in ("none", "colluding"):
                    with_gold = poqi.agree(votes, schema=SCHEMA, known=known)
                    figures |= of_suspects(with_gold, liars, ", gold")
                yield {"set": name, "share": share, "attack": attack, **figures}


def of_bloc(result: poqi.Agreement, votes: pd.DataFrame, liars: Sequence[object]) -> str:
    """Say whether the result's bloc is the gang."""
    if not result.bloc:
        return "missed"
    members = votes.worker[votes.worker.astype(str).isin(result.bloc)]
    return "named" if members.isin(liars).mean() > 0.5 else "wrongly named"


def bloc_runs(folder: Path, seed: int) -> Iterator[dict[str, object]]:
    """Yield what became of the gang in each run on a crowd, by default and with learned weights."""
    for _, clean, truth, shape in read_sets(folder):
        if not poqi.agree(clean, schema=SCHEMA).is_crowd:
            continue
        for share in 0, *BLOC_SHARES:
            liars, lies = liars_of(clean, share, seed), attacked(clean, truth, share, shape, seed)
            honest = clean[~clean.worker.isin(liars)]
            limit = right_answers(poqi.agree(honest, schema=SCHEMA, weights="learned"), truth)
            for attack in BLOC_ATTACKS if share else ("none",):
                votes = lies.get(attack, clean)
                default = poqi.agree(votes, schema=SCHEMA)
                learned = poqi.agree(votes, schema=SCHEMA, weights="learned")
                loss = 100 * (limit.mean() - right_answers(learned, truth).mean())
                run = "captured" if loss > CAPTURED else "other liars" if share else "no liars"
                for vote, result in ("default", default), ("learned", learned):
                    yield {"run": run, "vote": vote, "gang": of_bloc(result, votes, liars)}


def simulated(tasks: int, workers: int, votes: int, liars: float, seed: int) -> pd.DataFrame:
    """Return votes on four classes by workers of mixed skill, of whom a share colludes."""
    random, task = np.random.default_rng(seed), np.arange(tasks).repeat(votes)
    steps = random.integers(1, workers // votes + 1, size=(tasks, votes)).cumsum(axis=1)
    place = (random.integers(workers, size=(tasks, 1)) + steps).ravel() % workers
    worker, truth = random.permutation(workers)[place], random.integers(4, size=tasks)[task]
    knows = random.random(len(task)) < random.uniform(0.3, 0.8, workers)[worker]
    label = np.where(knows, truth, random.integers(4, size=len(task)))
    label = np.where(worker < liars * workers, (truth + 1) % 4, label)
    return pd.DataFrame({"task": task, "worker": worker, "label": label})


def on_simulated_crowds(seed: int) -> None:
    """Print how often small honest crowds get a bloc, and how long a large crowd takes."""
    sizes = product((20, 100, 300, 1000), (12, 40, 400), (2, 3, 5), range(5))
    crowds = (
        simulated(tasks, workers, votes, liars=0, seed=5 * seed + draw)
        for tasks, workers, votes, draw in sizes
    )
    named = [bool(poqi.agree(votes, schema=SCHEMA).bloc) for votes in crowds]
    print(f"small honest crowds with a bloc: {sum(named)} of {len(named)}")
    for workers, learns in product((5000, 20_000), (False, True)):
        votes, began = simulated(1_000_000, workers, 5, liars=0.3, seed=seed), process_time()
        result = poqi.agree(votes, schema=SCHEMA, weights="learned" if learns else None)
        voted = process_time()
        members, found = np.array([*map(int, result.bloc)]), process_time()
        print(
            f"a million tasks, {workers:,} workers, {'learned' if learns else 'default'}: "
            f"vote {voted - began:.2f} s, bloc {found - voted:.2f} s, with "
            f"{(members < 0.3 * workers).sum():,} liars among {len(members):,} members"
        )


def main() -> None:
    """Print the tables on colluders of ``docs/results/voting.md``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", metavar="DIR", type=Path, nargs="?", help="the sets of votes")
    parser.add_argument("--simulated", action="store_true", help="measure simulated crowds instead")
    parser.add_argument("--seed", type=int, default=0, help="draw of liars and gold labels (0)")
    parser.add_argument("--runs", type=Path, help="CSV file to write the result of each run to")
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")
    if arguments.simulated:
        on_simulated_crowds(arguments.seed)
        return
    if arguments.folder is None or not any(arguments.folder.glob("*_votes.csv*")):
        parser.error("name a folder with files NAME_votes.csv and NAME_truth.csv")
    table = pd.DataFrame(runs(arguments.folder, arguments.seed))
    table.to_csv(arguments.runs, index=False)
    table["default - majority"] = table.default - table.majority
    ties = table.groupby(["attack", "share"])[["rewards - draw", "default - majority"]]
    suspects = table.dropna().set_index("share").filter(regex="honest|liars")
    blocs = pd.DataFrame(bloc_runs(arguments.folder, arguments.seed))
    for title, shown in (
        ("points of accuracy, over the sets", ties.agg(["mean", "min"]).round(1)),
        ("suspects of all sets, if liars always collude", suspects.groupby("share").sum()),
        ("sets with such a suspect", (suspects > 0).groupby("share").sum()),
        ("runs on crowds, by their bloc", pd.crosstab([blocs.run, blocs.vote], blocs.gang)),
    ):
        print(f"{title}\n{shown.to_string()}\n")


if __name__ == "__main__":
    main()
