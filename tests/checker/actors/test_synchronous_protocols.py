"""With ``synchronous=True``, timers wait for the messages between correct processes."""

import runpy
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest
import tlc

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code, search
from poqi_checker.model import Findings, ModelError
from poqi_checker.shares import Shares
from poqi_traces.custom.trace import OwnTrace, write_own

MODELS = Path(__file__).parents[3] / "benchmarks" / "models"
slow = pytest.mark.slow


def verdicts(found: Findings) -> dict[str, str]:
    return {one.name: one.verdict.value for one in found.results}


def alone(method: str, **limits: object) -> Budget:
    return Budget(shares=Shares().only(method), **limits)


class State(NamedTuple):
    """A global state; ``waiting`` has ``(sender, recipient, message)`` up to its first arrival."""

    values: tuple[int, ...]
    starting: frozenset[int]
    crashed: frozenset[int] = frozenset()
    waiting: tuple[tuple[int, int, str], ...] = ()
    known: frozenset[tuple[int, int, str]] = frozenset()

    @property
    def is_quiet(self) -> bool:
        return not self.starting and all(one[0] in self.crashed for one in self.waiting)


class Drawn:
    """A random protocol of two processes as a table, with a plain search of its own."""

    def __init__(self, seed: int) -> None:
        random = Random(seed)
        self.network, self.crashes = ("once", "fifo", "repeats")[seed % 3], seed // 3 % 2
        self.greets = frozenset(me for me in (0, 1) if random.random() < 0.4)
        self.bad, self.goal = (random.randrange(1, 3), random.randrange(3)), random.randrange(1, 3)
        self.table = {
            (me, value, event): (
                random.choice((value, value, 0, 1, 2)),
                random.choice({"timer": ("a", "a", "b", ""), "a": ("b", ""), "b": ("",)}[event]),
            )
            for me, value, event in product((0, 1), range(3), ("timer", "a", "b"))
        }

    def protocol(self, *, synchronous: bool = True) -> Protocol:
        table, greets, bad, goal = self.table, self.greets, self.bad, self.goal

        class Node(Process):
            def start(self):
                self.value = 0
                if self.me in greets:
                    self.send(self.others, "a")

            @timer
            def expires(self):
                self.receive(self.me, "timer")

            def receive(self, sender, event):
                self.value, answer = table[self.me, self.value, event]
                if answer:
                    self.send(self.others, answer)

        return Protocol(
            [Node, Node],
            never={"bad": lambda all: (all[0].value, all[1].value) == bad},
            in_the_end={"goal": lambda all: all[1].value == goal},
            network=self.network,
            crashes=self.crashes,
            restarts=not self.crashes,
            synchronous=synchronous,
        )

    def sending(self, state: State, me: int, message: str) -> State:
        if not message or 1 - me in state.crashed:
            return state
        sent = me, 1 - me, message
        if self.network == "repeats":
            waiting = tuple(sorted({*state.waiting, sent}))
            return state._replace(waiting=waiting, known=state.known | {sent})
        key = (lambda one: one[0]) if self.network == "fifo" else None
        return state._replace(waiting=tuple(sorted([*state.waiting, sent], key=key)))

    def handling(self, state: State, me: int, event: str) -> State:
        value, answer = self.table[me, state.values[me], event]
        values = tuple(value if one == me else old for one, old in enumerate(state.values))
        return self.sending(state._replace(values=values), me, answer)

    def steps(self, state: State, crashing: int | None) -> Iterator[tuple[object, State]]:
        for me in state.starting:
            yield (
                ("start", me),
                self.sending(state._replace(starting=state.starting - {me}), me, "a"),
            )
        for me in {0, 1} - state.starting - state.crashed:
            if state.is_quiet:
                yield ("timer", me), self.handling(state, me, "timer")
            if me == crashing:
                waiting = tuple(one for one in state.waiting if one[1] != me)
                known = frozenset(one for one in state.known if one[1] != me)
                yield "crash", State(state.values, state.starting, frozenset([me]), waiting, known)
            coming = [one for one in (*state.waiting, *state.known) if one[1] == me]
            for one in set(coming[:1] if self.network == "fifo" else coming):
                left = list(state.waiting)
                if one in left:
                    left.remove(one)
                yield one, self.handling(state._replace(waiting=tuple(left)), me, one[2])

    def graph(self, crashing: int | None) -> dict[State, dict[object, State]]:
        graph, states = {}, [State((0, 0), self.greets)]
        for state in states:
            if state not in graph:
                graph[state] = {it: to for it, to in self.steps(state, crashing) if to != state}
                states += graph[state].values()
        return graph

    def expected(self) -> tuple[dict[str, str], int]:
        graphs = list(map(self.graph, (0, 1) if self.crashes else (None,)))
        violated = {
            "bad": any(state.values == self.bad for graph in graphs for state in graph),
            "goal": any(map(self.misses_the_goal, graphs)),
        }
        words = {name: "violated" if it else "holds" for name, it in violated.items()}
        return words, sum(map(len, graphs))

    def misses_the_goal(self, graph: dict[State, dict[object, State]]) -> bool:
        before = {state for state in graph if state.values[1] != self.goal}
        before = reachable(graph, next(iter(graph)), before)
        lasting = {at: {it: to for it, to in graph[at].items() if it != "crash"} for at in graph}
        for allowed in before, {state for state in before if not state.is_quiet}:
            after = {state: reachable(lasting, state, allowed) for state in allowed}
            for cycle in {frozenset(it for it in after[at] if at in after[it]) for at in allowed}:
                taken = {it for at in cycle for it, to in lasting[at].items() if to in cycle}
                owed = set.intersection(*(set(lasting[at]) for at in cycle))
                if quiet := [set(lasting[at]) for at in cycle if at.is_quiet]:
                    owed |= {it for it in set.intersection(*quiet) if it[0] == "timer"}
                if owed <= taken:
                    return True
        return False


