"""Edits of ``hardened`` that use the rewards, or send less, get their verdicts."""

import json
import shlex
from random import Random

import pytest

import poqi
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.ballots import BallotAdversary
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol
from poqi_checker.poqi_protocol.conformance import check, refutation
from poqi_checker.poqi_protocol.conformance.concrete_checks import impure_function
from poqi_checker.poqi_protocol.conformance.duty_check import check_leaders
from poqi_checker.poqi_protocol.conformance.kinds import Proved, StepKind
from poqi_checker.poqi_protocol.conformance.liberties import (
    LIBERTIES,
    OTHER_LEADER,
    READS_REWARDS,
    UNSENT_COMMIT,
)
from poqi_checker.poqi_protocol.conformance.shipped import mentions_rewards
from poqi_checker.question import Question, properties_named
from poqi_core.config import Config
from poqi_core.messages.message_types import (
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.misbehaviour import convictions
from poqi_core.node.state import initial
from poqi_core.protocols import hardened, outcome_from_evidence
from poqi_core.readings import HARDENED
from tests.changed_cores import answered, copy_with, edit_file, run_with
from tests.checker.helpers.edited_functions import edit

FOUR, WORK = Config(4, 1, HARDENED), 10**9
ASK = "-n 4 -f 1 --profile hardened --samples 1 --property"
FILE = "protocols/hardened.py"

OWN_LEADER = "node.config.leader(node.state.sample, node.state.ballots.ballot)"
PROPOSER = "config.leader(message.sample, message.ballot)"
RANKING = "sorted(range(node.config.nodes), key=lambda peer: (-node.state.rewards[peer], peer))"
BY_RANK = f"{RANKING}[node.state.ballots.ballot % node.config.nodes]"
ASKS_THE_RULES = "leader_of(config, node.state, message.ballot)"
TO_THE_LEADER = "candidate.evidence))\n", "candidate.evidence), only=_leader(node))\n"


def lead(monkeypatch, expression):
    edit(monkeypatch, hardened, "_leader", OWN_LEADER, expression)
    edit(monkeypatch, hardened, "_on_proposal", PROPOSER, ASKS_THE_RULES)


def liberties_on_a_prepare():
    found = refutation.check(StepKind(FOUR, True, EvidencePrepare), WORK)
    return found.actions & {*LIBERTIES}


def test_blame_convicts_a_proposal_out_of_turn_only_if_it_alone_shows_that(monkeypatch):
    evidence = tuple(SignedPrediction(node, 1, 0) for node in range(4))
    signed = {node: [Proposal(node, 1, 2, evidence, None)] for node in range(4)}
    assert [one.node for one in convictions(FOUR, signed)] == [0, 1, 2]
    edit(monkeypatch, hardened, "_leader", "ballots.ballot", "ballots.ballot + 1")
    assert [one.node for one in convictions(FOUR, signed)] == [1, 2, 3]
    monkeypatch.undo()
    lead(monkeypatch, BY_RANK)
    assert [*convictions(FOUR, signed)] == []


def test_liars_propose_as_the_leaders_that_the_rules_name(monkeypatch):
    lead(monkeypatch, "(6 - node.state.ballots.ballot) % 7")
    (case,) = Question(7, 2, HARDENED, predictions=parse_patterns("AA?AAA?")).instances()
    random, state = Random(0), initial(case.config, 0)._replace(prediction=0)
    liars = BallotAdversary(case, Inputs(case, random, has_batches=False), random)
    liars.relent({0: state})
    proposals = [lie for lie in liars.lies(state) if isinstance(lie.message, Proposal)]
    assert {lie.sender for lie in proposals} == {6}


@pytest.mark.slow
def test_no_random_run_convicts_a_leader_by_reward(monkeypatch):
    lead(monkeypatch, BY_RANK)
    asked = properties_named(["blame-soundness", "agreement"])
    question = Question(4, 1, HARDENED, samples=3, properties=asked, drawn=True)
    runs = [random_run(question, 0, number) for number in range(10)]
    assert not any(drawn.violated for drawn in runs)
    assert any(drawn.decided == 3 for drawn in runs)


def test_the_choice_of_the_leader_must_be_pure(monkeypatch):
    assert impure_function(FOUR) is None
    lead(monkeypatch, f"({OWN_LEADER} + hash('salt')) % 4")
    assert "may differ in other processes" in impure_function(FOUR).reason


@pytest.mark.slow
def test_only_steps_that_name_the_rewards_get_long_runs(monkeypatch):
    edit(monkeypatch, outcome_from_evidence, "compute_outcome", "before.copy()", "[*before]")
    edit(monkeypatch, hardened, "_decide", "node.send(proof)", "node.send(proof, but=0)")
    assert not mentions_rewards(FOUR)
    lead(monkeypatch, BY_RANK)
    assert mentions_rewards(FOUR)


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("expression", "failure"),
    [
        (BY_RANK, None),
        (f"{RANKING}[0]", "lead any f+1 ballots in a row, with the rewards 1, 1, 1, 1"),
        (
            f"0 if node.state.rewards[0] > 5 else {BY_RANK}",
            "lead any f+1 ballots in a row, with the rewards",
        ),
        (f"{RANKING}[node.state.ballots.ballot]", "raises IndexError"),
    ],
)
def test_leaders_by_reward_must_take_turns_with_any_rewards(expression, failure, monkeypatch):
    lead(monkeypatch, expression)
    found = check_leaders(FOUR, WORK)
    assert isinstance(found, Proved) if failure is None else failure in found.reason


