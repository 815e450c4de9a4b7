"""Name the models whose answers look like lies or poison.

Each model is compared with the majority of the others.  To avoid reporting honest but weak models,
only four cases count as suspicious:

- The model's answers are no better than chance.
- The model is *stuck*: it gives one answer throughout, also where the others clearly give another.
- The model is accurate on most classes, but systematically replaces one class by another, as after
  label poisoning.
- The model turns some inputs of most classes into a target class, as a backdoor does, and the
  others almost never make that mistake.

True labels show a stuck model even if the others have no majority (:func:`stuck_against_truth`).
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from math import erf, exp, lgamma, log, sqrt
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.tally import (
    Integers,
    VoteTable,
    VoteTally,
    drawn_samples,
    excerpt_of,
    find_constant_models,
    is_given,
    labels_of,
    part_of,
    samples_answered_by,
    size_of,
    tallies,
    votes_of_models,
)

_VOTES_OF_A_MODEL = 10_000
"""Average number of votes of a model that are compared.  A larger table gives an excerpt."""

_VOTES_TO_CONFIRM = 500_000
"""Number of votes on which suspects are judged again without a bloc, at most."""

_SURE = 0.95
"""Minimum probability of being faulty at which a model is reported."""

_FEW_MODELS, _LEAST_VOTES = 10, 10
"""Among more models, some fail a few times by bad luck, so each is judged only on enough votes."""

_CHANCE = 0.05
"""Threshold that decides whether a model is reported for guessing.

A model counts as guessing if Cohen's kappa between its answers and the other models' majority is
below this value.  Kappa is 0 for random answers, and 1 for perfect agreement.
"""

_CONTRADICTED = 20
"""Number of samples on which the others must firmly contradict a model that has only one answer.

An honest model can miss all samples of a rare class if there are only a few.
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
"""Share of the other models that must agree on a sample for it to count as a clear case.

Honest mistakes gather on hard samples, whereas a trigger also turns the easy ones.
"""

_TRIGGERED, _UNEVEN = (0.01, 0.025), 1.4
"""Least shares of the inputs that a backdoor turns, and by which factor a class may exceed them.

Honest models confuse a few similar classes, so what one class adds beyond that is not counted.
"""

_STANDS_OUT, _ABOVE_AVERAGE, _LEAST_SOURCES = 2, 6, 3
"""A target is given twice as often as any other wrong class, and as other models give it; six times
as often as the average wrong class; and for samples of at least three classes."""

_ALMOST_NEVER = (0.003, 0.1, 0.02)
"""Share of the clear cases that the others may turn into a backdoor's target.

If they do so more often, the mistake is natural, as when judges hedge towards one grade.  Honest
mistakes spread over the classes, so the share is 10 % divided by their number, from 0.3 to 2 %.
"""

_KNOWS_THE_REST = 0.7
"""Share of the clear cases without a trigger on which a model with a backdoor agrees."""

_ON_EASY, _ON_HARD = 0.5, 0.2
"""Limits within which a model's rate of turned samples does not depend on their difficulty.

A trigger turns easy and hard samples alike, whereas an honest model falls back on a class when it
is unsure.  So where the others are unanimous, the rate must be half of that in the clear cases.
And where they are split, at most a fifth of the remaining samples may be turned as well.
"""

_LIKELY = 0.9
"""Probability from which one of these limits counts as broken."""