def reachable(graph: dict, first: State, allowed: set[State]) -> set[State]:
    found = [first]
    for state in found:
        found += {to for to in graph[state].values() if to in allowed and to not in found}
    return set(found)


@pytest.mark.parametrize(
    "seed", [*range(6), *(pytest.param(it, marks=slow) for it in range(6, 60))]
)
def test_a_search_has_the_states_and_verdicts_of_a_plain_one(seed: int) -> None:
    drawn = Drawn(seed)
    protocol, (expected, states) = drawn.protocol(), drawn.expected()
    found = protocol.check(budget=alone("searches"))
    assert verdicts(found) == expected
    assert found.states == states
    for one in found.results:
        if one.run is not None:
            protocol.replay(protocol.shrink(one.run, one.name), one.name)
    at_random, _ = protocol.simulate(20)
    assert at_random is None or expected[at_random.name] == "violated"


@pytest.fixture(scope="module")
def bully() -> dict:
    return runpy.run_path(str(MODELS / "bully.py"))


@slow
def test_the_bully_election_needs_its_timers_to_wait(bully) -> None:
    assert verdicts(bully["asynchronous"].check()) == {"two leaders": "violated"}
    found = bully["protocol"].check()
    assert (verdicts(found), found.states) == ({"two leaders": "holds"}, 2_250)
    assert "a timer fires only when no message between correct processes" in found.scope


@pytest.mark.slow
def test_tlc_finds_the_same_states_of_the_bully_election(bully, tmp_path: Path) -> None:
    if tlc.missing():
        pytest.skip(tlc.missing())
    model = tlc.Model("bully", {}, ["SPECIFICATION Spec", "INVARIANT Holds"])
    checked = tlc.run(model, tmp_path, spec=MODELS)
    assert (checked.violated, checked.states) == (None, bully["protocol"].check().states)


class Asker(Process):
    def start(self):
        self.asks = self.is_answered = self.gave_up = False

    @timer
    def expires(self):
        self.gave_up = self.asks and not self.is_answered
        if not self.asks:
            self.asks = True
            self.send(1, "are you there?")

    def receive(self, sender, message):
        self.is_answered = True


class Peer(Process):
    def start(self):
        self.has_answered = False

    def receive(self, sender, message):
        self.has_answered = True
        self.send(0, "yes")


GIVES_UP = {"gives up": lambda all: isinstance(all[0], Asker) and all[0].gave_up}


