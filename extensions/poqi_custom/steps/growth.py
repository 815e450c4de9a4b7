"""Warn about attributes and messages that grow forever, and suggest a bound.

Unbounded growth makes the state space infinite, so the search never ends.
"""

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from random import Random
from textwrap import shorten

from poqi_checker.budget import check_budget
from poqi_checker.system import LearnedError, ModelError, Outcome
from poqi_custom.network.byzantine import size_of
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import ProcessState, message_as_text
from poqi_custom.processes.thaw import thaw
from poqi_custom.steps.step import HandlerSystem

_PARTS, _STEPS = 7, 100
"""How long an attribute must keep growing before the user is warned that it is unbounded.

During a random run, each attribute is measured ``_PARTS`` times.  The gaps between measurements are
``_STEPS`` steps, then twice as many, three times as many, and so on.  The warning is given if every
measurement is larger than the one before.
"""
_HUGE = 50_000
"""The size from which a value counts as growing, and ends the run before its steps get slow."""
_LESSONS = 2
"""How often liars must have learnt a larger message before the user is warned."""


def what_grows(system: HandlerSystem) -> Iterator[str]:
    """Yield a warning for each attribute that grows steadily during a random run.

    If no attribute grows but the messages keep getting larger, warn about the messages instead.

    Raises:
        ExhaustedError: the budget (:func:`.bounded_by`) has run out.
    """
    random = Random(0)
    states = {one: system.initial(one)[0] for one in system.processes}
    sent = [packet for state in states.values() for packet in state.unsent]
    seen, largest = set(sent), sent[:1]
    known: dict[tuple[int, str], list[Hashable]] = {}
    for part in range(1, _PARTS + 1):
        for one, state in states.items():
            for name, value in state.memory:
                known.setdefault((one, name), []).append(value)
        with suppress(LearnedError, ModelError):
            for _ in range(part * _STEPS):
                check_budget()
                one = random.choice(list(states))
                if not system.in_scope(one, states[one]):
                    continue
                arriving = [*random.sample(sent, min(len(sent), 2)), *sent[-1:]]
                event = random.choice(list(system.events(one, arriving)))
                made = system.step(one, states[one], event)
                if isinstance(made, Outcome):
                    states[one] = made.state
                    sent += [packet for packet in made.sends if packet not in seen]
                    seen.update(made.sends)
                    if huge := list(_huge_values(system, {one: made.state}, made.sends)):
                        yield from huge
                        return
        largest += [max(sent, key=lambda packet: size_of(packet.message))] if sent else []
    found = dict[tuple[type, str], str]()
    for (one, name), values in known.items():
        if len(values) == _PARTS and _grows(values):
            kind = system.kind(one)
            others = f"not isinstance(one, {kind.__name__}) or " if system.has_other_kinds else ""
            bound = _bound(f"one.{name}", thaw(values[0]), thaw(values[-1]))
            found.setdefault(
                (kind, name),
                f"{name} of {system.name(one)} seems to grow forever; "
                f"within=lambda one: {others}{bound} would bound it",
            )
    yield from found.values()
    if not found and len(largest) > 1 and _grows([packet.message for packet in largest]):
        words = message_as_text(largest[-1].message)
        yield (
            f"messages seem to grow forever, such as {words[:60]}; the process that sends them "
            "has to stop at some size"
        )


def _huge_values(
    system: HandlerSystem, states: Mapping[int, ProcessState], sent: Sequence[Packet]
) -> Iterator[str]:
    """Yield a warning about a value that has grown so fast that steps have become slow."""
    values = {"messages seem": [packet.message for packet in sent]} | {
        f"{name} of {system.name(process)} seems": [value]
        for process, state in states.items()
        for name, value in state.memory
    }
    for subject, parts in values.items():
        # The parts are counted only up to the limit, since their number may double in each step.
        for part in parts:
            if len(parts) > _HUGE or (isinstance(part, str | bytes) and len(part) > _HUGE):
                yield f"{subject} to grow forever; the process has to stop at some size"
                return
            parts.extend(part if isinstance(part, tuple | frozenset) else ())


def growing_lies(largest: Sequence[Hashable]) -> Iterator[str]:
    """Yield a warning if each search gives liars larger messages; these are the ``largest``."""
    if len(largest) > _LESSONS:
        words = message_as_text(largest[-1])
        yield (
            "the messages of liars seem to grow forever, as honest processes answer each with a "
            f"larger one, such as {shorten(words, 120, placeholder=' ...')}; a receiver has to "
            "refuse them from some size on"
        )


def _bound(attribute: str, first: object, last: object) -> str:
    """Suggest a bound for a growing attribute, as Python code such as ``one.count <= 2``.

    ``first`` and ``last`` are its earliest and latest values.  The bound allows a little growth
    beyond ``first``.
    """
    if isinstance(first, int | float) and isinstance(last, int | float):
        return f"{attribute} <= {first + 2}" if last > first else f"{attribute} >= {first - 2}"
    if isinstance(first, Collection) and isinstance(last, Collection) and len(last) > len(first):
        return f"len({attribute}) <= {len(first) + 2}"
    return f"... {attribute} ..."


def _grows(values: Collection[Hashable]) -> bool:
    return all(before < after for before, after in pairwise(map(size_of, values)))
