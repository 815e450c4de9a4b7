"""Why a counterexample works, as far as its steps show it.

In the published protocol, each of these reasons gets a sentence:

- two quorums share no honest node;
- a node obeys its primary, without a quorum;
- a proposal of another view makes a node vote against its primary;
- one node rejects a view in which another decides;
- two nodes decide a conflict sample differently, each by itself;
- a message for one sample counts towards another;
- nodes wait for a proposal, or for a quorum, that never comes.

Obedience, such votes and mixed samples are named only if the violation ends under the reading
without them.  The repaired protocols have their reasons in :mod:`.evidence`.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, combinations
from typing import NamedTuple

from poqi_common.words import counted, joined
from poqi_core.bit_masks import nodes_of
from poqi_core.config import Config
from poqi_core.history import Entry
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Commit, Message, PrePrepare
from poqi_core.messages.prediction import Label, label_of
from poqi_core.node.counted_messages import senders
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import NodeState, awaited_sample, finished
from poqi_core.node.step_outputs import AppliedRule, Decided, DecisionRule, Rejected, Send
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_core.sameness import are_same
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.causes import causes
from poqi_traces.counterfactuals.conflicts import find_resolutions
from poqi_traces.counterfactuals.needed_rules import RuleTests
from poqi_traces.text.conflicts import why_resolved_apart
from poqi_traces.text.endless import why_endless
from poqi_traces.text.evidence import why_decided
from poqi_traces.text.steps import Step, name_in_words
from poqi_traces.text.words import letter, node_names
from poqi_traces.trace import Trace

_ABOUT_CONFLICTS = ("agreement", "total-order-strict")
"""The properties that different labels for a conflict sample violate."""

_ABOUT_VIEWS = ("view-consistency", "reward-consistency")
"""The properties that different outcomes of a view violate."""


class Quorum(NamedTuple):
    """The nodes on whose commits ``node`` has decided."""

    node: int
    decision: Decided
    senders: tuple[int, ...]


class Miscount(NamedTuple):
    """A message that was sent for the sample ``sent_for``, and took effect for ``counted_for``."""

    sender: int
    receiver: int
    message: Message
    sent_for: int
    counted_for: int


def quorum_of(config: Config, step: ExecutedStep) -> Quorum | None:
    """Return the commits on which a node decides in ``step``; None if it decides on none."""
    node, event = step.delivery.node % config.nodes, step.delivery.event
    for output in () if config.uses_evidence else step.outputs:
        if isinstance(output, Decided) and output.rule is DecisionRule.CONSENSUS:
            last = [(node, one.message) for one in step.outputs if isinstance(one, Send)]
            last += [(event.sender, event.message)] if isinstance(event, Received) else []
            mask = senders(step.before.log.commits, output.label, output.label)
            for sender, message in last:
                if isinstance(message, Commit) and label_of(message.final) == output.label:
                    mask |= 1 << sender % config.nodes
            # With ``decide=obey`` a validator follows the primary, and counts no commits.
            if mask.bit_count() >= config.quorum:
                return Quorum(node, output, nodes_of(mask))
    return None


def miscounts(
    trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step]
) -> list[Miscount]:
    """Return the messages behind the violation that counted towards another sample."""
    config, found = trace.run.config, []
    if config.uses_evidence or config.names_samples or len(trace.run.predicted) == 1:
        return []
    for step, taken, cause in zip(
        steps, executed, causes(executed, trace.run.network), strict=True
    ):
        event = taken.delivery.event
        if not (step.needed and isinstance(event, Received)) or cause.sending is None:
            continue
        sending = executed[cause.sending]
        begun = sending.delivery.event
        sent_for = begun.index if isinstance(begun, Sample) else sending.before.sample
        if sent_for != taken.before.sample and not are_same(taken.after, taken.before):
            sender, receiver = event.sender % config.nodes, step.node % config.nodes
            found.append(Miscount(sender, receiver, event.message, sent_for, taken.before.sample))
    return found


def explanation(trace: Trace, executed: Sequence[ExecutedStep], steps: Sequence[Step]) -> str:
    """Say why the violation is possible; the result is empty if none of the reasons applies."""
    if trace.breach is None:
        return ""
    if trace.run.loop is not None:
        return why_endless(trace, executed)
    needed = [taken for step, taken in zip(steps, executed, strict=True) if step.needed]
    involved = trace.breach.nodes
    own = [taken for taken in needed if taken.delivery.node in involved]
    if trace.run.config.uses_evidence:
        return _waiting(trace, executed) or why_decided(trace, needed)
    tests = RuleTests(trace, executed)
    votes = _votes_on_other_views(needed, tests)
    if conflict := _conflicts_apart(trace, own, tests):
        return f"{votes} {conflict}".lstrip()
    mixed = miscounts(trace, executed, steps)
    if mixed and not tests.is_ended_by({"name_sample": "yes"}):
        mixed = []
    # Nodes outside the violation can be those that stay behind with another sample.
    parted = chain(
        _rejections_of_decisions(trace, own, are_mixed=bool(mixed)),
        _rejections_of_decisions(trace, needed if mixed else (), are_mixed=True),
    )
    obedience = _obedience(own)
    reasons = [
        votes,
        _waiting(trace, executed),
        obedience if obedience and tests.is_ended_by({"decide": "commits"}) else "",
        next(_quorums_apart(trace, own), ""),
        next(parted, ""),
        _samples_mixed(mixed, involved),
    ]
    return " ".join(filter(None, reasons))


def stuck_nodes(trace: Trace) -> dict[int, NodeState]:
    """Return the last states of the nodes that wait forever; empty if the run is not stuck."""
    breach, last = trace.breach, trace.snapshots[-1].nodes
    if breach is None or breach.property != "termination" or trace.unknown_settings:
        return {}
    return {
        node: last[node]
        for node in breach.nodes
        if node in last and not _has_moved_on(trace.run, last[node])
    }


def _has_moved_on(run: Run, state: NodeState) -> bool:
    if run.excerpt is None:
        return finished(run.config, state)
    # An excerpt has no last sample, and what a node waits for in a later one is no cause.
    return state.sample > run.excerpt.sample or awaited_sample(state) is not None


def _waiting(trace: Trace, steps: Sequence[ExecutedStep]) -> str:
    """Say what the nodes of a stuck run wait for, if they all are in one view or ballot."""
    config, states = trace.run.config, list(stuck_nodes(trace).values())
    if len({(one.sample, one.view, one.ballots.ballot) for one in states}) != 1:
        return ""
    first, waiting = states[0], node_names([one.node for one in states]).capitalize()
    if config.has_ballots:
        leader = leader_of(config, first, first.ballots.ballot)
        role = f"leader of ballot {first.ballots.ballot}"
        has_heard = any(one.ballots.candidate is not None for one in states)
    else:
        leader, role = config.primary(first.view), f"primary of view {first.view}"
        has_heard = any(one.log.heard for one in states)
    timer = ", and no timer ends the wait" if config.readings.timeout == "none" else ""
    if not (has_heard or config.has_broadcast):
        if any(proposal.view == first.view for proposal, _ in _used_up(steps)):
            role += ", while in that view"
        return f"{waiting} got no proposal from node {leader}, the {role}{timer}."
    if config.uses_evidence:
        return ""
    against = counted(max(one.log.objectors.bit_count() for one in states), "vote")
    commits = max((one.senders.bit_count() for at in states for one in at.log.commits), default=0)
    return (
        f"In view {first.view}, no waiting node has more than {against} against the primary "
        f"({config.objections_needed} reject it) or {counted(commits, 'commit')} "
        f"({config.quorum} decide){timer}."
    )


def _used_up(steps: Sequence[ExecutedStep]) -> Iterator[tuple[PrePrepare, NodeState]]:
    """Yield each proposal that has caused a vote in another view, with the voter's state."""
    for step in steps:
        message = getattr(step.delivery.event, "message", None)
        if isinstance(message, PrePrepare) and AppliedRule(Clause.OTHER_VIEW) in step.outputs:
            yield message, step.before


