"""Open a result that this release or an earlier one has pickled."""

import pickle
from os import PathLike
from pathlib import Path
from typing import IO, Never, cast

from poqi.stored.migrations import MIGRATIONS, Migration, find_reason
from poqi.stored.moved import find_today
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.version import __version__

_PACKAGES = (
    *("poqi", "poqi_checker", "poqi_cluster", "poqi_core", "poqi_custom"),
    *("poqi_ensembles", "poqi_runner", "poqi_traces"),
)


def load_result(file: str | PathLike[str] | IO[bytes]) -> object:
    """Return what ``pickle.dump`` has written to a file, with this or any earlier release of PoQI.

    **A pickle runs code when it is opened, so open only files that you trust.**

    The pickle can hold one result, or any object with results in it, such as a list.  They come
    back in today's classes.  A field that their release lacked has its default, which is mostly
    None or empty.

    Args:
        file: a path, or a file that is open for reading bytes.

    Raises:
        pickle.UnpicklingError: the file is no whole pickle, or names a class that PoQI lacks.
        OSError: the file cannot be read.
    """
    if isinstance(file, str | PathLike):
        with Path(file).open("rb") as opened:
            return load_result(opened)
    if not hasattr(file, "readline"):
        raise TypeError(f"load_result takes a path or an open file, not {type(file).__name__}")
    try:
        return _Unpickler(file).load()
    except (pickle.UnpicklingError, EOFError) as error:
        name = getattr(file, "name", "the file")
        raise pickle.UnpicklingError(f"{name} cannot be read as a pickle: {error}") from error


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> object:
        if module.partition(".")[0] not in _PACKAGES:
            return super().find_class(module, name)
        try:
            today = find_today(module, name)
        except LookupError:
            raise pickle.UnpicklingError(
                f"it names {module}.{name}, which is no part of a result of PoQI {__version__}; "
                "open it with the release that wrote it"
            ) from None
        if today is Reason:
            return find_reason
        for changed, migrate in MIGRATIONS.items():
            if isinstance(today, type) and issubclass(today, changed):
                return _migrating(today, migrate)
        return today


def _migrating(today: type, migrate: Migration) -> type:
    """Return a subclass whose objects turn into those of ``today`` when they get their state."""

    def set_state(record: object, state: Never) -> None:
        object.__setattr__(record, "__class__", today)
        migrate(cast("Never", record), state)

    return type(today.__name__, (today,), {"__slots__": (), "__setstate__": set_state})
