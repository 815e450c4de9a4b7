"""Selection among the three protocols, and the interface that a new one implements.

In :mod:`~poqi_core.protocols.published` nodes agree on the primary's label.  In
:mod:`~poqi_core.protocols.hardened` they agree on signed predictions in ballots, and in
:mod:`~poqi_core.protocols.broadcast` on signed predictions in lock-step rounds.  To read one of
these modules, begin with its functions ``on_sample``, ``on_message`` and ``on_timer``.

Code outside the core imports none of them, and takes :func:`leader_of` from here.
"""

import typing

from poqi_core.config import Config
from poqi_core.messages.events import Sample, Timer, Timers
from poqi_core.messages.message_types import Message
from poqi_core.node.node_in_step import Node
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState
from poqi_core.protocols import broadcast, hardened, published
from poqi_core.protocols.hardened import leader_of

__all__ = ["ProtocolRules", "leader_of", "protocol_of"]


class ProtocolRules(typing.Protocol):
    """The interface that each protocol's module implements."""

    def on_sample(self, node: Node, event: Sample, /) -> Reason | None:
        """Handle the node's own prediction for a sample.

        Returns:
            The reason if the node ignores the sample, or else None.
        """

    def on_message(self, node: Node, sender: int, message: Message, /) -> Reason | None:
        """Handle a message from ``sender``.

        The caller has already validated the sender and the message type.

        Returns:
            The reason if the node ignores the message, or else None.
        """

    def on_timer(self, node: Node, event: Timer, /) -> Reason | None:
        """Handle an expired timer.

        Returns:
            The reason if the node ignores the timer, or else None.
        """

    def timers(self, config: Config, state: NodeState, /) -> Timers:
        """Return the timers that a node in ``state`` runs."""


_PROTOCOLS: dict[str, ProtocolRules] = {
    "label": published,
    "evidence": hardened,
    "broadcast": broadcast,
}


def protocol_of(config: Config) -> ProtocolRules:
    """Return the protocol that nodes with ``config`` follow (option ``--reading agree_on``)."""
    return _PROTOCOLS[config.readings.agree_on]
