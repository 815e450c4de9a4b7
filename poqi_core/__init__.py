"""Proof of Quality Inference: the protocol as one pure transition function.

:func:`step` takes a node's state and an event, and returns the next state and the node's outputs.
The model checker, replays, simulations and real nodes all call it.  Nothing in this package reads
or writes files, reads a clock, draws random numbers or changes global variables.
``docs/guide/core.md`` shows four nodes that decide a sample.

:mod:`poqi_core.protocols.published` has the protocol in the order of the paper, and
:mod:`poqi_core.protocols.rules` has its arithmetic.  The paper's equations are these functions:

=======  ===================================  =====================================================
eq. (1)  the primary is v mod N               ``rules.Turns.primary``
eq. (2)  the primary proposes its label       ``published.propose_if_primary``
eq. (3)  a validator compares its own         ``published.on_preprepare``
eq. (4)  reward and penalty                   ``published.reward_primary``, ``rules.penalised``
eq. (5)  matching predictions are averaged    ``published.on_prediction``, ``prediction.combine``
eq. (6)  the Group of Experts Rule            ``published.decide_conflict``, ``rules.are_experts``
=======  ===================================  =====================================================
"""

from poqi_core.config import Config, ConfigError
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.prediction import Label, Prediction, Softmax, label_of
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import NodeState, awaited_sample, finished, initial
from poqi_core.node.step_outputs import Decided, IgnoredEvent, Send
from poqi_core.readings import (
    EXPERIMENTS,
    HARDENED,
    LITERAL,
    PAPER,
    PROFILES,
    SYNCHRONOUS,
    Readings,
)
from poqi_core.step import step
from poqi_core.version import BEHAVIOUR

__all__ = [
    "BEHAVIOUR",
    "EXPERIMENTS",
    "HARDENED",
    "LITERAL",
    "PAPER",
    "PROFILES",
    "SYNCHRONOUS",
    "Clause",
    "Config",
    "ConfigError",
    "Decided",
    "IgnoredEvent",
    "Label",
    "NodeState",
    "Prediction",
    "Readings",
    "Received",
    "Sample",
    "Send",
    "Softmax",
    "awaited_sample",
    "finished",
    "initial",
    "label_of",
    "step",
]
