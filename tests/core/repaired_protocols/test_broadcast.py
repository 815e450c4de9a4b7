"""Tests of the profile ``synchronous``: nodes broadcast their predictions in lock-step rounds.

The tests cover the readings of this profile, attacks that must fail, and whole runs.
``scenarios/broadcast_accepted.txt`` shows a broadcast step by step.
"""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

import pytest

from poqi_core import HARDENED, SYNCHRONOUS, Clause, Config, Label, Readings
from poqi_core.messages.events import (
    BallotTimeOut,
    NextSample,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
)
from poqi_core.messages.message_types import PrePrepare, Relay, SignedPrediction
from poqi_core.messages.prediction import Batch, labels_of
from poqi_core.node.early_messages import can_affect
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import Decided
from poqi_core.properties import properties_for
from poqi_core.readings import with_changes
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run
from tests.core.helpers.simulated_nodes import ONE, A, B, C, SimulatedNodes, start_nodes


def in_round(
    number: int, predictions: str = "A??", *, faults: int = 1, **readings: str
) -> SimulatedNodes:
    """Return the honest nodes at the beginning of lock-step round ``number``.

    All messages that they have sent so far are lost.
    """
    nodes = start_nodes(predictions, with_changes(SYNCHRONOUS, readings), faults=faults)
    for ended in range(number):
        nodes.everywhere(RoundEnded(0, ended))
    nodes.drop()
    return nodes


def chain(label: int, signers: str, sample: int = 0) -> Relay:
    """Return the first signer's prediction, signed by all ``signers`` and sent by the last.

    For example, ``chain(A, "12")`` is node 1's prediction A, countersigned and relayed by node 2.
    """
    nodes = [int(signer) for signer in signers]
    signed = SignedPrediction(nodes[0], sample, label)
    return Relay(nodes[-1], signed, sum(1 << node for node in nodes))


def settled(nodes: SimulatedNodes, node: int) -> dict[int, Label]:
    """Return the evidence that ``node`` has settled on, as a map from signer to predicted label."""
    (basis,) = nodes.records[node].evidence
    return {signed.node: label for signed in basis.evidence for label in labels_of(signed.label)}


# Attacks by faulty nodes


@pytest.mark.parametrize(
    ("relay", "reason"),
    [
        (chain(A, "2"), Reason.NOT_THE_SENDER),
        (replace(chain(A, "1"), signers=-1), Reason.MALFORMED),
        (replace(chain(A, "1"), signers=0b1010), Reason.MALFORMED),
        (replace(chain(A, "1"), prediction=SignedPrediction(3, 0, A)), Reason.MALFORMED),
        (replace(chain(A, "1"), prediction=SignedPrediction(-1, 0, A)), Reason.MALFORMED),
        (replace(chain(B, "1"), prediction=SignedPrediction(2, 0, B)), Reason.TOO_FEW_SIGNATURES),
        (replace(chain(B, "2"), node=1), Reason.TOO_FEW_SIGNATURES),
        (chain(A, "01"), Reason.DUPLICATE),
        (chain(A, "1", sample=2), Reason.EARLY),
    ],
    ids=repr,
)
def test_an_invalid_chain_of_signatures_is_ignored_with_the_reason(
    relay: Relay, reason: Reason
) -> None:
    """The faulty node 1 relays an invalid chain of signatures to node 0 in round 1."""
    assert in_round(1).receive(1, 0, relay).ignored is reason


def test_a_chain_of_signatures_counts_once_and_only_in_its_sample() -> None:
    nodes = start_nodes(".??", SYNCHRONOUS, samples=2)
    assert nodes.happen(0, RoundEnded(0, 0)).ignored is Reason.EARLY
    nodes.sample(0, "A")
    assert nodes.receive(1, 0, chain(A, "1")).ignored is Reason.EARLY
    nodes.happen(0, RoundEnded(0, 0))
    assert nodes.receive(1, 0, chain(A, "1")).ignored is None
    for again in (chain(A, "1"), chain(A, "12")):
        assert nodes.receive(again.node, 0, again).ignored is Reason.DUPLICATE
    assert nodes.happen(0, RoundEnded(0, 0)).ignored is Reason.STALE
    assert nodes.happen(0, RoundEnded(0, 2)).ignored is Reason.EARLY
    nodes.happen(0, NextSample(1, 3))
    assert nodes.receive(1, 0, chain(A, "1")).ignored is Reason.STALE
    assert not can_affect(nodes.config, nodes.states[0], chain(A, "1"))
    nodes.happen(0, NextSample(2, 4))
    assert nodes.receive(1, 0, chain(A, "1", sample=1)).ignored is Reason.FINISHED


