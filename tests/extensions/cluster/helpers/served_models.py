"""A small HTTP server for tests, with one model behind the Open Inference Protocol."""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread
from typing import cast

from tests.extensions.cluster.helpers.cluster_world import free_port


class Server(HTTPServer):
    """A server with a single model, named ``known``."""

    def __init__(self, port: int, about: Mapping[str, object], *outputs: object) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.about, self.outputs = about, outputs
        self.asked: dict[str, list[dict[str, object]]] = {}
        """Latest inference request as JSON, with the keys ``inputs`` and ``outputs``."""
        self.refusal = ""
        self.others: dict[str, object] = {}
        """Path -> response, for GET requests to paths other than the model's."""


class _Handler(BaseHTTPRequestHandler):
    server: Server

    def _say(self, status: int, document: object, data: bytes = b"") -> None:
        text = document if isinstance(document, str) else json.dumps(document)
        self.send_response(status)
        if data:
            self.send_header("Inference-Header-Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode() + data)

    def do_GET(self) -> None:
        known = {"/v2/models/known": self.server.about, **self.server.others}
        if self.path in known:
            self._say(200, known[self.path])
        else:
            self._say(404, {"error": "there is no such model"})

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        length = int(self.headers.get("Inference-Header-Content-Length", len(body)))
        self.server.asked = json.loads(body[:length])
        if self.server.refusal:
            self._say(500, self.server.refusal)
        elif length < len(body):
            self._repeat(body[length:])
        else:
            self._say(200, {"outputs": self.server.outputs})

    def _repeat(self, data: bytes) -> None:
        """Echo the inputs as the model's output; fail for more than three inputs."""
        (tensor,) = self.server.asked["inputs"]
        rows, columns = cast("list[int]", tensor["shape"])
        size = {"binary_data_size": len(data)}
        assert tensor["parameters"] == size
        assert rows <= 3
        assert len(data) == rows * columns * 2
        self._say(200, {"outputs": [{**tensor, "name": "rows"}]}, data)

    def log_message(self, *_: object) -> None:
        """Log nothing."""


@contextmanager
def serving(about: Mapping[str, object], *outputs: object, port: int = 0) -> Iterator[Server]:
    with Server(port or free_port(1), about, *outputs) as server:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server
        finally:
            server.shutdown()
