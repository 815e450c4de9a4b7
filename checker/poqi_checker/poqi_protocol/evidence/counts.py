"""Check the outcomes of all evidence for all instances at once, by counting votes.

If the outcome does not depend on the order of the nodes, evidence is only how often each label
occurs in it.  If rewards only break ties, a sample does not depend on the earlier ones, provided
that every label may win a tie.  Both are tested on the code.  That allows more than can happen, so
a property that fails here is left to :mod:`.engine` (``docs/design/reductions.md``, section 9).
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache, partial
from itertools import combinations_with_replacement, product, repeat
from random import Random
from typing import TypeAlias

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance, Pattern
from poqi_checker.poqi_protocol.adversary.byzantine import accepted_forgeries
from poqi_checker.poqi_protocol.assumptions.sampling import LABELS
from poqi_checker.poqi_protocol.assumptions.symmetry import ignores_order_of_nodes
from poqi_checker.poqi_protocol.evidence.engine import holding_for_outcomes
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.poqi_protocol.results.vacuity import holds
from poqi_checker.poqi_protocol.results.verdicts import Finding, PropertyResult, Status
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import NodeState, initial
from poqi_core.properties import EVERY_PROPERTY, Property
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome

_TRIALS = 1_000
"""The number of random votes in which rewards must only break ties."""

_FAVOUR = 1_000
"""What the voters of a label get on top of their rewards, so that it wins a tie."""

_Known: TypeAlias = dict[tuple[int, int, tuple[Label, ...]], list[SampleOutcome]]
"""``(sample, view, the sorted labels of some evidence)`` -> its outcomes; none if it is invalid."""


def holding_by_counts(
    question: Question, properties: Sequence[Property]
) -> dict[Property, PropertyResult]:
    """Return those of ``properties`` that hold whatever evidence the honest nodes agree on.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    config = question.config
    built_in = {entry.for_protocol(config) for entry in EVERY_PROPERTY}
    if question.samples > 1:
        # A user's property may read the rewards, or count on a tie that no real run breaks so.
        properties = [entry for entry in properties if entry in built_in]
    if not properties or not _can_count(question):
        return {}
    findings: dict[Property, dict[Instance, Finding]] = {entry: {} for entry in properties}
    # A user's property may ask which node got which reward, so each pattern then has its own.
    shared: _Known | None = {} if built_in.issuperset(properties) else None
    outcomes = cache(partial(_outcomes, config, shared))
    refused = set[object]()
    for instance in _merged(question):
        for sample in range(question.samples):
            # What liars can forge depends only on their labels and on the earlier samples.
            means = instance.answers, instance.predicted[:sample]
            if means not in refused and accepted_forgeries(instance, sample):
                return {}
            refused.add(means)

        def of_sample(
            state: NodeState, sample: int, one: Instance = instance
        ) -> Sequence[SampleOutcome]:
            return outcomes(one.predicted[sample], one.answers, sample, state.view)

        asked = [entry for entry in findings if entry.premise(instance.predicted_by_honest)]
        holding = holding_for_outcomes(instance, asked, of_sample)
        for entry in list(findings):
            if entry in asked and entry.name not in holding:
                del findings[entry]
            else:
                findings[entry][instance] = holding.get(entry.name, Status.VACUOUS)
    return {entry: holds(entry, found) for entry, found in findings.items()}


def _can_count(question: Question) -> bool:
    if question.predictions is None:
        if question.sorted_patterns_count**question.samples > MOST_INSTANCES:
            return False
    config = question.config
    return ignores_order_of_nodes(config) and (question.samples == 1 or _only_breaks_ties(config))


def _merged(question: Question) -> Iterator[Instance]:
    """Yield one instance for all that have the same numbers of each prediction in each sample."""
    if question.predictions is not None:
        return iter([question.instance(question.predictions)])
    return map(question.instance, product(question.sorted_patterns(), repeat=question.samples))


