"""Test that only the number of a certificate's signers matters, not their identity.

A certificate is a proof that a quorum has signed the same evidence.
"""

from dataclasses import replace
from random import Random

from poqi_checker.poqi_protocol.all_at_once.anonymous_signers import (
    anonymous_message,
    anonymous_output,
)
from poqi_checker.poqi_protocol.core_assumptions.passed_tests import cached_on_disk
from poqi_checker.poqi_protocol.core_assumptions.random_events import Walk, passes_on_random_walks
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.step import step


@cached_on_disk
def counts_signers(config: Config) -> bool:
    """Return whether nodes only count the signers of a certificate, ignoring their identity."""

    def trial(walk: Walk, random: Random) -> bool:
        copy = walk.state
        for event in walk.events():
            walk.state, outputs = step(walk.config, walk.state, event)
            if isinstance(event, Received):
                event = replace(event, message=anonymous_message(event.message))
            copy, said = step(walk.config, copy, event)
            if list(map(anonymous_output, outputs)) != list(map(anonymous_output, said)):
                return False
        return True

    return not config.has_ballots or passes_on_random_walks(config, trial)
