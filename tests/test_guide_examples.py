"""Follow each guide from top to bottom, as a reader would, and compare every output and screen.

The reader's clone is a temporary repository with a copy of ``poqi_core``, since two guides edit it.
"""

import csv
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from poqi.main import main
from poqi_runner.paper.outputs import read_outputs, shipped_outputs
from tests.changed_cores import CORE
from tests.ensembles.experiments.test_unchanged_rules import commit
from tests.screens import assert_answer_is_on_screen
from tests.soaking import scaled
from tests.spec.helpers import tlc
from tests.test_pages import ROOT, assert_is_drawn_as, is_shown, list_sessions

CHECKING, COUNTEREXAMPLES, EVALUATING, REPAIR, REWARDS = (
    f"docs/guide/{name}.md"
    for name in ("checking", "counterexamples", "evaluating", "repair", "rewards")
)
RULES = "docs/contributing/rules.md"
GUIDES = CHECKING, COUNTEREXAMPLES, EVALUATING, RULES, REPAIR, REWARDS


class Block(NamedTuple):
    """A block of code on a page, and the output that the page shows below it."""

    language: str
    code: str
    shown: str | None


class Smaller(NamedTuple):
    """CI's variant of a command that takes a minute or more; only a soak runs the real one.

    The command ends with ``ending``, which CI replaces by ``instead``.  Of its output, CI compares
    all that matches ``compared``.
    """

    ending: str
    instead: str
    compared: str


VERDICTS = r"^(?:[a-z-]+ +(?:holds|violated)|paper \(edited\))"

EXPLAINED_WARNINGS = r"warning: hardened \(edited\) is not certified"


def list_blocks(page: str) -> Iterator[Block]:
    text = (ROOT / page).read_text(encoding="utf-8")
    body = r"((?:(?!```).*\n)*)```$"
    for found in re.finditer(rf"^```(\w+)\n{body}(?:\n\n```text\n{body})?", text, re.M):
        yield Block(*found.groups())


@pytest.fixture
def clone(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    shutil.copytree(CORE, CORE.name, ignore=shutil.ignore_patterns("__pycache__"))
    Path("docs/guide").mkdir(parents=True)
    shutil.copy(ROOT / "docs/guide/repair.patch", "docs/guide")
    subprocess.run(["git", "init", "-q"], check=True)
    commit()


def follow(page: str, smaller: Sequence[Smaller] = ()) -> list[int]:
    """Do what ``page`` says, and return the exit statuses of its commands."""
    statuses, unused = [], {*smaller}
    for block in list_blocks(page):
        if block.language == "diff":
            edit(block.code, page)
        elif block.language == "python":
            subprocess.run([sys.executable, "-c", block.code], check=True)
        else:
            command = block.code.replace("\\\n", "").strip()
            variant = next((one for one in smaller if command.endswith(one.ending)), None)
            unused.discard(variant)
            statuses.append(run(command, block.shown or "", scaled(ci=variant, soak=None)))
    assert not unused
    return statuses


def edit(diff: str, page: str) -> None:
    """Apply ``diff`` to the one file that it fits; the page must name that file."""
    lines = diff.splitlines(keepends=True)
    old, new = ("".join(line[1:] or line for line in lines if line[0] != sign) for sign in "+-")
    (path,) = [one for one in Path(CORE.name).rglob("*.py") if old in one.read_text("utf-8")]
    assert f"`{path.as_posix()}`" in (ROOT / page).read_text(encoding="utf-8")
    path.write_text(path.read_text("utf-8").replace(old, new), "utf-8")


def run(command: str, shown: str, variant: Smaller | None) -> int:
    # With -m, Python imports the core of the current folder.
    line = re.sub("^poqi ", f"{shlex.quote(sys.executable)} -m poqi ", command)
    if variant is not None:
        line = line.removesuffix(variant.ending) + variant.instead
    ended = subprocess.run(line, shell=True, capture_output=True, text=True)
    report = f"{line}\n{ended.stdout}{ended.stderr}"
    if command.startswith("poqi "):
        assert_answer_is_on_screen(command.removeprefix("poqi "), ended.stdout)
    if variant is None:
        assert "warning" not in re.sub(EXPLAINED_WARNINGS, "", ended.stderr), report
        assert is_shown(ended.stdout, shown), report
    else:
        printed, expected = (
            re.findall(variant.compared, one, re.M) for one in (ended.stdout, shown)
        )
        assert printed == expected != [], report
    return ended.returncode


def is_unedited() -> bool:
    return subprocess.run(["git", "diff", "--quiet"]).returncode == 0


@pytest.mark.parametrize("page", GUIDES)
def test_each_command_of_a_guide_has_its_output(page: str) -> None:
    blocks = [*list_blocks(page)]
    assert {block.language for block in blocks} <= {"sh", "diff", "python"}
    commands = [block for block in blocks if block.code.startswith("poqi ")]
    assert len(commands) >= 4
    assert [one.code for one in commands if not (one.shown or "").strip(".\n")] == []


@pytest.mark.slow
def test_checking(clone) -> None:
    assert follow(CHECKING) == [0, 1, 0, 0, 1, 0, 1, 1, 0, 0]


@pytest.mark.slow
@pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())
def test_counterexamples(clone) -> None:
    assert follow(COUNTEREXAMPLES) == [1, 0, 0, 0, 0, 0, 0, 1, 1]
    assert_is_drawn_as("counterexample.svg")


