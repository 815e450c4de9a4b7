"""What honest nodes predict in a random run, and which inputs their models get."""

from collections.abc import Iterator, Sequence
from random import Random

from poqi_checker.instance import Instance
from poqi_checker.question import Question
from poqi_core.messages.events import Sample
from poqi_core.messages.prediction import ABSTAINS, Batch, Label, LabelOrBatch
from poqi_core.node.state import NodeState, awaited_sample

USUAL, OTHER, STRAY = range(3)
"""The digests of batches: the run's inputs, others with the same labels, and a few nodes' own."""

_WITH_ABSTENTIONS = 0.2
"""The share of samples for which some honest nodes have no answer, if the protocol allows that."""


def draw_instance(question: Question, random: Random) -> Instance:
    """Draw the faulty nodes and the honest predictions, unless ``question`` fixes them.

    Most nodes predict one label, which mostly changes from sample to sample.  The others are often
    none, or f: with these the liars can still choose whether a primary is rejected.
    """
    if question.predictions is not None:
        return question.instance(question.predictions)
    nodes, labels = range(question.nodes), question.labels
    faulty = draw_faulty_nodes(question, random)
    honest = [node for node in nodes if node not in faulty]
    rows, usual = [], random.randrange(labels)
    lowest = int(question.leaves_label_to_liars and random.random() < 0.5)
    for sample in range(question.samples):
        usual = (usual + random.choice((0, 1, 1, 1))) % labels
        few = min(question.faults, len(honest))
        sizes = 0, 0 if sample else few, few, len(honest) // 2, random.randint(0, len(honest))
        dissenters = random.choice(sizes) if labels > 1 else 0
        row = draw_predictions(honest, usual, dissenters, labels, random)
        names: Sequence[Label] = range(lowest, lowest + labels)
        if question.has_edited_outcome:
            names = random.sample(question.label_set, labels)
        row = {node: names[label] for node, label in row.items()}
        if question.allows_abstentions and random.random() < _WITH_ABSTENTIONS:
            row |= dict.fromkeys(random.sample(honest, random.randint(1, len(honest))), ABSTAINS)
        rows.append(tuple(map(row.get, nodes)))
    return question.instance(tuple(rows))


def draw_faulty_nodes(question: Question, random: Random) -> tuple[int, ...]:
    """Draw the faulty nodes, unless ``question`` fixes them."""
    if question.byzantine is not None:
        return question.byzantine
    return tuple(random.sample(range(question.nodes), question.faulty_count))


def draw_predictions(
    honest: Sequence[int], usual: Label, dissenters: int, labels: int, random: Random
) -> dict[int, Label]:
    """Return node -> its label for one sample: ``usual``, except for so many ``dissenters``."""
    row = dict.fromkeys(honest, usual)
    for node in random.sample(honest, dissenters) if labels > 1 else ():
        row[node] = (usual + random.randrange(1, labels)) % labels
    return row


class Inputs:
    """The answers of the honest nodes' models: single labels, or batches as in a cluster.

    Attributes:
        strays: the nodes that first classify inputs of their own, with a label that no other honest
            node predicts.  Together with the liars they are too few for evidence.
    """

    def __init__(self, instance: Instance, random: Random, *, has_batches: bool) -> None:
        self._instance, self._has_batches = instance, has_batches
        config, samples = instance.config, len(instance.predicted)
        # Sample numbers are skipped after a larger batch, so only the last batch is larger.
        self._last_batch = random.randrange(samples) if has_batches else samples
        self._digests: dict[int, int] = {}
        self.strays: list[int] = []
        if has_batches and config.has_ballots and random.random() < 0.5:
            most = config.nodes - config.faults - len(instance.byzantine) - 1
            self.strays = random.sample(instance.honest, max(0, most))

    def events(self, state: NodeState) -> Iterator[Sample]:
        """Yield the answer that the node waits for, or the one that replaces its batch."""
        node, sample = state.node, awaited_sample(state)
        if sample is None:
            own = state.prediction
            if isinstance(own, Batch) and own.digest != self.digest(state.sample):
                yield Sample(state.sample, self.answer(node, state.sample))
        elif sample < len(self._instance.predicted):
            is_stray = node in self.strays
            yield Sample(sample, self.stray(sample) if is_stray else self.answer(node, sample))

    def digest(self, sample: int) -> int:
        """Return which inputs the nodes classify for ``sample`` by now."""
        return self._digests.get(sample, USUAL)

    def replace(self, sample: int) -> None:
        """Let the nodes classify other inputs for ``sample``, as they do if a leader has those."""
        self._digests[sample] = OTHER

    def answer(self, node: int, sample: int, digest: int | None = None) -> LabelOrBatch:
        """Return what the honest ``node`` signs for ``sample``."""
        rows = self._instance.predicted_by_honest[sample : sample + self._size(sample)]
        return self._batch(tuple(row[node] for row in rows), sample, digest)

    def lie(self, label: Label, sample: int, digest: int | None = None) -> LabelOrBatch:
        """Return the answer that gives ``label`` to every input of ``sample``."""
        return self._batch((label,) * self._size(sample), sample, digest)

    def stray(self, sample: int) -> LabelOrBatch:
        """Return what the stray nodes sign for their own inputs."""
        return self.lie(self._instance.labels - 1, sample, STRAY)

    def _size(self, sample: int) -> int:
        return len(self._instance.predicted) - sample if sample >= self._last_batch else 1

    def _batch(self, labels: tuple[Label, ...], sample: int, digest: int | None) -> LabelOrBatch:
        if not self._has_batches:
            return labels[0]
        return Batch(self.digest(sample) if digest is None else digest, labels)
