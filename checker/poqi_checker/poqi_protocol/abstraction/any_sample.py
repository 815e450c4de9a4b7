"""Any number of samples, by induction, as ``--abstract sample`` asks.

This is the abstract search of one sample, but the rules cannot learn which sample it is.  Its
number, that of all samples, the views (but for their primaries) and the rewards are opaque
(:mod:`.opaque_numbers`).  So the search covers each sample that nodes begin as they do the first.

**Claim.**  They begin every sample so, if these premises hold:

1. In every run, all nodes that have not crashed leave the sample in one round, for the same view,
   whose primary is the first one.  The honest ones then have the same history.
2. Each is then in its first state, but for its view, its sample and its rewards.
3. A node awaits and decides only its current sample, and sends nothing about a view that it has not
   reached.  Its views do not go back.  So all mail is stale when a sample begins.
4. Whatever its state, a node ignores forged senders, and the events of all other views and samples.
5. A node that waits for its prediction only notes lies.  So those in the round in which it has left
   a sample could as well come first in the next round.
6. After its last sample, a node ignores every message and every timer.  By premise 2 it is then in
   its first state, so only that state is checked.

A property of :data:`.OF_ANY_SAMPLE` then holds in a run if it holds for each sample by itself.

All six premises are checked, on opaque numbers; if one fails, nothing holds.  What the search
trusts beyond them, :mod:`.premises` tests on opaque numbers too.  That ``step`` is pure
is trusted, though :mod:`.opaque_core` and :mod:`.opaque_config` notice the usual memos.  Real
runs then test each ``holds`` (:mod:`..planner.several_samples`).
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import fields, replace
from fractions import Fraction
from functools import cache, partial
from itertools import product
from typing import NamedTuple, NoReturn, cast

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction.advice import name_lines
from poqi_checker.poqi_protocol.abstraction.opaque_config import OpaqueConfigs
from poqi_checker.poqi_protocol.abstraction.opaque_core import OpaqueCore, list_contents
from poqi_checker.poqi_protocol.abstraction.opaque_numbers import (
    NUMBERS,
    OPAQUE,
    Ask,
    OpaqueFraction,
    Position,
    Unknown,
    list_branches,
    offset_of,
    refuse,
)
from poqi_checker.poqi_protocol.abstraction.search import AbstractRounds, AbstractSearch
from poqi_checker.poqi_protocol.abstraction.steps import AbstractSteps, Pool, running_rules
from poqi_checker.poqi_protocol.assumptions.added_messages import contents, message_of
from poqi_checker.poqi_protocol.assumptions.authors import impostures
from poqi_checker.poqi_protocol.assumptions.open_fields import list_variants
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import GlobalState, Mail, StateSet
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_checker.poqi_protocol.stand_ins.state import Flat, Reader, Writes
from poqi_checker.poqi_protocol.stand_ins.step_memory import Written
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config
from poqi_core.messages.events import CollectionClosed, Event, Received, Sample, TimeOut, Timers
from poqi_core.messages.message_types import LabelMessage, view_of
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState, ViewLog, awaited_sample, finished, initial
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Send
from poqi_core.protocols.protocol_choice import protocol_of
from poqi_core.protocols.running_timers import duration
from poqi_core.runs.run import Run
from poqi_core.sameness import NoKeyError, are_same, distinct, key_of
from poqi_core.step import step

_KINDS = {"view": "view", "opened": "view", "sample": "sample", "index": "sample"}
"""The fields of states, events and outputs that are positions."""

_POSITIONS = {place: _KINDS[name] for place, name in enumerate(NodeState._fields) if name in _KINDS}
_NODE, _VIEW, _SAMPLE, _REWARDS = map(
    NodeState._fields.index, ("node", "view", "sample", "rewards")
)

_FIELDS = (*NodeState._fields, *(f"log.{name}" for name in ViewLog._fields))
"""The name of the field at each place."""

_OF_WHOLE_RUNS = (
    *("history.py", "properties.py", "runs/"),
    *(f"protocols/running_timers.py:{name}" for name in ("running_timers", "added_timers", "_")),
)
"""The parts of the core that see the real numbers of samples.  The claim is about the shipped."""

HAS_LEFT = (IgnoredEvent(Reason.FINISHED),)
"""The outputs of a node that has left the sample."""


class _Reach(NamedTuple):
    """In which direction the view and the sample of an event may lie further; 0 for neither."""

    view: int = 0
    sample: int = 0


_EXACT = _Reach()


_AFTER_THE_LAST = "a node that has finished its last sample must ignore every message and timer"


def _fail(status: Status, field: str, place: str = "", advice: str = "") -> NoReturn:
    raise UnsupportedError(status, place, field=field, advice=advice)


def _unwrap(thing: object) -> object:
    return thing.message if isinstance(thing, Send | Received) else thing


def _name_field(thing: object, name: str) -> str:
    """Return the name of a field of an event or an output, such as ``Commit.view``."""
    return f"{type(_unwrap(thing)).__name__}.{name}"


def _convert[Thing](
    config: Config, thing: Thing, convert: Callable[[str, int, str], object]
) -> Thing:
    """Return an event or an output in which each position, and a quoted reward, is converted.

    ``convert`` gets the kind of the number, the number, and the name of its field.
    """
    if isinstance(thing, (Send, Received)):
        return cast("Thing", replace(thing, message=_convert(config, thing.message, convert)))
    form: type = type(thing)
    if not (named := _list_fields_to_convert(form, config.names_samples)):
        return thing
    values = [
        getattr(thing, name) if kind is None else convert(kind, getattr(thing, name), field)
        for name, kind, field in named
    ]
    return type(thing)(*values)


@cache
def _list_fields_to_convert(form: type, names_samples: bool) -> list[tuple[str, str | None, str]]:
    """Return each field's name, kind of number and full name; nothing if none has a kind."""
    if issubclass(form, AppliedRule | IgnoredEvent):
        return []
    kinds = _KINDS
    if issubclass(form, LabelMessage):
        kinds = {"view": "view", "reward": "reward"}
        kinds |= {"sample": "sample"} if names_samples else {}
    names = vars(form)["__match_args__"]
    if kinds.keys().isdisjoint(names):
        return []
    return [(name, kinds.get(name), f"{form.__name__}.{name}") for name in names]


