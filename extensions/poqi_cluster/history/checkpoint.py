"""Signed heads of a history, in the C2SP formats ``tlog-checkpoint`` and ``signed-note``.

A checkpoint is a head with the Ed25519 signatures of more than f members.  Its text has three
lines: origin, size and root.  To other tools any one of those signatures is the log's, so members
also sign as witnesses (``tlog-cosignature``), of which a policy (``tlog-policy``) demands f+1.

Nodes sign nothing else that could be read as one of these texts: their other signatures cover a
32-byte hash or MessagePack.
"""

from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from nacl.signing import SigningKey

from poqi_cluster.config import ClusterDescription
from poqi_cluster.history.ledger import Head, is_vouched
from poqi_cluster.history.tree import digest
from poqi_cluster.network.signatures import has_signed
from poqi_common.file_kinds import MARK

TLOG = "/v1/tlog/"
"""Path at which nodes serve ``tlog-tiles``; the ID of the history follows."""

_ED25519, _COSIGNATURE = b"\1", b"\4"
"""Bytes by which a signed note names the signature of a log, and that of a witness."""

_KEY_ID, _ROOT, _TIME = 4, 32, 8
"""Length in bytes of the ID of a key, of a root, and of the time in a cosignature."""

_LARGEST_SIZE = 1 << 62


def base64(data: bytes) -> str:
    """Return ``data`` as text in base64."""
    return b64encode(data).decode()


def head_text(head: Head[bytes]) -> str:
    """Return the text that nodes sign for a head."""
    return f"{head.origin}\n{head.size}\n{base64(head.root)}\n"


def _key_id(name: str, key: bytes, kind: bytes = _ED25519) -> bytes:
    return digest(name.encode() + b"\n" + kind + key)[:_KEY_ID]


def verifier_key(name: str, key: bytes, kind: bytes = _ED25519) -> str:
    """Return the public ``key`` of a node as tools for signed notes read it."""
    return f"{name}+{_key_id(name, key, kind).hex()}+{base64(kind + key)}"


def _witness(origin: str, key: bytes) -> str:
    """Return the name under which a node cosigns; unlike its number, that stays with its key."""
    return f"{origin}/{key[:8].hex()}"


def _cosigned(head: Head[bytes], time: int) -> bytes:
    return f"cosignature/v1\ntime {time}\n{head_text(head)}".encode()


def cosign(key: SigningKey, head: Head[bytes], time: int) -> bytes:
    """Return the cosignature which says that ``head`` was the node's latest at ``time``."""
    return time.to_bytes(_TIME) + key.sign(_cosigned(head, time)).signature


def cosigned_at(key: bytes, head: Head[bytes], cosignature: bytes) -> int | None:
    """Return the time in a cosignature on ``head``; None unless the public ``key`` has made it."""
    time = int.from_bytes(cosignature[:_TIME])
    return time if has_signed(key, _cosigned(head, time), cosignature[_TIME:]) else None


def history_id(origin: str) -> str:
    """Return the part of a history's name that no other history has."""
    return origin.rpartition("/")[2]


def policy_of(cluster: ClusterDescription) -> str:
    """Return the policy by which other tools demand that more than f members have signed."""
    origin, members = cluster.history, cluster.members
    names = [f"node{number}" for number in range(len(members))]
    lines = [f"# {MARK} for the members of epoch {cluster.epoch}."]
    urls = [f"https://{member.http}{TLOG}{history_id(origin)}" for member in members]
    for member, url in zip(members, urls, strict=True):
        lines.append(f"log {verifier_key(origin, member.key)} {url}")
    # The format lets a witness go without a URL, but the parser of transparency-dev does not.
    for name, member, url in zip(names, members, urls, strict=True):
        witness = verifier_key(_witness(origin, member.key), member.key, _COSIGNATURE)
        lines.append(f"witness {name} {witness} {url}")
    lines += [f"group members {cluster.faults + 1} {' '.join(names)}", "quorum members"]
    return "".join(f"{line}\n" for line in lines)


class SignedHead(NamedTuple):
    """A head with signatures; ``signatures`` maps the name and ID of a key to its signature."""

    head: Head[bytes]
    signatures: Mapping[tuple[str, bytes], bytes]

    @classmethod
    def of(cls, text: str) -> SignedHead:
        """Read a checkpoint, without verifying it.

        Raises:
            ValueError: ``text`` is not a checkpoint.
        """
        lines, _, signed = text.partition("\n\n")
        try:
            origin, size, root = lines.splitlines()
            head = Head(origin, int(size), b64decode(root, validate=True))
            words = (line.split(" ")[-2:] for line in signed.splitlines())
            named = [(name, b64decode(data)) for name, data in words]
            if 0 < head.size < _LARGEST_SIZE and len(head.root) == _ROOT:
                return cls(head, {(name, data[:_KEY_ID]): data[_KEY_ID:] for name, data in named})
        except ValueError:
            pass
        raise ValueError("it is not a checkpoint")

    @classmethod
    def by(
        cls,
        head: Head[bytes],
        signatures: Mapping[bytes, bytes],
        cosignatures: Mapping[bytes, bytes],
    ) -> SignedHead:
        """Return a head with both kinds of signatures, each under the public key that made it."""
        origin = head.origin
        lines = {(origin, _key_id(origin, key)): signed for key, signed in signatures.items()}
        for key, cosignature in cosignatures.items():
            name = _witness(origin, key)
            lines[name, _key_id(name, key, _COSIGNATURE)] = cosignature
        return cls(head, lines)

    def __str__(self) -> str:
        lines = (
            f"— {name} {base64(key_id + signature)}\n"
            for (name, key_id), signature in self.signatures.items()
        )
        return f"{head_text(self.head)}\n{''.join(lines)}"

    def signers(self, cluster: ClusterDescription) -> tuple[int, ...]:
        """Return the numbers of the members of ``cluster`` that have signed the head."""
        origin, signed = self.head.origin, head_text(self.head).encode()
        return tuple(
            number
            for number, key in enumerate(member.key for member in cluster.members)
            if has_signed(key, signed, self.signatures.get((origin, _key_id(origin, key)), b""))
        )

    def is_damaged(self, keys: Iterable[bytes]) -> bool:
        """Return whether it names some of these public ``keys``, but none has signed this head.

        One valid signature shows that the head is as it was signed.  Without a signature of a known
        key, nothing shows either.
        """
        text, valid = head_text(self.head).encode(), list[bool]()
        for key in keys:
            for (name, key_id), signature in self.signatures.items():
                if key_id == _key_id(name, key):
                    valid.append(has_signed(key, text, signature))
                elif key_id == _key_id(name, key, _COSIGNATURE):
                    valid.append(cosigned_at(key, self.head, signature) is not None)
        return bool(valid) and not any(valid)

    def vouching(self, clusters: Iterable[ClusterDescription]) -> ClusterDescription | None:
        """Return the latest of the epochs ``clusters`` in which more than f members signed."""
        for cluster in sorted(clusters, key=lambda cluster: -cluster.epoch):
            if cluster.history == self.head.origin:
                if is_vouched(cluster.faults, self.signers(cluster)):
                    return cluster
        return None
