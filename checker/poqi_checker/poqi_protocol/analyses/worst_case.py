"""The worst that liars can do to a sample: a wrong label, disagreement, or no label.

``poqi certify`` prints the result.  The analysis covers everything that faulty nodes can send, and
every order of messages in the asynchronous network.  A lock-step network allows no further attacks.

*Published protocol:* the analysis follows the sample view by view, until it is decided or every
primary has been rejected (a *conflict*).  The label that is decided after a conflict depends on
rewards and on the next sample.  So the analysis assumes that it can be any proposed label, and
all damage is an upper bound.  In a sequence of samples, the result is true if messages name their
sample, or while the nodes stay in step (``docs/design/search-by-views.md``, "Certificates").

*Repaired protocol* (profile ``hardened``): all honest nodes compute the label from the same
evidence.  Their agreement on the evidence is proved for N >= 3f+1 (``docs/design/hardened.md``).
Evidence contains signed predictions of at least N-f nodes.  Honest nodes sign their true
predictions.  Faulty nodes sign any label, abstain or are absent.  The analysis computes the label
for every possible set of evidence.  With ``synchronous``, N >= 2f+1 is enough, and only faulty
nodes can be absent.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from itertools import combinations, product

from poqi_checker.instance import Instance, Pattern, QuestionError, faulty_in
from poqi_checker.poqi_protocol.analyses.outcomes import counts_answers, possible_outcomes
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.conformance.check import forbidden_step_if_edited
from poqi_checker.poqi_protocol.conformance.explanation import step_in_words
from poqi_checker.poqi_protocol.conformance.shipped import is_edited
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views.any_order import keeps_in_step
from poqi_checker.poqi_protocol.search_by_views.conditions import obstacle_in_rules
from poqi_checker.poqi_protocol.search_by_views.liveness import BlockedNodes
from poqi_checker.poqi_protocol.search_by_views.search import OneSampleSearch
from poqi_checker.poqi_protocol.search_by_views.view import ExploredViews
from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_options
from poqi_common.words import counted, inflected
from poqi_core.config import Config
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.readings import HARDENED, PAPER, Readings


@dataclass(frozen=True)
class WorstCase:
    """The worst that faulty nodes can do to a sample.

    Attributes:
        labels: the labels that an honest node can be made to decide.  Only labels that some honest
            node predicts are listed.
        every_label: True if an honest node can even be made to decide a label that no honest node
            predicts.
        differ: True if two honest nodes can end up with different labels.  This includes labels
            that they adopt after a conflict (see ``conflict``).
        blocked: True if an honest node can stay undecided in a view forever, although all honest
            messages arrive.
        conflict: True if an honest node can be made to reject every primary.  The sample then has
            no label until the rules for conflicts choose one.  With ``outcome=plurality``: the vote
            can be tied, or leave every label without enough support.
    """

    labels: frozenset[Label] = frozenset()
    every_label: bool = False
    differ: bool = False
    blocked: bool = False
    conflict: bool = False

    def renamed(self, names: Sequence[Label]) -> WorstCase:
        """Return the same result with label ``n`` replaced by ``names[n]``."""
        return replace(self, labels=frozenset(names[label] for label in self.labels))


def combined(choices: Collection[WorstCase]) -> WorstCase:
    """Return the union of ``choices``: the worst case if faulty nodes can pick any of them."""
    return WorstCase(
        frozenset().union(*(one.labels for one in choices)),
        any(one.every_label for one in choices),
        any(one.differ for one in choices),
        any(one.blocked for one in choices),
        any(one.conflict for one in choices),
    )


def by_frequency(pattern: Pattern) -> tuple[Pattern, tuple[Label, ...]]:
    """Renumber the labels of ``pattern`` by frequency, with 0 for the most frequent.

    Return ``(new pattern, names)``, where ``names[new]`` is the old label.  For example, ``BBA``
    becomes ``AAB`` with the names ``(B, A)``.  Patterns that differ only in label names can then
    share a result.
    """
    counts = Counter(label for label in pattern if label is not None and label != ABSTAINS)
    names = tuple(label for label, _ in counts.most_common())
    numbers: dict[Label | None, int] = {label: number for number, label in enumerate(names)}
    return tuple(numbers.get(label, label) for label in pattern), names


def rotations(pattern: Pattern) -> list[tuple[Pattern, tuple[Label, ...]]]:
    """Return every rotation of ``pattern``, with its labels renumbered by :func:`by_frequency`.

    For example, the rotations of ABB are ABB, BBA and BAB.  The most frequent label is renamed to
    A, which gives BAA, AAB and ABA.  Each is returned as ``(new pattern, names)``, where
    ``names[new]`` is the old label.
    """
    # Beginning a sample in view v is equivalent to rotating the pattern by v nodes.
    return [by_frequency((*pattern[view:], *pattern[:view])) for view in range(len(pattern))]


def canonical_rotation(pattern: Pattern) -> tuple[Pattern, tuple[Label, ...]]:
    """Return the canonical representative of ``pattern`` under rotation and label renaming.

    For example, ABB, BBA and AAB have the same representative.  The result is
    ``(representative, names)``, where ``names[new]`` is the old label.
    """
    return min(rotations(pattern), key=lambda start: [*map(_faulty_first, start[0])])


def _faulty_first(label: Label | None) -> int:
    """Return a sort key for predictions that puts faulty nodes (None) first."""
    return ABSTAINS - 1 if label is None else label


class PublishedProtocol:
    """Worst-case analysis of single samples under the published protocol."""

    def __init__(self, nodes: int, faults: int, readings: Readings = PAPER) -> None:
        """Prepare to compute worst cases for a cluster of ``nodes`` nodes.

        ``faults`` is the number of faulty nodes that the quorums tolerate.

        Raises:
            QuestionError: the computation does not work with this number of nodes or with these
                readings; the message says why.
        """
        notice_edits()
        question = Question(
            nodes, faults, readings, byzantine=(), network="asynchronous", samples=1
        )
        if obstacle := obstacle_in_options(question) or obstacle_in_rules(
            question.config, question.safeguards
        ):
            raise QuestionError(f"the worst case cannot be computed: {obstacle}")
        if readings.reward_when != "decided":
            raise QuestionError(
                f"samples cannot be certified with reward_when={readings.reward_when}, as rewards "
                "then change before a node leaves a view; use reward_when=decided"
            )
        self._config = question.config
        self._known: dict[int, tuple[ExploredViews, BlockedNodes]] = {}
        """Number of labels -> ``(cache of explored views, search for nodes stuck in a view)``."""

    def canonical(self, pattern: Pattern) -> tuple[Pattern, tuple[Label, ...]]:
        """Convert ``pattern`` to a canonical form, so that equivalent patterns can share a result.

        Two patterns are equivalent if rotating the nodes and renaming the labels turns one into the
        other.  Return ``(canonical pattern, names)``, where ``names[new]`` is the old label.
        """
        return canonical_rotation(pattern)

    def worst_case(self, pattern: Pattern) -> WorstCase:
        """Return the worst that faulty nodes can do to a sample, whichever view it begins in.

        ``pattern`` gives each node's prediction, with None for faulty nodes.  There may be more or
        fewer faulty nodes than the quorums tolerate.
        """
        everything = WorstCase(_predicted(pattern), True, True, True, True)
        worst = WorstCase()
        for plain, names in rotations(pattern):
            worst = combined((worst, self.worst_case_from_view_0(plain).renamed(names)))
            if worst == everything:
                break
        # In a sequence, nodes can begin the sample in different views and with different rewards.
        has_several = worst.every_label or worst.conflict or len(worst.labels) > 1
        has_peers = len(pattern) - pattern.count(None) > 1
        return replace(worst, differ=worst.differ or (has_several and has_peers))

    def keeps_in_step(self, pattern: Pattern) -> bool:
        """Return whether nodes that begin the sample together also begin the next one together."""
        plain, _ = by_frequency(pattern)
        return keeps_in_step(Instance(self._config, (plain,), self._config.conflict_after))

    def _explored(self, pattern: Pattern) -> tuple[Instance, ExploredViews, BlockedNodes]:
        instance = Instance(self._config, (pattern,), self._config.conflict_after)
        if instance.labels not in self._known:
            explored_views = ExploredViews(self._config, instance.labels)
            self._known[instance.labels] = explored_views, BlockedNodes(explored_views)
        return instance, *self._known[instance.labels]

    def worst_case_from_view_0(self, pattern: Pattern) -> WorstCase:
        """Return what faulty nodes can do if the sample begins in view 0.

        ``pattern`` gives each node's prediction, with None for faulty nodes.  Its labels must
        already be renumbered by :func:`by_frequency`.
        """
        after = self._config.conflict_after
        instance, explored_views, undecided = self._explored(pattern)
        search = OneSampleSearch(explored_views, instance)
        decided: set[Label] = set()
        # If all nodes can reach a conflict, skip the search: a liar can then give each any label.
        conflict = differ = None in pattern and len(instance.honest) > 1 and search.all_can_reject()
        for pair in () if conflict else search.ending_pairs():
            ends = [end for end in (pair.first, pair.second) if end is not None]
            labels = {end.label for end in ends if end.label is not None}
            conflicts = sum(end.rejections == after for end in ends)
            decided |= labels
            conflict |= conflicts > 0
            # In a conflict, a faulty node can tell two honest nodes different labels.
            differ |= len(labels) > 1 or (conflicts > 0 and bool(labels))
            differ |= conflicts > 1 and None in pattern
        if conflict:
            decided |= labels_after_conflict(pattern)
        predicted = _predicted(pattern)
        return WorstCase(
            predicted & decided,
            every_label=bool(decided - predicted),
            differ=differ,
            blocked=undecided.by_silence(instance)
            or next(undecided.blocked(instance), None) is not None,
            conflict=conflict,
        )


def labels_after_conflict(pattern: Pattern) -> frozenset[Label]:
    """Return the labels that can be decided after a conflict, in which every primary was rejected.

    The protocol then adopts one node's label.  Any node can be chosen, depending on rewards and on
    the next primary.  A faulty node can propose any label.  So if there are faulty nodes, the
    result has one extra label, which stands for all labels that no honest node predicts.
    """
    predicted = _predicted(pattern)
    return frozenset(range(2 + max(predicted))) if None in pattern else predicted


def _predicted(pattern: Pattern) -> frozenset[Label]:
    return frozenset(label for label in pattern if label is not None)


class RepairedProtocol:
    """Worst-case analysis of single samples under the repaired protocol."""

    def __init__(
        self, nodes: int, faults: int, readings: Readings = HARDENED, workers: int = 1
    ) -> None:
        """Prepare to compute worst cases for a cluster of ``nodes`` nodes.

        Up to ``faults`` of the nodes can be faulty.  ``workers`` share the conformance check.

        Raises:
            QuestionError: the theorem that honest nodes agree on evidence does not apply, for
                example because N < 3f+1.
        """
        notice_edits()
        self._config = Config(nodes, faults, readings)
        if not self._config.uses_evidence:
            raise QuestionError("with these readings, nodes do not agree on evidence in ballots")
        each = 2 if self._config.has_broadcast else 3
        if nodes <= each * faults:
            raise QuestionError(
                f"agreement on evidence needs N >= {each}f+1, but {nodes} < {each * faults + 1}"
            )
        step = forbidden_step_if_edited(self._config, workers)
        if step is not None or not compares_labels(self._config):
            why = "" if step is None else f": {step_in_words(step)}"
            rules = "the edited rules" if is_edited(self._config) else "these readings"
            raise QuestionError(
                f"the proof of agreement on evidence does not cover {rules}, so samples "
                f"cannot be certified, and poqi check must be used instead{why}"
            )
        self._outcomes = lru_cache(maxsize=None)(partial(possible_outcomes, self._config))

    @property
    def takes_most_votes(self) -> bool:
        """True if the core decides by plurality, so that counting gives the worst case."""
        # The conformance check has shown the plurality, for the support of each size of evidence.
        config = self._config
        sizes = range(config.nodes - config.faults, config.nodes + 1)
        # In a broadcast only liars are absent, and each lowers the support by one.
        supports = {config.support(size) - size * config.has_broadcast for size in sizes}
        return config.counts_votes and len(supports) == 1

    def canonical(self, pattern: Pattern) -> tuple[Pattern, tuple[Label, ...]]:
        """Convert ``pattern`` to a canonical form, so that equivalent patterns can share a result.

        Two patterns are equivalent if reordering the nodes and renaming the labels turns one into
        the other.  If the order of the nodes can affect the label, only rotations are allowed.

        Return ``(canonical pattern, names)``, where ``names[new]`` is the old label.
        """
        if not counts_answers(self._config):
            return canonical_rotation(pattern)
        plain, names = by_frequency(pattern)
        return tuple(sorted(plain, key=_faulty_first)), names

    def worst_case(self, pattern: Pattern) -> WorstCase:
        """Return the worst that faulty nodes can do to a sample with these predictions.

        Raises:
            QuestionError: there are more faulty nodes than the protocol tolerates.
        """
        faulty = pattern.count(None)
        if faulty > self._config.faults:
            raise QuestionError(
                f"{counted(faulty, 'node')} {inflected(faulty, 'is', 'are')} faulty, more than f = "
                f"{self._config.faults}"
            )
        predicted = _predicted(pattern)
        decided: set[Label] = set()
        conflict = False
        for said in self._evidence(pattern):
            plain, names = self.canonical(said)
            labels, in_conflict = self._outcomes(plain)
            decided.update(names[label] for label in labels)
            conflict |= in_conflict
        return WorstCase(
            predicted & decided, every_label=bool(decided - predicted), conflict=conflict
        )

    def _evidence(self, pattern: Pattern) -> Iterator[Pattern]:
        """Yield all possible evidence as patterns of signed labels; None marks an absent node."""
        predicted = _predicted(pattern)
        # One label that no honest node predicts stands for all such labels.
        anything = ABSTAINS, *predicted, 1 + max(predicted)
        may_lack = faulty_in(pattern) if self._config.has_broadcast else range(len(pattern))
        # The proof lets f predictions be absent, whatever the rules say of the size of evidence.
        for number in range(self._config.faults + 1):
            for absent in combinations(may_lack, number):
                choices = (
                    (None,) if node in absent else anything if label is None else (label,)
                    for node, label in enumerate(pattern)
                )
                yield from product(*choices)
