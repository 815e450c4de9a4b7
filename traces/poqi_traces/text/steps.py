"""The text of one step: its event or message, and what it changed.

For example, ``node 0 -> node 1: pre-prepare A`` and ``DECIDES A for sample 0``.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple, assert_never

from poqi_common.core_edits import has_edited_outcome_file
from poqi_common.words import briefly, counted, inflected
from poqi_core.bit_masks import nodes_of
from poqi_core.config import Config
from poqi_core.history import Record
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
    UNNAMED,
    BallotChange,
    Commit,
    DecisionProof,
    Evidence,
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
from poqi_core.node.counted_messages import Tally
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import (
    BallotLog,
    BroadcastLog,
    Candidate,
    NodeState,
    ViewLog,
    finished,
    initial,
    nothing_heard,
)
from poqi_core.node.step_outputs import (
    AppliedRule,
    Conflicted,
    Decided,
    DecisionRule,
    IgnoredEvent,
    Output,
    Passed,
    Rejected,
    RewardsSoFar,
    Send,
    Settled,
    Undecided,
)
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_traces.itf.unknown_rules import knows_rules
from poqi_traces.text.names import in_own_names
from poqi_traces.text.words import (
    answer_in_words,
    evidence_in_words,
    evidence_letters,
    letter,
    letters,
    node_names,
)
from poqi_traces.trace import AddedValue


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


def lock_in_words(
    lock: PreparedCertificate, spell: Callable[[Evidence], str] = evidence_in_words
) -> str:
    """Describe a lock: its evidence, its ballot and its signers."""
    signers = node_names(nodes_of(lock.signers))
    return f"evidence {spell(lock.evidence)} of ballot {lock.ballot} by {signers}"


def message_in_short(message: Message) -> tuple[str, ...]:
    """Summarise ``message`` as its labels, its evidence, or "a vote against the primary"."""
    match message:
        case Prepare() | Commit():
            return (labels_in_words(message.label, message.final),)
        case SignedPrediction():
            return (answer_in_words(message.label),)
        case Relay():
            return (answer_in_words(message.prediction.label),)
        case ViewChange():
            return ("a vote against the primary",)
        case BallotChange():
            return ("a ballot change",)
    if isinstance(message, LabelMessage):
        return tuple(letter(label_of(getattr(message, name))) for name in LABELS_IN[type(message)])
    if hasattr(message, "evidence"):
        return (f"evidence {evidence_in_words(message.evidence)}",)
    return (name_in_words(type(message)),)


def name_in_words(form: type[Message]) -> str:
    """Return the name of a message type as the paper spells it, such as ``pre-prepare``."""
    words: list[str] = re.findall("[A-Z][a-z]+", form.__name__)
    return "-".join(word.lower() for word in words if word not in ("Node", "Evidence"))


def message_in_words(message: Message, sender: int, *, in_letters: bool = False) -> str:
    """Describe ``message``, which ``sender`` has sent.

    ``in_letters`` gives evidence as in ``_AAB``.  Traces of a membership change store that text,
    and a replay compares it, so it must not change.
    """
    if isinstance(message, AddedValue):
        return str(message)
    spell = evidence_letters if in_letters else evidence_in_words
    if isinstance(message, LabelMessage) and getattr(message, "sample", UNNAMED) != UNNAMED:
        unnamed = message_in_words(replace(message, sample=UNNAMED), sender)
        return f"{unnamed}, sample {message.sample}"
    name = name_in_words(type(message))
    match message:
        case ViewChange():
            stance = "against" if message.objection else "without an objection to"
            return f"{name} {stance} the primary of view {message.view - 1}"
        case Prepare() | Commit():
            of_another = isinstance(message, Prepare) and message.primary != sender
            relay = f", relaying the prepare of node {author(message)}" if of_another else ""
            labels = labels_in_words(message.label, message.final)
            return f"{name} {labels}, view {message.view}{relay}"
        case SignedPrediction():
            return f"signed prediction {_answer(message, in_letters)}, sample {message.sample}"
        case Relay(_, prediction, signers):
            text = f"prediction {_answer(prediction, in_letters)} of node {prediction.node}"
            return f"{text}, sample {prediction.sample}, signed by {node_names(nodes_of(signers))}"
        case BallotChange(_, sample, ballot, lock):
            locked = "without a lock" if lock is None else f"locked on {lock_in_words(lock, spell)}"
            return f"change to ballot {ballot} of sample {sample}, {locked}"
    if isinstance(message, LabelMessage):
        values = [prediction_in_words(getattr(message, name)) for name in LABELS_IN[type(message)]]
        return f"{' '.join([name, *values])}, view {message.view}"
    about = f"sample {message.sample}, ballot {message.ballot}"
    if hasattr(message, "evidence"):
        about = f"evidence {spell(message.evidence)}, {about}"
    match message:
        case Proposal(lock=lock):
            locked = "" if lock is None else f", for the lock on {lock_in_words(lock, spell)}"
            return f"proposal of {about}{locked}"
        case DecisionProof():
            return f"proof of {about}: commits by {node_names(nodes_of(message.signers))}"
    return f"{name} of {about}"


def _answer(signed: SignedPrediction, in_letters: bool) -> str:
    if in_letters:
        return letters(signed.label)
    words = answer_in_words(signed.label)
    return f"({words})" if " " in words else words


def node_in_words(node: int, run: Run) -> str:
    """Return the number of a node, with its fault if it has one: ``1``, ``0 (Byzantine)``.

    In a stored trace, a faulty node can run as two copies.  The second copy of node 0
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
    return f"node {node}: its timer {event} expires"  # Edited rules have added its class.


