"""Reject invalid process classes, such as those with wrong method signatures."""

from collections.abc import Iterable
from inspect import CO_ASYNC_GENERATOR, CO_COROUTINE, CO_GENERATOR, signature
from types import CodeType
from typing import TypeVar

from poqi_checker.own_protocols.mistakes.errors_in_methods import line_of_function
from poqi_checker.own_protocols.process import Process, timer_methods
from poqi_checker.system import ModelError

Kind = TypeVar("Kind", bound=Process)

_ARGUMENTS = {"start": (), "restart": (), "receive": ("sender", "message")}


def check_list(processes: object) -> None:
    """Check that a user has given a list of processes, and not a single class.

    Raises:
        ModelError: ``processes`` is a class.
    """
    if isinstance(processes, type):
        raise ModelError(f"processes must be a list, such as [{processes.__name__}] * 3")


def created_processes(processes: Iterable[type[Kind] | Kind]) -> list[Kind]:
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
            signature(method).bind(*arguments)
        except TypeError:
            form = f"def {name}({', '.join(arguments)})"
            raise ModelError(f"{where} must have the form {form}") from None
