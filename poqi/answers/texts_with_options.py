"""Match a language model's text against the user's list of possible answers.

:func:`match_option` handles one text.  Users can pass their own function instead.
"""

import re
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple, TypeAlias, cast
from unicodedata import east_asian_width, normalize
from warnings import warn

from poqi.answers.accepted_types import GivenAnswers, as_cells
from poqi.answers.matching_samples import check_shapes, matched_answers
from poqi.answers.refusals_and_thoughts import NO_ANSWER, without_thoughts
from poqi.answers.votes import answer_text
from poqi_runner.large_arrays import AnyArray

Options: TypeAlias = Sequence[str] | Sequence[Sequence[str]] | Mapping[Hashable, Sequence[str]]
"""Possible answers: one list shared by all questions, or one list per question (in question order,
or in a dict keyed by question name)."""

Match: TypeAlias = Callable[[str, Sequence[str]], str | None]
"""Function ``(text, options)`` that returns the option named in the text, or None."""

_CONCLUSION = re.compile(r"\b(?:answer|option|choice)(?: is| would be)?\b[\s:=]*|\\boxed\{")
"""Phrases that introduce the final answer, such as "the answer is"."""

NEGATION = re.compile(r"(?:\b(?:not|never|neither|nor|than|instead of)|n't)(?: [\w']+){0,3} $")
"""Negation that rules out the option after it, as in "it is not Paris".  The pattern is applied to
the text before the option."""

AROUND = " .,;:!?()[]{}"
"""Spaces and punctuation that are ignored before and after an answer."""

_SHORT = 2
"""Limit that decides whether an option is recognised only between punctuation marks.

Options with at most this many letters, such as ``A`` or ``no``, are also ordinary words.  So the
option ``A`` is found in "My answer: A.", but not in "It is a cat."
"""


def match_option(answer: str, options: Sequence[str]) -> str | None:
    """Return the option that a text names; None if it names several or none, or is a refusal.

    Case and punctuation are ignored.  The words after a phrase such as "the answer is" take
    precedence.

    Example:
        >>> match_option("The answer is Paris.", ["Paris", "Rome"])
        'Paris'
        >>> match_option("I cannot tell whether it is Paris.", ["Paris", "Rome"])
    """
    text = plain_text(without_thoughts(answer))
    for option in options:
        if text.strip(AROUND) == plain_text(option).strip(AROUND):
            return option
    *_, last = None, *_CONCLUSION.finditer(text)
    if last is not None and NEGATION.search(text[: last.start()]):
        return None
    conclusion = re.split(r"[.!?](?=\s|$)|[\n;]", _CONCLUSION.split(text)[-1])[0]
    for part in (conclusion, text):
        named, others = _named(part, options)
        if named:
            return named.pop() if len(named) == 1 and not NO_ANSWER.search(others) else None
    return None


def plain_text(text: str) -> str:
    """Convert a text to lower case, and strip quotation marks and Markdown markup."""
    text = normalize("NFKC", text).casefold().replace("\N{RIGHT SINGLE QUOTATION MARK}", "'")
    return re.sub(r"[^\S\n]+", " ", re.sub(r"[*_`\"#\u201c\u201d]", "", text)).strip()


def _named(text: str, options: Sequence[str]) -> tuple[set[str], str]:
    """Find the options that ``text`` mentions, and return ``(options found, masked text)``.

    A negated mention, such as "not Paris", does not count as found.  In the masked text, every
    mention, negated or not, is overwritten with NUL characters.
    """
    named = set()
    for option in sorted(options, key=len, reverse=True):  # Find "New York" before "York".
        word = plain_text(option).strip(AROUND)
        pattern = re.escape(word)
        if len(word) <= _SHORT and word.isascii() and word.isalpha():
            pattern = rf"(?:(?<=[.,;:!?(\n] )|(?<=[(\n])|^){pattern}(?=[.,;:!?)\n]|$| because\b)"
        elif east_asian_width(word[:1] or " ") not in "WF":  # Chinese has no spaces between words.
            pattern = rf"(?<![\w-])(?<!\d[.,]){pattern}(?![\w-]|[.,]\d)"
        spans = [found.span() for found in re.finditer(pattern, text)] if word else []
        if any(not NEGATION.search(text[:begin]) for begin, _ in spans):
            named.add(option)
        for begin, end in spans:
            text = text[:begin] + "\0" * (end - begin) + text[end:]
    return named, text


class ChosenOptions(NamedTuple):
    """Free-text answers of all models, reduced to the options that they name.

    Attributes:
        given: each model's option for each question, or None.
        options: all possible options.
        questions: the names of the questions; empty if they have none.
    """

    given: GivenAnswers
    options: tuple[str, ...]
    questions: Sequence[Hashable]


class Texts(NamedTuple):
    """Free-text answers of all models.

    Attributes:
        nodes: model name -> its text for each question, or "" for a missing answer.
        questions: the names of the questions; empty if they have none.
    """

    nodes: dict[str, list[str]]
    questions: Sequence[Hashable]


def texts_of(given: GivenAnswers, questions: Sequence[Hashable] = ()) -> Texts:
    """Convert the answers of all models to strings, aligned by question.

    ``questions`` supplies the question names if the models' tables lack them.

    Raises:
        ValueError: a model has several columns, or models answer different numbers of questions.
    """
    matched = matched_answers(given)
    if matched is None:
        raise ValueError("answers in free text need one column for each model")
    nodes: dict[str, AnyArray] = {
        name: node if node.ndim else node.reshape(1) for name, node in matched.nodes.items()
    }
    check_shapes(nodes)
    return Texts(
        {
            name: ["" if answer_text(cell) is None else str(cell) for cell in node.tolist()]
            for name, node in nodes.items()
        },
        matched.samples or questions,
    )


def choose_options(
    given: GivenAnswers,
    options: Options,
    match: Match = match_option,
    questions: Sequence[Hashable] = (),
) -> ChosenOptions:
    """Replace each text by the option that it names.

    ``questions`` supplies the question names if the models' tables lack them.

    Raises:
        ValueError: a model has several columns, or the number of option lists differs from the
            number of questions.
    """
    texts = texts_of(given, questions)
    questions, number = texts.questions, len(next(iter(texts.nodes.values())))
    if isinstance(options, Mapping):
        lists = [options[name] for name in questions or range(number)]
    elif all(isinstance(option, str) for option in options):
        lists = [cast("Sequence[str]", options)] * number
    else:
        lists = [*options]
    if len(lists) != number:
        raise ValueError(f"there are {number} questions, but options for {len(lists)}")
    known: dict[tuple[str, tuple[str, ...]], str | None] = {}

    def chosen(answer: str, among: Sequence[str]) -> str | None:
        """Return the option that a text names, caching the result."""
        asked = answer, tuple(among)
        if asked not in known:
            known[asked] = match(answer, among) if answer.strip() else None
        return known[asked]

    nodes = {name: as_cells([*map(chosen, held, lists)]) for name, held in texts.nodes.items()}
    silent = [name for name, node in nodes.items() if not any(map(bool, node.tolist()))]
    if silent and number > 1:  # Refusing a single question is not suspicious.
        warn(f"{silent[0]} names none of the options in any of its answers", stacklevel=4)
    return ChosenOptions(
        GivenAnswers(nodes, given.are_named),
        tuple(dict.fromkeys(option for among in lists for option in among)),
        questions,
    )
