"""Catch up after an absence: fetch missed decisions, measure the lag, detect an old journal.

A lagging node asks its peers for proofs of the decisions that it has missed (:mod:`.timeouts` says
how often), and buffers messages about later batches meanwhile.

After a restart, the peers report the latest signatures that they have seen from this node.  If the
journal lacks one, it is an old copy and the node could contradict that signature, so it must stop.
It believes a report that has the signed message, and one without it only from f+1 peers.  It signs
nothing until enough peers have reported.  Peers forget these signatures when they restart, so the
node notes the finding in its folder (:mod:`.outdated`).
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable

from poqi_cluster.config import NodeFolder
from poqi_cluster.monitoring.log import LOG
from poqi_cluster.network.signatures import SIGNED_KINDS, UnknownEvidenceError
from poqi_cluster.network.transport import Connections
from poqi_cluster.network.wire import (
    CatchUpFrame,
    KnownSignaturesFrame,
    MessageFrame,
    SignedStatement,
    StateFrame,
    WireError,
    packed,
)
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.storage.outdated import mark_outdated
from poqi_cluster.storage.records import MessageEntry
from poqi_core.messages.message_types import BallotChange, DecisionProof
from poqi_traces.text.words import node_names

_MOST_EARLY = 64
"""Maximum number of early messages buffered per peer."""

_MOST_JOURNALED = 64
"""Maximum number of a peer's messages that get into the journal while this node stays in one
ballot.  An honest peer has five at most in each ballot, and sends them again after a timeout."""


class MissedDecisions:
    """Catch-up logic for this node and its peers, with a buffer for early messages.

    Attributes:
        must_ask: True if other nodes seem to be ahead, so this node must ask them for decisions.
    """

    def __init__(
        self, core: CoreAndJournal, connections: Connections, refuse: Callable[[], object]
    ) -> None:
        """Create the object for one node.  ``refuse`` is called for each invalid message."""
        self._core, self._connections, self._refuse = core, connections, refuse
        self._early: dict[int, deque[MessageFrame]] = defaultdict(lambda: deque(maxlen=_MOST_EARLY))
        """Sender -> buffered messages that cannot be handled yet, such as for a later batch."""
        self._retried_at: object = None
        """Sample and ballot at which the messages in ``_early`` were last retried."""
        self._sent_states: dict[int, StateFrame] = {}
        """Sender -> its latest checkpoint.  A peer sends one if it no longer has the proofs that
        this node needs."""
        self._missing_from: dict[int, int] = {}
        """Lagging peer -> number of the first input whose decision it needs."""
        self._journaled = Counter[int]()
        """Peer -> number of its messages that had an effect in the ballot ``_journaled_in``."""
        self._journaled_in: object = None
        self.must_ask = False

    def handle(self, sender: int, frame: MessageFrame) -> bool:
        """Handle a protocol message; return whether it had an effect.

        A message that arrives too early, such as for a later batch, is buffered and retried.

        Raises:
            WireError: no honest node sends such a message.
        """
        sample = self._core.state.sample
        if frame.sample > sample or self._core.checks_journal:
            self._early[sender].append(frame)
            self.must_ask = True
        elif frame.sample == sample:
            try:
                return self._process(sender, frame)
            except UnknownEvidenceError:
                self._early[sender].append(frame)
        elif frame.kind == BallotChange.__name__:
            self._missing_from[sender] = frame.sample
        return False

    def _process(self, sender: int, frame: MessageFrame) -> bool:
        """Give a message to the protocol, unless its sender is about to fill the disk."""
        ballot = frame.sample, self._core.state.ballots.ballot
        if ballot != self._journaled_in:
            self._journaled_in, self._journaled = ballot, Counter()
        if self._journaled[sender] >= _MOST_JOURNALED and frame.kind != DecisionProof.__name__:
            return False
        has_effect = self._core.process(MessageEntry(sender, frame))
        self._journaled[sender] += has_effect
        return has_effect

    def retry_early_messages(self) -> bool:
        """Retry messages that came too early, if this node has advanced since the last try.

        Returns whether the messages were retried.
        """
        if self._core.checks_journal:
            return False
        state = self._core.state
        ballots = [] if state.ballots.candidate is None else [state.ballots.ballot]
        if self._retried_at == (state.sample, ballots):
            return False
        self._retried_at = state.sample, ballots
        for sender, messages in self._early.items():
            for _ in range(len(messages)):
                try:
                    self.handle(sender, messages.popleft())
                except WireError:
                    self._refuse()
        return True

    def ask(self) -> None:
        """Ask all other nodes for decisions that this node has missed."""
        self.must_ask = False
        question = packed(CatchUpFrame(self._core.state.sample))
        for peer in self._connections.connected:
            self._connections.send(peer, question)

    def note_missing(self, peer: int, sample: int) -> None:
        """Record that the node ``peer`` has missed all decisions from the input ``sample`` on."""
        self._missing_from[peer] = sample

    def answer(self) -> None:
        """Send proofs of decisions to all nodes that have asked for them."""
        for peer, sample in self._missing_from.items():
            self._connections.send_long(peer, MissedDecisions, self._core.proofs(sample))
        self._missing_from.clear()

    def handle_state(self, sender: int, frame: StateFrame) -> bool:
        """Record a peer's checkpoint, if it is ahead of this node's state.

        This node jumps to a checkpoint once f+1 peers have sent it, because at least one of those
        peers is honest.

        Returns:
            True if this node has jumped to the checkpoint.
        """
        if frame.sample <= self._core.state.sample:
            return False
        self._sent_states[sender] = frame
        if list(self._sent_states.values()).count(frame) <= self._core.config.faults:
            return False
        self._core.skip_to(frame)
        self._sent_states.clear()
        self.must_ask = True
        return True


class Lag:
    """Distance between this node and the sample that f+1 peers, so an honest one, have reached."""

    def __init__(self, core: CoreAndJournal) -> None:
        self._core = core
        self._latest = Counter[int]()
        """Peer -> the highest sample that it is known to have reached."""
        self._at_last_check = Counter[int]()
        self._due = Counter[int]()
        """Peer -> its sample when it connected, or at the check before the last one."""

    def note_greeting(self, peer: int, sample: int) -> None:
        """Record the sample that a peer has reached when it connects."""
        self._latest[peer] = self._at_last_check[peer] = self._due[peer] = sample

    def note_message(self, peer: int, frame: MessageFrame) -> None:
        """Record that a peer has reached the sample of its message."""
        self._latest[peer] = max(self._latest[peer], frame.sample)

    def check(self) -> None:
        """Start a new interval, by whose end the node must have reached the peers' samples."""
        self._due, self._at_last_check = self._at_last_check, self._latest.copy()

    @property
    def samples(self) -> int:
        """Number of samples by which the node is behind now; under load often one batch."""
        return self._behind(self._latest)

    @property
    def is_catching_up(self) -> bool:
        """Whether the node lacks decisions that are older than its connections or an interval."""
        return self._behind(self._due) > 0

    def _behind(self, reached: Counter[int]) -> int:
        ahead = sorted(reached.values(), reverse=True)[self._core.config.faults :]
        return max(ahead[0] - self._core.state.sample, 0) if ahead else 0


