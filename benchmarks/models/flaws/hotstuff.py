"""Chained HotStuff with four replicas of which one lies, and eight views with rotating leaders.

A block is committed when it heads a chain of three certified blocks from consecutive views.  M. Yin
and others, "HotStuff: BFT Consensus in the Lens of Blockchain" (arXiv 1803.05069), show that it is
not safe to accept any chain of three.

A block is the tuple of the views in its chain, and a certificate has three signatures under it.
"""

from itertools import combinations
from typing import NamedTuple

from poqi import Process, Protocol, timer

VIEWS, QUORUM = 8, 3
GENESIS = (0,)


class Certified(NamedTuple):
    block: tuple
    votes: frozenset

    def is_valid(self):
        signers = {vote.signer for vote in self.votes if vote.value == self.block}
        return self.block == GENESIS or len(signers) >= QUORUM


class Proposal(NamedTuple):
    view: int
    parent: Certified


class Replica(Process):
    def start(self):
        self.view = 1
        self.best = Certified(GENESIS, frozenset())
        self.locked = GENESIS
        self.committed = GENESIS
        self.votes = set()
        self.proposed = 0

    @timer
    def proposes(self):
        if self.me == self.view % 4 and self.proposed < self.view <= VIEWS:
            self.proposed = self.view
            self.send(self.everybody, Proposal(self.view, self.best))

    @timer
    def times_out(self):
        if self.view < VIEWS:
            self.view += 1

    def receive(self, sender, message):
        if not isinstance(message, Proposal):
            self.count(message)
        elif sender == message.view % 4 and message.parent.is_valid():
            self.consider(message)

    def consider(self, proposal):
        parent = proposal.parent.block
        extends_the_lock = parent[: len(self.locked)] == self.locked
        is_safe = extends_the_lock or parent[-1] > self.locked[-1]
        if parent[-1] < proposal.view == self.view <= VIEWS and is_safe:
            self.learn(proposal.parent)
            self.view += 1
            self.send(self.everybody, self.sign((*parent, proposal.view)))

    def count(self, vote):
        if vote.value[-1] > self.best.block[-1]:
            self.votes.add(vote)
            votes = frozenset(one for one in self.votes if one.value == vote.value)
            if len(votes) == QUORUM:
                self.learn(Certified(vote.value, votes))

    def learn(self, certified):
        block = certified.block
        if block[-1] > self.best.block[-1]:
            self.best = certified
            self.votes = {one for one in self.votes if one.value[-1] > block[-1]}
        if len(block) > 1 and block[-2] > self.locked[-1]:
            self.locked = block[:-1]
        if len(block) > len(self.committed) + 2 and self.commits(block[-3:]):
            self.committed = block[:-2]

    def commits(self, views):
        return views[0] + 2 == views[2]


class CommitsAnyThreeChain(Replica):
    def commits(self, views):
        return True


def fork(replicas):
    chains = combinations([replica.committed for replica in replicas], 2)
    return any(a != b for one, other in chains for a, b in zip(one, other, strict=False))


any_three_chain = Protocol([CommitsAnyThreeChain] * 4, liars=1, never={"a fork": fork})
repaired = Protocol([Replica] * 4, liars=1, never={"a fork": fork})
