"""Waiting until nodes have loaded models, or until enough are up for a membership change."""

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing
from socket import create_connection

from poqi_cluster.client.https import NodeRequests, RateError, UnreachableError
from poqi_cluster.config import ClusterDescription, Member, host_and_port
from poqi_cluster.errors import ClusterError
from poqi_cluster.membership.changes import new_members, too_few_afterwards, too_few_to_decide
from poqi_cluster.monitoring.metrics import NodeStatus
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


def wait_for_answer[Returned](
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


def answering(statuses: Sequence[NodeStatus | str]) -> dict[int, NodeStatus]:
    """Map node numbers to statuses, given each node's status or why it did not answer."""
    return {number: status for number, status in enumerate(statuses) if not isinstance(status, str)}


def _problem(
    statuses: Sequence[NodeStatus | str],
    before: ClusterDescription,
    after: ClusterDescription,
    token: str,
) -> ClusterError | None:
    """Return an error if too few nodes are running for a membership change, else None."""
    if problem := too_few_to_decide(running_nodes(statuses, before.faults), before):
        return problem
    waiting = {status.next_key for status in answering(statuses).values()}
    ready = [
        member
        for member in new_members(before, after)
        if member.key.hex() in waiting or _can_be_reached(before, member, token)
    ]
    problem = too_few_afterwards(running_nodes(statuses, before.faults), ready, before, after)
    return problem or _history_at_risk(statuses, before, after)


def _history_at_risk(
    statuses: Sequence[NodeStatus | str], before: ClusterDescription, after: ClusterDescription
) -> ClusterError | None:
    """Return an error if a change removes a whole history that too few of the others have yet."""
    gaps = {
        number: status.history.has_gap
        for number, status in answering(statuses[: len(before.members)]).items()
    }
    staying = {number for number in gaps if after.number_of(before.members[number].key) is not None}
    fetching = sorted(number for number in staying if gaps[number])
    is_needed = len(staying) - len(fetching) <= after.faults
    if fetching and is_needed and not all(gaps[number] for number in gaps.keys() - staying):
        return ClusterError(
            f"nothing was changed: the history would be lost, as it is not whole yet at "
            f"{node_names(fetching)}; try again when poqi cluster status shows that it is"
        )
    return None


def running_nodes(statuses: Sequence[NodeStatus | str], faults: int) -> set[int]:
    """Return the nodes that are running and connected, judging by their ``statuses``.

    A node counts if it reports a connected peer, or if more than ``faults`` nodes report a
    connection to it, so that at least one report is honest.
    """
    answers = answering(statuses).values()
    if len(statuses) == 1:
        return {status.node for status in answers}
    seen = Counter(peer for status in answers for peer in status.connected)
    return {status.node for status in answers if status.connected} | {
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
