"""Collect the signatures of more than f nodes on a head of the history.

A node whose history has grown shows its head to its peers, about once a second.  A peer signs the
head as soon as its own history has had the same one.  No answer to a client waits for this.  An
unchanged head is signed again now and then, so the times in a checkpoint show that it is current.
"""

import time
from contextlib import suppress

from nacl.signing import SigningKey

from poqi_cluster.config import NodeFolder
from poqi_cluster.history import ledger
from poqi_cluster.history.checkpoint import SignedHead, cosign, cosigned_at, head_text
from poqi_cluster.history.clock import TOLERANCE, ClusterClock
from poqi_cluster.history.ledger import Head
from poqi_cluster.history.recorder import Recorder
from poqi_cluster.history.tree import SHA256
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.transport import Connections
from poqi_cluster.network.wire import (
    HeadFrame,
    HeadSignatureFrame,
    WireError,
    packed,
)

_MOST_OPEN = 8
"""Number of its latest heads for which a node still accepts signatures."""

_RENEW_AFTER = 15.0
"""Seconds after which a node has an unchanged head signed again."""


class HeadSigning:
    """One node's part in making checkpoints.

    Attributes:
        signed: the size of the latest checkpoint of the current members; 0 if there is none.
        shown: peer -> the latest head that it has shown, with the entries that it keeps.
        differing: the peers whose latest head contradicts this node's history.
    """

    def __init__(
        self, folder: NodeFolder, recorder: Recorder, connections: Connections, clock: ClusterClock
    ) -> None:
        self._folder, self._recorder, self._connections = folder, recorder, connections
        self._clock = clock
        self._key, self._origin = SigningKey(folder.key), folder.cluster.history
        self.signed = 0
        with suppress(ValueError):
            stored = SignedHead.of(recorder.store.checkpoint)
            self.signed = stored.head.size if stored.vouching([folder.cluster]) else 0
        self.shown: dict[int, HeadFrame] = {}
        self.differing: set[int] = set()
        self._unanswered: dict[int, Head[bytes]] = {}
        self._signatures: dict[int, tuple[Head[bytes], dict[int, HeadSignatureFrame]]] = {}
        """Size -> (this node's head, node number -> its signatures on that head)."""
        self._latest: HeadFrame | None = None
        self._renewed = time.monotonic()
        self._signed_at = [self._renewed] * len(folder.cluster.members)

    @property
    def age(self) -> float:
        """The seconds since f+1 nodes last signed a head of this node, or since its start."""
        return time.monotonic() - sorted(self._signed_at)[-1 - self._folder.cluster.faults]

    def show(self, *peers: int, is_whole: bool) -> None:
        """Show the head to ``peers``; by default to all, unless there is nothing new to tell.

        Only a history that ``is_whole`` has its head signed again.
        """
        store = self._recorder.store
        if not self._recorder.size:
            return
        head = store.end.head(SHA256)
        frame = HeadFrame(head.size, head.root, store.first_leaf, store.first_body)
        is_due = is_whole and not peers and time.monotonic() > self._renewed + _RENEW_AFTER
        if head.size not in self._signatures or is_due:
            self._signatures.setdefault(head.size, (head, {}))
            if len(self._signatures) > _MOST_OPEN:
                del self._signatures[min(self._signatures)]
            self._count(self._folder.number, self._sign(head))
            self._renewed = time.monotonic()
        if not peers and (frame != self._latest or self.signed < head.size or is_due):
            self._latest, peers = frame, tuple(self._connections.connected)
        for peer in peers:
            self._connections.send(peer, packed(frame))

    def receive_head(self, peer: int, frame: HeadFrame) -> None:
        """Sign the head of a peer, now or when this node's history has reached it."""
        self.shown[peer] = frame
        self._unanswered[peer] = Head(self._origin, frame.size, frame.root)
        self.answer()

    def answer(self) -> None:
        """Sign the heads that peers have shown and that this node's history has reached."""
        for peer, head in list(self._unanswered.items()):
            if head.size > self._recorder.size or peer not in self._connections.connected:
                continue
            del self._unanswered[peer]
            had = self._recorder.recent.get(head.size)
            if had is not None and ledger.may_sign(SHA256, had, head):
                self.differing.discard(peer)
                self._connections.send(peer, packed(self._sign(head)))
            elif had is not None:
                self.differing.add(peer)

    def receive_signature(self, peer: int, frame: HeadSignatureFrame) -> None:
        """Count the signature of a peer on a head of this node.

        Raises:
            WireError: the signature is wrong.
        """
        if frame.size not in self._signatures or frame.size < self.signed:
            return
        head, key = self._signatures[frame.size][0], self._folder.cluster.members[peer].key
        cosigned = cosigned_at(key, head, frame.cosignature) if frame.cosignature else 0
        if cosigned is None or not has_signed(key, head_text(head).encode(), frame.signature):
            raise WireError("it has a head that its sender has not signed")
        # Other tools may refuse a whole checkpoint for one time in the future.
        is_past = cosigned <= self._clock.now() + TOLERANCE
        self._count(peer, frame if is_past else HeadSignatureFrame(frame.size, frame.signature))

    def _sign(self, head: Head[bytes]) -> HeadSignatureFrame:
        now = time.monotonic()
        was_latest = self._clock.now() - (now - self._recorder.grew_at.get(head.size, now))
        signature = self._key.sign(head_text(head).encode()).signature
        cosignature = cosign(self._key, head, max(int(was_latest), 1))
        return HeadSignatureFrame(head.size, signature, cosignature)

    def _count(self, node: int, frame: HeadSignatureFrame) -> None:
        (head, frames), cluster = self._signatures[frame.size], self._folder.cluster
        frames[node], self._signed_at[node] = frame, time.monotonic()
        # A liar that left out its cosignature could make checkpoints that other tools refuse.
        cosigners = [number for number, signed in frames.items() if signed.cosignature]
        if head.size >= self.signed and ledger.is_vouched(cluster.faults, cosigners):
            by_key = {cluster.members[number].key: frames[number] for number in sorted(frames)}
            checkpoint = SignedHead.by(
                head,
                {key: signed.signature for key, signed in by_key.items()},
                {key: signed.cosignature for key, signed in by_key.items() if signed.cosignature},
            )
            self.signed, self._recorder.store.checkpoint = head.size, str(checkpoint)
