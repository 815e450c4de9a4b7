"""Check that nodes agree and keep their rewards when a cluster's members change.

Every choice of faulty nodes is checked, unless the user names them.

The model has two epochs with one sample each.  In the old epoch (sample 0), the old members vote
on the change.  In the new epoch (sample 1), the new members classify an input.  A node enters the
new epoch when it decides in favour of the change, or when f+1 members announce that epoch's
initial state.  A lagging node can therefore still be in the old epoch while others are in the new
one.  :func:`poqi_core.protocols.new_members.next_epoch` computes the first state of the new
epoch, and :func:`poqi_core.step.step` computes all other steps.

Agreement is guaranteed if liars hold at most f keys of an epoch for as long as any honest node is
in it.  :attr:`.MembersChange.stolen` gives liars more keys, to show what can go wrong.

Two restrictions keep the search small.  The leader of ballot 0 waits for the predictions of all
nodes.  Liars choose the evidence in their messages from only two fixed sets of signed
predictions.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance, Pattern, QuestionError, faulty_in
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_checker.system import EverSeen, EverShown, Ignored, Outcome, Predicate, System
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.config import Config
from poqi_core.messages.events import BallotCollectionClosed, Received, Sample
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import Label
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import Decided, Settled
from poqi_core.protocols import new_members
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.rules import most_faults
from poqi_core.readings import HARDENED
from poqi_core.sameness import KeyedNumbering
from poqi_custom.model import Findings, Model
from poqi_traces.text.steps import message_in_words
from poqi_traces.text.words import evidence_letters, letter, node_names

OLD, NEW = range(2)
"""The numbers of the old and the new epoch."""

_EPOCHS = ("old", "new")

YES: Label = 0
"""The label with which nodes vote for the change."""


@dataclass(frozen=True)
class MembersChange:
    """The members before and after a change.

    Attributes:
        faults: for each epoch (old, new), the number of faulty nodes tolerated.
        patterns: for each epoch, the label that each member predicts; None for a faulty member.
        stays: for each member of the new epoch, its number in the old epoch; None for a new node.
        ballots: for each epoch, the maximum number of ballots.
        stolen: honest members whose old keys are stolen as soon as they leave the old epoch.
    """

    faults: tuple[int, int]
    patterns: tuple[Pattern, Pattern]
    stays: tuple[int | None, ...]
    ballots: tuple[int, int] = (1, 1)
    stolen: tuple[int, ...] = ()

    def instance(self, epoch: int, keys: Collection[int] = ()) -> Instance:
        """Return the instance for ``epoch``, treating the members in ``keys`` as faulty.

        ``keys`` lists the honest members whose keys the liars hold.
        """
        pattern = self.patterns[epoch]
        known = tuple(None if node in keys else label for node, label in enumerate(pattern))
        ballots = self.ballots[epoch]
        readings = HARDENED if ballots > 1 else replace(HARDENED, timeout="none")
        nodes, faults = len(pattern), self.faults[epoch]
        config = Config(nodes, faults, readings, samples=2, keep_early=False, proofs=0)
        return Instance(config, (known,) * 2, len(pattern), 0, ballots, 2)


class MemberState(NamedTuple):
    """The state of a process: its epoch, and the number of its protocol state.

    ``state`` is None if the process has left the cluster or has not joined yet.
    """

    epoch: int
    state: int | None


class EpochPacket(NamedTuple):
    """A protocol message, identified by its number ``packet``, and the epoch it was signed for."""

    epoch: int
    packet: int


@dataclass(frozen=True, slots=True)
class StolenKey:
    """The theft of a member's key for the old epoch.

    The search treats the theft as a message from the member to the liars.  Afterwards, liars can
    sign for this member in the old epoch.
    """

    member: int


@dataclass(frozen=True, slots=True)
class EpochStart:
    """A message that announces the new epoch's initial state, so that lagging nodes can catch up.

    A member of both epochs sends this message once it has decided in favour of the change.

    Attributes:
        member: the number of the sender in the new epoch.
        state: the epoch's initial state, as a number in :attr:`ChangingMembers.states`.
    """

    member: int
    state: int


type Message = EpochPacket | StolenKey | EpochStart
"""Anything that a process can send to others in the search."""


class EpochEvent(NamedTuple):
    """An event at a node within an epoch."""

    epoch: int
    signed: int
    """The epoch for which the message was signed.  A node ignores a message for another epoch."""
    possible: int
    """The number of the :class:`.PossibleEvent`, such as the arrival of a certain message."""
    needed: tuple[Message, ...]
    """The messages that must have been sent before the event."""


class EpochChange(NamedTuple):
    """The event in which a lagging node catches up to the new epoch.

    The event requires that f+1 members have announced the same initial state for that epoch.

    Attributes:
        announced: the announcements by honest members; liars supply the rest of the f+1.
    """

    announced: tuple[EpochStart, ...]


type Event = EpochEvent | EpochChange
"""Anything that can happen to a process in the search."""


class SettledSample(NamedTuple):
    """The result of a sample at a node: the agreed evidence, and the label computed from it.

    Attributes:
        label: the label; None if the nodes have agreed that there is none.
        evidence: the signed predictions, as text.
        keeps_rewards: whether every member that stays keeps its reward in the new epoch.  Always
            True if the sample does not change the members.
    """

    sample: int
    label: Label | None
    evidence: str
    keeps_rewards: bool = True

    def __str__(self) -> str:
        label = "no label" if self.label is None else f"label {letter(self.label)}"
        # Each epoch has one sample, with the epoch's number, so sample ``OLD`` is the vote.
        if self.sample == OLD:
            label += ": the members change" if self.label == YES else ": no membership change"
        return f"{label}, decided for sample {self.sample} by evidence {self.evidence}"


type Step = Outcome[MemberState, Message, SettledSample]
"""The result of an event: the next state, the messages sent, and any sample just settled."""


class ChangingMembers(System[MemberState, Event, Message, SettledSample]):
    """The honest nodes of both epochs, as a system to explore.

    Attributes:
        numbers: for each process, its number in the old and in the new epoch; None if the process
            is faulty or not a member there.
        states: a number for each :class:`.NodeState`; the search stores only these numbers.
    """

    is_deterministic = True  # The core is pure.
    may_rest_while_resending = True

    def __init__(self, change: MembersChange) -> None:
        self.change = change
        instances = [change.instance(epoch) for epoch in (OLD, NEW)]
        self._systems = [PoqiSystem(instance) for instance in instances]
        self._configs = [instance.config for instance in instances]
        honest = instances[NEW].honest
        now = {change.stays[node]: node for node in honest if change.stays[node] is not None}
        self.numbers: list[tuple[int | None, int | None]] = [
            (node, now.get(node)) for node in instances[OLD].honest
        ]
        self.numbers += [(None, node) for node in honest if change.stays[node] is None]
        self.states = KeyedNumbering[NodeState]()
        self._packets = KeyedNumbering[HonestMessage]()
        self._possible_events = KeyedNumbering[PossibleEvent]()
        self._always: dict[int, tuple[EpochEvent, ...]] = {}

    @property
    def processes(self) -> Sequence[int]:
        """The old members, followed by the new nodes."""
        return range(len(self.numbers))

    def initial(self, process: int) -> Sequence[MemberState]:
        """Return the only state in which the process can begin."""
        old = self.numbers[process][OLD]
        if old is None:
            return (MemberState(NEW, None),)
        return (MemberState(OLD, self.states.number(initial(self._configs[OLD], old))),)

    def _event_in(self, epoch: int, possible: PossibleEvent, *sent: Message) -> EpochEvent:
        quoted = (EpochPacket(epoch, self._packets.number(one)) for one in possible.quotes)
        return EpochEvent(epoch, epoch, self._possible_events.number(possible), (*quoted, *sent))

    def _by_itself(self, process: int) -> Iterator[EpochEvent]:
        """Yield the events that need no message of an honest node: samples, timers and lies."""
        old, new = self.numbers[process]
        for epoch, node in ((OLD, old), (NEW, new)):
            if node is not None:
                for possible in self._systems[epoch].events(node, ()):
                    event = possible.event
                    if possible.sure and event != BallotCollectionClosed(epoch, 0):
                        yield self._event_in(epoch, possible)
                for lie in self._lies(epoch, self.change.instance(epoch), node):
                    yield self._event_in(epoch, lie)
        stolen, stays = self.change.stolen, self.change.stays
        if old is not None:
            for number in range(1, len(stolen) + 1):
                for keys in combinations(stolen, number):
                    if old not in keys:
                        thefts = tuple(map(StolenKey, keys))
                        for lie in self._lies(OLD, self.change.instance(OLD, keys), old):
                            yield self._event_in(OLD, lie, *thefts)
        if new is not None:
            # With their old keys, replaced members also try to vote in the new epoch.
            replaced = set(range(min(len(stays), len(self.change.patterns[OLD])))) - set(stays)
            keys = tuple(sorted(replaced - {new}))
            for lie in self._lies(NEW, self.change.instance(NEW, keys), new) if keys else ():
                yield self._event_in(NEW, lie)._replace(signed=OLD)

    def _lies(self, epoch: int, instance: Instance, node: int) -> Iterator[PossibleEvent]:
        """Yield the messages that faulty nodes can send to ``node`` in an epoch.

        To keep the search small, faulty nodes use only two sets of signed predictions as evidence.
        Two are enough to make nodes disagree.
        """
        if not instance.byzantine:
            return
        every = tuple(EvidenceAdversary(instance).evidence(epoch))
        other = every[1]
        if self.change.stolen:
            against = (one for one in reversed(every) if _is_against(instance.config, one))
            other = next(against, every[-1])
        pieces = {every[0], other}
        for possible in PoqiSystem(instance).events(node, ()):
            if not possible.sure and _evidence_in(possible) <= pieces:
                yield possible

    def events(self, process: int, sent: Collection[Message]) -> Iterable[Event]:
        """Yield every event that can happen at a node once the messages ``sent`` have been sent."""
        if process not in self._always:
            self._always[process] = tuple(self._by_itself(process))
        yield from self._always[process]
        announced = [message for message in sent if isinstance(message, EpochStart)]
        for message in sent:
            if isinstance(message, EpochPacket):
                packet = self._packets.values[message.packet]
                if self.numbers[process][message.epoch] in packet.recipients:
                    received = PossibleEvent(Received(packet.sender, packet.message), packet)
                    yield self._event_in(message.epoch, received, message)
        liars = len(faulty_in(self.change.patterns[NEW]))
        honest = max(1, self.change.faults[NEW] + 1 - liars)
        for announcements in combinations(announced, honest):
            if len({announcement.state for announcement in announcements}) == 1:
                yield EpochChange(announcements)

    def needs(self, event: Event) -> Collection[Message]:
        """Return the messages that must have been sent before ``event``."""
        return event.announced if isinstance(event, EpochChange) else event.needed

    def is_progress(self, event: Event) -> bool:
        """Return whether ``event`` must happen eventually; messages of faulty nodes need not."""
        return isinstance(event, EpochChange) or self._possible_events.values[event.possible].sure

    def accepts(self, event: EpochEvent) -> bool:
        """Return whether ``event`` was signed for the epoch in which it arrives."""
        return event.signed == event.epoch

    def step(self, process: int, state: MemberState, event: Event) -> Step | Ignored | None:
        """Run the protocol's code on ``event``, or move the node to the new epoch."""
        epoch, number = state
        if isinstance(event, EpochChange):
            new = self.numbers[process][NEW]
            if new is None or (epoch == NEW and number is not None):
                return None
            begins = self.states.values[event.announced[0].state]._replace(node=new)
            return Outcome(
                MemberState(NEW, self.states.number(begins)), self._stolen_key(process), None
            )
        if number is None or event.epoch != epoch or not self.accepts(event):
            return None
        before = self.states.values[number]
        possible = self._possible_events.values[event.possible]
        outcome = self._systems[epoch].step(before.node, before, possible)
        if not isinstance(outcome, Outcome):
            return outcome
        after = MemberState(epoch, self.states.number(outcome.state))
        sends = tuple(EpochPacket(epoch, self._packets.number(packet)) for packet in outcome.sends)
        if outcome.shown is None:
            return Outcome(after, sends, None)
        outputs = outcome.shown.outputs
        evidence = next(fact.evidence for fact in outputs if isinstance(fact, Settled))
        label = next((fact.label for fact in outputs if isinstance(fact, Decided)), None)
        settled = SettledSample(epoch, label, evidence_letters(evidence))
        if epoch == OLD and label == YES:
            return self._enter_new_epoch(process, outcome.state, sends, settled)
        return Outcome(after, sends, settled)

    def _stolen_key(self, process: int) -> tuple[Message, ...]:
        """Return the message that leaks the node's old key, or ``()`` if the key is not stolen."""
        old = self.numbers[process][OLD]
        return (StolenKey(old),) if old is not None and old in self.change.stolen else ()

    def _enter_new_epoch(
        self, process: int, state: NodeState, sends: tuple[Message, ...], settled: SettledSample
    ) -> Step:
        """Return the result of deciding the change: the node enters the new epoch."""
        new, stays = self.numbers[process][NEW], self.change.stays
        sends = (*sends, *self._stolen_key(process))
        if new is None:
            return Outcome(MemberState(NEW, None), sends, settled)
        begins = new_members.next_epoch(state, self._configs[NEW], new, stays)
        keeps = all(
            old is None or state.rewards[old] == begins.rewards[now]
            for now, old in enumerate(stays)
        )
        announced = EpochStart(new, self.states.number(begins._replace(node=0)))
        return Outcome(
            MemberState(NEW, self.states.number(begins)),
            (*sends, announced),
            settled._replace(keeps_rewards=keeps),
        )

    # Text for counterexamples

    def name(self, process: int) -> str:
        """Name a node for counterexamples; a renumbered node has a name like ``node 2, then 1``."""
        old, new = self.numbers[process]
        if old is None:
            return f"new node {new}"
        return f"node {old}" if new in (None, old) else f"node {old}, then {new}"

    def tell(self, process: int, state: MemberState, event: Event) -> str:
        """Describe an event in words."""
        if isinstance(event, EpochChange):
            members = node_names([announced.member for announced in event.announced])
            return f"learns from {members} how the new epoch begins, and enters it"
        occurs = self._possible_events.values[event.possible].event
        epoch = _EPOCHS[event.epoch]
        match occurs:
            case Received(sender, message):
                said = message_in_words(message, sender, in_letters=True)
                return f"receives in the {epoch} epoch from node {sender}: {said}"
            case Sample():
                if event.epoch == OLD:
                    return f"votes {letter(YES)} for the membership change, in sample {OLD}"
                return f"classifies sample {NEW} in the new epoch"
        return f"stops waiting in the {epoch} epoch"

    def tell_message(self, message: Message) -> str:
        """Describe a message in words."""
        match message:
            case EpochStart():
                return "how the new epoch begins, to all who are late"
            case StolenKey():
                return "its old key to the liars"
        packet = self._packets.values[message.packet]
        said = message_in_words(packet.message, packet.sender, in_letters=True)
        return f"{said} -> {node_names(packet.recipients)}" if packet.recipients else ""

    def tell_state(self, process: int, state: MemberState) -> str:
        """Describe a state by its epoch and sample."""
        if state.state is None:
            was_member = self.numbers[process][OLD] is not None
            return "has left" if was_member else "waits for the new epoch"
        return f"{_EPOCHS[state.epoch]} epoch, sample {self.states.values[state.state].sample}"

    # Methods that only make the search faster

    def slot(self, event: Event) -> Hashable:
        """Return the epoch and the ballot in which ``event`` can have an effect.

        The result is None for a change of epoch, which can have an effect at any time.
        """
        if isinstance(event, EpochChange):
            return None
        inner = self._systems[event.epoch].slot(self._possible_events.values[event.possible])
        return event.epoch, inner

    def slots(self, process: int, state: MemberState) -> Collection[Hashable]:
        """Return the :meth:`slot` (epoch and ballot) of each event that can affect the node now.

        The result also contains None, the slot of a change of epoch, which can happen at any time.
        """
        if state.state is None:
            return (None,)
        node = self.states.values[state.state]
        inner = self._systems[state.epoch].slots(node.node, node)
        assert inner is not None
        return (None, *((state.epoch, slot) for slot in inner))

    def stage(self, process: int, state: MemberState) -> Hashable:
        """Return the node's stage: its epoch, view, sample and ballot.

        Stages save work.  :meth:`step` can report that an event has no effect during the whole
        stage (:attr:`.Ignored.LASTING`).  The search then skips that event until the stage changes.
        """
        if state.state is None:
            return state
        node = self.states.values[state.state]
        return state.epoch, self._systems[state.epoch].stage(node.node, node)

    def heeds(self, process: int, state: MemberState, message: Message) -> bool:
        """Return whether ``message`` can still have an effect on the node, now or later."""
        epoch, number = state
        if isinstance(message, EpochStart):
            return epoch == OLD or number is None
        if isinstance(message, StolenKey):
            return epoch == OLD
        node, packet = self.numbers[process][message.epoch], self._packets.values[message.packet]
        if node is None or (packet.recipients and node not in packet.recipients):
            return False
        if number is None or message.epoch != epoch:
            return message.epoch > epoch or (number is None and message.epoch == NEW)
        return self._systems[epoch].heeds(node, self.states.values[number], packet)

    def in_scope(self, process: int, state: MemberState) -> bool:
        """Return whether the node is still within the search's limit on the number of ballots."""
        if state.state is None:
            return True
        node = self.states.values[state.state]
        return self._systems[state.epoch].in_scope(node.node, node)


