"""The tests here are about searches, so no run with copies may find a violation in their place."""

import pytest


@pytest.fixture(autouse=True)
def _only_searches(without_runs_with_copies: None) -> None:
    """Leave these runs out of every test in this folder."""
