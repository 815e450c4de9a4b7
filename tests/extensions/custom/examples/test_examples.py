"""All engines find the same states and the same mistakes in example protocols such as Paxos.

``POQI_REWRITE_SCENARIOS=1 pytest tests/extensions/custom/examples`` regenerates the expected
counterexamples.  Review the diff before you commit it.
"""

import os
from collections.abc import Callable, Hashable
from math import comb
from pathlib import Path
from typing import NamedTuple, Protocol

import pytest

from poqi_checker.budget import Budget
from poqi_checker.model import ENGINES, EngineError, Findings, Model
from poqi_checker.system import Outcome, System
from poqi_custom.examples import paxos, pbft, reliable_broadcast, two_phase_commit
from poqi_custom.examples.paxos import Paxos
from poqi_custom.examples.pbft import Pbft
from poqi_custom.examples.reliable_broadcast import ReliableBroadcast
from poqi_custom.examples.two_phase_commit import TwoPhaseCommit
from tests.checker.helpers.plain_explorer import PlainExplorer
from tests.soaking import in_soak, scaled

GOLDEN = Path(__file__).parent / "golden"


class Checkable(Protocol):
    def check(self, engine: str = "reduced", budget: Budget | None = None) -> Findings: ...


MISTAKES: dict[str, Callable[[], Checkable]] = {
    "two-phase-commit-hasty": lambda: two_phase_commit.model(mistake="hasty"),
    "reliable-broadcast-credulous": lambda: reliable_broadcast.model(
        informed="nobody", mistake="credulous"
    ),
    "reliable-broadcast-too-few": lambda: reliable_broadcast.model(3, informed="nobody"),
    "paxos-forgetful": lambda: paxos.model(mistake="forgetful"),
    "paxos-headstrong": lambda: paxos.model(mistake="headstrong"),
    "pbft-small-quorum": lambda: pbft.model(mistake="small-quorum"),
    "pbft-amnesia": lambda: pbft.model(mistake="amnesia"),
}


class Published(NamedTuple):
    """The number of states in another project's model of a protocol.

    Attributes:
        model: returns PoQI's model of the protocol.
        states: the number of states in the model of the other project.
        copies: how many of these states stand for one state of PoQI's model.  For example, the
            other project counts a state once for each process that could be the faulty one.
    """

    model: Callable[[], Checkable]
    states: int
    copies: int = 1


PUBLISHED = {
    "TLC, manifest.json of TLA+ Examples: TwoPhase": Published(two_phase_commit.model, 288),
    "Stateright, examples/2pc.rs": Published(lambda: two_phase_commit.model(5), 8_832),
    # In this published model any process can be the faulty one, with one of two unused values.
    "manifest.json: bcastByz": Published(reliable_broadcast.model, 14_424, comb(4, 1) * 2),
    "manifest.json: bcastByz, nobody informed": Published(
        lambda: reliable_broadcast.model(10, 3, 2, "nobody"), 45, comb(10, 2)
    ),
    "manifest.json: MCPaxosTiny": Published(paxos.model, 3_921),
    # Not published, but counted by TLC (tests/spec/test_published_model_of_pbft.py).
    "BPConProof, one view": Published(lambda: pbft.model(views=1), 125),
    "BPConProof": Published(pbft.model, 35_588),
}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "model",
    [
        two_phase_commit.model,
        reliable_broadcast.model,
        lambda: reliable_broadcast.model(informed="nobody"),
        lambda: reliable_broadcast.model(informed="all"),
        lambda: reliable_broadcast.model(faulty=0, informed="all"),
        paxos.model,
        lambda: pbft.model(views=1),
        lambda: pbft.model(views=1, faulty=0),
    ],
)
def test_every_engine_finds_that_it_holds(model: Callable[[], Checkable]) -> None:
    found = {engine: model().check(engine) for engine in ENGINES}
    assert {one.verdict.value for one in found.values()} == {"holds"}
    assert (found["fast"].states, found["fast"].transitions, found["fast"].depth) == (
        found["plain"].states,
        found["plain"].transitions,
        found["plain"].depth,
    )
    assert found["reduced"].states <= found["plain"].states


def assert_a_plain_search_agrees[
    State: Hashable,
    Event: Hashable,
    Message: Hashable,
    Shown: Hashable,
](
    model: Model[State, Event, Message, Shown, frozenset[Shown]],
) -> None:
    plain = PlainExplorer(model.system, model.observer)
    for engine in ENGINES:
        found = model.explore(engine, Budget())
        shortest = {name: len(run.deliveries) for name, run in found.counterexamples.items()}
        assert shortest == plain.shortest()
    counted = model.explore("plain", Budget())
    if not plain.shortest():
        assert (counted.states, counted.transitions) == (len(plain.depths), plain.transitions)


@pytest.mark.slow  # Runs a search.
def test_a_simple_search_finds_the_same_states_and_violations() -> None:
    for mistake in (None, "hasty"):
        assert_a_plain_search_agrees(two_phase_commit.model(mistake=mistake))
    assert_a_plain_search_agrees(reliable_broadcast.model())
    assert_a_plain_search_agrees(reliable_broadcast.model(informed="nobody", mistake="credulous"))


