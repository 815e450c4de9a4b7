"""A small simulated network: honest nodes, and the messages in transit between them.

Tests decide what arrives, where and when, and which messages faulty nodes send.  A step is printed
as in the files in ``scenarios``.
"""

from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from fractions import Fraction
from typing import NamedTuple

from poqi_core import PAPER, Clause, Config, NodeState, Readings, initial, step
from poqi_core.history import EVERY_FACET, Record, extend_record
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import (
    UNNAMED,
    Evidence,
    Message,
    PreparedCertificate,
    SignedPrediction,
    ViewChange,
)
from poqi_core.messages.prediction import Label, Prediction
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output, Send
from poqi_core.readings import with_changes

A, B, C, D, E = range(5)
ONE = Fraction(1)


class PendingMessage(NamedTuple):
    """A message that has been sent and has not arrived yet."""

    sender: int
    recipient: int
    message: Message


class Step(NamedTuple):
    """An event at a node, with the states before and after it."""

    node: int
    event: Event
    before: NodeState
    after: NodeState
    outputs: tuple[Output, ...]

    @property
    def ignored(self) -> Reason | None:
        """The reason why the node ignored the event; None if the event had an effect."""
        remark = self.outputs[0] if self.outputs else None
        return remark.reason if isinstance(remark, IgnoredEvent) else None

    @property
    def clauses(self) -> list[Clause]:
        """The rules that the node has applied, each once, in order."""
        cited = [output.clause for output in self.outputs if isinstance(output, AppliedRule)]
        return list(dict.fromkeys(cited))

    @property
    def sent(self) -> list[Message]:
        """The messages that the node sent."""
        return [output.message for output in self.outputs if isinstance(output, Send)]

    @property
    def facts(self) -> list[Output]:
        """The node's facts: outputs such as decisions and rejections."""
        return [
            output
            for output in self.outputs
            if not isinstance(output, Send | AppliedRule | IgnoredEvent)
        ]

    def __repr__(self) -> str:
        happened = (
            f"<- {self.event.sender} {written(self.event.message)}"
            if isinstance(self.event, Received)
            else written(self.event)
        )
        cited = " ".join(clause.name for clause in self.clauses)
        lines = [f"{self.node} {happened}" + (f"  [{cited}]" if cited else "")]
        if self.ignored is not None:
            lines.append(f"ignored: {self.ignored.value}")
        for output in self.outputs:
            if isinstance(output, Send):
                to = " ".join(map(str, output.recipients))
                lines.append(f"sends {written(output.message)} to {to}")
        return "\n    ".join([*lines, *map(written, self.facts)])


class Steps(list[Step]):
    """List of steps that prints them one below the other."""

    def __repr__(self) -> str:
        return "\n".join(map(repr, self))

    def summary(self) -> None:
        """Print the decisions and rejections of each node, and its state after the last step."""
        nodes: dict[str, list[int]] = {}
        for node in sorted({done.node for done in self}):
            own = [done for done in self if done.node == node]
            after = own[-1].after
            rewards = " ".join(map(str, after.rewards))
            lines = [written(fact) for done in own for fact in done.facts]
            lines.append(f"now in view {after.view}, sample {after.sample}, rewards {rewards}")
            nodes.setdefault("\n    ".join(["", *lines]), []).append(node)
        for shown, same in nodes.items():
            print("nodes" if len(same) > 1 else "node", f"{' '.join(map(str, same))}:{shown}")


def written(value: object) -> str:
    """Return a value as text, with letters for labels: ``Decision(primary=0, label=A, ...)``."""
    names: tuple[str, ...] = getattr(type(value), "__match_args__", ())
    named = (name for name in names if name != "sample" or getattr(value, name) != UNNAMED)
    parts = (f"{name}={_part(name, getattr(value, name))}" for name in named)
    return f"{type(value).__name__}({', '.join(parts)})"


def _part(name: str, value: object) -> str:
    if isinstance(value, SignedPrediction | PreparedCertificate):
        return written(value)
    if isinstance(value, Enum):
        return str(value.value)
    if name == "evidence" and isinstance(value, tuple):
        labels = {signed.node: chr(ord("A") + signed.label) for signed in value}
        return "".join(labels.get(node, "-") for node in range(max(labels, default=-1) + 1))
    if name == "signers" and isinstance(value, int):
        return bin(value)
    if name in ("label", "final", "prediction") and isinstance(value, int):
        return chr(ord("A") + value)
    return str(value)


Filter = Callable[[PendingMessage], bool]


