"""A long run as a short story: what happened in each view.

An *episode* is a view of the published protocol, a ballot of the repaired one, or a sample where
predictions are broadcast.  A step belongs to the episode that its node was in before the step,
or to the ballot that its message names.  A message that is sent, or kept for later, is listed under
its own view; under any other, it names its view.  If kept messages take a node through several
views in one step, each view gets its own results.  A view is one episode even if nodes are at
different samples in it, since their messages then affect each other in both directions.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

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
    Relay,
    ViewChange,
    view_of,
)
from poqi_core.node.state import NodeState, finished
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
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.sameness import are_same
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.text.crashes import CutMessage, find_crashes
from poqi_traces.text.explanation import Miscount, miscounts, quorum_of
from poqi_traces.text.steps import Step, message_in_short, name_in_words
from poqi_traces.trace import Trace

CONFLICT_RULES = {
    DecisionRule.EXPERTS: " by the experts' rule",
    DecisionRule.MOST_HONEST: " by the most honest rule",
    DecisionRule.TIE_BREAK: " by a tie-break",
}
"""The rules that decide a conflict sample, with the words that follow such a decision."""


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
        addressed: as ``lies``, for nodes that can crash: their messages with all recipients.
        crashed: the nodes that crashed.
        cut: node -> the messages that its crash has cut short.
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
    addressed: list[tuple[int, int, Message]] = field(default_factory=list)
    cut: dict[int, Sequence[CutMessage]] = field(default_factory=dict)

    def elsewhere(self, node: int) -> str:
        """Say at which other sample than the episode's a node is; empty if at none."""
        own = self.samples.get(node, self.sample)
        if own == self.sample:
            return ""
        return f"{'still' if own < self.sample else 'already'} at sample {own}"


type _Place = tuple[int, int]
"""What orders episodes: the sample and the ballot; in the published protocol, 0 and the view."""

type _Story = dict[_Place, Episode]


def episodes(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step]
) -> list[Episode]:
    """Group the steps that the violation needs into episodes, each after those that lead to it."""
    config, broadcasts = trace.run.config, find_broadcast_lies(trace)
    found: _Story = {}

    def episode_of(state: NodeState, about: object) -> Episode:
        return found.setdefault(*_episode_of(config, state, about))

    for step, taken in zip(steps, executed, strict=True):
        if step.needed:
            node, event = step.node % config.nodes, taken.delivery.event
            if isinstance(event, Crash):
                continue
            if (
                event in broadcasts
                and are_same(taken.after, taken.before)
                and trace.breach is not None
            ):
                continue  # The lie belongs to the view in which it has an effect.
            about = getattr(event, "message", event)
            episode = episode_of(taken.before, about)
            _add(episode, taken, config)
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
    if trace.run.fault.crashes:
        _add_crashes(trace, executed, steps, found)
    else:
        _add_lies(trace, executed, steps, found)
    _add_last_messages(config, executed, found)
    _correct_leaders(config, executed, found)
    for episode in found.values():
        episode.sample = _find_usual_sample(episode)
    for miscount in miscounts(trace, executed, steps):
        if isinstance(miscount.message, Commit | Decision):
            if view := found.get((0, miscount.message.view)):
                view.miscounted[miscount.sender] = miscount
    return [found[key] for key in sorted(found)]


def _find_usual_sample(episode: Episode) -> int:
    """Return the sample of most nodes; of two groups of the same size, that of the primary."""
    samples = sorted(episode.samples.items(), key=lambda pair: pair[0] != episode.leader)
    counts = Counter(sample for _, sample in samples)
    return max(counts, key=counts.__getitem__, default=episode.sample)


def _add_lies(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step], story: _Story
) -> None:
    """Add each lie that the violation needs somewhere, with all nodes that it has reached."""
    config, broadcasts = trace.run.config, find_broadcast_lies(trace)
    needed: list[tuple[_Place, int, int, Message]] = []
    others = needed.copy()
    for step, taken in zip(steps, executed, strict=True):
        event = taken.delivery.event
        if not isinstance(event, Received) or step.byzantine is None:
            continue
        place, _ = _episode_of(config, taken.before, event.message)
        if isinstance(event.message, LABEL_MESSAGES) and not config.uses_evidence:
            own = 0, view_of(event.message)
            # A node that neither keeps nor ignores a message of another view acts on it here.
            if own in story and (event in taken.after.early or are_same(taken.after, taken.before)):
                place = own
        is_idle = (
            event in broadcasts and are_same(taken.after, taken.before) and trace.breach is not None
        )
        receivers = trace.run.honest if event in broadcasts else (step.node % config.nodes,)
        lies = needed if step.needed and not is_idle else others
        lies += [(place, step.byzantine, to, event.message) for to in receivers]
    # Lies that differ only in what the summary leaves out, such as a reward, are one to the reader.
    told = {(place, liar, message_label(message)) for place, liar, _, message in needed}
    for place, liar, receiver, message in (*needed, *others):
        if (place, liar, message_label(message)) in told:
            story[place].lies.append((liar, receiver, message))


