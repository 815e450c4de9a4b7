"""Test whether an asynchronous counterexample also occurs in lock-step rounds.

In rounds, every honest message arrives in the next round, which can rule out the violation.  In
each round of the replay, a node first receives the counterexample's events, in their original
order as far as possible, and then any other messages that are due.
"""

from dataclasses import replace
from enum import Enum

from poqi_core.messages.events import Event
from poqi_core.properties import Property
from poqi_core.runs.lock_step_rounds import waits
from poqi_core.runs.possible_events import Execution
from poqi_core.runs.run import Delivery, Run
from poqi_traces.effects import has_effect

MOST_REPLAYS = 20
"""The number of failed replays after which the search by views gives up on a property.

That engine finds counterexamples in the asynchronous network.  To check lock-step rounds, it
replays each counterexample in rounds.  A replay fails if the violation disappears.  If all replays
fail, another engine checks the property.
"""

_QUIET = 3
"""The number of consecutive idle rounds after which a replay stops."""


def in_rounds(run: Run, entry: Property, network: str = "rounds", losses: int = 0) -> Run | None:
    """Replay ``run`` in lock-step rounds; return None if it no longer violates ``entry``.

    Messages of faulty nodes are left out if they have no effect in rounds.  The replay loses no
    message, so it is a run of any ``network`` with rounds, however many ``losses`` that allows.
    """
    replayed = _Replay(run, entry).play()
    return replayed and replace(replayed, network=network, losses=losses)


class _Now(Enum):
    """Whether an event of the asynchronous run can happen in the current round."""

    YES = "it can happen now"
    LATER = "it may be possible in a later round"
    NEVER = "it has happened already, or has no effect any more"


class _Replay:
    """A lock-step replay of a run that was found in the asynchronous network.

    Each event is delivered in the earliest possible round.
    """

    def __init__(self, run: Run, entry: Property) -> None:
        self._run = replace(run, network="rounds", deliveries=())
        self._entry = entry
        self._scripts: dict[int, list[Event]] = {node: [] for node in run.honest}
        for delivery in run.deliveries:
            self._scripts[delivery.node].append(delivery.event)
        self._execution = Execution(self._run)
        self._deliveries: list[Delivery] = []
        self._happened: set[tuple[int, Event]] = set()
        self._round = 0

    def play(self) -> Run | None:
        """Replay the run; return it up to the violation, or None if the property holds."""
        quiet = 0
        while quiet < _QUIET:
            before = len(self._deliveries)
            for node in self._run.honest:
                if self._deliver_planned(node) or self._deliver_others(node):
                    return self._run_so_far()
            quiet = quiet + 1 if len(self._deliveries) == before else 0
            self._round += 1
            self._execution.advance_to(self._round)
        at_rest = next(self._execution.honest_steps(), None) is None
        if self._entry.when_stuck and at_rest and self._execution.violation(self._entry):
            return self._run_so_far()
        return None

    def _run_so_far(self) -> Run:
        return replace(self._run, deliveries=tuple(self._deliveries))

    def _deliver_planned(self, node: int) -> bool:
        """Replay the events that ``node`` had in the original run, as far as this round allows.

        Return True as soon as an event violates the property, and False if none does.
        """
        script = self._scripts[node]
        index = 0
        while index < len(script):
            delivery = Delivery(node, script[index], self._round)
            match self._possible(delivery):
                case _Now.YES:
                    del script[index]
                    index = 0
                    if self._perform(delivery):
                        return True
                case _Now.NEVER:
                    del script[index]
                case _Now.LATER:
                    index += 1
        return False

    def _deliver_others(self, node: int) -> bool:
        """Deliver the remaining messages that are due at ``node`` in this round.

        Return whether the property is violated.
        """
        while True:
            pending = next(self._execution.pending(node), None)
            if pending is None:
                return False
            if self._perform(pending) or self._deliver_planned(node):
                return True

    def _possible(self, delivery: Delivery) -> _Now:
        """Return whether ``delivery`` can take effect now, later or never."""
        state = self._execution.states[delivery.node]
        if (
            not self._run.is_within_limits(state)
            or (delivery.node, delivery.event) in self._happened
        ):
            return _Now.NEVER
        if self._execution.why_impossible(delivery) is not None:
            return _Now.LATER
        after, outputs = self._execution.effect(delivery)
        if has_effect(state, after, outputs):
            return _Now.YES
        return _Now.LATER if waits(outputs) else _Now.NEVER

    def _perform(self, delivery: Delivery) -> bool:
        """Execute ``delivery``; return whether the property is violated."""
        self._execution.perform(delivery)
        self._deliveries.append(delivery)
        self._happened.add((delivery.node, delivery.event))
        return not self._entry.when_stuck and self._execution.violation(self._entry) is not None
