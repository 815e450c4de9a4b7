"""Lies with a *word* that no honest process has in a field: an enum member, truth value or text.

A liar tries every member of an enum.  Where honest processes use only one text, it tries a new one
and those that the code compares something with.  A tag (:mod:`.kinds`) is changed only to one that
no message has, since the other fields would not fit a known one.
"""

import dis
from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator
from enum import Enum
from itertools import pairwise
from types import CodeType, FunctionType
from typing import NamedTuple, cast

from poqi_custom.network.assembly import Assembly, MessageField
from poqi_custom.network.terms import Form, Term, Terms
from poqi_custom.processes.lint import is_encoded
from poqi_custom.processes.process import Process
from poqi_custom.processes.text import value_as_text
from poqi_traces.custom.fields import as_in_source

_MOST_TEXTS = 6
"""How many texts of the code a liar tries in one field."""
_COMPARISONS = "COMPARE_OP", "CONTAINS_OP"


class Texts(NamedTuple):
    """The texts and bytes that some code compares a value with.

    Attributes:
        only_compared: those of them that the code has nowhere else.
    """

    compared: tuple[str | bytes, ...] = ()
    only_compared: tuple[str | bytes, ...] = ()


def texts_in(kinds: Iterable[type[Process]], conditions: Iterable[object]) -> Texts:
    """Return the texts of some properties, of the methods of processes, and of what these call."""
    bases = [base for kind in kinds for base in kind.__mro__[: kind.__mro__.index(Process)]]
    members = [*conditions, *(one for base in bases for one in vars(base).values())]
    functions = list(dict.fromkeys(one for one in members if isinstance(one, FunctionType)))
    compared, everywhere = Counter[str | bytes](), Counter[str | bytes]()
    for function in functions:  # This list grows while the loop runs.
        for value, is_compared in _loaded(function.__code__, function):
            if isinstance(value, FunctionType) and value not in functions:
                functions += [value] if value.__globals__ is function.__globals__ else []
            several = isinstance(value, tuple | frozenset)
            parts = cast("Iterable[object]", value) if several else [value]
            texts = sorted((it for it in parts if isinstance(it, str | bytes)), key=repr)
            everywhere.update(texts)
            compared.update(texts if is_compared else ())
    return Texts(tuple(compared), tuple(it for it in compared if compared[it] == everywhere[it]))


def _loaded(code: CodeType, function: FunctionType) -> Iterator[tuple[object, bool]]:
    """Yield each constant and global that ``code`` loads, and whether it then compares with it.

    A comparison with a setting does not count, as in ``MODE == "fast"`` or ``self.mode == "fast"``.
    """
    every = list(dis.get_instructions(code))
    for at, (one, following) in enumerate(pairwise(every)):
        if isinstance(one.argval, CodeType):
            yield from _loaded(one.argval, function)
        elif one.opname in ("LOAD_CONST", "LOAD_GLOBAL"):
            is_global = one.opname == "LOAD_GLOBAL"
            value = function.__globals__.get(one.argval) if is_global else one.argval
            is_own = every[at - 1].opname == "LOAD_ATTR" and every[at - 2].argval == "self"
            is_setting = is_own or every[at - 1].opname == "LOAD_GLOBAL"
            yield value, following.opname in _COMPARISONS and not is_setting


class SingleValues(NamedTuple):
    """The names of the fields in which honest processes have only one value.

    Attributes:
        kept: those in which liars had no other.
        guessed: those in which they tried some other texts.
    """

    kept: tuple[str, ...] = ()
    guessed: tuple[str, ...] = ()


