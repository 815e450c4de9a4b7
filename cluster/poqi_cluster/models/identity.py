"""Identify the model that a process loads: its name, and the digest of its file at that moment."""

from collections.abc import Callable
from contextlib import suppress
from importlib.util import cache_from_source
from pathlib import Path
from typing import NamedTuple, TypeVar

from poqi_cluster.network.wire import LONGEST_MODEL
from poqi_common.words import without_passwords
from poqi_runner.models.functions import file_of
from poqi_runner.models.load import digest_of
from poqi_runner.models.names import form_of

Loaded = TypeVar("Loaded")


class DeclaredModel(NamedTuple):
    """The name of a model, and its digest (:func:`.digest_of`); "" if it has none."""

    name: str
    digest: str = ""

    @classmethod
    def of(cls, model: str, digest: str | None = None) -> "DeclaredModel":
        """Identify a model, given as in ``node.toml``; by default with its file as it is now.

        A password in an address is left out.
        """
        name = without_passwords(model)[:LONGEST_MODEL]
        return cls(name, digest_of(model) if digest is None else digest)


def with_digest(model: str, load: Callable[[], Loaded]) -> tuple[Loaded, str | None]:
    """Load a model, and return it with its digest; None if its file was replaced meanwhile."""
    source = file_of(model) if form_of(model) == "function" else None
    if source is not None:
        # Python would run the old bytecode of a source with the same size and time.
        with suppress(OSError):
            Path(cache_from_source(source)).unlink()
    before = digest_of(model)
    loaded = load()
    return loaded, before if not before or digest_of(model) in (before, "") else None
