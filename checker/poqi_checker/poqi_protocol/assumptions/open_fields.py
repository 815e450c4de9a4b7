"""The fields to which the searches give one value only, until the rules read them.

Liars exhaust the authors, labels, views, samples, ballots, evidence, locks and signers of messages,
within the bounds.  Every other field is *open*: the quoted reward, a commit's own label, and what
an edit has added to a message or an event.  So is a field of any record that ``==`` leaves out,
since a search keeps only one of all equal values.  As long as no step reads an open field, its
value cannot matter.

Once the rules read one, liars try all its values if these can be listed: those of a ``bool``, a
``Literal``, an ``Enum`` or a label.  Otherwise no search can give a ``holds``.
"""

import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import MISSING, Field, dataclass, fields, is_dataclass, replace
from enum import Enum, Flag
from fractions import Fraction
from functools import cache
from inspect import isabstract
from itertools import product
from random import Random
from types import MemberDescriptorType, NoneType
from typing import Any, Literal, NamedTuple, get_args, get_origin

from poqi_checker.field_watch import WatchedField
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.assumptions.added_events import FILLED
from poqi_checker.poqi_protocol.assumptions.added_messages import (
    default_of,
    list_forms,
    list_varied_fields,
)
from poqi_checker.poqi_protocol.assumptions.declared_labels import DeclaredLabel, read_declarations
from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.poqi_protocol.results.code_digest import is_of_core
from poqi_common import source
from poqi_common.core_edits import edited_rules
from poqi_common.type_hints import list_alternatives, read_hints
from poqi_common.watching_members import members_of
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
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import Readings
from poqi_core.sameness import distinct

QUOTED_REWARDS = (Fraction(0), Fraction(1), Fraction(1000))
"""The rewards that liars quote if the rules read them.  These can only show a violation."""

_IN_OTHER_MESSAGES = SignedPrediction, PreparedCertificate
"""The types that liars put into evidence and locks, where they vary no open field."""

_QUOTED = (*_IN_OTHER_MESSAGES, EvidencePrepare, EvidenceCommit)
"""The types in which liars can quote an honest node only if open fields have their defaults."""

_FORM_OF_LABELS = "messages/message_limits.py", "messages/prediction.py"
"""The files that say whether a label is well-formed, as the shipped ones say of every label."""


class OpenField(NamedTuple):
    """An open field of a message, an event or another record.

    Attributes:
        hint: its declared type; None if that is not known.
        choices: all values of that type, apart from labels; None if they cannot be listed.
        has_labels: True if it is an added field whose type is declared with ``Label``.
    """

    form: type
    name: str
    hint: object = None
    choices: tuple[object, ...] | None = None
    has_labels: bool = False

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
    def is_of_event(self) -> bool:
        """True if an edit has added it to an event, which the searches build without it."""
        return self.form in FILLED

    @property
    def is_compared(self) -> bool:
        """True if two records are known to differ if this field does."""
        is_generated = source.is_of_python(self.form.__eq__)
        return is_generated and self._declaration.compare

    @property
    def needs_liars(self) -> bool:
        """True if a search without lies has every value of it that can occur."""
        return self.is_compared and not self.is_of_event

    @property
    def can_be_watched(self) -> bool:
        """True if its class has a slot for it."""
        return isinstance(members_of(self.form).get(self.name), MemberDescriptorType)

    @property
    def default(self) -> object:
        """Its default; ``MISSING`` if it has none."""
        return default_of(self._declaration)

    @property
    def _declaration(self) -> Field[object]:
        return next(one for one in fields(self.form) if one.name == self.name)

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
            choices, own = self.choices or (), range(labels if self.has_labels else 0)
            return tuple(distinct((*choices, *own)))
        return QUOTED_REWARDS if self.is_reward else ()

    def watched(self, *, is_varied: bool = False) -> WatchedField:
        """Return what to watch; if the field ``is_varied``, only values beyond its type."""
        writable = [self.default] if self.form in _QUOTED else None
        checks: list[object] = [isinstance, type] if self._has_one_class() else []
        if self.is_label and not any(one.startswith(_FORM_OF_LABELS) for one in edited_rules()):
            checks.append(is_well_formed)
        listed = self.choices or ()
        readable: Container[object] = _LabelsOr(listed) if self.has_labels else listed
        return WatchedField(self.form, self.name, readable if is_varied else (), writable, checks)

    def _has_one_class(self) -> bool:
        """Return whether all values of the field have the class of the one that liars send."""
        hint = self.hint
        if not isinstance(hint, type) or hint in (object, Any) or isabstract(hint):
            return False
        kinds: list[type] = type.__subclasses__(hint)
        has_kinds = any(is_of_core(one.__module__) and source.is_record(one) for one in kinds)
        return not has_kinds and (self.default is MISSING or type(self.default) is hint)


