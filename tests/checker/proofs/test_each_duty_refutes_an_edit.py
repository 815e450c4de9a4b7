"""Each duty refutes an edit of the code, in the formula of just the kind of event concerned.

That the shipped rules miss none is in ``tests/checker/questions/test_partial_synchrony.py``.
"""

import inspect
import re
import sys

import pytest

from poqi_checker.poqi_protocol.conformance import duty_check, summaries
from poqi_checker.poqi_protocol.conformance.buffer_duties import check_buffer
from poqi_checker.poqi_protocol.conformance.check import missed_duty
from poqi_checker.poqi_protocol.conformance.concrete_checks import refused_label, wrong_first_state
from poqi_checker.poqi_protocol.conformance.kinds import BufferKind, Proved, StepKind
from poqi_checker.poqi_protocol.conformance.retry_duties import check_retries
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.symbolic.solver import Solver
from poqi_core import Config
from poqi_core.messages.events import BallotCollectionClosed as Closed
from poqi_core.messages.events import BallotTimeOut as TimeOut
from poqi_core.messages.events import Sample
from poqi_core.messages.message_types import BallotChange as Change
from poqi_core.messages.message_types import DecisionProof as Proof
from poqi_core.messages.message_types import EvidenceCommit as Commit
from poqi_core.messages.message_types import EvidencePrepare as Prepare
from poqi_core.messages.message_types import Proposal, Relay, SignedPrediction, ViewChange
from poqi_core.node import early_messages, message_validity, state
from poqi_core.protocols import hardened
from poqi_core.readings import HARDENED
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.every_duty import all_duties

STEP = sys.modules["poqi_core.step"]
WORK = 10**9
FOUR = Config(4, 1, HARDENED, keep_early=True, proofs=1)
TWO = Config(2, 0, HARDENED, keep_early=True, proofs=1)
FOREIGN = Relay | ViewChange


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


def rule(event_type, function, old, new, module=hardened, config=TWO):
    return config, event_type, (module, function, old, new)


SENDS_CHANGE = "node.send(BallotChange(node.id, node.state.sample, log.ballot, log.lock))"
STALE = "return Reason.STALE  #"


def repeating(change, config=TWO):
    """Return an edit by which a node also makes ``change`` to its state as it repeats messages."""
    new = f"{SENDS_CHANGE}; node.state = node.state._replace({change})"
    return rule(TimeOut, "_repeat_messages", SENDS_CHANGE, new, config=config)