class SimulatedNodes:
    """The honest nodes of a run, and the messages between them."""

    def __init__(self, config: Config, faulty: Iterable[int] = (), start_view: int = 0) -> None:
        self.config = config
        self.honest = [node for node in range(config.nodes) if node not in set(faulty)]
        self.states = {node: initial(config, node, start_view) for node in self.honest}
        self.records = {node: Record() for node in self.honest}
        self.pending: list[PendingMessage] = []
        self.steps = Steps()

    def happen(self, node: int, event: Event) -> Step:
        """Let ``event`` happen at ``node``, and queue the messages that the node sends."""
        before = self.states[node]
        after, outputs = step(self.config, before, event)
        done = Step(node, event, before, after, outputs)
        if done.ignored is not None:
            assert after is before
            assert len(outputs) == 1
        self.states[node] = after
        self.records[node] = extend_record(self.records[node], outputs, after, EVERY_FACET)
        for output in outputs:
            if isinstance(output, Send):
                self.pending += [
                    PendingMessage(node, recipient, output.message)
                    for recipient in output.recipients
                    if recipient in self.states
                ]
        self.steps.append(done)
        return done

    def everywhere(self, event: Event) -> Steps:
        """Let ``event`` happen at every honest node."""
        return Steps(self.happen(node, event) for node in self.honest)

    def sample(self, index: int, predictions: str | Sequence[Prediction | None]) -> Steps:
        """Let each honest node classify sample ``index``.

        ``predictions`` gives the label that each node predicts, such as ``ABBA`` for four nodes.
        """
        return Steps(
            self.happen(node, Sample(index, prediction))
            for node, prediction in enumerate(labels(predictions))
            if prediction is not None and node in self.states
        )

    def receive(self, sender: int, recipient: int, message: Message) -> Step:
        """Deliver ``message`` from ``sender``, even if the sender never sent it."""
        return self.happen(recipient, Received(sender, message))

    def tell(self, sender: int, message: Message, *recipients: int) -> Steps:
        """Deliver a faulty node's message to ``recipients``, or to every honest node."""
        return Steps(self.receive(sender, node, message) for node in recipients or self.honest)

    def deliver(
        self, *kinds: type[Message], to: Iterable[int] = (), one_round: bool = False
    ) -> Steps:
        """Deliver queued messages, oldest first, until none is left.

        Args:
            kinds: the kinds of messages to deliver; all kinds if empty.
            to: the recipients; all nodes if empty.
            one_round: True to deliver only messages that are queued now.
        """
        wanted, steps = _wanted(kinds, to), Steps()
        budget = len(self.pending) if one_round else 100_000
        index = 0
        while index < len(self.pending) and budget:
            budget -= 1
            if wanted(self.pending[index]):
                sender, recipient, message = self.pending.pop(index)
                steps.append(self.receive(sender, recipient, message))
            else:
                index += 1
        assert budget or one_round, "the nodes never stop talking"
        return steps

    def drop(self, *kinds: type[Message], to: Iterable[int] = ()) -> None:
        """Drop queued messages, selected as in :meth:`deliver`."""
        wanted = _wanted(kinds, to)
        self.pending = [delivery for delivery in self.pending if not wanted(delivery)]

    def recipients(self, kind: type[Message]) -> set[tuple[int, ...]]:
        """Return the groups of nodes to which messages of the type ``kind`` were sent."""
        return {
            output.recipients
            for done in self.steps
            for output in done.outputs
            if isinstance(output, Send) and isinstance(output.message, kind)
        }

    def decided(self, node: int) -> dict[int, Label]:
        """Return the label of each sample in the history of ``node``."""
        return {entry.sample: entry.label for entry in self.records[node].history}

    @property
    def clauses(self) -> set[Clause]:
        """All rules that the nodes have applied."""
        return {clause for done in self.steps for clause in done.clauses}


def _wanted(kinds: tuple[type[Message], ...], to: Iterable[int]) -> Filter:
    nodes = set(to)
    return lambda delivery: (
        (not kinds or isinstance(delivery.message, kinds))
        and (not nodes or delivery.recipient in nodes)
    )


def labels(predictions: str | Sequence[Prediction | None]) -> Sequence[Prediction | None]:
    """Convert text such as ``AB.A`` to predictions; ``.`` is a node without a prediction."""
    if not isinstance(predictions, str):
        return predictions
    return [ord(letter) - ord("A") if letter.isupper() else None for letter in predictions]


def start_nodes(
    predictions: str,
    profile: Readings = PAPER,
    *,
    faults: int = 1,
    samples: int | None = 1,
    start_view: int = 0,
    keep_early: bool = False,
    **readings: str,
) -> SimulatedNodes:
    """Create the nodes of a run, and let them classify sample 0.

    Args:
        predictions: a character for each node.  A letter such as ``A`` is its label, ``?`` is a
            faulty node, and ``.`` an honest node whose network has not answered yet.
        profile: the answers to the questions that the paper leaves open.
        faults: the number of faulty nodes that quorums tolerate.
        samples: the number of samples; None for no limit.
        start_view: the view in which sample 0 begins.
        keep_early: True if nodes keep messages that arrive too early.
        readings: answers that replace those of the profile, such as ``collect="1"``.
    """
    changed = with_changes(profile, readings)
    config = Config(len(predictions), faults, changed, samples, keep_early, proofs=0)
    faulty = [node for node, label in enumerate(predictions) if label == "?"]
    made = SimulatedNodes(config, faulty, start_view)
    made.sample(0, predictions)
    return made


def evidence(labels: str, sample: int = 0) -> Evidence:
    """Convert text such as ``A-BB`` to signed predictions; ``-`` is a node without one."""
    return tuple(
        SignedPrediction(node, sample, ord(label) - ord("A"))
        for node, label in enumerate(labels)
        if label != "-"
    )


def objections(nodes: SimulatedNodes, node: int, *objectors: int, view: int = 0) -> None:
    """Deliver to ``node`` a vote against the primary of ``view`` from each of ``objectors``."""
    for objector in objectors:
        nodes.receive(objector, node, ViewChange(objector, view + 1, True, ONE))