@pytest.mark.slow  # Runs a search.
def test_a_plain_search_without_tables_agrees_about_paxos_and_pbft() -> None:
    for mistake in ("forgetful", *in_soak(None, "headstrong")):
        assert_a_plain_search_agrees(paxos.model(acceptors=2, mistake=mistake))
    for mistake in ("small-quorum", *in_soak(None)):
        assert_a_plain_search_agrees(pbft.model(views=1, mistake=mistake))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", MISTAKES)
def test_the_shortest_run_to_a_mistake_is_told_as_written(name: str) -> None:
    found = MISTAKES[name]().check("plain")
    assert found.verdict.value == "violated"
    text = f"{found}\n"
    assert all(len(line) <= 110 for line in text.splitlines())
    path = GOLDEN / f"{name}.txt"
    if os.environ.get("POQI_REWRITE_SCENARIOS"):
        path.write_text(text, encoding="utf-8")
    assert text == path.read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    # Paxos and PBFT take ten seconds each.
    scaled(ci=[name for name in MISTAKES if not name.startswith("p")], soak=MISTAKES),
)
def test_every_engine_finds_the_mistake_by_a_run_of_the_same_length(name: str) -> None:
    lengths = {
        tuple(one.run and len(one.run.steps) for one in MISTAKES[name]().check(engine).results)
        for engine in ENGINES
    }
    assert len(lengths) == 1


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", PUBLISHED)
def test_the_states_are_as_many_as_others_have_published(name: str) -> None:
    model, states, copies = PUBLISHED[name]
    found = model().check("fast")
    assert found.verdict.value == "holds"
    assert found.states * copies == states


@pytest.mark.slow  # Runs a search.
def test_the_levels_and_transitions_are_those_that_tlc_reports() -> None:
    """The expected numbers are TLC's, from ``manifest.json`` in the TLA+ Examples repository.

    TLC counts the initial state as a level and as a transition, so the test adds 1 to both.

    Two-phase commit with n resource managers has 4^n + 2^n + 6^n states:

    - 4^n before the decision: each resource manager is (1) working, (2) prepared, (3) prepared and
      recorded as such by the transaction manager, or (4) aborted on its own;
    - 2^n after a commit: each resource manager is prepared or has committed;
    - 6^n after an abort: each resource manager is in one of the states (1) to (4), or has obeyed
      the abort in state (2) or (3).
    """
    assert paxos.model().check("plain").depth + 1 == 17
    for managers, generated in ((3, 1_146), (6, 402_306)):
        found = two_phase_commit.model(managers).check("plain")
        assert found.states == 2**managers + 4**managers + 6**managers
        assert (1 + found.transitions, found.depth + 1) == (generated, 3 * managers + 2)


@pytest.mark.parametrize("faulty", [0, 1])
def test_fewer_than_3f_plus_1_replicas_are_not_enough_where_one_lies(faulty: int) -> None:
    expected = "violated" if faulty else "holds"
    assert pbft.model(3, 1, faulty, views=1).check("plain").verdict.value == expected


def test_more_faulty_processes_than_are_tolerated_break_what_is_promised() -> None:
    found = reliable_broadcast.model(4, 1, 2, "nobody").check("plain")
    assert found.verdict.value == "violated"


def assert_keeps_the_laws[State: Hashable, Event: Hashable, Message: Hashable, Shown: Hashable](
    system: System[State, Event, Message, Shown],
) -> None:
    """Check what the engines assume about a protocol.

    Steps are deterministic.  No event needs a message that the process itself has sent.  An enabled
    event stays enabled when more messages are sent.
    """
    owner: dict[Message, int] = {}
    sent: list[Message] = []
    states = {process: list(system.initial(process)) for process in system.processes}
    for _ in range(4):
        for process in system.processes:
            events = list(system.events(process, tuple(sent)))
            assert set(system.events(process, tuple(sent[: len(sent) // 2]))) <= set(events)
            for event in events:
                assert set(system.needs(event)) <= set(sent)
                assert all(owner[message] != process for message in system.needs(event))
                for state in states[process][:40]:
                    outcome = system.step(process, state, event)
                    assert outcome == system.step(process, state, event)
                    if not isinstance(outcome, Outcome):
                        continue
                    if outcome.state not in states[process]:
                        states[process].append(outcome.state)
                    for message in outcome.sends:
                        assert owner.setdefault(message, process) == process
                        if message not in sent:
                            sent.append(message)


@pytest.mark.slow  # Runs a search.
def test_the_examples_keep_the_laws_of_the_interface() -> None:
    assert_keeps_the_laws(TwoPhaseCommit(3))
    assert_keeps_the_laws(ReliableBroadcast(4, 1, frozenset({3}), ["V0", "V1"]))
    assert_keeps_the_laws(Paxos(3, 2, 2, None))
    assert_keeps_the_laws(Pbft(4, 1, 1, 2, 2))


@pytest.mark.slow
def test_a_budget_that_runs_out_leaves_the_verdict_open() -> None:
    for engine in ENGINES:
        found = paxos.model(ballots=3).check(engine, Budget(states=500))
        assert found.verdict.value == "undetermined"
        assert found.exhausted.value == "states"
        assert 0 < found.covered <= found.depth
        assert str(found).endswith("; ran out of states")


def test_without_numba_it_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("poqi_custom.search.engines.find_spec", lambda name: None)
    with pytest.raises(EngineError, match='pip install "numba'):
        paxos.model().check("fast")
