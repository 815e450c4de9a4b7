"""The conformance check passes the shipped rules, and refutes unsafe edits."""

import sys
from dataclasses import replace

import pytest

from poqi.checking.scope import Scope
from poqi.checking.scope_text import tabulate_scope
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.conformance.check import forbidden_step, wrong_outcome
from poqi_checker.poqi_protocol.conformance.explanation import proved_of_the_code, step_in_words
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.refutation import check
from poqi_checker.poqi_protocol.conformance.start import check_start
from poqi_checker.poqi_protocol.conformance.votes import in_all_votes
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core import Config
from poqi_core.messages import quoted_signatures, valid_evidence
from poqi_core.messages.events import BallotTimeOut, RoundEnded
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
    Relay,
)
from poqi_core.node import message_validity, state
from poqi_core.protocols import broadcast, hardened, median, outcome_from_evidence, plurality
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.step import step
from tests.checker.helpers.edited_functions import edit
from tests.selection import as_slow
from tests.soaking import in_soak

BALLOTS = Config(4, 1, HARDENED)
ROUNDS = Config(4, 2, SYNCHRONOUS)
WORK = 10**9


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    yield
    monkeypatch.undo()
    notice_edits()


def of_steps(config, form, is_retry=False, agrees=True):
    return check(StepKind(config, agrees, form, is_retry), WORK)


def refutation(found) -> str:
    assert found.is_confirmed, found.reason
    return step_in_words(found)


@pytest.mark.parametrize(
    "config",
    [
        Config(3, 1, SYNCHRONOUS),
        *as_slow(  # Each runs a further proof.
            BALLOTS,
            Config(1, 0, HARDENED),
            Config(1, 0, SYNCHRONOUS),
            Config(100, 33, HARDENED),
        ),
        *in_soak(Config(40, 19, SYNCHRONOUS), *(Config(n, 1, HARDENED) for n in (5, 6, 7))),
    ],
    ids=lambda config: f"{config.readings.agree_on}-{config.nodes}",
)
def test_the_shipped_rules_keep_to_their_proof(config: Config) -> None:
    assert forbidden_step(config) is None


def test_the_thresholds_are_checked_for_more_nodes_than_are_proved(monkeypatch) -> None:
    rounds = property(lambda config: min(4, config.faults + 1))
    monkeypatch.setattr(Config, "broadcast_rounds", rounds)
    found = forbidden_step(Config(41, 4, SYNCHRONOUS))
    assert "waits for 4 rounds, where the proof needs 5" in step_in_words(found)


def test_a_quorum_of_2f_plus_1_is_refused_beyond_the_proved_size(monkeypatch) -> None:
    """With seven nodes, which stand in, 2f+1 is a quorum."""
    config = Config(14, 2, HARDENED)
    edit(monkeypatch, valid_evidence, "is_quorum", "config.quorum", "2 * config.faults + 1")
    assert "takes 8 signers for a proof or a lock" in step_in_words(forbidden_step(config))
    monkeypatch.setattr(Config, "quorum", property(lambda config: 2 * config.faults + 1))
    found = forbidden_step(Config(14, 2, HARDENED))
    assert "waits for 5 signers in a quorum, where the proof needs 9" in step_in_words(found)


@pytest.mark.slow  # Runs a proof.
def test_the_check_fails_if_an_action_is_never_taken(monkeypatch) -> None:
    edit(
        monkeypatch, hardened, "_count_prepare", "prepares.bit_count() < node.config.quorum", "True"
    )
    notice_edits()
    assert "never takes the action commit" in step_in_words(forbidden_step(Config(2, 0, HARDENED)))


@pytest.mark.slow  # Runs a proof.
def test_a_relay_whose_signatures_are_not_verified_is_refused(monkeypatch) -> None:
    edit(monkeypatch, quoted_signatures, "quoted", "in nodes_of(signers)", "in [prediction.node]")
    assert "that `quoted` omits" in refutation(of_steps(ROUNDS, Relay))


SENDS = "node.send(Relay(state.node, prediction, signers), but=author)"


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    "sends",
    [
        SENDS.replace(", but=author", ""),
        f"{SENDS}; {SENDS}",
        "[node.send(Relay(state.node, prediction, signers), only=peer) "
        "for peer in range(node.config.nodes) if not signers >> peer & 1]",
    ],
    ids=["to more nodes", "twice", "to those who have not signed"],
)
def test_a_harmless_relay_keeps_the_proof(sends: str, monkeypatch) -> None:
    edit(monkeypatch, broadcast, "on_message", SENDS, sends)
    assert of_steps(ROUNDS, Relay).actions == {"relay"}


