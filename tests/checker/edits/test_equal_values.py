"""No search takes a value for another that is only equal, and a value without a key is refused."""

from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

import poqi
from poqi_checker.poqi_protocol.results.counterexamples import RuleError, violates
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.search_by_views.premises import broken_premise
from poqi_checker.poqi_protocol.search_of_evidence.engine import judge_all_evidence
from poqi_core import HARDENED
from poqi_core.history import Record
from poqi_core.protocols import outcome_from_evidence, published
from poqi_core.runs.run import Run
from poqi_traces import recording
from tests.changed_cores import copy_with, run_with
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.single_searches import (
    SEARCHES,
    change,
    search,
    small,
)

pytestmark = pytest.mark.slow

FIRST_LINE = "    assert isinstance(message, LABEL_MESSAGES)\n"
DECIDE_B = "node.applies(Clause.OBEY); _decide(node, 1); return None"


def change_messages(monkeypatch, *lines: str) -> None:
    """Let ``on_message`` begin with these lines."""
    change(monkeypatch, "on_message", FIRST_LINE, "".join(f"    {line}\n" for line in lines))


def assert_violated_in_each_search(*own) -> None:
    """One edit serves all searches, as each edit makes PoQI compare the core again."""
    for name, options in SEARCHES.items():
        question = replace(small(**options), properties=own or small(**options).properties)
        run = search(question)
        assert isinstance(run, Run), (name, run)
        assert violates(run, question.properties[0]), name


def test_a_step_to_an_equal_state_has_an_effect(monkeypatch) -> None:
    """The published protocol does not use the field ``answered``."""
    change_messages(
        monkeypatch,
        "if isinstance(message, Decision) and node.state.view == node.id == 0:",
        "    marks = node.state.answered",
        f"    if marks and isinstance(marks[0], bool): {DECIDE_B}",
        "    node.applies(Clause.VOTE_LOG)",
        "    node.state = node.state._replace(answered=(True,) if marks else (1,))",
        "    return None",
    )
    assert_violated_in_each_search()


def test_a_message_is_not_taken_for_an_equal_one(monkeypatch) -> None:
    twin = "    node.send(PrePrepare(node.id, label, node.state.view, 1))\n"
    edit(monkeypatch, published, "propose_if_primary", "    _prepare_if", f"{twin}    _prepare_if")
    change_messages(
        monkeypatch,
        "if isinstance(message, PrePrepare) and node.state.view == sender == 0:",
        f"    if isinstance(message.reward, int): {DECIDE_B}",
    )
    assert_violated_in_each_search()


def test_an_output_is_not_taken_for_an_equal_one(monkeypatch) -> None:
    """After a lie, node 0 decides False in place of 0, which the property takes for label B."""
    change_messages(
        monkeypatch,
        "if isinstance(message, Decision) and node.state.view == node.id == 0:",
        "    node.applies(Clause.VOTE_LOG)",
        "    node.log = node.log._replace(objectors=node.log.objectors | 8)",
        "    return None",
    )
    change(
        monkeypatch,
        "_decide",
        "Decided(state.sample, label",
        "Decided(state.sample, bool(label) if state.log.objectors & 8 else label",
    )
    (entry,) = small().properties

    def violation(records, predicted):
        def judged(record):
            history = (
                one._replace(label=1) if one.label is False else one for one in record.history
            )
            return Record(tuple(history))

        return entry.violation({node: judged(one) for node, one in records.items()}, predicted)

    assert_violated_in_each_search(entry._replace(violation=violation))


@pytest.mark.parametrize(
    ("function", "old", "new"),
    [
        (
            "_count_vote",
            "    _reject_if",
            "    node.state = node.state._replace(decided=0)\n    _reject_if",
        ),
        ("_vote_against_primary", "objection=True", "objection=1"),
        (
            "_reject_if_outvoted",
            "Rejected(node.state.sample, node.state.view)",
            "Rejected(node.state.sample, node.state.view * (1.0 if node.log.heard else 1))",
        ),
    ],
    ids=["state", "message", "output"],
)
def test_the_search_by_views_steps_aside(function: str, old: str, new: str, monkeypatch) -> None:
    config = small().config
    change(monkeypatch, function, old, new)
    assert broken_premise(config) is not None