class WordInventor:
    """The words that the fields of some messages lack."""

    def __init__(
        self, terms: Terms, messages: Collection[Term], lying: Collection[int], texts: Texts
    ) -> None:
        self._terms, self._texts = terms, texts
        self._assembly = Assembly(terms, messages, lying)
        self._known = {part for message in messages for part in message.walk() if not part.parts}
        self._fields = {one: list(self._assembly.fields(one)) for one in self._assembly.whole}

    @property
    def has_members(self) -> bool:
        """Whether some field lacks a member of its enum."""
        fields = (field for several in self._fields.values() for field in several)
        return any(issubclass(it.value.head.kind, Enum) and self._others(it) for it in fields)

    def __bool__(self) -> bool:
        return any(self._others(field) for several in self._fields.values() for field in several)

    def lies(self) -> Iterator[Term]:
        """Yield each message with one word replaced: in one place, or wherever it occurs."""
        for message, fields in self._fields.items():
            for field in fields:
                for word in self._others(field):
                    lies = (
                        self._terms.put(message, field.path, word),
                        self._with(message, field, word),
                    )
                    yield from filter(self._assembly.is_unforged, lies)

    def _with(self, term: Term, field: MessageField, word: Term) -> Term:
        if not term.parts:
            return word if term is field.value else term
        return self._terms.made(term.head, [self._with(it, field, word) for it in term.parts])

    def _others(self, field: MessageField) -> list[Term]:
        """Return the words that a liar tries in a field."""
        kind, value = field.value.head.kind, field.value.value
        words: Iterable[Hashable] = ()
        if issubclass(kind, Enum):
            words = kind
        elif kind is bool:
            words = False, True
        elif kind in (str, bytes) and not is_encoded(value):
            return self._other_texts(field)
        lacking = self._known if field.is_tag and kind is not bool else field.values
        return [word for word in map(self._terms.of, words) if word not in lacking]

    def _other_texts(self, field: MessageField) -> list[Term]:
        kind, is_single = field.value.head.kind, len(field.values) == 1
        if not (is_single or field.is_tag):
            return []
        texts = self._texts.only_compared if field.is_tag else self._texts.compared
        words = [self._terms.of(text) for text in texts if type(text) is kind]
        words = [word for word in words if word not in self._known][:_MOST_TEXTS]
        if is_single and not (field.is_tag and field.path):
            new = "another" if field.value.value in ("other", b"other") else "other"
            words.append(self._terms.of(new if kind is str else new.encode()))
        return words

    def single_values(self, *, is_searched: bool) -> SingleValues:
        """Name the fields with one value; ``is_searched`` says whether all :meth:`lies` were."""
        kept, guessed = set[str](), set[str]()
        for message, fields in self._fields.items():
            for field in fields:
                kind, is_word = field.value.head.kind, field.value.is_text
                # Numbers have their own lies, and a tag or an empty message is not a field.
                is_field = not (field.is_tag and field.path) and (is_word or field.path)
                if len(field.values) > 1 or kind in (int, float) or not is_field:
                    continue
                if not (is_searched and self._others(field)):
                    kept.add(_name(message, field, fields))
                elif kind in (str, bytes):
                    guessed.add(_name(message, field, fields))
        return SingleValues(tuple(sorted(kept)), tuple(sorted(guessed - kept)))


def _name(message: Term, field: MessageField, fields: Iterable[MessageField]) -> str:
    """Return the name of a field, such as ``Reply.access`` or ``reply[1]``."""
    if not field.path:
        return f"the message {value_as_text(field.value.value):.30}"
    tags = [it.value.value for it in fields if it.is_tag and len(it.path) == 1]
    name, term = message.head.kind.__name__, message
    if tags and message.head.kind in (tuple, list, dict):
        name = tags[0] if isinstance(tags[0], str) else value_as_text(tags[0])
    for index in field.path:
        key = term.head.names[index] if term.form is Form.RECORD else None
        if term.form is Form.SIGNATURE:
            name += ".value"
        elif isinstance(key, str) and not issubclass(term.head.kind, dict):
            name += f".{as_in_source(term.head.kind, key)}"
        else:
            name += "[...]" if key is None else f"[{key!r}]"
        term = term.parts[index]
    return name
