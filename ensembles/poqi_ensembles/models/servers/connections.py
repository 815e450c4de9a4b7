"""Connections to model servers, which stay open for a moment, so that the next request reuses them.

A connection is opened only if none to its server is free.  So there are never more than requests
at a time.  All belong to one event loop, whose thread ends with the last of them.
"""

import asyncio
import os
import ssl
from base64 import b64encode
from collections.abc import Coroutine, Mapping
from contextlib import closing
from functools import cache
from threading import Lock, Thread
from typing import NamedTuple

import httpx2

from poqi_ensembles.models.servers.proxies import Proxy, proxy_for
from poqi_ensembles.models.servers.secrets import Secrets

_IDLE_SECONDS = 2.0
"""Time for which a free connection stays.  A simple server attends to no other meanwhile."""


class UnusableProxyError(Exception):
    """Error for a proxy whose address is invalid, or of an unknown kind."""


class _Route(NamedTuple):
    """What the requests on one connection have in common."""

    server: tuple[str, str, int | None]
    proxy: Proxy | None
    tls: ssl.SSLContext | None


class _Pool:
    """The free connections, and their event loop."""

    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Begin without any; a forked process has neither the thread, nor a right to them."""
        self._lock = Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._callers = 0
        self._free: dict[_Route, dict[httpx2.AsyncHTTPTransport, asyncio.Task[None]]] = {}
        """Each has a task that will close it."""

    def run[Returned](self, work: Coroutine[object, object, Returned]) -> Returned:
        """Wait for a coroutine; the caller may have its own event loop, as in a notebook."""
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                Thread(target=self._serve, args=[self._loop], daemon=True).start()
            self._callers += 1
            future = asyncio.run_coroutine_threadsafe(work, self._loop)
        try:
            return future.result()
        finally:
            with self._lock:
                future.cancel()
                self._callers -= 1

    def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        with closing(loop):
            while True:
                loop.run_until_complete(asyncio.sleep(_IDLE_SECONDS / 4))
                with self._lock:
                    if not self._callers and not asyncio.all_tasks(loop):
                        self._loop, self._free = None, {}
                        return

    def take(self, route: _Route) -> httpx2.AsyncHTTPTransport:
        """Return the connection that was used last, or else a new one."""
        if not self._free.get(route):
            return _connection_for(route)
        connection, closer = self._free[route].popitem()
        closer.cancel()
        return connection

    def put(self, route: _Route, connection: httpx2.AsyncHTTPTransport) -> None:
        """Keep a connection for the next request."""

        async def close_later() -> None:
            await asyncio.sleep(_IDLE_SECONDS)
            del self._free[route][connection]
            await connection.aclose()

        self._free.setdefault(route, {})[connection] = asyncio.create_task(close_later())


POOL = _Pool()

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=POOL.forget)


class Transport(httpx2.AsyncBaseTransport):
    """Sender of one request and its redirections, within ``POOL.run``.

    Attributes:
        proxy: that of the last address; None if that was asked directly.
    """

    def __init__(self, secrets: Secrets) -> None:
        """A proxy's password is added to the ``secrets``."""
        self.proxy: Proxy | None = None
        self._secrets = secrets

    def describe(self, server: str) -> str:
        """Name the server in a message, with the proxy that may have spoken in its place."""
        return f"{server}, asked through {self.proxy}," if self.proxy else server

    async def handle_async_request(self, request: httpx2.Request) -> httpx2.Response:
        """Return the whole reply.

        Raises:
            UnusableProxyError: the address needs a proxy that cannot work.
        """
        url = request.url
        self.proxy = proxy = proxy_for(url)
        if proxy and (login := proxy.login):
            sent = b64encode(":".join(login).encode(errors="replace")).decode()
            self._secrets.keys |= {login[1] or login[0], sent}
        has_tls = url.scheme == "https" or (proxy is not None and _has_tls(proxy))
        tls = _tls(os.getenv("SSL_CERT_FILE"), os.getenv("SSL_CERT_DIR")) if has_tls else None
        route = _Route((url.scheme, url.host, url.port), proxy, tls)
        connection = POOL.take(route)
        try:
            reply = await _sent(request, connection)
            await reply.aread()
        finally:
            POOL.put(route, connection)  # After a failure it connects anew.
        return reply


async def _sent(request: httpx2.Request, connection: httpx2.AsyncHTTPTransport) -> httpx2.Response:
    """Send a request; a second time if the server has just closed a connection that was free."""
    events: list[str] = []

    async def note(event: str, _: Mapping[str, object]) -> None:
        events.append(event)

    request.extensions["trace"] = note
    try:
        return await connection.handle_async_request(request)
    except httpx2.NetworkError, httpx2.RemoteProtocolError:
        if any("connect_tcp" in event for event in events):
            raise
    return await connection.handle_async_request(request)


def _has_tls(proxy: Proxy) -> bool:
    return proxy.address.lower().startswith("https:")


@cache
def _tls(*_variables: str | None) -> ssl.SSLContext:
    """Return Python's default context, which reads these variables itself."""
    return ssl.create_default_context()


def _connection_for(route: _Route) -> httpx2.AsyncHTTPTransport:
    # The library wants a context even without TLS.  This one reads no file, and trusts nobody.
    tls = route.tls or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if (proxy := route.proxy) is None:
        return httpx2.AsyncHTTPTransport(tls)
    try:
        own = tls if _has_tls(proxy) else None
        through = httpx2.Proxy(proxy.address, ssl_context=own, auth=proxy.login)
        return httpx2.AsyncHTTPTransport(tls, proxy=through)
    except ImportError:
        raise UnusableProxyError("it needs the package socksio") from None
    except ValueError, httpx2.InvalidURL:
        raise UnusableProxyError("write it as http://, https:// or socks5://HOST:PORT") from None
