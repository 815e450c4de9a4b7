"""Leave stray tags and boxes out of the figures of a vote.

A tag or box is a *stray* if no more models give it than may lie.  All others vote against it, so
that a liar could raise any share of agreed or right answers by inventing many.
"""

from dataclasses import replace
from itertools import compress

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.findings.findings import VoteFindings
from poqi_runner.voting.decisions import Gate


def without_strays[Findings: VoteFindings](
    findings: Findings, *, are_boxes: bool = False
) -> tuple[Findings, list[str]]:
    """Return a vote on tags or boxes without the strays, and a sentence on them if there are any.

    A tag that is true of some sample is not a stray.  A vote on other answers stays as it is.
    """
    if not (are_boxes or findings.labels_of_sets):
        return findings, []
    votes, evidence, truth = findings.predictions, findings.evidence, findings.truth
    gate = Gate(findings.faults if evidence else None)
    counts = (votes > 0).sum(axis=0) > gate.faults_among((votes >= 0).sum(axis=0))
    counts |= findings.labels > 0
    if truth is not None:
        counts |= truth > 0
    kept = counts if are_boxes else counts.any(axis=0)
    if kept.all() or not kept.any():
        return findings, []
    places = np.broadcast_to(kept, findings.labels.shape).ravel()

    def rest(array: NDArray[np.int64]) -> NDArray[np.int64]:
        return array.compress(kept if array.shape[-1] == len(kept) else places, axis=-1)

    if evidence is not None:
        assert isinstance(evidence.votes, np.ndarray)
        most_liars = None if evidence.most_liars is None else rest(evidence.most_liars)
        evidence = evidence._replace(votes=rest(evidence.votes), most_liars=most_liars)
    counted = replace(
        findings,
        labels=rest(findings.labels),
        votes=rest(votes),
        decided_by=(*compress(findings.decided_by, places),),
        samples=(*compress(findings.samples, kept),) if are_boxes else findings.samples,
        labels_of_sets=(*compress(findings.labels_of_sets, kept),),
        evidence=evidence,
        recorded_votes=None if findings.recorded_votes is None else rest(findings.recorded_votes),
        truth=None if truth is None else rest(truth),
    )
    given = (votes[..., ~kept] > 0).reshape(len(votes), -1).sum(axis=1)
    what = "Objects" if are_boxes else "Tags"
    who = f", most often {findings.node_names[given.argmax()]}" if given.any() else ""
    return counted, [f"{what} that do not count, as too few give them{who}: {(~kept).sum():,}."]
