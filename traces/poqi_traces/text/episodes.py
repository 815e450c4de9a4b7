"""A long run as a short story, with a sentence for each view.

An *episode* is a view of the published protocol, a ballot of the repaired one, or a sample where
predictions are broadcast.  A step belongs to the episode that its node was in before the step,
or to the ballot that its message names.  If kept messages take a node through several views in one
step, each view gets its own results.  A view is one episode even if nodes are at different samples
in it, since their messages then affect each other in both directions.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeVar

from poqi_common.words import joined
from poqi_core.bit_masks import nodes_of
from poqi_core.config import Config
from poqi_core.messages.events import Crash, Received
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    BallotChange,
    Commit,
    Decision,
    DecisionProof,
    Evidence,
    Message,
    PrePrepare,
    SignedPrediction,
    ViewChange,
    view_of,
)
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Output,
    Rejected,
    Send,
    Settled,
    Undecided,
)
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.text.explanation import Miscount, miscounts, quorum_of
from poqi_traces.text.steps import Step, message_in_short, name_in_words
from poqi_traces.text.words import evidence_in_words, letter, node_names
from poqi_traces.trace import Trace

_Key = TypeVar("_Key")

_RULES = {
    DecisionRule.EXPERTS: " by the experts' rule",
    DecisionRule.MOST_HONEST: " by the most honest rule",
    DecisionRule.TIE_BREAK: " by a tie-break",
}


@dataclass
class Episode:
    """What happened in one view, as far as the violation needs it.

    Attributes:
        sample: the sample of most nodes.
        name: such as ``view 3``; empty if the sample is not divided.
        role: ``primary`` or ``leader``.
        leader: the node in this role; None if there is none.
        lies: ``(liar, receiver, message)``, in the order of arrival; a broadcast has all receivers.
        received: node -> the messages that it received, also those of honest nodes.
        results: node -> what it concluded, such as a decision; the first to conclude comes first.
        sent: node -> the messages that it sent, oldest first.
        crashed: the nodes that crashed.
        settled: node -> the evidence from which it computed the label.
        quorums: node -> the nodes on whose commits it decided.
        miscounted: node -> its commit or decision that a peer counted towards another sample.
        samples: node -> its sample, in the published protocol.
        view: the number of the view, in the published protocol.
    """

    sample: int
    name: str
    role: str
    leader: int | None
    lies: list[tuple[int, int, Message]] = field(default_factory=list)
    received: dict[int, list[Message]] = field(default_factory=dict)
    results: dict[int, list[Output]] = field(default_factory=dict)
    sent: dict[int, list[Message]] = field(default_factory=dict)
    crashed: list[int] = field(default_factory=list)
    settled: dict[int, Evidence] = field(default_factory=dict)
    quorums: dict[int, tuple[int, ...]] = field(default_factory=dict)
    miscounted: dict[int, Miscount] = field(default_factory=dict)
    samples: dict[int, int] = field(default_factory=dict)
    view: int | None = None

    def elsewhere(self, node: int) -> str:
        """Say at which other sample than the episode's a node is; empty if at none."""
        own = self.samples.get(node, self.sample)
        if own == self.sample:
            return ""
        return f"{'still' if own < self.sample else 'already'} at sample {own}"


def episodes(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step]
) -> list[Episode]:
    """Group the steps that the violation needs into episodes, each after those that lead to it."""
    config, broadcasts = trace.run.config, find_broadcast_lies(trace)
    found: dict[tuple[int, int], Episode] = {}

    def episode_of(state: NodeState, about: object) -> Episode:
        number, empty = _episode_of(config, state, about)
        return found.setdefault((empty.sample * config.uses_evidence, number), empty)

    for step, taken in zip(steps, executed, strict=True):
        if step.needed:
            node, event = step.node % config.nodes, taken.delivery.event
            if event in broadcasts and taken.after == taken.before and trace.breach is not None:
                continue  # The lie belongs to the view in which it has an effect.
            about = getattr(event, "message", event)
            episode = episode_of(taken.before, about)
            _add(episode, taken, config)
            if isinstance(event, Received) and step.byzantine is not None:
                receivers = trace.run.honest if event in broadcasts else (node,)
                episode.lies += [(step.byzantine, to, event.message) for to in receivers]
            for state, output in _place_outputs(config, taken):
                if isinstance(output, Send):
                    episode_of(state, output.message).sent.setdefault(node, []).append(
                        output.message
                    )
                elif isinstance(output, Decided | Rejected | Conflicted | Undecided):
                    episode = episode_of(state, about)
                    episode.results.setdefault(node, []).append(output)
                    if not config.uses_evidence:
                        episode.samples.setdefault(node, state.sample)
    for episode in found.values():
        # Of two groups of the same size, the primary's stands for the view.
        samples = sorted(episode.samples.items(), key=lambda pair: pair[0] != episode.leader)
        for sample, _ in Counter(sample for _, sample in samples).most_common(1):
            episode.sample = sample
    for miscount in miscounts(trace, executed, steps):
        if isinstance(miscount.message, Commit | Decision):
            if view := found.get((0, miscount.message.view)):
                view.miscounted[miscount.sender] = miscount
    return [found[key] for key in sorted(found)]


