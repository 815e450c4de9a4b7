"""A chat server on loopback, whose behaviour a test gives as a function."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import NamedTuple


class Asked(NamedTuple):
    """A request that the server has got."""

    path: str
    body: dict[str, object]
    headers: Message

    @property
    def question(self) -> str:
        return self.body["messages"][-1]["content"]


def reply(text: str | None, model: str | None = None) -> dict[str, object]:
    return {"model": model, "choices": [{"finish_reason": "stop", "message": {"content": text}}]}


@contextmanager
def chat_server(
    answer: Callable[[Asked], object] = lambda asked: reply("yes"), port: int = 0
) -> Iterator[tuple[str, list[Asked]]]:
    """Yield the server's address and its requests; ``answer`` gives a body, or (status, body).

    Headers can follow as a third part.
    """
    requests: list[Asked] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            requests.append(asked := Asked(self.path, body, self.headers))
            said = answer(asked)
            status, document, *headers = said if isinstance(said, tuple) else (200, said)
            pause = {} if status == 503 else {"Retry-After": "0"}
            with suppress(OSError):
                self.send_response(status)
                for name, value in (pause | dict(*headers)).items():
                    self.send_header(name, value)
                self.end_headers()
                is_raw = isinstance(document, bytes)
                self.wfile.write(document if is_raw else json.dumps(document).encode())

        def do_GET(self) -> None:
            self.do_POST()

        def log_message(self, *_: object) -> None:
            """Log nothing."""

    class Server(ThreadingHTTPServer):
        request_queue_size = 64

    with Server(("127.0.0.1", port), Handler) as server:
        Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/v1", requests
        finally:
            server.shutdown()
