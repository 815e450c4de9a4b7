"""Remember a step of a node for all states that are equal in what the step has read.

``step`` is pure, so it does the same in each of them.  Most lies are for another view, and are
ignored after three reads; most other steps read neither the rewards nor half of the log.

The real step runs first.  It is then repeated on a stand-in (:mod:`.state`), which notes each field
that is read or written, and refuses any other use.  If the stand-in is refused, or gets another
result, the step is remembered for no other state.

A *code* has the fields of a state as one number, so that a bit mask selects what a step has read.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple, cast

from poqi_checker.budget import count_work
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.poqi_protocol.results.counterexamples import RuleError
from poqi_checker.poqi_protocol.stand_ins.scan import RuleWatch, UnsupportedError
from poqi_checker.poqi_protocol.stand_ins.state import (
    PLACES,
    Flat,
    Reader,
    StandIn,
    Writes,
    apply_writes,
    build_stand_in,
    flatten,
    list_writes,
)
from poqi_core.config import Config
from poqi_core.interning import Numbering
from poqi_core.messages.events import Event
from poqi_core.node.state import NodeState, ViewLog
from poqi_core.node.step_outputs import Output
from poqi_core.sameness import KeyedNumbering, NoKeyError, are_same, require_keys
from poqi_core.step import step
from poqi_traces.effects import results_in

type Code = int
"""The fields of a state as one number: each place has 32 bits for the number of its value."""

type Written = tuple[Writes, tuple[Output, ...]]
"""The fields that a step has set, and its outputs."""

NODE, VIEW, SAMPLE, LOG = map(NodeState._fields.index, ("node", "view", "sample", "log"))

STAGE = frozenset({NODE, VIEW, SAMPLE})
"""The places that tell where a node is in a run."""

_EVERY_PLACE = frozenset(place for some in PLACES.values() for place in some.values()) - {LOG}

_NAMES = {
    place: f"{kind.__name__}.{name}" for kind in PLACES for name, place in PLACES[kind].items()
}

_WORK_OF_A_STEP = 100
"""The work of a step that is not known yet."""


def mask_of(places: Iterable[int]) -> Code:
    """Return the bits of a code that belong to these places."""
    return sum(0xFFFF_FFFF << 32 * place for place in places)


class Branch(NamedTuple):
    """What a step writes, as pairs of a place and a value, and its outputs.

    It leads from a ``code`` to ``code & kept | written``.
    """

    writes: tuple[tuple[int, Hashable], ...]
    outputs: tuple[Output, ...]
    has_results: bool
    kept: Code
    written: Code


@dataclass(eq=False, slots=True)
class Transition:
    """What ``event`` does in all states that agree with ``flat`` on the places that are ``read``.

    Attributes:
        branches: one, unless fields are abstracted; none once the transition is out of date.
        uses_pools: True if the step writes an abstracted field, or has several branches.
        mask: the bits of a code that belong to the places that are ``read``.
    """

    flat: Flat
    event: Event
    read: set[int]
    branches: list[Branch]
    uses_pools: bool = False
    mask: Code = 0


class _ReadsMoreError(BaseException):
    """A step reads more than the stage of a node."""


class StepMemory:
    """The transitions that are known so far.

    Attributes:
        goes_forward: False once a step has lowered a node's view or sample, or passed the last.
    """

    def __init__(self, config: Config) -> None:
        self._config = config
        self.goes_forward = True
        self._values: Numbering[Hashable] = KeyedNumbering()
        self._tables: dict[int, dict[Code, dict[Code, Transition]]] = defaultdict(dict)
        """An event -> the mask of the places that a step has read -> their code -> that step."""
        self._mask_of = cache(mask_of)

    def lift(self, state: NodeState) -> NodeState:
        """Return the state with which the search begins for a node's first ``state``."""
        return state

    def encode(self, fields: Iterable[tuple[int, Hashable]]) -> Code:
        """Return the code of these values at these places; the log counts by its own fields."""
        code = 0
        for place, value in fields:
            try:
                code += 0 if place == LOG else self._values.number(value) << 32 * place
            except NoKeyError as error:
                raise NoKeyError(error.kind, error.field or _NAMES[place]) from None
        return code

    def find_transition(
        self, state: NodeState, code: Code, number: int, event: Event
    ) -> Transition:
        """Return what the ``event`` with this ``number`` does in the ``state`` with that code."""
        tables = self._tables[number]
        for mask, known in tables.items():
            if (transition := known.get(code & mask)) is not None and transition.branches:
                return transition
        count_work(_WORK_OF_A_STEP)
        transition = self._learn(state, event)
        for branch in transition.branches:
            self._follow_stage(transition, dict(branch.writes))
        mask = transition.mask = self._mask_of(frozenset(transition.read))
        tables.setdefault(mask, {})[code & mask] = transition
        return transition

    def _follow_stage(self, transition: Transition, writes: Writes) -> None:
        for place in STAGE & writes.keys():
            transition.read.add(place)
            before, after = transition.flat[place], writes[place]
            highest = {NODE: before, VIEW: after, SAMPLE: self._config.samples}[place]
            if not cast("int", before) <= cast("int", after) <= cast("int", highest):
                self.goes_forward = False

    def _learn(self, state: NodeState, event: Event) -> Transition:
        after, outputs = step(self._config, state, event)
        flat, read = flatten(state), {NODE}

        def get(place: int) -> Hashable:
            read.add(place)
            return flat[place]

        try:
            ((writes, said),) = self._call(get, event)
            same = apply_writes(state, writes.items()) if writes else state
            is_seen = are_same(said, outputs) and are_same(same, after)
        except UnsupportedError, Exception:
            is_seen = False
        if not is_seen:
            _require_classes(state, after)
            read, real = set(_EVERY_PLACE), flatten(after)
            writes = {one: real[one] for one in read if not are_same(real[one], flat[one])}
        return Transition(flat, event, read, [self._build_branch(writes, outputs)])

    def _build_branch(self, writes: Writes, outputs: tuple[Output, ...]) -> Branch:
        require_keys(outputs)
        codes = (
            (~self._mask_of(frozenset(writes)), self.encode(writes.items())) if writes else (-1, 0)
        )
        return Branch(tuple(writes.items()), outputs, bool(results_in(outputs)), *codes)

    def _call(self, get: Reader, event: Event) -> list[Written]:
        """Return each result of ``step`` in a state with the fields of ``get``; there is one."""
        with _build_watch().watching():
            after, outputs = step(self._config, build_stand_in(get), event)
        return [(list_writes(after), outputs)]

    def find_reads(self, state: NodeState, function: Callable[[NodeState], object]) -> Code:
        """Return the mask of the places that decide the result of ``function`` in ``state``."""
        flat, read = flatten(state), set[int]()

        def get(place: int) -> Hashable:
            read.add(place)
            return flat[place]

        result = function(state)
        with suppress(UnsupportedError, Exception):
            with _build_watch().watching():
                is_seen = are_same(function(build_stand_in(get)), result)
            if is_seen:
                return self._mask_of(frozenset(read))
        return self._mask_of(_EVERY_PLACE)

    def is_ignored_from(self, node: int, view: int, sample: int, event: Event, end: int) -> bool:
        """Return whether ``node`` ignores ``event`` in this ``sample`` from this ``view`` on.

        It must do so whatever else its state has.  It takes no step from the view ``end`` on,
        unless it has finished its last sample.
        """
        stage, read = {NODE: node, VIEW: view, SAMPLE: sample}, set[int]()

        def get(place: int) -> Hashable:
            if place not in stage:
                raise _ReadsMoreError
            read.add(place)
            return stage[place]

        try:
            results = self._call(get, event)
        except _ReadsMoreError, UnsupportedError, Exception:
            return False
        if any(writes or results_in(outputs) for writes, outputs in results):
            return False
        if VIEW not in read:
            return True
        if sample == self._config.samples:
            return False
        return view + 1 >= end or self.is_ignored_from(node, view + 1, sample, event, end)


def _require_classes(before: NodeState, after: NodeState) -> None:
    """Refuse a state or a log of another class, since a code has only their fields."""
    for name, part, kind in ("state", after, type(before)), ("log", after.log, ViewLog):
        if type(part) is not kind:
            raise RuleError(
                f"a rule gives a node a {name} of the class {type(part).__name__}; keep it a "
                f"{kind.__name__}, and note the difference in a field of that class"
            )


@until_edited
@cache
def _build_watch() -> RuleWatch:
    # Compiled code that expects a tuple raises TypeError, which a rule must not catch.
    return RuleWatch((StandIn,), (NodeState, ViewLog), (TypeError,), notes_lines=False)
