"""Figures that compare the agreed answers, and those of each model, with the true ones."""

from collections.abc import Sequence
from math import isnan
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import counted, percent
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.liars import mark_liar
from poqi_runner.arrays import AnyArray
from poqi_runner.voting.accuracy import VoterRecords

type Rows = Sequence[Sequence[str]]


class TruthComparison[Result](NamedTuple):
    """A vote, and how it compares with the true answers.

    Attributes:
        result: the result of the vote.
        rows: a header, a row for the agreed answers and one for each model; or no rows.
        warnings: what the comparison suggests may have been misread.
        paragraphs: the result as text, sentences first and then tables; empty for classes, which
            have a report of their own.
    """

    result: Result
    rows: Rows = ()
    warnings: Sequence[str] = ()
    paragraphs: Sequence[str] = ()


def true_like(agreed: AnyArray | NDArray[np.int64], truth: object) -> NDArray[np.float64]:
    """Return the true answers as numbers.

    Raises:
        ValueError: the true and the agreed answers differ in shape.
    """
    true = np.asarray(truth, dtype=np.float64)
    if true.shape != agreed.shape:
        raise ValueError(f"the answers have shape {agreed.shape}, and the true ones {true.shape}")
    return true


def on_samples(is_known: NDArray[np.bool_]) -> str:
    """Return the end of a header that counts the samples with a true answer, if some lack it."""
    known = int(is_known.reshape(len(is_known), -1).any(axis=1).sum())
    return "" if is_known.all() else f" on the {counted(known, 'sample')} with a true answer"


def figure_rows(
    header: str, names: Sequence[str], figures: Sequence[str], coverage: Sequence[float] = ()
) -> Rows:
    """Return a table with one figure for the agreed answers, and then for each model.

    ``coverage`` has the share of the samples that each model answers, shown if there are gaps.
    """
    rows = [["", header], *map(list, zip(["agreed", *names], figures, strict=True))]
    if min(coverage, default=1) == 1:
        return rows
    cells = ["answered in %", "", *(percent(share, 2) for share in coverage)]
    return [[*row, cell] for row, cell in zip(rows, cells, strict=True)]


def accuracies(vote: VoteFindings, scope: str) -> Rows:
    """Return the shares of right places in a vote with true answers; ``scope`` says of which."""
    assert vote.truth is not None
    records = VoterRecords.of(vote.votes, vote.truth)
    agreed = (vote.labels == vote.truth)[vote.truth >= 0].mean()
    figures = ["-" if isnan(share) else percent(share, 2) for share in (agreed, *records.accuracy)]
    names = [mark_liar(vote, model, name) for model, name in enumerate(vote.node_names)]
    return figure_rows(f"right in %{scope}", names, figures, records.coverage.tolist())
