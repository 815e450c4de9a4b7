"""The release that a copy of ``poqi_core`` is from.  Nothing of that copy is imported here."""

import re
from importlib.util import find_spec
from pathlib import Path

_INSTALLED = Path(__file__).parents[1] / "poqi_core"
"""The core that has come with the rest of PoQI."""

_VERSION = re.compile(r'^__version__ = "(.+)"', re.MULTILINE)

_MISFITS = (ImportError, AttributeError, TypeError, LookupError, ValueError)
"""What code raises if it meets other names, arguments or values than it was written for."""


def release_of(core: Path) -> str | None:
    """Return the version in a folder ``poqi_core``; None if it names none."""
    for name in "version.py", "__init__.py":
        try:
            if found := _VERSION.search((core / name).read_text(encoding="utf-8")):
                return found[1]
        except OSError, ValueError:
            continue
    return None


def blame_other_release(error: BaseException) -> str | None:
    """Explain an unexpected error if the core that Python finds is of another release."""
    spec = find_spec("poqi_core") if isinstance(error, _MISFITS) else None
    if spec is None or spec.origin is None:
        return None
    core = Path(spec.origin).parent
    theirs, ours = release_of(core), release_of(_INSTALLED)
    if ours is None or theirs == ours:
        return None
    origin = f"PoQI {theirs}" if theirs else "an earlier release"
    said = " ".join(str(error).split())
    return (
        f"PoQI {ours} cannot run {core}, the core of {origin} ({type(error).__name__}: {said}); "
        f"take that folder off Python's path, or repeat your edits in a copy of {_INSTALLED}"
    )
