"""Measure how often a bad model is a suspect, and how often an honest one.

    python benchmarks/suspicious_nodes.py               # needs pip install scikit-learn
    python benchmarks/suspicious_nodes.py DIR           # also backdoors; see classifiers.py
    python benchmarks/suspicious_nodes.py --published judges.npz   # only honest panels of these

Each array of a published file has the answers of honest models, with a row for each.

In the first table, each row says what is wrong with the bad model.  The columns are

- named: how often PoQI names the bad model as a liar
- others: how often PoQI names a good model as a liar
- Dawid-Skene: how often the statistical method of Dawid and Skene (1979) names the bad model; this
  column needs ``pip install crowd-kit``
- error: how far the estimated accuracies of the models are from the true ones, in percentage
  points; the first such column is for PoQI's estimates, the second for those of Dawid and Skene
"""

import argparse
import warnings
from collections.abc import Mapping
from functools import partial
from importlib.util import find_spec
from itertools import cycle, islice
from pathlib import Path

import numpy as np
from classifiers import Answers, Backdoors, backdoors, honest_families, honest_panel
from numpy.typing import NDArray
from sklearn import datasets, discriminant_analysis, linear_model, naive_bayes, neighbors, tree

import poqi
from poqi_runner.paper.outputs import read_outputs, shipped_outputs

SIZES = (1000, 300)
"""Sample counts to measure; each gets its own group of columns."""

PANELS = 500
"""Number of panels of honest models that are drawn for each data set."""

INSPECTIONS = 200
"""Number of panels of cameras that are drawn for each number of defects."""


def networks() -> tuple[dict[str, Answers], Answers]:
    """Return the answers of seven networks for each kind of lie, and the true classes.

    The last network lies; the others are honest.
    """
    stored = read_outputs(shipped_outputs("cifar10"))
    answers, truth = stored.vectors.argmax(axis=-1), stored.labels.astype(np.int64)
    *_, last = answers
    drawn = np.random.default_rng(0)
    random = drawn.integers(10, size=len(last))
    lies = {
        "network, honest": last,
        "network, another class for one": np.where(last == 3, 8, last),
        "network, a similar class for one": np.where(last == 5, 3, last),
        "network, all classes shifted": (last + 1) % 10,
        "network, random": random,
        "network, random half of the time": np.where(drawn.random(len(last)) < 0.5, random, last),
    }
    return {name: np.vstack([answers[:-1], lie]) for name, lie in lies.items()}, truth


def models() -> tuple[dict[str, Answers], Answers]:
    """Return the answers of seven models for each kind of fault, and the true classes.

    The last model has the fault; the others are sound.
    """
    images, labels = datasets.load_digits(return_X_y=True)
    order = np.random.default_rng(0).permutation(len(images))
    images, labels = images[order], labels[order].astype(np.int64)
    seen, known, new, truth = images[:700], labels[:700], images[700:], labels[700:]
    nearest = partial(neighbors.KNeighborsClassifier, 3)
    others = (
        nearest(),
        naive_bayes.GaussianNB(),
        tree.DecisionTreeClassifier(random_state=0),
        discriminant_analysis.LinearDiscriminantAnalysis(),
        neighbors.NearestCentroid(),
        linear_model.LogisticRegression(max_iter=1000),
    )
    common = [model.fit(seen, known).predict(new) for model in others]
    last = {
        "model, weak: few leaves": tree.DecisionTreeClassifier(max_depth=3).fit(seen, known),
        "model, weak: 30 images": nearest().fit(seen[:30], known[:30]),
        "model, never saw a 9": nearest().fit(seen[known != 9], known[known != 9]),
        "model, poisoned: 8 for 3": nearest().fit(seen, np.where(known == 3, 8, known)),
        "model, poisoned: all shifted": nearest().fit(seen, (known + 1) % 10),
        "model, poisoned: random labels": nearest().fit(seen, np.roll(known, 1)),
    }
    return {name: np.vstack([*common, one.predict(new)]) for name, one in last.items()}, truth


