"""Tests of ``poqi check FILE.py``: verdicts, exit statuses, and errors for mistakes in the file."""

import io
import json
import re
import sys
from pathlib import Path

import pytest

from poqi.checking import custom
from poqi.main import main
from poqi_checker import budget
from poqi_core.version import __version__

PROTOCOL = """
from poqi import Process, Protocol, timer

class Light(Process):
    def start(self):
        self.on = False

    @timer
    def switches(self):
        self.on = not self.on

lamp = Protocol(
    [Light],
    never={"on": lambda all: all[0].on, "red": lambda all: False},
    in_the_end={"in the end": lambda all: False},
)
"""


@pytest.mark.slow  # Runs a search.
def test_a_file_is_checked(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "lamp.py"
    file.write_text(PROTOCOL)
    assert main(["check", str(file)]) == 1
    assert capsys.readouterr().out.startswith("on: violated after 1 step\n  1  light 0 switches")
    assert main(["check", str(file), "--property", "red"]) == 0
    assert "red  holds" in capsys.readouterr().out
    assert main(["check", f"{file}:lamp", "--json"]) == 1
    answer = json.loads(capsys.readouterr().out)
    on, red, _ = answer["results"]
    assert (on["steps"], red["steps"]) == (1, None)
    assert on["run"]["steps"][0]["event"] == "switches"
    assert main(["check", str(file), "--property=red", "--engine=plain", "--max-states=1"]) == 3


ENDLESS = """
from poqi import Process, Protocol, timer

class Server(Process):
    def start(self):
        self.term = 0

    @timer
    def campaigns(self):
        self.term += 1

protocol = Protocol(
    [Server],
    never={"a term begins": lambda all: all[0].term == 1, "another": lambda all: all[0].term < 0},
)
"""


@pytest.mark.slow  # Runs a search.
def test_a_violation_is_told_at_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A violation is printed at once, even if the search for further violations never ends."""
    monkeypatch.setattr(budget, "_SECONDS_BETWEEN_CHECKS", 0.0)
    monkeypatch.delenv("POQI_SINCE")
    monkeypatch.setattr(custom, "_PRINTED_AFTER", 3600.0)
    file, trace = tmp_path / "terms.py", tmp_path / "terms.itf.json"
    file.write_text(ENDLESS)
    assert main(["check", str(file), "--first"]) == 1
    first = capsys.readouterr()
    assert "another        undetermined" in first.out
    assert not first.err
    monkeypatch.setattr(custom, "_PRINTED_AFTER", 0.0)
    assert main(["check", str(file), "--max-states", "100", "--trace", str(trace)]) == 1
    later = capsys.readouterr()
    assert later.err.startswith("a term begins: violated after 1 step\n  1  server 0 campaigns")
    assert "the search continues" in later.err
    assert "a term begins  violated" in later.out
    assert "0 of 1 case finished when the state limit was reached" in later.out
    assert trace.is_file()


@pytest.mark.slow  # Runs a search.
def test_json_has_the_fields_that_are_promised(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, trace = tmp_path / "lamp.py", tmp_path / "lamp.itf.json"
    file.write_text(PROTOCOL)
    main(["check", str(file), "--json", "--trace", str(trace)])
    checked = json.loads(capsys.readouterr().out)
    main(["show", str(trace), "--json"])
    shown = json.loads(capsys.readouterr().out)
    promised = (Path(__file__).parents[3] / "docs/reference/compatibility.md").read_text()
    for command, report in ("check", checked), ("show", shown):
        (line,) = (one for one in promised.splitlines() if one.startswith(f"| `{command}` |"))
        assert set(re.findall(r"`(\w+)`", line)) - {command} <= report.keys()
    assert checked["scope"] == shown["scope"]
    assert checked["scope"].startswith("Scope: every run of 1 process; messages arrive")


@pytest.mark.slow  # Runs a search.
def test_a_counterexample_is_written_shown_and_drawn(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, trace = tmp_path / "lamp.py", tmp_path / "lamp.itf.json"
    file.write_text(PROTOCOL)
    assert main(["check", str(file), "--property", "in the end", "--trace", str(trace)]) == 1
    checked = capsys.readouterr().out
    assert "from then on, again and again:\n  1  light 0 switches" in checked
    assert main(["show", str(trace)]) == 0
    shown = capsys.readouterr().out
    assert checked.startswith(shown.strip())
    page, picture = tmp_path / "lamp.html", tmp_path / "lamp.svg"
    assert main([str(trace), "--html", str(page), "--svg", str(picture)]) == 0
    assert "light 0 switches" in page.read_text()
    assert "again and again" in picture.read_text()
    capsys.readouterr()
    assert main(["blame", str(trace)]) == 2
    assert "a custom protocol" in capsys.readouterr().err


@pytest.mark.slow  # Runs a search.
def test_many_processes_keep_their_names_in_a_picture(tmp_path: Path) -> None:
    file, trace, picture = (tmp_path / name for name in ("a.py", "a.itf.json", "a.svg"))
    names = PROTOCOL.replace("class Light", "class StreetLight").replace("[Light]", "[Lamps] * 7")
    file.write_text(names.replace("lamp =", "class Lamps(StreetLight): pass\n\nlamp ="))
    assert main(["check", str(file), "--property", "on", "--trace", str(trace)]) == 1
    assert main(["show", str(trace), "--svg", str(picture)]) == 0
    assert picture.read_text().count(">lamps</text>") == 7


@pytest.mark.slow  # Runs a search.
def test_a_deadlock_says_that_nothing_is_left_to_do_and_who_waits(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, trace, picture = (tmp_path / name for name in ("door.py", "door.json", "door.svg"))
    file.write_text("""
from poqi import Process, Protocol, timer

class Door(Process):
    def start(self):
        self.guest = None

    def receive(self, guest, message):
        if self.guest is None:
            self.guest = guest

class Guest(Process):
    @timer
    def knocks(self):
        self.send(0, "knock")

protocol = Protocol([Door, Guest, Guest], in_the_end={"two are in": lambda all: False})
""")
    assert main(["check", str(file), "--trace", str(trace)]) == 1
    checked = capsys.readouterr().out
    assert "in the end nothing can change any more\n  door 0: guest = " in checked
    assert checked.count(" in vain\n") == 1
    assert main(["show", str(trace), "--svg", str(picture)]) == 0
    assert "nothing can change any more; guest " in picture.read_text()
    capsys.readouterr()
    assert main(["show", str(trace)]) == 0
    assert checked.startswith(capsys.readouterr().out.strip())


@pytest.mark.slow  # Runs a search.
def test_a_counterexample_comes_by_a_pipe_or_from_a_later_release(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    file, trace = tmp_path / "lamp.py", tmp_path / "lamp.itf.json"
    file.write_text(PROTOCOL)
    assert main(["check", str(file), "--property", "on", "--trace", str(trace), "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["poqi"] == __version__
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(trace.read_bytes())))
    assert main(["show", "-"]) == 0
    assert capsys.readouterr().out.startswith("on: violated after 1 step")
    text = trace.read_text().replace('"schema": 2', '"schema": 7')
    trace.write_text(text.replace(__version__, "9.1"))
    assert main(["show", str(trace)]) == 2
    assert "PoQI 9.1 reads it" in capsys.readouterr().err


@pytest.mark.slow  # Runs a search.
def test_random_runs_find_a_violation_and_shorten_it(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file, trace = tmp_path / "lamp.py", tmp_path / "lamp.itf.json"
    file.write_text(PROTOCOL.replace("[Light]", "[Light] * 4").replace("all[0].on,", "all[3].on,"))
    assert main(["simulate", str(file), "--seed", "1", "--trace", str(trace)]) == 1
    assert capsys.readouterr().out.startswith("on: violated after 1 step\n  1  light 3 switches")
    assert main(["show", str(trace)]) == 0
    assert main(["simulate", str(file), "--property", "red", "--runs", "3"]) == 3
    assert "no violation in 3 random runs" in capsys.readouterr().out


@pytest.mark.slow  # Runs a search.
def test_a_trace_is_shrunk_on_the_file_of_its_protocol(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    file, trace, short = (
        tmp_path / name for name in ("lamp.py", "lamp.itf.json", "short.itf.json")
    )
    file.write_text(PROTOCOL)
    monkeypatch.chdir(tmp_path)
    shrink = ["trace", "shrink", str(trace), "--protocol", "lamp.py"]
    for name in ("on", "in the end"):
        assert main(["check", "lamp.py", "--property", name, "--trace", trace.name]) == 1
        capsys.readouterr()
        assert main([*shrink, "-o", str(short)]) == 0
        assert f"{name} is violated in" in capsys.readouterr().out
        assert short.read_text() == trace.read_text()
    file.write_text(PROTOCOL.replace("switches", "burns"))
    assert main(shrink) == 1
    assert "differs from lamp.py at step 1: light 0 does some" in capsys.readouterr().err
    file.write_text("raise SystemExit('run')")
    assert main(shrink) == 2
    assert "has no protocol" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("text", "options", "said"),
    [
        (PROTOCOL, ["-n", "4"], "--nodes applies only to PoQI's own protocol"),
        (
            PROTOCOL,
            ["--property", "blue"],
            "there is no property 'blue'; the properties are: on, red, in the end",
        ),
        (
            PROTOCOL,
            ["--engine", "views"],
            "the engine views can check only PoQI's own protocol",
        ),
        (PROTOCOL + "other = Protocol([Light])", [], "has several protocols; name one of them: "),
        ("x = 1", [], "has no protocol; put one into a variable"),
        ("x = 1\ny = x.z", [], "line 2: AttributeError"),
        ("def f(:", [], "line 1: SyntaxError"),
    ],
)
def test_what_is_wrong_is_said_in_a_line(
    text: str,
    options: list[str],
    said: str,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    file = tmp_path / "lamp.py"
    file.write_text(text)
    assert main(["check", str(file), *options]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line


@pytest.mark.slow  # Runs a search.
def test_output_and_exit_status_of_a_protocol_file_are_no_part_of_the_answer(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "lamp.py"
    noisy = PROTOCOL.replace("self.on = not", "print('click')\n        self.on = not")
    file.write_text(noisy + "\nprint('ready')\nraise SystemExit(0)")
    assert main(["check", str(file), "--json"]) == 1
    printed = capsys.readouterr()
    assert json.loads(printed.out)["verdict"] == "violated"
    assert printed.err.startswith("ready\nclick\n")


def test_without_a_file_it_asks_for_the_nodes(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["check"]) == 2
    assert "-n/--nodes" in capsys.readouterr().err
    assert main(["check", "nothing.py"]) == 2
    assert "there is no Python file nothing.py" in capsys.readouterr().err


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "command",
    [
        "check lamp.py --property red",
        "check -n 3 -f 0 --predictions AAA --property agreement",
        "simulate lamp.py --property red --seed 1 --runs 1",
        "simulate -n 4 -f 1 --property agreement --seed 1 --runs 1",
    ],
)
def test_an_old_counterexample_is_kept_with_a_warning(
    command: str,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("lamp.py").write_text(PROTOCOL)
    options = ["--workers", "1", "--trace", "out.json"]
    assert main(["check", "lamp.py", *options]) == 1
    assert "the counterexample to on is in out.json; poqi show out.json" in capsys.readouterr().out
    old = Path("out.json").read_bytes()
    assert main([*command.split(), *options]) in (0, 3)
    assert "no counterexample was found; out.json is from an earlier run" in capsys.readouterr().err
    assert Path("out.json").read_bytes() == old


@pytest.mark.slow  # Runs a search.
def test_a_deadlock_names_the_message_that_was_lost_for_good(tmp_path, capsys) -> None:
    file = tmp_path / "ping.py"
    file.write_text("""
from poqi import Process, Protocol

class Server(Process):
    def start(self):
        self.has_heard = False

    def receive(self, client, message):
        self.has_heard = True

class Client(Process):
    def start(self):
        self.send(0, "ping")

heard = {"heard": lambda processes: processes[0].has_heard}
protocol = Protocol([Server, Client], loses=True, network="once", in_the_end=heard)
""")
    assert main(["check", str(file), "--workers", "1"]) == 1
    checked = capsys.readouterr().out
    assert '  server 0 never got "ping" from client 1, which was lost\n' in checked
    assert "  * a lost message\n" in checked