class Step(NamedTuple):
    """A step of a trace, as text."""

    number: int
    """The number of the step, from 1."""
    round: int
    """The lock-step round, from 0."""
    node: int
    byzantine: int | None
    """The sender of the received message if that sender is faulty; otherwise None."""
    what: str
    """The event as text, such as "node 1 classifies sample 0 as A"."""
    changes: tuple[str, ...]
    """The changes at the node, such as "enters view 1"."""
    sent: tuple[str, ...]
    """The messages that the node sent, each with its recipients."""
    needed: bool
    """True if the violation depends on the step, or if nothing is violated."""

    def named(self, run: Run) -> Step:
        """Return the step with the names that ``run`` has for its classes and samples."""
        return self._replace(
            what=in_own_names(self.what, run),
            changes=tuple(in_own_names(change, run) for change in self.changes),
            sent=tuple(in_own_names(message, run) for message in self.sent),
        )


def describe_step(
    run: Run, index: int, executed: ExecutedStep, *, needed: bool, due: int | None = None
) -> Step:
    """Describe one step.

    ``index`` is the index of the step in the run, from 0.  ``needed`` is True if the violation
    depends on the step.  ``due`` is the round in which a held message has arrived.
    """
    delivery, event, node = executed.delivery, executed.delivery.event, executed.delivery.node
    from_faulty = isinstance(event, Received) and event.sender not in run.honest
    changed = list(changes(run.config, executed.before, executed.after, executed.outputs))
    if isinstance(event, Crash):  # The rules ignore it, as only the network knows of crashes.
        changed = []
    if due is not None:
        changed.insert(0, f"has held it since round {due}, when it came too early")
    sent = [
        f"{message_in_words(output.message, node)} -> {_recipients(output, node, run.config.nodes)}"
        for output in executed.outputs
        if isinstance(output, Send)
    ]
    what, *rest = _spelled_once([delivery_in_words(delivery, run), *changed, *sent])
    sender = event.sender if isinstance(event, Received) and from_faulty else None
    changed, sent = rest[: len(changed)], rest[len(changed) :]
    return Step(index + 1, delivery.round, node, sender, what, (*changed,), (*sent,), needed)


def _spelled_once(phrases: Sequence[str]) -> Iterator[str]:
    """Write ``this evidence`` for evidence that is the last one to have been spelled out."""
    last = ""

    def shortened(found: re.Match[str]) -> str:
        nonlocal last
        is_repeated, last = found[0] == last, found[0]
        return "this evidence" if is_repeated else last

    return (re.sub(r"evidence \[[^]]*\]", shortened, phrase) for phrase in phrases)


def _recipients(send: Send, sender: int, nodes: int) -> str:
    others = [node for node in send.recipients if node != sender]
    if len(others) == nodes - 1 > 1:
        return "all, itself included" if sender in send.recipients else "all"
    return node_names(send.recipients)


