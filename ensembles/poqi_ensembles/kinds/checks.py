"""Warn of models whose classes or samples seem to be in another order, or that are one model.

The answers of a model with another order match the true labels, or those of the other models, only
by chance.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import product
from statistics import median_low

import numpy as np
from numpy.typing import NDArray

from poqi_common.words import joined
from poqi_ensembles.formats.cells import is_number_or_missing
from poqi_ensembles.formats.coded import Coded, Indices
from poqi_ensembles.formats.table import Table
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Topic
from poqi_runner.errors import setting
from poqi_runner.votes import NodeAnswers, SparseVotes, check_table
from poqi_runner.voting.tally import VoteTally, excerpt_of, votes_of_models

SIGNIFICANT = 3.0
"""The threshold that decides whether arrays agree too well for chance, as outputs of models do.

The unit is standard deviations above chance.  Unrelated arrays pass this test about once in 300
tries.
"""

SOME_SAMPLES = 10_000
"""Maximum number of samples in :func:`some_votes`."""

_MOST_MODELS = 50
"""Maximum number of models that are compared with each other."""

_COMPARED = 2000
"""Maximum number of samples that are examined to find models with permuted classes or samples.

The examined samples are spread evenly over the data set.
"""

_LEAST_KAPPA = 0.05
"""Kappa up to which votes do not count as agreeing, however many they are."""

_LEAST_MIX_UPS = 5
"""Minimum number of confusions between two classes before they count as swapped."""

LUCK = 2.33
"""Lead over chance, in standard deviations, that one shuffle in a hundred has."""

_ODDS = 200.0
"""Odds against chance from which the cells of a confusion matrix show swapped classes."""

_LEAST_OTHERS = 10
"""Number of true labels beside the most frequent class from which their frequencies count."""

LEAST_GAIN = 0.01
"""Limit that decides whether to warn that a network's classes look permuted.

The warning is given if reordering the classes would raise the network's accuracy by at least this
much.  The value 0.01 means one percentage point.
"""

_LEAST_SAMPLES = 20
"""Limit that decides whether the models are checked for agreeing with each other only by chance.

With fewer samples than this, the check is skipped, because low agreement could be bad luck.
"""

_MANY = 100
"""Limit that decides how low a network's accuracy must be to cause a warning.

