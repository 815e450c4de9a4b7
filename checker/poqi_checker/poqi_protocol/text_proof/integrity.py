"""Prove that no node decides a sample twice, whatever messages and timers it gets.

Only the fields in :data:`KEPT` have values.  The node's number, its log, view, rewards and labels
are unknown, and so is every message.  That leaves a few states for each sample.  Each real state is
an instance of one of them, by induction over the steps, since the interpreter returns every result
that a step can have.  If the rules need another field to keep integrity, nothing is proved.
"""

from collections.abc import Iterator
from functools import lru_cache
from importlib import import_module
from types import FunctionType
from typing import get_args

from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.poqi_protocol.results.verdicts import SearchSize
from poqi_checker.poqi_protocol.text_proof.interpreter import Interpreter
from poqi_checker.poqi_protocol.text_proof.operations import is_tuple
from poqi_checker.poqi_protocol.text_proof.values import (
    FALSE,
    NONE,
    UNKNOWN,
    Made,
    Place,
    Said,
    UnreadableError,
    Value,
    known,
    made,
)
from poqi_common.core_edits import edited_rules, find_outdated_imports, read_shipped_digests
from poqi_common.source import module_source
from poqi_common.syntax_digests import OUTSIDE_FUNCTIONS, digest_syntax
from poqi_core.config import Config
from poqi_core.messages import events, message_types, prediction
from poqi_core.node.state import initial
from poqi_core.protocols.protocol_choice import protocol_of
from poqi_core.step import step

KEPT = "sample", "decided", "conflicts", "early"
"""The fields of a node's state that say which samples it can still decide."""

_MEANING = "properties.py", "history.py", "runs/", "protocols/running_timers.py"
"""The files that say what integrity means, and which events a run has."""


@until_edited
@lru_cache
def prove_integrity(config: Config) -> SearchSize | str:
    """Return the size of the proof for nodes with ``config``, or else why there is none."""
    if edit := next(filter(_changes_meaning, edited_rules()), None):
        return f"{edit} is edited, which says what a run or its integrity is"
    if outdated := find_outdated_imports():
        return f"a function of {min(outdated)} was replaced in memory, but not everywhere"
    try:
        return Steps(config).explore()
    except UnreadableError as error:
        return str(error)
    except RecursionError:
        return "the rules or their values are nested too deeply"


def _changes_meaning(edit: str) -> bool:
    if not edit.startswith(_MEANING) or ":" in edit:
        return edit.startswith(_MEANING)
    # A module also counts as edited if it only imports a table, such as the list of messages.
    name = f"poqi_core/{edit}".removesuffix(".py").removesuffix("/__init__").replace("/", ".")
    own = digest_syntax(module_source(vars(import_module(name)))).get(OUTSIDE_FUNCTIONS)
    return own != read_shipped_digests()[edit]["syntax"][OUTSIDE_FUNCTIONS]


