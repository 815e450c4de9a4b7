"""An election with 8 voters and 2 candidates.  Each candidate asks every voter for a vote."""

from poqi import Process, Protocol, timer

VOTERS, CANDIDATES = 8, 2


class Voter(Process):
    def start(self):
        self.vote = None

    def receive(self, candidate, message):
        if self.vote is None:
            self.vote = candidate
            self.send(candidate, "my vote")


class Candidate(Process):
    def start(self):
        self.votes = set()

    @timer
    def asks(self):
        self.send(self.every(Voter), "vote for me")

    def receive(self, voter, message):
        self.votes.add(voter)


def two_leaders(processes):
    return sum(isinstance(one, Candidate) and 2 * len(one.votes) > VOTERS for one in processes) > 1


protocol = Protocol([Voter] * VOTERS + [Candidate] * CANDIDATES, never={"two leaders": two_leaders})
