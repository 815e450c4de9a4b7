"""Reliable broadcast from node 0, with one liar.

The protocol is figure 1 of G. Bracha, "Asynchronous Byzantine Agreement Protocols" (1987), and is
correct.  It is often copied with 2f+1 echoes, which are too few among five nodes, or without the
rule that f+1 readies make a node ready.
"""

from collections import Counter

from poqi import Process, Protocol

FAULTY = 1


class Node(Process):
    def __init__(self, echoes_needed, amplifies=True):
        self.echoes_needed = echoes_needed
        self.amplifies = amplifies

    def start(self):
        self.sent = set()
        self.votes = {"echo": {}, "ready": {}}
        self.delivered = None
        if self.me == 0:
            self.send(self.everybody, ("initial", self.choose("x", "y")))

    def tell_once(self, kind, value):
        if kind not in self.sent:
            self.sent.add(kind)
            self.send(self.everybody, (kind, value))

    def receive(self, sender, message):
        kind, value = message
        if kind == "initial":
            if sender == 0:
                self.tell_once("echo", value)
            return
        self.votes[kind].setdefault(sender, value)
        echoes = Counter(self.votes["echo"].values())[value]
        readies = Counter(self.votes["ready"].values())[value]
        if echoes >= self.echoes_needed or (self.amplifies and readies > FAULTY):
            self.tell_once("ready", value)
        if readies > 2 * FAULTY:
            self.delivered = self.delivered or value


def somebody(nodes):
    return any(node.delivered for node in nodes)


def everybody(nodes):
    return all(node.delivered for node in nodes)


NEVER = {"two values": lambda nodes: len({it.delivered for it in nodes if it.delivered}) > 1}
TOTALITY = {"totality": (somebody, everybody)}

few_echoes = Protocol([Node(3)] * 5, liars=1, never=NEVER)
no_amplification = Protocol([Node(3, amplifies=False)] * 4, liars=1, leads_to=TOTALITY)
repaired = Protocol([Node(3)] * 4, liars=1, never=NEVER, leads_to=TOTALITY)
