"""The digests of the core are written only after the tests for which they stand have passed."""

import ast
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from poqi_common.core_edits import DIGESTS_FILE, is_run_by
from poqi_common.shipping import TESTS_FILE, main
from poqi_core.readings import reading
from tests.soaking import scaled
from tests.test_architecture import FOLDERS, PACKAGES, ROOT, sources

LISTED = tomllib.loads((ROOT / TESTS_FILE).read_text(encoding="utf-8"))
ASKS_FOR_EDITS = re.compile(
    r"\b(edited_rules|is_edited|is_outcome_edited|is_proved_as_shipped|find_unlisted_edit"
    r"|is_premise_tested|edits_published_rules)\b|\bSafeguards\.of\(|\.safeguards\b(?! import)"
)
DIGESTS = f"poqi_common/{DIGESTS_FILE}"
RULES = "poqi_core/protocols/rules.py"


@pytest.mark.slow
def test_each_module_that_trusts_the_digests_has_tests_in_the_list() -> None:
    asking = {
        ".".join(path.relative_to(ROOT / FOLDERS.get(package, "")).with_suffix("").parts)
        for package in PACKAGES
        for path in sources(package)
        if ASKS_FOR_EDITS.search(path.read_text(encoding="utf-8"))
    }
    tested = {name for stage in LISTED["stage"] if stage["tests"] for name in stage["trusted_by"]}
    listed = {*tested, *LISTED["trust_nothing"], "poqi_common.core_edits"}
    assert asking == listed, f"bring {TESTS_FILE} up to date"


def test_each_listed_protocol_exists() -> None:
    listed = {name for stage in LISTED["stage"] for name in stage.get("protocols", ())}
    assert listed <= {*reading("agree_on").answers}


def test_each_listed_test_exists() -> None:
    for test in (test for stage in LISTED["stage"] for test in stage["tests"]):
        path, _, name = test.partition("::")
        assert (ROOT / path).exists(), test
        assert not name or f"def {name}(" in (ROOT / path).read_text(encoding="utf-8"), test


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    ignored = shutil.ignore_patterns(".*", "__pycache__", "build", "dist")
    return shutil.copytree(ROOT, tmp_path / "clone", ignore=ignored)


def edit(file: Path, old: str, new: str) -> None:
    text = file.read_text(encoding="utf-8")
    assert old in text
    file.write_text(text.replace(old, new, 1), encoding="utf-8")


def list_only(clone: Path, *bodies: str) -> None:
    """Replace the stages by one for each of these bodies of a test."""
    stages = ""
    for number, body in enumerate(bodies):
        test = f"tests/test_stage_{number}.py"
        (clone / test).write_text(f"import os, pytest\ndef test_it():\n    {body}\n")
        stages += f"[[stage]]\nclaim = 'claim {number}'\ntests = ['{test}']\n"
    (clone / TESTS_FILE).write_text(stages)


