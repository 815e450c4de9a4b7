"""Thresholds: quorum size, enough evidence, half of the votes reject, 0.51 for experts.

- A node needs a quorum of identical messages to commit or decide: :attr:`Thresholds.quorum`.
- A primary is rejected if at least half of all nodes vote against it: :meth:`Thresholds.rejects`.
- Nodes that together hold at least 51 % of all rewards are experts: :func:`are_experts`.
- Evidence needs the signed predictions of N-f nodes: :attr:`Thresholds.evidence_size`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property

from poqi_core.readings import Readings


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
