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
from poqi_core.messages.prediction import ABSTAINS, LabelOrBatch
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import NodeState, initial
from poqi_core.properties import EVERY_PROPERTY, Property
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome

_TRIALS = 1_000
"""The number of random votes in which rewards must only break ties."""

_FAVOUR = 1_000
"""What the voters of a label get on top of their rewards, so that it wins a tie."""


def holding_by_counts(
    question: Question, properties: Sequence[Property]
) -> dict[Property, PropertyResult]:
    """Return those of ``properties`` that hold whatever evidence the honest nodes agree on.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    config = question.config
    if question.samples > 1:
        # A user's property may read the rewards, or count on a tie that no real run breaks so.
        built_in = {entry.for_protocol(config) for entry in EVERY_PROPERTY}
        properties = [entry for entry in properties if entry in built_in]
    if not properties or not _can_count(question):
        return {}
    findings: dict[Property, dict[Instance, Finding]] = {entry: {} for entry in properties}
    outcomes = cache(partial(_outcomes, config))
    for instance in _merged(question):
        if any(accepted_forgeries(instance, sample) for sample in range(question.samples)):
            return {}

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
    config: Config, row: Pattern, answers: Sequence[LabelOrBatch], sample: int, view: int
) -> Sequence[SampleOutcome]:
    """Return the outcomes of all evidence for the predictions ``row``, with any rewards."""
    found: dict[SampleOutcome, None] = {}
    for evidence in _evidence_by_counts(config, row, answers, sample):
        for outcome in _with_any_rewards(config, view, sample, evidence):
            if config.samples != 1:
                # Real rewards would multiply the records.  These still differ between samples.
                outcome = outcome._replace(rewards=(Fraction(sample),))
            found[outcome] = None
    return tuple(found)


def _evidence_by_counts(
    config: Config, row: Pattern, answers: Sequence[LabelOrBatch], sample: int
) -> Iterator[Evidence]:
    """Yield valid evidence with every number of each honest label and of each lie."""
    liars = [node for node, own in enumerate(row) if own is None]
    groups = [
        [SignedPrediction(node, sample, label) for node, own in enumerate(row) if own == label]
        for label in dict.fromkeys(row)
        if label is not None
    ]
    # The broadcast has every honest prediction.
    sizes = [range(len(group) if config.has_broadcast else 0, len(group) + 1) for group in groups]
    for present in product(*sizes):
        honest = [
            signed for group, size in zip(groups, present, strict=True) for signed in group[:size]
        ]
        for size in range(len(liars) + 1):
            for lies in combinations_with_replacement(answers, size):
                check_budget()
                signed = (*honest, *map(SignedPrediction, liars, repeat(sample), lies))
                evidence = tuple(sorted(signed, key=lambda one: one.node))
                if is_valid_evidence(config, sample, evidence):
                    yield evidence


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
