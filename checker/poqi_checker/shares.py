"""How the check of a custom protocol shares its work among its methods: the whole policy.

Amounts are counted work (:mod:`.budget`), of which a million units are about a second.  The
searches set the pace, and a *share* is what another method gets for each of their units; 0 switches
it off.  A method *makes progress* when it settles one more choice of faulty processes.  It has
*stalled* once its work exceeds its patience plus four times the work up to its last progress.
"""

from dataclasses import dataclass, replace


@dataclass(frozen=True)
class Shares:
    """The policy of effort.  It decides how soon a verdict comes, and which method gives it."""

    stalled: float = 0.1  # The part of its share that a stalled method keeps.

    # The exhaustive searches, one for each choice of faulty processes.
    searches: bool = True
    search_patience: int = 1_000_000
    first_turn: int = 1_000_000  # With liars, the choices take turns,
    longer_turn: float = 6  # and each turn of a choice is so many times as long as the last.
    shorter_runs: int = 2_000_000  # For shorter runs, once every property is violated.
    whole_after: int = 20_000_000  # When liars who only repeat whole messages are searched, too,
    whole_patience: float = 10  # and how many times that work the other lies may then take.
    reduced_first: float = 30_000  # The first try of the engine "reduced",
    reduced_after: float = 600_000  # the work before its second,
    reduced: float = 0.08  # and its share from then on.
    dropping_after: int = 10_000  # The states after which dead messages are looked for,
    dropping_work: int = 500_000  # with at most so much work at first.
    channels_after: int = 4_000_000  # The same states in a search without channels,
    channels_gain: float = 16  # which changes over if it then needs so many times fewer.

    # Random runs.  Their share is of the work of all other methods, and their progress is a find.
    random_runs: float = 1
    random_first: int = 10_000  # Their work before any search,
    random_first_with_liars: int = 100_000  # which is more where they can find what no search can.
    random_patience: int = 30_000_000
    random_beside_progress: float = 0.2  # The factor while another method makes progress,
    random_beside_stalled: float = 2  # while all others have stalled on liars,
    random_beside_short: float = 0.02  # and while a search without liars is short,
    short_search: int = 4_000_000  # which it is up to this work.
    random_after_short: float = 1  # The factor for as much work again.
    second_seed: float = 1 / 3  # With liars, the share of a second series beside the first,
    second_seed_after: int = 2_000_000  # after this work.  One seed can be very unlucky.
    random_grace: int = 300_000  # A find waits so long for a shortest run from a short search.
    worker_after: int = 200_000  # Their work from which they run on another core, if there is one.

    # The proof by splitting.  It begins at once if a search with liars stalls.
    proof: float = 4
    proof_without_liars: float = 0.025  # The part of that without liars; ten times it with logs.
    proof_after: int = 4_000_000
    proof_patience: int = 5_000_000
    proof_lead: int = 60_000_000  # The most by which it gets ahead of the searches.
    values_of_a_log: int = 40  # The values from which an attribute may be treated as a log.

    # The searches for in_the_end that stop at its goal.
    goals: float = 1
    goals_after: int = 500_000
    goal_patience: int = 1_000_000
    errors_after_goals: int = 2_000_000  # For errors in later states, once all is decided.

    # The last search, in which liars invent numbers: its share, and its least and most work.
    invented_numbers: float = 0.1
    invented_work: tuple[int, int] = 250_000, 1_000_000

    def only(self, method: str) -> "Shares":
        """Return this policy for ``searches``, ``random_runs`` or ``proof`` alone.

        Raises:
            ValueError: there is no such method.
        """
        if method not in ("searches", "random_runs", "proof"):
            raise ValueError(f"there is no method {method!r}; name searches, random_runs or proof")
        return replace(
            self,
            searches=method == "searches",
            random_runs=self.random_runs if method == "random_runs" else 0,
            proof=self.proof if method == "proof" else 0,
            goals=0,
            invented_numbers=self.invented_numbers if method == "searches" else 0,
        )
