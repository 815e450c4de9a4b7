"""Tests of the memory limit on old requests and decisions kept for lagging peers."""

import numpy as np

from poqi_cluster.inputs import request_of
from poqi_cluster.models.queue import Request
from poqi_cluster.node import requests
from poqi_cluster.node.requests import KeptForOthers


def test_large_requests_push_out_only_proofs_that_a_later_state_replaces(monkeypatch):
    monkeypatch.setattr(requests, "_MOST", 20_000)
    kept, names = KeptForOthers(), []
    for sample in range(10):
        kept.add_proof(sample, bytes(500), sample + 1)
    monkeypatch.setattr(kept, "needed_from", 5)
    for number in range(30):
        inputs = np.full((1, 2_000), number, np.uint8)
        name, frame = request_of(inputs)
        kept.add_request(name, Request(frame, inputs, 0, "one", labels=(3,)))
        names.append(name)
        assert kept.bytes <= 20_000
    assert sorted(kept.proofs) == [5, 6, 7, 8, 9]
    assert kept.request(names[0]) is None
    latest = kept.request(names[-1])
    assert (latest.client, latest.labels, latest.inputs[0, 0]) == ("one", None, 29)
