"""Thresholds, such as the quorum size, in traces from other versions of PoQI.

A trace is shown with the thresholds that its nodes used, even if the current ones differ.
"""

from collections.abc import Iterator
from dataclasses import dataclass, fields, replace
from functools import cached_property
from itertools import pairwise

from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_traces.trace import Trace

QUORUM = "quorum in the file"
"""The key for the recorded quorum size in :attr:`FormerConfig.unknown_settings`."""


@dataclass(frozen=True)
class FormerConfig(Config):
    """The parameters of a run of another version of PoQI, which may have used other thresholds.

    Attributes:
        unknown_settings: ``(name, recorded value)`` pairs for settings that this version of PoQI
            does not know, and for thresholds that it computes differently.
    """

    unknown_settings: tuple[tuple[str, str], ...] = ()

    def _count(self, reading: str, usual: int) -> int:
        """Return the recorded value of the threshold ``reading``, or ``usual`` if there is none."""
        answer = dict(self.unknown_settings).get(reading, "")
        return int(answer) if answer.isdecimal() else usual

    @cached_property
    def quorum(self) -> int:
        """The number of identical messages in a quorum."""
        return self._count(QUORUM, super().quorum)

    @cached_property
    def evidence_size(self) -> int:
        """The minimum number of signed predictions in valid evidence."""
        return self._count("evidence_size", super().evidence_size)

    @cached_property
    def broadcast_rounds(self) -> int:
        """The number of rounds in which predictions were broadcast."""
        return self._count("broadcast_rounds", super().broadcast_rounds)

    @cached_property
    def ballot_changes(self) -> int:
        """The number of ballot-change messages that a new leader needs before it proposes.

        The number is 0 with ``--reading lock=none``.
        """
        usual = super().ballot_changes  # 0 if leaders ignore locks
        return self._count("ballot_changes", usual) if usual else 0

    def leader(self, sample: int, ballot: int) -> int:
        """Return the leader of a ballot."""
        is_fixed = ("ballot_leader", "fixed") in self.unknown_settings
        return super().leader(sample, 0 if is_fixed else ballot)


def with_its_quorum(trace: Trace) -> Trace:
    """Return ``trace`` with the quorum size inferred from its commits.

    A trace without commits is returned unchanged.
    """
    counted, config = min(_quorums(trace), default=None), trace.run.config
    if counted in (None, config.quorum):
        return trace
    unknown = (*getattr(config, "unknown_settings", ()), (QUORUM, str(counted)))
    known = {field.name: getattr(config, field.name) for field in fields(Config)}
    return replace(
        trace,
        run=replace(trace.run, config=FormerConfig(**known, unknown_settings=unknown)),
    )


def _quorums(trace: Trace) -> Iterator[int]:
    """Yield, for each commit in the trace, the number of identical prepares that triggered it."""
    for last, (delivery, nodes, _) in pairwise(trace.snapshots):
        assert delivery is not None, "all but the initial state have one"
        before, after = last.nodes[delivery.node], nodes[delivery.node]
        lock = after.ballots.lock
        if lock is not None and lock != before.ballots.lock:
            yield lock.signers.bit_count()
        committed = set(after.log.committed) - set(before.log.committed)
        if committed:
            senders = 0 if after.log.prepared == before.log.prepared else 1 << delivery.node
            if isinstance(delivery.event, Received):
                senders |= 1 << delivery.event.sender
            for tally in before.log.prepares:
                senders |= tally.senders if tally.final_label in committed else 0
            yield senders.bit_count()
