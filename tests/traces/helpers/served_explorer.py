"""Run ``poqi explore`` in a thread, and use its pages as a browser does."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from html import unescape
from http.client import HTTPConnection
from queue import Queue
from socketserver import TCPServer
from threading import Thread
from urllib.parse import urlsplit

import pytest

from poqi.explorer.server import ExplorerServer
from poqi.main import main


def words(html: str) -> str:
    """Return the text that a reader sees, in one line."""
    return " ".join(unescape(re.sub("<.*?>", " ", html)).split())


class Explorer:
    """A running ``poqi explore``.  A *walk* is the part of an address that says the run."""

    def __init__(self, server: ExplorerServer) -> None:
        self.host, self.port = server.server_address
        self.url = server.url.partition("#")[0]

    def get(self, path: str, host: str | None = None) -> tuple[int, str]:
        """Return the status and the text of an answer; ``path`` follows the printed address."""
        return self.get_exactly(urlsplit(self.url).path + path.removeprefix("/"), host)

    def get_exactly(self, path: str, host: str | None = None) -> tuple[int, str]:
        """Ask for a path to which the secret is not added."""
        connection = HTTPConnection("127.0.0.1", self.port, timeout=240)
        connection.request("GET", path, headers={} if host is None else {"Host": host})
        response = connection.getresponse()
        status, text = response.status, response.read().decode()
        connection.close()
        return status, text

    def page(self, walk: str) -> str:
        """Return the words of a page."""
        return words(self.get(f"/?walk={walk}")[1])

    def file(self, walk: str) -> str:
        """Return the run as a trace file."""
        return self.get(f"/walk.itf.json?walk={walk}")[1]

    def offered(self, walk: str) -> dict[str, str]:
        """Return the next steps that a page offers: longer walk -> words of its link."""
        _, page = self.get(f"/?walk={walk}")
        links = re.findall(r'<li><a href="\?walk=([-\d.]+)#[^>]*>(.*?)</a>', page)
        return {longer: words(html) for longer, html in links}

    def choose(self, *choices: str) -> str:
        """Choose steps by parts of their words, from the beginning, and return the walk."""
        walk = "0"
        for choice in choices:
            walk = next(longer for longer, text in self.offered(walk).items() if choice in text)
        return walk


@contextmanager
def exploring(*arguments: str) -> Iterator[Explorer]:
    """Run ``poqi explore`` with ``arguments`` until the end of the block."""
    servers, serve = Queue[TCPServer | None](), TCPServer.serve_forever

    def announce_and_serve(server: TCPServer, poll_interval: float) -> None:
        servers.put(server)
        serve(server, 0.005)

    def command() -> None:
        try:
            main(["explore", *arguments])
        finally:
            servers.put(None)

    thread = Thread(target=command)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(TCPServer, "serve_forever", announce_and_serve)
        thread.start()
        server = servers.get()
    assert server is not None, "the command has ended without serving"
    try:
        yield Explorer(server)
    finally:
        server.shutdown()
        thread.join()