def _make_plain(kind: str, value: object, field: str) -> object:
    """Return the offset of a position, or the 0 that stands for any quoted reward."""
    if kind == "reward":
        return Fraction(0) if type(value) in NUMBERS else refuse(kind, field)
    return offset_of(kind, value, field)


def _refuse_stored_numbers(writes: Writes, outputs: Iterable[object]) -> None:
    """Refuse the first field that holds an opaque number."""
    values = {_FIELDS[place]: value for place, value in writes.items()}
    for thing in map(_unwrap, outputs):
        names = getattr(thing, "__match_args__", ())
        values |= {_name_field(thing, name): getattr(thing, name) for name in names}
    for field, value in values.items():
        for part in list_contents(value):
            if type(part) in OPAQUE:
                refuse(cast("Position", part).kind, field)


class _AnySample:
    """The numbers that rules get in one branch; ``compare`` answers the questions about rewards."""

    def __init__(self, nodes: int, ask: Ask, compare: Ask) -> None:
        self.ask, self._compare, self._periods = ask, compare, {"view": nodes, "sample": 1}
        self._nodes = nodes
        self._read: dict[int, Hashable] = {}

    def make(
        self, kind: str, value: int, _: str = "", reach: _Reach = _EXACT
    ) -> Position | Unknown:
        """Return the opaque number that stands for a ``value`` in the first sample."""
        if kind == "reward":
            return Unknown(self._compare)
        return Position(self.ask, kind, self._periods[kind], value, getattr(reach, kind))

    def read(self, get: Reader, place: int) -> Hashable:
        """Return a field of the state that ``get`` has."""
        if place not in self._read:
            if place == _REWARDS:
                self._read[place] = tuple([Unknown(self._compare) for _ in range(self._nodes)])
            elif place in _POSITIONS:
                self._read[place] = self.make(_POSITIONS[place], cast("int", get(place)))
            else:
                return get(place)
        return self._read[place]