_MOST_TRIGGERS = 3
"""Number of targets that one model can have without one hiding the other."""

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
        is_unanimous: True if all of the others agree.
    """

    others: Integers
    own: Integers
    sample: Integers
    is_firm: NDArray[np.bool_]
    is_unanimous: NDArray[np.bool_]

    def part(self, chosen: slice[int, int, None] | NDArray[np.bool_]) -> _Comparison:
        # Indexing with positions is faster than with a mask.
        kept = chosen if isinstance(chosen, slice) else np.flatnonzero(chosen)
        return _Comparison(
            self.others[kept],
            self.own[kept],
            self.sample[kept],
            self.is_firm[kept],
            self.is_unanimous[kept],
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
    def of(cls, votes: _Comparison, classes: int) -> _Counts:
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
    is_backdoor: bool = False


class _Panel:
    """The votes of all models, against which one model's mistakes are judged."""

    def __init__(self, tally: VoteTally, classes: Integers) -> None:
        self._tally = tally
        self._classes = classes
        self.model, self.every = _compare(tally, classes)
        self._clear_model = self.model[self.every.is_firm]
        self._clear = self.every.part(self.every.is_firm)
        self.clear_counts = _Counts.of(self._clear, int(classes.max(initial=0)) + 1)

    def is_triggered(self, node: int, votes: _Comparison, target: int) -> bool:
        """Return whether a model's clear ``votes`` for ``target`` are unlike honest mistakes."""
        asked = votes.part(votes.others != target)
        is_turned = asked.own == target
        alike, has_accomplice = self._alike(node, asked.sample[is_turned], target)
        everyone_asked = len(self._clear.own) - self.clear_counts.asked[target]
        least, in_all, most = _ALMOST_NEVER
        natural = np.clip(in_all / len(self.clear_counts.asked), least, most)
        if alike > natural * (everyone_asked - len(asked.own)) + 1:
            return False
        rate = float(is_turned.mean())
        easy = is_turned[asked.is_unanimous]
        turns_easy = _probability_above(_ON_EASY * rate, int(easy.sum()), len(easy))
        # Beside an accomplice, the others are never unanimous on a triggered sample.
        if turns_easy < 1 - _LIKELY and not has_accomplice:
            return False
        hard = self._hard_answers(node, votes.sample, target) == target
        limit = min(rate + _ON_HARD * (1 - rate), _SURE)
        return _probability_above(limit, int(hard.sum()), len(hard)) < _LIKELY

    def _alike(self, node: int, turned: Integers, target: int) -> tuple[int, bool]:
        """Count the others' clear mistakes for ``target``, and say whether there is an accomplice.

        An *accomplice* turns mostly the same samples as the model, and does not excuse it.
        """
        clear = self._clear
        is_alike = (clear.own == target) & (clear.others != target) & (self._clear_model != node)
        models = self._clear_model[is_alike]
        mistakes = np.bincount(models)
        shared = np.bincount(models, np.isin(clear.sample[is_alike], turned))
        is_accomplice = 2 * shared > np.maximum(mistakes, len(turned))
        return int(mistakes[~is_accomplice].sum()), bool(is_accomplice.any())

    def _hard_answers(self, node: int, clear: Integers, target: int) -> Integers:
        """Return a model's answers where the others are split, and none of them says ``target``."""
        tally = self._tally
        is_own = tally.votes.model == node
        answers = self._classes[tally.candidate_of_vote]
        supported = tally.votes.sample[~is_own & (answers == target)]
        is_hard = ~np.isin(tally.votes.sample[is_own], np.concatenate([clear, supported]))
        return np.asarray(answers[is_own][is_hard])


def suspicious_nodes(
    table: VoteTable,
    nodes: Sequence[str],
    classes: Sequence[object] = (),
    able: Collection[int] = (),
    samples: Sequence[object] = (),
    among: Collection[int] | None = None,
    faultless: Collection[int] = (),
    crashed: int = 0,
) -> tuple[Suspect, ...]:
    """Return the models whose answers look like lies or poison, the most suspicious one first.

    The models in ``able`` are known not to guess, however much they differ from the others.
    ``samples`` has the names by which examples are called.  With ``among``, only these models are
    judged.  The models in ``faultless`` are known not to be stuck.  ``crashed`` is the number of
    models that were down; their empty rows change nothing.
    """
    running = len(nodes) - crashed
    drawn = drawn_samples(table, _VOTES_OF_A_MODEL * running)
    tally = VoteTally(part_of(table, drawn))
    labels, numbers = np.unique(tally.label, return_inverse=True)
    names = [classes[label] if classes else label for label in labels.tolist()]
    panel = _Panel(tally, numbers)
    counts = _Counts.of(panel.every, len(names))
    least_votes = _LEAST_VOTES if running > _FEW_MODELS else 1
    accused: dict[int, _Sign] = {}
    ends = panel.model.searchsorted(np.arange(len(nodes) + 1)).tolist()
    for node, (first, last) in enumerate(pairwise(ends)):
        if last - first < least_votes or (among is not None and node not in among):
            continue
        votes = panel.every.part(slice(first, last))
        signs = [
            *(() if node in able else _guessing(votes)),
            *_mix_ups(votes, counts, names),
            *_backdoors(node, votes.part(votes.is_firm), panel, names),
        ]
        sign = max(signs, key=lambda sign: round(sign.probability, 2), default=None)
        if sign is not None and sign.probability >= _SURE:
            target = None if sign.target is None else int(labels[sign.target])
            accused[node] = sign._replace(target=target, samples=drawn[sign.samples])
    stuck = {
        node: sign
        for node, sign in _stuck_models(table, classes)
        if node not in faultless and (among is None or node in among)
    }
    # If half of the models are suspicious, it is unclear which half lies.  A backdoor is different:
    # the other suspects have agreed with the rest on the samples that it turns.  And a stuck model
    # is of no use, whoever lies.
    if 2 * len(accused | stuck) >= running:
        accused = {node: sign for node, sign in accused.items() if sign.is_backdoor}
    ranked = sorted((accused | stuck).items(), key=lambda one: -one[1].probability)
    return tuple(_accuse(node, nodes[node], sign, table, classes, samples) for node, sign in ranked)


