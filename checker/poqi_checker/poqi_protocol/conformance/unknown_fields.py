"""Fields that were added to a node's state, and of which the proofs know nothing.

Such a field is harmless as long as every step stays allowed, whatever its value.  So the code runs
with it, and its steps are judged without it.
"""

from collections.abc import Hashable, Sequence
from typing import TypeVar

from poqi_core.node import state as core
from poqi_core.node.state import BallotLog, BroadcastLog, Candidate, NodeState

_KNOWN = {
    "NodeState": "node view sample opened prediction decided rewards log heard conflicts early "
    "ballots broadcast proofs answered",
    "BallotLog": "ballot collected changes candidate lock",
    "Candidate": "evidence prepares committed commits",
    "BroadcastLog": "round accepted equivocators",
}
"""Class in a node's state -> the fields that the link reads, or requires to stay as they are."""

Part = TypeVar("Part", NodeState, BallotLog, Candidate, BroadcastLog)


_UNKNOWN = {
    name: [field for field in getattr(core, name)._fields if field not in known.split()]
    for name, known in _KNOWN.items()
}


def unknown_fields() -> list[str]:
    """Return the names of the added fields."""
    return [field for fields in _UNKNOWN.values() for field in fields]


def unknown_part(state: NodeState) -> tuple[Hashable, ...]:
    """Return the values of the added fields."""
    parts = state, state.ballots, state.ballots.candidate, state.broadcast
    return tuple([getattr(part, field) for part in parts for field in _unknown_in(part)])


def known_part(state: NodeState) -> NodeState:
    """Return ``state`` with None in each added field."""
    if not unknown_part(state):
        return state
    log, candidate = state.ballots, state.ballots.candidate
    log = _blank(log)._replace(candidate=candidate and _blank(candidate))
    return _blank(state)._replace(ballots=log, broadcast=_blank(state.broadcast))


def carried_into(start: NodeState, earlier: NodeState) -> NodeState:
    """Return ``start`` with the added fields of ``earlier``, which also waits for a sample."""
    carried = (*_unknown_in(start), "ballots", "broadcast")
    return start._replace(**{field: getattr(earlier, field) for field in carried})


def _unknown_in(part: object) -> Sequence[str]:
    return _UNKNOWN.get(type(part).__name__, ())


def _blank(part: Part) -> Part:
    return part._replace(**dict.fromkeys(_unknown_in(part)))  # type: ignore[arg-type]
