"""Read the inputs in the bodies of requests, so that no client holds up the others.

Small bodies are parsed at once.  A compressed or long one waits until its client's earlier ones are
read.  Long JSON then goes to a subprocess, which prefers short bodies to long ones.
"""

import asyncio
import zlib
from collections.abc import Callable
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from aiohttp import web
from msgspec import DecodeError, json

from poqi_cluster.inputs import Inputs, inputs_of, read_inputs
from poqi_cluster.models.process import FunctionProcess
from poqi_cluster.network.wire import MESSAGE_PACK, inputs_frame

LARGEST_BODY = 1 << 25
"""Maximum size of a request body in bytes, both before and after decompression."""

_AT_ONCE = 1 << 16
"""Limit that decides whether a JSON body is parsed in a subprocess.

A body of at least this many bytes goes to the subprocess, so that parsing does not block the node.
"""

_PATIENCE = 60.0
"""Timeout in seconds for starting the JSON subprocess, and for parsing one body in it."""

_CHUNK, _MOST_MEMBERS = 1 << 16, 10_000
"""Limits on the work of decompressing a request body.

- ``_CHUNK``: the number of compressed bytes that are processed at a time.
- ``_MOST_MEMBERS``: a body is rejected if it consists of more gzip files than this.  A body can
  hold several files in a row, as written by ``cat a.gz b.gz``.
"""

_GZIP = b"\x1f"
"""First byte of a body that is compressed with gzip."""

_ANY_HEADER = 32 + zlib.MAX_WBITS
"""Value of zlib's ``wbits`` that auto-detects a gzip or zlib (HTTP "deflate") header."""


def _from_json(body: bytes) -> Inputs | str:
    """Return the inputs in a JSON body, or the reason why they cannot be read."""
    try:
        document = json.decode(body)
    except (DecodeError, UnicodeDecodeError) as error:
        return f"the body cannot be parsed: {error}"
    except RecursionError:
        return "the body cannot be parsed: it is nested too deeply"
    if not isinstance(document, dict) or "inputs" not in document:
        return 'the body must be {"inputs": [...]}'
    try:
        return inputs_of(document["inputs"])
    except ValueError as error:
        return str(error)


def _reader() -> tuple[Callable[[bytes], Inputs | str], str]:
    return _from_json, ""


def _unpack(body: bytes) -> bytes:
    """Decompress a body.

    Raises:
        ValueError: the body is damaged, or too large once it is decompressed.
    """
    header = _ANY_HEADER if body[:1] in (b"", _GZIP) or _has_header(body) else -zlib.MAX_WBITS
    unpacker, members, data = zlib.decompressobj(header), 1, bytearray()
    for begins in range(0, len(body), _CHUNK):
        left = body[begins : begins + _CHUNK]
        while left := left.lstrip(b"\0") if unpacker.eof else left:  # Skip zero padding.
            if unpacker.eof:
                unpacker, members = zlib.decompressobj(header), members + 1
            try:
                data += unpacker.decompress(left, LARGEST_BODY + 1 - len(data))
            except zlib.error as error:
                raise ValueError(f"the body does not match its Content-Encoding: {error}") from None
            if len(data) > LARGEST_BODY or members > _MOST_MEMBERS:
                raise ValueError("the body is too large once it is decompressed")
            left = unpacker.unused_data
    if not unpacker.eof:
        raise ValueError("the body is truncated")
    return bytes(data)


def _has_header(body: bytes) -> bool:
    """Return whether compressed data begins with a zlib header, which some clients leave out."""
    return int.from_bytes(body[:2], "big") % 31 == 0 and body[0] & 15 == zlib.DEFLATED


@dataclass(order=True)
class _QueuedBody:
    """A long JSON body that waits for the subprocess; the one with the lowest ``place`` is next."""

    place: float
    body: bytes = field(compare=False)
    read: asyncio.Future[Inputs | str] = field(compare=False)