CHANGE = "_change_ballot(node, event.ballot + 1)"
UNSAFE_BALLOTS = {
    "a retry limit": (
        (hardened, "on_time_out", CHANGE, f"settle(node, ()) if event.ballot == 999 else {CHANGE}"),
        BallotTimeOut,
        "decides invalid evidence",
    ),
    "a lock of the next ballot is overlooked": (
        (
            hardened,
            "_respects_locks",
            "_ballot_of(change.lock) <= ballot",
            "_ballot_of(change.lock) <= ballot + (ballot >= 0)",
        ),
        Proposal,
        "of prepare-locked that a quorum has changed to this ballot, and reports no later lock",
    ),
    "a node is in evidence twice": (
        (valid_evidence, "is_valid_evidence", "one < other", "one <= other"),
        DecisionProof,
        "proof with signatures that it has not seen",
    ),
    "locks are ignored from ballot 2N on": (
        (
            hardened,
            "_on_proposal",
            "if message.ballot and",
            "if 0 < message.ballot < 2 * config.nodes and",
        ),
        Proposal,
        "condition of prepare-",
    ),
    "a vote that is only stored": (
        (
            hardened,
            "_count_prepare",
            "_replace(prepares=prepares)",
            "_replace(prepares=prepares, commits=1 << node.id)",
        ),
        EvidencePrepare,
        "of commit that a quorum has prepared",
    ),
    "any lock will do": (
        (
            hardened,
            "_respects_locks",
            "_ballot_of(change.lock) <= ballot",
            "not change.lock or ballot >= 0",
        ),
        Proposal,
        "of prepare-locked that a quorum has changed to this ballot, and reports no later lock",
    ),
    "a second prepare": (
        (hardened, "_on_proposal", "log.candidate is not None", "False"),
        Proposal,
        "that it has prepared nothing in this ballot",
    ),
    "a lock on other evidence": (
        (hardened, "_on_proposal", "lock.evidence == message.evidence and ", ""),
        Proposal,
        "condition of prepare-",
    ),
    "only invalid evidence": (
        (hardened, "_on_proposal", "not is_valid_evidence", "is_valid_evidence"),
        Proposal,
        "invalid evidence",
    ),
    "a lock is a signer short": (
        (
            hardened,
            "_is_lock",
            "is_quorum(node.config, lock.signers)",
            "lock.signers.bit_count() > 1",
        ),
        BallotChange,
        "an invalid lock",
    ),
    "the first lock stays": (
        (hardened, "_count_prepare", "lock=lock", "lock=log.lock or lock"),
        EvidencePrepare,
        "keeps no lock",
    ),
    "a lock is not reported": (
        (hardened, "_change_ballot", "ballot, log.lock)", "ballot, None)"),
        BallotTimeOut,
        "of change-free that it has committed nothing in earlier ballots",
    ),
    "a commit comes a prepare early": (
        (hardened, "_count_prepare", "< node.config.quorum", "< node.config.quorum - 1"),
        EvidencePrepare,
        "of commit that a quorum has prepared the evidence in this ballot",
    ),
    "a vote for other evidence counts": (
        (hardened, "_prepared", "candidate.evidence == message.evidence", "True"),
        EvidenceCommit,
        "signature",
    ),
    "an earlier sample counts": (
        (hardened, "on_message", "message.sample != state.sample", "message.sample > state.sample"),
        EvidenceCommit,
        "signature",
    ),
    "a proof names a node that does not exist": (
        (valid_evidence, "is_quorum", " and signers >> config.nodes == 0", ""),
        DecisionProof,
        "proof with signatures that it has not seen",
    ),
    "anybody can be the author": (
        (message_validity, "reason_to_ignore", "author(message) != sender", "False"),
        EvidenceCommit,
        "",
    ),
    "the ballots outlast their sample": (
        (state, "waiting_for", "ballots=NO_BALLOTS", "ballots=state.ballots"),
        DecisionProof,
        "",
    ),
    "a decision is not reported": (
        (outcome_from_evidence, "settle", "node.outputs += outcome.facts", "pass"),
        DecisionProof,
        "reports other results",
    ),
    "the commits of a proof are not verified": (
        (quoted_signatures, "quoted", "in nodes_of(message.signers)", "in ()"),
        DecisionProof,
        "with signatures that it has not seen",
    ),
    "a step raises": (
        (hardened, "_hand_in", "_own_label(node)", "1 // 0"),
        BallotTimeOut,
        "raises ZeroDivisionError",
    ),
}
UNSAFE_BROADCASTS = {
    "a relay drops signatures": (
        ("on_message", "message.signers | 1", "1 << author | 1"),
        "does not relay",
    ),
    "a relay is not signed": (("on_message", " | 1 << state.node", ""), "does not relay"),
    "a signer short": (("_is_signed", "bit_count() >=", "bit_count() + 1 >="), ""),
    "a signer more": (("_is_signed", "bit_count() >=", "bit_count() >"), "does not"),
    "the author need not sign": (("_is_signed", "by_author and ", ""), ""),
    "an earlier sample counts": (("_misplaced", "sample != ", "sample > "), ""),
    "a round is skipped": (("on_timer", "log.round + 1", "log.round + 2"), "one by one"),
    "other evidence": (("on_timer", "log.accepted", "log.accepted[1:]"), "does not settle on"),
}


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", UNSAFE_BALLOTS)
def test_an_unsafe_edit_of_the_ballots_is_refuted(name: str, monkeypatch) -> None:
    change, form, reason = UNSAFE_BALLOTS[name]
    edit(monkeypatch, *change)
    assert reason in refutation(of_steps(BALLOTS, form))


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", UNSAFE_BROADCASTS)
def test_an_unsafe_edit_of_the_broadcast_is_refuted(name: str, monkeypatch) -> None:
    change, reason = UNSAFE_BROADCASTS[name]
    edit(monkeypatch, broadcast, *change)
    assert reason in refutation(of_steps(ROUNDS, RoundEnded if change[0] == "on_timer" else Relay))


