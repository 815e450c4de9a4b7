"""Symmetry reduction: find interchangeable processes, such as identical voters."""

from collections.abc import Collection, Hashable, Sequence

from poqi_checker.own_protocols.process import Packet, Process
from poqi_checker.system import Alike


def interchangeable_processes(
    kinds: Sequence[type[Process]], crashing: Collection[int], lying: Collection[int]
) -> Alike[Packet] | None:
    """Group the processes that may be interchangeable, for symmetry reduction.

    Two processes are in the same group if they have the same class, and both or neither can crash.
    Return None if there is a liar, or if no two processes share a class.
    """
    if lying or len(set(kinds)) == len(kinds):
        return None
    groups: list[Hashable] = [(kind, one in crashing) for one, kind in enumerate(kinds)]
    return Alike(groups, lambda packet: (packet.sender, frozenset(packet.to), packet.message))
