"""Evidence that liars put together in a random run: valid in every form, or malformed."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import replace
from itertools import islice
from random import Random
from statistics import mode

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary
from poqi_checker.poqi_protocol.adversary.inputs import USUAL, Inputs
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import Label


class EvidenceForms:
    """Random evidence for one sample.

    Attributes:
        allowed: the only evidence that the question lets liars use; None if it has no such limit.
    """

    def __init__(self, instance: Instance, inputs: Inputs, random: Random, sample: int) -> None:
        self._instance, self._inputs, self._random, self._sample = instance, inputs, random, sample
        self._predicted = instance.predicted_by_honest[sample]
        self.allowed: list[Evidence] | None = None
        if instance.adversary_evidence is not None:
            every = EvidenceAdversary(instance).evidence(sample)
            self.allowed = list(islice(every, instance.adversary_evidence))

    def valid(self) -> Evidence:
        """Draw evidence of any valid size: unanimous, tied, for another label, or at random."""
        random, config = self._random, self._instance.config
        if self.allowed:
            return random.choice(self.allowed)
        least = min(config.evidence_size, config.nodes)
        size = random.choice((least, least, config.nodes, random.randint(least, config.nodes)))
        usual = mode(self._predicted.values())
        nodes = random.sample(range(config.nodes), config.nodes)
        # Those at the end are left out: any nodes, the dissenters, or some of the majority.
        agrees = {node: own == usual for node, own in self._predicted.items()}
        left_out = random.choice((None, False, False, True))
        if left_out is not None:
            nodes.sort(key=lambda node: agrees.get(node) is left_out)
        labels = {node: self._predicted[node] for node in nodes[:size] if node in self._predicted}
        others = [label for label in self._instance.answers if label != usual] or [usual]
        common = random.choice((usual, random.choice(others), None))
        is_balancing = random.random() < 0.5
        for liar in (node for node in nodes[:size] if node not in self._predicted):
            label = self._balancing(labels) if common is None and is_balancing else common
            answers = self._instance.answers
            labels[liar] = label if label in answers else random.choice(answers)
        return self._signed(labels)

    def _balancing(self, labels: Mapping[int, Label]) -> Label | None:
        """Return the label that brings the vote closer to a tie; in a tie, a further one."""
        ranked = Counter(labels.values()).most_common(2)
        is_behind = len(ranked) == 2 and ranked[0][1] > ranked[1][1]
        if is_behind:
            return ranked[1][0]
        return min({*range(self._instance.labels)} - {*self._predicted.values()}, default=None)

    def _signed(self, labels: Mapping[int, Label]) -> Evidence:
        inputs, sample = self._inputs, self._sample
        return tuple(
            SignedPrediction(
                node,
                sample,
                inputs.answer(node, sample, USUAL)
                if node in self._predicted
                else inputs.lie(labels[node], sample, USUAL),
            )
            for node in sorted(labels)
        )

    def near(self, evidence: Evidence) -> list[Evidence]:
        """Draw evidence that extends ``evidence``, is a part of it, or differs only in the lies."""
        if self.allowed:
            return []
        other = {signed.node: signed for signed in (*self.valid(), *self.valid())}
        known = {signed.node: signed for signed in evidence}
        lies = {
            node: other[node] for node in other if node in known and node not in self._predicted
        }
        size = min(len(evidence), self._instance.config.evidence_size)
        part = self._random.sample(evidence, size)
        return [_ordered(one) for one in ((other | known).values(), part, (known | lies).values())]

    def malformed(self) -> Evidence:
        """Draw evidence that no node may accept, and that would let a label of the liars win."""
        random, instance, sample = self._random, self._instance, self._sample
        nodes, valid = instance.config.nodes, self.valid()
        lie = self._inputs.lie(instance.labels - 1, sample, USUAL)
        lies = [SignedPrediction(liar, sample, lie) for liar in instance.byzantine]
        true = [signed for signed in valid if signed.node in self._predicted]
        random.shuffle(true)
        few = true[: max(0, nodes - instance.config.faults - len(lies))]
        if self._inputs.strays and random.random() < 0.5:
            strays = {node: self._inputs.stray(sample) for node in self._inputs.strays}
            mixed = {signed.node: signed for signed in (*few, *lies)}
            mixed |= {node: SignedPrediction(node, sample, own) for node, own in strays.items()}
            return _ordered(mixed.values())
        earlier = max(sample - 1, 0)
        forms: tuple[Iterable[SignedPrediction], ...] = (
            # Too few nodes.
            (*lies, *few[: random.randint(0, max(0, len(few) - 1))]),
            # A node twice, or many times.
            (*few, *lies, lies[0]),
            (*few, *lies * nodes),
            (lies * nodes)[: len(valid)],
            # Nodes that do not exist.
            (*lies, *(replace(lies[0], node=nodes + more) for more in range(len(few)))),
            # Signatures that were never made, or made for another sample.
            (replace(signed, label=lie) for signed in valid),
            (
                SignedPrediction(node, earlier, self._inputs.answer(node, earlier, USUAL))
                for node in instance.honest
            ),
        )
        return _ordered(random.choice(forms))


def _ordered(predictions: Iterable[SignedPrediction]) -> Evidence:
    return tuple(sorted(predictions, key=lambda signed: signed.node))
