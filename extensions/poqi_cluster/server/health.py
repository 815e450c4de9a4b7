"""Detect a node's problems, such as a full disk or a failing or outvoted model.

The log says when a problem begins and when it is over.  ``/v1/status``, ``/health`` and
``/metrics`` show the current problems.
"""

import shutil
import ssl
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping

from poqi_cluster.config import TLS_FILE, NodeFolder
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.network.transport import Unreached
from poqi_cluster.node.loop import ClusterNode
from poqi_cluster.storage.journal import JOURNAL
from poqi_common.words import counted
from poqi_traces.text.words import node_names

CHECK_EVERY = 2.0
"""Seconds between checks for problems."""

PEERS, ADDRESS, CERTIFICATE, MODEL, DISK = "peers", "address", "certificate", "model", "disk"
_OUTVOTED, _STUCK, _LAG, _JOURNAL = "outvoted", "stuck", "lag", "journal"
_HISTORY, _LABELS, _LEADER = "history", "labels", "leader"

PROBLEMS = {
    PEERS: "It cannot reach some other nodes.",
    ADDRESS: "Other nodes cannot reach it.",
    CERTIFICATE: "Its tls.pem is not the certificate that cluster.toml names.",
    MODEL: "Its model gives no label for inputs that other models label.",
    _LABELS: "The latest inputs got no label, as too few models gave one.",
    _LEADER: "Requests wait too long when one of the other nodes leads.",
    _OUTVOTED: "The others outvote its model most of the time.",
    _STUCK: "Requests are waiting, but nothing is being decided.",
    DISK: "Its disk is nearly full.",
    _LAG: "It is catching up with the other nodes.",
    _JOURNAL: "Its journal was deleted or overwritten, so it must not be started again.",
    _HISTORY: "Its history is damaged, lacks decisions, or differs from that of another node.",
}
"""The sentence that ``/health`` shows for each problem.  The keys are the names in ``/metrics``."""

_OVER = {
    ADDRESS: "the other nodes can reach this node again",
    MODEL: "the model gives labels again",
    _LABELS: "inputs get labels again",
    _LEADER: "no node delays its turns any more",
    _STUCK: "the nodes decide again",
    DISK: "there is room on the disk again",
    _LAG: "the node has caught up",
    _JOURNAL: "the journal is back",
}
"""Problem name -> line to log when the problem is over."""

_CHECKS_TO_REPORT = {MODEL: 2, _LABELS: 2, _LEADER: 2, ADDRESS: 5, _HISTORY: 5, _STUCK: 15}
"""Problem name -> consecutive checks that must find it before it is reported (default 1)."""

_CHECKS_TO_REPORT_PEERS = 3
"""Number of consecutive checks at which a peer must be unreachable before it is reported.  One
check is not enough, because the peer might still be starting."""

_LABELS_TO_JUDGE = 100
"""Minimum number of decided labels needed to judge how often the node's model is outvoted."""

_LEAST_ROOM = 1 << 28
"""Free disk space in bytes below which a problem is reported; a full disk stops the node."""


def health_of(node: ClusterNode, problems: Iterable[str]) -> dict[str, object]:
    """Return the answer to ``GET /health``, given the names of the node's current ``problems``.

    A node is healthy if it can answer a client, vote on the next batch and record it, so that
    another node may be stopped.  The route needs no token, so the answer must not reveal addresses
    or model errors.
    """
    said: dict[str, object] = {"healthy": True}
    told = [PROBLEMS[name] for name in problems if name != _LAG]
    if node.history and not node.history.is_sound:
        said["healthy"], told = False, list(dict.fromkeys([PROBLEMS[_HISTORY], *told]))
    if node.is_stalled and node.has_started:
        said["healthy"], told = False, list(dict.fromkeys([PROBLEMS[_STUCK], *told]))
    if node.is_catching_up:
        said, told = {"healthy": False, "lag": node.lag.samples}, [PROBLEMS[_LAG], *told]
    if node.connections.taking_part < node.config.nodes_needed:
        said["healthy"] = False
        told.insert(0, "It is connected to too few other nodes to decide anything.")
    if not node.has_started:
        said["healthy"] = False
        told.insert(0, "It is still starting.")
    return said | ({"problems": told} if told else {})


