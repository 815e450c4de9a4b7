"""The verdicts on a simulated run in words, for the terminal and the page."""

from collections.abc import Collection, Hashable, Iterator

from poqi_common.words import counted
from poqi_core import Config
from poqi_ensembles.findings.findings import VoteFindings
from poqi_runner.simulation.crashes import are_too_few_running
from poqi_runner.simulation.verdicts import RunVerdicts


def name_of_sample(vote: VoteFindings, sample: int) -> Hashable:
    """Return the name of a sample, or its number if the samples have no names."""
    return vote.samples[sample] if vote.samples else sample


def name_leading_role(config: Config) -> str:
    """Return what the protocol calls the node that proposes."""
    return "leader" if config.has_ballots else "primary"


def describe_interventions(count: int, first: Hashable) -> list[str]:
    """Return sentences on the ``count`` samples that were given up; ``first`` names the first."""
    which = "beginning with" if count > 1 else "namely"
    return [
        f"The simulation gave up {counted(count, 'sample')}, {which} sample {first}.",
        "It moves all nodes on when one is stuck; the protocol has no such rule.",
        f"After sample {first}, this is no longer a run of the protocol alone.",
    ]


def verdict_rows(vote: VoteFindings, verdicts: RunVerdicts) -> Iterator[tuple[str, str, str]]:
    """Yield ``(property, verdict, details)``; further details have rows without a property.

    One run cannot show that a property holds, so the verdict is at best ``not violated``.
    """
    reservations = _list_reservations(verdicts)
    for name, failed in verdicts.failed_samples.items():
        details = reservations.get(name, "")
        if failed:
            first = name_of_sample(vote, failed[0])
            details = f"on {counted(len(failed), 'sample')}, first on sample {first}"
        yield name, "violated" if failed else "not violated", details
    for samples, ending in (
        *_split_deadlocks(vote, verdicts),
        (verdicts.left_behind, "left a node behind while others decided"),
        (verdicts.open_conflicts, "ended in a conflict that no rule resolved"),
        (verdicts.without_label, "ended without a label, as all nodes agreed"),
    ):
        if samples:
            yield "", "", f"{counted(len(samples), 'sample')} {ending}"


def _split_deadlocks(
    vote: VoteFindings, verdicts: RunVerdicts
) -> Iterator[tuple[Collection[int], str]]:
    """Yield the samples that no honest node has finished, in groups with the words for each."""
    # Nodes with ballots change their leader in vain, and edited rules can get stuck in any way.
    is_published = vote.evidence is None and not vote.edited_rules
    ending = "deadlocked: no quorum, no view change" if is_published else "deadlocked"
    if vote.run and vote.run.settings:
        config = vote.run.settings.config
        yield verdicts.stuck_by_crash, f"got stuck under a crashed {name_leading_role(config)}"
        if are_too_few_running(config, vote.crashed):
            ending = "had too few running nodes"
    yield {*verdicts.deadlocks} - {*verdicts.stuck_by_crash}, ending


def _list_reservations(verdicts: RunVerdicts) -> dict[str, str]:
    """Return the name of a property -> what its ``not violated`` leaves out."""
    reservations = {}
    uncounted = ["conflicts"] if verdicts.disagreements else []
    if verdicts.left_behind:
        reservations["agreement"] = "but only among the nodes that were not left behind"
        uncounted.append("the simulation's gaps")
    if uncounted:
        reservations["total-order"] = f"({' and '.join(uncounted)} do not count)"
    return reservations
