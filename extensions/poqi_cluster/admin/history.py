"""Begin a history in a cluster that has none or has lost it, or set its limits.

Each is a membership change that keeps the members, so a quorum of operators must approve it.
"""

from pathlib import Path

from poqi_cluster.admin.membership import Operator
from poqi_cluster.config import HistoryLimits, limits_in_words
from poqi_cluster.errors import ClusterError
from poqi_cluster.membership.changes import cannot_keep_history
from poqi_cluster.membership.epochs import with_known_history


def start_history(folder: Path) -> str:
    """Ask the cluster to begin a history; return what has happened, or what to do next.

    Raises:
        CommandError: the folder is not that of a cluster.
        ClusterError: a node is down, or the nodes refuse the change.
    """
    operator = Operator(folder)
    before, running = operator.cluster, operator.answering
    able = {number: one.history for number, one in running.items()}
    is_lost = len(able) == len(before.members) and all(one.has_gap for one in able.values())
    if with_known_history(folder, before).history and not is_lost:
        return f"{before.name} keeps a history already"
    if unable := set(range(len(before.members))) - able.keys():
        raise ClusterError(cannot_keep_history(unable))
    todo = operator.change(before.members, before.faults, starts_history=True)
    return todo or f"{before.name} keeps a history from epoch {operator.cluster.epoch} on"


def set_limits(folder: Path, limits: HistoryLimits) -> str:
    """Ask the cluster to prune by other limits; return what has happened, or what to do next.

    Raises:
        CommandError: the folder is not that of a cluster.
        ClusterError: the cluster keeps no history, or the nodes refuse the change.
    """
    operator = Operator(folder)
    before = operator.cluster
    if not with_known_history(folder, before).history:
        raise ClusterError(f"{before.name} keeps no history; --start begins one")
    todo = operator.change(before.members, before.faults, limits=limits)
    agreed = limits_in_words(operator.cluster.history_limits)
    return todo or f"{before.name} prunes at {agreed} from now on"
