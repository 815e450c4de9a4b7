"""Which options the proofs about the repaired protocols cover.

Nothing here looks at the code, which may be edited: the conformance check does that.
"""

from dataclasses import replace
from typing import Protocol

from poqi_checker.reasons import CausedByRules
from poqi_core.config import Config
from poqi_core.readings import HARDENED, SYNCHRONOUS, Readings
from poqi_core.runs.faults_and_networks import SILENCE, Fault

MOST_NODES_OF_TERMINATION = 10
"""The largest N at which the code of ``hardened`` is proved to decide."""
_MOST_NODES_WITH_ANY_F = 7
"""With more nodes, a size with N > 3f stands in for parts of the proof."""


class ProofSetting(Protocol):
    """The parts of a question that decide whether a proof covers it."""

    @property
    def config(self) -> Config: ...  # noqa: D102

    @property
    def network(self) -> str: ...  # noqa: D102

    @property
    def named_engine(self) -> str | None: ...  # noqa: D102

    @property
    def ballots(self) -> int | None: ...  # noqa: D102

    @property
    def limits_lies(self) -> bool: ...  # noqa: D102

    @property
    def faulty_count(self) -> int: ...  # noqa: D102

    @property
    def fault(self) -> Fault: ...  # noqa: D102

    @property
    def drawn(self) -> bool: ...  # noqa: D102


def obstacle_to_agreement(question: ProofSetting) -> str | None:
    """Say why the proof that nodes agree on evidence does not cover ``question``; None if it does.

    The kind of fault is no obstacle, since a Byzantine node can also be silent or crash.
    """
    config = question.config
    # The reading ``outcome`` affects the label, but not agreement on evidence.
    if differing := name_differing_readings(replace(config.readings, outcome=HARDENED.outcome)):
        return CausedByRules(
            "the proof needs the readings of hardened or synchronous, with any outcome: "
            f"{differing}"
        )
    if config.has_broadcast and question.network != "rounds":
        return "the proof of the broadcast needs --network rounds"
    if question.named_engine is not None:
        return question.named_engine
    if question.ballots is not None or question.limits_lies:
        return "a search was asked for, by --ballots, --adversary-labels or --adversary-evidence"
    if question.drawn:
        return "the cases are drawn at random"
    return None if _is_enough_that_quorums_meet(question) else _too_many_faults(question)


def name_differing_readings(readings: Readings) -> str:
    """Say where ``readings`` differ from the proved profile of their protocol; empty if nowhere."""
    proved = SYNCHRONOUS if readings.agree_on == SYNCHRONOUS.agree_on else HARDENED
    return ", ".join(
        f"{name}={value} must be {proved.value(name)}"
        for name, value in readings.items()
        if value != proved.value(name)
    )


def _is_enough_that_quorums_meet(question: ProofSetting) -> bool:
    """Return whether the proof applies even if N <= 3f; two quorums always share an honest node."""
    config = question.config
    is_proved_at_its_size = config.has_ballots and config.nodes <= _MOST_NODES_WITH_ANY_F
    honest = config.nodes - question.faulty_count
    # The proof does not notice that no two nodes can decide.  A search calls that vacuous.
    can_decide = honest >= (config.quorum if question.fault == SILENCE else 2)
    return is_proved_at_its_size and question.faulty_count <= config.faults and can_decide


def obstacle_to_termination(question: ProofSetting) -> str | None:
    """Say why the proof that nodes decide does not cover ``question``; None if it does."""
    if (obstacle := _too_many_faults(question)) is not None:
        return obstacle
    if not 2 <= question.config.nodes <= MOST_NODES_OF_TERMINATION:
        return f"the code's duties are proved for 2 to {MOST_NODES_OF_TERMINATION} nodes"
    if not question.config.orders_labels:
        return CausedByRules("the outcome of outcome=vote has no proof")
    return None


def count_nodes_needed(config: Config) -> int:
    """Return the fewest nodes with which a repaired protocol keeps all its promises."""
    return (2 if config.has_broadcast else 3) * config.faults + 1


def explain_missing_quorum(question: ProofSetting) -> str | None:
    """Say that ballots cannot end if the faulty nodes keep silent; None if they can."""
    config = question.config
    if config.quorum <= (honest := config.nodes - question.faulty_count):
        return None
    return f"a quorum is {config.quorum} nodes, and faulty ones can leave only {honest}"


def _too_many_faults(question: ProofSetting) -> str | None:
    config = question.config
    if config.nodes < count_nodes_needed(config) or question.faulty_count > config.faults:
        factor = 2 if config.has_broadcast else 3
        return f"the proof needs N > {factor}f, and at most f faulty nodes"
    return None