def _votes_on_other_views(steps: Sequence[ExecutedStep], tests: RuleTests) -> str:
    """Say which proposals have caused votes in other views; empty if that is no reason."""
    votes = [*_used_up(steps)]
    if not votes or not tests.is_ended_by({"other_view": "ignore"}):
        return ""
    voters = node_names(sorted({state.node for _, state in votes}))
    named = _name_views({proposal.view for proposal, _ in votes})
    current = _name_views({state.view for _, state in votes})
    what = "A proposal" if len({proposal for proposal, _ in votes}) == 1 else "Proposals"
    return (
        f"{what} for {named} made {voters} vote against the primary in {current} "
        "(other_view = vote)."
    )


def _name_views(views: set[int]) -> str:
    return f"view{'s' * (len(views) > 1)} {joined([*map(str, sorted(views))])}"


def _obedience(steps: Sequence[ExecutedStep]) -> str:
    nodes = {step.delivery.node for step in steps if AppliedRule(Clause.OBEY) in step.outputs}
    who = node_names(sorted(nodes)).capitalize()
    return f"{who} obeyed the primary, and counted no commits (decide = obey)." if nodes else ""


def _quorums(trace: Trace, steps: Sequence[ExecutedStep]) -> list[Quorum]:
    return [quorum for step in steps if (quorum := quorum_of(trace.run.config, step))]


