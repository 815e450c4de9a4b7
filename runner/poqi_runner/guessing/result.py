"""Test a guess against its own result.  No name is read here: wrong voters give themselves away.

Counters never vary.  A model's raw and parsed answers are wrong in the same samples.  A wrong key
pairs the answers to different samples, so that the voters agree only by chance.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import combinations

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import first_of, joined
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_runner.errors import DataError, setting
from poqi_runner.formats.coded import Coded, Indices, are_distinct, occurrences, texts_of
from poqi_runner.guessing.layout import Objection
from poqi_runner.guessing.statistics import argmax_of
from poqi_runner.kinds.assembly import Found, assembled
from poqi_runner.kinds.checks import SIGNIFICANT, compared_samples
from poqi_runner.kinds.numbers.kind import LoadedNumbers
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.answers import ModelAnswers, most
from poqi_runner.reading.request import ReadRequest
from poqi_runner.votes import SparseVotes

_MOST_VOTERS = 40
"""Number of voters, those with the most answers, that are compared."""

_FEWEST_ANSWERS = 10
"""Number of answers below which a voter shows nothing."""

_FEWEST_CASES = 5
"""Number of samples, such as those with a shared mistake, that rules out an accident."""

_BINS = 8
"""Number of ranges, with equally many of a model's numbers in each, that stand in for classes."""

_RARE = 0.1
"""Share of the samples up to which a class is so rare that a model may never give it."""

_MISREAD = 0.02
"""Share of the texts in which PoQI may find another answer than the user's own parser."""

_FAR_BETTER = 0.25
"""Gain in Cohen's kappa from which another key makes two voters agree far better."""

_KEY_ROWS = 20_000
"""Number of leading rows in which two keys are compared."""

_KEY_MODELS = 7
"""Number of models, those with the most rows, for which another key is tried."""


def doubts_about(found: Found, reading: LoadedAnswers, request: ReadRequest) -> Iterator[Objection]:
    """Yield what speaks against a guess, as far as the user has not said it herself."""
    votes = _votes_of(reading)
    if len(votes) < 2:
        return
    if not request.usecols:
        yield from _steady_voters(found, votes)
        yield from _twin_voters(found, votes, request)
    if not request.parts[0].sample:
        yield from _better_keys(found, votes, request)


def _votes_of(reading: LoadedAnswers) -> dict[str, Indices]:
    """Return the class numbers that the busiest voters give for some of the samples."""
    votes, samples = reading.answers.votes, compared_samples(reading.samples)
    if isinstance(reading, LoadedNumbers):
        rows = dict(enumerate(map(_binned, reading.numbers[:_MOST_VOTERS, samples])))
    elif isinstance(votes, SparseVotes):
        is_kept = np.isin(votes.sample, samples)
        sample, model, label = votes.sample[is_kept], votes.model[is_kept], votes.label[is_kept]
        rows = {}
        for number in _busiest(np.bincount(model)):
            rows[number] = np.full(len(samples), ABSTAINS)
            rows[number][samples.searchsorted(sample[model == number])] = label[model == number]
    else:
        table = _sets_as_classes(votes[:, samples]) if reading.answers.labels_of_sets else votes
        if table.ndim > 2:
            return {}
        table = table[:, samples] if table is votes else table
        rows = {number: table[number] for number in _busiest((table >= 0).sum(axis=1))}
    names = reading.names
    return {names[n]: own for n, own in rows.items() if (own >= 0).sum() >= _FEWEST_ANSWERS}


def _busiest(counts: Indices) -> list[int]:
    return sorted(np.argsort(-counts, kind="stable")[:_MOST_VOTERS].tolist())


def _binned(numbers: NDArray[np.float64]) -> Indices:
    """Replace a model's numbers by the range in which each lies."""
    numbers = numbers.reshape(len(numbers), -1)[:, 0]
    known = np.sort(numbers[np.isfinite(numbers)])
    bins = known.searchsorted(numbers) * _BINS // max(len(known), 1)
    return np.where(np.isfinite(numbers), bins, ABSTAINS)


