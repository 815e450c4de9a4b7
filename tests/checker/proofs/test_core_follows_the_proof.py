"""The link between the proofs and the code passes the shipped rules, and refuses unsafe edits."""

from dataclasses import replace

import pytest
from edited_functions import edit

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.conformance.ballots import BallotModel
from poqi_checker.poqi_protocol.conformance.broadcast import BroadcastModel
from poqi_checker.poqi_protocol.conformance.explanation import step_in_words
from poqi_checker.poqi_protocol.conformance.exploration import SAMPLES, first_forbidden_step
from poqi_checker.poqi_protocol.conformance.guards import GUARDS
from poqi_checker.poqi_protocol.conformance.link import forbidden_step
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.question import Question
from poqi_core import Config
from poqi_core.messages import quoted_signatures, valid_evidence
from poqi_core.node import message_validity, state
from poqi_core.protocols import broadcast, hardened, outcome_from_evidence
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.step import step

BALLOTS = Config(4, 1, HARDENED, samples=SAMPLES)
ROUNDS = Config(7, 2, SYNCHRONOUS, samples=SAMPLES)


@pytest.mark.slow
def test_the_bounds_reach_every_action_of_the_model() -> None:
    model = BallotModel(BALLOTS, 2, 1)
    assert first_forbidden_step(model) is None
    assert model.actions == set(GUARDS) - {"certify"}  # No single node takes that one.


@pytest.mark.parametrize(
    "config",
    [
        BALLOTS,
        Config(3, 1, SYNCHRONOUS),
        Config(1, 0, HARDENED),
        Config(1, 0, SYNCHRONOUS),
        pytest.param(replace(BALLOTS, proofs=2), marks=pytest.mark.slow),
        pytest.param(Config(40, 19, SYNCHRONOUS), marks=pytest.mark.long),
        pytest.param(Config(100, 33, HARDENED), marks=pytest.mark.slow),
        *(pytest.param(Config(n, 1, HARDENED), marks=pytest.mark.long) for n in (5, 6, 7)),
    ],
    ids=lambda config: f"{config.readings.agree_on}-{config.nodes}-{config.proofs}",
)
def test_the_shipped_rules_keep_to_their_proof(config: Config) -> None:
    assert forbidden_step(config) is None


def test_the_thresholds_are_checked_for_more_nodes_than_are_explored(monkeypatch) -> None:
    rounds = property(lambda config: min(4, config.faults + 1))
    monkeypatch.setattr(Config, "broadcast_rounds", rounds)
    found = forbidden_step(Config(9, 4, SYNCHRONOUS))
    assert "waits for 4 rounds, where the proof needs 5" in step_in_words(found)


def test_a_quorum_of_2f_plus_1_is_refused_for_eight_nodes(monkeypatch) -> None:
    """With seven nodes, which the link explores, 2f+1 is a quorum."""
    config = Config(8, 2, HARDENED)
    edit(monkeypatch, valid_evidence, "is_quorum", "config.quorum", "2 * config.faults + 1")
    assert "takes 5 signers for a proof or a lock" in step_in_words(forbidden_step(config))
    monkeypatch.setattr(Config, "quorum", property(lambda config: 2 * config.faults + 1))
    found = forbidden_step(Config(8, 2, HARDENED))
    assert "waits for 5 signers in a quorum, where the proof needs 6" in step_in_words(found)


def test_the_link_fails_if_it_has_not_seen_an_action(monkeypatch) -> None:
    edit(
        monkeypatch, hardened, "_count_prepare", "prepares.bit_count() < node.config.quorum", "True"
    )
    notice_edits()
    assert "never takes the action commit" in step_in_words(forbidden_step(Config(2, 0, HARDENED)))


def test_the_link_takes_every_action_if_evidence_needs_all_nodes(monkeypatch) -> None:
    monkeypatch.setattr(Config, "evidence_size", property(lambda config: config.nodes))
    model = BallotModel(replace(BALLOTS), 2, 1, 2)
    assert first_forbidden_step(model) is None
    assert {"prepare-first", "prepare-locked", "commit", "decide"} <= model.actions


