"""What a command says if edited rules raise an exception, or take too long."""

import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest

from poqi.command_line.errors import failure
from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_common.rule_errors import blame_edit
from poqi_core import Config, initial, step
from poqi_core.messages.events import Sample
from poqi_core.protocols import published
from tests.changed_cores import CORE, ROOT, copy_with, run_with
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
def test_a_check_is_undetermined_and_names_the_event(workers, monkeypatch) -> None:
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
    (result,) = answer(replace(question, network="rounds"), Limits(workers=workers)).results
    assert result.verdict is Verdict.UNDETERMINED
    assert re.search(r"ZeroDivisionError.*line \d+\) when node \d gets Received\(", result.reason)
    assert "fractions.py" not in result.reason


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
    ("anchor", "old", "new", "event", "status"),
    [
        ("def _count_commit", LINE, "    label = label_of(Fraction(1, 0))\n", "gets Rec", 3),
        ("def _count_commit", "def _decide(", "SIZE = unknown\ndef _decide(", "NameError", 2),
        ("def _count_commit", "def _decide(", "SIZE =\ndef _decide(", "SyntaxError", 2),
    ],
    ids=["in a library", "at import", "no Python"],
)
def test_the_command_names_the_edited_line(anchor, old, new, event, status, tmp_path: Path) -> None:
    copy_with(tmp_path, "protocols/published.py", (anchor, old, new))
    lines = (tmp_path / CORE.name / "protocols/published.py").read_text().splitlines()
    line = lines.index(new.splitlines()[0]) + 1
    ended = run_with(tmp_path, "poqi", "check", *SMALL.split(), "--workers", "1")
    said = " ".join((ended.out + ended.err).split())
    assert (ended.status, "report" in said, "Traceback" in said) == (status, False, False)
    assert f"(published.py, line {line})" in said
    assert event in said


SPLIT = ROOT / "traces/examples/split.itf.json"
RUNS_OF_THE_RULES = (
    "evaluate --profile paper --samples 20",
    "simulate -n 4 -f 1 --runs 3 --workers 1",
    "trace replay {}",
    "trace replay {} --reading name_sample=yes",
    "trace shrink {}",
    "show {}",
)


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("command", RUNS_OF_THE_RULES)
@pytest.mark.parametrize("raised", ["ValueError", "KeyError", "OSError(28, '')", "StopIteration"])
@pytest.mark.parametrize("function", ["_take_sample", "timers"])
def test_a_rule_that_raises_gives_status_2(function, raised, command, monkeypatch, capsys) -> None:
    edit(monkeypatch, published, function, '"""\n', f'"""\n    raise {raised}\n')
    assert main(command.format(SPLIT).split()) == 2
    said = " ".join(capsys.readouterr().err.split())
    assert f"({getattr(published, function).__code__.co_filename}, line " in said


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
