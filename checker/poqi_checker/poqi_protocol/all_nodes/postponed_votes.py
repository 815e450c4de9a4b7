"""When a search may postpone a liar's vote: a prepare or a commit of the published protocol.

The node must do nothing but count the vote.
"""

from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Commit, Prepare
from poqi_core.messages.prediction import Label, label_of
from poqi_core.node.state import NodeState
from poqi_core.sameness import are_same

_TallyName = tuple[type, Label, Label]
"""The type of a vote, the label that the primary has proposed, and the final label."""


def _name_tally(event: Event) -> _TallyName | None:
    match event:
        case Received(message=Prepare(label=label, final=final)):
            return Prepare, label, label_of(final)
        case Received(message=Commit(final=final)):
            return Commit, label_of(final), label_of(final)
    return None


def _list_tallies(state: NodeState) -> dict[_TallyName | None, int]:
    by_type = (Prepare, state.log.prepares), (Commit, state.log.commits)
    return {
        (kind, tally.label, tally.final_label): tally.senders
        for kind, tallies in by_type
        for tally in tallies
    }


def _without_tallies(state: NodeState) -> NodeState:
    return state._replace(log=state.log._replace(prepares=(), commits=()))


def find_voters(state: NodeState, vote: Event) -> int:
    """Return the nodes that are counted in the tally of ``vote``, as a bit mask."""
    return _list_tallies(state).get(_name_tally(vote), 0)


def is_only_counted(before: NodeState, after: NodeState, vote: Event) -> bool:
    """Return whether two states differ only in that the sender of ``vote`` has joined its tally."""
    name = _name_tally(vote)
    if name is None or not are_same(_without_tallies(after), _without_tallies(before)):
        return False
    assert isinstance(vote, Received)
    tallies = _list_tallies(before)
    return _list_tallies(after) == tallies | {name: tallies.get(name, 0) | 1 << vote.sender}
