"""A random run in progress: take steps on the protocol's code, and judge the properties."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace
from typing import NamedTuple, Self

from poqi_checker.budget import check_budget, count_work
from poqi_checker.poqi_protocol.results.counterexamples import RuleError, require_same_result
from poqi_common.rule_errors import describe_rule_error
from poqi_core.config import Config
from poqi_core.history import Record
from poqi_core.messages.events import Crash, Event, Received, Sample
from poqi_core.messages.prediction import Batch
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output
from poqi_core.properties import Property
from poqi_core.runs.endless_runs import violation_in_the_end
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_core.step import step
from poqi_traces.effects import has_effect
from poqi_traces.outcome_types import blame_outcome, check_settled

type Result = tuple[NodeState, tuple[Output, ...]]
"""What ``step`` returns."""

type Watcher = Callable[[Config, NodeState, Event], None]
"""A function that is told the arguments of a step."""

_watcher: ContextVar[Watcher | None] = ContextVar("_watcher", default=None)

_WORK_OF_A_STEP = 100
"""The work of an event that has an effect, beyond that of trying it."""

_STEPS_OF_A_PAIR = 20
"""Edited rules may never come to rest.  A run is cut off after this many steps for each pair of
nodes in each view or ballot."""


class RuleRaisesError(RuleError):
    """An edited rule raises an exception, though ``step`` must have a result for every event."""

    @classmethod
    def of(cls, error: Exception) -> Self:
        """Return the user's error for an exception that ``step`` has raised."""
        blamed = describe_rule_error(error)
        made = cls(f"{blamed}; let it ignore that event with a reason instead")
        made.add_note(blamed)  # For ``blame_edit``, also if the error is raised later or elsewhere.
        return made


def checked_step(config: Config, state: NodeState, event: Event) -> Result:
    """Return the result of ``step``, with the errors of :meth:`Player.effect`."""
    check_budget()
    try:
        after, outputs = step(config, state, event)
        if after.sample != state.sample:
            check_settled(config, state, outputs)
    except Exception as error:
        raise blame_outcome(error) or RuleRaisesError.of(error) from error
    return after, outputs


@contextmanager
def watching_steps(watcher: Watcher | None) -> Iterator[None]:
    """Tell ``watcher`` each possible event that the block's runs try, even if a node ignores it."""
    token = _watcher.set(watcher)
    try:
        yield
    finally:
        _watcher.reset(token)


def tell_step(config: Config, state: NodeState, event: Event) -> None:
    """Tell the watcher of :func:`watching_steps`, if any, that a run can take this step."""
    if (watcher := _watcher.get()) is not None:
        watcher(config, state, event)


class RandomRun(NamedTuple):
    """The result of one random run.

    Attributes:
        run: the faulty nodes, the predictions, and the events that had an effect.
        decided: the number of samples that all honest nodes decided.
        vacuous: the names of the properties that do not apply to the run.
    """

    run: Run
    decided: int
    violated: frozenset[str]
    vacuous: frozenset[str]

    @property
    def ends_early(self) -> bool:
        """True if no honest node begins a sample in the second half of the samples."""
        begun = 0
        for node, event, _ in self.run.deliveries:
            if isinstance(event, Sample) and node in self.run.honest:
                size = len(event.prediction.labels) if isinstance(event.prediction, Batch) else 1
                begun = max(begun, event.index + size)
        return 2 * begun <= len(self.run.predicted)


