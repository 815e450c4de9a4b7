"""Retries with a deadline, for the clients of clusters and of model servers."""

import math
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

from tenacity import (
    RetryCallState,
    Retrying,
    retry_if_exception_type,
    stop_before_delay,
    wait_exponential,
)

_BACKOFF = wait_exponential(multiplier=0.5, max=8.0)
"""Pauses in seconds after failures that do not say how long to wait."""

_SHORTEST_PAUSE = 0.01
"""Minimum pause in seconds, so that ``Retry-After: 0`` causes no busy loop."""


class TransientError(Exception):
    """Failure of one attempt in :func:`retry`, after which another attempt may succeed.

    Attributes:
        problem: the error that the caller gets if there is no time for another attempt.
        seconds: the pause before the next attempt; None for exponential backoff.
    """

    def __init__(self, problem: Exception, seconds: float | None = None) -> None:
        super().__init__(problem)
        self.problem, self.seconds = problem, seconds


def retry[Returned](
    attempt: Callable[[], Returned], seconds: float, waits: Callable[[], object] = lambda: None
) -> Returned:
    """Call ``attempt`` until it raises no :class:`TransientError`, and return its result.

    If the next attempt would begin more than ``seconds`` after the first, the problem of the last
    one is raised at once.  ``waits`` is called before the first pause.
    """

    def before_pause(state: RetryCallState) -> None:
        if state.attempt_number == 1:
            waits()

    retrying = Retrying(
        retry=retry_if_exception_type(TransientError),
        wait=_pause,
        stop=stop_before_delay(seconds),
        before_sleep=before_pause,
        reraise=True,
    )
    try:
        return retrying(attempt)
    except TransientError as last:
        raise last.problem from None


def _pause(state: RetryCallState) -> float:
    failure = state.outcome.exception() if state.outcome else None
    asked = failure.seconds if isinstance(failure, TransientError) else None
    return _BACKOFF(state) if asked is None else max(asked, _SHORTEST_PAUSE)


def retry_after(header: str) -> float | None:
    """Parse a ``Retry-After`` header (seconds or a date) into seconds; None if it is invalid."""
    with suppress(ValueError):
        return max(0.0, float(header)) if math.isfinite(float(header)) else None
    with suppress(ValueError, OverflowError):
        date = parsedate_to_datetime(header)
        return max(
            0.0, (date.replace(tzinfo=date.tzinfo or UTC) - datetime.now(UTC)).total_seconds()
        )
    return None
