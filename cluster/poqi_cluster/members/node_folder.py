"""A node's folder: private keys, settings in ``node.toml``, and the membership check."""

from pathlib import Path

from msgspec import Struct, structs
from nacl.signing import SigningKey

from poqi_cluster.errors import ClusterError, LeftError
from poqi_cluster.members.cluster_file import (
    CLUSTER_FILE,
    ClusterDescription,
    Member,
    check_key,
    read_cluster,
)
from poqi_cluster.storage.atomic_writes import write_file
from poqi_cluster.storage.toml_files import read_table, toml_content, toml_text

NODE_FILE = "node.toml"

TLS_FILE = "tls.pem"


class NodeFile(Struct, frozen=True, omit_defaults=True):
    """Content of ``node.toml``, a private file with the key and settings of the node.

    Attributes:
        number: the number of the node.
        model: the model of the node: a Python function as ``module:function``, or the address of a
            model server.
        token: the token that clients must send.
        key: the private Ed25519 key with which the node signs.
        has_journal: True if the folder was created with a journal.  A missing journal then counts
            as lost, and the node must not start.  PoQI 0.1 created folders without a journal.
        listen: the host, the port, or both, at which the node listens for other nodes.  By default,
            the node listens at its address in ``cluster.toml`` (:mod:`.listening_address`).
        listen_http: the host, the port, or both, at which the node listens for clients.  By
            default, the port is one higher than the port in ``listen``.  If ``listen`` names no
            port, the default is the node's client port in ``cluster.toml``.
        address: the host and port at which other nodes will reach this node.  Only for a node that
            is not a member yet; a member's address is in ``cluster.toml``.
        http: like ``address``, but for clients.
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
    write_file(file, toml_text(node, toml_content(file)), private=True)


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
