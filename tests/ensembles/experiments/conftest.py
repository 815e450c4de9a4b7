"""Each test of an experiment has a store of its own."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

import poqi


@pytest.fixture
def drawn() -> Callable[..., tuple[np.ndarray, np.ndarray]]:
    """Return a function from a seed and sizes to probabilities with close votes, and the truth."""

    def draw(seed: int = 0, models: int = 4, samples: int = 30, classes: int = 3):
        random = np.random.default_rng(seed)
        truth = random.integers(classes, size=samples)
        logits = random.standard_normal((models, samples, classes)) + 1.5 * np.eye(classes)[truth]
        return np.exp(logits) / np.exp(logits).sum(axis=-1, keepdims=True), truth

    return draw


@pytest.fixture
def experiment(tmp_path: Path, drawn) -> Callable[..., poqi.Experiment]:
    """Return ``poqi.experiment`` with small defaults."""

    def run(*table: object, **options: object) -> poqi.Experiment:
        defaults = {"methods": "majority", "attacks": "adaptive", "liars": 1, "workers": 1}
        defaults["store"] = tmp_path / "store"
        return poqi.experiment(*(table or drawn()), **(defaults | options))

    return run
