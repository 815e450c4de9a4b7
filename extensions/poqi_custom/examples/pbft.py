"""Example: PBFT with view changes for a single decision; some replicas may lie.

The protocol is from M. Castro and B. Liskov, "Practical Byzantine fault tolerance", OSDI 1999.  The
model follows ``BPCon`` in L. Lamport's TLA+ specification ``BPConProof`` ("Byzantizing Paxos by
refinement", DISC 2011), with the names of PBFT: a ballot is a *view*, a 1b message a *view-change*,
a 1c message a *pre-prepare*, 2av a *prepare*, and 2b a *commit*.

The model keeps no state for the primary: any pre-prepare can arrive at any time, and the replicas
check it.  After view 0, they accept a pre-prepare only with signed view-changes that prove its
value safe.

The replicas with the highest numbers are Byzantine.  They can send any prepare, commit or
view-change at any time.

The model checks only safety (all decisions are equal), not liveness.
"""

from collections.abc import Collection, Iterable, Sequence
from itertools import product
from typing import NamedTuple

from poqi_checker.model import Model
from poqi_checker.system import EverSeen as Seen
from poqi_checker.system import EverShown, Outcome, System


class Vote(NamedTuple):
    """A pair of a view and a value.  Replicas prepare and commit such pairs."""

    view: int
    value: int

    def __str__(self) -> str:
        return f"value {self.value} in view {self.view}"


class Message(NamedTuple):
    """A message of a correct replica.

    Attributes:
        kind: view-change, prepare or commit.
        vote: what the replica prepares or commits; in a view-change, the last vote that it has
            committed.
        prepared: in a view-change, each value that the replica has prepared, with the last view in
            which it did so.
    """

    kind: str
    sender: int
    view: int
    vote: Vote | None = None
    prepared: frozenset[Vote] = frozenset()

    def __str__(self) -> str:
        if self.kind != "view-change":
            return f"{self.kind} {self.vote}"
        known = [f"prepared {vote}" for vote in sorted(self.prepared)]
        known += [f"committed {self.vote}"] if self.vote else []
        return f"view-change to view {self.view}, " + (", ".join(known) or "nothing prepared")


class Local(NamedTuple):
    """The state of a replica.

    Attributes:
        committed: the last vote that it has committed.
        prepared: each value that it has prepared, with the last view in which it did so.
        said: the view-changes that it has sent.
    """

    view: int = 0
    committed: Vote | None = None
    prepared: frozenset[Vote] = frozenset()
    said: frozenset[Message] = frozenset()

    def __str__(self) -> str:
        done = [f"prepared {vote}" for vote in sorted(self.prepared)]
        done += [f"committed {self.committed}"] if self.committed else []
        return f"view {self.view}, " + (", ".join(done) or "nothing prepared")


class Action(NamedTuple):
    """A step of a correct replica.

    Attributes:
        kind: view-change, prepare or commit.
        vote: the value that the replica prepares or commits, and the view.  In a view-change, only
            the view counts.
        upon: the messages of other correct replicas that allow this step.
        liars: the faulty replicas that support this step: all of them, since they can send anything
            at any time.  Empty for a view-change, which needs no messages.
    """

    kind: str
    vote: Vote
    upon: frozenset[Message] = frozenset()
    liars: tuple[int, ...] = ()

    def __str__(self) -> str:
        if self.kind == "view-change":
            return f"loses patience and moves to view {self.vote.view}"
        used = [str(one.sender) for one in sorted(self.upon)]
        used += [f"{liar} (faulty)" for liar in self.liars]
        senders = ", ".join(used) or "no other replica"
        if self.kind == "commit":
            return f"commits {self.vote}, with prepares of {senders}"
        proof = f", with view-changes of {senders}" if self.vote.view else ""
        return f"accepts a pre-prepare of {self.vote}{proof}"


type Step = Outcome[Local, Message, Vote]


