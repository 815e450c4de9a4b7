"""The run of a custom protocol is saved, shrunk and replayed.

Tests of :mod:`poqi.checking.custom`, :mod:`poqi.checking.custom_report` and
:mod:`poqi.replaying.recorded`, and of what :mod:`poqi.commands.trace_replay` and
:mod:`poqi.replaying.replay_answer` do with such a run.
"""

import json
import sys
from pathlib import Path

import pytest

from poqi.main import main

PROTOCOL = """
from poqi import Process, Protocol, timer

class Lamp(Process):
    def start(self):
        self.colour = None

    @timer
    def lights(self):
        print("the lamp runs")
        self.colour = "red"

protocol = Protocol([Lamp], never={"lit": lambda lamps: lamps[0].colour is not None})
"""


@pytest.fixture
def poqi(tmp_path: Path, monkeypatch, capsys):
    """Return a function from a command to its exit status, stdout and stderr."""
    monkeypatch.chdir(tmp_path)
    Path("lamp.py").write_text(PROTOCOL)

    def run(command: str) -> tuple[int, str, str]:
        status = main(command.split())
        return status, *(" ".join(text.split()) for text in capsys.readouterr())

    return run


@pytest.mark.parametrize("command", ["check", "simulate"])
def test_a_file_that_cannot_be_written_is_refused_before_any_step(command: str, poqi) -> None:
    status, out, err = poqi(f"{command} lamp.py --trace no/run.json")
    assert (status, out, "the lamp runs" in err) == (2, "", False)
    assert "there is no folder no" in err


@pytest.mark.slow
def test_the_report_points_to_the_run_only_if_it_is_in_a_file(poqi) -> None:
    pointer = "the counterexample to lit is in run.json; poqi show run.json"
    assert poqi("check lamp.py --trace run.json")[1].endswith(pointer)
    for option in "", "--trace -":
        assert "poqi show" not in "".join(poqi(f"check lamp.py {option}")[1:])


@pytest.mark.slow
def test_a_replay_runs_the_named_file_and_sees_an_edit(poqi) -> None:
    poqi("check lamp.py --trace run.json")
    assert poqi("trace replay run.json --protocol lamp.py")[0] == 0
    Path("green.py").write_text(PROTOCOL.replace('"red"', '"green"'))
    status, out, _ = poqi("trace replay run.json --protocol green.py")
    assert (status, "step 1" in out) == (0, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "status", "words"),
    [
        ('"red"', '"green"', 0, "still violates lit"),
        ('"red"', "None", 1, "no longer violates lit"),
        ("is not None", '== "blue"', 1, "no longer violates lit"),
        ('"red"', "1 / 0", 3, "unknown"),
        ("def lights", "def shines", 3, "unknown"),
    ],
)
def test_the_status_after_an_edit_is_the_fate_of_the_run(old, new, status, words, poqi) -> None:
    poqi("check lamp.py --trace run.json")
    Path("edited.py").write_text(PROTOCOL.replace(old, new))
    for files in "run.json", "run.json run.json":
        got, out, _ = poqi(f"trace replay {files} --protocol edited.py")
        assert (got, words in out) == (status, True)
    fields = json.loads(poqi("trace replay run.json --protocol edited.py --json")[1])
    assert fields["violated_after"] == (1 if status == 0 else None)
    assert ("undetermined" in fields) == (status == 3)


@pytest.mark.slow
def test_an_edit_that_only_delays_a_deadlock_leaves_it(poqi) -> None:
    stuck = PROTOCOL.replace("never=", "in_the_end=").replace("is not None", '== "blue"')
    Path("stuck.py").write_text(stuck)
    assert poqi("check stuck.py --trace run.json")[0] == 1
    for last, status, steps in ("green", 0, 2), ("blue", 1, None):
        Path(f"{last}.py").write_text(stuck.replace('"red"', f'"{last}" if self.colour else "red"'))
        got, out, _ = poqi(f"trace replay run.json --protocol {last}.py --json")
        assert (got, json.loads(out)["violated_after"]) == (status, steps)


@pytest.mark.slow
def test_a_terminal_gets_the_shorter_run_as_text(poqi, monkeypatch) -> None:
    poqi("check lamp.py --trace run.json")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    status, out, _ = poqi("trace shrink run.json --protocol lamp.py")
    assert (status, "lights" in out, "#meta" in out) == (0, True, False)