def changes(
    config: Config, before: NodeState, after: NodeState, outputs: Sequence[Output] = ()
) -> Iterator[str]:
    """Describe what changed at a node between two states.

    Yields phrases whose subject is the node, such as "enters view 1".  ``outputs`` are the outputs
    of the step between the states.
    """
    for output in outputs:
        if isinstance(output, IgnoredEvent):
            yield f"ignores it: {output.reason.value}"
    if are_same(before, after) and any(isinstance(output, Send) for output in outputs):
        yield "repeats what it has sent"
    if AppliedRule(Clause.OTHER_VIEW) in outputs:
        yield "objects to the label in another view's proposal"
    if config.has_ballots and before.sample == after.sample:
        yield from _in_the_ballots(config, before, after)
    elif config.has_broadcast and before.sample == after.sample:
        yield from _in_the_broadcast(config, before, after)
    elif (before.view, before.sample) == (after.view, after.sample):
        has_classified = before.prediction is None and after.prediction is not None
        primary = config.primary(after.view)
        if has_classified and primary != after.node and knows_rules(config):
            yield f"waits for node {primary}, the primary of view {after.view}"
        yield from _in_the_view(config, before, after)
    yield from briefly([*_facts(config, outputs)])
    yield from _view_or_sample(config, before, after)
    yield from _rewards(before, after)
    yield from _conflicts(before, after)
    yield from _early_messages(before, after)


def _in_the_view(config: Config, before: NodeState, after: NodeState) -> Iterator[str]:
    """Describe what the node has learned in a step that stays within one view."""
    old, new = before.log, after.log
    is_primary = knows_rules(config) and config.primary(after.view) == after.node
    if new.heard and not old.heard:
        if not knows_rules(config):
            yield "agrees with the proposal" if new.agreed else "knows the proposal"
        elif is_primary:
            yield f"is the primary of view {after.view} and proposes"
        else:
            yield "agrees with the proposal" if new.agreed else "has another label"
    if new.objected and not old.objected:
        yield "votes against the primary"
    if new.objectors != old.objectors:
        votes = _count(config, new.objectors, config.objections_needed, "view-change vote")
        yield f"has {votes}, from {node_names(nodes_of(new.objectors))}"
    if not is_primary or not new.prepared:
        yield from _collected(config, old, new)
    for label, final_label in new.prepared:
        if (label, final_label) not in old.prepared:
            yield f"prepares {labels_in_words(label, final_label)}"
    yield from _tallied("prepare", config, old.prepares, new.prepares)
    for final_label in new.committed:
        if final_label not in old.committed:
            yield _commits(config, letter(final_label))
    yield from _tallied("commit", config, old.commits, new.commits)


def _collected(config: Config, old: ViewLog, new: ViewLog) -> Iterator[str]:
    if new.collected_from != old.collected_from and new.collected_from.bit_count() > 1:
        predictions = _count(config, new.collected_from, config.collect, "prediction")
        yield f"has {predictions} of its label ({node_names(nodes_of(new.collected_from))})"


def _count(config: Config, senders: int, needed: int | None, noun: str) -> str:
    """Count messages, such as ``2 of 3 commits``; only ``2 commits`` without a known threshold."""
    if needed is None or not knows_rules(config):
        return counted(senders.bit_count(), noun)
    return f"{senders.bit_count()} of {needed} {noun}s"


def _commits(config: Config, what: str) -> str:
    why = f"has a quorum of prepares ({config.quorum}) and " if knows_rules(config) else ""
    return f"{why}commits {what}"


def _tallied(
    kind: str, config: Config, old: tuple[Tally, ...], new: tuple[Tally, ...]
) -> Iterator[str]:
    """Describe each tally of prepares or commits that changed from ``old`` to ``new``."""
    counted = {(tally.label, tally.final_label): tally.senders for tally in old}
    for tally in new:
        if counted.get((tally.label, tally.final_label)) != tally.senders:
            yield _votes(
                config, kind, labels_in_words(tally.label, tally.final_label), tally.senders
            )


def _votes(config: Config, kind: str, what: str, senders: int) -> str:
    """Describe progress towards a quorum, such as "has 2 of 3 commits for A (nodes 0 and 1)"."""
    nodes = node_names(nodes_of(senders))
    return f"has {_count(config, senders, config.quorum, kind)} for {what} ({nodes})"


_RULES = {
    DecisionRule.CONSENSUS: "",
    DecisionRule.EXPERTS: " by the group of experts",
    DecisionRule.MOST_HONEST: " by the most honest rule",
    DecisionRule.MEDIAN: ", the median",
    DecisionRule.TIE_BREAK: " by breaking a tie",
}


