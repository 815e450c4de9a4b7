"""How much work a certificate may take if a table waits for it.

The work is counted beforehand, so the same answers always get the same certificates, on any
machine.  ``poqi certify`` has no such limits.
"""

from poqi_checker.instance import QuestionError

MOST_SEARCH = 2_500_000
"""Of patterns of answers x 4^(honest models).  Seven models stay below it, whatever they answer."""

MOST_ENUMERATION = 1_000_000_000
"""Of cases x different samples x models x classes, for a user's rule."""

MOST_EDITED_NODES = 7
"""The largest N for which edited rules are proved."""


class TooMuchWorkError(QuestionError):
    """Error for a certificate that is left out, although ``poqi certify`` would compute it."""


def check_search(patterns: int, honest: int) -> None:
    """Refuse a long search.  A pattern takes about four times as long with each honest node.

    Raises:
        TooMuchWorkError: it exceeds the limit.
    """
    if patterns * 4**honest > MOST_SEARCH:
        raise TooMuchWorkError(f"patterns of answers × 4^(honest models) exceed {MOST_SEARCH:,}")


def check_enumeration(work: int) -> None:
    """Refuse a long enumeration of a rule's cases.

    Raises:
        TooMuchWorkError: it exceeds the limit.
    """
    if work > MOST_ENUMERATION:
        raise TooMuchWorkError(
            f"cases × different samples × models × classes exceed {MOST_ENUMERATION:,}"
        )


def check_proof(nodes: int) -> None:
    """Refuse a long proof of edited rules.

    Raises:
        TooMuchWorkError: it exceeds the limit.
    """
    if nodes > MOST_EDITED_NODES:
        raise TooMuchWorkError(f"edited rules need a proof for more than {MOST_EDITED_NODES} nodes")