def _place_outputs(config: Config, taken: ExecutedStep) -> Iterator[tuple[NodeState, Output]]:
    """Yield each output, with a state in the view and sample under which it is shown."""
    state = taken.before
    # The conflict samples that a view decides come before its own, so the last sample counts.
    ended = {
        one.view: state._replace(view=one.view, sample=one.sample)
        for one in taken.outputs
        if isinstance(one, Decided | Rejected) and not config.uses_evidence
    }
    for output in taken.outputs:
        if isinstance(output, Decided | Rejected):
            state = ended.get(output.view, state)
        elif isinstance(output, Send) and isinstance(output.message, LABEL_MESSAGES):
            state = ended.get(view_of(output.message), state)
        yield state, output


def _episode_of(config: Config, state: NodeState, about: object) -> tuple[int, Episode]:
    """Return the episode of the event or message ``about``, at a node in ``state``."""
    if config.has_ballots:
        sample = getattr(about, "sample", state.sample)
        ballot = getattr(about, "ballot", state.ballots.ballot if sample == state.sample else 0)
        leader = config.leader(sample, ballot)
        return ballot, Episode(sample, f"ballot {ballot}", "leader", leader)
    if config.has_broadcast:
        return 0, Episode(state.sample, "", "", None)
    primary = config.primary(state.view)
    episode = Episode(state.sample, f"view {state.view}", "primary", primary, view=state.view)
    return state.view, episode


def _add(episode: Episode, taken: ExecutedStep, config: Config) -> None:
    node, event = taken.delivery.node % config.nodes, taken.delivery.event
    if not config.uses_evidence:
        episode.samples.setdefault(node, taken.before.sample)
    if (quorum := quorum_of(config, taken)) is not None and quorum.decision.view == episode.view:
        episode.quorums[node] = quorum.senders
    if isinstance(event, Received):
        episode.received.setdefault(node, []).append(event.message)
    elif isinstance(event, Crash):
        episode.crashed.append(node)
    for output in taken.outputs:
        if isinstance(output, Settled):
            episode.settled[node] = output.evidence
        elif isinstance(output, Send) and isinstance(output.message, DecisionProof):
            episode.quorums[node] = nodes_of(output.message.signers)


def other_view_in_words(message: Message, view: int | None) -> str:
    """Return such as `` for view 3`` for a proposal of another view than ``view``, else nothing."""
    if isinstance(message, PrePrepare) and view not in (None, message.view):
        return f" for view {message.view}"
    return ""


def message_label(message: Message, view: int | None = None) -> tuple[str, str]:
    """Return a message in a few words, such as ``prepare A``, and its content alone.

    ``view`` is the view under which the message is shown.
    """
    if isinstance(message, ViewChange):
        return "view-change", "vote against the primary"
    kind = name_in_words(type(message))
    if isinstance(message, BallotChange):  # Its summary would only repeat the kind.
        return f"{kind} {'with' if message.lock else 'without'} a lock", kind
    says = " ".join(message_in_short(message)).removeprefix("evidence ")
    says = says.replace(" with final decision ", ", final ")
    return f"{kind} {says}{other_view_in_words(message, view)}", says


def sentences(trace: Trace, story: Sequence[Episode]) -> Iterator[str]:
    """Yield a sentence for each episode: who led, what liars sent to whom, and what followed."""
    has_samples = len(trace.run.predicted) > 1
    for episode in story:
        place = [episode.name] if episode.name else []
        if has_samples or not place:
            place.insert(0, f"sample {episode.sample}")
        if episode.leader is not None:
            fault = "" if episode.leader in trace.run.honest else f" ({trace.run.fault.adjective})"
            place.append(f"{episode.role} {episode.leader}{fault}")
        if len(evidence := evidence_of(episode)) == 1:
            place.append(f"evidence {evidence_in_words(evidence[0])}")
        clauses = [*_elsewhere(episode), *_lies(episode)]
        clauses += _results(episode, trace.run.config, has_samples=has_samples)
        if episode.crashed:
            clauses.append(f"{node_names(sorted(episode.crashed))} crashed")
        heading = ", ".join(place)
        yield f"{heading[0].upper()}{heading[1:]}: {'; '.join(clauses) or 'nodes waited'}."


