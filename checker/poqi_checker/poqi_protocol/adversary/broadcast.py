"""The adversary of the profile ``synchronous``, which goes round by round.

Every honest message arrives, so the liars can only choose when to release a prediction of their
own, to whom, and with which signatures.  The later they do, the less time is left to pass it on.
In a steered run, they often choose the round and the label of the aim.
"""

from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.aim import Aim
from poqi_checker.poqi_protocol.adversary.byzantine import BroadcastAdversary
from poqi_checker.poqi_protocol.adversary.inputs import OTHER, Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary
from poqi_checker.poqi_protocol.assumptions.open_fields import draw_variant
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Relay, SignedPrediction
from poqi_core.messages.prediction import labels_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep


class _Release(NamedTuple):
    """A prediction that the liars show to the nodes ``to`` from a round on."""

    prediction: SignedPrediction
    round: int
    to: list[int]


class RelayAdversary(Adversary):
    """Liars that release predictions late, to few nodes, and with the signatures just needed."""

    def __init__(self, instance: Instance, inputs: Inputs, random: Random, aim: Aim | None) -> None:
        super().__init__(instance, inputs, random)
        self._aim = aim
        self._plans: dict[int, list[_Release]] = {}
        self._signers: dict[SignedPrediction, list[int]] = {}
        """Prediction -> the honest nodes that have signed it."""

    def observe(self, executed: ExecutedStep) -> None:
        """Note the honest signatures, which the liars can add to their own."""
        for output in executed.outputs:
            if isinstance(output, Send) and isinstance(relay := output.message, Relay):
                self._signers.setdefault(relay.prediction, []).append(relay.node)

    def lies(self, state: NodeState) -> Iterator[Received]:
        """Yield each released prediction with few signers, all true ones, and false ones."""
        if state.sample not in self._plans:
            self._plans[state.sample] = list(self._draw_releases(state.sample))
        number = state.broadcast.round
        for prediction, released, to in self._plans[state.sample]:
            if released <= number and state.node in to:
                sender = prediction.node if prediction.node in self.liars else self.liars[0]
                true = (prediction.node, *self.liars, *self._signers.get(prediction, ()))
                chain = list(dict.fromkeys((sender, *true)))
                absent = range(self.config.nodes, self.config.nodes + number)
                for signers in dict.fromkeys(
                    sum(1 << node for node in nodes)
                    for nodes in (
                        chain[: max(number, 1)],
                        chain,
                        self.liars,
                        range(self.config.nodes),
                        (*chain, *absent),
                    )
                ):
                    relay = Relay(sender, prediction, signers)
                    yield Received(sender, draw_variant(relay, self.random))

    def _draw_releases(self, sample: int) -> Iterator[_Release]:
        """Yield up to three rounds of releases, each by some liars with one label."""
        random, instance = self.random, self.instance
        last = self.config.broadcast_rounds
        for _ in range(random.choice((1, 1, 2, 3))):
            number = random.choice((0, 1, last - 1, last, random.randint(1, last)))
            aim = self._aim if self._aim is not None and random.random() < 0.5 else None
            number = number if aim is None else aim.state.broadcast.round
            to = self.some(instance.honest, 1, 1, len(instance.honest))
            if instance.adversary_evidence is not None:
                allowed = BroadcastAdversary(instance).predictions(sample)
                yield _Release(random.choice(allowed), number, to)
                continue
            label = random.choice(instance.answers)
            if aim and isinstance(aim.message, Relay) and instance.adversary_labels is None:
                label = max(labels_of(aim.message.prediction.label), default=label)
            for liar in self.some(self.liars, 1, len(self.liars), len(self.liars)):
                lie = self.inputs.lie(label, sample)
                yield _Release(SignedPrediction(liar, sample, lie), number, to)
            yield _Release(self._false_prediction(sample, label), number, to)

    def _false_prediction(self, sample: int, label: int) -> SignedPrediction:
        """Draw a prediction in an honest node's name, of an earlier sample, or of other inputs."""
        inputs, victim = self.inputs, self.random.choice(self.instance.honest)
        earlier = max(sample - 1, 0)
        return self.random.choice(
            (
                SignedPrediction(victim, sample, inputs.lie(label, sample)),
                SignedPrediction(victim, earlier, inputs.answer(victim, earlier)),
                SignedPrediction(self.liars[0], sample, inputs.lie(label, sample, OTHER)),
            )
        )
