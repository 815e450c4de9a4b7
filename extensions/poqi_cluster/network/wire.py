"""Message types between nodes (*frames*), and the greeting by which two nodes compare formats.

Clients send one or several inputs in a *request*, and nodes decide several requests together, as a
*batch*.  All inputs are numbered from 0.  In a frame, ``sample`` is the number of the first input
of a batch.
"""

import struct
from fractions import Fraction
from hashlib import blake2b
from typing import Annotated

from msgspec import Meta, MsgspecError, Struct, msgpack

from poqi_core import Config, NodeState, initial
from poqi_core.version import __version__, too_new_error

LARGEST_FRAME = 1 << 25
"""Maximum size of a frame in bytes."""

_LARGEST_WITHOUT_INPUTS = 1 << 20
"""Maximum size in bytes of a frame that contains neither inputs of clients nor evidence."""

_BYTES_PER_VOTE = 17
"""Most bytes that one node's answer to one input takes in a message: 16 digits and a comma."""

MESSAGE_PACK = "application/msgpack"
"""Content type of HTTP requests whose body is a frame."""

HASH_BYTES = 32
"""Length in bytes of every hash, such as the name of a request."""


class WireError(Exception):
    """Error for a received message that no honest node would send."""


MALFORMED = (MsgspecError, ValueError, ArithmeticError, RecursionError, struct.error)
"""What Python raises when it decodes data that a faulty peer has made up, or computes with it."""

LONGEST_NAME = 64
"""Maximum length of a client's name, in characters."""

LONGEST_MODEL, MOST_DECLARATIONS = 500, 128
"""Maximum number of characters in the declared name of a model, and of declarations in a batch."""

Position = Annotated[int, Meta(ge=0, le=1 << 62)]
"""Position of an entry in a history, or a number of entries."""


class Declaration(Struct, array_like=True, frozen=True, tag=12):
    """A node's signed statement of the model with which it votes from ``sample`` on.

    In a batch, one of the node -1 has the time of the batch instead (:func:`.signed_time`).
    """

    node: int
    sample: int
    name: Annotated[str, Meta(max_length=LONGEST_MODEL)]
    digest: Annotated[str, Meta(pattern="^[0-9a-f]{0,64}$")]
    signature: Annotated[bytes, Meta(max_length=64)]


class BatchPart(Struct, array_like=True, frozen=True):
    """One request in a batch: its name (hash) and its number of inputs."""

    request: bytes
    inputs: int
    models: Annotated[tuple[Declaration, ...], Meta(max_length=MOST_DECLARATIONS)] = ()
    """Declarations for the history.  Only the first request of a batch can carry them."""


class MessageFrame(Struct, array_like=True, frozen=True, tag=1):
    """Protocol message with its signatures."""

    kind: str
    """Type of the message: the name of its class in ``poqi_core``."""
    sample: int
    message: bytes
    """Fields of the message, as JSON because MessagePack integers are limited to 64 bits."""
    evidence: bytes
    """Hash that replaces the evidence in a prepare or commit message; empty in other messages."""
    signatures: tuple[bytes, ...]
    """Signatures of the sender and of the nodes whose statements the message quotes."""
    parts: tuple[BatchPart, ...] = ()
    """Requests of the decided batch, if the message proves a decision."""


class BatchFrame(Struct, array_like=True, frozen=True, tag=2):
    """Requests that the leader proposes to decide as the next batch."""

    sample: int
    parts: tuple[BatchPart, ...]


class InputsFrame(Struct, array_like=True, frozen=True, tag=3, forbid_unknown_fields=True):
    """Inputs of a request, as a serialized array whose first axis indexes them.

    Nodes keep its bytes and decode them again, so it may have nothing that they have not checked.
    """

    kind: str
    """NumPy dtype string of the array, or a marker for JSON inputs or a membership change."""
    shape: tuple[int, ...]
    data: bytes


class FetchFrame(Struct, array_like=True, frozen=True, tag=4):
    """Message that asks a peer for the inputs of requests that the sender lacks."""

    requests: tuple[bytes, ...]


class CatchUpFrame(Struct, array_like=True, frozen=True, tag=5):
    """Message that asks for proofs of all decisions from input number ``sample`` onwards."""

    sample: int


