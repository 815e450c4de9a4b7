"""Name the models whose answers look like lies or poison, without true labels.

Each model is compared with the majority of the others.  To avoid reporting honest but weak models,
only three cases count as suspicious:

- The model's answers are no better than chance.
- The model is accurate on most classes, but systematically replaces one class by another, as after
  label poisoning.
- The model turns some inputs of most classes into one target class, as a backdoor does.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from math import erf, exp, lgamma, log, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_runner.voting.tally import Integers, VoteTable, VoteTally, drawn_samples, part_of, size_of

_VOTES_OF_A_MODEL = 10_000
"""Average number of votes of a model that are compared.  A larger table gives an excerpt."""

_SURE = 0.95
"""Minimum probability of being faulty at which a model is reported."""

_FEW_MODELS, _LEAST_VOTES = 10, 10
"""Among more models, some fail a few times by bad luck, so each is judged only on enough votes."""

_CHANCE = 0.05
"""Threshold that decides whether a model is reported for guessing.

A model counts as guessing if Cohen's kappa between its answers and the other models' majority is
below this value.  Kappa is 0 for random answers, and 1 for perfect agreement.
"""

_REPLACED = 0.6
"""Threshold that decides whether a model repeats a mistake often enough to seem poisoned.

Answering "cat" for dogs is suspicious only if the model does so for at least 60 % of the dogs.
Poisoning changes most answers for a class, while honest mistakes are occasional.
"""

_NATURAL = 0.3
"""Threshold that decides whether a model's mistake is excused because other models make it too.

Suppose that one model answers "cat" for dogs.  The mistake is excused if more than 30 % of the
other models' wrong answers for dogs are also "cat".  Then cats and dogs probably just look alike.
"""


_WEAK = 0.8
"""Minimum accuracy that a model needs before it can be suspected of being poisoned.

A poisoned model still knows the classes that were not poisoned, while a weak model makes mistakes
everywhere.  So if a model usually answers "cat" for dogs, its accuracy is measured on all classes
except dogs.
"""

_RARE = 3
"""Threshold that decides whether a model's mistake is excused by class imbalance.

Answering "cat" for dogs is excused if there are more than 3 times as many cats as dogs, because
weak models favour frequent classes.
"""

_AS_SURELY = 0.85
"""Threshold that decides when a model counts as poisoned even if others make the same mistake.

A poisoned model gives its wrong answer almost as reliably as its right answers.  Suppose that a
model has 90 % accuracy on all classes except dogs.  The model counts as poisoned if it answers
"cat" for more than 0.85 * 90 % = 77 % of the dogs, even if cats and dogs look alike.
"""

_FORGOTTEN = 0.88
"""Share of a class that such a model must get wrong.  A weak model still finds some of the dogs."""

_COMMON, _GOOD = 0.02, 0.9
"""A mistake that the others make on 2 % of the dogs counts only against a model that has forgotten
dogs, and agrees on 90 % of the other samples."""

_ANSWERS_FOR_ONE_MORE_MISTAKE = 200
"""Smoothing that keeps a few stray mistakes of other models from excusing a poisoned model.

Answering "cat" for dogs is excused if a large share of the other models' mistakes on dogs are also
"cat".  If those models are rarely wrong, that share is unreliable.  So for every 200 answers that
they give for dogs, one imaginary mistake other than "cat" is added.
"""

_FIRM = 0.75
"""Share of the other models that must agree on a sample for it to count as evidence of a backdoor.

Honest mistakes gather on hard samples, whereas a trigger also turns the easy ones.
"""

_TRIGGERED, _UNEVEN = (0.01, 0.025), 1.4
"""Least shares of the inputs that a backdoor turns, and by which factor a class may exceed them.

Honest models confuse a few similar classes, so what one class adds beyond that is not counted.
"""

_STANDS_OUT, _ABOVE_AVERAGE, _LEAST_SOURCES = 2, 6, 3
"""A target is given twice as often as any other wrong class, and as other models give it; six times
as often as the average wrong class; and for samples of at least three classes."""

_SPARED = 0.45
"""Poisson deviance for each class from which a model is said to spare some of them.

