"""Client authentication by token, and per-client rate limits in inputs per second.

A client can use the cluster's shared token.  ``clients.toml`` in a node's folder lists further
clients with their own tokens and rate limits::

    [shop]
    token = "..."
    inputs_per_second = 50

Only requests for ``/health`` need no token.  Reading the history needs ``audit = true`` in a
client's entry, since short inputs can be guessed from their hashes.  Whoever has the private key of
a member may read it, too: that node has it anyway.
"""

import hmac
import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from time import monotonic

from msgspec import Struct, msgpack
from nacl.signing import SigningKey

from poqi_cluster.config import NODE_FILE, Member, NodeFolder, read_node_file
from poqi_cluster.errors import ClusterError
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.wire import LONGEST_NAME
from poqi_cluster.storage.documents import read_table, read_text
from poqi_common.fileio import write_file

TOKEN_FILE = "token"
CLIENTS_FILE = "clients.toml"

_BURST = 1.0
"""Burst size of the rate limit, in seconds' worth of inputs.  For example, a client limited to 50
inputs per second can send 50 at once after a pause."""


_WITHOUT_TOKEN = frozenset({"/health"})


def needs_token(path: str) -> bool:
    """Return whether requests for a URL path, such as ``/metrics``, require a token."""
    return path not in _WITHOUT_TOKEN


class _Entry(Struct, frozen=True):
    """Entry for one client in ``clients.toml``."""

    token: str
    inputs_per_second: float = math.inf
    audit: bool = False

    def __post_init__(self) -> None:
        """Check the token and the rate.

        Raises:
            ValueError: the token is empty, or the rate is not positive.
        """
        if not self.token:
            raise ValueError("its token is empty")
        if not self.inputs_per_second > 0:
            raise ValueError(
                "inputs_per_second must be more than 0; to block a client, remove its entry"
            )


class Client:
    """Client that a node recognizes by its token.

    Attributes:
        name: its name in ``clients.toml``; "" for everybody who sends the token of the cluster.
        inputs: how many inputs it has sent since the node started.
        may_audit: whether it may read the history.
    """

    def __init__(
        self, name: str, token: str, rate: float = math.inf, *, may_audit: bool = False
    ) -> None:
        self.may_audit = may_audit
        self.name, self.token, self.rate = name, token.encode(), rate
        self.inputs = 0
        self._left, self._since = rate * _BURST, monotonic()

    def _refill(self) -> None:
        now = monotonic()
        self._left = min(self._left + (now - self._since) * self.rate, self.rate * _BURST)
        self._since = now

    def seconds_over_limit(self) -> float:
        """Return 0 unless the rate limit refuses every request now, whatever its size.

        Otherwise, return the seconds after which it admits any request.  Nothing is charged.
        """
        if self.rate == math.inf:
            return 0.0
        self._refill()
        burst = self.rate * _BURST
        return (burst - self._left) / self.rate if self._left < min(1, burst) else 0.0

    def seconds_to_wait(self, inputs: int) -> float:
        """Apply the rate limit to a request with this many ``inputs``; return the seconds to wait.

        If the request is within the limit, the result is 0, and the inputs are charged to the
        client.
        """
        if self.rate < math.inf:
            self._refill()
            # Cap at the burst size, or a larger request could never be admitted.
            if self._left < min(inputs, self.rate * _BURST):
                return (min(inputs, self.rate * _BURST) - self._left) / self.rate
            self._left -= inputs
        self.inputs += inputs
        return 0.0


class Clients:
    """All clients that a node accepts."""

    def __init__(self, folder: NodeFolder, before: Clients | None = None) -> None:
        """Read the clients of a node from ``clients.toml``.

        On a reload, ``before`` holds the previous clients, whose input counters are carried over.

        Raises:
            ClusterError: the file cannot be read, or is invalid.
        """
        file = folder.path / CLIENTS_FILE
        table = read_table(file, dict[str, _Entry | int]) if file.exists() else {}
        known = {"": Client("", folder.token)} if folder.token else {}
        for name, entry in table.items():
            if isinstance(entry, _Entry):  # The other entry is the format number of the file.
                known[name] = Client(
                    name, entry.token, entry.inputs_per_second, may_audit=entry.audit
                )
        if len({client.token for client in known.values()}) < len(known):
            raise ClusterError(f"{file} cannot be used: two clients have the same token")
        if any(len(name) > LONGEST_NAME for name in known):
            raise ClusterError(
                f"{file} cannot be used: a name is longer than {LONGEST_NAME} characters"
            )
        for name, client in known.items():
            client.inputs = before.known[name].inputs if before and name in before.known else 0
        self.known: Mapping[str, Client] = known

    def find(self, authorization: str) -> Client | None:
        """Find a client by its ``Authorization`` header; return None if the token is unknown."""
        token = _token_in(authorization).encode(errors="replace")
        found = [one for one in self.known.values() if hmac.compare_digest(one.token, token)]
        return found[0] if found else None


def _token_in(authorization: str) -> str:
    scheme, _, shown = authorization.strip().partition(" ")
    return (shown if scheme.lower() == "bearer" else authorization).strip()


def _permission(origin: str, asked: Member) -> bytes:
    return msgpack.encode((origin, "audit", asked.key))


def member_token(origin: str, key: bytes, asked: Member) -> str:
    """Return the token with which a member reads the history ``origin`` at the node ``asked``.

    ``key`` is the member's private key.  No other node accepts the token, so the node that is asked
    cannot use it itself once it has left the cluster.
    """
    own = SigningKey(key)
    return f"{bytes(own.verify_key).hex()}.{own.sign(_permission(origin, asked)).signature.hex()}"


def is_member(folder: NodeFolder, authorization: str) -> bool:
    """Return whether an ``Authorization`` header has a :func:`member_token` for this node."""
    try:
        key, signature = map(bytes.fromhex, _token_in(authorization).split("."))
    except ValueError:
        return False
    is_signed = has_signed(key, _permission(folder.cluster.history, folder.member), signature)
    return is_signed and folder.cluster.number_of(key) is not None


def read_token(path: Path) -> str:
    """Read the token that clients must send to the nodes of a cluster.

    Args:
        path: the folder of the cluster or of a node, or a ``cluster.toml``.

    Raises:
        ClusterError: the folder has no token.
    """
    folder = path if path.is_dir() else path.parent
    if (folder / NODE_FILE).is_file() and not (folder / TOKEN_FILE).exists():
        return read_node_file(folder).token
    return read_text(folder / TOKEN_FILE)


def write_token(folder: Path, token: str) -> None:
    """Write the token for clients into the folder of a cluster, for its owner alone to read."""
    write_file(folder / TOKEN_FILE, token + "\n", private=True)


def copy_clients(sources: Iterable[Path], folder: Path) -> None:
    """Give a node that has no clients those of the first of the folders ``sources`` with some."""
    for source in sources:
        if (source / CLIENTS_FILE).exists() and not (folder / CLIENTS_FILE).exists():
            write_file(folder / CLIENTS_FILE, (source / CLIENTS_FILE).read_bytes(), private=True)