def test_a_relay_whose_signatures_are_not_verified_is_refused(monkeypatch) -> None:
    edit(monkeypatch, quoted_signatures, "quoted", "in nodes_of(signers)", "in [prediction.node]")
    found = first_forbidden_step(BroadcastModel(ROUNDS, 1, 1))
    assert "which `quoted` omits" in step_in_words(found)


SENDS = "node.send(Relay(state.node, prediction, signers), but=author)"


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
    assert first_forbidden_step(BroadcastModel(Config(4, 1, SYNCHRONOUS, samples=3), 1, 1)) is None


def test_a_vote_that_is_only_stored_must_meet_its_guard_too(monkeypatch) -> None:
    early = "if prepares.bit_count() < node.config.quorum:\n"
    stores = early + "        candidate = candidate._replace(commits=1 << state.node)\n"
    edit(monkeypatch, hardened, "_count_prepare", early, stores)
    found = first_forbidden_step(BallotModel(BALLOTS, 2, 1))
    assert "has committed in sample 1, for which it has no signature" in step_in_words(found)


UNSAFE_BALLOTS = {
    "any lock will do": (
        (
            hardened,
            "_respects_locks",
            "_ballot_of(change.lock) <= ballot",
            "not change.lock or ballot >= 0",
        ),
        "of prepare-locked that a quorum has changed to this ballot, and reports no later lock",
    ),
    "a second prepare": (
        (hardened, "_on_proposal", "log.candidate is not None", "False"),
        "that it has prepared nothing in this ballot",
    ),
    "a lock on other evidence": (
        (hardened, "_on_proposal", "lock.evidence == message.evidence and ", ""),
        "of prepare-free that a quorum has changed to this ballot, and reports no lock",
    ),
    "only invalid evidence": (
        (hardened, "_on_proposal", "not is_valid_evidence", "is_valid_evidence"),
        "of prepare-first that the evidence is valid",
    ),
    "a lock is a signer short": (
        (hardened, "_is_lock", "is_quorum(node.config, lock.signers)", "lock.signers > 0"),
        "stores an invalid lock",
    ),
    "the first lock stays": (
        (hardened, "_count_prepare", "lock=lock", "lock=log.lock or lock"),
        "keeps no lock",
    ),
    "a lock is not reported": (
        (hardened, "_change_ballot", "ballot, log.lock)", "ballot, None)"),
        "of change-free that it has committed nothing in earlier ballots",
    ),
    "a commit comes a prepare early": (
        (hardened, "_count_prepare", "< node.config.quorum", "< node.config.quorum - 1"),
        "of commit that a quorum has prepared the evidence in this ballot",
    ),
    "a vote for other evidence counts": (
        (hardened, "_prepared", "candidate.evidence == message.evidence", "True"),
        "for which it has no signature",
    ),
    "an earlier sample counts": (
        (hardened, "on_message", "message.sample != state.sample", "message.sample > state.sample"),
        "signatures that it has not seen",
    ),
    "a proof names a node that does not exist": (
        (valid_evidence, "is_quorum", " and signers >> config.nodes == 0", ""),
        "without the commits of a quorum",
    ),
    "a node is in evidence twice": (
        (valid_evidence, "is_valid_evidence", "one < other", "one <= other"),
        "invalid evidence",
    ),
    "anybody can be the author": (
        (message_validity, "reason_to_ignore", "author(message) != sender", "False"),
        "for which it has no signature",
    ),
    "the ballots outlast their sample": (
        (state, "waiting_for", "ballots=NO_BALLOTS", "ballots=state.ballots"),
        "sets `ballots`",
    ),
    "a decision is not reported": (
        (outcome_from_evidence, "settle", "node.outputs += outcome.facts", "pass"),
        "reports other results",
    ),
    "no decision is taken": (
        (hardened, "_decide", "settle(node, evidence)", "pass"),
        "never finishes",
    ),
    "the commits of a proof are not verified": (
        (
            quoted_signatures,
            "quoted",
            "for signer in nodes_of(message.signers)",
            "for signer in ()",
        ),
        "with signatures that it has not seen",
    ),
    "a step raises": (
        (hardened, "_hand_in", "_own_label(node)", "1 // 0"),
        "raises ZeroDivisionError",
    ),
}
UNSAFE_BROADCASTS = {
    "a relay is not signed": (("on_message", " | 1 << state.node", ""), "where the proof needs"),
    "a relay drops signatures": (
        ("on_message", "message.signers | 1", "1 << author | 1"),
        "where the proof needs",
    ),
    "a signer short": (("_is_signed", "bit_count() >=", "bit_count() + 1 >="), "where the proof"),
    "a signer more": (("_is_signed", "bit_count() >=", "bit_count() >"), "ignores this"),
    "the author need not sign": (("_is_signed", "by_author and ", ""), "where the proof needs"),
    "an earlier sample counts": (("_misplaced", "sample != ", "sample > "), "where the proof"),
    "a round is skipped": (("on_timer", "log.round + 1", "log.round + 2"), "sets `broadcast`"),
    "a refused prediction is signed": (
        (
            "on_message",
            "        return Reason.TOO_FEW",
            "        node.send(Relay(node.id, prediction, 1 << node.id))\n"
            "        return Reason.TOO_FEW",
        ),
        "where the proof needs",
    ),
    "other evidence": (("on_timer", "log.accepted", "log.accepted[1:]"), "does not settle on"),
}


