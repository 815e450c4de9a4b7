"""The verdicts on a simulated run in words, for the terminal and the page."""

from collections.abc import Hashable, Iterator

from poqi_common.words import counted
from poqi_runner.simulation.verdicts import RunVerdicts
from poqi_runner.voting.findings import VoteFindings


def name_of_sample(vote: VoteFindings, sample: int) -> Hashable:
    """Return the name of a sample, or its number if the samples have no names."""
    return vote.samples[sample] if vote.samples else sample


def describe_interventions(count: int, first: Hashable) -> list[str]:
    """Return sentences on the ``count`` samples that were given up; ``first`` names the first."""
    which = "beginning with" if count > 1 else "namely"
    return [
        f"The simulation gave up {counted(count, 'sample')}, {which} sample {first}.",
        "It moves all nodes on when one is stuck; the protocol has no such rule.",
        f"After sample {first}, this is no longer a run of the protocol alone.",
    ]


def verdict_rows(vote: VoteFindings, verdicts: RunVerdicts) -> Iterator[tuple[str, str, str]]:
    """Yield ``(property, verdict, details)``; further details have rows without a property."""
    reservations = _list_reservations(verdicts)
    for name, failed in verdicts.failed_samples.items():
        details = reservations.get(name, "")
        if failed:
            first = name_of_sample(vote, failed[0])
            details = f"on {counted(len(failed), 'sample')}, first on sample {first}"
        yield name, verdicts.by_property[name], details
    # Nodes with ballots change their leader in vain, and edited rules can get stuck in any way.
    is_published = vote.evidence is None and not vote.edited_rules
    cause = ": no quorum, and no view change" if is_published else ""
    for samples, ending in (
        (verdicts.deadlocks, f"deadlocked{cause}"),
        (verdicts.left_behind, "had a node left behind while others decided"),
        (verdicts.open_conflicts, "ended in a conflict that no rule resolved"),
        (verdicts.without_label, "ended without a label, as all nodes agreed"),
    ):
        if samples:
            yield "", "", f"{counted(len(samples), 'sample')} {ending}"


def _list_reservations(verdicts: RunVerdicts) -> dict[str, str]:
    """Return the name of a property -> what its ``holds`` leaves out."""
    reservations = {}
    uncounted = ["conflict samples"] if verdicts.disagreements else []
    if verdicts.left_behind:
        reservations["agreement"] = "but only among the nodes that were not left behind"
        uncounted.append("the simulation's gaps")
    if uncounted:
        reservations["total-order"] = f"({' and '.join(uncounted)} do not count)"
    return reservations
