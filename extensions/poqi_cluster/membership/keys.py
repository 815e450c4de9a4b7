"""Generate node keys, and rotate them once the cluster accepts the new ones.

A running node keeps using its old keys until then, and the new keys wait in its subfolder ``next``.
A node that has never run has no old keys, so its keys go directly into its folder.
"""

from pathlib import Path
from typing import NamedTuple

from msgspec import structs
from nacl.signing import SigningKey

from poqi_cluster.config import (
    NODE_FILE,
    TLS_FILE,
    UNNUMBERED,
    ClusterDescription,
    Member,
    NodeFile,
    read_cluster,
    read_node_file,
    write_cluster,
    write_node_file,
)
from poqi_cluster.errors import ClusterError, trying_to
from poqi_cluster.network.tls import new_certificate
from poqi_cluster.storage.documents import toml_text
from poqi_cluster.storage.journal import JOURNAL, UNUSED_JOURNAL
from poqi_common.fileio import flush_folder, write_file
from poqi_common.ownership import make_folder

_END = "-----END CERTIFICATE-----"
"""Last line of the certificate in ``tls.pem``.  The private key follows it."""

LAST_PORT = 65_535

NEXT_KEYS = "next"
"""Name of the subfolder in which a node's new keys wait until the cluster accepts them."""


class NewNode(NamedTuple):
    """Keys and settings of a new node.

    Attributes:
        member: its public addresses and keys, for ``cluster.toml``.
        file: its private settings, for ``node.toml``.
        tls: its TLS certificate with the private key, for ``tls.pem``.
    """

    member: Member
    file: NodeFile
    tls: str

    def with_settings(self, **settings: object) -> NewNode:
        """Return a copy with other values for some fields of its ``file``."""
        return self._replace(file=structs.replace(self.file, **settings))


def new_node(name: str, number: int, host: str, port: int, model: str, token: str) -> NewNode:
    """Generate the keys of a new node.

    Args:
        name: the name of the cluster.
        number: the number of the node.
        host: the host name or address at which others reach the node.
        port: the port for other nodes.  The next port is for clients.
        model: the model of the node, as :class:`.NodeFile` describes it.
        token: the token that clients must send.

    Raises:
        ClusterError: ``host`` is not a valid host name or address, or ``port`` is too high.
    """
    if port >= LAST_PORT:
        raise ClusterError(f"a node needs two ports, so --port must be below {LAST_PORT}")
    try:
        subject = name if number == UNNUMBERED else f"node {number} of {name}"
        certificate, private = new_certificate(subject, host)
    except ValueError as error:
        raise ClusterError(str(error)) from None
    key, where = SigningKey.generate(), f"[{host}]" if ":" in host else host
    member = Member(f"{where}:{port}", f"{where}:{port + 1}", bytes(key.verify_key), certificate)
    file = NodeFile(
        *(number, model, token, bytes(key)),
        has_journal=True,
        address=member.address,
        http=member.http,
    )
    return NewNode(member, file, certificate + private)


def write_node(folder: Path, cluster: ClusterDescription, node: NewNode) -> None:
    """Create the folder of a new node.

    Raises:
        OSError: the folder already exists, or cannot be written.
    """
    make_folder(folder, 0o700)
    write_cluster(folder, cluster)
    write_first_keys(folder, node)


def write_first_keys(folder: Path, node: NewNode) -> None:
    """Write the keys, settings and empty journal of a node that has never run.

    Raises:
        OSError: the folder cannot be written.
    """
    _write_keys(folder, node)
    write_file(folder / JOURNAL, UNUSED_JOURNAL.decode(), private=True)


def _write_keys(folder: Path, node: NewNode) -> None:
    """Write the private keys and settings of a new node into its folder.

    Raises:
        OSError: the folder cannot be written.
    """
    write_file(folder / TLS_FILE, node.tls, private=True)
    write_file(folder / NODE_FILE, toml_text(node.file), private=True)


def read_new_node(folder: Path) -> NewNode | None:
    """Read the keys of a new node from a folder; return None if they are missing or damaged."""
    try:
        file, tls = read_node_file(folder), (folder / TLS_FILE).read_text("utf-8")
        certificate = "".join(tls.partition(_END)[:2]) + "\n"
        return NewNode(Member(file.address, file.http, file.public, certificate), file, tls)
    except ClusterError, OSError, ValueError:
        return None


def next_key(folder: Path) -> str:
    """Return a node's pending public key in hex, or "" if no key rotation is pending."""
    node = read_new_node(folder / NEXT_KEYS)
    return "" if node is None else node.file.public.hex()


def write_next_keys(folder: Path, node: NewNode) -> None:
    """Write new keys into the folder of a running node, which still uses its old keys.

    Raises:
        ClusterError: the folder cannot be written.
    """
    following = folder / NEXT_KEYS
    with trying_to("write", following):
        make_folder(following, 0o700, exist_ok=True)
        _write_keys(following, node)


def use_next_keys(folder: Path) -> bool:
    """Switch a node to its pending keys, if the cluster has accepted them.

    The old keys are deleted.  The node also takes the node number that was saved with the pending
    keys.  Its other settings stay unchanged, except for where it listens if it moves.

    Returns:
        Whether the node has moved to another address.

    Raises:
        ClusterError: a file is invalid, or the folder cannot be written.
    """
    following = folder / NEXT_KEYS
    if not (following / NODE_FILE).exists():
        return False
    new = read_node_file(following)
    if read_cluster(folder).number_of(new.public) is None:
        return False
    own = structs.replace(read_node_file(folder), number=new.number, key=new.key)
    if new.moves:
        own = structs.replace(
            own, address=new.address, http=new.http, listen=new.listen, listen_http=""
        )
    # If the node is killed meanwhile, its next start repeats the steps.
    with trying_to("write", folder):
        if (following / TLS_FILE).exists():
            (following / TLS_FILE).replace(folder / TLS_FILE)
            flush_folder(folder)
        write_node_file(folder, own)
        (following / NODE_FILE).unlink()
        following.rmdir()
    return new.moves