def _evidence_in(possible: PossibleEvent) -> set[Evidence]:
    """Return the evidence in the event's message and in that message's lock."""
    message = getattr(possible.event, "message", None)
    named = (getattr(one, "evidence", None) for one in (message, getattr(message, "lock", None)))
    return {evidence for evidence in named if evidence is not None}


def _agree(part: str) -> Predicate[SettledSample]:
    """Return a predicate: for each sample, all nodes' results agree in the field ``part``."""

    def holds(seen: Sequence[EverSeen[SettledSample]]) -> bool:
        found = {(one.sample, getattr(one, part)) for shown in seen for one in shown}
        return len(found) == len({sample for sample, _ in found})

    return holds


PROPERTIES: EverShown[SettledSample] = EverShown(
    {
        "agreement": _agree("label"),
        "evidence-agreement": _agree("evidence"),
        "rewards-stay": lambda seen: all(one.keeps_rewards for shown in seen for one in shown),
    }
)
"""The properties to check for a membership change.

Nodes agree on labels and on evidence, and the members that stay keep their rewards.
"""


def member_changes(
    nodes: int,
    faults: int,
    stays: tuple[int | None, ...],
    *,
    byzantine: tuple[int, ...] | None = None,
    stolen: tuple[int, ...] = (),
    ballots: int = 1,
) -> tuple[MembersChange, ...]:
    """List the cases to check: one membership change, with every choice of faulty nodes.

    A faulty node that stays remains faulty.  In addition, new members are made faulty until the new
    cluster has as many faulty nodes as it tolerates.

    Args:
        nodes: the number of nodes before the change.
        faults: f, the number of faulty nodes before the change.
        stays: for each member after the change, its number before the change; None for a new node.
        byzantine: the faulty nodes before the change; None to check every choice.
        stolen: honest nodes whose old keys are stolen as soon as they complete the change.
        ballots: the maximum number of attempts to agree on the change.

    Raises:
        QuestionError, ConfigError: the numbers contradict each other.
    """
    Config(nodes, faults, HARDENED)
    if ballots < 1:
        raise QuestionError(f"the number of ballots must be at least 1, not {ballots}")
    old = [member for member in stays if member is not None]
    for node in (*old, *stolen, *(byzantine or ())):
        if not 0 <= node < nodes:
            raise QuestionError(f"node {node} does not exist; the nodes are 0 to {nodes - 1}")
    if not old or len(set(old)) < len(old):
        raise QuestionError("at least one node must stay, and no node can be listed twice")
    new_faults = most_faults(len(stays))
    placements = combinations(range(nodes), faults) if byzantine is None else [byzantine]
    changes = []
    for liars in placements:
        before = tuple(None if node in liars else YES for node in range(nodes))
        old_liars = [node for node, member in enumerate(stays) if member in liars]
        new_nodes = [node for node, member in enumerate(stays) if member is None]
        new_liars = {*old_liars, *new_nodes[: new_faults - len(old_liars)]}
        if len(old_liars) <= new_faults and not set(stolen) & set(liars):
            after = tuple(None if node in new_liars else YES for node in range(len(stays)))
            both = (ballots, 1)
            changes.append(
                MembersChange((faults, new_faults), (before, after), stays, both, stolen)
            )
    if not changes:
        raise QuestionError("more faulty nodes would stay than the new members tolerate")
    return tuple(changes)


