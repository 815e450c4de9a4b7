"""The exact worst case of a rule inside a protocol, by trying all evidence that nodes can agree on.

In ``hardened`` and ``synchronous``, all honest nodes agree on a set of signed votes.  In that set:

- Each liar has any label, or none.  One that abstains, is absent, or is caught equivocating has
  none, and so has one that signs a number which is no class.
- Each honest model has its own vote.  But ballots (``hardened``) go on with N-f signatures, of
  which liars can give their share.  So up to f honest votes can be *late*, however many models lie.

A *case* is one choice of the lies and of the late votes.  The rule need not be monotone, nor treat
labels or models alike, so every case is tried.  Samples with the same votes are tried once.

The result is about the rule applied to one sample at a time.  For speed the rule gets many cases in
one call, from which it could learn.  So the closest cases are decided again, each in its own call.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import batched, combinations, islice, product
from math import comb
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.experiments.close_votes import CloseVotes, measure_leads, put_lies
from poqi_ensembles.experiments.premises import (
    NoCertificateError,
    check_alone,
    check_premises,
    check_same_labels,
)
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.voting.tally import Integers

MOST_CASES = 1_000_000
"""The most cases that are tried for one sample."""

MOST_WORK = 20_000_000_000
"""The limit on cases x different samples x models x classes, which takes some minutes."""

MOST_ALONE = 300
"""The most cases that are decided again alone.  Several choices of liars share this number."""

_FEWEST_ALONE = 100
"""How many of these each choice of liars gets all the same."""

_BATCH = 1 << 19
"""Samples x models x classes for one call of the rule, which may well make one-hot rows."""

_FEWEST_IN_BATCH = 64

_HONEST = ABSTAINS - 1
"""In a case, the entry of a model whose own vote is in the evidence."""


class RuleHarm(NamedTuple):
    """The worst that some liars can do to a rule, for each sample.

    Attributes:
        certified: all evidence gives the true label.
        breakable: some evidence gives a wrong label, and not just none.
        evidence: votes that do not give the true label; where it is certified, those with which
            the liars vote for it.  Shape (models, samples).
    """

    certified: NDArray[np.bool_]
    breakable: NDArray[np.bool_]
    evidence: Integers


def count_late_votes(config: Config) -> int:
    """Return how many honest votes the agreed evidence can lack."""
    return 0 if config.has_broadcast else config.faults


class Enumeration:
    """The cases of a rule on one table, for a number of liars and of late votes.

    Attributes:
        work: cases x different samples x models x classes.
    """

    def __init__(
        self,
        decide: Callable[[Integers], Integers],
        outputs: LabelledScores,
        liars: int,
        late: int,
        placements: int = 1,
    ) -> None:
        """Check that so many ``placements`` of the liars can be searched.

        Raises:
            NoCertificateError: there are too many cases, or the rule fails a test of the premises.
            ExperimentError: the rule fails on the models' own votes.
        """
        self._decide = decide
        self._outputs = outputs
        self._classes = outputs.classes
        self._placements = placements
        self._batch = max(_FEWEST_IN_BATCH, _BATCH // (outputs.nodes * outputs.classes))
        self._labels_alone: dict[bytes, int] = {}
        self._late = late
        self._votes = outputs.classes_at(outputs.votes)
        self._truth = outputs.classes_at(outputs.truth)
        self._distinct, self._column_of_sample = _merge_equal(np.vstack([self._votes, self._truth]))
        decide(self._votes)
        self.work = self._count_work(liars, placements)
        with _failing_softly():
            check_premises(decide, self._votes)

    def _count_work(self, liars: int, placements: int) -> int:
        models = len(self._votes)
        choices_of_late = sum(comb(models - liars, size) for size in range(self._late + 1))
        cases = placements * (self._classes + 1) ** liars * choices_of_late
        if cases > MOST_CASES:
            raise NoCertificateError(
                f"a sample has more than {MOST_CASES:,} cases of lies and late votes; take fewer "
                "liars or classes, or a smaller f"
            )
        most_samples = MOST_WORK // (cases * models * self._classes)
        if self._distinct.shape[1] > most_samples:
            raise NoCertificateError(
                f"with {cases:,} cases of lies and late votes for each, at most {most_samples:,} "
                f"different samples are tried, not {self._distinct.shape[1]:,}; take fewer "
                "samples or liars"
            )
        return int(cases * self._distinct.shape[1] * models * self._classes)

    def search(self, liars: tuple[int, ...]) -> RuleHarm:
        """Try every case with these liars on every sample.

        Raises:
            NoCertificateError: the rule fails on some evidence, or breaks a premise after all.
        """
        table = self._distinct.copy()
        table[list(liars)] = table[-1]  # What the liars would have answered does not matter.
        table, columns = _merge_equal(table)
        with _failing_softly():
            parts = [self._search_part(part, liars) for part in self._split(table)]
            merged = RuleHarm(
                *(np.concatenate(field, axis=-1) for field in zip(*parts, strict=True))
            )
            columns = columns[self._column_of_sample]
            harm = RuleHarm(
                merged.certified[columns], merged.breakable[columns], merged.evidence[:, columns]
            )
            check_alone(self._decide(harm.evidence) == self._truth, harm.certified)
            self._check_cases_alone(table, liars, merged)
            if liars and self._placements == 1:
                self._check_tipping(liars, harm.certified)
        return harm

    def _split(self, table: Integers) -> Iterator[Integers]:
        starts = range(0, table.shape[1], self._batch)
        return (table[:, start : start + self._batch] for start in starts)

    def _search_part(self, table: Integers, liars: tuple[int, ...]) -> RuleHarm:
        """Search the columns of ``table``, whose last row has the true labels."""
        votes = table[:-1]
        truth = table[-1]
        harm = RuleHarm(np.ones(len(truth), np.bool_), np.zeros(len(truth), np.bool_), votes.copy())
        remaining = self._list_cases(liars)
        unbroken = np.arange(len(truth))
        while len(unbroken) and (cases := list(islice(remaining, self._batch // len(unbroken)))):
            evidence = _apply_cases(cases, votes[:, unbroken])
            labels = self._decide_batch(evidence.reshape(len(votes), -1)).reshape(-1, len(unbroken))
            is_missed = labels != truth[unbroken]
            missed = np.flatnonzero(is_missed.any(axis=0))
            harm.certified[unbroken[missed]] = False
            harm.evidence[:, unbroken[missed]] = evidence[:, is_missed.argmax(0)[missed], missed]
            harm.breakable[unbroken] = (is_missed & (labels != ABSTAINS)).any(axis=0)
            unbroken = np.flatnonzero(~harm.breakable)
        return harm

    def _decide_batch(self, evidence: Integers) -> Integers:
        """Decide all evidence twice, as a rule may break its premises only on a rare vote."""
        labels = self._decide(evidence)
        backwards = np.arange(len(labels))[::-1]
        for part in np.array_split(backwards, min(2, len(labels))):
            check_same_labels(self._decide, evidence, labels, part)
        return labels

    def _check_cases_alone(self, table: Integers, liars: tuple[int, ...], harm: RuleHarm) -> None:
        """Decide the closest cases again, one in each call; ``table`` has the true labels too."""
        most = max(_FEWEST_ALONE, MOST_ALONE // self._placements)
        missed = np.vstack([harm.evidence, table[-1]])[:, ~harm.certified]
        # Most calls go to the certified samples, as only these carry a promise.
        missed = self._keep_closest(self._split(missed), most // 5)
        kept = self._keep_closest(
            self._list_evidence(table[:, harm.certified], liars), most - missed.shape[1]
        )
        for cases, is_right in (kept, True), (missed, False):
            for case in cases.T:
                check_alone(self._decide_alone(case[:-1]) == case[-1], is_right)

    def _decide_alone(self, votes: Integers) -> int:
        key = votes.tobytes()
        if key not in self._labels_alone:
            self._labels_alone[key] = int(self._decide(votes[:, np.newaxis])[0])
        return self._labels_alone[key]

    def _list_evidence(self, table: Integers, liars: tuple[int, ...]) -> Iterator[Integers]:
        """Yield every case of every column in batches, with the true labels in the last row."""
        for part in self._split(table):
            remaining = ((*case, _HONEST) for case in self._list_cases(liars))
            for cases in batched(remaining, self._batch // part.shape[1], strict=False):
                yield _apply_cases(cases, part).reshape(len(part), -1)

    def _keep_closest(self, batches: Iterator[Integers], most: int) -> Integers:
        """Return the columns whose true label, in the last row, is nearest to a tie; in order."""
        random = np.random.default_rng(0)
        kept = np.empty((len(self._votes) + 1, 0), dtype=np.int64)
        distances = np.empty(0)
        for batch in batches:
            # Lots choose among equals, so that no liar, lie or sample is preferred.
            leads = measure_leads(batch[:-1], batch[-1], self._classes)
            new = abs(leads) + random.random(len(leads))
            is_closer = new < (distances[-1] if len(distances) == most else np.inf)
            distances = np.append(distances, new[is_closer])
            order = distances.argsort()[:most]
            kept = np.hstack([kept, batch[:, is_closer]])[:, order]
            distances = distances[order]
        return kept

    def _check_tipping(self, liars: tuple[int, ...], certified: NDArray[np.bool_]) -> None:
        """Decide the real table with few lies, from which a rule learns to trust the liars."""
        for lies in CloseVotes(self._outputs, liars).list_tipping_lies():
            labels = self._decide(put_lies(self._outputs, liars, lies))
            check_alone(labels[certified], self._truth[certified])

    def _list_cases(self, liars: tuple[int, ...]) -> Iterator[tuple[int, ...]]:
        """Yield each case, as the entry of each model: a label, -1 or :data:`_HONEST`."""
        models = range(len(self._votes))
        honest = [model for model in models if model not in liars]
        lies = dict.fromkeys(liars, range(ABSTAINS, self._classes))
        # Most late votes come first: they break most samples, which need no further case.
        for size in range(self._late, -1, -1):
            for late in combinations(honest, size):
                entries = dict.fromkeys(late, (ABSTAINS,)) | lies
                yield from product(*(entries.get(model, (_HONEST,)) for model in models))


def _apply_cases(cases: Sequence[tuple[int, ...]], votes: Integers) -> Integers:
    """Return the evidence in each case for each sample, of shape (models, cases, samples)."""
    entries = np.array(cases).T[:, :, np.newaxis]
    return np.where(entries == _HONEST, votes[:, np.newaxis], entries)


def _merge_equal(table: Integers) -> tuple[Integers, Integers]:
    """Return the different columns of a table, and the position of each column among them."""
    order = np.lexsort(table)
    is_new = np.append(True, np.diff(table[:, order]).any(axis=0))
    positions = np.empty_like(order)
    positions[order] = is_new.cumsum() - 1
    return table[:, order[is_new]], positions


@contextmanager
def _failing_softly() -> Iterator[None]:
    """Let a rule that fails on made-up votes lose only its certificate."""
    try:
        yield
    except NoCertificateError:
        raise
    except ExperimentError as error:
        raise NoCertificateError(f"on other votes or fewer samples, {error}") from error
