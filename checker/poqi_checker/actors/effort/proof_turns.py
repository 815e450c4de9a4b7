"""Give the proof by splitting (:mod:`.proof`) its turns during the searches of a check."""

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Generic

from poqi_checker.actors.effort.accounts import Accounts
from poqi_checker.actors.effort.random_turns import RandomTurns
from poqi_checker.actors.effort.sweep import Sweep
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.runs.result import Findings
from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by, check_budget

if TYPE_CHECKING:
    from poqi_checker.actors.proof.prover import Prover


class ProofTurns(Generic[Kind]):
    """The turns of a proof for all choices of a sweep.

    Attributes:
        is_found: whether everything holds that has no counterexample.
        has_counterexample: whether the proof has led to one.
    """

    def __init__(
        self, sweep: Sweep[Kind], random: RandomTurns, accounts: Accounts, budget: Budget
    ) -> None:
        self._sweep, self._random, self._accounts, self._budget = sweep, random, accounts, budget
        self._is_possible = (
            budget.shares.proof > 0
            and sweep.may_be_reduced
            and all(runs.can_be_proved_by_splitting for runs in sweep.choices)
        )
        self.is_found, self.has_counterexample = False, False
        self._is_check_over = budget.is_turn_over
        self._prover: Prover[Kind] | None = None
        self._pieces: Iterator[None] = iter(())
        self._matched = float(budget.shares.proof_after)
        """The work of the searches for which the proof has had its share."""

    def _is_due(self) -> bool:
        budget, accounts, searches = self._budget, self._accounts, self._accounts.searches
        if not self._is_possible or budget.exhausted or self._sweep.is_all_violated:
            return False
        if not budget.shares.searches:
            return True
        if self._prover is None and accounts.has_liars and searches.has_stalled:
            self._matched = min(self._matched, searches.work)
        is_far_ahead = accounts.proof.work > searches.work + budget.shares.proof_lead
        return self._matched <= searches.work and not is_far_ahead

    def take_turn(self) -> None:
        """Do the work on the proof that is due; random runs have their turns meanwhile."""
        if not self._is_due():
            return
        # Lazy import: NumPy is slow to load, and most searches are over before they need it.
        from poqi_checker.actors.proof.prover import Prover
        from poqi_checker.actors.proof.values import NoProofError

        budget, accounts, beside = self._budget, self._accounts, self._budget.beside()
        beside.is_turn_over = self._must_end
        violations = len(budget.violated)
        try:
            with accounts.turn_of(accounts.proof), bounded_by(beside):
                if self._prover is None:
                    # A search that is waiting must not miss a fact that the proof learns.
                    self._prover = Prover([runs.copied() for runs in self._sweep.choices], budget)
                    self._pieces, accounts.proof.is_open = self._prover.work(), True
                self._work_on(self._prover)
        except (NoProofError, ExhaustedError):
            self._is_possible, self._pieces = False, iter(())
            self._prover = self._prover if len(budget.violated) > violations else None
        accounts.proof.is_open = self._is_possible
        budget.exhausted = budget.exhausted or beside.exhausted
        self.has_counterexample |= len(budget.violated) > violations

    def _must_end(self) -> bool:
        self._random.take_turn()
        if self._is_check_over is not None and self._is_check_over():
            self._budget.exhausted = self._budget.exhausted or Resource.TURN
        return self._budget.exhausted is not None

    def _work_on(self, prover: "Prover[Kind]") -> None:
        accounts, account = self._accounts, self._accounts.proof
        work, settled = account.work, prover.settled
        for _ in self._pieces:
            accounts.book()
            self._matched += (account.work - work) / accounts.proof_share(
                has_logs=bool(prover.logs)
            )
            if prover.settled > settled:
                account.note_progress()
            work, settled = account.work, prover.settled
            if not self._is_due():
                return
            self._budget.work.activity = prover.activity
            check_budget()
        self.is_found, self._is_possible = True, False

    def counted_in(self, found: Findings) -> Findings:
        """Return ``found`` with the states of the proof, if that has led to a counterexample."""
        prover = self._prover
        if prover is None or not self.has_counterexample:
            return found
        states, transitions = found.states + prover.states, found.transitions + prover.steps
        return replace(found, states=states, transitions=transitions)

    def findings(self) -> Findings:
        """Return the verdicts, once the proof is found."""
        prover, sweep = self._prover, self._sweep
        assert prover is not None
        note = (
            f"what holds was proved by ruling out {prover.groups:,} groups of runs; the states and "
            "transitions are those of single processes"
        )
        if prover.logs:
            names = ", ".join(sorted({name for _, name in prover.logs}))
            note += f", which leave out what is treated as a log: {names}"
        results = sweep.results(), prover.states, prover.steps
        count = len(sweep.choices)
        return Findings(*results, 0, True, 0, None, (note,), count, count, is_proved=True)
