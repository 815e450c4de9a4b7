"""Valid membership changes: their content, and how many nodes must approve them.

A change contains the ``cluster.toml`` of the next epoch, and takes two steps.  First, a quorum of
the current members approves the change by signing it.  Then the running nodes vote on the change,
as they do on a client's input, but without asking their models.  If this vote succeeds, the next
epoch begins with the next input.
"""

from collections.abc import Sequence

from msgspec import Raw, Struct, field, json, msgpack, structs
from nacl.signing import SigningKey

from poqi_cluster.certificate import has_signed
from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import ClusterDescription, Member, check_faults
from poqi_cluster.network.message_format import InputsFrame, hashed, packed
from poqi_cluster.storage.file_formats import FORMAT, check_format
from poqi_core.messages.message_limits import LARGEST_LABEL

ACCEPTED = LARGEST_LABEL
"""Label with which a node votes for a membership change.  No model can give this label to an input
(:func:`.read_answer`)."""

_KIND, _AXES = "<u1", (1, 1, 1, 1, 1)
"""Dtype and dummy axes that mark an :class:`.InputsFrame` as a membership change.

Real inputs never have the dtype ``<u1``, because NumPy spells that type ``|u1``.

The dummy axes are for nodes that run PoQI 0.1.  Such a node mistakes the change for inputs, and
passes it to its model.  The extra axes make the model fail, so the node abstains.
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

    def approved(self, before: ClusterDescription, node: int, key: bytes) -> "MemberChange":
        """Return a copy with the approval of a node, signed with the node's private ``key``."""
        signature = SigningKey(key).sign(_approval(before, self.cluster)).signature
        return structs.replace(self, approvals={**self.approvals, node: signature})

    def with_approvals_of(self, other: "MemberChange | None") -> "MemberChange":
        """Return a copy with the approvals of ``other`` added, if it is the same proposal."""
        if other is None or bytes(other.cluster) != bytes(self.cluster):
            return self
        return structs.replace(self, approvals={**other.approvals, **self.approvals})


def propose_change(
    before: ClusterDescription, members: Sequence[Member], faults: int
) -> MemberChange:
    """Return a proposal to replace the members of the cluster ``before`` with ``members``.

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
    after = structs.replace(after, identity=_identity(before, after))
    return MemberChange(Raw(json.encode(after)))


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
        check_format(json.decode(data, type=dict[str, object]))
        return json.decode(data, type=MemberChange)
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
    if cluster.identity != _identity(before, cluster):
        raise ClusterError("the change was not made for this cluster")
    return cluster


def approved_cluster(before: ClusterDescription, data: bytes) -> ClusterDescription:
    """Check that a quorum has approved a membership change, and return the cluster after it.

    Raises:
        ClusterError: the change does not fit the cluster ``before``, or too few nodes approve it.
    """
    change = read_change(data)
    cluster = next_cluster(before, change)
    signed, members = _approval(before, change.cluster), before.members
    approving = [
        node
        for node, signature in change.approvals.items()
        if 0 <= node < len(members) and has_signed(members[node].key, signed, signature)
    ]
    if len(approving) < before.config.quorum:
        raise ClusterError(
            f"{len(approving)} of {len(members)} nodes have approved the change; it needs "
            f"{before.config.quorum}"
        )
    return cluster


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
