"""The bully election (H. Garcia-Molina, 1982): the highest node that is up takes the lead.

A node that gets no answer from a higher one concludes that these are down.  That is right only if
its timeout outlasts the messages, so ``asynchronous`` has two leaders and ``protocol`` has not.
"""

from poqi import Process, Protocol, timer

NODES = 3


class Node(Process):
    def start(self):
        self.leader, self.phase = NODES - 1, "normal"

    def holds_an_election(self):
        higher = [one for one in self.others if one > self.me]
        if higher:
            self.phase = "electing"
            self.send(higher, "election")
        else:
            self.takes_the_lead()

    def takes_the_lead(self):
        self.leader, self.phase = self.me, "normal"
        self.send(range(self.me), "coordinator")

    @timer
    def times_out(self):
        if self.phase == "electing":
            self.takes_the_lead()
        elif self.leader != self.me or self.phase == "answered":
            self.holds_an_election()

    def receive(self, sender, message):
        if message == "election":
            self.send(sender, "answer")
            if self.phase == "normal":
                self.holds_an_election()
        elif message == "coordinator":
            self.leader, self.phase = sender, "normal"
        elif self.phase == "electing":
            self.phase = "answered"


def two_leaders(nodes):
    return sum(one.leader == one.me and not one.crashed for one in nodes) > 1


def highest_leads(nodes):
    up = [one for one in nodes if not one.crashed]
    return all(one.leader == up[-1].me for one in up)


def election(**settings):
    never = {"two leaders": two_leaders}
    return Protocol(
        [Node] * NODES, never=never, network="once", crashes=1, restarts=False, **settings
    )


protocol = election(synchronous=True)
asynchronous = election()
