"""The arithmetic of all three protocols: rewards, thresholds, who leads, and ties.

- A primary earns :data:`EARNED` or is :func:`penalised`; :func:`most_honest` has most reward.
- Nodes that together hold at least 51 % of all rewards are experts: :func:`are_experts`.
- A node needs a quorum of identical messages to commit or decide: :attr:`Thresholds.quorum`.
- A primary is rejected if at least half of all nodes vote against it: :meth:`Thresholds.rejects`.
- Evidence needs the signed predictions of N-f nodes: :attr:`Thresholds.evidence_size`.
- Nodes take turns as the primary of a view, and as the leader of a ballot: :class:`Turns`.
- A vote can be so close that voting again could end differently: :func:`is_tie`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property

from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.readings import Readings

# The paper gives no value for q.  ``poqi check`` reaches the same verdicts with other values.
EARNED = 1
"""The reward that a primary earns if the other nodes accept its label (q in eq. 4).  Every node
also begins with this reward."""

PARTS = 1 << 16
"""The fixed-point scale of rewards: every reward is a multiple of ``1 / PARTS``."""


def in_parts(reward: Fraction) -> int:
    """Convert ``reward`` to fixed point: multiply by :data:`PARTS` and round down.

    Integers add much faster than fractions.
    """
    return reward.numerator * PARTS // reward.denominator


def halved(parts: int) -> int:
    """Return a primary's reward after a rejection (eq. 4): half, rounded down.

    The argument and the result are in units of ``1 / PARTS``.
    """
    return parts // 2  # An exact fraction would grow by one bit with every rejection.


def penalised(reward: Fraction) -> Fraction:
    """Return a primary's reward after a rejection (eq. 4): half, rounded down to fixed point."""
    return Fraction(halved(in_parts(reward)), PARTS)


def most_honest(nodes: Iterable[int], rewards: Sequence[Fraction | int]) -> int | None:
    """Apply the Most Honest Rule: return the node in ``nodes`` with the highest reward.

    Ties go to the lowest node number.  Return None if ``nodes`` is empty.
    """
    return max(nodes, key=lambda node: (rewards[node], -node), default=None)


def most_qualified(labels: Mapping[int, Label], rewards: Sequence[Fraction | int]) -> Label | None:
    """Return the label whose nodes together hold most reward (``--reading conflict_rule=group``).

    ``labels`` maps nodes to their labels.  Of several such groups, the one with the most honest
    node wins, as the paper forms it first.  Return None if ``labels`` is empty.
    """
    held: dict[Label, Fraction | int] = {}
    for node, label in labels.items():
        held[label] = held.get(label, 0) + rewards[node]
    most = max(held.values(), default=0)
    decider = most_honest((node for node, label in labels.items() if held[label] == most), rewards)
    return None if decider is None else labels[decider]


def are_experts(nodes: Iterable[int], rewards: Sequence[Fraction | int]) -> bool:
    """Return whether ``nodes`` together hold at least 51 % of all rewards (eq. 6)."""
    total = sum(rewards)
    return total > 0 and 100 * sum(rewards[node] for node in nodes) >= 51 * total


def most_faults(nodes: int) -> int:
    """Return f, the maximum number of faulty nodes that ``nodes`` nodes tolerate: N >= 3f+1."""
    return (nodes - 1) // 3