def _sets_as_classes(tags: Indices) -> Indices:
    rows = tags.reshape(-1, tags.shape[-1]).astype(np.int8)
    codes = Coded.of(map(bytes, rows)).codes
    return np.where((rows < 0).all(axis=1), ABSTAINS, codes).reshape(tags.shape[:2])


def _share_of_others(votes: Indices) -> float:
    """Return the share of a voter's answers that are not its most frequent one."""
    counts = np.unique(votes[votes >= 0], return_counts=True)[1]
    return float(1 - counts.max() / counts.sum())


def _steady_voters(found: Found, votes: dict[str, Indices]) -> Iterator[Objection]:
    """Doubt voters of which most never vary, if the data has something else that does.

    Models can well be unanimous on all samples, or all but miss a rare class.
    """
    shares = {name: _share_of_others(own) for name, own in votes.items()}
    steady = [name for name, share in shares.items() if not share]
    if 2 * len(steady) <= len(votes):
        return
    is_wide = len(found.files.models) == 1 and not found.schemas[0].model
    is_outvoted = is_wide and (max(shares.values()) > _RARE or _has_unused_lists(found))
    if is_outvoted or _has_unused_votes(found):
        yield Objection(f"most voters never vary: {first_of(steady, 5)}; they may not be models")


def _has_unused_votes(found: Found) -> bool:
    """Return whether unused fields vary and agree, as the votes of models do."""
    unused = [name for name, key in found.used.items() if not key]
    # In one table, several columns would have the votes.  Otherwise each model has its own cells.
    models = [model for model in found.models if not model.fault][:_KEY_MODELS]
    columns = {
        tuple(texts_of(cells, 200))
        for name in unused[:50]
        for model in models
        if (cells := model.field(name)) and 1 < len(cells.used) <= len(cells.codes) / 2
    }
    rows = min(map(len, columns), default=0)
    cells = Coded.of(text for column in sorted(columns) for text in column[:rows])
    others = cells.codes.reshape(len(columns), rows)[:_MOST_VOTERS]
    return any(_do_agree(*pair) for pair in combinations(others, 2))


def _has_unused_lists(found: Found) -> bool:
    """Return whether a table has lists of records, as of annotations, that are not used."""
    return any(
        column.is_nested and column.problem and not found.used.get(column.name)
        for table in found.files.tables
        for column in table.columns
    )


def _kappa(one: Indices, other: Indices) -> tuple[float, float]:
    """Return Cohen's kappa of two voters, and its variance."""
    both = (one >= 0) & (other >= 0)
    count = int(both.sum())
    if count < _FEWEST_ANSWERS:
        return 0.0, 0.0
    first, second = Counter(one[both].tolist()), Counter(other[both].tolist())
    chance = sum(times * second[label] for label, times in first.items()) / count**2
    equal = float((one[both] == other[both]).mean())
    if chance == 1:
        return 0.0, 0.0
    variance = max(equal * (1 - equal), 1 / count) / count
    return (equal - chance) / (1 - chance), variance / (1 - chance) ** 2


def _do_agree(one: Indices, other: Indices, deviations: float = SIGNIFICANT) -> bool:
    """Return whether two voters agree more often than by chance."""
    kappa, variance = _kappa(one, other)
    return kappa > 0.1 and kappa**2 > deviations**2 * variance


