"""``poqi compare --unchanged`` refuses a copy of the core that this release cannot run."""

from pathlib import Path

import pytest

from poqi.main import main
from poqi_core.version import __version__
from tests.commands.comparing.test_compare import QUESTION, copy_core

pytestmark = pytest.mark.slow  # Starts other programs.


@pytest.mark.parametrize(
    ("name", "error"),
    [("returns_to_sender", "ImportError"), ("has_broadcast", "AttributeError")],
)
def test_a_copy_that_lacks_a_name_is_refused(name, error, tmp_path: Path, capfd) -> None:
    copy_core(tmp_path / "old")
    for file in (tmp_path / "old").rglob("*.py"):
        text = file.read_text(encoding="utf-8").replace(name, "former_name")
        file.write_text(text.replace(f'"{__version__}"', '"0.16.0"'), encoding="utf-8")
    assert main(["compare", *QUESTION, "--unchanged", str(tmp_path / "old")]) == 2
    (said,) = [line for line in capfd.readouterr().err.splitlines() if "error" in line.lower()]
    assert all(part in said for part in ("the core of PoQI 0.16.0", error, "--unchanged a commit"))
    assert "internal error" not in said


@pytest.mark.parametrize("width", [20, 80])
def test_a_refusal_does_not_depend_on_the_width(width, tmp_path: Path, capfd, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    for file in copy_core(tmp_path / "old").rglob("*.py"):
        text = file.read_text(encoding="utf-8").replace("has_broadcast", "former_name")
        file.write_text(text, encoding="utf-8")
    assert main(["compare", *QUESTION, "--unchanged", str(tmp_path / "old")]) == 2
    said = " ".join(capfd.readouterr().err.split())
    assert "object has no attribute 'has_broadcast'); give --unchanged a commit" in said


def test_a_copy_whose_own_rules_raise_is_refused(tmp_path: Path, capfd) -> None:
    copy_core(tmp_path / "old")
    (step,) = (tmp_path / "old").rglob("step.py")
    text = step.read_text(encoding="utf-8")
    step.write_text(f"from poqi_core.config import former_name\n{text}", encoding="utf-8")
    assert main(["compare", *QUESTION, "--unchanged", str(tmp_path / "old")]) == 2
    assert "--unchanged a commit" in capfd.readouterr().err
