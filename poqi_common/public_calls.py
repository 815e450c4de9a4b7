"""The span of a command or a public function, during which the rules count as unchanged.

Between two calls, a user can replace any part of the core, as in a notebook.  So nothing that is
known of the rules outlasts a call.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import cast

_known = ContextVar[dict[object, object] | None]("known", default=None)
"""The results of :func:`once_in_a_call` in the running call; None outside any."""


@contextmanager
def public_call() -> Iterator[None]:
    """Enclose or decorate a public call.  One that another has made is a part of that."""
    if _known.get() is not None:
        yield
        return
    empty_caches_of_core()
    token = _known.set({})
    try:
        yield
    finally:
        _known.reset(token)


def once_in_a_call[Result](find: Callable[[], Result]) -> Result:
    """Return ``find()``, which runs once in each public call, and every time outside one."""
    if (known := _known.get()) is None:
        return find()
    if find not in known:
        known[find] = find()
    return cast("Result", known[find])


def empty_caches_of_core() -> None:
    """Empty each ``lru_cache`` of the core, since it can hold results of other rules."""
    for empty_cache in list_caches_of_core():
        empty_cache()


def list_caches_of_core() -> Iterator[Callable[[], None]]:
    """Yield the function that empties each ``lru_cache`` in the imported modules of the core."""
    for name, module in list(sys.modules.items()):
        if name.startswith("poqi_core.") and module is not None:
            members = list(vars(module).values())
            classes = (one for one in members if isinstance(one, type) and one.__module__ == name)
            for member in members + [part for one in classes for part in list(vars(one).values())]:
                if hasattr(type(member), "cache_clear"):
                    yield member.cache_clear