def _twin_voters(
    found: Found, votes: dict[str, Indices], request: ReadRequest
) -> Iterator[Objection]:
    """Doubt columns of one file that are one model: copies, or functions of each other.

    Perfect models are equal too, but they share no mistakes.  Liars in collusion are equal, but
    they are worse than the others, and at most f.
    """
    models = {model.name: model for model in found.models}
    if all(part.model and len(part.values) == 1 for part in found.schemas):
        return  # The cells say who has answered, so the voters are not guessed.
    if len(found.files.models) == len(models):
        return
    families = _families(votes, models, _MISREAD if request.kind == "texts" else 0.0)
    twins = [family for family in families if len(family) > 1]
    if not twins or len(families) < 2:
        return
    # The others agree best with the parsed answers.
    heads = [
        max(family, key=lambda name: sum(int((votes[name] == own).sum()) for own in votes.values()))
        for family in families
    ]
    table = np.stack([votes[name] for name in heads])
    can_be_liars = bool(request.voters) or request.faults is not None
    if _are_all_doubled(families, table):
        yield _about_twins(twins, is_sure=not can_be_liars)
        return
    for index, family in enumerate(families):
        if len(family) > 1 and _makes_mistakes(table[index], np.delete(table, index, axis=0)):
            outvoted = _times_outvoted(table)
            is_ordinary = outvoted[index] <= 2 * np.median(np.delete(outvoted, index))
            is_too_large = len(family) > most_faults(len(models)) or len(twins) > 1
            yield _about_twins([family], is_sure=is_ordinary and is_too_large and not can_be_liars)


def _about_twins(twins: Sequence[Sequence[str]], *, is_sure: bool) -> Objection:
    shown = "; ".join(joined(family[:5]) for family in twins[:3])
    doubt = (
        f"one model may vote several times, since these voters are copies or functions of each "
        f"other: {shown}"
    )
    advice = f"list the models with {setting('answer')}"
    return Objection(doubt) if is_sure else Objection(f"{doubt}; if so, {advice}", is_sure=False)


def _families(
    votes: dict[str, Indices], models: dict[str, ModelAnswers], misread: float
) -> list[list[str]]:
    """Group the voters of each file of which one follows from another."""
    families: list[list[str]] = []
    for name, own in votes.items():
        for family in families:
            if models[family[0]].path == models[name].path and any(
                _follows(own, votes[other], misread) or _follows(votes[other], own, misread)
                for other in family
            ):
                family.append(name)
                break
        else:
            families.append([name])
    return families


def _follows(result: Indices, source: Indices, misread: float) -> bool:
    """Return whether a voter's answers are those of another, or a function of them."""
    both = (result >= 0) & (source >= 0)
    if 2 * both.sum() <= max((result >= 0).sum(), (source >= 0).sum()):
        return False
    result, source = result[both], source[both]
    if (result != source).mean() <= misread:
        return True
    _, first, groups = np.unique(source, return_index=True, return_inverse=True)
    if (result != result[first[groups]]).any():
        return False
    # An answer that occurs once fits any function, and a constant is a function of everything.
    tested = result[occurrences(source) > 0]
    is_tested = 2 * len(tested) > len(result)
    return is_tested and _share_of_others(tested) * len(tested) >= _FEWEST_CASES


def _are_all_doubled(families: Sequence[Sequence[str]], heads: Indices) -> bool:
    """Return whether the twins differ from each other as models do, and are not just two camps."""
    doubled = [own for family, own in zip(families, heads, strict=True) if len(family) > 1]
    sizes = [len(family) for family in families if len(family) > 1]
    pairs = [*combinations(doubled, 2)]
    if not pairs or 2 * sum(sizes) <= sum(map(len, families)):
        return False
    differing = [((one != other) & (one >= 0) & (other >= 0)).sum() for one, other in pairs]
    if len(doubled) > 2:
        return bool(np.median(differing) >= _FEWEST_CASES - 1)
    is_even = sizes[0] == sizes[1] and len(families) == 2
    return bool(is_even and differing[0] > _FEWEST_CASES and _do_agree(*pairs[0]))


def _makes_mistakes(own: Indices, others: Indices) -> bool:
    """Return whether a voter is a model that errs: other models contradict it in the same samples.

    They would contradict a perfect model each in samples of its own.
    """
    others = others[[_do_agree(own, other, 2) for other in others]]
    if len(others) < 2:
        return False
    differ = (others != own) & (others >= 0) & (own >= 0)
    shares, counts = differ.mean(axis=1), differ.sum(axis=0)
    if (2 * counts > len(others)).sum() < _FEWEST_CASES:
        return False
    variances = shares * (1 - shares)
    covariance = (counts.var() - variances.sum()) / 2
    by_chance = (variances.sum() ** 2 - (variances**2).sum()) / 2 / len(own)
    return bool(covariance > SIGNIFICANT * by_chance**0.5)


