"""The ``step`` that the tests of premises call: the core's, or the configuration's own."""

from dataclasses import dataclass

from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output
from poqi_core.step import step as step_of_core


@dataclass(frozen=True)
class ConfigWithStep(Config):
    """A configuration that runs the rules in its own way.  Its tests are cached apart."""

    def step(self, state: NodeState, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        """Return what takes the place of the result of the core's ``step``."""
        raise NotImplementedError


def step(config: Config, state: NodeState, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
    """Return the next state and the outputs of a node in ``state`` after ``event``."""
    if isinstance(config, ConfigWithStep):
        return config.step(state, event)
    return step_of_core(config, state, event)
