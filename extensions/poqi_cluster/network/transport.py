"""Connections between nodes, and the frames that travel over them.

Connections use mutual TLS 1.3 with the certificates in ``cluster.toml``.  Each node opens a
connection to every peer and uses it only to send, so each pair of nodes has two connections.  If a
connection breaks, messages can be lost, and the node reconnects.

Both ends begin with a :class:`.Greeting`, which names their release.  Then the node that opened the
connection sends frames, each prefixed with its length, and the peer replies with single-byte
heartbeats.  Long frames are split into pieces, so that short frames can be interleaved.  A silent
or slow peer is disconnected.
"""

import asyncio
import os
import socket
import ssl
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, suppress
from itertools import count
from time import monotonic
from typing import NamedTuple, cast

from aiohappyeyeballs import start_connection
from msgspec import msgpack

from poqi_cluster.config import NodeFolder, host_and_port
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.network.names import addresses_of
from poqi_cluster.network.sockets import listen_for_nodes
from poqi_cluster.network.tls import tls_context
from poqi_cluster.network.wire import (
    ALPN_NAME,
    LARGEST_FRAME,
    MALFORMED,
    Greeting,
    WireError,
)

PIECE = 1 << 16
"""Size in bytes of the pieces into which longer frames are split."""

_LENGTH = 4
_IS_PIECE, _HAS_MORE = 1 << 31, 1 << 30
"""Flag bits in the length prefix.  ``_IS_PIECE`` marks a piece of a long frame, and ``_HAS_MORE``
means that more pieces follow."""

_KERNEL_BUFFER = 1 << 18
"""Size in bytes of the socket's send buffer, which decides how long a new frame may be delayed.

A new frame cannot overtake the data that is already in this buffer.  At 10 Mbit/s, a full buffer
delays the frame by 0.2 s.
"""

_MOST_WAITING = 1 << 26
"""Maximum backlog of unsent frames in bytes; beyond it, the peer is disconnected as too slow."""

_LONGEST_DELAY = 0.02
"""Maximum time in seconds for which a frame is held back to be sent with the next one."""

_HEARTBEAT_EVERY = 0.5
"""Minimum time in seconds between heartbeats."""

_PATIENCE, _PATIENCE_OF_LISTENERS = 2, 30
"""Seconds of silence from the peer after which a node closes a connection.

``_PATIENCE`` applies to outgoing connections, and ``_PATIENCE_OF_LISTENERS`` to incoming ones.  The
seconds are counted as calls of ``check_alive``, which runs once per second.
"""


def _framed(data: bytes, flags: int = 0) -> bytes:
    return (len(data) | flags).to_bytes(_LENGTH, "big") + data


def _pieces(data: bytes) -> Iterator[bytes]:
    """Yield the pieces of a long frame, each with its length prefix."""
    for begins in range(0, len(data), PIECE):
        more = _HAS_MORE if begins + PIECE < len(data) else 0
        yield _framed(data[begins : begins + PIECE], _IS_PIECE | more)


