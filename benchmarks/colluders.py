"""Measure two limits of the default vote: colluders win ties, and get honest workers suspected.

    pip install pandas
    python benchmarks/colluders.py DIR

DIR has sets of votes, and the attacks are described, in crowds.py.  Accuracies are in per cent of
the tasks that have a truth, and an undecided task is wrong.  Ties are those that the default vote
decides; a fair draw takes any of the labels with most votes.
"""

import argparse
import warnings
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from crowds import SCHEMA, attacked, counted, liars_of, majority_accuracy, read_sets

import poqi

SHARES = (0.1, 0.2, 0.3, 0.4)
"""The parts of all votes that liars cast."""

ATTACKS = ("colluding", "sleeping", "turning", "smearing")

KNOWN = 20
"""The number of gold labels, with which the suspects are counted again."""


def of_ties(
    result: poqi.Agreement, votes: pd.DataFrame, truth: pd.Series, shape: tuple[int, int]
) -> dict[str, float]:
    """Return the accuracy of the vote and of the majority, and what the tie-break adds to it."""
    tasks = [int(str(task)) for task in result.samples] or None
    is_right = pd.Series(result.answers, tasks)[truth.index] == truth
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


def main() -> None:
    """Print the tables on colluders of ``docs/results/voting.md``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", metavar="DIR", type=Path, help="the sets of votes")
    parser.add_argument("--seed", type=int, default=0, help="draw of liars and gold labels (0)")
    parser.add_argument("--runs", type=Path, help="CSV file to write the result of each run to")
    arguments = parser.parse_args()
    if not any(arguments.folder.glob("*_votes.csv*")):
        parser.error("name a folder with files NAME_votes.csv and NAME_truth.csv")
    warnings.simplefilter("ignore")
    table = pd.DataFrame(runs(arguments.folder, arguments.seed))
    table.to_csv(arguments.runs, index=False)
    table["default - majority"] = table.default - table.majority
    ties = table.groupby(["attack", "share"])[["rewards - draw", "default - majority"]]
    suspects = table.dropna().set_index("share").filter(regex="honest|liars")
    for title, shown in (
        ("points of accuracy, over the sets", ties.agg(["mean", "min"]).round(1)),
        ("suspects of all sets, if liars always collude", suspects.groupby("share").sum()),
        ("sets with such a suspect", (suspects > 0).groupby("share").sum()),
    ):
        print(f"{title}\n{shown.to_string()}\n")


if __name__ == "__main__":
    main()
