"""The lies of random runs, which are made when they are needed.

A liar has three sources.  It *echoes* what honest processes say, under its own name, which
completes their quorums.  It runs copies of the honest code that hear different messages (S. Bano
and others, "Twins: BFT systems made robust", 2020).  And it changes what was said in any run
(:mod:`.changes`).
"""

from collections.abc import Hashable, Iterable, Iterator
from random import Random
from typing import cast

from poqi_custom.fuzzing.changes import Forge, Vocabulary
from poqi_custom.fuzzing.handlers import Handlers, Sending
from poqi_custom.fuzzing.messages import LieOrigin, RunMessage, Stimulus
from poqi_custom.fuzzing.world import World
from poqi_custom.network.constructors import UnmakeableError
from poqi_custom.network.terms import Form, Term

_CHANGES = 0, 0, 1, 1, 1, 2
"""The number of changes in a lie is drawn from these."""
_WORK_OF_LIE, _WORK_OF_PART = 50, 4
"""The units of work for a lie, and for each of its parts and changes."""


class Liars:
    """What the liars have learnt in all runs so far.

    Attributes:
        assembles: False if they only repeat whole messages, also under their own signature.
    """

    def __init__(self, handlers: Handlers, random: Random, *, assembles: bool) -> None:
        self.assembles = assembles
        self._handlers = handlers
        self._messages = handlers.messages
        self._random = random
        self._vocabulary = Vocabulary()
        self._learnt: set[RunMessage] = set()
        self._by_kind: dict[int, list[RunMessage]] = {}
        self._kinds: list[list[RunMessage]] = []
        self._echoes: dict[tuple[Stimulus, int], Stimulus] = {}

    def learn(self, messages: Iterable[RunMessage]) -> None:
        """Keep messages that the honest code has sent, as models for lies."""
        for message in messages:
            if message not in self._learnt and message.origin < LieOrigin.INVENTED:
                self._learnt.add(message)
                self._vocabulary.learn(message.term)
                family = message.fact.family
                if family not in self._by_kind:
                    self._kinds.append(self._by_kind.setdefault(family, []))
                self._by_kind[family].append(message)

    def known_message(self) -> RunMessage | None:
        """Return a message of some run, each kind as often as any other; None if there is none."""
        if not self._kinds:
            return None
        return self._random.choice(self._random.choice(self._kinds))

    def echoes(self, world: World, arrivals: Iterable[Stimulus]) -> Iterator[Stimulus]:
        """Yield ``arrivals`` as each liar would send them in place of their senders."""
        for arrival in arrivals:
            for liar in world.faults.lying:
                echo = self._echoes.get((arrival, liar))
                if echo is None:
                    message = cast("RunMessage", arrival.message)
                    term = self._renamed(message.term, arrival.sender, liar)
                    echo = self._lie(liar, term, message.origin) or self._messages.arrival(
                        liar, message
                    )
                    self._echoes[arrival, liar] = echo
                yield echo

    def _renamed(self, term: Term, signer: Hashable, liar: int) -> Term:
        """Return ``term`` with the name of ``liar`` under the signatures of ``signer``."""
        # In a certificate the liar's signature may be there already, and would count only once.
        if not term.outermost or (self.assembles and term.is_certificate and len(term.parts) > 1):
            return term
        head = term.head
        if term.form is Form.SIGNATURE and head.label == signer:
            head = head._replace(label=liar)
        elif term.form is Form.SIGNATURE and self.assembles:
            return term
        parts = [self._renamed(part, signer, liar) for part in term.parts]
        return self._messages.terms.made(head, parts)

    def _lie(self, liar: int, term: Term, origin: LieOrigin) -> Stimulus | None:
        """Return the arrival of a lie; None if no such message can exist."""
        try:
            message = self._messages.of(term.value)
        except UnmakeableError, TypeError:  # A set or a dictionary refuses a mutable key.
            return None
        message.origin = min(message.origin, origin)
        return self._messages.arrival(liar, message)

    def made_from(self, model: RunMessage, world: World, *, invents: bool) -> Iterator[Stimulus]:
        """Yield a lie like the message ``model``, once for each liar; nothing if that fails."""
        random, lying, term = self._random, world.faults.lying, model.term
        origin = model.origin
        changes = random.choice(_CHANGES) if self.assembles else 0
        self._handlers.work += _WORK_OF_LIE + _WORK_OF_PART * model.size * (changes + 1)
        if self.assembles:
            forge = Forge(self._messages.terms, self._vocabulary, random, lying, world.signed)
            for _ in range(changes):
                term = forge.changed(term)
            if invents:
                term = forge.with_invention(term)
            term = forge.signed(term)
            if forge.has_invented:
                origin = LieOrigin.INVENTED
            elif term is not model.term:
                origin = max(origin, LieOrigin.CHANGED, world.origin_of())
        elif model.signatures and random.random() < 0.5:
            signer = random.choice(model.signatures).head.label
            term = self._renamed(term, signer, random.choice(lying))
        for liar in lying:
            lie = self._lie(liar, term, origin)
            if lie is not None and world.can_tell(cast("RunMessage", lie.message)):
                yield lie

    def of_twin(self, world: World, liar: int) -> list[Stimulus]:
        """Return what a new copy of the honest code sends, after some of the liar's messages."""
        random, handlers = self._random, self._handlers
        local = random.choice(handlers.initial(liar))
        share = random.choice((0.6, 0.9, 1))
        waiting = [arrival for arrival in world.inboxes[liar] if random.random() < share]
        for timer in handlers.timers[liar]:
            for _ in range(random.choice((0, 0, 1, 1, 2, 4))):
                waiting.insert(random.randint(0, len(waiting)), timer)
        waiting = [world.rules.start, *waiting]
        handlers.work += _WORK_OF_LIE + 2 * len(waiting)
        sent: list[Sending] = []
        # The second pass delivers what came too early in the first.
        for stimulus in (*waiting, *(one for one in waiting if not one.timer)):
            due = [stimulus]
            for arrival in due:
                results = handlers.results(local, arrival)
                if results and len(due) < len(handlers.kinds):
                    local, sends, _, _ = random.choice(results)
                    sent += sends
                    due += [own for own, to in sends if liar in to]
        lies = list(dict.fromkeys(arrival for arrival, _ in sent))
        messages = [cast("RunMessage", lie.message) for lie in lies]
        for message in messages:
            message.origin = min(message.origin, max(LieOrigin.CHANGED, world.origin_of()))
        self.learn(messages)
        return lies