class _PeerConnection(asyncio.Protocol):
    """One end of a connection between two nodes."""

    _transport: asyncio.Transport
    epoch = 0
    """Epoch of this node: the number of membership changes that it knows of."""
    idle = 0
    """Time since the other node last sent data, in calls of ``check_alive`` (one per second)."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self._transport.write(_framed(msgpack.encode(Greeting.ours(self.epoch))))

    def abort(self) -> None:
        """Close the connection at once.  Data that was not sent yet is lost."""
        self._transport.abort()

    @property
    def transport(self) -> asyncio.Transport:
        return self._transport


class Outgoing(_PeerConnection):
    """Sending end of a connection between two nodes."""

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.closed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.greeted: asyncio.Future[Greeting] = asyncio.get_running_loop().create_future()
        """Future that resolves to the peer's greeting."""
        self._arrived = bytearray()
        self._short_frames = bytearray()
        """Buffer of short frames that go out together in the next write."""
        self._queue: dict[object, Iterator[bytes]] = {}
        """``key`` of :meth:`send_long` -> remaining pieces of that transfer."""
        self._is_full = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the first message, a :class:`.Greeting`, after the TLS handshake."""
        super().connection_made(transport)
        connection = cast("socket.socket", transport.get_extra_info("socket"))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _KERNEL_BUFFER)

    def connection_lost(self, exc: Exception | None) -> None:
        """Drop all frames that were not sent yet."""
        self._queue.clear()
        if not self.greeted.done():
            closed = "it closes the connection, perhaps since it does not know our certificate"
            self.greeted.set_exception(exc or ConnectionResetError(closed))
            self.greeted.exception()  # Otherwise asyncio warns if nobody waits for it.
        if not self.closed.done():
            self.closed.set_result(None)

    def data_received(self, data: bytes) -> None:
        """Read the peer's greeting; treat all later data as heartbeats."""
        self.idle = 0
        if self.greeted.done():
            return
        self._arrived += data
        ends = _LENGTH + int.from_bytes(self._arrived[:_LENGTH], "big")
        if ends > PIECE:  # A faulty peer could fill the memory.
            self.greeted.set_exception(ConnectionError())
        elif len(self._arrived) >= ends:
            try:
                self.greeted.set_result(msgpack.decode(self._arrived[_LENGTH:ends], type=Greeting))
            except MALFORMED:
                self.greeted.set_exception(ConnectionError())

    def check_alive(self) -> None:
        """Ping the peer for a heartbeat, or close the connection if it has missed several."""
        self.idle += 1
        if self.idle > _PATIENCE:
            self.abort()
        else:
            self._transport.write(_framed(b""))

    def send(self, frame: bytes, *, at_once: bool = True) -> None:
        """Send a short frame.

        If ``at_once`` is False, it may be delayed by up to 20 ms to go out with the next one.
        """
        if self._transport.is_closing():
            return
        asyncio.get_running_loop().call_later(
            0.0 if at_once else _LONGEST_DELAY, self._send_short_frames
        )
        self._short_frames += _framed(frame)
        if len(self._short_frames) + self._transport.get_write_buffer_size() > _MOST_WAITING:
            self.abort()
            self._short_frames.clear()

    def _send_short_frames(self) -> None:
        if self._short_frames and not self._transport.is_closing():
            data, self._short_frames = self._short_frames, bytearray()
            self._transport.write(data)

    def send_long(self, key: object, frames: Iterable[bytes]) -> None:
        """Stream long frames in order, as fast as the peer accepts them.

        ``key`` identifies the transfer, for example by a request's name.  The call has no effect if
        a transfer with the same key is in progress.
        """
        if key not in self._queue and not self._transport.is_closing():
            self._queue[key] = self._parts(iter(frames))
            self._send_pieces()

    def is_sending(self, key: object) -> bool:
        """Return whether the :meth:`send_long` transfer with this ``key`` is still in progress."""
        return key in self._queue

    def _parts(self, frames: Iterator[bytes]) -> Iterator[bytes]:
        for frame in frames:
            if len(frame) > PIECE:
                yield from _pieces(frame)
            else:
                yield _framed(frame)

    def pause_writing(self) -> None:
        """Stop sending long frames, as the buffer is full."""
        self._is_full = True

    def resume_writing(self) -> None:
        """Resume sending long frames, as the buffer has room again."""
        self._is_full = False
        self._send_pieces()

    def _send_pieces(self) -> None:
        """Send pieces of long frames until the buffer is full."""
        self._send_short_frames()  # Short frames that came earlier go first.
        while self._queue and not self._is_full and not self._transport.is_closing():
            key = next(iter(self._queue))
            part = next(self._queue[key], None)
            if part is None:
                del self._queue[key]
            else:
                self._transport.write(part)


