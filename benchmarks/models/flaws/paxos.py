"""Single-decree Paxos with three acceptors and three proposers.

Read literally, "Paxos Made Simple" (L. Lamport, 2001) lets an acceptor accept a ballot without
promising it.  An older ballot can then overwrite a chosen value (M. Brooker, "The Bug in Paxos Made
Simple", 2021).
"""

from typing import NamedTuple

from poqi import Process, Protocol, timer

MAJORITY = 2


class Prepare(NamedTuple):
    ballot: int


class Promise(NamedTuple):
    ballot: int
    last_ballot: int
    last_value: str | None


class Accept(NamedTuple):
    ballot: int
    value: str


class Accepted(NamedTuple):
    ballot: int


class LiteralAcceptor(Process):
    def start(self):
        self.promised = 0
        self.last = (0, None)

    def receive(self, proposer, message):
        if isinstance(message, Prepare) and message.ballot > self.promised:
            self.promised = message.ballot
            self.send(proposer, Promise(message.ballot, *self.last))
        elif isinstance(message, Accept) and message.ballot >= self.promised:
            self.accept(message)
            self.send(proposer, Accepted(message.ballot))

    def accept(self, message):
        self.last = (message.ballot, message.value)


class Acceptor(LiteralAcceptor):
    def accept(self, message):
        super().accept(message)
        self.promised = message.ballot


class Proposer(Process):
    """A proposer with one ballot, which is its own number."""

    def start(self):
        self.proposal = None
        self.chosen = None
        self.promises = {}
        self.acceptors = set()

    @timer
    def prepares(self):
        self.send(self.every(LiteralAcceptor), Prepare(self.me))

    def receive(self, acceptor, message):
        if isinstance(message, Promise) and self.proposal is None:
            self.promises[acceptor] = message
            if len(self.promises) == MAJORITY:
                newest = max(self.promises.values(), key=lambda promise: promise.last_ballot)
                self.proposal = newest.last_value or f"wish {self.me}"
                self.send(self.every(LiteralAcceptor), Accept(self.me, self.proposal))
        elif isinstance(message, Accepted):
            self.acceptors.add(acceptor)
            if len(self.acceptors) >= MAJORITY:
                self.chosen = self.proposal


def two_values(processes):
    return len({one.chosen for one in processes if isinstance(one, Proposer) and one.chosen}) > 1


literal = Protocol([LiteralAcceptor] * 3 + [Proposer] * 3, never={"two values": two_values})
repaired = Protocol([Acceptor] * 3 + [Proposer] * 3, never={"two values": two_values})
