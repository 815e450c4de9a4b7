"""Report nondeterministic methods, which give different results for the same step."""

from collections import Counter
from collections.abc import Hashable, Sequence

from poqi_checker.own_protocols.network.network_kinds import NetworkKind
from poqi_checker.own_protocols.process import Packet

TRIED_TWICE = 500
"""Number of steps at the start of a search that are run twice, to test determinism.

Different results reveal a mistake in the protocol, such as the use of random numbers.
"""


def comparable_messages(sends: Sequence[Packet], network: NetworkKind) -> Hashable:
    """Return a key that is equal for two steps if they send the same messages.

    Order matters only in the ``fifo`` network.
    """
    if not network.arrives_once:
        return frozenset(sends)
    copies = [(recipient, packet) for packet in sends for recipient in packet.to]
    if network.name == "fifo":
        return tuple(sorted(copies, key=lambda copy: copy[0]))
    return frozenset(Counter(copies).items())


def difference_as_text(name: str, doing: str, first: str, second: str) -> str:
    """Return the error message for a method that gave different results when run twice.

    Args:
        name: the name of the process, such as "voter 0".
        doing: the event that called the method, such as "starts".
        first: what the method did the first time; empty for nothing.
        second: what the method did the second time; empty for nothing.
    """
    return (
        f"{name} {doing}, and this step is not deterministic: first {first or 'nothing'}, then "
        f"{second or 'nothing'}; it must depend only on the process and the message, not on "
        "random numbers, a clock, a global variable or the order of a set; use self.choose(...) "
        "to try several possibilities"
    )
