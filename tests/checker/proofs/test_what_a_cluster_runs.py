"""The proof covers any buffer, the state in which a node resumes, and the outcome of a batch."""

from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.conformance.check import wrong_outcome
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE
from poqi_checker.poqi_protocol.conformance.refutation import check
from poqi_checker.poqi_protocol.conformance.start import check_start
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_core import Config
from poqi_core.messages.events import RoundEnded, Sample
from poqi_core.messages.message_types import Relay
from poqi_core.node import early_messages, state
from poqi_core.protocols import broadcast, hardened, outcome_from_evidence
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit

DIRECT = False
RETRIED = True
BALLOTS = Config(4, 1, HARDENED, keep_early=True)
ROUNDS = Config(3, 1, SYNCHRONOUS, keep_early=True)
"""The buffer and its retries are the same in both protocols, and this one has small formulas."""
WORK = 10**9
RETRY = STEP_MODULE, "_retry_kept"
KEEP = early_messages, "keep_message"


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


def of_rounds(form, way):
    return check(StepKind(ROUNDS, True, form, way), WORK)


UNSAFE = {
    "a rule counts the kept messages": (
        (broadcast, "on_timer", "log.round + 1", "log.round + 1 + (len(node.state.early) > 8)"),
        (RoundEnded, DIRECT),
    ),
    "a rule reads a kept message": (
        (broadcast, "on_timer", "+ 1", "+ 1 + any(k.sender == 2 for k in node.state.early)"),
        (RoundEnded, DIRECT),
    ),
    "a kept message gets another sender": (
        (*KEEP, "(*others, event)", "(*others, Received(0, event.message))"),
        (Relay, DIRECT),
    ),
    "a full buffer resets the node": (
        (*KEEP, "early=", "prediction=None if len(others) > 8 else node.state.prediction, early="),
        (Relay, DIRECT),
    ),
    "the state of the retries is dropped": (
        (
            STEP_MODULE,
            "step",
            "    _retry_kept(node)\n    return node.state,",
            "    state = node.state\n    _retry_kept(node)\n    return state,",
        ),
        (RoundEnded, DIRECT),
    ),
    "outputs are added after the retries": (
        (
            STEP_MODULE,
            "step",
            "_retry_kept(node)",
            "s = node.outputs; _retry_kept(node); s += s[:]",
        ),
        (RoundEnded, DIRECT),
    ),
    "a rule reads the earlier outputs": (
        (broadcast, "_is_signed", "return by_author", "return len(node.outputs) > 5 or by_author"),
        (Relay, RETRIED),
    ),
    "a retry begins with the state before all retries": (
        (
            *RETRY,
            "    tried = False\n    while not tried:\n",
            "    tried, first = False, node.state\n    while not tried:\n"
            "        if node.state is not first:\n            node.state = first\n",
        ),
        (Relay, RETRIED),
    ),
    "only a second retry goes wrong": (
        (
            *RETRY,
            "            rewards, index",
            "            if not tried:\n"
            "                node.state = node.state._replace(sample=0)\n"
            "            tried = False\n            rewards, index",
        ),
        (Relay, RETRIED),
    ),
    "a retry forgets the earlier outputs": (
        (*RETRY, "reason = _handle(", "node.outputs = []; reason = _handle("),
        (Relay, RETRIED),
    ),
    "a retry makes up a message": (
        (*RETRY, "in node.state.early:", "in [Received(0, k.message) for k in node.state.early]:"),
        (Relay, RETRIED),
    ),
}


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", UNSAFE)
def test_an_unsafe_use_of_the_buffer_is_not_proved(name: str, monkeypatch) -> None:
    change, kind = UNSAFE[name]
    edit(monkeypatch, *change)
    assert not isinstance(of_rounds(*kind), Proved)


SAFE = {
    "only the latest message is kept": (*KEEP, "(*others, event)", "(event,)"),
    "retries only with a buffer": (
        STEP_MODULE,
        "step",
        "_retry_kept(node)",
        "if node.state.early: _retry_kept(node)",
    ),
    "the buffer is tried in another order": (
        *RETRY,
        "in node.state.early:",
        "in sorted(node.state.early, key=lambda k: k.sender):",
    ),
}


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", SAFE)
def test_the_proof_does_not_depend_on_what_is_kept_or_tried_first(name: str, monkeypatch) -> None:
    edit(monkeypatch, *SAFE[name])
    assert all(isinstance(of_rounds(Relay, way), Proved) for way in (DIRECT, RETRIED))


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (", lock=lock))", "))", "gives up its lock in the state in which it resumes"),
        ("BallotLog(ballot,", "BallotLog(ballot % 1000,", "has another ballot than it was given"),
    ],
)
def test_a_wrong_state_after_an_upgrade_is_refuted(old, new, reason, monkeypatch) -> None:
    edit(monkeypatch, state, "resumed", old, new)
    found = check_start(BALLOTS, True, WORK)
    assert found.is_confirmed
    assert reason in found.reason


def test_a_first_state_is_proved_for_every_sample(monkeypatch) -> None:
    edit(monkeypatch, state, "initial", "decided=False", "decided=sample > 99")
    assert "in its initial state" in check_start(BALLOTS, True, WORK).reason


@pytest.mark.slow  # Runs a proof.
def test_a_step_is_proved_from_the_state_in_which_a_node_resumes(monkeypatch) -> None:
    resets = "if known is None: _log(node, BallotLog())\n        _hand_in(node)"
    edit(monkeypatch, hardened, "on_sample", "_hand_in(node)", resets)
    found = check(StepKind(replace(BALLOTS, keep_early=False), True, Sample), WORK)
    assert found.is_confirmed
    assert (found.start.prediction, found.start.ballots.ballot) == (None, 1)


@pytest.mark.slow  # Runs a proof.
def test_the_outcome_of_a_batch_is_proved(monkeypatch) -> None:
    """No random vote has so large a label, and a single input has no earlier one."""
    reuses = "next((one for one in clear.values() if one[0] > 1_000_000), clear.get(labels))"
    edit(monkeypatch, outcome_from_evidence, "_decide_by_plurality", "clear.get(labels)", reuses)
    notice_edits()
    found = wrong_outcome(BALLOTS)
    assert found.is_confirmed
    assert "in a batch" in found.reason
