"""Compute the label and the rewards from evidence, in the repaired protocols.

Evidence is a set of signed predictions on which all nodes agree.  All nodes begin a sample with the
same view and the same rewards, so they compute the same outcome from the evidence, by the rule that
``--reading outcome`` names:

- ``plurality``: the label with most votes is decided (:mod:`.plurality`), and its voters earn a
  reward.  A tie, or a sample on which no label has enough support, is a conflict sample and changes
  no reward.  Each sample takes one view.
- ``vote``: the rules of the paper.  If half of the nodes disagree with the primary's label, the
  primary is rejected (section III.1).  Otherwise its label is decided (III.2).  If every primary is
  rejected, the experts or the most honest node decide (III.3).
- ``median``: labels encode numbers, and their median is decided (:mod:`.median`).  View and rewards
  stay as they are.

Evidence can be about a batch of inputs.  Then the outcomes are computed one after another, as if
each input were a sample of its own.
"""

from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import cached_property
from itertools import chain
from typing import NamedTuple, TypeAlias

from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import ABSTAINS, Label, labels_of
from poqi_core.messages.valid_evidence import number_of_inputs
from poqi_core.node.node_in_step import Node, begin_sample
from poqi_core.node.rule_names import Clause
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Passed,
    Rejected,
    Settled,
    Undecided,
)
from poqi_core.protocols.median import median_label
from poqi_core.protocols.plurality import plurality
from poqi_core.protocols.rules import (
    EARNED,
    PARTS,
    are_experts,
    halved,
    in_parts,
    most_honest,
    most_qualified,
)

Fact: TypeAlias = Decided | Rejected | Passed | Conflicted | Undecided
"""An output of a step that says how a view ended, or how a sample was decided."""


class SampleOutcome(NamedTuple):
    """The outcome of a sample, or of all samples in a batch.

    Attributes:
        facts: how each view ended, and how each sample was decided, in order.
        rewards: the reward of each node after the sample.
        view: the view in which the next sample begins.
    """

    facts: tuple[Fact, ...]
    rewards: tuple[Fraction, ...]
    view: int


def compute_outcome(
    config: Config, view: int, rewards: tuple[Fraction, ...], sample: int, evidence: Evidence
) -> SampleOutcome:
    """Compute the outcome of a sample, or of all samples in a batch.

    ``view`` and ``rewards`` are the values at the start of the sample.  For a batch, ``sample`` is
    the number of its first input.
    """
    nodes = [signed.node for signed in evidence]
    answers = zip(*(labels_of(signed.label) for signed in evidence), strict=True)
    inputs = enumerate(answers if evidence else [()], sample)
    if config.decides_numbers:
        medians = tuple(_decide_median(config, view, number, labels) for number, labels in inputs)
        return SampleOutcome(medians, rewards, view)
    before = [in_parts(reward) for reward in rewards]
    parts = before.copy()
    decide = _decide_by_plurality if config.counts_votes else _decide_by_views
    facts, view = decide(config, view, parts, nodes, inputs)
    after = (
        reward if part == known else Fraction(part, PARTS)
        for reward, part, known in zip(rewards, parts, before, strict=True)
    )
    return SampleOutcome(tuple(facts), tuple(after), view)


_Inputs: TypeAlias = Iterable[tuple[int, tuple[Label, ...]]]
"""For each input its sample number, and the labels of the nodes in the evidence."""


def _decide_by_plurality(
    config: Config, view: int, parts: list[int], nodes: Sequence[int], inputs: _Inputs
) -> tuple[list[Fact], int]:
    """Return the facts and the next view; update the rewards, in fixed point, in ``parts``."""
    support = config.support(len(nodes))
    # Without a tie, rewards do not matter: inputs with the same labels share winner and voters.
    clear: dict[tuple[Label, ...], tuple[Label, list[int]]] = {}
    facts: list[Fact] = []
    make, earned, consensus = tuple.__new__, EARNED * PARTS, DecisionRule.CONSENSUS
    for number, labels in inputs:
        known = clear.get(labels)
        if known is None:
            winner = plurality(labels, support, [parts[node] for node in nodes])
            if winner is None:
                facts += Conflicted(number, view), Undecided(number, agreed=True)
            elif winner.is_tie:
                decided = Decided(number, winner.label, view, DecisionRule.TIE_BREAK)
                facts += Conflicted(number, view), decided
            else:
                voters = [
                    node for node, own in zip(nodes, labels, strict=True) if own == winner.label
                ]
                known = clear[labels] = winner.label, voters
        if known is not None:
            for node in known[1]:
                parts[node] += earned
            facts.append(make(Decided, (number, known[0], view, consensus)))
        view += 1
    return facts, view


