"""Enumerate the messages that can arrive at a process, including those of liars.

By default, a sent message can arrive at any later time, any number of times.  In a fair run, a
message cannot be delayed forever if its arrival would have an effect.
"""

from collections.abc import Collection, Hashable, Iterator

from poqi_checker.own_protocols.network.network_kinds import NetworkKind
from poqi_checker.own_protocols.process import Packet
from poqi_checker.own_protocols.steps.states_and_events import ProcessEvent


class MessageNetwork:
    """The network between the processes, which determines the messages that can arrive.

    Attributes:
        lying: the numbers of the processes that lie.
        lies: the messages that each lying process can send, to any process and at any time.
        kind: how messages travel, such as whether they can be lost.
    """

    def __init__(
        self,
        lying: Collection[int] = (),
        lies: Collection[Hashable] = (),
        kind: NetworkKind | None = None,
    ) -> None:
        self.lying, self.lies = lying, lies
        self.kind = NetworkKind() if kind is None else kind

    def arrivals(self, process: int, sent: Collection[Packet]) -> Iterator[ProcessEvent]:
        """Yield an event for each message that can arrive at ``process`` or be lost on the way.

        ``sent`` contains the messages in the network.  Lies can always arrive, and need not be in
        ``sent``.
        """
        for packet in sent:
            if process in packet.to:
                yield ProcessEvent(packet=packet)
                if self.kind.loses:
                    yield ProcessEvent(packet=packet, lost=True)
        for liar in self.lying:
            for lie in self.lies:
                yield ProcessEvent(packet=Packet(liar, (process,), lie), lie=True)

    def needs(self, event: ProcessEvent) -> Collection[Packet]:
        """Return the message that must be sent before ``event`` can happen.

        The result is empty for a timer, and for the arrival of a lie.
        """
        return () if event.packet is None or event.lie else (event.packet,)
