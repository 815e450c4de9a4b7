"""The verdicts on a simulated run, by the definitions in :mod:`poqi_core.properties`.

A property there reports only its first violation, and compares every pair of nodes.  Here all
failed samples are counted, in time that grows with the decisions; a test compares the two.

If the simulation gives up a sample, a node that was stuck has a *gap* in its history.  The protocol
never skips a sample, so a gap violates no total order.
"""

from collections import Counter, deque
from collections.abc import Collection, Set
from itertools import combinations
from typing import NamedTuple

from poqi_core import Label
from poqi_core.history import Entry, Record
from poqi_runner.simulation.run import NodeRun, SimulatedRun


class RunVerdicts(NamedTuple):
    """Where a run violates the properties; each tuple has samples in ascending order.

    Attributes:
        disagreements: two honest nodes finish the sample with different labels, or only one with
            a label.  This violates agreement.
        decided_twice: the sample occurs twice in an honest history, which violates integrity.
        out_of_order: two honest histories differ at the sample, which violates total order.
        unfinished: an honest node neither decides the sample nor agrees that it has no label.  This
            violates termination.
        deadlocks: those of ``unfinished`` that were given up, and that no honest node has finished.
        left_behind: those that were given up at some honest nodes, while others have finished.
        open_conflicts: the others of ``unfinished`` that are conflict samples where they are open.
        without_label: all honest nodes agree that the sample has no label, which violates nothing.
        stuck_by_crash: the ``deadlocks`` under a crashed primary or leader.
    """

    disagreements: tuple[int, ...] = ()
    decided_twice: tuple[int, ...] = ()
    out_of_order: tuple[int, ...] = ()
    unfinished: tuple[int, ...] = ()
    deadlocks: tuple[int, ...] = ()
    left_behind: tuple[int, ...] = ()
    open_conflicts: tuple[int, ...] = ()
    without_label: tuple[int, ...] = ()
    stuck_by_crash: tuple[int, ...] = ()

    @property
    def failed_samples(self) -> dict[str, tuple[int, ...]]:
        """The name of each property -> the samples that violate it, in the checker's order."""
        return {
            "agreement": self.disagreements,
            "integrity": self.decided_twice,
            "total-order": self.out_of_order,
            "termination": self.unfinished,
        }

    @property
    def by_property(self) -> dict[str, str]:
        """The name of each property -> ``holds`` or ``violated``."""
        failures = self.failed_samples
        return {name: "violated" if failed else "holds" for name, failed in failures.items()}


class _History(NamedTuple):
    """The decisions of a node that count for total order, and the samples that it had to skip."""

    entries: list[Entry]
    gaps: Set[int]


def judge_run(run: SimulatedRun) -> RunVerdicts:
    """Judge the records of the honest nodes at the end of a run."""
    samples = range(run.honest[0].samples)
    alike = Counter(map(_record_of, run.honest))
    holders = [0] * len(samples)
    labels: list[set[Label | None]] = [set() for _ in samples]
    twice: set[int] = set()
    skipped: set[int] = set()
    for record, nodes in alike.items():
        decided = Counter(entry.sample for entry in record.history)
        twice.update(sample for sample, times in decided.items() if times > 1)
        finished = {*decided, *record.undecided}
        skipped |= {*samples} - finished - {*record.conflicts}
        for sample in finished:
            holders[sample] += nodes
        for sample, label in record.history:
            labels[sample].add(label)
        for sample in record.undecided:
            labels[sample].add(None)
    unfinished = {sample for sample in samples if holders[sample] < len(run.honest)}
    given_up = unfinished & {*run.interventions}
    return RunVerdicts(
        tuple(sample for sample in samples if holders[sample] > 1 and len(labels[sample]) > 1),
        tuple(sorted(twice)),
        tuple(sorted(_find_out_of_order(alike, given_up))),
        tuple(sorted(unfinished)),
        tuple(sample for sample in sorted(given_up) if not holders[sample]),
        tuple(sample for sample in sorted(given_up) if holders[sample]),
        tuple(sorted(unfinished - given_up - skipped)),
        tuple(one for one in samples if labels[one] == {None} and one not in unfinished),
        run.stuck_by_crash,
    )


def _record_of(node: NodeRun) -> Record:
    """Return a node's record, without the samples after the last one that liars make it decide."""
    record = node.record
    return Record(
        tuple(entry for entry in record.history if entry.sample < node.samples),
        record.conflicts,
        undecided=tuple(sample for sample in record.undecided if sample < node.samples),
    )


def _find_out_of_order(records: Collection[Record], given_up: Set[int]) -> set[int]:
    """Return the samples at which two histories differ, apart from conflicts and gaps."""
    conflicts = {sample for record in records for sample in record.conflicts}
    histories = [
        _History(
            [entry for entry in record.history if entry.sample not in conflicts],
            given_up - {*(entry.sample for entry in record.history), *record.undecided},
        )
        for record in records
    ]
    return {sample for pair in combinations(histories, 2) for sample in _compare_histories(*pair)}


def _compare_histories(one: _History, other: _History) -> set[int]:
    """Return the samples without which one history is a prefix of the other, apart from gaps."""
    differing: set[int] = set()
    mine, theirs = deque(one.entries), deque(other.entries)
    while mine and theirs:
        if mine[0] == theirs[0]:
            mine.popleft()
            theirs.popleft()
            continue
        # Only the earlier sample is passed over, so that one fault does not shift all that follows.
        earlier = min(mine[0].sample, theirs[0].sample)
        if earlier not in one.gaps and earlier not in other.gaps:
            differing.add(earlier)
        for entries in mine, theirs:
            if entries[0].sample == earlier:
                entries.popleft()
    return differing
