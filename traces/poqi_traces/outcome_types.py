"""The types of an outcome's result, on which searches, replays and simulations rely.

The proofs of an outcome have the same obligations, so the executor reads this module.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from traceback import walk_tb

from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.valid_evidence import number_of_inputs
from poqi_core.node.node_in_step import Node
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Decided, DecisionRule, Settled, Undecided
from poqi_core.protocols.outcome_from_evidence import Fact, SampleOutcome, compute_outcome
from poqi_core.runs.lock_step_rounds import RoundRules
from poqi_core.runs.possible_events import Execution
from poqi_core.sameness import NoKeyError
from poqi_traces.text.words import evidence_letters


class OutcomeTypeError(ValueError):
    """An edited outcome returns something that nodes, properties or traces cannot use."""


def type_obligations(
    config: Config, outcome: SampleOutcome, next_sample: int
) -> Iterator[tuple[str, bool]]:
    """Yield each condition, after the words for an outcome that breaks it; stop at a false one."""
    yield "returns no SampleOutcome", isinstance(outcome, SampleOutcome)
    facts, rewards = outcome.facts, outcome.rewards
    yield "does not return its facts as a tuple", isinstance(facts, tuple)
    yield "does not return its rewards as a tuple", isinstance(rewards, tuple)
    yield "loses the reward of a node", len(rewards) == config.nodes
    # For the executor, only a rational number has a denominator.
    are_fractions = all(isinstance(getattr(one, "denominator", None), int) for one in rewards)
    yield "returns a reward that is no Fraction", are_fractions
    yield "returns a view that is no natural number", _is_natural(outcome.view)
    yield "reports something else than facts", all(_is_fact(fact) for fact in facts)
    yield "reports a later sample", all(fact.sample < next_sample for fact in facts)
    are_labels = all(type(fact.label) is int for fact in facts if isinstance(fact, Decided))
    yield "decides a label that is no int", are_labels


def _is_natural(number: int) -> bool:
    return type(number) is int and number >= 0


def _is_fact(fact: Fact) -> bool:
    if not (isinstance(fact, Fact) and _is_natural(fact.sample)):
        return False
    if isinstance(fact, Undecided):
        return isinstance(fact.agreed, bool)
    has_rule = not isinstance(fact, Decided) or isinstance(fact.rule, DecisionRule)
    return has_rule and _is_natural(fact.view)


def checked_outcome(
    config: Config, state: NodeState, sample: int, evidence: Evidence
) -> SampleOutcome:
    """Return the outcome of ``evidence`` for a node that begins ``sample`` in ``state``.

    Raises:
        OutcomeTypeError: it misses one of the :func:`type_obligations`.
    """
    outcome = compute_outcome(config, state.view, state.rewards, sample, evidence)
    for failure, holds in type_obligations(config, outcome, sample + number_of_inputs(evidence)):
        if not holds:
            raise OutcomeTypeError(
                f"the outcome {failure}: for the evidence {evidence_letters(evidence)} of sample "
                f"{sample}, compute_outcome returns {outcome!r}; keep to the types of SampleOutcome"
            )
    return outcome


def check_settled(config: Config, before: NodeState, outputs: Iterable[object]) -> None:
    """Call :func:`checked_outcome` for each sample that a step from ``before`` has settled."""
    for output in outputs:
        if isinstance(output, Settled):
            outcome = checked_outcome(config, before, output.sample, output.evidence)
            before = before._replace(view=outcome.view, rewards=outcome.rewards)


def blame_outcome(error: BaseException) -> OutcomeTypeError | None:
    """Return the wrong result of an outcome that is behind ``error``; None if there is none.

    The core uses a result before its caller can check it: ``settle`` takes it apart, and lock-step
    rounds look ahead with steps of their own, whose results need keys.
    """
    if not isinstance(error, AttributeError | TypeError | NoKeyError):
        return error if isinstance(error, OutcomeTypeError) else None
    try:
        for frame, _ in walk_tb(error.__traceback__):
            match frame.f_code.co_name, dict(frame.f_locals):
                case "settle", {"node": Node() as node, "evidence": evidence}:
                    checked_outcome(node.config, node.state, node.state.sample, evidence)
                case _, {
                    "self": RoundRules(_run=run) | Execution(run=run),
                    "before": before,
                    "outputs": outputs,
                }:
                    check_settled(run.config, before, outputs)
    except Exception as cause:  # An outcome that raises has no result to blame.
        return cause if isinstance(cause, OutcomeTypeError) else None
    return None


@contextmanager
def blaming_outcome() -> Iterator[None]:
    """Replace an error of the block by the wrong result of an outcome that is behind it, if any."""
    try:
        yield
    except (AttributeError, TypeError, NoKeyError) as error:
        if (wrong := blame_outcome(error)) is None:
            raise
        raise wrong from error
