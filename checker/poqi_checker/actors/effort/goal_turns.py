"""Decide ``in_the_end`` by the states before its goal, beside a search of all states that is long.

A run that has reached the goal cannot violate the property any more, so these searches go no
further.  They are in plain Python, which is why the search of all states may still be faster.
With liars there are none: a liar can use messages from the states after the goal.
"""

from collections import deque
from dataclasses import replace
from typing import Generic

from poqi_checker.actors.effort.accounts import Accounts
from poqi_checker.actors.effort.sweep import Sweep
from poqi_checker.actors.properties.safety import Kind
from poqi_checker.actors.runs.result import Findings, ModelResult, merged
from poqi_checker.budget import Budget, Resource
from poqi_checker.verdict import Verdict

STOPS_AT_GOAL = (
    "in_the_end was decided by the states before its goal; later states were searched only in "
    "part, so a method may still raise an error there"
)
"""Note on a verdict for which the search of all states did not end."""


class GoalTurns(Generic[Kind]):
    """The turns of the searches that stop at a goal: one for each such property and choice."""

    def __init__(self, sweep: Sweep[Kind], accounts: Accounts, budget: Budget) -> None:
        self._sweep, self._accounts, self._budget = sweep, accounts, budget
        is_possible = budget.shares.goals > 0 and sweep.engine == "auto" and not sweep.has_liars
        self._open = deque(sweep.choices[0].goal_names if is_possible else ())
        self._parts: dict[str, list[Findings]] = {name: [] for name in self._open}
        """For each property: the findings for the first choices, in all of which it holds."""
        self._searches = {name: sweep.choices[0].up_to_goal(name) for name in self._open}
        self._holding: dict[str, ModelResult] = {}
        self._used, self._has_decided = 0, False
        self._matched = float(budget.shares.goals_after)
        """The work of the other searches for which these have had their share."""

    @property
    def has_decided_all(self) -> bool:
        """Whether these searches have decided a property, and all others are decided as well."""
        decided = self._holding.keys() | self._budget.violated.keys()
        return self._has_decided and decided >= set(self._sweep.choices[0].properties)

    def take_turn(self) -> None:
        """Do the work that is due."""
        accounts, account = self._accounts, self._accounts.goals
        while self._open and self._budget.exhausted is None:
            if self._matched > accounts.searches.work:
                return
            name, began, share = self._open.popleft(), account.work, accounts.goal_share()
            if name not in self._budget.violated:
                # Each turn ends with a look at all states, so turns grow with the search.
                self._search(name, max(account.patience, began) / 4)
                self._matched += (account.work - began) / share

    def _search(self, name: str, work: float) -> None:
        budget, choices, parts = self._budget, self._sweep.choices, self._parts[name]
        own, ends = replace(budget.beside(), used=self._used), budget.work.done + work
        own.is_turn_over = lambda: own.work.done > ends
        with self._accounts.turn_of(self._accounts.goals):
            found = self._searches[name].check("full", own)
        self._used = own.used
        (result,) = (one for one in found.results if one.name == name)
        if own.exhausted not in (None, Resource.TURN, Resource.STATES):
            budget.exhausted = budget.exhausted or own.exhausted
        if result.verdict is Verdict.HOLDS:
            parts.append(replace(found, results=(result,)))
            self._accounts.goals.note_progress()
            if len(parts) == len(choices):
                (self._holding[name],) = merged(parts).results
                del self._searches[name]
                self._has_decided = True
                return
            self._searches[name] = choices[len(parts)].up_to_goal(name)
        elif own.exhausted is not Resource.TURN or found.complete:
            del self._searches[name]
            self._has_decided |= result.verdict is Verdict.VIOLATED
            return
        self._open.append(name)

    def added_to(self, found: Findings) -> Findings:
        """Return ``found`` with the properties that hold by their goals."""
        results = tuple(
            self._holding.get(one.name, one) if one.verdict is Verdict.UNDETERMINED else one
            for one in found.results
        )
        if results == found.results:
            return found
        return replace(found, results=results, notes=(*found.notes, STOPS_AT_GOAL))
