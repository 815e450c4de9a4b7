"""Notice if a property reads a part of a record that it has not declared.

A search records only the parts that ``Property.facets`` names, and merges runs that differ in the
others.  So it shows a property only these parts.  If the property asks for another, the question is
answered again with that part declared (:func:`poqi_checker.answer.answer`).
"""

from collections.abc import Callable
from functools import lru_cache
from typing import NoReturn

from poqi_core.history import EVERY_FACET, Facet, Record
from poqi_core.properties import Property, Records

_FACETS = {
    "history": Facet.HISTORY,
    "undecided": Facet.HISTORY,
    "conflicts": Facet.CONFLICTS,
    "outcomes": Facet.OUTCOMES,
    "rewards": Facet.REWARDS,
    "evidence": Facet.EVIDENCE,
}
"""Field of a record -> the facet that fills it."""

_OF_THE_WHOLE = "iter", "getitem", "contains", "hash", "eq", "ne", "lt", "le", "gt", "ge"
"""The special methods of a tuple that can read any of its fields."""


class UndeclaredPartError(BaseException):
    """The property ``name`` has read the undeclared ``facets``.

    It is no ``Exception``, so that an ``except`` in the property does not hide it.
    """

    def __init__(self, name: str, facets: Facet) -> None:
        super().__init__(name, facets)
        self.name, self.facets = name, facets

    def declared_in(self, entry: Property) -> Property:
        """Return ``entry``, with the missing facets if it is the property that has read them."""
        if entry.name != self.name:
            return entry
        return entry._replace(facets=entry.facets | self.facets)


def guarded(entry: Property) -> Property:
    """Return ``entry``, changed to raise :class:`UndeclaredPartError` on an undeclared part."""
    if entry.facets == EVERY_FACET:
        return entry
    form = _record_with(entry.name, entry.facets)

    def shown(records: Records) -> Records:
        return {node: tuple.__new__(form, record) for node, record in records.items()}

    return entry._replace(
        violation=lambda records, predicted: entry.violation(shown(records), predicted),
        occurs=lambda records: entry.occurs(shown(records)),
    )


@lru_cache
def _record_with(name: str, declared: Facet) -> type[Record]:
    """Return a class of records in which the property ``name`` can read only ``declared``."""

    def refusal(facets: Facet) -> Callable[[Record], NoReturn]:
        def refuse(*_: object) -> NoReturn:
            raise UndeclaredPartError(name, facets)

        return refuse

    members: dict[str, object] = {f"__{one}__": refusal(EVERY_FACET) for one in _OF_THE_WHOLE}
    for field in Record._fields:
        facet = _FACETS.get(field, EVERY_FACET)
        if facet not in declared:
            members[field] = property(refusal(facet))
    return type("Record", (Record,), members)
