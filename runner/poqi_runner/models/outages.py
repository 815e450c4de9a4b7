"""Tell a server that fails on everything from one that fails on some inputs.

A status does not say which it is: 429 can mean a text that is too long, and 400 a wrong key.  So
after failures, other inputs are tried.  If one gets a reply, the fault was in the inputs.
"""

from collections.abc import Callable, Collection, Sequence

from poqi_runner.models.model import NoServerError, RefusedError, UnansweredError
from poqi_runner.models.pacing import AT_ONCE, LateError, UnsentError

_IN_A_ROW = AT_ONCE
"""Number of refused or late requests in a row that put the server in doubt."""

_CANDIDATES = 64
"""Number of evenly spaced inputs among which those are chosen that test a server."""


class FailureStreak:
    """The failures of a server since its last reply."""

    def __init__(self) -> None:
        self.errors: list[ValueError] = []
        self._patience = 1

    def note(self, errors: Collection[ValueError], requests: int) -> None:
        """Count the errors of some requests.  A reply that is cut off shows a working server."""
        failed = [one for one in errors if isinstance(one, RefusedError | UnansweredError)]
        if len(failed) < requests:
            self.errors.clear()
        else:
            self.errors += [one for one in failed if not isinstance(one, UnsentError)]

    @property
    def is_suspicious(self) -> bool:
        """True if the server must be tested before it gets further inputs."""
        is_down = any(not isinstance(one, RefusedError | LateError) for one in self.errors)
        return len(self.errors) >= self._patience * (1 if is_down else _IN_A_ROW)

    def excuse(self) -> None:
        """Note that the server has passed a test.  The next takes twice as many failures."""
        self.errors.clear()
        self._patience *= 2


def spread(count: int) -> range:
    """Return evenly spaced positions among ``count`` inputs, from the last to the first."""
    return range(count - 1, -1, -max(count // _CANDIDATES, 1))


def control_inputs(
    error: ValueError, unasked: Sequence[int], answered: Sequence[int], size: Callable[[int], int]
) -> list[int]:
    """Choose the inputs that test a server after ``error``, in the order in which they are tried.

    The shortest is the likeliest to succeed.  An ``answered`` input is the surest test, but is paid
    for twice, and so comes last.
    """
    if isinstance(error, NoServerError):
        return []
    # A refusal comes at once, whereas each other failure can take until the deadline.
    others = _IN_A_ROW if isinstance(error, RefusedError) else 1
    evenly = unasked[:: max(len(unasked) // others, 1)][:others]
    return [*dict.fromkeys([*sorted(unasked, key=size)[:1], *evenly, *answered[:1]])]
