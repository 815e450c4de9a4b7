"""TLC confirms our counterexamples: the examples, those of the README, and drawn ones."""

from functools import cache

import pytest

import poqi
import poqi_traces
from poqi_core.readings import PROFILES
from poqi_traces.tla.validation import Validation, Verdict, validate
from tests.soaking import scaled, seed_range
from tests.spec.helpers import tlc
from tests.spec.helpers.drawn_counterexamples import draw_counterexample

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(tlc.missing()), reason=tlc.missing())]

CONFIRMED = Validation(Verdict.CONFIRMED, is_behaviour=True)
SECONDS = 500

EXAMPLES = sorted((tlc.SPEC.parent / "traces" / "examples").glob("*.itf.json"))


@pytest.mark.parametrize("file", EXAMPLES, ids=lambda file: file.name)
def test_tlc_confirms_each_example(file) -> None:
    assert validate(poqi_traces.read(file), SECONDS) == CONFIRMED


@cache
def counterexamples_of_the_readme() -> list[poqi_traces.Trace]:
    result = poqi.check(4, 1, samples=2, network="rounds")
    return [one.trace for one in result.counterexamples.values()]


@pytest.mark.parametrize("number", range(0, 8, scaled(ci=8, soak=1)))
def test_tlc_confirms_each_counterexample_of_the_readme(number: int) -> None:
    traces = counterexamples_of_the_readme()
    assert len(traces) == 8
    assert validate(traces[number], SECONDS) == CONFIRMED


KINDS = [
    "paper rounds byzantine simulate",
    "paper asynchronous byzantine views",
    "hardened rounds byzantine simulate",
    "synchronous lossy none plain",
    "experiments rounds crash simulate",
]
"""The profile, network, fault and method of each drawn counterexample."""


@pytest.mark.each_value
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=10))
@pytest.mark.parametrize("kind", KINDS)
def test_tlc_confirms_drawn_counterexamples(kind: str, seed: int) -> None:
    profile, network, fault, method = kind.split()
    trace = draw_counterexample(seed, profile, network, fault, method)
    assert trace.origin.profile == profile
    assert trace.run.config.readings != PROFILES[profile]
    assert trace.run.network == network
    assert bool(trace.run.faulty) == (fault != "none")
    result = validate(trace, SECONDS)
    if scaled(ci=False, soak=trace.run.config.uses_evidence):
        if any("signers" in one for one in result.lacking):
            pytest.xfail("random runs of the repairs can go beyond TLA+; see spec/tla.md")
    assert result == CONFIRMED
