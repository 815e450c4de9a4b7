"""HTTP request bodies: maximum size in bytes, gzip decompression and JSON parsing."""

import asyncio
import zlib
from collections.abc import Callable
from contextlib import suppress

from aiohttp import web
from msgspec import DecodeError, json

from poqi_cluster.inputs import Inputs, inputs_of, read_inputs
from poqi_cluster.models.process_with_timeout import FunctionProcess
from poqi_cluster.network.message_format import MESSAGE_PACK, inputs_frame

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
    document = None
    with suppress(DecodeError, RecursionError):
        document = json.decode(body)
    if not isinstance(document, dict) or "inputs" not in document:
        return 'the body must be {"inputs": [...]}'
    try:
        return inputs_of(document["inputs"])
    except ValueError as error:
        return str(error)


def _reader() -> Callable[[bytes], Inputs | str]:
    return _from_json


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


class BodyReader:
    """Parser that extracts the inputs from the bodies of a node's HTTP requests."""

    def __init__(self) -> None:
        self._process = FunctionProcess("the reader of requests", _PATIENCE, _reader, _PATIENCE)

    async def inputs(self, request: web.Request) -> Inputs:
        """Return the inputs in the body of a request.

        Raises:
            ValueError: the body has no valid inputs, or too many.
            WireError: the body is not valid MessagePack with inputs.
            ClusterError: parsing took too long, or needed too much memory.
        """
        body = await request.read()
        packings = request.headers.get("Content-Encoding", "identity").lower()
        for packing in reversed(packings.split(",")):
            if packing.strip() in ("gzip", "x-gzip", "deflate"):
                body = await asyncio.to_thread(_unpack, body)
            elif packing.strip() != "identity":
                raise ValueError(f"the body is compressed as {packing}; send gzip or plain")
        if request.content_type == MESSAGE_PACK:
            return inputs_of(read_inputs(inputs_frame(body)))
        # Parsing JSON blocks all threads of a process, so long JSON is parsed in another process.
        read = _from_json(body) if len(body) < _AT_ONCE else await self._process.call(body)
        if isinstance(read, str):
            raise ValueError(read)
        return read

    def close(self) -> None:
        """Stop the subprocess that parses large JSON bodies."""
        self._process.stop()
