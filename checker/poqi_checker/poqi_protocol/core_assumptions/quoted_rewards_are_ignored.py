"""Test that nodes ignore the rewards quoted in messages.

The test covers one more field that nodes should ignore: the sender's own prediction, which a commit
carries in addition to the label to decide.
"""

from dataclasses import replace
from fractions import Fraction
from random import Random

from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.random_events import LABELS
from poqi_checker.poqi_protocol.core_assumptions.second_node import is_alike
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Commit, Prepare, PrePrepare, ViewChange

_REWARDS = (Fraction(1), Fraction(1000))
"""The rewards that the test puts into messages."""


@cached_on_disk
def ignores_quotes(config: Config) -> bool:
    """Return whether nodes ignore the rewards quoted in messages.

    The result is True only if nodes also ignore the sender's own prediction in a commit.
    """
    return is_alike(config, requoted, names=True) or is_alike(config, requoted, names=False)


def requoted(event: Event, random: Random) -> Event:
    """Return ``event`` with the reward in its message replaced by a random one.

    In a commit, the sender's own prediction is also replaced by a random label.
    """
    if not isinstance(event, Received):
        return event
    message = event.message
    if isinstance(message, PrePrepare | ViewChange | Prepare | Commit):
        message = replace(message, reward=random.choice(_REWARDS))
    if isinstance(message, Commit):
        message = replace(message, label=random.randrange(LABELS))
    return replace(event, message=message)
