"""Leave the sets and dictionaries in which a process collects votes out of its states.

A *log* is an attribute that methods only update and query (:mod:`.log_uses`).  Each update adds an
*entry*, which goes into a *slot*: an element of a set, a key of a dictionary, or an element of the
set under a key.  So a log always equals its initial value with at most one entry for each slot.

A query is evaluated for all such *contents*, and the method is called once for each result.  The
step then needs the entries of some content that gives this result.  Three votes of four are thus
one case, whoever has cast them.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from functools import partial
from itertools import permutations, product
from math import prod
from types import CodeType, FrameType
from typing import NamedTuple, cast

from poqi_checker.budget import count_work
from poqi_core.interning import Numbering
from poqi_custom.processes.freeze import Strict, freeze
from poqi_custom.processes.frozen import PLAIN
from poqi_custom.processes.order import ReversedSet
from poqi_custom.processes.process import Process
from poqi_custom.processes.thaw import thaw
from poqi_custom.proof.log_uses import ATTRIBUTE, LOG, LogQuery, Update, use_at
from poqi_custom.proof.values import Values

_MOST_CONTENTS = 20_000
"""The number of contents for one query from which an attribute is not treated as a log."""
_WORK_OF_A_CONTENT, _WORK_OF_A_USE = 30, 20
_WORK_OF_A_LOOK = 50

_ADD, _SET, _SETDEFAULT, _ADD_UNDER, _ADD_UNDER_DEFAULT, _UNKNOWN = range(6)
"""The forms of an update: of a set, two of a dictionary, and two of a set under a key."""


class NotALogError(BaseException):
    """An attribute cannot be treated as a log; ``except Exception`` lets this pass.

    The argument is ``(class, name)``.
    """


type Slot = tuple[str, int, int]
"""``(log, number of the key or element, number of the element under the key or -1)``."""


class LogEntry(NamedTuple):
    """An update of a log; ``value`` is the number of what a dictionary gets, or else -1."""

    slot: Slot
    form: int
    value: int


class Contents:
    """All that some slots of a log can hold.

    Attributes:
        every: each content, as the numbers of its entries in the order of the updates.
        having: the number of an entry -> the bit mask of the contents that have it.
    """

    def __init__(self, slots: Mapping[Slot, Sequence[int]], *, in_every_order: bool) -> None:
        """List the contents; the list is empty if there are too many."""
        self.slots, self.every = slots, list[tuple[int, ...]]()
        self._least: dict[int, list[frozenset[int]]] = {}
        if prod(len(entries) + 1 for entries in slots.values()) <= _MOST_CONTENTS:
            self.every = self._listed(in_every_order=in_every_order)
        self.having = dict[int, int]()
        for index, content in enumerate(self.every):
            for entry in content:
                self.having[entry] = self.having.get(entry, 0) | 1 << index

    def _listed(self, *, in_every_order: bool) -> list[tuple[int, ...]]:
        found = list[tuple[int, ...]]()
        for chosen in product(*((-1, *entries) for entries in self.slots.values())):
            entries = tuple(entry for entry in chosen if entry >= 0)
            for content in permutations(entries) if in_every_order else [entries]:
                found.append(content)
                if len(found) > _MOST_CONTENTS:
                    return []
        return sorted(found, key=len)

    def least(self, mask: int) -> list[frozenset[int]]:
        """Return the smallest sets of entries that the contents in ``mask`` need."""
        if mask not in self._least:
            found, left = list[frozenset[int]](), mask
            while left:
                content = self.every[_lowest(left)]
                found.append(frozenset(content))
                supersets = left
                for entry in content:
                    supersets &= self.having[entry]
                left &= ~supersets
            self._least[mask] = found
        return self._least[mask]

    def allow(
        self, mask: int, filled: Collection[Slot], is_possible: Callable[[int], bool]
    ) -> bool:
        """Return whether ``mask`` has a content of possible entries, with all ``filled`` slots."""
        for slot, entries in self.slots.items():
            with_slot = 0
            for entry in entries:
                with_slot |= self.having[entry]
                if not is_possible(entry):
                    mask &= ~self.having[entry]
            if slot in filled:
                mask &= with_slot
        return bool(mask)


def _lowest(mask: int) -> int:
    return (mask & -mask).bit_length() - 1


type Asked = tuple[Contents, int]
"""What a call has found in a log: the bit mask of the contents that it can have had before."""


class _Results(NamedTuple):
    """The results of a query: for each, the contents that give it, and the signatures in it."""

    contents: Contents
    masks: list[tuple[int, frozenset[int]]]


class LogTables:
    """What is known about the logs of all processes."""

    def __init__(self, values: Values) -> None:
        self.values = values
        self.entries: Numbering[LogEntry] = Numbering()
        self.uses: dict[tuple[CodeType, int, int], Update | LogQuery | None] = {}
        self.keys: dict[Hashable, int] = {}
        """Each key and element -> its number, to notice equal ones such as 1 and True."""
        self.contents: dict[Hashable, Contents] = {}
        self.results: dict[Hashable, _Results] = {}

    def filled(
        self, initial: int, entries: Iterable[int], *, reverses: bool = False
    ) -> Collection[object]:
        """Return a new log with the ``initial`` value and these ``entries``."""
        log = thaw(self.values.frozen[initial])
        # The form of an entry says which of these the log is.
        elements, values = cast("set[object]", log), cast("dict[object, object]", log)
        sets = cast("dict[object, set[object]]", log)
        for number in entries:
            (_, key, element), form, value = self.entries.values[number]
            first = self.values.thawed(key, reverses=reverses)
            if form == _ADD:
                elements.add(first)
            elif form == _SET:
                values[first] = self.values.thawed(value, reverses=reverses)
            elif form == _SETDEFAULT:
                values.setdefault(first, self.values.thawed(value, reverses=reverses))
            else:
                inner = sets[first] if form == _ADD_UNDER else sets.setdefault(first, set())
                inner.add(self.values.thawed(element, reverses=reverses))
        return cast("Collection[object]", log)

    def lists_set(self, query: LogQuery, initial: int) -> bool:
        """Return whether a query makes a list from a set that was empty, in any order."""
        return query.is_list and self.filled(initial, ()) == set()

    def given_to(
        self, query: LogQuery, initial: int, entries: Sequence[int], *, reverses: bool = False
    ) -> object:
        """Return the log that a query gets: a list in place of a set whose order it can see."""
        if not self.lists_set(query, initial):
            return self.filled(initial, entries, reverses=reverses)
        slots = (self.entries.values[entry].slot for entry in dict.fromkeys(entries))
        return [self.values.thawed(slot[1], reverses=reverses) for slot in slots]


def can_be_log(frozen: Hashable) -> bool:
    """Return whether a log can have this initial value."""
    value = thaw(frozen)
    if type(value) is defaultdict:
        return value.default_factory is set and not value
    if type(value) is dict:
        return all(map(_is_constant, value)) and all(map(_is_plain, value.values()))
    return type(value) is set and _is_plain(value)


def _is_constant(value: object) -> bool:
    frozen = freeze(value)
    return thaw(frozen) is frozen and not callable(value)


def _is_plain(value: object) -> bool:
    """Return whether a value is immutable, or a list, set or dictionary of immutable ones."""
    if isinstance(value, dict):
        return type(value) is dict and all(map(_is_constant, value.items()))
    if type(value) in (list, set, ReversedSet):
        return all(map(_is_constant, cast("Iterable[object]", value)))
    return _is_constant(value)


class _Recorder:
    """Stands for a log in an update, and notes the entry."""

    def __init__(self, note: partial[None], *, is_nested: bool) -> None:
        self._note, self._is_nested = note, is_nested
        self._under: tuple[object, ...] = (_ADD,)

    def add(self, element: object, /) -> None:
        self._note(*self._under, element)

    def setdefault(self, key: object, value: object = None, /) -> _Recorder:
        if not self._is_nested:
            self._note(_SETDEFAULT, key, value)
        is_empty_set = type(value) is set and not value
        self._under = (_ADD_UNDER_DEFAULT if is_empty_set else _UNKNOWN), key
        return self

    def __getitem__(self, key: object) -> _Recorder:
        self._under = _ADD_UNDER, key
        return self

    def __setitem__(self, key: object, value: object) -> None:
        self._note(_SET, key, value)


class Logs:
    """The logs of one process, and what the current call does with them.

    Attributes:
        initial: the name of each log -> the number of its value after ``start``.
        version: how often the entries that queries consider have changed.
        added: the numbers of the entries that the call has added.
        asked: what the call has found in the logs.
        signatures: the numbers of the signatures that the call has got from them.
        refused: a log that the call has used in another way; None if there is none.
    """

    def __init__(self, kind: type[Process], tables: LogTables) -> None:
        self._kind, self._tables, self._values = kind, tables, tables.values
        self.initial: dict[str, int] = {}
        self.version = 0
        self._slots: dict[str, dict[Slot, list[int]]] = defaultdict(dict)
        self._is_known: dict[int, bool] = {}
        self._is_nested: dict[str, bool] = {}
        self._results: dict[Hashable, _Results] = {}
        self.refused: str | None = None
        self.begin_call(reverses=False)

    def begin_call(self, *, reverses: bool) -> None:
        """Forget the last call; ``reverses`` says whether the next gets its sets reversed."""
        self._reverses = reverses
        self.added: list[int] = []
        self.asked: dict[Contents, int] = {}
        self.signatures = frozenset[int]()

    def learn_entries(self) -> None:
        """Let queries consider the entries of all calls so far."""
        new = sorted(entry for entry, is_known in self._is_known.items() if not is_known)
        for entry in new:
            slot = self._tables.entries.values[entry].slot
            self._slots[slot[0]].setdefault(slot, []).append(entry)
            self._is_known[entry] = True
        if new:
            self.version += 1
            self._results.clear()

    def slot_of(self, entry: int) -> Slot:
        """Return the slot of the entry with this number."""
        return self._tables.entries.values[entry].slot

    def refusal(self, name: str) -> NotALogError:
        """Note that ``name`` is not a log, in case the user's code catches the error."""
        self.refused = self.refused or name
        return NotALogError(self._kind, self.refused)

    def loaded(self, process: Process, name: str, frame: FrameType) -> object:
        """Return what the code in ``frame`` gets for the log ``name``.

        Raises:
            NotALogError: the code does more than update or query the log.
        """
        count_work(_WORK_OF_A_LOOK)
        uses, place = self._tables.uses, (frame.f_code, frame.f_lasti, id(frame.f_globals))
        if place not in uses:
            uses[place] = use_at(frame, name)
        use = uses[place]
        if use is None:
            raise self.refusal(name)
        if isinstance(use, Update):
            return _Recorder(partial(self._note, name), is_nested=use.is_nested)
        try:
            contents, masks = self._results_of(name, use, _inputs(process, use, frame), frame)
        except Exception:
            raise self.refusal(name) from None
        # An earlier query of this call may have ruled out some contents, but not orders of a set.
        is_list = self._tables.lists_set(use, self.initial[name])
        before = -1 if is_list else self.asked.get(contents, -1)
        options = [(mask & before, signatures) for mask, signatures in masks if mask & before]
        mask, signatures = Process.choose(process, *options)
        self.asked[contents] = mask
        self.signatures |= signatures
        entries = *contents.every[_lowest(mask)], *self._added_to(name)
        return self._tables.given_to(use, self.initial[name], entries, reverses=self._reverses)

    def _added_to(self, name: str) -> tuple[int, ...]:
        entries = self._tables.entries.values
        return tuple(entry for entry in self.added if entries[entry].slot[0] == name)

    def _note(self, name: str, form: int, key: object, second: object = None) -> None:
        is_nested = form >= _ADD_UNDER
        if form == _UNKNOWN or self._is_nested.setdefault(name, is_nested) != is_nested:
            raise self.refusal(name)
        try:
            slot = name, self._key(name, key), self._key(name, second, key) if is_nested else -1
            value = self._constant(second) if form in (_SET, _SETDEFAULT) else -1
            entry = self._tables.entries.number(LogEntry(slot, form, value))
            if entry not in self._is_known:
                self._tables.filled(self.initial[name], [entry])  # A set has no keys, for example.
        except Exception:
            raise self.refusal(name) from None
        self._is_known.setdefault(entry, False)
        self.added.append(entry)

    def _constant(self, value: object) -> int:
        (number,) = self._values.numbers_of([value])
        if not self._values.is_constant(number):
            raise ValueError("the value can change")
        return number

    def _key(self, name: str, key: object, *under: object) -> int:
        number = self._constant(key)
        if self._tables.keys.setdefault((name, key, *under), number) != number:
            raise ValueError("two different keys are equal")
        return number

    def _results_of(
        self, name: str, query: LogQuery, inputs: dict[str, object], frame: FrameType
    ) -> _Results:
        frozen = Strict(freeze(tuple(inputs.values())))
        key = id(query), frozen, self._added_to(name)
        if key not in self._results:
            copies = cast("tuple[object, ...]", thaw(frozen.value))
            if not all(map(_is_plain, copies)):
                raise ValueError("reading a variable may have an effect")
            variables = {**frame.f_globals, **dict(zip(inputs, copies, strict=True))}
            contents = self._contents(name, query, variables)
            entries = self._tables.entries.values
            added = tuple(
                entry
                for entry in self._added_to(name)
                if entries[entry].slot in contents.slots or not self._is_known[entry]
            )
            shared = id(query), frozen, added, self.initial[name], contents
            if shared not in self._tables.results:
                evaluation = _Evaluation(self._tables, self.initial[name], query, variables)
                self._tables.results[shared] = evaluation.results(contents, added)
            self._results[key] = self._tables.results[shared]
        return self._results[key]

    def _contents(self, name: str, query: LogQuery, variables: dict[str, object]) -> Contents:
        """Return the contents of those slots of a log that a query can notice."""
        tables, initial = self._tables, self.initial[name]
        empty, slots = tables.filled(initial, ()), self._slots[name]
        if type(empty) is defaultdict and not query.is_subscript:
            raise ValueError("reading a defaultdict adds keys without an update")

        def is_selected(entry: int) -> bool:
            assert query.selection is not None
            try:
                return bool(
                    eval(query.selection, variables | {LOG: tables.filled(initial, [entry])})
                )
            except Exception:
                return True

        count_work(_WORK_OF_A_USE * len(slots))
        if query.key is not None:
            key = eval(query.key, variables)
            slots = {it: slots[it] for it in slots if self._values.frozen[it[1]] == key}
        elif query.selection is not None and not (empty or self._is_nested.get(name)):
            slots = {it: slots[it] for it in slots if any(map(is_selected, slots[it]))}
        has_order = type(empty) is dict or tables.lists_set(query, initial)
        in_every_order = has_order and not query.is_blind
        listed = tuple(sorted((slot, tuple(entries)) for slot, entries in slots.items()))
        if (listed, in_every_order) not in tables.contents:
            contents = Contents(dict(listed), in_every_order=in_every_order)
            tables.contents[listed, in_every_order] = contents
        contents = tables.contents[listed, in_every_order]
        if not contents.every:
            raise ValueError("there are too many contents")
        return contents


