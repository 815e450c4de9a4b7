"""Read the answer that one text states: a letter, yes or no, a number, a formula or a phrase.

A text is read by itself, so that no model can change how another is understood.  Its last
conclusion counts.  In doubt there is no answer.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Literal, NamedTuple, TypeAlias

from poqi_runner.kinds.texts.conclusions import (
    CUT,
    END_OF_SENTENCE,
    LONGEST_ANSWER,
    NEGATION,
    conclusions,
    first_sentence,
    plain_text,
    without_latex,
    without_questions,
)
from poqi_runner.kinds.texts.formulas import formula_key

TextType: TypeAlias = Literal["letter", "yes-no", "number", "formula"]
"""What the texts are expected to state."""


class Statement(NamedTuple):
    """Answer that a text states.

    Attributes:
        key: equal for answers that mean the same, such as ``0.5`` and ``1/2``.
        spelling: the answer as the model wrote it.
        is_phrase: True if the answer has none of the types of :data:`TextType`.
        details: words that are not part of the key, but can tell two answers apart: the unit in
            ``5 km``, the variable in ``x = 5``, or the state in ``Paris (Texas)``.
    """

    key: str
    spelling: str
    is_phrase: bool = False
    details: tuple[str, ...] = ()


_FEW_WORDS = 5
"""Number of words up to which the start of a longer text can be its answer."""

NO_ANSWER = re.compile(
    r"\b(?:can ?not|can't|could not|couldn't|unable|don't know|do not know|not sure|no idea|refuse|"
    r"not able|won't|impossible to)\b",
    re.I,
)
"""Phrases with which a language model refuses to answer."""

_OWN_REFUSAL = re.compile(rf"\bi(?:'m| am)? {NO_ANSWER.pattern}|\bas an ai\b|^error: ", re.I)

_REFUSAL = re.compile(
    rf"{NO_ANSWER.pattern}|{_OWN_REFUSAL.pattern}|^i(?:'m| am) sorry\b|^(?:n/a|unknown)\W*$", re.I
)

_EXPLANATION = re.compile(
    r",? (?:because|since|where)\b|, (?:which|as|so)\b| \((?=[A-Za-z]{2})|</|\]\]"
)

_LEAD_IN = re.compile(
    r"^(?:(?:so|thus|hence|therefore),? )?(?:i (?:think|believe|guess|would say) (?:that )?)?"
    r"(?:(?:it|that|this)(?:'s| is| was| would be) )?",
    re.I,
)

_GREETING = re.compile(r"^(?:sure|certainly|of course|okay)[!,.]\s", re.I)

_ARTICLE = re.compile(r"^(?:an?|the) (?=.)", re.I)

_LETTER = re.compile(
    r"(?:(?i:option|choice|letter):? )?"
    r"(?:[(\[](?P<enclosed>[A-Za-z])(?:[)\]]|$)(?![-+*/^(\w])|(?P<alone>[A-Za-z])[.!)}\]]*$"
    r"|(?P<first>[A-Z])(?=[):,;<\]]|\.(?! ?[A-Z]\.|\w)| [-(] ?\w\w| (?:because|since|as|is)\b))"
)

_ANOTHER_LETTER = re.compile(r"[ ).]*(?:,|/|&|,? ?(?:or|and)) ?(?:option )?\(?[A-Z]\b(?! [a-z]|')")

_SEVERAL_LETTERS = re.compile(rf"\(?[A-J]{_ANOTHER_LETTER.pattern}")

_NAMED_LETTER = re.compile(
    r"(?<![\w)])\(([A-Z])\)|\b(?i:option|choice|answer|choose|pick|select|go with) ([A-Z])\b(?!')"
    r"|(?<=[a-z][:,] )([A-Z])\.?$|^([A-Z]) is (?:the )?(?:correct|right|best)\b"
)

_YES_OR_NO = re.compile(r"(yes|no|true|false)(?=$|[,;:!)}<\]]|\.(?! ?\d)| [-(]| because\b)", re.I)

_DIGITS = r"(?:\d{1,3}(?:,\d{3})+(?!\d)|\d+)(?:\.\d+)?|\.\d+"

_NUMBER = re.compile(
    r"(?P<sign>[-+]?)(?P<currency>[$\N{EURO SIGN}\N{POUND SIGN}]?) ?"
    rf"(?P<digits>-?(?:{_DIGITS}))"
    r"(?P<rest>[eE][-+]?\d{1,3}|(?: \d+)?/\d+)?(?: (?P<scale>thousand|million|billion|trillion))?"
)

_POWERS_OF_TEN = {"thousand": 3, "million": 6, "billion": 9, "trillion": 12}

_UNIT = re.compile(
    r"(?: ?(?:%|\N{DEGREE SIGN}[CF]?))?(?: (?!(?:or|and|to|than|not|am|pm|pi|squared|cubed|plus|"
    r"minus|below|root|factorial|hundred|dozen|lakhs?|crores?|[mb]n|\w+illions?|halves|thirds|"
    r"quarters of|(?!mon|len|pa|bir|dea|mou)\w+ths)\b)(?:[a-z][a-z'/]+|[amgs]\b)(?:\^[23])?){0,6}"
)
"""Words after a number that do not change it, such as "dollars a day"."""

_MEASURES = {
    spelling: spellings.split()[0]
    for spellings in [
        "% percent",
        "° degree",
        "cent",
        "dollar $ usd",
        "euro \N{EURO SIGN}",
        "mm millimeter millimetre",
        "cm centimeter centimetre",
        "m meter metre",
        "km kilometer kilometre",
        "inch inches",
        "ft foot feet",
        "yard",
        "mile",
        "mg milligram",
        "g gram",
        "kg kilogram",
        "oz ounce",
        "pound lb \N{POUND SIGN}",
        "ton",
        "ml milliliter millilitre",
        "liter litre",
        "gallon",
        "ms millisecond",
        "s sec second",
        "min minute",
        "hr hour",
        "day",
        "week",
        "month",
        "year",
    ]
    for spelling in spellings.split()
}
"""Spelling of a common unit of measurement, without a plural's s -> the unit."""

