"""Tell a server that fails on everything from one that fails on some inputs.

A status does not say which it is: 429 can mean a text that is too long, and 400 a wrong key.  So
after failures, other inputs are tried.  If one gets a reply, the fault was in the inputs.
"""

from collections.abc import Callable
from itertools import islice

from poqi_ensembles.models.asking.pending import PendingInputs
from poqi_ensembles.models.model import NoServerError, RefusedError, UnansweredError
from poqi_ensembles.models.servers.pacing import AT_ONCE, LateError

_IN_A_ROW = AT_ONCE
"""Number of refused or late requests in a row that put the server in doubt."""

_CANDIDATES = 64
"""Number of evenly spaced inputs among which those are chosen that test a server."""


class FailureStreak:
    """The failures of a server since its last reply."""

    def __init__(self) -> None:
        self.errors: list[ValueError] = []
        self._patience = 1
        self._since_reply: set[int] = set()
        """Inputs that were sent after the last reply."""

    def note_request(self, position: int) -> None:
        """Note that an input is sent."""
        self._since_reply.add(position)

    def note_result(self, position: int, error: ValueError | None) -> None:
        """Count the error of an input, unless the server has replied to another in the meantime.

        A reply that is cut off also shows a working server.
        """
        if not isinstance(error, RefusedError | UnansweredError):
            self.errors.clear()
            self._since_reply.clear()
        elif position in self._since_reply:
            self.errors.append(error)

    @property
    def is_suspicious(self) -> bool:
        """True if the server must be tested before it gets further inputs."""
        return self.may_be_suspicious_after(0)

    def may_be_suspicious_after(self, requests: int) -> bool:
        """Return whether the server is suspicious if these further requests fail too."""
        limit = self._patience * (1 if any(map(is_outage, self.errors)) else _IN_A_ROW)
        return bool(self.errors) and len(self.errors) + requests >= limit

    def excuse(self) -> None:
        """Note that the server has passed a test.  The next takes twice as many failures."""
        self.errors.clear()
        self._patience *= 2


def is_outage(error: ValueError) -> bool:
    """Return whether a failure usually is the server's, unlike a refused or a late request."""
    if isinstance(error, RefusedError):
        return error.status >= 500
    return isinstance(error, UnansweredError) and not isinstance(error, LateError)


def control_inputs(
    error: ValueError,
    pending: PendingInputs,
    failed: int | None = None,
    size: Callable[[int], int] = lambda _: 0,
) -> list[int]:
    """Choose the inputs that test a server after ``error``, in the order in which they are tried.

    The one of least ``size`` is the likeliest to succeed.  An answered input is the surest test,
    but is paid for twice, and so comes last.  The input that has ``failed`` is left out.
    """
    if isinstance(error, NoServerError):
        return []
    count = len(pending.keys)
    spread = range(count - 1, -1, -max(count // _CANDIDATES, 1))
    unasked = [at for at in spread if at != failed and pending.is_unasked(at)]
    answered = islice(filter(pending.is_answered, range(count)), 1)
    # A refusal comes at once, whereas each other failure can take until the deadline.
    others = _IN_A_ROW if isinstance(error, RefusedError) and not is_outage(error) else 1
    evenly = unasked[:: max(len(unasked) // others, 1)][:others]
    return [*dict.fromkeys([*sorted(unasked, key=size)[:1], *evenly, *answered])]