def _is_against(config: Config, evidence: Evidence) -> bool:
    """Return whether nodes that agree on ``evidence`` refuse the change."""
    last = compute_outcome(config, 0, initial(config, 0).rewards, OLD, evidence).facts[-1]
    return not (isinstance(last, Decided) and last.label == YES)


def model_of_change(change: MembersChange) -> Model:  # type: ignore[type-arg]
    """Return the nodes of ``change`` with all their properties."""
    return Model(ChangingMembers(change), PROPERTIES)


def check_changes(
    changes: Sequence[MembersChange], asked: Sequence[str], engine: str, budget: Budget
) -> Findings:
    """Check ``changes`` in order, stopping at the first for which a property does not hold.

    ``asked`` names the properties to check.  An empty ``asked`` selects the default: only
    ``agreement`` for a change with stolen keys (:attr:`.MembersChange.stolen`), and all properties
    for any other change.

    Returns:
        The findings for the last change that was checked.  The numbers of states and transitions
        are sums over all changes.
    """
    found: list[Findings] = []
    for change in changes:
        model = model_of_change(change)
        if asked or change.stolen:
            model = model.only(asked or ["agreement"])
        found.append(model.check("reduced" if engine == "auto" else engine, budget))
        if found[-1].verdict is not Verdict.HOLDS:
            break
    liars = " or ".join(node_names(faulty_in(change.patterns[0])) for change in changes)
    before, after = (counted(ballots, "ballot") for ballots in changes[0].ballots)
    bounds = f"sample 0 decides the change in up to {before}, sample 1 follows in {after}"
    return replace(
        found[-1],
        scope=f"every run with {liars} Byzantine before the change, and two sets of predictions to "
        "choose from; sample 0 decides the change, and sample 1 follows",
        scope_rows=(
            ("faults", f"{liars} Byzantine before the change"),
            ("bounds", f"{bounds}; two sets of predictions"),
        ),
        states=sum(one.states for one in found),
        transitions=sum(one.transitions for one in found),
        depth=max(one.depth for one in found),
    )