@pytest.mark.parametrize("method", ["searches", "random_runs", "proof"])
@pytest.mark.parametrize(
    ("faults", "gives_up"),
    [
        ({}, False),
        pytest.param({"crashes": 1, "restarts": False}, True, marks=slow),
        pytest.param({"loses": True}, True, marks=slow),
        ({"liars": 1, "may_lie": Peer}, True),
    ],
)
def test_no_method_lets_a_timer_wait_for_a_fault_or_skip_a_message(method, faults, gives_up):
    protocol = Protocol([Asker, Peer], never=GIVES_UP, synchronous=True, **faults)
    (verdict,) = verdicts(protocol.check(budget=alone(method))).values()
    if gives_up and method != "proof":
        assert verdict == "violated"
    else:
        assert verdict == ("holds" if method == "searches" else "undetermined")


def test_the_last_message_of_a_crashed_process_can_be_late() -> None:
    late = {"late": lambda all: all[0].gave_up and all[1].has_answered}
    settings = {"network": "once", "crashes": 1, "restarts": False, "synchronous": True}
    assert verdicts(Protocol([Asker, Peer], never=late, **settings).check()) == {"late": "violated"}


class Beater(Process):
    @timer
    def beats(self):
        self.send(self.others, "beat")


class Sleeper(Process):
    def start(self):
        self.is_awake = False

    @timer
    def wakes(self):
        self.is_awake = True

    def receive(self, sender, message):
        pass


class Echo(Process):
    def start(self):
        self.send(self.me, "echo")

    def receive(self, sender, message):
        self.send(sender, message)


@pytest.mark.parametrize(("other", "verdict"), [(Beater, "holds"), (Echo, "violated")])
def test_a_timer_expires_unless_messages_never_cease(other, verdict) -> None:
    goal = {"awake": lambda all: all[0].is_awake}
    protocol = Protocol([Sleeper, other], in_the_end=goal, network="fifo", synchronous=True)
    assert verdicts(protocol.check()) == {"awake": verdict}


def test_a_further_message_does_not_pass_for_a_fix(tmp_path: Path) -> None:
    class Talker(Sleeper):
        @timer
        def wakes(self):
            self.is_awake = True
            if talks:
                self.send(self.others, "good morning")

    talks, never = False, {"both": lambda all: all[0].is_awake and all[1].is_awake}
    protocol = Protocol([Talker] * 2, never=never, network="once", synchronous=True)
    (result,) = protocol.check().results
    (tmp_path / "both.itf.json").write_text(write_own(OwnTrace(result.run, "both", "", "")))
    talks = True
    with pytest.raises(AssertionError, match="still violates"):
        protocol.assert_fixed(tmp_path / "both.itf.json")


@slow
def test_a_saved_search_goes_on_and_belongs_to_the_option(bully, tmp_path: Path) -> None:
    assert not bully["protocol"].check(budget=Budget(states=900), save=tmp_path).complete
    found = bully["protocol"].check(save=tmp_path)
    assert (found.complete, found.states, found.notes) == (True, 2_250, ())
    with pytest.raises(ModelError, match="name another folder"):
        bully["asynchronous"].check(save=tmp_path)


@slow
def test_compiled_code_and_symmetry_keep_the_states(bully, monkeypatch) -> None:
    callers = Protocol([Asker, Peer, Sleeper, Sleeper, Sleeper], never=GIVES_UP, synchronous=True)
    plain = [one.check("full").states for one in (callers, bully["protocol"])]
    monkeypatch.setattr(search, "STATES_BEFORE_SYMMETRY", 10)
    monkeypatch.setattr(level_work, "_FEWEST_STATES", 3)
    monkeypatch.setattr(level_work, "_CALLS_A_STATE", 10**9)
    monkeypatch.setattr(level_work, "_STATES_IN_PYTHON", 0)
    monkeypatch.setattr(machine_code, "are_ready", lambda **kind: True)
    assert [one.check("fast").states for one in (callers, bully["protocol"])] == plain


@slow
def test_the_late_reveal_of_a_synchronous_broadcast_is_found() -> None:
    names = runpy.run_path(str(MODELS / "flaws" / "dolev_strong.py"))
    assert verdicts(names["late_reveal"].check()) == {"two decisions": "violated"}
    assert verdicts(names["repaired"].check()) == {"two decisions": "holds"}
    too_early = names["broadcast"](names["Node"], synchronous=False)
    assert verdicts(too_early.check()) == {"two decisions": "violated"}
