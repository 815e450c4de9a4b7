"""Tests of the command line before a command runs: help, unknown commands, completion, Ctrl-C."""

import os
import re
import subprocess
import sys
from pathlib import Path
from shutil import copytree

import pytest

import poqi
from poqi import commands
from poqi.command_line.dispatch import arguments_of
from poqi.commands import COMMANDS, FAMILIES
from poqi.main import main

TRACE = Path(__file__).parents[3] / "traces/examples/lock-none.itf.json"
Capture = pytest.CaptureFixture[str]


def output_of(capsys: Capture, *arguments: str) -> str:
    assert main(arguments) == 0
    return capsys.readouterr().out


@pytest.mark.parametrize("option", ["--help", "--help-all"])
def test_the_help_is_the_same_where_colours_are_on(option: str, capsys, monkeypatch) -> None:
    monkeypatch.setenv("PYTHON_COLORS", "0")
    in_a_pipe = output_of(capsys, "evaluate", option)
    monkeypatch.setenv("PYTHON_COLORS", "1")
    assert re.sub(r"\x1b\[[\d;]*m", "", output_of(capsys, "evaluate", option)) == in_a_pipe


OPERATING = "add approve backup create keygen move prove recover remove replace rotate start"
"""Commands of ``poqi cluster`` that are for operators, and have no JSON output."""


@pytest.mark.slow  # Imports all commands.
def test_every_help_begins_with_the_purpose_and_commands_to_copy(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "100")
    overview = output_of(capsys, "--help")
    assert output_of(capsys, "help") == overview
    helps = {name: output_of(capsys, *name.split(), "--help") for name in COMMANDS}
    for name, text in {"": overview, **helps}.items():
        lines = text.splitlines()
        assert max(map(len, lines)) <= 100, name
    for name, text in helps.items():
        usage, purpose, _ = text.split("\n\n", 2)
        assert usage.startswith(f"usage: poqi {name} ")
        assert "xamples:\n  poqi " in text, name
        family, _, last = name.rpartition(" ")
        assert f"\n  {last:<11}{purpose}\n" in output_of(capsys, *family.split(), "--help")
    assert output_of(capsys, "help", "trace", "shrink") == helps["trace shrink"]
    # The other commands without --json print nothing that a program could use.
    without = {"explore", "paper readings", "paper tables", "trace shrink"}
    without |= {f"cluster {name}" for name in OPERATING.split()}
    assert {name for name, text in helps.items() if "--json" not in text} == without


@pytest.mark.slow  # Starts other programs.
def test_a_new_file_is_a_new_command(tmp_path: Path) -> None:
    copytree(Path(commands.__path__[0]).parent, tmp_path / "poqi")
    (tmp_path / "poqi" / "commands" / "hello.py").write_text(
        '"""Greet somebody."""\n'
        "def configure(parser): parser.add_argument('name')\n"
        "def run(arguments): return print('hello', arguments.name) or 0\n"
    )

    def poqi(*arguments: str) -> str:
        command = [sys.executable, "-m", "poqi", *arguments]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout

    assert poqi("hello", "world") == "hello world\n"
    assert "  hello      Greet somebody.\n" in poqi("--help")


def test_a_family_without_a_command_is_misuse(capsys: Capture) -> None:
    for family in FAMILIES:
        text = output_of(capsys, family, "--help")
        assert main([family]) == 2
        assert capsys.readouterr().out == text


def test_the_version_is_said(capsys: Capture) -> None:
    assert output_of(capsys, "--version") == f"poqi {poqi.__version__}\n"


@pytest.mark.slow  # Runs a search.
def test_a_trace_file_alone_is_shown(capsys: Capture) -> None:
    assert output_of(capsys, str(TRACE)) == output_of(capsys, "show", str(TRACE))


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize("module", ["argparse", "poqi.commands", "poqi_checker.question", "numpy"])
def test_ctrl_c_while_python_imports_is_told_in_one_line(module: str) -> None:
    program = f"""
import os, signal, sys
class Impatient:
    def find_spec(self, name, path, target=None):
        if name == {module!r}:
            os.kill(os.getpid(), signal.SIGINT)
sys.meta_path.insert(0, Impatient())
sys.argv = ["poqi", "certify", "-f", "1", "--samples", "1"]
from poqi.main import entry
entry()
"""
    ran = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert ran.returncode == 130
    assert ran.stderr == "poqi: interrupted; nothing was written\n"


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("poqi ce", ["certify "]),
        ("poqi trace ", ["replay", "shrink", "validate"]),
        ("poqi check --network l", ["lossy "]),
        ("poqi check --reading decide=", ["commits", "obey"]),
        ("poqi show out.", ["out.itf.json "]),
    ],
)
def test_tab_completes_commands_options_and_files(
    line: str, offered: list[str], tmp_path: Path
) -> None:
    """The test calls ``poqi`` as bash does when Tab is pressed."""
    (tmp_path / "out.itf.json").touch()
    script = (
        f'eval "$(poqi --completion bash)"; COMP_LINE="{line}"; COMP_POINT={len(line)}; '
        "COMP_TYPE=9; COMP_WORDBREAKS=$' \\t\\n\"'\"'\"'><=;|&(:'; "
        "_python_argcomplete poqi; printf '%s\\n' \"${COMPREPLY[@]}\""
    )
    programs = Path(sys.executable).parent
    ran = subprocess.run(
        ["bash", "-c", script],
        cwd=tmp_path,
        env={**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
    )
    assert ran.stdout.splitlines() == offered, ran.stderr


def test_a_long_help_names_every_option_and_can_explain_them_all(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "100")
    short, whole = (output_of(capsys, "evaluate", option) for option in ("--help", "--help-all"))
    assert {*re.findall(r"--[\w-]+", short)} == {*re.findall(r"--[\w-]+", whole), "--help-all"}
    assert "character before decimals" in whole
    assert "character before decimals" not in short


@pytest.mark.parametrize(
    "command", ["check", "simulate", "compare", "explore", "certify", "evaluate"]
)
def test_f_and_the_faulty_nodes_have_one_spelling_in_every_command(command: str, capsys) -> None:
    assert arguments_of(command, ["-f", "1", "--faulty-nodes", "0"]).faults == 1
    for other in "--faulty", "--assumed-faults", "--byzantine":
        assert main([command, "-f", "1", other, "1"]) == 2
        assert f"unrecognized arguments: {other}" in capsys.readouterr().err
