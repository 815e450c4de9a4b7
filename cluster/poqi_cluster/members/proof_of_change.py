"""Verify proofs of membership changes, knowing only the old members.

Each proof contains a certificate in which the old members accept the change.
"""

from collections.abc import Iterable

from msgspec import Struct

from poqi_cluster.certificate import Certificate, CertificateError, result_hash, signers
from poqi_cluster.errors import ClusterError
from poqi_cluster.members.cluster_file import ClusterDescription
from poqi_cluster.members.valid_changes import ACCEPTED, approved_cluster, change_request
from poqi_cluster.network.message_format import StateFrame, hashed, packed
from poqi_core.protocols.new_members import next_epoch


class EpochLink(Struct, frozen=True):
    """Proof of one membership change, which links an epoch to the next.

    Attributes:
        change: the :class:`.MemberChange`, as JSON.
        state: the final protocol state of the old epoch.
        certificate: the signatures of old members, which cover the change and the state.
    """

    change: bytes
    state: StateFrame
    certificate: Certificate

    def after(self, before: ClusterDescription) -> ClusterDescription:
        """Check the proof, and return the cluster after the change.

        Raises:
            ClusterError: the proof is not valid for the cluster ``before``.
        """
        certificate = self.certificate
        try:
            signers(before, certificate)
        except CertificateError as error:
            raise ClusterError(f"the membership change is not proved: {error}") from None
        is_about_it = certificate.is_about(change_request(self.change)[0])
        is_about_state = certificate.results[-1:] == (
            result_hash(*state_to_sign(self.state)).hex(),
        )
        if not is_about_it or not is_about_state or certificate.labels != (ACCEPTED,):
            raise ClusterError(
                "the membership change is not proved: the certificate is for a different change "
                "or state"
            )
        return approved_cluster(before, self.change)


def clusters_after(
    before: ClusterDescription, links: Iterable[EpochLink]
) -> tuple[ClusterDescription, ...]:
    """Verify a chain of proofs, and return the cluster after each change.

    ``before`` is the cluster before the first change, and ``links`` are the proofs in order.

    Raises:
        ClusterError: a proof is not valid.
    """
    clusters = [before]
    for link in links:
        clusters.append(link.after(clusters[-1]))
    return tuple(clusters[1:])


def state_to_sign(state: StateFrame) -> tuple[bytes, tuple[int | None, ...]]:
    """Return ``(hash of state, ())``, the form in which nodes sign a protocol state.

    Nodes sign answers as ``(hash of request, labels)``.  A state uses the same form with no labels.
    """
    return hashed(packed(state)), ()


def first_state(
    before: ClusterDescription, cluster: ClusterDescription, last_state: StateFrame
) -> StateFrame:
    """Compute the initial protocol state of a new epoch from ``last_state`` of the old one.

    ``before`` and ``cluster`` describe the old and the new epoch.  Members that stay are matched by
    their keys.
    """
    numbers = {member.key: number for number, member in enumerate(before.members)}
    stays = tuple(numbers.get(member.key) for member in cluster.members)
    state = last_state.state(before.config, 0)
    return StateFrame.of(next_epoch(state, cluster.config, 0, stays))
