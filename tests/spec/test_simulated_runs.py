"""TLC draws random runs of the TLA+ specification; the protocol's code must take the same steps.

Most of the instances are too large to explore completely: they have up to seven nodes, several
samples and several faulty nodes.  A soak draws more runs, with a fresh seed.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

import pytest

from poqi_checker.instance import Instance
from poqi_traces.tla.values import Function, Value
from tests.soaking import scaled, seed_range
from tests.spec.helpers import tlc
from tests.spec.helpers.configurations import Configuration, parsed
from tests.spec.helpers.replayed_core import Core
from tests.spec.helpers.tla_value import Reader, entries, field
from tests.spec.helpers.translation import environment

pytestmark = pytest.mark.slow  # Runs TLC.

needs_tlc = pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())

LARGE = [
    parsed(f"S{number} asynchronous {line} | nothing 0")
    for number, line in enumerate(
        (
            "paper    N=5 f=1 AABA?,ABAA?,AAAA? views=5 start=0 ballots=1 |",
            "paper    N=7 f=2 AAB?A?A,AAA?B?B views=2 start=1 ballots=1 | timeout=vote collect=2",
            "literal  N=5 f=1 A?ABA,A?CBA    views=5 start=0 ballots=1 |",
            "literal  N=7 f=2 AAA?AAB,ABC?AAA views=7 start=0 ballots=1 labels=2 |",
            "hardened N=5 f=1 ?ABAC,?AABB,?AAAA views=5 start=0 ballots=3 labels=2 evidence=2 |",
            "hardened N=7 f=2 A?CABCA,A?BBAAA views=7 start=0 ballots=2 evidence=2 | lock=none",
            "hardened N=4 f=1 ?ABA            views=4 start=0 ballots=2 |",
            "hardened N=5 f=1 ?ABAC,?AABB views=5 start=0 ballots=1 evidence=2 | outcome=vote",
            "paper    N=7 f=2 AAB?A?A,AAA?B?B views=2 start=0 ballots=1 | other_view=vote",
            "literal  N=5 f=1 A?ABA,A?CBA views=5 start=0 ballots=1 | other_view=vote reward=set",
        )
    )
]


AS_REAL_NODES = [
    (parsed(f"K{number} asynchronous {line} | nothing 0"), inputs)
    for number, (line, inputs) in enumerate(
        (
            ("paper    N=4 f=1 AABA,ABAA views=4 start=0 ballots=1 | timeout=vote", 0),
            ("hardened N=4 f=1 ABAA,AABB,AAAA views=4 start=0 ballots=2 | timeout=none", 0),
            (
                "hardened N=3 f=0 ABC,AAA,AAA,ABB,AA_,AAA views=3 start=0 ballots=2 | timeout=none",
                2,
            ),
            ("hardened N=4 f=1 ABBA,ABAA views=4 start=0 ballots=3 |", 0),
        )
    )
]
"""Configurations in which nodes keep messages that come too early, as real nodes do.

Each configuration comes with the number of inputs in a batch, or 0 if inputs are not batched.
"""


(SEED,) = seed_range(ci=1, soak=1, first=1)


def behaviour(path: Path) -> Iterator[dict[str, Value]]:
    """Yield each state of a run that TLC has saved, as a dictionary of the variables."""
    reader = Reader()
    states = re.split(r"^STATE_\d+ == *$", path.read_text(encoding="utf-8"), flags=re.M)
    for text in states[1:]:
        yield dict(tlc.variables_of(text.partition("\n\n")[0].rstrip("=\n"), reader))


def replay(instance: Instance, inputs: int, states: Iterator[Mapping[str, Value]]) -> int:
    """Replay a run of TLC with the protocol's code; return the number of steps."""
    core = Core(instance, inputs)
    next(states)
    taken = 0
    for after in states:
        last = after["last"]
        node, event = field(last, "node"), field(last, "event")
        assert isinstance(node, int)
        assert isinstance(event, Function)
        happenings = core.happenings(node)
        assert event in happenings, "the core has no such event"
        outcome = core.take(node, happenings[event].event)
        assert outcome.remark == "none"
        assert outcome.state == entries(after["state"])[node]
        assert outcome.shown == entries(after["shown"])[node]
        assert outcome.sends == field(last, "sends")
        assert outcome.facts == field(last, "facts")
        taken += 1
    return taken


def simulate(instance: Instance, folder: Path, runs: int, depth: int, inputs: int = 0) -> list[int]:
    statements = ["INIT InitAndLast", "NEXT NextAndLast"]
    model = tlc.Model("Simulation", environment(instance, inputs), statements)
    options = ("-simulate", f"file=run,num={runs}", "-depth", str(depth), "-seed", str(SEED))
    tlc.run(model, folder, *options)
    return [replay(instance, inputs, behaviour(path)) for path in sorted(folder.glob("run_*"))]


@needs_tlc
@pytest.mark.parametrize("row", scaled(ci=LARGE[4::3], soak=LARGE), ids=str)
def test_the_core_takes_every_step_of_simulated_runs(row: Configuration, tmp_path: Path) -> None:
    runs, depth = scaled(ci=(3, 50), soak=(12, 100))
    steps = simulate(row.instance, tmp_path, runs, depth)
    assert len(steps) == runs
    assert sum(steps) > 10


@needs_tlc
@pytest.mark.parametrize(
    ("row", "inputs"), scaled(ci=AS_REAL_NODES[2:], soak=AS_REAL_NODES), ids=str
)
def test_the_core_keeps_early_messages_and_takes_batches_as_specified(
    row: Configuration, inputs: int, tmp_path: Path
) -> None:
    instance = row.instance
    keeping = replace(instance, config=replace(instance.config, keep_early=True))
    runs = scaled(ci=3, soak=8)
    steps = simulate(keeping, tmp_path, runs, depth=120, inputs=inputs)
    assert len(steps) == runs
    assert sum(steps) > 5 * runs
