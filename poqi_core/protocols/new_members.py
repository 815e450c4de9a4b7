"""Membership changes: what nodes keep, such as rewards, when members join or leave.

An *epoch* is a range of samples with the same members.  A signature is valid only in the epoch that
it names, so nodes discard all messages and carry only the view and the rewards into a new epoch.
"""

from fractions import Fraction

from poqi_core.config import Config
from poqi_core.node.state import NodeState, awaited_sample, initial
from poqi_core.protocols.rules import EARNED


def next_epoch(
    state: NodeState, config: Config, node: int, stays: tuple[int | None, ...]
) -> NodeState:
    """Return the state with which ``node`` begins the next epoch.

    Sample and view numbers carry over, and members keep their rewards.  New members begin with the
    initial reward.

    Args:
        state: the state of any member after the last sample of the old epoch is decided.
        config: the parameters of the new epoch.
        node: the node's number in the new epoch.
        stays: for each member of the new epoch, its number in the old one; None for a new member.

    Raises:
        ValueError: a sample is not decided yet; there is no such ``node``; or ``stays`` has the
            wrong length, an unknown member, or a member twice.
    """
    if awaited_sample(state) != state.sample or state.conflicts:
        raise ValueError(f"node {state.node} cannot leave its epoch: a sample is not decided yet")
    old = [member for member in stays if member is not None]
    known = all(0 <= member < len(state.rewards) for member in old)
    if len(stays) != config.nodes or len(set(old)) < len(old) or not known:
        raise ValueError(
            f"stays must give each of the {config.nodes} members its old number (below "
            f"{len(state.rewards)}) or None, but it is {stays}"
        )
    rewards = tuple(
        Fraction(EARNED) if member is None else state.rewards[member] for member in stays
    )
    return initial(config, node, state.view, state.sample, rewards)