class StateFrame(Struct, array_like=True, frozen=True, tag=6):
    """Checkpoint of the protocol state at the start of a batch, the same at every node.

    ``sample`` is the number of the batch's first input.  A lagging node receives this frame if the
    proofs of the decisions that it missed are no longer kept.
    """

    sample: int
    view: int
    rewards: tuple[str, ...]

    @classmethod
    def of(cls, state: NodeState) -> StateFrame:
        """Return the frame with the state of a node that has just finished a batch."""
        return cls(state.sample, state.view, tuple(map(str, state.rewards)))

    def state(self, config: Config, node: int) -> NodeState:
        """Convert the frame to the protocol state of node number ``node``.

        Raises:
            WireError: the state is not valid.
        """
        try:
            rewards = tuple(map(Fraction, self.rewards))
            if len(rewards) == config.nodes:
                return initial(config, node, self.view, self.sample, rewards)
        except ValueError, ZeroDivisionError:
            pass
        raise WireError("its state is not valid")


class AnswerFrame(Struct, array_like=True, frozen=True, tag=7):
    """Labels of a decided batch, signed by the sender."""

    sample: int
    answers: tuple[tuple[bytes, tuple[int | None, ...]], ...]
    """``(request name, labels)`` for each request; an input without a decided label has None."""
    signature: bytes


class AwaitedFrame(Struct, array_like=True, frozen=True, tag=8):
    """Names (hashes) of all requests that the sender's clients are waiting for."""

    ready: tuple[bytes, ...]
    """Requests that are ready to be decided.  The recipient asks for any inputs that it lacks."""
    coming: tuple[bytes, ...]
    """Requests whose inputs the sender is still sending."""
    stuck_at: int = -1
    """Sample at which the sender has voted in vain.  A recipient at that sample decides the ready
    requests again, even if it has their answers."""
    delayed_by: tuple[int, ...] = ()
    """Nodes that hold up the sender's turn as leader, by its own word: it waits for their votes, or
    its model works for their clients."""


class MemberChangesFrame(Struct, array_like=True, frozen=True, tag=9):
    """Proofs of membership changes (:class:`.EpochLink`) as JSON, for a node that missed them."""

    links: bytes


class ForwardedFrame(Struct, array_like=True, frozen=True, tag=10):
    """Client's request forwarded to a peer, with the client's name."""

    client: Annotated[str, Meta(max_length=LONGEST_NAME)]
    inputs: bytes
    """Encoded :class:`InputsFrame`."""


class SignedStatement(Struct, array_like=True, frozen=True):
    """A node's signature on a message, as another node reports it.

    The last three fields are those of the :class:`MessageFrame`.  Without them, nothing shows that
    the signature is about ``sample``.
    """

    sample: int
    signed: bytes
    """Hash of the message.  The signature covers this hash."""
    signature: bytes
    kind: str = ""
    message: bytes = b""
    evidence: bytes = b""


class KnownSignaturesFrame(Struct, array_like=True, frozen=True, tag=11):
    """Message that lists the recipient's latest signatures, as far as the sender knows them.

    If the recipient's journal lacks one of these signatures, the journal is an old copy.

    Attributes:
        sample: the number of the sender's next input to decide.
    """

    statements: tuple[SignedStatement, ...]
    sample: int = 0


class HistoryEntry(Struct, frozen=True):
    """Entry of a history (:mod:`poqi_cluster.history.entry`).  Pruning leaves only its leaf.

    Attributes:
        proof: the signatures of a decision's votes and commits.
        index: the first bytes of the hash of each request, by which entries are searched.
        time: the seconds since 1970 under which the entry is searched (:func:`.time_of`).
    """

    leaf: bytes
    body: bytes
    proof: bytes
    index: bytes
    time: float


class HeadFrame(Struct, array_like=True, frozen=True, tag=13):
    """Head of the sender's history for the recipient to sign, and the entries that it keeps."""

    size: Position
    root: bytes
    first_leaf: Position
    first_body: Position


class HeadSignatureFrame(Struct, array_like=True, frozen=True, tag=14):
    """Signature of the sender on the head of this ``size`` that the recipient has shown."""

    size: Position
    signature: bytes
    cosignature: bytes = b""
    """Time and signature as in C2SP's ``tlog-cosignature``; a liar may leave it out."""


class ClockFrame(Struct, array_like=True, frozen=True, tag=17):
    """Time since 1970 by the sender's clock."""

    milliseconds: Annotated[int, Meta(ge=0, le=1 << 62)]


