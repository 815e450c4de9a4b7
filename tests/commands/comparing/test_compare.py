"""``poqi compare`` shows which verdicts change with an edited rule of the protocol.

The unchanged rules come from :mod:`poqi.comparing.baseline`.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from poqi.comparing.comparison import Comparison
from poqi.main import main
from poqi_common.core_edits import have_same_rules

CORE = Path(__file__).parents[3] / "poqi_core"
QUESTION = (
    *("-n", "2", "-f", "0", "--network", "asynchronous", "--predictions", "AB", "--views", "1"),
    *("--property", "agreement"),
)


def compare(
    folder: Path, *options: str, path: Sequence[Path] = ()
) -> subprocess.CompletedProcess[str]:
    """Compare the answers to ``QUESTION``."""
    return compare_in(folder, *QUESTION, *options, path=path)


def compare_in(
    folder: Path, *options: str, path: Sequence[Path] = ()
) -> subprocess.CompletedProcess[str]:
    """Run ``poqi compare`` in ``folder``.

    ``path`` lists the folders in which Python first looks for the packages of PoQI; by default only
    ``folder``.
    """
    first = map(str, path or [folder])
    return subprocess.run(
        [sys.executable, "-m", "poqi", "compare", *options],
        env={
            **os.environ,
            "PYTHONPATH": os.pathsep.join([*first, *filter(None, sys.path)]),
            "PYTHONDONTWRITEBYTECODE": "1",
        },
        cwd=folder,
        capture_output=True,
        text=True,
    )


@pytest.mark.slow  # Starts other programs.
def test_an_edited_rule_beside_the_unchanged_one(tmp_path: Path) -> None:
    """The edited rule raises the quorum from one node to two, so neither node decides any more."""
    shutil.copytree(CORE, tmp_path / CORE.name)
    file = tmp_path / CORE.name / "protocols" / "rules.py"
    rule = "return 2 * self.faults + 1"
    text = file.read_text(encoding="utf-8")
    assert rule in text
    file.write_text(text.replace(rule, "return 2 * self.faults + 2", 1), encoding="utf-8")
    found = compare(tmp_path, "--unchanged", str(CORE))
    assert (found.returncode, found.stderr) == (1, "")
    *_, row = (line for line in found.stdout.splitlines() if line.startswith("agreement"))
    assert row.split("  ") == ["agreement", "violated in 3 steps", "vacuous"]
    assert "node 0 decided label A for sample 0 and node 1 decided label B" in found.stdout
    # The edited rules do not allow this run, so it is printed with the unchanged quorum.
    assert "with the unchanged rules:" in found.stdout
    assert "quorum 1\n" in found.stdout
    assert "check it with --coverage" in found.stdout
    assert "your rules are those in" not in found.stdout
    assert "--trace" not in found.stdout, "compare refuses that option"


@pytest.mark.slow
def test_an_edit_that_only_another_profile_runs_gets_a_note(tmp_path: Path) -> None:
    shutil.copytree(CORE, tmp_path / CORE.name)
    file = tmp_path / CORE.name / "protocols" / "hardened.py"
    text = file.read_text(encoding="utf-8")
    file.write_text(text.replace(">= node.config.quorum", "> node.config.faults"), encoding="utf-8")
    found = compare(tmp_path, "--unchanged", str(CORE))
    note = "note: the profile paper runs none of the edited rules; use --profile hardened"
    assert (found.returncode, note in found.stdout) == (0, True)
    assert f"your rules are those in {tmp_path / CORE.name}" in found.stdout


@pytest.mark.slow  # Starts other programs.
def test_a_core_with_a_new_message_beside_the_last_commit(tmp_path: Path) -> None:
    """``poqi compare`` must run the old ``poqi_core`` with the old ``traces`` package.

    The edited ``traces`` imports a message that the old ``poqi_core`` lacks.
    """
    for package in ("poqi_core", "poqi", "checker", "traces"):
        without = shutil.ignore_patterns("__pycache__")
        shutil.copytree(CORE.parent / package, tmp_path / package, ignore=without)
    author = ("-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")
    for words in (("init", "-q"), ("add", "."), (*author, "commit", "-qm", "all")):
        subprocess.run(["git", *words], cwd=tmp_path, check=True)
    with (tmp_path / "poqi_core" / "messages" / "message_types.py").open(
        "a", encoding="utf-8"
    ) as core:
        core.write("\n\nclass Hello:\n    '''A new message.'''\n")
    with (tmp_path / "traces" / "poqi_traces" / "text" / "run.py").open(
        "a", encoding="utf-8"
    ) as traces:
        traces.write("\n\nfrom poqi_core.messages.message_types import Hello\n")
    found = compare(tmp_path, path=[tmp_path, tmp_path / "checker", tmp_path / "traces"])
    assert (found.returncode, found.stderr) == (0, "")
    assert "agreement  violated in 3 steps  violated in 3 steps" in found.stdout


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    ("name", "engine"),
    [("full", "--engine=plain")],
)
def test_a_commit_gets_the_name_of_the_engine_that_it_knows(name, engine, tmp_path: Path) -> None:
    for package in ("poqi_core", "poqi"):
        without = shutil.ignore_patterns("__pycache__")
        shutil.copytree(CORE.parent / package, tmp_path / package, ignore=without)
    options = tmp_path / "poqi" / "options" / "search.py"
    today = options.read_text(encoding="utf-8")
    only = f"type=lambda given: ['plain'][[{name!r}].index(given)]"
    former, count = re.subn("choices=ENGINES", only, today)
    assert count == 1
    options.write_text(former, encoding="utf-8")
    author = ("-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")
    for words in (("init", "-q"), ("add", "."), (*author, "commit", "-qm", "all")):
        subprocess.run(["git", *words], cwd=tmp_path, check=True)
    options.write_text(today, encoding="utf-8")
    with (tmp_path / "poqi_core" / "protocols" / "rules.py").open("a", encoding="utf-8") as rules:
        rules.write("\nUNUSED = 1\n")
    found = compare(tmp_path, *engine.split())
    assert (found.returncode, found.stderr) == (0, "")
    assert re.search(r"agreement +violated in \d steps +violated in \d steps", found.stdout)


@pytest.mark.slow  # Starts other programs.
def test_without_a_change_there_is_nothing_to_compare(tmp_path: Path) -> None:
    found = compare(tmp_path)
    assert found.returncode == 2
    assert f"nothing is changed in {CORE}" in found.stderr or "nothing to compare" in found.stderr


@pytest.mark.slow  # Starts other programs.
def test_a_reading_is_compared_without_a_repository(tmp_path: Path) -> None:
    """Comparing readings must not need git: after ``pip install`` there is no repository."""
    shutil.copytree(CORE, tmp_path / CORE.name)
    found = compare(tmp_path, "--reading", "quorum=majority")
    assert (found.returncode, found.stderr) == (1, "")
    assert "agreement  violated in 3 steps  vacuous" in found.stdout
    unknown = compare(tmp_path, "--unchanged", "HEAD")
    assert unknown.returncode == 2
    assert "neither a commit nor a folder" in unknown.stderr


@pytest.mark.slow  # Starts other programs.
def test_each_sentence_is_about_the_run_that_its_command_shows(tmp_path: Path) -> None:
    def poqi(*words: str) -> str:
        command = [sys.executable, "-m", "poqi", *words]
        environment = {**os.environ, "COLUMNS": "1000"}
        return subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True
        ).stdout

    properties = "--property", "agreement", "--property", "integrity"
    question = "-n", "2", "-f", "0", "--samples", "2", "--network", "asynchronous"
    question += "--reading", "quorum=majority"
    sentence, command, *_ = poqi("compare", *question, *properties).splitlines()
    shown = " ".join(poqi(*command.split()[1:]).split())
    title, _, what = sentence.partition(": ")
    assert title == "agreement, under the unchanged rules"
    assert "with the unchanged rules:" in shown
    assert f"but: {what}" in shown


@pytest.mark.slow  # Starts other programs.
def test_a_plain_comparison_asks_the_four_properties_with_two_samples(tmp_path: Path) -> None:
    words = "compare -n 2 -f 0 --reading quorum=majority --workers 1 --max-seconds 600"

    def poqi(words: Sequence[str]) -> subprocess.CompletedProcess[str]:
        command, environment = (
            [sys.executable, "-m", "poqi", *words],
            {**os.environ, "COLUMNS": "80"},
        )
        return subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True
        )

    found = poqi(words.split())
    assert found.returncode == 1
    lines = [" ".join(line.split()) for line in found.stdout.splitlines()]
    assert (
        lines[lines.index("property unchanged yours") + 2] == "agreement violated in 3 steps holds"
    )
    assert "view-consistency violated in 3 steps holds" in lines
    command = f"poqi {words} --samples 2 --network rounds --property agreement --first"
    assert command in lines
    prose = [line for line in found.stdout.splitlines() if not line.startswith("  poqi ")]
    assert max(map(len, prose)) <= 80
    shown = poqi(shlex.split(command)[1:])
    assert shown.returncode == 1
    assert "with the unchanged rules:" in shown.stdout


def copy_core(folder: Path, old: str = "", new: str = "") -> Path:
    """Copy the core to ``folder``, and replace ``old`` by ``new`` in its ``rules.py``."""
    shutil.copytree(CORE, folder, ignore=shutil.ignore_patterns("__pycache__"))
    file = folder / "protocols" / "rules.py"
    text = file.read_text(encoding="utf-8")
    assert old in text
    file.write_text(text.replace(old, new, 1), encoding="utf-8")
    return folder


QUORUM = "return 2 * self.faults + 1"
LARGER_QUORUM = "return 2 * self.faults + 2"


@pytest.mark.slow  # Starts other programs.
def test_a_new_violation_is_said_to_be_under_your_rules(tmp_path: Path) -> None:
    copy_core(tmp_path / "old", QUORUM, LARGER_QUORUM)
    found = compare(tmp_path, "--unchanged", "old", "--property", "integrity")
    assert found.stdout.startswith("agreement, under your rules: ")
    assert "unchanged rules: " not in found.stdout


@pytest.mark.slow  # Starts other programs.
def test_a_backup_beside_the_edited_core_is_the_unchanged_side(tmp_path: Path) -> None:
    copy_core(tmp_path / "poqi_core", QUORUM, LARGER_QUORUM)
    copy_core(tmp_path / "poqi_core (old)")
    found = compare(tmp_path, "--unchanged", "poqi_core (old)", "--json")
    assert (found.returncode, found.stderr) == (1, "")
    assert json.loads(found.stdout)["unchanged"]["agreement"]["verdict"] == "violated"


@pytest.mark.slow  # Starts other programs.
def test_nothing_is_imported_from_the_working_folder_or_beside_the_copy(tmp_path: Path) -> None:
    copy_core(tmp_path / "old/poqi_core", QUORUM, LARGER_QUORUM)
    for file in "random.py", "old/random.py", "poqi_core/__init__.py":
        (tmp_path / file).parent.mkdir(exist_ok=True)
        (tmp_path / file).write_text("raise SystemExit('a file of the user was run')")
    command = [sys.executable, "-P", "-m", "poqi", "compare", *QUESTION]
    found = subprocess.run(
        [*command, "--unchanged", "old/poqi_core"], cwd=tmp_path, capture_output=True, text=True
    )
    assert (found.returncode, found.stderr) == (1, "")
    assert "agreement vacuous violated in 3 steps" in " ".join(found.stdout.split())


@pytest.mark.slow  # Starts other programs.
def test_a_print_in_a_rule_goes_to_stderr(tmp_path: Path) -> None:
    talks = """print('{"my": "quorum"}', end=''); """
    copy_core(tmp_path / "poqi_core", QUORUM, talks + LARGER_QUORUM)
    copy_core(tmp_path / "old", QUORUM, talks + QUORUM)
    found = compare(tmp_path, "--unchanged", "old")
    assert found.returncode == 1
    assert "with the unchanged rules:\n\nagreement is violated" in found.stdout
    assert ('"my"' in found.stdout, '"my"' in found.stderr) == (False, True)


@pytest.mark.slow  # Starts other programs.
def test_a_note_says_that_a_folder_has_the_same_rules(tmp_path: Path) -> None:
    copy_core(tmp_path / "backup", QUORUM, f"{QUORUM}  # A comment.")
    note = "note: backup has the same rules as yours"
    found = compare(tmp_path, "--unchanged", "backup")
    assert found.returncode == 0
    assert f"0 verdicts changed\n{note}\n" in found.stdout
    found = compare(tmp_path, "--unchanged", "backup", "--json", "--reading", "quorum=majority")
    assert (json.loads(found.stdout)["changed"], note in found.stderr) == (["agreement"], True)


@pytest.mark.slow
@pytest.mark.parametrize("new", [LARGER_QUORUM, "return ("])
def test_other_rules_are_not_the_same(new: str, tmp_path: Path) -> None:
    assert not have_same_rules(copy_core(tmp_path / "copy", QUORUM, new), CORE)


def test_a_folder_that_python_would_pass_over_is_refused(tmp_path: Path, capsys) -> None:
    (tmp_path / "step.py").touch()
    assert main(["compare", *QUESTION, "--unchanged", str(tmp_path)]) == 2
    assert "__init__.py" in capsys.readouterr().err


@pytest.mark.slow  # Starts other programs.
def test_a_copy_that_cannot_be_imported_is_no_difference(tmp_path: Path) -> None:
    copy_core(tmp_path / "old", QUORUM, "return (")
    found = compare(tmp_path, "--unchanged", "old")
    assert found.returncode not in (0, 1)
    assert "nothing to compare" in found.stderr.splitlines()[-1]


@pytest.mark.parametrize("option", ["--trace", "--save"])
def test_the_help_offers_no_option_that_is_refused(option: str, tmp_path: Path, capsys) -> None:
    assert main(["compare", *QUESTION, option, str(tmp_path / "file")]) == 2
    assert main(["compare", "--help-all"]) == 0
    assert option not in capsys.readouterr().out


@pytest.mark.parametrize("words", [(1, 1), (1, 30), (30, 1), (30, 30)])
def test_the_table_fits_the_terminal_and_loses_no_word(words, monkeypatch) -> None:
    def report(summary: str) -> dict:
        result = {"property": "reward-consistency", "verdict": "holds", "summary": summary}
        return {"results": [result], "scope": ""}

    monkeypatch.setenv("COLUMNS", "80")
    comparison = Comparison(report("before " * words[0]), report("after " * words[1]))
    text = comparison.as_text(is_verbose=False)
    assert max(map(len, text.splitlines())) <= 80
    assert (text.count("before"), text.count("after")) == words


@pytest.mark.slow  # Starts other programs.
def test_a_warning_about_the_question_is_printed_once(tmp_path: Path) -> None:
    found = compare(tmp_path, "--reading", "quorum=majority", "--predictions", "A?")
    assert found.stderr.count("the quorums tolerate only 0") == 1


@pytest.mark.slow  # Starts other programs.
def test_the_last_commit_gives_its_rules_but_no_file_that_hides_a_module(tmp_path: Path) -> None:
    work = tmp_path / "work"
    core = copy_core(work / "poqi_core")
    (work / "random.py").write_text("raise SystemExit('a file of the user was run')")
    author = ("-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")
    for words in (("init", "-q"), ("add", "."), (*author, "commit", "-qm", "all")):
        subprocess.run(["git", *words], cwd=work, check=True)
    (work / "random.py").unlink()
    shutil.rmtree(core)
    copy_core(core, QUORUM, LARGER_QUORUM)
    found = compare(work, "--json")
    assert (found.returncode, found.stderr) == (1, "")
    assert json.loads(found.stdout)["unchanged"]["agreement"]["verdict"] == "violated"
