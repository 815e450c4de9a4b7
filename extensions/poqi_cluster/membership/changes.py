"""Valid membership changes: their content, and how many nodes must approve them.

A change contains the ``cluster.toml`` of the next epoch, and takes two steps.  First, a quorum of
the current members approves the change by signing it.  Then the running nodes vote on the change,
as they do on a client's input, but without asking their models.  If this vote succeeds, the next
epoch begins with the next input.

Enough current members must be running to decide a change.  Enough of the new members must be
running too, or the cluster could never decide again, not even to undo the change.  Commands check
this before submitting a change, and the receiving node checks it again.
"""

import asyncio
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress

from msgspec import UNSET, Raw, Struct, field, json, msgpack, structs
from nacl.signing import SigningKey

from poqi_cluster.config import (
    ClusterDescription,
    HistoryLimits,
    Member,
    check_faults,
    host_and_port,
)
from poqi_cluster.errors import ClusterError
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.wire import InputsFrame, hashed, packed
from poqi_cluster.storage.documents import FORMAT, from_json
from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_traces.text.words import node_names

ACCEPTED = LARGEST_LABEL
"""Label with which a node votes for a membership change.  No model can give this label to an input
(:func:`.read_answer`)."""

_KIND, _AXES = "<u1", (1, 1, 1, 1, 1)
"""Dtype and dummy axes that mark an :class:`.InputsFrame` as a membership change.

Real inputs never have the dtype ``<u1``, because NumPy spells that type ``|u1``.
The hashes in stored proofs of changes cover the axes.
"""


class MemberChange(Struct, frozen=True):
    """Proposed membership change, with the approvals collected so far.

    Attributes:
        cluster: the ``cluster.toml`` after the change, as JSON.
        approvals: node number before the change -> signature with which its operator approves.
        format: the format number of this document (:data:`.FORMAT`).
    """

    cluster: Raw
    approvals: dict[int, bytes] = field(default_factory=dict)
    format: int = FORMAT

    def approved(self, before: ClusterDescription, node: int, key: bytes) -> MemberChange:
        """Return a copy with the approval of a node, signed with the node's private ``key``."""
        signature = SigningKey(key).sign(_approval(before, self.cluster)).signature
        return structs.replace(self, approvals={**self.approvals, node: signature})

    def with_approvals_of(self, other: MemberChange | None) -> MemberChange:
        """Return a copy with the approvals of ``other`` added, if it is the same proposal."""
        if other is None or bytes(other.cluster) != bytes(self.cluster):
            return self
        return structs.replace(self, approvals={**other.approvals, **self.approvals})


def propose_change(
    before: ClusterDescription,
    members: Sequence[Member],
    faults: int,
    *,
    starts_history: bool = False,
    limits: HistoryLimits = (UNSET, UNSET),
) -> MemberChange:
    """Return a proposal to replace the members of the cluster ``before`` with ``members``.

    With ``starts_history``, the cluster begins a new history.  The ``limits`` that are unset stay
    as they are.

    Raises:
        ClusterError: there are too few members to tolerate ``faults`` faulty nodes.
    """
    check_faults(len(members), faults)
    try:
        after = structs.replace(
            before, members=tuple(members), faults=faults, epoch=before.epoch + 1
        )
    except ValueError as error:
        raise ClusterError(str(error)) from None
    after = structs.replace(after, history_days=limits[0], history_gigabytes=limits[1])
    after = structs.replace(after, identity=_identity(before, after))
    return MemberChange(Raw(json.encode(after.with_new_history() if starts_history else after)))


def _identity(before: ClusterDescription, after: ClusterDescription) -> bytes:
    """Derive the cluster's new identity after a membership change.

    Every signature covers the identity, so signatures from the old epoch are invalid in the new.
    """
    keys = [member.key for member in after.members]
    meaning = after.epoch, after.faults, after.classes, keys
    return hashed(before.identity, msgpack.encode(meaning))[: len(before.identity)]


def _approval(before: ClusterDescription, file: Raw) -> bytes:
    """Return the bytes that a node signs to approve a change.

    ``file`` is the ``cluster.toml`` after the change, as JSON.
    """
    return msgpack.encode((before.identity, "members", bytes(file)))