OF_THE_MODEL = {
    "run its ballot's timer exactly from when a quorum has entered": rule(
        Change, "has_begun", ">= config.quorum", "> config.quorum", state
    ),
    "follow f+1 nodes to a later ballot": rule(Change, "_follow_others", ">= enough", "> enough"),
    "count its own ballot change": rule(TimeOut, "_change_ballot", "changes=changes, ", ""),
    "commit on a quorum of prepares": rule(Prepare, "_count_prepare", "() < node", "() <= node"),
    "decide on a quorum of commits": rule(Commit, "_count_commit", "() >= node", "() > node"),
    "begin a later sample afresh": rule(Proof, "waiting_for", "ballots=NO_BALLOTS,", "", state),
    "stay in its sample until it decides, and never return to a ballot": rule(
        TimeOut, "on_time_out", "event.ballot + 1", "(event.ballot + 1) % 256"
    ),
    "take its input and keep it": rule(
        Sample, "on_sample", "if not is_label", "if event.prediction == -1 or not is_label"
    ),
    "decide on a valid proof": rule(
        Proof, "_on_decision_proof", "if not is_quorum", "if message.ballot or not is_quorum"
    ),
    "say that an early message waits": rule(Commit, "_prepared", "Reason.EARLY", "Reason.STALE"),
    "leave a ballot only on its timeout, or with f+1 nodes ahead": rule(
        TimeOut, "on_time_out", "event.ballot + 1", "event.ballot + 2"
    ),
    "begin a ballot afresh": rule(
        TimeOut, "_change_ballot", "lock=log.lock)", "lock=log.lock, candidate=log.candidate)"
    ),
    "collect its own prediction as the leader": rule(
        TimeOut, "_hand_in", "_collect(node, signed)", "pass"
    ),
    "leave a ballot on its timeout": rule(
        TimeOut, "on_time_out", "if begun:", "if begun and event.ballot < 10:"
    ),
    "restart its timers exactly when a quorum has entered its ballot": rule(
        Commit,
        "timers",
        "Closed(sample, ballot)",
        'Closed(sample, getattr(state.ballots.candidate, "commits", 0))',
    ),
    "keep what it has prepared or committed": rule(
        Commit,
        "_count_commit",
        "_replace(commits=commits)",
        "_replace(commits=commits, committed=False)",
        config=FOUR,
    ),
    "keep its lock and its own prediction until it prepares": repeating(
        "ballots=log._replace(lock=None)"
    ),
    "prepare only after a quorum has entered its ballot": rule(
        Closed, "_propose_if_enough", "< config.ballot_changes", "< 1"
    ),
    "prepare only what the leader has proposed": rule(
        Proposal,
        "_on_proposal",
        "message.leader != config.leader(message.sample, message.ballot)",
        "False",
        config=Config(3, 0, HARDENED, keep_early=True),
    ),
    "propose only after every honest node could report its lock": rule(
        SignedPrediction,
        "_propose_if_all_are_in",
        "len(_changes(log)) == nodes",
        "True",
        config=FOUR,
    ),
    "propose when it has heard enough": rule(
        Closed, "_propose_if_enough", "< config.ballot_changes", "<= config.ballot_changes"
    ),
    "prepare a justified proposal": rule(Proposal, "_respects_locks", "<= ballot", "< ballot"),
    "hold only ballot changes that it has got": repeating(
        "ballots=log._replace(changes=_with_change(log.changes, BallotChange(1, 0, 9, None)))"
    ),
    "keep a ballot change while it needs it": rule(
        TimeOut, "_change_ballot", "known.ballot >= ballot", "False", config=FOUR
    ),
    "take a valid ballot change": rule(
        Change, "_is_lock", "lock.ballot < ballot", "lock.ballot < min(ballot, 256)"
    ),
    "send its ballot change on each timeout": rule(
        TimeOut, "_repeat_messages", SENDS_CHANGE, "pass"
    ),
    "announce its new ballot": rule(
        TimeOut, "_change_ballot", "node.send(own)", "node.send(own, only=_leader(node))"
    ),
    "send its prediction to the new leader": rule(TimeOut, "_change_ballot", "_hand_in(node)", ""),
    "collect each prediction as the leader, and keep it": rule(
        SignedPrediction,
        "_on_signed_prediction",
        "signed.node == message.node",
        "signed.label == message.label",
    ),
    "send its prepare": rule(
        Proposal, "_prepare", "log.ballot, evidence))", "log.ballot, evidence), but=0)"
    ),
    "send its proposal": rule(
        Closed, "_propose_if_enough", "evidence, highest))", "evidence, highest), but=0)"
    ),
    "send its commit": rule(
        Prepare,
        "_count_prepare",
        "log.ballot, candidate.evidence))",
        "log.ballot, candidate.evidence), but=0)",
    ),
    "count each prepare until it commits": rule(
        Prepare, "_on_prepare", "candidate.committed or", "candidate.commits or"
    ),
    "count each commit": rule(
        Commit, "_on_commit", "if is_in", "if not candidate.committed or is_in"
    ),
    "note only answers that it was asked for": rule(
        Change, "_send_missed_proofs", "message.ballot)", "message.ballot + 1)"
    ),
    "answer a late node with the proof": rule(
        Change, "_send_missed_proofs", "answered > latest", "answered >= latest"
    ),
    "send only valid messages": rule(
        TimeOut, "_repeat_messages", "BallotChange(node.id", "BallotChange(0"
    ),
    "send messages only about its sample and ballot": rule(
        TimeOut, "_repeat_messages", "log.ballot, log.lock", "log.ballot + 1, log.lock"
    ),
    "report its own lock": rule(TimeOut, "_repeat_messages", "log.lock", "None"),
    "vote only for what it has prepared": rule(
        TimeOut,
        "_repeat_messages",
        SENDS_CHANGE,
        "node.send(EvidenceCommit(node.id, node.state.sample, log.ballot, log.collected))",
    ),
    "propose with the latest lock that it has heard of": rule(
        Closed, "_propose_if_enough", "max(locks", "min(locks"
    ),
    "keep the proof of its decision": rule(Proof, "_decide", "if kept:", "if kept and not ballot:"),
    "keep as many proofs as it is told to": repeating("proofs=()"),
}
"""A duty of the rules -> a size, a kind of event, and an edit that misses the duty there."""

