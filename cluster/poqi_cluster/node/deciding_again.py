"""Limit how often a request is decided again because models had no answer."""

import time

from poqi_cluster.models.model_queue import ModelQueue, Request
from poqi_cluster.requests import RequestPool

_MOST_TRIES, _MOST_TRIES_IN_PARTS = 3, 5
"""Maximum number of retries if the models give no answer to a request.

``_MOST_TRIES`` applies to ordinary requests.  ``_MOST_TRIES_IN_PARTS`` applies to a request that
was split into parts because it made a model hang or crash.
"""


def decide_again(requests: RequestPool, name: bytes, inputs: int, *, answered: bool) -> bool:
    """Schedule a request to be decided again; return False if it must not be retried.

    Args:
        requests: the requests that the node knows.
        name: the name of the request to retry.  Some of its inputs got no label.
        inputs: the number of inputs that the leader has announced for the request.
        answered: True if enough models had an answer for at least one input of the request.
    """
    request = requests.waiting(name)
    if request is None or len(request.inputs) != inputs:
        return True  # This node does not know what was decided.
    if not _may_try(request, requests.model_queue, answered):
        return False
    request.tries += request.labels is not None
    if request.in_parts:  # Back off: the peers' models may need long for it too.
        request.not_before = time.monotonic() + 2**request.tries / 2
    elif not request.needs_no_model:
        request.labels = None
    requests.model_queue.wake()
    return True


def _may_try(request: Request, model_queue: ModelQueue, answered: bool) -> bool:
    if request.labels is None:
        return True
    if request.in_parts:
        return not answered and request.tries < _MOST_TRIES_IN_PARTS
    return request.tries < _MOST_TRIES and not model_queue.is_slow(request)
