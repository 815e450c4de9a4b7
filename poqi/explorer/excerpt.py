"""A run that is cut out of an evaluation, in ``poqi explore``.

Real data has too many classes, views and evidence to offer every lie.  So a liar can repeat any of
its recorded messages, and can make up messages about its receiver's view with the run's labels.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from poqi.explorer.pages import Pages
from poqi.explorer.poqi_protocol import ChosenRun, PoqiBeginning, check_number_of_nodes
from poqi_checker.poqi_protocol.assumptions.added_messages import contents, message_of
from poqi_core.messages.events import Event, NextSample, Received
from poqi_core.messages.message_content import is_from_primary
from poqi_core.messages.message_types import Message, Relay, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.node.state import NodeState
from poqi_core.properties import Violation, properties_for
from poqi_core.runs.run import Delivery, Run
from poqi_traces.shrinking.plans import is_lie


class ExcerptRun(ChosenRun):
    """A run from the start of an excerpt."""

    def __init__(self, run: Run) -> None:
        # If the rewards differ from the start, earlier samples have violated their consistency.
        is_apart = len({run.initial_state(node).rewards for node in run.honest}) > 1
        properties = properties_for(run.config)
        super().__init__(
            replace(run, deliveries=()),
            [
                entry
                for entry in properties
                if not (is_apart and entry.name == "reward-consistency")
            ],
        )
        self._recorded_steps = run.deliveries
        self._labels = sorted({one for row in run.predicted for one in row.values()} - {ABSTAINS})
        self._recorded = dict.fromkeys(
            one.event for one in run.deliveries if is_lie(run, one) or type(one.event) is NextSample
        )

    def violations(self) -> dict[str, Violation]:
        """Return the violations; a sample that waits for later ones is one only as recorded."""
        taken = tuple(step.delivery for step in self.executed_steps)
        self.counts_open_samples = taken == self._recorded_steps
        return super().violations()

    def possible_steps(self) -> Iterator[Delivery]:
        """Yield for each node the steps of the protocol, and then the lies."""
        due = [*(self.honest_steps() if self.rounds is None else self.pending())]
        for node, state in self.states.items():
            events: list[Event] = [one.event for one in due if one.node == node]
            events += self._recorded
            for liar in self.run.faulty:
                events += (Received(liar, message) for message in self._lies(liar, state))
            steps = (Delivery(node, event, self.round) for event in events)
            yield from (step for step in steps if self.why_impossible(step) is None)

    def _lies(self, liar: int, state: NodeState) -> Iterator[Message]:
        config = self.run.config
        if config.uses_evidence:
            for label in self._labels:
                signed = SignedPrediction(liar, state.sample, label)
                yield Relay(liar, signed, 1 << liar) if config.has_broadcast else signed
            return
        primary, sample = config.primary(state.view), config.named(state.sample)
        for content in contents(len(self._labels)):
            if liar == primary or not is_from_primary(content.form):
                labels = tuple(self._labels[place] for place in content.labels)
                yield message_of(content._replace(labels=labels), liar, primary, state.view, sample)


@dataclass(frozen=True)
class ExcerptScenario(PoqiBeginning):
    """The start of an excerpt, its recorded steps, and the property that they violate.

    Raises:
        QuestionError: there are too many nodes.
    """

    run: Run
    profile: str
    stated: str | None = None

    def __post_init__(self) -> None:
        check_number_of_nodes(self.run.config.nodes)

    @cached_property
    def before_steps(self) -> ExcerptRun:
        """The run without steps."""
        return ExcerptRun(self.run)

    def pages(self) -> Pages:
        """Return the pages on which the user explores the excerpt."""
        return Pages([self], self.run.deliveries)