def _inputs(process: Process, query: LogQuery, frame: FrameType) -> dict[str, object]:
    """Return the attributes and the local variables that a query reads."""
    code, local, inputs = frame.f_code, frame.f_locals, dict[str, object]()
    for name in query.names:
        if name.startswith(ATTRIBUTE):
            attribute = name.removeprefix(ATTRIBUTE)
            member = getattr(type(process), attribute, None)
            if isinstance(member, property) and member is not getattr(Process, attribute, None):
                raise ValueError("a property may have an effect")
            inputs[name] = getattr(process, attribute)
        elif name in code.co_varnames or name in code.co_freevars or name in code.co_cellvars:
            inputs[name] = local[name]
    return inputs


class _Evaluation:
    """A query with the values of its variables."""

    def __init__(
        self, tables: LogTables, initial: int, query: LogQuery, variables: dict[str, object]
    ) -> None:
        self._tables, self._initial = tables, initial
        self._query, self._variables = query, variables

    def results(self, contents: Contents, added: tuple[int, ...]) -> _Results:
        """Group the contents by the result of the query, after the entries ``added``.

        Raises:
            ValueError: the result depends on the order of a set, or is a part of the log.
        """
        count_work(_WORK_OF_A_CONTENT * len(contents.every))
        tables, masks = self._tables, dict[int, int]()
        for index, content in enumerate(contents.every):
            result = self._result(tables.given_to(self._query, self._initial, (*content, *added)))
            backwards = content[::-1] if self._query.is_blind else content
            other = tables.given_to(self._query, self._initial, (*backwards, *added), reverses=True)
            if self._result(_with_reversed_sets(other)) != result:
                raise ValueError("the result depends on an order")
            masks[result] = masks.get(result, 0) | 1 << index
        signed = tables.values.signed
        return _Results(contents, [(mask, signed(result)) for result, mask in masks.items()])

    def _result(self, log: object) -> int:
        """Return the number of the query's value, or of the class of its error."""
        self._variables[LOG] = log
        try:
            result = eval(self._query.code, self._variables)
        except Exception as error:
            return self._tables.values.number((Exception, type(error), repr(error.args)))
        if type(result) not in PLAIN and not _is_constant(result):
            parts = [log, *(log.values() if isinstance(log, dict) else ())]
            if not _is_plain(result) or any(result is part for part in parts):
                raise ValueError("the result can change with the log")
        return self._tables.values.number(freeze(result))


def _with_reversed_sets(log: object) -> object:
    if isinstance(log, dict):
        for key, value in log.items():
            log[key] = _with_reversed_sets(value) if type(value) is set else value
    return ReversedSet(log) if type(log) is set else log