class Steps:
    """The steps of any node with ``config``; none may decide a sample that is ``over``."""

    def __init__(self, config: Config, over: frozenset[int] = frozenset()) -> None:
        assert config.samples is not None, "the proof is for a stated number of samples"
        self._config, self._samples = config, config.samples
        self._interpreter = interpreter = Interpreter(KEPT, over)
        interpreter.place = _place_of(step)
        self._known = interpreter.read(config)
        # Messages and predictions are unknown, and bring the code of their classes.
        for module in events, message_types, prediction:
            for member in list(vars(module).values()):
                if isinstance(member, type) and member.__module__.startswith("poqi_core."):
                    interpreter.forget(interpreter.read(member))

    def list_starts(self) -> list[Made]:
        """Return the first states, for any node and view."""
        starts = self._interpreter.follow(
            _plain(initial), (self._known, UNKNOWN, UNKNOWN), {}, None
        )
        return [self._interpreter.blur(state) for state, _ in starts]

    def _any(self, kind: type, **given: Value) -> Made:
        if (layout := self._interpreter.layout_of(kind)) is None:
            raise UnreadableError(f"the event {kind.__name__} is no plain, frozen record")
        return made(kind, (given.get(name, UNKNOWN) for name in layout.fields))

    def list_events(self, state: Made) -> Iterator[Made]:
        """Yield events of which each real one is an instance, apart from unlisted timers."""
        for kind in get_args(events.Event):
            if (
                kind is events.Sample
                and self._interpreter.find_field(state, "decided") is not FALSE
            ):
                # Only a node that has decided takes its next sample from the event.
                yield from (self._any(kind, index=known(one)) for one in range(self._samples))
            elif kind is not events.NextSample:  # Only simulations over a data set have it.
                yield self._any(kind)

    def list_timers(self, state: Made) -> Iterator[Value]:
        """Yield each timer of ``state`` whose class is not listed in ``Timer``."""
        interpreter = self._interpreter
        for rules, _ in interpreter.call(known(protocol_of), [self._known], {}, None):
            for function, _ in interpreter.get(rules, "timers", None):
                for timers, _ in interpreter.call(function, [self._known, state], {}, None):
                    yield from self._flatten(timers)

    def _flatten(self, field: Value) -> Iterator[Value]:
        if not isinstance(field, Made):
            yield from [] if field is NONE else [self._interpreter.look_into(field)]
        elif field.kind is tuple or issubclass(field.kind, events.Timers):
            for part in field.parts:
                yield from self._flatten(part)
        elif field.kind in get_args(events.Timer):
            self._interpreter.forget(field)
        else:
            yield field

    def take(self, state: Made, event: Value) -> Iterator[tuple[Made, frozenset[int]]]:
        """Yield each state that a step can lead to, with the samples that it decides."""
        interpreter = self._interpreter
        for result, _ in interpreter.follow(_plain(step), (self._known, state, event), {}, None):
            match result:
                case Made(parts=(after, Said(decided=decided))) if is_tuple(result):
                    yield interpreter.blur(after), decided
                case Made(parts=(after, Made() as outputs)) if is_tuple(result) and is_tuple(
                    outputs
                ):
                    interpreter.forget(outputs)
                    yield interpreter.blur(after), interpreter.say(Said(), outputs.parts).decided
                case _:
                    raise UnreadableError("step may return any outputs", _place_of(step))

    def explore(self) -> SearchSize:
        """Return the number of states and steps, if no sample can be decided twice.

        Raises:
            UnreadableError: one may be, or the rules are not understood.
        """
        decided = dict.fromkeys(self.list_starts(), frozenset[int]())
        """Each state -> the samples that some run has decided on its way there."""
        waiting, taken = dict(decided), set[tuple[Made, Value]]()
        timers: dict[Value, None] = {}
        while waiting:
            state = next(iter(waiting))
            del waiting[state]
            if added := [one for one in self.list_timers(state) if one not in timers]:
                timers |= dict.fromkeys(added)  # A timer may expire in any other state.
                waiting |= decided
            for event in (*self.list_events(state), *timers):
                taken.add((state, event))
                for after, samples in self.take(state, event):
                    if twice := samples & decided[state]:
                        list(Steps(self._config, twice).take(state, event))  # It names the line.
                        raise UnreadableError(f"sample {min(twice)} may be decided twice")
                    known_before = decided.get(after)
                    decided[after] = decided[state] | samples | (known_before or frozenset())
                    if decided[after] != known_before:
                        waiting[after] = decided[after]
            if len(decided) > 16 + 4 * self._samples * min(self._samples, self._config.nodes + 1):
                raise UnreadableError(f"the fields {', '.join(KEPT)} take too many values")
        self._interpreter.unfollowed.check()
        return SearchSize(len(decided), len(taken))


def _plain(function: object) -> FunctionType:
    if not isinstance(function, FunctionType):
        raise UnreadableError(f"{getattr(function, '__name__', function)} is no plain function")
    return function


def _place_of(function: object) -> Place:
    code = _plain(function).__code__
    return Place(code.co_filename, code.co_firstlineno)