class FetchEntriesFrame(Struct, array_like=True, frozen=True, tag=15):
    """Message that asks for the entries after the ``size`` entries of the sender's history.

    Attributes:
        subtrees: subtrees whose hashes the sender wants instead of entries.
    """

    size: Position
    subtrees: Annotated[tuple[tuple[Position, Position], ...], Meta(max_length=256)] = ()


class EntriesFrame(Struct, array_like=True, frozen=True, tag=16):
    """Entries of the history from the position ``first`` on.

    Attributes:
        checkpoint: a signed head that covers the entries; "" if there is none yet.
        hashes: the subtrees between the last entry and that head.
        peaks: the subtrees before the first entry, if the sender has pruned some that were wanted.
        subtrees: the hash of each subtree that was asked for; empty if the sender lacks it.
    """

    first: Position
    entries: tuple[HistoryEntry, ...]
    checkpoint: str = ""
    hashes: tuple[bytes, ...] = ()
    peaks: tuple[bytes, ...] = ()
    subtrees: tuple[bytes, ...] = ()


Frame = (
    MessageFrame
    | BatchFrame
    | InputsFrame
    | FetchFrame
    | CatchUpFrame
    | StateFrame
    | AnswerFrame
    | AwaitedFrame
    | MemberChangesFrame
    | ForwardedFrame
    | KnownSignaturesFrame
    | Declaration
    | HeadFrame
    | HeadSignatureFrame
    | FetchEntriesFrame
    | EntriesFrame
    | ClockFrame
)
"""Any message from one node to another."""

_ENCODER = msgpack.Encoder()
_DECODER: msgpack.Decoder[Frame] = msgpack.Decoder(Frame)


def packed(frame: Frame) -> bytes:
    """Encode a frame as bytes."""
    return _ENCODER.encode(frame)


def unpacked(data: bytes) -> Frame:
    """Decode a frame from bytes.

    Raises:
        WireError: ``data`` is not a frame.
    """
    try:
        return _DECODER.decode(data)
    except MALFORMED as error:
        raise WireError(str(error)) from None


def largest_size(frame: Frame, votes: int) -> int:
    """Return the most bytes that an honest node needs for a frame of this kind.

    ``votes`` is the number of nodes times the number of inputs in the largest batch.
    """
    if isinstance(frame, InputsFrame | ForwardedFrame | EntriesFrame):
        return LARGEST_FRAME
    # A proposal has the votes twice: in its evidence, and in the lock that it quotes.
    evidence = 2 * votes * _BYTES_PER_VOTE if isinstance(frame, MessageFrame) else 0
    return _LARGEST_WITHOUT_INPUTS + evidence


def inputs_frame(data: bytes) -> InputsFrame:
    """Decode an :class:`InputsFrame` from bytes.

    Raises:
        WireError: ``data`` is not an encoded :class:`InputsFrame`.
    """
    frame = unpacked(data)
    if not isinstance(frame, InputsFrame):
        raise WireError("it has no inputs")
    return frame


def hashed(*parts: bytes) -> bytes:
    """Return the hash of the concatenated ``parts``.

    At most one part may have a variable length, or different parts could give the same hash.
    """
    return blake2b(b"".join(parts), digest_size=HASH_BYTES).digest()


ALPN_NAME = "poqi"
"""ALPN protocol name, by which a node signals in the TLS handshake that it sends a greeting."""

FORMAT = 5
"""Version of the message format."""


class Greeting(Struct, array_like=True, frozen=True):
    """First message on a connection between two nodes, by which they compare their formats.

    Attributes:
        oldest: the oldest message format that the sender understands.
        newest: the newest message format that the sender understands.
        release: the release of PoQI that the sender runs.
        epoch: the sender's epoch.
    """

    oldest: int
    newest: int
    release: str
    epoch: int = 0

    @classmethod
    def ours(cls, epoch: int) -> Greeting:
        """Return this node's greeting in the given ``epoch``."""
        return cls(FORMAT, FORMAT, __version__, epoch)

    def refusal(self) -> str:
        """Explain why the sender does not understand this node's format; "" if it does."""
        if self.oldest > FORMAT:
            return too_new_error(self.oldest, FORMAT, self.release)
        if self.newest < FORMAT:
            return (
                f"it runs PoQI {self.release:.20}, whose messages have format {self.newest}, and "
                f"this node needs format {FORMAT}; upgrade it"
            )
        return ""
