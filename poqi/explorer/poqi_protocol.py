"""Runs of the PoQI protocol in ``poqi explore``: next steps, text and saved trace."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import islice

import poqi_traces
from poqi.explorer.pages import ListedStep, Pages, Picture
from poqi_checker.instance import Instance, QuestionError
from poqi_checker.poqi_protocol.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.monolithic.system import HonestMessage, PoqiSystem
from poqi_checker.question import Question
from poqi_core.history import Record
from poqi_core.node.step_outputs import Send
from poqi_core.properties import Property, properties_for
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.drawings.diagram import Drawing
from poqi_traces.drawings.page import cards, diagram, settings
from poqi_traces.recording import violation_now
from poqi_traces.text.run import with_letters
from poqi_traces.text.steps import Step, describe_step

MOST_NODES = 16
"""Maximum number of nodes that ``poqi explore`` accepts; more would make a page too long."""

MOST_MESSAGES = 50_000
"""Limit on the distinct messages of faulty nodes, above which ``poqi explore`` refuses a scenario.

More messages would be too many to explore by hand.  The user must then allow fewer, for example
with ``--views``.
"""

END_ROUND = -1
"""The number of the choice that ends the current round instead of selecting a step."""


@dataclass(frozen=True)
class Scenario:
    """Nodes, predictions, faults and network of a run that the user explores step by step.

    Attributes:
        instance: the number of nodes, the faulty nodes, and what the honest nodes predict.
        network: ``asynchronous`` or ``rounds``.
        profile: the name of the protocol, such as ``paper``.
        start: the first steps of the run, if the user continues a trace file.

    Raises:
        QuestionError: there are too many nodes or messages, or the faults or the network are not
            supported.
    """

    instance: Instance
    network: str
    profile: str
    start: tuple[Delivery, ...] = ()

    def __post_init__(self) -> None:
        instance = self.instance
        nodes = instance.config.nodes
        if self.network not in ("asynchronous", "rounds") or not (
            instance.fault.forges or not instance.byzantine
        ):
            raise QuestionError(
                "only runs with Byzantine nodes, in the networks asynchronous and rounds, can be "
                f"explored, not {self.network} with the fault {instance.fault.name}"
            )
        if nodes > MOST_NODES:
            raise QuestionError(
                f"{nodes} nodes are too many to explore by hand, at most {MOST_NODES}"
            )
        if next(islice(byzantine_messages(instance), MOST_MESSAGES, None), None) is not None:
            raise QuestionError(
                f"the faulty nodes can send more than {MOST_MESSAGES:,} messages, too many to "
                "explore by hand; allow fewer with --views, --ballots or --adversary-labels"
            )

    @cached_property
    def system(self) -> PoqiSystem:
        """The honest nodes as a transition system, which lists the messages they can receive."""
        return PoqiSystem(self.instance)

    def run(self, deliveries: tuple[Delivery, ...]) -> Run:
        """Return the run with the steps ``deliveries``."""
        return self.instance.run(self.network, deliveries)

    def pages(self) -> Pages:
        """Return the pages on which the user explores this scenario."""
        return Pages(lambda steps: PoqiRun(self, self.start[:steps]), len(self.start))


def scenario_of_question(question: Question, profile: str) -> Scenario:
    """Return the scenario that the options of ``poqi explore`` select.

    Raises:
        QuestionError: the options leave the predictions or the faulty nodes open, or there are too
            many nodes or messages.
    """
    if question.instances_count > 1:
        raise QuestionError(
            f"there are {question.instances_count:,} choices of predictions and faulty nodes, and "
            "only one can be explored; name it with --predictions, such as '?AAB'"
        )
    return Scenario(next(question.instances()), question.network, profile)


def scenario_of_trace(trace: poqi_traces.Trace) -> Scenario:
    """Return a scenario that continues a recorded run.

    Raises:
        QuestionError: there are too many nodes or messages, or the faults or the network are not
            supported.
    """
    run, config = trace.run, trace.run.config
    instance = Instance(
        config,
        tuple(tuple(labels.get(node) for node in range(config.nodes)) for labels in run.predicted),
        config.conflict_after if run.views is None else run.views,
        run.start_view,
        config.faults + 1 if run.ballots is None else run.ballots,
        fault=run.fault,
    )
    return Scenario(instance, run.network, trace.origin.profile, run.deliveries)


class PoqiRun:
    """The state of a run after the steps that the user has chosen so far (:class:`.ExploredRun`).

    Attributes:
        deliveries: the steps so far: which message or timeout reached which node.
        executed_steps: what each step changed.
        execution: the state of all nodes after the last step.
        round: the current round of the network.
    """

    def __init__(
        self, scenario: Scenario, deliveries: tuple[Delivery, ...], round_number: int = 0
    ) -> None:
        """Execute the steps ``deliveries`` in order.

        ``round_number`` is the current round of the network.  By default it is the round of the
        last step.

        Raises:
            DepartureError: a step is not possible at its position, or an earlier round cannot end
                yet.
        """
        self.scenario = scenario
        self.deliveries, self.steps = deliveries, len(deliveries)
        self.execution = Execution(scenario.run(deliveries))
        self.executed_steps = [self.execution.perform(delivery) for delivery in deliveries]
        self.round = max(round_number, deliveries[-1].round if deliveries else 0)
        self.execution.advance_to(self.round)

    @cached_property
    def possible_steps(self) -> tuple[Delivery, ...]:
        """The enabled steps that would change a node's state, ordered by node."""
        return tuple(
            delivery
            for delivery in dict.fromkeys(self._possible())
            if self.execution.effect(delivery)[0] != self.execution.states[delivery.node]
        )

    def next_steps(self) -> Iterator[ListedStep]:
        """Yield the end of the round if it is due, and then the steps of each node."""
        if self.can_end_round:
            yield ListedStep(END_ROUND, "in the network", f"round {self.round} ends", ())
        for number, step in enumerate(map(self.described, self.possible_steps)):
            outcome = [*step.changes, *(f"sends {sent}" for sent in step.sent)]
            yield ListedStep(number, f"at node {step.node}", step.what, outcome)

    def after(self, choice: int) -> "PoqiRun | None":
        """Return the run after the next step with the number ``choice``; None if there is none."""
        if choice == END_ROUND and self.can_end_round:
            return PoqiRun(self.scenario, self.deliveries, self.round + 1)
        if 0 <= choice < len(self.possible_steps):
            return PoqiRun(self.scenario, (*self.deliveries, self.possible_steps[choice]))
        return None

    def picture(self, address_of_step: Callable[[int], str]) -> Picture:
        """Return what a page shows of the run; each step in the diagram links to its address."""
        trace, remarks = self._trace(None), []
        if self.execution.rounds is not None:
            due = " It can end when no node has anything left to do in it."
            remarks.append(f"This is round {self.round}.{'' if self.can_end_round else due}")
        return Picture(
            diagram(Drawing(trace, self.executed_steps, address=address_of_step)),
            cards(trace, self.executed_steps),
            [(entry.name, why) for entry, why in self.violations()],
            remarks,
            settings(trace),
        )

    def file(self) -> str:
        """Return the run as a trace file: a counterexample if its last step violates a property."""
        for entry, _ in self.violations():
            # Recording fails if the property was violated before the last step; try the next.
            with suppress(poqi_traces.TraceError):
                return poqi_traces.write(self._trace(entry.name))
        return poqi_traces.write(self._trace(None))

    def _trace(self, violated: str | None) -> poqi_traces.Trace:
        run = self.scenario.run(self.deliveries)
        return poqi_traces.record(run, violated, profile=self.scenario.profile)

    def described(self, delivery: Delivery) -> Step:
        """Describe in words what the step ``delivery`` would change if it came next."""
        before = self.execution.states[delivery.node]
        executed = ExecutedStep(delivery, before, *self.execution.effect(delivery), Record())
        return describe_step(self.execution.run, len(self.deliveries), executed, needed=True)

    def _possible(self) -> Iterator[Delivery]:
        """Yield all enabled steps, including those without effect."""
        sent = dict.fromkeys(
            HonestMessage(executed.delivery.node, output.recipients, output.message)
            for executed in self.executed_steps
            for output in executed.outputs
            if isinstance(output, Send)
        )
        system = self.scenario.system
        for node, state in self.execution.states.items():
            if not self.execution.run.is_within_limits(state):
                continue
            slots = system.slots(node, state)
            for happening in system.events(node, sent):
                if slots is not None and system.slot(happening) not in slots:
                    continue
                delivery = Delivery(node, happening.event, self.round)
                if self.execution.why_impossible(delivery) is None:
                    yield delivery

    @property
    def can_end_round(self) -> bool:
        """True if the network has rounds, and all messages of the current round have arrived."""
        return self.execution.rounds is not None and next(self.execution.pending(), None) is None

    def violations(self) -> Iterator[tuple[Property, str]]:
        """Yield each violated property, with the reason."""
        for entry in properties_for(self.scenario.instance.config):
            found = violation_now(entry, self.execution)
            if found is not None and not (entry.when_stuck and self._beyond_bounds()):
                yield entry, with_letters(found.conjunct)

    def _beyond_bounds(self) -> bool:
        """Return whether a node has stopped only because it has used up its views or ballots.

        If the protocol uses ballots and the network is lock-step, the result is always False.  The
        protocol then promises a decision before the ballots run out, so an undecided node is a real
        violation.
        """
        execution = self.execution
        if execution.rounds is not None and self.scenario.instance.config.has_ballots:
            return False
        return not all(map(execution.run.is_within_limits, execution.states.values()))
