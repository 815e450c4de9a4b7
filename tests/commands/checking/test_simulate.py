"""Tests of ``poqi simulate``: its report, its traces, and its errors."""

import json
import re
from pathlib import Path

import pytest

from poqi.main import main

Capture = pytest.CaptureFixture[str]

BROKEN = (
    "simulate -n 4 -f 1 --samples 1 --network asynchronous --reading check_final=no "
    "--property decided-validity --seed 1"
)


def report(capsys: Capture, command: str) -> tuple[int, dict[str, object]]:
    status = main([*command.split(), "--json"])
    out, err = capsys.readouterr()
    assert err == ""
    whole: dict[str, object] = json.loads(out)
    del whole["seconds"]
    return status, whole


def only_result(found: dict[str, object]) -> dict[str, object]:
    results = found["results"]
    assert isinstance(results, list)
    (result,) = results
    assert isinstance(result, dict)
    return result


@pytest.mark.slow  # Plays many random runs.
def test_a_violation_is_handed_over_as_a_trace_that_replays_and_shrinks(
    capsys: Capture, tmp_path: Path
) -> None:
    """A random run that violates a property can be replayed, and shortened by ``trace shrink``.

    The shortened run still has at least ten steps, because ``poqi check`` finds no shorter
    violation.
    """
    long, short = tmp_path / "long.itf.json", tmp_path / "short.itf.json"
    status, found = report(capsys, f"{BROKEN} --predictions ?AAB --runs 600 --trace {long}")
    assert status == 1
    assert found["verdict"] == "violated"
    result = only_result(found)
    assert result["trace"] == str(long)
    assert isinstance(result["steps"], int)
    assert result["steps"] > 10
    assert main(["trace", "replay", str(long)]) == 0
    assert f"the protocol takes the same {result['steps']} steps" in capsys.readouterr().out
    assert main(["trace", "shrink", str(long), "-o", str(short)]) == 0
    shrunk = re.search(r"violated in (\d+) steps instead of", capsys.readouterr().out)
    assert shrunk is not None
    assert 10 <= int(shrunk[1]) < result["steps"]


@pytest.mark.slow  # Plays many random runs.
@pytest.mark.parametrize("network", ["rounds", "lossy --losses 2"])
def test_what_a_crash_breaks_is_handed_over_and_replays(
    capsys: Capture, tmp_path: Path, network: str
) -> None:
    path = tmp_path / "out.itf.json"
    command = (
        "simulate -n 4 -f 1 --samples 1 --seed 1 --runs 20 --fault crash --property termination"
    )
    assert main([*command.split(), "--network", *network.split(), "--trace", str(path)]) == 1
    assert f"termination: poqi trace shrink {path} | poqi show -" in capsys.readouterr().out
    assert main(["trace", "replay", str(path)]) == 0
    assert " is violated: " in capsys.readouterr().out


@pytest.mark.slow  # Plays many random runs.
def test_a_single_run_is_found_again_by_its_number(capsys: Capture) -> None:
    status, found = report(capsys, f"{BROKEN} --runs 100")
    assert status == 1
    result = only_result(found)
    status, again = report(capsys, f"{BROKEN} --first-run {result['run']} --runs 1")
    assert status == 1
    assert only_result(again) == {**result, "violating_runs": 1}


@pytest.mark.slow  # Plays many random runs.
def test_a_forged_final_decision_needs_the_lax_reading(capsys: Capture) -> None:
    strict = BROKEN.replace("--reading check_final=no", "--workers 1")
    assert report(capsys, f"{strict} --runs 100")[1]["verdict"] == "undetermined"


@pytest.mark.slow  # Plays many random runs.
def test_finding_nothing_is_undetermined_whatever_was_tried(capsys: Capture) -> None:
    command = (
        "simulate -n 4 -f 1 --samples 1 --network asynchronous --property agreement "
        "--runs 20 --seed 3"
    )
    assert main(command.split()) == 3
    out = capsys.readouterr().out
    assert "\nagreement  undetermined  20 random runs; no violation was found\n" in out
    assert "\nruns 0 to 19 of seed 3: " in out
    assert out.endswith("Finding nothing in random runs proves nothing.\n1 undetermined.\n")


@pytest.mark.slow  # Plays many random runs.
def test_a_new_seed_is_drawn_and_told(capsys: Capture) -> None:
    _, one = report(capsys, "simulate -n 3 -f 0 --runs 1")
    _, other = report(capsys, "simulate -n 3 -f 0 --runs 1")
    assert one["seed"] != other["seed"]


def test_a_premise_that_never_occurs_is_told(capsys: Capture) -> None:
    command = (
        "simulate -n 3 -f 0 --network asynchronous --predictions ABB --property unanimity "
        "--runs 5 --seed 1"
    )
    assert main(command.split()) == 3
    assert "5 random runs; its premise never occurred\n" in capsys.readouterr().out


@pytest.mark.slow  # Plays many random runs.
def test_a_run_that_no_trace_file_holds_is_told_by_its_number(
    capsys: Capture, tmp_path: Path
) -> None:
    """A trace stores every node's state after each step, which is too much for a hundred nodes.

    The command instead prints the number of the run, with which the user can reproduce it.
    """
    command = (
        "simulate -n 100 -f 33 --samples 1 --network asynchronous --property termination "
        "--seed 1 --first-run 4 --runs 1"
    )
    assert main([*command.split(), "--trace", str(tmp_path / "out.itf.json")]) == 1
    err = capsys.readouterr().err
    assert "run 4, which violates termination, is too long for a trace file" in err
    assert "--seed 1 --first-run 4 --runs 1 repeats it" in err
    assert list(tmp_path.iterdir()) == []
