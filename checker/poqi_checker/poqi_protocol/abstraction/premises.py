"""Run the tests of premises on opaque numbers, for the induction of :mod:`.any_sample`.

No search gives a node scores, or the lies that its list omits, and the usual tests of these reach
only early samples.  Here the same tests call a ``step`` that cannot learn the sample.  A rule that
would heed such an event only from some view, sample or reward on is refused, or differs in a
branch.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, fields, replace
from functools import cached_property
from operator import itemgetter

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction.advice import with_advice
from poqi_checker.poqi_protocol.abstraction.any_sample import HAS_LEFT, AnySampleSteps
from poqi_checker.poqi_protocol.assumptions.omitted_lies import find_omitted_lie
from poqi_checker.poqi_protocol.assumptions.scores import find_use_of_scores
from poqi_checker.poqi_protocol.assumptions.tested_step import ConfigWithStep
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_checker.poqi_protocol.stand_ins.state import apply_writes
from poqi_checker.poqi_protocol.stand_ins.step_memory import Written
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output
from poqi_core.sameness import Key, distinct, key_of

_ALWAYS_READ = [NodeState._fields.index(name) for name in ("node", "view")]


@dataclass(frozen=True)
class _OpaqueConfig(ConfigWithStep):
    """A configuration with one sample, which stands for any."""

    @cached_property
    def _steps(self) -> AnySampleSteps:
        return AnySampleSteps(self, ())

    @cached_property
    def _known(self) -> dict[Key, dict[tuple[int, ...], dict[Key, Written]]]:
        """An event -> the places that its step has read -> the values there -> the result."""
        return defaultdict(lambda: defaultdict(dict))

    def step(self, state: NodeState, event: Event) -> tuple[NodeState, tuple[Output, ...]]:
        """Return the outputs of all branches, and the state of one; the rewards stay."""
        if state.sample:
            return state, HAS_LEFT
        flat = state + state.log
        tables = self._known[key_of(event)]
        for places, table in tables.items():
            if known := table.get(key_of(itemgetter(*places)(flat))):
                break
        else:
            places, known = self._learn(state, event)
            tables[places][key_of(itemgetter(*places)(flat))] = known
        writes, outputs = known
        if not writes:
            return state, outputs
        return apply_writes(state, writes.items())._replace(rewards=state.rewards), outputs

    def _learn(self, state: NodeState, event: Event) -> tuple[tuple[int, ...], Written]:
        """Return the places that the step reads, and its result."""
        flat, read = state + state.log, set(_ALWAYS_READ)

        def get(place: int) -> Hashable:
            read.add(place)
            return flat[place]

        branches = self._steps.run_opaquely(get, event)
        places = tuple(sorted(read))
        if len(branches) == 1 and len(branches[0][1]) == 1:  # There is nothing to merge.
            return places, branches[0]
        alike = distinct((tuple(writes.items()), outputs) for writes, outputs in branches)
        # A node and its twin take the same branch, but not all nodes and views do.
        writes, _ = alike[(state.node + state.view) % len(alike)]
        result = dict(writes), tuple(distinct(one for _, some in alike for one in some))
        return places, result


def _in_any_sample(test: Callable[[Instance], str | None], bounds: Instance) -> str | None:
    given = {one.name: getattr(bounds.config, one.name) for one in fields(Config) if one.init}
    try:
        found = test(replace(bounds, config=_OpaqueConfig(**given)))
    except UnsupportedError as error:
        return error.status.explain(with_advice(error).place)
    return found and f"in some sample or with some rewards, {found}"


def find_later_use_of_scores(bounds: Instance) -> str | None:
    """Say that scores matter in some sample; None if the test finds none."""
    return _in_any_sample(find_use_of_scores, bounds)


def find_later_omitted_lie(bounds: Instance) -> str | None:
    """Say which lie matters in some sample though no search sends it; None if none is found."""
    return _in_any_sample(find_omitted_lie, bounds)