class Incoming(_PeerConnection):
    """Receiving end of a connection between two nodes."""

    def __init__(
        self,
        epoch: int,
        links: set[Incoming],
        number_of: Callable[[asyncio.BaseTransport], int | None],
        receive: Callable[[int, bytes], None],
    ) -> None:
        self.epoch = epoch
        self._links, self._number_of, self._receive = links, number_of, receive
        self.peer: int | None = None
        """Number of the node that opened the connection; None if it is not a member."""
        self._data = bytearray()
        """Bytes of frames that have not arrived completely."""
        self._long = bytearray()
        """Pieces of a long frame that have arrived so far."""
        self._greeted = False
        self._their_epoch = 0
        self._last_heartbeat = 0.0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Identify the peer by its certificate, and send a :class:`.Greeting`."""
        super().connection_made(transport)
        self.peer = self._number_of(transport)
        self._links.add(self)

    def connection_lost(self, exc: Exception | None) -> None:
        """Forget the connection."""
        self._links.discard(self)

    def check_alive(self) -> None:
        """Close the connection if no data has arrived for a long time."""
        self.idle += 1
        if self.idle > _PATIENCE_OF_LISTENERS:
            self.abort()

    def data_received(self, data: bytes) -> None:
        """Handle all frames that have arrived completely.  An invalid one closes the connection."""
        self.idle = 0
        self._data += data
        begins = 0
        try:
            while len(self._data) >= begins + _LENGTH:
                header = int.from_bytes(self._data[begins : begins + _LENGTH], "big")
                flags = header & (_IS_PIECE | _HAS_MORE)
                length = header ^ flags
                if self.peer is None or length + len(self._long) > LARGEST_FRAME:
                    raise WireError
                ends = begins + _LENGTH + length
                if len(self._data) < ends:
                    break
                self._handle(self.peer, bytes(self._data[begins + _LENGTH : ends]), flags)
                begins = ends
        except WireError:
            self.abort()
        del self._data[:begins]
        self._send_heartbeat()

    def _handle(self, peer: int, data: bytes, flags: int) -> None:
        if flags:
            self._long += data
            if not flags & _HAS_MORE:
                data, self._long = bytes(self._long), bytearray()
                self._pass_on(peer, data)
        elif not self._greeted:
            try:  # The sending end compares the formats.
                self._their_epoch = msgpack.decode(data, type=Greeting).epoch
            except MALFORMED:
                raise WireError from None
            self._greeted = True
        elif data:
            self._pass_on(peer, data)

    def _pass_on(self, peer: int, data: bytes) -> None:
        """Deliver a frame to this node, unless its sender is in an earlier epoch."""
        if self._their_epoch >= self.epoch:
            self._receive(peer, data)

    def _send_heartbeat(self) -> None:
        now = asyncio.get_running_loop().time()
        if now - self._last_heartbeat > _HEARTBEAT_EVERY and not self._transport.is_closing():
            self._last_heartbeat = now
            self._transport.write(b"\0")


_MOST_STRANGERS = 32
"""Maximum number of incoming connections that have not completed the TLS handshake."""

_CHECK_EVERY = 1.0
"""Seconds between checks that the connected peers are still alive."""

_FIRST_PAUSE, _LONGEST_PAUSE = 0.05, 0.5
_CONNECTING = 2.0
"""Timeout in seconds for opening a TCP connection, once the addresses are known.  The operating
system alone would retry for much longer."""

_RECONNECTING = 3.0
"""Seconds after a membership change during which a node assumes that enough peers are connected.

All nodes need time to reconnect.  Without this grace period, the node would meanwhile refuse
requests and report itself as unhealthy.
"""

NEXT_ADDRESS = 0.25
"""Happy Eyeballs delay (RFC 8305): seconds before a host's next address is tried as well."""

_HANDSHAKE, _RETRIED_AFTER = 5.0, 1.0
"""Seconds after which a stalled TLS handshake is aborted.

``_HANDSHAKE`` is the normal limit.  The shorter ``_RETRIED_AFTER`` applies at the moment when the
peer itself connects to this node.  The peer is then known to be running, so a new attempt is likely
to succeed.
"""


class Unreached(NamedTuple):
    """The address of a peer, and why the latest attempt to connect to it failed."""

    address: str
    reason: str


