"""Waiting until nodes have loaded models, or until enough are up for a membership change."""

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing
from socket import create_connection
from typing import TypeVar

from poqi_cluster.client.https import NodeRequests, RateError, UnreachableError
from poqi_cluster.config import ClusterDescription, Member
from poqi_cluster.errors import ClusterError
from poqi_cluster.membership.changes import new_members, too_few_afterwards, too_few_to_decide
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.network.sockets import host_and_port
from poqi_common.retry import TransientError, retry
from poqi_traces.text.words import node_names

LOADING = 60.0
"""Default number of seconds for which a request is retried while nodes load their models."""

_CONNECTING = 6.0
"""Seconds allowed for nodes to connect to each other after a start or a membership change."""

_CHECK_EVERY = 0.5
"""Seconds between retries while nodes do not answer."""

_PATIENCE = 3.0
"""Seconds after which a new node that does not answer counts as not running."""


Returned = TypeVar("Returned")


def wait_for_answer(
    ask: Callable[[], Returned], seconds: float, waits: Callable[[], object]
) -> Returned:
    """Call ``ask``, retrying for as long as no node can be reached.

    Args:
        ask: asks the nodes, and returns their answer.
        seconds: the time after which this function gives up.
        waits: called once if the nodes do not answer at once.

    Raises:
        ClusterError: there is no answer.
    """

    def attempt() -> Returned:
        try:
            return ask()
        except RateError:
            raise  # The nodes run, and the client has waited already.
        except UnreachableError as error:
            problem = ClusterError(f"{error}; poqi cluster start starts the nodes")
            raise TransientError(problem, _CHECK_EVERY) from None

    return retry(attempt, seconds, waits)


def wait_for_enough(
    status: Callable[[], Sequence[NodeStatus | str]],
    before: ClusterDescription,
    after: ClusterDescription,
    token: str,
) -> None:
    """Wait until enough nodes are running to decide a membership change and continue after it.

    ``status`` returns the status of each node, or the reason why it did not answer.  ``token`` is
    the client's bearer token.

    Raises:
        TooFewAfterwardsError: too few nodes would run after the change.  The message says what to
            do.
        ClusterError: too few nodes are running to decide the change.  The message says what to do.
    """

    def attempt() -> None:
        if problem := _problem(status(), before, after, token):
            raise TransientError(problem, _CHECK_EVERY)

    retry(attempt, _CONNECTING)


def able_to_decide(found: Sequence[NodeStatus | str], faults: int) -> set[int]:
    """Return the running nodes that can vote on a membership change (PoQI 0.1 nodes cannot).

    ``found`` contains the status of each node, or the reason why it did not answer.  ``faults`` is
    the number of nodes whose status may be a lie.
    """
    return _running(found, faults) - {one.node for one in _answering(found) if one.epoch is None}


def _problem(
    found: Sequence[NodeStatus | str],
    before: ClusterDescription,
    after: ClusterDescription,
    token: str,
) -> ClusterError | None:
    """Return an error if too few nodes are running for a membership change, else None."""
    if problem := too_few_to_decide(able_to_decide(found, before.faults), before):
        return problem
    waiting = {one.next_key for one in _answering(found)}
    ready = [
        member
        for member in new_members(before, after)
        if member.key.hex() in waiting or _can_be_reached(before, member, token)
    ]
    problem = too_few_afterwards(_running(found, before.faults), ready, before, after)
    return problem or _history_at_risk(found, before, after)


def _history_at_risk(
    found: Sequence[NodeStatus | str], before: ClusterDescription, after: ClusterDescription
) -> ClusterError | None:
    """Return an error if a change removes a whole history that too few of the others have yet."""
    gaps = {
        number: status.history.has_gap
        for number, status in enumerate(found[: len(before.members)])
        if not isinstance(status, str) and status.history
    }
    staying = {one for one in gaps if after.number_of(before.members[one].key) is not None}
    fetching = sorted(one for one in staying if gaps[one])
    is_needed = len(staying) - len(fetching) <= after.faults
    if fetching and is_needed and not all(gaps[one] for one in gaps.keys() - staying):
        return ClusterError(
            f"nothing was changed: the history would be lost, as it is not whole yet at "
            f"{node_names(fetching)}; try again when poqi cluster status shows that it is"
        )
    return None


def _answering(found: Sequence[NodeStatus | str]) -> list[NodeStatus]:
    return [one for one in found if not isinstance(one, str)]


def _running(found: Sequence[NodeStatus | str], faults: int) -> set[int]:
    """Return the nodes that are running and connected, judging by the statuses ``found``.

    A node counts if it reports a connected peer, or if more than ``faults`` nodes report a
    connection to it, so that at least one report is honest.
    """
    answering = _answering(found)
    if len(found) == 1:
        return {one.node for one in answering}
    seen = Counter(peer for one in answering for peer in one.connected)
    return {one.node for one in answering if one.connected} | {
        node for node, times in seen.items() if times > faults
    }


def _can_be_reached(cluster: ClusterDescription, member: Member, token: str) -> bool:
    """Return whether a new node runs and can be reached, both by other nodes and by clients."""
    alone = ClusterDescription(cluster.name, cluster.identity, 0, (), (member,))
    try:
        create_connection(host_and_port(member.address), _PATIENCE).close()
    except OSError:
        return False
    requests = NodeRequests(alone, token, _PATIENCE)
    with closing(requests), closing(requests.send([0], "GET", "/v1/status")) as answers:
        return not any(isinstance(said, ClusterError) for _, said in answers)
