"""Checks with which a request turns the values that it was given into plain ones.

A number counts whatever its library, so ``numpy.int64(4)`` and ``4.0`` are both 4.  Each check
takes the name of the argument, for its error.
"""

from collections.abc import Collection
from decimal import Decimal
from numbers import Integral, Real

from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError

MOST_WORKERS = 4_096
"""Maximum number of processes; a larger number is a slip, and would exhaust the machine."""

MOST_SEEDS = 100_000
"""Maximum number of seeds of an experiment, which lists all its runs before the first."""


def unwrap_scalar(value: object) -> object:
    """Return the one value in an array or a tensor without axes; anything else as it is."""
    return value.item() if hasattr(value, "item") and getattr(value, "ndim", 1) == 0 else value


def plain_value(value: object) -> object:
    """Return a number of any library as one of Python, and as an ``int`` if it is whole."""
    value = unwrap_scalar(value)
    if isinstance(value, Integral):
        return int(value)
    if isinstance(value, Real | Decimal):
        return int(float(value)) if float(value).is_integer() else float(value)
    return value


def check_integer(
    name: str, value: object, least: int | None = None, most: int | None = None
) -> int:
    """Return a whole number, which may be given as its digits.

    Raises:
        CommandError: the value is no whole number, or is below ``least`` or above ``most``.
    """
    text = str(plain_value(value))
    try:
        number = int(text)
    except ValueError:
        raise CommandError(f"{spell_argument(name)}: invalid int value: {text!r}") from None
    if least is not None and number < least:
        raise CommandError(f"{spell_argument(name)}: must be at least {least}, not {number}")
    if most is not None and number > most:
        raise CommandError(f"{spell_argument(name)}: must be at most {most:,}, not {number}")
    return number


def check_optional_integer(name: str, value: object, least: int | None = None) -> int | None:
    """Return None for None, and else what :func:`check_integer` returns."""
    return None if value is None else check_integer(name, value, least)


def check_workers(value: object) -> int | None:
    """Return a number of processes, or None."""
    return None if value is None else check_integer("workers", value, 1, MOST_WORKERS)


def check_choice(name: str, value: object, choices: Collection[str]) -> str:
    """Return one of the names in ``choices``.

    Raises:
        CommandError: the value is none of them.
    """
    text = str(unwrap_scalar(value))
    if text not in choices:
        listing = ", ".join(map(repr, choices))
        raise CommandError(
            f"{spell_argument(name)}: invalid choice: {text!r} (choose from {listing})"
        )
    return text
