"""The one source of random runs of PoQI, for ``poqi simulate`` and ``poqi check``.

Most runs go phase by phase (:mod:`.phases`).  A shape finds only what it was shaped for, so the
others are uniform (:mod:`.uniform`).  The network ``ordered`` has its own (:mod:`.ordered_runs`).
With crashes and more than two samples, late runs come beside these (:mod:`.late_crashes`).

A run depends only on the seed and its number, so results do not depend on the number of processes.
"""

import math
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from random import Random
from statistics import mode
from typing import NamedTuple

from poqi_checker.budget import Budget, bounded_by
from poqi_checker.instance import Instance, largest_agreement
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.ballots import BallotAdversary
from poqi_checker.poqi_protocol.adversary.broadcast import RelayAdversary
from poqi_checker.poqi_protocol.adversary.inputs import Inputs, draw_instance
from poqi_checker.poqi_protocol.adversary.late_crashes import (
    draw_late_instance,
    has_late_runs,
    play_late,
)
from poqi_checker.poqi_protocol.adversary.ordered_runs import play_in_order, up_to_ordered_violation
from poqi_checker.poqi_protocol.adversary.phases import Adversary, play_by_phases
from poqi_checker.poqi_protocol.adversary.player import (
    Player,
    RandomRun,
    is_violated,
    up_to_violation,
)
from poqi_checker.poqi_protocol.adversary.steering import SteeredAdversary, ballots_needed
from poqi_checker.poqi_protocol.adversary.timely import draw_length, with_timely_end
from poqi_checker.poqi_protocol.adversary.uniform import play_uniformly
from poqi_checker.poqi_protocol.adversary.views import ViewAdversary
from poqi_checker.poqi_protocol.assumptions.added_messages import require_usable_messages
from poqi_checker.question import Question
from poqi_checker.random_runs import RunSource, Series, draw_runs
from poqi_checker.verdict import Verdict
from poqi_core.properties import EVERY_PROPERTY, Property
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, has_rounds
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Run

_UNIFORM = 0.2
"""The share of uniform runs."""

_WITHOUT_LOSSES = 0.5
"""The share of the published protocol's runs in a lossy network that lose nothing, so that liars
can follow a plan."""

_AS_IN_A_CLUSTER = 0.4
"""The share of the other runs in which nodes keep early messages and proofs, and sign batches."""


def random_run(question: Question, seed: int, number: int, deadline: float = math.inf) -> RandomRun:
    """Draw a random run, which depends only on ``question``, ``seed`` and ``number``.

    ``deadline`` is a :func:`time.monotonic` value.

    Raises:
        ExhaustedError: the deadline came before the run ended.
    """
    random = Random(f"{seed}:{number}")
    with bounded_by(Budget(seconds=deadline - time.monotonic())):
        return run_of(question, draw_instance(question, random), question.properties, random)


def late_run(question: Question, seed: int, number: int, deadline: float = math.inf) -> RandomRun:
    """Draw the late run that comes beside :func:`random_run` with the same arguments."""
    random = Random(f"{seed}:{number}:late")
    with bounded_by(Budget(seconds=deadline - time.monotonic())):
        instance = draw_late_instance(question, random)
        return late_run_of(question, instance, question.properties, random)


def late_run_of(
    question: Question, instance: Instance, properties: Sequence[Property], random: Random
) -> RandomRun:
    """Draw a run of ``instance`` in which nodes crash late, with the errors of :func:`run_of`."""
    player = Player(instance.run(question.network, ()), properties)
    play_late(player, instance, random)
    return player.result()


def run_of(
    question: Question,
    instance: Instance,
    properties: Sequence[Property],
    random: Random,
    aim: Aim | None = None,
) -> RandomRun:
    """Draw a run of ``instance``, and judge ``properties``.

    The run does not depend on them, except that a partially synchronous network becomes timely
    only for a property about the end of runs.

    A run with an ``aim`` is steered to that step.  It has as many ballots as that takes, unless the
    question limits them.

    Raises:
        ExhaustedError: the budget of the running search is used up.
        RuleError: an edited rule raises an exception, or is not deterministic.
    """
    if question.is_ordered:
        return play_in_order(instance, properties, random)
    if question.network != PARTIALLY_SYNCHRONOUS:
        return _played(question, instance, properties, random, aim)
    at_any_time = [entry for entry in properties if not entry.when_stuck]
    ending = Random(random.random())
    length = draw_length(instance, ending) if aim is None else None
    first = _played(question, instance, at_any_time, random, aim, None if at_any_time else length)
    if first.violated or len(at_any_time) == len(properties):
        return first
    asked = [entry for entry in properties if entry.premise(first.run.predicted)]
    has_added = instance.safeguards.has_other_timers
    player = with_timely_end(first.run, length, ending, aim, has_added_timers=has_added)
    ended, execution = player.result(), player.execution
    judged = [one for one in asked if ended.run.loop is not None or not one.when_stuck]
    return ended._replace(
        violated=frozenset(entry.name for entry in judged if is_violated(execution, entry)),
        vacuous=frozenset(entry.name for entry in properties if entry not in asked),
    )


