"""``poqi compare`` shows which verdicts change with an edited rule of the protocol."""

import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

CORE = Path(__file__).parents[3] / "poqi_core"
QUESTION = ("-n", "2", "-f", "0", "--predictions", "AB", "--views", "1", "--property", "agreement")


def compare(
    folder: Path, *options: str, path: Sequence[Path] = ()
) -> subprocess.CompletedProcess[str]:
    """Run ``poqi compare`` in ``folder``.

    ``path`` lists the folders in which Python first looks for the packages of PoQI; by default only
    ``folder``.
    """
    first = map(str, path or [folder])
    return subprocess.run(
        [sys.executable, "-m", "poqi", "compare", *QUESTION, *options],
        env={
            **os.environ,
            "PYTHONPATH": os.pathsep.join([*first, *filter(None, sys.path)]),
            "PYTHONDONTWRITEBYTECODE": "1",
        },
        cwd=folder,
        capture_output=True,
        text=True,
    )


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
    row = next(line for line in found.stdout.splitlines() if line.startswith("agreement"))
    assert row.split("  ") == ["agreement", "violated in 3 steps", "vacuous"]
    assert "node 0 decided label A for sample 0 and node 1 decided label B" in found.stdout
    # The edited rules do not allow this run, so it is printed with the unchanged quorum.
    assert "with the unchanged rules:" in found.stdout
    assert "quorum 1\n" in found.stdout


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


def test_without_a_change_there_is_nothing_to_compare(tmp_path: Path) -> None:
    found = compare(tmp_path)
    assert found.returncode == 2
    assert "nothing is changed" in found.stderr or "nothing to compare" in found.stderr


def test_a_reading_is_compared_without_a_repository(tmp_path: Path) -> None:
    """Comparing readings must not need git: after ``pip install`` there is no repository."""
    shutil.copytree(CORE, tmp_path / CORE.name)
    found = compare(tmp_path, "--reading", "quorum=majority")
    assert (found.returncode, found.stderr) == (1, "")
    assert "agreement  violated in 3 steps  vacuous" in found.stdout
    unknown = compare(tmp_path, "--unchanged", "HEAD")
    assert unknown.returncode == 2
    assert "neither a commit nor a folder" in unknown.stderr


def test_each_sentence_is_about_the_run_that_its_command_shows(tmp_path: Path) -> None:
    def poqi(*words: str) -> str:
        command = [sys.executable, "-m", "poqi", *words]
        environment = {**os.environ, "COLUMNS": "1000"}
        return subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True
        ).stdout

    properties = "--property", "agreement", "--property", "integrity"
    question = "-n", "2", "-f", "0", "--samples", "2", "--reading", "quorum=majority"
    *_, sentence, command = poqi("compare", *question, *properties).splitlines()
    shown = " ".join(poqi(*command.split()[1:]).split())
    assert f"but: {sentence.removeprefix('agreement: ')}" in shown


def test_a_plain_comparison_asks_the_four_properties_with_two_samples(tmp_path: Path) -> None:
    words = "compare -n 2 -f 0 --reading quorum=majority --workers 1 --max-seconds 600"
    found = subprocess.run(
        [sys.executable, "-m", "poqi", *words.split()], cwd=tmp_path, capture_output=True, text=True
    )
    assert found.returncode == 1
    lines = [" ".join(line.split()) for line in found.stdout.splitlines()]
    assert lines[3] == "agreement violated holds"
    assert "view-consistency violated in 3 steps holds for one sample" in lines
    assert f"poqi {words} --samples 2 --network rounds --property agreement --first" in lines
