"""A limit against hangs: most loops of the search end only as they note what they have seen."""

from collections.abc import Generator
from contextlib import suppress

import pytest

from tests.checker.helpers.edit_trials import LateError, cpu_limit
from tests.soaking import scaled

SECONDS = scaled(ci=10, soak=3_600)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, object, object]:
    # The traceback of an interrupted loop can lack a line number, on which pytest itself fails.
    with suppress(LateError), cpu_limit(SECONDS):
        return (yield)
    pytest.fail(f"the test has not ended after {SECONDS} seconds of CPU time")
