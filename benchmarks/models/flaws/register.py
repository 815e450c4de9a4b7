"""A register on five servers of which one lies; a client writes once and then reads.

A reader that believes the highest timestamp is safe only against crashes.  With masking quorums it
believes only what two servers report (D. Malkhi and M. Reiter, "Byzantine Quorum Systems", 1998).
"""

from collections import Counter
from typing import NamedTuple

from poqi import Process, Protocol

QUORUM = 4


class Stamped(NamedTuple):
    time: int
    value: str


class Server(Process):
    def start(self):
        self.stored = Stamped(0, "old")

    def receive(self, sender, message):
        if sender not in self.every(Client):
            return
        if message[0] == "write":
            self.stored = max(self.stored, message[1])
            self.send(sender, ("written",))
        elif message[0] == "read":
            self.send(sender, ("stored", self.stored))


class Client(Process):
    def __init__(self, witnesses):
        self.witnesses = witnesses

    def start(self):
        self.written = set()
        self.replies = {}
        self.result = None
        self.send(self.every(Server), ("write", Stamped(1, "new")))

    def receive(self, server, message):
        if message[0] == "written" and len(self.written) < QUORUM:
            self.written.add(server)
            if len(self.written) == QUORUM:
                self.send(self.every(Server), ("read",))
        elif message[0] == "stored" and len(self.written) == QUORUM and self.result is None:
            self.replies.setdefault(server, message[1])
            if len(self.replies) == QUORUM:
                counts = Counter(self.replies.values())
                self.result = max(it for it in counts if counts[it] >= self.witnesses).value


def with_witnesses(count):
    never = {"a stale read": lambda all: all[-1].result == "old"}
    return Protocol([*[Server] * 5, Client(count)], liars=1, may_lie=Server, never=never)


highest_timestamp = with_witnesses(1)
repaired = with_witnesses(2)
