"""A request fails if its reply is cut off, and does not press a server that fails."""

import json

import pytest

from poqi_ensembles.models.servers.chat import choose
from poqi_ensembles.models.servers.http import exchange
from poqi_ensembles.models.servers.pacing import Deadline
from tests.ensembles.helpers.chat_servers import chat_server, reply


def test_a_reply_that_ends_before_its_stated_length_is_no_answer():
    with (
        chat_server(lambda _: (200, 12, {"Content-Length": "3"})) as (api, _),
        pytest.raises(ValueError, match="does not answer"),
    ):
        exchange(api, Deadline(10))


@pytest.mark.usefixtures("without_backoff")
def test_a_server_that_fails_and_asks_for_no_pause_still_gets_one():
    with (
        chat_server(lambda _: (500, "broken", {"Retry-After": "0"})) as (api, requests),
        pytest.raises(ValueError, match="broken"),
    ):
        exchange(api, Deadline(10), tries=3)
    assert len(requests) == 1


@pytest.mark.slow
def test_json_can_break_off_at_any_byte():
    whole = '\n{"a": [{"b": "é}\\u00e9\\""}, -1.5e-3, null]}'.encode()
    with chat_server(lambda asked: whole[: asked.body["end"]]) as (api, _):
        for end in range(len(whole)):
            with pytest.raises(ValueError, match="its reply breaks off"):
                exchange(api, Deadline(10), b'{"end": %d}' % end, expects_json=True)
        assert exchange(api, Deadline(10), b'{"end": null}', expects_json=True).body == whole
        assert exchange(api, Deadline(10), b'{"end": 5}').body == whole[:5]


@pytest.mark.parametrize("body", [b"<html>", b"{'a': 1}", b'{"a": 1}\n{"a": 2}', b""])
def test_a_whole_reply_of_another_form_does_not_break_off(body):
    with chat_server(lambda _: (200, body, {"Content-Length": len(body)})) as (api, _):
        assert exchange(api, Deadline(10), expects_json=True).body == body


def test_a_refusal_that_breaks_off_stays_a_refusal():
    with chat_server(lambda _: (401, b"{")) as (api, _), pytest.raises(ValueError, match="401"):
        exchange(api, Deadline(10), expects_json=True)


def test_a_chat_reply_that_breaks_off_is_asked_for_again():
    replies = iter([json.dumps(reply("no")).encode()[:-1], reply("yes")])
    with chat_server(lambda _: next(replies)) as (api, _):
        assert choose(["Well?"], ["no", "yes"], api, "m") == ["yes"]
