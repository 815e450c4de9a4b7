"""Send frames over one connection, and close it if the peer is silent or too slow.

Only the node that opened the connection sends frames, each prefixed with its length.  Long frames
are split into pieces, so that short frames can be interleaved.  The peer replies only with
single-byte heartbeats.

Both ends begin with a :class:`Greeting`, which names their release.  PoQI 0.1 nodes send no
greetings, pieces or heartbeats.
"""

import asyncio
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import cast

from msgspec import DecodeError, msgpack

from poqi_cluster.network.greeting import ALPN_NAME, Greeting
from poqi_cluster.network.message_format import LARGEST_FRAME, WireError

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
    greets = False
    """True if the other node begins with a :class:`.Greeting`; False for PoQI 0.1 nodes."""
    idle = 0
    """Time since the other node last sent data, in calls of ``check_alive`` (one per second)."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        self.greets = transport.get_extra_info("ssl_object").selected_alpn_protocol() == ALPN_NAME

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
        if self.greets:
            self._transport.write(_framed(msgpack.encode(Greeting.ours(self.epoch))))
        else:
            self.greeted.set_result(Greeting(1, 1, "0.1.0"))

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
        if len(self._arrived) >= ends:
            try:
                self.greeted.set_result(msgpack.decode(self._arrived[_LENGTH:ends], type=Greeting))
            except DecodeError:
                self.greeted.set_exception(ConnectionError())

    def check_alive(self) -> None:
        """Ping the peer for a heartbeat, or close the connection if it has missed several."""
        if not self.greets:
            return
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
            if self.greets and len(frame) > PIECE:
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
        links: set["Incoming"],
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
        self._greeted = not self.greets
        self._links.add(self)
        if self.greets:
            self._transport.write(_framed(msgpack.encode(Greeting.ours(self.epoch))))

    def connection_lost(self, exc: Exception | None) -> None:
        """Forget the connection."""
        self._links.discard(self)

    def check_alive(self) -> None:
        """Close the connection if no data has arrived for a long time."""
        self.idle += self.greets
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
                flags = header & (_IS_PIECE | _HAS_MORE) if self.greets else 0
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
            self._greeted = True  # Format compatibility is checked by the sending end.
            with suppress(DecodeError):
                self._their_epoch = msgpack.decode(data, type=Greeting).epoch
        elif data or not self.greets:
            self._pass_on(peer, data)

    def _pass_on(self, peer: int, data: bytes) -> None:
        """Deliver a frame to this node, unless its sender is in an earlier epoch."""
        if self._their_epoch >= self.epoch:
            self._receive(peer, data)

    def _send_heartbeat(self) -> None:
        now = asyncio.get_running_loop().time()
        if (
            self.greets
            and now - self._last_heartbeat > _HEARTBEAT_EVERY
            and not self._transport.is_closing()
        ):
            self._last_heartbeat = now
            self._transport.write(b"\0")