def read_change(data: bytes) -> MemberChange:
    """Read a membership change from JSON.

    Raises:
        ClusterError: ``data`` is not a membership change, or was written by a later release.
    """
    try:
        return from_json(data, MemberChange)
    except (ValueError, RecursionError) as error:
        raise ClusterError(f"the file is not a membership change: {error}") from None


def wanted_cluster(change: MemberChange) -> ClusterDescription:
    """Return the cluster that a change proposes, without validating it against the current one.

    Raises:
        ClusterError: the change contains no valid cluster.
    """
    try:
        return json.decode(change.cluster, type=ClusterDescription)
    except ValueError as error:
        raise ClusterError(f"the change describes an invalid cluster: {error}") from None


def next_cluster(before: ClusterDescription, change: MemberChange) -> ClusterDescription:
    """Return the cluster after a change, without checking who approved the change.

    Raises:
        ClusterError: the change does not fit the cluster ``before``.
    """
    cluster = wanted_cluster(change)
    if cluster.epoch != before.epoch + 1:
        raise ClusterError(
            f"the change leads to epoch {cluster.epoch}, but the cluster is in epoch "
            f"{before.epoch}: another change came first, so propose this one again"
        )
    if (cluster.classes, cluster.decimals) != (before.classes, before.decimals):
        raise ClusterError(
            "the classes or decimals in the change differ from those in the nodes' cluster.toml"
        )
    if cluster.outcome != before.outcome:
        raise ClusterError("the outcome in the change differs from that in the nodes' cluster.toml")
    if cluster.identity != _identity(before, cluster):
        raise ClusterError("the change was not made for this cluster")
    if cluster.history not in ("", before.history) and not cluster.begins_history:
        raise ClusterError("the change names another history than the cluster has")
    # The stored changes that PoQI 0.3 has proposed leave the history out.
    return cluster.with_history_of(before)


def approved_cluster(before: ClusterDescription, data: bytes) -> ClusterDescription:
    """Check that a quorum has approved a membership change, and return the cluster after it.

    Raises:
        ClusterError: the change does not fit the cluster ``before``, or too few nodes approve it.
    """
    change = read_change(data)
    cluster = next_cluster(before, change)
    approving = _valid_approvals(before, change)
    if len(approving) < before.config.quorum:
        raise ClusterError(
            f"{len(approving)} of {len(before.members)} nodes have approved the change; it needs "
            f"{before.config.quorum}"
        )
    return cluster


def _valid_approvals(before: ClusterDescription, change: MemberChange) -> dict[int, bytes]:
    signed, members = _approval(before, change.cluster), before.members
    return {
        node: signature
        for node, signature in change.approvals.items()
        if 0 <= node < len(members) and has_signed(members[node].key, signed, signature)
    }


def approved_part(before: ClusterDescription, data: bytes) -> bytes:
    """Return a membership change without anything that its approvals do not cover.

    Nodes accept a change only in this form, since they keep its bytes in ``epochs.json``.

    Raises:
        ClusterError: the change does not fit the cluster ``before``, or too few nodes approve it.
    """
    approved_cluster(before, data)
    change = read_change(data)
    return json.encode(MemberChange(change.cluster, _valid_approvals(before, change)))


def change_request(change: bytes) -> tuple[bytes, bytes]:
    """Wrap a membership change in an :class:`.InputsFrame`, like the inputs of a client's request.

    Returns:
        ``(hash of the serialized frame, serialized frame)``.
    """
    frame = packed(InputsFrame(_KIND, (1, *_AXES, len(change)), change))
    return hashed(frame), frame


def is_change(frame: InputsFrame) -> bool:
    """Return whether a frame carries a membership change rather than a client's inputs."""
    return frame.kind == _KIND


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


def cannot_keep_history(nodes: Collection[int]) -> str:
    """Explain that a history cannot begin, as these ``nodes`` are down."""
    return f"a history can begin only while all nodes run; start {node_names(sorted(nodes))}"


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
