"""HTTPS routes of a node, such as ``/health`` and ``/v1/classify``.

``POST /v1/classify`` takes ``{"inputs": [...]}`` and returns labels with their certificate.  The
inputs can also be an :class:`.InputsFrame` in MessagePack, which is quicker.  ``GET
/v1/members?since=2`` returns the membership changes since epoch 2, and ``POST /v1/members``
proposes a change.  ``GET /v1/history/...`` answers the questions of :mod:`.queries`, and ``GET
/v1/tlog/...`` serves the history as C2SP's ``tlog-tiles``.  Every route except ``GET /health``
needs a token in the header ``Authorization: Bearer ...``.
"""

import asyncio
import math
import ssl
import zlib
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict
from time import monotonic

from aiohttp import web
from aiohttp.typedefs import Handler
from msgspec import DecodeError, json, to_builtins

from poqi_cluster.auth import Client, is_member, needs_token
from poqi_cluster.config import TLS_FILE
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import TLOG, history_id
from poqi_cluster.history.queries import ExtentQuery, query_of, tile_in
from poqi_cluster.inputs import Inputs, inputs_of, read_inputs, request_of
from poqi_cluster.membership.changes import TooFewError
from poqi_cluster.models.worker import FunctionProcess
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.monitoring.metrics import Latency, metrics
from poqi_cluster.network.sockets import listen_for_clients
from poqi_cluster.network.tls import tls_context
from poqi_cluster.network.wire import MESSAGE_PACK, WireError, inputs_frame
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.node.replies import ADVICE, can_be_old
from poqi_cluster.node.requests import BusyError
from poqi_cluster.server.health import PROBLEMS, health_of
from poqi_cluster.server.service import Service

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


_HISTORY = "/v1/history/"

_CHECK_EVERY = 5.0
"""Seconds between checks that enough nodes are still connected, while a client is waiting."""