class _JsonQueue:
    """Fair queue of long JSON bodies, in front of the subprocess that parses them.

    Bodies are parsed in the order in which they would be finished if all shared the process evenly.
    So a short body overtakes long ones, and yet a long one gets its turn.
    """

    def __init__(self) -> None:
        self._process = FunctionProcess("the reader of requests", _PATIENCE, _reader, _PATIENCE)
        self._queue = asyncio.PriorityQueue[_QueuedBody]()
        self._share = 0.0
        """Bytes of a body that would be parsed by now, had it shared the process from the start."""
        self._task: asyncio.Task[None] | None = None

    async def parse(self, body: bytes) -> Inputs | str:
        """Return what :func:`_from_json` returns, when it is the turn of ``body``."""
        read: asyncio.Future[Inputs | str] = asyncio.get_running_loop().create_future()
        self._queue.put_nowait(_QueuedBody(self._share + len(body), body, read))
        self._task = self._task or asyncio.create_task(self._parse_all())
        return await read

    async def _parse_all(self) -> None:
        while True:
            await self._parse_one(await self._queue.get())

    async def _parse_one(self, queued: _QueuedBody) -> None:
        if queued.read.cancelled():  # Its client has disconnected.
            return
        try:
            read = await self._process.call(queued.body)
            if not queued.read.cancelled():
                queued.read.set_result(read)
        except Exception as error:
            if not queued.read.cancelled():
                queued.read.set_exception(error)
        self._share += len(queued.body) / (self._queue.qsize() + 1)

    def close(self) -> None:
        """Stop the subprocess."""
        if self._task is not None:
            self._task.cancel()
            self._task = None
        self._process.stop()


class BodyReader:
    """Parser that extracts the inputs from the bodies of a node's HTTP requests."""

    def __init__(self) -> None:
        self._json = _JsonQueue()
        self._turns = WeakValueDictionary[str, asyncio.Lock]()
        """Client -> the lock that its compressed or long bodies take in turn."""

    async def inputs(self, request: web.Request, client: str, admit: Callable[[], None]) -> Inputs:
        """Return the inputs in the body of a request from ``client``.

        ``admit`` is called before any work is spent on the body, and raises an exception to refuse
        it.  It is called again after a wait, as the client's earlier requests then count.

        Raises:
            ValueError: the body has no valid inputs, or too many.
            WireError: the body is not valid MessagePack with inputs.
            ClusterError: parsing took too long, or needed too much memory.
        """
        # A client that is cut off while it sends would see a broken connection, not the refusal.
        body = await request.read()
        admit()
        layers, is_json = _compressions(request), request.content_type != MESSAGE_PACK
        if not layers and not (is_json and len(body) >= _AT_ONCE):
            return await self._parse(body, is_json=is_json)
        async with self._turns.setdefault(client, asyncio.Lock()):
            admit()
            for _ in range(layers):
                body = await asyncio.to_thread(_unpack, body)
            return await self._parse(body, is_json=is_json)

    async def _parse(self, body: bytes, *, is_json: bool) -> Inputs:
        if not is_json:
            return inputs_of(read_inputs(inputs_frame(body)))
        # Parsing JSON blocks all threads of a process, so long JSON is parsed in another process.
        read = _from_json(body) if len(body) < _AT_ONCE else await self._json.parse(body)
        if isinstance(read, str):
            raise ValueError(read)
        return read

    def close(self) -> None:
        """Stop the subprocess that parses large JSON bodies."""
        self._json.close()


def _compressions(request: web.Request) -> int:
    """Return how many times the body of a request was compressed.

    Raises:
        ValueError: it is compressed in a way that nodes do not know.
    """
    named = request.headers.get("Content-Encoding", "identity").lower().split(",")
    packings = [packing for packing in map(str.strip, named) if packing != "identity"]
    for packing in packings:
        if packing not in ("gzip", "x-gzip", "deflate"):
            raise ValueError(f"the body is compressed as {packing}; send gzip or plain")
    return len(packings)
