"""Fault models, network models, and the notation for partitions."""

import re
from typing import NamedTuple


class Fault(NamedTuple):
    """A kind of fault.  All faulty nodes of a run have the same kind."""

    name: str
    adjective: str
    """The word for a node with this fault, such as "silent"."""
    meaning: str
    crashes: bool = False
    """True if faulty nodes run the protocol until they crash.  A crash during a broadcast can leave
    some recipients without the message."""
    forges: bool = False
    """True if faulty nodes can send any message that they can sign."""


NONE = Fault("none", "honest", "every node is honest")
"""The kind of fault in runs without faulty nodes."""
SILENCE = Fault("silence", "silent", "faulty nodes send nothing at all")
"""The fault of nodes that send nothing."""
CRASH = Fault(
    "crash",
    "crash-faulty",
    "faulty nodes follow the protocol but may crash, even in the middle of a broadcast",
    crashes=True,
)
"""The fault of nodes that follow the protocol until they crash."""
BYZANTINE = Fault(
    "byzantine", "Byzantine", "faulty nodes send whatever they could sign, and collude", forges=True
)
"""The fault of nodes that lie and collude."""

FAULTS = {fault.name: fault for fault in (NONE, SILENCE, CRASH, BYZANTINE)}
"""All kinds of faults, by name."""

PARTIALLY_SYNCHRONOUS = "partially-synchronous"
"""The name of the network of :mod:`.partial_synchrony`."""

NETWORKS = {
    "asynchronous": "messages arrive at any later time or never, in any order, any number of times",
    PARTIALLY_SYNCHRONOUS: "asynchronous for some time; from then on messages of honest nodes "
    "arrive within a bound, and timers keep their lengths",
    "rounds": "lock-step rounds: messages of honest nodes arrive in the next round, in any order",
    "lossy": "lock-step rounds in which a few messages are lost, timers expire early, or a "
    "partition separates nodes",
}
"""Network name -> its explanation for users."""


def has_rounds(network: str) -> bool:
    """Return whether the network with this name works in lock-step rounds."""
    return network not in ("asynchronous", PARTIALLY_SYNCHRONOUS)


_PARTITION = re.compile(
    r"(?P<groups>\d{1,4}(?:,\d{1,4})*(?:/\d{1,4}(?:,\d{1,4})*)+)"
    r"(?:@rounds=(?P<first>\d{1,4})(?:-(?P<last>\d{1,4}))?)?"
)


class Partition(NamedTuple):
    """A network partition: groups of nodes that are cut off from each other while it lasts."""

    groups: tuple[tuple[int, ...], ...]
    """The nodes in each group.  Every node of the run is in exactly one group."""
    first: int | None = None
    """The first round in which the partition blocks messages; None if it is permanent."""
    last: int = 0
    """The last round in which the partition blocks messages; unused if ``first`` is None."""

    def separates(self, sender: int, recipient: int, arrival: int) -> bool:
        """Return whether the partition blocks a message that would arrive in round ``arrival``."""
        if any(sender in group and recipient in group for group in self.groups):
            return False
        return self.first is None or self.first <= arrival <= self.last

    def text(self) -> str:
        """Return the partition in the notation of :func:`parse_partition`."""
        groups = "/".join(",".join(map(str, group)) for group in self.groups)
        until = "" if self.first == self.last else f"-{self.last}"
        return groups if self.first is None else f"{groups}@rounds={self.first}{until}"


def parse_partition(text: str) -> Partition:
    """Parse a partition such as ``0,1/2,3`` or ``0/1,2@rounds=2-4``.

    Raises:
        ValueError: the text is not a partition; the message shows the notation.
    """
    found = _PARTITION.fullmatch(text)
    if found is None:
        raise ValueError(
            f"{text[:60]!r} is not a partition; write its groups as in 0,1/2,3, and for a "
            "temporary partition add its rounds, as in 0,1/2,3@rounds=2-4"
        )
    groups = tuple(
        tuple(sorted(int(node) for node in group.split(",")))
        for group in found["groups"].split("/")
    )
    named = [node for group in groups for node in group]
    if len(set(named)) < len(named):
        raise ValueError(f"partition {text!r} names a node twice")
    if found["first"] is None:
        return Partition(groups)
    first = int(found["first"])
    last = first if found["last"] is None else int(found["last"])
    if last < first:
        raise ValueError(f"partition {text!r} ends before it begins")
    return Partition(groups, first, last)


def check_network(network: str, losses: int, partition: Partition | None, nodes: int) -> str | None:
    """Return what is wrong with the losses or the partition of a network; None if they are valid.

    ``network`` is a name in :data:`NETWORKS`, and ``losses`` is the maximum number of lost
    messages.
    """
    if network != "lossy":
        if losses or partition is not None:
            return f"only the network lossy takes losses or a partition, not {network}"
        return None
    if losses < 0:
        return f"the number of losses must be at least 0: {losses}"
    if partition is None:
        return None
    named = sorted(node for group in partition.groups for node in group)
    if named != list(range(nodes)):
        return (
            f"partition {partition.text()} must name each of the nodes 0 to {nodes - 1} once, "
            "the faulty ones included"
        )
    return None