class JournalCheck:
    """Detector of an outdated journal: an old copy that lacks some of the node's signatures."""

    def __init__(self, folder: NodeFolder, core: CoreAndJournal, connections: Connections) -> None:
        self._folder, self._core, self._connections = folder, core, connections
        self._signatures: dict[int, dict[str, SignedStatement]] = defaultdict(dict)
        """Peer number -> message type -> that peer's latest signature."""
        self._answered: set[int] = set()
        """Peers that have reported which of this node's signatures they have seen."""
        self._claiming: set[int] = set()
        """Peers that say that the journal lacks a signature, but have not proved it."""
        self._finding = ""
        """What shows that the journal is an old copy; "" as long as nothing does."""

    def note(self, sender: int, frame: MessageFrame) -> None:
        """Remember the latest signatures of another node, in case that node loses its journal."""
        if frame.kind in SIGNED_KINDS:
            known = self._signatures[sender]
            if any(frame.sample > before.sample for before in known.values()):
                known.clear()
            known[frame.kind] = self._core.wire.signature_of_sender(frame)

    def connect(self, peer: int) -> None:
        """Tell a newly connected peer the latest signatures that this node has seen the peer make.

        If one of them is missing from the peer's journal, the peer learns that its journal is an
        old copy.
        """
        known = tuple(self._signatures[peer].values())
        self._connections.send(peer, packed(KnownSignaturesFrame(known, self._core.state.sample)))

    def compare(self, peer: int, frame: KnownSignaturesFrame) -> None:
        """Check that this node's journal contains each signature that ``peer`` has seen it make."""
        for statement in filter(self._core.lacks_signature, frame.statements[: len(SIGNED_KINDS)]):
            if self._core.wire.proves(statement, self._folder.number):
                self._finding = f"node {peer} has shown its signature on sample {statement.sample}"
            elif peer not in self._claiming:
                self._note_claim(peer)
        self._count_answer(peer)

    def _note_claim(self, peer: int) -> None:
        self._claiming.add(peer)
        if len(self._claiming) > self._core.config.faults:
            self._finding = f"{node_names(sorted(self._claiming))} have reported newer signatures"
        else:
            LOG.warning(
                "node %d says that this node's journal is an old copy, but gives no proof, so it "
                "is probably faulty.  Only if the folder was put back from a copy, stop this node "
                "and give it new keys: poqi cluster replace",
                peer,
            )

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
        if self._finding:
            raise mark_outdated(self._folder, self._finding)
