"""Merge all nodes' journals into one run of the latest decisions, for ``poqi show``.

Every protocol property is checked on the run, and signatures show who has lied.  A node counts as
faulty if it sent something that its own journal does not explain: somebody else has its key, or has
started an old copy of its folder.

Journals may be read or copied at different times, so a receiver's journal can contain a message
that the sender's does not yet.  The run ends before such a message.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import chain, combinations
from pathlib import Path

from msgspec import Raw, Struct, json

from poqi_cluster.config import NODE_FILE, ClusterDescription, read_cluster, read_node
from poqi_cluster.errors import ClusterError, LeftError
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import StateFrame, WireError, hashed
from poqi_cluster.storage.journal import has_run, whole_journal
from poqi_cluster.storage.records import (
    JournalEntry,
    MessageEntry,
    UnsignedBallotEntry,
    event_of,
    state_in,
)
from poqi_common.words import briefly
from poqi_core import initial, step
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import DecisionProof, EvidenceCommit, Message
from poqi_core.messages.prediction import ABSTAINS, Batch, Label, labels_of
from poqi_core.node.step_outputs import Decided, Undecided
from poqi_core.properties import properties_for
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.poqi_run import violation_now
from poqi_traces.recording import record
from poqi_traces.text.words import letter, node_names
from poqi_traces.trace import Trace

SHOWN = 3
"""Number of recent decisions that a cluster's trace shows if no property is violated."""

_COMMITTED = (EvidenceCommit.__name__, DecisionProof.__name__)
"""Names of the message types that show which evidence a node has committed."""


@dataclass(frozen=True)
class _NodeHistory:
    """History of one node, reconstructed from its journal.

    Attributes:
        batch_starts: first input number of a batch -> (index of its first event in ``events``,
            protocol state before that event).
        labels: input number -> decided label, or -1 if the input got none.
    """

    events: tuple[Event, ...]
    batch_starts: Mapping[int, tuple[int, StateFrame]]
    labels: Mapping[int, Label]


class _WithEvidence(Struct):
    """Schema for decoding only the evidence of a message, as raw JSON."""

    evidence: Raw


def _recent(journals: Mapping[int, Sequence[JournalEntry]]) -> dict[int, Sequence[JournalEntry]]:
    """Return the tail of each journal, long enough to show the latest decisions.

    If nodes have committed conflicting evidence, the tails begin before the conflict.
    """
    committed: dict[int, bytes] = {}
    doubtful = set()
    for entry in chain.from_iterable(journals.values()):
        if isinstance(entry, MessageEntry) and entry.frame.kind in _COMMITTED:
            frame = entry.frame
            evidence = frame.evidence or hashed(
                json.decode(frame.message, type=_WithEvidence).evidence
            )
            if committed.setdefault(frame.sample, evidence) != evidence:
                doubtful.add(frame.sample)
    noted = {
        node: {
            entry.sample: index
            for index, entry in enumerate(journal)
            if isinstance(entry, StateFrame)
        }
        for node, journal in journals.items()
    }
    common = set.intersection(*map(set, noted.values())) if noted else set()
    before = sorted(sample for sample in common if not doubtful or sample <= min(doubtful))
    # Start at the second-to-last common checkpoint: there may be no decision after the last one.
    return {
        node: journal[noted[node][before[-2]] :] if len(before) > 1 else journal
        for node, journal in journals.items()
    }


def _history_of(
    cluster: ClusterDescription, number: int, journal: Iterable[JournalEntry]
) -> _NodeHistory:
    config, wire = cluster.config, WireFormat(cluster)
    state = initial(config, number)
    events: list[Event] = []
    labels: dict[int, Label] = {}
    batch_starts: dict[int, tuple[int, StateFrame]] = {}
    forgotten = -1
    for entry in journal:
        if isinstance(entry, StateFrame):
            if entry != StateFrame.of(state) or state.prediction is not None:
                # The node was away, or does not know all that it has signed.
                batch_starts.clear()
                forgotten = state.sample
            state = entry.state(config, number)
        elif isinstance(entry, UnsignedBallotEntry):
            batch_starts.clear()  # No events lead to this state.
            forgotten, state = entry.state.sample, state_in(entry, wire, config, number)
        else:
            events.append(event_of(entry, wire, config, state))
            state, outputs = step(config, state, events[-1])
            for output in outputs:
                if isinstance(output, Decided | Undecided):
                    labels[output.sample] = getattr(output, "label", ABSTAINS)
        is_new = state == initial(config, number, state.view, state.sample, state.rewards)
        if is_new and state.sample > forgotten:
            batch_starts[state.sample] = len(events), StateFrame.of(state)
    return _NodeHistory(tuple(events), batch_starts, labels)