def cut_at_violation(question: Question, run: Run, entry: Property) -> Run:
    """Return a run of :func:`run_of` up to its first violation of ``entry``."""
    cut = up_to_ordered_violation if question.is_ordered else up_to_violation
    return cut(run, entry)


def _played(
    question: Question,
    instance: Instance,
    properties: Sequence[Property],
    random: Random,
    aim: Aim | None,
    most_steps: int | None = None,
) -> RandomRun:
    """Play a run; in a partially synchronous network, only the part before it is timely."""
    if _has_lossless_plans(question) and random.random() < _WITHOUT_LOSSES:
        reliable = replace(question, network="rounds", losses=0), replace(instance, losses=0)
        played = _played(*reliable, properties, random, aim, most_steps)
        return played._replace(run=replace(played.run, network="lossy", losses=question.losses))
    is_uniform = aim is None and random.random() < _UNIFORM
    # Phases are planned for liars and delays.  Losses and crashes are left to chance.
    if is_uniform or question.network == "lossy" or instance.fault.crashes:
        player = Player(instance.run(question.network, ()), properties, most_steps)
        play_uniformly(player, instance, random)
        return player.result()
    if aim is not None and instance.config.has_ballots and question.ballots is None:
        instance = replace(instance, ballots=ballots_needed(aim, question.nodes))
        # Termination is promised within the question's ballots.
        properties = [entry for entry in properties if not entry.when_stuck]
    config, run = instance.config, instance.run(question.network, ())
    is_real = has_real_nodes(question) and random.random() < _AS_IN_A_CLUSTER
    if is_real:
        run = replace(run, config=replace(config, keep_early=True, proofs=question.samples))
        properties = [entry for entry in properties if _is_for_real_nodes(entry)]
    # In rounds, a node's label for its sample is due, and would take the place of its batch.
    has_batches = is_real and (config.has_broadcast or question.network == "asynchronous")
    player = Player(run, properties, most_steps)
    inputs = Inputs(instance, random, has_batches=has_batches)
    play_by_phases(player, _adversary(instance, inputs, random, aim))
    return player.result()


def _has_lossless_plans(question: Question) -> bool:
    """Return whether the network is lossy, and each planned run in rounds is one of its runs."""
    is_lossy = question.network == "lossy" and question.partition is None
    has_liars = question.fault.forges and question.has_faulty_nodes
    return is_lossy and has_liars and not question.config.uses_evidence


def draw_divided_instance(question: Question, random: Random) -> Instance:
    """Draw an instance in which honest nodes mostly differ, so that evidence decides the label."""
    drawn = (draw_instance(question, random) for _ in range(3))
    return min(drawn, key=lambda instance: sum(map(largest_agreement, instance.predicted)))


def _adversary(instance: Instance, inputs: Inputs, random: Random, aim: Aim | None) -> Adversary:
    if instance.config.has_broadcast:
        return RelayAdversary(instance, inputs, random, aim)
    if not instance.config.has_ballots:
        return ViewAdversary(instance, inputs, random)
    if aim is None:
        return BallotAdversary(instance, inputs, random)
    return SteeredAdversary(instance, inputs, random, aim)


def run_without_faults(instance: Instance, network: str) -> Execution:
    """Play a run in which no message is late or lost, and the faulty nodes follow the protocol.

    They predict what most honest nodes predict.
    """
    predicted = tuple(
        tuple(row.get(node, mode(row.values())) for node in range(instance.config.nodes))
        for row in instance.predicted_by_honest
    )
    instance = replace(instance, predicted=predicted, losses=0, partition=None)
    player = Player(instance.run("rounds" if has_rounds(network) else "asynchronous", ()), ())
    random = Random(0)
    play_by_phases(player, Adversary(instance, Inputs(instance, random, has_batches=False), random))
    return player.execution


