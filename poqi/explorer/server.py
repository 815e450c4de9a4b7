"""Web server of ``poqi explore``: its port, and who can open the pages.

The server accepts only local connections.  Every account of the machine can make one, so each path
must begin with a secret that only the printed address has.  A cookie would not do: browsers send it
to all ports of a host.  The ``Host`` header must be the server's own address, against DNS
rebinding.
"""

import secrets
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

from poqi.explorer.pages import Pages
from poqi_common.errors import CommandError

ADDRESS = "127.0.0.1"
"""Loopback address on which the server listens, so that only local programs can reach it."""

PORT = 0
"""Default port of the server; 0 means any free port."""


class ExplorerServer(ThreadingHTTPServer):
    """Web server for the pages of one protocol."""

    daemon_threads = True

    def __init__(self, pages: Pages, port: int) -> None:
        """Listen on ``port``; 0 means any free port.

        Raises:
            CommandError: the port is in use, or is not allowed.
        """
        self.pages = pages
        self.secret = secrets.token_hex(24)
        try:
            super().__init__((ADDRESS, port), _Handler)
        except (OSError, OverflowError) as error:
            reason = getattr(error, "strerror", None) or error
            raise CommandError(
                f"cannot serve on port {port}: {reason}; give another --port, or 0 for any"
            ) from None

    @property
    def url(self) -> str:
        """URL of the first page, with the secret."""
        steps = self.pages.first_steps
        place = f"#step-{steps}" if steps else ""
        return f"http://{ADDRESS}:{self.server_port}/{self.secret}/{place}"

    def handle_error(self, request: object, client_address: object) -> None:
        """Report an error, unless it is only a dropped or timed-out connection."""
        if not isinstance(sys.exception(), ConnectionError | TimeoutError):
            super().handle_error(request, client_address)  # type: ignore[arg-type]


class _Handler(BaseHTTPRequestHandler):
    server: ExplorerServer
    timeout = 20
    """Seconds after which an incomplete request is dropped."""

    def do_GET(self) -> None:
        """Answer a request with a page, or with a trace file."""
        port = self.server.server_port
        path, _, query = self.path.partition("?")
        folder, _, name = path.rpartition("/")
        has_secret = secrets.compare_digest(folder.encode(), f"/{self.server.secret}".encode())
        hosts = [f"{ADDRESS}:{port}"], [f"localhost:{port}"]
        if not has_secret or self.headers.get_all("Host") not in hosts:
            advice = "open the whole address that poqi explore has printed"
            self._send(HTTPStatus.FORBIDDEN, "text/plain", advice)
            return
        fields = parse_qs(query)
        pages = self.server.pages
        try:
            text = fields.get("walk", [str(pages.first_steps)])[0]
            chosen = tuple(int(number) for number in text.split("."))
            if not name:
                shown = pages.html(chosen, fields.get("only", [""])[0])
                self._send(HTTPStatus.OK, "text/html", shown)
            elif name == "walk.itf.json":
                self._send(HTTPStatus.OK, "application/json", pages.file(chosen))
            else:
                self._send(HTTPStatus.NOT_FOUND, "text/plain", "there is nothing here")
        except ValueError as error:
            self._send(HTTPStatus.BAD_REQUEST, "text/plain", f"there is no such run: {error}")

    def _send(self, status: HTTPStatus, kind: str, text: str) -> None:
        """Send a response that browsers must not cache."""
        data = text.encode()
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Cache-Control", "no-store")
        if kind == "application/json":
            self.send_header("Content-Disposition", 'attachment; filename="walk.itf.json"')
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *args: object) -> None:
        """Do not log requests."""
