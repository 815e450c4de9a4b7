"""Close the connections of strangers: clients that have not shown a token in time.

Anybody can connect to the port for clients, and each connection takes memory and a file descriptor.
"""

import asyncio
import socket
import ssl

from aiohttp import web
from aiohttp.typedefs import Handler

SECONDS_TO_SHOW_TOKEN = 10.0
"""Seconds in which a new connection must finish its TLS handshake and show a valid token."""


class Strangers:
    """The port of an HTTP application, and its connections that have not shown a token."""

    def __init__(self, application: web.Application) -> None:
        """Become part of an ``application`` that does not run yet."""
        self._listeners: list[asyncio.Server] = []
        self._deadlines: dict[web.RequestHandler, asyncio.TimerHandle] = {}
        application.middlewares.insert(0, self._dismiss)
        application.on_shutdown.append(self._stop_listening)

    async def listen(
        self, runner: web.AppRunner, listener: socket.socket, context: ssl.SSLContext
    ) -> None:
        """Serve the connections to a ``listener``, until the ``runner`` is cleaned up."""
        loop = asyncio.get_running_loop()

        def accept() -> web.RequestHandler:
            assert runner.server is not None
            connection = runner.server()
            deadline = loop.call_later(SECONDS_TO_SHOW_TOKEN, self._close, connection)
            self._deadlines[connection] = deadline
            return connection

        self._listeners.append(
            await loop.create_server(
                accept, sock=listener, ssl=context, ssl_handshake_timeout=SECONDS_TO_SHOW_TOKEN
            )
        )

    def admit(self, request: web.Request) -> None:
        """Let the connection of a request with a valid token stay open."""
        if deadline := self._deadlines.pop(request.protocol, None):
            deadline.cancel()

    @web.middleware
    async def _dismiss(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """End a stranger's connection with the response, so that no later request is cut off."""
        response = await handler(request)
        if request.protocol in self._deadlines:
            response.force_close()
        return response

    def _close(self, connection: web.RequestHandler) -> None:
        del self._deadlines[connection]
        if connection.transport is not None:
            connection.transport.abort()

    async def _stop_listening(self, application: web.Application) -> None:
        for listener in self._listeners:
            listener.close()
