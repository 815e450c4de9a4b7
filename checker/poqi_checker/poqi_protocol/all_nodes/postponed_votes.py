"""When a search may postpone a liar's vote: a prepare or a commit of the published protocol.

The node must do nothing but count the vote.  And as long as the vote is postponed, the count must
make no difference to the node's other steps.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Commit, Prepare
from poqi_core.messages.prediction import Label, label_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output
from poqi_core.step import step
from poqi_traces.effects import results_in

_WORK_OF_A_STEP = 10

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
    if name is None or _without_tallies(after) != _without_tallies(before):
        return False
    assert isinstance(vote, Received)
    tallies = _list_tallies(before)
    return _list_tallies(after) == tallies | {name: tallies.get(name, 0) | 1 << vote.sender}


class _Course(NamedTuple):
    """A node after some events, and what it has sent and decided on the way."""

    state: NodeState
    results: tuple[Output, ...] = ()

    def then(self, config: Config, event: Event) -> "_Course":
        count_work(_WORK_OF_A_STEP)
        state, outputs = step(config, self.state, event)
        return _Course(state, (*self.results, *results_in(outputs)))

    def ends_like(self, other: "_Course") -> bool:
        is_same_state = _without_tallies(self.state) == _without_tallies(other.state)
        return is_same_state and Counter(self.results) == Counter(other.results)


class PostponedVotes:
    """The votes that are postponed in one state of a node, to test that they can wait there.

    Each test tries the first vote, the first two votes, and so on up to all of them.
    """

    def __init__(self, config: Config, state: NodeState, votes: Sequence[Event]) -> None:
        self._config, self._votes, self._start = config, votes, _Course(state)
        self._counted = [self._start]
        for vote in votes:
            self._counted.append(self._counted[-1].then(config, vote))

    def stay_quiet(self, ignored: Iterable[Event]) -> bool:
        """Return whether the votes are only counted, also twice, and rouse no ``ignored`` event."""
        events = chain(ignored, self._votes)
        after_all = (self._counted[-1].then(self._config, event) for event in events)
        return not self._votes or all(map(self._start.ends_like, (*self._counted, *after_all)))

    def can_follow(self, event: Event) -> bool:
        """Return whether the node does the same if the votes come after ``event``, not before."""
        late = self._start.then(self._config, event)
        for vote, counted in zip(self._votes, self._counted[1:], strict=True):
            late = late.then(self._config, vote)
            if not late.ends_like(counted.then(self._config, event)):
                return False
        return True
