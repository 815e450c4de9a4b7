"""Send a client's requests, try another node when needed, and report node failures."""

import asyncio
import math
import ssl
import time
from collections import deque
from collections.abc import Callable, Generator, Iterable, Mapping
from contextlib import suppress
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from queue import Empty, SimpleQueue
from socket import IPPROTO_TCP, SHUT_RDWR, SOCK_STREAM, TCP_NODELAY, getaddrinfo, socket
from threading import Thread

from aiohappyeyeballs import start_connection
from msgspec import DecodeError, json

from poqi_cluster.config import ClusterDescription, host_and_port
from poqi_cluster.errors import ClusterError
from poqi_cluster.network.names import LONGEST_LOOKUP
from poqi_cluster.network.tls import client_context
from poqi_cluster.network.transport import NEXT_ADDRESS, reason_of
from poqi_cluster.network.wire import MESSAGE_PACK
from poqi_common.retry import retry_after
from poqi_core.version import __version__

_PATIENCE, _TIMES_SLOWER = 1.0, 4.0
"""Limits that decide how long a client waits for a slow node before it also asks the next node.

The client waits ``_PATIENCE`` seconds or ``_TIMES_SLOWER`` times the usual response time, whichever
is longer.  Thus one slow node does not hold up the request.
"""

type Document = Mapping[str, object]
"""JSON object that a node has sent."""


class UnreachableError(ClusterError):
    """Error raised if no node can be reached or answers in time.  Retrying later may help."""


class RateError(UnreachableError):
    """Error raised if the client has exceeded a node's rate limit, and must wait ``seconds``."""

    def __init__(self, message: str, seconds: float) -> None:
        super().__init__(message)
        self.seconds = seconds


class NodeRequests:
    """Sender of one client's requests to the nodes of a cluster, over persistent connections."""

    def __init__(self, cluster: ClusterDescription, token: str, seconds: float) -> None:
        """Prepare for requests.

        ``token`` is the client's bearer token.  ``seconds`` is the timeout for a node's response,
        which does not count the look-up of its name.
        """
        self._cluster, self._token, self._seconds = cluster, token, seconds
        self._context = client_context(cluster)
        self._connections: dict[int, _Connection] = {}
        self._usual = 0.0
        """Moving average of the seconds that a response takes."""

    def change_members(self, cluster: ClusterDescription) -> None:
        """Switch to the members of ``cluster``, keeping the connections to nodes that stay."""
        before = self._cluster.members
        kept = {
            number: self._connections.pop(before.index(member))
            for number, member in enumerate(cluster.members)
            if member in before and before.index(member) in self._connections
        }
        self.close()
        self._cluster, self._context, self._connections = cluster, client_context(cluster), kept

    def close(self) -> None:
        """Close all connections."""
        connections, self._connections = self._connections, {}
        for connection in list(connections.values()):
            connection.close()

    def send(
        self,
        nodes: Iterable[int],
        method: str,
        path: str,
        body: bytes = b"",
        *,
        at_once: bool = False,
        enough: float = math.inf,
        seconds: float = math.inf,
    ) -> Generator[tuple[int, Document | ClusterError]]:
        """Send a request to several nodes, and yield their answers as they arrive.

        Args:
            nodes: the numbers of the nodes, in the order in which they are asked.
            method: the HTTP method, such as ``GET``.
            path: the path of the URL.
            body: the body of the request.
            at_once: True to ask all nodes at the same time.  By default, the next node is asked
                only when the caller wants another answer or the previous node is slow.
            enough: the number of answers after which the timeout for the remaining nodes is cut
                short.
            seconds: a shorter timeout for this request.

        Yields:
            ``(node number, JSON object or error)``.
        """
        waiting, running = deque(nodes), dict[int, tuple[_Connection, float]]()
        answers = SimpleQueue[tuple[int, Document | ClusterError]]()
        next_at, patience = 0.0, max(_PATIENCE, _TIMES_SLOWER * self._usual)
        heard, limit = 0, min(self._seconds, seconds)
        headers = {
            "Authorization": f"Bearer {self._token}",
            "Content-Type": MESSAGE_PACK,
            "User-Agent": f"PoQI/{__version__}",
        }

        def wait(node: int, connection: _Connection, address: str) -> None:
            def send() -> HTTPResponse:
                connection.request(method, path, body, headers)
                return connection.getresponse()

            answers.put((node, _response(send, connection, address)))

        def deadline(node: int) -> float:
            connection, began = running[node]
            return began + connection.lookup_seconds(since=began) + limit

        try:
            while waiting or running:
                now = time.monotonic()
                if waiting and (at_once or not running or now >= next_at):
                    node = waiting.popleft()
                    address = self._cluster.members[node].http
                    connection = self._connections.pop(node, None) or self._new_connection(address)
                    running[node] = connection, now
                    Thread(target=wait, args=(node, connection, address), daemon=True).start()
                    next_at, patience = now + patience, 2 * patience
                    continue
                first = min(running, key=deadline)
                ends = deadline(first)
                try:
                    until = min(next_at, ends) if waiting else ends
                    node, said = answers.get(timeout=max(until - now, 0))
                except Empty:
                    if time.monotonic() < deadline(first):
                        continue
                    node, said = first, _no_response(self._cluster.members[first].http, "timed out")
                    _interrupt(running.pop(node)[0])
                else:
                    if node not in running:  # The answer comes after the node was given up.
                        continue
                    connection, began = running.pop(node)
                    self._keep(node, connection)
                    took = time.monotonic() - began - connection.lookup_seconds(since=began)
                    self._usual += (took - self._usual) / 8
                    heard += not isinstance(said, ClusterError)
                    if heard >= enough:
                        limit = min(limit, max(_PATIENCE, _TIMES_SLOWER * took))
                next_at = time.monotonic()
                yield node, said
        finally:
            for connection, _ in running.values():
                _interrupt(connection)

    def _keep(self, node: int, connection: _Connection) -> None:
        """Keep a connection for the next request, unless another thread has left one meanwhile."""
        if self._connections.setdefault(node, connection) is not connection:
            connection.close()

    def _new_connection(self, address: str) -> _Connection:
        return _Connection(address, self._seconds, self._context)