def _outcomes(
    config: Config,
    shared: _Known | None,
    row: Pattern,
    answers: Sequence[Label],
    sample: int,
    view: int,
) -> Sequence[SampleOutcome]:
    """Return the outcomes of all evidence for the predictions ``row``, with any rewards."""
    known, found = {} if shared is None else shared, dict[SampleOutcome, None]()
    seen = set()
    for votes in _votes_by_counts(config, row, answers):
        labels = tuple(sorted(votes.values()))
        if shared is None or (sample, view, labels) not in known:
            evidence = tuple(SignedPrediction(node, sample, votes[node]) for node in sorted(votes))
            known[sample, view, labels] = list(_of_evidence(config, view, sample, evidence))
        elif labels in seen:
            continue
        seen.add(labels)
        found |= dict.fromkeys(known[sample, view, labels])
    return tuple(found)


def _votes_by_counts(
    config: Config, row: Pattern, answers: Sequence[Label]
) -> Iterator[dict[int, Label]]:
    """Yield the votes of some nodes, with every number of each honest label and of each lie."""
    liars = [node for node, own in enumerate(row) if own is None]
    groups = [
        [(node, label) for node, own in enumerate(row) if own == label]
        for label in dict.fromkeys(row)
        if label is not None
    ]
    # The broadcast has every honest prediction.
    sizes = [range(len(group) if config.has_broadcast else 0, len(group) + 1) for group in groups]
    for present in product(*sizes):
        check_budget()
        honest = dict(
            vote for group, size in zip(groups, present, strict=True) for vote in group[:size]
        )
        for size in range(len(liars) + 1):
            for lies in combinations_with_replacement(answers, size):
                yield honest | dict(zip(liars, lies, strict=False))


def _of_evidence(
    config: Config, view: int, sample: int, evidence: Evidence
) -> Iterator[SampleOutcome]:
    """Yield the outcomes of ``evidence``, if it is valid."""
    check_budget()
    if is_valid_evidence(config, sample, evidence):
        for outcome in _with_any_rewards(config, view, sample, evidence):
            # Real rewards would multiply the records.  These still differ between samples.
            yield outcome if config.samples == 1 else outcome._replace(rewards=(Fraction(sample),))


def _with_any_rewards(
    config: Config, view: int, sample: int, evidence: Evidence
) -> Iterator[SampleOutcome]:
    """Yield the outcome with the first rewards; in later samples also with each tie broken."""
    first = initial(config, 0).rewards
    yield compute_outcome(config, view, first, sample, evidence)
    votes = Counter(signed.label for signed in evidence if signed.label != ABSTAINS)
    tied = [label for label, count in votes.items() if count == max(votes.values())]
    for label in tied if sample and len(tied) > 1 else ():
        voters = {signed.node for signed in evidence if signed.label == label}
        rewards = tuple(one + _FAVOUR * (node in voters) for node, one in enumerate(first))
        yield compute_outcome(config, view, rewards, sample, evidence)


@cached_on_disk
def _only_breaks_ties(config: Config) -> bool:
    """Return whether random rewards give only outcomes that :func:`_with_any_rewards` lists."""
    random, nodes = Random(0), range(config.nodes)
    for _ in range(_TRIALS):
        check_budget()
        sample, view = random.randrange(1, config.samples or 2), random.randrange(2 * config.nodes)
        present = sorted(random.sample(nodes, config.nodes - random.randint(0, config.faults)))
        odds = [random.random() ** 2 for _ in range(random.randint(2, LABELS) + 1)]
        said = random.choices(range(ABSTAINS, len(odds) - 1), odds, k=len(present))
        evidence = tuple(map(SignedPrediction, present, repeat(sample), said))
        most = random.choice((2, sample + 1, 100))
        rewards = tuple(Fraction(random.randint(1, most)) for _ in nodes)
        found = compute_outcome(config, view, rewards, sample, evidence)
        listed = _with_any_rewards(config, view, sample, evidence)
        if (found.facts, found.view) not in [(one.facts, one.view) for one in listed]:
            return False
    return True
