"""Test that nodes of the published protocol ignore a message whose sender may not send it.

The search by views then needs no lie in a false name, and none of a primary out of turn.
"""

from collections.abc import Iterator
from random import Random

from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_checker.poqi_protocol.assumptions.sampling import Walk, passes_on_random_walks
from poqi_checker.poqi_protocol.assumptions.tested_step import step
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_content import MessageContent, content_of
from poqi_core.messages.message_types import PASSED_ON
from poqi_traces.effects import has_effect


def impostures(
    content: MessageContent, sender: int, config: Config, view: int, sample: int
) -> Iterator[Received]:
    """Yield the messages with ``content`` in ``view`` that ``sender`` has no right to send."""
    primary, names_primary = config.primary(view), content.form.__slots__[0] == "primary"
    yield Received(sender, message_of(content, config.nodes, config.nodes, view, sample))
    if names_primary and sender != primary:
        yield Received(sender, message_of(content, sender, sender, view, sample))
    if content.form not in PASSED_ON:
        for author in (primary,) if names_primary else range(config.nodes):
            if author != sender:
                yield Received(sender, message_of(content, author, primary, view, sample))


@cached_on_disk
def ignores_impostors(config: Config) -> bool:
    """Return whether each random message is ignored if it comes from the wrong node."""

    def trial(walk: Walk, random: Random) -> bool:
        for event in walk.events():
            state = walk.state
            if isinstance(event, Received) and (content := content_of(event.message)) is not None:
                sender, sample = random.choice(walk.peers), config.named(state.sample)
                for false in impostures(content, sender, walk.config, state.view, sample):
                    if has_effect(state, *step(walk.config, state, walk.vary(false))):
                        return False
            walk.state, _ = step(walk.config, state, event)
        return True

    return config.uses_evidence or config.nodes == 1 or passes_on_random_walks(config, trial)
