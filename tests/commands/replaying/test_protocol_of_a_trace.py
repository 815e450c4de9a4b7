"""A trace starts no file unasked, and every trace that is written can be used again."""

import json
from pathlib import Path

import itf_py
import pytest

from poqi.main import main
from tests.traces.helpers.served_explorer import exploring

pytestmark = pytest.mark.slow  # Runs a search.

PROTOCOL = """
from poqi import Process, Protocol, timer

class Node(Process):
    def start(self):
        self._got = self.tag = None

    @timer
    def says(self):
        self.send(self.others, "PING\\n")

    def receive(self, sender, message):
        print("a handler prints")
        self.tag = message
        self.record(message)

def quiet(events):
    assert len(events) < 2, "too\\tloud"

protocol = Protocol(
    [Node, Node],
    never={"heard": lambda nodes: any(one.tag for one in nodes)},
    history={"quiet": quiet},
)
"""
NAMED = "--protocol", "tiny.py"
MARKS = "open('marker', 'w').close()\n"


@pytest.fixture
def trace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    Path("tiny.py").write_text(PROTOCOL)
    assert main(["check", "tiny.py", "--trace", "run.json"]) == 1
    return Path("run.json")


@pytest.mark.parametrize("asked", [[], ["--property", "heard"], ["--property", "quiet"]])
def test_a_written_trace_is_shown_replayed_shrunk_and_explored(trace, asked, capsys) -> None:
    assert main(["check", "tiny.py", "--trace", "run.json", *asked]) == 1
    assert main(["show", "run.json"]) == 0
    assert main(["trace", "shrink", "run.json", "-o", "short.json", *NAMED]) == 0
    capsys.readouterr()
    assert main(["trace", "replay", "short.json", "--json", *NAMED]) == 0
    said = capsys.readouterr()
    assert json.loads(said.out)["departure"] is None
    with exploring("run.json", *NAMED) as explorer:
        assert "is violated</strong>" in explorer.get("/")[1]
    states = itf_py.trace_from_json(json.loads(trace.read_text())).states
    nothing = states[0].values["values"]["node 0"]["_got"]
    assert (type(nothing).__name__, nothing.value) == ("NoneType", "U_OF_UNIT")


@pytest.mark.each_value
@pytest.mark.parametrize("command", [["trace", "replay"], ["trace", "shrink"], ["explore"]])
@pytest.mark.parametrize(
    "named", ["tiny.py", "tiny.py:protocol", "../far.py", "link.py", "ABSOLUTE"]
)
def test_a_trace_starts_no_file_even_if_the_user_has_run_it(trace, command, named, capsys) -> None:
    Path("tiny.py").write_text(MARKS + PROTOCOL)
    far = Path("../far.py").resolve()
    far.write_text(MARKS + PROTOCOL)
    assert main(["check", str(far)]) == 1
    Path("marker").unlink()
    Path("link.py").symlink_to(far)
    named = json.dumps(named.replace("ABSOLUTE", str(far)))
    trace.write_text(trace.read_text().replace('"tiny.py"', named))
    assert main([*command, str(trace)]) == 2
    assert "--protocol" in capsys.readouterr().err
    assert not Path("marker").exists()


def test_the_user_can_name_a_protocol_anywhere(trace) -> None:
    Path("tiny.py").rename("../far.py")
    assert main(["trace", "replay", str(trace), "--protocol", "../far.py"]) == 0


def test_the_suggested_option_works_from_another_folder(trace, monkeypatch, capsys) -> None:
    monkeypatch.chdir("..")
    command = ["trace", "replay", "work/run.json"]
    assert main(command) == 2
    assert main([*command, *capsys.readouterr().err.split()[-2:]]) == 0


def test_a_trace_of_a_membership_change_is_replayed(tmp_path: Path) -> None:
    file = str(tmp_path / "run.json")
    change = "check --profile hardened -n 4 -f 1 --members 0,1,2,new --faulty-nodes 0 --stolen 1"
    assert main([*change.split(), "--trace", file]) == 1
    assert main(["trace", "replay", file]) == 0
