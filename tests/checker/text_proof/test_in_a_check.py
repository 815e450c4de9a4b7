"""The proof from the text as a row of the planner: its verdicts, its scope, and its fall back."""

import json
from dataclasses import replace

import pytest

from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.protocols import published
from poqi_core.runs.faults_and_networks import CRASH
from tests.changed_cores import copy_with, run_with
from tests.checker.helpers.added_parts import copy_with_added_parts
from tests.checker.helpers.echo_repair import copy_with_repair
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.soaking import in_soak

pytestmark = pytest.mark.slow

SMALL = "-n 3 -f 1 --predictions AA? --views 1 --network rounds --property integrity"


@pytest.mark.parametrize(
    "question",
    [
        asked("integrity", samples=3, network="lossy", losses=1),
        asked("integrity", case="AA?,AB?", nodes=3, network="rounds", fault=CRASH),
        asked("integrity", case="AA???,AB???", nodes=5, faults=2, network="rounds"),
        asked("integrity", nodes=22, faults=7, samples=2, network="rounds"),
    ],
)
def test_it_needs_no_search_for_any_size_fault_or_network(question):
    found = answer(question)
    (result,) = found.results
    assert (result.verdict.value, result.method, result.reason) == ("holds", CheckMethod.TEXT, None)
    assert found.is_at_once
    assert result.states == found.states > 0


def test_where_nobody_decides_integrity_stays_vacuous():
    question = asked("integrity", nodes=3, case="ABC,ABC")
    assert answer(question).results[0].vacuous


def test_one_sample_does_not_stand_for_any_number():
    question = asked("integrity", nodes=3, case="AA?", network="rounds")
    (result,) = answer(replace(question, abstract=("sample",)), Limits(states=1)).results
    assert result.method is not CheckMethod.TEXT


@pytest.mark.usefixtures("without_runs_with_copies")
def test_the_scope_names_the_assumptions_or_else_the_line_that_was_refused(monkeypatch, capsys):
    def check() -> str:
        assert main(["check", *SMALL.split(), "--verbose", "--workers", "1"]) == 0
        return " ".join(capsys.readouterr().out.split())

    guard = "    if node.is_primary and"
    edit(monkeypatch, published, "_decide", guard, f"    [node.id]\n{guard}")
    scope = check()
    assert "the rules are pure, and raise no exception" in scope
    assert "tested on random events" not in scope
    edit(monkeypatch, published, "_decide", "[node.id]", "[node]")
    scope = check()
    assert "raise no exception" not in scope
    assert ">, line 8, called from published.py" in scope


def add_a_constant_to_the_properties(folder) -> None:
    copy_with(folder, "properties.py", ("Records: ", "Records: ", "NEW = 1\nRecords: "))


@pytest.mark.parametrize(
    ("copy", "is_proved"),
    [
        (copy_with_repair, True),  # A message, fields and rules.
        *in_soak((copy_with_added_parts, True)),  # A timer, and fields of messages.
        (add_a_constant_to_the_properties, False),
    ],
)
def test_added_messages_fields_and_timers_need_nothing_further(copy, is_proved, tmp_path):
    copy(tmp_path)
    ended = run_with(tmp_path, "poqi", "check", *SMALL.split(), "--json", "--max-states", "1")
    (result,) = json.loads(ended.out)["results"]
    assert (result["method"] == "proof from the text") == is_proved
    assert result["verdict"] == "holds" or not is_proved
