"""PBFT for one sequence number and one view change, with four replicas and one liar.

The protocol is that of M. Castro and B. Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999),
sections 4.2 and 4.4, and is correct.  Each flawed replica leaves out one of its rules.
"""

from typing import NamedTuple

from poqi import Process, Protocol, timer

QUORUM = 3
VALUES = "x", "y"


class PrePrepare(NamedTuple):
    value: str


class Prepare(NamedTuple):
    view: int
    value: str


class Commit(NamedTuple):
    view: int
    value: str


class ViewChange(NamedTuple):
    prepared: str | None
    proof: frozenset


class NewView(NamedTuple):
    value: str
    changes: frozenset


def is_quorum(signatures):
    return len({one.signer for one in signatures}) >= QUORUM


def is_valid_change(signed):
    if not isinstance(signed.value, ViewChange):
        return False
    prepared, proof = signed.value
    return prepared is None or is_quorum(one for one in proof if one.value == Prepare(0, prepared))


class Replica(Process):
    def start(self):
        self.decided = None
        self.report = ViewChange(None, frozenset())
        self.changes = {}
        self.enter(0)
        if self.me == 0:
            self.send(self.everybody, PrePrepare(self.choose(*VALUES)))

    def enter(self, view):
        self.view = view
        self.value = None
        self.prepares = set()
        self.commits = set()

    @timer
    def suspects_the_primary(self):
        if self.view == 0:
            self.enter(1)
            self.send(1, self.sign(self.report))

    def receive(self, sender, message):
        is_proposal = sender == self.view and self.value is None
        if isinstance(message, PrePrepare):
            if is_proposal and self.view == 0:
                self.prepare(message.value)
        elif isinstance(message, NewView):
            if is_proposal and self.view == 1 and self.is_justified(message):
                self.prepare(message.value)
        elif isinstance(message, Commit):
            self.count_commit(sender, message)
        elif isinstance(message.value, Prepare):
            self.count_prepare(message)
        elif self.me == 1 and is_valid_change(message):
            self.count_change(message)

    def prepare(self, value):
        self.value = value
        self.send(self.everybody, self.sign(Prepare(self.view, value)))

    def count_prepare(self, signed):
        if signed.value == (self.view, self.value) and not is_quorum(self.prepares):
            self.prepares.add(signed)
            if is_quorum(self.prepares):
                self.on_prepared()

    def on_prepared(self):
        self.report = ViewChange(self.value, frozenset(self.prepares))
        self.send(self.everybody, Commit(self.view, self.value))

    def count_commit(self, sender, commit):
        if commit == (self.view, self.value) and is_quorum(self.prepares) and not self.decided:
            self.commits.add(sender)
            if len(self.commits) == QUORUM:
                self.decided = self.value

    def count_change(self, signed):
        if len(self.changes) < QUORUM:
            self.changes.setdefault(signed.signer, signed)
            if len(self.changes) == QUORUM:
                changes = frozenset(self.changes.values())
                self.send(self.everybody, NewView(self.choose(*self.allowed(changes)), changes))

    def allowed(self, changes):
        """Return the values that the new primary may propose."""
        return sorted({one.value.prepared for one in changes} - {None}) or VALUES

    def is_justified(self, new_view):
        changes = new_view.changes
        is_valid = is_quorum(changes) and all(map(is_valid_change, changes))
        return is_valid and self.accepts(new_view.value, changes)

    def accepts(self, value, changes):
        return value in self.allowed(changes)


class IgnoresCertificates(Replica):
    def allowed(self, changes):
        return VALUES


class TrustsTheNewView(Replica):
    def accepts(self, value, changes):
        return True


class SkipsCommits(Replica):
    def on_prepared(self):
        super().on_prepared()
        self.decided = self.decided or self.value


def with_replicas(kind):
    never = {"two decisions": lambda all: len({one.decided for one in all if one.decided}) > 1}
    return Protocol([kind] * 4, liars=1, never=never)


ignored_certificates = with_replicas(IgnoresCertificates)
unchecked_new_view = with_replicas(TrustsTheNewView)
no_commits = with_replicas(SkipsCommits)
repaired = with_replicas(Replica)
