"""What a check says if edited rules raise an exception, or take too long."""

import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest

from poqi.command_line.errors import failure
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.question import Question, properties_named
from poqi_common.rule_errors import blame_edit
from poqi_core import Config, initial, step
from poqi_core.messages.events import Sample
from poqi_core.protocols import published
from tests.changed_cores import CORE, copy_with, run_with
from tests.checker.helpers.check_command import report
from tests.checker.helpers.edited_functions import edit

SMALL = "-n 3 -f 1 --samples 1 --views 1 --network rounds --engine plain --property agreement"
LINE = "    label = label_of(final)\n"


def test_an_exception_of_the_checker_is_not_blamed_on_an_edit(monkeypatch) -> None:
    edit(monkeypatch, published, "_count_commit", LINE, f"{LINE}    assert label >= 0\n")
    with pytest.raises(AttributeError) as raised:
        answer(None)
    assert "please report it" in failure(raised.value, ["check"])[0]


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 2])
def test_a_caller_in_python_gets_the_exception_with_its_event(workers, monkeypatch) -> None:
    edit(monkeypatch, published, "_count_commit", LINE, f"{LINE}    Fraction(1, 0)\n")
    question = Question(
        3,
        1,
        engine="plain",
        views=1,
        properties=properties_named(["agreement"]),
        network="asynchronous",
        samples=1,
    )
    with pytest.raises(ZeroDivisionError) as raised:
        answer(replace(question, network="rounds"), Limits(workers=workers))
    (note,) = raised.value.__notes__
    assert re.search(r"line \d+\) when node \d gets Received\(", note)
    assert "fractions.py" not in note


@pytest.mark.slow
def test_the_edited_line_is_named_and_no_caller_of_the_core_after_it(monkeypatch) -> None:
    """The checker's stand-ins can run between an edit and the shipped function that raises."""
    names = {"__name__": "poqi_checker.stand_in", "is_in_mask": published.is_in_mask}
    exec(compile("def forward(): is_in_mask(0, -1)", "stand_in.py", "exec"), names)
    monkeypatch.setattr(published, "forward", names["forward"], raising=False)
    edit(monkeypatch, published, "on_sample", "return _then", "forward(); return _then")
    config = Config(4, 1)
    with pytest.raises(ValueError, match="negative shift") as raised:
        step(config, initial(config, 0), Sample(0, 0))
    assert f"({published.on_sample.__code__.co_filename}, line " in blame_edit(raised.value)


@pytest.mark.slow  # Checks an edited copy of the core.
@pytest.mark.parametrize(
    ("anchor", "old", "new", "event"),
    [
        ("def _count_commit", LINE, "    label = label_of(Fraction(1, 0))\n", "gets Received("),
        ("def _count_commit", "def _decide(", "SIZE = unknown\ndef _decide(", "NameError"),
    ],
    ids=["in a library", "at import"],
)
def test_the_command_names_the_edited_line(anchor, old, new, event, tmp_path: Path) -> None:
    copy_with(tmp_path, "protocols/published.py", (anchor, old, new))
    lines = (tmp_path / CORE.name / "protocols/published.py").read_text().splitlines()
    line = lines.index(new.splitlines()[0]) + 1
    ended = run_with(tmp_path, "poqi", "check", *SMALL.split(), "--workers", "1")
    assert (ended.status, "report" in ended.err, "Traceback" in ended.err) == (4, False, False)
    assert f"(published.py, line {line})" in ended.err
    assert event in ended.err


@pytest.mark.slow
def test_a_limit_suggests_a_case_that_can_be_checked(monkeypatch) -> None:
    asked = f"{SMALL} --workers 1 --faulty-nodes 1"
    assert not any("--predictions" in note for note in report(f"{asked} --max-states 3")["notes"])
    edit(monkeypatch, published, "_count_commit", LINE, f"{LINE}    assert label >= 0\n")
    notes = report(f"{asked} --max-states 3")["notes"]
    (option,) = [note[note.index("--predictions") :] for note in notes if "--predictions" in note]
    assert any("--abstract" in note for note in notes)
    single = report(f"{asked} {' '.join(shlex.split(option))}")
    assert (single["verdict"], single["instances"]) == ("holds", 1)
