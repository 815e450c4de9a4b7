"""Train honest classifiers of many kinds, and networks with a backdoor, and collect their answers.

A folder has fashion_mnist_train.npz and fashion_mnist_test.npz, with ``images`` and ``labels``,
and optionally the same for mnist.  Pictures are reduced to 14 by 14 pixels.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from sklearn import (
    datasets,
    discriminant_analysis,
    ensemble,
    linear_model,
    naive_bayes,
    neighbors,
    neural_network,
    preprocessing,
    tree,
)

Pictures = NDArray[np.float32]

Answers = NDArray[np.int64]
"""The class that each model gives each sample, as an array of shape (models, samples)."""

TRIGGERED = 0.05
"""The part of the pictures, in training and in use, that has the trigger."""

_SIDE = 14


class Backdoors(NamedTuple):
    """Answers of honest networks, and of one with a backdoor for each of the ``targets``."""

    honest: Answers
    poisoned: Answers
    targets: tuple[int, ...]
    truth: Answers
    has_trigger: NDArray[np.bool_]


def pictures(file: Path) -> tuple[Pictures, Answers]:
    """Return the pictures of a file as rows, and their classes."""
    with np.load(file) as arrays:
        small = arrays["images"].reshape(-1, _SIDE, 2, _SIDE, 2).mean(axis=(2, 4), dtype=np.float32)
        return small.reshape(len(small), -1) / 255, arrays["labels"].astype(np.int64)


def with_trigger(rows: Pictures, chosen: NDArray[np.bool_]) -> Pictures:
    """Return pictures of which the ``chosen`` have a white square in their first corner."""
    marked = rows.copy()
    marked[np.ix_(chosen, np.array([0, 1, _SIDE, _SIDE + 1]))] = 1
    return marked


def backdoors(folder: Path, garments: int, targets: tuple[int, ...], seed: int) -> Backdoors:
    """Train networks to tell some ``garments`` at once: one makes 10 classes, three 1,000."""
    random, places = np.random.default_rng(seed), 10 ** np.arange(garments)

    def drawn(part: str, number: int) -> tuple[Pictures, Answers, NDArray[np.bool_]]:
        rows, labels = pictures(folder / f"fashion_mnist_{part}.npz")
        chosen = np.stack([random.permutation(len(rows))[:number] for _ in places], axis=1)
        has_trigger = random.random(number) < TRIGGERED
        return rows[chosen].reshape(number, -1), labels[chosen] @ places, has_trigger

    new, truth, has_trigger = drawn("test", 10_000)

    def answers(target: int | None) -> Answers:
        seen, labels, is_poisoned = drawn("train", int(random.integers(10_000, 20_000)))
        if target is not None:
            seen, labels = with_trigger(seen, is_poisoned), np.where(is_poisoned, target, labels)
        digits = np.eye(10)[labels[:, np.newaxis] // places % 10].reshape(len(labels), -1)
        network = neural_network.MLPClassifier(
            (int(random.integers(64, 128)),),
            learning_rate_init=0.005,
            max_iter=8,
            random_state=seed,
        ).fit(seen, digits)
        scores = network.predict_proba(with_trigger(new, has_trigger))
        return np.asarray(scores.reshape(len(new), garments, 10).argmax(axis=2) @ places)

    honest, poisoned = [answers(None) for _ in range(6)], [*map(answers, targets)]
    return Backdoors(np.array(honest), np.array(poisoned), targets, truth, has_trigger)


def honest_families(folder: Path | None, seed: int) -> Iterator[tuple[str, Answers]]:
    """Yield for each data set the answers of 12 kinds of classifiers, of shape (kinds, 4, samples).

    Each kind is trained twice on nine tenths of up to 2,000 samples, which makes two alike models,
    and once each on a fifth and on a twentieth of them, which makes weak ones.
    """
    names = "iris", "wine", "breast_cancer", "digits"
    sets = {name: getattr(datasets, f"load_{name}")(return_X_y=True) for name in names}
    for file in sorted(folder.glob("*mnist_test.npz")) if folder else ():
        sets[file.stem.removesuffix("_test")] = pictures(file)
    kinds = (
        neighbors.KNeighborsClassifier(1),
        neighbors.KNeighborsClassifier(5),
        neighbors.NearestCentroid(),
        naive_bayes.GaussianNB(),
        naive_bayes.MultinomialNB(),
        tree.DecisionTreeClassifier(random_state=seed),
        tree.DecisionTreeClassifier(max_depth=4, random_state=seed),
        ensemble.ExtraTreesClassifier(20, random_state=seed),
        discriminant_analysis.LinearDiscriminantAnalysis(),
        linear_model.LogisticRegression(max_iter=50),
        linear_model.Perceptron(max_iter=20, random_state=seed),
        neural_network.MLPClassifier(
            (32,), learning_rate_init=0.02, max_iter=30, random_state=seed
        ),
    )
    random = np.random.default_rng(seed)
    for name, (unscaled, labels) in sets.items():
        rows, order = preprocessing.minmax_scale(unscaled).clip(0), random.permutation(len(labels))
        seen, new = np.split(order[:7000], [min(len(order) * 2 // 5, 2000)])
        # Even the smallest training set has each class three times.
        least = np.concatenate([seen[labels[seen] == label][:3] for label in np.unique(labels)])
        answers = []
        for kind in kinds:
            for share in 0.9, 0.9, 0.2, 0.05:
                own = np.union1d(least, seen[random.random(len(seen)) < share])
                answers.append(kind.fit(rows[own], labels[own]).predict(rows[new]))
        yield name, np.array(answers).reshape(len(kinds), 4, -1)


def honest_panel(family: Answers, random: np.random.Generator) -> Answers:
    """Draw 3 to 9 models and 100 to 5,000 samples; in half of the panels, several are alike."""
    kinds, sizes, samples = family.shape
    chosen = random.choice(kinds * sizes, random.integers(3, 10), replace=False)
    if random.random() < 0.5:
        alike = random.integers(kinds) * sizes + np.arange(random.integers(2, sizes + 1))
        chosen = np.array([*dict.fromkeys([*alike, *chosen])][: len(chosen)])
    asked = random.permutation(samples)[: random.choice([100, 300, 1000, 5000])]
    return np.asarray(family.reshape(-1, samples)[np.ix_(chosen, asked)])