def _can_violate(trace: Trace, sample: int) -> bool:
    """Return whether the labels of ``sample`` can be what violates the property."""
    excerpt = trace.run.excerpt
    is_judged = excerpt is None or sample == excerpt.sample
    return is_judged and trace.violation.property != "termination"


def _quorums_apart(trace: Trace, steps: Sequence[ExecutedStep]) -> Iterator[str]:
    judged = (one for one in _quorums(trace, steps) if _can_violate(trace, one.decision.sample))
    for one, other in combinations(judged, 2):
        first, second = one.decision, other.decision
        shared = {*one.senders} & {*other.senders} & {*trace.run.honest}
        if first.view == second.view and first.label != second.label and not shared:
            both = (
                f"for {letter(each.decision.label)} ({node_names(each.senders)})"
                for each in sorted((one, other))
            )
            yield f"The quorums of commits {' and '.join(both)} share no honest node."


def _rejections_of_decisions(
    trace: Trace, steps: Sequence[ExecutedStep], *, are_mixed: bool
) -> Iterator[str]:
    """Yield the views with two outcomes that matter; all do if samples ``are_mixed`` later."""
    always_matters = are_mixed or trace.violation.property in _ABOUT_VIEWS
    histories = {step.delivery.node: step.record.history for step in steps}
    for node, decision, _ in _quorums(trace, steps):
        rejected = Rejected(decision.sample, decision.view)
        for other in (step.delivery.node for step in steps if rejected in step.outputs):
            has_caught_up = Entry(decision.sample, decision.label) in histories[other]
            if always_matters or (_can_violate(trace, decision.sample) and not has_caught_up):
                yield (
                    f"Node {node} decided in view {decision.view}, but node {other} rejected that "
                    "view without deciding."
                )


def _conflicts_apart(trace: Trace, steps: Sequence[ExecutedStep], tests: RuleTests) -> str:
    """Say why the conflict rule gave two labels in ``steps``; empty if that is no reason."""
    if trace.violation.property not in _ABOUT_CONFLICTS:
        return ""
    for one, other in combinations(find_resolutions(steps), 2):
        sample = one.sample
        if sample == other.sample and one.label != other.label and _can_violate(trace, sample):
            honest = (step for step in tests.whole_run if step.delivery.node in trace.run.honest)
            every = [own for own in find_resolutions(honest) if own.sample == sample]
            to_all = _broadcast_proposals(trace, steps, sample)
            return why_resolved_apart(trace.run, sample, every, trace.violation.nodes, to_all)
    return ""


def _broadcast_proposals(
    trace: Trace, steps: Sequence[ExecutedStep], sample: int
) -> set[tuple[int, Label]]:
    """Return ``(liar, label)`` for the broadcast proposals that nodes got during ``sample``."""
    events = {step.delivery.event for step in steps if step.before.sample == sample}
    lies = find_broadcast_lies(trace) & events
    return {(lie.sender, lie.message.label) for lie in lies if isinstance(lie.message, PrePrepare)}


def _samples_mixed(found: Sequence[Miscount], involved: Sequence[int]) -> str:
    """Describe the last miscounted message, if possible a commit to a node of the violation."""
    if not found:
        return ""
    last = max(
        reversed(found), key=lambda one: (isinstance(one.message, Commit), one.receiver in involved)
    )
    form, samples = type(last.message), (last.sent_for, last.counted_for)
    alike = sorted(
        {
            one.sender
            for one in found
            if (one.receiver, type(one.message), one.sent_for, one.counted_for)
            == (last.receiver, form, *samples)
        }
    )
    kind = name_in_words(form) + ("s" if len(alike) > 1 else "")
    return (
        f"Messages carry no sample number, so node {last.receiver} counted the {kind} of "
        f"{node_names(alike)} for sample {last.sent_for} towards sample {last.counted_for}."
    )