class HttpApi:
    """HTTPS server of one node."""

    def __init__(self, service: Service) -> None:
        self._service = service
        self._bodies = BodyReader()
        self._latency = Latency()

    @property
    def _node(self) -> ClusterNode:
        """The node that this server belongs to.  Each membership change replaces the object."""
        return self._service.node

    async def open(self) -> web.AppRunner:
        """Open the client port and start serving.

        Raises:
            ClusterError: the port cannot be used.
        """
        application = web.Application(
            client_max_size=LARGEST_BODY, middlewares=[_in_json, self._authorise]
        )
        application.add_routes(
            [
                web.post("/v1/classify", self._classify),
                web.get("/v1/status", self._status),
                web.get("/v1/members", self._members),
                web.post("/v1/members", self._change_members),
                web.get("/v1/history/checkpoint", self._history),
                web.get("/v1/history/entries", self._history),
                web.get("/v1/history/hashes", self._history),
                web.get("/v1/history/search", self._history),
                web.get("/v1/history/damage", self._history),
                web.get("/v1/history/limits", self._history),
                web.get(TLOG + "{history}/{name:.+}", self._tlog),
                web.get("/health", self._health),
                web.get("/metrics", self._metrics),
            ]
        )
        application.on_cleanup.append(self._close)
        runner = web.AppRunner(
            application,
            access_log=None,
            auto_decompress=False,
            handler_cancellation=True,  # Drop requests whose client has disconnected.
        )
        await runner.setup()
        folder = self._node.folder
        context = self._tls = tls_context(folder, server=True)
        context.verify_mode = ssl.CERT_NONE  # Clients show a token instead of a certificate.
        for listener in await asyncio.to_thread(listen_for_clients, folder):
            await web.SockSite(runner, listener, ssl_context=context).start()
        return runner

    def renew(self) -> None:
        """Reload the TLS certificate, which a membership change may have replaced."""
        self._tls.load_cert_chain(self._node.folder.path / TLS_FILE)

    async def _close(self, application: web.Application) -> None:
        self._bodies.close()

    @web.middleware
    async def _authorise(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        client, is_history = self._client_of(request), request.path.startswith((_HISTORY, TLOG))
        if is_history and is_member(self._node.folder, request.headers.get("Authorization", "")):
            return await handler(request)
        if needs_token(request.path) and client is None:
            return _refusal(401, "the token of the cluster is missing or wrong")
        if is_history and not (client and client.may_audit):
            return _refusal(
                403,
                "this token may not read the history; use the folder of a node, or a token that "
                "has audit = true in the nodes' clients.toml",
            )
        return await handler(request)

    def _client_of(self, request: web.Request) -> Client | None:
        return self._service.clients.find(request.headers.get("Authorization", ""))

    async def _classify(self, request: web.Request) -> web.StreamResponse:
        began = monotonic()
        try:
            inputs = await self._bodies.inputs(request)
        except (ValueError, WireError) as error:
            return _refusal(400, str(error))
        except ClusterError as error:
            return _refusal(503, str(error))
        asks = self._client_of(request)
        if asks is None:
            return _refusal(401, "the client has just been removed from clients.toml")
        client = asks.name or request.remote or ""
        if self._node.folder.cluster.epoch and can_be_old(request.headers, request.content_type):
            if self._node.old_clients.has_just_asked_elsewhere(client, request_of(inputs)[0]):
                return _refusal(410, ADVICE)
        if pause := asks.seconds_to_wait(len(inputs)):
            reason = (
                f"{client} has exceeded its rate limit of {asks.rate:g} inputs per second; try "
                "again later"
            )
            return _refusal(429, reason, {"Retry-After": str(math.ceil(pause))})
        try:
            asked = self._node.classify(inputs, client)
        except BusyError as error:
            return _refusal(503, str(error))
        try:
            while not (await asyncio.wait({asked}, timeout=_CHECK_EVERY))[0]:
                connected, needed = (
                    self._node.connections.taking_part,
                    self._node.config.nodes_needed,
                )
                if connected < needed:
                    reason = f"too few nodes are connected: {connected} of the {needed} needed"
                    return _refusal(503, reason)
        finally:
            self._node.give_up(asked)
        self._latency.add(monotonic() - began)
        certificate = asked.result()
        numbers = self._node.folder.cluster.numbers_of(certificate.labels)
        said = {} if numbers is None else {"numbers": numbers}
        answer = json.encode({**to_builtins(certificate), **said})
        return web.Response(body=answer, content_type="application/json")

    async def _status(self, request: web.Request) -> web.StreamResponse:
        return web.json_response(asdict(self._service.status()))

    async def _members(self, request: web.Request) -> web.StreamResponse:
        since = request.query.get("since", "0")
        if not since.isdecimal():
            return _refusal(400, "since must be the number of an epoch")
        links = self._node.links_since(int(since))
        said = {"epoch": self._node.folder.cluster.epoch, "links": links}
        return web.Response(body=json.encode(said), content_type="application/json")

    async def _change_members(self, request: web.Request) -> web.StreamResponse:
        try:
            await self._node.propose(await request.read())
        except TooFewError as error:
            return _refusal(503, str(error))
        except ClusterError as error:
            return _refusal(400, str(error))
        except BusyError as error:
            return _refusal(503, str(error))
        return web.json_response({"epoch": self._node.folder.cluster.epoch})

    async def _history(self, request: web.Request) -> web.StreamResponse:
        history = self._node.history
        if history is None:
            return _refusal(404, "it keeps no history; poqi cluster history --start begins one")
        try:
            query = query_of(request.path.removeprefix(_HISTORY), request.query)
        except ValueError as error:
            return _refusal(400, str(error))
        try:
            if isinstance(query, ExtentQuery):
                await history.sign_all()
            history.recorder.store.save()
            found = await asyncio.to_thread(query.answer_from, history.recorder.store.path)
        except ClusterError as error:
            return _refusal(500, str(error))
        return web.Response(body=json.encode(found), content_type="application/json")

    async def _tlog(self, request: web.Request) -> web.StreamResponse:
        history, name = self._node.history, request.match_info["name"]
        own = history_id(self._node.folder.cluster.history)
        if history is None or request.match_info["history"] != own:
            return _refusal(
                404, "it keeps no history with this ID; see poqi cluster history --policy"
            )
        store = history.recorder.store
        try:
            if name == "checkpoint":
                await history.sign_all()
                if not store.checkpoint:
                    return _refusal(503, "too few nodes have signed a head so far")
                return web.Response(text=store.checkpoint, headers={"Cache-Control": "no-store"})
            store.save()
            tile = await asyncio.to_thread(tile_in, store.path, name)
        except ClusterError as error:
            return _refusal(500, str(error))
        if tile is None:
            return _refusal(404, "there is no such tile, or it was pruned")
        headers = {"Cache-Control": "private, max-age=31536000, immutable"}
        return web.Response(body=tile, content_type="application/octet-stream", headers=headers)

    async def _health(self, request: web.Request) -> web.StreamResponse:
        said = health_of(self._node, self._service.detector.problems)
        return web.json_response(said, status=200 if said["healthy"] else 503)

    async def _metrics(self, request: web.Request) -> web.StreamResponse:
        wrong = self._service.detector.problems
        problems = {name: name in wrong for name in PROBLEMS}
        status, nodes = self._service.status(), self._node.config.nodes
        asked = {name: client.inputs for name, client in self._service.clients.known.items()}
        return web.Response(
            text=metrics(status, nodes, problems, self._latency, asked),
            headers={"Content-Type": "text/plain; version=0.0.4"},
        )


@web.middleware
async def _in_json(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Handle a request, and return every error as JSON, even those that aiohttp raises."""
    try:
        return await handler(request)
    except web.HTTPException as refusal:
        answer = _refusal(refusal.status, refusal.text or refusal.reason)
        if "Allow" in refusal.headers:
            answer.headers["Allow"] = refusal.headers["Allow"]
        return answer
    except Exception:
        LOG.exception("a request has failed")
        return _refusal(500, "the node has failed; its log says why")


def _refusal(
    status: int, reason: str, headers: Mapping[str, str] | None = None
) -> web.StreamResponse:
    return web.json_response({"error": reason}, status=status, headers=headers)