def _add_crashes(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step], story: _Story
) -> None:
    """Add each crash, and the needed messages that faulty nodes have sent whole."""
    config = trace.run.config
    whole = {
        taken.delivery.event
        for step, taken in zip(steps, executed, strict=True)
        if step.needed and step.byzantine is not None
    }
    for crash in find_crashes(trace.run, executed):
        whole -= {Received(crash.node, cut.message) for cut in crash.cut}
        state = executed[crash.step].before
        if crash.cut or not finished(config, state):
            state = state if crash.view is None else state._replace(view=crash.view)
            about = crash.cut[-1].message if crash.cut else None
            episode = story.setdefault(*_episode_of(config, state, about))
            episode.crashed.append(crash.node)
            episode.cut[crash.node] = crash.cut
    for taken in executed:
        node = taken.delivery.node
        for state, send in _place_outputs(config, taken):
            if isinstance(send, Send) and Received(node, send.message) in whole:
                episode = story.setdefault(*_episode_of(config, state, send.message))
                others = (to for to in send.recipients if to != node)
                episode.addressed += [(node, to, send.message) for to in others]


def _correct_leaders(config: Config, executed: Sequence[ExecutedStep], story: _Story) -> None:
    """Ask a node in each ballot's own sample for its leader; another may have other rewards."""
    in_sample = {taken.before.sample: taken.before for taken in executed}
    for (sample, ballot), episode in story.items():
        if config.has_ballots and sample in in_sample:
            episode.leader = leader_of(config, in_sample[sample], ballot)


def _add_last_messages(config: Config, executed: Sequence[ExecutedStep], story: _Story) -> None:
    """Complete the messages of a view that did not end, as its sentence names each node's last."""
    sent: dict[tuple[_Place, int], list[Message]] = {}
    for taken in executed:
        for state, send in _place_outputs(config, taken):
            if isinstance(send, Send):
                place, _ = _episode_of(config, state, send.message)
                sent.setdefault((place, taken.delivery.node % config.nodes), []).append(
                    send.message
                )
    for place, episode in story.items():
        if not episode.results:
            episode.sent = {node: sent[place, node] for node in episode.sent}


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
            view = view_of(output.message)
            entered = taken.after if taken.after.view == view else state._replace(view=view)
            yield ended.get(view, taken.before if taken.before.view == view else entered), output
            continue
        yield state, output


def _episode_of(config: Config, state: NodeState, about: object) -> tuple[_Place, Episode]:
    """Return the episode of the event or message ``about``, at a node in ``state``."""
    if config.has_ballots:
        sample = getattr(about, "sample", state.sample)
        ballot = getattr(about, "ballot", state.ballots.ballot if sample == state.sample else 0)
        leader = leader_of(config, state._replace(sample=sample), ballot)
        return (sample, ballot), Episode(sample, f"ballot {ballot}", "leader", leader)
    if config.has_broadcast:
        signed = about.prediction if isinstance(about, Relay) else about
        sample = getattr(signed, "sample", state.sample)
        return (sample, 0), Episode(sample, "", "", None)
    primary = config.primary(state.view)
    episode = Episode(state.sample, f"view {state.view}", "primary", primary, view=state.view)
    return (0, state.view), episode


def _add(episode: Episode, taken: ExecutedStep, config: Config) -> None:
    node, event = taken.delivery.node % config.nodes, taken.delivery.event
    if not config.uses_evidence:
        episode.samples.setdefault(node, taken.before.sample)
    if (quorum := quorum_of(config, taken)) is not None and quorum.decision.view == episode.view:
        episode.quorums[node] = quorum.senders
    if isinstance(event, Received):
        episode.received.setdefault(node, []).append(event.message)
    for output in taken.outputs:
        if isinstance(output, Settled):
            episode.settled[node] = output.evidence
        elif isinstance(output, Send) and isinstance(output.message, DecisionProof):
            episode.quorums[node] = nodes_of(output.message.signers)


def other_view_in_words(message: Message, view: int | None) -> str:
    """Return such as `` for view 3`` for a message of another view than ``view``, else nothing."""
    if isinstance(message, LABEL_MESSAGES) and view not in (None, view_of(message)):
        return f" for view {view_of(message)}"
    return ""


def message_label(message: Message, view: int | None = None) -> tuple[str, str]:
    """Return a message in a few words, such as ``prepare A``, and its content alone.

    ``view`` is the view under which the message is shown.
    """
    if isinstance(message, ViewChange):
        return f"view-change{other_view_in_words(message, view)}", "vote against the primary"
    kind = name_in_words(type(message))
    if isinstance(message, BallotChange):  # Its summary would only repeat the kind.
        return f"{kind} {'with' if message.lock else 'without'} a lock", kind
    says = " ".join(message_in_short(message)).removeprefix("evidence ")
    says = says.replace(" with final decision ", ", final ")
    return f"{kind} {says}{other_view_in_words(message, view)}", says


def evidence_of(episode: Episode) -> list[Evidence]:
    """Return the different evidence in the messages of an episode."""
    messages = (
        one for some in (*episode.received.values(), *episode.sent.values()) for one in some
    )
    return list(dict.fromkeys(one.evidence for one in messages if hasattr(one, "evidence")))


def find_last_decision(results: Sequence[Output]) -> int:
    """Return the index of the result that an episode's quorum has led to."""
    decisions = (index for index, one in enumerate(results) if isinstance(one, Decided))
    return max(decisions, default=len(results) - 1)


def is_resolution(output: Output, episode: Episode, node: int) -> bool:
    """Return whether ``output`` decides an earlier conflict sample, before the node's own."""
    if not isinstance(output, Decided) or episode.role != "primary":
        return False
    return output.rule in CONFLICT_RULES and output.sample != episode.samples[node]
