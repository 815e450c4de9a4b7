"""Find voters that may be one model, as if a browser has saved ``a (1).csv`` beside ``a.csv``.

Close models and colluding liars look the same, so a copy is only a suspicion.
"""

import re
from collections.abc import Iterator, Mapping
from math import prod

import numpy as np
from numpy.typing import NDArray

from poqi_common.errors import IN_COMMAND
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.formats.cells import decimals
from poqi_runner.kinds.numbers.kind import LoadedNumbers
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.votes import SparseVotes

_MOST_MODELS = 100
"""Maximum number of voters of which all pairs are compared."""

_MOST_WARNINGS = 10

_FEWEST_CASES = 5
"""Number of samples in which another voter must differ, so that equal votes are not chance."""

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


def copies_among(reading: LoadedAnswers) -> dict[str, str]:
    """Return the name of each voter that repeats another one -> the name of that one."""
    names = reading.names
    if not 1 < len(names) <= _MOST_MODELS or reading.kind == "masks":
        return {}
    if isinstance(reading.answers.votes, SparseVotes):  # In a crowd, few pairs share many samples.
        return {}
    votes, copies = _Votes(reading), dict[str, str]()
    originals: list[int] = []
    for model in votes.fullest_first():
        original = next((one for one in originals if votes.are_copies(one, model)), None)
        if original is None:
            originals.append(model)
        else:
            copies[names[model]] = names[original]
    return copies


def warnings_about_copies(copies: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each of the first of ``copies``."""
    for name, first in [*copies.items()][:_MOST_WARNINGS]:
        advice = f"add {setting('exclude', name)}" if IN_COMMAND.get() else "leave it out"
        yield (
            f"{name}: it has the same outputs as {first}, and both vote; if one is a copy, {advice}"
        )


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
        self._truth: NDArray[np.int64] | None = None
        if reading.truth and reading.has_classes:
            # If only the first samples are asked for, votes and true labels can differ in number.
            known = reading.truth.values[: votes.shape[1]]
            self._truth = np.full(votes.shape[1], -1, np.int64)
            self._truth[: len(known)] = known
        self._scores: AnyArray = np.zeros((len(votes), 0, 0))
        if answers.scores is not None and reading.has_classes:
            rows = _MOST_SCORES // (len(votes) * reading.classes)
            self._scores = answers.scores(slice(max(1, min(rows, _MANY_SAMPLES))))
        # Different models can all answer 0.00 and 1.00, so only other scores tell them apart.
        is_unsure = ((self._scores > 0.01) & (self._scores < 0.99)).any(axis=2)
        self._unsure_rows = (is_unsure & self._given[:, : is_unsure.shape[1]]).sum(axis=1).tolist()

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
        both = self._given[one] & self._given[other]
        if 2 * both.sum() <= (self._given[one] | self._given[other]).sum():
            return False
        if is_called_a_copy:
            return True
        shared = self._votes[one][both]
        return bool((shared != shared[0]).any()) and self._is_hard_task(one, both)

    def _differing(
        self, one: int, other: int, samples: "slice[None, None, int | None]" = _ALL
    ) -> NDArray[np.bool_]:
        """Return for each of ``samples`` whether both voters answer, and differently."""
        differ = (self._votes[one, samples] != self._votes[other, samples]).any(axis=1)
        return np.asarray(differ & self._given[one, samples] & self._given[other, samples])

    def _is_hard_task(self, one: int, shared: NDArray[np.bool_]) -> bool:
        """Return whether two models of their own would differ in some of the ``shared`` samples."""
        voters = range(len(self._names))
        cases = max(np.count_nonzero(self._differing(one, other) & shared) for other in voters)
        if self._truth is None:
            return bool(cases >= _FEWEST_CASES or (not cases and shared.sum() >= _MANY_SAMPLES))
        is_wrong = shared & (self._truth >= 0) & (self._truth != self._votes[one, :, 0])
        return bool(max(cases, np.count_nonzero(is_wrong)) >= _FEWEST_CASES)

    def _have_same_scores(self, one: int, other: int, *, is_called_a_copy: bool) -> bool:
        ours, theirs = self._scores[one], self._scores[other]
        # Fast path: most models already differ in the first row.
        if abs(ours[0] - theirs[0]).max() > _LARGEST_DIFFERENCE:
            return False
        if abs(ours - theirs).max() > _LARGEST_DIFFERENCE:
            return False
        is_sure = self._unsure_rows[one] * decimals(ours) >= _LEAST_EQUAL_DECIMALS
        return is_sure or (is_called_a_copy and np.array_equal(ours, theirs))