class AnySampleSteps(AbstractSteps):
    """The transitions of a node in any sample, written as those of the first.

    Attributes:
        guesses: the file and the line of each edited rule that has compared rewards.
    """

    _STAND_INS = (*AbstractSteps._STAND_INS, *OPAQUE, Fraction)  # Its name means another class.
    _IMITATED = NodeState, ViewLog, int, float, Fraction, OpaqueFraction
    _ERRORS = TypeError, AttributeError

    def __init__(self, config: Config, fields: Collection[str]) -> None:
        super().__init__(config, {*fields, "rewards"} - {"sample"})
        self.guesses: dict[tuple[str, int], None] = {}
        self._checked: set[Hashable] = set()
        """What :meth:`check_ignored` has passed for an earlier search."""
        self.core = OpaqueCore()
        self._rule(step)  # Under the watch, to copy the rules would take long.
        self._configs = OpaqueConfigs(config, self.core, partial(running_rules, self.watch))

    def _fill_next(self, flat: Flat, place: int, view: Hashable, ends: list[Writes]) -> Pool:
        if place == _REWARDS:  # Its only value stands for any rewards.
            return cast("Pool", flat[place])
        return super()._fill_next(flat, place, view, ends)

    def _rule[Thing](self, function: Thing) -> Thing:
        return self.core.copy(function)

    def _list_branches[Thing](self, run: Callable[[_AnySample], Thing]) -> list[Thing]:
        def compare(ask: Ask) -> bool:
            if (line := self.watch.find_running_edit()) is not None:
                self.guesses[line] = None
            return ask()

        nodes = self._config.nodes
        return list_branches(lambda ask: run(_AnySample(nodes, ask, partial(compare, ask))))

    def _run_rule[Thing](
        self, sample: _AnySample, rule: Callable[[Config], Thing], *, is_over: bool = False
    ) -> Thing:
        """Call ``rule`` with a fresh configuration, which it must not change."""
        config = self._configs.begin_step(sample.ask, is_over=is_over)
        with running_rules(self.watch):
            result = rule(config)
        self._configs.end_step(config)
        return result

    def run_opaquely(
        self, get: Reader, event: Event, reach: _Reach = _EXACT, *, is_over: bool = False
    ) -> list[Written]:
        """Return each result of ``step`` on opaque numbers, with offsets in place of positions.

        With ``is_over``, the node has finished its last sample.
        """

        def run(sample: _AnySample) -> Written:
            opaque = _convert(self._config, event, partial(sample.make, reach=reach))
            rule = partial(self._step, get=partial(sample.read, get), event=opaque)
            writes, outputs = self._run_rule(sample, rule, is_over=is_over)
            for place in writes.keys() & _POSITIONS.keys():
                writes[place] = offset_of(_POSITIONS[place], writes[place], _FIELDS[place])
            if _REWARDS in writes:
                if not _is_table(writes[_REWARDS], self._config.nodes):
                    advice = "keep it a tuple with one fraction for each node"
                    _fail(Status.KEEPS_STATE, "rewards", advice=advice)
                writes[_REWARDS] = None
            outputs = tuple([_convert(self._config, one, _make_plain) for one in outputs])
            try:
                key_of((*writes.values(), outputs))
            except NoKeyError:  # An opaque number has no key.
                _refuse_stored_numbers(writes, outputs)
                self.encode(writes.items())  # This names the field.
                raise
            return writes, outputs

        return self._list_branches(run)

    def _call(self, get: Reader, event: Event) -> list[Written]:
        """Run ``step``, and check premise 3; a node that has left the sample does no more."""
        if get(_SAMPLE):
            return [({}, HAS_LEFT)]
        results, view = self.run_opaquely(get, event), cast("int", get(_VIEW))
        for writes, outputs in results:
            last = cast("int", writes.get(_VIEW, view)) - bool(writes.get(_SAMPLE))
            if last < view:
                advice = "a node's view must never go back, and each sample must begin in a new one"
                _fail(Status.OUT_OF_STEP, "view", advice=advice)
            for output in outputs:
                if isinstance(output, Send) and _view_of(output) > last:
                    _fail(Status.LOOKS_AHEAD, _name_field(output, "view"))
                if getattr(output, "sample", 0):
                    _fail(Status.LOOKS_AHEAD, _name_field(output, "sample"))
        return results

    def _run_readers(self, get: Reader) -> None:
        """Check that a node awaits no other sample, and that its timers move with the views."""

        def ask(state: NodeState, config: Config) -> tuple[int | None, list[Event], list[int]]:
            timers = _list_timers(self._rule(protocol_of)(config).timers(config, state))
            self._rule(finished)(config, state)
            return awaited_sample(state), timers, [*map(duration, timers)]

        def run(sample: _AnySample) -> Hashable:
            state = self._stand_in_with_log(partial(sample.read, get))
            awaited, timers, durations = self._run_rule(sample, partial(ask, state))
            if awaited is not None and offset_of("sample", awaited, "sample in awaited_sample"):
                advice = "leave it False, and note a decision in a field of your own"
                _fail(Status.LOOKS_AHEAD, "decided", advice=advice)
            plain = (_convert(self._config, timer, offset_of) for timer in timers)
            return awaited is None, *durations, *plain

        if not get(_SAMPLE) and len(distinct(self._list_branches(run))) > 1:
            advice = "a node's timers must depend neither on rewards nor on config.is_last"
            _fail(Status.NEEDS_NUMBER, "", "function timers or awaited_sample", advice)

    def check_first_state(self, run: Run, node: int) -> None:
        """Check that the first state of ``node`` is the same for any number of samples."""

        def build(sample: _AnySample) -> NodeState:
            given, rule = (
                (node, run.start_view, cast("int", sample.make("sample", 0))),
                self._rule(initial),
            )
            state = self._run_rule(sample, lambda config: rule(config, *given))
            state = state._replace(sample=offset_of("sample", state.sample, "sample"))
            _refuse_stored_numbers(dict(enumerate(state)), ())
            return state

        for state in self._list_branches(build):
            _require_state(state, run.initial_state(node))

    def check_ignored(self, run: Run, events: Iterable[Event], case: Instance) -> None:
        """Check premises 4 and 6.  For the first, rules can read only the node, view and sample."""
        config, views = self._config, range(self._config.nodes)
        known, forged, named = [*events], list[Received](), config.named(0)
        # The search lacks the lies of a view whose primary leads none within its bounds.
        liars = run.faulty * run.fault.forges
        for liar, content, view in product(liars, contents(case.labels), views):
            for false in impostures(content, liar, config, view, named):
                forged += (Received(liar, one) for one in list_variants(false.message, case))
            lie = message_of(content, liar, config.primary(view), view, named)
            known += (Received(liar, one) for one in list_variants(lie, case))
        for view in views:
            moved = (one for event in (*known, *forged) for one in _move(config, event, view))
            ignored = [(event, reach) for event, reach in moved if any(reach)]
            ignored += [(one, _EXACT) for one in forged if _view_of(one) == view]
            for node, (event, reach) in product(run.running, self._select_new(view, ignored)):
                self._check_always_ignored({_NODE: node, _VIEW: view, _SAMPLE: 0}, event, reach)
        # No sample is due after the last one.
        known = [event for event in (*known, *forged) if not isinstance(event, Sample)]
        ignored = [one for event in known for one in _move(config, event, run.start_view)]
        for state, (event, reach) in product(
            map(run.initial_state, run.running), self._select_new(None, ignored)
        ):
            get_first = (state + state.log).__getitem__
            if _is_heeded(self.run_opaquely(get_first, event, reach, is_over=True)):
                place = f"a {type(_unwrap(event)).__name__} after the last sample"
                _fail(Status.HEEDS_OTHERS, "sample", place, _AFTER_THE_LAST)

    def _select_new(
        self, view: int | None, events: Iterable[tuple[Event, _Reach]]
    ) -> list[tuple[Event, _Reach]]:
        keyed = {key_of((view, event)): event for event in events}
        new = [event for key, event in keyed.items() if key not in self._checked]
        self._checked.update(keyed)
        return new

    def _check_always_ignored(self, known: Writes, event: Event, reach: _Reach) -> None:
        """Check that a node ignores ``event``, and reads only the ``known`` fields for that."""

        def get(place: int) -> Hashable:
            if place not in known and self.watch.find_running_edit():
                _fail(Status.HEEDS_OTHERS, _FIELDS[place])
            return known[place] if place in known else _refuse_misplaced(event, reach)

        if _is_heeded(self.run_opaquely(get, event, reach)):
            _refuse_misplaced(event, reach)