_FILLERS = frozenset({"a", "an", "the", "per", "each", "every", "in", "of", "total", "altogether"})
"""Words after a number that do not tell it from another."""

_MATH = re.compile(r"[\\^=+*/<>\N{SQUARE ROOT}\N{GREEK SMALL LETTER PI}]|\d ?[-,]|-\w|^\d+[a-z]$")

_WORD = re.compile(r"(?<![\\a-zA-Z])(?!sqrt|sin\b|cos\b|tan\b|exp\b)[a-zA-Z]{3}")

_OPENING = re.compile(r"(?:let|we|i|first|to|step|sure|okay|ok|well|here|given|hmm)\b|.*\d", re.I)
"""Start of a longer text that is not yet its answer."""

_THEREFORE = re.compile(r"(?:so|thus|hence|therefore|in total|there (?:are|is|were))\b", re.I)


def read_text(text: str, text_type: TextType | None = None) -> Statement | None:
    r"""Return the answer that a text states; None if it refuses, or if the answer is in doubt.

    Without ``text_type``, the form of the answer decides its type.

    Example:
        >>> read_text("Six bags of 4 make 24.\n#### 24").spelling
        '24'
        >>> read_text("I think it is **Paris**.").spelling
        'Paris'
    """
    text = plain_text(text)
    said = conclusions(text)
    if not said:
        return _without_conclusion(without_questions(_GREETING.sub("", text)), text_type)
    if len({one.key for one in (_letter(part.text) for part in said) if one}) > 2:
        return None  # The text answers several questions.
    last, denied = None, set()
    for conclusion, is_in_passing in said:
        if conclusion.startswith("not ") and (found := _typed(conclusion[4:], text_type)):
            denied.add(found.key)
            continue
        if not conclusion or re.match(r"(?i)not\b|none of\b|either\b", conclusion):
            break
        if found := _typed(conclusion, text_type):
            return None if found.key in denied else found
        if _REFUSAL.search(first_sentence(conclusion)) or _SEVERAL_LETTERS.match(conclusion):
            break
        if text_type == "letter" and _NAMED_LETTER.search(conclusion):
            return _named_letter(conclusion)
        last = last or (CUT if is_in_passing else conclusion)
        # Only a remark, such as "the answer is plausible", leaves an earlier conclusion standing.
        if not conclusion[0].islower():
            break
    return _phrase(last) if last and text_type is None else None


def is_refusal(text: str) -> bool:
    """Return whether a text declines to answer, as in "I cannot help with that"."""
    return _REFUSAL.search(plain_text(text)) is not None and read_text(text) is None


def _bare(text: str) -> str:
    """Return the first sentence of a text without explanation and surrounding punctuation."""
    text = _EXPLANATION.split(first_sentence(text), maxsplit=1)[0]
    text = re.sub(r"(?<![\d)])!+$", "", text.strip(" ,;:?").rstrip(" .,;:?"))
    return text.strip()


def _typed(text: str, text_type: TextType | None) -> Statement | None:
    """Read the answer at the start of a text, as ``text_type`` or as the first type that fits."""
    if text_type is not None:
        return _READERS[text_type](text)
    if re.match(r"[A-Z]\. [a-z]|[K-Z]\. |[A-Z] is ", text):  # As in E. coli.
        return None
    return _letter(text) or _yes_or_no(text) or _number(text) or _formula(text)


