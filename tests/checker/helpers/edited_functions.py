"""Edit a function of the core in this process, until the test ends."""

import inspect
import linecache
from hashlib import sha256

EDITED = []
"""The functions that the running test has edited; ``tests/conftest.py`` clears up after them."""


def run_source(source: str, names: dict) -> None:
    """Run ``source`` as a notebook runs a cell, so that its functions have a source."""
    file = f"<cell {sha256(source.encode()).hexdigest()[:8]}>"
    linecache.cache[file] = len(source), None, source.splitlines(keepends=True), file
    exec(compile(source, file, "exec", dont_inherit=True), names)


def edit(monkeypatch, module, function: str, old: str, new: str) -> None:
    """Replace ``old`` by ``new`` in a function of the core, also where that was imported."""
    original = getattr(module, function)
    source = inspect.getsource(original)
    assert old in source, "the core has changed; bring the edit up to date"
    names = dict(vars(module))
    run_source(source.replace(old, new, 1), names)
    monkeypatch.setattr(original, "__code__", names[function].__code__)
    EDITED.append(original)