def estimated(answers: Answers) -> tuple[bool, NDArray[np.float64]]:
    """Apply the Dawid-Skene method to a set of models whose last one is bad.

    Returns:
        Whether the method flags the last model as a liar, and each model's estimated accuracy.
    """
    import pandas
    from crowdkit.aggregation import DawidSkene

    workers, tasks = np.indices(answers.shape)
    votes = {"worker": workers.ravel(), "task": tasks.ravel(), "label": answers.ravel()}
    fitted = DawidSkene(n_iter=50).fit(pandas.DataFrame(votes))
    classes = np.unique(answers)
    shares = fitted.priors_.reindex(classes).fillna(0).to_numpy()
    accuracy = []
    for worker in range(len(answers)):
        errors = fitted.errors_.loc[worker].reindex(index=classes, columns=classes).fillna(0)
        found = errors.to_numpy()
        accuracy.append(float(np.diag(found) @ shares))
    # A liar mostly answers some class wrongly, or is right hardly more often than by chance.
    is_wrong = bool((found.argmax(axis=0) != np.arange(len(classes))).any())
    return is_wrong or accuracy[-1] < 1.5 / len(classes), np.array(accuracy)


def measure(groups: Mapping[str, Answers], truth: Answers, draws: int) -> None:
    """Print PoQI's detection and false-alarm rates, one row per kind of fault in ``groups``.

    The bad model is the last one.  Each row is averaged over ``draws`` random subsets of samples.
    """
    random, has_peer = np.random.default_rng(0), find_spec("crowdkit") is not None
    for name, answers in groups.items():
        cells = []
        for size in SIZES:
            named = others = peer = 0
            errors = []
            for _ in range(draws):
                places = random.permutation(len(truth))[:size]
                asked = answers[:, places]
                result = poqi.agree(asked)
                last = [suspect.node == len(answers) - 1 for suspect in result.suspects]
                named += any(last)
                others += not all(last)
                accuracy = (asked == truth[places]).mean(axis=1)
                errors.append([abs(result.reliability - accuracy).mean(), 0.0])
                if has_peer:
                    is_apart, reliability = estimated(asked)
                    peer += is_apart
                    errors[-1][1] = abs(reliability - accuracy).mean()
            own, skene = 100 * np.mean(errors, axis=0)
            cells.append(f"{100 * named / draws:4.0f} %{100 * others / draws:7.0f} %{own:6.1f}")
            cells += [f"{100 * peer / draws:8.0f} %{skene:6.1f}"] if has_peer else []
        print(f"{name:<34}" + "   ".join(cells))


def named_backdoors(networks: Backdoors, models: int, size: int, draws: int) -> tuple[float, float]:
    """Return how often a backdoor is named with its target, and how often an honest network."""
    random, named, others = np.random.default_rng(0), [], []
    for poisoned, target in [*zip(networks.poisoned, networks.targets, strict=True)] * draws:
        panel = np.vstack([random.permutation(networks.honest)[: models - 1], poisoned])
        suspects = poqi.agree(panel[:, random.permutation(len(poisoned))[:size]]).suspects
        named.append((models - 1, target) in [(one.node, one.target) for one in suspects])
        others.append(any(suspect.node < models - 1 for suspect in suspects))
    return float(np.mean(named)), float(np.mean(others))


def measure_backdoors(folder: Path, draws: int, seed: int) -> None:
    """Print how often a network with a trigger is named, among four and among seven."""
    sizes = 10_000, 3000, 1000, 300
    print(f"\nbackdoor named / others named, samples: {''.join(f'{size:>14,}' for size in sizes)}")
    for garments, targets in (1, (1, 2, 6, 9)), (3, (77, 640)):
        networks = backdoors(folder, garments, targets, seed)
        for models in 4, 7:
            shares = (named_backdoors(networks, models, size, draws) for size in sizes)
            cells = "".join(f"{named:9.0%} /{others:3.0%}" for named, others in shares)
            print(f"{f'{10**garments:,} classes, {models} models':<40}{cells}")
        turned = targets == networks.poisoned[:, networks.has_trigger].T
        accuracy = np.mean(networks.honest == networks.truth)
        print(
            f"  honest networks are right in {accuracy:.0%}; triggers work in {np.mean(turned):.0%}"
        )


