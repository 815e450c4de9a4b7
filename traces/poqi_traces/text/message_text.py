"""Text of events and messages, such as ``node 0 -> node 1: pre-prepare A``."""

import re
from typing import assert_never

from poqi_core.bit_masks import nodes_of
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    CollectionClosed,
    Crash,
    NextSample,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
)
from poqi_core.messages.message_types import (
    LABELS_IN,
    BallotChange,
    Commit,
    DecisionProof,
    LabelMessage,
    Message,
    Prepare,
    PreparedCertificate,
    Proposal,
    Relay,
    SignedPrediction,
    ViewChange,
    author,
)
from poqi_core.messages.prediction import (
    ABSTAINS,
    Batch,
    Label,
    Prediction,
    Softmax,
    label_of,
)
from poqi_core.runs.run import Delivery, Run
from poqi_traces.text.letters import (
    evidence_letters,
    letter,
    letters,
)
from poqi_traces.text.lists_in_words import node_names


def prediction_in_words(prediction: Prediction | Batch) -> str:
    """Return the predicted label as a letter, such as ``A``.

    If the prediction has a softmax vector, the label's probability is added: ``A (0.912)``.
    """
    if isinstance(prediction, Batch):
        return letters(prediction)
    label = label_of(prediction)
    if isinstance(prediction, Softmax) and 0 <= label < len(prediction.vector):
        return f"{letter(label)} ({prediction.vector[label]:.3f})"
    return letter(label)


def labels_in_words(label: Label, final: Prediction) -> str:
    """Return the labels in a prepare or a commit as text."""
    return (
        letter(label)
        if label_of(final) == label
        else f"{letter(label)} with final decision {prediction_in_words(final)}"
    )


def lock_in_words(lock: PreparedCertificate) -> str:
    """Describe a lock: its evidence, its ballot and its signers."""
    signers = node_names(nodes_of(lock.signers))
    return f"evidence {evidence_letters(lock.evidence)} of ballot {lock.ballot} by {signers}"


def message_in_short(message: Message) -> tuple[str, ...]:
    """Summarise ``message`` as its labels, its evidence, or "a vote against the primary"."""
    match message:
        case Prepare() | Commit():
            return (labels_in_words(message.label, message.final),)
        case SignedPrediction():
            return (letters(message.label),)
        case Relay():
            return (letters(message.prediction.label),)
        case ViewChange():
            return ("a vote against the primary",)
        case BallotChange():
            return ("a ballot change",)
    if isinstance(message, LabelMessage):
        return tuple(letter(label_of(getattr(message, name))) for name in LABELS_IN[type(message)])
    if hasattr(message, "evidence"):
        return (f"evidence {evidence_letters(message.evidence)}",)
    return (name_in_words(type(message)),)


def name_in_words(form: type[Message]) -> str:
    """Return the name of a message type as the paper spells it, such as ``pre-prepare``."""
    words: list[str] = re.findall("[A-Z][a-z]+", form.__name__)
    return "-".join(word.lower() for word in words if word not in ("Node", "Evidence"))


def message_in_words(message: Message, sender: int) -> str:
    """Describe ``message``, which ``sender`` has sent."""
    name = name_in_words(type(message))
    match message:
        case ViewChange():
            against = f"against the primary of view {message.view - 1}"
            return f"{name} {against}, vo = {int(message.objection)}"
        case Prepare() | Commit():
            of_another = isinstance(message, Prepare) and message.primary != sender
            relay = f", passed on for node {author(message)}" if of_another else ""
            labels = labels_in_words(message.label, message.final)
            return f"{name} {labels}, view {message.view}{relay}"
        case SignedPrediction():
            return f"signed prediction {letters(message.label)}, sample {message.sample}"
        case Relay(_, prediction, signers):
            text = f"prediction {letters(prediction.label)} of node {prediction.node}"
            return f"{text}, sample {prediction.sample}, signed by {node_names(nodes_of(signers))}"
        case BallotChange(_, sample, ballot, lock):
            locked = "without a lock" if lock is None else f"locked on {lock_in_words(lock)}"
            return f"change to ballot {ballot} of sample {sample}, {locked}"
    if isinstance(message, LabelMessage):
        values = [prediction_in_words(getattr(message, name)) for name in LABELS_IN[type(message)]]
        return f"{' '.join([name, *values])}, view {message.view}"
    about = f"sample {message.sample}, ballot {message.ballot}"
    if hasattr(message, "evidence"):
        about = f"evidence {evidence_letters(message.evidence)}, {about}"
    match message:
        case Proposal(lock=lock):
            locked = "" if lock is None else f", for the lock on {lock_in_words(lock)}"
            return f"proposal of {about}{locked}"
        case DecisionProof():
            return f"proof of {about}: commits by {node_names(nodes_of(message.signers))}"
    return f"{name} of {about}"


def node_in_words(node: int, run: Run) -> str:
    """Return the number of a node, with its fault if it has one: ``1``, ``0 (Byzantine)``.

    In traces of earlier versions, a faulty node can run as two copies.  The second copy of node 0
    is shown as ``0'``.
    """
    if node in run.honest:
        return str(node)
    again, number = divmod(node, run.config.nodes)
    return f"{number}{chr(39) * (again == 1)} ({run.fault.adjective})"


def delivery_in_words(delivery: Delivery, run: Run) -> str:
    """Describe an event and its node, such as ``node 0 -> node 1: pre-prepare A, view 0``."""
    node, event = node_in_words(delivery.node, run), delivery.event
    match event:
        case Received(sender, message):
            who = f"node {node_in_words(sender, run)} -> node {node}"
            return f"{who}: {message_in_words(message, sender)}"
        case Sample(index, prediction) if prediction == ABSTAINS:
            return f"node {node} has no answer for sample {index}"
        case Sample(index, Batch(_, labels) as batch):
            last = index + len(labels) - 1
            samples = f"sample {index}" if last == index else f"samples {index} to {last}"
            return f"node {node} classifies {samples} as {letters(batch)}"
        case Sample(index, prediction):
            return f"node {node} classifies sample {index} as {prediction_in_words(prediction)}"
        case TimeOut():
            return f"node {node}: its timer for view {event.view} expires"
        case CollectionClosed():
            return f"node {node}: the round for predictions of view {event.view} is over"
        case BallotTimeOut():
            ballot = f"ballot {event.ballot} of sample {event.sample}"
            return f"node {node}: its timer for {ballot} expires"
        case BallotCollectionClosed():
            ballot = f"ballot {event.ballot} of sample {event.sample}"
            return f"node {node}: the round for predictions of {ballot} is over"
        case RoundEnded():
            ended = f"round {event.round} of sample {event.sample}"
            return f"node {node}: {ended} is over"
        case NextSample():
            return f"node {node} is told to continue with sample {event.index} in view {event.view}"
        case Crash():
            return f"node {node} crashes"
        case _:
            assert_never(event)
