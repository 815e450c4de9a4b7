"""Run a node and its copy on slightly different events, and compare their outputs.

The difference should be irrelevant to the protocol.  For example, the copy receives messages that
quote other rewards.  Or the copy receives label B wherever the node receives label A.  Then the
copy must send and decide the same as the node, with B in place of A.
"""

from collections.abc import Callable, Sequence
from dataclasses import fields, is_dataclass, replace
from functools import lru_cache
from random import Random
from typing import TypeAlias, TypeVar

from poqi_checker.poqi_protocol.core_assumptions.random_events import (
    LABELS,
    Walk,
    passes_on_random_walks,
)
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.messages.prediction import Label
from poqi_core.misbehaviour import without_reward
from poqi_core.node.step_outputs import Decided, Output, Send
from poqi_core.step import step

Thing = TypeVar("Thing")

ChangeOfEvent: TypeAlias = Callable[[Event, Random], Event]
"""A function that changes an irrelevant part of an event, such as the reward in a message."""


def unchanged(event: Event, random: Random) -> Event:
    """Return ``event`` itself: a :data:`ChangeOfEvent` that changes nothing."""
    return event


@lru_cache
def is_alike(config: Config, change: ChangeOfEvent, *, names: bool) -> bool:
    """Return whether applying ``change`` to a node's events leaves its behaviour unchanged.

    The node gets random events, and a copy gets the changed ones.  If ``names`` is True, the copy's
    labels are also permuted, and its outputs must match up to that permutation.
    """

    def trial(walk: Walk, random: Random) -> bool:
        others = random.sample(range(LABELS), LABELS) if names else range(LABELS)

        def event_of(event: Event) -> Event:
            return change(renamed(event, others), random)

        return does_the_same(walk, event_of, lambda output: renamed(output, others))

    return passes_on_random_walks(config, trial)


def does_the_same(
    walk: Walk, event_of: Callable[[Event], Event], output_of: Callable[[Output], Output]
) -> bool:
    """Return whether a copy of the node, given transformed events, produces matching outputs.

    ``event_of`` maps each event of the node to the copy's event.  ``output_of`` maps each output of
    the node to the output expected from the copy.
    """
    copy = walk.state
    for event in walk.events():
        walk.state, outputs = step(walk.config, walk.state, event)
        copy, said = step(walk.config, copy, event_of(event))
        if list(map(_bare, map(output_of, outputs))) != list(map(_bare, said)):
            return False
    return True


def _bare(output: Output) -> Output:
    """Return ``output`` with the reward stripped from its message, if it sends one."""
    return (
        replace(output, message=without_reward(output.message))
        if isinstance(output, Send)
        else output
    )


_NAMING = ("label", "final", "prediction", "message", "evidence", "lock")
"""The names of the fields that can contain labels, in events, messages and outputs."""


def renamed(thing: Thing, names: Sequence[Label]) -> Thing:
    """Return an event or output in which label ``n`` is replaced by ``names[n]``."""
    other = _renamed(thing, names)
    assert isinstance(other, type(thing))
    return other


def _renamed(thing: object, names: Sequence[Label]) -> object:
    """Return ``thing`` with the labels in it renamed, except for -1 (the node abstains)."""
    if isinstance(thing, int):
        return thing if thing < 0 else names[thing]
    if isinstance(thing, Decided):
        return thing._replace(label=names[thing.label])
    if isinstance(thing, tuple):
        return tuple(_renamed(part, names) for part in thing)
    if not is_dataclass(thing) or isinstance(thing, type):
        return thing
    changes = {
        field.name: _renamed(getattr(thing, field.name), names)
        for field in fields(thing)
        if field.name in _NAMING
    }
    return replace(thing, **changes) if changes else thing
