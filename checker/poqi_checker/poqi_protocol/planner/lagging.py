"""Random runs in lock-step rounds in which liars let one node fall behind the others.

In rounds, honest messages keep the nodes in step, and so uniformly random runs seldom violate a
property.  Here the liars send every node but one all lies of some kinds, as soon as these have an
effect.  The last node gets them only once the others have come to rest, and then catches up.
"""

from collections.abc import Sequence
from dataclasses import replace
from random import Random

from poqi_checker.budget import check_budget, count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import LABEL_MESSAGES, view_of
from poqi_core.properties import Property
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run

_SHARES_OF_KINDS = 0.0, 0.5, 0.5, 0.5, 0.5
"""The probability that liars use a kind of message in a run; each run draws one of these."""
_WORK_OF_AN_EVENT = 15
"""The work of trying one event."""


def can_lag(question: Question) -> bool:
    """Return whether ``question`` is about the published protocol in rounds, without crashes."""
    is_published = not question.config.uses_evidence
    return is_published and question.network == "rounds" and not question.fault.crashes


class LaggingRun:
    """One random run of an instance."""

    def __init__(self, instance: Instance, random: Random) -> None:
        self._random = random
        self._execution = Execution(instance.run("rounds", ()))
        self._deliveries: list[Delivery] = []
        self._round = 0
        self._neglected: int | None = random.choice(instance.honest)
        self._kinds: list[type] = random.sample(LABEL_MESSAGES, len(LABEL_MESSAGES))
        """The kinds of messages, in the order in which they arrive within a round."""
        share = random.choice(_SHARES_OF_KINDS)
        told = [kind for kind in self._kinds if random.random() < share]
        self._lies: dict[int, list[Received]] = {}
        for lie, _ in byzantine_messages(instance):
            count_work(_WORK_OF_AN_EVENT)
            if isinstance(lie.message, LABEL_MESSAGES) and type(lie.message) in told:
                self._lies.setdefault(view_of(lie.message), []).append(lie)

    def violation(self, properties: Sequence[Property]) -> tuple[Property, Run] | None:
        """Play the run up to the first violation of one of ``properties``; None if it has none."""
        execution = self._execution
        while True:
            has_moved = self._play_round()
            for entry in properties:
                applies = not entry.when_stuck or (not has_moved and self._is_stuck())
                if applies and execution.violation(entry) is not None:
                    return entry, replace(execution.run, deliveries=tuple(self._deliveries))
            if not has_moved:
                if self._neglected is None:
                    return None
                self._neglected = None
            self._round += 1
            execution.advance_to(self._round)

    def _is_stuck(self) -> bool:
        """Return whether no honest step is left, and not just for the bounds of the question."""
        execution = self._execution
        is_within_limits = all(map(execution.run.is_within_limits, execution.states.values()))
        return is_within_limits and next(execution.honest_steps(), None) is None

    def _play_round(self) -> bool:
        """Deliver all events of a round, and return whether there were any."""
        before = len(self._deliveries)
        for node in self._execution.run.honest:
            while (delivery := self._next_event(node)) is not None:
                self._execution.perform(delivery)
                self._deliveries.append(delivery)
        return len(self._deliveries) > before

    def _next_event(self, node: int) -> Delivery | None:
        check_budget()
        execution, state = self._execution, self._execution.states[node]
        if not execution.run.is_within_limits(state):
            return None
        due = list(execution.pending(node))
        lies = [] if node == self._neglected else self._lies.get(state.view, [])
        events = due + [Delivery(node, lie, self._round) for lie in lies]
        count_work(_WORK_OF_AN_EVENT * (len(events) + len(execution.states)))
        self._random.shuffle(events)
        for delivery in sorted(events, key=self._place):
            if execution.effect(delivery)[0] != state:
                return delivery
        return next(iter(due), None)

    def _place(self, delivery: Delivery) -> int:
        event = delivery.event
        return self._kinds.index(type(event.message)) if isinstance(event, Received) else -1
