"""The two settings of a promise against liars, in the words that all reports use.

One machine counts all votes.  Between machines, nodes cannot wait for more than N-f votes, so the
same liars can change more answers.
"""

from poqi_common.words import counted

ON_ONE_MACHINE = "That assumes that all votes are counted on one machine."

NOT_THE_PROTOCOL = "a vote on one machine, and not the protocol"
"""What an evaluation calls a count that no nodes could run, such as one with weights."""


def describe_late_votes(faults: int) -> str:
    """Return a clause on what ``hardened`` has to allow for between machines."""
    if not faults:
        return "f = 0 tolerates no liar and no late vote"
    return f"{counted(faults, 'honest vote')} can come too late"


LIES_ARE_PROBABILITIES = "liars send probabilities, and no larger scores"
"""What the certificate of the weighted average assumes."""

ROUNDS_ARE_KEPT = "messages arrive in lock-step rounds"
"""What a certificate of the profile ``synchronous`` assumes."""
