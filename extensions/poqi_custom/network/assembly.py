"""The lies that liars put together from the messages of honest processes.

A liar begins with a message that is sent in some run, in which it may put its own name under the
signatures of one signer, or of all.  Then it replaces one part: in one place, or a plain value
wherever it occurs.  A part *can have* each value that some message has

- in the same place, or
- in the same field of the same kind of record, if the two values have the same shape, or
- anywhere, if the two values have signatures and the same shape.

A certificate has further alternatives (:meth:`Assembly._certificates`), and can be built from
single signatures (:mod:`.certificates`).  No lie has a signature of an honest process that is in
none of the messages.  More messages take a lie away only if they tell more about :mod:`.kinds`, or
about the fields that name signers.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import chain, combinations
from typing import NamedTuple

from poqi_checker.budget import check_budget, count_work
from poqi_custom.network.certificates import CertificateBuilder, SignerFields, Slot
from poqi_custom.network.kinds import Fit, Kinds, TypeRules
from poqi_custom.network.terms import Form, Term, Terms
from poqi_custom.processes.process import Signed

type _Place = tuple[Hashable, ...]
"""The way from a message to one of its parts: the kind of each record, and the part's name."""

_ANYWHERE = "anywhere"
_SIGNED: _Place = (Signed, None), None
"""The place of the content of a message that is signed as a whole."""
_MOST_CHANGES = 1_000_000
"""The number of replacements, repeated ones included, at which an assembly gives up."""
_WORK_OF_A_CHANGE = 18


class TooManyLiesError(Exception):
    """Liars can put together more messages than are tried."""


class MessageField(NamedTuple):
    """A plain value in a message, or the message itself if it is one.

    Attributes:
        path: the index of each part on the way to it.
        values: all that messages have there.
        is_tag: whether it names the kind of its record, or of the message.
    """

    path: tuple[int, ...]
    value: Term
    values: Collection[Term]
    is_tag: bool


