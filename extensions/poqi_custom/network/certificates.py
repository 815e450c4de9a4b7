"""Certificates that a liar builds from single signatures, and the lists of signers beside them.

A liar who has collected votes can bundle them although no honest process ever does.  It then puts
the certificate into a message, and fills the other fields to match what was signed.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from itertools import combinations, product
from math import prod
from typing import NamedTuple, cast

from poqi_custom.network.terms import Form, Term, Terms
from poqi_custom.processes.freeze import freeze
from poqi_custom.processes.thaw import thaw

_MOST_COMBINATIONS = 256
"""Up to how many combinations of its fields a certificate is put beside; else one field changes."""


class SignerFields:
    """The fields that repeat who has signed another field, as in ``(signer, signature)``."""

    def __init__(self, terms: Terms, messages: Iterable[Term]) -> None:
        self._terms = terms
        records = {it for message in messages for it in message.walk() if it.signatures}
        sizes = Counter(map(_sort_of, records))
        signers = defaultdict[tuple[Hashable, int, int], list[Hashable]](list)
        for record in records:
            for pair in _repetitions(record):
                signers[_sort_of(record), *pair].append(record.parts[pair[1]].signers)
        self._pairs = defaultdict[Hashable, dict[int, int]](dict)
        """A sort of records -> the index of each such field -> that of the signed field."""
        for (sort, index, signed), several in sorted(signers.items(), key=lambda it: it[0][1:]):
            # A number such as a view can equal the signer by chance, but not in most messages.
            is_telling = len(set(several)) > 1 or len(cast("Sequence[int]", several[0])) > 1
            if is_telling and 2 * len(several) > sizes[sort]:
                self._pairs[sort].setdefault(index, signed)

    def __bool__(self) -> bool:
        return bool(self._pairs)

    def of(self, record: Term) -> dict[int, int]:
        """Map the index of each such field of a record to the index of the signed field."""
        return self._pairs.get(_sort_of(record), {}) if self._pairs and record.signatures else {}

    def matched(self, record: Term, changed: Term) -> Term:
        """Return ``changed``, a copy of ``record`` with other signatures, with the true signers."""
        for index, signed in self.of(record).items():
            signers, old = changed.parts[signed].signers, record.parts[index]
            if old.parts:
                make = cast("Callable[[object], object]", type(thaw(old.value)))
                new = self._terms.of(freeze(make(signers)))
            else:
                new = self._terms.of(signers[0]) if len(signers) == 1 else old
            changed = self._terms.replaced(changed, index, new)
        return changed


def _sort_of(record: Term) -> Hashable:
    return record.kind, *(part if part.is_text else part.head.kind for part in record.parts)


def _repetitions(record: Term) -> Iterator[tuple[int, int]]:
    """Yield the indices of two fields, of which the first has the signers of the second."""
    for index, part in enumerate(record.parts) if record.form is Form.RECORD else ():
        numbers = part.parts or (part,)
        if part.head.kind in (int, tuple, list, set, frozenset) and all(
            number.head.kind is int for number in numbers
        ):
            claimed = Counter(number.value for number in numbers)
            for signed, other in enumerate(record.parts):
                if Counter(other.signers) == claimed:
                    yield index, signed


class Slot(NamedTuple):
    """A part of a message that a liar can fill.

    Attributes:
        path: the index of the part in the message, in that part, and so on.
        values: what messages have there.
    """

    path: tuple[int, ...]
    term: Term
    values: Sequence[Term] = ()


class CertificateBuilder:
    """The certificates that some liars can build, and the messages that carry them."""

    def __init__(
        self,
        terms: Terms,
        messages: Collection[Term],
        lying: Collection[int],
        signers: SignerFields,
    ) -> None:
        """Prepare the certificates for the signatures in the ``messages`` of honest processes."""
        parts = {part for message in messages for part in message.walk()}
        self._sizes = {len(part.parts) for part in parts if part.is_certificate}
        self._terms, self._signer_fields = terms, signers
        self._signers = defaultdict[Hashable, dict[Term, set[Hashable]]](dict)
        """A shape -> each signed value with that shape -> who can have signed it."""
        signatures = [part for part in parts if part.form is Form.SIGNATURE]
        for signature in sorted(signatures, key=lambda it: it.text):
            (value,) = signature.parts
            self._signers[value.shape].setdefault(value, {*lying}).add(signature.head.label)
        self._done = set[Hashable]()

    def lies(self, message: Term, certificate: Slot, fields: Sequence[Slot]) -> Iterator[Term]:
        """Yield ``message`` with each other certificate, and with ``fields`` that match it."""
        old = certificate.term
        empty = self._terms.of(self._terms.made(old.head, ()).value)
        frame = self._put(message, certificate.path, empty, message)
        if self._is_new(frame, certificate.path):
            yield from self._filled(frame, fields, [field.values for field in fields], ())
        statements = {element.statement for element in old.parts}
        is_plain = len(statements) == len(old.parts[0].statement) == 1
        if not is_plain or len(old.parts) not in self._sizes:
            return
        (signed,) = old.parts[0].statement
        if not self._is_new(frame, certificate.path, signed, len(old.parts)):
            return
        shown = {part for field in fields for part in field.term.walk()}
        for value, signers in self._signers[signed.shape].items():
            pairs = list(_corresponding(signed, value))
            needed = {new for was, new in pairs if was in shown}
            options = [
                [*field.values, *(new for was, new in pairs if was is field.term)]
                for field in fields
            ]
            filled = list(self._filled(message, fields, options, needed))
            size = min(len(signers), len(old.parts))
            for some in combinations(sorted(cast("set[int]", signers)), size):
                elements = [self._signed(old.parts[0], signer, value) for signer in some]
                built = self._terms.made(old.head, elements)
                yield from (self._put(it, certificate.path, built, message) for it in filled)

    def _is_new(self, *key: Hashable) -> bool:
        is_new = key not in self._done
        self._done.add(key)
        return is_new

    def _signed(self, element: Term, signer: int, value: Term) -> Term:
        """Return an element of a certificate with another signature in it."""
        if element.form is Form.SIGNATURE:
            return self._terms.made(element.head._replace(label=signer), [value])
        parts = [self._signed(it, signer, value) if it.signatures else it for it in element.parts]
        return self._signer_fields.matched(element, self._terms.made(element.head, parts))

    def _put(self, term: Term, path: Sequence[int], part: Term, original: Term) -> Term:
        """Return ``term`` with another part; ``original`` tells which fields name its signers."""
        if not path:
            return part
        index = path[0]
        inner = self._put(term.parts[index], path[1:], part, original.parts[index])
        return self._signer_fields.matched(original, self._terms.replaced(term, index, inner))

    def _filled(
        self,
        message: Term,
        fields: Sequence[Slot],
        options: Sequence[Sequence[Term]],
        needed: Collection[Term],
    ) -> Iterator[Term]:
        """Yield ``message`` with other values in ``fields``, among which are the ``needed``."""
        for values in _combinations([field.term for field in fields], options):
            if {part for value in values for part in value.walk()}.issuperset(needed):
                lie = message
                for field, value in zip(fields, values, strict=True):
                    lie = lie if value is field.term else self._terms.put(lie, field.path, value)
                yield lie


def _combinations(
    old: Sequence[Term], options: Sequence[Sequence[Term]]
) -> Iterator[Sequence[Term]]:
    distinct = [list(dict.fromkeys(several)) for several in options]
    if prod(map(len, distinct)) <= _MOST_COMBINATIONS:
        yield from product(*distinct)
        return
    for index, several in enumerate(distinct):
        yield from ([*old[:index], option, *old[index + 1 :]] for option in several)


def _corresponding(old: Term, new: Term) -> Iterator[tuple[Term, Term]]:
    """Yield the two terms, and each pair of their parts that stand in the same field."""
    yield old, new
    if old.form is Form.RECORD and old.head == new.head:
        for pair in zip(old.parts, new.parts, strict=True):
            yield from _corresponding(*pair)
