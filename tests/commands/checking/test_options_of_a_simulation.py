"""Which random runs the options of ``poqi simulate`` ask for, and how their result is told."""

import json

import pytest

import poqi
from poqi.checking import requests, simulation
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.simulation import Simulated, SimulatedProperty


@pytest.mark.parametrize(
    ("options", "series", "vacuous", "finding"),
    [
        ("", (1000, None, 6, 0), 3, "its premise never occurred"),
        ("--max-seconds 2 --workers 1", (None, 2, 1, 0), 2, "no violation was found"),
        ("--runs 3 --first-run 5", (3, None, 6, 5), 0, "no violation was found"),
    ],
)
def test_the_options_set_the_series(options, series, vacuous, finding, monkeypatch, capsys) -> None:
    def three_runs(question, asked, progress):
        assert (asked.runs, asked.seconds, asked.workers, asked.first) == series
        assert question.drawn
        return Simulated((SimulatedProperty("agreement", 0, vacuous),), 3, 30, 3, 2.0)

    monkeypatch.setattr(simulation, "simulate", three_runs)
    monkeypatch.setattr(requests, "cores", lambda: 6)
    assert main(f"simulate -n 4 -f 1 --seed 7 {options}".split()) == 3
    text, first = capsys.readouterr().out, series[-1]
    assert f"\nagreement  undetermined  3 random runs; {finding}\n" in text
    assert f"runs {first} to {first + 2} of seed 7" in text
    assert "2.0 s, 1.5 runs/s" in text


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("-f 1", "--nodes"),
        ("-n 4 -f 1 --trace nowhere/run.json", "there is no folder nowhere"),
        ("protocol.py --profile hardened", "--profile"),
    ],
)
def test_misuse_is_told_before_any_run(options, error, capsys, monkeypatch) -> None:
    monkeypatch.delattr(simulation, "simulate")
    assert main(["simulate", *options.split()]) == 2
    assert error in capsys.readouterr().err


@pytest.mark.slow
def test_only_the_first_violation_is_written_and_none_that_is_too_long(
    tmp_path, capsys, monkeypatch
):
    file = str(tmp_path / "run.json")
    options = (
        "-n 2 -f 0 --network asynchronous --predictions AB --property agreement,total-order "
        "--runs 20 --seed 1"
    )
    assert main(["simulate", *options.split(), "--workers=1", "--json", "--trace", file]) == 1
    results = json.loads(capsys.readouterr().out)["results"]
    assert [result["trace"] for result in results] == [file, None]
    monkeypatch.setattr(simulation, "is_too_large", lambda run: True)
    result = poqi.simulate(
        2, 0, "agreement", predictions="AB", runs=20, seed=1, network="asynchronous"
    )
    assert (result.holds, result.counterexamples) == (False, {})


def test_a_missing_trace_is_explained(tmp_path, capsys, monkeypatch) -> None:
    def told(predictions: str) -> str:
        options = (
            f"-n 2 -f 0 --network asynchronous --predictions {predictions} --property agreement "
            "--runs 5 --seed 1"
        )
        main(["simulate", *options.split(), "--workers=1", "--trace", str(tmp_path / "run.json")])
        out, err = capsys.readouterr()
        assert "poqi trace shrink" not in out
        return " ".join(err.split())

    assert "no counterexample was found" in told("AA")
    monkeypatch.setattr(simulation, "is_too_large", lambda run: True)
    assert "violates agreement, is too long for a trace file; --seed 1 --first-run" in told("AB")
