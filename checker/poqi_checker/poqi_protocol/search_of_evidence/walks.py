"""The outcome alone, on random evidence for one sample after the other.

No message is simulated, so such a *walk* reaches late samples cheaply, in which the rewards have
drifted apart.  Walks can refute a property, and prove nothing.

The evidence of a walk depends only on its number and on the predictions so far.  So a question that
names these predictions has the same walk, and finds the same violation.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance, Pattern
from poqi_checker.poqi_protocol.adversary.inputs import draw_faulty_nodes
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.search_of_evidence.engine import (
    UnusableOutcomeError,
    holding_for_outcomes,
    usable_outcome,
)
from poqi_checker.question import Question
from poqi_core.history import Facet, Record, extend_record
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.state import NodeState
from poqi_core.properties import Property
from poqi_core.protocols.outcome_from_evidence import SampleOutcome

SAMPLES = 12
"""The length of the walks that look beyond a question."""

_WORK = 2_400
"""The number of walks times N; with a dozen samples, they take about a second."""
_ERROR_RATES = 0, 0.2, 0.9
"""How often an honest node dissents or abstains; each node keeps its rate for a whole walk."""


class Flaw(NamedTuple):
    """What an outcome does wrong whichever label wins, in the words that follow "the outcome"."""

    what: str
    sample: int


class Walk(NamedTuple):
    """The result of one walk.

    Attributes:
        evidence: that of each sample that was reached.
        holding: the properties that the walk keeps, by name; none if the outcome was unusable.
        violated: the name of each violated property -> the number of samples that this takes.
        flaw: the first one; None if there is none.
    """

    instance: Instance
    evidence: Sequence[Evidence]
    holding: dict[str, Status]
    violated: dict[str, int]
    flaw: Flaw | None


def draw_walks(question: Question, properties: Sequence[Property]) -> Iterator[Walk]:
    """Yield the walks through the samples of ``question``, always the same ones.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    walks = _WORK // question.nodes * SAMPLES // max(SAMPLES, question.samples)
    random, can_be_late = Random(0), question.network != "rounds"
    # Named predictions can enlarge the label set, but must not change the walk.
    label_set = replace(question, predictions=None, drawn=True).label_set
    for number in range(max(walks, 1)):
        instance = question.instance(question.predictions or _draw_predictions(question, random))
        instance = replace(instance, label_set=label_set)
        yield _walk(instance, properties, Random(number), can_be_late=can_be_late)


def _draw_predictions(question: Question, random: Random) -> tuple[Pattern, ...]:
    faulty = draw_faulty_nodes(question, random)
    rates = [random.choice(_ERROR_RATES) for _ in range(question.nodes)]
    rows = []
    for _ in range(question.samples):
        usual, *others = *random.sample(question.label_set, question.labels), ABSTAINS
        said = (random.choice(others) if random.random() < rate else usual for rate in rates)
        rows.append(tuple(None if node in faulty else own for node, own in enumerate(said)))
    return tuple(rows)


def _walk(
    instance: Instance, properties: Sequence[Property], random: Random, *, can_be_late: bool
) -> Walk:
    evidence, flaws = list[Evidence](), list[Flaw]()
    loyalty = random.choice((0, 0.5, 0.9))

    def outcomes(state: NodeState, sample: int) -> list[SampleOutcome]:
        evidence.append(_draw_evidence(instance, sample, random, loyalty, can_be_late))
        outcome = usable_outcome(instance, state, sample, evidence[-1])
        record = extend_record(Record(), outcome.facts, state, Facet.HISTORY)
        if [*(entry.sample for entry in record.history), *record.undecided] != [sample]:
            flaws.append(Flaw("does not end the sample exactly once", sample))
        return [outcome]

    paths: dict[str, tuple[SampleOutcome, ...]] = {}
    asked = [entry for entry in properties if entry.premise(instance.predicted_by_honest)]
    try:
        holding = holding_for_outcomes(instance, asked, outcomes, paths)
    except UnusableOutcomeError as error:
        holding = {}
        flaws.append(Flaw(str(error), len(evidence) - 1))
    violated = {name: len(path) for name, path in paths.items()}
    return Walk(instance, evidence, holding, violated, next(iter(flaws), None))


def _draw_evidence(
    instance: Instance, sample: int, random: Random, loyalty: float, can_be_late: bool
) -> Evidence:
    """Draw evidence; with the probability ``loyalty``, liars earn a reward with the majority."""
    config, honest = instance.config, instance.predicted_by_honest[sample]
    labels, lies = sorted(honest.values()), instance.answers
    usual = max(labels, key=labels.count)
    lie = usual if random.random() < loyalty and usual in lies else random.choice(lies)
    votes = dict(honest)
    for liar in instance.byzantine if instance.fault.forges or instance.fault.crashes else ():
        votes[liar] = lie if random.random() < 0.8 else random.choice(lies)
    may_lack = sorted(votes.keys() - (() if can_be_late and config.has_ballots else honest))
    spare = max(0, min(len(may_lack), len(votes) - (config.nodes - config.faults)))
    absent = random.sample(may_lack, random.randint(0, spare))
    return tuple(
        SignedPrediction(node, sample, votes[node]) for node in sorted(votes) if node not in absent
    )
