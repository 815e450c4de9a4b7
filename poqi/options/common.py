"""Options that several commands share: profile, readings, a cluster's f, and types of values."""

import argparse
from collections.abc import Callable

from poqi_common.errors import CommandError
from poqi_core.readings import PROFILES, ReadingError, Readings, with_changes


def add_readings_options(parser: argparse._ActionsContainer, default: str | None = "paper") -> None:
    """Declare the options ``--profile`` and ``--reading``."""
    parser.add_argument(
        "--profile",
        choices=tuple(PROFILES),
        default=default,
        metavar="NAME",
        help=f"the protocol: {', '.join(PROFILES)} (default: {default or 'see above'})",
    )
    add_reading_option(parser)


def add_reading_option(parser: argparse._ActionsContainer) -> None:
    """Declare the option ``--reading``, for commands whose profile is fixed."""
    parser.add_argument(
        "--reading",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="change a protocol rule; repeatable (see poqi paper readings)",
    )


def readings_of(arguments: argparse.Namespace) -> Readings:
    """Return the readings that ``--profile`` and ``--reading`` select.

    Raises:
        CommandError: a reading is unknown, given twice, or not of the form NAME=VALUE.
    """
    return with_changes(PROFILES[arguments.profile], changed_readings(arguments))


def changed_readings(arguments: argparse.Namespace) -> dict[str, str]:
    """Return name -> value for each ``--reading``.

    Raises:
        CommandError: a reading is unknown, given twice, or not of the form NAME=VALUE.
    """
    changes: dict[str, str] = {}
    for text in arguments.reading:
        name, separator, value = text.partition("=")
        if not separator:
            raise CommandError(f"--reading {text!r} is not of the form NAME=VALUE")
        if name in changes:
            raise CommandError(f"--reading {name} is given twice; give it once")
        gone = _gone(name)
        if gone is not None:
            if value != gone:
                raise CommandError(f"--reading {name} was removed; it is always {gone}")
            continue
        changes[name] = value
    try:
        with_changes(PROFILES[arguments.profile or "paper"], changes)
    except ReadingError as error:
        raise CommandError(f"{error}; poqi paper readings lists all readings") from None
    return changes


def readings_for_classes(arguments: argparse.Namespace) -> Readings:
    """Return the selected readings, and check that they suit a classification task.

    Raises:
        CommandError: a reading is invalid, or is ``outcome=median``, which needs numeric answers.
    """
    readings = readings_of(arguments)
    if readings.outcome == "median":
        raise CommandError(
            "--reading outcome=median needs numbers, but these answers are classes; poqi "
            "evaluate --kind numbers takes the median"
        )
    return readings


def _gone(reading: str) -> str | None:
    """Return the value at which a removed reading is now fixed; None for any other name.

    A removed reading is one that users could set only in earlier releases, such as ``commit_to``.
    """
    # Lazy import, so that commands start fast.
    from poqi_traces.itf.migrations import REMOVED_READINGS

    return REMOVED_READINGS.get(reading)


def add_tolerance_option(parser: argparse.ArgumentParser) -> None:
    """Declare ``-f``, for commands that set the members of a cluster."""
    parser.add_argument(
        "-f",
        "--faulty",
        type=int,
        metavar="F",
        help="number of lying nodes to tolerate (default: (N-1)/3, rounded down)",
    )


def add_verbose_option(parser: argparse._ActionsContainer, adds: str) -> None:
    """Declare ``--verbose``; ``adds`` says what the command then prints beside its answer."""
    parser.add_argument("-v", "--verbose", action="store_true", help=f"also print {adds}")


def whole_number_from(least: int) -> Callable[[str], int]:
    """Return an argparse type that accepts integers of at least ``least``."""

    def number(text: str) -> int:
        """Parse an integer, and check its lower bound."""
        if int(text) < least:
            raise argparse.ArgumentTypeError(f"must be at least {least}, not {text}")
        return int(text)

    return number


def seconds(text: str) -> float:
    """Parse a positive number of seconds."""
    if not float(text) > 0:
        raise argparse.ArgumentTypeError(f"must be more than 0, not {text}")
    return float(text)


def model_name(text: str) -> str:
    """Validate the form of a model's name, such as ``module:function``."""
    from poqi_runner.models.names import form_of, why_not_a_model  # Most commands need neither.

    if form_of(text) is None:
        raise argparse.ArgumentTypeError(why_not_a_model(text))
    return text
