"""Extract the answer from free text when the user lists no possible answers.

One model's short answer helps to read another model's longer text.  If one model writes just
"Paris" and another writes "The capital is Paris.", both answers are read as "paris".
"""

import re
from collections import Counter, defaultdict
from collections.abc import Container, Hashable, Sequence

from poqi.answers.accepted_types import GivenAnswers, as_cells
from poqi.answers.refusals_and_thoughts import REFUSAL, without_thoughts
from poqi.answers.texts_with_options import (
    AROUND,
    NEGATION,
    ChosenOptions,
    plain_text,
    texts_of,
)

_CONCLUSION = re.compile(
    r"\b(?:answer|option|choice|result|solution)(?:'s| is| was| would be|:)[\s:]*|\\boxed\{"
)
"""Phrases that introduce the final answer, such as "the answer is"."""

_INTRODUCTION = re.compile(
    r"^(?:(?:so|thus|hence|therefore),? )?(?:i (?:think|believe|guess|would say) (?:that )?)?"
    r"(?:it|that|this)(?:'s| is| was| would be) "
)
"""Lead-in that is stripped from an answer, such as "I think it is"."""

_ARTICLE = re.compile(r"^(?:an?|the) (?=.)")
"""Leading article, which is ignored when answers are compared."""

_THOUSANDS = re.compile(r"(?<=\d),(?=\d{3}(?!\d))")
"""Thousands separator, as in "1,000", which is ignored when answers are compared."""

_BEFORE = re.compile(r"(?: (?:is|are|was|were)|'s|(?<=[a-z]):| =) (?:an? |the )?")
"""Words and symbols that can precede the answer in a sentence, such as "is" or "="."""

_AFTER = re.compile(
    r"(?<=\w{4})\.(?=\s)|[;!?](?=\s)|\n| \(| (?:is|are|was|were|because)\b(?! not\b)"
    r"|(?<=^yes)[,.]|(?<=^no)[,.](?! \d)"
)
"""Words and symbols that can follow the answer in a sentence, such as "because" or ";".  A full
stop after a short word is excluded, as it may end an abbreviation such as "St."."""


def stated_answer(text: str) -> str:
    """Return the answer that a text states, in lower case; "" if the model refuses to answer.

    Example:
        >>> stated_answer("I think it is **Paris**.")
        'paris'
    """
    text = _THOUSANDS.sub("", plain_text(without_thoughts(text)))
    *_, last = None, *_CONCLUSION.finditer(text)
    if last is not None and text[last.end() :].strip(AROUND):
        if NEGATION.search(text[: last.start()]):
            return ""
        text = re.split(r"[\n}]", text[last.end() :].strip())[0]
    text = text.strip(AROUND)
    if REFUSAL.search(text):
        return ""
    return _ARTICLE.sub("", _INTRODUCTION.sub("", text)).strip(AROUND)


def _shorter(text: str, answers: Container[str]) -> str | None:
    """Find one of the known ``answers`` at the start or end of a longer text.

    Any lead-in, such as "I think it is", must have been stripped already.

    Returns:
        The answer found; None if there is none; "" if the text names several or negates one.
    """
    named = {text[: after.start()] for after in _AFTER.finditer(text)}
    for before in _BEFORE.finditer(text):
        end = text[before.end() :]
        if end in answers and NEGATION.search(text[: before.end()]):
            return ""
        named.add(end)
    found = [part for part in named if part in answers]
    return None if not found else found[0] if len(found) == 1 else ""


def read_free_texts(given: GivenAnswers, questions: Sequence[Hashable] = ()) -> ChosenOptions:
    """Replace each text by the answer that it states, with one common spelling per answer.

    ``questions`` supplies the question names if the models' tables lack them.

    Raises:
        ValueError: a model has several columns, or models answer different numbers of questions.
    """
    found = texts_of(given, questions)
    stated = {name: [*map(stated_answer, texts)] for name, texts in found.nodes.items()}
    spellings: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for name, answers in stated.items():
        for text, answer in zip(found.nodes[name], answers, strict=True):
            if answer:
                at = text.casefold().find(answer)
                spellings[answer][text[at : at + len(answer)] if at >= 0 else answer] += 1
    chosen: dict[str, list[str | None]] = {name: [] for name in stated}
    for given_answers in zip(*stated.values(), strict=True):
        for name, answer in zip(stated, given_answers, strict=True):
            key = _shorter(answer, {*given_answers} - {""})
            if key is None:  # Fall back on the answers given to other questions.
                key = _shorter(answer, spellings) or answer
            chosen[name].append(spellings[key].most_common(1)[0][0] if key else None)
    names = dict.fromkeys(answer for answers in chosen.values() for answer in answers if answer)
    nodes = {name: as_cells(answers) for name, answers in chosen.items()}
    return ChosenOptions(GivenAnswers(nodes, given.are_named), tuple(names), found.questions)