A trigger works on any class, but the favourite answer of a weak model does not fit some at all.
"""

_TARGETS = 3
"""Factor on the doubt about a backdoor, as some classes could each be a favourite by accident."""

_EXAMPLES = 6


class _Accusation(NamedTuple):
    """The four values into which programs unpack a :class:`Suspect`."""

    node: int
    name: str
    probability: float
    reason: str


class Suspect(_Accusation):
    """Model whose answers show a pattern of lies or poison.  Votes cannot prove the cause.

    Attributes:
        node: the number of the model, from 0.
        probability: how sure it is that the pattern is not an accident of the samples, from 0.95
            to 1.  It is not the probability that the model lies.
        reason: what was seen, such as "it answers 8 for 3 in 40 of 40 cases; the others in none".
        target: the class that the model gives wrongly; None if it seems to guess.
        examples: the positions of some samples that show the pattern.
    """

    target: object = None
    examples: tuple[int, ...] = ()

    def __str__(self) -> str:
        return f"{self.name} is a suspect: {self.reason}."


class _Comparison(NamedTuple):
    """Votes, paired with the majority answers of the other models; arrays of shape (votes,).

    Samples on which the other models have no majority are left out.

    Attributes:
        others: the class that the majority of the others answers.
        own: the class of the vote.
        sample: the position of its sample.
        is_firm: True if nearly all of the others agree, and at least two.
    """

    others: Integers
    own: Integers
    sample: Integers
    is_firm: NDArray[np.bool_]

    def part(self, chosen: "slice[int, int, None] | NDArray[np.bool_]") -> "_Comparison":
        return _Comparison(
            self.others[chosen], self.own[chosen], self.sample[chosen], self.is_firm[chosen]
        )


class _Counts(NamedTuple):
    """How often some models give each class where the majority of the others gives each.

    Attributes:
        asked: for each class the number of comparisons in which the others' majority answers it.
        wrong: the same, but only where the model answers something else.
        given: for each class the number of mistakes in which the model answers it.
        pairs: ``majority * classes + own`` for each mistake, in ascending order.
    """

    asked: Integers
    wrong: Integers
    given: Integers
    pairs: Integers

    @classmethod
    def of(cls, votes: _Comparison, classes: int) -> "_Counts":
        mistakes = votes.part(votes.own != votes.others)
        asked, wrong, given = (
            np.bincount(labels, minlength=classes)
            for labels in (votes.others, mistakes.others, mistakes.own)
        )
        return cls(asked, wrong, given, np.sort(mistakes.others * classes + mistakes.own))


class _Sign(NamedTuple):
    """Pattern in one model's answers, with its ``target`` class and the samples that show it."""

    probability: float
    reason: str
    target: int | None
    samples: Integers


def suspicious_nodes(
    table: VoteTable,
    nodes: Sequence[str],
    classes: Sequence[object] = (),
    able: Collection[int] = (),
    samples: Sequence[object] = (),
) -> tuple[Suspect, ...]:
    """Return the models whose answers look like lies or poison, the most suspicious one first.

    The models in ``able`` are known not to guess, however much they differ from the others.
    ``samples`` has the names by which examples are called.
    """
    drawn = drawn_samples(table, _VOTES_OF_A_MODEL * size_of(table)[0])
    tally = VoteTally(part_of(table, drawn))
    labels, numbers = np.unique(tally.label, return_inverse=True)
    names = [classes[label] if classes else label for label in labels.tolist()]
    model, every = _compare(tally, numbers)
    counts, firm = _Counts.of(every, len(names)), _Counts.of(every.part(every.is_firm), len(names))
    suspects, is_crowd = [], len(nodes) > _FEW_MODELS
    ends = model.searchsorted(np.arange(len(nodes) + 1)).tolist()
    for node, (first, last) in enumerate(pairwise(ends)):
        if last - first < (_LEAST_VOTES if is_crowd else 1):
            continue
        votes = every.part(slice(first, last))
        signs = [
            *(() if node in able else _guessing(votes)),
            *_mix_ups(votes, counts, names),
            *_backdoor(votes.part(votes.is_firm), firm, names),
        ]
        sign = max(signs, key=lambda sign: round(sign.probability, 2), default=None)
        if sign is not None and sign.probability >= _SURE:
            examples = drawn[np.sort(sign.samples)[:_EXAMPLES]].tolist()
            target, reason = None if sign.target is None else names[sign.target], sign.reason
            if target is not None and len(table.shape) == 2:
                called = [str(samples[place] if samples else place) for place in examples[:3]]
                reason += f" (see the samples {', '.join(called)})"
            suspect = Suspect(node, nodes[node], sign.probability, reason)
            suspect.target, suspect.examples = target, (*examples,)
            suspects.append(suspect)
    # If half of the models are suspicious, it is unclear which half lies.
    if 2 * len(suspects) >= len(nodes):
        return ()
    return tuple(sorted(suspects, key=lambda suspect: -suspect.probability))