def _letter(text: str) -> Statement | None:
    found = _LETTER.match(text)
    if found is None or _ANOTHER_LETTER.match(text, found.end()):
        return None
    letter = found["enclosed"] or found["alone"] or found["first"]
    return Statement(letter.casefold(), letter)


def _yes_or_no(text: str) -> Statement | None:
    words = [
        found[1]
        for clause in re.split(r"[,.;:!] |\n", text.lstrip("(["))
        if (found := _YES_OR_NO.match(clause))
    ]
    is_clear = len({word.casefold() in ("yes", "true") for word in words}) == 1
    if not is_clear or not _YES_OR_NO.match(text.lstrip("([")):
        return None
    return Statement(words[0].casefold(), words[0])


def _number(text: str) -> Statement | None:
    """Read a number, with a currency or unit, or as the result of a calculation."""
    text = _bare(re.sub(r"(?<=\d) \((\w+)\)", _unit_in_brackets, text)).rstrip("!")
    variable = re.findall(r"^([a-zA-Z]) ?=", text)
    if re.fullmatch(r"(?:[a-zA-Z] ?=|[-+*/x\d.,$() ]*=)+[^=]+", text):
        text = text.rpartition("=")[2].strip()
    text = re.sub(r"^(?:about|approximately|exactly) |^\(([^(),]+)\)$", r"\1", text)
    found = _NUMBER.match(text)
    if found is None or not _UNIT.fullmatch(text, found.end()):
        return None
    return _statement_of(found, [*_words_after(found), *(f"for {name}" for name in variable)])


def _unit_in_brackets(aside: re.Match[str]) -> str:
    """Drop the brackets in ``5 (km)``, but not those around a remark."""
    return f" {aside[1]}" if {aside[1], aside[1].removesuffix("s")} & _MEASURES.keys() else aside[0]


def _words_after(number: re.Match[str]) -> list[str]:
    """Return the currency of a match of ``_NUMBER`` and the words after it, spelled alike."""
    words = re.findall(r"[%\N{DEGREE SIGN}]|[^\W\d]+(?:\^\d)?", number.string[number.end() :])
    singular = (
        word if word in _MEASURES else re.sub(r"(?<=\w[^s])s$", "", word)
        for word in (*number["currency"], *words)
        if word not in _FILLERS
    )
    return [*dict.fromkeys(_MEASURES.get(word, word) for word in singular)]


def _statement_of(number: re.Match[str], details: list[str]) -> Statement:
    """Convert a match of ``_NUMBER`` to a statement."""
    digits = number["sign"].strip("+") + number["digits"].replace(",", "") + (number["rest"] or "")
    formula = re.sub("[eE](.+)", r"*10^(\1)", digits)
    if scale := number["scale"]:
        digits, formula = f"{digits} {scale}", f"({formula})*10^{_POWERS_OF_TEN[scale]}"
    return Statement(formula_key(formula), digits, details=tuple(details))


def _formula(text: str) -> Statement | None:
    formula = _bare(text)
    if not _MATH.search(formula) or _WORD.search(re.sub(r"\\(?:begin|end)\{\w+\}", "", formula)):
        return None
    if CUT in formula:
        return None
    details = ["\N{DEGREE SIGN}"] * ("\\circ" in formula) + ["%"] * formula.endswith("%")
    # A=B compares two things, and does not give A a value.
    if solved := re.fullmatch(r"([a-zA-Z]) ?= ?(?![A-Z]$)([^=]+)", formula):
        formula, details = solved[2], [*details, f"for {solved[1]}"]
    return Statement(formula_key(formula), formula, details=tuple(details))


_READERS: Mapping[TextType, Callable[[str], Statement | None]] = {
    "letter": _letter,
    "yes-no": _yes_or_no,
    "number": _number,
    "formula": lambda text: _number(text) or _formula(text) or _letter(text),
}
"""Type -> function that reads an answer of this type at the start of a text."""

TEXT_TYPES = tuple(_READERS)
"""The values of :data:`TextType`."""


def _phrase(text: str) -> Statement | None:
    """Read a few words as they are, without a leading article."""
    words = _ARTICLE.sub("", re.sub(r"^[(\['{](.+)[)\]'}]$", r"\1", _bare(text)))
    spelling = f"{words}." if re.search(r"\.[A-Z]$", words) else words  # As in U.S.
    if not words or CUT in words:
        return None
    aside = re.search(r" \(([^()]+)\)", first_sentence(text).partition(words)[2])
    details = tuple(re.findall(r"\w+", aside[1].casefold())) if aside else ()
    if len(words) == 2 and not words.islower():  # Co is a metal, and CO a gas.
        details = (f"as {words}", *details)
    return Statement(words.casefold(), spelling, is_phrase=True, details=details)