def test_the_search_of_evidence_follows_equal_rewards_of_another_class(monkeypatch) -> None:
    """Evidence that lacks a node leaves ints, after which the next sample gets label 7."""
    first = "    nodes = [signed.node for signed in evidence]\n"
    outcome = f"""\
    label = 7 if isinstance(rewards[0], int) else 0
    reward = 1 if len(evidence) == LENGTH else Fraction(1)
    decided = Decided(sample, label, view, DecisionRule.CONSENSUS)
    return SampleOutcome((decided,), (reward,) * config.nodes, view + 1)
{first}"""
    for length in "34":
        with monkeypatch.context() as patch:
            new = outcome.replace("LENGTH", length)
            change(patch, "compute_outcome", first, new, module=outcome_from_evidence)
            question = asked("decided-validity", HARDENED, 4, 1, "AAA?,AAA?")
            found = judge_all_evidence(
                question, next(question.instances()), question.properties, {}
            )
            assert found.get("decided-validity") is not Status.HOLDS


@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
def test_a_run_replays_if_its_file_has_a_number_in_another_class(network, monkeypatch) -> None:
    """A file gives each reward back as a ``Fraction``."""
    edit(monkeypatch, published, "propose_if_primary", "node.reward", "1")
    change(
        monkeypatch,
        "on_preprepare",
        "    if agrees:",
        f"    if node.primary == 0: {DECIDE_B}\n    if agrees:",
    )
    run = search(small(network=network, engine="plain"))
    assert isinstance(run, Run)
    *earlier, (_, event, _) = run.deliveries
    stored = replace(event, message=replace(event.message, reward=Fraction(1)))
    read = replace(run, deliveries=(*earlier, run.deliveries[-1]._replace(event=stored)))
    assert recording.record(read, "decided-validity").steps == len(run.deliveries)


def test_a_log_of_a_subclass_is_refused(monkeypatch) -> None:
    other = 'type("Marked", (type(node.log),), {"__slots__": ()})(*node.log)'
    change(monkeypatch, "_count_vote", "    _reject_if", f"    node.log = {other}\n    _reject_if")
    with pytest.raises(RuleError, match="Marked"):
        search(small(network="rounds"))


LISTS = {
    "NodeState.answered": "node.state = node.state._replace(answered=[])",
    "ViewChange.reward": "node.send(ViewChange(node.id, 1, True, []))",
    "Rejected.view": "node.emit(Rejected(0, []))",
}


@pytest.mark.each_value
@pytest.mark.parametrize("field", LISTS)
@pytest.mark.parametrize("network", ["rounds", "asynchronous", "ordered"])
def test_a_list_is_a_misuse_that_names_its_field(field: str, network: str, monkeypatch) -> None:
    change(monkeypatch, "_count_vote", "    _reject_if", f"    {LISTS[field]}\n    _reject_if")
    with pytest.raises(ValueError, match=f"{field} .* list.* a tuple"):
        poqi.check(nodes=4, faults=1, network=network, properties=["agreement"], workers=1)


@pytest.mark.parametrize("field", LISTS)
def test_a_search_names_a_list_that_no_random_run_has_met(field, monkeypatch) -> None:
    change(monkeypatch, "_count_vote", "    _reject_if", f"    {LISTS[field]}\n    _reject_if")
    for options in SEARCHES.values():
        with pytest.raises(ValueError, match=f"{field} .* list"):
            search(small(**options))


def test_commands_end_with_status_2_for_a_list(tmp_path: Path) -> None:
    copy_with(
        tmp_path,
        "node/state.py",
        ("class ViewLog", "    heard:", "    seen: list = []\n    heard:"),
    )
    for command in "check --workers 2 --property agreement", "simulate --runs 2 --workers 1":
        ended = run_with(tmp_path, "poqi", *command.split(), "-n", "4", "-f", "1")
        assert ended.status == 2
        assert "ViewLog.seen" in ended.err
