"""Refuse a membership change if too few nodes are running before or after it.

Enough current members must be running to decide the change.  Enough of the new members must be
running too, or the cluster could never decide again, not even to undo the change.  Commands check
this before submitting a change, and the receiving node checks it again.
"""

import asyncio
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress

from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import ClusterDescription, Member
from poqi_cluster.network.listening_address import host_and_port

_PATIENCE = 1.0
"""Timeout in seconds for a new member to accept a connection."""

_CONNECTING, _CHECK_EVERY = 1.0, 0.1
"""Seconds to wait for enough peers to connect before refusing a membership change, and the polling
interval in seconds."""


class TooFewError(ClusterError):
    """Error raised if too few nodes are running to decide a membership change."""


class TooFewAfterwardsError(TooFewError):
    """Error raised if too few nodes would be running after a membership change."""


def too_few_to_decide(running: Collection[int], cluster: ClusterDescription) -> TooFewError | None:
    """Return an error if the running nodes are too few to decide a membership change, else None.

    ``running`` contains node numbers.
    """
    needed = cluster.config.nodes_needed
    if len(running) >= needed:
        return None
    return TooFewError(
        f"only {len(running)} of {len(cluster.members)} nodes are running and ready, but a "
        f"membership change needs {needed}: start the others, or if they are lost for good, see "
        "poqi cluster recover --help"
    )


def new_members(before: ClusterDescription, after: ClusterDescription) -> list[Member]:
    """Return the members that a change adds.  A node that gets new keys counts as a new member."""
    return [member for member in after.members if before.number_of(member.key) is None]


def too_few_afterwards(
    running: Collection[int],
    ready: Collection[Member],
    before: ClusterDescription,
    after: ClusterDescription,
) -> TooFewAfterwardsError | None:
    """Return an error if too few nodes would be running after a membership change, else None.

    ``running`` contains the numbers of the running current members.  ``ready`` contains the new
    members that have been started and are waiting to join.
    """
    old = [before.number_of(member.key) for member in after.members]
    absent = [f"node {number}" for number in old if number is not None and number not in running]
    new = [
        f"node {number} at {member.address}"
        for number, member in enumerate(after.members)
        if old[number] is None and member not in ready
    ]
    left, needed = len(after.members) - len(absent) - len(new), after.config.nodes_needed
    if left >= needed:
        return None
    return TooFewAfterwardsError(
        f"nothing was changed: afterwards, {needed} of {len(after.members)} nodes would be needed "
        f"to decide anything, but only {left} would be running; "
        f"{' or '.join(_what_to_do(absent, new))}, and then run the command again"
    )


def _what_to_do(absent: Sequence[str], new: Sequence[str]) -> Iterator[str]:
    if new:
        yield f"start {' and '.join(new)} first"
    if absent:
        yield f"start {' and '.join(absent)} again (or remove the nodes that are lost for good)"


async def check_enough(
    running: Callable[[], Collection[int]], before: ClusterDescription, after: ClusterDescription
) -> None:
    """Check that enough nodes are running to decide a membership change and continue after it.

    ``running`` returns the numbers of this node and its connected peers.  A new member counts as
    running if its address accepts a connection.

    Raises:
        TooFewError: too few nodes are running to decide the change, or to continue after it.
    """
    new = new_members(before, after)
    accept = await asyncio.gather(*map(_accepts, new))
    ready = [member for member, accepts in zip(new, accept, strict=True) if accepts]
    ends = asyncio.get_running_loop().time() + _CONNECTING
    while True:
        there = running()
        problem = too_few_to_decide(there, before)
        problem = problem or too_few_afterwards(there, ready, before, after)
        if problem is None:
            return
        if asyncio.get_running_loop().time() > ends:
            raise problem
        await asyncio.sleep(_CHECK_EVERY)


async def _accepts(member: Member) -> bool:
    with suppress(OSError):
        async with asyncio.timeout(_PATIENCE):
            _, writer = await asyncio.open_connection(*host_and_port(member.address))
        writer.close()
        return True
    return False
