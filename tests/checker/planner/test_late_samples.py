"""What an edited outcome does after the default samples counts for the verdict."""

import json
import re
from dataclasses import replace

import pytest

import poqi
import poqi_traces
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.planner import late_samples
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.late_samples import with_late_samples
from poqi_core.readings import HARDENED as HARDENED_RULES
from tests.checker.helpers.check_command import report, run_command
from tests.checker.helpers.edited_outcomes import (
    DIVIDES_BY_ZERO,
    RICH_NODE_DECIDES,
    at_the_end,
    before_the_vote,
    take_steps_as_proved,
)
from tests.checker.helpers.partial_answers import asked, found, holding
from tests.checker.helpers.safeguards import with_safeguards

pytestmark = pytest.mark.slow  # Searches the outcomes.

HARDENED = "-n 4 -f 1 --profile hardened --faulty-nodes 0"
VALID = "--property decided-validity"


@pytest.fixture(autouse=True)
def _with_proved_steps(monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    take_steps_as_proved(monkeypatch)


@pytest.fixture
def rich_node_decides(monkeypatch) -> None:
    before_the_vote(monkeypatch, RICH_NODE_DECIDES)


def test_a_violation_in_the_third_sample_is_the_verdict(rich_node_decides, tmp_path) -> None:
    file = tmp_path / "late.itf.json"
    status, out, _ = run_command(f"check {HARDENED} {VALID} --trace {file} --json")
    (result,) = json.loads(out)["results"]
    assert (status, result["verdict"]) == (1, "violated")
    trace = poqi_traces.read(file)
    assert (len(trace.run.predicted), len(poqi_traces.replay(trace))) == (3, trace.steps)
    assert trace.origin.command == result["command"]
    assert "--samples 3 --network asynchronous" in result["command"]
    assert run_command(result["command"])[0] == 1
    found = poqi.check(4, 1, "decided-validity", profile="hardened", faulty_nodes=[0], workers=1)
    assert found.holds is False
    assert found.counterexample.trace.origin.command == result["command"]
    assert re.search("^decided-validity +violated .* with 3 samples", str(found), re.M)


@pytest.mark.parametrize("bound", ["--samples 2", "--predictions ?AAB,?AAB"])
def test_nothing_is_sought_beyond_a_stated_bound(bound, rich_node_decides) -> None:
    status, out, err = run_command(f"check {HARDENED} {VALID} {bound} --json")
    assert (status, json.loads(out)["verdict"]) == (0, "holds")
    assert not re.search("violated|3 samples", out + err)


def test_a_time_limit_in_the_late_samples_leaves_only_what_is_proved(
    rich_node_decides, monkeypatch
) -> None:
    def without_time(question, answered, limits, tell):
        return with_late_samples(question, answered, replace(limits, seconds=0.0), tell)

    monkeypatch.setattr("poqi_checker.answer.with_late_samples", without_time)
    status, out, _ = run_command(f"check {HARDENED} {VALID},agreement --max-seconds 600 --json")
    results = {one["property"]: one for one in json.loads(out)["results"]}
    assert (status, results["agreement"]["verdict"]) == (3, "holds")
    assert results["decided-validity"]["verdict"] == "undetermined"
    assert "the time was up" in results["decided-validity"]["description"]


def test_a_step_that_raises_in_a_late_random_run_is_reported(monkeypatch) -> None:
    monkeypatch.setattr(late_samples, "mentions_rewards", lambda _: True)
    with_safeguards(monkeypatch, are_rules_edited=True)
    question = asked("agreement,termination", HARDENED_RULES, samples=None)
    answered = found(question, results=(holding("agreement"), holding("termination")))
    assert with_late_samples(question, answered, Limits(), None).late_error is None
    error = RuleRaisesError("a rule divides by zero")
    monkeypatch.setattr(RandomRuns, "play", lambda runs, *_: setattr(runs, "error", error))
    late = with_late_samples(question, answered, Limits(), None)
    assert "divides by zero" in str(late.late_error)
    assert [bool(result) for result in late.results] == [True, False]


def test_a_late_exception_leaves_only_termination_undetermined(monkeypatch) -> None:
    at_the_end(monkeypatch, DIVIDES_BY_ZERO)
    status, out, _ = run_command(f"check {HARDENED} --property agreement,termination --json")
    agreement, termination = json.loads(out)["results"]
    assert (status, agreement["verdict"], termination["verdict"]) == (3, "holds", "undetermined")
    assert "ZeroDivisionError" in termination["reason"]
    assert report(f"{HARDENED} --property termination --samples 1")["verdict"] == "holds"
