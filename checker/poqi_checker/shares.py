"""How the check of a custom protocol shares its work among its methods: the whole policy.

Amounts are counted work (:mod:`.budget`), of which a million units are about a second.  A method
*advances* when it settles one more choice of faulty processes.  It has *stalled* once its work
exceeds its patience, plus ``advancing`` times its work up to its last advance.

Where a comment names a protocol, most often of ``benchmarks/models``, that one loses its verdict
without the setting, or takes at least half as long again.
"""

from dataclasses import dataclass, replace

_ALONE = "searches", "random_runs", "proof"

WITHOUT_SYNCHRONY = 2
"""How many times the work of all other methods goes to the check in which no timer waits.

Synchrony must not double the time of a verdict that does not need it (paxos.py:repaired).  That
takes more than equal parts, as the check begins only after ``search_patience``.
"""


@dataclass(frozen=True)
class Shares:
    """The policy of effort.  It decides how soon a verdict comes, and which method gives it."""

    methods: tuple[str, ...] = (*_ALONE, "goals")  # Tests ask each alone.

    # A method has the weight 1, and these factors.
    advancing: float = 5  # Once it has advanced (register.py:repaired).
    stalled: float = 0.1  # Once it has stalled, as the engine reduced does (two_phase_commit.py).
    search_patience: int = 1_000_000  # That of a search (register.py:repaired).
    patience: int = 30_000_000  # That of the random runs and the proof (fast_hotstuff.py).
    short_search: int = 4_000_000  # Below it, other methods are throttled (two_phase_commit.py).

    # The searches of the choices of faulty processes take rounds (register.py:repaired).
    first_turn: int = 50_000  # The first round of each, and the first turn of any method.
    longer_turn: float = 40  # Each round is so many times as long as the one before.
    shorter_runs: int = 2_000_000  # For shorter runs, once all is decided (pbft.py:no_commits).

    # Liars who only repeat whole messages, if the other lies have no end (Adder in the tests).
    whole_after: int = 20_000_000  # The work after which these are searched, too,
    whole_patience: float = 10  # and how many times their work the other lies may then take.

    # Reductions, by the number of states.
    reduced_below: int = 20_000  # A lower limit leads to the engine reduced (Link in the tests).
    dropping_after: int = 10_000  # When dead messages are looked for (abd.py).
    channels_after: int = 4_000_000  # The same without channels (StopAndWait in the tests).
    channels_gain: float = 16  # The least gain to change over (two_phase_commit.py, 9 managers).
    values_of_a_log: int = 40  # From when a proof treats an attribute as a log (Bracha's totality).

    # Random runs tell lies that no search has, so they begin, with this much work.
    random_first_with_liars: int = 100_000  # Triple in the tests holds without them.
    second_seed: float = 1 / 3  # The share of a second series, as one can be unlucky (Simplex).

    proof_without_liars: float = 0.1  # The weight of the proof there (paxos.py:repaired).
    afterwards: int = 250_000  # For runs on live objects, and invented numbers (test_libraries.py).

    def only(self, method: str) -> Shares:
        """Return this policy for ``searches``, ``random_runs`` or ``proof`` alone.

        Raises:
            ValueError: there is no such method.
        """
        if method not in _ALONE:
            raise ValueError(f"there is no method {method!r}; name searches, random_runs or proof")
        return replace(self, methods=(method,))
