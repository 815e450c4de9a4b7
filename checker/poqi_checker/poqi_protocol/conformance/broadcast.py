"""The steps of Dolev and Strong's broadcast, and the events that try them on one node.

The proof needs a node to act as well as to refuse, so each step has exactly one next state:

- In round r, a node accepts a prediction with r signatures, among them those of its author and its
  sender.  It accepts at most two of one author.
- Before round f+1, it relays what it accepts to all who have not signed it, with its own signature
  added.  It may send more, but signs only what it has accepted.
- After round f+1, it settles on the predictions of the authors of whom it has accepted one.

These steps read and change only what concerns one author and one sample, and only compare labels.
So a check that has passed also allows a search to split the broadcast by author and by sample.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from functools import cache

from poqi_checker.poqi_protocol.conformance.exploration import SAMPLES, NodeModel, NotAllowedError
from poqi_checker.poqi_protocol.conformance.settling import Settling, check_state
from poqi_core.bit_masks import nodes_of
from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, RoundEnded, Sample
from poqi_core.messages.message_types import Endorsement, Message, Relay, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, LabelOrBatch
from poqi_core.messages.quoted_signatures import quoted
from poqi_core.node.state import BroadcastLog, NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_core.protocols.running_timers import round_end
from poqi_traces.text.steps import message_in_words
from poqi_traces.text.words import evidence_letters, node_names

_LABELS = 0, ABSTAINS, 1
"""The labels in messages.  A state in which a peer's label is the third is out of bounds."""
_EQUIVOCATED = "equivocated"