def _refuse_edits_of_runs() -> None:
    edits = edited_rules()
    if own := [edit for edit in edits if edit.startswith(_OF_WHOLE_RUNS)]:
        place = f"poqi_core/{max(own, key=lambda edit: ':' in edit)}"
        # A module also counts as edited if a union that it imports has got another member.
        imported = [edit for edit in edits if edit.startswith("messages/") and ":" not in edit]
        if imported and ":" not in place:
            place += f", or a type that it imports from poqi_core/{imported[-1]}"
        _fail(Status.EDITS_RUNS, "", place)


def _list_timers(timers: Timers) -> list[Event]:
    """Return the running timers.  Premises 4 and 6 are checked only for the two shipped ones."""
    shipped: dict[str, type[Event]] = {"collection": CollectionClosed, "time_out": TimeOut}
    advice = "run only the two shipped timers, each in its own field and with only a view"
    running = {name: one for name, one in timers._asdict().items() if one not in (None, ())}
    for name, timer in running.items():
        if type(timer) is not shipped.get(name) or len(fields(shipped[name])) > 1:
            _fail(Status.HEEDS_OTHERS, f"Timers.{name}", f"timer {type(timer).__name__}", advice)
    return [*running.values()]


def _is_heeded(results: list[Written]) -> bool:
    return any(writes or [*map(type, outputs)] != [IgnoredEvent] for writes, outputs in results)


