"""Crashes in the middle of a step: which messages get out, and how far the method has got.

A *burst* is a series of calls of ``send`` with no other effect between them, such as a loop over
all peers.  If a process crashes in a burst, its earlier bursts are complete, any part of this one
gets out, and the code after it does not run.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby, product
from typing import NamedTuple

from poqi_checker.system import ModelError
from poqi_custom.network.channels import NetworkKind
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.observation import Memory
from poqi_custom.processes.process import Packet

MOST_IN_BURST = 10
"""The most messages in a burst, counted once for each recipient; each one doubles the cases."""


class MomentOfSend(NamedTuple):
    """How far a method has got when it calls ``send``.

    Attributes:
        choices, records: how often it has called ``choose`` and ``record``.
    """

    memory: Memory
    choices: int = 0
    records: int = 0


def interruptions(
    sent: Sequence[Packet], moments: Sequence[MomentOfSend], network: NetworkKind
) -> Iterator[tuple[MomentOfSend, list[Packet]]]:
    """Yield each way to crash in a call: its moment, and the packets that have got out.

    ``moments`` has an element for each packet in ``sent``.
    """
    earlier = list[Packet]()
    for _, pairs in groupby(zip(moments, sent, strict=True), lambda pair: Strict(pair[0])):
        its_moments, burst = zip(*pairs, strict=True)
        for part in _parts_of(burst, network):
            yield its_moments[0], earlier + part
        earlier += burst


def _parts_of(burst: Sequence[Packet], network: NetworkKind) -> Iterator[list[Packet]]:
    """Yield each part of a burst that can get out.

    Raises:
        ModelError: the burst has too many parts.
    """
    copies = [(index, recipient) for index, packet in enumerate(burst) for recipient in packet.to]
    if len(copies) > MOST_IN_BURST:
        raise ModelError(
            f"process {burst[0].sender} sends {len(copies)} messages at once, and "
            f"mid_step_crashes=True allows {MOST_IN_BURST}; check fewer processes"
        )
    for flags in product((False, True), repeat=len(copies)) if copies else ():
        out = [copy for copy, gets_out in zip(copies, flags, strict=True) if gets_out]
        if network.name == "fifo" and _has_gap(copies, out):
            continue
        packets = [
            packet._replace(to=tuple(to for to in packet.to if (index, to) in out))
            for index, packet in enumerate(burst)
        ]
        yield [packet for packet in packets if packet.to]


def _has_gap(copies: Sequence[tuple[int, int]], out: Sequence[tuple[int, int]]) -> bool:
    """Return whether a message gets ``out``, but not an earlier one to the same recipient."""
    missing = [copy for copy in copies if copy not in out]
    return any(
        lost_to == to and lost_index < index for lost_index, lost_to in missing for index, to in out
    )
