"""Requests go only where they are meant to, on connections that are reused, and show no key.

All servers and proxies are on loopback, and no other name is looked up.
"""

import html
import json
import logging
import os
import random
import socket
import ssl
import string
import traceback
from base64 import b64encode
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import quote
from warnings import catch_warnings

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

import poqi
from poqi.main import main
from poqi_ensembles.models.servers.chat import choose
from poqi_ensembles.models.servers.http import exchange
from poqi_ensembles.models.servers.pacing import Deadline
from tests.ensembles.helpers.chat_servers import chat_server, reply
from tests.soaking import scaled

pytestmark = pytest.mark.usefixtures("own_folder", "without_backoff")

NAME = "gpu.lab.test"


@pytest.fixture(autouse=True)
def only_loopback(monkeypatch):
    def look_up(host, port, *more, **named):
        known = {NAME, "localhost", "127.0.0.1", "127.1"}
        if os.fsdecode(host) not in known:
            raise socket.gaierror(socket.EAI_NONAME, "unknown in this test")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", port))]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


def status_of(address):
    return exchange(address, Deadline(10), b"{}").status


@contextmanager
def lasting_server(*, tls=False, moved_to="", drops=False, kind=ThreadingHTTPServer):
    """Yield the port of a server that keeps connections, and the client's port of each request."""
    ports = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version, wbufsize, timeout = "HTTP/1.1", -1, 10

        def do_POST(self):
            sent = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            if drops and self.client_address[1] in ports:
                self.close_connection = True
                return
            ports.append(self.client_address[1])
            labels = {"name": "label", "data": sent.get("inputs", [{}])[0].get("data", [])}
            body = json.dumps(reply("yes") | {"outputs": [labels]}).encode()
            self.send_response(307 if moved_to else 200)
            self.send_header("Location", moved_to)
            self.send_header("Content-Length", len(body))
            self.end_headers()
            self.wfile.write(body)

        def do_GET(self):
            self.do_POST()

        def log_message(self, *_):
            """Log nothing."""

    with kind(("127.0.0.1", 0), Handler) as server:
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*write_certificate())
            server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield server.server_port, ports
        finally:
            server.shutdown()


def write_certificate():
    key, now = Ed25519PrivateKey.generate(), datetime.now(UTC)
    name, day = x509.Name.from_rfc4514_string("CN=own"), timedelta(1)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), critical=False)
        .sign(key, None)
    )
    pem, plain = serialization.Encoding.PEM, serialization.NoEncryption()
    Path("own.pem").write_bytes(certificate.public_bytes(pem))
    Path("own.key").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, plain))
    return "own.pem", "own.key"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("host", "exempt"),
    [
        ("127.0.0.1", ""),
        ("LOCALHOST", "other.test"),
        ("127.1", ""),
        *((NAME, one) for one in (NAME, "a, .LAB.test", "[::1],*", "*.test", NAME + ":{port}")),
    ],
)
def test_loopback_and_no_proxy_are_asked_directly(host, exempt, monkeypatch):
    with chat_server() as (api, _), chat_server() as (proxy, proxied):
        place = proxy.split("/")[2]
        monkeypatch.setenv("no_proxy", exempt.format(port=api.split(":")[2].partition("/")[0]))
        for value in proxy, f"socks://{place}", f"socks5://{place}", f"http://a:b#1@{place}", ":[":
            for variable in "http_proxy", "HTTPS_PROXY", "ALL_PROXY":
                monkeypatch.setenv(variable, value)
            assert status_of(api.replace("127.0.0.1", host)) == 200
    assert not proxied


@pytest.mark.parametrize("variable", ["http_proxy", "ALL_PROXY"])
def test_another_host_is_asked_through_the_proxy(variable, monkeypatch):
    monkeypatch.setenv("no_proxy", f"ab.test,{NAME}:1,10.0.0.0/8")
    with chat_server() as (proxy, proxied):
        monkeypatch.setenv(variable, proxy.replace("//", "//me:W#i/n@t?er@"))
        assert status_of(f"http://{NAME}/v1") == 200
    ((path, _, headers),) = proxied
    assert path == f"http://{NAME}/v1"
    assert headers["Proxy-Authorization"] == f"Basic {b64encode(b'me:W#i/n@t?er').decode()}"


@pytest.mark.parametrize("scheme", ["http", "socks"])
def test_a_message_names_the_proxy_without_its_password(scheme, monkeypatch):
    def failure():
        with pytest.raises(ValueError, match=f"proxy {scheme}://{place} of all_proxy") as raised:
            status_of(f"http://{NAME}/v1")
        return "".join(traceback.format_exception(raised.value))

    password = "Winter#26"
    with chat_server(lambda _: (407, f"not {password}")) as (proxy, _):
        place = proxy.split("/")[2]
        monkeypatch.setenv("all_proxy", f"{scheme}://me:{password}@{place}")
        assert "Winter" not in failure()
    assert "Winter" not in failure()