BESIDE_THE_MODEL = {
    "hold only locks of a quorum": rule(
        Prepare, "_count_prepare", "evidence, prepares)", "evidence, prepares & 1)"
    ),
    "note answers only about samples that exist": repeating("answered=(Answered(0, -1, 0),)"),
    "drop the ballot changes that are over": rule(
        TimeOut, "_change_ballot", "known.ballot >= ballot", "True"
    ),
    "keep its proofs in order": rule(
        Proof, "_decide", "state.node, state.sample,", "state.node, state.sample + 9,"
    ),
    "ask for no second input": rule(Sample, "awaited_sample", "else None", "else 0", state),
    "keep only valid proofs": rule(Proof, "_decide", "evidence, signers)\n", "evidence, 1)\n"),
    "hold no prediction beyond the last sample": rule(
        Proof, "waiting_for", "prediction=None,", "", state
    ),
    "hold no evidence beyond the last sample": rule(
        Proposal,
        "_on_proposal",
        "not is_valid_evidence(config, message.sample, message.evidence)",
        "False",
    ),
    "answer with a reason or with None": rule(TimeOut, "on_time_out", STALE, "return True  #"),
    "change its state only with an output": rule(
        Commit, "_on_commit", "node.applies(Clause.COMMIT_LOG)", ""
    ),
    "leave alone an event that waits": rule(
        TimeOut, "on_time_out", "return Reason.FEW", "_repeat_messages(node); return Reason.FEW"
    ),
    "leave the buffer to step until it decides": repeating("early=()"),
    "let no message of another protocol wait": rule(
        FOREIGN, "reason_to_ignore", "Reason.NOT_BINDING", "Reason.EARLY", message_validity
    ),
}
"""The same for what the next move and the stand-in for the rules assume."""

OF_A_FIRST_STATE = {
    "ask for its input": (state, "awaited_sample", "return state.sample if", "return 1 if"),
    "run a ballot's collection and timeout": (
        hardened,
        "timers",
        "BallotCollectionClosed(",
        "BallotTimeOut(",
    ),
    "begin in ballot 0, with nothing heard": (
        state,
        "initial",
        "early=(),",
        "early=(), answered=(Answered(0, 0, 0),),",
    ),
    "keep the invariant of the proof of agreement": (
        state,
        "initial",
        "decided=False",
        "decided=True",
    ),
}

LEADERS = "let f+1 nodes lead any f+1 ballots in a row"
SAME_LEADERS = "choose the leader only by sample, ballot, view and rewards"
BUFFERS = "buffer an early message"
KEEPS = "keep a buffered message until it is handled"
RETRIES = "retry each buffered message"
OUTPUTS = "pass on every output of its rules"
HANDLES = "reason = _handle(node, event)"
LATEST = early_messages, "_others_if_latest_of_its_kind"


def after_the_rules(statement):
    return STEP, "step", HANDLES, f"{HANDLES}\n    {statement}"


