"""Texts of language models, with one class for each distinct answer that they state.

Once they are read, they are votes for classes.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from functools import cache, partial
from itertools import chain
from typing import NamedTuple, cast

import numpy as np

from poqi_common.words import counted, inflected
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.classes.kind import compare, vote, write
from poqi_ensembles.kinds.encoding import matched
from poqi_ensembles.kinds.missing_marks import doubts_about_marks, find_marks
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.texts.lost_classes import doubts_about_lost_classes
from poqi_ensembles.kinds.texts.options import match_option
from poqi_ensembles.kinds.texts.statements import TEXT_TYPES, Statement, TextType, read_text
from poqi_ensembles.kinds.truth import Known, true_labels
from poqi_ensembles.reading.answers import MatchedAnswers, check_names, check_shapes
from poqi_ensembles.reading.request import Match, Options
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.tally import Integers

__all__ = ["compare", "read", "vote", "write"]

type _Column = list[str | None]
"""The answer for each question, or None."""


class TextVotes(NamedTuple):
    """Votes that texts state, and the true answers in the spelling of their classes."""

    answers: NodeAnswers
    truth: _Column


def read(aligned: AlignedAnswers) -> LoadedAnswers:
    """Read the answers that the texts state, and the true ones."""
    job, texts = aligned.job, matched(aligned.job)
    known = Known(
        are_votes=True,
        are_texts=True,
        votes=np.empty((0, job.axis.size), np.int64),
        read_texts=partial(_read_some, aligned, texts),
    )
    truth = true_labels(aligned.search, known)
    values = np.empty(0, np.int64) if truth is None else truth.values[: job.axis.size].copy()
    is_known = values != ABSTAINS
    true = [None if n < 0 else truth.never_predicted[n] for n in values.tolist()] if truth else []
    true += [None] * (job.axis.size - len(true))
    answers, stated = _read_all(aligned, texts, true)
    classes = tuple(dict.fromkeys([*answers.classes, *filter(None, stated)]))
    if truth is not None:
        numbers = {name: number for number, name in enumerate(classes)}
        values[is_known] = [numbers[name] for name in filter(None, stated)]
        truth = truth._replace(values=values, never_predicted=())
        # A single question can have any number as its answer.
        repeated = [text for text, count in Counter(filter(None, true)).items() if count > 1]
        voted = np.unique(answers.labels[answers.labels >= 0]).tolist()
        given = [*map(text_of, (*job.classes, *(answers.classes[one] for one in voted)))]
        job.complaints.warn(*doubts_about_marks(truth.path, find_marks(repeated, given)))
    answers = answers._replace(classes=classes)
    return LoadedAnswers(answers, aligned.sources("votes"), len(classes), truth, "texts")


def _read_all(aligned: AlignedAnswers, texts: MatchedAnswers, true: _Column) -> TextVotes:
    """Read the texts with the user's settings.

    Raises:
        DataError: the settings conflict, or do not fit the texts.
    """
    request = aligned.search.request
    options = request.options or [*map(text_of, aligned.job.classes)]
    try:
        return _votes_of(texts, options, request.match, request.text_type, true)
    except ValueError as error:
        raise DataError(str(error)) from None


def _read_some(
    aligned: AlignedAnswers, texts: MatchedAnswers, samples: Integers, true: Sequence[str]
) -> tuple[Integers, Integers]:
    """Return the votes on some samples, and the class of each ``true`` text; -1 if it has none."""
    every = range(aligned.job.axis.size)
    is_wanted, true_of = np.isin(every, samples), dict(zip(samples.tolist(), true, strict=True))
    nodes = {name: np.where(is_wanted, own, "") for name, own in texts.nodes.items()}
    answers, stated = _read_all(aligned, texts._replace(nodes=nodes), [*map(true_of.get, every)])
    numbers = {name: number for number, name in enumerate(answers.classes)}
    labels = [numbers.get(stated[sample], ABSTAINS) for sample in true_of]
    return answers.labels[:, samples], np.array(labels)


def _votes_of(
    matched: MatchedAnswers,
    options: Options,
    match: Match | None,
    text_type: str | None,
    truth: Iterable[Hashable],
) -> TextVotes:
    """Read the answer that each text states; a model abstains where that is in doubt.

    Args:
        matched: each model's text for each question, or None.
        options: the possible answers; empty if any answer is possible.
        match: finds the option in a text; None for :func:`match_option`.
        text_type: what the texts state if there are no options; None to go by their form.
        truth: the true answer of each question, or None; it is read like a model's text.

    Raises:
        ValueError: the numbers of questions or of option lists differ, or the settings conflict.
    """
    if text_type is not None and (options or text_type not in TEXT_TYPES):
        raise ValueError(
            f"{setting('text_type')} is one of {', '.join(TEXT_TYPES)}, and only for texts without "
            f"{setting('options')}"
        )
    nodes = {name: np.atleast_1d(node) for name, node in matched.nodes.items()}
    check_shapes(nodes)
    texts = [_as_texts(node.tolist()) for node in nodes.values()]
    true = _as_texts(truth)
    check_names(matched.samples, len(texts[0]))
    if options:
        lists = _option_lists(options, matched.samples or range(len(texts[0])))
        *stated, true_read = _options_named([*texts, true], lists, match or match_option)
        classes = tuple(dict.fromkeys(chain.from_iterable(lists)))
        one_sided = [*doubts_about_lost_classes([*nodes], texts, stated, lists)]
    else:
        one_sided = []
        *stated, true_read = _answers_stated([*texts, true], text_type)
        classes = tuple(sorted(filter(None, {*chain.from_iterable(stated)})))
    unread = [
        column.count(None) - own.count(None) for column, own in zip(stated, texts, strict=True)
    ]
    warnings = tuple(
        _about_unread_model(name, has_options=bool(options))
        for name, own, count in zip(nodes, texts, unread, strict=True)
        if count == len(own) - own.count(None) > 1  # Refusing a single question is not suspicious.
    )
    warnings += (*one_sided,)
    votes = _class_numbers(stated, classes)
    return TextVotes(
        NodeAnswers(votes, (*nodes,), classes, matched.samples, warnings, unreadable=sum(unread)),
        [answer or text for answer, text in zip(true_read, true, strict=True)],
    )


def _options_named(
    columns: list[_Column], lists: list[tuple[str, ...]], match: Match
) -> list[_Column]:
    """Return the option that each text names, among the ``lists`` of its question."""
    chosen = cache(lambda text, among: text and match(text, [*among]))
    return [[*map(chosen, column, lists, strict=False)] for column in columns]


def _answers_stated(columns: list[_Column], text_type: str | None) -> list[_Column]:
    """Return the answer that each text states; the last of ``columns`` has the true ones."""
    state = cache(partial(read_text, text_type=cast("TextType | None", text_type)))
    questions = (
        _spelled(_told_apart([None if text is None else state(text) for text in row]))
        for row in zip(*columns, strict=True)
    )
    return [*map(list, zip(*questions, strict=True))]


def _class_numbers(stated: list[_Column], classes: Sequence[str]) -> Integers:
    """Return the table of votes.

    Raises:
        ValueError: an answer is none of the ``classes``.
    """
    numbers: dict[str | None, int] = {None: ABSTAINS}
    numbers |= {name: number for number, name in enumerate(classes)}
    if unknown := {*chain.from_iterable(stated)} - {*numbers}:
        raise ValueError(f"match= has returned {unknown.pop()!r}, which is none of the options")
    return np.array([[numbers[answer] for answer in column] for column in stated], dtype=np.int64)


def _about_unread_model(name: str, *, has_options: bool) -> str:
    if has_options:
        return f"{name} names none of the options in any of its answers"
    whole = setting("kind", "votes")
    return f"no text of {name} states an answer; to compare whole texts, use {whole}"


def _as_texts(cells: Iterable[Hashable]) -> _Column:
    return [str(cell) if text_of(cell) else None for cell in cells]


def _option_lists(options: Options, questions: Sequence[Hashable]) -> list[tuple[str, ...]]:
    """Return the options of each question.

    Raises:
        ValueError: there are no options for some question.
    """
    if isinstance(options, Mapping):
        if missing := [name for name in questions if name not in options]:
            raise ValueError(f"there are no options for the question {missing[0]!r}")
        return [tuple(options[name]) for name in questions]
    if all(isinstance(option, str) for option in options):
        return [tuple(cast("Sequence[str]", options))] * len(questions)
    if len(options) != len(questions):
        raise ValueError(
            f"there {inflected(len(questions), 'is', 'are')} "
            f"{counted(len(questions), 'question')}, but options for {len(options)}"
        )
    return [*map(tuple, options)]


def _told_apart(answers: Sequence[Statement | None]) -> Sequence[Statement | None]:
    """Give keys of their own to the answers to a question whose details contradict the usual ones.

    So ``5 m`` differs from ``5 km``, though each agrees with ``5``.  The largest group of answers
    without a contradiction keeps the key.  One model can change its size by one vote at most.  The
    last of ``answers`` is the true one, and has no say.
    """
    if not any(answer and answer.details for answer in answers):
        return answers
    details_of: defaultdict[str, Counter[tuple[str, ...]]] = defaultdict(Counter)
    for answer in filter(None, answers[:-1]):
        details_of[answer.key][answer.details] += 1
    usual = {
        key: min(
            (-sum(counts[details[:end]] for end in range(len(details) + 1)), details)
            for details in counts
        )[1]
        for key, counts in details_of.items()
    }

    def apart(answer: Statement) -> Statement:
        pairs = zip(answer.details, usual.get(answer.key, ()), strict=False)
        if all(own == common for own, common in pairs):
            return answer
        details = f" ({' '.join(answer.details)})"
        return answer._replace(key=answer.key + details, spelling=answer.spelling + details)

    return [answer and apart(answer) for answer in answers]


def _spelled(answers: Sequence[Statement | None]) -> _Column:
    """Spell the answers to one question as most models spell them there.

    Other questions have no say: ``CO`` and ``Co`` can answer different ones.  Nor has the last of
    ``answers``, which is the true one.
    """
    counts = Counter(answer[:2] for answer in filter(None, answers[:-1]))
    usual: dict[str, str] = {}
    # The order of the models must not choose among equally frequent spellings.
    for key, spelling in sorted(counts, key=lambda one: (-counts[one], one[1].isupper(), one[1])):
        usual.setdefault(key, spelling)
    return [usual.get(answer.key, answer.spelling) if answer else None for answer in answers]
