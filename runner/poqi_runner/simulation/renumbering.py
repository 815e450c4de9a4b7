"""Renumber samples, views and labels from 0, so that simulations can reuse cached results.

All else being equal, nodes behave the same for sample 705 as for sample 5, so both get the same
number in the caches.
"""

from collections.abc import Iterable

from poqi_core import Label
from poqi_core.messages.message_types import LABEL_MESSAGES, LABELS_IN, Message
from poqi_core.messages.prediction import ABSTAINS, label_of
from poqi_core.node.step_outputs import Decided

ABOVE_ALL_LABELS = 1 << 20
"""Number that is higher than every index in :attr:`Renumbering.labels`."""


# Renumbering preserves behaviour, because the protocol compares labels only with labels, and
# samples only with samples.  It uses views only to determine the primary.
class Renumbering:
    """Translation of real samples, views and labels to small numbers, and back.

    The simulation's caches store only the small numbers, so that one entry serves many samples.

    Attributes:
        sample: the real sample that is numbered 0 in the caches.
        view: the real view that is numbered 0.  Node 0 is its primary.
        labels: the real labels.  The caches store each label as its index in this list.
        end_of_sent_labels: a position in ``labels``; no node has sent any label from this position
            on.  The value is :data:`ABOVE_ALL_LABELS` while it is unknown which labels are sent.
    """

    def __init__(self) -> None:
        self.sample = 0
        self.view = 0
        self.labels: list[Label] = []
        self.end_of_sent_labels = ABOVE_ALL_LABELS

    def index(self, label: Label) -> int:
        """Return the index of ``label`` in :attr:`labels`; -1 (no answer) stays -1."""
        return label if label == ABSTAINS else self.labels.index(label)

    def label(self, index: int, own: Label) -> Label:
        """Return the real label for which ``index`` stands in a node's cached state.

        The method is the inverse of :meth:`index_in_state`.  ``own`` is the real label that the
        node itself predicts.
        """
        if index == ABSTAINS:
            return index
        if index >= ABOVE_ALL_LABELS:
            return index - ABOVE_ALL_LABELS
        # A label that nobody has sent is known only to the node whose network gives it.
        return self.labels[index] if index < self.end_of_sent_labels else own

    def index_in_state(self, label: Label, own: Label, own_index: int) -> int:
        """Return the index that stands for the real ``label`` in a node's cached state.

        ``own`` is the real label that the node itself predicts, and ``own_index`` is its index.
        """
        if label == own:
            return own_index
        sent = self.labels[: self.end_of_sent_labels]
        return sent.index(label) if label in sent else ABOVE_ALL_LABELS + label

    def decided(self, decided: Iterable[Decided], own: Label) -> list[Decided]:
        """Translate cached decisions back to real samples, labels and views.

        ``own`` is the label that the node's own network gives.
        """
        return [
            Decided(sample + self.sample, self.label(label, own), view + self.view, rule)
            for sample, label, view, rule in decided
        ]


def end_of_labels(message: Message) -> int:
    """Return one past the highest label in a message, or 0 if it contains no label.

    Messages of the repaired protocols always give :data:`ABOVE_ALL_LABELS`.
    """
    if not isinstance(message, LABEL_MESSAGES):
        return ABOVE_ALL_LABELS  # Repaired protocols can send the labels of all nodes at once.
    names = LABELS_IN[type(message)]
    return max((label_of(getattr(message, name)) + 1 for name in names), default=0)
