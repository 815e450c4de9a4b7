"""Test that an ignored event still has no effect when it is repeated.

To save time, searches skip an event that a node has already ignored.  Some events are skipped
forever, and others until the node reaches another view, sample or ballot.  This test delivers the
skipped events anyway, and checks that the node still does nothing.
"""

from collections.abc import Hashable
from dataclasses import replace
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_at_once.poqi_system import (
    HonestMessage,
    PoqiSystem,
    PossibleEvent,
)
from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.random_events import Walk, passes_on_random_walks
from poqi_checker.system import Ignored, Outcome
from poqi_core.config import Config
from poqi_core.messages.events import Received

_EVER = 10**6
"""A bound on views and ballots that is too high to be reached in this test."""


@cached_on_disk
def ignored_events_have_no_effect(config: Config) -> bool:
    """Test on random runs whether a node that has ignored an event ignores its repeats, too."""
    return passes_on_random_walks(replace(config, proofs=0), _ignores_repeated_events)


def _ignores_repeated_events(walk: Walk, random: Random) -> bool:
    config, node = walk.config, walk.node
    predicted = ((0,) * config.nodes,) * (config.samples or 1)
    system = PoqiSystem(Instance(config, predicted, _EVER, ballots=_EVER))
    ignored: list[tuple[Hashable, PossibleEvent]] = []
    """The events that the node must ignore, as ``(stage, event)`` pairs.

    An event must be ignored as long as the node is in that stage (see :meth:`.PoqiSystem.stage`).
    A stage of None means that the event must be ignored forever.
    """

    def has_effect(possible: PossibleEvent) -> bool:
        return isinstance(system.step(node, walk.state, possible), Outcome)

    for event in walk.events():
        stage, slots = system.stage(node, walk.state), system.slots(node, walk.state)
        again = [possible for when, possible in ignored if when in (None, stage)]
        if again and has_effect(random.choice(again)):
            return False
        # Searches skip messages for other views, ballots and samples, so these must have no effect.
        elsewhere = PossibleEvent(walk.elsewhere(), None)
        if slots is None or system.slot(elsewhere) not in slots:
            if has_effect(elsewhere):
                return False
        possible = PossibleEvent(event, None)
        answer = system.step(node, walk.state, possible)
        if isinstance(answer, Outcome):
            if slots is not None and system.slot(possible) not in slots:
                return False
            walk.state = answer.state
            stage = system.stage(node, walk.state)
            answer = system.step(node, walk.state, possible)
        if answer is Ignored.LASTING:
            ignored.append((stage, possible))
        if isinstance(event, Received):
            packet = HonestMessage(event.sender, (node,), event.message)
            if not system.heeds(node, walk.state, packet):
                ignored.append((None, possible))
    return True