OF_STEP = {
    "a cap": (
        Commit,
        (*LATEST, "if not has_valid", "if len(state.early) > 999 or not has_valid"),
        BUFFERS,
    ),
    "one sender hides another": (
        Commit,
        (*LATEST, " and kept.sender == event.sender", ""),
        BUFFERS,
    ),
    "the first stays": (Commit, (*LATEST, " and not _is_newer(message, known)", ""), BUFFERS),
    "a proof replaces votes": (
        Proof,
        (*LATEST, "if not replaces:", "if isinstance(known, DecisionProof):"),
        KEEPS,
    ),
    "a foreign message clears the buffer": (
        FOREIGN,
        after_the_rules(
            "if reason is Reason.NOT_BINDING: "
            "return node.state._replace(early=()), tuple(node.outputs)"
        ),
        KEEPS,
    ),
    "a foreign message is kept": (
        FOREIGN,
        after_the_rules("node.state = node.state._replace(early=(*node.state.early, event))"),
        "buffer only messages of its protocol",
    ),
    "no retry after a timer": (
        TimeOut,
        (STEP, "step", "_retry_kept(node)", "isinstance(event, Received) and _retry_kept(node)"),
        RETRIES,
    ),
    "no retry of a long buffer": (
        Commit,
        (STEP, "step", "_retry_kept(node)", "len(node.state.early) < 999 and _retry_kept(node)"),
        RETRIES,
    ),
    "many outputs are dropped": (
        TimeOut,
        after_the_rules("if len(node.outputs) > 99:\n        return node.state, ()"),
        OUTPUTS,
    ),
    "outputs without a change are dropped": (
        TimeOut,
        (STEP, "step", "if not node.outputs:", "if not node.outputs or node.state == state:"),
        OUTPUTS,
    ),
    "a state is dropped": (
        TimeOut,
        after_the_rules("node.state = state"),
        "pass on the state of its rules",
    ),
    "a timer expires twice": (
        TimeOut,
        after_the_rules(HANDLES),
        "give the rules its event once, and nothing else",
    ),
    "a message is echoed": (
        Commit,
        after_the_rules("node.send(event.message)"),
        "send messages only in its rules",
    ),
    "only a few are kept": (
        Commit,
        (early_messages, "keep_message", "_with_sender))", "_with_sender))[:999]"),
        "any length",
    ),
    "the search stops early": (
        Commit,
        (*LATEST, "if not replaces:", "if replaces:\n            break\n        else:"),
        "with break",
    ),
}
"""An edit of ``step`` around the rules -> a kind of event, the edit, and words of the refusal."""

OF_THE_RETRIES = {
    "a long buffer is dropped": (
        "not reason.waits:",
        "not reason.waits or len(node.state.early) > 999:",
        KEEPS,
    ),
    "a sender's messages go together": ("other != kept", "other.sender != kept.sender", KEEPS),
    "one pass": ("tried = False\n                break", "break", RETRIES),
    "no first pass": (
        "tried = False\n    while",
        "tried = len(node.state.early) > 999\n    while",
        RETRIES,
    ),
    "a pass stops at a later sample": ("continue", "break", RETRIES),
    "a pass returns": ("continue", "return", RETRIES),
    "a late ballot is skipped": (
        "if is_ahead",
        'if getattr(kept.message, "ballot", 0) > 99 or is_ahead',
        RETRIES,
    ),
    "a pass leaves out a sender": (
        "kept in node.state.early",
        "kept in [k for k in node.state.early if k.sender]",
        RETRIES,
    ),
    "a pass forgets its effect": (
        "                break",
        "                break\n        tried = True",
        RETRIES,
    ),
    "a handled message stays": (
        "other != kept",
        "other != kept or reason is Reason.STALE",
        "end its retries",
    ),
    "passes never end": ("        tried = True\n", "", "end its retries"),
    "another sender": (
        "_handle(node, kept)",
        "_handle(node, Received(0, kept.message))",
        "give the rules only buffered messages",
    ),
    "a number of passes": ("while not tried:", "for _ in range(999):", "another shape"),
    "the first messages": (
        "kept in node.state.early",
        "kept in node.state.early[:999]",
        "any length",
    ),
}