class Pbft(System[Local, Action, Message, Vote]):
    """PBFT with ``faulty`` Byzantine replicas, which have the highest numbers.

    A quorum consists of all replicas except f = ``tolerated``; for example, 2f + 1 of 3f + 1
    replicas.

    ``mistake`` adds a mistake that the checker can find:

    - ``small-quorum``: a quorum has one replica too few, such as 2f of 3f + 1.
    - ``amnesia``: replicas accept any pre-prepare of a new view, whatever the view-changes say.
    """

    def __init__(
        self,
        replicas: int,
        tolerated: int,
        faulty: int,
        values: int,
        views: int,
        mistake: str | None = None,
    ) -> None:
        self._correct, self._faulty = range(replicas - faulty), faulty
        self._liars = tuple(range(replicas - faulty, replicas))
        self._values, self._views = range(values), range(views)
        self.quorum = replicas - tolerated - (1 if mistake == "small-quorum" else 0)
        self._some_correct = tolerated + 1
        self._believes = mistake == "amnesia"

    @property
    def processes(self) -> Sequence[int]:
        """The numbers of the correct replicas."""
        return self._correct

    def name(self, process: int) -> str:
        """Return the name of a replica in printed runs."""
        return f"replica {process}"

    def initial(self, process: int) -> Sequence[Local]:
        """Return the only initial state of a replica: it is in view 0."""
        return (Local(),)

    def events(self, process: int, sent: Collection[Message]) -> Iterable[Action]:
        """Yield every action that is possible after the messages in ``sent``."""
        others = [one for one in sent if one.sender != process]
        yield from (Action("view-change", Vote(view, 0)) for view in self._views[1:])
        for view, value in product(self._views, self._values):
            vote = Vote(view, value)
            changes = [one for one in others if (one.kind, one.view) == ("view-change", view)]
            for proof in self._one_of_each_sender(changes):
                yield Action("prepare", vote, proof, self._liars)
            prepares = [one for one in others if (one.kind, one.vote) == ("prepare", vote)]
            for upon in self._one_of_each_sender(prepares):
                yield Action("commit", vote, upon, self._liars)

    def _one_of_each_sender(self, messages: Sequence[Message]) -> Iterable[frozenset[Message]]:
        choices = [
            [frozenset[Message](), *(frozenset((one,)) for one in messages if one.sender == sender)]
            for sender in self._correct
        ]
        return (frozenset[Message]().union(*chosen) for chosen in product(*choices))

    def needs(self, event: Action) -> Collection[Message]:
        """Return the messages of correct replicas that must be sent before this step."""
        return event.upon

    def step(self, process: int, state: Local, event: Action) -> Step | None:
        """Return what a replica does in a step; None if the step is not possible now."""
        # The steps are Phase1b, Phase2av and Phase2b of the TLA+ specification.
        view, vote = event.vote.view, event.vote
        if event.kind == "view-change":
            if view <= state.view:
                return None
            change = Message("view-change", process, view, state.committed, state.prepared)
            said = state.said | {change}
            return Outcome(state._replace(view=view, said=said), (change,), None)
        if view < state.view:
            return None
        if event.kind == "commit":
            prepares = len(event.upon) + (vote in state.prepared) + self._faulty
            if prepares < self.quorum:
                return None
            commit = Message("commit", process, view, vote)
            return Outcome(state._replace(view=view, committed=vote), (commit,), vote)
        own = {change for change in state.said if change.view == view}
        if any(earlier.view >= view for earlier in state.prepared):
            return None
        if not self._is_safe(vote, event.upon | own):
            return None
        others = {earlier for earlier in state.prepared if earlier.value != vote.value}
        prepared = frozenset({vote, *others})
        prepare = Message("prepare", process, view, vote)
        return Outcome(state._replace(view=view, prepared=prepared), (prepare,), None)

    def _is_safe(self, vote: Vote, changes: Collection[Message]) -> bool:
        """Return whether the view-changes allow a replica to prepare ``vote``.

        Corresponds to ``KnowsSafeAt`` in the TLA+ specification.  All faulty replicas are assumed
        to support ``vote``, because they can send any view-change.
        """
        if vote.view == 0 or self._believes:
            return True
        if sum(change.vote is None for change in changes) + self._faulty >= self.quorum:
            return True
        return any(self._is_only_candidate(view, vote.value, changes) for view in range(vote.view))

    def _is_only_candidate(self, view: int, value: int, changes: Collection[Message]) -> bool:
        """Return whether ``value`` is the only value that can have been decided since ``view``.

        The view-changes in ``changes`` must show two things:

        - A quorum has committed no other value in ``view``, and nothing in a later view.
        - A correct replica has prepared ``value`` in ``view`` or later.
        """
        nothing_else = support = self._faulty
        for change in changes:
            last = change.vote
            nothing_else += last is None or last.view < view or last == Vote(view, value)
            support += any(one.value == value and one.view >= view for one in change.prepared)
        # A quorum has committed nothing else, and some correct replica has prepared the value.
        return nothing_else >= self.quorum and support >= self._some_correct


def _agreement(quorum: int, faulty: int) -> EverShown[Vote]:
    """Return the property that no two different values are decided.

    A value is decided if a quorum has committed it in the same view.
    """

    def agrees(seen: Sequence[Seen[Vote]]) -> bool:
        votes = [vote for shown in seen for vote in shown]
        decided = {vote.value for vote in votes if votes.count(vote) + faulty >= quorum}
        return len(decided) <= 1

    return EverShown({"agreement": agrees})


def model(
    replicas: int = 4,
    tolerated: int = 1,
    faulty: int = 1,
    values: int = 2,
    views: int = 2,
    mistake: str | None = None,
) -> Model[Local, Action, Message, Vote, Seen[Vote]]:
    """Return PBFT with the property ``agreement``.

    ``mistake`` is ``small-quorum``, ``amnesia`` or None; :class:`Pbft` explains them.
    """
    system = Pbft(replicas, tolerated, faulty, values, views, mistake)
    return Model(system, _agreement(system.quorum, faulty))


if __name__ == "__main__":
    print(model().check(), "with quorums of 2f replicas:", sep="\n\n")
    print(model(views=1, mistake="small-quorum").check())
