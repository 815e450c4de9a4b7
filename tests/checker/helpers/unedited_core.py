"""A fixture for test files that ask many questions about the shipped rules.

Each answer takes a digest of the core in memory, to notice an edit.  That takes longer than a small
search.  A file that imports the fixture gets one digest for all its tests, so it may edit the core
only in a test that has the parameter ``monkeypatch``.
"""

from functools import cache
from inspect import signature

import pytest

from poqi_checker.poqi_protocol.results import cache as passed_checks

_first_digest = cache(passed_checks.running_code)


@pytest.fixture(autouse=True)
def one_digest_of_the_core(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if "monkeypatch" not in signature(request.function).parameters:
        digest = _first_digest()
        monkeypatch.setattr(passed_checks, "running_code", lambda: digest)
