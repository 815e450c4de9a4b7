"""Configuration of a cluster and of its nodes.

``cluster.toml`` is public: it has each member's address and public key, and the protocol settings.
Every node and every client has a copy.  A node's folder also has two private files: ``node.toml``
with its signing key and settings, and ``tls.pem``.
"""

import math
from base64 import b64encode
from collections.abc import Iterable, Mapping
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from typing import Annotated, Literal
from urllib.parse import quote

from cryptography import x509
from msgspec import UNSET, Meta, Struct, UnsetType, convert, structs
from nacl.signing import SigningKey

from poqi_cluster.errors import ClusterError, LeftError
from poqi_cluster.models.labels import MOST_DECIMALS, number_of, number_text
from poqi_cluster.storage.documents import (
    FORMAT,
    FORMAT_OF_NUMBERS,
    FORMAT_WITH_OUTCOME,
    read_table,
    toml_content,
    toml_table,
    toml_text,
)
from poqi_common.fileio import write_file
from poqi_common.toml import toml_lines
from poqi_common.words import counted
from poqi_core import HARDENED, Config
from poqi_core.protocols.rules import most_faults

CLUSTER_FILE = "cluster.toml"
CERTIFICATES_FILE = "certificates.pem"
"""File with the TLS certificates of all nodes, for clients such as curl."""

_KEY = 32
"""Length of a private or public key in bytes."""


HISTORY_DAYS, HISTORY_GIGABYTES = 400.0, 20.0
"""Default limits of a history."""

NO_LIMIT = 1e9
"""Number of days or gigabytes that stands for ``inf``, which JSON lacks."""

_Limit = Annotated[float, Meta(gt=0, le=NO_LIMIT)] | UnsetType


type HistoryLimits = tuple[float | UnsetType, float | UnsetType]
"""Values for ``history_days`` and ``history_gigabytes``."""


def limits_in_words(limits: HistoryLimits) -> str:
    """Return the limits of a history that are set, such as "history_days = 30"."""
    return " and ".join(
        f"{name} = {limit if limit < NO_LIMIT else math.inf:g}"
        for name, limit in zip(("history_days", "history_gigabytes"), limits, strict=True)
        if limit is not UNSET
    )


def check_faults(nodes: int, faults: int) -> None:
    """Check that a cluster of ``nodes`` nodes can tolerate ``faults`` faulty nodes.

    Raises:
        ClusterError: there are too few nodes.
    """
    if faults > most_faults(nodes):
        raise ClusterError(
            f"at most {most_faults(nodes)} of {counted(nodes, 'node')} may lie, not {faults}"
        )


def host_and_port(address: str) -> tuple[str, int]:
    """Return the host and the port in an address such as ``10.0.0.1:7100`` or ``[::1]:7100``.

    Raises:
        ClusterError: the host or the port is missing.
    """
    host, _, port = address.rpartition(":")
    if not host or not port.isdigit():
        raise ClusterError(f"{address!r} is not an address; write host:port")
    return host.removeprefix("[").removesuffix("]"), int(port)


class Member(Struct, frozen=True):
    """Public information about a node: its addresses and public keys.

    Attributes:
        address: the host and port at which other nodes reach it.
        http: the host and port at which clients reach it.
        key: the public Ed25519 key with which its signatures are checked.
        certificate: its TLS certificate, in PEM.
    """

    address: str
    http: str
    key: bytes
    certificate: str

    @property
    def host(self) -> str:
        """The name or address of the node's machine."""
        return host_and_port(self.address)[0]

    @property
    def fingerprint(self) -> str:
        """The SHA-256 of the public key in base64, for operators to compare."""
        return "SHA256:" + b64encode(sha256(self.key).digest()).decode().rstrip("=")

    def with_keys_of(self, other: Member) -> Member:
        """Return a copy of this member with the key and the certificate of ``other``."""
        return structs.replace(self, key=other.key, certificate=other.certificate)

    def __post_init__(self) -> None:
        """Check the key and the certificate.

        Raises:
            ValueError: the key or the certificate is damaged.
        """
        check_key(self.key)
        try:
            x509.load_pem_x509_certificate(self.certificate.encode())
        except ValueError:
            raise ValueError("its certificate is damaged") from None


def check_key(key: bytes) -> None:
    """Check the length of a private or public key.

    Raises:
        ValueError: the key is damaged.
    """
    if len(key) != _KEY:
        raise ValueError(f"its key is damaged: it has {counted(len(key), 'byte')}, not {_KEY}")