def evidence_of(episode: Episode) -> list[Evidence]:
    """Return the different evidence in the messages of an episode."""
    messages = (
        one for some in (*episode.received.values(), *episode.sent.values()) for one in some
    )
    return list(dict.fromkeys(one.evidence for one in messages if hasattr(one, "evidence")))


def _named(message: Message, episode: Episode) -> str:
    """Return a message in a few words; without its evidence, if the episode has no other."""
    if hasattr(message, "evidence") and len(evidence_of(episode)) == 1:
        return name_in_words(type(message))
    return message_label(message, episode.view)[0]


def _elsewhere(episode: Episode) -> Iterator[str]:
    places = {node: episode.elsewhere(node) for node in sorted(episode.samples)}
    for place, nodes in _keys_by_value(places).items():
        if place:
            yield f"{node_names(nodes)} {'was' if len(nodes) == 1 else 'were'} {place}"


def _lies(episode: Episode) -> Iterator[str]:
    """Yield what the liars sent; liars that sent the same to the same nodes share a clause."""
    receivers: dict[tuple[int, str], set[int]] = {}
    for liar, receiver, message in episode.lies:
        receivers.setdefault((liar, _named(message, episode)), set()).add(receiver)
    sent: dict[int, str] = {}
    for liar in sorted({liar for liar, _ in receivers}):
        own = {what: node_names(sorted(to)) for (by, what), to in receivers.items() if by == liar}
        parts = [f"{joined(what)} to {to}" for to, what in _keys_by_value(own).items()]
        sent[liar] = ", ".join(parts)
    for what, liars in _keys_by_value(sent).items():
        yield f"{node_names(liars)} sent {what}"


def _results(episode: Episode, config: Config, *, has_samples: bool) -> Iterator[str]:
    did: dict[int, str] = {}
    # If the view did not end, the reader wants to know how far it got.
    unfinished = episode.miscounted.keys() if episode.results else episode.sent.keys()
    for node in sorted((unfinished & episode.sent.keys()) - episode.results.keys()):
        # A node hands in its prediction again whenever it leaves a ballot.
        sent = episode.sent[node]
        message = ([one for one in sent if not isinstance(one, SignedPrediction)] or sent)[-1]
        did[node] = f"last sent {_named(message, episode)}"
        if node in episode.miscounted:
            did[node] += f" (counted towards sample {episode.miscounted[node].counted_for})"
    for node, outputs in episode.results.items():
        # The repaired protocols only compute their views from the evidence.
        shown = [one for one in outputs if not (config.uses_evidence and isinstance(one, Rejected))]
        has_resolved = any(is_resolution(one, episode, node) for one in shown)
        results = [_result(one, has_samples=has_samples or has_resolved) for one in shown]
        if node in episode.quorums and results:
            quorum = node_names(episode.quorums[node])
            results[find_last_decision(shown)] += f" on the commits of {quorum}"
        did[node] = ", and then ".join(results) if has_resolved else joined(results)
    for what, nodes in _keys_by_value(did).items():
        yield f"{node_names(sorted(nodes))} {what}"


def find_last_decision(results: Sequence[Output]) -> int:
    """Return the index of the result that an episode's quorum has led to."""
    decisions = (index for index, one in enumerate(results) if isinstance(one, Decided))
    return max(decisions, default=len(results) - 1)


def is_resolution(output: Output, episode: Episode, node: int) -> bool:
    """Return whether ``output`` decides an earlier conflict sample, before the node's own."""
    if not isinstance(output, Decided) or episode.role != "primary":
        return False
    return output.rule in _RULES and output.sample != episode.samples[node]


def _result(output: Output, *, has_samples: bool) -> str:
    match output:
        case Decided(sample, label, _, rule):
            which = f" for sample {sample}" if has_samples else ""
            return f"decided {letter(label)}{which}{_RULES.get(rule, '')}"
        case Rejected():
            return "rejected the primary"
        case Undecided(sample=sample):
            return f"left sample {sample} undecided"
    return "declared a conflict"


def _keys_by_value(texts: Mapping[_Key, str]) -> dict[str, list[_Key]]:
    grouped: dict[str, list[_Key]] = {}
    for key, text in texts.items():
        grouped.setdefault(text, []).append(key)
    return grouped
