"""With ``synchronous=True``, timers wait for the messages between correct processes."""

import runpy
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest

from poqi import Process, Protocol, timer
from poqi_checker.budget import Budget
from poqi_checker.engine import level_work
from poqi_checker.engine.compiled import machine_code, search
from poqi_checker.model import Findings, ModelError
from poqi_checker.shares import Shares
from poqi_traces.custom.trace import OwnTrace, write_own
from tests.extensions.custom.helpers.drawn_protocols import DrawnProtocol
from tests.soaking import scaled, seed_range
from tests.spec.helpers import tlc

MODELS = Path(__file__).parents[3] / "benchmarks" / "models"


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
        self.is_request = seed % 9 == 5  # In the other networks, requests would pile up.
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

            @timer(request=self.is_request)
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
            if state.is_quiet or self.is_request:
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

    def due_timers(self, state: State) -> set[object]:
        running = {0, 1} - state.starting - state.crashed
        return {("timer", me) for me in running if self.handling(state, me, "timer") != state}

    def misses_the_goal(self, graph: dict[State, dict[object, State]]) -> bool:
        before = {state for state in graph if state.values[1] != self.goal}
        before = reachable(graph, next(iter(graph)), before)
        lasting = {at: {it: to for it, to in graph[at].items() if it != "crash"} for at in graph}
        for allowed in before, {state for state in before if not state.is_quiet}:
            after = {state: reachable(lasting, state, allowed) for state in allowed}
            for cycle in {frozenset(it for it in after[at] if at in after[it]) for at in allowed}:
                taken = {it for at in cycle for it, to in lasting[at].items() if to in cycle}
                owed = set.intersection(*(set(lasting[at]) for at in cycle))
                if not self.is_request:
                    counted = [at for at in cycle if at.is_quiet] or cycle
                    owed |= set.intersection(*map(self.due_timers, counted))
                if owed <= taken:
                    return True
        return False


def reachable(graph: dict, first: State, allowed: set[State]) -> set[State]:
    found = [first]
    for state in found:
        found += {to for to in graph[state].values() if to in allowed and to not in found}
    return set(found)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", range(scaled(ci=15, soak=60)))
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


@pytest.mark.slow  # Runs a search.
def test_the_bully_election_needs_its_timers_to_wait(bully) -> None:
    assert verdicts(bully["asynchronous"].check()) == {"two leaders": "violated"}
    found = bully["protocol"].check()
    assert (verdicts(found), found.states) == ({"two leaders": "holds"}, 2_250)
    assert "a timer fires only when no message between correct processes" in found.scope


