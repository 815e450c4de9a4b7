"""Doubt true answers that go by position, and fit the models better if they are moved by a row."""

from collections.abc import Iterator

import numpy as np

from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.formats.table import Rows
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.kinds.numbers.kind import LoadedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Doubt, about_order
from poqi_ensembles.reading.label_match import LabelSource, MatchedBy
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes

_MOST_CELLS = 200_000
"""About so many votes, tags, numbers or pixels are compared with the true ones."""

_FEWEST_SAMPLES = 20
"""Number of samples that are compared, however large their answers are."""


def doubts_about_moved_rows(reading: LoadedAnswers) -> Iterator[Doubt]:
    """Yield a doubt if most models fit the true answer in the next or previous row much better."""
    truth, match = reading.truth, reading.label_match
    if truth is None or match is None or match.by is not MatchedBy.POSITION:
        return
    model, sample, given = _some_answers(reading)
    true = truth.values[: reading.samples].reshape(reading.samples, -1)
    if not len(given) or true.shape[1] != given.shape[1]:
        return

    def errors(step: int) -> Rows:
        meant = true[(sample + step) % len(true)]
        if isinstance(reading, LoadedNumbers):
            return np.asarray(abs(given - meant).sum(axis=1))
        is_known = (given >= 0) & (meant >= 0)
        return np.where(is_known.any(axis=1), (is_known & (given != meant)).sum(axis=1), np.nan)

    as_read = errors(0)
    # A forecast often lags behind its series, but is then still far better than chance.
    if isinstance(reading, LoadedNumbers):
        if most(np.nan_to_num(errors(len(true) // 2) - 2 * as_read) > 0):
            return
    for step, where in (1, "next"), (-1, "previous"):
        if _is_clear_lead(np.nan_to_num(np.sign(as_read - errors(step))), model, sample):
            names = f"give the labels a column of ids, and name it with {setting('match')}"
            if match.source is LabelSource.ARGUMENT:
                names = "give the labels as a dict by the names or numbers of the samples"
            yield about_order(
                "the true labels go by position, but most models fit the label in the "
                f"{where} row clearly better; look for a header or a lost row on one side, or if "
                f"the order is right, {names}"
            )
            return


def _some_answers(reading: LoadedAnswers) -> tuple[Indices, Indices, Rows]:
    """Return the model, the sample and a row of values for answers from all over the data."""
    votes = reading.numbers if isinstance(reading, LoadedNumbers) else reading.answers.votes
    cells = len(votes.label) if isinstance(votes, SparseVotes) else votes.size
    count = max(_FEWEST_SAMPLES, _MOST_CELLS * reading.samples // max(cells, 1))
    drawn = np.random.default_rng(0).choice(reading.samples, min(count, reading.samples), False)
    if isinstance(votes, SparseVotes):
        kept = np.isin(votes.sample, drawn)
        return votes.model[kept], votes.sample[kept], votes.label[kept, np.newaxis].astype(float)
    model, sample = np.repeat(np.arange(len(votes)), len(drawn)), np.tile(drawn, len(votes))
    return model, sample, votes[model, sample].reshape(len(model), -1).astype(float)


def _is_clear_lead(leads: Rows, model: Indices, sample: Indices) -> bool:
    """Return whether answers gain (1) more often than they lose (-1), whatever one voter says."""
    of_models = np.bincount(model, leads)
    if not most(of_models[np.bincount(model, abs(leads)) > 0] > 0):
        return False
    # Models err together, so each sample counts as one trial.
    others = (model != of_models.argmax()) | (len(of_models) < 3)
    of_samples = np.bincount(sample[others], leads[others])
    return bool(of_samples.sum() > SIGNIFICANT * np.linalg.norm(of_samples))
