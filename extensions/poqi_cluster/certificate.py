"""Certificates of answers: which bytes nodes sign, and how many signatures are needed.

Each node signs the labels of several requests together, as a batch.  A certificate contains the
labels of one request.  For the other requests in the batch, it contains only hashes.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Protocol

from msgspec import ValidationError, convert, msgpack

from poqi_cluster.config import ClusterDescription
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.inputs import Inputs, as_sent, inputs_of, request_of
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.wire import hashed
from poqi_cluster.storage.documents import FORMAT, check_format
from poqi_common.file_kinds import MARK
from poqi_common.utf8 import NotUtf8Error, decode_utf8
from poqi_common.words import counted
from poqi_core.version import __version__

TIES = hashed(b"ties")
"""A dummy request hash, under which nodes sign the list of tied votes in a batch.

Nodes sign ``result_hash(request, labels)`` for each request in a batch.  They sign the list of ties
as if it were one more request: ``result_hash(TIES, ties)``.
"""


class CertificateError(Exception):
    """Error for a certificate that does not prove its labels; the message says why."""


def result_hash(request: bytes, labels: Sequence[int | None]) -> bytes:
    """Return the hash that nodes sign for a request and its labels.

    ``request`` is the hash that identifies the request.  An input without a label has None in
    ``labels``.
    """
    return hashed(request, msgpack.encode(labels))


class _Epoch(Protocol):
    @property
    def identity(self) -> bytes: ...


def answer_bytes(cluster: _Epoch, sample: int, results: Sequence[bytes]) -> bytes:
    """Return the bytes that a node signs once a batch is decided.

    Args:
        cluster: the cluster with its members at the time of the decision.
        sample: the number of the first input of the batch.
        results: the hash of each request with its labels (:func:`result_hash`).
    """
    return msgpack.encode((cluster.identity, "answer", sample, results))


@dataclass(frozen=True)
class Certificate:
    """Labels for the inputs of one request, with the signatures that prove them.

    Nodes sign several requests together, as a batch, so some fields describe the whole batch.

    Attributes:
        labels: the label of each input, or None for an input that the nodes decided not to label.
        sample: the number of the first input of the batch.  The nodes number all inputs from 0.
        place: the position of this request in the batch, and so in ``results``.
        results: the :func:`result_hash` of each request in the batch, in hex.
        signatures: node number -> signature in hex.
        format: the format number of this document (:data:`.FORMAT`).
        epoch: the number of membership changes before the decision.
        ties: for each input, whether the vote was tied.  After a tie, the same models could give
            another label next time.  ``ties`` is None if the certificate does not list them.
        ties_in_batch: the signed list of all ties in the batch.  Each tie adds two numbers: the
            position of the request in the batch, and the position of the input in that request.
    """

    labels: tuple[int | None, ...]
    sample: int
    place: int
    results: tuple[str, ...]
    signatures: Mapping[str, str]
    format: int = FORMAT
    epoch: int = 0
    ties: tuple[bool, ...] | None = None
    ties_in_batch: tuple[int, ...] | None = None

    def with_ties(self) -> Certificate:
        """Return a copy in which :attr:`ties` is computed from :attr:`ties_in_batch`.

        The nodes sign only :attr:`ties_in_batch`, so a received certificate can have wrong
        :attr:`ties`.

        Raises:
            CertificateError: the nodes have not signed :attr:`ties_in_batch`.
        """
        if self.ties_in_batch is None:
            return replace(self, ties=None)
        if result_hash(TIES, self.ties_in_batch).hex() not in self.results:
            raise CertificateError("its ties are not those that the nodes have signed")
        pairs = {*zip(self.ties_in_batch[::2], self.ties_in_batch[1::2], strict=False)}
        return replace(
            self, ties=tuple((self.place, place) in pairs for place in range(len(self.labels)))
        )

    def count_ties(self) -> str:
        """Return the number of tied inputs as text, such as "2 ties"; "" if no input was tied."""
        ties = sum(self.ties or ())
        return "" if not ties else "a tie" if len(self.labels) == 1 else f"{ties} ties"

    def is_about(self, request: bytes) -> bool:
        """Return whether this certificate's labels are the answer to ``request``.

        ``request`` is the hash that identifies the request.  Signatures are not checked.
        """
        there = 0 <= self.place < len(self.results)
        return there and self.results[self.place] == result_hash(request, self.labels).hex()


def certificate_of(document: object) -> Certificate:
    """Convert decoded JSON to a certificate, without verifying it.

    Raises:
        CertificateError: ``document`` is not a certificate.
    """
    try:
        if isinstance(document, dict):
            check_format(document)
        return convert(document, Certificate)
    except (ValidationError, ValueError) as error:
        raise CertificateError(f"it is not a certificate: {error}") from None


def verify(
    cluster: ClusterDescription, document: object, inputs: object
) -> tuple[Certificate, tuple[int, ...]]:
    """Verify a certificate, and return it with the numbers of the nodes that signed it.

    At least f+1 signatures are required, so that one signer is honest.

    Args:
        cluster: the cluster with its members in the epoch of the certificate.
        document: the certificate, as decoded JSON.
        inputs: the inputs that the client sent, as an array or a list of JSON values.

    Raises:
        CertificateError: the certificate does not prove labels of these inputs.
    """
    shown, certificate = _shown(inputs), certificate_of(document)
    if len(certificate.labels) != len(shown):
        raise CertificateError("it certifies a different number of inputs")
    if not any(certificate.is_about(request_of(one)[0]) for one in as_sent(shown)):
        raise CertificateError("it certifies different inputs or labels")
    return certificate.with_ties(), signers(cluster, certificate)


def certificate_text(document: Mapping[str, object]) -> str:
    """Return the text of a certificate file for ``document``, a node's JSON response."""
    own = {"created": MARK, "poqi": __version__}
    others = {name: value for name, value in document.items() if name not in own}
    return json.dumps(own | others) + "\n"


