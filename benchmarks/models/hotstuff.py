"""Basic HotStuff (Yin, Malkhi, Reiter, Golan Gueta and Abraham, 2019) for one decision.

There are 4 replicas, one of which may lie, and 2 views, led by replicas 0 and 1.  A certificate of
the first phase makes a value prepared, one of the last but one locks it, and one of the last
decides it.  ``two_phases`` is safe too, and only gives up responsiveness.
"""

from typing import NamedTuple

from poqi import Process, Protocol, Signed, timer

QUORUM, VIEWS = 3, 2


class Ballot(NamedTuple):
    view: int
    phase: int
    value: str


class Certificate(NamedTuple):
    ballot: Ballot
    votes: frozenset


class NewView(NamedTuple):
    view: int
    prepared: Certificate | None


class Proposal(NamedTuple):
    view: int
    value: str
    justification: Certificate | None


def is_valid(certificate):
    view, phase, value = certificate.ballot
    signers = {
        vote.signer
        for vote in certificate.votes
        if vote.value.view == view and vote.value.phase == phase and vote.value.value == value
    }
    return len(signers) >= QUORUM


def view_of(certificate):
    return certificate.ballot.view if certificate else -1


class Replica(Process):
    PHASES = 3

    def start(self):
        self.view, self.voted = 0, 0
        self.prepared = self.lock = self.decision = None
        self.forget_leading()

    def forget_leading(self):
        self.reporters, self.highest, self.ballot, self.votes = set(), None, None, set()

    @timer
    def gives_up(self):
        if self.view + 1 < VIEWS:
            self.view, self.voted = self.view + 1, 0
            self.forget_leading()
            self.send(self.view, NewView(self.view, self.prepared))

    @timer
    def proposes(self):
        if self.me != self.view or self.ballot or (self.view and len(self.reporters) < QUORUM):
            return
        value = self.highest.ballot.value if self.highest else self.choose("red", "blue")
        self.send(self.everybody, Proposal(self.view, value, self.highest))
        self.forget_leading()
        self.ballot = Ballot(self.view, 1, value)

    def receive(self, sender, message):
        match message:
            case NewView(self.view, prepared) if self.me == self.view and not self.ballot:
                self.hears_report(sender, prepared)
            case Proposal(self.view, value, justification) if sender == self.view:
                if not self.voted and self.is_safe(value, justification):
                    self.vote(1, value)
            case Signed(_, self.ballot):
                self.counts(message)
            case Certificate(Ballot(self.view)) if is_valid(message):
                self.follows(message)

    def hears_report(self, sender, prepared):
        if prepared and not (prepared.ballot[:2] < (self.view, 0) and is_valid(prepared)):
            return
        if len(self.reporters) < QUORUM:
            self.reporters.add(sender)
            self.highest = max(self.highest, prepared, key=view_of)

    def is_safe(self, value, justification):
        if justification and not (justification.ballot.value == value and is_valid(justification)):
            return False
        return not self.lock or self.lock.value == value or view_of(justification) > self.lock.view

    def counts(self, vote):
        self.votes.add(vote)
        if len(self.votes) == QUORUM:
            self.send(self.everybody, Certificate(self.ballot, frozenset(self.votes)))
            self.ballot, self.votes = self.ballot._replace(phase=self.ballot.phase + 1), set()

    def follows(self, certificate):
        _, phase, value = certificate.ballot
        if phase == self.PHASES:
            self.decision = self.decision or value
        elif self.voted <= phase:
            if phase == 1:
                self.prepared = certificate
            if phase == self.PHASES - 1:
                self.lock = certificate.ballot
            self.vote(phase + 1, value)

    def vote(self, phase, value):
        self.voted = phase
        self.send(self.view, self.sign(Ballot(self.view, phase, value)))


class QuickReplica(Replica):
    PHASES = 2


def disagree(replicas):
    return len({replica.decision for replica in replicas if replica.decision}) > 1


three_phases = Protocol([Replica] * 4, liars=1, never={"two decisions": disagree})
two_phases = Protocol([QuickReplica] * 4, liars=1, never={"two decisions": disagree})
