"""Refuters: tests that take a result, let as many models as it names send anything, and compare.

By default each refuter makes a few trials with fixed seeds.  ``POQI_REFUTE=600`` divides 600
seconds among the selected refuters, and draws fresh seeds; ``POQI_REFUTE=0:SEED`` repeats the
trial that a failure names.
"""

import os
import secrets
from collections.abc import Callable, Iterator
from itertools import count
from time import monotonic

import numpy as np
import pytest

Trials = Callable[[int], Iterator[np.random.Generator]]


@pytest.fixture
def trials(request: pytest.FixtureRequest) -> Trials:
    """Return a function from the default number of trials to a random generator for each."""

    def seeds(by_default: int) -> Iterator[int]:
        seconds, _, first = os.environ.get("POQI_REFUTE", "").partition(":")
        if not seconds:
            yield from range(by_default)
            return
        refuters = sum("trials" in item.fixturenames for item in request.session.items)
        end = monotonic() + float(seconds) / refuters
        start = int(first) if first else secrets.randbits(40)
        for seed in count(start):
            yield seed
            if monotonic() >= end:
                break
        tried = f"seeds of {request.node.name}", f"{seed - start + 1:,} from {start}"
        request.node.user_properties.append(tried)

    def generators(by_default: int) -> Iterator[np.random.Generator]:
        for seed in seeds(by_default):
            last_seed[:] = [seed]
            yield np.random.default_rng(seed)

    last_seed = request.node.stash[_LAST_SEED] = []
    return generators


_LAST_SEED = pytest.StashKey[list[int]]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    """Name the seed of the trial in which a refuter fails."""
    try:
        return (yield)
    except BaseException as error:
        for seed in item.stash.get(_LAST_SEED, []):
            error.add_note(f"repeat this trial with POQI_REFUTE=0:{seed}")
        raise
