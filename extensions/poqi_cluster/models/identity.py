"""Identify the model that a process loads: its name, and the digest of its file at that moment."""

import marshal
from collections.abc import Callable
from contextlib import suppress
from importlib.util import cache_from_source
from pathlib import Path
from typing import NamedTuple

from poqi_cluster.network.wire import LONGEST_MODEL
from poqi_common.words import without_passwords
from poqi_ensembles.models.functions import file_of
from poqi_ensembles.models.load import digest_of
from poqi_ensembles.models.names import form_of

_BYTECODE_HEADER = 16
"""Number of bytes before the code in a ``.pyc`` file (PEP 552)."""


class DeclaredModel(NamedTuple):
    """The name of a model, and its digest (:func:`.digest_of`); "" if it has none."""

    name: str
    digest: str = ""

    @classmethod
    def of(cls, model: str, digest: str | None = None) -> DeclaredModel:
        """Identify a model, given as in ``node.toml``; by default with its file as it is now.

        A password in an address is left out.
        """
        name = without_passwords(model)[:LONGEST_MODEL]
        return cls(name, digest_of(model) if digest is None else digest)


def with_digest[Loaded](model: str, load: Callable[[], Loaded]) -> tuple[Loaded, str | None]:
    """Load a model, and return it with its digest; None if its file was replaced meanwhile."""
    before = digest_of(model)
    source = file_of(model) if form_of(model) == "function" else None
    if source is not None:
        _remove_stale_bytecode(source)
    loaded = load()
    return loaded, before if not before or digest_of(model) in (before, "") else None


def _remove_stale_bytecode(source: Path) -> None:
    """Delete the bytecode of a module, unless the source compiles to that very code.

    Python would run the old bytecode of a source with the same size and time.  Current bytecode
    stays, as a full disk would have no room to write it again.
    """
    bytecode = Path(cache_from_source(source))
    with suppress(OSError, EOFError, SyntaxError, TypeError, ValueError):
        stored = marshal.loads(bytecode.read_bytes()[_BYTECODE_HEADER:])
        if stored == compile(source.read_bytes(), source, "exec", dont_inherit=True):
            return
    with suppress(OSError):
        bytecode.unlink()
