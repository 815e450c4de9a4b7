"""Tests of refinement: each step of a protocol must be a step of an abstract process.

Stuttering steps, which leave the abstract process unchanged, are allowed too.
"""

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.model import ModelError

pytestmark = pytest.mark.slow  # Runs a search.


class Agreement(Process):
    """The abstract process that a consensus protocol refines: it chooses one value, once."""

    def start(self):
        self.chosen = None

    @timer
    def chooses(self):
        if self.chosen is None:
            self.chosen = self.choose("a", "b")


class Acceptor(Process):
    def start(self):
        self.vote = None

    def receive(self, proposer, value):
        if self.vote is None:
            self.vote = value


class Fickle(Acceptor):
    def receive(self, proposer, value):
        self.vote = value


class Proposer(Process):
    @timer
    def proposes_a(self):
        self.send(self.every(Acceptor), "a")

    @timer
    def proposes_b(self):
        self.send(self.every(Acceptor), "b")


def chosen(processes):
    votes = [one.vote for one in processes if isinstance(one, Acceptor)]
    most = max(votes, key=lambda vote: (vote is not None, votes.count(vote)))
    return {"chosen": most if 2 * votes.count(most) > len(votes) else None}


@pytest.mark.parametrize(("network", "steps"), [("repeats", 5), ("once", 7)])
def test_each_step_is_one_of_the_abstract_process_or_none(network: str, steps: int) -> None:
    surroundings = {"network": network, "capacity": 1}
    good, bad = (
        Protocol([kind, kind, kind, Proposer], refines=(Agreement, chosen), **surroundings)
        for kind in (Acceptor, Fickle)
    )
    assert good.check().verdict.value == "holds"

    (result,) = bad.check().results
    assert result.name == "refines Agreement"
    assert result.run is not None
    assert len(result.run.steps) == steps
    assert result.run.steps[-1].changes == ("vote = 'b'",)  # "a" loses its majority.
    bad.replay(result.run, result.name)
    drawn, _ = bad.simulate(500)
    assert drawn is not None


def test_a_mapping_that_does_not_fit_is_named() -> None:
    with pytest.raises(ModelError, match="has the attributes chosen"):
        Protocol([Acceptor], refines=(Agreement, lambda all: {"choice": None})).check()
    with pytest.raises(ModelError, match="refines must have the form"):
        Protocol([Acceptor], refines=Agreement)
    started = lambda all: {"chosen": "a"}  # noqa: E731
    (result,) = Protocol([Acceptor], refines=(Agreement, started)).check().results
    assert result.run is not None
    assert not result.run.steps
