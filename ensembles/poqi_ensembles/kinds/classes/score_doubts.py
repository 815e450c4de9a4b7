"""Doubt that numbers score the classes as they were read, if only a guess says what they are."""

from collections.abc import Iterator, Mapping

import numpy as np

from poqi_common.words import first_of
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.kinds.checks import LUCK, chance_of
from poqi_ensembles.kinds.classes.scores import KINDS_OF_SCORES, ScoreKind
from poqi_ensembles.kinds.encoding import Encoding
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_runner.errors import setting
from poqi_runner.voting.tally import drawn_samples, part_of

_MOST_VOTES = 100_000
"""About so many votes are compared with the true labels."""


def doubts_about_sums(
    job: Encoding, kinds: Mapping[str, ScoreKind], reading: LoadedAnswers, faults: int | None
) -> Iterator[str]:
    """Say how scores without a sum are read; it is a doubt if more than f models have them."""
    unsure = {
        number: (model, kind)
        for number, model in enumerate(job.models)
        if (kind := kinds.get(model.name)) and kind.doubt
    }
    tolerated = most_faults(len(job.models)) if faults is None else faults
    is_open = len(unsure) > tolerated and not job.kind
    if is_open:  # Liars and weak models are no reason to doubt what the others confirm.
        left = len(unsure) - _count_confirmed([*unsure], reading)
        is_open = left > tolerated and 2 * left >= len(unsure)
    groups: dict[tuple[ScoreKind, str], list[str]] = {}
    for model, kind in unsure.values():
        other = "votes" if model.array.dtype.kind in "iu" else "multilabel"
        groups.setdefault((kind, other), []).append(model.title)
    kinds_to_state = " or ".join(setting("kind", name) for name in KINDS_OF_SCORES)
    for (kind, other), titles in groups.items():
        each = f"{setting('kind', other)} votes on each number by itself"
        if is_open:
            yield Doubt(
                f"{first_of(titles, 5)}: {kind.doubt}; if each row is a sample, and each column "
                f"scores a class, say so with {kinds_to_state}; {each}",
                topic=topic_for(len(unsure), len(job.models), faults),
            )
        else:
            yield f"{', '.join(titles)}: {kind.doubt}; they are read as {kind.name}; {each}"


def _count_confirmed(models: list[int], reading: LoadedAnswers) -> int:
    """Return for how many of these models the true labels show that they are read rightly."""
    if reading.truth is None:
        return 0
    samples = drawn_samples(reading.answers.votes, _MOST_VOTES)
    votes = part_of(reading.answers.votes, samples)
    true = reading.truth.values.ravel()[samples][votes.sample]
    counted = ((votes.model == model) & (true >= 0) for model in models)
    return sum(_is_right(votes.label[own], true[own], reading.classes) for own in counted)


def _is_right(given: Indices, true: Indices, classes: int) -> bool:
    # A first trial on a handful of samples cannot beat chance by much, however right it is.
    if np.array_equal(given, true) and len(np.unique(true)) > 1:
        return True
    expected, deviation = chance_of(given, true, classes)
    lead = np.count_nonzero(given == true) - expected
    # A further column, such as the model's decision, can win in most rows and still beat chance.
    has_only_classes = np.isin(given, true).all()
    return bool(lead > LUCK * deviation and (has_only_classes or 2 * lead >= len(true) - expected))


def doubts_about_logits(
    job: Encoding, kinds: Mapping[str, ScoreKind], reading: LoadedAnswers
) -> Iterator[Doubt]:
    """Doubt that most models have one logit for each sample, if they all get a constant answer."""
    guessed = [
        number
        for number, model in enumerate(job.models)
        if kinds.get(model.name) == ScoreKind("logits") and model.array.shape[-1] == 1
    ]
    if job.kind or 2 * len(guessed) <= len(job.models):
        return
    votes = part_of(reading.answers.votes, np.arange(reading.samples))
    if len(np.unique(votes.label[np.isin(votes.model, guessed)])) == 1:
        yield Doubt(
            f"{first_of([job.models[number].title for number in guessed], 5)}: if their one number "
            "for each sample is a logit, they all give the same answer to every sample; if it is "
            "the logarithm of a probability, save the probability; if it is a logit, say so with "
            f"{setting('kind', 'logits')}",
            topic=topic_for(len(guessed), len(job.models)),
        )