@pytest.mark.parametrize("name", UNSAFE_BALLOTS)
def test_an_unsafe_edit_of_the_ballots_is_refused(name: str, monkeypatch) -> None:
    change, reason = UNSAFE_BALLOTS[name]
    edit(monkeypatch, *change)
    found = first_forbidden_step(BallotModel(BALLOTS, 2, 1))
    assert reason in step_in_words(found)


@pytest.mark.parametrize("name", UNSAFE_BROADCASTS)
def test_an_unsafe_edit_of_the_broadcast_is_refused(name: str, monkeypatch) -> None:
    change, reason = UNSAFE_BROADCASTS[name]
    edit(monkeypatch, broadcast, *change)
    assert reason in step_in_words(first_forbidden_step(BroadcastModel(ROUNDS, 1, 1)))


def test_the_printed_events_lead_to_the_forbidden_step(monkeypatch) -> None:
    edit(monkeypatch, *UNSAFE_BALLOTS["the first lock stays"][0])
    found = first_forbidden_step(BallotModel(BALLOTS, 1, 1))
    node = found.start
    for event in found.events:
        node, _ = step(BALLOTS, node, event)
    assert node.ballots.candidate.committed
    assert node.ballots.lock.ballot < node.ballots.ballot
    assert len(step_in_words(found).splitlines()) == 1 + len(found.events)


@pytest.mark.slow
def test_a_rule_about_progress_alone_keeps_the_proof(monkeypatch) -> None:
    edit(monkeypatch, hardened, "_follow_others", "len(later) >= enough", "False")
    assert first_forbidden_step(BallotModel(BALLOTS, 1, 1)) is None


def test_a_search_of_one_sample_needs_no_locks_but_separate_samples(monkeypatch) -> None:
    config = replace(BALLOTS, readings=replace(HARDENED, lock="none"))
    assert first_forbidden_step(BallotModel(config, 1, 1, 2, agrees=False)) is None
    edit(monkeypatch, *UNSAFE_BALLOTS["an earlier sample counts"][0])
    assert first_forbidden_step(BallotModel(config, 1, 1, 2, agrees=False)) is not None


def test_no_proof_is_used_if_the_time_ends_during_the_link(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    found = answer(Question(6, 0, HARDENED, network="lossy", losses=1), Limits(seconds=0))
    assert (found.verdict.value, found.exhausted) == ("undetermined", Resource.SECONDS)
    assert not found.rests_on_proof