@pytest.mark.slow
def test_evaluating(clone) -> None:
    assert follow(EVALUATING) == [0] * 6


@pytest.mark.slow
def test_files_of_ones_own_give_the_figures_of_the_bundled_models(clone, capsys) -> None:
    """The guide says how to save one's own outputs, and which options to replace."""
    bundled = read_outputs(shipped_outputs("fashion_mnist"))
    Path("outputs").mkdir()
    for node, scores in enumerate(bundled.vectors):
        np.save(f"outputs/model{node}.npy", scores)
    np.save("labels.npy", bundled.labels)
    own = "--outputs outputs --labels labels.npy"
    assert f"`{own}`" in (ROOT / EVALUATING).read_text(encoding="utf-8")
    for command, shown in list_sessions(EVALUATING):
        assert main(shlex.split(command.replace("--data-set fashion_mnist", own))[1:]) == 0
        printed = capsys.readouterr().out
        rows = re.findall(r"^(?:every honest node|PoQI, \w+|Sample 25) .*$", shown, re.M)
        assert rows
        assert [row for row in rows if row not in printed] == [], printed


@pytest.mark.slow
def test_changing_a_rule(clone) -> None:
    case = "--predictions 'A?AB,B?BB'"
    smaller = (
        Smaller(
            "--property agreement",
            f"--property agreement {case}",
            r"^agreement +violated in|steps +holds|^1 verdict changed|^Your rules may.*",
        ),
        Smaller("--coverage", f"--coverage {case}", r"^[a-z-]+ +0  III.*"),
        Smaller("--labels 3", "--predictions '?ABC,?AAB'", r"^agreement +violated|^Each node .*"),
    )
    assert follow(RULES, smaller) == [1, 1, 0, 1, 0]
    assert is_unedited()


@pytest.mark.slow
def test_weighting_the_votes(clone) -> None:
    rows = r"^(agreement|decided-validity) +(holds) +(.*)"
    smaller = Smaller("hardened", "hardened --property agreement,decided-validity", rows)
    assert follow(REWARDS, [smaller]) == [0, 0, 0, 1, 0]
    assert "67,378" in Path("table.tex").read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_repair(clone) -> None:
    three, files = "agreement,total-order,termination", "--save accuracy.csv accuracy.svg"
    titles = r"^(?:colluding.*|  [a-z]\S*(?: \(edited\))?)"
    smaller = (
        Smaller(three, f"{three} --predictions 'AAB?' --adversary-labels 1", VERDICTS),
        Smaller(f"1000 {files}", f"6 {files}", titles),
    )
    assert follow(REPAIR, smaller) == [0, 0, 0, 1, 0, 0, 0]
    assert is_unedited()
    rows = [*csv.DictReader(Path("accuracy.csv").read_text(encoding="utf-8").splitlines())]
    assert [row["rules"] for row in rows] == ["edited", "shipped", "shipped", ""] * 3
    assert [bool(row["certified"]) for row in rows] == [False, True, True, True] * 3
    assert [bool(row["p_value"]) for row in rows] == [False, True, True, True] * 3
    assert "(edited)" in Path("accuracy.svg").read_text(encoding="utf-8")


def test_the_unreached_lines_are_those_that_the_repairs_guide_describes(clone) -> None:
    """The output shows only their numbers, which any edit of the file can move."""
    subprocess.run(["git", "apply", "docs/guide/repair.patch"], check=True)
    source = Path(CORE.name, "protocols/published.py").read_text("utf-8").splitlines()
    page = (ROOT / REPAIR).read_text(encoding="utf-8")
    described = r"Lines (\d+) and (\d+) belong to .*? line (\d+) ignores .*? The last, (\d+),"
    numbers = [*map(int, re.search(described, page, re.S).groups())]
    assert f"published.py:{', '.join(map(str, sorted(numbers)))}\n" in page
    functions = [re.findall(r"^def (\w+)", "\n".join(source[:at]), re.M)[-1] for at in numbers]
    assert functions == ["on_prediction", "_has_old_lock", "on_prepare", "on_collection_closed"]
