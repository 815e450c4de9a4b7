"""No search lets edited rules hold past a field, an identity or a default bound that it misses."""

import json
import operator
import shlex
import subprocess
import sys

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner import gate, hidden_behaviour
from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.read_fields import ReadFields
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.stand_ins.scan import find_test_of_identity
from poqi_checker.verdict import Verdict
from poqi_common.arguments import spell_argument
from poqi_core.protocols import published
from poqi_core.readings import HARDENED
from tests.changed_cores import ROOT, answered, copy_with, edit_file
from tests.checker.helpers.check_command import report, run_command
from tests.checker.helpers.edited_functions import edit, run_source
from tests.checker.helpers.edited_outcomes import before_the_vote, take_steps_as_proved
from tests.checker.helpers.partial_answers import asked, begun, holding
from tests.checker.helpers.unsafe_edits import harmless

pytestmark = pytest.mark.slow

QUICKLY = Limits(workers=1, shrinks=False)
SMALL = "-n 3 -f 1 --predictions ?AA --views 1 --property agreement"
OWN = "    own = node.prediction\n"

WITH_PROVED_STEPS = """
import json, sys, pytest
sys.path.append(sys.argv[1])
from tests.checker.helpers import check_command, edited_outcomes
edited_outcomes.take_steps_as_proved(pytest.MonkeyPatch())
print(json.dumps(check_command.report(sys.argv[2])))
"""


@pytest.fixture
def without_tests_of_lies(monkeypatch) -> None:
    """They take seconds, and have tests of their own."""
    monkeypatch.setattr(hidden_behaviour, "list_tested_bounds", lambda _: [])
    monkeypatch.setattr(Effort, "runs_with_copies", 0)


def add_lines(monkeypatch, *lines: str) -> None:
    edit(monkeypatch, published, "on_preprepare", OWN, "".join(f"    {x}\n" for x in lines) + OWN)


# The watch on fields, and the tests of lies


def test_a_search_that_has_not_watched_the_fields_cannot_pass(monkeypatch) -> None:
    harmless(monkeypatch)
    monkeypatch.setattr(ReadFields, "judge", lambda self, case, result, properties: result)
    with pytest.raises(RuntimeError, match="watched"):
        answer(asked(nodes=3, case="?AA", views=1, network="rounds"), QUICKLY)


@pytest.mark.parametrize("method", [CheckMethod.OUTCOMES, CheckMethod.STATE_SETS, None])
def test_every_search_gets_the_test_of_further_lies(method, monkeypatch) -> None:
    before_the_vote(monkeypatch, "_ = 0")
    take_steps_as_proved(monkeypatch)

    def run_test(test, *_):
        return "a further lie counts" if test is hidden_behaviour.find_omitted_lie else None

    monkeypatch.setattr(hidden_behaviour, "_run_test", run_test)
    partial = begun(asked(readings=HARDENED))
    partial.take([holding("agreement", method=method)])
    assert conclude(partial).results[0].reason == "a further lie counts"


def test_the_search_for_termination_watches_a_field_that_liars_sign(tmp_path) -> None:
    field = "    label: LabelOrBatch\n"
    added = f"{field}    postpone: bool = False\n"
    copy_with(tmp_path, "messages/message_types.py", ("class SignedPrediction", field, added))
    first = "    before = [in_parts(reward) for reward in rewards]\n"
    gives_up = (
        "    if any(signed.postpone for signed in evidence):\n"
        "        return SampleOutcome((Undecided(sample),), rewards, view + 1)\n"
    )
    edit_file(tmp_path, "protocols/outcome_from_evidence.py", (first, first, gives_up + first))
    question = "-n 4 -f 1 --profile hardened --predictions ?AAA --property termination"
    command = [sys.executable, "-c", WITH_PROVED_STEPS, str(ROOT), question]
    printed = subprocess.run(command, cwd=tmp_path, capture_output=True, check=True).stdout
    (result,) = json.loads(printed)["results"]
    assert result["verdict"] == "undetermined"
    assert "SignedPrediction.postpone" in result["description"]


# Identity


@pytest.mark.usefixtures("without_tests_of_lies")
@pytest.mark.parametrize(
    "options",
    ["", "--network asynchronous", "--engine plain", "--engine views", "--abstract heard"],
)
def test_no_search_lets_a_rule_hold_that_asks_for_identity(options, monkeypatch) -> None:
    add_lines(monkeypatch, "_ = node.state.heard is EMPTY_LOG")
    (result,) = report(f"{SMALL} {options}")["results"]
    assert result["verdict"] == "undetermined"
    assert "line 7" in result["description"]
    assert "write ==" in result["description"] or "abstract" in options


