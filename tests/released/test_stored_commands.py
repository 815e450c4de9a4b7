"""The command in a trace keeps its meaning, although the defaults have changed since."""

import json
import pickle
import shlex
from pathlib import Path

import pytest

import poqi_traces
from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi_traces.commands import with_samples_and_network, with_todays_options
from tests.checker.helpers.check_command import run_command

HERE = Path(__file__).parent

MEANINGS = {
    "10afb1c85/one-sample": "--samples 1 --network asynchronous",
    "10afb1c85/default-check": "--samples 2 --network rounds",
    "10afb1c85/simulated": "--samples 1 --network asynchronous",
    "c1434ea/forged": "--trace forged.itf.json --network asynchronous",
}
"""A stored trace -> the end of its command, once that states its question."""


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("name", "ending"), MEANINGS.items())
def test_it_is_shown_and_shrunk_with_its_question(name, ending, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "1000")
    file, shrunk = HERE / f"{name}.itf.json", tmp_path / "shrunk.itf.json"
    assert ending not in file.read_text(encoding="utf-8")
    trace = poqi_traces.read(file)
    assert trace.origin.command.endswith(ending)
    assert pickle.loads(pickle.dumps(trace)).origin == trace.origin
    assert main(["show", str(file)]) == 0
    assert f" {trace.origin.command}\n" in capsys.readouterr().out
    assert main(["trace", "shrink", str(file), "-o", str(shrunk)]) == 0
    assert json.dumps(trace.origin.command) in shrunk.read_text(encoding="utf-8")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", MEANINGS)
def test_it_finds_a_run_of_the_same_question_again(name: str, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    stored = poqi_traces.read(HERE / f"{name}.itf.json")
    assert run_command(stored.origin.command)[0] == 1
    (file,) = tmp_path.glob("*.itf.json")
    old, new = stored.run, poqi_traces.read(file).run
    assert (new.config.samples, new.network) == (old.config.samples, old.network)


def test_a_replay_suggests_the_question_of_the_trace(monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    file = HERE / "10afb1c85" / "one-sample.itf.json"
    assert main(["trace", "replay", str(file), "--reading", "quorum=majority"]) == 1
    assert "--samples 1 --network asynchronous" in capsys.readouterr().out.splitlines()[-1]


@pytest.mark.parametrize(
    ("command", "added"),
    [
        ("poqi check -n 4 -f 1 --samples=5", " --network lossy"),
        ("poqi simulate --network=rounds", " --samples 3"),
        ("poqi check --predictions '?AAB' --network rounds", ""),
        ("poqi check --abstract rewards,sample", " --network lossy"),
        ("poqi check --abstract rewards", " --samples 3 --network lossy"),
        ("poqi certify -f 2", ""),
        ("poqi check 'unclosed", ""),
        ("", ""),
    ],
)
def test_only_what_a_check_or_a_simulation_lacks_is_added(command: str, added: str) -> None:
    assert with_samples_and_network(command, 3, "lossy") == command + added


@pytest.mark.parametrize(
    ("stored", "today"),
    [
        ("-n 4 --faulty 1 --byzantine 0,2", "-n 4 -f 1 --faulty-nodes 0,2"),
        ("--faulty=1 --byzantine=none", "-f 1 --faulty-nodes=none"),
        ("--engine full --trace full", "--engine plain --trace full"),
        ("--engine=composed", "--engine views"),
        ("--ray --first", "--first"),
        ("--first --ray head:6379", "--first"),
        ("--faulty-nodes 1 --engine fast", "--faulty-nodes 1 --engine fast"),
    ],
)
def test_an_option_that_is_gone_is_spelled_as_today(stored: str, today: str) -> None:
    assert with_todays_options(f"poqi check {stored}") == f"poqi check {today}"


@pytest.mark.parametrize("name", ["c1434ea/forged", "0c69ca82/ballots", "e5293eb6/stolen"])
def test_a_trace_with_such_an_option_gives_a_command_that_is_taken(name: str) -> None:
    file = HERE / f"{name}.itf.json"
    text = file.read_text(encoding="utf-8")
    assert "--byzantine" in text
    is_own = name.endswith("stolen")
    command = (poqi_traces.own_from_text(text) if is_own else poqi_traces.read(file).origin).command
    assert arguments_of("check", shlex.split(command)[2:]).faulty_nodes
