"""What ``compute_outcome`` may make of evidence, with any view and any rewards.

The results depend only on how often each label occurs, except that any tied label may win, or none.
Validity, unanimity and ``poqi certify`` rest on that.  It is said of the plurality and the median;
the paper's views (``outcome=vote``) depend on the order of the nodes, and are searched instead.
The inputs of a batch are decided one after the other.

An edited outcome may let another label win.  It is *total* if it still ends each sample and view
once, raises nothing, and returns the right types.  The executor reads this module.
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import pairwise
from typing import TypeGuard

from poqi_checker.poqi_protocol.conformance.invariant import Obligations
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import ABSTAINS, Batch, Label, LabelOrBatch
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Passed,
    Rejected,
    Undecided,
)
from poqi_core.protocols.outcome_from_evidence import Fact, compute_outcome
from poqi_traces.outcome_types import type_obligations


def _may_win(config: Config, labels: Sequence[Label], label: Label) -> bool:
    support = max(1, config.support(len(labels)))
    if config.decides_numbers:
        below = sum(ABSTAINS < vote <= label for vote in labels)
        return below >= support and sum(vote >= label for vote in labels) >= support
    votes = labels.count(label)
    leads = all(votes >= labels.count(rival) for rival in labels if rival != ABSTAINS)
    return label != ABSTAINS and votes >= support and leads


def _is_tied(config: Config, labels: Sequence[Label], label: Label) -> bool:
    rivals = (vote for vote in labels if vote not in (ABSTAINS, label))
    return config.counts_votes and any(
        labels.count(rival) >= labels.count(label) for rival in rivals
    )


def _may_stay_open(config: Config, labels: Sequence[Label]) -> bool:
    return all(
        _is_tied(config, labels, label) for label in labels if _may_win(config, labels, label)
    )


def _results(
    config: Config, view: int, sample: int, labels: Sequence[Label], label: Label | None
) -> tuple[tuple[Fact, ...], int]:
    """Return the facts and the next view if ``label`` is decided."""
    if label is None:
        last: Fact = Undecided(sample, agreed=True)
    elif config.decides_numbers:
        last = Decided(sample, label, view, DecisionRule.MEDIAN)
    elif _is_tied(config, labels, label):
        last = Decided(sample, label, view, DecisionRule.TIE_BREAK)
    else:
        return (Decided(sample, label, view, DecisionRule.CONSENSUS),), view + 1
    if config.decides_numbers:
        return (last,), view
    return (Conflicted(sample, view), last), view + 1


def allowed_results(
    config: Config, view: int, sample: int, labels: Sequence[Label]
) -> Iterator[tuple[tuple[Fact, ...], int]]:
    """Yield the facts and the next view of each outcome that :func:`outcome_obligations` allows."""
    for label in range(max(labels, default=0) + 1):
        if _may_win(config, labels, label):
            yield _results(config, view, sample, labels, label)
    if _may_stay_open(config, labels):
        yield _results(config, view, sample, labels, None)


def outcome_obligations(
    config: Config, view: int, rewards: tuple[Fraction, ...], sample: int, evidence: Evidence
) -> Obligations:
    """Call ``compute_outcome``, and yield what it must meet."""
    outcome = compute_outcome(config, view, rewards, sample, evidence)
    yield from type_obligations(config, outcome, sample + len(_labels_in(evidence[0].label)))
    decisions = [fact for fact in outcome.facts if isinstance(fact, Decided)]
    due: tuple[Fact, ...] = ()
    votes = zip(*[_labels_in(signed.label) for signed in evidence], strict=True)
    for number, labels in enumerate(votes, sample):
        label = next((decision.label for decision in decisions if decision.sample == number), None)
        if label is None:
            yield "decides no label though one wins", _may_stay_open(config, labels)
        else:
            wins = _may_win(config, labels, label)
            yield "decides a label that does not win, or lacks support", wins
        facts, view = _results(config, view, number, labels, label)
        due += facts
    is_right = outcome.facts == due and outcome.view == view
    yield "reports other results than those of its vote", is_right


def totality_obligations(
    config: Config, view: int, rewards: tuple[Fraction, ...], sample: int, evidence: Evidence
) -> Obligations:
    """Call ``compute_outcome``, and yield what it must meet whichever label it lets win."""
    outcome = compute_outcome(config, view, rewards, sample, evidence)
    inputs = [sample + number for number in range(len(_labels_in(evidence[0].label)))]
    yield from type_obligations(config, outcome, sample + len(inputs))
    ended = [fact.sample for fact in outcome.facts if _ends_sample(fact)]
    yield "does not end each sample exactly once", ended == inputs
    left = [view - 1, *(fact.view for fact in outcome.facts if _ends_view(fact)), outcome.view]
    yield "does not go on to a later view", all(one < other for one, other in pairwise(left))


def _ends_view(fact: Fact) -> TypeGuard[Decided | Rejected | Passed]:
    if isinstance(fact, Decided):
        return fact.rule is DecisionRule.CONSENSUS
    return isinstance(fact, Rejected | Passed)


def _ends_sample(fact: Fact) -> bool:
    return isinstance(fact, Decided) or (isinstance(fact, Undecided) and fact.agreed)


def _labels_in(answer: LabelOrBatch) -> tuple[Label, ...]:
    return answer.labels if isinstance(answer, Batch) else (answer,)
