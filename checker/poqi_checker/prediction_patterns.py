"""Patterns such as ``?A_B``: the notation for labels, liars and missing answers."""

from collections import Counter
from collections.abc import Iterator
from typing import TypeAlias

from poqi_core.messages.prediction import ABSTAINS, Label


class QuestionError(ValueError):
    """An invalid or inconsistent question; the message says what to change."""


MOST_LABELS = 20
"""Maximum number of different labels in a pattern, from A to T."""

Pattern: TypeAlias = tuple[Label | None, ...]
"""The label that each node predicts for a sample, in the order of the nodes; None for a faulty
node."""


def canonical_patterns(nodes: int, placement: tuple[int, ...], *groups: int) -> Iterator[Pattern]:
    """Yield all patterns up to renaming of labels: AAB, for example, but not BBA.

    The protocol only compares labels, so it treats AAB and BBA alike.

    Args:
        nodes: the number of nodes.
        placement: the faulty nodes.
        groups: the number of labels in each group of interchangeable labels.  For example, the
            sizes ``2, 1`` give the groups {A, B} and {C}: only A and B can be swapped.  If faulty
            nodes can use only some labels, these labels are a group of their own.
    """
    honest = [node for node in range(nodes) if node not in placement]
    bounds = [(sum(groups[:index]), sum(groups[: index + 1])) for index in range(len(groups))]

    def extend(prefix: tuple[Label, ...]) -> Iterator[tuple[Label, ...]]:
        if len(prefix) == len(honest):
            yield prefix
            return
        for first, end in bounds:
            used = 1 + max((label for label in prefix if first <= label < end), default=first - 1)
            for label in range(first, min(used + 1, end)):
                yield from extend((*prefix, label))

    for chosen in extend(()):
        by_node = dict(zip(honest, chosen, strict=True))
        yield tuple(by_node.get(node) for node in range(nodes))


def count_canonical_patterns(nodes: int, *groups: int) -> int:
    """Count the patterns up to renaming of labels, so that AAB and BBA count as one.

    Args:
        nodes: the number of honest nodes.
        groups: the number of labels in each group of interchangeable labels.  For example, the
            sizes ``2, 1`` give the groups {A, B} and {C}: only A and B can be swapped.
    """
    # Extend the patterns node by node.  Only the numbers of unused and used labels in each group
    # matter for an extension, so patterns are tallied by these numbers.
    counts = Counter({tuple((labels, 0) for labels in groups): 1})
    for _ in range(nodes):
        longer: Counter[tuple[tuple[int, int], ...]] = Counter()
        for state, patterns in counts.items():
            for index, (left, used) in enumerate(state):
                longer[state] += patterns * used
                if left:
                    others = (*state[:index], *state[index + 1 :])
                    longer[tuple(sorted((*others, (left - 1, used + 1))))] += patterns
        counts = longer
    return counts.total()


_SIGNS: dict[str, Label | None] = {"?": None, "_": ABSTAINS}
"""Special characters of a pattern -> their value: ``?`` is a faulty node, ``_`` abstains."""


def pattern_text(pattern: Pattern) -> str:
    """Return a pattern as a user writes it, such as ``?AAB``.

    A letter stands for a label, ``?`` for a faulty node, and ``_`` for a node that abstains.
    """
    signs = {label: sign for sign, label in _SIGNS.items()}
    return "".join(
        signs[label] if label is None or label == ABSTAINS else chr(ord("A") + label)
        for label in pattern
    )


def parse_patterns(text: str) -> tuple[Pattern, ...]:
    """Parse text such as ``?AAB,?ABB`` into patterns, one for each sample.

    Raises:
        QuestionError: a character is neither a letter from A to T nor ``?`` nor ``_``.
    """
    patterns = []
    for part in text.split(","):
        for number, letter in enumerate(part, 1):
            if letter not in _SIGNS and not 0 <= ord(letter) - ord("A") < MOST_LABELS:
                last = chr(ord("A") + MOST_LABELS - 1)
                raise QuestionError(
                    f"{letter!r} at place {number} of pattern {part!r} is not a label; write A to "
                    f"{last} for a label, ? for a faulty node and _ for one without an answer"
                )
        patterns.append(
            tuple(_SIGNS[letter] if letter in _SIGNS else ord(letter) - ord("A") for letter in part)
        )
    return tuple(patterns)


def faulty_in(pattern: Pattern) -> tuple[int, ...]:
    """Return the faulty nodes of a pattern, in ascending order."""
    return tuple(node for node, label in enumerate(pattern) if label is None)


def largest_agreement(pattern: Pattern) -> int:
    """Return how many honest nodes predict the most frequent label."""
    return max(pattern.count(label) for label in pattern if label is not None)
