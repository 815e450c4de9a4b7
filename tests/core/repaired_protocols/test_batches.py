"""Tests of batches in the repaired protocol, including nodes that abstain or miss some inputs."""

from dataclasses import replace
from fractions import Fraction
from random import Random

import pytest

from poqi_core import HARDENED, SYNCHRONOUS, Config
from poqi_core.messages.events import BallotCollectionClosed, BallotTimeOut, RoundEnded, Sample
from poqi_core.messages.message_limits import MOST_INPUTS
from poqi_core.messages.message_types import Proposal, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch, Label
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.misbehaviour import convictions
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.outcome_from_evidence import Fact, compute_outcome
from tests.core.helpers.simulated_nodes import SimulatedNodes

A, B, C = range(3)
CONFIG = Config(4, 1, HARDENED, keep_early=True, proofs=0)


def classified(nodes: SimulatedNodes, *answers: Batch | Label, sample: int = 0) -> None:
    """Give each honest node its entry in ``answers`` as the prediction of its own network."""
    for node, answer in zip(nodes.honest, answers, strict=True):
        nodes.happen(node, Sample(sample, answer))


def test_a_batch_is_decided_input_by_input_and_the_next_leader_follows() -> None:
    nodes = SimulatedNodes(CONFIG)
    classified(nodes, *(Batch(7, (A, B, C, label)) for label in (A, A, A, B)))
    nodes.deliver()
    assert {node: nodes.decided(node) for node in nodes.honest} == {
        node: {0: A, 1: B, 2: C, 3: A} for node in range(4)
    }
    # Sample 4 is skipped, because node 0 would lead again.
    assert {state.sample for state in nodes.states.values()} == {5}
    classified(nodes, *(Batch(8, (A,)),) * 4, sample=5)
    assert nodes.pending[0].recipient == 1


def test_a_newer_vote_of_a_peer_replaces_its_older_one_in_the_buffer() -> None:
    """Nodes 1 and 2 vote on their own batch and then on the leader's, before the leader votes."""
    nodes = SimulatedNodes(CONFIG, faulty=[1, 2, 3])
    for peer in 1, 2:
        for batch in Batch(7, (A,)), Batch(8, (B,)):
            assert nodes.receive(peer, 0, SignedPrediction(peer, 0, batch)).ignored is None
        other_label = SignedPrediction(peer, 0, Batch(8, (C,)))
        assert nodes.receive(peer, 0, other_label).ignored is Reason.DUPLICATE
    assert len(nodes.states[0].early) == 2
    nodes.happen(0, Sample(0, Batch(8, (B,))))
    proposal = nodes.happen(0, BallotCollectionClosed(0, 0)).sent[0]
    assert [vote.label for vote in proposal.evidence] == [Batch(8, (B,))] * 3


def test_law_a_batch_has_the_outcome_of_its_inputs_one_after_another() -> None:
    for seed in range(300):
        random = Random(seed)
        faults = random.randrange(3)
        nodes = 3 * faults + 1 + random.randrange(3)
        config = Config(nodes, faults, random.choice((HARDENED, SYNCHRONOUS)))
        present = sorted(random.sample(range(nodes), nodes - random.randint(0, faults)))
        said = {node: tuple(random.randint(ABSTAINS, C) for _ in range(5)) for node in present}
        view, rewards = random.randrange(9), tuple(Fraction(node + 1) for node in range(nodes))
        together = compute_outcome(
            config,
            view,
            rewards,
            3,
            tuple(SignedPrediction(node, 3, Batch(1, labels)) for node, labels in said.items()),
        )
        facts: list[Fact] = []
        for place in range(5):
            alone = compute_outcome(
                config,
                view,
                rewards,
                3 + place,
                tuple(SignedPrediction(node, 3 + place, said[node][place]) for node in present),
            )
            facts += alone.facts
            view, rewards = alone.view, alone.rewards
        assert together == (tuple(facts), rewards, view), seed


