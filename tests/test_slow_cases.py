"""The list of slow cases names tests that exist, and follows their measured times."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests import slow_cases
from tests.slow_cases import GUARANTEES, LIST, as_text, file_of, function_of, parse, rewritten

ROOT = Path(__file__).parent.parent


def test_each_listed_test_exists() -> None:
    """A test that was renamed would else join the default run unnoticed."""
    functions = {function_of(case) for case in parse(LIST.read_text("utf-8")) | GUARANTEES}
    paths = {file: ROOT / file for file in map(file_of, functions)}
    sources = {file: path.read_text("utf-8") for file, path in paths.items() if path.exists()}
    gone = [
        function
        for function in sorted(functions)
        if f"def {function.split('::')[-1]}(" not in sources.get(file_of(function), "")
    ]
    assert not gone, f"rename or delete these in {LIST}"


@pytest.mark.parametrize(
    ("was_slow", "seconds", "is_slow"),
    [(False, 0.5, False), (False, 0.51, True), (True, 0.1, True), (True, 0.09, False)],
)
def test_only_a_clear_time_changes_a_mark(was_slow: bool, seconds: float, is_slow: bool) -> None:
    case = "tests/a.py::test_a"
    assert rewritten([case], {case} if was_slow else set(), {case: seconds}) == (
        {case} if is_slow else set()
    )


def test_a_function_stands_for_its_cases_only_if_all_are_slow(monkeypatch) -> None:
    mixed, whole, kept = (f"tests/a.py::test_{name}" for name in ("mixed", "whole", "kept"))
    monkeypatch.setattr(slow_cases, "GUARANTEES", {kept})
    cases = [f"{mixed}[a::b]", f"{mixed}[2]", f"{whole}[1]", f"{whole}[2]", kept]
    seconds = {f"{mixed}[2]": 0.01, f"{whole}[1]": 3, kept: 3}
    listed = rewritten(cases, {mixed, f"{whole}[2]", "tests/a.py::test_gone"}, seconds)
    assert listed == {f"{mixed}[a::b]", whole}
    assert parse(as_text(listed)) == listed


def write_project(folder: Path, source: str, listed: str = "") -> None:
    """Write a project with one file of tests, and with this project's way to select them."""
    tests = folder / "tests"
    tests.mkdir()
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["pytest"]
    (folder / "pytest.ini").write_text(
        f"[pytest]\ntestpaths = tests\naddopts = {settings['ini_options']['addopts']}\n"
        "markers =\n default\n slow\n torch\n"
    )
    (tests / "conftest.py").write_text("pytest_plugins = 'slow_cases'\n")
    (tests / "slow_cases.py").write_text(Path(slow_cases.__file__).read_text("utf-8"), "utf-8")
    (tests / "slow_cases.txt").write_text(listed)
    (tests / "test_a.py").write_text(source)


def run_pytest(folder: Path, *options: str) -> str:
    alone = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""}
    command = [sys.executable, "-m", "pytest", *options]
    return subprocess.check_output(command, cwd=folder, env=alone, text=True)


def test_a_case_that_was_measured_as_slow_leaves_the_default_run(tmp_path: Path) -> None:
    write_project(
        tmp_path,
        "import time, pytest\n"
        "@pytest.fixture\n"
        "def waiting(): time.sleep(0.6)\n"
        "def test_waits(waiting): pass\n"
        "def test_does_nothing(): pass\n",
    )
    wrong_marks = run_pytest(tmp_path, "--list-wrong-marks")
    assert "but marked not slow: tests/test_a.py::test_waits" in wrong_marks
    run_pytest(tmp_path, "--rewrite-slow-cases")
    assert "tests/test_a.py::test_waits" in parse((tmp_path / "tests/slow_cases.txt").read_text())
    assert "test_waits" not in run_pytest(tmp_path, "-v")


@pytest.mark.parametrize(
    ("folder", "words", "expected"),
    [
        (".", [], {"quick"}),
        (".", ["tests"], {"quick"}),
        (".", ["tests/test_a.py"], {"quick", "long", "network"}),
        ("tests", ["../tests/test_a.py::test_long"], {"long"}),
        (".", ["tests/test_a.py", "-m", "not torch"], {"quick", "long"}),
    ],
)
def test_a_named_file_or_test_runs_in_full(tmp_path: Path, folder, words, expected) -> None:
    write_project(
        tmp_path,
        "import pytest\n"
        "def test_quick(): pass\n"
        "def test_long(): pass\n"
        "@pytest.mark.torch\n"
        "def test_network(): pass\n",
        listed="tests/test_a.py\n  test_long\n",
    )
    printed = run_pytest(tmp_path / folder, "-v", *words)
    assert set(re.findall(r"::test_(\w+) PASSED", printed)) == expected
    assert ("were left out" in printed) == (expected == {"quick"})
