"""Detect PoQI 0.1 clients, which cannot follow membership changes, and advise them.

Such a client knows only the nodes in its own ``cluster.toml``.  After a membership change, it
rejects the first node's answer and immediately retries at a second node.  By then the first node
has forwarded the request, so the second node receives it twice: from a peer, then from the client.

On seeing this pattern, the second node returns an error that says what to do.  The client prints
the errors of all nodes when it gives up.
"""

from collections import OrderedDict
from collections.abc import Iterable
from time import monotonic

from poqi_cluster.network.message_format import MESSAGE_PACK

ADVICE = (
    "the members of the cluster have changed, and this client cannot follow: copy cluster.toml "
    "from the folder of the cluster, or of any node, over its own, or install a later release"
)

_HEADERS = {"host", "authorization", "content-type", "content-length"}
"""Exact set of HTTP headers that PoQI 0.1 clients send."""

_AT_ONCE = 0.9
"""Seconds within which a repeated request is taken for the retry of a PoQI 0.1 client.

Such a client retries immediately.  So a node receives the request first from a peer that forwards
it, and just afterwards from the client itself.
"""

_MOST_FORWARDED = 1_000


class OldClients:
    """Detector of PoQI 0.1 clients, which cannot follow membership changes."""

    def __init__(self) -> None:
        self._forwarded: OrderedDict[tuple[str, bytes], float] = OrderedDict()
        """(client name, request hash) -> time at which a peer forwarded the request to this
        node."""

    def note_forwarded(self, client: str, request: bytes) -> None:
        """Record that a peer has forwarded a client's ``request`` to this node."""
        self._forwarded[client, request] = monotonic()
        self._forwarded.move_to_end((client, request))
        if len(self._forwarded) > _MOST_FORWARDED:
            self._forwarded.popitem(last=False)

    def has_just_asked_elsewhere(self, client: str, request: bytes) -> bool:
        """Return whether a client has just sent the same ``request`` to another node.

        A PoQI 0.1 client does so after a membership change, because it rejects the answer of every
        node.
        """
        return monotonic() - self._forwarded.get((client, request), 0.0) < _AT_ONCE


def can_be_old(headers: Iterable[str], content_type: str) -> bool:
    """Return whether a request's headers look like those of a PoQI 0.1 client."""
    return content_type == MESSAGE_PACK and {name.lower() for name in headers} == _HEADERS
