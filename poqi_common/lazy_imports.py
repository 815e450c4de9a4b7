"""The values behind ``lazy import`` (Python 3.15, PEP 810), for whoever reads a module's names.

Until its first use, such a name holds a placeholder, which says nothing about the value.
"""

import sys
import types
from contextlib import suppress

_PLACEHOLDER = getattr(types, "LazyImportType", None)


def imported(value: object) -> object:
    """Return ``value`` as ordinary imports would have bound it; a failed import stays as it is."""
    # If a run gets to a failing import, it raises that error by itself.
    if type(value) is _PLACEHOLDER:
        with suppress(Exception):
            value = value.resolve()  # type: ignore[attr-defined]
    if type(value) is types.ModuleType and "__path__" in vars(value):
        # After ``lazy import a.b``, the package gets its attribute only when that is first read.
        for name in sorted(getattr(sys, "lazy_modules", ())):
            package, _, module = name.rpartition(".")
            if package == value.__name__:
                with suppress(Exception):
                    getattr(value, module)
    return value
