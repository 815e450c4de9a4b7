"""Runs of the PoQI protocol in ``poqi explore``: next steps, picture and saved trace."""

from abc import abstractmethod
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice

import poqi_traces
from poqi.explorer.pages import Beginning, Pages, Picture
from poqi_checker.instance import Instance, QuestionError
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem
from poqi_checker.question import Question
from poqi_core.messages.events import Received, RoundEnded
from poqi_core.messages.message_types import Proposal
from poqi_core.messages.prediction import Label
from poqi_core.node.step_outputs import Send
from poqi_core.properties import IN_TRACES, TRUE_LABEL, Violation, properties_for
from poqi_core.runs.run import Delivery, Names
from poqi_traces.drawings.diagram import Drawing
from poqi_traces.drawings.page import cards, diagram, settings
from poqi_traces.first_violation import SAFETY_OF_THE_PAPER
from poqi_traces.ongoing import StepText
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.names import in_own_names
from poqi_traces.text.run import with_letters

MOST_NODES = 16
"""Maximum number of nodes that ``poqi explore`` accepts; more would make a page too long."""

MOST_MESSAGES = 50_000
"""Limit on the distinct messages of faulty nodes, above which ``poqi explore`` refuses a scenario.

More messages would be too many to explore by hand.  The user must then allow fewer, for example
with ``--views``.
"""

END_OF_ROUND = Delivery(-1, RoundEnded(-1, -1))
"""The choice that ends the current round.  It happens at no node."""


class ChosenRun(PoqiRun):
    """A run in which the user also chooses the messages of liars, and ends the rounds."""

    @property
    def round(self) -> int:
        """The current round of the network."""
        return 0 if self.rounds is None else self.rounds.number

    @property
    def can_end_round(self) -> bool:
        """True if the network has rounds, and all messages of the current round have arrived."""
        return self.rounds is not None and next(self.pending(), None) is None

    def next_steps(self) -> Iterator[Delivery]:
        """Yield the end of the round if it is due, and then the steps of each node."""
        if self.can_end_round:
            yield END_OF_ROUND
        for delivery in dict.fromkeys(self.possible_steps()):
            if self.effect(delivery)[0] != self.states[delivery.node]:
                yield delivery

    def describe(self, step: Delivery) -> StepText:
        """Say what ``step`` would change."""
        if step is END_OF_ROUND:
            return StepText("in the network", f"round {self.round} ends")
        return super().describe(step)

    def take(self, step: Delivery) -> bool:
        """Take one of the next steps."""
        if step is END_OF_ROUND:
            self.advance_to(self.round + 1)
            return True
        return super().take(step)

    @abstractmethod
    def possible_steps(self) -> Iterator[Delivery]:
        """Yield all enabled steps, including those without effect."""


class ScenarioRun(ChosenRun):
    """A run in which liars can send all that they can in a check."""

    def __init__(self, scenario: Scenario) -> None:
        instance = scenario.instance
        run = replace(
            instance.run(scenario.network, ()),
            truth=scenario.truth,
            names=scenario.names,
            allows_early_samples=scenario.allows_early_samples,
        )
        stated = (entry for entry in IN_TRACES if entry.name == scenario.stated)
        judged = [*[TRUE_LABEL] * bool(run.truth), *properties_for(instance.config), *stated]
        super().__init__(run, [*dict.fromkeys(judged)])
        self._system = scenario.system

    def possible_steps(self) -> Iterator[Delivery]:
        """Yield all enabled steps, including those without effect."""
        sent = dict.fromkeys(
            HonestMessage(executed.delivery.node, output.recipients, output.message)
            for executed in self.executed_steps
            for output in executed.outputs
            if isinstance(output, Send)
        )
        system = self._system
        for node, state in self.states.items():
            if not self.run.is_within_limits(state):
                continue
            slots = system.slots(node, state)
            for happening in system.events(node, sent):
                if slots is not None and system.slot(happening) not in slots:
                    continue
                delivery = Delivery(node, happening.event, self.round)
                if self.why_impossible(delivery) is None:
                    yield delivery
            for happening in system.events_in(node, state):
                delivery = Delivery(node, happening.event, self.round)
                if self.why_impossible(delivery) is None:
                    yield delivery

    def violations(self) -> dict[str, Violation]:
        """Return how the run violates each property; it is not stuck if only a bound stops it."""
        violations = super().violations()
        if self._beyond_bounds():
            for entry in self.properties:
                if entry.when_stuck:
                    violations.pop(entry.name, None)
        return violations

    def _beyond_bounds(self) -> bool:
        """Return whether a node has stopped only because it has used up its views or ballots.

        If the protocol uses ballots and the network is lock-step, the result is always False.  The
        protocol then promises a decision before the ballots run out, so an undecided node is a real
        violation.
        """
        if self.rounds is not None and self.run.config.has_ballots:
            return False
        return not all(map(self.run.is_within_limits, self.states.values()))


