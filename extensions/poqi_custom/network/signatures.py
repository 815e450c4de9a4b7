"""Signatures, which a liar can pass on or make itself, but not forge.

When an honest process sends a message that contains a :class:`Signed` value, the signature becomes
public.  The search treats that as a further packet without recipients (:func:`publications`), which
every lie with this signature needs.
"""

from collections.abc import Collection, Hashable, Iterator
from dataclasses import fields, is_dataclass

from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.process import Packet, Signed
from poqi_custom.processes.thaw import thaw


class Publication(Strict):
    """The content of the packet that makes a signature public."""


def signatures_in(message: object) -> Iterator[Signed]:
    """Yield each signature in a frozen message, also those inside signed values."""
    if isinstance(message, Signed):
        yield message
    if isinstance(message, tuple | frozenset):
        for part in message:
            if type(part) not in PLAIN:
                yield from signatures_in(part)
    elif is_dataclass(message) and not isinstance(message, type):
        for field in fields(message):
            yield from signatures_in(getattr(message, field.name))


def publications(message: Hashable, lying: Collection[int]) -> tuple[Packet, ...]:
    """Return a packet for each signature of an honest process in a frozen message."""
    honest = (one for one in signatures_in(message) if one.signer not in lying)
    return tuple(dict.fromkeys(Packet(one.signer, (), Publication(_alone(one))) for one in honest))


def _alone(signature: Signed) -> Hashable:
    """Return a frozen signature without what it shares with other parts of its message."""
    thawed = thaw(signature)
    return signature if thawed is signature else freeze(thawed)
