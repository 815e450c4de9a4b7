"""Example: Paxos for a single decision, correct or with one of two mistakes.

The protocol is from L. Lamport, "The part-time parliament", ACM TOCS 16, 1998.  The model follows
his TLA+ specification ``Paxos`` in "The Paxos algorithm, or how to win a Turing award".  The
processes are the acceptors, and a leader for each ballot.  No process lies, but any of them can
stall forever.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import combinations, product
from typing import NamedTuple

from poqi_checker.model import Model
from poqi_checker.system import EverSeen as Seen
from poqi_checker.system import EverShown, Outcome, System


class Vote(NamedTuple):
    """A vote of an acceptor for a value in a ballot."""

    ballot: int
    value: int

    def __str__(self) -> str:
        return f"value {self.value} in ballot {self.ballot}"


class Message(NamedTuple):
    """A message of an acceptor or a leader.

    ``kind`` is 1a (prepare), 1b (promise), 2a (accept) or 2b (accepted).  ``vote`` is the
    acceptor's last vote in 1b, the leader's proposal in 2a, and the acceptor's vote in 2b.
    """

    kind: str
    sender: int
    ballot: int
    vote: Vote | None = None

    def __str__(self) -> str:
        match self.kind:
            case "1a":
                return f"1a: ballot {self.ballot} begins"
            case "1b":
                last = f"voted for {self.vote}" if self.vote else "has not voted"
                return f"1b: promises ballot {self.ballot}, {last}"
            case "2a":
                return f"2a: vote for {self.vote}"
            case _:
                return f"2b: votes for {self.vote}"


class Local(NamedTuple):
    """The state of an acceptor or of a leader.

    Attributes:
        ballot: the highest ballot that an acceptor has heard of, or the ballot that a leader has
            begun; -1 at first.
        vote: the last vote of an acceptor, or the vote that a leader has asked acceptors for; None
            at first.
    """

    ballot: int = -1
    vote: Vote | None = None

    def __str__(self) -> str:
        last = f"voted for {self.vote}" if self.vote else "has not voted"
        return f"ballot {self.ballot}, {last}" if self.ballot >= 0 else "fresh"


class Action(NamedTuple):
    """A step of an acceptor or of a leader.

    Attributes:
        kind: the kind of message that the process sends in this step: 1a, 1b, 2a or 2b.
        upon: the messages that the process has received, and to which it reacts.
        value: in 2a, the value that the leader asks acceptors to vote for.
    """

    kind: str
    upon: frozenset[Message] = frozenset()
    value: int | None = None

    def __str__(self) -> str:
        if self.kind == "1a":
            return "begins its ballot"
        if self.kind == "2a":
            senders = ", ".join(str(message.sender) for message in sorted(self.upon))
            return f"chooses value {self.value} upon the promises of acceptors {senders}"
        (message,) = self.upon
        return f"receives {message}"


type Step = Outcome[Local, Message, Vote]


class Paxos(System[Local, Action, Message, Vote]):
    """The processes of Paxos: first all acceptors, then a leader for each ballot.

    ``mistake`` injects a bug.  With ``forgetful``, acceptors forget their promise to a leader, and
    still vote in lower ballots.  With ``headstrong``, leaders propose any value, ignoring the votes
    that acceptors reported.
    """

    def __init__(self, acceptors: int, values: int, ballots: int, mistake: str | None) -> None:
        self._acceptors, self._values, self._ballots = acceptors, range(values), ballots
        self._quorum = acceptors // 2 + 1
        self._mistake = mistake

    @property
    def processes(self) -> Sequence[int]:
        """The numbers of the acceptors and of the leaders."""
        return range(self._acceptors + self._ballots)

    def name(self, process: int) -> str:
        """Return the name of a process in printed runs."""
        if process < self._acceptors:
            return f"acceptor {process}"
        return f"the leader of ballot {process - self._acceptors}"

    def initial(self, process: int) -> Sequence[Local]:
        """Return the only initial state of a process."""
        return (Local(),)

    def events(self, process: int, sent: Collection[Message]) -> Iterable[Action]:
        """Yield every action that is possible after the messages in ``sent``."""
        if process < self._acceptors:
            for message in sent:
                if message.kind in ("1a", "2a"):
                    yield Action({"1a": "1b", "2a": "2b"}[message.kind], frozenset((message,)))
            return
        yield Action("1a")
        ballot = process - self._acceptors
        promises = [one for one in sent if (one.kind, one.ballot) == ("1b", ballot)]
        for quorum in self._quorums(promises):
            yield from (Action("2a", quorum, value) for value in self._values)

    def _quorums(self, promises: Collection[Message]) -> Iterator[frozenset[Message]]:
        for senders in combinations(range(self._acceptors), self._quorum):
            theirs = ([one for one in promises if one.sender == sender] for sender in senders)
            yield from map(frozenset, product(*theirs))

    def needs(self, event: Action) -> Collection[Message]:
        """Return the messages that the process must receive before it can take this step."""
        return event.upon

    def step(self, process: int, state: Local, event: Action) -> Step | None:
        """Return what a process does in a step; None if the step is not possible now.

        The steps are Phase1a, Phase1b, Phase2a and Phase2b of the specification.
        """
        if event.kind == "1a":
            if state.ballot >= 0:
                return None
            ballot = process - self._acceptors
            return Outcome(Local(ballot), (Message("1a", process, ballot),), None)
        if event.kind == "2a":
            return self._propose(process, state, event)
        (message,) = event.upon
        if event.kind == "1b":
            if message.ballot <= state.ballot:
                return None
            promise = Message("1b", process, message.ballot, state.vote)
            return Outcome(state._replace(ballot=message.ballot), (promise,), None)
        if message.ballot < state.ballot and self._mistake != "forgetful":
            return None
        voted = Message("2b", process, message.ballot, message.vote)
        return Outcome(Local(message.ballot, message.vote), (voted,), message.vote)

    def _propose(self, process: int, state: Local, event: Action) -> Step | None:
        ballot = process - self._acceptors
        if state.vote is not None or event.value is None:
            return None
        told = [message.vote for message in event.upon if message.vote is not None]
        if told and max(told).value != event.value and self._mistake != "headstrong":
            return None
        vote = Vote(ballot, event.value)
        return Outcome(Local(ballot, vote), (Message("2a", process, ballot, vote),), None)


def _agreement(acceptors: int) -> EverShown[Vote]:
    """Return the property that no two different values are chosen.

    A value is chosen if a majority has voted for it in the same ballot.
    """

    def agrees(seen: Sequence[Seen[Vote]]) -> bool:
        votes = [vote for shown in seen for vote in shown]
        return len({vote.value for vote in votes if 2 * votes.count(vote) > acceptors}) <= 1

    return EverShown({"agreement": agrees})


def model(
    acceptors: int = 3, values: int = 2, ballots: int = 2, mistake: str | None = None
) -> Model[Local, Action, Message, Vote, Seen[Vote]]:
    """Return Paxos with the property ``agreement``.

    ``mistake`` is ``forgetful``, ``headstrong`` or None; :class:`Paxos` explains them.
    """
    return Model(Paxos(acceptors, values, ballots, mistake), _agreement(acceptors))


if __name__ == "__main__":
    print(model().check(), "with forgetful acceptors:", sep="\n\n")
    print(model(mistake="forgetful").check())
