"""Detect after a restart whether the journal is an old copy, before signing anything.

The peers report the latest signatures that they have seen from this node.  If the journal lacks
one, the node could contradict that signature, so it must stop.  It signs nothing until enough peers
have reported.
"""

from collections import defaultdict

from poqi_cluster.errors import ClusterError
from poqi_cluster.network.connecting import Connections
from poqi_cluster.network.greeting import THIRD_FORMAT
from poqi_cluster.network.message_format import (
    KnownSignaturesFrame,
    MessageFrame,
    SignedStatement,
    packed,
)
from poqi_cluster.node.core_and_journal import CoreAndJournal
from poqi_core.messages.message_types import EVIDENCE_MESSAGES
from poqi_core.messages.quoted_signatures import Statement

_STATEMENTS = {kind.__name__ for kind in EVIDENCE_MESSAGES if issubclass(kind, Statement)}
"""Names of the message types for which a node remembers each peer's latest signature."""


class JournalCheck:
    """Detector of an outdated journal: an old copy that lacks some of the node's signatures."""

    def __init__(self, core: CoreAndJournal, connections: Connections) -> None:
        self._core, self._connections = core, connections
        self._signatures: dict[int, dict[str, SignedStatement]] = defaultdict(dict)
        """Peer number -> message type -> that peer's latest signature."""
        self._answered: set[int] = set()
        """Peers that have reported which of this node's signatures they have seen."""
        self._is_outdated = False

    def note(self, sender: int, frame: MessageFrame) -> None:
        """Remember the latest signatures of another node, in case that node loses its journal."""
        if frame.kind in _STATEMENTS:
            known = self._signatures[sender]
            if any(frame.sample > before.sample for before in known.values()):
                known.clear()
            known[frame.kind] = self._core.wire.signature_of_sender(frame)

    def connect(self, peer: int) -> None:
        """Tell a newly connected peer the latest signatures that this node has seen the peer make.

        If one of them is missing from the peer's journal, the peer learns that its journal is an
        old copy.
        """
        if self._connections.understands(peer, THIRD_FORMAT):
            frame = KnownSignaturesFrame(tuple(self._signatures[peer].values()))
            self._connections.send(peer, packed(frame))
        else:  # An older release does not report signatures, so this node does not wait for it.
            self._count_answer(peer)

    def compare(self, peer: int, frame: KnownSignaturesFrame) -> None:
        """Check that this node's journal contains each signature that ``peer`` has seen it make."""
        self._is_outdated |= any(map(self._core.lacks_signature, frame.statements))
        self._count_answer(peer)

    def _count_answer(self, peer: int) -> None:
        """Count ``peer`` as having reported; once enough peers have, this node may sign again."""
        self._answered.add(peer)
        if len(self._answered) >= self._core.config.quorum - 1:
            self._core.checks_journal = False

    def refuse_outdated(self) -> None:
        """Stop the node if its journal lacks something that the node has signed.

        Raises:
            ClusterError: the journal is an old copy, or has lost its end.
        """
        if self._is_outdated:
            raise ClusterError(
                "other nodes have messages that this node signed but that its journal lacks: the "
                "journal is an old copy, or is truncated; leave the node stopped, and give it "
                "new keys: poqi cluster replace"
            )