class Player:
    """The steps of a run so far, and the properties that they have violated.

    Attributes:
        round: the current lock-step round; always 0 in the asynchronous network.
    """

    def __init__(
        self, run: Run, properties: Sequence[Property], most_steps: int | None = None
    ) -> None:
        """Begin with the nodes, faults and network of ``run``, before its first event."""
        self.execution = Execution(run)
        self.deliveries: list[Delivery] = []
        self.round = 0
        self._properties = properties
        self._watcher = _watcher.get()
        self._asked = [entry for entry in properties if entry.premise(run.predicted)]
        self._violated: set[str] = set()
        phases = len(run.predicted) * max(run.views or 1, run.ballots or 1)
        self._most_steps = _STEPS_OF_A_PAIR * run.config.nodes**2 * phases
        if most_steps is not None:
            self._most_steps = min(most_steps, self._most_steps)

    @property
    def is_cut_off(self) -> bool:
        """True if the run has had its steps, or is far longer than any of the shipped rules."""
        return len(self.deliveries) >= self._most_steps

    def effect(self, node: int, event: Event) -> Result:
        """Return what ``event`` would do at ``node``.

        Raises:
            ExhaustedError: the budget of the running search is used up.
            RuleRaisesError: the protocol's code raises an exception.
            OutcomeTypeError: an edited outcome has a result of another type.
        """
        effect = checked_step(self.execution.run.config, self.execution.states[node], event)
        if self._watcher is not None:
            self._report(self._watcher, node, event)
        return effect

    def _report(self, watcher: Watcher, node: int, event: Event) -> None:
        run, state = self.execution.run, self.execution.states[node]
        is_possible = self.execution.why_impossible(Delivery(node, event, self.round)) is None
        if is_possible and run.is_within_limits(state):
            watcher(run.config, state, event)

    def take(self, node: int, event: Event, effect: Result) -> ExecutedStep | None:
        """Deliver ``event``, which has ``effect``; None if it does nothing or is not possible.

        A lie is possible if every honest signature that a real node would verify in it was made.

        Raises:
            RuleError: the step now has another effect.
        """
        execution, (after, outputs) = self.execution, effect
        before = execution.states[node]
        if not (has_effect(before, after, outputs) or isinstance(event, Crash)):
            return None
        delivery = Delivery(node, event, self.round)
        if self.is_cut_off or not execution.run.is_within_limits(before):
            return None
        if execution.why_impossible(delivery) is not None:
            return None
        count_work(_WORK_OF_A_STEP)
        executed = execution.perform(delivery)
        require_same_result(delivery, effect, (executed.after, executed.outputs))
        self.deliveries.append(delivery)
        return executed

    def follow(self, events: Sequence[tuple[int, Event]]) -> None:
        """Deliver each event to its node, also one that does nothing, and then judge the run."""
        before = dict(self.execution.records)
        for node, event in events:
            check_budget()
            if self._watcher is not None:
                self._report(self._watcher, node, event)
            self.deliveries.append(Delivery(node, event, self.round))
            self.execution.perform(self.deliveries[-1])
        if self.execution.records != before:
            self.judge()

    def next_round(self) -> None:
        """End the lock-step round, or the present time, and begin the next."""
        self.round += 1
        self.execution.advance_to(self.round)

    def judge(self) -> None:
        """Note the safety properties that the run violates now."""
        self._violated.update(entry.name for entry in self._broken(when_stuck=False))

    def judge_end(self) -> Delivery | None:
        """Note the properties about the end of runs, such as termination, that fail if it is over.

        Returns:
            A step that an honest node can still take, if a property fails but the run is not over.
        """
        suspects = self._broken(when_stuck=True)
        left = next(self.execution.honest_steps(), None) if suspects else None
        if left is None:
            self._violated.update(entry.name for entry in suspects)
        return left

    def _broken(self, *, when_stuck: bool) -> list[Property]:
        return [
            entry
            for entry in self._asked
            if entry.when_stuck == when_stuck
            and entry.name not in self._violated
            and is_violated(self.execution, entry)
        ]

    def result(self) -> RandomRun:
        """End the run."""
        self.judge()
        records = self.execution.records.values()
        decided = [{each.sample for each in record.history} for record in records]
        return RandomRun(
            replace(self.execution.run, deliveries=tuple(self.deliveries)),
            decided=len(set.intersection(*decided)),
            violated=frozenset(self._violated),
            vacuous=frozenset(one.name for one in self._properties if one not in self._asked),
        )


def is_violated(execution: Execution, entry: Property) -> bool:
    """Return whether the run so far violates ``entry``.

    A property about the end of runs is checked as if the run ended here.
    """
    if entry.of_signed is not None or not entry.pairwise:
        return execution.violation(entry) is not None
    # Such properties compare at most two nodes, so keep at most two nodes per distinct record.
    holders: dict[Record, list[int]] = {}
    for node, record in execution.records.items():
        holders.setdefault(record, []).append(node)
    records = {node: record for record, nodes in holders.items() for node in nodes[:2]}
    return entry.violation(records, execution.run.predicted) is not None


def up_to_violation(run: Run, entry: Property) -> Run:
    """Return ``run`` truncated at the first violation of ``entry``.

    A run can have thousands of steps, so the property is checked only where it can begin to fail.
    """
    if entry.when_stuck and run.loop is not None:
        return run
    run = replace(run, loop=None)
    execution = Execution(run)
    asked = True
    for steps, delivery in enumerate(run.deliveries):
        if entry.when_stuck:
            # Skip the check if the next event involves only honest nodes and cannot be lost: the
            # run cannot end here.
            sender = delivery.event.sender if isinstance(delivery.event, Received) else None
            asked = run.losses > 0 or not {delivery.node, sender} <= {None, *run.honest}
            # An ordered run also lists events that change nothing, even after its deadlock.
            state = execution.states[delivery.node]
            if run.has_rounds and are_same(execution.effect(delivery)[0], state):
                asked = True
        if asked and is_violated(execution, entry):
            if not entry.when_stuck or violation_in_the_end(execution, entry) is not None:
                return replace(run, deliveries=run.deliveries[:steps])
        before = execution.records.get(delivery.node)
        asked = execution.perform(delivery).record != before or entry.of_signed is not None
    return run
