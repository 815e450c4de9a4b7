"""The messages that a liar has sent to all honest nodes.

A violation seldom needs every arrival of such a *broadcast*, and some nodes may ignore it.  Texts
and drawings must not make it look like a message to some nodes only.
"""

from itertools import pairwise

from poqi_core.messages.events import Received
from poqi_core.messages.message_types import PrePrepare
from poqi_core.runs.run import Run
from poqi_traces.trace import Trace


def find_broadcast_lies(trace: Trace) -> frozenset[Received]:
    """Return the messages of liars that arrive at every honest node, with or without effect.

    A trace ends with its violation, even within a broadcast.  So the last lie counts too, if the
    trace is seen to list whole broadcasts: all other lies arrive everywhere, and one is ignored.
    """
    run = trace.run
    receivers: dict[Received, set[int]] = {}
    lists_ignored, last_begins = False, 0
    for index, (before, after) in enumerate(pairwise(trace.snapshots)):
        node, event, _ = run.deliveries[index]
        if isinstance(event, Received) and event.sender not in before.nodes:
            if event not in receivers:
                last_begins = index
            receivers.setdefault(event, set()).add(node)
            lists_ignored |= before.nodes[node] == after.nodes[node]
    partial = [
        lie
        for lie, nodes in receivers.items()
        if not nodes.issuperset(run.honest) or _is_sent_apart(run, lie)
    ]
    if run.has_rounds and lists_ignored and partial == [*receivers][-1:]:
        # Until the next node gets the lie, a receiver can handle messages that have waited.
        ending = run.deliveries[last_begins:]
        is_one_round = ending[0].round == ending[-1].round
        if is_one_round and {delivery.node for delivery in ending} == receivers[partial[0]]:
            return frozenset(receivers)
    return frozenset(receivers).difference(partial)


def _is_sent_apart(run: Run, lie: Received) -> bool:
    """Return whether a proposal that counts in any view may reach other nodes each time."""
    if not (run.config.votes_on_other_views and isinstance(lie.message, PrePrepare)):
        return False
    arrivals = {(node, in_round) for node, event, in_round in run.deliveries if event == lie}
    to_all = {(node, in_round) for node in run.honest for _, in_round in arrivals}
    return not run.has_rounds or arrivals != to_all
