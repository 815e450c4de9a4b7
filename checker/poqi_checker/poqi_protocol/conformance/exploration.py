"""Explore the states of one node, and find the first step that a proof does not allow."""

from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterable, Iterator, Sequence
from fractions import Fraction
from typing import ClassVar

from poqi_checker.budget import check_budget
from poqi_checker.poqi_protocol.conformance.unknown_fields import (
    carried_into,
    known_part,
    unknown_part,
)
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import IgnoredEvent, Output
from poqi_core.step import step

SAMPLES = 3
"""The samples of the explored configuration: a first one, one in the middle, and a last one."""

_MOST_STATES = 50_000
"""Edited rules can give a node endless states.  The shipped ones need a tenth of these."""

VALUES_OF_UNKNOWN_FIELDS = 3
"""How many states are followed that differ only in unknown fields; a counter has no end."""


class NotAllowedError(Exception):
    """A step is not one of the proved model; the text says what the node does."""


class NodeModel(ABC):
    """What a proof allows one node to do in one sample, and the events that try it.

    Attributes:
        peers: the other nodes, in the order in which they are heard.
        actions: the actions of the proof that some step has taken.
        settled: the node after some steps that have finished the sample, by their unknown fields.
    """

    ACTIONS: ClassVar[tuple[str, ...]]
    """The actions of the proof.  A check says nothing of one that it has never seen."""

    def __init__(self, config: Config, node: int, sample: int) -> None:
        self.config, self.node, self.sample = config, node, sample
        self.peers = [(node + offset) % config.nodes for offset in range(1, config.nodes)]
        self.actions: set[str] = set()
        self.settled: dict[Hashable, NodeState] = {}

    def start(self, sample: int) -> NodeState:
        """Return the node as it waits for ``sample``; view and rewards differ by sample."""
        rewards = tuple(Fraction(1 + sample * node) for node in range(self.config.nodes))
        return initial(self.config, self.node, 2 * sample, sample, rewards)

    @abstractmethod
    def events(self, state: NodeState) -> Iterator[Event]:
        """Yield every event about the sample that is tried in ``state``."""

    @abstractmethod
    def check(
        self, before: NodeState, event: Event, after: NodeState, outputs: Sequence[Output]
    ) -> None:
        """Check a step that has an effect.

        Raises:
            NotAllowedError: the proof does not allow it.
        """

    @abstractmethod
    def check_ignored(self, state: NodeState, event: Event) -> None:
        """Check a step that has no effect.

        Raises:
            NotAllowedError: the proof needs the node to act.
        """

    @abstractmethod
    def orbit(self, state: NodeState) -> Hashable | None:
        """Return what ``state`` shares with all symmetric states; None if it is out of bounds."""


def first_forbidden_step(
    model: NodeModel, earlier: Iterable[NodeState] = ()
) -> ForbiddenStep | None:
    """Try every event in every state within the bounds, breadth first.

    The model sees only the fields that it knows.  The node also begins with the other fields of
    each state in ``earlier``, in which a node has finished the sample before.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    config = model.config
    # A node that has gone on to the next sample gets the events of this one, too.
    first = model.start(model.sample)
    starts = first, model.start(model.sample + 1), *(carried_into(first, one) for one in earlier)
    queue = [(start, start, tuple[Event, ...]()) for start in dict.fromkeys(starts)]
    seen = {model.orbit(known_part(first)): {unknown_part(start) for start in starts}}
    for start, state, path in queue:
        known = known_part(state)
        for event in model.events(known):
            try:
                after = _checked_step(model, state, known, event)
            except NotAllowedError as error:
                return ForbiddenStep(config, start, (*path, event), str(error))
            if after is state:
                continue
            unknown = unknown_part(after)
            if after.sample != model.sample:
                if state.sample == model.sample and len(model.settled) < VALUES_OF_UNKNOWN_FIELDS:
                    model.settled.setdefault(unknown, after)
            elif (orbit := model.orbit(known_part(after))) is not None:
                values = seen.setdefault(orbit, set())
                if unknown not in values and len(values) < VALUES_OF_UNKNOWN_FIELDS:
                    values.add(unknown)
                    queue.append((start, after, (*path, event)))
        check_budget()
        if len(queue) > _MOST_STATES:
            return ForbiddenStep(config, start, path, f"has over {_MOST_STATES:,} states")
    if not model.settled:
        return ForbiddenStep(config, first, (), "never finishes its sample")
    return None


def _checked_step(model: NodeModel, state: NodeState, known: NodeState, event: Event) -> NodeState:
    try:
        after, outputs = step(model.config, state, event)
    except Exception as error:  # ``step`` must be total, also for a malformed message.
        raise NotAllowedError(f"raises {error!r}") from error
    if after is state and len(outputs) == 1 and type(outputs[0]) is IgnoredEvent:
        model.check_ignored(known, event)
    else:
        model.check(known, event, known_part(after), outputs)
    return after