def _refuse_misplaced(event: Event, reach: _Reach) -> NoReturn:
    """Name the field for which ``event`` must be ignored."""
    if isinstance(event, Sample):
        field = "Sample.index"
    elif any(reach):
        field = _name_field(event, "view" if reach.view else "sample")
    else:
        field = "Received.sender"
    _fail(Status.HEEDS_OTHERS, field, f"on a {type(_unwrap(event)).__name__}")


def _require_state(state: NodeState, wanted: NodeState) -> None:
    """Refuse the first field in which ``state``, or a value in its pools, is not as wanted."""
    pairs = zip(_FIELDS, state + state.log, wanted + wanted.log, strict=True)
    for name, value, right in pairs:
        values = value.values if isinstance(value, Pool) else [value]
        if name != "log" and not are_same(tuple(values), (right,)):
            _fail(Status.KEEPS_STATE, name)


def _is_table(rewards: object, nodes: int) -> bool:
    is_whole = type(rewards) is tuple and len(rewards) == nodes
    return is_whole and all(type(one) in NUMBERS for one in cast("tuple[object]", rewards))


def _view_of(thing: Send | Received | TimeOut | CollectionClosed) -> int:
    if isinstance(thing, Send | Received):
        return view_of(cast("LabelMessage", thing.message))
    return thing.view


def _move(config: Config, event: Event, view: int) -> Iterator[tuple[Event, _Reach]]:
    """Yield events that stand for ``event`` in every place; only that in ``view`` has no reach."""

    def move(views: int, sample: int, kind: str, value: int, _: str) -> int:
        return {"view": value + views, "sample": sample}.get(kind, value)

    if isinstance(event, Sample):  # No later one is ever due.
        yield Sample(-1, event.prediction), _Reach(sample=-1)
    elif isinstance(event, Received | TimeOut | CollectionClosed):
        about, period = _view_of(event), config.nodes
        nearest = {-1: view - 1 - (view - 1 - about) % period}
        nearest[1] = view + 1 + (about - view - 1) % period
        nearest |= {0: view} if (about - view) % period == 0 else {}
        is_named = config.names_samples and isinstance(event, Received)
        for reach in map(_Reach._make, product(nearest, (-1, 0, 1) if is_named else (0,))):
            shift = partial(move, nearest[reach.view] - about, reach.sample)
            yield _convert(config, event, shift), reach


