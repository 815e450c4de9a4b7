"""Check the outcomes of all evidence for all instances at once, by counting votes.

The conformance check has shown that an outcome depends only on how often each label occurs, except
for who wins a tie (:mod:`..conformance.outcome`).  So a sample does not depend on the earlier ones
if every tied label may win.  That allows more than can happen, so a property that fails here is
left to :mod:`.engine` (``docs/design/search-of-evidence.md``).
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache, partial
from itertools import combinations_with_replacement, product

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance, Pattern
from poqi_checker.poqi_protocol.adversary.byzantine import accepted_forgeries
from poqi_checker.poqi_protocol.assumptions.symmetry import ignores_order_of_nodes
from poqi_checker.poqi_protocol.conformance.check import has_other_outcome
from poqi_checker.poqi_protocol.conformance.outcome import allowed_results
from poqi_checker.poqi_protocol.results.vacuity import holds
from poqi_checker.poqi_protocol.results.verdicts import Finding, PropertyResult, Status
from poqi_checker.poqi_protocol.search_of_evidence.engine import holding_for_outcomes
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState, initial
from poqi_core.properties import EVERY_PROPERTY, Property
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome

type _Known = dict[tuple[int, int, tuple[Label, ...]], list[SampleOutcome]]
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
    if question.samples > 1 or question.safeguards.are_rules_edited:
        # A user's property may read the rewards, or count on a tie that no real run breaks so.
        # It also needs a symmetry of the nodes, whose test is not trusted for edited rules.
        properties = [entry for entry in properties if entry in built_in]
    if not properties or not _can_count(question):
        return {}
    if not (built_in.issuperset(properties) or ignores_order_of_nodes(config)):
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
            # A node that may crash signs one of the labels that a liar can, and a silent one none.
            signs = one.fault.forges or one.fault.crashes
            return outcomes(one.predicted[sample], one.answers if signs else (), sample, state.view)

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
    return question.config.orders_labels and not has_other_outcome(question.config)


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
            known[sample, view, labels] = list(
                _of_evidence(config, view, sample, evidence, shared is not None)
            )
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
    config: Config, view: int, sample: int, evidence: Evidence, with_any_rewards: bool
) -> Iterator[SampleOutcome]:
    """Yield the outcomes of ``evidence``, if it is large enough; else with the first rewards."""
    check_budget()
    if len(evidence) < config.nodes - config.faults:
        return
    if not with_any_rewards:
        yield compute_outcome(config, view, initial(config, 0).rewards, sample, evidence)
        return
    labels = [one.label for one in evidence if isinstance(one.label, int)]
    for facts, following in allowed_results(config, view, sample, labels):
        # Real rewards would multiply the records.  These still differ between samples.
        yield SampleOutcome(facts, (Fraction(sample),), following)