UNSAFE_OUTCOMES = {
    "a poor voter does not count": (
        (
            plurality,
            "plurality",
            "Counter(labels)",
            "Counter(one for one, held in zip(labels, rewards) if held > 99)",
        ),
        HARDENED,
    ),
    "a tie needs no support": (
        (
            plurality,
            "plurality",
            "votes < max(1, support)",
            "votes < max(1, support * (votes > rival_votes))",
        ),
        HARDENED,
    ),
    "a label beyond a million always wins": (
        (plurality, "plurality", "count == votes}", "count == votes or label > 1_000_000}"),
        HARDENED,
    ),
    "the largest number wins": (
        (median, "median_label", "(found.low + found.high) // 2", "max(labels)"),
        replace(HARDENED, outcome="median"),
    ),
}


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("name", UNSAFE_OUTCOMES)
def test_an_unsafe_edit_of_the_outcome_is_refuted(name: str, monkeypatch) -> None:
    change, readings = UNSAFE_OUTCOMES[name]
    config = Config(4, 1, readings)
    assert isinstance(in_all_votes(config, 3, 0, WORK), Proved)
    edit(monkeypatch, *change)
    assert "for the evidence" in refutation(in_all_votes(config, 3, 0, WORK))


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("votes", [3, 4])
def test_the_outcome_is_proved_for_each_number_of_votes(votes: int, monkeypatch) -> None:
    """No random vote has so large a label, so only the proof for that many votes can find it."""
    wins = f"count == votes or (label > 1_000_000 and len(labels) == {votes})}}"
    edit(monkeypatch, plurality, "plurality", "count == votes}", wins)
    notice_edits()
    assert "for the evidence" in refutation(wrong_outcome(BALLOTS))


@pytest.mark.slow  # Runs a proof.
def test_python_outside_the_subset_is_named_with_its_line(monkeypatch) -> None:
    edit(monkeypatch, hardened, "_repeat_messages", "    log = ", "    import os\n    log = ")
    found = of_steps(BALLOTS, BallotTimeOut)
    assert not found.is_confirmed
    assert (
        f"{hardened._repeat_messages.__code__.co_filename}, line 4, where it uses" in found.reason
    )


@pytest.mark.slow  # Runs a proof.
def test_a_replaced_function_is_read_and_not_its_file(monkeypatch) -> None:
    monkeypatch.setattr(hardened, "is_quorum", lambda config, signers: signers == 1)
    assert "quorum has committed" in refutation(of_steps(BALLOTS, DecisionProof))


@pytest.mark.slow  # Runs a proof.
def test_a_mistake_in_the_retry_of_kept_messages_is_refuted(monkeypatch) -> None:
    module, kept = sys.modules[step.__module__], replace(BALLOTS, keep_early=True)
    restores = "state = node.state; reason = _handle(node, kept); node.state = state"
    edit(monkeypatch, module, "_retry_kept", "reason = _handle(node, kept)", restores)
    assert "as it retries" in refutation(of_steps(kept, DecisionProof, is_retry=True))


@pytest.mark.slow  # Runs a proof.
def test_an_initial_state_must_have_its_declared_types(monkeypatch) -> None:
    assert isinstance(check_start(BALLOTS, True, WORK), Proved)
    edit(monkeypatch, state, "initial", "opened=view", "opened=None")
    assert "not of its declared type" in refutation(check_start(BALLOTS, True, WORK))


