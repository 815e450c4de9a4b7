"""Casper FFG with four validators of which one lies, on two branches of four checkpoints.

V. Buterin and V. Griffith, "Casper the Friendly Finality Gadget" (arXiv 1710.09437), forbid two
votes for one height, and a vote that surrounds another.  Without the second rule, checkpoints on
both branches become final.
"""

from itertools import combinations
from typing import NamedTuple

from poqi import Process, Protocol, timer

HEIGHTS, QUORUM = 4, 3
BRANCHES = "left", "right"


class Checkpoint(NamedTuple):
    height: int
    branch: str


GENESIS = Checkpoint(0, "")


class Link(NamedTuple):
    source: Checkpoint
    target: Checkpoint


class Validator(Process):
    def start(self):
        self.epoch = 0
        self.own = set()
        self.votes = set()
        self.justified = {GENESIS}
        self.final = set()

    @timer
    def ends_the_epoch(self):
        """Vote for a checkpoint of the next height, from a justified one, or miss the epoch."""
        if self.epoch == HEIGHTS:
            return
        self.epoch += 1
        target = Checkpoint(self.epoch, self.choose(*BRANCHES))
        sources = [one for one in self.justified if one.branch in ("", target.branch)]
        link = Link(max(one for one in sources if one.height < self.epoch), target)
        if self.choose(True, False) and self.may_vote(link):
            self.own.add(link)
            self.send(self.everybody, link)

    def may_vote(self, link):
        # Its targets only rise, so a new vote surrounds an old one if its source is lower.
        return all(link.source.height >= old.source.height for old in self.own)

    def receive(self, sender, link):
        source, target = link
        is_forward = source.height < target.height and source.branch in ("", target.branch)
        if source not in self.justified or not is_forward:
            return
        self.votes.add((sender, link))
        if sum(other == link for _, other in self.votes) >= QUORUM:
            self.justified.add(target)
            if target.height == source.height + 1 and source != GENESIS:
                self.final.add(source)


class SurroundsItsVotes(Validator):
    def may_vote(self, link):
        return True


def conflict(validators):
    final = set().union(*(one.final for one in validators))
    return any(one.branch != other.branch for one, other in combinations(final, 2))


no_surround_rule = Protocol([SurroundsItsVotes] * 4, liars=1, never={"two branches": conflict})
repaired = Protocol([Validator] * 4, liars=1, never={"two branches": conflict})
