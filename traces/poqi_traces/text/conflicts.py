"""The sentence on why nodes decide a conflict sample differently."""

from collections.abc import Collection, Sequence
from itertools import combinations

from poqi_core.messages.prediction import Label
from poqi_core.runs.run import Run
from poqi_traces.counterfactuals.conflicts import (
    Resolution,
    RuleInput,
    can_be_tested,
    find_decisive_input,
    find_decisive_proposer,
)
from poqi_traces.text.words import letter

_CAUSES = {
    RuleInput.PROPOSALS: "The nodes heard different proposals; with equal ones, they would agree.",
    RuleInput.REWARDS: "The rewards differ; with equal tables, the nodes would agree.",
    RuleInput.PRIMARY: "The primary of the next decision selects the experts, and differs between "
    "the nodes; with one primary, they would agree.",
    None: "Neither equal proposals nor equal rewards alone would ensure agreement.",
}


def why_resolved_apart(
    run: Run,
    sample: int,
    resolutions: Sequence[Resolution],
    involved: Collection[int],
    to_all: Collection[tuple[int, Label]] = (),
) -> str:
    """Say why ``resolutions`` differ, if possible at two of the nodes ``involved``.

    Without ``resolutions``, the sentence names no cause.  ``to_all`` has ``(liar, label)`` for each
    proposal for the sample that a liar has broadcast.
    """
    alone = (
        f"Each node decides the conflict sample {sample} alone, from its own table of rewards and "
        "the proposals that it has heard"
    )
    if not (resolutions and can_be_tested(run.config, resolutions)):
        return f"{alone}."
    proposer = find_decisive_proposer(run.config, resolutions)
    if proposer is None:
        return f"{alone}. {_CAUSES[find_decisive_input(run.config, resolutions)]}"
    ordered = sorted(resolutions, key=lambda own: (own.node not in involved, own.node))
    pair = next(
        (one, other)
        for one, other in combinations(ordered, 2)
        if one.label != other.label and one.proposals[proposer] != other.proposals[proposer]
    )
    return f"{alone}: {_heard_apart(run, proposer, pair, to_all)}."


def _heard_apart(
    run: Run, proposer: int, pair: Sequence[Resolution], to_all: Collection[tuple[int, Label]]
) -> str:
    """Say what two nodes have heard of the label of ``proposer``."""
    heard = {own.node: own.proposals[proposer] for own in pair}
    known = {node: letter(label) for node, label in heard.items() if label is not None}
    if len(known) == 1:
        ((node, label),), (other,) = known.items(), heard.keys() - known.keys()
        return f"node {node} knew the label {label} of node {proposer}, but node {other} did not"
    # An honest node has meant one proposal for another sample.  A broadcast has reached both nodes.
    if proposer in run.running or any((proposer, label) in to_all for label in heard.values()):
        noted = " and ".join(f"node {node} noted {label}" for node, label in known.items())
        return f"as the label of node {proposer}, {noted}"
    told = " and ".join(f"{label} to node {node}" for node, label in known.items())
    return f"node {proposer} had proposed {told}"
