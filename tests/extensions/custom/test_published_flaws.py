"""Random runs find the published flaws of the benchmark, and none in the repaired protocols."""

import runpy
from pathlib import Path

import pytest

from poqi import Process, Protocol
from poqi_checker.budget import Budget
from poqi_custom.processes.process import Turn
from tests.soaking import in_soak, scaled

MODELS = Path(__file__).parents[3] / "benchmarks" / "models" / "flaws"


def protocol(file: str, name: str) -> Protocol:
    return runpy.run_path(str(MODELS / f"{file}.py"))[name]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("register", "highest_timestamp"),
        *in_soak(
            ("ibft", "small_quorum"),
            ("bracha", "no_amplification"),
            ("pbft", "no_commits"),
            ("tendermint", "two_liars"),
        ),
    ],
)
def test_a_check_finds_a_flaw_whose_run_replays(file: str, name: str) -> None:
    (result,) = protocol(file, name).check(budget=Budget(first=True)).results
    assert result.verdict.value == "violated"
    assert result.run.lying
    protocol(file, name).replay(result.run, result.name)


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize("file", sorted(path.stem for path in MODELS.glob("*.py")))
def test_random_runs_find_nothing_in_a_repaired_protocol(file: str) -> None:
    runs = scaled(ci=10, soak=300)
    assert protocol(file, "repaired").simulate(runs) == (None, runs)


class Script:
    """Four processes whose steps a test chooses, without the checker."""

    def __init__(self, kind: type[Process]) -> None:
        self.processes = [kind() for _ in range(4)]
        self.sent = []
        for me in range(4):
            self.call(me, "start")

    def call(self, me: int, method: str, *arguments: object, choices: tuple[int, ...] = ()) -> None:
        process = self.processes[me]
        process._turn = turn = Turn(me, list(map(type, self.processes)), choices)
        getattr(process, method)(*arguments)
        self.sent += [(me, packet.message) for packet in turn.sent]

    def deliver(self, messages: list, *recipients: int) -> None:
        for me in recipients:
            for sender, message in messages:
                self.call(me, "receive", sender, message)

    def taken(self) -> list:
        """Return what was sent since the last call."""
        sent, self.sent = self.sent, []
        return sent


@pytest.mark.parametrize(("kind", "is_forked"), [("SurroundsItsVotes", True), ("Validator", False)])
def test_the_flaw_of_casper_can_occur(kind: str, is_forked: bool) -> None:
    names = runpy.run_path(str(MODELS / "casper.py"))
    script = Script(names[kind])
    for branch in 0, 0, 1, 1:
        for me in range(4):
            script.call(me, "ends_the_epoch", choices=(branch, 0))
        script.deliver(script.taken(), 0, 1, 2, 3)
    assert names["conflict"](script.processes) == is_forked


@pytest.mark.parametrize(
    ("kind", "is_forked"), [("CommitsAnyThreeChain", True), ("Replica", False)]
)
def test_the_flaw_of_hotstuff_can_occur(kind: str, is_forked: bool) -> None:
    names = runpy.run_path(str(MODELS / "hotstuff.py"))
    script, votes = Script(names[kind]), {}
    # Each leader hears the votes of the view before the last, so two chains grow by turns.
    for view in range(1, 7):
        script.deliver(votes.get(view - 2, []), view % 4)
        script.call(view % 4, "proposes")
        script.deliver(script.taken(), 0, 1, 2, 3)
        votes[view] = script.taken()
    script.deliver(votes[5], 0)
    script.deliver(votes[6], 1)
    assert names["fork"](script.processes) == is_forked