def stuck_against_truth(
    table: VoteTable,
    truth: Integers,
    nodes: Sequence[str],
    classes: Sequence[object],
    samples: Sequence[object],
) -> Iterator[Suspect]:
    """Yield the models with only one answer that often miss a true label which another gives."""
    constant = find_constant_models(table, _CONTRADICTED)
    if not constant:
        return
    truth = truth.ravel()
    is_found = is_given(table, truth)
    for node, label in constant.items():
        is_answered = labels_of(table, np.array([node]))[0] != ABSTAINS
        missed = np.flatnonzero(is_answered & is_found & (truth != label))
        if len(missed) >= _CONTRADICTED:
            reason = (
                f"it answers {classes[label] if classes else label} in all {is_answered.sum():,} "
                f"cases; in {len(missed):,} that is wrong, and another model is right"
            )
            sign = _Sign(_probability_above(0.5, len(missed), len(missed)), reason, label, missed)
            yield _accuse(node, nodes[node], sign, table, classes, samples)


def _accuse(
    node: int,
    name: str,
    sign: _Sign,
    table: VoteTable,
    classes: Sequence[object],
    samples: Sequence[object],
) -> Suspect:
    """Return the suspect that a sign points at, with the first samples that show it."""
    examples = np.sort(sign.samples)[:_EXAMPLES].tolist()
    has_examples = sign.target is not None and len(table.shape) == 2
    reason = sign.reason + _where(examples, samples) if has_examples else sign.reason
    suspect = Suspect(node, name, sign.probability, reason)
    suspect.target = classes[sign.target] if classes and sign.target is not None else sign.target
    suspect.examples = (*examples,)
    return suspect


def without_victims(
    suspects: Sequence[Suspect], table: VoteTable, bloc: Collection[int]
) -> tuple[Suspect, ...]:
    """Keep the suspects that are members of a ``bloc``, or are also suspects without its votes.

    In a large table, the latter are judged on an excerpt of the samples that they answer.
    """
    models, samples = size_of(table)
    others = np.delete(np.arange(models), [*bloc])
    doubtful = np.intersect1d([one.node for one in suspects], others)
    if not doubtful.size:
        return tuple(suspects)
    chosen, among = np.arange(samples), None
    if votes_of_models(table).sum() > _VOTES_TO_CONFIRM:
        chosen, among = samples_answered_by(table, doubtful), {*others.searchsorted(doubtful)}
    votes = excerpt_of(part_of(table, chosen), _VOTES_TO_CONFIRM)
    kept = np.isin(votes.model, others)
    model, shape = others.searchsorted(votes.model[kept]), (len(others), votes.shape[1])
    rest = SparseVotes(votes.sample[kept], model, votes.label[kept], shape)
    again = suspicious_nodes(rest, [""] * len(others), among=among)
    staying = {*bloc, *(int(others[one.node]) for one in again)}
    return tuple(one for one in suspects if one.node in staying)


def _where(examples: list[int], samples: Sequence[object]) -> str:
    called = [str(samples[place] if samples else place) for place in examples[:3]]
    return f" (see the samples {', '.join(called)})"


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
    is_unanimous = supporters == tally.cast[sample] - 1
    every = _Comparison(classes[other], classes[own], sample, is_firm, is_unanimous)
    return tally.votes.model[counts], every.part(counts)


def _stuck_models(table: VoteTable, classes: Sequence[object]) -> Iterator[tuple[int, _Sign]]:
    """Yield each model that is stuck on one answer, with the sign of that.

    All samples count, because an excerpt would have too few of a rare class.
    """
    constant = find_constant_models(table, _CONTRADICTED)
    if not constant:
        return
    contradicted: dict[int, list[Integers]] = {node: [] for node in constant}
    for tally in tallies(table):
        model, votes = _compare(tally, tally.label)
        differs = votes.is_firm & (votes.own != votes.others)
        model, sample = model[differs], votes.sample[differs] + tally.where.start
        for node, blocks in contradicted.items():
            blocks.append(sample[slice(*model.searchsorted([node, node + 1]))])
    answered = votes_of_models(table)
    for node, label in constant.items():
        samples = np.concatenate(contradicted[node])
        if len(samples) >= _CONTRADICTED:
            reason = (
                f"it answers {classes[label] if classes else label} in all {answered[node]:,} "
                f"cases; the others clearly give another answer in {len(samples):,}"
            )
            probability = _probability_above(0.5, len(samples), len(samples))
            yield node, _Sign(probability, reason, label, samples)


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