def why_no_answer(node: ClusterNode) -> str:
    """Return why a client of the node would wait in vain; "" if it can expect an answer."""
    if not node.has_started and (node.is_stalled or node.config.nodes_needed > 1):
        return "the node is still loading its model"
    connected, needed = node.connections.taking_part, node.config.nodes_needed
    if connected < needed:
        return f"too few nodes are connected: {connected} of the {needed} needed"
    return "the nodes decide nothing; poqi cluster status may say why" if node.is_stalled else ""


def problems_of(node: ClusterNode) -> dict[str, str]:
    """Find problems with a node's address, certificate, labels, peers, journal, history or disk.

    The result maps the name of each problem to its description.
    """
    found, connections = {}, node.connections
    one_way = connections.connected - connections.incoming
    if one_way:
        found[ADDRESS] = (
            f"{node_names(sorted(one_way))} cannot reach this node at "
            f"{node.folder.member.address}, which cluster.toml names"
        )
    if not has_own_certificate(node.folder):
        found[CERTIFICATE] = (
            f"{node.folder.path / TLS_FILE} is not the certificate that cluster.toml has for "
            f"node {node.number}, so no node talks to it; put the right file there and start "
            "the node again, or give it new keys: poqi cluster replace"
        )
    if node.model_problem is not None:
        found[MODEL] = (
            f"its model gives no label for inputs that other models label: {node.model_problem}"
        )
    if node.labels_problem is not None:
        found[_LABELS] = node.labels_problem
    if slow := node.slow_leaders:
        found[_LEADER] = ".  ".join(_delay_in_words(peer, slow[peer]) for peer in sorted(slow))
    if node.lag.is_catching_up:
        found[_LAG] = f"catching up: {counted(node.lag.samples, 'sample')} behind the other nodes"
    if node.has_lost_journal:
        found[_JOURNAL] = (
            f"{node.folder.path / JOURNAL} was deleted or overwritten; the node still votes, but "
            "after a restart it could contradict its signatures: stop it, and give it new keys "
            "with poqi cluster replace"
        )
    if node.history and node.history.problem:
        found[_HISTORY] = node.history.problem
    free = shutil.disk_usage(node.folder.path).free
    if free < _LEAST_ROOM:
        found[DISK] = f"only {free / 1e6:.0f} MB are free on the disk of {node.folder.path}"
    return found


def _delay_in_words(leader: int, seconds: float) -> str:
    return (
        f"node {leader} delays its turns as leader by {seconds:.1f} s; check its model and its "
        "machine, or replace it"
    )


def has_own_certificate(folder: NodeFolder) -> bool:
    """Return whether a node's TLS certificate matches its entry in ``cluster.toml``."""
    try:
        text = (folder.path / TLS_FILE).read_text("ascii")
        begins, ends = text.index("-----BEGIN CERT"), text.index("-----END CERT")
        ends = text.index("-----", ends + 5) + 5
        own = ssl.PEM_cert_to_DER_cert(text[begins:ends])
        return own == ssl.PEM_cert_to_DER_cert(folder.member.certificate)
    except OSError, ValueError:
        return False


