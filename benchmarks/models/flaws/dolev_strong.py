"""Signed broadcast in two synchronous rounds, among three nodes of which one lies.

A node relays each value that the sender has signed, and decides for the only one that it has.  A
lying sender then shows a second value to one node in the last round, too late to be relayed (the
first attempt in "Dolev-Strong Authenticated Broadcast", Decentralized Thoughts, 2019).  So the
protocol demands r signatures in round r (D. Dolev and H. R. Strong, 1983).
"""

from poqi import Process, Protocol, timer

ROUNDS, SENDER = 2, 0


class Clock(Process):
    """Ends a round in two steps, so that no node hears of the next one too early."""

    def start(self):
        self.ticks = 0

    @timer
    def ticks_once(self):
        if self.ticks < 2 * ROUNDS - 1:
            self.ticks += 1
            self.send(self.others, "next round" if self.ticks % 2 else "relay")


class Node(Process):
    def start(self):
        self.round, self.values, self.to_relay = 1, set(), set()
        if self.me == SENDER:
            self.values.add(value := self.choose("attack", "retreat"))
            self.send(self.every(Node), (self.sign(value),))

    def signatures_needed(self):
        return self.round

    def receive(self, sender, message):
        if sender in self.every(Clock):
            self.follows_the_clock(message)
        elif isinstance(message, tuple) and self.is_convincing(message):
            self.values.add(message[0].value)
            if self.round < ROUNDS:
                self.to_relay.add(message[0])

    def is_convincing(self, chain):
        if self.round > ROUNDS or len({one.signer for one in chain}) < self.signatures_needed():
            return False
        is_one_value = len({one.value for one in chain}) == 1
        return is_one_value and chain[0].signer == SENDER and chain[0].value not in self.values

    def follows_the_clock(self, message):
        if message == "next round":
            self.round += 1
            return
        for first in sorted(self.to_relay):
            self.send(self.every(Node), (first, self.sign(first.value)))
        self.to_relay = set()


class TrustsTheSender(Node):
    def signatures_needed(self):
        return 1


def disagree(processes):
    done = [one for one in processes if isinstance(one, Node) and one.round > ROUNDS]
    return len({min(one.values) if len(one.values) == 1 else None for one in done}) > 1


def broadcast(kind, synchronous=True):
    return Protocol(
        [kind] * 3 + [Clock],
        never={"two decisions": disagree},
        network="once",
        synchronous=synchronous,
        liars=1,
        may_lie=Node,
    )


late_reveal = broadcast(TrustsTheSender)
repaired = broadcast(Node)
