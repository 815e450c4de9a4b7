"""Tendermint for one height, with four validators; validator r proposes in round r.

The protocol is algorithm 1 of E. Buchman, J. Kwon and Z. Milosevic, "The latest gossip on BFT
consensus" (arXiv 1807.04938).  It forks with two liars, or if validators ignore their lock.
"""

from typing import NamedTuple

from poqi import Process, Protocol, timer

QUORUM = 3


class Proposal(NamedTuple):
    round: int
    value: str
    valid_round: int


class Vote(NamedTuple):
    step: str
    round: int
    value: str | None


class Validator(Process):
    def __init__(self, rounds):
        self.rounds = rounds

    def start(self):
        self.proposals = set()
        self.votes = set()
        self.decision = None
        self.locked_value, self.locked_round = None, -1
        self.valid_value, self.valid_round = None, -1
        self.enter(0)

    def enter(self, number):
        self.round = number
        self.step = "propose"
        if self.me == number:
            value = self.valid_value or self.choose("x", "y")
            self.send(self.everybody, Proposal(number, value, self.valid_round))

    def vote(self, step, value):
        self.step = step
        self.send(self.everybody, Vote(step, self.round, value))

    def has_quorum(self, step, number, value):
        return sum(vote == (step, number, value) for _, vote in self.votes) >= QUORUM

    def has_any_quorum(self, step):
        return len({voter for voter, it in self.votes if it[:2] == (step, self.round)}) >= QUORUM

    def receive(self, sender, message):
        if self.decision is not None:
            return
        if isinstance(message, Vote):
            self.votes.add((sender, message))
        elif sender == message.round:
            self.proposals.add(message)
        for proposal in sorted(self.proposals):
            if proposal.round == self.round:
                self.consider(proposal)
            if self.has_quorum("precommit", proposal.round, proposal.value):
                self.decision = self.decision or proposal.value

    def consider(self, proposal):
        number, value, valid_round = proposal
        is_backed = valid_round < number and self.has_quorum("prevote", valid_round, value)
        if self.step == "propose" and (valid_round == -1 or is_backed):
            self.vote("prevote", value if self.may_prevote(proposal) else None)
        if self.step != "propose" and self.has_quorum("prevote", number, value):
            self.valid_value, self.valid_round = value, number
            if self.step == "prevote":
                self.locked_value, self.locked_round = value, number
                self.vote("precommit", value)

    def may_prevote(self, proposal):
        return self.locked_round <= proposal.valid_round or self.locked_value == proposal.value

    @timer
    def times_out(self):
        if self.decision is not None:
            return
        if self.step == "propose":
            self.vote("prevote", None)
        elif self.step == "prevote" and self.has_any_quorum("prevote"):
            self.vote("precommit", None)
        elif self.has_any_quorum("precommit") and self.round + 1 < self.rounds:
            self.enter(self.round + 1)


class IgnoresItsLock(Validator):
    def may_prevote(self, proposal):
        return True


NEVER = {"two decisions": lambda all: len({one.decision for one in all if one.decision}) > 1}

two_liars = Protocol([Validator(rounds=1)] * 4, liars=2, never=NEVER)
no_lock = Protocol([IgnoresItsLock(rounds=2)] * 4, liars=1, never=NEVER)
repaired = Protocol([Validator(rounds=1)] * 4, liars=1, never=NEVER)