def _times_outvoted(table: Indices) -> Indices:
    """Count for each voter the samples in which most of the others have another answer."""
    has_voted = table >= 0
    backers = np.stack([(table == own).sum(axis=0) for own in table])
    is_alone = 2 * (backers - 1) < has_voted.sum(axis=0) - 1
    return np.asarray((is_alone & has_voted).sum(axis=1))


def _better_keys(
    found: Found, votes: dict[str, Indices], request: ReadRequest
) -> Iterator[Objection]:
    """Doubt how rows are matched, if a voter agrees far better with most others by another key."""
    if len(found.files.models) == 1 and not found.schemas[0].model:
        return
    models = [model for model in found.models if model.name in votes]
    models = sorted(models, key=lambda model: -model.rows)[:_KEY_MODELS]
    plain = request._replace(truth=False, wanted=None, unwanted=(), first=None, samples=())
    for name in [name for name, key in found.used.items() if not key][:50]:
        keys = [cells for model in models if (cells := model.field(name))]
        if len(keys) < len(models) or not _is_other_key(models, keys):
            continue
        by_key = [replace(one, samples=key) for one, key in zip(models, keys, strict=True)]
        rival = {}
        with suppress(DataError):
            rival = _votes_of(assembled(found._replace(models=by_key, unread=0), plain))
        if any(
            most(
                _is_far_better(_kappa(rival[one], rival[other]), _kappa(votes[one], votes[other]))
                for other in rival
                if other != one
            )
            for one in rival
        ):
            chosen = ", ".join(found.schemas[0].sample) or "the order of the rows"
            yield Objection(
                f"the models agree far better if {name} names the samples, and not {chosen}"
            )


def _is_other_key(models: Sequence[ModelAnswers], keys: Sequence[Coded]) -> bool:
    """Return whether a field can name the samples, and would pair other rows than are paired."""
    heads = [key.take(slice(_KEY_ROWS)) for key in keys]
    if not all(are_distinct(one.codes) or 10 * len(one.used) > 9 * len(one.codes) for one in heads):
        return False
    samples: dict[str, str] = {}
    moved = 0
    for model, head in zip(models, heads, strict=True):
        names = texts_of(model.samples, _KEY_ROWS) if model.samples else map(str, range(model.rows))
        pairs = zip(texts_of(head), names, strict=False)
        moved += sum(samples.setdefault(cell, name) != name for cell, name in pairs)
    return moved >= _FEWEST_CASES and not any(map(_is_sorted_by, models, heads))


def _is_sorted_by(model: ModelAnswers, key: Coded) -> bool:
    """Return whether a field ranks a model's answers, by which any two models would agree."""
    cells, answers = texts_of(key), model.array[: len(key.codes)]
    order = sorted(range(len(answers)), key=lambda row: (len(cells[row]), cells[row]))
    answers = answers[order].reshape(len(order), -1)
    if model.role == "number":
        return bool(len({*np.sign(np.diff(answers[:, 0])).tolist()} & {-1, 1}) < 2)
    labels = answers[:, 0] if isinstance(model.values, Coded) else argmax_of(answers)
    runs = 1 + int(np.count_nonzero(np.diff(labels)))
    return 1 < runs <= len(labels) / 2 and runs == len(np.unique(labels))


def _is_far_better(one: tuple[float, float], other: tuple[float, float]) -> bool:
    """Compare two results of :func:`_kappa`."""
    gain, variance = one[0] - max(other[0], 0), one[1] + other[1]
    return gain > _FAR_BETTER and gain**2 > SIGNIFICANT**2 * variance
