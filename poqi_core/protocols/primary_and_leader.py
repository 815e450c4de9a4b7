"""Leader rotation: the primary of a view, and the leader of a ballot."""

from dataclasses import dataclass

from poqi_core.protocols.thresholds import Thresholds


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
