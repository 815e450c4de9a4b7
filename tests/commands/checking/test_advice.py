"""What an answer says beside its verdict is so, and a command that it advises is accepted."""

import json
import re
import runpy
import shlex
import sys
from dataclasses import replace
from itertools import product
from random import Random

import pytest

from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi.options.question import read_question
from poqi_custom.search import engines
from tests.soaking import seed_range

OPTIONS = r"--(?!max-seconds)[a-z-]+ [^\s,;)]+(?: --[a-z-]+ [^\s,;)]+)*"
ADVICE = re.compile(rf"(?:add|with|or|use) ({OPTIONS})")
MISUSE = 2


def refused_advice(question: str, capsys: pytest.CaptureFixture[str]) -> list[str]:
    """Ask ``question``, follow each piece of advice once, and return what was refused."""

    def asked(words: list[str]) -> tuple[int, str]:
        status = main([*words, "--workers", "1", "--max-seconds", "0.05"])
        return status, "".join(capsys.readouterr())

    words = ["check", *shlex.split(question)]
    status, printed = asked(words)
    commands = re.findall(r"^  poqi (check .*)", printed, re.M)
    advised = [shlex.split(command) for command in commands]
    if status != MISUSE:
        advised += [words + more.split() for more in ADVICE.findall(" ".join(printed.split()))]
    answers = [(shlex.join(command), *asked(command)) for command in advised]
    return [f"{command}: {text}" for command, status, text in answers if status == MISUSE]


PROTOCOLS = (
    "-n 4 -f 1 --predictions ?AAB",
    "-n 4 -f 1 --profile hardened",
    "-n 3 -f 1 --profile synchronous --network rounds",
)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "options",
    ["--fault none", "--network lossy --losses 1", "--network lossy --partition 0,1/2,3"],
)
def test_the_advice_about_termination(options, capsys) -> None:
    assert refused_advice(f"-n 4 -f 1 --profile hardened {options}", capsys) == []


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "protocol",
    [
        PROTOCOLS[0],
    ],
)
def test_the_advice_for_every_network_and_fault(protocol, capsys) -> None:
    networks = "", "--network asynchronous", "--network lossy --losses 1"
    others = "", "--fault crash", "--fault none", "--faulty-nodes none", "--engine views"
    questions = map(" ".join, product([protocol], networks, others))
    assert [text for question in questions for text in refused_advice(question, capsys)] == []


CHOICES = (
    ("-n 2 -f 0", "-n 3 -f 1", "-n 3 -f 1 --faulty-nodes 2", "-n 3 -f 1 --predictions AB?"),
    (
        *("--views 1", "--profile literal --views 2", "--reading quorum=majority --views 1"),
        *("--profile hardened --max-seconds 0.01", "--profile synchronous --max-seconds 0.01"),
    ),
    ("", "", "--network asynchronous", "--losses 1", "--network lossy --partition 0/1,2"),
    ("", "", "--fault crash", "--fault silence", "--adversary-labels 2"),
    ("", "", "--property agreement,integrity", "--property total-order,termination"),
    ("--labels 2", "--samples 1", "--labels 1", "--first"),
    ("", "--verbose"),
)
"""The options from which questions are drawn; all are small, or get no time."""


def question_of(words: list[str]):
    return read_question(arguments_of(words[0], words[1:]), words[0]).build_question(is_drawn=True)


def follow_advice(seed: int, capsys) -> int:
    """Run each command that a drawn question suggests, and return their number."""
    random = Random(seed)
    words = ["check", *" ".join(map(random.choice, CHOICES)).split()]
    if main([*words, "--workers", "1", "--max-states", "200"]) == MISUSE:
        capsys.readouterr()
        return 0
    out, err = capsys.readouterr()
    asked = question_of(words)
    commands = re.findall(r"^(.*)\n  poqi (.*)", out, re.M)
    for purpose, command in commands:
        advised = question_of(shlex.split(command))
        changed = ["properties", "adds_termination"]
        changed += ["samples", "predictions"] if "with two samples" in purpose else []
        changed += ["labels"] if " labels:" in purpose else []
        changed += ["predictions", "byzantine", "labels"] if ": violated" in purpose else []
        assert replace(asked, **{name: getattr(advised, name) for name in changed}) == advised
    options = ADVICE.findall(err.replace(". ", ", "))
    suggested = [shlex.split(command) for _, command in commands]
    for command in [*suggested, *([*words, *more.split()] for more in options)]:
        status = main([*command, "--workers", "1", "--max-seconds", "0.01"])
        assert status != MISUSE, (words, command, capsys.readouterr().err)
    capsys.readouterr()
    return len(commands)


@pytest.mark.slow  # Runs a search.
def test_what_drawn_questions_suggest_runs_and_keeps_the_rest_of_the_question(capsys) -> None:
    assert sum(follow_advice(seed, capsys) for seed in seed_range(ci=24, soak=400)) > 10


@pytest.mark.slow
def test_the_command_for_validity_keeps_a_lossy_network(capsys) -> None:
    question = "check -n 2 -f 0 --samples 1 --network lossy --losses 1 --predictions AA"
    main([*question.split(), "--workers", "1"])
    assert f"\n  poqi {question} --property validity\n" in capsys.readouterr().out


IDLE = """
from poqi import Process, Protocol

class Idler(Process):
    def start(self):
        self.leads = False

protocol = Protocol([Idler], never={"a leader": lambda all: all[0].leads})
"""


@pytest.mark.slow  # Runs a search.
def test_a_custom_protocol_says_vacuous(tmp_path, capsys) -> None:
    (tmp_path / "idle.py").write_text(IDLE)
    assert main(["check", str(tmp_path / "idle.py")]) == 0
    assert "a leader  holds (vacuous), since" in capsys.readouterr().out
    main(["check", str(tmp_path / "idle.py"), "--json"])
    assert json.loads(capsys.readouterr().out)["results"][0]["vacuous"]
    protocol = runpy.run_path(str(tmp_path / "idle.py"))["protocol"]
    assert repr(protocol.check()) == "<Findings holds (vacuous): a leader>"
    assert main(["check", str(tmp_path / "idle.py"), "--verbose"]) == 0


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("has_numba", [True, False])
def test_a_long_search_says_how_to_get_the_compiled_one(
    has_numba, tmp_path, capsys, monkeypatch
) -> None:
    (tmp_path / "idle.py").write_text(IDLE)
    monkeypatch.setattr(engines, "_LONG", 0)
    if not has_numba:
        monkeypatch.setitem(sys.modules, "numba", None)
    assert main(["check", str(tmp_path / "idle.py")]) == 0
    assert ("numba>=" in capsys.readouterr().out) != has_numba


def test_certify_advises_no_option_of_check(capsys) -> None:
    main(["certify", "-f", "0", "--witness", "17", "--profile", "paper", "--samples", "20"])
    printed = " ".join(capsys.readouterr().out.split())
    assert ("needs a quorum of at least two" in printed, "--engine" in printed) == (True, False)
