"""Prove the demands of :mod:`.outcome` for all votes of some size, or test them on random votes."""

from collections.abc import Sequence
from fractions import Fraction
from itertools import pairwise, repeat
from random import Random

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.conformance.formulas import Formulas, problem_in_words
from poqi_checker.poqi_protocol.conformance.outcome import outcome_obligations
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.solver import Solver
from poqi_checker.symbolic.terms import Int, and_, eq, fresh, le, lt, not_, or_
from poqi_checker.symbolic.values import Opaque, Struct, tuple_of
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.state import initial
from poqi_traces.text.words import evidence_letters

_TRIALS = 1_000


def _tried(
    config: Config,
    view: int,
    rewards: tuple[Fraction, ...],
    sample: int,
    votes: tuple[Sequence[int], Sequence[int]],
) -> ForbiddenStep | None:
    """Call the real ``compute_outcome`` for these nodes and their labels."""
    evidence = tuple(map(SignedPrediction, votes[0], repeat(sample), votes[1]))
    try:
        demands = outcome_obligations(config, view, rewards, sample, evidence)
        failure = next((failure for failure, holds in demands if not holds), None)
    except Exception as error:
        failure = f"raises {type(error).__name__} ({error})"
    if failure is None:
        return None
    given = (
        f"the evidence {evidence_letters(evidence)} and the rewards {', '.join(map(str, rewards))}"
    )
    return ForbiddenStep(
        config, initial(config, 0, view, sample, rewards), (), f"{failure}, for {given}"
    )


def in_random_votes(config: Config) -> ForbiddenStep | None:
    """Return an outcome that misses a demand, if one of a thousand random votes has it."""
    random, nodes = Random(0), range(config.nodes)
    for _ in range(_TRIALS):
        check_budget()
        present = sorted(random.sample(nodes, config.nodes - random.randint(0, config.faults)))
        odds = [random.random() ** 2 for _ in range(random.randint(2, 6))]
        labels = random.choices(range(ABSTAINS, len(odds) - 1), odds, k=len(present))
        most, parts = random.choice((1, 2, 100)), random.choice((1, 1, 4))
        rewards = tuple(Fraction(random.randint(1, most), parts) for _ in nodes)
        view, sample = random.randrange(2 * config.nodes), random.randrange(3)
        if found := _tried(config, view, rewards, sample, (present, labels)):
            return found
    return None


def in_all_votes(config: Config, size: int, work: int) -> ForbiddenStep | None:
    """Return an outcome of ``size`` predictions that may miss a demand; None if z3 shows none does.

    Raises:
        OutOfWorkError: z3 needs more than ``work``.
    """
    formulas = Formulas(config.nodes)
    executor = formulas.executor

    def fraction(*_: object) -> Opaque:
        return Opaque("a reward", fresh(), ("numerator", "denominator"))

    executor.natives[Fraction] = fraction
    view, sample, rewards = fresh(), fresh(), [fraction() for _ in range(config.nodes)]
    ratios = [
        [executor.integer(executor.attribute(x, name)) for name in x.attributes] for x in rewards
    ]
    nodes: list[Int] = [fresh() if size < config.nodes else node for node in range(size)]
    labels = [fresh() for _ in nodes]
    evidence = tuple_of(
        Struct(SignedPrediction, {"node": node, "sample": sample, "label": label}, fresh())
        for node, label in zip(nodes, labels, strict=True)
    )
    given = [lt(*pair) for pair in pairwise([-1, *nodes, config.nodes])]
    given += [and_(le(ABSTAINS, label), le(label, config.largest_label)) for label in labels]
    given += [le(0, view), le(0, sample), *(lt(0, denominator) for _, denominator in ratios)]
    args = formulas.any_config(config), view, tuple_of(rewards), sample, evidence
    named, stuck = formulas.obligations(outcome_obligations, *args)
    solver = Solver(and_(formulas.given, *given), work)
    small = [
        and_(le(0, x), le(x, 9)) for x in (view, sample, *(x for pair in ratios for x in pair))
    ]
    goal = or_(stuck, not_(and_(*named.values())))
    if solver.model(goal) is None:
        return None
    model = solver.model(
        goal, [*(eq(b, 1) for _, b in ratios), *small, *(le(label, 9) for label in labels)]
    )
    assert model is not None
    real = tuple(Fraction(model[a], model[b]) for a, b in ratios)
    votes = [model[node] for node in nodes], [model[label] for label in labels]
    why = problem_in_words(executor.problems, model)
    doubt = ForbiddenStep(config, initial(config, 0), (), why, is_confirmed=False)
    return _tried(config, model[view], real, model[sample], votes) or doubt
