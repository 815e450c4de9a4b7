"""A node closes a connection that shows no valid token in time, and keeps one that does."""

import asyncio
from contextlib import suppress

import pytest

from poqi_cluster.config import host_and_port
from poqi_cluster.network import strangers
from poqi_cluster.network.tls import client_context
from poqi_cluster.server.routes import HttpApi
from tests.extensions.cluster.helpers.cluster_world import PATIENCE, run_lab


def question(path, token=""):
    return f"GET {path} HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer {token}\r\n\r\n".encode()


async def sent(folder, data, *, has_tls=True):
    """Open a connection to a node, send ``data``, and return its two streams."""
    context = client_context(folder.cluster) if has_tls else None
    reader, writer = await asyncio.open_connection(*host_and_port(folder.member.http), ssl=context)
    writer.write(data)
    return reader, writer


async def until_closed(reader, writer):
    """Return what the node sends before it closes the connection."""
    said = b""
    async with asyncio.timeout(PATIENCE):
        with suppress(OSError):
            said = await reader.read()
    writer.close()
    return said


@pytest.mark.slow  # Runs real nodes.
def test_only_a_connection_with_a_token_stays_open(tmp_path, monkeypatch):
    monkeypatch.setattr(strangers, "SECONDS_TO_SHOW_TOKEN", 2.0)

    async def scenario(lab):
        folder, runner = lab.nodes[0].folder, await HttpApi(lab.services[0]).open()
        try:
            reader, writer = await sent(folder, question("/v1/status", folder.token))
            assert b" 200 " in await reader.readuntil(b"\r\n\r\n")
            for asked, status in (question("/health"), b" 503 "), (question("/metrics"), b" 401 "):
                assert status in await until_closed(*await sent(folder, asked))
            silent = [
                await sent(folder, b"", has_tls=False),
                await sent(folder, b""),
                await sent(folder, b"GET /health HTTP/1.1\r\nHo"),
            ]
            for streams in silent:
                assert await until_closed(*streams) == b""
            writer.write(question("/nothing", folder.token))
            await reader.readuntil(b" 404 ")
            writer.close()
        finally:
            await runner.cleanup()

    run_lab(tmp_path, scenario, nodes=[0])
