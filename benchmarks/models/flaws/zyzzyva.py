"""Zyzzyva for one log position: four replicas of which one lies, a client, and three views.

In a view change, an old commit certificate beats newer votes that may have committed on the fast
path (I. Abraham and others, "Revisiting Fast Practical Byzantine Fault Tolerance", arXiv
1712.01367).  In the repair (arXiv 1801.10022) the higher view wins.

Replica v leads view v.  Reports go to all replicas, and each works out what its leader may order.
"""

from typing import NamedTuple

from poqi import Process, Protocol, timer

VIEWS, QUORUM, EVERYBODY = 3, 3, 4
VALUES = "x", "y"


class Vote(NamedTuple):
    view: int
    value: str


class Order(NamedTuple):
    vote: Vote


class Commit(NamedTuple):
    certificate: frozenset


class LocalCommit(NamedTuple):
    vote: Vote


class Report(NamedTuple):
    view: int
    vote: Vote | None
    certificate: frozenset


def certified(certificate):
    """Return the vote that a quorum has signed; None if the certificate is not valid."""
    votes = {one.value for one in certificate}
    is_valid = len(votes) == 1 and len({one.signer for one in certificate}) >= QUORUM
    return votes.pop() if is_valid else None


def maybe_fast(votes):
    """Return the vote that may have committed on the fast path: two replicas report its value."""
    for value in VALUES:
        backing = sorted(vote for vote in votes if vote.value == value)
        if len(backing) > 1:
            return backing[-2]
    return None


class Replica(Process):
    def start(self):
        self.view = 0
        self.vote = None
        self.certificate = frozenset()
        self.reports = None
        self.allow(VALUES)

    def allow(self, values):
        self.allowed = values
        if self.me == self.view:
            self.send(self.every(Replica), Order(Vote(self.view, self.choose(*values))))

    @timer
    def changes_view(self):
        if self.view + 1 < VIEWS:
            self.view += 1
            self.reports = {}
            self.allowed = ()
            self.send(self.every(Replica), Report(self.view, self.vote, self.certificate))

    def receive(self, sender, message):
        if isinstance(message, Order):
            if sender == message.vote.view == self.view and message.vote.value in self.allowed:
                self.vote = message.vote
                self.allowed = ()
                self.send(self.every(Client), self.sign(self.vote))
        elif isinstance(message, Commit):
            vote = certified(message.certificate)
            if vote is not None and vote.view == self.view:
                self.certificate = message.certificate
                self.send(self.every(Client), LocalCommit(vote))
        elif isinstance(message, Report) and message.view == self.view:
            self.count(sender, message)

    def count(self, sender, report):
        if self.reports is None:
            return
        self.reports.setdefault(sender, (report.vote, certified(report.certificate)))
        if len(self.reports) == QUORUM:
            fast = maybe_fast([vote for vote, _ in self.reports.values() if vote])
            slow = max((vote for _, vote in self.reports.values() if vote), default=None)
            self.reports = None
            winner = self.winner(fast, slow) if fast and slow else fast or slow
            self.allow((winner.value,) if winner else VALUES)

    def winner(self, fast, slow):
        return fast if fast.view > slow.view else slow


class PrefersCertificates(Replica):
    def winner(self, fast, slow):
        return slow


class Client(Process):
    def start(self):
        self.vote = Vote(-1, "")
        self.responses = set()
        self.confirmers = set()
        self.committed = set()

    def receive(self, sender, message):
        if isinstance(message, LocalCommit):
            if message.vote == self.vote:
                self.confirmers.add(sender)
        elif hasattr(message, "signer"):
            self.count(message)
        if len(self.responses) == EVERYBODY or len(self.confirmers) >= QUORUM:
            self.committed.add(self.vote.value)

    def count(self, response):
        if response.value.view > self.vote.view:
            self.vote = response.value
            self.responses = set()
            self.confirmers = set()
        if response.value == self.vote and response not in self.responses:
            self.responses.add(response)
            if len(self.responses) == QUORUM:
                self.send(self.every(Replica), Commit(frozenset(self.responses)))


def with_replicas(kind):
    never = {"two commits": lambda all: len(all[-1].committed) > 1}
    return Protocol([*[kind] * 4, Client], liars=1, may_lie=Replica, never=never)


published = with_replicas(PrefersCertificates)
repaired = with_replicas(Replica)
