"""Find where a text states its answer, if the user has not said where.

A *conclusion* is what follows a mark such as "the answer is".  A *verdict* is a judge's conclusion,
such as ``GRADE: C`` or ``[[A>B]]``; it beats the answers that the judge talks about.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import accumulate
from typing import NamedTuple
from unicodedata import normalize

from poqi_ensembles.kinds.texts.formulas import formula_key
from poqi_ensembles.reading.replies import objects_in, text_of_json, without_reasoning

LONGEST_ANSWER = 300
"""Number of characters that an answer can have."""

CUT = "\0"
"""Stands at the end of a text that was cut to :data:`LONGEST_ANSWER`."""

_READ_AT_EACH_END = 10_000
"""Number of characters that are read at the start and at the end of a longer text."""

_MOST_CONCLUSIONS = 20
"""Number of conclusions, from the last one backwards, in which an answer is looked for."""

_NEXT_QUESTION = re.compile(r"\n(?:Question|Q|Problem|Human|User):|\nThe following are ")
"""Start of a further question, which a model without a stop sequence invents and answers."""

_CHARACTERS = str.maketrans(
    {"\N{RIGHT SINGLE QUOTATION MARK}": "'", "\N{MINUS SIGN}": "-", "\N{FRACTION SLASH}": "/"}
    | dict.fromkeys('`"\N{LEFT DOUBLE QUOTATION MARK}\N{RIGHT DOUBLE QUOTATION MARK}', "")
)

_FENCE = re.compile(r"```(?:[\w+-]*[ \r]*$|json\b)?", re.M)
"""Markdown's mark around code, with the name of its language."""

_EMPHASIS = re.compile(r"(?<![\w)}*])[*_]++(?=\S)|(?<=[^\s*_])[*_]++(?![\w({\\])")
"""Markdown's bold and italics, but not the operators in ``2*3``, ``2 * 3`` and ``x_1``."""

_MARK = re.compile(
    r"(?P<boxed>\\(?:boxed|fbox) ?\{)|<(?:final_)?answer>"
    r"|^#### (?=[-$\d.,/]+$|.*\Z)|(?-i:^A: )(?=[-$.]*\d.*\Z)"
    r"|(?<!this )(?<!that )\b(?:answer|verdict)(?: \([^()\n]{1,30}\)| (?:to|for) th[\w ]{1,30}?)?"
    r"(?:'s|(?: is| was| (?:would|should|must|will) be)(?: therefore| thus)?\b"
    r"| ?[:=]|(?<=^answer)$)"
    r"|\b(?:correct|best|right|closest|final|my|likely|appropriate) (?:answer )?(?:option|choice)"
    r"(?: is\b| would be\b|:)"
    r"|(?:is|be):\n(?=(?-i:\(?[A-J][.)] ).*\Z)"
    r"|(?P<weak>(?<!of the )\b(?:option|choice|result|solution)(?: is\b| was\b| would be\b|:))",
    re.I | re.M,
)
"""What introduces a conclusion.  A weak mark counts only alone, and in the last sentence."""

_OTHERS = (
    r"(?<!let)'s|\b(?:submitted|student|given|provided|proposed|reference|expected|expert|gold|"
    r"truth|candidate|user|his|her|their|whose|first|second|which|each|both|either|neither)"
)

_QUOTING = re.compile(
    rf"(?:{_OTHERS}|\b(?:says|said|claims|claimed|answered|wrote)(?: that)?:? the) (?:final )?$",
    re.I,
)
"""Words before a mark by which the answer is somebody else's."""

_VERDICTS = r"verdict|grade|judge?ment|ruling|decision|winner"

_LABELS = (
    r"answer|score|rating|label|class(?:ification)?|sentiment|assessment|evaluation|result|outcome"
    r"|conclusion|prediction|choice|correct(?:ness)?|preference"
)
"""Further words under which a text, or an object in JSON, gives its answer."""

_ANSWERS = f"{_VERDICTS}|{_LABELS}"

_REMARK = re.compile(
    r"expla|reason|rational|justif|confiden|certain|probab|sourc|referenc|citat|note|comment|step"
    r"|feedback|critique|thought|think|analys|eviden|question|summary|\bwhy\b|\bid\b",
    re.I,
)
"""Label of a line, or key in JSON, that is about the answer and is not the answer."""

