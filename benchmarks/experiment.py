"""Time ``poqi.experiment`` beside a loop in plain NumPy, and as the samples grow.

    python benchmarks/experiment.py

Each experiment begins with an empty store.  The loop and PoQI must give the same accuracies.  So
must a plain enumeration and the certificate of a rule inside a protocol.
"""

import os
import tempfile
from collections.abc import Callable
from functools import partial
from itertools import combinations, product
from time import perf_counter, process_time

import numpy as np
from numpy.typing import NDArray

import poqi
from poqi.certifying.certification import AttackScenario
from poqi.certifying.rule_certificates import certify_rule
from poqi_ensembles.experiments.methods import apply_rule
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.paper.outputs import read_outputs, shipped_outputs

Scores = NDArray[np.float64]
Labels = NDArray[np.int64]

OUTPUTS = read_outputs(shipped_outputs("cifar10"))
CLASSES = np.eye(OUTPUTS.vectors.shape[2])
ATTACKS = ("colluding", "adaptive")
LIARS = range(4)

LATE_VOTES = {"hardened": 2, "synchronous": 0}
ACCURACY = np.array([0.919, 0.918, 0.918, 0.937, 0.915, 0.870, 0.903])
WEIGHTS = np.log(9 * ACCURACY / (1 - ACCURACY))

RULES: dict[str, Callable[[Scores], Labels]] = {
    "majority": lambda scores: CLASSES[scores.argmax(axis=-1)].sum(axis=0).argmax(axis=-1),
    "mean": lambda scores: scores.mean(axis=0).argmax(axis=-1),
    "median": lambda scores: np.median(scores, axis=0).argmax(axis=-1),
    "squares": lambda scores: np.square(scores).sum(axis=0).argmax(axis=-1),
    "product": lambda scores: np.log(scores + 1e-12).sum(axis=0).argmax(axis=-1),
    "surest": lambda scores: scores.max(axis=0).argmax(axis=-1),
}

METHODS: dict[str, str | Callable[[Scores], Labels]] = {
    **RULES,
    **{name: name for name in ("majority", "mean", "median")},
}
"""The rules for PoQI: three as its baselines, and three as functions."""


def plain_loop() -> dict[tuple[str, str, int], float]:
    """Return the accuracy of each rule, attack and number of liars, without any check."""
    real, truth = OUTPUTS.vectors.astype(np.float64), OUTPUTS.labels
    accuracies: dict[tuple[str, str, int], float] = {}
    for name, rule in RULES.items():
        honest_accuracy = float((rule(real) == truth).mean())
        accuracies |= {(name, attack, 0): honest_accuracy for attack in ATTACKS}
        for liars in LIARS[1:]:
            scores, honest = real.copy(), real[:-liars]
            strength = CLASSES[honest.argmax(axis=-1)].sum(axis=0) + honest.mean(axis=0) / 2
            scores[-liars:] = CLASSES[np.argsort(-strength)[:, 1]]
            accuracies[name, "colluding", liars] = float((rule(scores) == truth).mean())
            stays_right = np.ones(len(truth), dtype=np.bool_)
            for lie in CLASSES:
                scores[-liars:] = lie
                stays_right &= rule(scores) == truth
            accuracies[name, "adaptive", liars] = float(stays_right.mean())
    return accuracies


def rules_in_poqi(samples: int | None = None) -> poqi.Experiment:
    """Run what the plain loop runs."""
    with tempfile.TemporaryDirectory() as store:
        return poqi.experiment(
            methods=METHODS, attacks=ATTACKS, liars=LIARS, samples=samples, store=store, workers=1
        )


def example(samples: int | None = None) -> poqi.Experiment:
    """Run the guide's example."""
    inside = [poqi.inside(profile, weighted) for profile in LATE_VOTES]
    with tempfile.TemporaryDirectory() as store:
        return poqi.experiment(
            methods=["majority", "hardened", *inside],
            attacks="adaptive",
            liars=[[5, 6], [1, 3]],
            samples=samples,
            store=store,
        )


def weighted(votes: Labels) -> Labels:
    """Apply the rule of the guide: a vote weighs the log odds of its model."""
    return np.asarray(np.tensordot(WEIGHTS, votes[..., None] == np.arange(10), 1).argmax(axis=-1))


def first_five(votes: Labels) -> Labels:
    """Apply a rule that ignores both liars, so that no sample is broken and dropped early."""
    return np.asarray((votes[:5, :, None] == np.arange(10)).sum(axis=0).argmax(axis=-1))