def _without_conclusion(text: str, text_type: TextType | None) -> Statement | None:
    """Read a text that does not mark its answer: it must begin or end with it."""
    sentences = [one for one in END_OF_SENTENCE.split(text) if one.strip(" .")]
    if not sentences or _OWN_REFUSAL.search(text):
        return None
    opening = sentences[0][:LONGEST_ANSWER] + CUT * (len(sentences[0]) > LONGEST_ANSWER)
    start = _LEAD_IN.sub("", without_latex(opening))
    end = without_latex(sentences[-1]) if len(sentences[-1]) <= LONGEST_ANSWER else ""
    # Neither the number that begins a list nor the first step of a calculation is the answer.
    is_list = re.search(r"^\(?[1Aa][.):] (?s:.*)\s\(?[2Bb][.):] ", text) is not None
    is_list |= text.startswith(("1. ", "1) ")) and len(text) > LONGEST_ANSWER
    is_step = len(sentences) > 1 and "=" in start
    first = None if is_list or is_step else _typed(start, text_type)
    last = None if len(sentences) == 1 else _typed(_LEAD_IN.sub("", end), text_type)
    is_cut_off = re.search(r"^\W*[-+=]|[-+*/=({]$", end) or end.count("{") != end.count("}")
    if len(end.split()) > _FEW_WORDS or is_cut_off or "&" in end or (is_list and not end.isalnum()):
        last = None
    if first and _yes_or_no(start):
        return _yes_or_no(_LEAD_IN.sub("", text))  # None if a later sentence takes it back.
    if first or last:
        return None if first and last and first.key != last.key else first or last
    if _REFUSAL.search(text if len(sentences) < 3 else end):
        return None
    if text_type == "letter" or (text_type is None and _NAMED_LETTER.match(end)):
        return _named_letter(end)
    is_worked = len(sentences) > 1 and any(map(str.isdigit, text[: -len(sentences[-1])]))
    if text_type == "number" or (text_type is None and (is_worked or _THEREFORE.match(end))):
        is_finished = len(sentences) == 1 or end.endswith((".", "!"))
        if is_finished and (found := _only_number(end)):
            return found
    is_short = len(_bare(start).split()) <= _FEW_WORDS and not (is_list or _OPENING.match(start))
    if CUT in opening or not (len(sentences) == 1 or is_short):
        return None
    for part in _subject_or_complement(start):
        if not part:
            return None
        if found := _typed(part, text_type):
            return found
        start = part
    # The first words of an essay are its title, and those of a list or a program only a part.
    is_all = len(sentences) == 1 or (len(text) <= LONGEST_ANSWER and text.endswith((".", "!")))
    return _phrase(start) if is_all and not (text_type or sentences[0].endswith(":")) else None


def _named_letter(sentence: str) -> Statement | None:
    """Read the one letter that a sentence names, as in "I would pick (B)"."""
    sentence = sentence.partition(" because ")[0]
    named = [*_NAMED_LETTER.finditer(sentence)]
    letters = {"".join(found.groups("")) for found in named}
    if len(letters) != 1 or re.search(r"(?i)\b(?:not|incorrect|wrong|false)\b|n't", sentence):
        return None
    return None if _ANOTHER_LETTER.match(sentence, named[-1].end()) else _letter(letters.pop())


def _only_number(sentence: str) -> Statement | None:
    """Read the one number in a sentence, after the last equals sign if there is one."""
    sentence = re.sub(r"<<[^<>]*>>", "", sentence).rpartition("=")[2]
    numbers = [*_NUMBER.finditer(sentence)]
    if len(numbers) != 1 or re.search(r"\bnot\b|n't|\\", sentence):
        return None
    (found,) = numbers
    before, after = sentence[: found.start("digits")], sentence[found.end() :]
    is_part = re.search(r"\w-?$|\w [A-Z]\w* $", before) or re.match(r"\w|-\w| [ap]m\b", after)
    # Of the rest of a sentence, only a unit or the name of what is counted belongs to the number.
    unit = _words_after(found)[:1]
    is_unit = found["currency"] or re.match(r" [a-z]{2,}s\b", after) or {*unit} & _MEASURES.keys()
    return None if is_part else _statement_of(found, unit if is_unit else [])


def _subject_or_complement(sentence: str) -> Iterator[str]:
    """Yield "Paris" for "The capital is Paris" and "Paris is the capital"; "" if it is denied."""
    sides = re.split(r"(?: (?:is|are|was|were)|(?<=\bit)'s|(?<=[a-z]):) ", _bare(sentence))
    if len(sides) != 2:
        return
    subject, complement = sides
    if NEGATION.search(f"{subject[-60:]} ") or re.match(r"not\b", complement):
        yield ""
    elif re.match(r"(?:The|Its|His|Her|Their) [a-z]|(?:the|its) ", subject):
        yield complement
    elif re.match(r"(?:the|an?|its) [a-z]", complement):
        yield subject
    elif f"{subject}:" in sentence or _number(complement):
        yield complement