_SENTENCE = r"(?:^|(?<=[.!] ))(?:[#>-]{1,6} )?"

_IN_BRACKETS = re.compile(r"(?<![\w\]])\[\[ ?(\w[\w<>=/. +-]{0,30})\]\]")

_VERDICT = re.compile(
    rf"{_SENTENCE}(?:(?:my|the|final|overall) ){{0,2}}(?:{_VERDICTS})(?: ?[:=]\s?|\n| is:\s| - )"
    r"(?=\S{1,40}(?: \S{1,40}){0,2}(?:$|(?<=[.,!]) | [-(]| because))"
    rf"|\[RESULT\]|<(?:{_VERDICTS}|score|rating|label)>"
    r"|(?<=\n)(?=(?:(?:in)?correct|pass|fail|yes|no|true|false|tie|(?-i:\(?[A-Z]\)?))[.!]?\Z)"
    r"|\b(?:my (?:\w+ )?(?:rating|score|grade) is|"
    r"i(?: would|'d)? (?:rate|grade|score) (?:it|this)(?: as| an?)?) (?=\S+(?: \S+){0,3}\Z)"
    rf"|(?:\b(?:submission|response)|(?:{_OTHERS}) answer) is (?:therefore |thus )?"
    r"(?=(?:(?:in|not )?correct|wrong|right)[.!]?\Z)",
    re.I | re.M,
)
"""What introduces a verdict of a few words, wherever it stands."""

_WORDS_OF_VERDICTS = ("verdict", "grade", "judg", "ruling", "decision", "winner", "[result]", "</")
"""Without any of these words, a verdict can only be at the end, which is quicker to search."""

_LINE = 80
"""Number of characters in which a label, or a closing verdict, is looked for."""

_LAST_WORDS = re.compile(r":\s\S{1,40}(?: \S{1,40}){0,3}$", re.M)

_LABELLED = re.compile(
    rf"{_SENTENCE}(?P<label>[a-z]{{2,20}}(?:[ _][a-z]{{2,20}}){{0,2}}) ?:\s"
    r"(?=(?P<value>(?:(?!: ).)+)\Z)",
    re.I | re.M,
)
"""Label before the last words of a line, as in ``Score: 4``."""

NEGATION = re.compile(
    r"(?:\b(?:not|never|neither|nor|than|instead of)|n't)(?: [\w']+){0,3} $", re.I
)
"""End of a text that rules out what follows, as in "it is not Paris"."""

_CONDITION = re.compile(r"\b(?:if|whether|suppose|assume)(?: that)?(?: the)? $", re.I)

_QUESTION = re.compile(r"(?:^|(?<=[.!?] ))[^.!?\n]*+\?\s(?=\S)", re.M)
"""A question that the text repeats before it answers."""

EXCLAMATION = r"(?<![\d)}!\\])(?<!(?<![a-zA-Z'])[a-zK-Z])!+"
"""Exclamation mark that cannot be a factorial, as those in ``8!`` and ``n!`` can."""

END_OF_SENTENCE = re.compile(
    r"(?<!\b[A-Z])(?<!\b[A-Z][a-z])(?<!\bMrs)\. |(?<=\b[A-Z][a-z])\. (?=It |Th)|\n"
    rf"|{EXCLAMATION} |(?<=!) (?=[A-Z][a-z]|I\b)"
    r"|(?<!\\)(?:\? |; (?=[^\s;=]+ [^\s;=]+ [^\s;]))"
)
"""A sentence goes on after a full stop as in "St. Louis", and after a semicolon in a list."""

_BETWEEN_PARTS = re.compile(
    r"(?!.*\b(?:so|thus|hence|therefore|answer|option|choice|which|not|no|but|wait|actually|rather"
    r"|instead|equivalently|approximately|thought|words)\b)"
    r"(?:.*\b(?:second|third|other|another)\b.*|(?!.*[.!?]\s).*(?:\b(?:and|or)\b|[,;]).*"
    r"|(?:\s|[$&]|\\[\[\]()\\]|\\q?quad|\b[a-z](?:_\w)? ?=)*)",
    re.I | re.S,
)
"""What stands between two boxes of one answer, unlike between an answer and its correction."""