class Connections:
    """Connections of one node to all others.

    Attributes:
        reconnects_until: the time by which nodes should have reconnected after a membership change.
    """

    def __init__(
        self,
        folder: NodeFolder,
        receive: Callable[[int, bytes], None],
        changed: Callable[[int], None],
        missed_changes: Callable[[int], bytes],
    ) -> None:
        """Prepare the connections; :meth:`open` opens them.

        Args:
            folder: the folder of the node.
            receive: called with a peer's number and a message from it.  If it raises a
                :class:`WireError`, the connection is closed.
            changed: called with a peer's number when the connection to it opens or breaks.
            missed_changes: returns a message with proofs of all membership changes since an epoch,
                for nodes that have missed them.
        """
        self._folder = folder
        self._receive = receive
        self._changed = changed
        self._missed_changes = missed_changes
        self._epoch, self._needed = folder.cluster.epoch, folder.cluster.config.nodes_needed
        self.reconnects_until = 0.0
        self._numbers = {
            ssl.PEM_cert_to_DER_cert(member.certificate): number
            for number, member in enumerate(folder.cluster.members)
        }
        self._links: dict[int, Outgoing] = {}
        """Peer number -> open outgoing connection."""
        self._other_epochs: dict[int, Outgoing] = {}
        """Peer number -> open outgoing connection, for peers in a different epoch."""
        self._attempts: dict[int, asyncio.Timeout] = {}
        """Peer number -> timeout of the connection attempt in progress."""
        self._refused: dict[int, Greeting] = {}
        """Peer number -> greeting, for peers refused because they have another format."""
        self._accepted: set[Incoming] = set()
        self._strangers: dict[asyncio.Task[None], None] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._listeners: list[socket.socket] = []
        self.unreached: dict[int, Unreached] = {}
        """Peer number -> why it cannot be reached."""

    async def open(self) -> None:
        """Open the node's port, and start connecting to all peers.

        Raises:
            ClusterError: the port cannot be used.
        """
        self._listeners = await asyncio.to_thread(listen_for_nodes, self._folder)
        context = tls_context(self._folder, server=True)
        context.set_alpn_protocols([ALPN_NAME])
        for listener in self._listeners:
            listener.setblocking(False)
            self._tasks.append(asyncio.create_task(self._accept(listener, context)))
        self._tasks.append(asyncio.create_task(self._check_connections()))
        for peer, member in enumerate(self._folder.cluster.members):
            if peer != self._folder.number:
                self._tasks.append(asyncio.create_task(self._keep_connected(peer, member.address)))

    async def close(self) -> None:
        """Close all connections and the port."""
        tasks = [*self._tasks, *self._strangers]
        for task in tasks:
            task.cancel()
        for listener in self._listeners:
            listener.close()
        for link in list(self._accepted):
            link.abort()
        await asyncio.gather(*tasks, return_exceptions=True)

    @property
    def connected(self) -> set[int]:
        """Numbers of the nodes to which messages can be sent."""
        return set(self._links)

    @property
    def both_ways(self) -> set[int]:
        """Numbers of the nodes to which messages can be sent, and from which messages arrive."""
        return self.connected & self.incoming

    @property
    def taking_part(self) -> int:
        """Number of nodes that can take part in decisions, including this node."""
        # After a membership change, all nodes need some time to connect to each other again.
        there = len(self.both_ways) + 1
        return max(there, self._needed) if monotonic() < self.reconnects_until else there

    def allow_time_to_reconnect(self) -> None:
        """Give nodes 3 seconds to connect to each other again after a membership change."""
        self.reconnects_until = monotonic() + _RECONNECTING

    @property
    def incoming(self) -> set[int]:
        """Numbers of the nodes that have a connection to this one, on which data still arrives."""
        # A firewall drops packets without closing the connection.  A peer pings once a second.
        heard = (link.peer for link in self._accepted if link.idle <= _PATIENCE)
        return {peer for peer in heard if peer is not None}

    def send(self, peer: int, frame: bytes, at_once: bool = True) -> None:
        """Send a short message to a peer; the message is lost if there is no connection.

        If ``at_once`` is False, it may be delayed by up to 20 ms to go out with the next one.
        """
        if peer in self._links:
            self._links[peer].send(frame, at_once=at_once)

    def send_long(self, peer: int, key: object, frames: Iterable[bytes]) -> None:
        """Stream long messages to a peer, as fast as it accepts them.

        ``key`` identifies the transfer, for example by a request's name.  The call has no effect if
        a transfer with the same key is in progress.
        """
        if peer in self._links:
            self._links[peer].send_long(key, frames)

    def is_sending(self, peer: int, key: object) -> bool:
        """Return whether the :meth:`send_long` transfer with this ``key`` is still in progress."""
        return peer in self._links and self._links[peer].is_sending(key)

    async def _check_connections(self) -> None:
        """Close connections whose other end no longer answers."""
        while True:
            await asyncio.sleep(_CHECK_EVERY)
            for link in (*self._links.values(), *self._other_epochs.values()):
                link.check_alive()
            for accepted in self._accepted:
                accepted.check_alive()

    async def _keep_connected(self, peer: int, address: str) -> None:
        context = tls_context(self._folder, server=False)
        context.set_alpn_protocols([ALPN_NAME])
        pause, attempts = _FIRST_PAUSE, count()
        while True:
            try:
                link = await self._connect(peer, address, context, next(attempts))
                links = self._links if self._has_same_epoch(link) else self._other_epochs
                try:
                    pause = _FIRST_PAUSE
                    links[peer] = link
                    self.unreached.pop(peer, None)
                    self._changed(peer)
                    await link.closed
                finally:
                    link.abort()
                    del links[peer]
                    self._changed(peer)
            except OSError as error:
                self.unreached[peer] = Unreached(address, reason_of(error))
            await asyncio.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)

    def _has_same_epoch(self, link: Outgoing) -> bool:
        """Return whether the peer is in this node's epoch.

        A peer in an earlier epoch is sent proofs of the membership changes that it has missed.
        """
        greeting = link.greeted.result()
        if greeting.epoch < self._epoch:
            link.send(self._missed_changes(greeting.epoch))
        return greeting.epoch == self._epoch

    async def _connect(
        self, peer: int, address: str, context: ssl.SSLContext, attempt: int
    ) -> Outgoing:
        """Open a connection to a peer, and wait for its :class:`.Greeting`.

        A host name can resolve to several addresses, some of which may belong to other servers, so
        each ``attempt`` starts with a different one.

        Raises:
            OSError: the node cannot be reached, has another format, or another server answers.
        """
        loop = asyncio.get_running_loop()
        host, port = host_and_port(address)
        places = list(await addresses_of(host, port))
        async with asyncio.timeout(_CONNECTING) as limit:
            first = attempt % len(places)
            with ExitStack() as closing:
                connection = closing.enter_context(
                    await start_connection(
                        places[first:] + places[:first], happy_eyeballs_delay=NEXT_ADDRESS
                    )
                )
                limit.reschedule(loop.time() + _HANDSHAKE)
                self._attempts[peer] = limit
                closing.callback(self._attempts.pop, peer)
                _, link = await loop.create_connection(
                    lambda: Outgoing(self._epoch),
                    ssl=context,
                    sock=connection,
                    server_hostname=host,
                )
                closing.callback(link.abort)
                greeting = await link.greeted
                if self._number_of(link.transport) != peer:
                    raise ConnectionError("another node answers there")
                if self._is_refused(peer, greeting):
                    raise ConnectionError(greeting.refusal())
                closing.pop_all()
        del self._attempts[peer]
        return link

    def _is_refused(self, peer: int, greeting: Greeting) -> bool:
        """Return whether a peer has another format than this node, and log that once."""
        if greeting.refusal() and self._refused.get(peer) != greeting:
            self._refused[peer] = greeting
            LOG.error("cannot talk to node %d: %s", peer, greeting.refusal())
        return bool(greeting.refusal())

    def _identify(self, transport: asyncio.BaseTransport) -> int | None:
        """Return the number of the peer behind an incoming connection; None if it is not a peer.

        The connection shows that the peer is running.  So if this node's own handshake with it has
        stalled for over a second, that attempt is aborted and soon retried.
        """
        peer = self._number_of(transport)
        limit, now = (
            None if peer is None else self._attempts.get(peer),
            asyncio.get_running_loop().time(),
        )
        if limit is not None and (limit.when() or now) < now + _HANDSHAKE - _RETRIED_AFTER:
            limit.reschedule(now)
        return peer

    def _number_of(self, transport: asyncio.BaseTransport) -> int | None:
        """Return the number of the peer that owns a connection's certificate; None if none does."""
        connection = transport.get_extra_info("ssl_object")
        number = self._numbers.get(connection.getpeercert(binary_form=True))
        return None if number == self._folder.number else number

    async def _accept(self, listener: socket.socket, context: ssl.SSLContext) -> None:
        """Accept connections; if too many handshakes are pending, drop the oldest."""
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, _ = await loop.sock_accept(listener)
            except OSError:
                await asyncio.sleep(_LONGEST_PAUSE)  # Probably out of file descriptors.
                continue
            if len(self._strangers) >= _MOST_STRANGERS:
                next(iter(self._strangers)).cancel()  # The first is the oldest.
            greeting = asyncio.create_task(self._finish_handshake(connection, context))
            self._strangers[greeting] = None
            greeting.add_done_callback(self._strangers.pop)

    async def _finish_handshake(self, connection: socket.socket, context: ssl.SSLContext) -> None:
        """Finish the TLS handshake of a new connection.

        The connection is closed if the other side does not show the certificate of a member.
        """
        with suppress(OSError):
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: Incoming(self._epoch, self._accepted, self._identify, self._receive),
                connection,
                ssl=context,
                ssl_handshake_timeout=_HANDSHAKE,
            )


def reason_of(error: Exception) -> str:
    """Describe a connection error for users."""
    match error:
        case TimeoutError():
            return "no answer in time"
        case ssl.SSLCertVerificationError():
            return "its certificate is not the one in cluster.toml"
        case ssl.SSLError() if "ALERT" in (error.reason or ""):
            return "it refuses the certificate of this node"
        case OSError(errno=int(number)) if not isinstance(error, ssl.SSLError | socket.gaierror):
            return os.strerror(number)  # asyncio's own message repeats the address.
    return getattr(error, "strerror", None) or str(error) or "the connection was closed"
