"""A run of PoQI behind the interface of any run, :class:`.OngoingRun`."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass, replace
from typing import NamedTuple, Self

from poqi_core.history import Record
from poqi_core.properties import Property, Violation, is_termination
from poqi_core.runs.endless_runs import ONLY_TESTED, violation_in_the_end
from poqi_core.runs.possible_events import DepartureError, ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.ongoing import OngoingRun, StepText
from poqi_traces.outcome_types import check_settled
from poqi_traces.text.departures import refusal_in_words, value_in_words
from poqi_traces.text.steps import describe_step
from poqi_traces.trace import Breach, Snapshot


class RecordedStep(NamedTuple):
    """A step of a trace, the state after it, and the violation that is claimed there, if any."""

    delivery: Delivery
    snapshot: Snapshot
    breach: Breach | None


class PoqiRun(Execution, OngoingRun[Delivery, RecordedStep]):
    """A run of PoQI, and the properties that are checked in it.

    Attributes:
        executed_steps: what each step so far has changed.
        counts_open_samples: whether it violates termination if the sample of an excerpt waits for
            samples outside it.  Only of the recorded run is it known that none of them decides it.
    """

    def __init__(self, run: Run, properties: Sequence[Property]) -> None:
        """Begin with the nodes, faults and network of ``run``, before its first event."""
        super().__init__(run)
        self.properties = properties
        self.executed_steps: list[ExecutedStep] = []
        self.counts_open_samples = True

    @classmethod
    def for_trying(cls, run: Run, entry: Property, *, counts_open_samples: bool = False) -> Self:
        """Begin like ``run``, but for other events: its own say nothing about what is to come."""
        ongoing = cls(replace(run, deliveries=()), [entry])
        ongoing.counts_open_samples = counts_open_samples
        return ongoing

    @property
    def length(self) -> int:
        """The number of steps so far."""
        return len(self.executed_steps)

    @property
    def last_round(self) -> int:
        """The round or time of the last step; 0 before the first."""
        return self.executed_steps[-1].delivery.round if self.executed_steps else 0

    @property
    def ends_at_a_deadlock(self) -> bool:
        """True if a trace of this run ends once honest nodes are stuck, whatever liars send later.

        An evaluation and a partially synchronous run are judged only after their last step.
        """
        return self.clock is None and self.run.excerpt is None

    def next_steps(self) -> Iterator[Delivery]:
        """Yield the steps that need no new message of a liar; only the checker can list those."""
        return self.honest_steps()

    def describe(self, step: Delivery) -> StepText:
        """Say what ``step`` would change, and what the node would send."""
        executed = ExecutedStep(step, self.states[step.node], *self.effect(step), Record())
        told = describe_step(self.run, self.length, executed, needed=True).named(self.run)
        outcome = [*told.changes, *(f"sends {sent}" for sent in told.sent)]
        return StepText(f"at node {step.node}", told.what, outcome)

    def perform(self, delivery: Delivery) -> ExecutedStep:
        """Apply the event in ``delivery`` to its node, and return the step.

        Raises:
            DepartureError: the event is not possible at this point.
            OutcomeTypeError: an edited outcome has a result of another type.
        """
        try:
            executed = super().perform(delivery)
        except DepartureError as error:
            reason = refusal_in_words(error, self.run)
            raise DepartureError(error.step, reason) from None
        check_settled(self.run.config, executed.before, executed.outputs)
        self.executed_steps.append(executed)
        return executed

    def take(self, step: Delivery) -> bool:
        """Take ``step``, and return whether it was possible."""
        try:
            self.perform(step)
        except DepartureError:
            return False
        return True

    def repeat(self, recorded: RecordedStep) -> Delivery:
        """Take a recorded step, and compare the result with the recorded state."""
        self.perform(recorded.delivery)
        self.compare(recorded.snapshot, recorded.breach)
        return recorded.delivery

    def compare(self, snapshot: Snapshot, breach: Breach | None) -> None:
        """Compare the current state with a recorded one.

        Raises:
            DepartureError: they differ, or the run has a violation other than ``breach``.
        """
        difference = _difference(snapshot, self.snapshot())
        if difference is not None:
            raise DepartureError(self.length, difference)
        for name, violation in self.violations().items():
            # A stored trace may not say that its loop was tested.
            as_stored = violation.conjunct.removesuffix(ONLY_TESTED)
            if breach not in (Breach(name, *violation), Breach(name, as_stored, violation.nodes)):
                reason = f"in the replay {name} is violated: {violation.conjunct}"
                raise DepartureError(self.length, reason)

    def snapshot(self) -> Snapshot:
        """Return the current state of all nodes, with the event that led to it."""
        delivery = self.executed_steps[-1].delivery if self.executed_steps else None
        return Snapshot(delivery, dict(self.states), dict(self.records))

    def fork(self) -> Self:
        """Return a copy of the run, which can continue with other steps."""
        forked = super().fork()
        forked.executed_steps = self.executed_steps.copy()
        return forked

    def violated(self) -> Collection[str]:
        """Return the names of the properties that the run violates now."""
        return self.violations()

    def why_only_formerly(self, name: str, cycle: Sequence[Delivery] = ()) -> str:
        """Say so if the nodes have stopped only at the run's bound on ballots."""
        has_stopped = self.clock is None and next(self.honest_steps(), None) is None
        entries = (entry for entry in self.properties if entry.name == name and entry.when_stuck)
        if has_stopped and self.run.config.has_ballots and any(map(self.violation, entries)):
            return "the nodes have only used up the ballots of the search"
        return ""

    def violations(self) -> dict[str, Violation]:
        """Return how the run violates each of these properties."""
        return {
            entry.name: violation
            for entry in self.properties
            if (violation := violation_now(entry, self)) is not None
            and (self.counts_open_samples or not needs_other_samples(self, entry))
        }