_HEDGE = re.compile(r"^(?:probably|(?:most )?likely|clearly|simply|I think),? ")

_LIST = re.compile(r"(?:[-*\u2022]|1[.)]) .*\n(?:[-*\u2022]|2[.)]) ")
"""First two items of a list, of which the first alone is not the answer."""


class Conclusion(NamedTuple):
    """What follows a mark, up to the end of its line.

    Attributes:
        text: empty if the text denies it, or if it is in doubt.
        is_in_passing: True in the middle of a long text, where words such as "the answer is
            detailed" are a remark.
    """

    text: str
    is_in_passing: bool = False


def plain_text(reply: str) -> str:
    """Strip a reply of reasoning, invented questions, quotes and Markdown.

    An object in JSON is replaced by its answer.
    """
    text = _FENCE.sub("", without_reasoning(reply)).strip()
    text = _without_objects(text) if "{" in text else text
    text = "\n".join(filter(None, (" ".join(line.split()) for line in text.splitlines())))
    text = _NEXT_QUESTION.split(text, maxsplit=1)[0]
    if len(text) > 2 * _READ_AT_EACH_END:
        text = _both_ends(text)
    if not text.isascii():
        # NFKC alone would turn five squared into 52, and one and a half into 11/2.
        text = re.sub("[\xb2\xb3\xb9\u2070\u2074-\u207b]+", r"^{\g<0>}", text)
        text = normalize("NFKC", re.sub(r"(?<=\d)(?=[\xbc-\xbe\u2150-\u215e])", " ", text))
    return _EMPHASIS.sub("", text.translate(_CHARACTERS)).strip()


def _both_ends(text: str) -> str:
    """Drop the middle of a long text; and its start too, if the middle can take that back."""
    middle = text[_READ_AT_EACH_END - LONGEST_ANSWER : LONGEST_ANSWER - _READ_AT_EACH_END]
    end = CUT + text[-_READ_AT_EACH_END:]
    if re.search(rf"answer|boxed|\[\[|{_VERDICTS}", middle.lower()):
        return end
    return f"{text[:_READ_AT_EACH_END]}{CUT}\n{end}"


def _without_objects(text: str) -> str:
    """Replace objects in JSON by conclusions; return "" if one is damaged, or has no answer."""
    objects = [*objects_in(text)]
    if not objects and re.match(r"""(?:.*\n){0,2}\[?\{\s*["'][\w ]+["']\s*:""", text):
        return ""
    parts, end = [], 0
    for fields, start, stop in objects:
        key = _key_of_answer(fields)
        if stop - start == len(text):
            return _value_with_unit(fields, key)
        if not any(_REMARK.search(name) or _is_called(name, _ANSWERS) for name in fields):
            continue  # The object is data that the text talks about.
        if key is None or not (value := _value_with_unit(fields, key)):
            return ""
        mark = "Verdict" if _is_called(key, _VERDICTS) else "Final answer"
        parts += [text[end:start], f"\n{mark}: {value}\n"]
        end = stop
    return "".join([*parts, text[end:]])


def _value_with_unit(fields: Mapping[str, object], key: str | None) -> str:
    """Return the text of a field, with the unit that another field gives; "" if there is none."""
    value = None
    with suppress(RecursionError):
        value = key and text_of_json(fields[key])
    unit = fields.get("unit", fields.get("units"))
    if value and isinstance(unit, str):
        return f"{value} {unit}"
    return value or ""


def _is_called(label: str, words: str) -> bool:
    return bool(
        re.fullmatch(rf"(?:(?:my|the|is|final|overall|total)[ _]?)*(?:{words})", label, re.I)
    )


def _key_of_answer(fields: Mapping[str, object]) -> str | None:
    """Return the one key of an object that can have the answer; None if there are several."""
    keys = [key for key in fields if not _REMARK.search(key)]
    for narrower in (
        [key for key in keys if _is_called(key, _ANSWERS)],
        [key for key in keys if key.casefold().startswith("final")],
        [key for key in keys if not _is_called(key, "score")],
        [key for key in keys if _is_called(key, f"{_VERDICTS}|answer|label|prediction")],
    ):
        keys = [key for key in keys if key in narrower] or keys
    return keys[0] if len(keys) == 1 else None


