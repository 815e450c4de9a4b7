"""Istanbul BFT 1.0 (EIP 650) for one height, with one liar; validator r proposes in round r.

R. Saltini, "Correctness Analysis of IBFT" (arXiv 1901.07160), shows two flaws.  Among five
validators, two quorums of 2f+1 may share only the liar.  And honest validators can stay locked on
different blocks, after which one crash stops the chain.
"""

from typing import NamedTuple

from poqi import Process, Protocol, timer


class Message(NamedTuple):
    kind: str
    round: int
    block: str


class Validator(Process):
    def __init__(self, quorum, rounds):
        self.quorum = quorum
        self.rounds = rounds

    def start(self):
        self.locked = None
        self.final = None
        self.enter(0)

    def enter(self, number):
        self.round = number
        self.block = None
        self.voters = {"prepare": set(), "commit": set()}
        if self.me == number:
            self.tell("pre-prepare", self.locked or self.choose("x", "y"))

    def tell(self, kind, block):
        self.send(self.everybody, Message(kind, self.round, block))

    @timer
    def times_out(self):
        if self.final is None and self.round + 1 < self.rounds:
            self.enter(self.round + 1)

    def receive(self, sender, message):
        if message.round != self.round or self.final is not None:
            return
        if message.kind != "pre-prepare":
            self.count(sender, message)
        elif sender == self.round and self.block is None and self.locked in (None, message.block):
            self.block = message.block
            self.tell("prepare", self.block)

    def count(self, sender, vote):
        voters = self.voters[vote.kind]
        if vote.block != self.block or len(voters) == self.quorum:
            return
        voters.add(sender)
        if len(voters) == self.quorum:
            self.locked = self.block
            if vote.kind == "prepare":
                self.tell("commit", self.block)
            else:
                self.final = self.block


TWO_BLOCKS = {"two blocks": lambda all: len({one.final for one in all if one.final}) > 1}
SPLIT_LOCKS = {"split locks": lambda all: len({one.locked for one in all if one.locked}) > 1}

small_quorum = Protocol([Validator(quorum=3, rounds=1)] * 5, liars=1, never=TWO_BLOCKS)
split_locks = Protocol([Validator(quorum=3, rounds=2)] * 4, liars=1, never=SPLIT_LOCKS)
repaired = Protocol([Validator(quorum=4, rounds=1)] * 5, liars=1, never=TWO_BLOCKS)
