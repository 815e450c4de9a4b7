"""Labels as letters (A for label 0), and truncation of long batches.

Labels after Z are numbers in parentheses.  A pattern such as ``?AB_`` has a character for each
node: ``_`` if it abstains, and ``?`` if it is faulty.
"""

import re
from collections.abc import Mapping

from poqi_core.messages.message_limits import LARGEST_LABEL
from poqi_core.messages.message_types import (
    Evidence,
)
from poqi_core.messages.prediction import (
    ABSTAINS,
    ZERO,
    Batch,
    Label,
    LabelOrBatch,
)
from poqi_traces.text.lists_in_words import briefly

_ITEM = re.compile(r"\?|_|[A-Z]|\((?:\+0|[+-]?[1-9][0-9]{0,17}|0)\)")
"""A regular expression for one node's entry in a pattern such as ``?AAB``.

An entry is a letter, a number in parentheses for a label without a letter, ``_`` if the node
abstains, or ``?`` if the node is faulty.
"""

_MOST_LETTERS = 8
"""The maximum number of labels shown for one batch."""

_MOST_NODES = 1_000
"""The maximum number of nodes for which evidence is shown with one letter per node.

Without this limit, a huge node number in a damaged file would produce a huge string.
"""


def letter(label: Label) -> str:
    """Return the letter for ``label``, or a number in parentheses if there is no letter."""
    if label == ABSTAINS:
        return "_"
    if label > LARGEST_LABEL:
        return f"({label - ZERO:+})"
    return chr(ord("A") + label) if 0 <= label < 26 else f"({label})"


def letters(answer: LabelOrBatch) -> str:
    """Return the letter of a label, or the letters of a batch, such as ``<AAB>``."""
    if not isinstance(answer, Batch):
        return letter(answer)
    if len(answer.labels) == 1:
        return letter(answer.labels[0])
    shown = "".join(map(letter, answer.labels[:_MOST_LETTERS]))
    left = len(answer.labels) - _MOST_LETTERS
    return f"<{shown}>" if left <= 0 else f"<{shown}... {left} more>"


def pattern(predicted: Mapping[int, Label], nodes: int) -> str:
    """Return the labels of all nodes as a pattern, such as ``?AAB`` if node 0 is faulty."""
    return "".join(letter(predicted[node]) if node in predicted else "?" for node in range(nodes))


def parse_pattern(text: str) -> tuple[Label | None, ...]:
    """Return the label of each node in a pattern; None for a faulty node.

    Raises:
        ValueError: the text is not a pattern; the message names the allowed characters.
    """
    items: list[str] = _ITEM.findall(text)
    if "".join(items) != text:
        raise ValueError(
            "a pattern is made of A to Z, _, ? and numbers from 26 in parentheses, not "
            f"{text[:40]!r}"
        )
    return tuple(_label(item) for item in items)


def _label(item: str) -> Label | None:
    if item == "?":
        return None
    if item == "_":
        return ABSTAINS
    if item.startswith("("):
        return int(item[1:-1]) + (ZERO if item[1] in "+-" else 0)
    return ord(item) - ord("A")


def evidence_letters(evidence: Evidence) -> str:
    """Return the label of each node in ``evidence``, such as ``A-BB``; ``-`` for a missing node.

    If the evidence names a node twice, or a node that does not exist, the result lists only the
    labels, in square brackets.
    """
    labels = {signed.node: letters(signed.label) for signed in evidence}
    if len(labels) < len(evidence) or not all(0 <= node < _MOST_NODES for node in labels):
        return f"[{''.join(briefly([letters(signed.label) for signed in evidence]))}]"
    return "".join(labels.get(node, "-") for node in range(max(labels, default=-1) + 1))