def python(clone: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    environment = os.environ | variables
    return subprocess.run(command, cwd=clone, env=environment, capture_output=True, text=True)


def ship(clone: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return python(clone, "-m", "poqi_common.core_edits", **variables)


def has_old_digests(clone: Path) -> bool:
    return (clone / DIGESTS).read_bytes() == (ROOT / DIGESTS).read_bytes()


@pytest.mark.slow  # Runs pytest.
def test_the_copy_has_every_file_that_the_listed_tests_load(clone: Path) -> None:
    listed = clone / TESTS_FILE
    stages = tomllib.loads(listed.read_text(encoding="utf-8"))["stage"]
    words = ["--collect-only", *(test for stage in stages for test in stage["tests"])]
    listed.write_text(f'[[stage]]\nclaim = "they load"\ntests = {words!r}\n')
    ran = ship(clone)
    assert ran.returncode == 0, ran.stdout


@pytest.mark.slow  # Runs the first stage.
def test_a_quorum_that_is_right_only_for_3f_plus_1_nodes_is_refused(clone: Path) -> None:
    edit(clone / RULES, "(self.nodes + self.faults) // 2 + 1", "2 * self.faults + 1")
    ended = ship(clone, PYTEST_ADDOPTS="--collect-only")
    assert ended.returncode == 1
    assert "FAILED tests/checker/proofs/" in ended.stdout
    assert "2 of " not in ended.stdout
    assert has_old_digests(clone)


@pytest.mark.slow  # Runs pytest.
def test_the_tests_see_the_new_rules_as_shipped_and_an_empty_cache(clone: Path, tmp_path) -> None:
    edit(clone / RULES, "EARNED = 1", "EARNED = 2")
    filled = tmp_path / "cache"
    (filled / "poqi").mkdir(parents=True)
    is_shipped = (
        "from poqi_common.core_edits import edited_rules; from poqi_core.protocols import rules; "
        "assert (rules.EARNED, edited_rules()) == (2, ())"
    )
    is_empty = "assert not os.listdir(os.environ['XDG_CACHE_HOME'])"
    is_unwritten = f"assert open({str(clone / DIGESTS)!r}).read() != open({DIGESTS!r}).read()"
    has_settings = "assert os.path.isfile('pyproject.toml')"
    list_only(clone, f"{is_empty}; {is_shipped}; {is_unwritten}; {has_settings}")
    assert python(clone, "-c", is_shipped).returncode == 1
    ended = ship(clone, XDG_CACHE_HOME=str(filled), POQI_TEST_CACHE=str(filled))
    assert ended.returncode == 0, ended.stdout
    assert ended.stdout.startswith("1 of 1: claim 0\n")
    assert ended.stdout.endswith(f"is now the shipped one.\nCommit {DIGESTS_FILE}.\n")
    assert python(clone, "-c", is_shipped).returncode == 0


@pytest.mark.slow  # Runs pytest.
@pytest.mark.parametrize(("last", "status"), [("assert False", 1), ("pytest.skip('no z3')", 3)])
def test_nothing_is_written_unless_the_last_stage_passes_too(last, status, clone: Path) -> None:
    edit(clone / RULES, "EARNED = 1", "EARNED = 2")
    list_only(clone, "pass", last)
    assert ship(clone).returncode == status
    assert has_old_digests(clone)


@pytest.fixture
def stages_run(clone: Path, tmp_path: Path, monkeypatch) -> list[str]:
    """Let :func:`main` ship the clone without running a test; return the claims that it tests."""
    claims: list[str] = []
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(sys, "argv", ["core_edits"])
    monkeypatch.setattr("poqi_common.shipping._check_clone", lambda _: None)
    monkeypatch.setattr("poqi_common.shipping._run_tests", lambda _, one: claims.append(one.claim))
    return claims


@pytest.mark.slow  # Starts Python.
@pytest.mark.parametrize(
    ("files", "skipped"),
    [
        (["published"], [["evidence"], ["broadcast"], ["evidence", "broadcast"]]),
        (["published", "broadcast"], [["evidence"]]),
        (["published", "new"], []),
    ],
)
def test_a_stage_is_skipped_if_its_protocols_run_no_edited_file(
    files, skipped, clone: Path, stages_run: list[str], capsys
) -> None:
    for name in files:
        with (clone / f"poqi_core/protocols/{name}.py").open("a") as module:
            module.write("ADDED = 1\n")
    edit(clone / RULES, "EARNED = 1", "EARNED = 1  # A comment is no edit.")
    assert main(clone / DIGESTS, is_run_by) == 0
    needed = [stage["claim"] for stage in LISTED["stage"] if stage.get("protocols") not in skipped]
    assert stages_run == needed
    said = capsys.readouterr().out.count("skipped: its protocols never run protocols/")
    assert said == len(LISTED["stage"]) - len(needed)


@pytest.mark.slow  # Starts Python.
def test_no_stage_is_skipped_if_the_old_digests_are_damaged(clone: Path, stages_run) -> None:
    edit(clone / DIGESTS, "{", "<<<<<<< HEAD\n{")
    assert main(clone / DIGESTS, is_run_by) == 0
    assert len(stages_run) == len(LISTED["stage"])


@pytest.mark.slow  # Runs pytest.
def test_a_second_call_keeps_what_has_passed_for_the_same_files(clone: Path, tmp_path) -> None:
    log, switch = tmp_path / "log", tmp_path / "switch"
    note = f"open({str(log)!r}, 'a').write"
    list_only(clone, f"{note}('a')", f"{note}('b'); assert os.path.exists({str(switch)!r})")
    edit(clone / RULES, "EARNED = 1", "EARNED = 2")
    assert (ship(clone).returncode, log.read_text()) == (1, "ab")
    switch.touch()
    ended = ship(clone)
    assert (ended.returncode, log.read_text()) == (0, "abb")
    assert ended.stdout.startswith("1 of 2: claim 0\nkept: ")


@pytest.mark.slow  # Starts Python.
def test_nothing_is_kept_after_a_change_of_the_code_or_the_tests(clone: Path, stages_run) -> None:
    list_only(clone, "pass")
    for calls, file in enumerate(
        [RULES, "ensembles/poqi_ensembles/agree.py", "tests/soaking.py"], 1
    ):
        with (clone / file).open("a") as module:
            module.write("ADDED = 1\n")
        assert main(clone / DIGESTS, is_run_by) == 0
        assert len(stages_run) == calls


SKIPPABLE = [stage for stage in LISTED["stage"] if "protocols" in stage]


@pytest.mark.slow  # Runs a stage.
@pytest.mark.parametrize(
    "stage",
    scaled(
        ci=[stage for stage in SKIPPABLE if "passes a search" in stage["claim"]], soak=SKIPPABLE
    ),
    ids=lambda stage: stage["claim"],
)
def test_a_stage_passes_without_the_files_for_which_it_is_skipped(stage, clone: Path) -> None:
    for path in (clone / "poqi_core/protocols").glob("*.py"):
        if not any(is_run_by(f"protocols/{path.name}", name) for name in stage["protocols"]):
            module = ast.parse(path.read_text(encoding="utf-8"))
            for function in (one for one in ast.walk(module) if isinstance(one, ast.FunctionDef)):
                function.body.insert(0, ast.parse("assert False").body[0])
            path.write_text(ast.unparse(module), encoding="utf-8")
    fields = (f"{key} = {value!r}\n" for key, value in stage.items() if key != "protocols")
    (clone / TESTS_FILE).write_text("[[stage]]\n" + "".join(fields))
    ended = ship(clone)
    assert ended.returncode == 0, ended.stdout
    assert not has_old_digests(clone)


@pytest.mark.slow  # Starts Python.
def test_nothing_is_written_without_the_tests(clone: Path) -> None:
    edit(clone / RULES, "EARNED = 1", "EARNED = 2")
    shutil.rmtree(clone / "tests")
    ended = ship(clone)
    assert ended.returncode == 2
    assert TESTS_FILE in ended.stderr
    assert has_old_digests(clone)


@pytest.mark.slow  # Starts Python.
def test_nothing_is_written_if_a_module_of_the_core_ends_the_program(clone: Path) -> None:
    (clone / "poqi_core/unfinished.py").write_text("raise SystemExit(1)\n")
    list_only(clone, "pass")
    ended = ship(clone)
    assert (ended.returncode, ended.stdout) == (1, "")
    assert "The digests are unchanged: the core cannot be imported" in ended.stderr
    assert has_old_digests(clone)


@pytest.fixture
def digests(tmp_path: Path, monkeypatch) -> Path:
    """Return where the digests would be in an empty clone, for a command without arguments."""
    monkeypatch.setattr(sys, "argv", ["core_edits"])
    return tmp_path / DIGESTS


def test_a_folder_needs_the_tests_and_the_imported_core(digests: Path, tmp_path, capsys) -> None:
    assert main(digests, is_run_by) == 2
    assert f"has no {TESTS_FILE}" in " ".join(capsys.readouterr().err.split())
    (tmp_path / "tests").mkdir()
    list_only(tmp_path, "pass")
    assert main(digests, is_run_by) == 2
    assert f"move your edit into {tmp_path}" in " ".join(capsys.readouterr().err.split())


def test_asking_for_help_ships_nothing(digests: Path, capsys) -> None:
    sys.argv.append("--help")
    with pytest.raises(SystemExit, match="0"):
        main(digests, is_run_by)
    assert capsys.readouterr().out.startswith("usage: python -m poqi_common.core_edits")


def test_an_interruption_says_that_nothing_has_changed(digests: Path, monkeypatch, capsys) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("poqi_common.shipping.ship", interrupt)
    assert main(digests, is_run_by) == 130
    assert capsys.readouterr().err == "The digests are unchanged: interrupted\n"