def _decide_by_views(
    config: Config, view: int, parts: list[int], nodes: Sequence[int], inputs: _Inputs
) -> tuple[list[Fact], int]:
    """Return the facts and the next view; update the rewards, in fixed point, in ``parts``."""
    polls: dict[tuple[Label, ...], _Poll] = {}  # Inputs with the same labels share a poll.
    facts: list[Fact] = []
    # Hot loop, as a batch can have thousands of inputs: hoist attribute lookups, and bypass the
    # named tuple's constructor, which takes twice as long as ``tuple.__new__``.
    primary_of, make = config.primary, tuple.__new__
    earned, consensus = EARNED * PARTS, DecisionRule.CONSENSUS
    for number, labels in inputs:
        poll = polls.get(labels)
        if poll is None:
            poll = polls[labels] = _Poll(config, nodes, labels)
        opened = view
        while (end := poll[primary := primary_of(view)]) is not Decided:
            if end is Rejected:
                parts[primary] = halved(parts[primary])
                facts.append(Rejected(number, view))
            else:
                facts.append(Passed(number, view))
            view += 1
            if view - opened == config.conflict_after:
                facts.append(Conflicted(number, view - 1))
                facts.append(_decide_conflict(config, view - 1, parts, number, poll))
                break
        else:
            parts[primary] += earned
            facts.append(make(Decided, (number, poll.labels[primary], view, consensus)))
            view += 1
    return facts, view


def _decide_median(
    config: Config, view: int, sample: int, labels: Sequence[Label]
) -> Decided | Undecided:
    """Decide the median of the numbers in ``labels``.

    The sample stays undecided unless ``config.support`` or more numbers lie on each side of the
    median.  A number that equals the median counts on both sides.
    """
    median = median_label(labels, config.support(len(labels)))
    if median is None:
        return Undecided(sample, agreed=True)
    return Decided(sample, median, view, DecisionRule.MEDIAN)


class _Poll(dict[int, type[Fact]]):
    """A lazy map from each possible primary to how its view would end, for one input.

    Each value is one of the classes ``Decided``, ``Rejected`` and ``Passed``.

    Attributes:
        labels: node number -> predicted label, omitting nodes that abstain.
    """

    def __init__(self, config: Config, nodes: Sequence[int], labels: tuple[Label, ...]) -> None:
        self.labels = dict(zip(nodes, labels, strict=True))
        if ABSTAINS in labels:
            self.labels = {node: label for node, label in self.labels.items() if label != ABSTAINS}
        self._config = config
        self._all_labels = labels

    def __missing__(self, primary: int) -> type[Fact]:
        end = self[primary] = self._judge(primary)
        return end

    def _judge(self, primary: int) -> type[Fact]:
        label = self.labels.get(primary)
        if label is None:
            return Passed
        if self._config.rejects(len(self.labels) - self._all_labels.count(label)):
            return Rejected
        return Decided if self._is_supported(label) else Passed

    def _is_supported(self, label: Label) -> bool:
        return self._all_labels.count(label) >= self._config.support(len(self._all_labels))

    @cached_property
    def supported(self) -> dict[Label, list[int]]:
        """Label -> the nodes that predict it, sorted by label.

        Labels that fewer than ``Config.support`` nodes predict are omitted.
        """
        return {
            label: [node for node, other in self.labels.items() if other == label]
            for label in sorted(set(self.labels.values()))
            if self._is_supported(label)
        }


def _decide_conflict(
    config: Config, view: int, rewards: Sequence[int], sample: int, poll: _Poll
) -> Decided | Undecided:
    """Decide a conflict sample (section III.3) among the labels that enough nodes predict."""
    if config.readings.conflict_rule == "group":
        labels = {node: label for label, nodes in poll.supported.items() for node in nodes}
        if (qualified := most_qualified(labels, rewards)) is not None:
            return Decided(sample, qualified, view, DecisionRule.EXPERTS)
    for label, supporters in poll.supported.items():
        if are_experts(supporters, rewards):
            return Decided(sample, label, view, DecisionRule.EXPERTS)
    decider = most_honest(chain.from_iterable(poll.supported.values()), rewards)
    if decider is None:
        return Undecided(sample, agreed=True)
    return Decided(sample, poll.labels[decider], view, DecisionRule.MOST_HONEST)


_CLAUSES = {
    Rejected: (Clause.REJECTION, Clause.PENALTY),
    Passed: (Clause.PASS,),
    Conflicted: (Clause.CONFLICT,),
}
_RULES = {
    DecisionRule.EXPERTS: Clause.EXPERTS,
    DecisionRule.MOST_HONEST: Clause.MOST_HONEST,
    DecisionRule.TIE_BREAK: Clause.TIE_BREAK,
}


def _clauses(config: Config, facts: Sequence[Fact]) -> Iterator[Clause]:
    """Yield each rule that led to ``facts``, once."""
    kinds = set(map(type, facts))
    for kind, clauses in _CLAUSES.items():
        if kind in kinds:
            yield from clauses
    accepted = Clause.PLURALITY if config.counts_votes else Clause.REWARD
    for rule, clause in {DecisionRule.CONSENSUS: accepted, **_RULES}.items():
        if rule is DecisionRule.CONSENSUS or Conflicted in kinds:
            if any(isinstance(fact, Decided) and fact.rule is rule for fact in facts):
                yield clause


def settle(node: Node, evidence: Evidence) -> None:
    """Compute the outcome from the evidence on which all nodes agree, and begin the next sample."""
    config, state = node.config, node.state
    node.emit(Settled(state.sample, evidence))
    node.applies(Clause.COMPUTE)
    outcome = compute_outcome(config, state.view, state.rewards, state.sample, evidence)
    for clause in [Clause.MEDIAN] if config.decides_numbers else _clauses(config, outcome.facts):
        node.applies(clause)
    node.outputs += outcome.facts
    node.applies(Clause.HISTORY)
    node.state = node.state._replace(rewards=outcome.rewards)
    begin_sample(node, config.next_sample(state.sample, number_of_inputs(evidence)), outcome.view)