def trace_of(folder: Path) -> Trace:
    """Return a trace of the latest decisions of a cluster, from the journals of its nodes.

    The trace begins after the last membership change.  If a property of the protocol is violated,
    the trace ends there.  ``folder`` contains the folders of the nodes.  A node without a folder or
    journal counts as faulty.

    Raises:
        ClusterError: there is no journal, a file cannot be read, or the journals have no decision
            in common or contradict each other.
    """
    nodes = []
    for file in sorted(folder.glob(f"*/{NODE_FILE}")):
        with suppress(LeftError):
            if has_run(file.parent):
                nodes.append(read_node(file.parent))
    cluster = max((node.cluster for node in nodes), key=_epoch, default=read_cluster(folder))
    journals: dict[int, Sequence[JournalEntry]] = {}
    for node in nodes:
        if node.cluster.epoch == cluster.epoch and (found := whole_journal(node.path)):
            journals[node.number] = found
    histories = {}
    for number, journal in _recent(journals).items():
        with suppress(WireError):  # Only a faulty node journals invalid messages; skip it.
            histories[number] = _history_of(cluster, number, journal)
    while histories:
        try:
            return _trace(cluster, histories)
        except _UnexplainedError as error:
            del histories[error.sender]
    raise ClusterError(f"{folder} has no journal; copy the folders of the nodes into it")


def _epoch(cluster: ClusterDescription) -> int:
    return cluster.epoch


def decisions_in_words(trace: Trace, cluster: ClusterDescription) -> str:
    """Return a line for each input of a trace: its label, and how each node has voted.

    Inputs have the numbers of their certificates, which skip some numbers between batches.
    """

    def name(label: Label) -> str:
        if label == ABSTAINS:
            return "nothing"
        return f"{cluster.class_name(label)} ({letter(label).strip('()')})"

    decided: dict[int, set[str]] = {}
    for one in trace.snapshots[-1].records.values():
        for entry in one.history:
            decided.setdefault(entry.sample, set()).add(name(entry.label))
    lines = []
    for sample, predictions in sorted(_votes(trace.run.deliveries).items()):
        said: dict[str, list[int]] = {}
        for node, label in sorted(predictions.items()):
            said.setdefault(name(label), []).append(node)
        what = " or ".join(sorted(decided.get(sample, {"no label"})))
        who = ", ".join(f"{node_names(nodes)} said {label}" for label, nodes in said.items())
        lines.append(f"sample {sample}: {what}; {who}")
    return "\n".join(briefly(lines))


class _UnexplainedError(Exception):
    """Error for a received message that contradicts its sender's journal."""

    def __init__(self, sender: int) -> None:
        super().__init__(sender)
        self.sender = sender


def _trace(cluster: ClusterDescription, histories: Mapping[int, _NodeHistory]) -> Trace:
    """Combine journals into a trace of the latest decisions.

    If nodes have decided different labels for an input, the trace begins with the first such
    decision.

    Raises:
        ClusterError: the journals have no decision in common, or contradict each other.
        _UnexplainedError: a message contradicts the journal of its sender.
    """
    common = set.intersection(*(set(history.batch_starts) for history in histories.values()))
    wrong = [
        sample
        for one, other in combinations([history.labels for history in histories.values()], 2)
        for sample in one.keys() & other.keys()
        if one[sample] != other[sample]
    ]
    latest = sorted(sample for sample in common if not wrong or sample <= min(wrong))
    if not latest:
        raise ClusterError("the journals of the nodes have no sample in common")
    first = latest[-1] if wrong else latest[-SHOWN:][0]
    run, broken = _merged(cluster, histories, first)
    last = max(_votes(run.deliveries), default=first)
    nodes = ", ".join(map(str, sorted(histories)))
    scope = f"the journals of nodes {nodes} of {cluster.name}, samples {first} to {last}"
    if broken is None:
        scope += "; no property is violated"
    return record(run, broken, profile="hardened", scope=scope)


