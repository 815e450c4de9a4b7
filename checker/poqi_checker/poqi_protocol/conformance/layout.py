"""The part of the invariant that is built into an arbitrary state, as it makes formulas smaller.

Both sides read this one table.  :mod:`.arbitrary` narrows these fields of the state before a step,
and no others.  :mod:`.invariant` demands the same of the state after it.  The executor reads this
module.
"""

from typing import NamedTuple

from poqi_core.config import Config
from poqi_core.node.state import BallotLog, BroadcastLog, NodeState, ViewLog

type FieldPath = tuple[str, ...]
"""The attributes that lead from a state to a field, such as ``("ballots", "lock")``."""


class Layout(NamedTuple):
    """The fields of a state that are not just any value of their type.

    Attributes:
        constants: the fields that the protocol does not use, each with its value.
        by_node: the tuples that have at most one record of each node, in the order of the nodes.
        bounded: the other tuples with a limit, each with its greatest length.
    """

    constants: list[tuple[FieldPath, object]]
    by_node: list[FieldPath]
    bounded: list[tuple[FieldPath, int]]


def layout_of(config: Config) -> Layout:
    """Return the layout of a state in a repaired protocol."""
    constants: list[tuple[FieldPath, object]] = [
        (("decided",), False),
        (("log",), ViewLog()),
        (("conflicts",), ()),
    ]
    if not config.keep_early:
        constants.append((("early",), ()))
    if config.has_ballots:
        constants.append((("broadcast",), BroadcastLog()))
        by_node = [("ballots", "collected"), ("ballots", "changes"), ("answered",)]
        return Layout(constants, by_node, [(("proofs",), config.proofs)])
    constants += [(("ballots",), BallotLog()), (("proofs",), ()), (("answered",), ())]
    return Layout(constants, [("broadcast", "accepted")], [])


def field_at(state: NodeState, path: FieldPath) -> object:
    """Return the field of ``state`` to which ``path`` leads."""
    value: object = state
    for name in path:
        value = getattr(value, name)
    return value
