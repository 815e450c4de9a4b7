"""One case for ``poqi check``: who lies, what each node predicts, which labels liars can name.

A *pattern* such as ``?A_B`` has a sign for each node: a label, ``?`` for a faulty node, or ``_``
for one without an answer.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from math import inf

from poqi_checker.safeguards import Safeguards
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.runs.faults_and_networks import BYZANTINE, Fault, Partition
from poqi_core.runs.run import Delivery, Run


class QuestionError(ValueError):
    """An invalid or inconsistent question; the message says what to change."""


MOST_LABELS = 20
"""Maximum number of different labels in a pattern, from A to T."""

type Pattern = tuple[Label | None, ...]
"""The label that each node predicts for a sample, in the order of the nodes; None for a faulty
node."""


def canonical_patterns(
    nodes: int, placement: tuple[int, ...], *groups: int, most: float = inf
) -> Iterator[Pattern]:
    """Yield all patterns up to renaming of labels: AAB, for example, but not BBA.

    The protocol only compares labels, so it treats AAB and BBA alike.

    Args:
        nodes: the number of nodes.
        placement: the faulty nodes.
        groups: the number of labels in each group of interchangeable labels.  For example, the
            sizes ``2, 1`` give the groups {A, B} and {C}: only A and B can be swapped.  If faulty
            nodes can use only some labels, these labels are a group of their own.
        most: the maximum number of different labels in a pattern.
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
                if len({*prefix, label}) <= most:
                    yield from extend((*prefix, label))

    for chosen in extend(()):
        by_node = dict(zip(honest, chosen, strict=True))
        yield tuple(by_node.get(node) for node in range(nodes))


def count_canonical_patterns(nodes: int, *groups: int, most: float = inf) -> int:
    """Count the :func:`canonical_patterns` of that many honest ``nodes``, without creating them."""
    # Extend the patterns node by node.  Only the numbers of unused and used labels in each group
    # matter for an extension, so patterns are tallied by these numbers.
    counts = Counter({tuple((labels, 0) for labels in groups): 1})
    for _ in range(nodes):
        longer: Counter[tuple[tuple[int, int], ...]] = Counter()
        for state, patterns in counts.items():
            for index, (left, used) in enumerate(state):
                longer[state] += patterns * used
                if left and sum(count for _, count in state) < most:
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


def is_renaming(patterns: Iterable[Pattern]) -> bool:
    """Return True unless the labels first occur in the order A, B, C, as in canonical patterns."""
    labels = dict.fromkeys(label for row in patterns for label in row if label is not None)
    return [*labels] != [*range(len(labels))]


def largest_agreement(pattern: Pattern) -> int:
    """Return how many honest nodes predict the most frequent label."""
    return max((pattern.count(label) for label in pattern if label is not None), default=0)


__all__ = ["Instance", "parse_patterns"]


