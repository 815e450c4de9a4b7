"""Certainty of agreed answers: their support, ties, and how many liars they withstand."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config
from poqi_core.protocols.plurality import liars_withstood, liars_withstood_with_weights
from poqi_core.protocols.rules import most_faults
from poqi_runner.voting.crowd import liars_leaving_a_crowd
from poqi_runner.voting.decisions import Gate
from poqi_runner.voting.tally import Integers, VoteTable, size_of, tallies


class Evidence(NamedTuple):
    """Signed answers on which the honest nodes agree, and how the plurality rule counted them.

    Attributes:
        is_weighted: True if weights chose among the labels that passed the gate.
        gated: the number of decided samples in which the user's weights prefer a label that did not
            pass the gate.
        most_liars: for each sample, how many liars cannot change which votes belong to it, as they
            can for boxes; None if no number of liars can.  With crashed nodes, the faults that f
            still allows.
        known_faults: by how much the f of the gate is lower, as nodes know that others are down.
    """

    votes: VoteTable
    gate: Gate
    is_weighted: bool = False
    gated: int = 0
    most_liars: Integers | None = None
    known_faults: int = 0

    @property
    def faults(self) -> int | None:
        """The f of the vote; None in a crowd."""
        return None if self.gate.faults is None else self.gate.faults + self.known_faults


def evidence_of_nodes(config: Config, signed: Integers) -> Evidence | None:
    """Return the evidence of simulated nodes; None unless they decide by plurality."""
    if not config.counts_votes:
        return None
    support = config.support(config.nodes)
    return Evidence(signed, Gate(min(config.faults, support - 1), support))


def allow_for_crashes(evidence: Evidence, config: Config, crashed: int, liars: int) -> Evidence:
    """Return the evidence with the gate, and the room for further liars, that crashes leave."""
    support = max(1, config.support(config.nodes - crashed))
    gate = Gate(min(config.faults, support - 1), support)
    return evidence._replace(
        gate=gate,
        most_liars=np.full(evidence.votes.shape[1], max(0, config.faults - crashed - liars)),
        known_faults=evidence.gate.min_support - support,
    )


class Certainty(NamedTuple):
    """Certainty of each sample's agreed answer, as arrays of shape (samples,).

    Attributes:
        cast: the number of votes.
        support: the number of votes for the agreed answer; 0 if no answer was agreed.
        rival_votes: the most votes that any other answer has.
        liars_withstood: how many models could have answered otherwise without changing the answer.
    """

    cast: Integers
    support: Integers
    rival_votes: Integers
    liars_withstood: Integers

    @property
    def is_tie(self) -> NDArray[np.bool_]:
        """True where an answer was agreed, and another one has as many votes."""
        return np.asarray((self.support == self.rival_votes) & (self.support > 0))


def certainty_of(evidence: Evidence, agreed: Integers) -> Certainty:
    """Count the votes for and against the ``agreed`` labels, which are -1 if there is none."""
    counts = np.zeros((3, len(agreed)), dtype=np.int64)
    for tally in tallies(evidence.votes):
        own = tally.count * (tally.label == agreed[tally.where][tally.sample])
        counts[:, tally.where] = tally.cast, tally.greatest(own), tally.greatest(tally.count - own)
    cast, support, rival_votes = counts

    def withstood(faults: int | None) -> Integers:
        rule = liars_withstood_with_weights if evidence.is_weighted else liars_withstood
        return rule(support, rival_votes, evidence.gate._replace(faults=faults).support(cast))

    liars = withstood(evidence.gate.faults)
    if evidence.gate.is_inferred:
        # By answering more samples or fewer, liars may decide whether the voters are a crowd.
        either_way = np.minimum(withstood(None), withstood(most_faults(size_of(evidence.votes)[0])))
        harmless = liars_leaving_a_crowd(evidence.votes, int(liars.max(initial=0)))
        liars = np.maximum(either_way, liars.clip(max=harmless))
    return Certainty(cast, support, rival_votes, liars.clip(0, evidence.most_liars))