def test_an_early_chain_of_signatures_is_kept_if_the_reading_says_so() -> None:
    nodes = start_nodes(".??", SYNCHRONOUS, samples=2, keep_early=True)
    nodes.receive(1, 0, chain(B, "1"))
    assert nodes.states[0].early == (Received(1, chain(B, "1")),)
    nodes.sample(0, "A??")
    nodes.happen(0, RoundEnded(0, 0))
    assert not nodes.states[0].early
    assert [signed.label for signed in nodes.states[0].broadcast.accepted] == [A, B]


# The readings


def test_reading_agree_on_broadcast() -> None:
    """With ``agree_on=broadcast`` nodes ignore messages about views and ballots.

    With ``agree_on=evidence`` they ignore broadcast predictions and the ends of rounds.
    """
    nodes = in_round(1)
    assert nodes.receive(1, 0, PrePrepare(1, A, 0, ONE)).ignored is Reason.NOT_BINDING
    assert nodes.receive(1, 0, SignedPrediction(1, 0, A)).ignored is Reason.NOT_BINDING
    for timer in (BallotTimeOut(0, 0), TimeOut(0)):
        assert nodes.happen(0, timer).ignored is Reason.NOT_BINDING
    assert nodes.config.has_timers, "a round is over some time"
    in_ballots = start_nodes("A??", HARDENED)
    assert in_ballots.receive(1, 0, chain(A, "1")).ignored is Reason.NOT_BINDING
    assert in_ballots.happen(0, RoundEnded(0, 0)).ignored is Reason.NOT_BINDING


@pytest.mark.parametrize(("faults", "last"), [(1, 2), (2, 3)])
def test_the_evidence_is_settled_after_f_plus_one_rounds(faults: int, last: int) -> None:
    """A prediction that arrives in the last round counts, but the node does not relay it."""
    nodes = in_round(0, "AA???", faults=faults)
    for number in range(last):
        assert not nodes.records[0].evidence
        nodes.everywhere(RoundEnded(0, number))
    for_the_last = chain(B, "243"[:last])
    assert nodes.receive(for_the_last.node, 0, for_the_last).clauses == [Clause.ACCEPT]
    nodes.everywhere(RoundEnded(0, last))
    assert settled(nodes, 0) == {0: A, 2: B}


def test_in_round_r_a_prediction_needs_r_signatures() -> None:
    """Node 0 gets the prediction of node 3 with two, three or four signatures.

    Two signatures are too few in round 3.
    """
    for number in (1, 2, 3):
        for signers in ("31", "341", "3421"):
            nodes = in_round(number, "A????", faults=2)
            relay = replace(chain(B, signers), node=1)
            lacks = nodes.receive(1, 0, relay).ignored is Reason.TOO_FEW_SIGNATURES
            assert lacks is (number > len(signers))


def test_two_predictions_of_one_author_are_passed_on_and_count_for_none() -> None:
    nodes = in_round(1)
    first, second, third = (nodes.receive(1, 0, chain(label, "1")) for label in (A, B, C))
    assert first.ignored is None
    assert second.clauses == [Clause.ACCEPT, Clause.EQUIVOCATION, Clause.ENDORSE]
    assert second.sent == [chain(B, "10")]
    assert third.ignored is Reason.EQUIVOCATED
    for number in (1, 2):
        nodes.everywhere(RoundEnded(0, number))
    assert settled(nodes, 0) == {0: A}


def test_a_label_needs_less_support_if_nodes_are_absent() -> None:
    """Node 2 sends nothing, so it must be the one faulty node.

    Nodes 0 and 1 are therefore honest, and a label needs one supporter instead of two.
    """
    nodes = start_nodes("AB?", SYNCHRONOUS)
    for number in range(3):
        done = nodes.everywhere(RoundEnded(0, number))
        nodes.deliver(one_round=True)
    assert [type(step.facts[-1]) for step in done] == [Decided, Decided]