def _backdoors(
    node: int, votes: _Comparison, panel: _Panel, names: Sequence[object]
) -> Iterator[_Sign]:
    """Find classes that one model gives to some clear samples of most other classes."""
    counts = _Counts.of(votes, len(names))
    for leads in _favourite_mistakes(counts):
        agrees = (votes.own == votes.others)[~np.isin(votes.own, [*leads])]
        if agrees.sum() < _KNOWS_THE_REST * len(agrees):
            continue
        signs = [
            _sign_of_backdoor(votes, counts, panel.clear_counts, target, lead, names)
            for target, lead in leads.items()
        ]
        # If one of several favourites is an honest mistake, the others do not stand out.
        if all(sign and sign.probability >= _SURE for sign in signs) and all(
            panel.is_triggered(node, votes, target) for target in leads
        ):
            first = next(filter(None, signs))
            further = "".join(f"; likewise {names[target]}" for target in [*leads][1:])
            yield first._replace(reason=first.reason + further)


def _favourite_mistakes(counts: _Counts) -> Iterator[dict[int, float]]:
    """Yield groups of a few wrong classes that a model gives far more often than the rest.

    Each class comes with the probability that its lead over the rest is not an accident.
    """
    classes = len(counts.asked)
    pairs, times = np.unique(counts.pairs, return_counts=True)
    sources, given = np.divmod(pairs, classes)
    asked = counts.asked.sum() - counts.asked
    for share in _TRIGGERED:
        counted = np.minimum(times, np.ceil(_UNEVEN * share * counts.asked[sources]))
        spread = np.bincount(given, counted, classes).astype(np.int64)
        ranked = np.argsort(-spread, kind="stable")
        for triggers in range(1, min(_MOST_TRIGGERS, classes // 2) + 1):
            targets = ranked[:triggers]
            runner_up = int(spread[ranked[triggers]])
            least = np.maximum(share * asked[targets], max(_STANDS_OUT * runner_up, 1))
            # The mistakes of a second trigger say nothing about how weak the model is.
            average = (len(counts.pairs) - counts.given[targets].sum()) / max(classes - triggers, 9)
            is_frequent = counts.given[targets] >= _ABOVE_AVERAGE * average
            if (is_frequent & (spread[targets] >= least)).all():
                yield {
                    target: _probability_above(0.5, own, own + runner_up)
                    for target, own in zip(targets.tolist(), spread[targets].tolist(), strict=True)
                }


def _sign_of_backdoor(
    votes: _Comparison,
    counts: _Counts,
    everyone: _Counts,
    target: int,
    lead: float,
    names: Sequence[object],
) -> _Sign | None:
    """Rate a model's favourite mistake; None if it does not affect nearly every class."""
    shown = votes.part((votes.own == target) & (votes.others != target))
    hits = np.bincount(shown.others, minlength=len(names))
    if np.count_nonzero(hits) < _LEAST_SOURCES or _spares_classes(hits, counts.asked, target):
        return None
    number = len(shown.own)
    asked = len(votes.own) - int(counts.asked[target])
    alike = int(everyone.given[target]) - number
    others_asked = int(everyone.asked.sum() - everyone.asked[target]) - asked
    usual = round(alike * asked / max(others_asked, 1))
    odds = _STANDS_OUT / (_STANDS_OUT + 1)
    doubt = 1 - min(lead, _probability_above(odds, number, number + usual))
    reason = (
        f"it answers {names[target]} for {np.count_nonzero(hits):,} other classes, in "
        f"{number:,} of {asked:,} clear cases; {_of_the_others(alike, others_asked)}"
    )
    # The rarest confusions are the least likely to be honest mistakes.
    rarest = np.argsort(hits[shown.others], kind="stable")[:_EXAMPLES]
    return _Sign(1 - _TARGETS * doubt, reason, target, shown.sample[rarest], is_backdoor=True)


def _spares_classes(hits: Integers, asked: Integers, target: int) -> bool:
    """Return whether some classes are turned into ``target`` clearly less than half as often."""
    is_source = (asked > 0) & (np.arange(len(asked)) != target)
    hits, asked = hits[is_source], asked[is_source]
    expected = np.median(hits / asked) / 2 * asked
    is_low = hits < expected
    hits, expected = hits[is_low], expected[is_low]
    deviances = 2 * (expected - hits + hits * np.log(hits.clip(1) / expected))
    # A trigger can fail on one class, but not on classes that have most of the samples.
    of_one = 9 * _SPARED - 1
    if 2 * asked[is_low][deviances > of_one].sum() > asked.sum():
        return True
    return bool(deviances.clip(max=of_one).sum() > _SPARED * max(len(asked), 9))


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
