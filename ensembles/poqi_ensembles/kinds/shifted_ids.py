"""Doubt a ``match`` that counts the samples from 0, if the true labels seem to count from 1."""

import warnings
from collections.abc import Iterator

import numpy as np

from poqi_ensembles.formats.table import Rows
from poqi_ensembles.kinds.numbers.kind import LoadedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.truth import LabelNumbers, TruthSearch
from poqi_ensembles.reading.doubts import about_order
from poqi_ensembles.reading.label_match import MatchedBy
from poqi_runner.votes import SparseVotes

_CLEAR_LEAD = 2
"""Number of standard deviations above which counting from 1 fits clearly better."""


def doubts_about_first_id(reading: LoadedAnswers, search: TruthSearch) -> Iterator[str]:
    """Yield a doubt if there is no id 0, and the labels fit the samples before their own."""
    truth, match = reading.truth, reading.label_match
    if truth is None or match is None or not search.request.match_by or search.axis.names:
        return
    if match.by is not MatchedBy.COLUMN or truth.has_row is None or truth.has_row[0]:
        return
    true = truth.values[1 : reading.samples]
    leads = np.nan_to_num(np.subtract(*(_measure_fit(reading, true, start) for start in (0, 1))))
    if leads.sum() > _CLEAR_LEAD * np.linalg.norm(leads):
        yield (
            about_order(
                f"the ids in {truth.path} are counted from 0, but there is no id 0, and the "
                "models fit clearly better if they count from 1; if they do, subtract 1 from "
                "each id"
            )
        )


def _measure_fit(reading: LoadedAnswers, true: LabelNumbers, start: int) -> Rows:
    """Return how well each true answer fits the models, if the first is that of sample ``start``.

    Higher is better, and NaN is unknown.
    """
    samples, votes = slice(start, start + len(true)), reading.answers.votes
    if isinstance(reading, LoadedNumbers):
        errors = abs(reading.numbers[:, samples] - true)
        with warnings.catch_warnings(action="ignore", category=RuntimeWarning):  # All can be NaN.
            return -np.asarray(np.nanmedian(errors, axis=(0, *range(2, errors.ndim))))
    if isinstance(votes, SparseVotes):
        is_inside = (votes.sample >= start) & (votes.sample < samples.stop)
        rows = votes.sample[is_inside] - start
        right = np.bincount(rows, votes.label[is_inside] == true[rows], len(true))
        given = np.bincount(rows, minlength=len(true))
    else:
        own = votes[:, samples]
        axes = (0, *range(2, own.ndim))
        right, given = ((own == true) & (own >= 0)).sum(axis=axes), (own >= 0).sum(axis=axes)
    return np.where(given > 0, right / np.maximum(given, 1), np.nan)
