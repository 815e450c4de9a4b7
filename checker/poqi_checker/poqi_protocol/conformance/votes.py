"""Prove the obligations of :mod:`.outcome` for all votes of some size, or test them at random."""

from collections.abc import Callable, Sequence
from fractions import Fraction
from itertools import pairwise
from random import Random

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.conformance.formulas import Formulas, problem_in_words, reward
from poqi_checker.poqi_protocol.conformance.invariant import Obligations
from poqi_checker.poqi_protocol.conformance.kinds import Proved
from poqi_checker.poqi_protocol.conformance.obligations import first_failure
from poqi_checker.poqi_protocol.conformance.outcome import outcome_obligations
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import Int, and_, eq, fresh, le, lt, natural, not_, or_
from poqi_checker.symbolic.values import Struct, Value, tuple_of
from poqi_common.garbage import collector_paused
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.state import initial
from poqi_traces.text.words import evidence_letters

_TRIALS = 1_000
"""The number of random votes; a tenth of them are about batches."""
_LONGEST_RANDOM_BATCH = 12

type Demands = Callable[[Config, int, tuple[Fraction, ...], int, Evidence], Obligations]
"""One of the lists of obligations in :mod:`.outcome`."""


def _tried(
    demands: Demands,
    config: Config,
    view: int,
    rewards: tuple[Fraction, ...],
    sample: int,
    labels: dict[int, Sequence[int]],
    digest: int | None,
) -> ForbiddenStep | None:
    """Call the real ``compute_outcome`` for each node's ``labels``; a batch has a ``digest``."""
    evidence = []
    for node, own in labels.items():
        answer = own[0] if digest is None else Batch(digest, tuple(own))
        evidence.append(SignedPrediction(node, sample, answer))
    try:
        failure = first_failure(demands(config, view, rewards, sample, tuple(evidence)))
    except Exception as error:
        failure = f"raises {type(error).__name__} ({error})"
    if failure is None:
        return None
    inputs = []
    for column in zip(*labels.values(), strict=True):
        votes = zip(labels, column, strict=True)
        inputs.append(evidence_letters(tuple(SignedPrediction(a, sample, b) for a, b in votes)))
    given = f"the evidence {' and then '.join(inputs)}{'' if digest is None else ' in a batch'}"
    reason = f"{failure}, for {given} and the rewards {', '.join(map(str, rewards))}"
    return ForbiddenStep(config, initial(config, 0, view, sample, rewards), (), reason)


def in_random_votes(config: Config, demands: Demands = outcome_obligations) -> ForbiddenStep | None:
    """Return an outcome that misses an obligation, if one of a thousand random votes has it."""
    random = Random(0)
    nodes = range(config.nodes)
    for trial in range(_TRIALS):
        check_budget()
        present = sorted(random.sample(nodes, config.nodes - random.randint(0, config.faults)))
        digest = trial if trial % 10 == 9 else None
        inputs = 1 if digest is None else random.randint(1, _LONGEST_RANDOM_BATCH)
        odds = [random.random() ** 2 for _ in range(random.randint(2, 6))]
        choices = range(ABSTAINS, len(odds) - 1)
        labels: dict[int, Sequence[int]] = {
            node: random.choices(choices, odds, k=inputs) for node in present
        }
        most = random.choice((1, 2, 100))
        parts = random.choice((1, 1, 4))
        rewards = tuple(Fraction(random.randint(1, most), parts) for _ in nodes)
        view = random.randrange(2 * config.nodes)
        sample = random.randrange(3)
        if found := _tried(demands, config, view, rewards, sample, labels, digest):
            return found
    return None


@collector_paused()
def in_all_votes(
    config: Config, size: int, batch: int, work: int, demands: Demands = outcome_obligations
) -> Proved | ForbiddenStep:
    """Prove the outcome of ``size`` predictions, or return one that may miss an obligation.

    The predictions are batches of ``batch`` inputs, or single labels if that is 0.

    Raises:
        OutOfWorkError: z3 needs more than ``work``.
    """
    formulas = Formulas(config.nodes)
    executor = formulas.executor
    any_config = formulas.any_config(config)
    any_config.fields["proofs"] = natural(fresh())  # One outcome serves nodes that keep any number.
    executor.natives[Fraction] = formulas.fraction
    view = fresh()
    sample = fresh()
    digest = fresh()
    rewards = [reward(fresh()) for _ in range(config.nodes)]
    numerators = [
        executor.integer(executor.attribute(fraction, "numerator")) for fraction in rewards
    ]
    denominators = [
        executor.integer(executor.attribute(fraction, "denominator")) for fraction in rewards
    ]
    nodes: list[Int] = [fresh() if size < config.nodes else node for node in range(size)]
    labels = [[fresh() for _ in range(max(batch, 1))] for _ in nodes]
    all_labels = [label for own in labels for label in own]
    for cls in (SignedPrediction, Batch):
        executor.reads.definitions.add(cls)
    evidence = []
    for node, own in zip(nodes, labels, strict=True):
        answer: Value = own[0]
        if batch:
            answer = Struct(Batch, {"digest": digest, "labels": tuple_of(own)}, fresh())
        fields = {"node": node, "sample": sample, "label": answer}
        evidence.append(Struct(SignedPrediction, fields, fresh()))

    # The steps settle only on such evidence: nodes in order, and labels that exist.
    largest = executor.integer(executor.attribute(any_config, "largest_label"))
    premises = [formulas.given, le(0, view), le(0, sample)]
    premises += [lt(*pair) for pair in pairwise([-1, *nodes, config.nodes])]
    premises += [and_(le(ABSTAINS, label), le(label, largest)) for label in all_labels]
    premises += [lt(0, denominator) for denominator in denominators]

    arguments = any_config, view, tuple_of(rewards), sample, tuple_of(evidence)
    named, is_stuck = formulas.obligations(demands, *arguments)
    goal = or_(is_stuck, not_(and_(*named.values())))
    solver = Solver(and_(*premises), work)
    if solver.model(goal) is None:
        return Proved(executor.reads.names())

    small = [eq(denominator, 1) for denominator in denominators]
    small += [and_(le(0, x), le(x, 9)) for x in (view, sample, *numerators)]
    small += [le(label, 9) for label in all_labels]
    model = solver.model(goal, small)
    assert model is not None
    ratios = zip(numerators, denominators, strict=True)
    real_rewards = tuple(Fraction(model[a], model[b]) for a, b in ratios)
    real_labels: dict[int, Sequence[int]] = {}
    for node, own in zip(nodes, labels, strict=True):
        real_labels[model[node]] = [model[label] for label in own]
    real_digest = model[digest] if batch else None
    found = _tried(
        demands, config, model[view], real_rewards, model[sample], real_labels, real_digest
    )
    why = problem_in_words(executor.problems, model)
    return found or ForbiddenStep(config, initial(config, 0), (), why, is_confirmed=False)
