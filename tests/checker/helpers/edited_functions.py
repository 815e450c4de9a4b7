"""Edit a function of the core in this process, until the test ends."""

import inspect


def edit(monkeypatch, module, function: str, old: str, new: str) -> None:
    """Replace ``old`` by ``new`` in a function of the core, also where that was imported."""
    original = getattr(module, function)
    source = inspect.getsource(original)
    assert old in source, "the core has changed; bring the edit up to date"
    names = dict(vars(module))
    exec(source.replace(old, new, 1), names)
    monkeypatch.setattr(original, "__code__", names[function].__code__)
