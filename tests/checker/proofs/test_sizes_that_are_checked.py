"""What the conformance check proves at which size, and what it then says; z3 has a stand-in."""

from contextlib import nullcontext
from dataclasses import replace
from functools import cache
from types import SimpleNamespace

import pytest

from poqi_checker.poqi_protocol.conformance import check, votes
from poqi_checker.poqi_protocol.conformance.kinds import MoveKind, Proved, StepKind, actions_of
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.provable import name_differing_readings
from poqi_core import Config
from poqi_core.node.state import initial
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS

VOTE = replace(HARDENED, outcome="vote")


def of_size(nodes, readings=HARDENED, **more):
    return Config(nodes, (nodes - 1) // 3, readings, **more)


def failure(config, reason="fails"):
    return ForbiddenStep(config, initial(config, 0), (), reason)


@pytest.fixture
def prover(monkeypatch):
    """Note the formulas that are ``asked``, and refute one if it ``fails``; nothing is on disk."""
    prover = SimpleNamespace(asked=[], edited=False, fails=lambda kind: False)

    def prove(kind):
        prover.asked.append(kind)
        actions = frozenset(actions_of(kind.config))
        return failure(kind.config) if prover.fails(kind) else Proved(None, actions)

    for name in "recall_proof", "has_passed", "note_passes", "impure_function":
        monkeypatch.setattr(check, name, lambda subject: None)
    for name in "is_edited", "is_outcome_edited":
        monkeypatch.setattr(check, name, lambda *config: prover.edited)
    for name in "_results", "_of_outcome":  # No verdict of the stand-in may outlast the test.
        monkeypatch.setattr(check, name, cache(getattr(check, name).__wrapped__))
    monkeypatch.setattr(check, "is_proved_as_shipped", lambda config: False)
    monkeypatch.setattr(check, "proof_lock", nullcontext)
    monkeypatch.setattr(check, "_prove", prove)
    monkeypatch.setattr(votes, "in_random_votes", lambda *_: None)
    return prover


@pytest.mark.parametrize(
    ("nodes", "edited", "steps", "retries", "outcome"),
    [
        *[(2, False, 2, 2, 2), (8, False, 8, 4, 7), (10, False, 10, 4, 7), (11, False, 7, 4, 7)],
        *[(8, True, 8, 8, 8), (10, True, 10, 10, 7), (11, True, 7, 4, 7)],
    ],
)
def test_the_size_at_which_each_part_is_proved(nodes, edited, steps, retries, outcome, prover):
    prover.edited = edited
    assert check.proved_config(of_size(nodes)).nodes == steps
    assert check.retry_config(of_size(nodes)) == of_size(retries)
    assert check.outcome_config(of_size(nodes)) == of_size(outcome)


def test_a_smaller_size_has_the_most_faults_that_it_allows():
    assert check.smallest_config(Config(9, 0, SYNCHRONOUS)) == Config(4, 1, SYNCHRONOUS)
    assert check.smallest_config(Config(4, 0, HARDENED)) == Config(4, 0, HARDENED)


def test_outcomes_are_proved_for_each_number_of_votes_and_for_small_batches(prover):
    assert check.wrong_outcome(of_size(4, VOTE)) is None
    assert check.wrong_outcome(of_size(7)) is None
    sizes = [(kind.config.nodes, kind.size, kind.batch) for kind in prover.asked]
    assert sizes == [(7, 5, 0), (7, 6, 0), (7, 7, 0), (4, 3, 1), (4, 4, 1), (4, 3, 2), (4, 4, 2)]


@pytest.mark.parametrize(
    ("module", "name"), [(check, "impure_function"), (votes, "in_random_votes")]
)
def test_an_outcome_can_fail_before_any_formula(module, name, prover, monkeypatch):
    prover.edited = True
    monkeypatch.setattr(module, name, lambda config, *_: failure(config))
    assert check.wrong_outcome(of_size(4)).reason == "fails"


@pytest.mark.parametrize(
    ("config", "edited", "is_other"),
    [
        *[(of_size(8), True, False), (of_size(9), True, True), (of_size(9), False, False)],
        *[(of_size(4, VOTE), True, True), (of_size(4, VOTE), False, False)],
    ],
)
def test_an_edited_outcome_counts_only_if_it_is_proved_at_its_size(
    config, edited, is_other, prover
):
    prover.edited = edited
    assert check.has_other_outcome(config) == is_other


def test_no_outcome_is_proved_total_for_more_than_eight_nodes(prover):
    assert check.partial_outcome(of_size(8)) is None
    assert {(kind.config.nodes, kind.any_winner) for kind in prover.asked} == {(8, True), (4, True)}
    assert "only up to N=8" in check.partial_outcome(of_size(9)).reason


@pytest.mark.parametrize(("edited", "kept", "proofs"), [(False, 5, 2), (True, 5, 5), (True, 0, 2)])
def test_a_proof_covers_the_default_proofs_and_all_that_edits_keep(edited, kept, proofs, prover):
    prover.edited = edited
    assert check.forbidden_step(of_size(4, VOTE, proofs=kept)) is None
    assert {kind.config.proofs for kind in prover.asked} == {proofs}


def test_only_a_proof_that_has_passed_serves_a_weaker_question(prover):
    prover.fails = lambda kind: kind.config.nodes == 3
    for nodes, asks_again in (4, False), (3, True):
        check.forbidden_step(of_size(nodes, VOTE))
        prover.asked.clear()
        check.forbidden_step(of_size(nodes, VOTE), with_buffer=False)
        assert bool(prover.asked) == asks_again
    prover.fails = lambda kind: kind.config.nodes == 5
    prover.asked.clear()
    check.forbidden_step(of_size(5, VOTE))
    assert {kind.config.nodes for kind in prover.asked} == {5}  # A refutation is final.


@pytest.mark.parametrize(
    ("nodes", "fails", "reason"),
    [(10, True, "fails"), (10, False, "too low"), (11, True, "too low")],
)
def test_a_low_threshold_is_told_unless_a_step_shows_more(
    nodes, fails, reason, prover, monkeypatch
):
    prover.fails = lambda kind: fails
    monkeypatch.setattr(check, "wrong_threshold", lambda config: failure(config, "too low"))
    assert check.forbidden_step(of_size(nodes)).reason == reason


@pytest.mark.parametrize(("nodes", "edited", "at"), [(10, True, 10), (11, True, 4), (11, False, 7)])
def test_rules_that_no_proof_can_certify_get_the_quickest_check(nodes, edited, at, prover):
    prover.edited = edited
    prover.fails = lambda kind: isinstance(kind, StepKind)
    assert check.forbidden_step_if_edited(of_size(nodes)).config.nodes == at


UNDECIDED = "these edited rules are not proved to decide: node 0 fails"
OTHER_READINGS = "edited rules are certified only with the readings of hardened or synchronous"


@pytest.mark.parametrize(
    ("config", "failing", "gap"),
    [
        (of_size(8), (), None),
        (of_size(4), MoveKind, UNDECIDED),
        (of_size(4), StepKind, UNDECIDED),
        (of_size(10), (), "this edited outcome is proved only at N=7"),
        (of_size(11), (), "edited rules are proved only up to N=10"),
        (of_size(4, VOTE), (), f"{OTHER_READINGS}: outcome=vote must be plurality"),
        (of_size(4, PAPER), (), f"{OTHER_READINGS}: {name_differing_readings(PAPER)}"),
    ],
)
def test_why_edited_rules_get_no_certificate(config, failing, gap, prover):
    prover.fails = lambda kind: isinstance(kind, failing)
    assert check.gap_in_certificate(config) is None
    assert check.gap_in_size(of_size(10), of_size(10)) is None
    prover.edited = True
    assert check.gap_in_certificate(config) == gap


@pytest.mark.parametrize("entry", [check.forbidden_step, check.missed_duty])
def test_a_step_without_its_function_for_retries_cannot_be_followed(entry, prover, monkeypatch):
    monkeypatch.delattr("poqi_checker.poqi_protocol.conformance.check.STEP_MODULE._retry_kept")
    found = entry(of_size(4))
    assert found.reason.endswith("has no _retry_kept; keep that name")
    assert not found.is_confirmed


@pytest.mark.parametrize("count", [1, 2])
def test_rules_that_never_take_an_action_are_told_the_first(count, prover, monkeypatch):
    config = of_size(4, VOTE)
    actions = sorted(actions_of(config))
    monkeypatch.setattr(check, "_prove", lambda kind: Proved(None, frozenset(actions[count:])))
    assert check.forbidden_step(config).reason.startswith(f"never takes the action {actions[0]},")