class PoqiBeginning(Beginning[ChosenRun]):
    """A start of the PoQI protocol, and how the runs from it are drawn and saved."""

    profile: str
    stated: str | None

    @property
    @abstractmethod
    def before_steps(self) -> ChosenRun:
        """The run without steps; it must be the same object at each call."""

    def with_start[Result](self, work: Callable[[ChosenRun], Result]) -> Result:
        """Return ``work(start)`` for the run without steps."""
        return work(self.before_steps)

    def picture(self, run: ChosenRun, address_of_step: Callable[[int], str]) -> Picture:
        """Return what a page shows of ``run``; each step in the diagram links to its address."""
        trace, remarks = self._trace(run, None), []
        if run.rounds is not None:
            due = " It can end when no node has anything left to do in it."
            remarks.append(f"This is round {run.round}.{'' if run.can_end_round else due}")
        return Picture(
            diagram(Drawing(trace, run.executed_steps, address=address_of_step)),
            cards(trace, run.executed_steps),
            [
                (name, in_own_names(with_letters(how.conjunct), run.run, models=True))
                for name, how in run.violations().items()
            ],
            remarks,
            settings(trace),
        )

    def file(self, run: ChosenRun) -> str:
        """Return the whole ``run`` as a trace file, which names its first violation.

        A lesser property often breaks on the way to the one that the user is after.  So that of
        the continued trace goes first, and then the paper's.
        """
        whole, first = self._trace(run, None), self._list_first_violations(run)
        rank = {name: (name != self.stated, name not in SAFETY_OF_THE_PAPER) for name in first}
        for name in sorted(first, key=rank.__getitem__):
            with suppress(poqi_traces.TraceError):  # A trace may count a deadlock earlier.
                breach = self._trace(run, name, first[name]).breach
                later_steps = whole.steps - first[name]
                return poqi_traces.write(replace(whole, breach=breach, later_steps=later_steps))
        return poqi_traces.write(whole)

    def _list_first_violations(self, run: ChosenRun) -> dict[str, int]:
        """Return after how many steps ``run`` first violates each property, the earliest first."""
        again = self.before_steps.fork()
        first = dict.fromkeys(again.violated(), 0)
        for executed in run.executed_steps:
            again.perform(executed.delivery)
            first |= {name: again.length for name in again.violated() if name not in first}
        return first

    def _trace(
        self, run: ChosenRun, violated: str | None, steps: int | None = None
    ) -> poqi_traces.Trace:
        deliveries = tuple(executed.delivery for executed in run.executed_steps[:steps])
        whole = replace(run.run, deliveries=deliveries)
        return poqi_traces.record(whole, violated, profile=self.profile)


def check_number_of_nodes(nodes: int) -> None:
    """Check that a page can show so many nodes.

    Raises:
        QuestionError: it cannot.
    """
    if nodes > MOST_NODES:
        raise QuestionError(f"{nodes} nodes are too many to explore by hand, at most {MOST_NODES}")


@dataclass(frozen=True)
class Scenario(PoqiBeginning):
    """Nodes, predictions, faults and network of a run that the user explores step by step.

    Attributes:
        instance: the number of nodes, the faulty nodes, and what the honest nodes predict.
        network: ``asynchronous`` or ``rounds``.
        profile: the name of the protocol, such as ``paper``.
        start: the first steps of the run, if the user continues a trace file.
        truth: the true labels in that file, if it is a run on real data.
        names: the names in that file.
        allows_early_samples: whether a sample in that file comes early, so that others may too.
        stated: the property that this file violates, if any.

    Raises:
        QuestionError: there are too many nodes or messages, or the faults or the network are not
            supported.
    """

    instance: Instance
    network: str
    profile: str
    start: tuple[Delivery, ...] = ()
    truth: tuple[tuple[int, Label], ...] = ()
    names: Names | None = None
    allows_early_samples: bool = False
    stated: str | None = None

    def __post_init__(self) -> None:
        instance = self.instance
        if self.network not in ("asynchronous", "rounds") or not (
            instance.fault.forges or not instance.byzantine
        ):
            raise QuestionError(
                "only runs with Byzantine nodes, in the networks asynchronous and rounds, can be "
                f"explored, not {self.network} with the fault {instance.fault.name}"
            )
        check_number_of_nodes(instance.config.nodes)
        if next(islice(byzantine_messages(instance), MOST_MESSAGES, None), None) is not None:
            raise QuestionError(
                f"the faulty nodes can send more than {MOST_MESSAGES:,} messages, too many to "
                "explore by hand; allow fewer with --views, --ballots or --adversary-labels"
            )

    @cached_property
    def system(self) -> PoqiSystem:
        """The honest nodes as a transition system, which lists the messages they can receive."""
        config = self.instance.config
        # With the shipped timers, the list of steps also has those that a node would ignore.
        asks = self.instance.safeguards.has_other_timers and not config.has_broadcast
        return PoqiSystem(self.instance, asks_for_timers=asks)

    def pages(self) -> Pages:
        """Return the pages on which the user explores this scenario."""
        return Pages([self], self.start)

    @cached_property
    def before_steps(self) -> ScenarioRun:
        """The run without steps."""
        return ScenarioRun(self)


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
    if run.names is not None and config.has_ballots:
        # Real data has too many classes to offer all evidence, so liars keep to that of the run.
        messages = (one.event.message for one in run.deliveries if isinstance(one.event, Received))
        evidence = dict.fromkeys(one.evidence for one in messages if isinstance(one, Proposal))
        instance = replace(instance, chosen_evidence=tuple(evidence))
    profile = trace.origin.profile
    return Scenario(
        instance,
        run.network,
        profile,
        run.deliveries,
        run.truth,
        run.names,
        run.allows_early_samples,
        None if trace.breach is None or trace.own_property else trace.breach.property,
    )