def enumerate_plainly(rule: Callable[[Labels], Labels], table: Labels, late: int) -> float:
    """Return the certified share if the last two models lie; the truth is the table's last row."""
    columns, counts = np.unique(np.delete(table, [5, 6], axis=0), axis=1, return_counts=True)
    stays_right = np.ones(len(counts), dtype=np.bool_)
    for size in range(late + 1):
        for missing, lies in product(
            combinations(range(5), size), product(range(-1, 10), repeat=2)
        ):
            votes = np.empty((7, len(counts)), dtype=np.int64)
            votes[:5] = columns[:5]
            votes[5:] = np.reshape(lies, (2, 1))
            votes[list(missing)] = -1
            stays_right &= rule(votes) == columns[5]
    return float(counts[stays_right].sum() / counts.sum())


def certify_in_poqi(rule: Callable[[Labels], Labels], table: Labels, profile: str) -> float:
    """Return what :func:`enumerate_plainly` does, with the tests of the premises."""
    votes = table[:-1]
    outputs = LabelledScores(
        OUTPUTS.names, np.broadcast_to(0.0, (*votes.shape, 10)), table[-1], votes
    )
    scenario = AttackScenario(outputs, faults=2, liars=(5, 6), workers=1)
    figures = certify_rule(scenario, profile, partial(apply_rule, "the rule", rule, 10))
    return float(figures.harm.certified.mean())


def draw_table(samples: int) -> Labels:
    """Return the votes of seven weak models, so that few samples are alike, and the truth."""
    random = np.random.default_rng(0)
    truth = random.integers(10, size=samples)
    guesses = random.integers(10, size=(7, samples))
    return np.vstack([np.where(random.random((7, samples)) < 0.6, truth, guesses), truth])


def measure_cpu(work: Callable[[], float]) -> tuple[float, float]:
    """Return the result of ``work``, and the least CPU seconds of three calls."""
    seconds = []
    for _ in range(3):
        began = process_time()
        result = work()
        seconds.append(process_time() - began)
    return result, min(seconds)


def time_certificates() -> None:
    """Print the CPU time of certificates for two liars, and of the plain enumeration."""
    cifar = np.vstack([OUTPUTS.vectors.argmax(axis=-1), OUTPUTS.labels])
    print(f"\n{'rule':11}{'inside':12}certified  plain   PoQI  ratio  ten times the samples")
    for rule, (profile, late) in product([weighted, first_five], LATE_VOTES.items()):
        expected, plain = measure_cpu(partial(enumerate_plainly, rule, cifar, late))
        share, seconds = measure_cpu(partial(certify_in_poqi, rule, cifar, profile))
        assert share == expected
        _, fewer = measure_cpu(partial(certify_in_poqi, rule, draw_table(2_000), profile))
        _, more = measure_cpu(partial(certify_in_poqi, rule, draw_table(20_000), profile))
        print(
            f"{rule.__name__:11}{profile:12}{100 * share:9.2f}{plain:7.2f}{seconds:7.2f}"
            f"{seconds / plain:7.1f}{more / fewer:7.1f}",
            flush=True,
        )


def timed[Result](name: str, work: Callable[[], Result]) -> tuple[Result, float]:
    """Print the seconds that ``work`` takes; return its result and its CPU seconds."""
    began, used = perf_counter(), sum(os.times()[:4])
    result = work()
    cpu = sum(os.times()[:4]) - used
    print(f"{perf_counter() - began:7.1f}{cpu:7.1f}  {name}", flush=True)
    return result, cpu


def main() -> None:
    """Print the times, their ratios, and every accuracy that is not the plain loop's."""
    example(50)  # Imports are not measured.
    print(f"{'wall':>7}{'cpu':>7}")
    expected, plain = timed("six rules in a simple loop", plain_loop)
    found, rules = timed("six rules in poqi.experiment", rules_in_poqi)
    _, fewer_rules = timed("six rules on a tenth of the samples", lambda: rules_in_poqi(1000))
    _, whole = timed("the guide's example", example)
    _, fewer = timed("the example on a tenth of the samples", lambda: example(1000))
    print(f"\nPoQI takes {rules / plain:.1f} times the CPU time of the loop.")
    print(
        f"Ten times the samples: {rules / fewer_rules:.1f} and {whole / fewer:.1f} times as long."
    )
    for row in found.rows:
        if (own := expected[row.method, row.attack, row.liars]) != row.accuracy:
            print(f"{row.method}, {row.attack}, {row.liars}: {row.accuracy}, in the loop {own}")
    time_certificates()


if __name__ == "__main__":
    main()