def read_certificate(path: Path) -> object:
    """Read a certificate from a file; :func:`verify` checks it.

    Raises:
        ClusterError: the file cannot be read, does not contain JSON, or has a later format.
    """
    try:
        with trying_to("read", path):
            document = json.loads(decode_utf8(path.read_bytes()))
    except NotUtf8Error as error:
        raise ClusterError(f"{path} is not a certificate: {error}") from None
    except ValueError, RecursionError:
        raise ClusterError(f"{path} is not a certificate") from None
    try:
        check_format(document if isinstance(document, dict) else {})
    except ValueError as error:
        raise ClusterError(f"{path} cannot be used: {error}") from None
    return document


def signers(cluster: ClusterDescription, certificate: Certificate) -> tuple[int, ...]:
    """Verify the signatures of a certificate, and return the numbers of the signing nodes.

    Raises:
        CertificateError: fewer than f+1 nodes signed it, a signature is invalid, or it belongs to
            another epoch.
    """
    if certificate.epoch != cluster.epoch:
        raise CertificateError(
            f"it belongs to epoch {certificate.epoch}, but only the nodes of epoch "
            f"{cluster.epoch} are known here; copy cluster.toml and epochs.json from the folder "
            "of the cluster"
        )
    try:
        results = [bytes.fromhex(result) for result in certificate.results]
        signatures = {
            int(node): bytes.fromhex(signature)
            for node, signature in certificate.signatures.items()
        }
    except ValueError as error:
        raise CertificateError(f"it is not a certificate: {error}") from None
    signed = answer_bytes(cluster, certificate.sample, results)
    for node, signature in signatures.items():
        if not 0 <= node < len(cluster.members):
            raise CertificateError(f"it names node {node}, which does not exist")
        if not has_signed(cluster.members[node].key, signed, signature):
            raise CertificateError(
                f"node {node} has not signed it; it was changed, or belongs to another cluster"
            )
    if len(signatures) <= cluster.faults:
        raise CertificateError(
            f"it has {len(signatures)} of the {counted(cluster.faults + 1, 'signature')} that it "
            "needs"
        )
    return tuple(sorted(signatures))


def _shown(inputs: object) -> Inputs:
    try:
        return inputs_of(inputs)
    except ValueError as error:
        raise CertificateError(f"the inputs are not valid: {error}") from None
