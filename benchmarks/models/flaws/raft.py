"""Raft's elections and log replication, with three servers and four terms.

Figure 8 of D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm"
(2014): if a leader commits an entry of an earlier term by counting replicas, a later leader can
overwrite it.  In the repair only entries of the leader's own term are committed that way.

An entry is the number of its term.  A leader adds at most one, and sends its whole log.
"""

from itertools import combinations
from typing import NamedTuple

from poqi import Process, Protocol, timer

TERMS = 4


class RequestVote(NamedTuple):
    term: int
    last_term: int
    length: int


class Vote(NamedTuple):
    term: int


class Append(NamedTuple):
    term: int
    log: tuple


class Stored(NamedTuple):
    term: int
    length: int


class Server(Process):
    def start(self):
        self.log = ()
        self.committed = ()
        self.enter(0)

    def enter(self, term):
        self.term = term
        self.voted_for = None
        self.leads = False

    def recency(self):
        return self.log[-1] if self.log else 0, len(self.log)

    @timer
    def campaigns(self):
        if self.term < TERMS and not self.leads:
            self.enter(self.term + 1)
            self.voted_for = self.me
            self.send(self.others, RequestVote(self.term, *self.recency()))

    @timer
    def takes_a_request(self):
        if self.leads and self.term not in self.log:
            self.log += (self.term,)
            self.send(self.others, Append(self.term, self.log))

    def receive(self, sender, message):
        if message.term > self.term:
            self.enter(message.term)
        if message.term < self.term:
            return
        if isinstance(message, RequestVote):
            if self.voted_for is None and message[1:] >= self.recency():
                self.voted_for = sender
                self.send(sender, Vote(self.term))
        elif isinstance(message, Vote):
            self.leads = True  # With its own vote, one more is a majority.
            self.send(self.others, Append(self.term, self.log))
        elif isinstance(message, Append):
            if self.log[: len(message.log)] != message.log:
                self.log = message.log
            self.send(sender, Stored(self.term, len(message.log)))
        elif message.length > len(self.committed) and self.may_commit(self.log[message.length - 1]):
            self.committed = self.log[: message.length]

    def may_commit(self, entry):
        return entry == self.term


class CommitsOldEntries(Server):
    def may_commit(self, entry):
        return True


def two_entries(servers):
    logs = combinations([server.committed for server in servers], 2)
    return any(a != b for one, other in logs for a, b in zip(one, other, strict=False))


figure_8 = Protocol([CommitsOldEntries] * 3, never={"two entries at one index": two_entries})
repaired = Protocol([Server] * 3, never={"two entries at one index": two_entries})
