"""Write down runs as calls (:mod:`.calls`): a counterexample, or seeded random runs on copies."""

import math
from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import partial
from itertools import count
from operator import attrgetter
from random import Random
from typing import cast

from poqi_checker.system import Outcome
from poqi_custom.network.channels import MessageCopy, NetworkKind, Transit
from poqi_custom.network.signatures import publications
from poqi_custom.processes.errors import NEVER_RETURNS
from poqi_custom.processes.faults import Faults
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.observation import Memory
from poqi_custom.processes.process import Packet, Process, timer_methods
from poqi_custom.processes.state import (
    CRASH,
    RESTART,
    START,
    ProcessEvent,
    ProcessState,
    has_failed,
)
from poqi_custom.processes.thaw import thaw
from poqi_custom.runs.calls import (
    FAILED,
    LOOK,
    NOTHING,
    RECEIVE,
    STUCK,
    Called,
    Caller,
    Effect,
    MethodCall,
    PickingTurn,
    label_of,
    pickled,
)
from poqi_custom.steps.step import HandlerSystem, ProcessOutcome

type Steps = Sequence[tuple[int, ProcessEvent, ProcessOutcome]]
"""The steps of a run, each with the number of its process."""

_MOST_STEPS, _IDLE_STEPS, _FRUITLESS_RUNS = 100, 6, 6
"""When a random run ends: after so many steps in all, or without news; and when all runs do."""
_RARE = 0.15
"""The weight of crashes, and of messages that arrive again, beside that of the other steps."""
_CHOICES = 16
"""How many calls of ``choose`` in a step are random."""
_WORK_OF_A_CALL, _WORK_A_FIELD, _CHARACTERS_A_UNIT = 100, 15, 2
"""The work for a call in all of its repetitions, for each field, and for the text of these."""


def calls_of(
    system: HandlerSystem,
    first: Sequence[ProcessState],
    steps: Steps,
    never: str | None,
) -> list[MethodCall]:
    """Return the calls in the ``steps`` of a search, after which the property ``never`` is true."""
    is_fifo = system.network.kind.name == "fifo"
    caller = Caller(system.prototypes, {}, is_fifo=is_fifo, records=system.records)
    states = dict(zip(system.processes, first, strict=True))
    calls, sources = list[MethodCall](), dict[tuple[int, str], int]()

    def add(call: MethodCall, before: Memory, message: Hashable, outcome: ProcessOutcome) -> None:
        after, sent = outcome.state.memory, outcome.sends
        recorded = () if outcome.shown is None else outcome.shown.recorded
        effect = caller.effect(after, *(((), ()) if call.cut else (sent, recorded)))
        call = call._replace(effects=(FAILED if has_failed(after) else effect,))
        texts = {caller.text(packet.message) for packet in sent if packet.to}
        call, sends = _fitting(caller, call, before, message, texts)
        sources.update({(call.process, text): len(calls) for text in sends | texts})
        calls.append(call)

    for process, state in states.items():
        add(MethodCall(process, START), (), None, Outcome(state, state.unsent, None))
    for process, (timer, packet, _, lie, lost, cut, _), outcome in steps:
        before, states[process] = states[process], outcome.state
        if lost or before.crashed or (timer == START and not cut):
            continue
        if has_failed(outcome.state.memory) and NEVER_RETURNS in str(outcome.state.memory[0][1]):
            return calls  # Each repetition would take seconds.
        call = MethodCall(process, NOTHING if timer == START else timer)
        if cut:
            call = call._replace(cut=(CRASH if outcome.state.crashed else RESTART, 0))
            # What gets out of a start is known from its first call.
            outcome = outcome._replace(sends=()) if timer == START else outcome
        if packet is not None:
            text = caller.text(packet.message)
            message = pickled(packet.message) if lie else (sources[packet.sender, text], text)
            if message is None:
                return calls
            call = call._replace(sender=packet.sender, message=message)
        add(call, before.memory, packet and packet.message, outcome)
    return calls + (
        [] if never is None else [MethodCall(0, LOOK, effects=({label_of(never): "True"},))]
    )


def _fitting(
    caller: Caller, call: MethodCall, before: Memory, message: Hashable, sends: set[str]
) -> tuple[MethodCall, set[str]]:
    """Return ``call`` with the choices and the moment of a crash that lead to its effect.

    It must send the messages with the texts ``sends``.  The texts of all its messages are returned.
    """
    for moment in count():
        cut, most = call.cut and (call.cut[0], moment), 0
        for called in caller.variants(before, call._replace(cut=cut), message):
            texts = {caller.text(packet.message) for packet in called.sent}
            if called.effect in call.effects and sends <= texts:
                return call._replace(picks=tuple(called.turn.picks), cut=cut), texts
            most = max(most, len(called.sent))
        if cut is None or moment >= most:
            break
    return call, set()