@dataclass(frozen=True)
class Thresholds:
    """The thresholds that :class:`~poqi_core.config.Config` inherits, such as the size of a quorum.

    Attributes:
        nodes: N, the number of nodes.
        faults: f, the number of faulty nodes that the quorums tolerate.
    """

    nodes: int
    faults: int
    readings: Readings = field(default_factory=Readings)

    @cached_property
    def quorum(self) -> int:
        """The number of identical messages in a quorum (III.2; option ``--reading quorum``)."""
        match self.readings.quorum:
            case "majority":
                return self.nodes // 2 + 1
            case "intersecting":
                return (self.nodes + self.faults) // 2 + 1
            case _:
                return 2 * self.faults + 1

    def rejects(self, objections: int) -> bool:
        """Return whether ``objections`` is at least N/2, which rejects a primary.

        ``objections`` is the number of votes against the primary: sum(vo) in the paper (III.1).
        """
        return 2 * objections >= self.nodes

    @cached_property
    def objections_needed(self) -> int:
        """The fewest votes against a primary that :meth:`rejects` it; N if no votes do."""
        return next(filter(self.rejects, range(self.nodes)), self.nodes)

    @cached_property
    def conflict_after(self) -> int:
        """The number of rejected views in a row that make a conflict sample (III.3)."""
        after = self.readings.conflict_after
        return after if isinstance(after, int) else self.nodes

    @cached_property
    def collect(self) -> int | None:
        """The number of matching predictions that a primary waits for, its own included.

        None if the primary waits until the round ends (``--reading collect=round``).
        """
        collect = self.readings.collect
        if isinstance(collect, int):
            return collect
        return self.quorum if collect == "quorum" else None

    @cached_property
    def evidence_size(self) -> int:
        """The minimum number of signed predictions in valid evidence: N-f."""
        return self.nodes - self.faults

    @cached_property
    def nodes_needed(self) -> int:
        """The number of nodes that must take part before anything can be decided.

        In protocols with ballots this can be more than a quorum, because evidence needs the
        predictions of N-f nodes.  For example, with N=6 and f=1 a quorum is four nodes, but five
        nodes must take part.
        """
        has_ballots = self.readings.agree_on == "evidence"
        return max(self.quorum, self.evidence_size) if has_ballots else self.quorum

    def support(self, present: int) -> int:
        """Return how many nodes must predict a label for it to be decided (``--reading support``).

        ``present`` is the number of nodes whose predictions are in the evidence.
        """
        support = self.readings.support
        if isinstance(support, int):
            return support
        # Every honest node's broadcast arrives, so a node missing from the evidence is faulty.
        # Each such node leaves one liar fewer among those present.
        are_faulty = self.readings.agree_on == "broadcast"
        return self.faults + 1 - (self.nodes - present if are_faulty else 0)

    @cached_property
    def ballot_changes(self) -> int:
        """The number of ballot changes that a new leader needs before it proposes.

        A quorum, or 0 with ``--reading lock=none``.
        """
        # If another quorum has decided in an earlier ballot, the two quorums share an honest node,
        # whose ballot change reports its lock.
        return 0 if self.readings.lock == "none" else self.quorum

    @cached_property
    def nodes_to_follow(self) -> int:
        """The number of peers that must be in later ballots before a node skips ahead: f+1."""
        return self.faults + 1

    @cached_property
    def broadcast_rounds(self) -> int:
        """The number of rounds in which predictions are broadcast: f+1."""
        return self.faults + 1


@dataclass(frozen=True)
class Turns(Thresholds):
    """The round-robin rotation of primaries (in views) and leaders (in ballots).

    :class:`~poqi_core.config.Config` inherits these methods.
    """

    def primary(self, view: int) -> int:
        """Return the primary of ``view`` (eq. 1)."""
        return view % self.nodes

    def leader(self, sample: int, ballot: int) -> int:
        """Return the leader of ``ballot``, in which the nodes try to decide ``sample``.

        Nodes take turns, so at most f ballots in a row have a faulty leader.
        """
        # Rotate by sample, not by view: a conflict sample advances the view by N, so the next
        # sample would begin with the same leader.
        return (sample + ballot) % self.nodes

    def next_sample(self, sample: int, inputs: int) -> int:
        """Return the number of the sample that follows a batch of ``inputs`` inputs.

        The number of a batch's first sample determines its leader.  Some numbers are skipped, so
        that the nodes lead batches in turn.  For example, with four nodes, node 0 leads the batch
        of samples 0 to 9.  Node 1 is next in turn, so the next sample is not 10 but 13 (13 mod 4 =
        1).
        """
        return sample + inputs + (1 - inputs) % self.nodes


def is_tie(config: Thresholds, labels: Sequence[Label], decided: Label) -> bool:
    """Return whether a vote was so close that repeating it could give another label or no label.

    ``labels`` contains the predictions that were counted in the vote, and ``decided`` is the label
    that won.

    A vote can end without the predictions of up to f nodes.  Next time, different nodes could be
    missing, so the decision can change even if no prediction does.  The result is always False if
    labels encode numbers (``--reading outcome=median``).
    """
    outcome = config.readings.outcome
    if outcome == "median":
        return False
    others = [label for label in labels if label not in (ABSTAINS, decided)]
    unknown = config.nodes - len(labels) + labels.count(ABSTAINS)
    rivals = max(map(others.count, others), default=0) + unknown
    needed = config.support(config.nodes)
    left = labels.count(decided) - config.faults
    # A tie: the winner would lack support if f of its votes were missing, or a rival label could
    # win if all unknown votes went to it.
    return left < needed or rivals >= (left if outcome == "plurality" else needed)