class AnySampleSearch(AbstractSearch):
    """The search of any sample, for the cases of ``runs``."""

    def __init__(self, nodes: AbstractRounds, runs: Sequence[Run]) -> None:
        super().__init__(nodes, runs)
        self._run = runs[0]
        self._last_states: dict[GlobalState, None] = {}
        """The global states in which a node has left the sample, or in which runs end."""
        self._has_left = cache(lambda some: any(one.sample for one in self._list_states(some)))

    @property
    def guessed_lines(self) -> str:
        """The edited lines that have compared rewards; empty if none has."""
        return name_lines(cast("AnySampleSteps", self._rules.steps).guesses)

    def explore(self, budget: Budget) -> Iterator[tuple[GlobalState, tuple[int, ...]]]:
        """Yield the records of any sample; then raise ``UnsupportedError`` if a premise fails."""
        yield from super().explore(budget)
        rules, steps = self._rules, cast("AnySampleSteps", self._rules.steps)
        _refuse_edits_of_runs()
        if self.is_cut:
            _fail(Status.OUT_OF_STEP, "view, beyond the bound on views", self.guessed_lines)
        acts_early = self._find_act_before_prediction()
        rules.settle()  # Only now are the pools complete.
        for state in self._last_states:
            self._check_beginning(state)
        for node in self._run.running:
            steps.check_first_state(self._run, node)
        events = [event for event in rules.events.values if isinstance(event, Event)]
        steps.check_ignored(self._run, events, self.nodes.events.instance)
        if acts_early:
            _fail(Status.ACTS_EARLY, "prediction", f"on a {acts_early}")
        rules.check_readers()
        steps.core.check_globals()

    def deliver(self, groups: Sequence[tuple[Mail, StateSet]]) -> GlobalState:
        """Return the global state after a round, and note it if a node has left the sample."""
        after = super().deliver(groups)
        if any(map(self._has_left, after)):
            self._last_states[after] = None
        return after

    def _note_ends(self, idle: GlobalState) -> None:
        super()._note_ends(idle)
        self._last_states[idle] = None

    def _list_states(self, members: StateSet) -> list[NodeState]:
        running = (here for here in map(self._node, members) if not here.crashed)
        return [self._rules.states.values[here.state] for here in running]

    def _check_beginning(self, last: GlobalState) -> None:
        """Check premises 1 and 2."""
        run, records = self._run, self.nodes.records.values
        states = dict.fromkeys(state for members in last for state in self._list_states(members))
        (view, sample), *others = {(state.view, state.sample) for state in states}
        honest = frozenset().union(*last[: len(run.honest)])
        histories = {records[self._locals.values[local][1]].history for local in honest}
        is_first_primary = (view - run.start_view) % run.config.nodes == 0
        if others or sample != 1 or not is_first_primary:
            is_sample = sample != 1 or any(other != 1 for _, other in others)
            _fail(Status.OUT_OF_STEP, "sample" if is_sample else "view", self.guessed_lines)
        if len(histories) > 1:
            _fail(Status.OUT_OF_STEP, "Decided.label", self.guessed_lines)
        for state in states:
            first = run.initial_state(state.node)
            shift = view - run.start_view
            first = first._replace(view=first.view + shift, opened=first.opened + shift, sample=1)
            _require_state(state, first)

    def _find_act_before_prediction(self) -> str | None:
        """Name a lie that breaks premise 5, or a prediction that may not change a first state."""
        rules, lies = self._rules, self.nodes.lies
        samples = [n for n, event in enumerate(rules.events.values) if isinstance(event, Sample)]
        for state in (state for here in rules.start for state in lies.above(here.state)):
            loud = set(self.nodes.events.lies(state, 0)).difference(lies.quiet(state))
            if wrong := [*loud, *(one for one in samples if not rules.changes(state, one))]:
                return type(_unwrap(rules.events.values[min(wrong)])).__name__
        return None
