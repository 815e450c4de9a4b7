"""Receipts: proofs that a certificate is in the history, in the C2SP format ``tlog-proof``.

A receipt has the leaf of the certificate's batch, its position, the hashes that lead from it to the
root, and a checkpoint with that root.  It shows nothing about the other requests in the batch.
"""

from base64 import b64decode
from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from poqi_cluster.certificate import Certificate, CertificateError, answer_bytes
from poqi_cluster.config import ClusterDescription
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import SignedHead, base64
from poqi_cluster.history.queries import SearchQuery
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.replica import Replica
from poqi_cluster.history.tree import digest, read_leaf, root_above, siblings

_FIRST_LINE = "c2sp.org/tlog-proof@v1"


class UnprovableError(ClusterError):
    """Error for a certificate about which the history says nothing: it is too old, or too new."""


class Receipt(NamedTuple):
    """Proof that the encoded ``leaf`` is entry ``position`` of the history that nodes signed."""

    leaf: bytes
    position: int
    path: tuple[bytes, ...]
    checkpoint: SignedHead

    @classmethod
    def of(cls, text: str) -> Receipt:
        """Read a receipt, without verifying it.

        Raises:
            ValueError: ``text`` is not a receipt.
        """
        proof, _, checkpoint = text.partition("\n\n")
        with suppress(ValueError):
            match [line.split(" ") for line in proof.splitlines()]:
                case [[first], ["extra", leaf], ["index", position], *path] if first == _FIRST_LINE:
                    hashes = tuple(b64decode(one, validate=True) for (one,) in path)
                    return cls(b64decode(leaf), int(position), hashes, SignedHead.of(checkpoint))
        raise ValueError("it is not a proof that poqi cluster prove wrote")

    def __str__(self) -> str:
        lines = _FIRST_LINE, f"extra {base64(self.leaf)}", f"index {self.position}"
        return "\n".join((*lines, *map(base64, self.path), "", str(self.checkpoint)))

    def leads_to_root(self) -> bool:
        """Return whether the leaf and the hashes give the root of the checkpoint."""
        _, size, root = self.checkpoint.head
        is_whole = 0 <= self.position < size and len(self.path) == len(
            siblings(self.position, size)
        )
        return is_whole and root_above(self.leaf, self.position, size, self.path) == root

    def verify(
        self,
        certificate: Certificate,
        cluster: ClusterDescription,
        clusters: Iterable[ClusterDescription],
    ) -> None:
        """Check that a valid certificate of the epoch ``cluster`` is in the history.

        ``clusters`` are the known epochs; those since the certificate may have signed the head.

        Raises:
            CertificateError: the receipt does not prove that.
        """
        if not _is_about(self.leaf, certificate, cluster):
            raise CertificateError("its proof is about another decision")
        if not self.leads_to_root():
            raise CertificateError("its proof does not lead to the signed root")
        later = (one for one in clusters if one.epoch >= cluster.epoch)
        signing = self.checkpoint.vouching([cluster, *later])
        if signing is None or signing.history != cluster.history:
            raise CertificateError(
                "too few known members have signed the head in its proof; if the members have "
                "changed, copy cluster.toml and epochs.json from the folder of the cluster"
            )


def _is_about(leaf: bytes, certificate: Certificate, cluster: ClusterDescription) -> bool:
    results = [bytes.fromhex(result) for result in certificate.results]
    signed = answer_bytes(cluster, certificate.sample, results)
    with suppress(ValueError):
        return read_leaf(leaf).answer == digest(signed)
    return False


def receipt_for(reader: HistoryReader, certificate: Certificate) -> Receipt:
    """Get the receipt for a valid certificate from the nodes.

    Raises:
        CertificateError: the history has something else in its place.
        UnprovableError: the history does not reach that far back, or forward.
        ClusterError: no node gives a valid proof.
    """
    cluster, head, sample = reader.clusters.get(certificate.epoch), reader.head, certificate.sample
    if cluster is None:
        raise UnprovableError(
            f"it is from epoch {certificate.epoch}, and this history begins in epoch "
            f"{min(reader.clusters)}"
        )
    tiles = reader.search([SearchQuery(sample=sample)])
    entries = [one for tile in tiles for one in reader.tile(tile) if one.position < head.size]
    leaves = [entry.content.leaf for entry in entries]
    for position, stored, _ in entries:
        if _is_about(stored.leaf, certificate, cluster):
            return _with_path(reader, stored.leaf, position)
    if any(leaf.sample <= sample < leaf.following for leaf in leaves):
        raise CertificateError(f"the history has another decision about sample {sample}")
    if leaves and sample < leaves[0].sample:
        raise UnprovableError(f"the nodes have pruned the entry about sample {sample}")
    raise UnprovableError(f"no head that enough nodes have signed reaches sample {sample} yet")


def _with_path(reader: HistoryReader, leaf: bytes, position: int) -> Receipt:
    checkpoint = reader.checkpoint
    assert checkpoint is not None

    def prove(replica: Replica) -> Receipt:
        path = replica.hashes(siblings(position, checkpoint.head.size))
        receipt = Receipt(leaf, position, path, checkpoint)
        if not receipt.leads_to_root():
            raise ValueError("its proof does not lead to the signed root")
        return receipt

    receipt = reader.first_proof(prove)
    if receipt is None:
        raise ClusterError("no node gives a valid proof; poqi cluster audit says which is wrong")
    return receipt