def _facts(config: Config, outputs: Sequence[Output]) -> Iterator[str]:
    """Describe the decisions and other facts in the outputs of a step."""
    cited = {output.clause for output in outputs if isinstance(output, AppliedRule)}
    for output in outputs:
        match output:
            case Decided():
                why = _RULES[output.rule]
                if not knows_rules(config) or (config.uses_evidence and has_edited_outcome_file()):
                    why = ""
                elif output.rule is DecisionRule.CONSENSUS and config.counts_votes:
                    why = ", the label with most votes"
                elif (
                    output.rule is DecisionRule.CONSENSUS
                    and config.uses_evidence
                    and output.view >= 0
                ):
                    why = f", the label of the primary of view {output.view}"
                elif output.rule is DecisionRule.CONSENSUS and Clause.CONSENSUS in cited:
                    why = f" on a quorum of commits ({config.quorum})"
                elif output.rule is DecisionRule.CONSENSUS and Clause.OBEY in cited:
                    why = " at the word of the primary"
                yield f"DECIDES {letter(output.label)} for sample {output.sample}{why}"
            case Rejected():
                yield f"REJECTS the primary of view {output.view}"
            case Passed():
                yield f"passes over the primary of view {output.view}"
            case Conflicted():
                yield f"declares sample {output.sample} a conflict sample"
            case Undecided():
                agreed = ", as agreed" if output.agreed else ""
                yield f"leaves sample {output.sample} undecided{agreed}"
            case Settled():
                evidence = evidence_in_words(output.evidence)
                why = f" {_why_settled(config, cited)}" if knows_rules(config) else ""
                yield f"computes the outcome from evidence {evidence}{why}"
            case Send() | IgnoredEvent() | AppliedRule() | RewardsSoFar():
                pass
            case _:
                assert_never(output)


def _view_or_sample(config: Config, before: NodeState, after: NodeState) -> Iterator[str]:
    """Describe the node's move to a new view or sample, if any."""
    if finished(config, after):
        if not finished(config, before):
            yield "has finished its last sample"
    elif after.sample != before.sample:
        yield f"goes on to sample {after.sample} in view {after.view}"
    elif after.view != before.view:
        yield f"enters view {after.view}"
    if after.decided and not before.decided:
        yield "stays in the view until its next sample comes"


def _why_settled(config: Config, cited: set[Clause]) -> str:
    """Describe why the node knows that all nodes agree on the evidence."""
    if config.has_broadcast:
        return f"after round {config.broadcast_rounds}"
    shown = "the proof of " if Clause.PROVE_DECISION in cited else ""
    return f"on {shown}a quorum of commits ({config.quorum})"


def _rewards(before: NodeState, after: NodeState) -> Iterator[str]:
    for node, (old, new) in enumerate(zip(before.rewards, after.rewards, strict=True)):
        if old != new:
            yield f"reward of node {node}: {old} -> {new}"


def _conflicts(before: NodeState, after: NodeState) -> Iterator[str]:
    """Describe the proposed labels that the node has just stored for deciding conflict samples."""
    if before.sample == after.sample and before.heard != after.heard:
        for node, (old, new) in enumerate(zip(before.heard, after.heard, strict=True)):
            if new is not None and old != new:
                yield f"notes label {letter(new)} of node {node} in case of a conflict"
    for conflict in after.conflicts:
        if conflict not in before.conflicts:
            labels = " ".join("-" if label is None else letter(label) for label in conflict.labels)
            yield f"remembers the labels of conflict sample {conflict.sample}: {labels}"


def _early_messages(before: NodeState, after: NodeState) -> Iterator[str]:
    """Describe which early messages the node has kept for later, or handled now."""
    taken = [kept for kept in before.early if kept not in after.early]
    if any(kept not in before.early for kept in after.early):
        yield "keeps the message for later"
    if taken:
        yield f"handles {counted(len(taken), 'message')} that it had kept"


