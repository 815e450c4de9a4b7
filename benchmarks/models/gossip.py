"""A replicated set with tombstones: two replicas make two changes each, and gossip whole states."""

from poqi import Process, Protocol, timer

CHANGES = 2


class ReplicatedSet:
    def __init__(self):
        self.added, self.removed = [], []

    def members(self):
        return sorted((tag, item) for tag, item in self.added if tag not in self.removed)

    def changes(self, tag):
        additions = [("add", (tag, item)) for item in "xyz"]
        return additions + [("remove", old) for old, _ in self.members()]

    def change(self, how, what):
        (self.added if how == "add" else self.removed).append(what)

    def merge(self, other):
        for ours, theirs in (self.added, other.added), (self.removed, other.removed):
            ours.extend([entry for entry in theirs if entry not in ours])


def disagree(first, second):
    know_the_same = {*first.added, *first.removed} == {*second.added, *second.removed}
    return know_the_same and first.members() != second.members()


class Replica(Process):
    def start(self):
        self.set, self.made = ReplicatedSet(), 0

    @timer
    def changes_the_set(self):
        if self.made < CHANGES:
            self.made += 1
            self.set.change(*self.choose(*self.set.changes((self.made, self.me))))
            self.send(self.others, self.set)

    def receive(self, sender, other):
        self.set.merge(other)


protocol = Protocol(
    [Replica] * 2, never={"they disagree": lambda all: disagree(all[0].set, all[1].set)}
)
