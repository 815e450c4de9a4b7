"""Certainty of agreed answers: their support, ties, and how many liars they withstand."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config
from poqi_core.protocols.plurality import liars_withstood, liars_withstood_with_weights
from poqi_core.protocols.rules import most_faults
from poqi_runner.simulation.roles import Roles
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
            can for boxes; None if no number of liars can.  With simulated liars or crashes, the
            faults that f still allows.
        known_faults: by how much the f of the gate is lower, as nodes know that others are down.
        liars: the nodes whose votes are simulated lies.
        drops_liars: True if an answer needs one vote fewer for each liar that is left out.
    """

    votes: VoteTable
    gate: Gate
    is_weighted: bool = False
    gated: int = 0
    most_liars: Integers | None = None
    known_faults: int = 0
    liars: tuple[int, ...] = ()
    drops_liars: bool = False

    @property
    def faults(self) -> int | None:
        """The f of the vote; None in a crowd."""
        return None if self.gate.faults is None else self.gate.faults + self.known_faults


def evidence_of_nodes(config: Config, roles: Roles, votes: Integers) -> Evidence | None:
    """Return the evidence of simulated nodes; None unless they decide by plurality."""
    if not config.counts_votes:
        return None
    support = max(1, config.support(len(roles.running)))
    spare_faults = max(0, config.faults - len(roles.faulty))
    return Evidence(
        votes,
        Gate(min(config.faults, support - 1), support),
        most_liars=np.full(votes[0].size, spare_faults) if roles.faulty else None,
        known_faults=config.support(config.nodes) - support,
        liars=roles.liars,
        drops_liars=max(1, config.support(len(roles.honest))) < support,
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
    cast, support, rival_votes = _count_votes(evidence.votes, agreed)
    firm_support, worst_rival = support, rival_votes
    if evidence.liars:
        # Liars see the other answers, so they can change sides together with a further liar.
        assert isinstance(evidence.votes, np.ndarray)
        honest = np.delete(evidence.votes, evidence.liars, axis=0)
        _, firm_support, honest_rival = _count_votes(honest, agreed)
        worst_rival = honest_rival + len(evidence.liars)

    def withstood(faults: int | None) -> Integers:
        rule = liars_withstood_with_weights if evidence.is_weighted else liars_withstood
        return rule(firm_support, worst_rival, evidence.gate._replace(faults=faults).support(cast))

    liars = withstood(evidence.gate.faults)
    if evidence.gate.is_inferred:
        # By answering more samples or fewer, liars may decide whether the voters are a crowd.
        either_way = np.minimum(withstood(None), withstood(most_faults(size_of(evidence.votes)[0])))
        harmless = liars_leaving_a_crowd(evidence.votes, int(liars.max(initial=0)))
        liars = np.maximum(either_way, liars.clip(max=harmless))
    return Certainty(cast, support, rival_votes, liars.clip(0, evidence.most_liars))


def _count_votes(votes: VoteTable, agreed: Integers) -> Integers:
    """Return three rows: all votes, those for the agreed label, and the most for another."""
    counts = np.zeros((3, len(agreed)), dtype=np.int64)
    for tally in tallies(votes):
        own = tally.count * (tally.label == agreed[tally.where][tally.sample])
        counts[:, tally.where] = tally.cast, tally.greatest(own), tally.greatest(tally.count - own)
    return counts
