"""However short its turns are, a whole check has the verdicts of a plain search.

The protocols are random tables, with liars or crashes, a goal, and attributes that are left out.
A process only moves to higher stages, so every fair run ends in a state in which nothing changes.
"""

from collections.abc import Iterator
from itertools import product
from random import Random
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.shares import Shares
from tests.soaking import seed_range

PROCESSES, STAGES, WORDS = range(3), 4, "abcde"


class Table(NamedTuple):
    """``rules`` maps (process, stage, (sender, word) or None for the timer) to (stage, word)."""

    rules: dict
    has_liars: bool
    bad: tuple[int, int]
    goal: tuple[int, int]


def draw(seed: int) -> Table:
    random, rules = Random(seed), {}
    causes = [None, *product(PROCESSES, WORDS)]
    for process, stage, cause in product(PROCESSES, range(STAGES - 1), causes):
        if random.random() < (0.15 if cause else 0.45):
            word = random.choice(WORDS if cause else WORDS[:2])
            rules[process, stage, cause] = random.choice((stage + 1, STAGES - 1, stage + 1)), word
    bad = random.choice(PROCESSES), random.randrange(2, STAGES)
    return Table(rules, seed % 2 == 0, bad, (random.choice(PROCESSES), 1))


def protocol_of(table: Table) -> Protocol:
    class Node(Process):
        leaves_out = ("count", "counter.last")

        def start(self):
            self.count, self.counter = [], SimpleNamespace(last=[], last_stage=0)

        def follows(self, cause):
            self.count[:] = self.counter.last[:] = [cause]
            if rule := table.rules.get((self.me, self.counter.last_stage, cause)):
                self.counter.last_stage = rule[0]
                self.send(self.others, rule[1])

        @timer
        def acts(self):
            self.follows(None)

        def receive(self, sender, word):
            self.follows((sender, word))

    def is_bad(nodes):
        return any((one.me, one.counter.last_stage) == table.bad for one in nodes)

    def is_there(nodes):
        return all(
            one.me != table.goal[0] or one.counter.last_stage >= table.goal[1] for one in nodes
        )

    if table.has_liars:
        return Protocol([Node] * 3, never={"bad": is_bad}, liars=1, lies="whole")
    return Protocol([Node] * 3, in_the_end={"goal": is_there}, crashes=1, restarts=False)


def steps(table: Table, state: tuple, honest: list[int], lies: set) -> Iterator[tuple]:
    stages, crashed, sent = state
    for process in honest:
        causes = [None, *(it for it in sent | lies if it[0] != process)]
        for cause in causes if process != crashed else ():
            if rule := table.rules.get((process, stages[process], cause)):
                after = (*stages[:process], rule[0], *stages[process + 1 :])
                yield after, crashed, sent | {(process, rule[1])}


def states(table: Table, liar: int | None, words: set[str], crashing: int | None) -> set[tuple]:
    honest, lies = [it for it in PROCESSES if it != liar], {(liar, word) for word in words}
    found = {((0, 0, 0), None, frozenset())}
    while True:
        more = {it for state in found for it in steps(table, state, honest, lies)}
        more |= {(stages, crashing, sent) for stages, _, sent in found}
        if more <= found:
            return found
        found |= more


def plain_verdict(table: Table) -> str:
    if table.has_liars:
        words, known = set(), None
        while words != known:
            known = words
            every = [it for liar in (None, *PROCESSES) for it in states(table, liar, words, None)]
            words = {word for _, _, sent in every for _, word in sent}
        is_violated = any(stages[table.bad[0]] == table.bad[1] for stages, _, _ in every)
    else:
        is_violated = any(
            state[0][table.goal[0]] < table.goal[1]
            and not any(steps(table, state, PROCESSES, set()))
            for crashing in PROCESSES
            for state in states(table, None, set(), crashing)
        )
    return "violated" if is_violated else "holds"


SHORT = {"first_turn": 100, "longer_turn": 2, "shorter_runs": 0, "afterwards": 10_000}
SOON = {"search_patience": 0, "short_search": 0, "stalled": 1, "random_first_with_liars": 0}


# One method could hide a mistake of another, by being faster.
@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "methods",
    [Shares().methods, ("searches", "goals")],
    ids=" ".join,
)
def test_turns_do_not_change_a_verdict(methods: tuple[str, ...]) -> None:
    shares = Shares(methods, **SHORT, **SOON)
    for seed in seed_range(ci=8, soak=150):
        found = protocol_of(table := draw(seed)).check(budget=Budget(shares=shares))
        assert found.verdict.value == plain_verdict(table), seed
