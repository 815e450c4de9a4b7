"""The obligations of the state with which a node begins, or resumes.

They are the base of the induction over steps.  A cluster's node begins with any view, sample and
rewards.  After an upgrade it may resume in a later ballot, with its lock.  The executor reads this
module.
"""

from fractions import Fraction
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.broadcast import of_input
from poqi_checker.poqi_protocol.conformance.invariant import (
    LockReport,
    Obligations,
    Signatures,
    ballot_of,
    invariant,
)
from poqi_core.config import Config
from poqi_core.messages.message_types import PreparedCertificate
from poqi_core.node.state import NodeState, initial, resumed


class StartValues(NamedTuple):
    """What a node begins with; ``ballot`` is 0 unless it resumes."""

    node: int
    view: int
    sample: int
    ballot: int
    lock: PreparedCertificate | None


def is_possible(signatures: Signatures, given: StartValues) -> bool:
    """Return what the caller ensures: all numbers exist, and a lock is one that the node had."""
    config = signatures.config
    are_numbers = 0 <= given.node < config.nodes and min(given.view, given.sample) >= 0
    has_ballot = given.ballot == 0 or (given.ballot > 0 and config.has_ballots)
    return (
        are_numbers
        and has_ballot
        and signatures.is_lock(given.lock, given.sample, given.ballot - 1)
    )


def first_state(
    config: Config, given: StartValues, rewards: tuple[Fraction, ...] | None
) -> NodeState:
    """Return the state that the core makes of a beginning."""
    state = initial(config, given.node, given.view, given.sample, rewards)
    if config.has_ballots and given.ballot > 0:
        return resumed(state, given.ballot, given.lock)
    return state


def of_first_state(
    signatures: Signatures,
    given: StartValues,
    rewards: tuple[Fraction, ...] | None,
    state: NodeState,
) -> Obligations:
    """Yield what must be true of the :func:`first_state`."""
    is_there = (state.node, state.view, state.sample) == (given.node, given.view, given.sample)
    yield "has another number, view or sample than it was given", is_there
    yield "has other rewards than it was given", rewards is None or state.rewards == rewards
    # Rewards break ties, so nodes that are given none must begin with the same.
    config = signatures.config
    of_node_0 = initial(config, 0, given.view, given.sample, rewards).rewards
    yield "has other rewards than node 0", state.rewards == of_node_0
    yield "lacks the reward of a node", len(state.rewards) == config.nodes
    # The guards take the ballot and the lock as bounds on all that the node has ever signed.
    yield "has another ballot than it was given", state.ballots.ballot == given.ballot
    yield "gives up its lock", state.ballots.lock == given.lock
    if given.ballot > 0:
        own = LockReport(given.node, given.sample, given.ballot, ballot_of(given.lock))
        signatures = signatures._replace(made=(own,))
    if config.has_broadcast:  # For ballots this is a duty, which only termination needs.
        yield from of_input(state)
    yield from invariant(signatures, state)