def test_a_node_without_an_answer_costs_its_vote_and_nothing_else() -> None:
    """Node 2 has no answer, but prepares and commits like the others."""
    nodes = SimulatedNodes(CONFIG, faulty=[3])
    classified(nodes, A, A, ABSTAINS)
    nodes.deliver()
    for node in nodes.honest:
        nodes.happen(node, BallotCollectionClosed(0, 0))
    nodes.deliver()
    assert [nodes.decided(node) for node in nodes.honest] == [{0: A}] * 3


def test_nodes_that_were_shown_different_inputs_decide_about_one_of_them() -> None:
    """A client sends one input to the leader (node 0), and a different input to the other nodes.

    The other nodes then classify the leader's input as well, and all decide its label.
    """
    nodes = SimulatedNodes(CONFIG)
    classified(nodes, Batch(1, (A,)), *(Batch(2, (B,)),) * 3)
    assert {step.ignored for step in nodes.deliver()} == {Reason.OTHER_INPUT}
    for node in (1, 2, 3):
        nodes.happen(node, Sample(0, Batch(1, (A,))))
    nodes.deliver()
    assert [nodes.decided(node) for node in nodes.honest] == [{0: A}] * 4
    signed = {
        node: {
            output.message: None
            for step in nodes.steps
            if step.node == node
            for output in step.outputs
            if isinstance(output, Send)
        }
        for node in nodes.honest
    }
    assert not list(convictions(CONFIG, signed))


def test_the_next_leader_can_choose_other_inputs() -> None:
    """The first ballot fails, because only its leader (node 0) has the proposed input.

    Node 1 leads next, and proposes the input that nodes 1 to 3 have.
    """
    nodes = SimulatedNodes(CONFIG)
    classified(nodes, Batch(1, (A,)), *(Batch(2, (B,)),) * 3)
    nodes.deliver()
    for node in nodes.honest:
        nodes.happen(node, BallotTimeOut(0, 0))
    nodes.happen(0, Sample(0, Batch(2, (B,))))
    nodes.deliver()
    assert [nodes.decided(node) for node in nodes.honest] == [{0: B}] * 4


@pytest.mark.parametrize(
    "other",
    [
        B,
        Batch(1, (A,)),
        Batch(2, (A, A)),
        Batch(1, ()),
        Batch(1, (A, ABSTAINS - 1)),
        Batch(1, (A,) * (MOST_INPUTS + 1)),
    ],
)
def test_evidence_is_about_the_same_inputs_throughout(other: Batch | Label) -> None:
    same = tuple(SignedPrediction(node, 0, Batch(1, (A, B))) for node in range(3))
    assert is_valid_evidence(CONFIG, 0, same)
    mixed = (*same[:2], replace(same[2], label=other))
    assert not is_valid_evidence(CONFIG, 0, mixed)
    nodes = SimulatedNodes(CONFIG, faulty=[0])
    classified(nodes, *(Batch(1, (A, B)),) * 3)
    told = nodes.tell(0, Proposal(0, 0, 0, mixed, None))
    assert {step.ignored for step in told} == {Reason.INVALID_EVIDENCE}


def test_batches_are_broadcast_in_rounds_too() -> None:
    """Two honest nodes sign the same batch, and decide both of its inputs.  Node 2 is silent."""
    config = Config(3, 1, SYNCHRONOUS)
    nodes = SimulatedNodes(config, faulty=[2])
    classified(nodes, *(Batch(1, (A, B)),) * 2)
    for number in range(config.broadcast_rounds + 1):
        for node in nodes.honest:
            nodes.happen(node, RoundEnded(0, number))
        nodes.deliver(one_round=True)
    assert [nodes.decided(node) for node in nodes.honest] == [{0: A, 1: B}] * 2


def test_the_published_protocol_knows_neither_batches_nor_abstentions() -> None:
    nodes = SimulatedNodes(Config(4, 1))
    for answer in (Batch(1, (A,)), ABSTAINS):
        assert nodes.happen(0, Sample(0, answer)).ignored is Reason.MALFORMED
