"""Test that votes (prepares and commits) have no effect until they form a quorum.

If the test passes, searches defer each vote of a faulty node until it can complete a quorum
(:mod:`.votes_that_can_wait`).  Otherwise they try these votes in every state.
"""

from collections import Counter
from collections.abc import Iterable
from random import Random

from poqi_checker.poqi_protocol.all_at_once.anonymous_signers import anonymous_output
from poqi_checker.poqi_protocol.all_at_once.votes_that_can_wait import can_wait
from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.random_events import Walk, passes_on_random_walks
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output
from poqi_core.step import step


@cached_on_disk
def lets_votes_wait(config: Config) -> bool:
    """Return whether votes (prepares and commits) have no effect until they form a quorum."""
    return config.has_broadcast or passes_on_random_walks(config, _acts_alike_with_late_votes)


def _acts_alike_with_late_votes(walk: Walk, random: Random) -> bool:
    """Return whether a copy of the node behaves identically if liars' votes are delayed.

    The node gets random events.  The copy gets the same events, except that each vote of a faulty
    node is held back until the vote can complete a quorum.
    """
    config, copy = walk.config, walk.state
    liars = random.sample(walk.peers, min(config.faults, len(walk.peers)))
    faulty, held = sum(1 << liar for liar in liars), list[Received]()
    for event in walk.events():
        before = walk.state
        walk.state, outputs = step(config, before, event)
        told: tuple[Output, ...] = ()
        if isinstance(event, Received) and event.sender in liars and not _results(outputs):
            if walk.state != before:
                held.append(event)
        else:
            copy, told = step(config, copy, event)
        while due := [vote for vote in held if not can_wait(config, faulty, copy, vote)]:
            held.remove(due[0])
            copy, more = step(config, copy, due[0])
            told += more
        if _results(outputs) != _results(told):
            return False
    return True


def _results(outputs: Iterable[Output]) -> Counter[Output]:
    """Return the messages, decisions and other results of a step as a multiset.

    Signers of certificates are anonymised, since only their number matters.
    """
    return Counter(
        anonymous_output(output)
        for output in outputs
        if not isinstance(output, AppliedRule | IgnoredEvent)
    )
