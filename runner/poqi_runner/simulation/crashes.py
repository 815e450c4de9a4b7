"""What crashed nodes mean for a protocol: whether the others can decide, and where they stop.

A *crashed* node is down for the whole run.  It takes no step, and messages to it count as sent.
All other nodes, liars included, are *running*.
"""

from collections.abc import Collection, Sequence

from poqi_common.core_edits import edited_rules
from poqi_core import Config, NodeState
from poqi_core.protocols.protocol_choice import leader_of

_TIMEOUTS_IN_VAIN = 4
"""How often timers expire in a sample that no ballot can decide; enough to change the leader."""


def count_needed_nodes(config: Config) -> int:
    """Return how many nodes must run for any sample to end, by the shipped rules."""
    if config.has_broadcast:
        return 1
    if config.has_ballots:
        return config.nodes_needed
    needs_primary_too = config.readings.primary_commit_counts == "no"
    return max(config.quorum + needs_primary_too, config.collect or 1)


def are_too_few_running(config: Config, crashed: Collection[int]) -> bool:
    """Return whether the crashes leave too few nodes for any decision; False for edited rules."""
    is_short = bool(crashed) and config.nodes - len(crashed) < count_needed_nodes(config)
    return is_short and not edited_rules(config.readings.agree_on)


def most_timeouts(config: Config, crashed: Collection[int]) -> int:
    """Return how often timers may expire before a sample is given up.

    Ballots go on forever if a quorum runs, but not the N-f nodes that evidence needs.  Edited rules
    can also go on forever.  Otherwise the nodes stay below this limit.
    """
    if config.has_ballots and are_too_few_running(config, crashed):
        return _TIMEOUTS_IN_VAIN
    return 4 * (config.nodes + config.conflict_after)


def has_crashed_primary(
    config: Config, states: Sequence[NodeState], crashed: Collection[int]
) -> bool:
    """Return whether nodes that are stuck in these states wait for a crashed primary or leader."""
    if not config.uses_evidence:
        # A rejected primary that does not hear the votes stays in its earlier view.
        return config.primary(max(state.view for state in states)) in crashed
    # With timeouts, the last of many leaders is not the reason.
    has_one_leader = config.has_ballots and config.readings.timeout == "none"
    return has_one_leader and leader_of(config, states[0], 0) in crashed


def find_helpful_timeout(config: Config, crashed: Collection[int]) -> str | None:
    """Return the reading ``timeout`` that would replace a crashed primary, and let nodes decide."""
    if config.readings.timeout != "none" or are_too_few_running(config, crashed):
        return None
    if config.uses_evidence:
        return "ballot" if config.has_ballots else None
    return "vote" if config.nodes - len(crashed) >= config.objections_needed else None