@pytest.mark.slow  # Runs a proof.
def test_the_proof_notes_each_liberty(monkeypatch):
    assert liberties_on_a_prepare() == set()
    lead(monkeypatch, f"{OWN_LEADER} + 0 * (node.state.rewards[0] > 1)")
    assert liberties_on_a_prepare() == {READS_REWARDS}
    monkeypatch.undo()
    lead(monkeypatch, "(node.state.view + node.state.ballots.ballot) % 4")
    assert liberties_on_a_prepare() == {OTHER_LEADER}
    monkeypatch.undo()
    edit(monkeypatch, hardened, "_count_prepare", *TO_THE_LEADER)
    assert liberties_on_a_prepare() == {UNSENT_COMMIT}


@pytest.mark.slow  # Runs a proof.
def test_a_node_may_count_only_a_commit_that_it_may_sign(monkeypatch):
    edit(
        monkeypatch,
        hardened,
        "_count_commit",
        "    if commits",
        "    commits |= 1 << node.id\n    if commits",
    )
    found = refutation.check(StepKind(FOUR, True, EvidenceCommit), WORK)
    assert found.is_confirmed
    assert "the condition of commit" in found.reason


@pytest.mark.slow  # Runs a proof.
def test_the_richest_node_may_lead_but_gets_no_certificate(monkeypatch):
    lead(monkeypatch, BY_RANK)
    found = poqi.check(4, 1, ["agreement"], profile="hardened", workers=1)
    assert found.holds
    assert "proof (z3)" in str(found)
    with pytest.raises(ValueError, match="reads the rewards outside of compute_outcome"):
        RepairedProtocol(4, 1, HARDENED)
    assert not check.treats_samples_alone(FOUR)


@pytest.mark.slow  # Runs a proof.
def test_another_winner_gets_no_certificate(monkeypatch):
    old = "[parts[node] for node in nodes]"
    edit(monkeypatch, outcome_from_evidence, "_decide_by_plurality", f"support, {old}", f"1, {old}")
    with pytest.raises(ValueError, match="cannot be certified"):
        RepairedProtocol(4, 1, HARDENED)


@pytest.mark.slow  # Checks an edited copy of the core.
def test_commits_may_go_to_the_leader_and_a_smaller_question_settles_termination(tmp_path):
    copy_with(tmp_path, FILE, ("node.send(EvidenceCommit(", *TO_THE_LEADER))
    found = answered(tmp_path, f"{ASK} agreement,termination")
    assert [one["verdict"] for one in found["results"]] == ["holds", "undetermined"]
    (smaller,) = found["follow_ups"]
    assert smaller["command"].endswith("--network rounds --fault silence --property termination")
    assert run_with(tmp_path, *shlex.split(smaller["command"]), "--workers", "1").status == 0


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_node_that_stops_resending_violates_termination(tmp_path):
    field = "\n\nclass BroadcastLog("
    copy_with(
        tmp_path, "node/state.py", ("class BallotLog", field, f"    resent: int = 0\n{field}")
    )
    counted = (
        "elif event.again and (log := node.state.ballots).resent < 5:\n"
        "        _log(node, log._replace(resent=log.resent + 1))"
    )
    edit_file(tmp_path, FILE, ("def on_time_out", "elif event.again:", counted))
    assert answered(tmp_path, f"{ASK} termination")["verdict"] == "violated"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_steps_that_read_rewards_are_played_for_six_samples(tmp_path):
    """A node that is well ahead of all others no longer hands in its prediction."""
    lazy = "    if node.reward > min(node.state.rewards) + 2:\n        return\n    node.applies("
    copy_with(tmp_path, FILE, ("def _hand_in", "    node.applies(", lazy))
    (result,) = answered(tmp_path, "-n 4 -f 1 --profile hardened --property termination")["results"]
    assert result["summary"] == "violated with 6 samples"
    assert run_with(tmp_path, *shlex.split(result["command"]), "--workers", "1").status == 1


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_private_function_may_have_another_name(tmp_path):
    copy_with(tmp_path, FILE)
    file = tmp_path / "poqi_core" / FILE
    file.write_text(file.read_text("utf-8").replace("_leader(", "_chief("), "utf-8")
    ended = run_with(tmp_path, "poqi", "check", *f"{ASK} agreement --json".split())
    assert json.loads(ended.out)["verdict"] == "holds"