@pytest.mark.slow  # Runs a proof.
def test_the_printed_events_lead_to_the_forbidden_step(monkeypatch) -> None:
    edit(monkeypatch, *UNSAFE_BALLOTS["the first lock stays"][0])
    found = of_steps(BALLOTS, EvidencePrepare)
    node = found.start
    assert node.prediction is None
    for event in found.events:
        node, _ = step(BALLOTS, node, event)
    assert node.ballots.candidate.committed
    assert node.ballots.lock.ballot < node.ballots.ballot
    assert len(step_in_words(found).splitlines()) == 1 + len(found.events)


@pytest.mark.slow  # Runs a proof.
def test_a_rule_about_progress_alone_keeps_the_proof(monkeypatch) -> None:
    edit(monkeypatch, hardened, "_follow_others", "len(later) >= enough", "False")
    assert of_steps(BALLOTS, BallotChange).actions == set()


def backwards(config: Config, sample: int, ballot: int) -> int:
    return -ballot % config.nodes


@pytest.mark.slow  # Runs a proof.
def test_another_order_of_leaders_keeps_the_proof(monkeypatch) -> None:
    """With this remainder z3 would not end, if it knew more than its range."""
    monkeypatch.setattr(Config, "leader", backwards)
    kind = StepKind(replace(BALLOTS, keep_early=True), True, BallotChange, is_retry=True)
    assert isinstance(check(kind, WORK // 30), Proved)


@pytest.mark.slow  # Runs a proof.
def test_a_search_of_one_sample_needs_no_locks_but_separate_samples(monkeypatch) -> None:
    config = replace(BALLOTS, readings=replace(HARDENED, lock="none"))
    assert isinstance(of_steps(config, Proposal, agrees=False), Proved)
    assert refutation(of_steps(config, Proposal))
    edit(monkeypatch, *UNSAFE_BALLOTS["an earlier sample counts"][0])
    assert refutation(of_steps(config, EvidenceCommit, agrees=False))


@pytest.mark.slow  # Runs a proof.
def test_a_size_that_takes_too_much_work_gives_way_to_a_smaller_one(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    steps = f"{check.__module__}.check"
    monkeypatch.setattr(steps, lambda kind, _: check(kind, WORK if kind.config.nodes < 8 else 1))
    assert forbidden_step(config := Config(9, 3, SYNCHRONOUS)) is None
    assert " at N=7, for all rounds" in proved_of_the_code(config)
    monkeypatch.setattr(steps, lambda kind, _: check(kind, 1))
    assert not forbidden_step(Config(3, 0, SYNCHRONOUS, proofs=1)).is_confirmed


def test_no_proof_is_used_if_the_time_ends_during_the_check(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    found = answer(
        Question(6, 0, HARDENED, network="lossy", losses=1, samples=1), Limits(seconds=0)
    )
    assert (found.verdict.value, found.exhausted) == ("undetermined", Resource.SECONDS)
    assert not found.rests_on_proof


@pytest.mark.slow  # Runs a proof.
def test_the_line_and_a_remedy_are_told_before_any_random_run(monkeypatch) -> None:
    told = []

    def first_run(*_):
        told.append("a run")
        raise KeyboardInterrupt

    edit(monkeypatch, broadcast, "_is_signed", "    signers = ", "    import os\n    signers = ")
    monkeypatch.setattr(RandomRuns, "play", first_run)
    question = Question(
        5, 1, SYNCHRONOUS, "rounds", properties=properties_named(["agreement"]), samples=1
    )
    answer(question, Limits(), lambda progress: told.append(progress.notice))
    notice = next(filter(None, told))
    assert "line 7, where it uses the syntax Import; move the import to the top" in notice
    assert told.index(notice) < told.index("a run")


@pytest.mark.slow  # Runs a proof.
def test_above_ten_nodes_the_scope_draws_no_conclusion() -> None:
    """``test_broadcast_in_rounds.py`` has the real answer for seven nodes, and shares its proof."""

    def scope(nodes):
        asked = properties_named(["evidence-agreement"])
        question = Question(nodes, 3, SYNCHRONOUS, "rounds", properties=asked, samples=1)
        holds = PropertyResult("evidence-agreement", Verdict.HOLDS, method=CheckMethod.PROOF)
        found = replace(unanswered(question, None), results=(holds,))
        return " ".join(tabulate_scope(Scope("synchronous", question, found)).split())

    assert "; so it is the broadcast of Dolev and Strong" in scope(7)
    assert "; so " not in scope(11)
    assert "trusted it is assumed that the code keeps to the proof at N=11 too" in scope(11)
