"""Read the answer that one text states: a letter, yes or no, a number, a formula or a phrase.

A text is read by itself, so that no model can change how another is understood.  Its last
conclusion counts.  In doubt there is no answer.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Literal, NamedTuple

from poqi_ensembles.kinds.texts.conclusions import (
    CUT,
    END_OF_SENTENCE,
    EXCLAMATION,
    LONGEST_ANSWER,
    NEGATION,
    Conclusion,
    conclusions,
    first_sentence,
    plain_text,
    shortened,
    without_latex,
    without_questions,
)
from poqi_ensembles.kinds.texts.formulas import formula_key

type TextType = Literal["letter", "yes-no", "number", "formula"]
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
    r",? (?:because|since|where)\b|, (?:which|as|so)\b| \((?=[A-Za-z]{2})(?!(?:or|and) \W?\d|mod )"
    r"|</|\]\]"
)

_LEAD_IN = re.compile(
    r"^(?:(?:so|thus|hence|therefore),? )?(?:i (?:think|believe|guess|would say) (?:that )?)?"
    r"(?:(?:it|that|this)(?:'s| is| was| would be) )?",
    re.I,
)

_GREETING = re.compile(r"^(?:sure|certainly|of course|okay)[!,.]\s", re.I)

_AFTER_VARIABLE = (
    r"[^\w\"'$#.\N{EURO SIGN}\N{POUND SIGN}]|(?-i:[a-z])(?:$|[ (_^])|(?:squared|cubed)$"
    r"|(?:and|or|to|is|in|if|equals|divided) "
    r"|(?:plus|minus|times|over|mod|choose|sin|cos|tan|log|ln)[ (](?:\d|[a-z]\b)"
)
"""What follows ``a`` as a variable, and never as an article: ``a - 1``, ``a b`` or ``a mod 3``."""

_ARTICLE = re.compile(rf"^(?:a (?!{_AFTER_VARIABLE})|an |the )(?=.)", re.I)

_LETTER = re.compile(
    r"(?:(?i:option|choice|letter):? )?"
    r"(?:[(\[](?P<enclosed>[A-Za-z])(?:[)\]]|$)(?![-+*/^(\w])|(?P<alone>[A-J]|[A-Za-z](?!!))[.!)}\]]*$"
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
    r"quarters of|(?!mon|len|pa|bir|dea|mou)\w+ths|a?bc|a[bc]|[xyz]{2,3}|pq|uv|alpha|beta|theta|"
    r"sqrt|sin|cos|tan|ln)\b)(?:[a-z][a-z'/]+|[mgs]\b|a(?= ))(?:\^[23])?){0,6}"
)
"""Words after a number that do not change it, such as "dollars a day", but unlike ``xy``."""

_CALCULATION = re.compile(
    r"(?:[a-zA-Z] ?= ?)*(?:(?:[-+*/\d.$() ]|,(?=\d{3})|(?<=[\d) ])x(?= ?[\d($]))*=)*"
    r"(?P<result>[^=]+)"
)
"""Steps that lead to a result, as in ``n = 3 x 4 = 12``; not an equation such as ``2x = 12``."""

_NO_CALCULATION = re.compile(
    r"=[^=]*(?:\b(?:or|and)\b|[,;]) [a-z](?:_?\d)? ?="
    r"|(?:\d[a-z]|\b[xyz](?:\^\d)? ?[-+] ?\d+) ?=[^=]*$"
)
"""Several solutions, or an equation, of which the last number alone is not the answer."""

_NUMBER_WORD = re.compile(
    r"(?:\b(?P<before>\w+) )?\b(?:no|none|zero|one|two|three|four|five|six|seven|eight|nine|ten"
    r"|eleven|twelve|(?:thir|four|fif|six|seven|eigh|nine)teen"
    r"|(?:twen|thir|for|fif|six|seven|eigh|nine)ty(?:-\w+)?)\b(?!-)",
    re.I,
)

_BEFORE_GIVEN = re.compile(
    r"the|these|those|all|each|every|first|last|next|other|his|her|its|their|in|for|after|over"
    r"|during|from|with|on|to|by|per",
    re.I,
)
"""Word after which a number describes the task, as in "the two trains" and "in three weeks"."""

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

_MATH = re.compile(
    r"[\\^=+*/<>\N{SQUARE ROOT}\N{GREEK SMALL LETTER PI}]|\d ?[-,]|-\w|^\d+ ?[a-z]$"
    r"|[\w)] ?- ?[\w(]|^[^']*(?:[\d)]|\b[a-zK-Z])!"
)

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
    return _last_conclusion(said, text_type)


def _last_conclusion(said: list[Conclusion], text_type: TextType | None) -> Statement | None:
    """Read the last conclusion that is not a remark; ``said`` begins with the last one."""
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
    text = re.sub(f"{EXCLAMATION}$", "", text.strip(" ,;:?").rstrip(" .,;:?"))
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
    text = _bare(re.sub(r"(?<=\d) \((\w+)\)", _unit_in_brackets, text))
    if not re.search(r"(?<![\d$.,])\d+!+$", text):  # Only a whole number can have a factorial.
        text = text.rstrip("!")
    variable = re.findall(r"^([a-zA-Z]) ?=", text)
    if "=" in text and (calculation := _CALCULATION.fullmatch(text)):
        text = calculation["result"].strip()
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
    details = ["\N{DEGREE SIGN}"] if "\\circ" in formula else []
    if formula.endswith("%"):
        details.append("%")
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
    prose = _Prose(text, sentences)
    first = _answer_at_start(prose, text_type)
    last = _answer_at_end(prose, text_type)
    if first and _yes_or_no(prose.start):
        return _yes_or_no(_LEAD_IN.sub("", text))  # None if a later sentence takes it back.
    if first and last and first.key != last.key:
        return None
    return first or last or _answer_in_sentence(prose, text_type)


class _Prose:
    """Text without a conclusion.

    Attributes:
        start: its first sentence, without words such as "I think it is".
        end: its last sentence; empty if that is too long for an answer.
        is_list: True if it begins with a numbered list.
    """

    def __init__(self, text: str, sentences: list[str]) -> None:
        self.text = text
        self.sentences = sentences
        self.is_one_sentence = len(sentences) == 1
        self.start = _LEAD_IN.sub("", without_latex(shortened(sentences[0])))
        self.end = without_latex(sentences[-1]) if len(sentences[-1]) <= LONGEST_ANSWER else ""
        has_two_items = re.search(r"^\(?[1Aa][.):] (?s:.*)\s\(?[2Bb][.):] ", text) is not None
        has_long_item = text.startswith(("1. ", "1) ")) and len(text) > LONGEST_ANSWER
        self.is_list = has_two_items or has_long_item


def _answer_at_start(prose: _Prose, text_type: TextType | None) -> Statement | None:
    # Neither the number that begins a list nor the first step of a calculation is the answer.
    is_step = not prose.is_one_sentence and "=" in prose.start
    return None if prose.is_list or is_step else _typed(prose.start, text_type)


def _answer_at_end(prose: _Prose, text_type: TextType | None) -> Statement | None:
    end = prose.end
    if prose.is_one_sentence or len(end.split()) > _FEW_WORDS:
        return None
    is_cut_off = re.search(r"^\W*[-+=]|[-+*/=({]$", end) or end.count("{") != end.count("}")
    is_row_or_item = "&" in end or (prose.is_list and not end.isalnum())
    return None if is_cut_off or is_row_or_item else _typed(_LEAD_IN.sub("", end), text_type)


def _answer_in_sentence(prose: _Prose, text_type: TextType | None) -> Statement | None:
    """Read a letter or a number inside the last sentence, or else what the first one says."""
    # In a longer text, "cannot" is usually a step of the argument.
    if _REFUSAL.search(prose.text if len(prose.sentences) < 3 else prose.end):
        return None
    if text_type == "letter" or (text_type is None and _NAMED_LETTER.match(prose.end)):
        return _named_letter(prose.end)
    wants_number = text_type == "number" or (text_type is None and _ends_with_result(prose))
    is_finished = prose.is_one_sentence or prose.end.endswith((".", "!"))
    if wants_number and is_finished and (found := _only_number(prose.end)):
        return found
    return _first_words(prose, text_type)


def _ends_with_result(prose: _Prose) -> bool:
    """Return whether the last sentence follows a calculation, or begins like "Therefore"."""
    earlier = prose.text[: -len(prose.sentences[-1])]
    is_worked = not prose.is_one_sentence and any(map(str.isdigit, earlier))
    return is_worked or _THEREFORE.match(prose.end) is not None


def _first_words(prose: _Prose, text_type: TextType | None) -> Statement | None:
    """Read the only sentence of a text, or the few words with which it begins."""
    start, opening = prose.start, prose.sentences[0]
    is_short = len(_bare(start).split()) <= _FEW_WORDS
    is_answer = is_short and not prose.is_list and not _OPENING.match(start)
    if CUT in shortened(opening) or not (prose.is_one_sentence or is_answer):
        return None
    for part in _subject_or_complement(start):
        if not part:
            return None
        if found := _typed(part, text_type):
            return found
        start = part
    if text_type or opening.endswith(":"):
        return None
    # The first words of an essay are its title, and those of a list or a program only a part.
    is_brief = len(prose.text) <= LONGEST_ANSWER and prose.text.endswith((".", "!"))
    return _phrase(start) if prose.is_one_sentence or is_brief else None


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
    sentence = re.sub(r"<<[^<>]*>>", "", sentence)
    if _NO_CALCULATION.search(sentence):
        return None
    _, is_calculated, sentence = sentence.rpartition("=")
    numbers = [*_NUMBER.finditer(sentence)]
    if len(numbers) != 1 or re.search(r"\bnot\b|n't|\\", sentence):
        return None
    # In "three bars are below 6", the digits only repeat the question.
    if not is_calculated and _spells_a_number(sentence):
        return None
    (found,) = numbers
    before, after = sentence[: found.start("digits")], sentence[found.end() :]
    # The number can be part of a name, a term or a comparison.
    if re.search(r"\w-?$|\w [A-Z]\w* $|\bthan \W?$|[\xb1^\N{SQUARE ROOT}] ?$", before):
        return None
    if re.match(r"\w|-\w| [ap]m\b| [ixyz]\b", after) or (
        after[:1] == "!" and not found["currency"]
    ):
        return None
    # Of the rest of a sentence, only a unit or the name of what is counted belongs to the number.
    unit = _words_after(found)[:1]
    is_unit = found["currency"] or re.match(r" [a-z]{2,}s\b", after) or {*unit} & _MEASURES.keys()
    return _statement_of(found, unit if is_unit else [])


def _spells_a_number(sentence: str) -> bool:
    """Return whether a sentence has a number in words that could be its answer."""
    words = _NUMBER_WORD.finditer(sentence)
    return any(not _BEFORE_GIVEN.fullmatch(word["before"] or "") for word in words)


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
    elif f"{subject}:" in sentence or (_number(complement) and not _spells_a_number(subject)):
        yield complement
