"""A request fails if its reply is cut off, and does not press a server that fails."""

import pytest

from poqi_runner.models.servers.http import exchange
from poqi_runner.models.servers.pacing import Deadline
from tests.runner.helpers.chat_servers import chat_server


def test_a_reply_that_ends_before_its_stated_length_is_no_answer():
    with (
        chat_server(lambda _: (200, 12, {"Content-Length": "3"})) as (api, _),
        pytest.raises(ValueError, match="does not answer: IncompleteRead"),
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
