"""Clients get an answer quickly even if a node hangs or is down."""

import socket
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from poqi_cluster.admin.create import create
from poqi_cluster.client import https
from poqi_cluster.client.https import NodeRequests, UnreachableError
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, free_port


class Quick(BaseHTTPRequestHandler):
    """Handler that answers at once, and keeps the connection open."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        body = b'{"sample": 7}'
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[:5])
        self.wfile.flush()
        self.wfile.write(body[5:])

    def log_message(self, *what):
        """Log nothing."""


def serving(port, certificate):
    """Start a server that stands in for a node at ``port``; return ``(server, thread)``."""
    server = HTTPServer(("127.0.0.1", port), Quick)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = threading.Thread(target=server.serve_forever, args=(0.01,))
    thread.start()
    return server, thread


@pytest.fixture
def nodes(tmp_path):
    """Create a cluster in which node 0 hangs, node 1 answers, and nodes 2 and 3 are down."""
    port = free_port(8)
    cluster = create(tmp_path / "lab", ["127.0.0.1"] * 4, [""] * 4, 1, (), port)
    frozen = socket.create_server(("127.0.0.1", port + 1))
    quick, thread = serving(port + 3, tmp_path / "lab" / "node1" / "tls.pem")
    yield cluster
    quick.shutdown()
    thread.join()
    quick.server_close()
    frozen.close()


@pytest.mark.slow  # Runs real nodes.
def test_a_frozen_node_costs_a_client_little_and_once(nodes, monkeypatch):
    monkeypatch.setattr(https, "_PATIENCE", 0.2)
    client = NodeRequests(nodes, "", PATIENCE)
    began = time.monotonic()
    assert next(client.send([0, 1], "GET", "/v1/status")) == (1, {"sample": 7})
    assert next(client.send([1, 0], "GET", "/v1/status")) == (1, {"sample": 7})
    assert time.monotonic() - began < PATIENCE / 2
    client.close()


@pytest.mark.slow  # Runs real nodes.
def test_every_node_is_asked_at_once_and_each_has_its_time(nodes):
    client = NodeRequests(nodes, "", seconds=3)
    said = dict(client.send(range(4), "GET", "/v1/status", at_once=True))
    assert said.pop(1) == {"sample": 7}
    assert {type(error) for error in said.values()} == {UnreachableError}
    assert "timed out" in str(said[0])
    assert "refused" in str(said[2])
    client.close()


@pytest.mark.slow  # Runs real nodes.
def test_once_enough_have_answered_a_frozen_node_is_not_waited_for(nodes, monkeypatch):
    monkeypatch.setattr(https, "_PATIENCE", 0.2)
    client = NodeRequests(nodes, "", PATIENCE)
    began = time.monotonic()
    said = dict(client.send([0, 1], "GET", "/v1/status", at_once=True, enough=1))
    assert said[1] == {"sample": 7}
    assert "timed out" in str(said[0])
    assert time.monotonic() - began < PATIENCE / 2
    client.close()


def test_a_node_is_found_at_whichever_address_of_its_name_it_answers(nodes, tmp_path, monkeypatch):
    """The host name of the node resolves to three addresses, and only the third is right.

    Nothing listens at the first, and a node of another cluster answers at the second.
    """
    create(tmp_path / "other", ["127.0.0.1"], [""], 0, (), 7100)
    other, thread = serving(0, tmp_path / "other" / "node0" / "tls.pem")
    port = int(nodes.members[1].http.rpartition(":")[2])
    places = [
        (socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", at))
        for at in (port + 2, other.server_port, port)
    ]
    monkeypatch.setattr(https, "getaddrinfo", lambda *_, **__: places)
    client = NodeRequests(nodes, "", PATIENCE)
    assert next(client.send([1], "GET", "/v1/status")) == (1, {"sample": 7})
    client.close()
    other.shutdown()
    thread.join()
    other.server_close()