def has_real_nodes(question: Question) -> bool:
    """Return whether some runs use what only real nodes have, and no search covers."""
    bounds = question.ballots, question.adversary_labels, question.adversary_evidence
    is_free = question.drawn and question.fault.forges and bounds == (None,) * 3
    return (
        question.config.uses_evidence and is_free and question.network in ("asynchronous", "rounds")
    )


def _is_for_real_nodes(entry: Property) -> bool:
    """Return whether ``entry`` means the same with batches and a bounded buffer of messages.

    Other properties may read a label from evidence, or expect every message to be handled.
    """
    return entry in EVERY_PROPERTY and not entry.when_stuck and entry.of_signed is None


class _PoqiRunSource(RunSource[Run]):
    """Random runs of PoQI.  Each batch is one run, so that a run can be repeated by its number.

    A late run has the number of the run beside which it comes, so it displaces none.
    """

    def __init__(self, question: Question) -> None:
        self._question = question
        self._kinds = (random_run, late_run) if has_late_runs(question) else (random_run,)

    @contextmanager
    def batch(
        self, series: Series, number: int, counts: Counter[str]
    ) -> Iterator[Callable[[], Mapping[str, Run]]]:
        def draw_run() -> Mapping[str, Run]:
            question, violating = self._question, dict[str, Run]()
            runs = [draw(question, series.seed, number, series.deadline) for draw in self._kinds]
            counts.update(late=len(runs) - 1, early_ends=int(all(one.ends_early for one in runs)))
            for drawn in runs:
                counts.update(steps=len(drawn.run.deliveries), decided=drawn.decided)
                counts.update(f"vacuous {name}" for name in drawn.vacuous)
                counts.update(f"violated {name}" for name in drawn.violated)
                violating = dict.fromkeys(drawn.violated, drawn.run) | violating
            return violating

        yield draw_run


class SimulatedProperty(NamedTuple):
    """The result of random runs for one property.

    Attributes:
        violated: the number of runs that violate the property.
        vacuous: the number of runs to which the property does not apply.
        number: the number of the first violating run; None if there is none.
        run: the first violating run, up to the violation; None if there is none.
    """

    name: str
    violated: int
    vacuous: int
    number: int | None = None
    run: Run | None = None

    @property
    def verdict(self) -> Verdict:
        """The verdict: violated or undetermined.  Random runs never show that a property holds."""
        return Verdict.UNDETERMINED if self.run is None else Verdict.VIOLATED


@dataclass(frozen=True)
class Simulated:
    """The result of a series of random runs.

    Attributes:
        results: the result for each property, in the order of the question.
        runs: the number of finished runs, without the late ones.
        steps: the number of events that had an effect, over all runs.
        decided: the number of samples that all honest nodes decided, over all runs.
        seconds: the wall-clock time.
        late_runs: the number of late runs; there is one beside each run, or none at all.
        early_ends: the number of runs that end within the first half of the samples, as does the
            late run beside them.
    """

    results: tuple[SimulatedProperty, ...]
    runs: int
    steps: int
    decided: int
    seconds: float
    late_runs: int = 0
    early_ends: int = 0

    @property
    def all_runs(self) -> int:
        """The number of runs with the late ones; violations, steps and samples count all these."""
        return self.runs + self.late_runs

    @property
    def verdict(self) -> Verdict:
        """The verdict on all properties together: violated if any run violates a property.

        Otherwise it is undetermined, as random runs never show that a property holds.
        """
        return Verdict.of_all(result.verdict for result in self.results)


def simulate(
    question: Question, series: Series, progress: Callable[[int], object] | None = None
) -> Simulated:
    """Draw random runs, and count how many of them violate each property.

    Ctrl-C (``KeyboardInterrupt``) ends the series early, and the function returns the results so
    far.  ``progress`` is called with the number of finished runs.
    """
    require_usable_messages(question.config)
    drawn, results = draw_runs(_PoqiRunSource(question), series, progress), []
    counts = drawn.counts
    for entry in question.properties:
        name = entry.name
        result = SimulatedProperty(name, counts[f"violated {name}"], counts[f"vacuous {name}"])
        if name in drawn.first:
            index, run = drawn.first[name]
            run = cut_at_violation(question, run, entry)
            result = result._replace(number=series.first + index, run=run)
        results.append(result)
    return Simulated(
        tuple(results),
        runs=drawn.runs,
        steps=counts["steps"],
        decided=counts["decided"],
        seconds=time.monotonic() - series.started,
        late_runs=counts["late"],
        early_ends=counts["early_ends"],
    )
