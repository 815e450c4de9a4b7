"""Retries end at their deadline, however often and whatever the other side answers."""

import pytest

from poqi.client import Cluster, UnreachableError
from poqi_cluster.admin.create import create
from poqi_cluster.client.https import NodeRequests, RateError
from poqi_common.retry import TransientError, retry, retry_after
from tests.extensions.cluster.helpers.cluster_world import free_port


@pytest.mark.parametrize("pause", [0, 3600])
def test_a_client_that_stays_over_its_rate_limit_gives_up(tmp_path, monkeypatch, pause):
    def refuse(self, nodes, *_):
        yield from ((node, RateError("over the rate limit", pause)) for node in nodes)

    create(tmp_path / "lab", ["127.0.0.1"], ["my:model"], 0, (), free_port(2))
    monkeypatch.setattr(NodeRequests, "send", refuse)
    with pytest.raises(UnreachableError, match="node 0: over the rate limit"):
        Cluster(tmp_path / "lab", retry_seconds=0.1).classify(["a text"])


def test_pauses_double_unless_the_other_side_names_one(monkeypatch):
    asked, pauses = [None, None, 3, 0, None, None], []

    def attempt():
        if asked:
            raise TransientError(ValueError(), asked.pop(0))
        return "done"

    monkeypatch.setattr("time.sleep", pauses.append)
    assert retry(attempt, 60, lambda: pauses.append("waits")) == "done"
    assert pauses == ["waits", 0.5, 1, 3, 0.01, 8, 8]


@pytest.mark.parametrize(
    ("header", "seconds"),
    [
        ("2", 2),
        ("-1", 0),
        ("Wed, 21 Oct 2015 07:28:00 GMT", 0),
        ("Wed, 21 Oct 2015 07:28:00", 0),
        *((header, None) for header in ("", "soon", "nan", "inf")),
    ],
)
def test_retry_after_is_seconds_or_a_date(header, seconds):
    assert retry_after(header) == seconds
