"""The obligations of a step in the rounds of a broadcast, and of a decision."""

from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.conformance import broadcast
from poqi_checker.poqi_protocol.conformance.invariant import Signatures
from poqi_checker.poqi_protocol.conformance.obligations import (
    RETRY,
    STEP_MODULE,
    Transition,
    direct_transition,
    failure_of,
    first_failure,
    obligations,
    retried_transition,
)
from poqi_core import Config
from poqi_core.messages.events import Received, RoundEnded, Sample
from poqi_core.messages.message_types import Relay, SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.node.state import BallotLog, BroadcastLog, initial
from poqi_core.node.step_outputs import Send, Settled
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.boundary_cases import case
from tests.checker.helpers.edited_functions import edit

ROUNDS = Config(4, 1, SYNCHRONOUS)
SAID = tuple(SignedPrediction(node, 0, 1) for node in range(4))
RELAYED = Relay(0, SAID[1], 0b11)


def in_round(number, accepted=SAID[:1]):
    return initial(ROUNDS, 0)._replace(prediction=1, broadcast=BroadcastLog(number, accepted))


def failure_in(before, event, after, outputs, config=ROUNDS, absent=()):
    signatures = Signatures(config, lambda statement: statement not in absent, True)
    return first_failure(obligations(signatures, Transition(before, event, after, outputs)))


ACCEPTS = case(before=in_round(1), after=in_round(1, SAID[:2]), outputs=[Send((2, 3), RELAYED)])
ACCEPTS["event"] = Received(1, Relay(1, SAID[1], 0b10))
IN_THE_LAST = case(before=in_round(2), after=in_round(2, SAID[:2]), outputs=[])
IN_THE_LAST["event"] = Received(2, Relay(2, SAID[1], 0b110))
WITHHOLDS = "does not relay what it accepts, with all signatures, to all who lack it"


@pytest.mark.parametrize(
    ("step", "failure"),
    [
        (ACCEPTS, None),
        (case(ACCEPTS, outputs=[Send((2,), RELAYED), Send((3,), RELAYED)]), None),
        (case(ACCEPTS, outputs=[Send((1, 2), RELAYED)]), WITHHOLDS),
        (case(ACCEPTS, outputs=[Send((2, 3), Relay(0, SAID[1], 0b10))]), WITHHOLDS),
        (case(ACCEPTS, absent=[SAID[1]]), "counts a signature that `quoted` omits"),
        (case(ACCEPTS, after=in_round(1)), "does not accept a prediction that is signed enough"),
        (case(ACCEPTS, absent=[SAID[0]]), "holds a prediction that its model has not given"),
        (IN_THE_LAST, None),
    ],
)
def test_a_node_relays_what_it_accepts_before_the_last_round(step, failure):
    assert failure_in(**step) == failure


def test_a_node_in_ballots_has_the_obligations_of_ballots():
    config = Config(4, 1, HARDENED)
    first = initial(config, 0)
    later = first._replace(ballots=BallotLog(1))
    assert failure_in(first, Sample(9, 1), later, [], config) is None
    assert failure_in(later, Sample(9, 1), first, [], config) == "returns to an earlier ballot"


def test_a_node_without_an_input_must_ask_for_it(monkeypatch):
    monkeypatch.setattr(broadcast, "awaited_sample", lambda state: None)
    signatures = Signatures(ROUNDS, lambda statement: True, True)
    step = in_round(2), RoundEnded(0, 2), initial(ROUNDS, 0, 1, 1), [], [SAID[:1]]
    assert ("does not ask for its input", False) in broadcast.in_rounds(signatures, *step)


@pytest.mark.parametrize(("label", "inputs"), [(1, 1), (Batch(7, (1,) * 5), 5)])
def test_a_decision_reports_its_outcome_and_begins_the_next_sample(label, inputs, monkeypatch):
    evidence = tuple(SignedPrediction(node, 0, label) for node in range(3))
    before = in_round(2, evidence)._replace(prediction=label)
    outcome = compute_outcome(ROUNDS, 0, before.rewards, 0, evidence)
    results = [Settled(0, evidence), *outcome.facts]

    def failure(sample, outputs=results):
        monkeypatch.setattr(Config, "next_sample", lambda *_: sample)
        after = initial(ROUNDS, 0, outcome.view, sample, outcome.rewards)
        return failure_in(before, RoundEnded(0, 2), after, outputs)

    assert failure(inputs) is None
    assert failure(inputs, results[:-1]).startswith("reports other results")
    assert failure(inputs - 1) == "does not begin the next sample afresh"
    assert (failure(inputs + 1) is None) == (inputs > 1)  # Only a batch may skip numbers.


def test_the_real_code_is_blamed_only_from_a_state_with_the_invariant(monkeypatch):
    event = ACCEPTS["event"]
    assert failure_of(ROUNDS, in_round(1), event, True) is None
    edit(monkeypatch, STEP_MODULE, "step", "_handle(node, event)", "None")
    assert failure_of(ROUNDS, in_round(1), event, True).startswith("does not accept")
    assert failure_of(ROUNDS, in_round(1)._replace(decided=True), event, True) is None


def test_a_retry_is_a_transition_of_its_own(monkeypatch):
    config = replace(ROUNDS, keep_early=True)
    kept = ACCEPTS["event"]
    assert retried_transition(config, in_round(1), kept).after == ACCEPTS["after"]
    monkeypatch.setattr(STEP_MODULE, RETRY, lambda node: node.outputs.append("retried"))
    assert "retried" not in direct_transition(config, in_round(1), kept).outputs
    assert "retried" in direct_transition(ROUNDS, in_round(1), kept).outputs
    assert failure_of(config, in_round(1), kept, True, is_retried=True).startswith("does not acc")
    assert failure_of(config, in_round(1), RoundEnded(0, 1), True, is_retried=True) is None