class ProblemDetector:
    """Detector that finds a node's problems by comparing the node's status from check to check.

    Attributes:
        problems: name in :data:`PROBLEMS` -> description, for each current problem.
    """

    def __init__(self, needed: int) -> None:
        """Create a detector that has not found any problems yet.

        ``needed`` is the number of nodes that must take part before anything can be decided.
        """
        self._needed = needed
        self.problems: dict[str, str] = {}
        self._in_a_row = dict.fromkeys(PROBLEMS, 0)
        """Problem name -> number of consecutive checks that have found it."""
        self._connected: frozenset[int] = frozenset()
        self._unreached = Counter[int]()
        """Peer number -> number of consecutive checks at which it was unreachable."""
        self._decisions = 0
        self._labels = self._outvoted = 0
        """Values of the counters ``labels`` and ``outvoted`` when the detector last computed how
        often the node's model is outvoted."""

    def check(
        self,
        status: NodeStatus,
        found: Mapping[str, str],
        unreached: Mapping[int, Unreached],
    ) -> Iterator[str]:
        """Update the problems from a new ``status``, and yield log lines about what has changed.

        ``found`` is the result of :func:`problems_of`.  ``unreached`` has the unreachable peers.
        """
        yield from self._check_peers(status)
        yield from self._check_unreached(unreached)
        found = {**found, **self._check_decisions(status)}
        for name in PROBLEMS.keys() - {PEERS, _OUTVOTED}:
            self._in_a_row[name] = self._in_a_row[name] + 1 if name in found else 0
            is_new = name not in self.problems
            if name in found and self._in_a_row[name] >= _CHECKS_TO_REPORT.get(name, 1):
                self.problems[name] = found[name]
                if is_new:
                    yield found[name]
            elif name not in found and not is_new:
                del self.problems[name]
                if name in _OVER:
                    yield _OVER[name]
        yield from self._check_votes(status)

    def _check_peers(self, status: NodeStatus) -> Iterator[str]:
        connected = frozenset(status.connected)
        if connected != self._connected:
            changes = {
                "connected to": connected - self._connected,
                "lost": self._connected - connected,
            }
            told = [
                f"{change} {node_names(sorted(peers))}"
                for change, peers in changes.items()
                if peers
            ]
            self._connected = connected
            yield f"{' and '.join(told)}; {self._connected_in_words()}"

    def _connected_in_words(self) -> str:
        """Describe how many nodes are connected, and whether they are too few to decide."""
        there = len(self._connected) + 1
        few = "" if there >= self._needed else f", too few to decide: {self._needed} are needed"
        return (f"{there} nodes are connected" if there > 1 else "no other node is connected") + few

    def _unreached_because(self, unreached: Mapping[int, Unreached], peers: Iterable[int]) -> str:
        """Explain why ``peers`` are unreachable, adding a warning if too few are connected."""
        is_enough = len(self._connected) + 1 >= self._needed
        return _reasons_in_words(unreached, peers) + (
            "" if is_enough else f"; {self._connected_in_words()}"
        )

    def _check_unreached(self, unreached: Mapping[int, Unreached]) -> Iterator[str]:
        """Yield a line for the log as soon as nodes have been unreachable for several checks."""
        self._unreached = Counter({peer: self._unreached[peer] + 1 for peer in unreached})
        lasting = [peer for peer in unreached if self._unreached[peer] >= _CHECKS_TO_REPORT_PEERS]
        self.problems.pop(PEERS, None)
        if lasting:
            self.problems[PEERS] = self._unreached_because(unreached, lasting)
        if new := [peer for peer in lasting if self._unreached[peer] == _CHECKS_TO_REPORT_PEERS]:
            yield self._unreached_because(unreached, new)

    def _check_decisions(self, status: NodeStatus) -> dict[str, str]:
        waits = status.waiting and status.counts.decisions == self._decisions
        self._decisions = status.counts.decisions
        if not waits:
            return {}
        seconds = (self._in_a_row[_STUCK] + 1) * CHECK_EVERY
        return {
            _STUCK: f"no decision for {seconds:.0f} s although requests are waiting; now at ballot "
            f"{status.ballot} of sample {status.sample}"
        }

    def _check_votes(self, status: NodeStatus) -> Iterator[str]:
        labels = status.counts.labels - self._labels
        if labels < _LABELS_TO_JUDGE:
            return
        outvoted = status.counts.outvoted - self._outvoted
        self._labels, self._outvoted = status.counts.labels, status.counts.outvoted
        told = (
            f"the other nodes have outvoted its model on {outvoted} of the last "
            f"{counted(labels, 'label')}"
        )
        if 2 * outvoted <= labels:
            if self.problems.pop(_OUTVOTED, None):
                yield told
        else:
            is_new = _OUTVOTED not in self.problems
            self.problems[_OUTVOTED] = (
                f"{told}; check the model, and the order of its classes or the unit of its numbers"
            )
            if is_new:
                yield self.problems[_OUTVOTED]


def _reasons_in_words(unreached: Mapping[int, Unreached], peers: Iterable[int]) -> str:
    """Explain why ``peers`` are unreachable, grouped by reason."""
    by_reason = defaultdict[str, list[str]](list)
    for peer in sorted(peers):
        where, reason = unreached[peer]
        by_reason[reason].append(f"node {peer} at {where}")
    said = (f"{', '.join(places)}: {reason}" for reason, places in by_reason.items())
    return f"cannot reach {'; '.join(said)}"
