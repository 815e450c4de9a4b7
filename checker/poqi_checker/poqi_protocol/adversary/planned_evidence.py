"""Runs in which nodes agree on given evidence; they show that an outcome can really occur."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary, Timing, play_by_phases
from poqi_checker.poqi_protocol.adversary.player import Player, RuleRaisesError, up_to_violation
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Evidence, Message, Relay, SignedPrediction
from poqi_core.messages.prediction import Label, labels_of
from poqi_core.node.state import NodeState, finished
from poqi_core.properties import Property
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.run import Run


class PlannedEvidence(Adversary):
    """Liars and a network that let an honest leader, or a broadcast, collect just the given votes.

    ``votes`` has for each sample the label of each node that is to be in the evidence.
    """

    def __init__(
        self, instance: Instance, inputs: Inputs, votes: Sequence[Mapping[int, Label]]
    ) -> None:
        super().__init__(instance, inputs, Random(0))
        self._votes = votes

    def _collects(self, state: NodeState) -> bool:
        """Return whether the node is in the first ballot whose leader is honest and not late."""
        present = self._votes[state.sample].keys() - self.instance.byzantine
        ballots = range(state.ballots.ballot + 1)
        fitting = [one for one in ballots if leader_of(self.config, state, one) in present]
        return fitting == [state.ballots.ballot]

    def arrival(self, state: NodeState, message: Message) -> Timing:
        """Withhold each prediction that is not planned, or comes before its leader's turn."""
        if not isinstance(message, SignedPrediction) or finished(self.config, state):
            return Timing.NOW
        is_planned = message.node in self._votes[message.sample] and self._collects(state)
        return Timing.NOW if is_planned else Timing.WITHHELD

    def lies(self, state: NodeState) -> Iterator[Received]:
        """Yield the planned predictions of the liars."""
        votes = self._votes[state.sample]
        for liar in filter(votes.__contains__, self.liars):
            signed = SignedPrediction(liar, state.sample, votes[liar])
            if self.config.has_broadcast:
                yield Received(liar, Relay(liar, signed, 1 << liar))
            elif self._collects(state):
                yield Received(liar, signed)


def can_plan_evidence(question: Question) -> bool:
    """Return whether runs can follow a plan; losses and crashes are left to chance."""
    return question.network != "lossy" and not question.fault.crashes


def play_evidence(
    question: Question, instance: Instance, evidence: Sequence[Evidence], entry: Property
) -> Run | None:
    """Return a run with the ``evidence`` of the first samples, if that violates ``entry``.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    if not can_plan_evidence(question):
        return None
    votes = [{signed.node: labels_of(signed.label)[0] for signed in one} for one in evidence]
    votes += instance.predicted_by_honest[len(votes) :]
    # Leaders who lie or are late are passed over.
    instance = replace(instance, ballots=question.ballots or 1 + 2 * question.faults)
    player = Player(instance.run(question.network, ()), [entry])
    inputs = Inputs(instance, Random(0), has_batches=False)
    with suppress(RuleRaisesError):  # A violation before the exception still counts.
        play_by_phases(player, PlannedEvidence(instance, inputs, votes))
    played = player.result()
    return up_to_violation(played.run, entry) if played.violated else None
