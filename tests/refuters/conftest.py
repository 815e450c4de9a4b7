"""Refuters: tests that take a result, let as many models as it names send anything, and compare.

In CI each refuter makes a few trials with fixed seeds.  ``benchmarks/soak.py`` makes ten times
as many, with fresh seeds.
"""

from collections.abc import Callable, Iterator

import numpy as np
import pytest

from tests.soaking import SOAK_SEED, seed_range

Trials = Callable[[int], Iterator[np.random.Generator]]

_LAST_SEED = pytest.StashKey[int]()


@pytest.fixture
def trials(request: pytest.FixtureRequest) -> Trials:
    """Return a function from the number of trials in CI to a random generator for each trial."""

    def generators(in_ci: int) -> Iterator[np.random.Generator]:
        for seed in seed_range(ci=in_ci, soak=10 * in_ci):
            request.node.stash[_LAST_SEED] = seed
            yield np.random.default_rng(seed)

    return generators


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    """Name the seed of the trial in which a refuter fails."""
    try:
        return (yield)
    except BaseException as error:
        if _LAST_SEED in item.stash:
            seed = item.stash[_LAST_SEED]
            error.add_note(f"the trial has the seed {seed}")
            if SOAK_SEED is not None:
                error.add_note(f"benchmarks/soak.py --seed {seed} begins with this trial")
        raise
