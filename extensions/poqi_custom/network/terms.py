"""Frozen values as trees of parts, which can be taken apart and put together again.

Equal values with the same types are one :class:`Term`, so terms are compared by identity.  A
record is the same tree whether it is a tuple, a list, a dictionary or an object.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import fields, is_dataclass
from enum import Enum, IntEnum, auto
from functools import cached_property
from typing import NamedTuple, cast

from poqi_custom.network.constructors import arguments_of, constructed
from poqi_custom.network.cycles import filled, frame_of
from poqi_custom.processes.freeze import Strict, freeze, freeze_together
from poqi_custom.processes.frozen import PLAIN, Frozen, Outside, Shared, has_shared, is_open
from poqi_custom.processes.process import Signed
from poqi_custom.processes.thaw import thaw


class Form(IntEnum):
    """How a term consists of its parts."""

    LEAF = auto()
    SIGNATURE = auto()
    """A signature, whose one part is the signed value."""
    RECORD = auto()
    """Each part has its own meaning, as in a named tuple, or a dictionary with texts as keys."""
    SEQUENCE = auto()
    """Another dictionary, a queue, or a list or tuple of signatures of one kind."""
    SET = auto()


class Parts(IntEnum):
    """What the parts of a term are to its value."""

    ELEMENTS = auto()
    ITEMS = auto()
    ATTRIBUTES = auto()
    ARGUMENTS = auto()
    """The arguments of the constructor, which computes the rest (:mod:`.constructors`)."""
    IN_FRAME = auto()
    """The values in the fields of a cycle of objects (:mod:`.cycles`)."""


class TermHead(NamedTuple):
    """All of a term but its parts.

    Attributes:
        kind: the class of the value.
        label: a leaf's value, a signature's signer, the frame of a cycle, or the :class:`.Frozen`
            object without its content.
        names: the names of the parts of a record.
    """

    form: Form
    kind: type
    label: Hashable = None
    names: tuple[Hashable, ...] = ()
    role: Parts = Parts.ELEMENTS


class Term:
    """A value in a message or in the state of a process."""

    def __init__(self, head: TermHead, parts: tuple[Term, ...]) -> None:
        self.head, self.parts, self.form = head, parts, head.form

    @cached_property
    def outermost(self) -> tuple[Term, ...]:
        """The signatures in the term that are not inside another signature."""
        if self.form is Form.SIGNATURE:
            return (self,)
        return tuple(signature for part in self.parts for signature in part.outermost)

    @cached_property
    def signatures(self) -> frozenset[Term]:
        """All signatures in the term, also those inside signed values."""
        return frozenset(self.outermost).union(*(part.signatures for part in self.parts))

    @cached_property
    def signers(self) -> tuple[Hashable, ...]:
        """The signers of the outermost signatures."""
        return tuple(one.head.label for one in self.outermost)

    @cached_property
    def statement(self) -> tuple[Term, ...]:
        """The values under the outermost signatures."""
        return tuple(one.parts[0] for one in self.outermost)

    @cached_property
    def kind(self) -> Hashable:
        """What tells the term from other kinds of values: its class, and a record's fields."""
        head = self.head
        return (head.kind, frozenset(head.names)) if self.form is Form.RECORD else head.kind

    @cached_property
    def fields(self) -> dict[Hashable, Term]:
        """The parts of a record by name; empty for any other term."""
        return dict(zip(self.head.names, self.parts, strict=False))

    @cached_property
    def is_text(self) -> bool:
        """Whether the term is a text or a member of an enum."""
        return self.form is Form.LEAF and issubclass(self.head.kind, str | bytes | Enum)

    @cached_property
    def shape(self) -> Hashable:
        """What code needs to take the term apart: the names of fields, and the types of leaves."""
        if self.form is Form.RECORD:
            return frozenset((name, part.shape) for name, part in self.fields.items())
        return self.head.kind, frozenset(part.shape for part in self.parts)

    @cached_property
    def text(self) -> str:
        """A text by which terms are sorted, the same in every Python process."""
        label = self.head.label.value if isinstance(self.head.label, Strict) else self.head.label
        parts = ", ".join(part.text for part in self.parts)
        keys = self.head.names if self.head.role is Parts.ITEMS else ""
        return f"{self.head.kind.__name__} {label!r}({parts}){keys}"

    @property
    def is_certificate(self) -> bool:
        """Whether the term is a collection in which every element has a signature."""
        is_collection = self.form is Form.SEQUENCE or self.form is Form.SET
        return is_collection and all(part.outermost for part in self.parts)

    @cached_property
    def value(self) -> Hashable:
        """The frozen value.

        Raises:
            UnmakeableError: the constructor of a user's class refuses its parts.
        """
        form, kind, label, names, role = self.head
        parts = [part.value for part in self.parts]
        if form is Form.LEAF:
            return cast("Strict", label).value
        if role is Parts.IN_FRAME:
            return filled(label, parts)
        if any(part._has_shared for part in self.parts):
            # Each part has numbered its shared objects from 0.
            parts = freeze_together(list(map(thaw, parts)))
        if form is Form.SIGNATURE:
            return Signed(cast("int", label), parts[0])
        held = cast("tuple[tuple[str, Hashable], ...]", tuple(zip(names, parts, strict=False)))
        if role is Parts.ARGUMENTS:
            return constructed(kind, dict(held))
        if isinstance(label, Frozen):
            if role is Parts.ATTRIBUTES:
                return freeze(thaw(label._replace(attributes=held)))
            if role is Parts.ITEMS:
                return freeze(thaw(label._replace(content=held)))
            content = frozenset(parts) if form is Form.SET else tuple(parts)
            # Thawing drops the second of two equal keys of a dictionary.
            return freeze(thaw(label._replace(content=content)))
        make = cast("Callable[[list[Hashable]], Hashable]", getattr(kind, "_make", kind))
        return make(parts)

    @cached_property
    def _has_shared(self) -> bool:
        if self.form is Form.LEAF or self.head.role in (Parts.ARGUMENTS, Parts.IN_FRAME):
            return has_shared(self.value)
        return any(part._has_shared for part in self.parts)

    def walk(self) -> Iterator[Term]:
        """Yield the term, its parts, their parts, and so on."""
        yield self
        for part in self.parts:
            yield from part.walk()


