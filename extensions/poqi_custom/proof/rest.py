"""Decide in which states of its automaton a process can stay forever, for proofs of liveness.

In a fair run each timer expires again and again, and so does each message that was sent arrive,
unless it would have no effect.  So a process *rests* in a state only if each of these calls can
leave it there.  By then its logs (:mod:`.logs`) have every entry that these calls are sure to add.
A request that may never come is not among them.
"""

from collections import defaultdict
from collections.abc import Callable, Collection
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_custom.network.channels import NetworkKind
from poqi_custom.proof.automata import ENTRY, Automata, Fact, LoneProcess
from poqi_custom.proof.effects import Call
from poqi_custom.proof.logs import Asked, Slot

_ALWAYS = -1
"""Stands for the fact that a timer needs."""
_WORK_OF_A_STAY = 10


class _Stay(NamedTuple):
    """A result of a call that leaves the state as it is, with the messages that it sends."""

    asked: tuple[Asked, ...]
    slots: frozenset[Slot]
    sends: tuple[Fact, ...]


class Rest:
    """The states in which one process can rest."""

    def __init__(self, automata: Automata, automaton: LoneProcess, network: NetworkKind) -> None:
        self._automata, self._automaton = automata, automaton
        self._calls = defaultdict[int, dict[object, list[Call]]](dict)
        """A fact -> each event that it enables -> its calls, one for each variant of a message."""
        for call in automaton.calls:
            if isinstance(call[0], str):
                if not network.may_never_come(automaton.kind, call[0]):
                    self._calls[_ALWAYS][call] = [call]
            elif call[0] not in automata.lying:
                (fact,) = automata.needs(automaton.process, call)
                self._calls[fact].setdefault(None, []).append(call)
        self._stays: dict[tuple[int, int], list[list[_Stay]]] = {}

    def sent_in(
        self, state: int, required: Collection[int], is_possible: Callable[[int], bool]
    ) -> list[int] | None:
        """Return facts that the process may make while it rests in ``state``; None if it cannot.

        The ``required`` facts are true in the end, and only those that are possible can be.
        """
        facts, process = self._automata.facts, self._automaton.process

        def can_be(fact: Fact) -> bool:
            return fact in facts and is_possible(facts.number(fact))

        def has(entry: int) -> bool:
            return can_be((process, ENTRY, entry))

        enabling = [fact for fact in self._calls if fact == _ALWAYS or fact in required]
        events = [stays for fact in enabling for stays in self._stays_of(state, fact)]
        count_work(_WORK_OF_A_STAY * (1 + sum(map(len, events))))
        if not all(events):
            return None
        filled = set[Slot]()
        for stays in events:
            filled |= frozenset.intersection(*(stay.slots for stay in stays))
        sent = list[int]()
        for stays in events:
            possible = (
                stay
                for stay in stays
                if all(map(can_be, stay.sends))
                and all(contents.allow(mask, filled, has) for contents, mask in stay.asked)
            )
            stay = next(possible, None)
            if stay is None:
                return None
            sent += map(facts.number, stay.sends)
        return sent

    def _stays_of(self, state: int, fact: int) -> list[list[_Stay]]:
        """Return, for each event that ``fact`` enables, the ways in which it leaves ``state``."""
        if (state, fact) not in self._stays:
            automata, automaton = self._automata, self._automaton
            self._stays[state, fact] = [
                [
                    _Stay(
                        effect.asked,
                        automaton.slots_of(effect),
                        tuple(automata.messages_of(automaton.process, effect)),
                    )
                    for call in calls
                    for effect in automaton.effects_without_move(state, call)
                ]
                for calls in self._calls[fact].values()
            ]
        return self._stays[state, fact]