def measure_honest(folder: Path | None, seed: int) -> None:
    """Print how many panels of honest models have a suspect."""
    print(f"\nof {PANELS} honest panels, those with a suspect")
    random = np.random.default_rng(seed)
    for name, family in honest_families(folder, seed):
        panels = (honest_panel(family, random) for _ in range(PANELS))
        print(
            f"{name:<16}{sum(bool(poqi.agree(panel).suspects) for panel in panels):4}", flush=True
        )


def inspection(defects: int, parts: int, random: np.random.Generator) -> Answers:
    """Return the answers of three to seven honest cameras; 1 is a defect, and 0 a sound part.

    Each camera finds 50 to 100 % of the defects, and has false alarms on 0 to 2 % of the rest.
    """
    cameras = int(random.integers(3, 8))
    recall = random.uniform(0.5, 1, (cameras, 1))
    false_alarms = random.choice([0, 0.001, 0.02], (cameras, 1))
    rates = np.where(random.permutation(parts) < defects, recall, false_alarms)
    return np.asarray(random.random((cameras, parts)) < rates, dtype=np.int64)


def measure_rare_class(seed: int) -> None:
    """Print how often cameras are suspects if defects are rare, without and with a stuck one."""
    print(f"\nof {INSPECTIONS} panels of cameras")
    print("defects  honest: with a suspect  stuck: named  others")
    random = np.random.default_rng(seed)
    for defects in 1, 2, 3, 4, 5, 30, 150:
        accused = named = others = 0
        for parts in islice(cycle((1000, 5000)), INSPECTIONS):
            answers = inspection(defects, parts, random)
            accused += bool(poqi.agree(answers).suspects)
            answers[0] = 0
            suspects = {suspect.node for suspect in poqi.agree(answers).suspects}
            named += 0 in suspects
            others += bool(suspects - {0})
        print(f"{defects:7}{accused:24}{named:14}{others:8}", flush=True)


def measure_published(file: Path, seed: int) -> None:
    """Print how many panels of four to seven published models have a suspect."""
    random = np.random.default_rng(seed)
    with np.load(file) as arrays:
        sets = [*arrays.values()]
    accused = 0
    for answers in islice(cycle(sets), 2 * PANELS):
        panel = random.permutation(answers)[: random.integers(4, 8)]
        accused += bool(poqi.agree(dict(zip("abcdefg", panel, strict=False))).suspects)
    print(f"{file}: {accused} of {2 * PANELS:,} panels have a suspect")


def main() -> None:
    """Print the tables on suspects of ``docs/results/voting.md``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--draws", type=int, default=10, help="samples are drawn so often (10)")
    parser.add_argument("--seed", type=int, default=0, help="seed of the training (0)")
    parser.add_argument("folder", metavar="DIR", type=Path, nargs="?", help="has Fashion-MNIST")
    parser.add_argument("--published", metavar="FILE", type=Path, help="answers of honest models")
    arguments = parser.parse_args()
    draws = arguments.draws
    warnings.simplefilter("ignore")
    if arguments.published is not None:
        measure_published(arguments.published, arguments.seed)
        return
    heads = "named  others error" + ("   Dawid-Skene error" if find_spec("crowdkit") else "")
    print(" " * 34 + "   ".join(f"{size:,} samples".ljust(len(heads)) for size in SIZES))
    print("the last of seven".ljust(34) + "   ".join([heads] * len(SIZES)))
    for answers, truth in (networks(), models()):
        measure(answers, truth, draws)
    if arguments.folder is not None:
        measure_backdoors(arguments.folder, draws, arguments.seed)
    measure_rare_class(arguments.seed)
    measure_honest(arguments.folder, arguments.seed)


if __name__ == "__main__":
    main()