class ClusterDescription(Struct, frozen=True, rename={"identity": "id", "members": "nodes"}):
    """Content of ``cluster.toml``.

    Attributes:
        name: the name of the cluster, which is only shown to people.
        identity: the cluster's ID.  Signatures cover it, so they are invalid in other clusters.
        faults: the number of nodes that may be faulty, called f.
        classes: the name of each label; empty if labels have no names.
        members: the nodes, by number.
        epoch: the number of membership changes so far.
        decimals: the number of decimals to which answers are rounded; unset if answers are classes.
        outcome: ``plurality`` if the class with most votes wins.  It is unset if answers are
            numbers, and in clusters that PoQI 0.3 or earlier created: they keep ``outcome=vote``.
        history: the name (origin) of the cluster's history; "" if it keeps none.
        history_days: the age at which nodes prune votes and labels from the history.  If it is
            unset, each node's :class:`NodeFile` counts.
        history_gigabytes: the size beyond which nodes prune the oldest part of it; likewise.
    """

    name: str
    identity: bytes
    faults: int
    classes: tuple[str, ...]
    members: tuple[Member, ...]
    epoch: int = 0
    decimals: Annotated[int, Meta(ge=0, le=MOST_DECIMALS)] | UnsetType = UNSET
    outcome: Literal["plurality"] | UnsetType = UNSET
    history: Annotated[str, Meta(pattern="^(poqi/[!-*,-~]+)?$")] = ""
    history_days: _Limit = UNSET
    history_gigabytes: _Limit = UNSET

    def __post_init__(self) -> None:
        """Check that the settings fit each other.

        Raises:
            ValueError: there are too few nodes for the faults, or there are two rules to decide by.
        """
        if self.decimals is not UNSET and self.outcome is not UNSET:
            raise ValueError("it has decimals, so the median is decided; remove outcome")
        _ = self.config

    @property
    def config(self) -> Config:
        """The settings of the protocol for this cluster."""
        outcome = (self.outcome or "vote") if self.decimals is UNSET else "median"
        readings = replace(HARDENED, outcome=outcome)
        # A node catches up from its peers' stored decisions, so the core keeps no proofs.
        return Config(len(self.members), self.faults, readings, keep_early=True, proofs=0)

    @property
    def hosts(self) -> set[str]:
        """The names or addresses of the members' machines."""
        return {member.host for member in self.members}

    @property
    def history_limits(self) -> HistoryLimits:
        """The days and the gigabytes at which the cluster prunes its history."""
        return self.history_days, self.history_gigabytes

    def with_new_history(self) -> ClusterDescription:
        """Return a copy in which a history begins with this epoch."""
        name = quote(self.name, safe="", errors="replace") or "-"
        return structs.replace(self, history=f"poqi/{name}/{self.identity.hex()}")

    def with_history_of(self, other: ClusterDescription) -> ClusterDescription:
        """Return a copy with the history and limits of ``other``, where this cluster names none."""
        days, gigabytes = self.history_limits
        return structs.replace(
            self,
            history=self.history or other.history,
            history_days=other.history_days if days is UNSET else days,
            history_gigabytes=other.history_gigabytes if gigabytes is UNSET else gigabytes,
        )

    @property
    def begins_history(self) -> bool:
        """Whether this epoch is the first of the cluster's history."""
        return self.history.endswith(f"/{self.identity.hex()}")

    def numbers_of(self, labels: Iterable[int | None]) -> tuple[float | None, ...] | None:
        """Decode labels to the numbers that they stand for; None if models answer with classes."""
        decimals = self.decimals
        if decimals is UNSET:
            return None
        return tuple(None if label is None else number_of(label, decimals) for label in labels)

    def number_of(self, key: bytes) -> int | None:
        """Return the number of the node with this public ``key``; None if it is not a member."""
        return next((number for number, one in enumerate(self.members) if one.key == key), None)

    def class_name(self, label: int | None) -> str:
        """Format a label for display, such as "cat", "7", "3.14" or "undecided" (for None).

        A class without a name is shown by its number.  If models answer with numbers, the text is
        the decided number.
        """
        if label is None:
            return "undecided"
        if self.decimals is not UNSET:
            return number_text(label, self.decimals)
        return self.classes[label] if label < len(self.classes) else str(label)


def write_cluster(folder: Path, cluster: ClusterDescription) -> None:
    """Write ``cluster.toml``, preserving fields that this release does not know.

    If the folder has a ``certificates.pem``, it is updated, too.

    Raises:
        OSError: the folder cannot be written.
    """
    file = folder / CLUSTER_FILE
    write_file(file, _toml_text(cluster, toml_content(file)))
    if (folder / CERTIFICATES_FILE).exists():
        pinned = "".join(member.certificate for member in cluster.members)
        write_file(folder / CERTIFICATES_FILE, pinned)


def _toml_text(cluster: ClusterDescription, before: Mapping[str, object]) -> str:
    """Format ``cluster.toml``, preserving unknown fields from its old content ``before``."""
    format = FORMAT if cluster.decimals is UNSET else FORMAT_OF_NUMBERS
    table = toml_table(cluster, before, format if cluster.outcome is UNSET else FORMAT_WITH_OUTCOME)
    old = convert(before.get("nodes", ()), tuple[dict[str, object], ...])
    nodes, known = table.pop("nodes"), {node.get("key"): node for node in old}
    lines = toml_lines(table)
    for number, node in enumerate(convert(nodes, list[dict[str, object]])):
        whole = {**known.get(node["key"], {}), **node}
        lines += ["", f"[[nodes]]  # node {number}", *toml_lines(whole)]
    return "\n".join(lines) + "\n"


