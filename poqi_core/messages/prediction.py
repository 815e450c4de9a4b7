"""Predictions (labels, abstentions or score vectors), and how scores are averaged.

The model checker uses bare labels, and neural networks give :class:`Softmax` vectors.  The protocol
takes the same steps with both (``tests/core/every_protocol/test_labels_for_vectors.py``).
"""

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

Label: TypeAlias = int
"""The index of a class, counted from 0."""

ABSTAINS: Label = -1
"""The label that a node signs if its model gives no answer (repaired protocols only)."""

ZERO: Label = 4 * 10**15
"""The label that encodes the number 0 when nodes decide numbers (``--reading outcome=median``).
The offset keeps labels non-negative: ``ZERO - 5`` encodes -5."""


class Softmax(NamedTuple):
    """A softmax vector with its label: the argmax, and on a tie the lowest class (eq. 2, 3)."""

    label: Label
    vector: tuple[float, ...]


Prediction: TypeAlias = Label | Softmax
"""A node's prediction: a bare label, or a softmax vector."""


class Batch(NamedTuple):
    """A node's labels for several inputs with consecutive sample numbers.

    Only nodes that agree on evidence use batches.
    """

    digest: int
    """A hash of the inputs.  Nodes compare labels only if the hashes are equal."""
    labels: tuple[Label, ...]
    """The label of each input, or :data:`ABSTAINS` where the model gives no answer."""


LabelOrBatch: TypeAlias = Label | Batch
"""The answer that a node signs in the repaired protocols: a label, or the labels of a batch."""


def label_or_batch_of(prediction: Prediction | Batch) -> LabelOrBatch:
    """Return the part of a prediction that a node signs: the label, or the whole batch."""
    return prediction if isinstance(prediction, Batch) else label_of(prediction)


def same_inputs(one: LabelOrBatch, other: LabelOrBatch) -> bool:
    """Return whether two signed answers are about the same inputs.

    Batches are compared by digest and length.  Two single labels always match.
    """
    if isinstance(one, Batch) and isinstance(other, Batch):
        return one.digest == other.digest and len(one.labels) == len(other.labels)
    return isinstance(one, Batch) == isinstance(other, Batch)


def labels_of(answer: LabelOrBatch) -> tuple[Label, ...]:
    """Return the labels of a batch, or a single label as a tuple."""
    return answer.labels if isinstance(answer, Batch) else (answer,)


def label_of(prediction: Prediction) -> Label:
    """Return the label of a prediction (eq. 2, 3)."""
    return prediction.label if isinstance(prediction, Softmax) else prediction


def can_combine(own: Prediction, other: Prediction) -> bool:
    """Return whether both predictions are labels, or both are vectors of the same length."""
    if isinstance(own, Softmax) and isinstance(other, Softmax):
        return len(own.vector) == len(other.vector)
    return isinstance(own, Softmax) == isinstance(other, Softmax)


def combine(predictions: Sequence[Prediction]) -> Prediction:
    """Average the predictions that the primary has collected (eq. 5).

    The average keeps the primary's label.  For bare labels the result is the label itself.

    Args:
        predictions: predictions with the primary's label, the primary's own first.  Vectors must
            have the same length.
    """
    own = predictions[0]
    if not isinstance(own, Softmax):
        return own
    vectors = [prediction.vector for prediction in predictions if isinstance(prediction, Softmax)]
    average = tuple(sum(column) / len(vectors) for column in zip(*vectors, strict=True))
    # The argmax of the average could be another label, if rounding makes two classes equal.
    return Softmax(own.label, average)
