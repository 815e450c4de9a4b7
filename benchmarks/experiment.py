"""Time ``poqi.experiment`` beside a loop in plain NumPy, and as the samples grow.

    python benchmarks/experiment.py

Each experiment begins with an empty store.  The loop and PoQI must give the same accuracies.
"""

import os
import tempfile
from collections.abc import Callable
from time import perf_counter
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

import poqi
from poqi_runner.reading.bundled import read_outputs, shipped_outputs

Scores = NDArray[np.float64]
Labels = NDArray[np.int64]
Result = TypeVar("Result")

OUTPUTS = read_outputs(shipped_outputs("cifar10"))
CLASSES = np.eye(OUTPUTS.vectors.shape[2])
ATTACKS = ("colluding", "adaptive")
LIARS = range(4)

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
    """Run the README's example."""
    methods = {"hardened": "hardened", "majority": "majority", "surest": METHODS["surest"]}
    with tempfile.TemporaryDirectory() as store:
        return poqi.experiment(
            methods=methods,
            attacks=["random", "adaptive"],
            liars=range(3),
            samples=samples,
            store=store,
        )


def timed(name: str, work: Callable[[], Result]) -> tuple[Result, float]:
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
    expected, plain = timed("six rules in a plain loop", plain_loop)
    found, rules = timed("six rules in poqi.experiment", rules_in_poqi)
    _, fewer_rules = timed("six rules on a tenth of the samples", lambda: rules_in_poqi(1000))
    _, whole = timed("the README's example", example)
    _, fewer = timed("the example on a tenth of the samples", lambda: example(1000))
    print(f"\nPoQI takes {rules / plain:.1f} times the CPU time of the loop.")
    print(
        f"Ten times the samples: {rules / fewer_rules:.1f} and {whole / fewer:.1f} times as long."
    )
    for row in found.rows:
        if (own := expected[row.method, row.attack, row.liars]) != row.accuracy:
            print(f"{row.method}, {row.attack}, {row.liars}: {row.accuracy}, in the loop {own}")


if __name__ == "__main__":
    main()