With at least this many samples, accuracy at about the level of chance causes the warning.  With
fewer, the accuracy must be far below chance, because a good network can have bad luck.
"""


def check_size_of_tables(models: Collection[Sequence[Table]]) -> None:
    """Refuse tables that surely exceed the limit on models times samples, before they are examined.

    ``models`` has the tables of each file, or of each folder of parts.

    Raises:
        DataError: they exceed the limit.
    """
    rows = [sum(table.rows for table in tables) for tables in models]
    check_table(len(rows), median_low(rows))
    if len(rows) == 1:
        # Fractions can be scores of many classes, and three columns can be a sample, a model and
        # the truth; but any other cell is a vote.
        widths = [
            column.shape[1] if len(column.shape) == 2 else 1
            for table in next(iter(models))[:1]
            for column in table.columns
            if isinstance(column.held, Coded) or column.held.dtype.kind != "f"
        ]
        voters = sum(widths) if len(widths) == 1 else sum(widths) - 3
        check_table(*sorted((voters, rows[0])))


def compared_samples(samples: int) -> Indices:
    """Return the indices of up to 2,000 samples, spread evenly over the data set.

    The models' answers are compared on these samples.
    """
    return np.unique(np.linspace(0, samples - 1, _COMPARED).astype(np.int64))


def warnings_about_accuracy(
    names: Sequence[str],
    answers: NDArray[np.int64],
    true: NDArray[np.int64],
    classes: int,
    class_names: Sequence[object] = (),
    *,
    label_names: Sequence[object] = (),
) -> tuple[str, ...]:
    """Return warnings for networks that are no better than chance, or seem to swap classes.

    ``answers`` contains the predicted classes; shape (networks, samples).  Samples whose ``true``
    label is -1 do not count.  ``label_names`` has the user's label for each class, if that is not
    the name of the class.
    """
    if (true < 0).any():
        answers, true = answers[:, true >= 0], true[true >= 0]
    found: dict[str, list[str]] = {}
    for name, given in zip(names, answers, strict=True):
        exchanged, gain = find_exchanged(given, true, classes)
        if gain >= max(LEAST_GAIN * len(true), 1):
            called = class_names if len(class_names) >= classes else range(classes)
            labels = label_names or called
            pairs = [
                f"class {called[one]} is label {labels[other]}" for one, other in exchanged[:5]
            ]
            fault = f"its classes look permuted: in its outputs {', '.join(pairs)}"
        elif _is_right_by_chance(given, true, classes):
            fault = "right no more often than by chance"
        else:
            continue
        found.setdefault(fault, []).append(name)
    return tuple(f"{', '.join(named)}: {fault}" for fault, named in found.items())


def holds_without_any_voter(holds: Callable[[SparseVotes], bool], votes: SparseVotes) -> bool:
    """Return whether something holds of the votes, and no single voter is the cause of it."""
    voters = np.argsort(-votes_of_models(votes), kind="stable")[:_MOST_MODELS]
    rests = (votes.model != voter for voter in voters.tolist() if len(voters) > 2)
    return holds(votes) and all(
        holds(SparseVotes(votes.sample[rest], votes.model[rest], votes.label[rest], votes.shape))
        for rest in rests
    )


def share_of_others(labels: Indices) -> float:
    """Return the share of the votes that are not for the most frequent label."""
    return float(1 - np.bincount(labels).max() / len(labels)) if len(labels) else 0.0


def kappa(samples: Indices, labels: Indices, deviations: float = SIGNIFICANT) -> float:
    """Return Fleiss's kappa: 1 if the votes on each sample are equal, 0 if it may be chance."""
    if not share_of_others(labels):
        return 0.0
    cast = np.bincount(samples)
    same = np.unique(samples * (labels.max() + 1) + labels, return_counts=True)[1]
    pairs, equal = (int((counts * (counts - 1)).sum()) // 2 for counts in (cast, same))
    if equal == pairs:
        return float(pairs > 0)
    chance = float(((np.bincount(labels) / len(labels)) ** 2).sum())
    found = (equal / pairs - chance) / (1 - chance)
    return found if found > max(_LEAST_KAPPA, deviations / pairs**0.5) else 0.0


def chance_of(given: Indices, true: Indices, classes: int) -> tuple[float, float]:
    """Return the mean and the deviation of the number of right answers if rows are shuffled.

    If nearly all labels are one class, a shuffle changes nothing, so a blind guess counts.
    """
    count = len(true)
    labels, codes = np.unique(np.concatenate([given, true]), return_inverse=True)
    ours, theirs = (np.bincount(own, minlength=len(labels)) for own in np.split(codes, 2))
    if count - theirs.max(initial=0) < _LEAST_OTHERS:
        return count / classes, (count * (classes - 1)) ** 0.5 / classes
    both = ours / count * theirs
    mean = float(both.sum())
    variance = (mean * count + mean**2 - float(both @ (ours + theirs))) / (count - 1)
    return mean, max(variance, 0) ** 0.5


def _is_right_by_chance(given: Indices, true: Indices, classes: int) -> bool:
    expected, deviation = chance_of(given, true, classes)
    lead = int(np.count_nonzero(given == true)) - expected
    if len(true) < _MANY:  # With few samples, a good network can be wrong by bad luck.
        return lead < -2 * deviation
    # One shuffle in six leads by a deviation.  More counts as luck only if it mends few mistakes.
    is_slight = lead < LUCK * deviation and 10 * lead < len(true) - expected
    return classes > 1 and (lead <= deviation or is_slight)


def find_exchanged(
    given: NDArray[np.int64], true: NDArray[np.int64], classes: int
) -> tuple[list[tuple[int, int]], int]:
    """Find output classes of a network that consistently correspond to a different true label.

    For example, a network may answer 3 whenever the true label is 5.

    Returns:
        ``(pairs, gain)``.  Each pair is ``(output class, true label)``.  ``gain`` is how many more
        samples would be correct if each of these output classes were replaced by its true label.
    """
    pairs, counts = np.unique(given * classes + true, return_counts=True)
    column, label = np.divmod(pairs, classes)
    right = np.bincount(true[given == true], minlength=classes)
    most_of_class, most_of_label = np.zeros((2, classes), dtype=np.int64)
    np.maximum.at(most_of_class, column, counts)
    np.maximum.at(most_of_label, label, counts)
    # Select cells of the confusion matrix that are the maximum of both their row and their column,
    # and more than twice the diagonal entries of both.
    together = (counts == most_of_class[column]) & (counts == most_of_label[label])
    few = counts > 2 * np.maximum(right[column], right[label])
    chosen = together & few & (counts >= _LEAST_MIX_UPS)
    # Shuffled rows also leave some cell as the largest, but not far above what chance gives it.
    of_class, of_label = np.bincount(given)[column], np.bincount(true)[label]
    evidence = _surprise(counts, of_class, of_label, len(true)) - 2 * np.log(classes)
    chosen &= evidence > 0
    if evidence[chosen].sum() < np.log(_ODDS):
        return [], 0
    column, label = column[chosen], label[chosen]
    gain = int((counts[chosen] - right[column]).sum())
    return list(zip(column.tolist(), label.tolist(), strict=True)), gain


def _surprise(counts: Indices, rows: Indices, columns: Indices, total: int) -> NDArray[np.float64]:
    """Return the log-likelihood ratio (G-test) by which cells exceed what their margins give."""
    seen = np.array([counts, rows - counts, columns - counts, total - rows - columns + counts])
    margins = product((rows, total - rows), (columns, total - columns))
    expected = np.array([row * column for row, column in margins]) / max(total, 1)
    ratios = np.divide(seen, expected, out=np.ones(seen.shape), where=seen > 0)
    return np.where(counts > expected[0], (seen * np.log(ratios)).sum(axis=0), 0)


def agreeing_by_chance[Model: (ModelAnswers, str)](
    models: Sequence[Model], votes: Indices
) -> list[Model]:
    """Return the few models that agree with the others no more often than by chance.

    ``votes`` has the class that each model gives for each sample.
    """
    answers = votes[:, compared_samples(votes.shape[1])]
    is_active = (answers >= 0).mean(axis=1) > 0.5
    models, answers = (
        [one for one, is_in in zip(models, is_active, strict=True) if is_in],
        answers[is_active],
    )
    if answers.shape[1] < _LEAST_SAMPLES or not 2 < len(models) <= _MOST_MODELS:
        return []
    sure = np.array(
        [_agreement(own, np.delete(answers, index, 0)) for index, own in enumerate(answers)]
    )
    by_chance = sure < min(2, np.median(sure) / 4)
    if np.median(sure) < SIGNIFICANT or not 0 < by_chance.sum() < len(sure) / 2:
        return []
    return [one for one, is_odd in zip(models, by_chance, strict=True) if is_odd]


def _agreement(own: Indices, others: Indices) -> float:
    """Return how often a model agrees with others, in standard deviations above chance."""
    shifts = np.unique(np.linspace(1, len(own) - 1, 40).astype(int))
    by_chance = [_share_equal(own, np.roll(others, shift, 1)) for shift in shifts]
    spread = max(float(np.std(by_chance)), 1e-3)
    return (_share_equal(own, others) - float(np.mean(by_chance))) / spread


def _share_equal(own: Indices, others: Indices) -> float:
    """Return the share of equal votes among the pairs in which neither is missing."""
    both = (others >= 0) & (own >= 0)
    return float((both & (others == own)).sum() / max(int(both.sum()), 1))


SAME_LABELS = 0.98
"""Threshold for deciding that a column holds a model's answers rather than the true labels.

The column must match the model's answers on more than this fraction of the samples.
"""


def warnings_about_authors(authors: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield a warning for each model that has answered for several voters."""
    voters: dict[str, list[str]] = {}
    for voter, own in authors.items():
        for author in own:
            voters.setdefault(author, []).append(voter)
    for author, names in voters.items():
        if len(names) > 1:
            yield (
                f"one model, {author}, has answered for {joined(names)}; if it lies, all these "
                f"{len(names)} voters do, but the guarantees count each as a model of its own; "
                "if different models share that name, give each address its own ?alias=NAME"
            )


def doubt_about_numbers(answers: NodeAnswers) -> Doubt | None:
    """Doubt classes that are many numbers, if most samples have no class with enough votes."""
    if len(answers.nodes) == 1 or not all(is_number_or_missing(str(n)) for n in answers.classes):
        return None
    if not holds_without_any_voter(_are_scattered, excerpt_of(answers.votes, 10 * SOME_SAMPLES)):
        return None
    return Doubt(
        "the answers are many different numbers, and in most samples few are equal; to agree on "
        f"their median, use {setting('kind', 'numbers')}, and if they are classes, "
        f"{setting('kind', 'votes')}",
        topic=Topic.ANSWERS,
    )


def _are_scattered(votes: SparseVotes) -> bool:
    if len(np.unique(votes.label)) < _MANY:
        return False
    tally = VoteTally(votes)
    return most(((tally.most < 2) | (3 * tally.most < tally.cast))[tally.cast > 1].tolist())


def _step_for(samples: int) -> int:
    """Return the distance between the samples of :func:`some_votes`."""
    return -(-samples // SOME_SAMPLES)


def some_votes(votes: Indices | SparseVotes) -> tuple[Indices, Indices]:
    """Return the sample and the label of each vote, for samples that are spread over the data."""
    step = _step_for(votes.shape[1])
    if isinstance(votes, SparseVotes):
        compared = votes.sample % step == 0
        return votes.sample[compared] // step, votes.label[compared].astype(np.int64)
    model, sample = np.nonzero(votes[:, ::step] >= 0)
    return sample, votes[model, sample * step].astype(np.int64)
