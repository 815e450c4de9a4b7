"""``cluster.toml``: each member's address and public key, and the protocol settings.

Every node and every client has a copy of this file.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from cryptography import x509
from msgspec import UNSET, Meta, Struct, UnsetType, convert, structs

from poqi_cluster.errors import ClusterError
from poqi_cluster.models.numbers_as_labels import MOST_DECIMALS, number_of, number_text
from poqi_cluster.storage.atomic_writes import write_file
from poqi_cluster.storage.file_formats import FORMAT, FORMAT_OF_NUMBERS
from poqi_cluster.storage.toml_files import read_table, toml_content, toml_lines, toml_table
from poqi_core import HARDENED, Config
from poqi_core.protocols.thresholds import most_faults

CLUSTER_FILE = "cluster.toml"
CERTIFICATES_FILE = "certificates.pem"
"""File with the TLS certificates of all nodes, for clients such as curl."""

_KEY = 32
"""Length of a private or public key in bytes."""


def check_faults(nodes: int, faults: int) -> None:
    """Check that a cluster of ``nodes`` nodes can tolerate ``faults`` faulty nodes.

    Raises:
        ClusterError: there are too few nodes.
    """
    if faults > most_faults(nodes):
        raise ClusterError(f"at most {most_faults(nodes)} of {nodes} nodes may lie, not {faults}")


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

    def with_keys_of(self, other: "Member") -> "Member":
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
        raise ValueError(f"its key is damaged: it has {len(key)} bytes, not {_KEY}")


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
    """

    name: str
    identity: bytes
    faults: int
    classes: tuple[str, ...]
    members: tuple[Member, ...]
    epoch: int = 0
    decimals: Annotated[int, Meta(ge=0, le=MOST_DECIMALS)] | UnsetType = UNSET

    def __post_init__(self) -> None:
        """Check that there are enough nodes for the number of faults.

        Raises:
            ValueError: there are too few nodes.
        """
        _ = self.config

    @property
    def config(self) -> Config:
        """The settings of the protocol for this cluster."""
        readings = HARDENED if self.decimals is UNSET else replace(HARDENED, outcome="median")
        return Config(len(self.members), self.faults, readings, keep_early=True)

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
    table = toml_table(cluster, before, FORMAT if cluster.decimals is UNSET else FORMAT_OF_NUMBERS)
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
    return read_table(file, ClusterDescription, FORMAT_OF_NUMBERS)
