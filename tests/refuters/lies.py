"""Random honest answers, and whatever a liar may send in place of its own."""

from collections import Counter
from collections.abc import Collection, Sequence

import numpy as np
import pandas as pd

CLASSES = ("ant", "cat", "dog", "fox")

Votes = dict[str, list[str | None]]


def pick(random: np.random.Generator, *choices):
    return choices[random.integers(len(choices))]


def honest_votes(
    random: np.random.Generator, models: int, samples: int, silence: float | None = None
) -> tuple[Votes, list[str]]:
    """Return the votes of each model, and the true labels.  All answer the first sample alike."""
    classes = CLASSES[: random.integers(2, 5)]
    truth = random.choice(classes, samples).tolist()
    skills = random.choice([0.3, 0.8, 1], samples)
    silences = random.choice([0, 0, 0.2, 0.8], samples) if silence is None else [silence] * samples

    def answer(sample: int) -> str | None:
        if sample and random.random() < silences[sample]:
            return None
        is_right = not sample or random.random() < skills[sample]
        return truth[sample] if is_right else pick(random, *classes)

    return {f"m{model}": [*map(answer, range(samples))] for model in range(models)}, truth


def some_of(random: np.random.Generator, names: Collection[str], number: int) -> list[str]:
    return random.choice([*names], number, replace=False).tolist()


def strongest_rivals(votes: Votes, liars: Collection[str], attacked: Sequence) -> list[str]:
    """Return for each sample the honest vote that comes closest to the ``attacked`` answer."""
    rows = zip(*(own for name, own in votes.items() if name not in liars), strict=True)
    rivals = []
    for row, answer in zip(rows, attacked, strict=True):
        counts = Counter(vote for vote in (*CLASSES, *row) if vote not in (None, answer))
        rivals.append(counts.most_common(1)[0][0])
    return rivals


def other_votes(random: np.random.Generator, rivals: list[str]) -> list:
    """Return another answer, or none, for each sample."""
    odd = None, "evil", "CAT", " dog", "", "-1", 0, 1, -1, 2.5, True, 10**30, "a cat, I would say"
    return pick(
        random,
        rivals,
        rivals,
        [None] * len(rivals),
        ["evil"] * len(rivals),
        [rival.upper() for rival in rivals],
        [CLASSES.index(rival) for rival in rivals],
        [pick(random, rival, *odd) for rival in rivals],
    )


def anything(random: np.random.Generator, rivals: list[str]):
    """Return what a liar passes as its answers: other votes, names, shapes, samples or kinds."""
    votes, samples = other_votes(random, rivals), len(rivals)
    scores = np.eye(len(CLASSES))[[*map(CLASSES.index, rivals)]]
    some = scores[:, : random.integers(1, 5)]
    renamed = pick(random, CLASSES, CLASSES[::-1], "wxyz", range(4), [3, 2, 1, 0], "aabb")
    return pick(
        random,
        *[lambda: votes] * 4,
        lambda: votes + votes,
        lambda: votes[: random.integers(samples)],
        lambda: pd.Series(votes, random.permutation(samples)),
        lambda: {f"own {sample}": vote for sample, vote in enumerate(votes)},
        lambda: [{rival, "evil"} for rival in rivals],
        lambda: [[rival, rival] for rival in rivals],
        lambda: some * pick(random, 1, -1, 1e300, np.nan, 0),
        lambda: some.T,
        lambda: np.vstack([some, some]),
        lambda: np.ones((samples, 3, some.shape[1])),
        lambda: random.random(samples),
        lambda: pd.DataFrame(some, columns=[*renamed][: some.shape[1]]),
        lambda: pd.DataFrame(some, columns=random.permutation(CLASSES[: some.shape[1]])),
        lambda: [{rival: 0.9, "evil": 0.1} for rival in rivals],
        lambda: [{"label": rival, "score": 1.0} for rival in rivals],
    )()


def as_scores(random: np.random.Generator, votes: Votes) -> dict[str, np.ndarray]:
    """Return probabilities of all classes whose best is each vote; NaN for no vote."""
    scores = {}
    for name, own in votes.items():
        scores[name] = 0.4 * random.dirichlet(np.ones(len(CLASSES)), len(own))
        for row, vote in zip(scores[name], own, strict=True):
            row += np.nan if vote is None else 0.6 * (np.array(CLASSES) == vote)
    return scores
