"""A request fails if it is cut off, follows redirections, and does not press a failing server."""

import asyncio
import json

import pytest

import poqi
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


@pytest.mark.parametrize("status", [307, 308])
def test_a_redirection_repeats_the_request_with_its_key(status):
    def answer(asked):
        return reply("yes") if "moved" in asked.path else (status, {}, {"Location": "/moved"})

    with chat_server(answer) as (api, requests):
        assert choose(["Well?"], ["no", "yes"], api, "m", "secret") == ["yes"]
    first, second = requests
    assert (second.body, second.headers["Authorization"]) == (first.body, "Bearer secret")


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("login", ["", "ann:SECRET@"])
def test_another_server_gets_the_question_and_no_key(login, monkeypatch, tmp_path):
    monkeypatch.setenv("KEY", "SECRET")
    with chat_server() as (other, received):

        def move(asked):
            return 307, {}, {"Location": f"{other.removesuffix('/v1')}{asked.path}&own=a%20b"}

        with chat_server(move) as (api, _):
            query = f"api-version=SECRET&apiKey=SECRET&max_tokens=5{'' if login else '&key=KEY'}"
            model = f"chat:m@{api.replace('//', f'//{login}')}?{query}"
            asked = poqi.ask([model], ["Well?"], prompt="{input}", cache=tmp_path)
    assert asked.unanswered == {"m": 0}
    ((path, body, headers),) = received
    assert (path, body["max_tokens"]) == ("/v1/chat/completions?own=a%20b", 5)
    assert "SECRET" not in f"{body} {headers}"
    assert "Authorization" not in headers


def test_a_refusal_after_a_redirection_names_the_new_address():
    with (
        chat_server(lambda _: (401, "no key")) as (other, _),
        chat_server(lambda _: (307, {}, {"Location": f"{other}/new?sig=S"})) as (api, _),
        pytest.raises(ValueError, match=f"{other}/new, which refuses: 401"),
    ):
        exchange(api, Deadline(10), b"{}")


@pytest.mark.slow
def test_redirections_in_a_circle_end():
    with (
        chat_server(lambda _: (307, {}, {"Location": "/v1"})) as (api, requests),
        pytest.raises(ValueError, match="redirections do not end"),
    ):
        exchange(api, Deadline(10))
    assert len(requests) <= 20


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [({"retry-after-ms": "90000"}, 90), ({"retry-after-ms": "soon", "Retry-After": "70"}, 70)],
)
def test_a_pause_in_milliseconds_comes_first(headers, seconds):
    deadline = Deadline(0.3)
    with chat_server(lambda _: (429, {}, headers)) as (api, requests):
        for reason in "429", f"asks to wait {seconds} s":
            with pytest.raises(ValueError, match=reason):
                exchange(api, Deadline(30, pause=deadline.pause))
    assert len(requests) == 1


def test_a_request_works_inside_an_event_loop():
    async def in_a_notebook(api):
        return exchange(api, Deadline(10)).status

    with chat_server() as (api, _):
        assert asyncio.run(in_a_notebook(api)) == 200