class _Made[Result]:
    """A call that was made on copies.

    Attributes:
        result: what it gave the first time.
        effects: that effect, and the one of a second time if it was another.
    """

    def __init__(self, make: Callable[[], Result], effect_of: Callable[[Result], Effect]) -> None:
        self.result, self._make, self._effect_of = make(), make, effect_of
        self.effects = [effect_of(self.result)]

    def make_again(self) -> None:
        if (effect := self._effect_of(self._make())) not in self.effects:
            self.effects.append(effect)


type _Script = list[tuple[MethodCall, list[Effect]]]


class RandomScripts:
    """Seeded random runs on copies, which include the steps that seem to have no effect.

    Attributes:
        work: what they will have taken once they are repeated.
    """

    def __init__(
        self,
        caller: Caller,
        network: NetworkKind,
        within: Callable[[Process], object] | None,
        lies: Callable[[tuple[int, ...]], Sequence[Hashable]],
        *,
        restarts: bool,
    ) -> None:
        self.caller, self.network, self.within, self.lies = caller, network, within, lies
        self.crash, self.random, self.work = RESTART if restarts else CRASH, Random(0), 0.0
        self.steps: dict[Hashable, _Made[Called]] = {}
        self.looks: dict[Hashable, _Made[Effect]] = {}

    def runs(
        self, choices: Sequence[Faults], work: float, work_of_a_run: int
    ) -> list[list[MethodCall]]:
        """Draw runs for these choices of faulty processes, with about so much ``work`` at most."""
        runs, fruitless = list[_Script](), 0
        while self.work < work and fruitless < _FRUITLESS_RUNS:
            known = len(self.steps)
            # The last choice has no liars, so each process takes part.
            faults = self.random.choice(choices) if len(runs) % 2 else choices[-1]
            runs.append(_RandomScript(self, faults).drawn(work))
            self.work += work_of_a_run
            fruitless = fruitless + 1 if len(self.steps) == known else 0
        # So far, what a library keeps outside has followed each run, as it does not in a search.
        made: list[_Made[Called] | _Made[Effect]] = [*dict.fromkeys(self.steps.values())]
        made += self.looks.values()
        for one in self.random.sample(made, len(made)):
            one.make_again()
        return [[call._replace(effects=tuple(its)) for call, its in run] for run in runs]


