"""A decided batch, and the answers that follow from it: labels, ties, a membership change."""

from collections.abc import Container, Iterable, Mapping, Sequence
from typing import NamedTuple

from poqi_cluster.certificate import TIES
from poqi_cluster.membership.changes import ACCEPTED
from poqi_cluster.membership.epochs import state_to_sign
from poqi_cluster.network.wire import BatchPart, StateFrame
from poqi_core import Config
from poqi_core.messages.message_types import DecisionProof, Evidence
from poqi_core.messages.prediction import labels_of
from poqi_core.node.step_outputs import Decided
from poqi_core.protocols.rules import is_tie

type Answers = tuple[tuple[bytes, tuple[int | None, ...]], ...]
"""What nodes sign about a batch: ``(request hash, labels)`` for each request, then the ties."""


class DecidedBatch(NamedTuple):
    """Decision about a batch of requests.

    Attributes:
        proof: the votes, and the quorum that has committed them.
        signatures: the signatures of the votes, and then those of the commits.
        parts: the requests of the batch; empty if the node does not know them.
        labels: input number -> label, for the inputs that got one.
        before: the protocol state before the batch.
        after: the protocol state after the batch.
    """

    proof: DecisionProof
    signatures: tuple[bytes, ...]
    parts: tuple[BatchPart, ...]
    labels: dict[int, int]
    before: StateFrame
    after: StateFrame

    @property
    def sample(self) -> int:
        """Number of the first input of the batch."""
        return self.proof.sample

    @property
    def evidence(self) -> Evidence:
        """The signed votes."""
        return self.proof.evidence

    @property
    def changes_members(self) -> bool:
        """Whether the batch has a membership change that was accepted."""
        return ACCEPTED in self.labels.values()

    def answers(self, config: Config) -> Answers:
        """Return what nodes sign about the batch; after a membership change also the state."""
        answers = answers_of(self.sample, self.parts, self.labels, self._ties(config))
        return (*answers, state_to_sign(self.after)) if self.changes_members else answers

    def _ties(self, config: Config) -> set[int]:
        """Return the numbers of the inputs that the same models could give another label."""
        votes = [labels_of(signed.label) for signed in self.evidence]
        if votes.count(votes[0]) == config.nodes:
            return set()  # Fast path for the usual case: all nodes agree.
        return {
            sample
            for sample, said in enumerate(zip(*votes, strict=True), self.sample)
            if sample in self.labels and is_tie(config, said, self.labels[sample])
        }


def labels_in(outputs: Iterable[object]) -> dict[int, int]:
    """Map the number of each input to its label, given the core's ``outputs`` about one batch."""
    labels = {output.sample: output.label for output in outputs if isinstance(output, Decided)}
    if ACCEPTED in labels.values():
        changes = [sample for sample, label in labels.items() if label == ACCEPTED]
        for sample in changes[1:]:  # Only the first membership change counts.
            del labels[sample]
    return labels


def answers_of(
    sample: int, parts: Sequence[BatchPart], labels: Mapping[int, int], ties: Container[int]
) -> Answers:
    """Split the ``labels`` of a batch that begins with ``sample`` by request, and add its ties."""
    answers: list[tuple[bytes, tuple[int | None, ...]]] = []
    first, tied = sample, list[int]()
    for index, part in enumerate(parts):
        inputs = range(first, first + part.inputs)
        answers.append((part.request, tuple(map(labels.get, inputs))))
        for one in inputs if ties else ():
            tied += (index, one - first) if one in ties else ()
        first += part.inputs
    return (*answers, (TIES, tuple(tied)))
