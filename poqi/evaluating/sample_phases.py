"""The sentences on the views or ballots of one evaluated sample, and on the rule that decided it.

They have letters for labels, as the sentences of a trace do.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import chain, groupby
from typing import NamedTuple

from poqi.evaluating.sample_run import EvaluatedSample
from poqi_common.words import counted, first_of, joined
from poqi_core.bit_masks import nodes_of
from poqi_core.messages.events import Received, TimeOut
from poqi_core.messages.message_types import (
    DecisionProof,
    Evidence,
    Message,
    PrePrepare,
    Proposal,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import ABSTAINS, Label, labels_of
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Passed,
    Rejected,
    RewardsSoFar,
    Send,
    Settled,
    Undecided,
)
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.protocols.rules import most_honest
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.text.waiting import waits_for
from poqi_traces.text.words import evidence_in_words, letter, node_names, reward_in_words

_REJECTED = "rejected"
"""The end of a view that every honest node has rejected."""


def name_nodes(nodes: Sequence[int], singular: str = "", plural: str = "") -> str:
    """Name ascending nodes briefly, such as ``nodes 0-2, 5``, with the fitting verb if given."""
    spans = []
    for _, alike in groupby(enumerate(nodes), key=lambda pair: pair[1] - pair[0]):
        span = [str(node) for _, node in alike]
        spans += [f"{span[0]}-{span[-1]}"] if len(span) > 2 else span
    who = f"nodes {', '.join(spans)}" if len(spans) <= 8 else f"{len(nodes)} nodes"
    return (f"{node_names(nodes)} {singular}" if len(nodes) == 1 else f"{who} {plural}").rstrip()


def nodes_by_text(texts: Iterable[tuple[int, str]]) -> dict[str, list[int]]:
    """Group nodes by what is said of them."""
    grouped: dict[str, list[int]] = {}
    for node, text in sorted({*texts}):
        grouped.setdefault(text, []).append(node)
    return grouped


def describe_phases(sample: EvaluatedSample) -> list[tuple[str, list[str]]]:
    """Return a heading and a sentence for each view or ballot; then briefer forms of the same."""
    config = sample.run.config
    if config.has_broadcast:
        return [("Rounds", [_broadcast(sample)])]
    if config.has_ballots:
        return [("Ballots", [*_ballots(sample)])]
    views = {view: _view(sample, view) for view in _views(sample)}
    brief = []
    for is_rejected, alike in groupby(views, key=lambda view: views[view].endswith(_REJECTED)):
        first, *others = alike
        if is_rejected and others:
            brief.append(f"{first} to {others[-1]}: each primary is rejected")
        else:
            brief += [views[view] for view in (first, *others)]
    return [("Views", [*views.values()]), ("Views", brief)]


def _messages(steps: Sequence[ExecutedStep]) -> Iterator[tuple[ExecutedStep, Message]]:
    """Yield the messages that honest nodes have acted on or sent, each with its step."""
    for step in steps:
        if isinstance(step.delivery.event, Received):
            yield step, step.delivery.event.message
        yield from ((step, one.message) for one in step.outputs if isinstance(one, Send))


def _role(sample: EvaluatedSample, role: str, node: int) -> str:
    if node in sample.rules.crashed:
        return f"{role} {node} (crashed)"
    return f"{role} {node}" + ("" if node in sample.run.honest else " (liar)")


def _views(sample: EvaluatedSample) -> list[int]:
    """Return the views that a node has ended or stayed in, up to those of the sample."""
    views = {
        output.view
        for step in sample.steps
        for output in step.outputs
        if isinstance(output, Rejected) or _is_consensus(output)
        if isinstance(output, Rejected | Decided) and output.sample <= sample.number
    }
    return sorted(views.union(state.view for state in stuck_states(sample).values()))


def _is_consensus(output: object) -> bool:
    return isinstance(output, Decided) and output.rule is DecisionRule.CONSENSUS


def _view(sample: EvaluatedSample, view: int) -> str:
    """Say what the primary of a view proposes, which honest nodes object, and how the view ends."""
    honest, proposed, against = sample.run.honest, set[Label](), set[int]()
    # A message that came too early can have waited since before the run.
    waiting = (one.message for node in honest for one in sample.run.initial_state(node).early)
    for message in chain(waiting, (message for _, message in _messages(sample.steps))):
        if isinstance(message, PrePrepare) and message.view == view:
            proposed.add(message.label)
        elif isinstance(message, ViewChange) and view_of(message) == view:
            against |= {message.node}.intersection(honest)
    ends = [(node, "wait") for node, state in stuck_states(sample).items() if state.view == view]
    decisions = []
    for step in sample.steps:
        for output in step.outputs:
            if isinstance(output, Rejected) and output.view == view:
                ends.append((step.delivery.node, "reject"))
            elif isinstance(output, Decided) and _is_consensus(output) and output.view == view:
                decisions.append((step.delivery.node, output))
    samples = {sample.number, sample.run.start_sample, *(one.sample for _, one in decisions)}
    for node, decision in decisions:
        which = f" for {_name_sample(sample, decision.sample)}" if len(samples) > 1 else ""
        ends.append((node, f"decide {letter(decision.label)}{which}"))
    what = letter(*proposed) if len(proposed) == 1 else "different labels"
    primary = _role(sample, "primary", sample.run.config.primary(view))
    clauses = [f"{primary} proposes {what if proposed else 'nothing'}"]
    timed_out = {one.delivery.node for one in sample.steps if _is_time_out(one, view)}
    against -= timed_out
    clauses += [name_nodes(sorted(against), "objects", "object")] if against else []
    clauses += [name_nodes(sorted(timed_out), "times out", "time out")] if timed_out else []
    for end, nodes in nodes_by_text(ends).items():
        verb, space, rest = end.partition(" ")
        if len(nodes) == len(honest):
            clauses.append({"reject": _REJECTED, "wait": "deadlock"}.get(end, f"all {end}"))
        else:
            clauses.append(name_nodes(nodes, f"{verb}s{space}{rest}", end))
    return f"{view}: {'; '.join(clauses)}"


def _is_time_out(step: ExecutedStep, view: int) -> bool:
    event = step.delivery.event
    return isinstance(event, TimeOut) and event.view == view


def _name_sample(sample: EvaluatedSample, number: int) -> str:
    """Name a sample; one after the run has no name there, and need not even exist."""
    is_in_run = number < sample.run.start_sample + len(sample.found.inputs)
    return f"sample {number}" if is_in_run else "a later sample"


def _ballots(sample: EvaluatedSample) -> Iterator[str]:
    number, config = sample.number, sample.run.config
    proposed: dict[int, set[Evidence]] = {}
    deciders: dict[int, set[int]] = {}
    for step, message in _messages(sample.steps):
        if isinstance(message, Proposal) and message.sample == number:
            proposed.setdefault(message.ballot, set()).add(message.evidence)
        elif isinstance(message, DecisionProof) and message.sample == number:
            if any(isinstance(one, Settled) and one.sample == number for one in step.outputs):
                deciders.setdefault(message.ballot, set()).add(step.delivery.node)
    entered = (step.after.ballots.ballot for step in sample.steps if step.after.sample == number)
    states = (step.before for step in sample.steps if step.before.sample == number)
    state = next(states, initial(config, 0, sample=number))
    for ballot in range(max(0, *entered, *deciders) + 1):
        evidence, nodes = [*proposed.get(ballot, ())], sorted(deciders.get(ballot, ()))
        what = f"{len(evidence)} different sets of predictions" if evidence else "nothing"
        if len(evidence) == 1:
            what = counted(len(evidence[0]), "signed prediction")
        end = name_nodes(nodes, "accepts", "accept") if nodes else "no quorum of commits"
        if len(nodes) == len(sample.run.honest):
            end = "all accept"
        leader = _role(sample, "leader", leader_of(config, state, ballot))
        yield f"{ballot}: {leader} proposes {what}; {end}"


def _broadcast(sample: EvaluatedSample) -> str:
    rounds = counted(sample.run.config.broadcast_rounds, "round")
    twice = sorted(
        {one for step in sample.steps for one in nodes_of(step.after.broadcast.equivocators)}
    )
    left_out = name_nodes(twice, "signs two labels and is", "sign two labels and are")
    return f"Nodes relay each other's signed predictions for {rounds}" + (
        f"; {left_out} left out." if twice else "."
    )


def stuck_states(sample: EvaluatedSample) -> dict[int, NodeState]:
    """Return the last state of each node that gets no further with the sample."""
    last, done = {}, set[int]()
    for step in sample.steps:
        if step.after.sample == sample.number and not step.after.decided:
            last[step.delivery.node] = step.after
        for output in step.outputs:
            if (
                isinstance(output, Decided | Conflicted | Settled)
                and output.sample == sample.number
            ):
                done.add(step.delivery.node)
    # Edited rules can keep a node in the sample after its decision.
    return {node: state for node, state in last.items() if node not in done}


class _Reason(NamedTuple):
    """Why a node has its result.  Nodes share a sentence if only its figure differs.

    Attributes:
        text: the sentence, with ``{}`` in place of the figure if it has one.
    """

    text: str
    figure: Fraction | None = None


def describe_rules(sample: EvaluatedSample) -> Iterator[str]:
    """Yield by which rule and rewards the nodes have come to their results, or what they lack."""
    config, number, honest = sample.run.config, sample.number, sample.run.honest
    stuck = stuck_states(sample).items()
    said = [(node, _Reason(f"Waiting for {waits_for(config, state)}.")) for node, state in stuck]
    conflicted = set()
    for step in sample.steps:
        node = step.delivery.node
        for place, output in enumerate(step.outputs):
            if isinstance(output, Settled) and output.sample == number:
                said.append((node, _Reason(_from_evidence(sample, step, output.evidence))))
            elif config.uses_evidence or getattr(output, "sample", None) != number:
                continue
            elif isinstance(output, Conflicted):
                conflicted.add(node)
            elif isinstance(output, Decided):
                said.append((node, _decision(sample, step, place, output)))
    if conflicted:
        where = f" at {name_nodes(sorted(conflicted))}" * (len(conflicted) < len(honest))
        rule = "the experts if they hold 51 % of the rewards, else the most honest node"
        if config.readings.conflict_rule == "group":
            rule = "the group with most rewards"
        yield (
            f"This is a conflict sample{where}. With the next decision, it gets the label of "
            f"{rule}."
        )
    never = _Reason("No later decision gives it a label.")
    said += [(node, never) for node in conflicted if not sample.decisions[node]]
    for text, nodes in nodes_by_text((node, reason.text) for node, reason in said).items():
        figures = sorted(
            one.figure for _, one in said if one.text == text and one.figure is not None
        )
        ends = dict.fromkeys(map(reward_in_words, figures[:1] + figures[-1:]))
        sentence = text.replace("{}", " to ".join(ends))
        if len(nodes) < len(honest):
            sentence = f"{name_nodes(nodes).capitalize()}: {_in_lower_case(sentence)}"
        yield sentence


def _in_lower_case(sentence: str) -> str:
    return sentence[0].lower() + sentence[1:]


def _decision(sample: EvaluatedSample, step: ExecutedStep, place: int, decided: Decided) -> _Reason:
    """Say why a node of the published protocol makes the decision at ``place`` of its outputs."""
    config = sample.run.config
    if decided.rule is DecisionRule.CONSENSUS:
        how = f"Consensus on a quorum of {counted(config.quorum, 'commit')}"
        if config.readings.decide == "obey":
            how = "The primary decides, and the others obey"
        return _Reason(f"{how}; rewards play no part.")
    later = (one.rewards for one in step.outputs[place:] if isinstance(one, RewardsSoFar))
    heard = [one.labels for one in step.before.conflicts if one.sample == decided.sample]
    if not heard:  # The node has declared the conflict in this very step.
        return _Reason(f"The {decided.rule.value} rule gives {letter(decided.label)}.")
    labels = {node: label for node, label in enumerate(heard[0]) if label is not None}
    return _by_rewards(decided, labels, next(later, step.after.rewards))


def _by_rewards(
    decided: Decided, labels: Mapping[int, Label], rewards: Sequence[Fraction]
) -> _Reason:
    """Say how the rewards decide a conflict sample, among the nodes that have ``labels``."""
    label = letter(decided.label)
    voters = [node for node in labels if labels[node] == decided.label]
    if decided.rule is DecisionRule.EXPERTS:
        # Rounded down, as the share is compared with 51 %.
        share = 100 * sum(rewards[node] for node in voters) // (sum(rewards) or 1)
        text = f"The experts ({name_nodes(voters)}) hold {{}} %, and say {label}."
        return _Reason(text, Fraction(share))
    node = most_honest(voters, rewards)
    assert node is not None
    return _Reason(f"The most honest is node {node} (reward {{}}), with {label}.", rewards[node])


def _from_evidence(sample: EvaluatedSample, step: ExecutedStep, evidence: Evidence) -> str:
    """Say how a node computes its result from the ``evidence`` on which it settles in ``step``."""
    config, rewards = sample.run.config, step.before.rewards
    signed = {one.node: labels_of(one.label)[0] for one in evidence}
    labels = {node: label for node, label in signed.items() if label != ABSTAINS}
    support = counted(max(1, config.support(len(evidence))), "vote")
    facts = [
        one
        for one in step.outputs
        if isinstance(one, Decided | Undecided | Rejected | Passed) and one.sample == sample.number
    ]
    end, start = facts[-1], f"The evidence is {evidence_in_words(evidence)}."
    if not isinstance(end, Decided):
        return f"{start} No label has the {support} that it needs."
    votes = [*labels.values()].count(end.label)
    if end.rule is DecisionRule.TIE_BREAK:
        return f"{start} {_tie(sample, end.label, labels, rewards)}"
    if config.counts_votes:
        return (
            f"{start} Most votes win: {letter(end.label)} has {votes} (a label needs at least "
            f"{support}); rewards play no part."
        )
    if end.rule is not DecisionRule.CONSENSUS:
        text, figure = _by_rewards(end, labels, step.after.rewards)
        rule = text.replace("{}", reward_in_words(figure or Fraction()))
        among = f"the rewards decide among the labels with at least {support}"
        return f"{start} No primary's label wins, so {among}. {rule}"
    failed = [
        str(config.primary(one.view)) for one in facts[:-1] if isinstance(one, Rejected | Passed)
    ]
    after = f", after those of primaries {first_of(failed, 6)} have failed" if failed else ""
    if len(failed) == 1:
        after = f", after that of primary {failed[0]} has failed"
    return (
        f"{start} The label of primary {config.primary(end.view)} wins with "
        f"{counted(votes, 'vote')}{after}; rewards play no part."
    )


def _tie(
    sample: EvaluatedSample, winner: Label, labels: Mapping[int, Label], rewards: Sequence[Fraction]
) -> str:
    votes = [*labels.values()]
    held = {
        label: sum((rewards[node] for node in labels if labels[node] == label), Fraction())
        for label in sorted({*votes})
        if votes.count(label) == votes.count(winner)
    }
    if (tie := sample.tie) is not None:
        sums = joined([f"{score:.4g} for {letter(label)}" for label, score in tie.scores.items()])
        nodes = "also" if tie.label == winner else "instead"
        return (
            f"The count breaks the tie by the sum of the scores: {sums}. Nodes sign no scores; by "
            f"rewards they would {nodes} decide {letter(winner)}."
        )
    sums = joined([f"{reward_in_words(own)} for {letter(label)}" for label, own in held.items()])
    is_equal = [*held.values()].count(held[winner]) > 1
    last = ", and then the lowest class wins" if is_equal else ""
    return f"The voters' rewards break the tie: {sums}{last}."