@pytest.mark.slow  # Runs a search.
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


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("method", ["searches", "random_runs", "proof"])
@pytest.mark.parametrize(
    ("faults", "gives_up"),
    [
        ({}, False),
        ({"crashes": 1, "restarts": False}, True),
        ({"loses": True}, True),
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


@pytest.mark.slow  # Runs a search.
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


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["fifo", "repeats"])
@pytest.mark.parametrize("other", [Beater, Echo])
def test_a_timer_expires_also_if_messages_never_cease(other, network) -> None:
    goal = {"awake": lambda all: all[0].is_awake}
    protocol = Protocol([Sleeper, other], in_the_end=goal, network=network, synchronous=True)
    assert verdicts(protocol.check()) == {"awake": "holds"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["fifo", "repeats"])
@pytest.mark.parametrize("kind", ["in_the_end", "settles"])
def test_nothing_holds_only_because_time_stands_still(kind, network) -> None:
    settings = {kind: {"never": lambda all: False}, "network": network, "synchronous": True}
    (result,) = Protocol([Sleeper, Echo], **settings).check().results
    assert result.verdict_as_text.startswith("undetermined, since in some run the messages never")
    assert verdicts(Protocol([Echo], **settings).check()) == {"never": "violated"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("seed", [*range(4), *seed_range(3, 80, first=4)])
def test_what_holds_without_synchrony_holds_with_it(seed: int, tmp_path: Path) -> None:
    drawn = DrawnProtocol(seed, tmp_path)
    without, protocol = verdicts(drawn.protocol().check()), drawn.protocol(synchronous=True)
    for one in protocol.check().results:
        assert without[one.name] != "holds" or one.verdict.value == "holds"
        if one.run is not None:
            assert without[one.name] == "violated"
            drawn.protocol(synchronous=True).replay(one.run, one.name)


@pytest.mark.slow  # Runs a search.
def test_a_proof_without_synchrony_is_one_with_it() -> None:
    never = {"from nowhere": lambda all: all[0].is_answered and not all[1].has_answered}
    sometimes = {"answered": lambda all: all[0].is_answered}
    found = Protocol([Asker, Peer], never=never, synchronous=True).check(budget=alone("proof"))
    assert (verdicts(found), found.is_proved) == ({"from nowhere": "holds"}, True)
    assert "no timer waits" in found.notes[-1]
    both = Protocol([Asker, Peer], never=never | GIVES_UP, sometimes=sometimes, synchronous=True)
    assert verdicts(both.check(budget=alone("proof"))) == {
        "from nowhere": "holds",
        "gives up": "undetermined",
        "answered": "undetermined",
    }


@pytest.mark.slow  # Runs a search.
def test_synchrony_costs_a_proof_of_safety_at_most_twice_its_work() -> None:
    names = runpy.run_path(str(MODELS / "flaws" / "paxos.py"))
    processes, never = [names["Acceptor"]] * 3 + [names["Proposer"]] * 3, names["repaired"].never
    work = []
    for synchronous in False, True:
        # With these shares the proof comes early, so that the test is short.
        shares = Shares(short_search=300_000, proof_without_liars=1, search_patience=100_000)
        budget = Budget(shares=shares)
        assert Protocol(processes, never=never, synchronous=synchronous).check(budget=budget)
        work.append(budget.work.done)
    assert 1.2 * work[0] < work[1] < 2 * work[0]


@pytest.mark.slow  # Runs a search.
def test_the_work_of_a_search_includes_that_of_the_network() -> None:
    budget = alone("searches", states=300)
    found = Protocol([Sleeper, *[Beater] * 3], never=GIVES_UP, synchronous=True).check(
        "plain", budget
    )
    # With less, the search would be counted like a compiled one, which is far faster.
    assert budget.work.done > 200 * found.states


@pytest.mark.slow  # Runs a search.
def test_the_states_that_synchrony_adds_lose_no_verdict() -> None:
    never = {"odd": lambda all: all[0].is_awake is None}
    plain, waiting = (
        Protocol([Sleeper, *[Beater] * 3], never=never, crashes=1, synchronous=waits)
        for waits in (False, True)
    )
    most = 2 * plain.check().states
    assert waiting.check().states > most
    assert verdicts(waiting.check(budget=Budget(states=most))) == {"odd": "holds"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("method", ["searches", "random_runs"])
def test_a_request_does_not_wait_although_a_timeout_has_its_name(method: str) -> None:
    class Hasty(Asker):
        @timer(request=True)
        def expires(self):
            super().expires()

    protocol = Protocol([Hasty, Peer], never=GIVES_UP, synchronous=True)
    found = protocol.check(budget=alone(method))
    assert verdicts(found) == {"gives up": "violated"}
    assert "a request comes at any time" in found.scope
    found = Protocol([Asker, Peer, Hasty], never=GIVES_UP, synchronous=True).check()
    assert verdicts(found) == {"gives up": "holds"}
    assert found.notes[0].startswith("Asker.expires waited until no message")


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


@pytest.mark.slow  # Runs a search.
def test_a_saved_search_goes_on_and_belongs_to_the_option(bully, tmp_path: Path) -> None:
    assert not bully["protocol"].check(budget=Budget(states=900), save=tmp_path).complete
    found = bully["protocol"].check(save=tmp_path)
    assert (found.complete, found.states, len(found.notes)) == (True, 2_250, 1)
    with pytest.raises(ModelError, match="name another folder"):
        bully["asynchronous"].check(save=tmp_path)


@pytest.mark.slow  # Runs a search.
def test_compiled_code_and_symmetry_keep_the_states(bully, monkeypatch) -> None:
    callers = Protocol([Asker, Peer, Sleeper, Sleeper, Sleeper], never=GIVES_UP, synchronous=True)
    plain = [one.check("plain").states for one in (callers, bully["protocol"])]
    monkeypatch.setattr(search, "STATES_BEFORE_SYMMETRY", 10)
    monkeypatch.setattr(level_work, "_FEWEST_STATES", 3)
    monkeypatch.setattr(level_work, "_CALLS_A_STATE", 10**9)
    monkeypatch.setattr(level_work, "_STATES_IN_PYTHON", 0)
    monkeypatch.setattr(machine_code, "are_ready", lambda **kind: True)
    assert [one.check("fast").states for one in (callers, bully["protocol"])] == plain


@pytest.mark.slow  # Runs a search.
def test_the_late_reveal_of_a_synchronous_broadcast_is_found() -> None:
    names = runpy.run_path(str(MODELS / "flaws" / "dolev_strong.py"))
    assert verdicts(names["late_reveal"].check()) == {"two decisions": "violated"}
    assert verdicts(names["repaired"].check()) == {"two decisions": "holds"}
    too_early = names["broadcast"](names["Node"], synchronous=False)
    assert verdicts(too_early.check()) == {"two decisions": "violated"}
