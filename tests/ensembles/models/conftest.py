import sys
from pathlib import Path

import pytest


@pytest.fixture
def own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run in an empty folder, from which models can be imported."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", True)


@pytest.fixture
def without_backoff(monkeypatch):
    """Let a request fail at once on the status 503, as its next try would be past the deadline."""
    monkeypatch.setattr("poqi_common.retry._BACKOFF", lambda _: 3600)
