"""The values of attributes and messages in a proof, as numbers, with their signatures."""

from collections.abc import Collection, Hashable

from poqi_checker.budget import count_work
from poqi_core.interning import Numbering
from poqi_custom.network.signatures import publications
from poqi_custom.network.terms import Form, Parts, Term, TermHead, Terms
from poqi_custom.processes.freeze import StrictNumbering, UncopyableError, freeze_together
from poqi_custom.processes.frozen import has_shared
from poqi_custom.processes.order import Shuffle
from poqi_custom.processes.process import Packet
from poqi_custom.processes.rebuilt import note_shared_parts
from poqi_custom.processes.thaw import thaw

_WORK_TO_THAW, _WORK_TO_FREEZE, _WORK_TO_BLUR = 1, 2, 6
"""The work for each part of a value; votes in a dictionary can cost far more than the call."""


class NoProofError(Exception):
    """The protocol is too large for a proof by splitting, or does what that cannot follow."""


class Values:
    """The values of attributes and the messages, as numbers.

    Attributes:
        signatures: the packets that make signatures public (:mod:`.signatures`).
    """

    def __init__(self, terms: Terms, quorum: int) -> None:
        """Begin without values; a certificate has at least ``quorum`` signatures."""
        self._terms, self._quorum = terms, quorum
        self._numbers: StrictNumbering[Hashable] = StrictNumbering()
        self.frozen = self._numbers.values
        self.signatures: Numbering[Packet] = Numbering()
        self._blurred: dict[int, Term] = {}
        self._signed: dict[int, frozenset[int]] = {}
        self._sizes: dict[int, int] = {}
        self._is_constant: dict[int, bool] = {}
        self._constants: tuple[dict[int, object], dict[int, object]] = {}, {}
        """The thawed values that no method can change: as they are, and with sets reversed."""
        self._by_id: dict[int, int] = {}
        self._kept: list[object] = []
        """The immutable objects in :attr:`_by_id`, whose ``id`` must not be used again."""

    def number(self, frozen: Hashable) -> int:
        """Return the number of a frozen value."""
        return self._numbers.number(frozen)

    def numbers_of(self, objects: Collection[object]) -> list[int]:
        """Return the numbers of the attributes of a process.

        Raises:
            NoProofError: they share an object, so that they do not change independently; or
                one refers to the process, or cannot be copied.
        """
        by_id = self._by_id
        new = [one for one in objects if id(one) not in by_id]
        numbers = dict[int, int]()
        try:
            copies = freeze_together(new, prepare=note_shared_parts) if new else []
        except UncopyableError:
            raise NoProofError from None
        for one, frozen in zip(new, copies, strict=True):
            number = numbers[id(one)] = self.number(frozen)
            if number not in self._is_constant:
                if has_shared(frozen):
                    raise NoProofError
                self._is_constant[number] = thaw(frozen) is frozen
            if self._is_constant[number]:
                by_id[id(one)] = number
                self._kept.append(one)
            else:
                count_work(_WORK_TO_FREEZE * self._size(number))
        return [numbers[id(one)] if id(one) in numbers else by_id[id(one)] for one in objects]

    def _size(self, number: int) -> int:
        """Return the number of parts in a value."""
        if number not in self._sizes:
            parts: list[object] = [self.frozen[number]]
            for part in parts:
                parts += part if isinstance(part, tuple | frozenset) else ()
            self._sizes[number] = len(parts)
        return self._sizes[number]

    def is_constant(self, number: int) -> bool:
        """Return whether no method can change a value that :meth:`numbers_of` has numbered."""
        return self._is_constant[number]

    def thawed(self, number: int, *, reverses: bool) -> object:
        """Return a value for a method, which may change it; its sets are reversed on request."""
        constants = self._constants[reverses]
        if number in constants:
            return constants[number]
        frozen = self.frozen[number]
        count_work(_WORK_TO_THAW * self._size(number))
        value = thaw(frozen, None, Shuffle() if reverses else None)
        if number in self._constants[False] if reverses else value is frozen:
            constants[number] = value
        return value

    def signed(self, number: int) -> frozenset[int]:
        """Return the numbers of the signatures in a value."""
        if number not in self._signed:
            packets = publications(self.frozen[number], ())
            self._signed[number] = frozenset(map(self.signatures.number, packets))
        return self._signed[number]

    def blurred(self, number: int) -> Term:
        """Return a value without the signers of its certificates and the order of its keys.

        Values with the same result are *variants* of each other.  How they are grouped decides
        only whether a proof is found, and how fast, since every variant is tried.
        """
        if number not in self._blurred:
            count_work(_WORK_TO_BLUR * self._size(number))
            self._blurred[number] = self._blur(self._terms.of(self.frozen[number]))
        return self._blurred[number]

    def _blur(self, term: Term) -> Term:
        if size_of_quorum(term) >= self._quorum:
            head = TermHead(Form.SEQUENCE, term.head.kind, len(term.parts))
            return self._terms.made(head, map(self._blur, term.parts[0].statement))
        head = TermHead(Form.SET, term.head.kind) if issubclass(term.head.kind, dict) else term.head
        parts = list(map(self._blur, term.parts))
        if term.head.role is Parts.ITEMS:
            item = TermHead(Form.RECORD, tuple, None, (0, 1))
            keys = map(self._terms.of, term.head.names)
            parts = [self._terms.made(item, pair) for pair in zip(keys, parts, strict=True)]
        return self._terms.made(head, parts)


def size_of_quorum(term: Term) -> int:
    """Return how many processes sign the one value of a certificate; 0 for any other term."""
    is_quorum = (
        term.is_certificate
        and len({part.statement for part in term.parts}) == 1
        and len({part.signers for part in term.parts}) == len(term.parts)
    )
    return len(term.parts) if is_quorum else 0