@pytest.mark.slow
def test_certificates_are_those_of_python_and_only_for_https(monkeypatch):
    made, default = [], ssl.create_default_context
    monkeypatch.setattr(ssl, "create_default_context", lambda: made.append(1) or default())
    monkeypatch.setenv("SSL_CERT_FILE", str(Path("missing.pem").absolute()))
    with chat_server() as (api, _):
        assert (status_of(api), made) == (200, [])
    with lasting_server(tls=True) as (port, _):
        with pytest.raises(ValueError, match=r"CERTIFICATE_VERIFY_FAILED.*SSL_CERT_FILE"):
            status_of(f"https://localhost:{port}")
        monkeypatch.setenv("SSL_CERT_FILE", str(Path("own.pem").absolute()))
        assert (status_of(f"https://localhost:{port}"), made) == (200, [1, 1])


@pytest.mark.slow
def test_a_redirection_from_https_to_http_is_refused(monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(Path("own.pem").absolute()))
    with chat_server() as (plain, received), lasting_server(tls=True, moved_to=plain) as (port, _):
        for model in f"chat:m@https://localhost:{port}", f"https://localhost:{port}/v2/models/m":
            with pytest.raises(ValueError, match=f"redirects to {plain.removesuffix('v1')}"):
                poqi.ask([model], ["a"], prompt="{input}")
    assert not received


@pytest.mark.slow
@pytest.mark.parametrize("form", ["chat:m@{}/v1?parallel=3", "{}/v2/models/m?parallel=3"])
def test_connections_are_reused(form, monkeypatch):
    monkeypatch.setattr("poqi_ensembles.models.servers.connections._IDLE_SECONDS", 8)
    with lasting_server() as (port, ports):
        model, texts = form.format(f"http://127.0.0.1:{port}"), [*map("t{}".format, range(30))]
        options = {"prompt": "{input}"} if "chat" in form else {"batch_size": 1}
        assert poqi.ask([model], texts, **options).unanswered == {"m": 0}
    assert len(ports) >= 30
    assert len({*ports}) <= 3


def test_a_connection_that_the_server_closes_at_its_next_use_costs_no_request():
    with lasting_server(drops=True) as (port, _):
        assert [status_of(f"http://127.0.0.1:{port}") for _ in range(3)] == [200] * 3


@pytest.mark.slow
def test_a_server_with_one_thread_gets_to_all_connections(monkeypatch):
    monkeypatch.setattr("poqi_ensembles.models.servers.connections._IDLE_SECONDS", 0.02)
    with lasting_server(kind=HTTPServer) as (port, _):
        said = choose([*"abc"], ["no", "yes"], f"http://127.0.0.1:{port}", "m", seconds=8)
    assert said == ["yes"] * 3


QUOTINGS = [str, repr, json.dumps, quote, html.escape, lambda key: f"{key[:6]}****{key[-4:]}"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(scaled(ci=18, soak=600)))
def test_no_part_of_a_key_is_in_any_output_or_exception(seed, monkeypatch, capsys, caplog):
    draw = random.Random(seed)
    others = [string.punctuation, " \"'\\%/#?@[", "\n\r\t\x7f é€\u2028"][seed % 3]
    # No message has a word with these letters.
    words = ["".join(draw.choices("QXZJ", k=draw.randint(4, 9))) for _ in range(4)]
    key = "".join(word + draw.choice(others) for word in words[:-1]) + words[-1]
    status, quoting = draw.choice([200, 400, 401, 500]), QUOTINGS[seed // 3 % len(QUOTINGS)]
    said = draw.choice([{"error": {"message": f"wrong: {quoting(key)}."}}, {"got": [key]}])
    monkeypatch.setenv("KEY", key)
    caplog.set_level(logging.DEBUG)
    Path("in.txt").write_text("a\n")
    shown = []
    with chat_server(lambda _: (status, said)) as (api, _):
        model = f"chat:m@{api}?key=KEY"
        main(["evaluate", "--inputs=in.txt", "--prompt={input}", "--verbose", f"--model={model}"])
        in_address = api.replace("//", f"//ann:{key}@")
        for call in (
            lambda: poqi.ask([model], ["a"], prompt="{input}"),
            lambda: poqi.ask([f"chat:m@{in_address}"], ["a"], prompt="{input}"),
            lambda: poqi.ask([f"{in_address}/v2/models/m"], ["a"]),
            lambda: choose(["a"], ["b"], api, "m", key, seconds=5),
        ):
            with catch_warnings(record=True, action="always") as warned:
                try:
                    call()
                except ValueError as error:
                    while error:
                        shown.append(repr(error))
                        error = error.__cause__ or error.__context__
            shown += [str(one.message) for one in warned]
    files = (path for path in Path().rglob("*") if path.suffix in (".npz", ".jsonl"))
    stored = [f"{one} {one.read_bytes().replace(bytes(1), b'')}" for one in files]
    everything = "".join([*shown, *stored, *capsys.readouterr(), caplog.text])
    assert len(shown) >= 4
    pieces = {word[at : at + 4] for word in words for at in range(len(word) - 3)}
    assert not {piece for piece in pieces if piece in everything}, everything
