"""The verdicts on a simulated run, by the definitions in :mod:`poqi_core.properties`.

A property there reports only its first violation, and compares every pair of nodes.  Here all
failed samples are counted, in time that grows with the decisions; a test compares the two.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from typing import NamedTuple

from poqi_common.words import counted
from poqi_core import Label
from poqi_core.history import Record
from poqi_core.properties import property_named
from poqi_runner.simulation.run import NodeRun, SimulatedRun
from poqi_runner.voting.findings import VoteFindings


class RunVerdicts(NamedTuple):
    """Where a run violates the properties; each tuple has samples in ascending order.

    Attributes:
        disagreements: two honest nodes hold different labels, or one a label and one none.  This
            violates agreement.
        decided_twice: the sample occurs twice in an honest history, which violates integrity.
        has_total_order: True if total order holds.
        unfinished: an honest node neither decides the sample nor agrees that it has no label.  This
            violates termination.
        deadlocks: those of ``unfinished`` at which a node would have waited forever.
        open_conflicts: the others of ``unfinished`` that are conflict samples where they are open.
        without_label: all honest nodes agree that the sample has no label, which violates nothing.
    """

    disagreements: tuple[int, ...] = ()
    decided_twice: tuple[int, ...] = ()
    has_total_order: bool = True
    unfinished: tuple[int, ...] = ()
    deadlocks: tuple[int, ...] = ()
    open_conflicts: tuple[int, ...] = ()
    without_label: tuple[int, ...] = ()

    @property
    def failed_samples(self) -> dict[str, tuple[int, ...]]:
        """The name of each property that is about single samples -> the samples that violate it."""
        return {
            "agreement": self.disagreements,
            "integrity": self.decided_twice,
            "termination": self.unfinished,
        }

    @property
    def by_property(self) -> dict[str, str]:
        """The name of each property -> ``holds`` or ``violated``, in the checker's order."""
        failures = {
            "agreement": self.disagreements,
            "integrity": self.decided_twice,
            "total-order": not self.has_total_order,
            "termination": self.unfinished,
        }
        return {name: "violated" if failed else "holds" for name, failed in failures.items()}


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
    deadlocks = unfinished & {*run.interventions}
    return RunVerdicts(
        tuple(sample for sample in samples if holders[sample] > 1 and len(labels[sample]) > 1),
        tuple(sorted(twice)),
        property_named("total-order").violation(dict(enumerate(alike)), ()) is None,
        tuple(sorted(unfinished)),
        tuple(sorted(deadlocks)),
        tuple(sorted(unfinished - deadlocks - skipped)),
        tuple(one for one in samples if labels[one] == {None} and one not in unfinished),
    )


def _record_of(node: NodeRun) -> Record:
    """Return a node's record, without the samples after the last one that liars make it decide."""
    record = node.record
    return Record(
        tuple(entry for entry in record.history if entry.sample < node.samples),
        record.conflicts,
        undecided=tuple(sample for sample in record.undecided if sample < node.samples),
    )


def name_of_sample(vote: VoteFindings, sample: int) -> Hashable:
    """Return the name of a sample, or its number if the samples have no names."""
    return vote.samples[sample] if vote.samples else sample


def verdict_rows(vote: VoteFindings, verdicts: RunVerdicts) -> Iterator[tuple[str, str, str]]:
    """Yield ``(property, verdict, details)``; further details have rows without a property."""
    for name, verdict in verdicts.by_property.items():
        details = ""
        if failed := verdicts.failed_samples.get(name):
            first = name_of_sample(vote, failed[0])
            details = f"on {counted(len(failed), 'sample')}, first on sample {first}"
        elif name == "total-order" and verdict == "holds" and verdicts.disagreements:
            details = "(conflict samples do not count)"
        yield name, verdict, details
    # Nodes with ballots change their leader in vain, and edited rules can get stuck in any way.
    is_published = vote.evidence is None and not vote.edited_rules
    cause = ": no quorum, and no view change" if is_published else ""
    for samples, ending in (
        (verdicts.deadlocks, f"deadlocked{cause}"),
        (verdicts.open_conflicts, "ended in a conflict that no rule resolved"),
        (verdicts.without_label, "ended without a label, as all nodes agreed"),
    ):
        if samples:
            yield "", "", f"{counted(len(samples), 'sample')} {ending}"