@dataclass(frozen=True)
class _LabelsOr:
    """All labels, and some ``others``."""

    others: tuple[object, ...]

    def __contains__(self, value: object) -> bool:
        return type(value) is int or value in self.others


def list_open_fields(config: Config) -> Mapping[str, OpenField]:
    """Return the open fields of a protocol, by names such as ``Commit.reward``."""
    of_lies = (one for form in list_forms(config) for one in _list_fields_of(form))
    return {str(one): one for one in (*_list_fields_beyond_lies(), *of_lies)}


@until_edited
@cache
def _list_fields_beyond_lies() -> tuple[OpenField, ...]:
    """Return the added fields of events, and those with ``compare=False`` in any record."""
    modules = [module for name, module in list(sys.modules.items()) if is_of_core(name)]
    forms = {
        form: None
        for module in modules
        for form in list(vars(module).values())
        if isinstance(form, type) and is_dataclass(form) and is_of_core(form.__module__)
        if form not in (Readings, *Config.__mro__)  # A search has only one of each.
    }
    return tuple(
        OpenField(form, field.name)
        for form in forms
        for field in fields(form)
        if not field.compare or (form in FILLED and field.name not in FILLED[form])
    )


@until_edited
@cache
def _list_fields_of(form: type) -> tuple[OpenField, ...]:
    hints, varied, found = read_hints(form), list_varied_fields(form), []
    for field in fields(form):
        hint = hints.get(field.name)
        is_vote = field.name == "objection" and hint is bool
        if field.name not in varied or (field.name == "objection" and not is_vote):
            plain = OpenField(form, field.name, hint, _list_choices(list_alternatives(hint)))
            found.append(_with_declared_labels(plain))
    return tuple(found)


def _with_declared_labels(field: OpenField) -> OpenField:
    """Return an added ``field`` of the published protocol with labels, if its source says so."""
    if field.form not in LABELS_IN or field.is_label or int not in list_alternatives(field.hint):
        return field
    declared = list_alternatives(read_declarations(field.form).get(field.name))
    others = _list_choices([one for one in declared if one is not DeclaredLabel])
    if DeclaredLabel not in declared or others is None:
        return field
    # No validation knows the field, so it can also hold an abstention.
    default = () if field.default is MISSING else (field.default,)
    return field._replace(choices=tuple(distinct((*default, ABSTAINS, *others))), has_labels=True)


def _list_choices(alternatives: Iterable[object]) -> tuple[object, ...] | None:
    choices: list[object] = []
    for one in alternatives:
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


def list_variants[Kind: Message](message: Kind, instance: Instance) -> Iterator[Kind]:
    """Yield ``message`` with each choice of values for the open fields that the rules read."""
    form: type = type(message)
    read = [one for one in _list_fields_of(form) if str(one) in instance.read_fields]
    values = {one.name: some for one in read if (some := one.list_values(instance.labels))}
    if not values:
        yield message
        return
    for chosen in product(*values.values()):
        yield replace(message, **dict(zip(values, chosen, strict=True)))  # type: ignore[arg-type]


def draw_variant[Kind: Message](message: Kind, random: Random, labels: int = 0) -> Kind:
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