@dataclass(frozen=True)
class Instance:
    """One case of a question: the faulty nodes, the predictions of honest ones, and the bounds.

    Attributes:
        config: the number of nodes, the quorums and the rules.
        predicted: for each sample, the label that each node predicts; None for a faulty node.
        views: the maximum number of views per sample.
        start_view: the view in which every node begins.
        ballots: the maximum number of ballots per sample.
        adversary_labels: how many labels faulty nodes can use, beginning with label 0.  If None,
            they can use the labels 0 to h + 1, where h is the highest label that an honest node
            predicts.  With ``outcome=median``, that range is 0 to h + 2.
        adversary_evidence: how many pieces of evidence faulty nodes can use; None for all.
        fault: what faulty nodes can do.
        losses: how many messages the network ``lossy`` may lose.
        partition: the groups of nodes that are cut off from each other; None for no partition.
        chosen_evidence: an explicit list of the evidence that faulty nodes can use.  If None, the
            checker enumerates the possible evidence and takes the first ``adversary_evidence``
            pieces.
        read_fields: the fields of messages that the rules have read, such as ``Commit.label``, and
            that liars therefore vary.
        may_go_back: True once a node has gone back to an earlier view or sample, so that a search
            forgets no message.
        label_set: the labels of all nodes under an edited outcome; else None.
        decided: the :attr:`safeguards` of the running check; None outside of one.
    """

    config: Config
    predicted: tuple[tuple[Label | None, ...], ...]
    views: int
    start_view: int = 0
    ballots: int = 1
    adversary_labels: int | None = None
    adversary_evidence: int | None = None
    fault: Fault = BYZANTINE
    losses: int = 0
    partition: Partition | None = None
    chosen_evidence: tuple[Evidence, ...] | None = None
    read_fields: frozenset[str] = field(default=frozenset(), repr=False)
    may_go_back: bool = field(default=False, repr=False)
    label_set: range | None = None
    decided: Safeguards | None = field(default=None, repr=False, compare=False)

    @property
    def safeguards(self) -> Safeguards:
        """What a check does because the rules are edited."""
        return self.decided or Safeguards.of(self.config)

    @cached_property
    def honest(self) -> tuple[int, ...]:
        """The numbers of the honest nodes, in ascending order."""
        return tuple(node for node, label in enumerate(self.predicted[0]) if label is not None)

    @cached_property
    def byzantine(self) -> tuple[int, ...]:
        """The numbers of the faulty nodes, in ascending order."""
        return tuple(node for node, label in enumerate(self.predicted[0]) if label is None)

    @cached_property
    def labels(self) -> int:
        """The number of labels that faulty nodes can use, beginning with label 0."""
        if self.adversary_labels is not None:
            return self.adversary_labels
        if self.label_set is not None:
            return len(self.label_set)
        # If labels are numbers, two more than honest nodes use suffice to find any way in which the
        # median of whole numbers leaves the range of the honest ones.  Suppose that the median is
        # above this range.  It is the mean of the two middle numbers, so the higher of these is
        # above the range as well.  Now replace every honest number, and every lie that is not above
        # the range, by 1, and the other lies by 3.  The order stays the same.  So the higher middle
        # number is 3, the lower one is 1 or 3, and the median is above 1.  In the same way, lies
        # below the range can be replaced by 0.
        more = 3 if self.config.decides_numbers else 2
        return more + max(label for row in self.predicted for label in row if label is not None)

    @cached_property
    def answers(self) -> tuple[Label, ...]:
        """The labels that a faulty node can sign as its prediction; -1 stands for no prediction.

        If :attr:`adversary_labels` limits the labels of faulty nodes, -1 is left out.
        """
        return tuple(range(ABSTAINS if self.adversary_labels is None else 0, self.labels))

    @cached_property
    def last_view(self) -> int:
        """The highest view that a node can reach within the bounds."""
        return self.start_view + len(self.predicted) * self.views - 1

    @property
    def views_to_conflict(self) -> int:
        """The views of a sample within the bounds, if nodes leave it with a conflict."""
        return min(self.views, self.config.conflict_after)

    @property
    def must_suffice(self) -> bool:
        """True if nothing holds once a node goes past the bound on views.

        The default bound stands for all views, as the shipped rules end a sample there.  Edited
        rules may go on.  Any other bound is the user's, and a ``holds`` names it.
        """
        config = self.config
        is_default = not config.uses_evidence and self.views == config.conflict_after
        return is_default and self.safeguards.are_rules_edited

    @cached_property
    def predicted_by_honest(self) -> tuple[dict[int, Label], ...]:
        """For each sample, the label that each honest node predicts."""
        return tuple(
            {node: label for node, label in enumerate(row) if label is not None}
            for row in self.predicted
        )

    def run(self, network: str, deliveries: tuple[Delivery, ...]) -> Run:
        """Return the run of this instance in which ``deliveries`` happen, in this order."""
        return Run(
            config=self.config,
            network=network,
            start_view=self.start_view,
            honest=self.honest,
            predicted=self.predicted_by_honest,
            deliveries=deliveries,
            views=self.views,
            ballots=self.ballots if self.config.has_ballots else None,
            fault=self.fault,
            losses=self.losses,
            partition=self.partition,
        )
