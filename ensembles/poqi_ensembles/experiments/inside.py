"""Function :func:`poqi.inside`: a user's rule of votes, inside a protocol."""

from collections.abc import Callable
from dataclasses import dataclass

from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_runner.voting.tally import Integers

PROFILES_WITH_EVIDENCE = ("hardened", "synchronous")
"""The profiles whose nodes agree on the votes, so that any function of these can follow."""

UNCHANGED = "unchanged:"
"""What stands before the profile of a method that runs on the unchanged rules."""


@dataclass(frozen=True)
class RuleInside:
    """A method for :func:`poqi.experiment`, as :func:`poqi.inside` returns it."""

    profile: str
    rule: Callable[[Integers], object]


def inside(profile: str, rule: Callable[[Integers], object]) -> RuleInside:
    """Put your own rule of votes inside a protocol, as a method for :func:`poqi.experiment`.

    The nodes run the protocol as it is to agree on signed votes, and each then applies the rule to
    these.  So honest nodes decide alike, unless the rule draws lots.  Its certificate is exact, and
    is about the rule applied to one sample at a time; a rule that is seen to draw lots, or to learn
    from other samples, gets none.  In the command, write ``hardened+FILE.py:NAME``.

    Args:
        profile: ``hardened`` or ``synchronous``, also after ``unchanged:``.
        rule: a function from class numbers of shape (models, samples), with -1 where there is no
            vote, to a class number or -1 for each sample.  It gets all samples in their order.

    Raises:
        ValueError: the profile is another one, or the rule cannot be called.

    Example:
        >>> import poqi
        >>> votes = {"ann": [0, 1], "bob": [0, 1], "eve": [0, 0], "joe": [1, 1]}
        >>> method = poqi.inside("synchronous", lambda votes: votes[0])
        >>> found = poqi.experiment(votes, [0, 1], methods=method, attacks="adaptive", liars=1)
        >>> found.rows[0].certified
        1.0
    """
    name = (
        profile.split(",")[0].strip().removeprefix(UNCHANGED)
        if isinstance(profile, str)
        else profile
    )
    if name not in PROFILES_WITH_EVIDENCE:
        raise ExperimentError(
            f"a rule cannot run inside {profile!r:.80}; name hardened or synchronous, whose nodes "
            "agree on the votes"
        )
    if not callable(rule):
        raise ExperimentError(
            f"the rule inside {profile} must be a function of the votes, not {rule!r:.80}"
        )
    return RuleInside(profile, rule)
