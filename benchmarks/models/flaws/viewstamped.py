"""Viewstamped Replication with three replicas and three views; replica v is primary in view v.

The first version of the view change took the longest log.  B. Liskov and J. Cowling, "Viewstamped
Replication Revisited" (2012), take the log of the latest view in which a replica worked normally,
since a longer log of an earlier view can displace a committed operation.

An operation is the number of the view that has ordered it.  Primaries send their whole logs.
"""

from itertools import combinations
from typing import NamedTuple

from poqi import Process, Protocol, timer

VIEWS, OPERATIONS, MAJORITY = 3, 2, 2


class Prepare(NamedTuple):
    view: int
    log: tuple


class PrepareOk(NamedTuple):
    view: int
    length: int


class DoViewChange(NamedTuple):
    view: int
    normal_view: int
    log: tuple


class Replica(Process):
    def start(self):
        self.view = 0
        self.normal_view = 0
        self.log = ()
        self.committed = ()
        self.reports = {}

    def is_primary(self):
        return self.me == self.view == self.normal_view

    @timer
    def takes_a_request(self):
        if self.is_primary() and len(self.log) < OPERATIONS:
            self.log += (self.view,)
            self.send(self.others, Prepare(self.view, self.log))

    @timer
    def suspects_the_primary(self):
        if self.view + 1 < VIEWS:
            self.view += 1
            self.reports = {}
            self.send(self.view, DoViewChange(self.view, self.normal_view, self.log))

    def receive(self, sender, message):
        if isinstance(message, Prepare):
            if (message.view, len(message.log)) > (self.normal_view, len(self.log)):
                self.follow(sender, message)
        elif message.view != self.view:
            return
        elif isinstance(message, PrepareOk):
            self.committed = max(self.committed, self.log[: message.length], key=len)
        elif not self.is_primary():
            self.reports[sender] = message
            if len(self.reports) == MAJORITY:
                self.normal_view = self.view
                self.log = max(sorted(self.reports.values()), key=self.rank).log
                self.send(self.others, Prepare(self.view, self.log))

    def follow(self, primary, prepare):
        if prepare.view >= self.view:
            self.view = self.normal_view = prepare.view
            self.log = prepare.log
            self.send(primary, PrepareOk(self.view, len(self.log)))

    def rank(self, report):
        return report.normal_view, len(report.log)


class TakesTheLongestLog(Replica):
    def rank(self, report):
        return len(report.log)


def two_operations(replicas):
    logs = combinations([replica.committed for replica in replicas], 2)
    return any(a != b for one, other in logs for a, b in zip(one, other, strict=False))


longest_log = Protocol([TakesTheLongestLog] * 3, never={"two operations": two_operations})
repaired = Protocol([Replica] * 3, never={"two operations": two_operations})