# Whole runs with a random adversary, which is stronger than the checker's: its nodes also relay
# predictions of honest nodes, with any signatures that honest nodes have given.


def lies(random: Random, made: Execution, node: int, number: int) -> Iterator[Delivery]:
    """Yield random signed predictions that faulty nodes can send ``node`` in round ``number``."""
    config, honest = made.run.config, made.run.honest
    faulty = [other for other in range(config.nodes) if other not in honest]
    state = made.states[node]
    for _ in range(random.choice((0, 1, 2, 4)) if faulty else 0):
        author = random.choice(faulty) if random.random() < 0.8 else random.choice(honest)
        label = random.randrange(2)
        if author in honest:
            label = made.run.predicted[min(state.sample, len(made.run.predicted) - 1)][author]
        sender = random.choice(faulty)
        signers = random.sample(range(config.nodes), random.randint(0, config.nodes))
        mask = sum({1 << signer for signer in (author, sender, *faulty, *signers)})
        relay = Relay(sender, SignedPrediction(author, state.sample, label), mask)
        delivery = Delivery(node, Received(sender, relay), number)
        if made.why_impossible(delivery) is None:
            yield delivery


def play(random: Random, made: Execution) -> None:
    """Simulate a run in lock-step rounds, with random lies, until honest nodes have finished."""
    number = 0
    while next(made.honest_steps(), None) is not None:
        made.advance_to(number)
        for node in made.run.honest:
            events = [due for due in made.pending(node) if not isinstance(due.event, RoundEnded)]
            events.sort(key=lambda due: not isinstance(due.event, Sample))
            for delivery in events:
                for lie in lies(random, made, node, number):
                    made.perform(lie)
                made.perform(delivery)
            for delivery in [*lies(random, made, node, number), *made.pending(node)]:
                made.perform(delivery)
        number += 1


def violated(seed: int, nodes: int, faults: int, readings: Readings) -> set[str]:
    random = Random(seed)
    honest = tuple(sorted(random.sample(range(nodes), nodes - faults)))
    predicted = tuple({node: random.randrange(2) for node in honest} for _ in range(2))
    config = Config(nodes, faults, readings, samples=2)
    made = Execution(Run(config, "rounds", 0, honest, predicted, ()))
    play(random, made)
    return {
        entry.name
        for entry in properties_for(config)
        if entry.violation(made.records, predicted) is not None
    }


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.parametrize(("nodes", "faults"), [(3, 1), (4, 1), (5, 2), (7, 3)])
def test_every_promise_is_kept_whatever_faulty_nodes_send(nodes: int, faults: int) -> None:
    for seed in range(40 if nodes < 7 else 10):
        assert violated(seed, nodes, faults, SYNCHRONOUS) == set()


def test_a_node_signs_one_prediction_and_hears_of_the_same_input_alone() -> None:
    nodes = start_nodes("???A", SYNCHRONOUS, samples=3)
    for answer, reason in (
        (Sample(0, A), Reason.DUPLICATE),
        (Sample(0, B), Reason.DUPLICATE),
        (Sample(1, A), Reason.EARLY),
        (Sample(0, -2), Reason.MALFORMED),
    ):
        assert nodes.happen(3, answer).ignored is reason
    nodes.happen(3, RoundEnded(0, 0))
    other = SignedPrediction(0, 0, Batch(1, (A,)))
    assert nodes.receive(0, 3, Relay(0, other, 0b0001)).ignored is Reason.OTHER_INPUT


@pytest.mark.parametrize(("sample", "reason"), [(4, None), (5, Reason.EARLY)])
def test_early_predictions_are_kept_n_samples_ahead(sample: int, reason: Reason | None) -> None:
    nodes = start_nodes("???.", SYNCHRONOUS, samples=9, keep_early=True)
    relay = Relay(0, SignedPrediction(0, sample, A), 0b0001)
    assert nodes.receive(0, 3, relay).ignored is reason
