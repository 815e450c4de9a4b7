"""Digests that name the values of a search in a checkpoint, the same in every Python process."""

import re
from collections.abc import Hashable
from dataclasses import fields, is_dataclass
from functools import cache
from hashlib import blake2b
from types import CodeType, FunctionType

from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.guard import GuardedObserver
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.probed_code import without_probes
from poqi_custom.processes.state import ProcessEvent
from poqi_custom.saving.fingerprint import name_of
from poqi_custom.search.coupling import (
    GuardedProcesses,
    MessageNumber,
    SeenNumber,
    Unordered,
)

_BYTES = 12


class Digests:
    """Digests of frozen values, which may contain the numbers of packets and of observations."""

    def __init__(
        self, system: GuardedProcesses, observer: GuardedObserver[Seen, Seen | None]
    ) -> None:
        self._of_message = cache(lambda number: self.of(system.message(number)))
        self._of_seen = cache(lambda number: self.of(observer.decoded([number])[0]))

    def of(self, value: Hashable) -> str:
        """Return the digest of a value."""
        text = self._text(value).encode(errors="backslashreplace")
        return blake2b(text, digest_size=_BYTES).hexdigest()

    def _text(self, value: object) -> str:
        kind = type(value)
        if kind in PLAIN:
            return repr(value)
        match value:
            case MessageNumber():
                return self._of_message(value)
            case SeenNumber():
                return self._of_seen(value)
            case Strict():
                return self._text(value.value)
            case type():
                return name_of(value)
            case FunctionType():
                return self._text((without_probes(value.__code__), value.__defaults__))
            case CodeType():
                return self._text(
                    (value.co_qualname, value.co_code, value.co_names, value.co_consts)
                )
            case frozenset() | Unordered():
                parts = sorted(map(self._text, value))
            case ProcessEvent():
                # Older checkpoints have ``cut`` only if it is set.  ``optional`` follows from the
                # timer and its process.
                parts = list(map(self._text, value[: -1 if value.cut else -2]))
            case tuple():
                parts = list(map(self._text, value))
            case _ if is_dataclass(value):
                parts = [self._text(getattr(value, field.name)) for field in fields(value)]
            case _:
                parts = [re.sub(r" at 0x[0-9a-fA-F]+", "", repr(value))]
        return f"{name_of(kind)}({', '.join(parts)})"
