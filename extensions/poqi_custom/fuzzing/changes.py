"""Small changes of a message, as in ByzzFuzz (L. Winter and others, OOPSLA 2023).

A part is replaced by a value that honest messages have in its *place*, a number by one above or
below all of theirs, a member of an enum by another, and a certificate by one that is built from the
signatures of the run.  The result is signed again, so that it has only signatures that the liars
can have.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from enum import Enum
from random import Random
from typing import NamedTuple, cast

from poqi_custom.fuzzing.messages import sort_of, tag_of
from poqi_custom.network.certificates import SignerFields
from poqi_custom.network.terms import Form, Term, Terms

_NUMBERS = "numbers"
"""The place that has the numbers of all places."""
_COLLECTIONS = Form.SEQUENCE, Form.SET
_MOST_VALUES = 200
"""The number of values that a place keeps.  The first ones are the simplest."""


class Spot(NamedTuple):
    """A part of a message.

    Attributes:
        path: the index of each part on the way from the message.
        places: keys that this part shares with the parts that can replace it.
    """

    path: tuple[int, ...]
    part: Term
    places: tuple[Hashable, ...]


def _spots(term: Term, path: tuple[int, ...], place: Hashable) -> Iterator[Spot]:
    is_record = term.form is Form.RECORD
    for index, part in enumerate(term.parts):
        name = term.head.names[index] if is_record else None
        places: tuple[Hashable, ...] = ((place, term.kind, name),)
        if is_record and term.head.kind not in (tuple, list, dict):
            # A field of a user's class means the same wherever the object stands.
            places += ((term.kind, tag_of(term), name, part.shape),)
        yield Spot((*path, index), part, places)
        yield from _spots(part, (*path, index), places[0])


def _is_certificate(term: Term) -> bool:
    return bool(term.parts) and term.is_certificate


def _number_in(term: Term) -> int | float | None:
    value = term.value if term.form is Form.LEAF else None
    return cast("int | float", value) if type(value) in (int, float) else None


class Vocabulary:
    """The values that messages have had in each place."""

    def __init__(self) -> None:
        self._values: dict[Hashable, list[Term]] = defaultdict(list)
        self._known: set[tuple[Hashable, Term]] = set()
        self._spots: dict[Term, list[Spot]] = {}
        self._members: set[Hashable] = set()

    def spots(self, message: Term) -> list[Spot]:
        """Return the parts of a message, at any depth."""
        if message not in self._spots:
            self._spots[message] = list(_spots(message, (), tag_of(message)))
        return self._spots[message]

    def learn(self, message: Term) -> None:
        """Add the parts of a message."""
        self._members.update(it.value for it in message.walk() if issubclass(it.head.kind, Enum))
        for _, part, places in self.spots(message):
            for place in places if _number_in(part) is None else (*places, _NUMBERS):
                if (place, part) not in self._known and len(self._values[place]) < _MOST_VALUES:
                    self._known.add((place, part))
                    self._values[place].append(part)

    def values(self, place: Hashable) -> Sequence[Term]:
        """Return the values of a place."""
        return self._values.get(place, ())

    def other_members(self, part: Term, *, is_tag: bool) -> list[Enum]:
        """Return the other members if a part is one of an enum; for a tag, only unused ones."""
        kind = part.head.kind
        members = [it for it in kind if it is not part.value] if issubclass(kind, Enum) else []
        return [it for it in members if not (is_tag and it in self._members)]

    def has(self, spot: Spot, value: Term) -> bool:
        """Return whether some message has had ``value`` in a place of ``spot``."""
        return any((place, value) in self._known for place in spot.places)


class Forge:
    """The making of one lie.

    Attributes:
        has_invented: whether the lie has a part that no honest message has in its place.
    """

    def __init__(
        self,
        terms: Terms,
        vocabulary: Vocabulary,
        random: Random,
        lying: Sequence[int],
        signed: Collection[Term],
    ) -> None:
        """Prepare a lie of the processes ``lying``, who have seen the signatures ``signed``."""
        self._terms = terms
        self._vocabulary = vocabulary
        self._random = random
        self._lying = lying
        self._signed = signed
        self.has_invented = False

    def changed(self, message: Term) -> Term:
        """Return ``message`` with one small change; it may lack signatures (:meth:`signed`)."""
        tag = tag_of(message)
        spots = [spot for spot in self._spots(message) if spot.part is not tag]
        if not spots:
            return message
        # Of two parts the one nearer to the top is taken, as a certificate has many deep ones.
        spot = min(self._random.choices(spots, k=2), key=lambda one: len(one.path))
        if _is_certificate(spot.part) and self._random.random() < 0.7:
            return self._with_other_certificate(message, spot)
        others = [value for value in self._values(spot) if value is not spot.part]
        return self._with_other(message, spot, self._random.choice(others)) if others else message

    def with_invention(self, message: Term) -> Term:
        """Return ``message`` with a part that honest messages may lack, such as a high number."""
        tag = tag_of(message) or message

        def members(part: Term) -> list[Enum]:
            return self._vocabulary.other_members(part, is_tag=part is tag)

        spots = [
            spot
            for spot in self._spots(message)
            if spot.part.head.kind in (int, float, bool)
            or spot.part.form in _COLLECTIONS
            or members(spot.part)
        ]
        if not spots:
            return message
        spot = min(self._random.choices(spots, k=2), key=lambda one: len(one.path))
        if others := members(spot.part):
            invented = self._terms.of(self._random.choice(others))
        else:
            invented = self._invented(spot.part, self._values(spot))
        self.has_invented |= not self._vocabulary.has(spot, invented)
        return self._with_other(message, spot, invented)

    def _spots(self, message: Term) -> list[Spot]:
        spots = self._vocabulary.spots(message)
        return spots if message.form is Form.RECORD else [Spot((), message, ()), *spots]

    def _values(self, spot: Spot) -> Sequence[Term]:
        return self._vocabulary.values(self._random.choice(spot.places)) if spot.places else ()

    def _with_other(self, message: Term, spot: Spot, other: Term) -> Term:
        """Return ``message`` with ``other`` at the spot, or wherever the old part occurs."""
        if spot.part.form is Form.LEAF and self._random.random() < 0.5:
            return self._substituted(message, {spot.part: other}, under_signatures=True)
        return self._with_part(message, spot.path, other)

    def _invented(self, part: Term, values: Sequence[Term]) -> Term:
        """Return a number beyond the honest ones, the other truth value, or fewer elements."""
        random, number = self._random, _number_in(part)
        if part.form in _COLLECTIONS:
            kept = random.choice((0, max(len(part.parts) - 1, 0)))
            return self._terms.made(part.head, part.parts[:kept])
        if number is None:
            return self._terms.of(not part.value)
        known = random.choice((values, self._vocabulary.values(_NUMBERS)))
        numbers = [number, *(it for it in map(_number_in, known) if type(it) is type(number))]
        above, below = max(numbers) + 1, min(numbers) - 1
        return self._terms.of(random.choice((above, above, below, random.choice(numbers))))

    def _with_other_certificate(self, message: Term, spot: Spot) -> Term:
        random, certificate = self._random, spot.part
        elements = list(certificate.parts)
        alike = self._signatures_like(elements[0].outermost[0])
        how = random.choice(("restate", "restate", "restate", "mix", "fewer", "repeat", "stray"))
        if how == "restate" and alike:
            old, new = certificate.statement[0], random.choice(alike).parts[0]
            # The rest of the message must speak of the value that the new signatures are for.
            if random.random() < 0.8:
                differences = dict(_differences(old, new))
                restated = self._substituted(message, differences, under_signatures=False)
                is_hidden = restated is message and new is not old and not new.parts
                message = self._with_other_field(message) if is_hidden else restated
            elements = self._votes_for(new, certificate)
        elif how == "mix":
            elements = self._mixed_votes(certificate)
        elif how == "fewer":
            elements = random.sample(elements, random.randint(1, max(len(elements) - 1, 1)))
        elif how == "repeat":
            elements = [random.choice(elements)] * len(elements)
        elif alike:
            index = random.randrange(len(elements))
            elements[index] = self._element(elements[index], random.choice(alike))
        return self._with_part(message, spot.path, self._terms.made(certificate.head, elements))

    def _with_other_field(self, message: Term) -> Term:
        """Return ``message`` with another value in a field: a guess at what a hash stands for."""
        options = [
            (spot.path, value)
            for spot in self._spots(message)
            if len(spot.path) == 1 and not spot.part.signatures and spot.part is not tag_of(message)
            for value in self._vocabulary.values(spot.places[0])
            if value is not spot.part
        ]
        return self._with_part(message, *self._random.choice(options)) if options else message

    def _signatures_like(self, signature: Term) -> list[Term]:
        """Return the run's signatures under values of the same kind as ``signature`` has."""
        (value,) = signature.parts
        sort = sort_of(value)
        return [
            one
            for one in self._signed
            if one.parts[0].shape == value.shape or sort_of(one.parts[0]) == sort
        ]

    def _own(self, model: Term, liar: int, statement: Term) -> Term:
        return self._terms.made(model.head._replace(label=liar), [statement])

    def _votes_for(self, statement: Term, certificate: Term) -> list[Term]:
        """Return elements for a ``certificate``, from all signatures under ``statement``."""
        model = certificate.outermost[0]
        signatures = [one for one in self._signed if one.parts[0] is statement]
        signatures += [self._own(model, liar, statement) for liar in self._lying]
        return self._elements(certificate, signatures)

    def _mixed_votes(self, certificate: Term) -> list[Term]:
        """Return elements for a ``certificate`` whose signers sign values of their own."""
        random, model = self._random, self._random.choice(certificate.outermost)
        alike = self._signatures_like(model)
        statement = model.parts[0]
        if statement.parts and random.random() < 0.6:
            # Such values usually agree in one part, such as the view.
            index = random.randrange(len(statement.parts))
            wanted = statement.parts[index : index + 1]
            agreeing = [one for one in alike if one.parts[0].parts[index : index + 1] == wanted]
            if len(agreeing) + len(self._lying) >= len(certificate.parts):
                alike = agreeing
        random.shuffle(alike)
        for liar in self._lying:
            statement = random.choice([model, *alike[:1]]).parts[0]
            alike.append(self._own(model, liar, statement))
        return self._elements(certificate, alike)

    def _elements(self, certificate: Term, signatures: Sequence[Term]) -> list[Term]:
        """Return an element for each signer, or only as many as ``certificate`` has."""
        by_signer = list({one.head.label: one for one in signatures}.values())
        surplus = len(by_signer) - len(certificate.parts)
        if self._random.random() < 0.6:
            for _ in range(surplus):
                del by_signer[self._random.randrange(len(by_signer))]
        return [self._element(certificate.parts[0], one) for one in by_signer]

    def _element(self, model: Term, signature: Term) -> Term:
        """Return an element like ``model`` around another signature, as in ``(signer, vote)``."""
        old = model.outermost[0]
        if model is old:
            return signature
        changes = dict(_differences(old.parts[0], signature.parts[0]))
        changes[self._terms.of(old.head.label)] = self._terms.of(signature.head.label)
        return self._substituted(model, changes | {old: signature}, under_signatures=False)

    def _with_part(self, term: Term, path: Sequence[int], part: Term) -> Term:
        if not path:
            return part
        if path[0] >= len(term.parts):  # A substitution has merged two elements of a set.
            return term
        inner = self._with_part(term.parts[path[0]], path[1:], part)
        changed = self._terms.replaced(term, path[0], inner)
        has_numbers = any(it.parts and it.parts[0].head.kind is int for it in term.parts)
        if has_numbers and _is_certificate(term.parts[path[0]]):  # They may be its signers.
            return SignerFields(self._terms, [term]).matched(term, changed)
        return changed

    def _substituted(
        self, term: Term, changes: Mapping[Term, Term], *, under_signatures: bool
    ) -> Term:
        """Return ``term`` with ``changes`` made everywhere, or outside honest signatures."""
        if term in changes:
            return changes[term]
        is_sealed = term.form is Form.SIGNATURE and term.head.label not in self._lying
        if not term.parts or (is_sealed and not under_signatures):
            return term
        parts = [
            self._substituted(part, changes, under_signatures=under_signatures)
            for part in term.parts
        ]
        return self._terms.made(term.head, parts)

    def signed(self, term: Term) -> Term:
        """Return ``term`` with a substitute for each signature that the liars lack."""
        if self._is_available(term):
            return term
        parts = term.parts
        if term.is_certificate:
            parts = tuple(self._substitute_for(term))
        head = term.head
        if term.form is Form.SIGNATURE and head.label not in self._lying:
            head = head._replace(label=self._random.choice(self._lying))
        return self._terms.made(head, [self.signed(part) for part in parts])

    def _substitute_for(self, certificate: Term) -> list[Term]:
        """Return elements for a certificate that the liars lack; if possible, as many as it has."""
        random, size = self._random, len(certificate.parts)
        if random.random() < (0.7 if len(set(certificate.statement)) > 1 else 0.15):
            return self._mixed_votes(certificate)
        elements = self._votes_for(random.choice(certificate.statement), certificate)
        if len(elements) >= size:
            return elements
        counts = Counter(one.parts[0] for one in self._signatures_like(certificate.outermost[0]))
        backed = [value for value, count in counts.items() if count + len(self._lying) >= size]
        if backed and random.random() < 0.7:
            return self._votes_for(random.choice(backed), certificate)
        return self._mixed_votes(certificate)

    def _is_available(self, term: Term) -> bool:
        return all(one in self._signed or one.head.label in self._lying for one in term.signatures)


def _differences(old: Term, new: Term) -> Iterator[tuple[Term, Term]]:
    """Yield the pairs of parts in which two terms differ."""
    if old is new:
        return
    yield old, new
    if old.form is new.form is Form.RECORD and len(old.parts) == len(new.parts):
        for part, its in zip(old.parts, new.parts, strict=True):
            yield from _differences(part, its)