@pytest.mark.parametrize(
    ("line", "is_found"),
    [
        ("_ = node.log is not EMPTY_LOG", True),
        ("_ = None is node.log is EMPTY_LOG", True),
        ("_ = id(node.log)", True),
        ("_ = sorted(node.log.commits, key=id)", True),
        ("_ = same(node.log, EMPTY_LOG)", True),
        ("_ = [one for one in node.log.commits if one is message]", True),
        ("_ = (lambda log: log is EMPTY_LOG)(node.log)", True),
        ("_ = helper(node.log)", True),
        ("_ = table['of'][0](node.log)", True),
        ("_ = enclosed(node.log)", True),
        ("_ = lengths[0](node.log)", False),
        ("_ = sourceless(node.log)", True),
        ("_ = node.log == EMPTY_LOG, node.id, node.label is None, node.log.heard is True", False),
        ("_ = on_time_out(node) is Reason.EARLY or type(message) is PrePrepare", False),
        ("id = 3; _ = id", False),
    ],
)
def test_the_scan_finds_each_spelling_of_identity(line, is_found, monkeypatch) -> None:
    names = {"__name__": "__main__", "same": operator.is_, "table": {"of": (id,)}, "lengths": [len]}
    run_source("def close(ask):\n    return lambda log: ask(log)\nenclosed = close(id)\n", names)
    run_source("def helper(log):\n    return log is helper\n", names)
    exec("def sourceless(log):\n    return log is sourceless\n", names)
    for name in "same", "helper", "sourceless", "table", "enclosed", "lengths":
        if name in line:
            monkeypatch.setattr(published, name, names[name], raising=False)
    add_lines(monkeypatch, line)
    assert (find_test_of_identity("label") is not None) == is_found


def test_identity_in_another_protocol_costs_no_holds(tmp_path) -> None:
    copy_with(tmp_path, "protocols/hardened.py", ("def timers", "return ", "id(state); return "))
    edit_file(tmp_path, "protocols/published.py", (OWN, OWN, f"    _ = 0\n{OWN}"))
    assert answered(tmp_path, SMALL)["verdict"] == "holds"


# Default bounds


@pytest.mark.usefixtures("without_tests_of_lies")
def test_an_unreached_line_costs_the_holds_until_its_command_accepts_that(monkeypatch) -> None:
    add_lines(monkeypatch, "if node.config.nodes > 9:", "    return Reason.EARLY")
    found = report(SMALL)
    (result,), (line,) = found["results"], found["unreached_lines"]
    assert (result["verdict"], line["line"]) == ("undetermined", 8)
    assert f"{line['file']}:8" in result["description"]
    assert "--network asynchronous" in result["description"]
    (command,) = (note.split("\n")[-1].strip() for note in found["notes"] if "poqi check" in note)
    status, printed, _ = run_command(command)
    assert (status, "no run has reached" in printed) == (0, True)
    assert shlex.split(command)[-2:] == ["--property", "agreement"]


@pytest.mark.usefixtures("without_tests_of_lies")
@pytest.mark.parametrize(
    ("lines", "options"),
    [
        (["if node.id > 9:", "    return Reason.EARLY"], "--fault crash"),
        (["if node.id > 9:", "    return Reason.EARLY"], "--abstract heard"),
        (["if node.id > 9:", "    raise ValueError(node.id)"], ""),
        (["if node.config.readings.timeout == 'vote':", "    return Reason.EARLY"], ""),
    ],
)
def test_some_unreached_lines_only_get_a_note(lines, options, monkeypatch) -> None:
    add_lines(monkeypatch, *lines)
    question = SMALL.replace("--predictions ?AA", "--samples 1") if "crash" in options else SMALL
    found = report(f"{question} {options}")
    assert (found["verdict"], len(found["unreached_lines"])) == ("holds", 1)


def ask_about_outcome(name: str, **options):
    question = asked(name, HARDENED, **{"samples": None, "network": None, "labels": 1} | options)
    return answer(question, QUICKLY)


@pytest.mark.usefixtures("without_tests_of_lies")
def test_default_samples_do_not_hide_an_outcome_that_leaves_a_sample_open(monkeypatch) -> None:
    take_steps_as_proved(monkeypatch)
    before_the_vote(monkeypatch, "if number == 20: continue")
    (by_default,) = ask_about_outcome("termination").results
    assert by_default.verdict is Verdict.UNDETERMINED
    assert spell_argument("samples", 2) in by_default.reason
    assert ask_about_outcome("termination", samples=2)


@pytest.mark.usefixtures("without_tests_of_lies")
@pytest.mark.parametrize(
    ("condition", "is_reached"), [("number == 20", False), ("number == 1 and 1 in labels", True)]
)
def test_a_line_of_an_outcome_must_be_reached_by_some_evidence(condition, is_reached, monkeypatch):
    find = gate.find_unreached_lines
    take_steps_as_proved(monkeypatch)
    monkeypatch.setattr(gate, "find_unreached_lines", find)
    monkeypatch.setattr(Effort, "first_runs", 0)  # So only the search can reach a line.
    # The last line asks for more support, which takes the outcome out of the proof.
    before_the_vote(monkeypatch, f"if {condition}:", "    _ = 0", "support = 3")
    found = ask_about_outcome("decided-validity")
    (by_default,) = found.results
    assert is_reached or found.unreached.is_searched
    assert (by_default.method, bool(by_default)) == (CheckMethod.OUTCOMES, is_reached)
    assert is_reached or spell_argument("samples", 3) in by_default.reason
    assert ask_about_outcome("decided-validity", samples=2)
