"""Tell the kinds of records apart that have the same class and the same fields.

``("vote", 1)`` and ``("ask", 2)`` are two kinds of messages, and ``("old", 1)`` and ``("new", 2)``
are two values of one kind.  The search mixes parts only within a kind.  A field is a *tag*, which
names the kind, if

- its value decides the type of another field, wherever it stands; or else
- it is a text or an enum at the start of a message, or has the name ``kind`` or ``type``.

In doubt a field is not a tag, which gives liars more messages.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from enum import IntEnum, auto
from itertools import combinations
from types import NoneType

from poqi_custom.network.terms import Term
from poqi_traces.custom.fields import as_in_source

type _Types = dict[Hashable, set[type]]
"""The name of a field -> the types that it has in some records."""

type _Path = tuple[Hashable, ...]
"""The names of the fields on the way from a message to one of its parts."""

_NAMES_OF_TAGS = "kind", "type"


class Kinds:
    """The kinds of the records in some messages."""

    def __init__(self, messages: Iterable[Term]) -> None:
        self._fields = defaultdict[Term, set[Hashable]](set)
        """A text -> the fields of messages in which it stands, outside of signatures."""
        for message in messages:
            self._note(message, ())

    def _note(self, record: Term, place: tuple[Hashable, ...]) -> None:
        for name, part in record.fields.items():
            if part.is_text:
                self._fields[part].add((*place, record.kind, name))
            self._note(part, (*place, record.kind, name))

    def tags(
        self, records: Sequence[Term], *, are_messages: bool
    ) -> tuple[Hashable, dict[Term, Hashable]]:
        """Return the name of the tag of records with the same fields, and the kind of each value.

        The dictionary is empty if the records have no tag.
        """
        declared = _declared_tag(records)
        found = []
        for name in records[0].fields:
            types = _types_by_value(records, name)
            is_text = bool(types) and all(value.is_text for value in types)
            # A text that also stands in another field is a value that messages carry around.
            is_tag = are_messages and is_text and all(len(self._fields[it]) < 2 for it in types)
            may_be_none = is_tag or (is_text and name in declared)
            groups = _groups(types, may_be_none=may_be_none)
            separates = len(set(groups.values())) > 1
            if separates or (is_tag and name in declared):
                mixtures = sum(len(it) - 1 for fields in types.values() for it in fields.values())
                rank = not separates, not is_text, name not in declared, mixtures, len(types)
                found.append((rank, name, {it: it for it in types} if is_tag else groups))
        if not found:
            return None, {}
        _, name, kinds = min(found, key=lambda option: option[0])
        return name, dict(kinds)


def _declared_tag(records: Sequence[Term]) -> Collection[Hashable]:
    """Return the names of the fields in which authors usually put the kind."""
    kind, names = records[0].head.kind, records[0].head.names
    if names[0] == 0:
        return (0,)
    texts = [name for name in names if isinstance(name, str)]
    return [name for name in texts if as_in_source(kind, name).lstrip("_") in _NAMES_OF_TAGS]


def _types_by_value(records: Sequence[Term], name: Hashable) -> dict[Term, _Types]:
    """Map each value of a field to the types of the other fields; empty unless all are plain."""
    found = defaultdict[Term, _Types](lambda: defaultdict(set))
    for record in records:
        value = record.fields[name]
        if not _can_be_tag(value):
            return {}
        types = found[value]
        for other, part in record.fields.items():
            if other != name:
                types[other].add(part.head.kind)
    return found


def _groups(types: dict[Term, _Types], *, may_be_none: bool) -> dict[Term, Hashable]:
    """Map each value to the first of the values whose records have types that fit its own.

    With ``may_be_none``, a field that is always None does not fit one that never is.
    """

    def differ(one: set[type], other: set[type]) -> bool:
        return one.isdisjoint(other) and (may_be_none or {NoneType} not in (one, other))

    groups: dict[Term, Hashable] = {}
    members = defaultdict[Hashable, list[_Types]](list)
    for value, fields in types.items():
        fitting = (
            first
            for first, several in members.items()
            if not any(differ(fields[name], it[name]) for it in several for name in fields)
        )
        groups[value] = next(fitting, value)
        if fields not in members[groups[value]]:
            members[groups[value]].append(fields)
    return groups


class Fit(IntEnum):
    """How well the types in a lie agree with its texts and numbers."""

    WELL = auto()
    DOUBTFUL = auto()
    """The lie has None where such messages never do, or the reverse."""
    ILL = auto()


class TypeRules:
    """The types that go with each text or number in some messages of one kind.

    This covers a tag that :class:`Kinds` cannot use, such as one in a header beside the body.
    """

    def __init__(self, messages: Iterable[Term]) -> None:
        seen = defaultdict[tuple[_Path, _Path], dict[Term, set[type]]](lambda: defaultdict(set))
        for message in messages:
            parts = dict(_parts_by_path(message, ()))
            for path, value in parts.items():
                for other, part in parts.items() if _can_be_tag(value) else ():
                    seen[path, other][value].add(part.head.kind)
        self._rules = {
            paths: dict(types)
            for paths, types in seen.items()
            if paths[0] != paths[1] and _has_disjoint(types.values())
        }

    def fit(self, lie: Term) -> Fit:
        """Return how well a lie fits the messages."""
        fit, parts = Fit.WELL, dict(_parts_by_path(lie, ())) if self._rules else {}
        for (path, other), types in self._rules.items():
            usual = types.get(parts[path]) if path in parts and other in parts else None
            if usual and (kind := parts[other].head.kind) not in usual:
                is_optional = kind is NoneType or usual == {NoneType}
                fit = max(fit, Fit.DOUBTFUL if is_optional else Fit.ILL)
        return fit


def _parts_by_path(record: Term, path: _Path) -> Iterator[tuple[_Path, Term]]:
    for name, part in record.fields.items():
        yield (*path, name), part
        yield from _parts_by_path(part, (*path, name))


def _has_disjoint(sets: Iterable[set[type]]) -> bool:
    return any(one.isdisjoint(other) for one, other in combinations(set(map(frozenset, sets)), 2))


def _can_be_tag(value: Term) -> bool:
    return value.is_text or value.head.kind is int
