"""Tests of symmetry reduction, which merges states that differ by a permutation of processes.

For example, it makes no difference whether only voter 1 or only voter 2 has voted.  Only long
searches use the reduction, and the reported number of states still includes the merged ones.
"""

from typing import Any

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code, search
from poqi_checker.engine.compiled.symmetry import SymmetricStore
from poqi_checker.shares import Shares


class Voter(Process):
    def start(self) -> None:
        self.vote, self.count = "", 0

    @timer
    def counts(self) -> None:
        self.count = min(self.count + 1, 2)

    def receive(self, sender: int, message: str) -> None:
        if not self.vote:
            self.vote = self.choose("yes", "no")
            self.send(sender, self.vote)


class Spoiler(Voter):
    @timer
    def counts(self) -> None:
        self.count = min(self.count + 1, 3 if self.me == 0 and self.vote == "no" else 2)


class Candidate(Process):
    def start(self) -> None:
        self.votes = set[int]()
        self.send(self.others, "vote")

    def receive(self, voter: int, message: str) -> None:
        if message == "yes" and voter not in self.votes:
            self.votes.add(voter)
            self.record(voter)


@pytest.fixture
def held(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Enable symmetry reduction even in small searches, and return a list of state counts.

    The breadth-first search appends the number of stored states to this list after each level.
    """
    held, expand = list[int](), SymmetricStore.expand

    def counted(self: SymmetricStore, *arguments: Any) -> Any:
        found = expand(self, *arguments)
        held.append(self.visited.count)
        return found

    monkeypatch.setattr(SymmetricStore, "expand", counted)
    monkeypatch.setattr(search, "STATES_BEFORE_SYMMETRY", 50)
    monkeypatch.setattr(level_work, "_FEWEST_STATES", 3)
    monkeypatch.setattr(level_work, "_CALLS_A_STATE", 10**9)
    monkeypatch.setattr(level_work, "_STATES_IN_PYTHON", 0)
    monkeypatch.setattr(machine_code, "are_ready", lambda **kind: True)
    return held


def has_won(processes: list[Any]) -> bool:
    return len(processes[-1].votes) > 2 and all(one.count == 2 for one in processes[:-1])


def too_many(processes: list[Any]) -> bool:
    return len(processes[-1].votes) > 3


class FewRecords:
    """A history rule that can tell the voters apart, but treats them alike."""

    def __init__(self) -> None:
        self.voters = set[int]()

    def record(self, candidate: int, voter: int) -> None:
        self.voters.add(voter)
        assert len(self.voters) < 4


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("voter", [Voter, Spoiler])
@pytest.mark.parametrize(
    "more",
    [{}, {"history": {"few": FewRecords}, "network": "fifo"}],
    ids=len,
)
def test_the_answer_is_that_of_a_search_without_symmetry(
    held: list[int], voter: type[Voter], more: dict[str, Any]
) -> None:
    never = {"a winner": has_won, "four votes": too_many}
    protocol = Protocol([*[voter] * 3, Candidate], never=never, **more)
    without_dropping = Budget(shares=Shares(dropping_after=10**9))
    found, expected = protocol.check("fast", without_dropping), protocol.check("plain")
    assert [one.verdict.value for one in found.results[:2]] == ["violated", "holds"]
    assert [one.length for one in found.results] == [one.length for one in expected.results]
    assert (found.states, found.transitions) == (expected.states, expected.transitions)
    # The reduction pays off even for spoilers, which are symmetric until process 0 counts to 3.
    assert held[-1] * 3 < found.states