def _compare(tally: VoteTally, classes: Integers) -> tuple[Integers, _Comparison]:
    """Pair each vote with the answer of a majority of the other votes, if there is one.

    ``classes`` numbers the label of each candidate.

    Returns:
        The model of each pair in ascending order, and the pairs.
    """
    own, sample = tally.candidate_of_vote, tally.votes.sample
    # Only a candidate with half of all votes can have a majority of the others: at most two do.
    large = np.flatnonzero(2 * tally.count >= tally.cast[tally.sample])
    first, last = np.full(tally.samples, len(tally.count) - 1), np.zeros(tally.samples, np.int64)
    np.minimum.at(first, tally.sample[large], large)
    np.maximum.at(last, tally.sample[large], large)
    other = np.where(own == first[sample], last[sample], first[sample])
    supporters = tally.count[other] - (own == other)
    counts = (2 * supporters >= tally.cast[sample]) & (tally.sample[other] == sample)
    is_firm = supporters >= np.maximum(_FIRM * (tally.cast[sample] - 1), 2)
    every = _Comparison(classes[other], classes[own], sample, is_firm)
    return tally.votes.model[counts], every.part(counts)


def _guessing(votes: _Comparison) -> Iterator[_Sign]:
    """Estimate from Cohen's kappa how sure it is that a model agrees only by chance."""
    number, differs = len(votes.own), votes.own != votes.others
    classes, agrees = max(votes.own.max(), votes.others.max()) + 1, 1 - float(differs.mean())
    answers, truth = (np.bincount(labels, minlength=classes) for labels in votes[:2])
    # Laplace smoothing keeps the estimate conservative when there are few samples.
    expected = (float(answers @ truth) / number + 1) / (number + 2)
    kappa = (agrees - expected) / (1 - expected)
    deviation = sqrt(max(agrees * (1 - agrees), expected * (1 - expected)) / number)
    reason = (
        f"it agrees with the others in {number - differs.sum():,} of {number:,} cases; "
        f"chance would give {answers @ truth / number:,.0f}"
    )
    probability = 0.5 * (1 + erf((_CHANCE - kappa) * (1 - expected) / deviation / sqrt(2)))
    yield _Sign(probability, reason, None, votes.sample[differs])


