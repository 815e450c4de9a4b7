"""Varied steps of one node, on which premises of edited rules are tested.

A random walk seldom gets to a last view, a later sample or a full log, and an edit may act only
there.  So short walks go on from the states that have shown something new, as in a fuzzer.  The
steps form a tree.  All peers may lie, so no run needs to reach a state.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import lru_cache
from itertools import combinations, islice
from random import Random
from typing import NamedTuple

from poqi_checker.poqi_protocol.assumptions.sampling import Walk, walk_of
from poqi_checker.poqi_protocol.assumptions.tested_step import step
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_content import content_of
from poqi_core.node.counted_messages import Tally
from poqi_core.node.state import NodeState, finished, initial
from poqi_core.node.step_outputs import AppliedRule, Output
from poqi_core.protocols.running_timers import collection_timer, time_out
from poqi_core.sameness import are_same
from poqi_traces.effects import results_in

_EVENTS, _IN_A_WALK = 4000, 25
"""The number of random events in a tree, and in each of its walks."""
_TIMERS = 0.05
"""The chance that a timer expires before an event; an edit may end views in no other way."""
_FEW_NODES, _MOST_SAMPLES, _MOST_BALLOTS = 4, 3, 4

_MASKS = "objectors", "collected_from", "equivocators", "prepares", "commits"
"""The fields in which a whole number is a set of nodes."""
_POSITIONS = "view", "opened", "sample", "prediction"


class NodeStep(NamedTuple):
    """An event that changes a node, or a message that the node only answers.

    Attributes:
        parent: the index of the step that has led to ``before``; None for an initial state.
        probes: messages of every type to try in ``after``.  Only a step that has shown something
            new has them.
    """

    parent: int | None
    before: NodeState
    event: Event
    after: NodeState
    outputs: tuple[Output, ...]
    probes: Sequence[Received]


def list_tested_configs(config: Config) -> list[Config]:
    """Return ``config`` with few samples, and also with few nodes, whose quorums fill sooner."""
    config = replace(config, samples=min(config.samples or 1, _MOST_SAMPLES), keep_early=False)
    few = replace(config, nodes=min(config.nodes, _FEW_NODES), faults=min(config.faults, 1))
    return [config] if config.nodes <= _FEW_NODES else [few, config]


@until_edited
@lru_cache(maxsize=4)
def list_node_steps(config: Config) -> Sequence[NodeStep]:
    """Return a tree of steps, each after its parent.  It is the same for the same rules."""
    tree = _Tree(config)
    for _ in range(_EVENTS // _IN_A_WALK):
        tree.grow()
    return tree.steps


class _Tree:
    def __init__(self, config: Config) -> None:
        self.steps: list[NodeStep] = []
        self._config, self._random = config, Random(0)
        self._seen: set[Hashable] = set()
        self._starts: dict[Hashable, list[int | None]] = {None: [None]}
        """A sample, view and ballot -> the steps into them from which walks can go on."""

    def grow(self) -> None:
        """Add a walk, which begins in any view or ballot with the same chance."""
        config, random = self._config, self._random
        latest = random.choice(random.choice(list(self._starts.values())))
        walk = walk_of(config, random)
        walk.move_to(initial(config, walk.node) if latest is None else self.steps[latest].after)
        for event in islice(self._draw_events(walk), max(_IN_A_WALK, 2 * config.nodes)):
            before = walk.state
            try:
                after, outputs = step(config, before, event)
            except Exception:  # If a run gets here, the search reports that.
                continue
            # A timer that only resends has nothing that a test could vary.
            if not are_same(after, before) or (isinstance(event, Received) and results_in(outputs)):
                walk.move_to(after)
                latest = self._add(NodeStep(latest, before, event, after, outputs, ()), walk)

    def _draw_events(self, walk: Walk) -> Iterator[Event]:
        for event in walk.events():
            if self._random.random() < _TIMERS:
                timer = self._random.choice((time_out, time_out, collection_timer))
                yield timer(self._config, walk.state)
            yield event

    def _add(self, one: NodeStep, walk: Walk) -> int:
        config, state, index = self._config, one.after, len(self.steps)
        phase = state.sample, state.view - state.opened, state.ballots.ballot
        traits = list(_list_traits(one))
        role = phase, config.primary(state.view) == state.node
        shown = {*combinations(traits, 2), *((role, trait) for trait in traits)}
        if not shown <= self._seen:
            self._seen |= shown
            one = one._replace(probes=walk.draw_messages())
            is_near = phase[1] < 3 * config.conflict_after and phase[2] < _MOST_BALLOTS
            if is_near and not finished(config, state):
                self._starts.setdefault(phase, []).append(index)
        self.steps.append(one)
        return index


def _list_traits(one: NodeStep) -> Iterator[Hashable]:
    """Yield the coarse facts about a step, of which a new pair makes it new."""
    event = one.event
    if isinstance(event, Received):
        content = content_of(event.message)
        is_own = content and [label == one.before.prediction for label in content.labels]
        yield type(event.message).__name__, tuple(is_own or ())
    yield from (output for output in one.outputs if isinstance(output, AppliedRule))
    yield from ["awaits its model"] if one.after.prediction is None else ()
    yield from _list_fields(one.after)


def _list_fields(record: NamedTuple) -> Iterator[Hashable]:
    for name, value in zip(record._fields, record, strict=True):
        if hasattr(value, "_fields"):
            yield from _list_fields(value)
        elif name not in _POSITIONS and value:
            is_mask = name in _MASKS and isinstance(value, int)
            yield name, value.bit_count() if is_mask else _outline(value)


def _outline(value: object) -> Hashable:
    """Return what a rule may well ask of a value, such as the size of the largest tally."""
    match value:
        case int():
            return min(value, 3)
        case (Tally(), *_):
            return max(tally.senders.bit_count() for tally in value if isinstance(tally, Tally))
        case (Fraction(), *_):
            rewards = [one for one in value if isinstance(one, Fraction)]
            return min(rewards) < 1, max(rewards) > 1
        case tuple():
            return min(2, sum(one is not None for one in value))
    return type(value).__name__