class _Connection(HTTPSConnection):
    """HTTPS connection to a node, which tries every address of the node's host name."""

    def __init__(self, address: str, seconds: float, context: ssl.SSLContext) -> None:
        host, port = host_and_port(address)
        super().__init__(host, port, timeout=seconds, context=context)
        self._tls, self._seconds = context, seconds
        self._lookup = -math.inf, -math.inf
        """When the latest look-up of the host name began, and when it ended or infinity."""

    def lookup_seconds(self, since: float) -> float:
        """Return how long a request that began at ``since`` has waited for the resolver."""
        began, ended = self._lookup
        return min(min(ended, time.monotonic()) - began, LONGEST_LOOKUP) if began >= since else 0.0

    def connect(self) -> None:
        """Connect to the first address that presents the TLS certificate of a cluster member.

        Raises:
            OSError: the node answers at none of its addresses.
        """
        began = time.monotonic()
        self._lookup = began, math.inf
        try:
            addresses = getaddrinfo(self.host, self.port, type=SOCK_STREAM)
        finally:
            self._lookup = began, time.monotonic()
        problem = OSError("the host name does not resolve to an address")
        for first in range(len(addresses)):
            in_order = addresses[first:] + addresses[:first]
            start = start_connection(in_order, happy_eyeballs_delay=NEXT_ADDRESS)
            plain = asyncio.run(asyncio.wait_for(start, self._seconds))
            try:
                plain.settimeout(self._seconds)
                plain.setsockopt(IPPROTO_TCP, TCP_NODELAY, 1)
                self.sock = self._tls.wrap_socket(plain, server_hostname=self.host)
            except OSError as error:
                plain.close()
                problem = error
            else:
                return
        raise problem


def _response(
    send: Callable[[], HTTPResponse], connection: _Connection, address: str
) -> Document | ClusterError:
    """Send a request, and return the response's JSON object or the error.

    A stale persistent connection is reopened once.  ``address`` is used in error messages.
    """
    is_new = connection.sock is None
    try:
        try:
            response = send()
        except ConnectionError, ssl.SSLEOFError:  # Perhaps the node was restarted meanwhile.
            if is_new:
                raise
            connection.close()
            response = send()
        document = json.decode(response.read())
    except ssl.SSLCertVerificationError:
        connection.close()
        return ClusterError(
            f"the keys of {address} differ from those in cluster.toml; the node was replaced, or "
            "belongs to another cluster"
        )
    except (OSError, HTTPException, DecodeError, ValueError, RecursionError) as error:
        connection.close()
        return _no_response(address, reason_of(error))
    if isinstance(document, dict) and response.status == HTTPStatus.OK:
        return document
    refusal = document.get("error") if isinstance(document, dict) else "no reason given"
    told = f"{address} refuses: {refusal}"
    if response.status == HTTPStatus.TOO_MANY_REQUESTS:
        return RateError(told, retry_after(response.headers.get("Retry-After", "")) or 1.0)
    is_busy = response.status == HTTPStatus.SERVICE_UNAVAILABLE
    return (UnreachableError if is_busy else ClusterError)(told)


def _no_response(address: str, reason: object) -> UnreachableError:
    return UnreachableError(f"{address} does not answer: {reason}")


def _interrupt(connection: _Connection) -> None:
    """Close a connection on which another thread still waits for an answer."""
    connection.auto_open = 0  # Otherwise the waiting thread would connect and ask again.
    if connection.sock is not None:
        with suppress(OSError):
            socket.shutdown(connection.sock, SHUT_RDWR)
