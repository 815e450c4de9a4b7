"""The first version of Fast-HotStuff, with four replicas and eight views; nobody lies.

It commits a block as soon as a child is certified, even if views lie between the two.  Delays alone
then cause a fork (S. Bano and others, "Twins: BFT Systems Made Robust", arXiv 2004.10617).

A block is the tuple of the views in its chain.  Without liars it can stand for its certificate.
"""

from itertools import combinations
from typing import NamedTuple

from poqi import Process, Protocol, timer

QUORUM = 3
GENESIS = (0,)
LEADERS = {1: 0, 2: 1, 3: 0, 4: 2, 5: 1, 6: 1, 7: 2, 8: 2}


class Proposal(NamedTuple):
    block: tuple


class Entry(NamedTuple):
    """A replica's message to the leader of the view that it enters: a vote, or its best block."""

    view: int
    is_vote: bool
    block: tuple


def view_of(block):
    return block[-1]


class Replica(Process):
    def start(self):
        self.view = 1
        self.best = GENESIS
        self.committed = GENESIS
        self.entries = {}
        if self.me == LEADERS[1]:
            self.propose(GENESIS)

    def propose(self, parent):
        self.entries = None
        self.send(self.everybody, Proposal((*parent, self.view)))

    def learn(self, certified):
        self.best = max(self.best, certified, key=view_of)
        parent = certified[:-1]
        if len(parent) > len(self.committed) and self.commits(parent, certified):
            self.committed = parent

    def commits(self, parent, child):
        return view_of(parent) + 1 == view_of(child)

    def enter_next_view(self, is_vote, block):
        if self.view + 1 in LEADERS:
            self.view += 1
            self.entries = {}
            self.send(LEADERS[self.view], Entry(self.view, is_vote, block))

    @timer
    def times_out(self):
        self.enter_next_view(False, self.best)

    def receive(self, sender, message):
        if isinstance(message, Proposal):
            if view_of(message.block) == self.view:
                self.learn(message.block[:-1])
                self.enter_next_view(True, message.block)
        elif message.view == self.view and self.entries is not None:
            self.entries[sender] = message
            blocks = [one.block for one in self.entries.values() if one.is_vote == message.is_vote]
            if len(blocks) == QUORUM:
                parent = max(blocks, key=view_of)
                self.learn(parent)
                self.propose(parent)


class CommitsAcrossGaps(Replica):
    def commits(self, parent, child):
        return True


def fork(replicas):
    chains = combinations([replica.committed for replica in replicas], 2)
    return any(a != b for one, other in chains for a, b in zip(one, other, strict=False))


published = Protocol([CommitsAcrossGaps] * 4, never={"a fork": fork})
repaired = Protocol([Replica] * 4, never={"a fork": fork})
