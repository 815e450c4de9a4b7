"""Find voters that may be one model, as if a browser has saved ``a (1).csv`` beside ``a.csv``.

A voter can also be a copy of the true labels, or the second choice of another voter.  Close models,
perfect ones and liars look the same, so each is only a suspicion.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from math import comb, prod
from pathlib import Path
from statistics import median_low

import numpy as np
from numpy.typing import NDArray

from poqi_common.arguments import spell_either
from poqi_common.words import joined
from poqi_ensembles.formats.cells import decimals
from poqi_ensembles.kinds.numbers.kind import LoadedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.doubts import Doubt
from poqi_ensembles.reading.names import called_true, has_answers, words_of
from poqi_ensembles.reading.spelling import without_common_words
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes

_MOST_MODELS = 100
"""Maximum number of voters of which all pairs are compared."""

_MOST_WARNINGS = 10

_FEWEST_CASES = 8
"""Number of samples in which the usual other voter must differ, so that equal votes are not chance.

It is higher than ``_FEWEST_ERRORS``, since there are more pairs than voters.
"""

_FEWEST_ERRORS = 5
"""Number of errors of the usual other voter from which it is not chance to make none."""

_KEY = re.compile(r"\b(key|oracle|annotat\w+|solutions?|references?|human|expert|manual)\b")
"""Pattern for further words in the name of a copy of the true labels."""

_CHANCE = 0.01
"""Probability up to which it is not chance that some pair of voters never agrees."""

_MANY_SAMPLES = 100
"""Number of samples whose scores are compared, and from which unanimous voters are suspect."""

_MOST_SCORES = 1 << 23
"""Number of scores from which those of fewer samples are compared, to save memory."""

_ALL = slice(None)

_LARGEST_DIFFERENCE = 1e-3
"""Largest difference between two probabilities that count as equal, as a copy can be rounded."""

_LEAST_EQUAL_DECIMALS = 12
"""Rows times decimals from which equal scores are not chance, as with 4 rows of 3 decimals."""

_COPY = re.compile(r"\(\d+\)|\b(copy|kopie)\b", re.I)
"""Pattern for what browsers and file managers add to the name of a copy."""


class Repetitions:
    """The voters of a table that repeat another voter or the true labels.

    Attributes:
        copies: the name of each voter that repeats another one -> the name of that one.
    """

    def __init__(self, reading: LoadedAnswers) -> None:
        self._names = names = reading.names
        self._votes: _Votes | None = None
        self.copies: dict[str, str] = {}
        if not 1 < len(names) <= _MOST_MODELS or reading.kind == "masks":
            return
        if isinstance(reading.answers.votes, SparseVotes):  # In a crowd, few pairs share samples.
            return
        self._votes = votes = _Votes(reading)
        originals: list[int] = []
        for model in votes.fullest_first():
            original = next((one for one in originals if votes.are_copies(one, model)), None)
            if original is None:
                originals.append(model)
            else:
                self.copies[names[model]] = names[original]

    def _running_copies(self, crashed: Collection[str]) -> Iterator[tuple[str, str]]:
        """Yield each running voter that repeats another running one, with that one."""
        first_running = {name: name for name in self.copies.values() if name not in crashed}
        for name, original in self.copies.items():
            if name not in crashed and first_running.setdefault(original, name) != name:
                yield name, first_running[original]

    def warnings(self, asked: Collection[str], crashed: Collection[str] = ()) -> Iterator[str]:
        """Yield the first warnings of each sort; PoQI has ``asked`` some models itself."""
        for name, first in islice(self._running_copies(crashed), _MOST_WARNINGS):
            yield (
                f"{name}: it has the same outputs as {first}, and both vote; if one is a copy, "
                f"{_how_to_exclude(name)}"
            )
        if self._votes is None:
            return
        for model, count in islice(self._votes.true_voters(), _MOST_WARNINGS):
            if (name := self._names[model]) not in {*asked, *crashed}:
                remark = (
                    f"{name}: it equals the true labels in all {count:,} samples, and votes as a "
                    f"model; if it has the true labels, {_how_to_exclude(name)}"
                )
                # One model can be perfect, but seldom one that is called like the answers.
                own = without_common_words(self._names)[model]
                is_called = has_answers(own) or called_true([own]) or _KEY.search(words_of(own))
                yield Doubt(remark) if is_called else remark
        for model, other, count in islice(self._votes.opposites(), _MOST_WARNINGS):
            if (name := self._names[model]) not in asked:
                yield (
                    f"{name}: it never has the same answer as {self._names[other]} in {count:,} "
                    "samples, not even by chance; if one is the second choice of the other, leave "
                    "that out"
                )


def warnings_about_twins(
    twins: Iterable[Sequence[Path]], voters: Sequence[ModelAnswers]
) -> Iterator[str]:
    """Yield a warning for each group of outputs files of one model, of which several vote."""
    for group in twins:
        if len(names := [one.name for one in voters if one.path in group]) > 1:
            yield (
                f"{joined(names)} are outputs of the same model with the same digest, and each "
                f"votes; if one is from an earlier run, remove its file"
            )


def _how_to_exclude(name: str) -> str:
    return spell_either(command=f"add {setting('exclude', name)}", call="leave it out")


class _Votes:
    """The assembled votes of any kind, as classes, tags or numbers, with the scores behind them."""

    def __init__(self, reading: LoadedAnswers) -> None:
        self._names, answers = reading.names, reading.answers
        if isinstance(reading, LoadedNumbers):
            votes: NDArray[np.float64] | NDArray[np.int64] = reading.numbers
            given = ~np.isnan(votes)
        else:
            votes = answers.labels
            given = votes >= 0
        shape = (*votes.shape[:2], prod(votes.shape[2:]))
        self._votes = votes.reshape(shape)
        self._given = np.asarray(given.reshape(shape).all(axis=2))
        self._some = slice(None, None, max(votes.shape[1] // _MANY_SAMPLES, 1))
        self._has_classes = reading.has_classes
        self._truth: AnyArray = np.zeros(shape[1:], np.int64)
        self._is_known = np.zeros(shape[1], np.bool_)
        if reading.truth and reading.truth.values.shape[1:] == votes.shape[2:]:
            # If only the first samples are asked for, votes and true labels can differ in number.
            true = reading.truth.values[: shape[1]]
            true = true.reshape(len(true), shape[2])
            is_known = ~np.isnan(true) if isinstance(reading, LoadedNumbers) else true >= 0
            self._truth = np.resize(true, shape[1:])
            self._is_known[: len(true)] = is_known.all(axis=1)
        self._scores: AnyArray = np.zeros((len(votes), 0, 0))
        if answers.scores is not None and reading.has_classes:
            rows = _MOST_SCORES // (len(votes) * reading.classes)
            self._scores = answers.scores(slice(max(1, min(rows, _MANY_SAMPLES))))
        # Different models can all answer 0.00 and 1.00, so only other scores tell them apart.
        is_unsure = ((self._scores > 0.01) & (self._scores < 0.99)).any(axis=2)
        self._is_unsure = is_unsure & self._given[:, : is_unsure.shape[1]]
        self._unsure_rows = self._is_unsure.sum(axis=1).tolist()
        self._is_hard: dict[tuple[int, bytes], bool] = {}

    def fullest_first(self) -> list[int]:
        """Return the voters in their order, but those with more gaps later, as likelier copies."""
        return [*np.argsort(-self._given.sum(axis=1), kind="stable").tolist()]

    def are_copies(self, one: int, other: int) -> bool:
        """Return whether two voters never differ, and chance does not explain that."""
        is_called_a_copy = _COPY.search(f"{self._names[one]} {self._names[other]}") is not None
        if self._unsure_rows[one] and self._unsure_rows[other]:
            return self._have_same_scores(one, other, is_called_a_copy=is_called_a_copy)
        # Fast path: nearly all pairs differ within a few samples.
        if self._differing(one, other, self._some).any() or self._differing(one, other).any():
            return False
        if not _share_most(self._given[one], self._given[other]):
            return False
        if is_called_a_copy:
            return True
        both = self._given[one] & self._given[other]
        shared = self._votes[one][both]
        if (shared == shared[0]).all():
            return False
        # Each pair of equal voters asks this, and the answer takes a look at all voters.
        task = one, np.packbits(both).tobytes()
        if task not in self._is_hard:
            self._is_hard[task] = self._is_hard_task(one, both)
        return self._is_hard[task]

    def _differing(
        self, one: int, other: int, samples: slice[None, None, int | None] = _ALL
    ) -> NDArray[np.bool_]:
        """Return for each of ``samples`` whether both voters answer, and differently."""
        differ = (self._votes[one, samples] != self._votes[other, samples]).any(axis=1)
        return np.asarray(differ & self._given[one, samples] & self._given[other, samples])

    def _is_hard_task(self, one: int, shared: NDArray[np.bool_]) -> bool:
        """Return whether two models of their own would differ in some of the ``shared`` samples."""
        others = (other for other in range(len(self._names)) if other != one)
        cases = sorted(int((self._differing(one, other) & shared).sum()) for other in others)
        if shared.sum() >= _MANY_SAMPLES:  # Here further equal voters are likelier copies than not.
            cases = [count for count in cases if count]
            if not cases and not self._is_known.any():
                return True
        else:
            del cases[0]  # That of the pair itself
        errors = np.count_nonzero(self._is_wrong(one) & shared) if self._has_classes else 0
        return bool(max(median_low(cases or [0]), errors) >= _FEWEST_CASES)

    def _is_wrong(self, model: int) -> NDArray[np.bool_]:
        differs = (self._votes[model] != self._truth).any(axis=1)
        return np.asarray(differs & self._given[model] & self._is_known)

    def true_voters(self) -> Iterator[tuple[int, int]]:
        """Yield each voter that makes no error while others do, with its number of samples."""
        if not self._is_known.any():
            return
        wrong = [*map(self._is_wrong, range(len(self._names)))]
        for model, own in enumerate(wrong):
            if own.any() or self._unsure_rows[model]:  # True labels have no doubts.
                continue
            shared = self._given[model] & self._is_known
            errors = [int((theirs & shared).sum()) for theirs in wrong if theirs is not own]
            if median_low(errors) >= _FEWEST_ERRORS:
                yield model, int(shared.sum())

    def opposites(self) -> Iterator[tuple[int, int, int]]:
        """Yield ``(voter, an earlier voter, shared samples)`` if chance would let the two agree."""
        if not self._has_classes:
            return
        votes, pairs = self._votes[:, :, 0], comb(len(self._names), 2)
        some, is_given = votes[:, self._some], self._given[:, self._some]
        for model in range(len(votes)):
            # Fast path: nearly all pairs agree within a few samples.
            agrees = ((some[:model] == some[model]) & is_given[model]).any(axis=1)
            for other in np.flatnonzero(~agrees).tolist():
                ours, theirs = votes[[model, other]][:, self._given[model] & self._given[other]]
                if (ours != theirs).all() and pairs * _chance_to_differ(ours, theirs) <= _CHANCE:
                    yield model, other, len(ours)
                    break

    def _have_same_scores(self, one: int, other: int, *, is_called_a_copy: bool) -> bool:
        """Compare the rows in which both voters answer, since a gap is no difference."""
        given = self._given[[one, other], : self._scores.shape[1]]
        if not _share_most(given[0], given[1]):
            return False
        rows = np.flatnonzero(given.all(axis=0))
        # Fast path: most models already differ in the first row.
        first = self._scores[:, rows[0]]
        if abs(first[one] - first[other]).max() > _LARGEST_DIFFERENCE:
            return False
        ours, theirs = self._scores[one, rows], self._scores[other, rows]
        if abs(ours - theirs).max() > _LARGEST_DIFFERENCE:
            return False
        unsure_rows = int(self._is_unsure[one, rows].sum())
        is_sure = unsure_rows * decimals(ours) >= _LEAST_EQUAL_DECIMALS
        return is_sure or (is_called_a_copy and np.array_equal(ours, theirs))


def _share_most(ours: NDArray[np.bool_], theirs: NDArray[np.bool_]) -> bool:
    """Return whether two voters both answer most of the samples that either answers."""
    return bool(2 * (ours & theirs).sum() > (ours | theirs).sum())


def _chance_to_differ(ours: AnyArray, theirs: AnyArray) -> float:
    """Return about how likely it is that two voters always differ, if one's votes are shuffled."""
    classes, numbers = np.unique([ours, theirs], return_inverse=True)
    counts = [np.bincount(own, minlength=len(classes)) for own in numbers.reshape(2, -1)]
    return float(1 - counts[0] @ counts[1] / max(len(ours), 1) ** 2) ** len(ours)