class BroadcastModel(NodeModel):
    """One node of the profile ``synchronous``."""

    ACTIONS = ()  # A node must act, so each action is checked wherever it is due.

    def __init__(self, config: Config, node: int, sample: int) -> None:
        super().__init__(config, node, sample)
        self._own = _LABELS[node % len(_LABELS)]
        self._last_round = config.faults + 1
        self._settling = Settling(config)
        self._relays = cache(self._relays_of)

    def orbit(self, state: NodeState) -> Hashable | None:
        """Return the round, and how many peers have each label or have equivocated."""
        heard = [self._heard(state.broadcast, peer) for peer in self.peers]
        if _LABELS[-1] in heard:
            return None
        return state.prediction, state.broadcast.round, tuple(sorted(map(str, heard)))

    def _heard(self, log: BroadcastLog, author: int) -> LabelOrBatch | str | None:
        if log.equivocators >> author & 1:
            return _EQUIVOCATED
        return next((signed.label for signed in log.accepted if signed.node == author), None)

    def events(self, state: NodeState) -> Iterator[Event]:
        """Yield the samples, the ends of all rounds, and relays for one author of each kind."""
        for sample in range(max(0, self.sample - 1), self.sample + 2):
            yield Sample(sample, self._own)
            for number in range(self._last_round + 2):
                yield RoundEnded(sample, number)
        log = state.broadcast
        authors = {self._heard(log, peer): peer for peer in reversed(self.peers)}
        for author in (*authors.values(), self.node):
            yield from self._relays(author, log.round)

    def _relays_of(self, author: int, number: int) -> list[Received]:
        """Return the relays of the predictions of ``author`` that are tried in round ``number``."""
        others = [peer for peer in self.peers if peer != author]
        relays = []
        # Nobody can forge another prediction of the node itself.
        for label in (self._own,) if author == self.node else _LABELS:
            prediction = SignedPrediction(author, self.sample, label)
            for count in range(1, min(self._last_round + 1, len(others) + 1) + 1):
                chain = [author, *others[: count - 1]]
                relay = Relay(chain[-1], prediction, sum(1 << signer for signer in chain))
                relays.append(Received(relay.node, relay))
                if count == max(number, 1):
                    relays += self._with_one_field_wrong(relay)
        return relays

    def _with_one_field_wrong(self, relay: Relay) -> Iterator[Received]:
        nodes, prediction, sender = self.config.nodes, relay.prediction, relay.node
        predictions = [
            *(replace(prediction, sample=self.sample + offset) for offset in (-1, 1)),
            *(replace(prediction, node=nobody) for nobody in (-1, nodes)),
            replace(prediction, label=ABSTAINS - 1),
        ]
        for wrong in predictions:
            yield Received(sender, replace(relay, prediction=wrong))
        outsiders = [peer for peer in self.peers if not relay.signers >> peer & 1]
        # The signers stay as many, but one is replaced by another node or by one that is none.
        for missing in dict.fromkeys((prediction.node, sender)):
            for added in (*outsiders[:1], nodes):
                signers = relay.signers & ~(1 << missing) | 1 << added
                yield Received(sender, replace(relay, signers=signers))
        yield Received(sender, replace(relay, signers=relay.signers | 1 << nodes))
        for other in (*outsiders[:1], self.node, nodes):
            yield Received(other, relay)
            yield Received(other, replace(relay, node=other))

    def check_ignored(self, state: NodeState, event: Event) -> None:
        """Check that the broadcast lets the node ignore ``event``."""
        if self._ends_sample(state, event) or self._expected(state, event)[0] is not state:
            raise NotAllowedError("ignores this, though the proof needs it to act")

    def check(
        self, before: NodeState, event: Event, after: NodeState, outputs: Sequence[Output]
    ) -> None:
        """Compare a step with that of the broadcast."""
        expected, due = self._expected(before, event)
        sent = [output for output in outputs if isinstance(output, Send)]
        reached = {(send.message, node) for send in sent for node in send.recipients}
        is_short = any(
            (send.message, node) not in reached for send in due for node in send.recipients
        )
        if is_short or not all(
            self._may_send(one.message, before, event, expected) for one in sent
        ):
            raise NotAllowedError(
                f"sends {_in_words(sent, self.node)}, where the proof needs "
                f"{_in_words(due, self.node)}"
            )
        if isinstance(event, Received) and expected is not before:
            _check_verified(event)
        evidence = self._settling.evidence_of(before, after, outputs)
        if self._ends_sample(before, event):
            if evidence != before.broadcast.accepted:
                accepted = evidence_letters(before.broadcast.accepted)
                raise NotAllowedError(f"does not settle on the predictions {accepted}")
        else:
            check_state(after, expected)
        if round_end(self.config, after) != RoundEnded(after.sample, after.broadcast.round):
            raise NotAllowedError("does not wait for the end of its round")

    def _may_send(
        self, message: Message, before: NodeState, event: Event, after: NodeState
    ) -> bool:
        """Return whether ``message`` relays an accepted prediction, with signatures at hand."""
        if not isinstance(message, Relay) or message.node != self.node:
            return False
        prediction, accepted = message.prediction, after.broadcast.accepted
        held = 1 << self.node | 1 << prediction.node
        if isinstance(event, Received) and isinstance(got := event.message, Relay):
            if got.prediction == prediction:
                held |= got.signers
                accepted += (prediction,) if after is not before else ()
        return prediction in accepted and not message.signers & ~held

    def _ends_sample(self, state: NodeState, event: Event) -> bool:
        is_last = state.broadcast.round == self._last_round
        return is_last and event == RoundEnded(state.sample, self._last_round)

    def _expected(self, state: NodeState, event: Event) -> tuple[NodeState, list[Send]]:
        """Return the next state and the messages of a step that does not end the sample."""
        log = state.broadcast
        if isinstance(event, Received):
            return self._after_relay(state, event)
        if state.prediction is not None:
            if event == RoundEnded(state.sample, log.round):
                return state._replace(broadcast=log._replace(round=log.round + 1)), []
        elif isinstance(event, Sample) and event.index == state.sample < SAMPLES:
            own = SignedPrediction(self.node, state.sample, self._own)
            after = state._replace(prediction=self._own, broadcast=BroadcastLog(accepted=(own,)))
            return after, self._relay(own, 0)
        return state, []

    def _after_relay(self, state: NodeState, event: Received) -> tuple[NodeState, list[Send]]:
        relay, log = event.message, state.broadcast
        assert isinstance(relay, Relay)
        prediction, author = relay.prediction, relay.prediction.node
        if prediction.sample != state.sample or not self._is_signed(relay, event.sender, log.round):
            return state, []
        heard = self._heard(log, author)
        if heard in (_EQUIVOCATED, prediction.label):
            return state, []
        if heard is None:
            accepted = sorted((*log.accepted, prediction), key=lambda signed: signed.node)
            log = log._replace(accepted=tuple(accepted))
        else:
            others = tuple(signed for signed in log.accepted if signed.node != author)
            log = log._replace(accepted=others, equivocators=log.equivocators | 1 << author)
        sent = self._relay(prediction, relay.signers) if log.round < self._last_round else []
        return state._replace(broadcast=log), sent

    def _is_signed(self, relay: Relay, sender: int, number: int) -> bool:
        """Return whether ``relay`` is well formed, and has the signatures for round ``number``."""
        signers, author = relay.signers, relay.prediction.node
        return (
            0 < number <= signers.bit_count()
            and relay.prediction.label in _LABELS
            and sender == relay.node != self.node
            and author >= 0
            and not signers >> self.config.nodes
            and signers >> author & signers >> sender & 1 == 1
        )

    def _relay(self, prediction: SignedPrediction, signers: int) -> list[Send]:
        """Return the message that passes ``prediction`` on; none if all peers have signed it."""
        recipients = tuple(sorted(peer for peer in self.peers if not signers >> peer & 1))
        relay = Relay(self.node, prediction, signers | 1 << self.node)
        return [Send(recipients, relay)] if recipients else []


def _check_verified(event: Received) -> None:
    """Check that a real node verifies each signature of a relay but that of its sender."""
    relay = event.message
    assert isinstance(relay, Relay)
    prediction, verified = relay.prediction, set(quoted(relay))
    for signer in nodes_of(relay.signers & ~(1 << event.sender)):
        signed = prediction if signer == prediction.node else Endorsement(signer, prediction)
        if signed not in verified:
            raise NotAllowedError(f"counts the signature of node {signer}, which `quoted` omits")


def _in_words(sent: Sequence[Send], sender: int) -> str:
    described = [
        f"{node_names(send.recipients)} {message_in_words(send.message, sender)}" for send in sent
    ]
    return " and ".join(described) or "nothing"
