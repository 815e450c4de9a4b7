"""The modules and built-ins that rules may use without losing their stored results.

Each gives the same result for the same arguments in every process, or only writes.  All others,
such as ``os``, ``random`` and ``open``, can read something that no digest knows.  NumPy is
harmless within one version, apart from its random numbers and what reads files or the clock.
"""

import os
import sys
from pathlib import Path

_MODULES = frozenset(
    """__future__ abc bisect cmath collections collections.abc contextlib copy copyreg dataclasses
    decimal enum fractions functools hashlib heapq itertools json logging math numbers operator
    pprint re statistics string struct textwrap types typing warnings""".split()  # noqa: SIM905
)

_BUILT_INS = frozenset(
    """abs all any ascii bin callable chr delattr divmod format getattr hasattr hex isinstance
    issubclass iter len locals max min next oct ord pow print repr round setattr sorted sum
    vars""".split()  # noqa: SIM905
)
"""Built-in functions; all built-in classes are harmless.  ``hash`` and ``id`` vary by process."""

_MEMBERS = frozenset(
    {("sys", "stderr"), ("sys", "stdout"), ("sys", "maxsize"), ("inspect", "_empty")}
)
"""Single members of other modules; the last marks a field without a default."""

_READERS_IN_NUMPY = frozenset(
    """DataSource ctypeslib datasource datetime64 distutils f2py format format_impl fromfile
    fromregex fromtextfile genfromtxt load loadtxt matlib memmap npyio npyio_impl open_memmap
    openfile random testing""".split()  # noqa: SIM905
)
"""NumPy's modules and members that are not harmless, without a leading underscore."""

_LIBRARY = f"{Path(os.__file__).parent}{os.sep}"


def is_harmless_module(module: str) -> bool:
    """Return whether all of a module is harmless; ``_heapq`` counts as ``heapq``."""
    is_listed = module in _MODULES or module.removeprefix("_") in _MODULES
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    # A user's file can have the name of one of Python's.
    return is_listed and (not file.endswith(".py") or file.startswith(_LIBRARY))


def is_of_numpy(module: str) -> bool:
    """Return whether ``module`` belongs to NumPy, of which only single members are harmless."""
    return module.partition(".")[0] == "numpy"


def is_harmless_member(module: str, name: str) -> bool:
    """Return whether the function, or other member, ``name`` of a module is harmless."""
    if module == "builtins":
        return name in _BUILT_INS
    if is_of_numpy(module):
        path = f"{module}.{name}".split(".")
        return _READERS_IN_NUMPY.isdisjoint(part.removeprefix("_") for part in path)
    return (module, name) in _MEMBERS or is_harmless_module(module)
