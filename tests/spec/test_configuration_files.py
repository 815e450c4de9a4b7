"""For each file ``spec/*.cfg``, TLC finds what the first line of the file says."""

import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from shutil import copytree
from typing import NamedTuple

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, LITERAL, PAPER, REGISTER, Readings
from poqi_traces.tla.translation import constants
from tests.soaking import scaled
from tests.spec.helpers import tlc
from tests.spec.helpers.compared_graphs import IN_NO_COMPARISON, without_comments

needs_tlc = pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())

FILES = sorted(tlc.SPEC.glob("*.cfg"))
DRAWN = tlc.SPEC / "PaperAgreement.cfg"
"""The model with too many states to explore, for which the page has a command."""
IN_CI = {"LiteralBreaks", "LiteralTerminates"}


def promised(file: Path) -> str | None:
    """Return the property that TLC must find violated; None if everything must hold."""
    first = file.read_text(encoding="utf-8").splitlines()[0]
    found = re.fullmatch(r"\\\* TLC must find: (\w+)", first)
    assert found is not None
    return None if found[1] == "nothing" else found[1]


@pytest.mark.slow  # Runs TLC.
@needs_tlc
@pytest.mark.parametrize(
    "file",
    scaled(ci=[file for file in FILES if file.stem in IN_CI], soak=sorted({*FILES} - {DRAWN})),
    ids=lambda file: file.stem,
)
def test_tlc_finds_what_the_file_says(file: Path, tmp_path: Path) -> None:
    module = "MCMembers.tla" if file.stem.startswith("Members") else "MCPoQI.tla"
    # A current TLC writes each counterexample beside the module.
    checked = tlc.check(module, file.name, copytree(tlc.SPEC, tmp_path / "spec"), tmp_path)
    assert checked.violated == promised(file)
    assert checked.violated or "No error has been found" in checked.printed


@needs_tlc
@pytest.mark.slow  # Starts other programs.
def test_the_first_command_of_the_page_finds_the_violation_of_agreement(tmp_path: Path) -> None:
    """The command runs in a folder that is like a clone after the README's test command."""
    page = (tlc.SPEC / "README.md").read_text(encoding="utf-8")
    command = re.findall(r"^```sh\n(.*?)^```", page.split("\n## ")[0], re.M | re.S)[0]
    assert DRAWN.name in command
    (tmp_path / ".venv").symlink_to(sys.prefix)
    copytree(tlc.SPEC, tmp_path / "spec")
    ran = subprocess.run(command, shell=True, cwd=tmp_path, capture_output=True, text=True)
    assert tlc.Checked(ran.stdout, tmp_path).violated == promised(DRAWN) == "Agreement", ran.stderr
    assert ran.stdout == "Error: Invariant Agreement is violated.\n"
    assert "State 2:" in (tmp_path / "build" / "tlc.log").read_text()
    assert {path.name for path in tmp_path.iterdir()} <= {".venv", "spec", "build"}


def test_no_module_uses_one_that_the_stored_comparisons_leave_out() -> None:
    for path in tlc.SPEC.glob("*.tla"):
        named = {*re.findall(r"\w+", without_comments(path.read_text(encoding="utf-8")))}
        assert path.stem in IN_NO_COMPARISON or not named & IN_NO_COMPARISON


def test_for_each_profile_something_must_hold_and_something_must_break() -> None:
    for profile in ("Paper", "Literal", "Hardened", "Members"):
        of_profile = [file for file in FILES if file.stem.startswith(profile)]
        assert {promised(file) is None for file in of_profile} == {True, False}


def test_every_module_is_reached_from_one_that_tlc_is_given() -> None:
    modules = {path.stem: path.read_text(encoding="utf-8") for path in tlc.SPEC.glob("*.tla")}
    reached: set[str] = set()
    waiting = ["MCAgreement", "MCPoQI", "MCMembers", "MCRounds", "Simulation", "Ledger"]
    waiting += ["TraceAsynchronous", "TraceRounds"]
    while waiting:
        name = waiting.pop()
        if name in modules and name not in reached:
            reached.add(name)
            used = re.findall(r"^(?:EXTENDS|INSTANCE) (.*)$", modules[name], re.M)
            waiting += [other.strip() for line in used for other in line.split(",")]
    assert reached == set(modules)


def test_a_missing_java_or_tlc_is_named_as_the_reason_for_skipping(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PATH", "")
    assert "there is no java" in tlc.missing()
    monkeypatch.undo()
    monkeypatch.setenv("TLA2TOOLS_JAR", "/nowhere/tla2tools.jar")
    assert tlc.missing().startswith("TLC was not run")


# Termination: the checker must give the same answers as TLC


class Asked(NamedTuple):
    """A question about termination that both TLC and the checker answer.

    Attributes:
        file: the configuration file for TLC, without ``.cfg``.
        readings: the readings in the file.
        pattern: the label that each node predicts in the file.
    """

    file: str
    readings: Readings
    pattern: str


ASKED = [
    Asked("PaperSilentPrimary", PAPER, "?A"),
    Asked("PaperTerminates", PAPER, "AAA"),
    Asked("PaperLyingPrimary", PAPER, "?AA"),
    Asked("LiteralTerminates", LITERAL, "AA"),
    Asked("HardenedTerminates", replace(HARDENED, timeout="none"), "AB"),
]


def number(text: str, name: str) -> int:
    found = re.search(rf"^  {name} = (\d+)$", text, re.M)
    assert found is not None, name
    return int(found[1])


def test_every_file_about_what_must_happen_is_asked() -> None:
    about = {
        path.stem
        for path in tlc.SPEC.glob("*.cfg")
        if re.search(r"^(PROPERTY Termination|INVARIANT NoDeadEnd)$", path.read_text(), re.M)
    }
    assert about == {asked.file for asked in ASKED} | {"HardenedHolds"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "asked",
    ASKED,
    ids=lambda asked: asked.file,
)
def test_the_checker_says_what_tlc_finds(asked: Asked) -> None:
    file = tlc.SPEC / f"{asked.file}.cfg"
    text = file.read_text(encoding="utf-8")
    faulty = re.search(r"^  Byzantine (?:= \{(.*)\}|<- None)$", text, re.M)
    assert faulty is not None
    marked = ",".join(str(node) for node, letter in enumerate(asked.pattern) if letter == "?")
    assert (faulty[1] or "") == marked
    assert number(text, "N") == len(asked.pattern)
    defaults = (tlc.SPEC / "Readings.tla").read_text(encoding="utf-8")
    values = constants(Config(1, 0, asked.readings, 1))
    for name in (entry.name for entry in REGISTER):
        said = re.search(rf"^  {name} = (.*)$", text, re.M)
        usual = re.search(rf"^{name} +== (\S+)", defaults, re.M)
        assert (said or usual)[1] == values[name], name
    question = Question(
        len(asked.pattern),
        number(text, "F"),
        asked.readings,
        predictions=parse_patterns(asked.pattern),
        views=number(text, "Views"),
        ballots=number(text, "Ballots"),
        properties=(property_named("termination"),),
        network="asynchronous",
    )
    holds = promised(file) is None
    assert answer(question).results[0].verdict.value == ("holds" if holds else "violated")