def without_questions(text: str) -> str:
    """Remove the questions that a plain text repeats before it answers."""
    return _QUESTION.sub("", text) if "?" in text else text


def conclusions(text: str) -> list[Conclusion]:
    """Return the conclusions of a plain text, the last one first; or its verdict alone."""
    marks = [*_MARK.finditer(text)]
    own = [mark for mark in marks if not _is_quoted(mark)]
    if verdict := _verdict(text, own):
        return [verdict]
    firm = [mark for mark in own if not mark["weak"]]
    weak = [mark for mark in own[-1:] if not END_OF_SENTENCE.search(text, mark.end() + 1)]
    if not (firm or weak) and any(not mark["weak"] for mark in marks):
        return [Conclusion("")]
    return [*_after_marks((firm or weak)[-_MOST_CONCLUSIONS:])][::-1]


def _before(mark: re.Match[str]) -> str:
    return mark.string[max(mark.start() - 60, 0) : mark.start()]


def _is_quoted(mark: re.Match[str]) -> bool:
    is_noun = re.match(r"answer|option|choice|result|solution", mark[0], re.I)
    return bool(is_noun and _QUOTING.search(_before(mark)))


def _is_announced(mark: re.Match[str]) -> bool:
    """Return whether a mark is set off from the text, as ``Answer:`` is and "answer is" is not."""
    return not mark[0][0].isalpha() or bool(
        re.search(r"final $", _before(mark), re.I)
        or (mark[0].endswith((":", "answer", "Answer")) and re.search(r"(^|\n)\W*$", _before(mark)))
    )


def _after_marks(marks: list[re.Match[str]]) -> Iterator[Conclusion]:
    for mark in marks:
        text, before = mark.string, _before(mark)
        if mark.lastgroup == "boxed":
            after = _in_boxes([box for box in marks if box.start() <= mark.start()])
        else:
            after = shortened(text[mark.end() : mark.end() + LONGEST_ANSWER + 1])
            after = re.sub(r"^(?:[\s:=,]|\\\[|\$\$)+", "", after)
            after = CUT if _LIST.match(after) else after.partition("\n")[0]
        after = _HEDGE.sub("", without_latex(after))
        if after.strip(" .([") and not _CONDITION.search(before):
            is_inside = mark.start() > 60 and len(text) - mark.end() > LONGEST_ANSWER
            yield Conclusion(
                "" if NEGATION.search(before) or after == CUT else after,
                is_inside and not _is_announced(mark),
            )


def _verdict(text: str, answers: list[re.Match[str]]) -> Conclusion | None:
    """Return the verdict of a judge; None if the text has none, so that its ``answers`` count."""
    announced = [mark for mark in answers if not mark["weak"] and _is_announced(mark)]
    lower = text.lower()
    is_judged = any(word in lower for word in _WORDS_OF_VERDICTS)
    verdicts = [*_VERDICT.finditer(text, 0 if is_judged else max(len(text) - _LINE, 0))]
    if in_brackets := _verdict_in_brackets(text, verdicts, announced):
        return in_brackets
    if verdicts and _beats_answers(verdicts[-1], answers, announced):
        return next(_after_marks(verdicts[-1:]), Conclusion(""))
    # A judge can copy a boxed answer, and then give it a score.
    is_scored = re.search(r"\n\W*(?:\w+ )?(?:score|rating):.*\Z", lower[-_LINE:])
    if any(mark[0].endswith(":") or not is_scored for mark in announced):
        return None
    return _labelled_line(text, answers)


def _verdict_in_brackets(
    text: str, verdicts: list[re.Match[str]], announced: list[re.Match[str]]
) -> Conclusion | None:
    """Return a verdict such as ``[[A>B]]``, unless one of the other ``verdicts`` follows it."""
    brackets = [*_IN_BRACKETS.finditer(text)] if "[[" in text else []
    if not brackets:
        return None
    last = brackets[-1]
    if verdicts and verdicts[-1].start() >= last.start():
        return None
    # A solution can pass a grade or a matrix on the way to the answer that it announces.
    is_passed = any(mark.start() > last.start() for mark in announced)
    if is_passed and not verdicts and "verdict" not in text.lower():
        return None
    line = text[text.rfind("\n", 0, last.start()) + 1 :].lower()
    is_closing = "verdict" in line and "\n" not in line and line.count("[[") == 1
    is_clear = is_closing or len({match[1] for match in brackets}) == 1
    return Conclusion(last[1].strip() if is_clear else "")


