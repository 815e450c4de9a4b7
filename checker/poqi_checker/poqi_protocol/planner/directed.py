"""The directed search: look for violations where they are likely, beside the exhaustive search.

The exhaustive search explores one instance after another, and each can take hours.  The directed
search spends a little work on each: in the asynchronous network on random walks with fewer ballots
and less evidence, and in rounds on random runs in which one node falls behind (:mod:`.lagging`).

It can find violations, but cannot show that a property holds, and its counterexamples may not be
the shortest.  What it tries, and in which order, depends only on the question.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import count, islice
from random import Random

from poqi_checker.budget import Budget, ExhaustedError, Work, bounded_by, check_budget, count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary
from poqi_checker.poqi_protocol.compositional.conditions import composes
from poqi_checker.poqi_protocol.planner.engines import searched_together
from poqi_checker.poqi_protocol.planner.lagging import LaggingRun, can_lag
from poqi_checker.poqi_protocol.results.counterexamples import without_needless_events
from poqi_checker.question import Question
from poqi_core.messages.message_types import Evidence
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Decided
from poqi_core.properties import Property
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.runs.run import Run

_STEPS, _WALKS = 4_000, 500
"""Limits at which the directed search moves on from one instance to the next.

The search moves on after ``_STEPS`` protocol steps or ``_WALKS`` random walks, so that every
instance soon gets a turn.  The step limit doubles each time the search returns to an instance.
"""
_MOST_EVIDENCE = 2_000
"""How many sets of evidence per sample are examined to choose the evidence that liars can use.

The directed search groups these sets by the label that they lead to, and draws one set from each
group.  The limit saves time if there are very many possible sets.
"""
_WORK_OF_A_TURN = 500
"""The work of a random walk or run, apart from what its steps count."""


def directed_properties(question: Question) -> list[Property]:
    """Return the properties for the directed search: those that are slow to check exhaustively.

    A property is slow if the ``composed`` engine does not check it.
    """
    slow = [entry for entry in question.properties if not composes(question, entry)]
    if question.engine == "auto" and question.network == "asynchronous":
        return [entry for entry in slow if entry.of_signed is None]
    return slow if question.engine == "auto" and can_lag(question) else []


class DirectedSearch:
    """A resumable random search for likely violations.

    ``violations`` maps the name of each violated property to ``(instance, counterexample)``.
    """

    def __init__(
        self, question: Question, instances: Sequence[Instance], properties: Sequence[Property]
    ) -> None:
        self.violations: dict[str, tuple[Instance, Run]] = {}
        self._work = Work()
        self._question, self._instances = question, instances
        self._left = list(properties)
        self._random = Random(0)
        self._search = self._in_turn() if question.network == "asynchronous" else self._in_rounds()

    @property
    def is_looking(self) -> bool:
        """True while some property has no counterexample."""
        return bool(self._left)

    def forget(self, name: str) -> None:
        """Stop looking for a violation of the property ``name``."""
        self._left = [entry for entry in self._left if entry.name != name]

    def go_on(self, work: int, budget: Callable[[], Budget] = Budget) -> None:
        """Resume the search until it has done ``work`` in all, or has nothing to look for.

        ``budget`` returns the limits of time and memory, which end the search for good.
        """
        if self._work.done >= work:
            return
        try:
            with bounded_by(replace(budget(), work=self._work, states=None, progress=None)):
                while self._left and self._work.done < work:
                    check_budget()
                    count_work(_WORK_OF_A_TURN)
                    next(self._search)
        except ExhaustedError:
            self._left = []

    def _keep(self, entry: Property, instance: Instance, run: Run) -> None:
        """Keep ``run`` as the counterexample to ``entry``, without its needless events."""
        self.violations[entry.name] = instance, without_needless_events(run, entry)
        self.forget(entry.name)

    def _in_rounds(self) -> Iterator[None]:
        """Play runs of random instances forever, yielding after each.

        An instance has the same runs in every question.  So a violation is found again at once if
        only its instance is checked.
        """
        visits = Counter[Instance]()
        while True:
            instance = self._random.choice(self._instances)
            visits[instance] += 1
            random = Random(f"{instance.predicted} {visits[instance]}")
            asked = [entry for entry in self._left if entry.premise(instance.predicted_by_honest)]
            found = LaggingRun(instance, random).violation(asked) if asked else None
            if found is not None:
                self._keep(found[0], instance, found[1])
            yield

    def _in_turn(self) -> Iterator[None]:
        """Visit the instances round-robin forever, yielding after each random walk."""
        for number in count():
            turn, index = divmod(number, len(self._instances))
            yield from self._walk(self._instances[index], turn, turn + index)

    def _walk(self, instance: Instance, turn: int, group: int) -> Iterator[None]:
        """Take random walks in one instance, yielding after each.

        ``turn`` is the number of earlier visits to the instance; each doubles the step limit.
        ``group`` selects which group of similar properties to check, modulo the number of groups.
        """
        possible = [entry for entry in self._left if entry.premise(instance.predicted_by_honest)]
        if not possible:
            yield
            return
        # Lazy import: most questions are answered before the directed search starts.
        from poqi_checker.engine.transition_table import Tables
        from poqi_checker.engine.walks import DirectedWalks
        from poqi_checker.poqi_protocol.monolithic.engine import asynchronous_run, system_of
        from poqi_checker.poqi_protocol.monolithic.observers import RecordObserver

        groups = searched_together(self._question, possible)
        asked = groups[group % len(groups)]
        narrowed = self._narrowed(instance)
        system = system_of(self._question, narrowed, asked)
        tables = Tables(system)
        walks = DirectedWalks(tables, RecordObserver(narrowed, asked), self._random)
        for _ in range(_WALKS):
            found = walks.walk()
            if found is not None:
                (entry,) = (entry for entry in asked if entry.name == found.property_name)
                if entry in self._left:
                    run = asynchronous_run(instance, found, names_signers=system.names_signers)
                    self._keep(entry, instance, run)
                yield
                return
            yield
            if tables.calls > _STEPS << turn:
                return

    def _narrowed(self, instance: Instance) -> Instance:
        """Return ``instance`` with fewer ballots, and with less evidence that liars can use."""
        if not instance.config.has_ballots:
            return instance
        chosen = list[Evidence]()
        for sample in range(len(instance.predicted)):
            by_label: dict[int | None, list[Evidence]] = {}
            most = instance.adversary_evidence or _MOST_EVIDENCE
            for evidence in islice(EvidenceAdversary(instance).evidence(sample), most):
                by_label.setdefault(_decided(instance, sample, evidence), []).append(evidence)
            chosen += map(self._random.choice, by_label.values())
        ballots = self._random.randint(1, instance.ballots)
        return replace(instance, ballots=ballots, chosen_evidence=tuple(chosen))


def _decided(instance: Instance, sample: int, evidence: Evidence) -> int | None:
    """Return the label that nodes decide from ``evidence``, or None if they decide no label.

    All nodes are assumed to still have their initial rewards.
    """
    state = initial(instance.config, instance.honest[0], instance.start_view)
    outcome = compute_outcome(instance.config, state.view, state.rewards, sample, evidence)
    return next((fact.label for fact in outcome.facts if isinstance(fact, Decided)), None)
