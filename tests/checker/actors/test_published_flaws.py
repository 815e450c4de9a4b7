"""Random runs find the published flaws of the benchmark, and none in the repaired protocols."""

import runpy
from pathlib import Path

import pytest

from poqi import Protocol
from poqi_checker.budget import Budget

MODELS = Path(__file__).parents[3] / "benchmarks" / "models" / "flaws"


def protocol(file: str, name: str) -> Protocol:
    return runpy.run_path(str(MODELS / f"{file}.py"))[name]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("register", "highest_timestamp"),
        pytest.param("ibft", "small_quorum", marks=pytest.mark.long),
        pytest.param("bracha", "no_amplification", marks=pytest.mark.long),
        pytest.param("pbft", "no_commits", marks=pytest.mark.long),
        pytest.param("tendermint", "two_liars", marks=pytest.mark.long),
    ],
)
def test_a_check_finds_a_flaw_whose_run_replays(file: str, name: str) -> None:
    (result,) = protocol(file, name).check(budget=Budget(first=True)).results
    assert result.verdict.value == "violated"
    assert result.run.lying
    protocol(file, name).replay(result.run, result.name)


@pytest.mark.long
@pytest.mark.parametrize("file", sorted(path.stem for path in MODELS.glob("*.py")))
def test_random_runs_find_nothing_in_a_repaired_protocol(file: str) -> None:
    assert protocol(file, "repaired").simulate(300) == (None, 300)