class Terms:
    """The terms that were made so far."""

    def __init__(self) -> None:
        self._terms: dict[tuple[TermHead, tuple[Term, ...]], Term] = {}

    def made(self, head: TermHead, parts: Iterable[Term]) -> Term:
        """Return the term with this head and these parts."""
        if head.form is Form.SET:
            parts = sorted(set(parts), key=lambda part: part.text)
        key = head, tuple(parts)
        term = self._terms.get(key)
        if term is None:
            term = self._terms[key] = Term(*key)
        return term

    def replaced(self, term: Term, index: int, part: Term) -> Term:
        """Return ``term`` with another part at ``index``."""
        return self.made(term.head, (*term.parts[:index], part, *term.parts[index + 1 :]))

    def put(self, term: Term, path: Sequence[int], part: Term) -> Term:
        """Return ``term`` with another part at a ``path`` of indices."""
        if not path:
            return part
        return self.replaced(term, path[0], self.put(term.parts[path[0]], path[1:], part))

    def of(self, value: Hashable) -> Term:
        """Return the term of a frozen value; an object with two references becomes two objects."""
        kind = type(value)
        if isinstance(value, Shared):
            return self._of_cycle(value) if is_open(value.content) else self.of(value.content)
        if isinstance(value, Signed) and type(value.signer) is int:
            head = TermHead(Form.SIGNATURE, Signed, value.signer)
            return self.made(head, [self.of(value.value)])
        if kind in PLAIN:
            return self._leaf(value)
        made_by = value.kind if isinstance(value, Frozen) else kind
        if arguments := arguments_of(made_by, value):
            head = TermHead(Form.RECORD, made_by, None, tuple(arguments), Parts.ARGUMENTS)
            return self.made(head, map(self.of, arguments.values()))
        if isinstance(value, Frozen):
            return self._of_object(value)
        if is_dataclass(value) and not isinstance(value, type):
            names = [field.name for field in fields(value) if hasattr(value, field.name)]
            held = tuple((name, getattr(value, name)) for name in names)
            return self._of_object(Frozen(kind, attributes=held)) if held else self._leaf(value)
        if isinstance(value, frozenset) and value:
            return self.made(TermHead(Form.SET, kind), map(self.of, value))
        if isinstance(value, tuple) and value:
            return self._of_tuple(value)
        return self._leaf(value)

    def _of_cycle(self, value: Shared) -> Term:
        kind, cycle = cast("Frozen", value.content).kind, freeze(thaw(value))
        arguments = arguments_of(kind, cycle)
        # An argument that is part of the cycle would be taken apart forever.
        if arguments and not any(map(has_shared, arguments.values())):
            head = TermHead(Form.RECORD, kind, None, tuple(arguments), Parts.ARGUMENTS)
            return self.made(head, map(self.of, arguments.values()))
        frame, parts = frame_of(cycle)
        if not parts:
            return self.made(TermHead(Form.LEAF, kind, Strict(cycle)), ())
        head = TermHead(Form.RECORD, kind, frame, tuple(parts), Parts.IN_FRAME)
        return self.made(head, map(self.of, parts.values()))

    def _leaf(self, value: Hashable) -> Term:
        kind = value.kind if isinstance(value, Frozen) else type(value)
        if isinstance(value, Outside):
            kind = type(value.value)
        elif has_shared(value):
            value = freeze(thaw(value))
        return self.made(TermHead(Form.LEAF, kind, Strict(value)), ())

    def _of_tuple(self, value: tuple[Hashable, ...]) -> Term:
        kind, names = type(value), getattr(value, "_fields", ())
        parts = [self.of(part) for part in value]
        if not names and _are_alike_and_signed(parts):
            return self.made(TermHead(Form.SEQUENCE, kind), parts)
        return self.made(
            TermHead(Form.RECORD, kind, None, names or tuple(range(len(parts)))), parts
        )

    def _of_object(self, value: Frozen) -> Term:
        kind, content, _, attributes = value
        if attributes and not content:
            names = tuple(name for name, _ in attributes)
            head = TermHead(
                Form.RECORD, kind, value._replace(attributes=()), names, Parts.ATTRIBUTES
            )
            return self.made(head, [self.of(part) for _, part in attributes])
        if not content or not hasattr(kind, "__len__"):
            return self._leaf(value)
        label, parts = value._replace(content=()), [self.of(part) for part in content]
        if isinstance(content, frozenset):
            return self.made(TermHead(Form.SET, kind, label), parts)
        if issubclass(kind, dict) and _are_fields(parts):
            keys = tuple(item.parts[0].value for item in parts)
            head = TermHead(Form.RECORD, kind, label, keys, Parts.ITEMS)
            return self.made(head, [item.parts[1] for item in parts])
        is_certificate = len({it.kind for it in parts}) == 1 and all(it.outermost for it in parts)
        if issubclass(kind, list) and not is_certificate:
            return self.made(TermHead(Form.RECORD, kind, label, tuple(range(len(parts)))), parts)
        return self.made(TermHead(Form.SEQUENCE, kind, label), parts)


def _are_fields(items: Sequence[Term]) -> bool:
    """Return whether the items of a dictionary are fields, and not votes by their voters' names."""
    statements = {item.statement for item in items}
    are_votes = len(statements) == 1 and len({item.signers for item in items}) == len(items) > 1
    return all(item.parts[0].is_text for item in items) and not are_votes


def _are_alike_and_signed(parts: Sequence[Term]) -> bool:
    """Return whether the parts of a plain tuple are the elements of a certificate."""

    def kind_of(term: Term) -> Hashable:
        first = term.fields.get(0)
        return term.kind, first if first is not None and first.is_text else None

    kinds = {(kind_of(part), *map(kind_of, part.statement)) for part in parts}
    return len(kinds) == 1 and all(part.outermost for part in parts)
