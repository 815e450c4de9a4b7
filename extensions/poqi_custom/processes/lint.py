"""Reject invalid processes and properties, and warn about parts that never have an effect.

A method with the wrong signature, or a property without a ``return``, is rejected.  A timer or a
message without an effect, or a goal that is true from the start, gets a warning: a protocol may
satisfy its properties only because nothing ever happens.
"""

import dis
import json
import re
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE, CO_GENERATOR
from itertools import filterfalse, product
from types import CodeType

from poqi_checker.system import ModelError, System
from poqi_common.type_hints import signature_of
from poqi_common.words import joined
from poqi_custom.processes.errors import line_of_function, suggestion
from poqi_custom.processes.observation import AttributeTracker
from poqi_custom.processes.process import Packet, Process, is_timeout, timer_methods
from poqi_custom.processes.state import START, message_kind_as_text
from poqi_custom.processes.text import value_as_text

NOTHING_RECORDED = "no process records anything"
"""Reason why a ``history`` rule holds vacuously: no event was ever recorded."""

NEVER_CHANGES = "what it reads never changes"
"""Reason why a property holds trivially: it sees the same in every state."""

TRUE_AT_FIRST = "it is true in the initial state"
"""Reason why ``in_the_end`` or ``sometimes`` holds trivially: it needs no step."""

CAUSE_NEVER_TRUE = "its first condition is never true"
"""Reason why a ``leads_to`` property holds vacuously: its cause is never true."""

NOTHING_RETURNS = "no call ever returns"
"""Reason why ``linearizable`` holds vacuously."""

VACUOUS = NOTHING_RECORDED, NEVER_CHANGES, TRUE_AT_FIRST, CAUSE_NEVER_TRUE, NOTHING_RETURNS

_LOADS_CONSTANT = "LOAD_CONST", "LOAD_COMMON_CONSTANT"
"""The instructions that load None or False; Python 3.15 uses the second."""


def check_conditions(argument: str, given: object) -> None:
    """Validate an argument of :class:`.Protocol` that defines properties, such as ``never``.

    The argument must map each property name to a function, or for ``leads_to`` to a pair of
    functions.

    Args:
        argument: the name of the argument.
        given: its value; None if it was omitted.

    Raises:
        ModelError: ``given`` has the wrong form, or one of its functions always returns None.
    """
    pairs = argument == "leads_to"
    form = '{"a name": (function, function)}' if pairs else '{"a name": function}'
    if given is None:
        return
    if not isinstance(given, Mapping):
        raise ModelError(f"{argument} must have the form {form}")
    for value in given.values():
        functions = value if pairs and isinstance(value, tuple) and len(value) == 2 else [value]
        if len(functions) != 1 + pairs or not all(map(callable, functions)):
            raise ModelError(f"{argument} must have the form {form}")
    for name, value in given.items():
        for function in value if pairs else [value]:
            check_return(f"the property {name!r}", function)


def check_return(name: str, function: object) -> None:
    """Check that a user's function can return something other than None.

    ``name`` describes the function in the error message, such as "the property 'a leader'".

    Raises:
        ModelError: the function always returns None, most likely because a ``return`` is missing.
    """
    code = getattr(function, "__code__", None)
    if not isinstance(code, CodeType) or code.co_flags & CO_GENERATOR:
        return
    answers = _answers(code)
    if answers and all(answer is None for answer in answers):
        raise ModelError(f"{name} returns nothing {line_of_function(code)}; is a return missing?")


def none_is_consent(rule: object) -> bool:
    """Return whether the function ``rule`` means yes when it returns None.

    It does if it says no in another way: by an ``assert``, or by returning only False.  Otherwise
    None is a false value like any other, as in ``lambda events: re.match(...)``.
    """
    code = getattr(rule, "__code__", None)
    if not isinstance(code, CodeType):
        return False
    raises = any(one.opname == "RAISE_VARARGS" for one in dis.get_instructions(code))
    return raises or all(answer is None or answer is False for answer in _answers(code))


def _answers(code: CodeType) -> list[object]:
    """Return what each ``return`` of a function gives: a constant, or else its instruction."""
    answers, before = list[object](), None
    for one in dis.get_instructions(code):
        if one.opname == "RETURN_VALUE":
            is_constant = before is not None and before.opname in _LOADS_CONSTANT
            answers.append(before.argval if before is not None and is_constant else one)
        before = one
    return answers


def check_names(names: Sequence[str]) -> None:
    """Check that no two properties have the same name.

    Raises:
        ModelError: two properties have the same name.
    """
    for name in names:
        if names.count(name) > 1:
            raise ModelError(f"two properties have the name {name!r}; rename one of them")


def missing_properties(names: Collection[str]) -> Iterator[str]:
    """Yield a warning if the protocol has no properties, that is, if ``names`` is empty."""
    if not names:
        yield (
            "the protocol has no properties to check; add some with never, in_the_end, "
            "leads_to or settles"
        )


