"""An unfinished search, as it passes from plain Python to compiled code, or to disk and back."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from poqi_checker.engine.transition_table import Processes, Vector

if TYPE_CHECKING:
    from poqi_checker.engine.compiled.array_format import Numbers

type Vectors = Sequence[Vector] | Numbers
"""Global states, as tuples or as the rows of an array."""

type Images = Mapping[tuple[int, ...], Sequence[Numbers]]
"""A permutation of the fields of a global state -> for each field, the image of each value."""


class UnfinishedSearch(NamedTuple):
    """The finished levels of a breadth-first search, in all of which properties were checked.

    Attributes:
        sizes: the number of states at each distance from the initial states.
        level: returns the stored states at a given distance, in parts.
        transitions: the number of steps from all levels but the last.
        beyond: whether some state of these levels is beyond the bounds.
        images: the symmetries under which one state was stored in place of several; empty if every
            state was stored.
    """

    sizes: Sequence[int]
    level: Callable[[int], Iterable[Vectors]]
    transitions: int
    beyond: bool
    images: Images


class SavedStates[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
    Seen: Hashable,
](ABC):
    """The interface for checkpointing a search, so that it can resume after a crash."""

    is_resumed = False
    """True if the search has not begun in its initial states."""

    @abstractmethod
    def is_due(self) -> bool:
        """Return whether enough time has passed to save the search again."""

    @abstractmethod
    def save(
        self, processes: Processes[State, Event, Message, Shown, Seen], search: UnfinishedSearch
    ) -> None:
        """Save a search, whose states consist of numbers that ``processes`` has given."""

    @abstractmethod
    def load(
        self, processes: Processes[State, Event, Message, Shown, Seen], *, compiles: bool
    ) -> UnfinishedSearch | None:
        """Return the saved search, in the numbers of ``processes``; None if there is none.

        ``compiles`` says whether compiled code is available, which symmetry reduction needs.
        """
