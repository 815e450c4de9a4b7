"""Each process as an automaton, as if every message that can be sent could arrive at any time.

That covers the states and steps of all real runs, and some more.  What one process learns from
another is a *fact*: that a message was sent to it, or that a signature is public.  That a log
(:mod:`.logs`) has an entry, or can give the result of a query, is a fact as well.

A state is an integer with a field for each attribute, in which variants of a value
(:meth:`.Values.blurred`) have the same number.  A call is made for every variant that the attribute
has had.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from poqi_checker.budget import count_work
from poqi_core.interning import Numbering
from poqi_custom.network.terms import Term
from poqi_custom.processes.observation import Memory
from poqi_custom.processes.process import timer_methods
from poqi_custom.processes.state import START
from poqi_custom.proof.effects import NO_EFFECT, Call, CallEffect, Effects, Given
from poqi_custom.proof.logs import Asked, Slot
from poqi_custom.proof.values import NoProofError, Values

UNBORN, FAILED = -1, -2
"""The states of a process before ``start``, and after an error."""

_STEPS_AT_ONCE, _CALLS_AT_ONCE = 10_000, 1_000
_BITS = 16
_FIELD = (1 << _BITS) - 1

SIGNATURE, ENTRY, RESULT = -1, -2, -3
"""What stands in place of the recipient in the facts that are not about a message."""

type Fact = tuple[int, int, Hashable]
"""``(sender, recipient, blurred message)``, ``(signer, SIGNATURE, number of the signature)``,
``(process, ENTRY, number of the entry)``, or ``(process, RESULT, the entries that give it)``."""

type Alternatives = frozenset[frozenset[int]]
"""Sets of facts about logs, of which a step needs one."""

_NO_FACTS = frozenset[int]()
_NO_NEEDS: Alternatives = frozenset([_NO_FACTS])
_LOOKING: Call = "", -1
"""Stands for the call in a step that only makes the result of a query a fact."""


class Rule(NamedTuple):
    """A step, which leads from ``state`` to ``state & keeps | sets`` and makes ``facts`` true."""

    keeps: int
    sets: int
    facts: frozenset[int]


def _staying(fact: int) -> Rule:
    """Return the rule of a step that changes no state, and makes a fact true."""
    return Rule(-1, 0, frozenset([fact]))


def with_alternative(alternatives: Alternatives, needs: frozenset[int]) -> Alternatives:
    """Add ``needs`` to ``alternatives``, and leave out each that needs more than another."""
    if any(other <= needs for other in alternatives):
        return alternatives
    return frozenset([needs, *(other for other in alternatives if not needs <= other)])


class Context:
    """The states that agree in some attributes, with the calls that read these first.

    Attributes:
        given: these attributes, with their numbers in a state.
        rules: the steps of the calls that read no more, each with these calls and their needs.
        waiting: another attribute -> the calls that read it next.
        finer: another attribute -> its number in a state -> the context that has it, too.
        made: the given attributes as variants -> how many of the calls were made with them.
        applied, sorted: how many states have met a rule, and have been put into a finer context.
    """

    def __init__(self, given: Given, calls: list[Call]) -> None:
        self.given, self.calls = given, calls
        self.states: list[int] = []
        self.rules: dict[Rule, dict[Call, Alternatives]] = {}
        self.waiting: dict[str, list[Call]] = {}
        self.listed: set[tuple[str, Call]] = set()
        self.finer: dict[str, dict[int, Context]] = {}
        self.made: dict[Given, int] = {}
        self.applied: dict[Rule, int] = {}
        self.sorted: dict[str, int] = {}


class LoneProcess:
    """The states and steps of one process.

    Attributes:
        states: each state -> its number.
        sizes: each attribute -> the number of values that it has had.
        contexts: the first has :data:`UNBORN` alone, and the second all states that take steps.
    """

    def __init__(self, effects: Effects, network: Automata) -> None:
        self._effects, self._network, self._values = effects, network, network.values
        self.process, self.kind = effects.process, effects.kind
        self._shifts: dict[str, int] = {}
        self._numbers: dict[str, dict[Term, int]] = {}
        self._variants: dict[tuple[str, int], dict[int, None]] = {}
        self._rules: dict[tuple[CallEffect, frozenset[int]], Rule] = {}
        self.states, self.steps = {UNBORN: 0, FAILED: 1}, 0
        unborn, self._root = Context((), []), Context((), [])
        self._root.calls += [(name, -1) for name in timer_methods(self.kind)]
        self._calls = set[Call]()
        self._version = -1
        self._results: dict[Asked, frozenset[int]] = {}
        self.sizes = Counter[str]()
        self.contexts = [unborn, self._root]
        unborn.states.append(UNBORN)
        for effect in effects.starts():
            rule = self._rule(effect, frozenset())
            unborn.rules[rule._replace(keeps=0)] = {(START, -1): _NO_NEEDS}

    @property
    def attributes(self) -> Collection[str]:
        """The names of all attributes that the process has in some state."""
        return self._numbers

    @property
    def calls(self) -> Sequence[Call]:
        """The timers, and the messages that can arrive."""
        return self._root.calls

    def can_receive(self, call: Call) -> None:
        """Let a message arrive from now on."""
        if call not in self._calls and hasattr(self.kind, "receive"):
            self._calls.add(call)
            self._root.calls.append(call)

    def _shift(self, name: str) -> int:
        return self._shifts.setdefault(name, _BITS * len(self._shifts))

    def mask(self, names: Iterable[str]) -> int:
        """Return the bits of some attributes in a state."""
        return sum(_FIELD << self._shift(name) for name in set(names))

    def packed(self, attributes: Given) -> int:
        """Return the state in which a process has just these attributes."""
        state = 0
        for name, value in attributes:
            numbers = self._numbers.setdefault(name, {})
            number = numbers.setdefault(self._values.blurred(value), len(numbers) + 1)
            if number > _FIELD:
                raise NoProofError
            state |= number << self._shift(name)
        return state

    def memories(self, state: int) -> Iterator[Memory]:
        """Yield the attributes that a state, or some bits of it, can stand for."""
        fields = sorted((name, state >> shift & _FIELD) for name, shift in self._shifts.items())
        for given in self._each_variant(tuple(field for field in fields if field[1])):
            yield tuple((name, self._values.frozen[value]) for name, value in given)

    def calls_between(self, source: int, facts: frozenset[int], target: int) -> Iterator[Call]:
        """Yield the calls that can lead from ``source`` to ``target``, and make ``facts`` true."""
        for context in self.contexts[1:]:
            if all(source >> self._shifts[name] & _FIELD == it for name, it in context.given):
                for rule, calls in context.rules.items():
                    if (source & rule.keeps | rule.sets, rule.facts) == (target, facts):
                        yield from calls

    def effects_without_move(self, state: int, call: Call) -> Iterator[CallEffect]:
        """Yield the results of a call in ``state`` after which the process is still there."""
        waiting: list[Given] = [()]
        for given in waiting:
            (answer,) = self._effects.answers(given, [call])
            if isinstance(answer, str):
                field = answer, state >> self._shift(answer) & _FIELD
                waiting += [(*given, *more) for more in self._each_variant((field,))]
                continue
            for effect in answer:
                written = self.mask(name for name, _ in effect.writes)
                if not effect.fails and state & written == self.packed(effect.writes):
                    yield effect

    def slots_of(self, effect: CallEffect) -> frozenset[Slot]:
        """Return the slots of logs that an effect fills."""
        return frozenset(map(self._effects.logs.slot_of, effect.entries))

    def _each_variant(self, fields: Given) -> Iterator[Given]:
        variants = (self._variants[field] if field[1] else (-1,) for field in fields)
        names = [name for name, _ in fields]
        return (tuple(zip(names, values, strict=True)) for values in product(*variants))

    def _rule(self, effect: CallEffect, old_signatures: frozenset[int]) -> Rule:
        """Return an effect as a rule; ``old_signatures`` are those that the call has read."""
        rule = self._rules.get((effect, old_signatures))
        if rule is None:
            sets = FAILED if effect.fails else self.packed(effect.writes)
            for name, value in effect.writes:
                number = sets >> self._shifts[name] & _FIELD
                variants = self._variants.setdefault((name, number), {})
                self.sizes[name] += value not in variants
                variants[value] = None
            keeps = 0 if effect.fails else ~self.mask(name for name, _ in effect.writes)
            facts = self._network.facts_of(self.process, effect, old_signatures)
            rule = self._rules[effect, old_signatures] = Rule(keeps, sets, facts)
        return rule

    def grow(self) -> Iterator[None]:
        """Extend each context once; yield after each piece of work, and so only if there is any."""
        version = self._effects.learn_entries()
        if version != self._version:
            self._version = version
            for context in self.contexts:
                context.made.clear()
        for context in self.contexts:  # The list grows meanwhile.
            for given in list(self._each_variant(context.given)):
                while context.made.get(given, 0) < len(context.calls):
                    self._make_calls(context, given)
                    yield
            yield from self._apply(context)
            if self._sort(context):
                yield
        if not self._effects.unread.methods.isdisjoint(self._numbers):
            raise NoProofError

    def _make_calls(self, context: Context, given: Given) -> None:
        made, signed = context.made.get(given, 0), self._values.signed
        calls = context.calls[made : made + _CALLS_AT_ONCE]
        context.made[given] = made + len(calls)
        count_work(len(calls))
        held = frozenset[int]().union(*(signed(value) for _, value in given if value >= 0))
        for call, answer in zip(calls, self._effects.answers(given, calls), strict=True):
            if isinstance(answer, str):
                if (answer, call) not in context.listed:
                    context.listed.add((answer, call))
                    context.waiting.setdefault(answer, []).append(call)
                continue
            for effect in answer:
                if effect is NO_EFFECT:
                    continue
                if effect.fails and self._network.is_unusual(call):
                    continue
                old = held | signed(call[1]) if call[1] >= 0 else held
                if effect.entries or effect.asked:
                    self._add_with_logs(context, call, effect, old)
                else:
                    context.rules.setdefault(self._rule(effect, old), {})[call] = _NO_NEEDS

    def _add_with_logs(
        self, context: Context, call: Call, effect: CallEffect, old: frozenset[int]
    ) -> None:
        """Add the rules of an effect that uses logs; its entries are steps of their own."""
        network = self._network
        for entry in effect.entries:
            fact = network.facts.number((self.process, ENTRY, entry))
            context.rules.setdefault(_staying(fact), {})[call] = _NO_NEEDS
        plain = CallEffect(effect.writes, effect.sends, effect.fails)
        if plain != NO_EFFECT:
            # A signature of its own that the process has put into a log is not public yet.
            signers = self._values.signatures.values
            old |= {one for one in effect.signatures if signers[one].sender != self.process}
            needs = _NO_FACTS.union(*map(self._needs_of, effect.asked))
            calls = context.rules.setdefault(self._rule(plain, old), {})
            calls[call] = with_alternative(calls.get(call, frozenset()), needs)

    def _needs_of(self, asked: Asked) -> frozenset[int]:
        """Return the fact that a query can have a result, or none if an empty log gives it."""
        if asked not in self._results:
            facts, (contents, mask) = self._network.facts, asked
            alternatives = frozenset(
                frozenset([facts.number((self.process, ENTRY, entry)) for entry in sorted(entries)])
                for entries in contents.least(mask)
            )
            self._results[asked] = _NO_FACTS
            if alternatives != _NO_NEEDS:
                fact = facts.number((self.process, RESULT, alternatives))
                self._root.rules[_staying(fact)] = {_LOOKING: alternatives}
                self._results[asked] = frozenset([fact])
        return self._results[asked]

    def _apply(self, context: Context) -> Iterator[None]:
        states, steps = self.states, self.steps
        for rule in context.rules:
            applied = context.applied.get(rule, 0)
            if applied < len(context.states):
                keeps, sets, sources = rule.keeps, rule.sets, context.states[applied:]
                context.applied[rule] = len(context.states)
                self.steps += len(sources)
                count_work(2 + len(sources) // 4)
                for target in dict.fromkeys([state & keeps | sets for state in sources]):
                    if target not in states:
                        states[target] = len(states)
                        self._root.states.append(target)
                if self.steps > steps + _STEPS_AT_ONCE:
                    steps = self.steps
                    yield
        if self.steps > steps:
            yield

    def _sort(self, context: Context) -> bool:
        has_grown = False
        for name, calls in context.waiting.items():
            shift, finer = self._shift(name), context.finer.setdefault(name, {})
            for state in context.states[context.sorted.get(name, 0) :]:
                number, has_grown = state >> shift & _FIELD, True
                if number not in finer:
                    finer[number] = Context((*context.given, (name, number)), calls)
                    self.contexts.append(finer[number])
                finer[number].states.append(state)
            context.sorted[name] = len(context.states)
        return has_grown


class Automata:
    """The automata of the honest processes, for one choice of liars.

    Attributes:
        sent: the numbers of all messages that the processes send.
        unusual: the numbers of the lies that a process ignores if it raises an error on them.
    """

    def __init__(self, effects: Sequence[Effects], lying: tuple[int, ...], values: Values) -> None:
        self.lying, self.values = lying, values
        self.facts: Numbering[Fact] = Numbering()
        self.sent: dict[int, None] = {}
        self._arriving: dict[tuple[int, Call], None] = {}
        self._lies, self.unusual = set[int](), set[int]()
        self._waiting: list[int] = []
        """The lies whose signatures are not all public yet."""
        self._public = set[int]()
        self.automata = [LoneProcess(one, self) for one in effects if one.process not in lying]

    def facts_of(
        self, process: int, effect: CallEffect, old_signatures: frozenset[int]
    ) -> frozenset[int]:
        """Return the facts of an effect, and let its messages arrive.

        A signature counts as public as soon as it is made.  So a step that passes it on adds
        nothing, and each fact comes from one process.

        Raises:
            NoProofError: the process makes the signature of another one.
        """
        facts = list(self.messages_of(process, effect))
        for recipients, message in sorted(effect.sends):
            self.sent[message] = None
            for recipient in recipients:
                if recipient not in self.lying:
                    self._arriving[recipient, (process, message)] = None
        for _, value in (*effect.writes, *sorted(effect.sends)) if self.lying else ():
            for signature in sorted(self._honest(self.values.signed(value) - old_signatures)):
                if self.values.signatures.values[signature].sender != process:
                    raise NoProofError
                facts.append((process, SIGNATURE, signature))
                self._public.add(signature)
        return frozenset(map(self.facts.number, facts))

    def messages_of(self, process: int, effect: CallEffect) -> Iterator[Fact]:
        """Yield the facts for the messages that an effect sends to honest processes."""
        for recipients, message in sorted(effect.sends):
            for recipient in recipients:
                if recipient not in self.lying:
                    yield process, recipient, self.values.blurred(message)

    def _honest(self, signatures: Iterable[int]) -> list[int]:
        packets = self.values.signatures.values
        return [one for one in signatures if packets[one].sender not in self.lying]

    def needs(self, process: int, call: Call) -> tuple[int, ...]:
        """Return the facts that a call at ``process`` needs."""
        sender, message = call
        if isinstance(sender, str):
            return ()
        if sender not in self.lying:
            return (self.facts.number((sender, process, self.values.blurred(message))),)
        packets, signatures = self.values.signatures.values, self.values.signed(message)
        facts = ((packets[one].sender, SIGNATURE, one) for one in self._honest(signatures))
        return tuple(sorted(map(self.facts.number, facts)))

    def is_unusual(self, call: Call) -> bool:
        """Return whether a call delivers one of the :attr:`unusual` lies."""
        return call[0] in self.lying and call[1] in self.unusual

    def add_lies(self, lies: Iterable[int]) -> None:
        """Let the liars send these messages, too."""
        self._waiting += [lie for lie in lies if lie not in self._lies]
        self._lies.update(self._waiting)

    def grow(self) -> Iterator[None]:
        """Extend the automata until nothing is new; yield after each small piece of work."""
        has_grown, known = True, -1
        while has_grown or self._arriving or known < len(self._public):
            possible = dict[int, None]()
            if known < len(self._public):
                known, signed = len(self._public), self.values.signed
                lies = self._waiting
                possible = {it: None for it in lies if not self._honest(signed(it) - self._public)}
                self._waiting = [lie for lie in lies if lie not in possible]
            has_grown, arriving, self._arriving = False, self._arriving, {}
            for automaton in self.automata:
                for told in product(self.lying, possible):
                    automaton.can_receive(told)
                for recipient, call in arriving:
                    if recipient == automaton.process:
                        automaton.can_receive(call)
                for _ in automaton.grow():
                    has_grown = True
                    yield
