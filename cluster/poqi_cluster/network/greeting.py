"""Greeting that opens a connection: the sender's release, message formats and epoch."""

from msgspec import Struct

from poqi_core.version import __version__, too_new_error

ALPN_NAME = "poqi"
"""ALPN protocol name by which nodes signal in the TLS handshake that they send a :class:`Greeting`.
PoQI 0.1 nodes do not offer it, and send no greeting."""

SECOND_FORMAT, THIRD_FORMAT = 2, 3
"""Versions of the message format.  Format 2 added the :class:`Greeting`; format 3 added membership
changes, client names and :class:`.KnownSignaturesFrame`."""

FORMAT = THIRD_FORMAT
"""Newest version of the message format.  This release also understands all earlier ones."""


class Greeting(Struct, array_like=True, frozen=True):
    """First message on a connection between two nodes, used to negotiate the message format.

    Attributes:
        oldest: the oldest message format that the sender understands.
        newest: the newest message format that the sender understands.
        release: the release of PoQI that the sender runs.
        epoch: the sender's epoch.
    """

    oldest: int
    newest: int
    release: str
    epoch: int = 0

    @classmethod
    def ours(cls, epoch: int) -> "Greeting":
        """Return this node's greeting in the given ``epoch``."""
        return cls(1, FORMAT, __version__, epoch)

    def is_newer(self) -> bool:
        """Return whether the sender understands only formats that this release does not know."""
        return self.oldest > FORMAT

    def refusal(self) -> str:
        """Explain that the sender's release is too new for this node."""
        return too_new_error(self.oldest, FORMAT, self.release)