HARMLESS_RETRIES = {
    "a shortcut": (
        "    tried = False\n    while",
        "    if not node.state.early:\n        return\n    tried = False\n    while",
    ),
    "no break": ("                break", ""),
    "all are tried": ("is_ahead(node.state, kept.message)", "False"),
}


def test_each_duty_has_an_edit():
    assert {*OF_THE_MODEL, LEADERS, BUFFERS, KEEPS, RETRIES} == {*all_duties()}
    others = re.findall(r'Duty\(\s*"(.*?)"', inspect.getsource(summaries))
    assert {*BESIDE_THE_MODEL, *OF_A_FIRST_STATE, SAME_LEADERS} == {*others}


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("duty", OF_THE_MODEL | BESIDE_THE_MODEL)
def test_a_duty_of_the_rules_refutes_its_edit(duty, monkeypatch):
    config, event_type, change = (OF_THE_MODEL | BESIDE_THE_MODEL)[duty]
    edit(monkeypatch, *change)
    formula = duty_check.MoveFormula(StepKind(config, True, event_type))
    goals, _ = formula.goals_by_duty(*formula.transition())
    assert Solver(formula.premises(), WORK).model(goals[duty]) is not None


@pytest.mark.parametrize("duty", OF_A_FIRST_STATE)
def test_a_duty_of_the_first_state_refutes_its_edit(duty, monkeypatch):
    assert wrong_first_state(FOUR) is None
    edit(monkeypatch, *OF_A_FIRST_STATE[duty])
    assert duty in wrong_first_state(FOUR).reason


def always_node_0(config, sample, ballot):
    return 0


@pytest.mark.slow  # Runs a search.
def test_the_leaders_must_take_turns(monkeypatch):
    monkeypatch.setattr(Config, "leader", always_node_0)
    notice_edits()
    found = missed_duty(Config(4, 1, HARDENED))
    assert (found.reason, found.is_confirmed) == (f"misses its duty to {LEADERS}", True)


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("more", ["node.id", "len(node.state.proofs)", "node.state.opened"])
def test_all_nodes_must_choose_the_same_leaders(more, monkeypatch):
    edit(monkeypatch, hardened, "_leader", "node.state.sample", f"node.state.sample + {more}")
    found = duty_check.check_leaders(FOUR, WORK)
    assert (found.reason, found.is_confirmed) == (f"misses its duty to {SAME_LEADERS}", True)


def test_termination_is_about_all_labels(monkeypatch):
    assert refused_label(Config(4, 1, HARDENED)) is None
    monkeypatch.setattr("poqi_core.config.LARGEST_LABEL", 2**31 - 2)
    assert "ignores its input" in missed_duty(Config(4, 1, HARDENED)).reason


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", OF_STEP)
def test_a_duty_of_step_refutes_its_edit(name, monkeypatch):
    event_type, change, words = OF_STEP[name]
    edit(monkeypatch, *change)
    assert words in check_buffer(BufferKind(FOUR, event_type), WORK).reason


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", OF_THE_RETRIES)
def test_a_duty_of_the_retries_refutes_its_edit(name, monkeypatch):
    old, new, words = OF_THE_RETRIES[name]
    edit(monkeypatch, STEP, "_retry_kept", old, new)
    assert words in check_retries(FOUR, WORK).reason


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", HARMLESS_RETRIES)
def test_a_harmless_edit_of_the_retries_is_proved(name, monkeypatch):
    edit(monkeypatch, STEP, "_retry_kept", *HARMLESS_RETRIES[name])
    assert isinstance(check_retries(FOUR, WORK), Proved)


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("if node.outputs: return None", "reads node.outputs; only add to the outputs"),
        ("node.outputs = []", "replaces node.outputs"),
    ],
)
def test_the_rules_may_only_add_to_the_outputs(statement, words, monkeypatch):
    edit(
        monkeypatch,
        hardened,
        "on_time_out",
        "    misplaced = ",
        f"    {statement}\n    misplaced = ",
    )
    assert words in duty_check.check_moves(StepKind(TWO, True, TimeOut), WORK).reason