def violation_now(entry: Property, execution: Execution) -> Violation | None:
    """Return how the run so far violates the property ``entry``, or None if it does not.

    Properties with ``when_stuck`` are violated only by a run that never ends.
    """
    if entry.for_protocol(execution.run.config).when_stuck:
        return violation_in_the_end(execution, entry)
    return execution.violation(entry)


def needs_other_samples(execution: Execution, entry: Property) -> bool:
    """Return whether an excerpt violates ``entry`` only because the evaluation does not go on.

    That is so if each undecided node keeps the sample as a conflict, or has not reached it.
    """
    excerpt = execution.run.excerpt
    if excerpt is None or not is_termination(entry):
        return False
    violation = execution.violation(entry)
    return violation is not None and all(
        state.sample < excerpt.sample or excerpt.sample in dict(state.conflicts)
        for state in (execution.states[node] for node in violation.nodes)
    )


def ends_with_open_sample(run: Run, entry: Property) -> bool:
    """Return :func:`needs_other_samples` for the end of ``run``."""
    if run.excerpt is None:
        return False
    execution = Execution(run)
    for delivery in run.deliveries:
        execution.perform(delivery)
    return needs_other_samples(execution, entry)


def _difference(in_file: object, on_core: object, path: str = "") -> str | None:
    """Describe the first difference between a recorded and a replayed value; None if equal."""
    if in_file == on_core:
        return None
    mine, theirs = _parts(in_file), _parts(on_core)
    if mine.keys() == theirs.keys():
        for name, part in mine.items():
            if part != theirs[name]:
                return _difference(part, theirs[name], path + name)
    recorded, replayed = (f"{value_in_words(value):.60}" for value in (in_file, on_core))
    return f"{_name_part(path)} is {recorded} in the file and {replayed} in the replay"


def _name_part(path: str) -> str:
    """Return words for the part of a snapshot at ``path``, such as ``.nodes[0].view``."""
    found = re.fullmatch(r"\.(nodes|records)\[(\d+)\]\.(.+)", path)
    if found is None:
        return path.removeprefix(".")
    whole = "state" if found[1] == "nodes" else "record"
    return f"the field {found[3]} in the {whole} of node {found[2]}"


def _parts(value: object) -> dict[str, object]:
    """Return the parts of a tuple, mapping or record, keyed by accessor: ``[0]``, ``.view``."""
    if isinstance(value, Mapping):
        return {f"[{key}]": part for key, part in value.items()}
    if isinstance(value, tuple) and not hasattr(value, "_fields"):
        return {f"[{index}]": part for index, part in enumerate(value)}
    names: Sequence[str] = getattr(value, "_fields", ())
    if is_dataclass(value):
        names = [field.name for field in fields(value)]
    return {f".{name}": getattr(value, name) for name in names}
