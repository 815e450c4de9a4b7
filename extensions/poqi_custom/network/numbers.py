"""Lies with a number that no honest process uses: one above all honest ones, or one below."""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator
from typing import cast

from poqi_custom.network.terms import Form, Term, Terms

_ANY_FIELD = "any field"


class NumberInventor:
    """The numbers beyond those of some messages, in each field and in all of them together."""

    def __init__(self, terms: Terms, messages: Iterable[Term], lying: Collection[int]) -> None:
        self._terms, self._lying = terms, lying
        self._honest = defaultdict[tuple[Hashable, type], list[float]](list)
        for field, number, _ in (it for message in messages for it in _numbers_in(message, None)):
            for key in field, _ANY_FIELD:
                self._honest[key, number.head.kind].append(cast("float", number.value))
        self._beyond = {key: (max(it) + 1, min(it) - 1) for key, it in self._honest.items()}

    def __bool__(self) -> bool:
        return bool(self._beyond)

    def lies(self, message: Term) -> Iterator[Term]:
        """Yield ``message`` with one number replaced: in one place, or wherever it occurs."""
        for field, old, path in _numbers_in(message, self._lying):
            keys = (field, old.head.kind), (_ANY_FIELD, old.head.kind)
            for number in dict.fromkeys(it for key in keys for it in self._beyond.get(key, ())):
                new = self._terms.of(number)
                yield self._terms.put(message, path, new)
                everywhere = message
                for _, other, its_path in _numbers_in(message, self._lying):
                    if other is old and not _is_in_set(message, its_path):
                        everywhere = self._terms.put(everywhere, its_path, new)
                yield everywhere


def _numbers_in(
    term: Term, lying: Collection[int] | None, field: Hashable = None, path: tuple[int, ...] = ()
) -> Iterator[tuple[Hashable, Term, tuple[int, ...]]]:
    """Yield the field, the term and the path of each number; only where ``lying`` can change it."""
    if term.head.kind in (int, float):
        yield field, term, path
    if term.form is Form.SIGNATURE and lying is not None and term.head.label not in lying:
        return
    for index, part in enumerate(term.parts):
        its_field = (term.kind, term.head.names[index]) if term.form is Form.RECORD else field
        yield from _numbers_in(part, lying, its_field, (*path, index))


def _is_in_set(term: Term, path: tuple[int, ...]) -> bool:
    """Return whether a path leads through a set, whose elements move when one of them changes."""
    return bool(path) and (term.form is Form.SET or _is_in_set(term.parts[path[0]], path[1:]))
