"""Detect mistakes in properties, such as a missing ``return`` or a constant attribute.

A broken property, such as a function without a ``return``, is rejected.  A vacuous one, such as a
goal that is already true initially, gets a warning.
"""

import dis
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from inspect import CO_GENERATOR
from itertools import islice, product
from types import CodeType

from poqi_checker.own_protocols.mistakes.errors_in_methods import line_of_function
from poqi_checker.own_protocols.mistakes.misspelt_names import suggestion
from poqi_checker.own_protocols.properties.observed_attributes import AttributeTracker
from poqi_checker.own_protocols.steps.names_and_values_as_text import value_as_text
from poqi_checker.system import Event, Message, ModelError, Shown, State, System

_BEGINNINGS = 100
"""Maximum number of initial states that :func:`holds_at_first` tests."""

NOTHING_RECORDED = "no process records anything"
"""Reason why a ``history`` rule holds vacuously: no event was ever recorded."""

TRUE_AT_FIRST = "it is true in the initial state"
"""Reason why an ``in_the_end`` property holds trivially: it is true in every initial state."""

CAUSE_NEVER_TRUE = "its first condition is never true"
"""Reason why a ``leads_to`` property holds vacuously: its cause is never true."""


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
    values = given.values() if isinstance(given, Mapping) else [None] * (given is not None)
    for value in values:
        functions = value if pairs and isinstance(value, tuple) and len(value) == 2 else [value]
        if len(functions) != 1 + pairs or not all(map(callable, functions)):
            raise ModelError(f"{argument} must have the form {form}")
    for name, value in given.items() if isinstance(given, Mapping) else ():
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
    answers, before = list[object](), None
    for one in dis.get_instructions(code):
        if one.opname == "RETURN_CONST":
            answers.append(one.argval)
        elif one.opname == "RETURN_VALUE":
            is_constant = before is not None and before.opname == "LOAD_CONST"
            answers.append(before.argval if before is not None and is_constant else one)
        before = one
    if answers and all(answer is None for answer in answers):
        raise ModelError(f"{name} returns nothing {line_of_function(code)}; is a return missing?")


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


def holds_at_first(
    system: System[State, Event, Message, Shown], holds: Callable[[Sequence[Shown | None]], bool]
) -> bool:
    """Return whether ``holds`` is true in all initial states.

    Only the first ``_BEGINNINGS`` initial states are tested.
    """
    beginnings = product(
        *(
            [system.shown_at_first(one, state) for state in system.initial(one)]
            for one in system.processes
        )
    )
    return all(map(holds, islice(beginnings, _BEGINNINGS)))