def true_at_first(never: Collection[str], violated_at_once: Collection[str]) -> Iterator[str]:
    """Yield a warning for each condition in ``never`` that is true before the first step.

    The user has probably written an invariant instead of its negation.
    """
    for name in violated_at_once:
        if name in never:
            yield (
                f"{name!r} is true in the initial state; never= takes the conditions that must "
                "not become true"
            )


def constant_attributes(tracker: AttributeTracker) -> Iterator[str]:
    """Yield a warning for each attribute that a property reads, but whose value never changes.

    The user may have meant another attribute.
    """
    for kind, name, value, others in tracker.constant_attributes():
        hint = suggestion(name, others, quoted=False)
        yield (
            f"a property reads {kind.__name__}.{name}, which is always {value_as_text(value)}{hint}"
        )


def holds_at_first[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](
    system: System[State, Event, Message, Shown], holds: Callable[[Sequence[Shown | None]], bool]
) -> bool:
    """Return whether ``holds`` is true in all initial states."""
    beginnings = product(
        *(
            [system.shown_at_first(one, state) for state in system.initial(one)]
            for one in system.processes
        )
    )
    return all(map(holds, beginnings))


_MOST_LISTED = 4
"""Maximum number of message kinds to list in one warning."""


def idle_timers(
    kinds: Collection[type[Process]],
    effective_timers: Collection[tuple[type[Process], str]],
    *,
    is_silent: bool,
) -> Iterator[str]:
    """Yield warnings about timers without any effect, and about methods that need ``@timer``.

    ``is_silent`` is True if no message had an effect.
    """
    if (
        is_silent
        and not any(name != START for _, name in effective_timers)
        and not any(map(timer_methods, kinds))
    ):
        yield "nothing ever happens; a method that happens by itself needs @timer above it"
    for kind in kinds:
        timers = timer_methods(kind)
        for name in timers:
            if (kind, name) not in effective_timers:
                place = line_of_function(getattr(kind, name).__code__)
                yield f"the timer {kind.__name__}.{name} {place} never has an effect"
        for base in kind.__mro__[1:]:
            for name, method in vars(base).items():
                if getattr(method, "is_timer", False) and name not in timers:
                    yield (
                        f"{kind.__name__}.{name} replaces the timer {base.__name__}.{name} but "
                        "is not a timer; it needs @timer above it, too"
                    )


def waiting_timers(kinds: Iterable[type[Process]]) -> Iterator[str]:
    """Yield a warning that names the timers that wait in a synchronous protocol."""
    timers = ((kind, name) for kind in kinds for name in timer_methods(kind))
    if names := [f"{kind.__name__}.{name}" for kind, name in timers if is_timeout(kind, name)]:
        yield (
            f"{joined(names)} waited until no message between correct processes was on its way; "
            "above a request, which can come at any time, write @timer(request=True)"
        )


def ignored_messages(
    kinds: Sequence[type[Process]], sent: Collection[Packet], effective: Collection[Packet]
) -> Iterator[str]:
    """Yield a warning for each kind of message that never had an effect."""
    without_receive = dict[type[Process], str]()
    ignored, nowhere = dict[str, None](), dict[str, None]()
    known = {message_kind_as_text(packet.message) for packet in effective}
    addressed = {message_kind_as_text(packet.message) for packet in sent if packet.to}
    for packet in sent:
        name = message_kind_as_text(packet.message)
        listening = [kinds[one] for one in packet.to if hasattr(kinds[one], "receive")]
        for one in packet.to:
            if kinds[one] not in listening:
                without_receive.setdefault(kinds[one], name)
        if name not in addressed:
            nowhere[name] = None
        elif listening and name not in known:
            ignored[name] = None
    for kind, name in without_receive.items():
        own = [one for one in dir(kind) if not hasattr(Process, one)]
        hint = suggestion("receive", own, quoted=False)
        yield f"{kind.__name__} has no receive(self, sender, message), but gets {name}{hint}"
    for names, what in (nowhere, "sent to nobody"), (ignored, "received without any effect"):
        if names:
            first = [*names][:_MOST_LISTED]
            first += [f"{len(names) - _MOST_LISTED} others"] if len(names) > _MOST_LISTED else []
            yield f"{joined(first)} {'are' if len(first) > 1 else 'is'} only ever {what}"


def unused_disk(kinds: Collection[type[Process]]) -> Iterator[str]:
    """Yield a warning for each class that needlessly defines ``keeps`` or ``restart``.

    Call this function only for a protocol without crashes, in which neither has an effect.
    """
    for kind in kinds:
        if kind.keeps or kind.restart is not Process.restart:
            what = "keeps" if kind.keeps else "restart"
            yield (
                f"{kind.__name__}.{what} only matters for restarts, and no process restarts; add "
                "crashes=1"
            )