def _merged(
    cluster: ClusterDescription, histories: Mapping[int, _NodeHistory], first: int
) -> tuple[Run, str | None]:
    """Interleave the events of all nodes into one run, which starts at sample number ``first``.

    The run ends early if a property is violated.

    Returns:
        ``(run, name of the violated property or None)``.

    Raises:
        ClusterError: the journals contradict each other, and no single sender can be blamed.
        _UnexplainedError: a received message contradicts its sender's journal.
    """
    config = cluster.config
    waiting = {
        node: list(history.events[history.batch_starts[first][0] :])
        for node, history in histories.items()
    }
    honest = tuple(sorted(histories))
    start = histories[honest[0]].batch_starts[first][1].state(config, honest[0])
    run = Run(
        config,
        "asynchronous",
        start.view,
        honest,
        _predicted(waiting, first),
        (),
        start_sample=first,
        start_rewards=start.rewards,
    )
    execution = Execution(run)
    deliveries: list[Delivery] = []
    while any(waiting.values()):
        before = len(deliveries)
        for node, events in waiting.items():
            while events and execution.why_impossible(Delivery(node, events[0])) is None:
                deliveries.append(Delivery(node, events.pop(0)))
                execution.perform(deliveries[-1])
                for entry in properties_for(config):
                    if not entry.when_stuck and violation_now(entry, execution) is not None:
                        return replace(run, deliveries=tuple(deliveries)), entry.name
        if len(deliveries) == before and not _drop_later_events(execution, waiting):
            raise ClusterError("the journals contradict each other in more than one place")
    return replace(run, deliveries=tuple(deliveries)), None


def _drop_later_events(execution: Execution, waiting: Mapping[int, list[Event]]) -> bool:
    """Drop events that depend on a message that is too recent to be in its sender's journal.

    Such messages exist because the journals are read or copied at different times.

    ``waiting`` maps each node to its remaining events.  If a node's next event is a message from a
    sender with no events left, all of that node's remaining events are dropped.

    Returns:
        Whether any events were dropped.

    Raises:
        _UnexplainedError: the journal shows that an honest sender cannot have sent the message.
    """
    ended = {node for node, events in waiting.items() if not events}
    later = [
        events
        for events in waiting.values()
        if events and isinstance(events[0], Received) and events[0].sender in ended
    ]
    for event in chain.from_iterable(waiting.values()):
        if isinstance(event, Received) and event.sender in ended:
            if not _can_have_sent(execution, event.sender, event.message):
                raise _UnexplainedError(event.sender)
    for events in later:
        events.clear()
    return bool(later)


def _can_have_sent(execution: Execution, sender: int, message: Message) -> bool:
    """Return whether a message is consistent with everything that its sender has signed."""
    state, (_, sample, ballot) = execution.states[sender], _slot(message)
    if message in execution.signed[sender] or sample > state.sample:
        return True
    is_over = sample < state.sample or (ballot is not None and ballot < state.ballots.ballot)
    return not is_over and _slot(message) not in map(_slot, execution.signed[sender])


def _slot(message: Message) -> tuple[type[Message], int, int | None]:
    """Return ``(type, sample, ballot)``; an honest node signs at most one message per such slot."""
    return type(message), getattr(message, "sample", -1), getattr(message, "ballot", None)


def _votes(deliveries: Iterable[Delivery]) -> dict[int, dict[int, Label]]:
    """Return sample -> node -> label (-1 for none), for the samples that a node has classified."""
    said: dict[int, dict[int, Label]] = {}
    for node, event, _ in deliveries:
        if isinstance(event, Sample) and isinstance(event.prediction, Batch):
            for sample, label in enumerate(labels_of(event.prediction), event.index):
                said.setdefault(sample, {})[node] = label
    return said


def _predicted(events: Mapping[int, Sequence[Event]], first: int) -> tuple[dict[int, Label], ...]:
    """Return, for each sample from ``first`` on, the label of each honest node (-1 for none)."""
    said = _votes(Delivery(node, event) for node, own in events.items() for event in own)
    return tuple(
        {node: said.get(sample, {}).get(node, ABSTAINS) for node in sorted(events)}
        for sample in range(first, max(said, default=first) + 1)
    )
