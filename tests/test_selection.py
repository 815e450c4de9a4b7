"""The default run leaves out slow tests, a named file runs in full, and CI runs every stage."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent

TESTS = """\
import pytest
def test_quick(): pass
@pytest.mark.slow
def test_long(): pass
@pytest.mark.torch
def test_network(): pass
"""
CASES = """\
import pytest
@pytest.mark.slow_after_first
@pytest.mark.parametrize("other", "xy")
@pytest.mark.parametrize("one", "ab")
def test_cases(one, other): pass
"""


def write_project(folder: Path) -> None:
    """Write a project with one file of tests, and with this project's way to select them."""
    tests = folder / "tests"
    tests.mkdir()
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["pytest"]
    (folder / "pytest.ini").write_text(
        f"[pytest]\ntestpaths = tests\naddopts = {settings['ini_options']['addopts']}\n"
        "markers =\n default\n each_value\n slow\n slow_after_first\n torch\n"
    )
    shutil.copy(ROOT / "tests" / "selection.py", tests / "conftest.py")
    shutil.copy(ROOT / "tests" / "soaking.py", tests)
    (tests / "__init__.py").touch()
    (tests / "test_a.py").write_text(TESTS)


def run_pytest(folder: Path, words: list[str], **variables: str) -> str:
    alone = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""}
    alone = {name: value for name, value in alone.items() if name != "POQI_SOAK"} | variables
    command = [sys.executable, "-m", "pytest", "-v", *words]
    return subprocess.check_output(command, cwd=folder, env=alone, text=True)


@pytest.mark.slow  # Runs pytest.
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
    write_project(tmp_path)
    printed = run_pytest(tmp_path / folder, words)
    assert set(re.findall(r"::test_(\w+) PASSED", printed)) == expected
    assert ("were left out" in printed) == (expected == {"quick"})


@pytest.mark.slow  # Runs pytest.
def test_only_the_first_case_of_such_a_test_is_a_default_test(tmp_path: Path) -> None:
    write_project(tmp_path)
    (tmp_path / "tests" / "test_a.py").write_text(CASES)
    for words, expected in ([], ["a-x"]), (["-m", "slow"], ["a-y", "b-x", "b-y"]):
        printed = run_pytest(tmp_path, words)
        assert re.findall(r"\[(.+)\] PASSED", printed) == expected


@pytest.mark.slow  # Runs pytest.
def test_only_a_soak_runs_all_combinations_of_such_a_test(tmp_path: Path) -> None:
    write_project(tmp_path)
    cases = CASES.replace("slow_after_first", "each_value").replace('"ab"', '"abcd"')
    (tmp_path / "tests" / "test_a.py").write_text(cases)
    assert re.findall(r"\[(.+)\] PASSED", run_pytest(tmp_path, [])) == ["a-x", "b-y", "c-x", "d-y"]
    assert run_pytest(tmp_path, [], POQI_SOAK="1").count("PASSED") == 8


@pytest.mark.slow  # Runs pytest.
@pytest.mark.parametrize("words", [[], ["-m", "slow"], ["tests", "tests/test_b.py"]])
def test_the_default_run_imports_no_file_of_slow_tests(tmp_path: Path, words: list[str]) -> None:
    write_project(tmp_path)
    slow_file = "import pytest\npytestmark = pytest.mark.slow\nopen('imported', 'w').close()\n"
    (tmp_path / "tests" / "test_b.py").write_text(slow_file)
    run_pytest(tmp_path, words)
    assert (tmp_path / "imported").exists() == bool(words)


PYTHON_OF_CI = """\
#!/bin/sh
echo "$*" >>calls
echo "3 tests/core/test_a.py::test_it" >>"$POQI_TEST_TIMES"
echo "1 tests/commands/cluster/test_b.py::test_it" >>"$POQI_TEST_TIMES"
case "$*" in *"$FAILING"*) echo "FAILED tests/test_a.py::test_it"; exit 1;; esac
"""


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize("failing", ["nothing", "-n 1 tests/extensions/cluster", "--ignore"])
def test_ci_runs_all_stages_and_fails_at_the_end(failing: str, tmp_path: Path) -> None:
    """Stand-ins take the place of Python and of all that the script would install."""
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "tests").symlink_to(ROOT / "tests")
    (tmp_path / "README.md").write_text("<!-- tests -->\n```sh\ntrue && true\n```\n")
    (programs := tmp_path / ".venv" / "bin").mkdir(parents=True)
    scripts = dict.fromkeys(("apt-get", "sudo", "promtool", "uv"), "#!/bin/sh\n")
    for name, script in (scripts | {"python": PYTHON_OF_CI}).items():
        (programs / name).write_text(script)
        (programs / name).chmod(0o755)
    (programs / "python3").symlink_to(sys.executable)
    variables = os.environ | {"PATH": f"{programs}:{os.environ['PATH']}", "FAILING": failing}
    command = ["bash", ".ci/run", "readme", "extensions", "slow"]
    ran = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)
    assert len((tmp_path / "calls").read_text().splitlines()) == 3
    assert ran.returncode == ran.stderr.count("FAILED tests/test_a.py") == (failing != "nothing")
    shares = re.findall(r"^ +(\d+) s +(\d+)%  (\w+)$", ran.stdout, re.M)
    assert shares == [("9", "75", "core"), ("3", "25", "extensions")]


def test_the_workflow_has_a_job_for_each_stage() -> None:
    script = (ROOT / ".ci" / "run").read_text("utf-8")
    workflow = (ROOT / ".github" / "workflows" / "ci.yml").read_text("utf-8")
    (stages,) = re.findall(r'^all="(.+)"$', script, re.M)
    assert set(re.findall(r"^ *if is_chosen (\w+)", script, re.M)) == set(stages.split())
    assert f"stage: [{', '.join(stages.split())}]" in workflow
