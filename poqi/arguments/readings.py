"""The changes to a profile's rules that a user asks for, and the readings that they give."""

from collections.abc import Iterable, Mapping

from poqi.arguments.values import plain_value, unwrap_scalar
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_core.readings import PROFILES, ReadingError, Readings, with_changes

type GivenReadings = Mapping[str, str | int | bool] | str | Iterable[str]
"""Changes to the protocol's rules: name -> value, or texts of the form ``NAME=VALUE``."""


def list_readings(given: GivenReadings | None) -> tuple[str, ...]:
    """Return each change as the text ``NAME=VALUE``, which is how a request holds it."""
    if given is None:
        return ()
    if isinstance(given, Mapping):
        return tuple(f"{name}={_spell_value(value)}" for name, value in given.items())
    if isinstance(given, Iterable) and not isinstance(given, str):
        return tuple(str(plain_value(change)) for change in given)
    return (str(given),)


def _spell_value(value: object) -> str:
    value = unwrap_scalar(value)
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)


def parse_changes(profile: str, texts: Iterable[str]) -> dict[str, str]:
    """Return name -> value for each change of a profile.

    Raises:
        CommandError: a reading is unknown, given twice, or not of the form NAME=VALUE.
    """
    argument = spell_argument("readings")
    changes: dict[str, str] = {}
    for text in texts:
        name, separator, value = text.partition("=")
        if not separator:
            raise CommandError(f"{argument} {text!r} is not of the form NAME=VALUE")
        if name in changes:
            raise CommandError(f"{argument} {name} is given twice; give it once")
        changes[name] = value
    try:
        with_changes(PROFILES[profile], changes)
    except ReadingError as error:
        raise CommandError(f"{error}; poqi paper readings lists all readings") from None
    return changes


def select_readings(profile: str, texts: Iterable[str]) -> Readings:
    """Return the readings of a profile with these changes.

    Raises:
        CommandError: a reading is unknown, given twice, or not of the form NAME=VALUE.
    """
    return with_changes(PROFILES[profile], parse_changes(profile, texts))


def select_readings_for_classes(profile: str, texts: Iterable[str]) -> Readings:
    """Return the selected readings, and check that they suit a classification task.

    Raises:
        CommandError: a reading is invalid, or is ``outcome=median``, which needs numeric answers.
    """
    readings = select_readings(profile, texts)
    if readings.outcome == "median":
        raise CommandError(
            f"{spell_argument('readings', 'outcome=median')} needs numbers, but these answers are "
            "classes; poqi evaluate --kind numbers takes the median"
        )
    return readings
