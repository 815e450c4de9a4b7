"""Limit how often a request is decided again because models had no answer."""

import time

from poqi_cluster.models.model_queue import ModelQueue, Request
from poqi_cluster.requests import RequestPool

_MOST_TRIES, _MOST_TRIES_IN_PARTS = 3, 5
"""Number of retries after which a node gives up on a request that the models did not answer.

In a retry, the nodes decide the request again.  ``_MOST_TRIES`` applies to ordinary requests.
``_MOST_TRIES_IN_PARTS`` applies to a request that was split into parts because it made a model hang
or crash.
"""


def decide_again(requests: RequestPool, name: bytes, inputs: int, *, answered: bool) -> bool:
    """Schedule a retry of a request in which some inputs got no label; return False to give up.

    Args:
        requests: the requests that the node knows.
        name: the name of the request.
        inputs: the number of inputs in the request, according to the leader.
        answered: True if enough models had an answer for at least one input.  In that case, a
            request that was split into parts is not retried once this node's model has answered.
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