def is_encoded(value: object) -> bool:
    """Return whether a value is a pickle, or a dictionary or list in JSON."""
    if not isinstance(value, str | bytes):
        return False
    if isinstance(value, bytes) and value.startswith(b"\x80") and value.endswith(b"."):
        return True  # The first and the last byte of a pickle.
    try:
        return isinstance(json.loads(value), dict | list)
    except ValueError, RecursionError:
        return False


def encoded_messages(values: Iterable[object]) -> Iterator[str]:
    """Yield a warning if one of the plain ``values`` in messages is encoded."""
    if (first := min(map(repr, filter(is_encoded, values)), default=None)) is not None:
        yield (
            f"liars repeat an encoded message such as {first:.60} only as a whole; to let them "
            "change its parts, send the dict, tuple or object itself"
        )


def texts_with_numbers(messages: Iterable[object]) -> Iterator[str]:
    """Yield a warning if a message is one text with a number in it, which liars cannot change."""
    texts = (it for it in messages if isinstance(it, str) and re.search(r"[ :,=|]\d", it))
    if (first := min(filterfalse(is_encoded, texts), default=None)) is not None:
        yield (
            f"liars repeat a text such as {first!r} only as a whole; to let them change the number "
            'in it, send a tuple such as ("vote", 1)'
        )


def errors_on_unusual_lies(errors: Mapping[type[Process], str]) -> Iterator[str]:
    """Yield a warning for each class that raises an error on an unusual lie."""
    for kind, error in errors.items():
        yield (
            f"{kind.__name__}.receive can raise {error} on an unusual lie, such as an empty "
            "certificate; that counts as ignoring the message"
        )


def unused_records() -> Iterator[str]:
    """Yield a warning about recorded events that no property reads."""
    yield "processes record events, but no property is about them; add one to history={...}"


def container_choices(chosen: Mapping[tuple[type[Process], str], object]) -> Iterator[str]:
    """Yield a warning for each ``self.choose(several)`` that should be ``self.choose(*several)``.

    Args:
        chosen: ``(class, method name)`` -> the container that was passed as the only option.
    """
    for (kind, method), option in chosen.items():
        yield (
            f"{kind.__name__}.{method} has {value_as_text(option)} as its only choice; to choose "
            "from a list, unpack it: self.choose(*options)"
        )


_ARGUMENTS = {"start": (), "restart": (), "receive": ("sender", "message")}


def check_list(processes: object) -> None:
    """Check that a user has given a list of processes, and not a single class.

    Raises:
        ModelError: ``processes`` is a class.
    """
    if isinstance(processes, type):
        raise ModelError(f"processes must be a list, such as [{processes.__name__}] * 3")


def created_processes[Kind: Process](processes: Iterable[type[Kind] | Kind]) -> list[Kind]:
    """Return an instance for each element of ``processes``, which is a class or an instance.

    Raises:
        ModelError: a class is not a :class:`.Process`, or the checker cannot call its methods.
    """
    try:
        created = [one() if isinstance(one, type) else one for one in processes]
    except AttributeError as error:
        if error.name != "_turn":
            raise
        raise ModelError(
            "a process cannot use the other processes in __init__; move this code to start(self)"
        ) from error
    for kind in dict.fromkeys(map(type, created)):
        if not issubclass(kind, Process):
            raise ModelError(
                f"{kind.__name__} is not a Process; write class {kind.__name__}(Process)"
            )
        check_methods(kind)
    return created


def check_methods(kind: type[Process]) -> None:
    """Check that the checker can call the methods of a process class.

    For example, ``receive`` must have the form ``def receive(self, sender, message)``.

    Raises:
        ModelError: a method has the wrong signature, is async or is a generator; or ``start``,
            ``restart`` or ``receive`` is marked as a timer.
    """
    for name in dict.fromkeys((*_ARGUMENTS, *timer_methods(kind))):
        method = getattr(kind, name, None)
        code = getattr(method, "__code__", None)
        if method is None or not isinstance(code, CodeType):
            continue
        where = f"{kind.__name__}.{name} {line_of_function(code)}"
        if code.co_flags & (CO_GENERATOR | CO_COROUTINE | CO_ASYNC_GENERATOR):
            raise ModelError(f"{where} would do nothing, as it is async or contains a yield")
        if name in _ARGUMENTS and hasattr(method, "is_timer"):
            raise ModelError(f"{where} must not be a timer; remove @timer")
        arguments = ("self", *_ARGUMENTS.get(name, ()))
        try:
            signature_of(method).bind(*arguments)
        except TypeError:
            form = f"def {name}({', '.join(arguments)})"
            raise ModelError(f"{where} must have the form {form}") from None