def read_cluster(path: Path) -> ClusterDescription:
    """Read ``cluster.toml``.

    Args:
        path: the path of the file, or of its folder.

    Raises:
        ClusterError: the file is missing or invalid.
    """
    file = path / CLUSTER_FILE if path.is_dir() else path
    return read_table(file, ClusterDescription, FORMAT_WITH_OUTCOME)


NODE_FILE = "node.toml"

TLS_FILE = "tls.pem"

UNNUMBERED = -1
"""Number of a node whose keys were made before its cluster."""


class NodeFile(Struct, frozen=True, omit_defaults=True):
    """Content of ``node.toml``, a private file with the key and settings of the node.

    Attributes:
        number: the number of the node; :data:`UNNUMBERED` until its cluster has been created.
        model: the model of the node: a Python function as ``module:function``, or the address of a
            model server.
        token: the token that clients must send.
        key: the private Ed25519 key with which the node signs.
        has_journal: True if the folder was created with a journal.  A missing journal then counts
            as lost, and the node must not start.  A folder of PoQI 0.1 may have no journal.
        listen: the host, the port, or both, at which the node listens for other nodes.  By default,
            the node listens at its address in ``cluster.toml`` (:mod:`.sockets`).
        listen_http: the host, the port, or both, at which the node listens for clients.  By
            default, the port is one higher than the port in ``listen``.  If ``listen`` names no
            port, the default is the node's client port in ``cluster.toml``.
        address: the host and port at which other nodes will reach this node.  Only for a node that
            is not a member yet; a member's address is in ``cluster.toml``.
        http: like ``address``, but for clients.
        moves: True for pending keys (:mod:`.keys`) with which the node moves to ``address``.
        history_days: as in :class:`ClusterDescription`, if that has none.
        history_gigabytes: as in :class:`ClusterDescription`, if that has none.
    """

    number: int
    model: str
    token: str
    key: bytes
    has_journal: bool = False
    listen: str = ""
    listen_http: str = ""
    address: str = ""
    http: str = ""
    moves: bool = False
    history_days: Annotated[float, Meta(gt=0)] = HISTORY_DAYS
    history_gigabytes: Annotated[float, Meta(gt=0)] = HISTORY_GIGABYTES

    def __post_init__(self) -> None:
        """Check the key.

        Raises:
            ValueError: the key is damaged.
        """
        check_key(self.key)

    @property
    def public(self) -> bytes:
        """The public key with which the node's signatures are checked."""
        return bytes(SigningKey(self.key).verify_key)


class NodeFolder(NodeFile, frozen=True, kw_only=True):
    """Settings of a node, together with its folder's path and its cluster description."""

    path: Path
    cluster: ClusterDescription

    @property
    def member(self) -> Member:
        """The node's entry in ``cluster.toml``: its addresses and public keys."""
        return self.cluster.members[self.number]


def write_node_file(folder: Path, node: NodeFile) -> None:
    """Write ``node.toml``, preserving fields that this release does not know.

    Raises:
        OSError: the file cannot be written.
    """
    file = folder / NODE_FILE
    content = toml_content(file)
    unknown = {name: content[name] for name in content if name not in NodeFile.__struct_fields__}
    write_file(file, toml_text(node, unknown), private=True)


def read_node_file(folder: Path) -> NodeFile:
    """Read ``node.toml`` from the folder of a node.

    Raises:
        ClusterError: the file is missing or invalid.
    """
    return read_table(folder / NODE_FILE, NodeFile)


def read_node(folder: Path) -> NodeFolder:
    """Read the folder of a node.

    Raises:
        LeftError: the node has left the cluster.
        ClusterError: a file is missing or invalid.
    """
    if not (folder / NODE_FILE).is_file():
        raise ClusterError(f"{folder} is not the folder of a node: it has no {NODE_FILE}")
    cluster, node = read_cluster(folder), read_node_file(folder)
    number = cluster.number_of(node.public)
    if number is None and cluster.epoch:
        raise LeftError(f"node {node.number} of {folder} is no longer a member of the cluster")
    if number is None or (number != node.number and not cluster.epoch):
        raise ClusterError(
            f"the key in {folder / NODE_FILE} differs from the key in {CLUSTER_FILE} for node "
            f"{node.number}; one of the files is damaged, or belongs to another cluster"
        )
    node = structs.replace(node, number=number)  # Numbers change when members leave.
    return NodeFolder(**structs.asdict(node), path=folder, cluster=cluster)
