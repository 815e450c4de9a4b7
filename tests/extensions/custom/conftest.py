"""Most tests here repeat their runs in the same process, as forks of pytest are slow."""

import pytest

from poqi_custom.effort.fresh import FreshProcess


@pytest.fixture
def fresh_process() -> None:
    """Let a test have its runs repeated in a fork, as a user has."""


@pytest.fixture(autouse=True)
def _without_forks(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if "fresh_process" not in request.fixturenames:
        monkeypatch.setattr(FreshProcess, "__enter__", lambda self: self)
