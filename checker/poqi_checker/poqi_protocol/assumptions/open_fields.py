"""The fields of messages to which liars give one value only, until the rules read them.

Liars exhaust the authors, labels, views, samples, ballots, evidence, locks and signers of messages,
within the bounds.  Every other field is *open*: the quoted reward, a commit's own label, and what
an edit has added.  As long as no step reads an open field, its value cannot matter.

Once the rules read one, liars try all its values if these can be listed: those of a ``bool``, a
``Literal``, an ``Enum`` or a label.  Otherwise no search can give a ``holds``.
"""

from collections.abc import Iterator, Mapping
from dataclasses import fields, replace
from enum import Enum, Flag
from fractions import Fraction
from functools import cache
from itertools import product
from random import Random
from types import NoneType
from typing import Literal, NamedTuple, TypeVar, get_args, get_origin, get_type_hints

from poqi_checker.field_watch import WatchedField
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.assumptions.added_messages import (
    default_of,
    list_alternatives,
    list_forms,
    list_varied_fields,
)
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config
from poqi_core.messages.message_limits import is_well_formed
from poqi_core.messages.message_types import (
    LABELS_IN,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PreparedCertificate,
    SignedPrediction,
)

_Message = TypeVar("_Message", bound=Message)

QUOTED_REWARDS = (Fraction(0), Fraction(1), Fraction(1000))
"""The rewards that liars quote if the rules read them.  These can only show a violation."""

_IN_OTHER_MESSAGES = SignedPrediction, PreparedCertificate
"""The types that liars put into evidence and locks, where they vary no open field."""

_QUOTED = (*_IN_OTHER_MESSAGES, EvidencePrepare, EvidenceCommit)
"""The types in which liars can quote an honest node only if open fields have their defaults."""

_FORM_OF_LABELS = "messages/message_limits.py", "messages/prediction.py"
"""The files that say whether a label is well-formed, as the shipped ones say of every label."""


class OpenField(NamedTuple):
    """An open field of a message, or of a record within messages.

    Attributes:
        hint: its declared type; None if that is not known.
        choices: all values of that type; None if they cannot be listed.
    """

    form: type
    name: str
    hint: object
    choices: tuple[object, ...] | None

    def __str__(self) -> str:
        return f"{self.form.__name__}.{self.name}"

    @property
    def is_label(self) -> bool:
        """True if it has a label that is no part of the message's content, as in a commit."""
        return self.name in LABELS_IN.get(self.form, ())

    @property
    def is_reward(self) -> bool:
        """True if it is the reward that a message of the published protocol quotes."""
        return self.name == "reward" and self.form in LABELS_IN

    @property
    def is_in_other_messages(self) -> bool:
        """True if liars also send it within evidence or a lock."""
        return self.form in _IN_OTHER_MESSAGES

    @property
    def can_be_exhausted(self) -> bool:
        """True if liars can try all its values."""
        return (self.is_label or self.choices is not None) and not self.is_in_other_messages

    def list_values(self, labels: int) -> tuple[object, ...]:
        """Return the values that liars with so many ``labels`` try; none beside the usual one."""
        if self.is_label:
            return tuple(range(labels))
        if self.can_be_exhausted:
            return self.choices or ()
        return QUOTED_REWARDS if self.is_reward else ()

    def watched(self, *, is_varied: bool = False) -> WatchedField:
        """Return what to watch; if the field ``is_varied``, only values beyond its type."""
        writable = None
        if self.form in _QUOTED:
            writable = [default_of(one) for one in fields(self.form) if one.name == self.name]
        checks: list[object] = []
        if isinstance(self.hint, type) and not get_args(self.hint):  # A union has several forms.
            checks += isinstance, type
        if self.is_label and not any(one.startswith(_FORM_OF_LABELS) for one in edited_rules()):
            checks.append(is_well_formed)
        readable = self.choices if is_varied and self.choices else ()
        return WatchedField(self.form, self.name, readable, writable, checks)


def list_open_fields(config: Config) -> Mapping[str, OpenField]:
    """Return the open fields of a protocol, by names such as ``Commit.reward``."""
    return {str(one): one for form in list_forms(config) for one in _list_fields_of(form)}


@until_edited
@cache
def _list_fields_of(form: type) -> tuple[OpenField, ...]:
    try:
        hints = get_type_hints(form)
    except NameError:  # Such as a name that only a type checker imports.
        hints = {}
    varied, found = list_varied_fields(form), []
    for field in fields(form):
        hint = hints.get(field.name)
        is_vote = field.name == "objection" and hint is bool
        if field.name not in varied or (field.name == "objection" and not is_vote):
            found.append(OpenField(form, field.name, hint, _list_choices(hint)))
    return tuple(found)


def _list_choices(hint: object) -> tuple[object, ...] | None:
    choices: list[object] = []
    for one in list_alternatives(hint):
        if get_origin(one) is Literal:
            choices += get_args(one)
        elif one is bool:
            choices += False, True
        elif one is NoneType:
            choices.append(None)
        elif isinstance(one, type) and issubclass(one, Enum) and not issubclass(one, Flag):
            choices += one  # The members of a Flag would not be all its values.
        else:
            return None
    return tuple(choices)


def list_variants(message: _Message, instance: Instance) -> Iterator[_Message]:
    """Yield ``message`` with each choice of values for the open fields that the rules read."""
    form: type = type(message)
    read = [one for one in _list_fields_of(form) if str(one) in instance.read_fields]
    values = {one.name: some for one in read if (some := one.list_values(instance.labels))}
    if not values:
        yield message
        return
    for chosen in product(*values.values()):
        yield replace(message, **dict(zip(values, chosen, strict=True)))  # type: ignore[arg-type]


def draw_variant(message: _Message, random: Random, labels: int = 0) -> _Message:
    """Return ``message`` with a drawn value for each open field whose values can be listed.

    A label is drawn only if there are ``labels``.  Nothing is drawn for a message without such a
    field, so the runs of the shipped rules do not depend on this.
    """
    form: type = type(message)
    listed = (one for one in _list_fields_of(form) if one.can_be_exhausted)
    values = {one.name: random.choice(some) for one in listed if (some := one.list_values(labels))}
    if not values or random.random() < 0.5:  # The usual values may be needed to get anywhere.
        return message
    return replace(message, **values)  # type: ignore[arg-type]
