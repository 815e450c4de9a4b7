"""A cached pass belongs to the code that ran, and saves the work of its check."""

import subprocess
import sys
from pathlib import Path

import pytest

import poqi_core
from poqi_checker.answer import answer
from poqi_checker.poqi_protocol.planner import directed
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes, notice_edits
from poqi_checker.question import Question, properties_named
from poqi_core.properties import property_named
from poqi_core.protocols import broadcast, rules
from poqi_core.readings import SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit

pytestmark = pytest.mark.slow  # Runs a search.


@pytest.fixture
def empty_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    notice_edits()


@pytest.mark.usefixtures("empty_cache")
@pytest.mark.parametrize(
    "change",
    [
        lambda patch: edit(patch, broadcast, "on_timer", "log.round + 1", "log.round + 2"),
        lambda patch: patch.setattr(rules, "EARNED", 2),
        lambda patch: patch.setattr(rules.Thresholds, "quorum", property(lambda config: 1)),
        lambda patch: patch.setattr(rules.Turns, "leader", rules.Turns.next_sample),
        lambda patch: patch.setattr(broadcast, "_is_signed", lambda node, message: True),
    ],
    ids=["code", "constant", "property", "method", "a function of a notebook"],
)
def test_a_rule_that_is_replaced_in_memory_has_no_passes(change) -> None:
    note_passes("before")
    with pytest.MonkeyPatch.context() as patch:
        change(patch)
        note_passes("unnoticed")
        notice_edits()
        assert not has_passed("before")
        note_passes("edited")
    notice_edits()
    assert [has_passed(one) for one in ("before", "unnoticed", "edited")] == [True, False, False]


NOTEBOOK = """
import importlib, pathlib, shutil, sys
if not pathlib.Path("poqi_core").exists():
    shutil.copytree({core!r}, "poqi_core", ignore=shutil.ignore_patterns("__pycache__"))
    importlib.invalidate_caches()
sys.dont_write_bytecode = True
import poqi_core.protocols.broadcast as rules
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes
file = pathlib.Path(rules.__file__)
assert file.is_relative_to(pathlib.Path.cwd())
file.write_text(file.read_text().replace(" | 1 << state.node", ""))
print(has_passed("link"))
note_passes("link")
"""


@pytest.mark.usefixtures("empty_cache")
def test_a_file_that_is_edited_after_its_import_gets_no_pass(tmp_path: Path) -> None:
    """The first process runs the old rules, and the two others the edited ones."""
    program = [sys.executable, "-c", NOTEBOOK.format(core=poqi_core.__path__[0])]
    said = [subprocess.check_output(program, cwd=tmp_path, text=True) for _ in range(3)]
    assert "".join(said).split() == ["False", "False", "True"]


def test_a_check_in_the_same_process_sees_a_replaced_rule() -> None:
    asked = properties_named(["evidence-agreement"])
    question = Question(3, 1, SYNCHRONOUS, "rounds", properties=asked, samples=1)
    assert answer(question).verdict.value == "holds"
    with pytest.MonkeyPatch.context() as patch:
        edit(patch, broadcast, "on_message", " | 1 << state.node", "")
        found = answer(question)
    notice_edits()
    assert found.forbidden_step is not None


@pytest.mark.usefixtures("empty_cache")
def test_runs_are_played_once_for_built_in_properties_only(monkeypatch) -> None:
    played, run_of = [], directed.run_of
    monkeypatch.setattr(directed, "run_of", lambda *given: played.append(1) or run_of(*given))
    agreement = property_named("agreement")
    own = agreement._replace(violation=lambda records, predicted: None)
    for entry, is_played in (agreement, True), (agreement, False), (own, True), (own, True):
        played.clear()
        found = answer(
            Question(
                3, 0, views=1, predictions=((0, 0, 1),), properties=(entry,), network="asynchronous"
            )
        )
        assert (bool(played), found.random_runs) == (is_played, 30)
