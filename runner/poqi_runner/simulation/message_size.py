"""The bytes of a message, by a model that reads its fields, whatever an edit has added.

A node, view, sample, label, reward or flag is a *number*, and a field of the type ``Prediction``
has a *score* for each class, or a label if the models give no scores.  The published protocol needs
no *signature*: its links prove the sender.  In the repaired protocols, each message has its
sender's.  A quoted message brings its own, and a field ``signers`` has one for each node that it
names.  Headers and lengths are not counted.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cache
from itertools import cycle
from numbers import Rational, Real
from typing import Literal, get_args, get_origin

from poqi_common.type_hints import list_alternatives, read_hints
from poqi_core import Config
from poqi_core.bit_masks import is_in_mask
from poqi_core.messages.message_types import UNNAMED, Endorsement, Message, Relay
from poqi_core.messages.prediction import Softmax
from poqi_runner.errors import DataError

NUMBER = 4
"""Bytes of a whole number or a reward."""

SCORE = 4
"""Bytes of a score, or of any other float: single precision, as networks compute."""

SIGNATURE = 64
"""Bytes of a signature, as of Ed25519."""

_QUOTABLE = (*get_args(Message), Endorsement)


def size_of_prediction(scores: int) -> int:
    """Return the bytes of a prediction with so many ``scores``; without any, it is a label."""
    return SCORE * scores if scores else NUMBER


class MessageSizes:
    """The sizes of the messages of one protocol, whose models give so many ``scores``."""

    def __init__(self, config: Config, scores: int) -> None:
        self._own_signature = SIGNATURE * config.uses_evidence
        self._prediction = size_of_prediction(scores)
        self._known: dict[tuple[int, int], tuple[object, int]] = {}
        """The ids of a part and of its type -> that part, which keeps its id taken, and its size.
        Most messages about a sample quote the very same evidence."""

    def size_of(self, message: Message) -> int:
        """Return the bytes of a message to one recipient.

        Raises:
            DataError: a field has a value that the model cannot read.
        """
        size = self._own_signature + self._of_record(message)
        if isinstance(message, Relay):  # Its signers include the sender and the author.
            signed_twice = message.node, message.prediction.node
            size -= SIGNATURE * sum(is_in_mask(message.signers, node) for node in signed_twice)
        return size

    def forget(self) -> None:
        """Free the parts of earlier messages."""
        self._known.clear()

    def _of_record(self, record: object) -> int:
        size = 0
        for name, hint in _list_fields(record):
            value = getattr(record, name)
            if name == "signers" and isinstance(value, int):
                size += NUMBER + SIGNATURE * value.bit_count()
            elif name != "sample" or value != UNNAMED:
                size += NUMBER if type(value) is hint is int else self._of_part(value, hint)
        return size

    def _of_part(self, value: object, hint: object) -> int:
        key = id(value), id(hint)
        if key not in self._known:
            self._known[key] = (value, hint), self._of_value(value, list_alternatives(hint))
        return self._known[key][1]

    def _of_value(self, value: object, hints: tuple[object, ...]) -> int:
        if value is None:
            return 0
        # A simulation passes a bare label where real nodes send the scores behind it.
        if isinstance(value, Softmax) or (isinstance(value, int) and Softmax in hints):
            return self._prediction
        if isinstance(value, Rational | Enum) or Literal in map(get_origin, hints):
            return NUMBER
        if isinstance(value, Real):
            return SCORE
        if isinstance(value, str | bytes):
            return len(value.encode() if isinstance(value, str) else value)
        if _list_fields(value):
            return SIGNATURE * isinstance(value, _QUOTABLE) + self._of_record(value)
        if isinstance(value, Collection):
            return sum(self._of_part(*item) for item in _list_items(value, hints))
        raise DataError(
            f"a message has a field with a {type(value).__name__}, whose size is unknown; for its "
            "cost, make it of numbers, texts, tuples or data classes"
        )


def _list_fields(record: object) -> tuple[tuple[str, object], ...]:
    """Return the name and the declared type of each field of a data class or a named tuple."""
    form: type = type(record)
    return _read_declaration(form)


@cache
def _read_declaration(form: type) -> tuple[tuple[str, object], ...]:
    is_data = is_dataclass(form)
    names = [one.name for one in fields(form)] if is_data else getattr(form, "_fields", ())
    hints = read_hints(form) if names else {}
    return tuple((name, hints.get(name)) for name in names)


def _list_items(
    items: Collection[object], hints: tuple[object, ...]
) -> Iterator[tuple[object, object]]:
    """Yield each item with its declared type; a mapping has keys and values in turn."""
    declared = next(filter(None, map(get_args, hints)), (None,))
    if isinstance(items, Mapping):
        items = [part for pair in items.items() for part in pair]
    return zip(items, cycle(hint for hint in declared if hint is not ...), strict=False)
