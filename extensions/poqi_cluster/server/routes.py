"""HTTPS routes of a node, such as ``/health`` and ``/v1/classify``.

``POST /v1/classify`` takes ``{"inputs": [...]}`` and returns labels with their certificate.  The
inputs can also be an :class:`.InputsFrame` in MessagePack, which is quicker.  ``GET
/v1/members?since=2`` returns the membership changes since epoch 2, and ``POST /v1/members``
proposes a change.  ``GET /v1/history/...`` answers the questions of :mod:`.queries`, and ``GET
/v1/tlog/...`` serves the history as C2SP's ``tlog-tiles``.  Every route except ``GET /health``
needs a token in the header ``Authorization: Bearer ...``, and a connection without one is closed
(:mod:`.strangers`).
"""

import asyncio
import math
import ssl
from dataclasses import asdict
from time import monotonic

from aiohttp import web
from aiohttp.typedefs import Handler
from msgspec import json, to_builtins

from poqi_cluster.auth import Client, is_member, needs_token
from poqi_cluster.certificate import Certificate
from poqi_cluster.config import TLS_FILE
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import TLOG, history_id
from poqi_cluster.history.queries import ExtentQuery, query_of, tile_in
from poqi_cluster.membership.changes import TooFewError
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.monitoring.metrics import Latency, metrics
from poqi_cluster.network.sockets import CLOSING, listen_for_clients
from poqi_cluster.network.strangers import Strangers
from poqi_cluster.network.tls import tls_context
from poqi_cluster.network.wire import WireError
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.node.requests import BusyError
from poqi_cluster.server.bodies import LARGEST_BODY, BodyReader
from poqi_cluster.server.health import PROBLEMS, health_of, why_no_answer
from poqi_cluster.server.service import Service

_HISTORY = "/v1/history/"

_CHECK_EVERY = 1.0
"""Seconds between checks that the node can still answer, while a client is waiting."""

_CHECKS_TO_REFUSE = 5
"""Number of consecutive checks that must fail before the client is refused.  Nodes that have just
started, or have lost a connection, usually connect sooner."""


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
        self._strangers = Strangers(application)
        application.on_cleanup.append(self._close)
        runner = web.AppRunner(
            application,
            access_log=None,
            auto_decompress=False,
            handler_cancellation=True,  # Drop requests whose client has disconnected.
            shutdown_timeout=CLOSING,
        )
        await runner.setup()
        folder = self._node.folder
        context = self._tls = tls_context(folder, server=True)
        context.verify_mode = ssl.CERT_NONE  # Clients show a token instead of a certificate.
        for listener in await asyncio.to_thread(listen_for_clients, folder):
            await self._strangers.listen(runner, listener, context)
        return runner

    def renew(self) -> None:
        """Reload the TLS certificate, which a membership change may have replaced."""
        self._tls.load_cert_chain(self._node.folder.path / TLS_FILE)

    async def _close(self, application: web.Application) -> None:
        self._bodies.close()

    @web.middleware
    async def _authorise(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        client, is_history = self._client_of(request), request.path.startswith((_HISTORY, TLOG))
        shown = request.headers.get("Authorization", "")
        is_of_member = is_history and is_member(self._node.folder, shown)
        if client is not None or is_of_member:
            self._strangers.admit(request)
        if is_of_member:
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

    def _sender_of(self, request: web.Request) -> Client:
        """Return the client of a request that was authorised; a reload replaces the object."""
        client = self._client_of(request)
        if client is None:
            raise web.HTTPUnauthorized(text="the client has just been removed from clients.toml")
        return client

    async def _wait_for(self, asked: asyncio.Future[Certificate]) -> str:
        """Wait for an answer; return "" once it is there, or the reason why none will come."""
        failed = 0
        while not (await asyncio.wait({asked}, timeout=_CHECK_EVERY))[0]:
            if self._service.has_stopped:
                return "the node is stopping"
            reason = why_no_answer(self._node)
            failed = failed + 1 if reason else 0
            if failed >= _CHECKS_TO_REFUSE:
                return reason
        return ""

    async def _classify(self, request: web.Request) -> web.StreamResponse:
        began, asks = monotonic(), self._sender_of(request)
        client = asks.name or request.remote or ""

        def admit() -> None:
            asks = self._sender_of(request)
            _refuse_for(asks.seconds_over_limit(), client, asks.rate)

        try:
            inputs = await self._bodies.inputs(request, client, admit)
        except (ValueError, WireError) as error:
            return _refusal(400, str(error))
        except ClusterError as error:
            return _refusal(503, str(error))
        asks = self._sender_of(request)
        _refuse_for(asks.seconds_to_wait(len(inputs)), client, asks.rate)
        try:
            asked = self._node.classify(inputs, client)
        except BusyError as error:
            return _refusal(503, str(error))
        try:
            if reason := await self._wait_for(asked):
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
        for name in "Allow", "Retry-After":
            if name in refusal.headers:
                answer.headers[name] = refusal.headers[name]
        return answer
    except Exception:
        LOG.exception("a request has failed")
        return _refusal(500, "the node has failed; its log says why")


def _refuse_for(pause: float, client: str, rate: float) -> None:
    """Refuse the request of a client that must ``pause`` for its rate limit, unless that is 0."""
    if pause:
        raise web.HTTPTooManyRequests(
            text=f"{client} has exceeded its rate limit of {rate:g} inputs per second; try again "
            "later",
            headers={"Retry-After": str(math.ceil(pause))},
        )


def _refusal(status: int, reason: str) -> web.StreamResponse:
    return web.json_response({"error": reason}, status=status)
