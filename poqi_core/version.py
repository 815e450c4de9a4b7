"""Version numbers of PoQI, of the protocol's rules, and of file formats.

Each kind of file has a format number, which is incremented when an older PoQI would misread a new
file.  Adding a field does not change it, because PoQI keeps or ignores unknown fields.  A file
without a format number has format 1.
"""

from collections.abc import Mapping

__version__ = "0.24.0"

BEHAVIOUR = 3
"""The version of the protocol's rules, counted from 1.

Increment it whenever :func:`poqi_core.step.step` changes its result for any event.  A real node
stores this number in its journal, because replaying the journal under other rules could lead to a
different state.
"""


def too_new_error(found: object, known: int, writer: object) -> str:
    """Return the error message for a file whose format is newer than this PoQI can read.

    ``writer`` is the version of PoQI that wrote the file, if the file names one.
    """
    newer = f"PoQI {writer:.20}" if isinstance(writer, str) and writer else "a newer PoQI"
    known_here = f"PoQI {__version__} knows formats up to {known}"
    return f"it has format {found!s:.20}, and {known_here}; {newer} reads it"


def format_fields(number: int, kind: str = "format") -> dict[str, int | str]:
    """Return the fields that record a file's format number and the PoQI version that wrote it.

    ``kind`` is the key of the format number; reports use ``schema``.
    """
    return {kind: number, "poqi": __version__}


def why_unreadable(found: Mapping[str, object], known: int) -> str | None:
    """Return an error message if a file's format is too new for this PoQI, or else None.

    Args:
        found: the fields of the file, with ``format`` and ``poqi`` (see :func:`format_fields`).
        known: the newest format that this PoQI reads.
    """
    number = found.get("format", 1)
    if isinstance(number, int) and number <= known:
        return None
    return too_new_error(number, known, found.get("poqi"))
