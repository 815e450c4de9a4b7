"""No client's bodies hold up another client, and a body that cannot be parsed gets the reason."""

import asyncio
import gzip
import json

import pytest
from msgspec import msgpack

from poqi_cluster.auth import Client
from poqi_cluster.server import bodies
from tests.extensions.cluster.helpers.histories import create_single
from tests.extensions.cluster.helpers.http_requests import response
from tests.extensions.cluster.helpers.operators import run_with_operators

CLIENTS = '[batch]\ntoken = "batch"\ninputs_per_second = 0.001\n' + "".join(
    f'[{name}]\ntoken = "{name}"\n' for name in ("shop", "a", "b", "c")
)


@pytest.fixture
def parser(tmp_path, monkeypatch):
    """Create a single node, and replace its subprocess for JSON by one that a test can hold up."""

    class Parser:
        def __init__(self):
            self.labels, self.may_run, self.waiting = [], asyncio.Event(), 0

        async def call(self, body):
            await self.may_run.wait()
            read = bodies._from_json(body)
            self.labels.append(None if isinstance(read, str) else int(read[0, 0]))
            return read

        def stop(self):
            """Do nothing, as there is no process."""

    create_single(tmp_path)
    (tmp_path / "lab" / "node0" / "clients.toml").write_text(CLIENTS)
    parser, over_limit = Parser(), Client.seconds_over_limit

    def count(client):
        parser.waiting += 1
        return over_limit(client)

    monkeypatch.setattr(bodies, "FunctionProcess", lambda *_: parser)
    monkeypatch.setattr(Client, "seconds_over_limit", count)
    return parser


def ask(lab, token, label, size):
    body = json.dumps({"inputs": [[label, 7]]}).ljust(size).encode()
    return asyncio.create_task(response(lab.nodes[0], "/v1/classify", body, token))


@pytest.mark.slow  # Runs real nodes.
def test_the_bodies_of_a_client_over_its_limit_are_not_parsed(tmp_path, capsys, parser):
    async def scenario(operators):
        lab = operators.lab
        asked = [ask(lab, "batch", 1, 100_000) for _ in range(5)]
        await lab.until(lambda: parser.waiting == 6)  # All have come while the limit admits one.
        parser.may_run.set()
        assert sorted(one[0] for one in await asyncio.gather(*asked)) == [200, *[429] * 4]
        assert parser.labels == [1]
        for headers in {}, {"Content_Encoding": "gzip"}:
            status, said, sent = await response(
                lab.nodes[0], "/v1/classify", b"junk", "batch", **headers
            )
            assert (status, 500 < int(sent["Retry-After"]) <= 1000) == (429, True)
            assert said["error"].startswith("batch has exceeded its rate limit")

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])


@pytest.mark.slow  # Runs real nodes.
def test_a_short_body_waits_only_for_the_one_in_progress(tmp_path, capsys, parser):
    async def scenario(operators):
        lab = operators.lab
        asked = [ask(lab, token, 1, 400_000) for token in "abc" * 3]
        await lab.until(lambda: parser.waiting == 12)
        asked.append(ask(lab, "shop", 2, 70_000))
        await lab.until(lambda: parser.waiting == 14)
        parser.may_run.set()
        assert {one[0] for one in await asyncio.gather(*asked)} == {200}
        assert parser.labels == [1, 2, *[1] * 8]

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])


def test_a_body_that_cannot_be_parsed_gets_the_reason(tmp_path, capsys, parser):
    reasons = {
        b'{"inputs": [NaN]}': "invalid character (byte 12)",
        b'{"inputs": [1,]}': "trailing comma",
        b'{"inputs": [1': "truncated",
        b'{"inputs": [1e999]}': "out of range",
        b'{"inputs": ["\xff"]}': "utf-8",
        b"[" * 30_000: "nested too deeply",
        b'{"input": [1]}': 'must be {"inputs": [...]}',
    }

    async def scenario(operators):
        node = operators.lab.nodes[0]
        parser.may_run.set()
        for body, reason in reasons.items():
            for sent, packing in (body, "identity"), (gzip.compress(body.ljust(70_000)), "gzip"):
                status, said, _ = await response(
                    node, "/v1/classify", sent, Content_Encoding=packing
                )
                assert (status, reason in said["error"].lower()) == (400, True), said
        many = msgpack.encode([3, "|u1", [5000], bytes(5000)])
        _, said, _ = await response(node, "/v1/classify", many, Content_Type="application/msgpack")
        assert "5,000 inputs, more than 4,096" in said["error"]

    run_with_operators(tmp_path, capsys, scenario, nodes=[0])
