"""Rename the nodes, labels, samples, views and ballots in the events of a run.

Fields are found by their names, which mean the same in every message and event.  So a new type of
message needs no change here.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, is_dataclass
from operator import attrgetter

from poqi_core.bit_masks import nodes_of
from poqi_core.messages.message_types import SignedPrediction, ViewChange
from poqi_core.messages.prediction import Batch, Label, label_or_batch_of, labels_of
from poqi_core.runs.run import Delivery

_LABELS = "label", "final", "prediction"


@dataclass(frozen=True)
class Renaming:
    """Old name -> new name; whatever is not listed keeps its name.

    Attributes:
        ballots: by the old sample and the old ballot.
        predictions: ``(old sample, old node)`` -> the label that this node signs instead.
        unbatches: True to replace each batch by its first label.
    """

    nodes: Mapping[int, int] = field(default_factory=dict)
    labels: Mapping[Label, Label] = field(default_factory=dict)
    samples: Mapping[int, int] = field(default_factory=dict)
    views: Mapping[int, int] = field(default_factory=dict)
    ballots: Mapping[tuple[int, int], int] = field(default_factory=dict)
    predictions: Mapping[tuple[int, int], Label] = field(default_factory=dict)
    unbatches: bool = False

    def node(self, node: int) -> int:
        """Return the new number of ``node``."""
        return self.nodes.get(node, node)

    def delivery(self, delivery: Delivery) -> Delivery:
        """Return ``delivery`` with the new names."""
        return Delivery(self.node(delivery.node), self._part(delivery.event, 0), delivery.round)

    def _part[Part](self, part: Part, sample: int) -> Part:
        """Rename an event, a message, or a certificate in a message about ``sample``."""
        sample = getattr(part, "sample", sample)
        names = getattr(part, "__dataclass_fields__", ())
        new = {name: self._field(part, name, sample) for name in names}
        if isinstance(part, SignedPrediction) and not isinstance(new["label"], Batch):
            new["label"] = self.predictions.get((sample, part.node), new["label"])
        return type(part)(**new)

    def _field(self, part: object, name: str, sample: int) -> object:
        value = getattr(part, name)
        match name:
            case "node" | "sender" | "primary" | "leader":
                return self.node(value)
            case "signers":
                return sum(1 << self.node(node) for node in nodes_of(value))
            case "sample" | "index":
                return self.samples.get(value, value)
            case "view":
                ahead = isinstance(part, ViewChange)  # It names the view after its own.
                return self.views.get(value - ahead, value - ahead) + ahead
            case "ballot":
                return self.ballots.get((sample, value), value)
            case "evidence":
                renamed = (self._part(signed, sample) for signed in value)
                return tuple(sorted(renamed, key=attrgetter("node")))
            case _ if name in _LABELS and not is_dataclass(value):
                return self._answer(value)
        return self._part(value, sample) if is_dataclass(value) else value

    def _answer(self, answer: object) -> object:
        if isinstance(answer, Batch):
            labels = tuple(self.labels.get(label, label) for label in answer.labels)
            return labels[0] if self.unbatches else answer._replace(labels=labels)
        return self.labels.get(answer, answer) if isinstance(answer, int) else answer


def labels_in(part: object) -> Iterator[Label]:
    """Yield every label that an event or a message names, also in what it quotes."""
    for name in getattr(part, "__dataclass_fields__", ()):
        value = getattr(part, name)
        if name in _LABELS and not is_dataclass(value):
            # Edited rules may vote for no label.
            yield from () if value is None else labels_of(label_or_batch_of(value))
        else:
            for inner in value if name == "evidence" else (value,):
                yield from labels_in(inner)