class _RandomScript:
    """One random run on copies."""

    def __init__(self, scripts: RandomScripts, faults: Faults) -> None:
        self._scripts, self._caller, self._faults = scripts, scripts.caller, faults
        self._random, self._network = scripts.random, scripts.network
        honest = [one for one in range(len(self._caller.kinds)) if one not in faults.lying]
        self._memories: dict[int, Memory] = dict.fromkeys(honest, ())
        self._sizes = dict.fromkeys(honest, 0)
        self._timers = [(me, it) for me in honest for it in timer_methods(self._caller.kinds[me])]
        self._stopped = set[int]()
        self._sent: list[tuple[int, Packet]] = []
        """Each packet, with the number of the call that has sent it."""
        self._transit: Transit = ()
        self._arrived: list[MessageCopy] = []
        self._public = set[Strict]()
        self._calls: _Script = []
        self._has_failed = False

    def drawn(self, work: float) -> _Script:
        """Take steps until the run has ended, or all runs together have taken so much ``work``."""
        for process in self._memories:
            self._make(MethodCall(process, START))
        haste, idle = self._random.choice((0.1, 0.5, 2)), 0
        for _ in range(_MOST_STEPS):
            if self._has_failed:
                return self._calls
            self._look()
            is_over = idle >= _IDLE_STEPS or self._scripts.work > work
            step = None if is_over else self._next_step(haste)
            if step is None or self._network.exceeds_capacity(self._transit):
                break
            idle = 0 if self._make(*step) or self._transit else idle + 1
        # One process may have changed another, through an object that both hold.
        for process in () if self._has_failed else self._memories:
            self._make(MethodCall(process, NOTHING))
        return self._calls

    def _next_step(self, haste: float) -> tuple[MethodCall, Hashable] | None:
        """Draw a step; ``haste`` is the weight of timers and lies beside messages in transit."""
        random, stopped, faults = self._random, self._stopped, self._faults
        active = [one for one in self._memories if one not in stopped]
        copies = [it for it in self._network.deliverable(self._transit) if it[1] not in stopped]
        again = [] if self._network.arrives_once else self._arrived
        timers, kinds = self._timers, self._caller.kinds
        if self._network.awaited(self._transit, stopped):
            timers = [(me, it) for me, it in timers if not self._network.waits(kinds[me], it)]
        pools: Mapping[str, tuple[float, Sequence[object]]] = {
            "message": (1, copies),
            "again": (_RARE, [it for it in again if it.recipient not in stopped]),
            "timer": (haste, [it for it in timers if it[0] not in stopped]),
            "crash": (_RARE, [(it, self._scripts.crash) for it in faults.crashing if it in active]),
            "lie": (haste, self._scripts.lies(faults.lying) if faults.lying and active else ()),
        }
        weights = [weight if pool else 0 for weight, pool in pools.values()]
        if not any(weights):
            return None
        (sort,) = random.choices(list(pools), weights)
        drawn = random.choice(pools[sort][1])
        if sort == "lie":
            return self._lie(random.choice(active), drawn)
        if not isinstance(drawn, MessageCopy):
            return MethodCall(*cast("tuple[int, str]", drawn)), None
        if sort == "message":
            self._transit = self._network.after_arrival(self._transit, drawn, lost=True)
            self._arrived.append(drawn)
        number, packet = self._sent[drawn.message]
        message = number, self._caller.text(packet.message)
        return MethodCall(drawn.recipient, RECEIVE, drawn.sender, message), packet.message

    def _lie(self, process: int, lie: Hashable) -> tuple[MethodCall, Hashable]:
        lying = self._faults.lying
        is_signed = self._public.issuperset(map(Strict, publications(lie, lying)))
        if not is_signed or (message := pickled(lie)) is None:
            return MethodCall(process, NOTHING), None
        return MethodCall(process, RECEIVE, self._random.choice(lying), message), lie

    def _make(self, call: MethodCall, message: Hashable = None) -> bool:
        """Make a call on a copy, and return whether it is new or has changed its process."""
        caller, steps, process = self._caller, self._scripts.steps, call.process
        before = self._memories[process]
        key = process, call.event, call.sender, Strict((before, message))
        made = steps.get(key)
        is_new = made is None
        if made is None or made.result.turn.picks:
            script = self._random.randbytes(_CHOICES)

            def make() -> Called:
                turn = PickingTurn(process, caller.kinds, script)
                return caller.call(caller.copy(process, before), call, thaw(message), turn)

            made = _Made(make, attrgetter("effect"))
            if picks := made.result.turn.picks:
                made = steps.setdefault((key, *picks), made)
            steps.setdefault(key, made)
        called = made.result
        if called.effect == STUCK:  # A search has reported that, and each call takes seconds.
            self._scripts.steps = {key: it for key, it in steps.items() if it is not made}
            self._scripts.work, self._has_failed = math.inf, True
            return True
        texts = called.effect.values()
        self._sizes[process] = (
            _WORK_A_FIELD * len(texts) + sum(map(len, texts)) // _CHARACTERS_A_UNIT
        )
        self._scripts.work += _WORK_OF_A_CALL + 3 * self._sizes[process]
        self._calls.append((call._replace(picks=tuple(called.turn.picks)), made.effects))
        if called.memory is None:
            self._has_failed = True
            return True
        self._memories[process] = called.memory
        self._send(called.sent)
        if call.event == CRASH or not self._is_within(process):
            self._stopped.add(process)
        return is_new or called.memory != before

    def _send(self, packets: Sequence[Packet]) -> None:
        for packet in packets:
            copies = [MessageCopy(packet.sender, to, len(self._sent)) for to in packet.to]
            self._sent.append((len(self._calls) - 1, packet))
            taking = (it for it in copies if it.recipient in self._memories)
            self._transit = self._network.after_sending(self._transit, taking)
            if self._faults.lying:
                self._public.update(map(Strict, publications(packet.message, self._faults.lying)))

    def _is_within(self, process: int) -> bool:
        within = self._scripts.within
        try:
            return within is None or bool(
                within(self._caller.copy(process, self._memories[process]))
            )
        except Exception:  # No search has met this state, so the steps before it will differ.
            return False

    def _look(self) -> None:
        looks, key = self._scripts.looks, Strict(tuple(self._memories.items()))
        if key not in looks:
            looks[key] = _Made(partial(self._caller.look, dict(self._memories)), dict)
        made = looks[key]
        self._scripts.work += len(made.result) * (_WORK_OF_A_CALL + sum(self._sizes.values())) // 2
        self._calls.append((MethodCall(0, LOOK), made.effects))
