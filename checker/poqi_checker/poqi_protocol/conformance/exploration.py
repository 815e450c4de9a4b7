"""Explore the states of one node, and find the first step that a proof does not allow."""

from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterator, Sequence
from fractions import Fraction

from poqi_checker.budget import check_budget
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


class NotAllowedError(Exception):
    """A step is not one of the proved model; the text says what the node does."""


class NodeModel(ABC):
    """What a proof allows one node to do in one sample, and the events that try it.

    Attributes:
        peers: the other nodes, in the order in which they are heard.
        has_settled: True once some step has finished the sample.
    """

    def __init__(self, config: Config, node: int, sample: int) -> None:
        self.config, self.node, self.sample = config, node, sample
        self.peers = [(node + offset) % config.nodes for offset in range(1, config.nodes)]
        self.has_settled = False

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


def first_forbidden_step(model: NodeModel) -> ForbiddenStep | None:
    """Try every event in every state within the bounds, breadth first.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    config = model.config
    # A node that has gone on to the next sample gets the events of this one, too.
    starts = model.start(model.sample), model.start(model.sample + 1)
    queue = [(start, start, tuple[Event, ...]()) for start in starts]
    seen = {model.orbit(starts[0]), None}
    for start, state, path in queue:
        check_budget()
        for event in model.events(state):
            try:
                after = _checked_step(model, state, event)
            except NotAllowedError as error:
                return ForbiddenStep(config, start, (*path, event), str(error))
            if after is state or after.sample != model.sample:
                continue
            orbit = model.orbit(after)
            if orbit not in seen:
                seen.add(orbit)
                queue.append((start, after, (*path, event)))
        if len(queue) > _MOST_STATES:
            return ForbiddenStep(config, start, path, f"has over {_MOST_STATES:,} states")
    if not model.has_settled:
        return ForbiddenStep(config, starts[0], (), "never finishes its sample")
    return None


def _checked_step(model: NodeModel, state: NodeState, event: Event) -> NodeState:
    try:
        after, outputs = step(model.config, state, event)
    except Exception as error:  # ``step`` must be total, also for a malformed message.
        raise NotAllowedError(f"raises {error!r}") from error
    if after is state and len(outputs) == 1 and type(outputs[0]) is IgnoredEvent:
        model.check_ignored(state, event)
    else:
        model.check(state, event, after, outputs)
    return after
