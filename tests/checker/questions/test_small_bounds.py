"""An attack within small bounds replaces one that shrinking cannot make short."""

import pytest

import poqi
import poqi_traces
from tests.soaking import in_soak

pytestmark = pytest.mark.filterwarnings("ignore:2 nodes are faulty")


@pytest.mark.slow  # Runs searches of the checker.
@pytest.mark.parametrize(
    ("nodes", "options", "most"),
    [
        (4, {"samples": 2}, 35),
        (4, {"profile": "hardened", "faulty_nodes": (0, 1)}, 14),
        (7, {"samples": 2}, 110),
        *in_soak((7, {"samples": 2, "network": "rounds"}, 110)),
    ],
)
def test_the_run_is_short_and_belongs_to_the_question(nodes: int, options: dict, most: int) -> None:
    trace = poqi.check(nodes, (nodes - 1) // 3, "agreement", **options).counterexample.trace
    assert len(poqi_traces.replay(trace)) <= most
    assert trace.run.faulty == options.get("faulty_nodes", trace.run.faulty)
    # The small bounds must not stay in the run, or it could not be continued.
    assert trace.run.ballots > 1 if "profile" in options else trace.run.views == nodes
