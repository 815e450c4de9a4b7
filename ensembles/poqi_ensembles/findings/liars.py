"""What reports say of simulated liars: their marks, the f that they spend, and their rewards."""

from collections.abc import Iterable

from poqi_common.words import counted, joined
from poqi_ensembles.findings.findings import VoteFindings

_MOST_RANKS = 3
"""Number of the liars' ranks that fit into one line."""


def simulated_liars(findings: VoteFindings) -> tuple[int, ...]:
    """Return the models whose own answers need not be the votes that the nodes had."""
    return findings.faulty if findings.run and findings.run.settings else ()


def counts_only_honest_votes(findings: VoteFindings) -> bool:
    """Return whether there are liars in the published protocol, which records none of the lies."""
    settings = findings.run and findings.run.settings
    return bool(findings.faulty and settings and not settings.config.uses_evidence)


def mark_liar(findings: VoteFindings, model: int, name: str) -> str:
    """Return the ``name`` of a model, with a mark if it is a simulated liar."""
    return f"{name} (faulty)" if model in simulated_liars(findings) else name


def note_own_figures(findings: VoteFindings, shown: Iterable[int] | None = None) -> list[str]:
    """Return a sentence on where a liar's figures come from, if one is among those ``shown``."""
    liars = {*simulated_liars(findings)}
    if shown is not None:
        liars &= {*shown}
    return (
        ["A faulty model's figures come from its own answers, not from its lies."] if liars else []
    )


def describe_spent_faults(findings: VoteFindings) -> list[str]:
    """Return a sentence if simulated liars and crashed nodes leave nothing of f."""
    settings = findings.run.settings if findings.run else None
    spent = len(findings.faulty) + len(findings.crashed)
    if settings is None or spent < max(1, settings.config.faults):
        return []
    faulty = counted(spent, "faulty node")
    return [f"With {faulty} already, the protocol tolerates no further liar."]


def describe_ranks(findings: VoteFindings) -> list[str]:
    """Return a sentence on the liars' final rewards in the published protocol; else none.

    The rewards are those that the first honest node counts.  The highest has rank 1, and a liar
    comes before other nodes with the same reward.
    """
    if not counts_only_honest_votes(findings):
        return []
    assert findings.run is not None
    counter, liars = findings.run.honest[0], findings.faulty
    rewards = counter.rewards
    order = sorted(range(len(rewards)), key=lambda node: (-rewards[node], node not in liars))
    ranks = [str(rank) for rank, node in enumerate(order, 1) if node in liars]
    of_liars = {rewards[node] for node in liars}
    of_honest = {rewards[one.node] for one in findings.run.honest}
    if max(of_liars) < min(of_honest):
        place = "below every honest node"
    elif min(of_liars) > max(of_honest):
        place = "above every honest node"
    else:
        place = "tied with an honest node" if of_liars & of_honest else "among the honest nodes"
    listed = f"{ranks[0]} to {ranks[-1]}" if len(ranks) > _MOST_RANKS else joined(ranks)
    who = "liars rank" if len(liars) > 1 else "liar ranks"
    return [f"Rewards at node {counter.node}: the {who} {listed} of {len(rewards)}, {place}."]