def _in_the_ballots(config: Config, before: NodeState, after: NodeState) -> Iterator[str]:
    old, new = before.ballots, after.ballots
    leader = leader_of(config, after, new.ballot)
    leads, is_known = leader == after.node, knows_rules(config)
    if new.ballot != old.ballot:
        who = "it" if leads else f"node {leader}"
        yield f"changes to ballot {new.ballot}" + f", which {who} leads" * is_known
    elif before.prediction is None and after.prediction is not None and not leads and is_known:
        yield f"waits for node {leader}, the leader of ballot {new.ballot}"
    if new.collected and new.collected != old.collected:
        predictions = counted(len(new.collected), "signed prediction")
        collected = evidence_in_words(new.collected)
        yield f"has {predictions} {collected}" + f" and needs {config.evidence_size}" * is_known
    if new.changes and new.changes != old.changes:
        yield from _changed(config, new)
    if new.candidate is not None:
        same_ballot = new.ballot == old.ballot
        yield from _prepared(config, new, old.candidate if same_ballot else None)
    if new.lock is not None and new.lock != old.lock:
        is_current = new.candidate is not None and new.lock.ballot == new.ballot
        yield f"is locked on {'it' if is_current else lock_in_words(new.lock)}"


def _changed(config: Config, log: BallotLog) -> Iterator[str]:
    """Describe which nodes have entered which ballots, and their locks."""
    for ballot in sorted({change.ballot for change in log.changes}):
        heard = [change for change in log.changes if change.ballot == ballot]
        locked = [
            f"; node {change.node} is locked in ballot {change.lock.ballot}"
            for change in heard
            if change.lock is not None
        ]
        binding = ballot == log.ballot and config.readings.lock != "none" and knows_rules(config)
        wanted = f" of {config.ballot_changes}" if binding else ""
        nodes = node_names([change.node for change in heard])
        noun = inflected(config.ballot_changes if binding else len(heard), "change", "changes")
        yield f"knows of {len(heard)}{wanted} {noun} to ballot {ballot} ({nodes}{''.join(locked)})"


def _prepared(config: Config, log: BallotLog, then: Candidate | None) -> Iterator[str]:
    """Describe what evidence the node has prepared, and who else has prepared or committed it."""
    now = log.candidate
    assert now is not None
    evidence = "this evidence"  # The step's message, or the first phrase, spells it out.
    if then is None:
        then = Candidate(now.evidence)
        yield f"prepares evidence {evidence_in_words(now.evidence)} in ballot {log.ballot}"
    elif then.evidence != now.evidence:  # In a stored trace, a node may prepare several.
        then = Candidate(now.evidence)
    if now.committed and not then.committed:
        yield _commits(config, evidence)
    for kind, count, senders in (
        ("prepare", then.prepares, now.prepares),
        ("commit", then.commits, now.commits),
    ):
        if senders not in (0, count):
            yield _votes(config, kind, evidence, senders)


def _in_the_broadcast(config: Config, before: NodeState, after: NodeState) -> Iterator[str]:
    old, new = before.broadcast, after.broadcast
    if new.equivocators != old.equivocators:
        contradicting = nodes_of(new.equivocators & ~old.equivocators)
        yield f"has two predictions of {node_names(contradicting)} and counts neither"
    if new.accepted and new.accepted != old.accepted:
        yield f"has accepted {evidence_in_words(new.accepted)}"
    if new.round != old.round:
        last = f" of {config.broadcast_rounds}" if knows_rules(config) else ""
        yield f"goes on to round {new.round}{last}"


def summary(config: Config, state: NodeState, record: Record) -> tuple[str, str, str]:
    """Describe a node in three phrases: ``(view and sample, decisions, rewards)``."""
    decided = [f"{letter(label)} for sample {sample}" for sample, label in record.history]
    decided += [f"that sample {sample} has no label" for sample in record.undecided]
    step = f", ballot {state.ballots.ballot}" if config.has_ballots else ""
    step = f", round {state.broadcast.round}" if config.has_broadcast else step
    return (
        f"in view {state.view} with sample {state.sample}{step}"
        if not finished(config, state)
        else "has finished",
        f"decided {', '.join(briefly(decided)) or 'nothing'}",
        f"rewards {' '.join(str(reward) for reward in state.rewards)}",
    )


def learned_in_view(config: Config, state: NodeState) -> tuple[str, ...]:
    """Describe what a node has learned since it entered its current view.

    Returns phrases whose subject is the node, such as "predicts A".
    """
    blank = initial(config, state.node, state.view)._replace(
        sample=state.sample,
        opened=state.opened,
        prediction=state.prediction,
        rewards=state.rewards,
        heard=nothing_heard(config, state.sample),
        ballots=BallotLog(state.ballots.ballot),
        broadcast=BroadcastLog(state.broadcast.round),
    )
    known = tuple(changes(config, blank, state))
    if finished(config, state):
        return known
    if state.prediction is None:
        return "has not classified its sample", *known
    return f"predicts {prediction_in_words(state.prediction)}", *known
