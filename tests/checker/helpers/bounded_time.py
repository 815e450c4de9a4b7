"""A time limit for tests that compare random cases."""

import time
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

Case = TypeVar("Case")

SECONDS = 60.0


def for_a_while(
    cases: Iterable[Case], has_seen_enough: Callable[[], bool] = lambda: True
) -> Iterator[Case]:
    """Yield ``cases`` until a minute has passed and ``has_seen_enough`` returns True."""
    ends = time.monotonic() + SECONDS
    for case in cases:
        yield case
        if time.monotonic() > ends and has_seen_enough():
            return
