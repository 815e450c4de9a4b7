"""The words of a trace's text: labels as letters, lists of nodes, and a glossary.

Label 0 is A, and labels after Z are numbers in parentheses.  A pattern such as ``?AB_`` has a
character for each node: ``_`` if it abstains, and ``?`` if it is faulty.  Long batches and long
lists, such as ``nodes 0, 1 and 3``, are truncated.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from decimal import Context
from fractions import Fraction

from poqi_common.words import briefly, counted, joined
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
    labels_of,
)
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_core.runs.run import Run


def losses_in_words(losses: int, *, has_timers: bool) -> str:
    """Return the bound of a lossy network, in which an early timer takes the place of a loss."""
    bound = f"at most {counted(losses, 'message')} lost"
    if not (losses and has_timers):
        return bound
    return f"{bound} or {'timer' if losses == 1 else 'timers'} expiring early"


def node_names(nodes: Collection[int]) -> str:
    """Return the nodes as text: ``node 1``, or ``nodes 0, 1 and 3``."""
    if not nodes:
        return "no node"
    return f"node{'s' if len(nodes) > 1 else ''} {joined([str(node) for node in nodes])}"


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


def letter(label: Label | None) -> str:
    """Return the letter for ``label``, or a number in parentheses if there is no letter."""
    if label is None:  # Edited rules may vote for no label.
        return "None"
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


def reward_in_words(reward: Fraction) -> str:
    """Return a reward as a decimal number, with at most two decimals unless it is below 1."""
    digits = max(2, len(str(int(reward))) + 2 * (reward >= 1))
    return f"{Context(prec=digits).divide(reward.numerator, reward.denominator):f}"


def rewards_in_words(rewards: Sequence[Fraction]) -> str:
    """Return the rewards of the first nodes, such as ``3 0.5 1``."""
    return " ".join(briefly([*map(reward_in_words, rewards)]))


def answer_in_words(answer: LabelOrBatch) -> str:
    """Return what a node signs as its prediction: its letters, or ``no answer``."""
    return "no answer" if set(labels_of(answer)) == {ABSTAINS} else letters(answer)


def evidence_in_words(evidence: Evidence) -> str:
    """Spell evidence out, such as ``[A from nodes 0 and 2; no answer from node 1]``."""
    signers: dict[str, list[int]] = {}
    for signed in evidence[:_MOST_NODES]:
        signers.setdefault(answer_in_words(signed.label), []).append(signed.node)
    parts = [f"{answer} from {node_names(signers[answer])}" for answer in sorted(signers)]
    return f"[{'; '.join(briefly(parts)) or 'nothing'}]"


def evidence_letters(evidence: Evidence) -> str:
    """Return the label of each node in ``evidence``, such as ``A-BB``; ``-`` for a missing node.

    If the evidence names a node twice, or a node that does not exist, the result lists only the
    labels, in square brackets.
    """
    labels = {signed.node: letters(signed.label) for signed in evidence}
    if len(labels) < len(evidence) or not all(0 <= node < _MOST_NODES for node in labels):
        return f"[{''.join(briefly([letters(signed.label) for signed in evidence]))}]"
    return "".join(labels.get(node, "-") for node in range(max(labels, default=-1) + 1))


GLOSSARY: Mapping[str, str] = {
    "Byzantine": "a node that may lie, and tell each other node something else",
    "crash-faulty": "a node that follows the protocol until it crashes",
    "honest": "a node that follows the protocol",
    "sample": "an input that every node classifies, numbered from 0",
    "label": "a class that an input can belong to; A is the first, B the second",
    "view": "a turn, in which one node, the primary, proposes a label; numbered from 0",
    "primary": "the node whose turn it is to propose a label",
    "pre-prepare": "the primary's proposal of a label",
    "prediction": "what a node's own model says",
    "prepare": "a message that accepts the proposal",
    "commit": "a message by a node that is ready to decide, as enough others accept the proposal",
    "decision": "a message in which the primary tells what was decided",
    "view-change": "a vote against the primary",
    "vote against the primary": "with half of the nodes against it, the next view begins",
    "quorum": "the number of nodes that must say the same before a node acts on it",
    "reward": "what a node has earned as primary; it counts where votes settle no label",
    "conflict sample": "a sample for which every primary was rejected",
    "evidence": "the signed predictions from which every node computes the label",
    "ballot": "an attempt to agree on evidence, which one node leads",
    "leader": "the node that proposes evidence in a ballot",
    "locked": "having committed evidence, a node keeps to it in later ballots",
    "timer": "the time after which a node stops waiting",
    "round": "a step in time: what is sent in one round arrives in the next",
}
"""Protocol term -> its meaning, with the most general terms first."""

_FORMS = {
    "classif(?:y|ies)": "sample",
    "votes? against the primary": "vote against the primary",
    "agrees with the proposal": "prediction",
}
"""Regular expression for a related phrase -> the term in :data:`GLOSSARY` that explains it.

For example, a reader of "classifies" needs the explanation of "sample".
"""

_WORDS = re.compile(
    "|".join(
        rf"\b(?:{form})s?\b(?!-)"
        for form in sorted([*_FORMS, *map(re.escape, GLOSSARY)], key=len, reverse=True)
    )
)


def meanings(text: str) -> dict[str, str]:
    """Return the words of :data:`GLOSSARY` that occur in ``text``, with their meanings."""
    found = set()
    for match in _WORDS.finditer(text):
        word = match[0] if match[0] in GLOSSARY else match[0].removesuffix("s")
        forms = (name for form, name in _FORMS.items() if re.fullmatch(form, match[0]))
        found.add(word if word in GLOSSARY else next(forms, ""))
    return {word: meaning for word, meaning in GLOSSARY.items() if word in found}


def time_in_words(run: Run, number: int) -> str:
    """Return the heading for the steps of one round or time; empty if the network has neither."""
    if run.has_rounds:
        return f"round {number}"
    if run.network != PARTIALLY_SYNCHRONOUS:
        return ""
    if number == 0:
        return "time 0, before messages arrive in time"
    is_repeated = run.loop is not None and number >= run.loop.start
    return f"time {number}, in the loop" if is_repeated else f"time {number}"