class Assembly:
    """The lies of some liars.

    Attributes:
        whole: the given messages, also with the liars' names under signatures.
    """

    def __init__(self, terms: Terms, messages: Collection[Term], lying: Collection[int]) -> None:
        self._terms, self._lying = terms, frozenset(lying)
        self._signatures = frozenset[Term]().union(*(one.signatures for one in messages))
        self._unforged: dict[Term, bool] = {}
        self._said = messages
        self._signer_fields = SignerFields(terms, messages)
        renamed = (it for message in messages for it in self._with_own_name(message))
        self.whole = list(dict.fromkeys(chain(messages, filter(self.is_unforged, renamed))))
        self._values: dict[Hashable, dict[Term, None]] = defaultdict(dict)
        """A place, a field or a shape -> the values that messages have there."""
        self._known: dict[tuple[Term, _Place], list[Term]] = {}
        self._tags: dict[tuple[Hashable, _Place], tuple[Hashable, dict[Term, Hashable]]] = {}
        """The class and fields of records, and their place -> what :meth:`.Kinds.tags` returns."""
        self._type_rules: dict[Hashable, TypeRules] = {}
        self._changes = 0

    def _with_own_name(self, message: Term) -> Iterator[Term]:
        def renamed(term: Term, signers: Collection[Hashable], liar: int, *, admits: bool) -> Term:
            if not term.signatures:
                return term
            is_replaced = term.form is Form.SIGNATURE and term.head.label in signers
            head = term.head._replace(label=liar) if is_replaced else term.head
            parts = [renamed(part, signers, liar, admits=admits) for part in term.parts]
            changed = self._terms.made(head, parts)
            return self._signer_fields.matched(term, changed) if admits else changed

        signers = sorted({one.head.label for one in message.signatures}, key=repr)
        for replaced in [*([one] for one in signers), signers] if signers else ():
            for liar in sorted(self._lying):
                yield renamed(message, replaced, liar, admits=False)
                if self._signer_fields:
                    yield renamed(message, replaced, liar, admits=True)

    def is_unforged(self, term: Term) -> bool:
        """Return whether each signature of an honest process in a term is in some message."""
        known = self._unforged.get(term)
        if known is None:
            is_honest = term.form is Form.SIGNATURE and term.head.label not in self._lying
            known = self._unforged[term] = (
                term in self._signatures if is_honest else all(map(self.is_unforged, term.parts))
            )
        return known

    def _counted(self, changed: Term) -> bool:
        """Count a replacement, and return whether it forges nothing."""
        self._changes += 1
        if self._changes > _MOST_CHANGES:
            raise TooManyLiesError
        if not self._changes % 1_000:
            count_work(1_000 * _WORK_OF_A_CHANGE)
            check_budget()
        return self.is_unforged(changed)

    def _is_own(self, term: Term) -> bool:
        return bool(term.signers) and self._lying.issuperset(term.signers)

    def assembled(self) -> Iterator[Term]:
        """Yield the lies in which a part is replaced; some are yielded more than once.

        Raises:
            TooManyLiesError: there are too many.
        """
        self._note_all()
        by_kind = defaultdict[Hashable, list[Term]](list)
        for message in self.whole:
            by_kind[self._kind_of(message)].append(_unsigned(message))
        self._type_rules = {kind: TypeRules(several) for kind, several in by_kind.items()}
        for message in self.whole:
            if message.signatures:
                self._values[_ANYWHERE, message.shape][message] = None
        for shape in dict.fromkeys(message.shape for message in self.whole):
            yield from self._values[_ANYWHERE, shape]
        for message in self.whole:
            yield from self._changed(message, ())
            yield from self._changed_everywhere(message)
        yield from self._with_other_tags()

    def _note_all(self) -> None:
        if not self._values:
            self._note(self.whole, (), Kinds(map(_unsigned, self.whole)))

    def fields(self, message: Term) -> Iterator[MessageField]:
        """Yield the plain values in one of the :attr:`whole` messages, at any depth."""

        def inside(term: Term, place: _Place, path: tuple[int, ...]) -> Iterator[MessageField]:
            tag, kinds = self._tags.get((term.kind, place), (None, {}))
            for index, (part, its_place, keys) in enumerate(self._parts(term, place)):
                if part.parts:
                    yield from inside(part, its_place, (*path, index))
                elif kinds and term.head.names[index] == tag:
                    yield MessageField((*path, index), part, kinds, is_tag=True)
                else:
                    values = {it for key in keys for it in self._values[key]}
                    # A signed tuple usually begins with its kind, as a message does.
                    is_first = place[-2:] == _SIGNED and term.head.names[index:][:2] == (0, 1)
                    yield MessageField(
                        (*path, index), part, values, is_tag=is_first and part.is_text
                    )

        self._note_all()
        if not message.parts:
            alike = {it for it in self.whole if not it.parts and it.kind is message.kind}
            yield MessageField((), message, alike, is_tag=True)
        yield from inside(message, (), ())

    def _kind_of(self, message: Term) -> Hashable:
        place = _SIGNED if message.form is Form.SIGNATURE else ()
        record = _unsigned(message)
        tag, kinds = self._tags.get((record.kind, place), (None, {}))
        return place, record.kind, kinds.get(record.fields[tag]) if kinds else None

    def fit(self, lie: Term) -> Fit:
        """Return how well a lie from :meth:`assembled` or :meth:`built` fits its kind."""
        rules = self._type_rules.get(self._kind_of(lie))
        return Fit.WELL if rules is None else rules.fit(_unsigned(lie))

    def built(self) -> Iterator[Term]:
        """Yield the lies with a certificate that is built or empty; call :meth:`assembled` first.

        Raises:
            TooManyLiesError: there are too many.
        """
        builder = CertificateBuilder(self._terms, self._said, self._lying, self._signer_fields)
        for message in self.whole:
            slots = list(self._slots(message, (), ()))
            fields = [slot for slot in slots if not slot.term.signatures]
            for slot in slots:
                if slot.term.signatures:
                    yield from filter(self._counted, builder.lies(message, slot, fields))

    def _slots(self, term: Term, place: _Place, path: tuple[int, ...]) -> Iterator[Slot]:
        """Yield the certificates in a term that liars can replace, and the fields beside them."""
        if term.is_certificate:
            yield Slot(path, term)
        elif term.signatures and (
            term.form is Form.RECORD or (term.form is Form.SIGNATURE and self._is_own(term))
        ):
            names_signers = self._signer_fields.of(term)
            for index, (part, its_place, keys) in enumerate(self._parts(term, place)):
                if part.signatures:
                    yield from self._slots(part, its_place, (*path, index))
                elif index not in names_signers:
                    values = [it for key in keys for it in self._values[key] if not it.signatures]
                    yield Slot((*path, index), part, values)

    def _with_other_tags(self) -> Iterator[Term]:
        """Yield messages with another tag, which is a value too if some differ in nothing else."""
        tagged = [
            (message, name, message.fields[name])
            for message in self.whole
            if (name := self._tags.get((message.kind, ()), (None, {}))[0]) is not None
        ]
        by_rest = defaultdict[tuple[Hashable, Hashable], dict[Term, None]](dict)
        for message, name, tag in tagged:
            rest = frozenset(pair for pair in message.fields.items() if pair[0] != name)
            by_rest[message.kind, rest][tag] = None
        others = defaultdict[Hashable, dict[Term, None]](dict)
        for (kind, _), tags in by_rest.items():
            for tag in tags:
                others[kind, tag].update(tags)
        for message, name, tag in tagged:
            index = message.head.names.index(name)
            yield from (
                self._terms.replaced(message, index, it) for it in others[message.kind, tag]
            )

    def _parts(self, term: Term, place: _Place) -> Iterator[tuple[Term, _Place, list[Hashable]]]:
        """Yield each part of a term with its place, and with its keys in :attr:`_values`."""
        tag, kinds = self._tags.get((term.kind, place), (None, {}))
        kind = term.kind, kinds[term.fields[tag]] if kinds else None
        # Tuples in different places have to do with each other only if something names them.
        marks: Sequence[Hashable] = [None]
        if not (kinds or term.signatures) and term.head.names[:1] == (0,):
            marks = [pair for pair in term.fields.items() if pair[1].is_text]
        for index, part in enumerate(term.parts):
            name = term.head.names[index] if term.form is Form.RECORD else None
            its_place = (*place, kind, name)
            keys: list[Hashable] = [its_place]
            if term.form is Form.SIGNATURE:
                keys.append((Form.SIGNATURE, part.shape))
            elif term.form is Form.RECORD:
                keys += [(kind, mark, name, part.shape) for mark in marks]
            if part.signatures:
                keys.append((_ANYWHERE, part.shape))
            yield part, its_place, keys

    def _note(self, terms: Collection[Term], place: _Place, kinds: Kinds) -> None:
        """Note the values in ``terms``, which are all that messages have in one place."""
        records = defaultdict[Hashable, list[Term]](list)
        for term in terms:
            if term.form is Form.RECORD:
                records[term.kind].append(term)
        for kind, several in records.items():
            self._tags[kind, place] = kinds.tags(several, are_messages=place in ((), _SIGNED))
        places = dict[_Place, None]()
        for term in terms:
            for part, its_place, keys in self._parts(term, place):
                places[its_place] = None
                for key in keys:
                    self._values[key][part] = None
        for its_place in places:
            self._note(list(self._values[its_place]), its_place, kinds)

    def _changed(self, term: Term, place: _Place) -> list[Term]:
        """Return the terms that differ from ``term`` in one part."""
        known = self._known.get((term, place))
        if known is None:
            options = [
                [*(it for key in keys for it in self._values[key]), *self._changed(part, its_place)]
                for part, its_place, keys in self._parts(term, place)
            ]
            changed: Iterator[Term] = (
                self._terms.replaced(term, index, option)
                for index, several in enumerate(options)
                for option in dict.fromkeys(several)
            )
            if term.is_certificate:
                changed = self._certificates(term, options)
            elif self._signer_fields.of(term):
                matched = self._signer_fields.matched
                changed = (it for lie in list(changed) for it in (lie, matched(term, lie)))
            known = list(dict.fromkeys(filter(self._counted, changed)))
            self._known[term, place] = known
        return known

    def _certificates(self, certificate: Term, options: list[list[Term]]) -> Iterator[Term]:
        """Yield the alternatives to a certificate; ``options`` has those to each of its elements.

        An alternative has

        - fewer elements, or one element in every place;
        - one other element: any if the elements sign different values, and otherwise one for the
          same value, one of a liar, or one of the same signer that differs in a single part; or
        - the same signers under another value, where the liars' elements may stay as they are.
        """
        terms, head, elements = self._terms, certificate.head, certificate.parts
        is_mixed = len({element.statement for element in elements}) > 1
        for size in range(1, len(elements)):
            yield from (terms.made(head, some) for some in combinations(elements, size))
        for index, element in enumerate(elements):
            yield terms.made(head, [element] * len(elements))
            for option in dict.fromkeys(options[index]):
                is_close = option.statement == element.statement or (
                    option.signers == element.signers and _differences(option, element) == 1
                )
                if is_mixed or is_close or self._is_own(option):
                    yield terms.replaced(certificate, index, option)
        for statement in dict.fromkeys(option.statement for option in options[0]):
            others = [self._restated(element, iter(statement)) for element in elements]
            if all(other in several for other, several in zip(others, options, strict=True)):
                yield terms.made(head, others)
                pairs = zip(elements, others, strict=True)
                yield terms.made(head, [own if self._is_own(own) else it for own, it in pairs])

    def _restated(self, term: Term, statement: Iterator[Term]) -> Term:
        """Return ``term`` with the next values of ``statement`` under its outermost signatures."""
        if term.form is Form.SIGNATURE:
            return self._terms.made(term.head, [next(statement, term.parts[0])])
        return self._terms.made(term.head, [self._restated(it, statement) for it in term.parts])

    def _changed_everywhere(self, message: Term) -> Iterator[Term]:
        """Yield ``message`` with a plain value replaced by one that all its places can have."""
        shared: dict[Term, dict[Term, None]] = {}

        def visit(term: Term, place: _Place) -> None:
            for part, its_place, keys in self._parts(term, place):
                if part.form is Form.LEAF:
                    values = {it: None for key in keys for it in self._values[key] if not it.parts}
                    shared[part] = {it: None for it in shared.get(part, values) if it in values}
                visit(part, its_place)

        def changed(term: Term, old: Term, new: Term) -> Term:
            if not term.parts:
                return new if term is old else term
            return self._terms.made(term.head, [changed(part, old, new) for part in term.parts])

        visit(message, ())
        lies = (changed(message, old, new) for old in shared for new in shared[old])
        return filter(self._counted, lies)


def _unsigned(message: Term) -> Term:
    return message.parts[0] if message.form is Form.SIGNATURE else message


def _differences(term: Term, other: Term) -> int:
    """Return in how many parts two terms differ; another kind counts as one."""
    if len(term.parts) != len(other.parts):
        return 1
    return (term.head != other.head) + sum(map(_differences, term.parts, other.parts, strict=False))