def _mix_ups(votes: _Comparison, everyone: _Counts, names: Sequence[object]) -> Iterator[_Sign]:
    """Find classes that one model replaces by another, and rate each as a sign of poisoning."""
    classes, counts = len(names), _Counts.of(votes, len(names))
    pairs, times = np.unique(counts.pairs, return_counts=True)
    is_replaced = times >= _REPLACED * counts.asked[pairs // classes]
    if not is_replaced.any():
        return
    commons, owns = np.divmod(pairs[is_replaced], classes)
    # A model that has learned wrong labels for some classes still knows the other classes.
    others_known = ~np.isin(votes.others, commons)
    knows = float((votes.own == votes.others)[others_known].mean()) if others_known.any() else 0.0
    if knows < _WEAK:
        return
    in_place_of = Counter(owns.tolist())
    for common, own, number in np.stack([commons, owns, times[is_replaced]], axis=1).tolist():
        asked = int(counts.asked[common])
        # Skip a fallback class, which the model answers whenever it is unsure.
        if in_place_of[own] > 1 or counts.asked[own] > _RARE * asked or classes < 3:
            continue
        pair, others_asked = common * classes + own, int(everyone.asked[common]) - asked
        alike = int(np.ptp(everyone.pairs.searchsorted([pair, pair + 1]))) - number
        wrong = int(everyone.wrong[common] - counts.wrong[common])
        # Add assumed mistakes, as the others make too few on an easy class for a comparison.
        assumed = others_asked // _ANSWERS_FOR_ONE_MORE_MISTAKE
        # If the other models make no mistakes, all wrong classes are equally likely.
        natural = _probability_above(_NATURAL, alike, wrong + assumed + classes - 3)
        learned = (1 - natural) * _probability_above(_REPLACED, number, asked)
        as_surely = min(
            _probability_above(_AS_SURELY * knows, number, asked),
            _probability_above(_FORGOTTEN, int(counts.wrong[common]), asked),
        )
        if alike > _COMMON * others_asked:
            learned, as_surely = 0, as_surely * (knows >= _GOOD)
        # One further class cannot show that a model knows the rest.  So the others must show, by
        # the rule of three, that they confuse the two classes in less than a per cent of the cases.
        if classes == 3 and 100 * (alike + 3) > others_asked:
            continue
        # Among many classes, some mistake repeats by accident.
        doubt = (1 - max(learned, as_surely)) * max(1, classes / 10)
        reason = (
            f"it answers {names[own]} for {names[common]} in {number:,} of {asked:,} cases; "
            f"{_of_the_others(alike, others_asked)}"
        )
        shown = votes.sample[(votes.others == common) & (votes.own == own)]
        yield _Sign(1 - doubt, reason, own, shown)


def _backdoor(votes: _Comparison, everyone: _Counts, names: Sequence[object]) -> Iterator[_Sign]:
    """Find a class that one model gives to some samples of most other classes."""
    classes, counts = len(names), _Counts.of(votes, len(names))
    pairs, times = np.unique(counts.pairs, return_counts=True)
    sources, given = np.divmod(pairs, classes)
    for share in _TRIGGERED if len(pairs) else ():
        counted = np.minimum(times, np.ceil(_UNEVEN * share * counts.asked[sources]))
        spread = np.bincount(given, counted, classes).astype(np.int64)
        target = int(spread.argmax())
        asked, number = len(votes.own) - int(counts.asked[target]), int(counts.given[target])
        into_target = given == target
        if spread[target] < share * asked or into_target.sum() < _LEAST_SOURCES:
            continue
        others_asked = int(everyone.asked.sum() - everyone.asked[target]) - asked
        alike = int(everyone.given[target]) - number
        usual = round(alike * asked / max(others_asked, 1))
        runner_up, odds = int(np.sort(spread)[-2]), _STANDS_OUT / (_STANDS_OUT + 1)
        if (len(counts.pairs) - number) * _ABOVE_AVERAGE > number * max(classes - 1, 9):
            continue
        hits = np.bincount(sources[into_target].repeat(times[into_target]), minlength=classes)
        if spread[target] < _STANDS_OUT * runner_up or _spares_classes(hits, counts.asked, target):
            continue
        doubt = 1 - min(
            _probability_above(0.5, int(spread[target]), int(spread[target]) + runner_up),
            _probability_above(odds, number, number + usual),
        )
        reason = (
            f"it answers {names[target]} for {into_target.sum():,} other classes, in {number:,} of "
            f"{asked:,} clear cases; {_of_the_others(alike, others_asked)}"
        )
        # The rarest confusions are the least likely to be honest mistakes.
        shown = votes.part((votes.own == target) & (votes.others != target))
        rarest = np.argsort(np.bincount(shown.others)[shown.others], kind="stable")[:_EXAMPLES]
        yield _Sign(1 - _TARGETS * doubt, reason, target, shown.sample[rarest])


def _spares_classes(hits: Integers, asked: Integers, target: int) -> bool:
    """Return whether some classes are turned into ``target`` clearly less than half as often."""
    is_source = (asked > 0) & (np.arange(len(asked)) != target)
    hits, asked = hits[is_source], asked[is_source]
    expected = np.median(hits / asked) / 2 * asked
    hits, expected = hits[hits < expected], expected[hits < expected]
    deviances = 2 * (expected - hits + hits * np.log(hits.clip(1) / expected))
    return bool(deviances.clip(max=9 * _SPARED - 1).sum() > _SPARED * max(len(asked), 9))


def _of_the_others(times: int, cases: int) -> str:
    return f"the others in {times:,} of {cases:,}" if times else "the others in none"


def _probability_above(share: float, times: int, of: int) -> float:
    """Return the posterior probability that an event's true rate exceeds ``share``.

    The event occurred ``times`` times in ``of`` trials.  The prior is uniform.
    """
    if times > of:
        return 1.0
    # Terms that lie many standard deviations from the mean are too small to matter.
    mean, reach = share * (of + 1), 4 * sqrt(of + 1) + 1
    if abs(times - mean) > reach:
        return float(times > mean)
    return sum(
        exp(
            lgamma(of + 2)
            - lgamma(fewer + 1)
            - lgamma(of + 2 - fewer)
            + fewer * log(share)
            + (of + 1 - fewer) * log(1 - share)
        )
        for fewer in range(max(0, int(mean - reach)), times + 1)
    )
