"""Compare messages of the published protocol, ignoring sender, view and reward.

The checker, random runs, traces and tests use this module to build and compare messages of any
type.  The functions access fields by name, and each name means the same in every type of message.
So adding a type of message requires no change to this module.
"""

from collections.abc import Iterator, Mapping
from fractions import Fraction
from itertools import product
from typing import NamedTuple, Protocol, cast

from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    LABELS_IN,
    PASSED_ON,
    UNNAMED,
    Commit,
    LabelMessage,
    Message,
    ViewChange,
)
from poqi_core.messages.prediction import Label, label_of

_LABELS_THAT_MATTER = {**LABELS_IN, Commit: ("final",)}
"""Message type -> the fields whose labels the receiver reads.  For a commit, only ``final``."""


class MessageContent(NamedTuple):
    """The content of a message: its type and labels, without sender, view, sample and reward.

    Attributes:
        labels: the labels in the message.  A prepare has two: the label that the primary proposed,
            and the label of the average of the collected predictions.
        objects: True if the message is a vote against the primary.
    """

    form: type[LabelMessage]
    labels: tuple[Label, ...] = ()
    objects: bool = False

    def relabelled(self, own: Label) -> MessageContent:
        """Return the content with the labels 0 and ``own`` swapped."""
        return self._replace(labels=tuple(exchanged(label, own) for label in self.labels))


def exchanged(label: Label, own: Label) -> Label:
    """Return ``label`` under the permutation that swaps the labels 0 and ``own``.

    By symmetry, the checker explores only nodes that predict label 0, and applies this permutation
    to get the behaviour of a node that predicts ``own``.
    """
    if label == own:
        return 0
    return own if label == 0 else label


class _Maker[Made](Protocol):
    def __call__(self, *values: object) -> Made: ...


def make[AnyMessage: Message](form: type[AnyMessage], values: Mapping[str, object]) -> AnyMessage:
    """Build a message of type ``form`` from the values of its fields.

    Extra keys in ``values`` are ignored.
    """
    maker = cast("_Maker[AnyMessage]", form)
    return maker(*(values[name] for name in form.__slots__))


def with_value[AnyMessage: Message](message: AnyMessage, name: str, value: object) -> AnyMessage:
    """Return a copy of ``message`` with the field ``name`` set to ``value``, if it has one."""
    if not hasattr(message, name):
        return message
    known = {field: getattr(message, field) for field in message.__slots__}
    return make(type(message), known | {name: value})


def number_of_labels(form: type[LabelMessage]) -> int:
    """Return the length of ``MessageContent.labels`` for messages of type ``form``."""
    return len(_LABELS_THAT_MATTER[form])


def is_from_primary(form: type[LabelMessage]) -> bool:
    """Return whether only the primary of a view sends messages of type ``form``."""
    return form.__slots__[0] == "primary" and form not in PASSED_ON


def content_of(message: Message) -> MessageContent | None:
    """Return the content of ``message``; None if it does not belong to the published protocol."""
    if not isinstance(message, LABEL_MESSAGES):
        return None
    labels = tuple(label_of(getattr(message, name)) for name in _LABELS_THAT_MATTER[type(message)])
    return MessageContent(type(message), labels, getattr(message, "objection", False))


def message_of(
    content: MessageContent, sender: int, primary: int, view: int, sample: int = UNNAMED
) -> LabelMessage:
    """Build the message with this content that ``sender`` would send in ``view``, with reward 0.

    ``sample`` is what :meth:`.Config.named` returns.
    """
    form, labels = content.form, content.labels or (0,)
    values = {
        "node": sender,
        "primary": primary if form in PASSED_ON else sender,
        "label": labels[0],
        "prediction": labels[0],
        "final": labels[-1],
        "view": view + 1 if form is ViewChange else view,
        "objection": content.objects,
        "reward": Fraction(0),
        "sample": sample,
    }
    return make(form, values)


def contents(labels: int) -> Iterator[MessageContent]:
    """Yield every possible message content whose labels are in ``range(labels)``."""
    forms = sorted(LABEL_MESSAGES, key=number_of_labels)
    for form in forms:
        if not number_of_labels(form):
            for objects in (True, False) if "objection" in form.__slots__ else (False,):
                yield MessageContent(form, objects=objects)
    for label in range(labels):
        for form in forms:
            if number_of_labels(form):
                for others in product(range(labels), repeat=number_of_labels(form) - 1):
                    yield MessageContent(form, (label, *others))
