"""Turn the texts of language models into votes, with one class for each distinct answer."""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import NamedTuple, TypeAlias, cast

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.answers.model import MatchedAnswers, check_names, check_shapes
from poqi_runner.answers.options import match_option
from poqi_runner.answers.statements import TEXT_TYPES, Statement, TextType, read_text
from poqi_runner.answers.votes import NodeAnswers
from poqi_runner.errors import setting
from poqi_runner.formats.coded import text_of

Options: TypeAlias = Sequence[str] | Sequence[Sequence[str]] | Mapping[Hashable, Sequence[str]]
"""Possible answers: one list shared by all questions, or one list per question (in question order,
or in a dict keyed by question name)."""

Match: TypeAlias = Callable[[str, Sequence[str]], str | None]
"""Function ``(text, options)`` that returns the option named in the text, or None."""

_Column: TypeAlias = list[str | None]
"""The answer for each question, or None."""


class TextVotes(NamedTuple):
    """Votes that texts state, and the true answers in the spelling of their classes."""

    answers: NodeAnswers
    truth: _Column


def read_texts(
    matched: MatchedAnswers,
    options: Options = (),
    match: Match = match_option,
    text_type: TextType | None = None,
    truth: Iterable[Hashable] = (),
) -> TextVotes:
    """Read the answer that each text states; a model abstains where that is in doubt.

    Args:
        matched: each model's text for each question, or None.
        options: the possible answers; empty if any answer is possible.
        match: finds the option in a text.
        text_type: what the texts state if there are no options; None to go by their form.
        truth: the true answer of each question, which is read like a model's text.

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
    warnings: tuple[str, ...] = ()
    check_names(matched.samples, len(texts[0]))
    if options:
        lists = _option_lists(options, matched.samples or range(len(texts[0])))
        chosen = cache(lambda text, among: text and match(text, [*among]))
        *read, true_read = ([*map(chosen, column, lists)] for column in (*texts, true))
        classes = tuple(dict.fromkeys(option for among in lists for option in among))
    else:
        state = cache(partial(read_text, text_type=text_type))
        stated = [[None if text is None else state(text) for text in own] for own in (*texts, true)]
        warnings = _about_units(stated[:-1], matched.samples)
        *read, true_read = _spelled(stated)
        classes = tuple(sorted({one for column in read for one in column if one is not None}))
    numbers: dict[str | None, int] = {None: ABSTAINS}
    numbers |= {name: number for number, name in enumerate(classes)}
    if unknown := {one for column in read for one in column} - {*numbers}:
        raise ValueError(f"match= has returned {unknown.pop()!r}, which is none of the options")
    given = [len(column) - column.count(None) for column in texts]
    unread = [one.count(None) - own.count(None) for one, own in zip(read, texts, strict=True)]
    warnings += tuple(
        f"{name} names none of the options in any of its answers"
        if options
        else f"no text of {name} states an answer; to compare whole texts, use "
        f"{setting('kind', 'votes')}"
        for name, total, count in zip(nodes, given, unread, strict=True)
        if count == total > 1  # Refusing a single question is not suspicious.
    )
    votes = np.array([[numbers[one] for one in column] for column in read], dtype=np.int64)
    return TextVotes(
        NodeAnswers(votes, (*nodes,), classes, matched.samples, warnings, unreadable=sum(unread)),
        [one or text for one, text in zip(true_read, true, strict=True)],
    )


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
        raise ValueError(f"there are {len(questions)} questions, but options for {len(options)}")
    return [*map(tuple, options)]


def _about_units(
    stated: Sequence[Sequence[Statement | None]], questions: Sequence[Hashable]
) -> tuple[str, ...]:
    """Return a warning if models give one number in different units, which counts as agreement."""
    # Comparing the units as well would part "5 hours" from "5", which is far more common.
    clashes: dict[int, str] = {}
    for row, answers in enumerate(zip(*stated, strict=True)):
        first: dict[str, Statement] = {}
        for one in answers:
            if one and one.unit and (other := first.setdefault(one.key, one)).unit != one.unit:
                clashes[row] = f"{other.spelling} {other.unit} and {one.spelling} {one.unit}"
    if not clashes:
        return ()
    row = min(clashes)
    return (
        f"units are not compared, so different answers count as equal in {len(clashes):,} of the "
        f"questions, such as {clashes[row]} in question {questions[row] if questions else row}; "
        "ask the models for one unit",
    )


def _spelled(stated: Sequence[Sequence[Statement | None]]) -> list[_Column]:
    """Spell each stated answer as most models spell it."""
    spellings: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for column in stated:
        for one in filter(None, dict.fromkeys(column)):
            spellings[one.key][one.spelling] += 1
    # The order of the models must not choose among equally frequent spellings.
    usual = {
        key: min((-times, spelling.isupper(), spelling) for spelling, times in counts.items())[-1]
        for key, counts in spellings.items()
    }
    return [[None if one is None else usual[one.key] for one in column] for column in stated]
