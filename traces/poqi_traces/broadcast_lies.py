"""The messages that a liar has sent to all honest nodes.

A violation seldom needs every arrival of such a *broadcast*, and some nodes may ignore it.  Texts
and drawings must not make it look like a message to some nodes only.
"""

from poqi_core.messages.events import Received
from poqi_core.messages.message_types import PrePrepare
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Run
from poqi_traces.common_order import Order, find_disorder
from poqi_traces.trace import Trace


def find_broadcast_lies(trace: Trace) -> frozenset[Received]:
    """Return the messages of liars that arrive at every honest node, with or without effect.

    In a run with a common order, that is every lie.  Yet the trace can lack some arrivals: it ends
    with its violation, even within a broadcast, and a node beyond its bounds takes no step.
    """
    run = trace.run
    receivers: dict[Received, set[int]] = {}
    for node, event, _ in run.deliveries:
        if isinstance(event, Received) and event.sender not in trace.snapshots[0].nodes:
            receivers.setdefault(event, set()).add(node)
    complete = frozenset(
        lie
        for lie, nodes in receivers.items()
        if nodes.issuperset(run.honest) and not _is_sent_apart(run, lie)
    )
    if len(complete) < len(receivers) and _is_ordered(trace, has_broadcast=bool(complete)):
        return frozenset(receivers)
    return complete


def _is_ordered(trace: Trace, *, has_broadcast: bool) -> bool:
    """Return whether the run has a common order, and not only by ending early."""
    # A single lie to one node passes the test too.  So does a deadlock by a withheld last lie.
    is_deadlock = trace.breach is not None and trace.breach.property == "termination"
    if trace.order is Order.ANY and (is_deadlock or not has_broadcast):
        return False
    try:
        return find_disorder(trace.run, is_deadlock=is_deadlock) is None
    except DepartureError:  # The trace was recorded under other rules.
        return False


def _is_sent_apart(run: Run, lie: Received) -> bool:
    """Return whether a proposal that counts in any view may reach other nodes each time."""
    if not (run.config.votes_on_other_views and isinstance(lie.message, PrePrepare)):
        return False
    arrivals = {(node, in_round) for node, event, in_round in run.deliveries if event == lie}
    to_all = {(node, in_round) for node in run.honest for _, in_round in arrivals}
    return not run.has_rounds or arrivals != to_all
