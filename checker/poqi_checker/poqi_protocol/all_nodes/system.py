"""PoQI as an asynchronous system: which events, such as timeouts, can happen and when.

Each honest node is a process, and takes its steps with the protocol's own code
(:func:`poqi_core.step.step`).  Faulty nodes are not processes: each message that they could send is
an event that can happen at any time (:mod:`..adversary`).  Nodes do not crash here, since a
crash is indistinguishable from a delay.  Crashes are explored in lock-step rounds.

States that differ only in who signed a certificate are merged (:mod:`.signers`).

A node only counts votes (prepares and commits) until they form a quorum, so a liar's vote is
deferred until it can complete one (``docs/design/reduced-search.md``).
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from itertools import product, starmap
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.postponed_votes import is_only_counted
from poqi_checker.poqi_protocol.all_nodes.records import (
    REMARKS,
    Facts,
    ObservedNumbering,
    observed_outputs,
)
from poqi_checker.poqi_protocol.all_nodes.signers import anonymous_output, anonymous_state
from poqi_checker.system import Ignored, Outcome, System
from poqi_core.config import Config
from poqi_core.interning import Numbering
from poqi_core.messages.events import (
    BallotCollectionClosed,
    BallotTimeOut,
    CollectionClosed,
    Event,
    Received,
    RoundEnded,
    Sample,
    TimeOut,
)
from poqi_core.messages.message_types import (
    Commit,
    Endorsement,
    EvidenceCommit,
    EvidenceMessage,
    EvidencePrepare,
    LabelMessage,
    Message,
    Prepare,
    Proposal,
    Relay,
    SignedPrediction,
)
from poqi_core.messages.prediction import label_of
from poqi_core.messages.quoted_signatures import statements
from poqi_core.node.counted_messages import senders
from poqi_core.node.early_messages import can_affect
from poqi_core.node.state import NodeState, initial
from poqi_core.node.step_outputs import IgnoredEvent, Output, Send
from poqi_core.runs.possible_events import asynchronous_timers
from poqi_core.sameness import are_same, key_of, require_keys
from poqi_core.step import step
from poqi_traces.effects import has_effect

_WORK_OF_A_STEP = 20
"""The work that a step of PoQI's rules counts beyond that of any protocol's step."""


def can_wait(config: Config, faulty: int, state: NodeState, event: Received) -> bool:
    """Return whether ``event`` is a vote that falls short of a quorum even if all liars join it.

    ``faulty`` is a bit mask of the faulty nodes, and ``state`` is the receiver's state.  Only
    prepares and commits count as votes.
    """
    message, log = event.message, state.log
    match message:
        case Prepare() if message.view == state.view:
            counted = senders(log.prepares, message.label, label_of(message.final))
        case Commit() if message.view == state.view:
            final = label_of(message.final)
            counted = senders(log.commits, final, final)
        case EvidencePrepare() | EvidenceCommit():
            candidate, ballot = state.ballots.candidate, (state.sample, state.ballots.ballot)
            if candidate is None or ballot != (message.sample, message.ballot):
                return False
            if candidate.evidence != message.evidence:
                return False
            by_kind = isinstance(message, EvidencePrepare)
            counted = candidate.prepares if by_kind else candidate.commits
        case _:
            return False
    return (counted | faulty).bit_count() < config.quorum


def _slot_of(message: EvidenceMessage | Relay) -> Hashable:
    """Return the slot of ``message``: the part of a run in which it can have an effect.

    - For a proposal, it is ``(sample, ballot)``.
    - For a vote on evidence, it is ``(sample, ballot, evidence)``.
    - For a message that is not tied to one ballot, it is ``(sample, None)``.
    """
    match message:
        case Relay(_, prediction):
            return prediction.sample, None
        case Proposal():
            return message.sample, message.ballot
        case EvidencePrepare() | EvidenceCommit():
            # A node ignores votes for any evidence but the one that it has prepared.
            return message.sample, message.ballot, message.evidence
    return message.sample, None  # The message counts in every ballot.


class HonestMessage(NamedTuple):
    """A message that an honest node has sent, or a statement that it has signed.

    For a statement, ``recipients`` is empty.  Statements are recorded because faulty nodes can
    quote them.
    """

    sender: int
    recipients: tuple[int, ...]
    message: Message


class PossibleEvent(NamedTuple):
    """An event that can happen at a node once certain messages have been sent.

    Attributes:
        packet: the honest message that arrives; None for any other event.
        quotes: the honest statements that a faulty node's message quotes.
        sure: True if the event must eventually happen in a fair network; False for messages of
            faulty nodes.
    """

    event: Event
    packet: HonestMessage | None
    quotes: tuple[HonestMessage, ...] = ()
    sure: bool = True


type PoqiOutcome = Outcome[NodeState, HonestMessage, Facts]
"""The result of a PoQI step: the next state, the messages sent, and the facts for properties."""


class PoqiSystem(System[NodeState, PossibleEvent, HonestMessage, Facts]):
    """The honest nodes of an instance, as a system to explore."""

    may_rest_while_resending = True
    """A run is stuck once no honest event leads to a change, as in ``Execution.honest_steps``."""

    def __init__(
        self,
        instance: Instance,
        *,
        name_signers: bool = True,
        shows_sends: bool = False,
        tries_everything: bool = False,
        lets_votes_wait: bool = False,
        asks_for_timers: bool = False,
    ) -> None:
        """Create a system of the honest nodes of ``instance``.

        Args:
            instance: the faulty nodes, and the labels that the others predict.
            name_signers: False to merge states that differ only in who signed a certificate.
            shows_sends: True if properties depend on the messages that nodes send.
            tries_everything: True to try every event in every state.  Otherwise events that the
                protocol reports as ignored are skipped.
            lets_votes_wait: True to defer votes of faulty nodes until they can complete a quorum.
            asks_for_timers: True to take each state's timers from the rules (:meth:`events_in`), as
                every search does.  Otherwise :meth:`events` lists the shipped timers, for callers
                that have no state at hand.
        """
        self._asks_for_timers = asks_for_timers
        self.instance = instance
        self.hidden_types = REMARKS if shows_sends else (*REMARKS, Send)
        """The output types that properties do not observe."""
        self.names_signers, self.tries_everything = name_signers, tries_everything
        self._lets_votes_wait = lets_votes_wait
        self._faulty = sum(1 << node for node in instance.byzantine)
        self._config = instance.config
        self._bounds = instance.run("", ())
        self._always: dict[int, tuple[PossibleEvent, ...]] = {}
        """Node number -> its events other than honest messages, such as timeouts and lies."""

    @property
    def processes(self) -> Sequence[int]:
        """The honest nodes."""
        return self.instance.honest

    def initial(self, process: int) -> Sequence[NodeState]:
        """Return the only state in which the node can begin."""
        return (initial(self._config, process, self.instance.start_view),)

    def _by_itself(self, node: int) -> Iterator[PossibleEvent]:
        """Yield all events at a node except the arrival of honest nodes' messages.

        These are the node's own predictions, its timeouts, and messages of faulty nodes.
        """
        instance, config = self.instance, self._config
        for index, row in enumerate(instance.predicted):
            label = row[node]
            assert label is not None
            yield PossibleEvent(Sample(index, label), None)
        if not self._asks_for_timers:
            yield from (PossibleEvent(timer, None) for timer in self._list_shipped_timers())
        if config.uses_evidence:
            for received, quotes in byzantine_messages(instance):
                # Endorsements are omitted here, because the lock-step search tracks them itself.
                on_record = tuple(
                    HonestMessage(statement.node, (), statement)
                    for statement in quotes
                    if not isinstance(statement, Endorsement)
                )
                yield PossibleEvent(received, None, on_record, sure=False)
            return
        for received, _ in byzantine_messages(instance):
            yield PossibleEvent(received, None, sure=False)

    def _list_shipped_timers(self) -> Iterator[Event]:
        """Yield the timers of the shipped rules, within the bounds."""
        instance, config = self.instance, self._config
        samples = range(len(instance.predicted))
        if config.has_broadcast:
            yield from starmap(RoundEnded, product(samples, range(config.broadcast_rounds + 1)))
        elif config.has_ballots:
            for sample, ballot in product(samples, range(instance.ballots)):
                yield BallotCollectionClosed(sample, ballot)
                if config.readings.timeout == "ballot":
                    yield BallotTimeOut(sample, ballot)
                    if ballot:
                        yield BallotTimeOut(sample, ballot, again=True)
        else:
            for view in range(instance.start_view, instance.last_view + 1):
                if config.readings.timeout != "none":
                    yield TimeOut(view)
                if config.collect is None:
                    yield CollectionClosed(view)

    def events(self, process: int, sent: Collection[HonestMessage]) -> Iterable[PossibleEvent]:
        """Yield every event that can happen at a node once the messages ``sent`` have been sent."""
        if process not in self._always:
            self._always[process] = tuple(self._by_itself(process))
        yield from self._always[process]
        yield from self.further_events(process, sent)

    def further_events(
        self, process: int, sent: Collection[HonestMessage]
    ) -> Iterable[PossibleEvent]:
        """Yield the arrivals of the messages ``sent``."""
        for packet in sent:
            if process in packet.recipients and not self._bounds.exceeds_ballot_limit(
                packet.message
            ):
                yield PossibleEvent(Received(packet.sender, packet.message), packet)

    def events_in(self, process: int, state: NodeState) -> Iterable[PossibleEvent]:
        """Return the timers that a node in ``state`` runs; each can expire at any time."""
        timers = asynchronous_timers(self._config, state) if self._asks_for_timers else ()
        return [PossibleEvent(timer, None) for timer in timers]

    def needs(self, event: PossibleEvent) -> Collection[HonestMessage]:
        """Return the messages of honest nodes that must have been sent before ``event``."""
        return event.quotes if event.packet is None else (event.packet,)

    def _build_numbering[Value: Hashable](self) -> Numbering[Value]:
        return ObservedNumbering()

    def occurrence(self, event: PossibleEvent) -> Hashable:
        """Return the key of ``event``, as no two are outcomes of one random choice."""
        return key_of(event)

    def is_progress(self, event: PossibleEvent) -> bool:
        """Return whether ``event`` must happen eventually; messages of faulty nodes need not."""
        return event.sure

    def slot(self, event: PossibleEvent) -> Hashable:
        """Return the sample and ballot of ``event``; None if it is tied to neither."""
        match event.event:
            case Received(_, message) if not isinstance(message, LabelMessage):
                return _slot_of(message)
            case RoundEnded(sample):
                return sample, None
            case BallotTimeOut(sample, ballot) | BallotCollectionClosed(sample, ballot):
                return sample, ballot
            case _:
                return None

    def slots(self, process: int, state: NodeState) -> Collection[Hashable] | None:
        """Return the ballots whose events can have an effect; None if all can."""
        if self.tries_everything:
            return None
        sample, log = state.sample, state.ballots
        own = () if log.candidate is None else ((sample, log.ballot, log.candidate.evidence),)
        return None, (sample, None), (sample, log.ballot), *own

    def step(
        self, process: int, state: NodeState, event: PossibleEvent
    ) -> PoqiOutcome | Ignored | None:
        """Run the protocol's code on ``event``, and convert the result for the search."""
        count_work(_WORK_OF_A_STEP)
        after, outputs = step(self._config, state, event.event)
        require_keys(outputs)
        if not self.names_signers:
            after, outputs = anonymous_state(after), tuple(map(anonymous_output, outputs))
        if (told := self.convert(state, event, after, outputs)) is not None:
            return Outcome(after, *told)
        return Ignored.LASTING if self.ignores_until_next_stage(outputs[0]) else None

    def convert(
        self, state: NodeState, event: PossibleEvent, after: NodeState, outputs: tuple[Output, ...]
    ) -> tuple[tuple[HonestMessage, ...], Facts | None] | None:
        """Return what a step sends, and what it shows; None if the search need not take it."""
        if not has_effect(state, after, outputs):
            return None
        sends = tuple(self._packets(state.node, outputs))
        facts = observed_outputs(outputs, self.hidden_types)
        if self._lets_votes_wait and not sends and not facts and event.packet is None:
            received = event.event
            if isinstance(received, Received) and can_wait(
                self._config, self._faulty, state, received
            ):
                if self._config.uses_evidence or is_only_counted(state, after, received):
                    return None
        return sends, Facts(facts, after, are_same(after, state)) if facts else None

    def ignores_until_next_stage(self, output: Output) -> bool:
        """Return whether ``output`` marks an event as ignored until the :meth:`stage` changes."""
        ignored = isinstance(output, IgnoredEvent) and output.reason.lasts
        return ignored and not self.tries_everything

    def _packets(self, process: int, outputs: Iterable[Output]) -> Iterator[HonestMessage]:
        """Yield the messages that a step sends, and the statements that the node signs in them."""
        # Skip the statements inside certificates: an anonymised certificate can name this node
        # although it never signed.
        for output in outputs:
            if isinstance(output, Send):
                message = output.message
                yield HonestMessage(process, output.recipients, message)
                for statement in statements(message):
                    own = statement.node == process
                    if own and (statement == message or isinstance(statement, SignedPrediction)):
                        yield HonestMessage(process, (), statement)

    def stage(self, process: int, state: NodeState) -> Hashable:
        """Return the node's stage: ``(view, sample, ballot, whether it awaits its prediction)``.

        Within a stage, the search does not retry events that the node is known to ignore
        (:meth:`ignores_until_next_stage`).
        """
        return state.view, state.sample, state.ballots.ballot, state.prediction is None

    def heeds(self, process: int, state: NodeState, message: HonestMessage) -> bool:
        """Return whether ``message`` can still have an effect on the node, now or later."""
        return (
            # Without recipients, the message is a statement that faulty nodes can quote to anybody.
            (process in message.recipients or not message.recipients)
            and self._bounds.is_within_limits(state)
            and (self.tries_everything or can_affect(self._config, state, message.message))
        )

    def in_scope(self, process: int, state: NodeState) -> bool:
        """Return whether the node is still within the question's limits on views and ballots."""
        return self._bounds.is_within_limits(state)