def _beats_answers(
    verdict: re.Match[str], answers: list[re.Match[str]], announced: list[re.Match[str]]
) -> bool:
    """Return whether a verdict counts, and not the ``answers`` in the same text."""
    later = [mark for mark in announced if mark.start() > verdict.end()]
    if any(mark["boxed"] or mark[0][0] in "<#" for mark in later):
        return False
    is_bare = not verdict[0]  # A last line such as "Yes" can also repeat the answer.
    return not is_bare or bool(answers and not announced)


def _labelled_line(text: str, answers: list[re.Match[str]]) -> Conclusion | None:
    """Return the words after a label such as ``Score:`` in the first or the last line."""
    colons = [*_LAST_WORDS.finditer(text)]
    for colon in (*reversed(colons[-_MOST_CONCLUSIONS:]), *colons[:1]):
        if not (line := _LABELLED.search(text, max(colon.start() - _LINE, 0), colon.end())):
            continue
        label, rest = line["label"], text[line.end("value") + 1 :]
        is_last = not rest or bool(_REMARK.search(rest.partition(":")[0][:20]) and ":" in rest[:21])
        if _REMARK.search(label) or _MARK.search(line[0]):
            continue
        if _is_called(label, _LABELS) and (is_last or not line.start()):
            return Conclusion(without_latex(line["value"]))
        if is_last and line.start() and label.isupper():
            return Conclusion(without_latex(line["value"]))
        if is_last and any(mark.end() < line.start() and not mark["weak"] for mark in answers):
            return Conclusion("")  # Either the line or the answer before it could be meant.
    return None


def first_sentence(text: str) -> str:
    """Return a text up to the end of its first sentence."""
    return END_OF_SENTENCE.split(text, maxsplit=1)[0]


def shortened(text: str) -> str:
    """Return a text, or its first :data:`LONGEST_ANSWER` characters and :data:`CUT`."""
    return text if len(text) <= LONGEST_ANSWER else text[:LONGEST_ANSWER] + CUT


def _in_boxes(marks: list[re.Match[str]]) -> str:
    """Return what the last mark boxes, after the other parts of that answer, such as a root."""
    text = marks[-1].string
    parts: dict[str, str] = {}
    following = None
    for box in reversed([mark for mark in marks if mark.lastgroup == "boxed"]):
        part = _in_braces(text[box.end() : box.end() + LONGEST_ANSWER])
        if following is not None:
            end = box.end() + len(part) + 1
            is_near = 0 <= following - end <= _LINE  # One box can also stand inside another.
            if not is_near or not _BETWEEN_PARTS.fullmatch(text[end:following]):
                break
        parts.setdefault(formula_key(without_latex(part)), part)  # The same value can stand twice.
        following = box.start()
    return ", ".join(reversed(parts.values()))


def _in_braces(text: str) -> str:
    """Return a text up to the brace that closes one before its start; ``CUT`` if there is none."""
    depths = accumulate((mark == "{") - (mark == "}") for mark in text)
    return next((text[:at] for at, depth in enumerate(depths) if depth < 0), CUT)


def without_latex(text: str) -> str:
    """Remove the delimiters, fonts and spacing of LaTeX."""
    if "\\" in text or "{" in text:
        text = re.sub(r"\\(?:text(?:bf|rm|it)?|math(?:rm|bf)|mbox)\{([^{}]*)\}", r" \1", text)
        text = re.sub(r"\\[()\[\]!$]|\\(?=%)", "", text.replace("{,}", ","))
        text = re.sub(r"\\[,;: ]", " ", text)
    return " ".join(re.sub(r"\$\$?([^$]+)(?<! )\$\$?(?!\d)|\$\$", r"\1", text).split())
