"""Node status and Prometheus metrics, with an explanation of each number.

The text format is written here because ``prometheus_client`` appends ``_total`` to the name of each
counter, which would break the queries of released dashboards.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import accumulate


@dataclass
class Counts:
    """Counters of a node since its start.

    Nodes decide several inputs together, as a batch.

    Attributes:
        decisions: batches that the nodes have decided.
        labels: inputs that got a label.
        outvoted: inputs whose decided label differs from that of the node's own model.  If models
            answer with numbers, only large differences count.
        undecided: inputs that got no label.
        refused: messages that this node has rejected, because no honest node sends them.
        ballots: ballots that failed because their leader timed out.
        failures: calls of the node's own model in which it failed for some or all inputs.
        abstained: inputs that got a label although the node's own model had none for them.
    """

    decisions: int = 0
    labels: int = 0
    outvoted: int = 0
    undecided: int = 0
    refused: int = 0
    ballots: int = 0
    failures: int = 0
    abstained: int = 0


@dataclass(frozen=True)
class HistoryStatus:
    """How much of its cluster's history a node has.

    Attributes:
        origin: the name of the history; "" if the cluster keeps none.
        entries: the number of entries, including the pruned ones.
        signed: the number of entries under the latest head that enough nodes have signed.
        first_leaf: the position from which the node can prove that an entry is in the history.
        first_body: the position from which the node has the votes and labels.
        has_gap: True while the node lacks entries before its latest decision.
        bytes: the size of the history in the node's file.
        head_age_seconds: the time since f+1 nodes last signed its head, or since its start.
        days: the age at which it prunes; 0 without a history.
        gigabytes: the size at which it prunes; 0 without a history.
    """

    origin: str = ""
    entries: int = 0
    signed: int = 0
    first_leaf: int = 0
    first_body: int = 0
    has_gap: bool = False
    bytes: int = 0
    head_age_seconds: float = 0.0
    days: float = 0.0
    gigabytes: float = 0.0


@dataclass(frozen=True)
class NodeStatus:
    """Status of a node.

    Attributes:
        node: the number of the node.
        sample: the number of the next input to decide.  Inputs are numbered from 0.
        ballot: the current ballot, which is the number of failed attempts to decide ``sample``.
        waiting: how many requests the nodes have not decided yet.  One above 64 KiB counts only at
            the node of its client, until enough nodes have received it.
        connected: the numbers of the other nodes to which the node is connected in both directions.
        counts: the counters of the node since its start.
        epoch: the node's epoch.
        problems: descriptions of the node's current problems (:mod:`.health`).
        release: the release of PoQI that the node runs.
        seconds_since_decision: the time since the last decision, or since the start of the node.
        disk_free_bytes: the free space on the disk that has the node's journal.
        needed: how many nodes are needed to decide anything.
        next_key: the node's pending public key in hex; "" if no key rotation is pending.
        lag: the number of samples by which the node is behind f+1 other nodes.
        model: the model that the node runs.
        model_digest: the SHA-256 of the model's files in hex; "" if it is not known.
        models: the model that each member has declared last, by node number; "" if none is known.
        listen: the node's setting ``listen`` (:class:`.NodeFile`).
        listen_http: the node's setting ``listen_http``.
        named_clients: how many clients its ``clients.toml`` has.
        history: its history.
    """

    node: int
    sample: int
    ballot: int
    waiting: int
    connected: tuple[int, ...]
    counts: Counts
    epoch: int = 0
    problems: tuple[str, ...] = ()
    release: str = ""
    seconds_since_decision: float = 0.0
    disk_free_bytes: int = 0
    needed: int = 0
    next_key: str = ""
    lag: int = 0
    model: str = ""
    model_digest: str = ""
    models: tuple[str, ...] = ()
    listen: str = ""
    listen_http: str = ""
    named_clients: int = 0
    history: HistoryStatus = field(default_factory=HistoryStatus)


class Latency:
    """Histogram of how long clients have waited for their answers."""

    def __init__(self) -> None:
        self._bounds = (0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0)
        self._counts = [0] * (len(self._bounds) + 1)
        self._sum = 0.0

    def add(self, seconds: float) -> None:
        """Record the latency of one answer."""
        self._counts[bisect_left(self._bounds, seconds)] += 1
        self._sum += seconds

    def lines(self, name: str) -> Iterator[str]:
        """Yield the lines of the histogram in the Prometheus text format."""
        bounds = (*map(str, self._bounds), "+Inf")
        for bound, count in zip(bounds, accumulate(self._counts), strict=True):
            yield f'{name}_bucket{{le="{bound}"}} {count}'
        yield f"{name}_sum {self._sum:.6f}"
        yield f"{name}_count {sum(self._counts)}"


_GAUGES = {
    "sample": "Number of the next input to decide; inputs are numbered from 0.",
    "lag": "Samples by which the node is behind the other nodes.",
    "ballot": "Failed attempts to decide the next input, as leaders did not answer.",
    "waiting": "Requests that the nodes have not decided yet.",
    "epoch": "Number of membership changes so far.",
    "connected": "Other nodes to which the node is connected in both directions.",
    "needed": "Nodes that are needed to decide, including this one.",
    "seconds_since_decision": "Time since the last decision, or since the start.",
    "disk_free_bytes": "Free space on the disk with the journal.",
}

_OF_HISTORY = {
    "entries": "Entries in the node's history, including the pruned ones.",
    "bytes": "Size of the node's history.",
    "head_age_seconds": "Time since f+1 nodes last signed the head of the node's history.",
}

_COUNTERS = {
    "decisions": "Decisions, each of which can be about several requests.",
    "labels": "Inputs that got a label.",
    "outvoted": "Inputs whose agreed label differs from that of the node's own model.",
    "undecided": "Inputs that got no label.",
    "refused": "Messages that were refused because no honest node would send them.",
    "ballots": "Attempts to decide that failed, as their leader did not answer in time.",
    "failures": "Calls of the node's own model in which it failed for some or all inputs.",
    "abstained": "Inputs that got a label although the node's own model had none.",
}


_ESCAPES = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})
"""Escapes in the value of a label.  The text format has only these three."""


def _sample(metric: str, label: str, text: object, value: int) -> str:
    """Return the line of a metric that has one label."""
    return f'poqi_{metric}{{{label}="{str(text).translate(_ESCAPES)}"}} {value:d}'


def metrics(
    status: NodeStatus,
    nodes: int,
    problems: Mapping[str, bool],
    latency: Latency,
    asked: Mapping[str, int],
) -> str:
    """Return a node's metrics in the Prometheus text format.

    ``problems`` maps each kind of problem to whether the node has it.  ``asked`` maps each client's
    name to the number of inputs that it has sent.
    """
    values = {**vars(status), **vars(status.counts), "connected": len(status.connected)}
    lines: list[str] = []

    def add(name: str, kind: str, meaning: str, samples: Iterable[str]) -> None:
        lines.extend([f"# HELP poqi_{name} {meaning}", f"# TYPE poqi_{name} {kind}", *samples])

    for kind, known in ("gauge", _GAUGES), ("counter", _COUNTERS):
        for name, meaning in known.items():
            add(name, kind, meaning, [f"poqi_{name} {values[name]}"])
    if status.history.origin:
        for name, meaning in _OF_HISTORY.items():
            value = getattr(status.history, name)
            add(f"history_{name}", "gauge", meaning, [f"poqi_history_{name} {value}"])
    release = _sample("build_info", "version", status.release, 1)
    add("build_info", "gauge", "The release of PoQI.", [release])
    has = [_sample("problem", "name", name, there) for name, there in problems.items()]
    add("problem", "gauge", "1 if the node has this problem.", has)
    clients = [_sample("client_inputs", "client", name, count) for name, count in asked.items()]
    add("client_inputs", "counter", "Inputs that each named client has sent.", clients)
    waited = latency.lines("poqi_latency_seconds")
    add("latency_seconds", "histogram", "How long clients waited for their answers.", waited)
    others = (peer for peer in range(nodes) if peer != status.node)
    there = [_sample("peer", "node", peer, peer in status.connected) for peer in others]
    add("peer", "gauge", "1 if the node is connected to this peer in both directions.", there)
    return "\n".join(lines) + "\n"
