"""Let a frozen record with slots open the pickles of earlier releases, which had fewer fields."""

from collections.abc import Callable
from typing import Never, TypeVar

Record = TypeVar("Record")


def unpickled_by(
    set_fields: Callable[[Never, Never], None],
) -> Callable[[type[Record]], type[Record]]:
    """Return a decorator that makes ``set_fields`` the ``__setstate__`` of a finished data class.

    Before Python 3.11.4, ``dataclass`` replaces such a method in the body of a class with slots.
    """

    def decorate(record: type[Record]) -> type[Record]:
        setattr(record, "__setstate__", set_fields)  # noqa: B010
        return record

    return decorate
