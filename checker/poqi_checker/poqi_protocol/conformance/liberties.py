"""What steps may do within the proof of agreement, though the shipped rules do not.

A certificate, and the search of evidence, let one sample with the leaders of ``Config.leader``
stand for all.  They cover no such step.  The executor reads this module.
"""

from poqi_checker.poqi_protocol.conformance.ballots import own_commit_in_proof
from poqi_checker.poqi_protocol.conformance.invariant import Obligations, Signatures
from poqi_checker.poqi_protocol.conformance.obligations import Transition
from poqi_core.protocols.protocol_choice import leader_of

READS_REWARDS = "reads the rewards outside of compute_outcome"
OTHER_LEADER = "may take another leader than Config.leader names"
UNSENT_COMMIT = "may quote a commit of its own that it has not sent"

LIBERTIES = READS_REWARDS, OTHER_LEADER, UNSENT_COMMIT
"""Each in the words that follow a node's name."""


def liberties_avoided(earlier: Signatures, taken: Transition) -> Obligations:
    """Yield each liberty that a step takes as an obligation that fails, so that z3 can seek it."""
    config, state = earlier.config, taken.before
    if config.has_ballots:
        ballot = state.ballots.ballot
        yield OTHER_LEADER, leader_of(config, state, ballot) == config.leader(state.sample, ballot)
        commit = own_commit_in_proof(state, taken.sent)
        yield UNSENT_COMMIT, commit is None or earlier.signed(commit) or commit in taken.sent
