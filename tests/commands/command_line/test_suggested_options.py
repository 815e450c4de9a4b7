"""An option that a message suggests exists in the command, or in one that the message names."""

import re
import shlex

import pytest

from poqi.commands import COMMANDS, module_of
from poqi.help import Parser
from poqi.main import main
from tests.commands.command_line.test_misuse import MISUSE

OPTION = re.compile(r"(?<![\w-])--[a-z][a-z-]+")


def options_of(command: str) -> set[str]:
    parser = Parser(command, "", 1_000)
    module_of(command).configure(parser)
    return set(parser._option_string_actions)


def list_unknown_options(command: str, text: str) -> list[str]:
    """Return the options in ``text`` that neither the user nor a command in their line has."""
    unknown = []
    for line in text.splitlines():
        named = (name for name in COMMANDS if f"poqi {name}" in f"poqi {command}\n{line}")
        known = {"--help", *OPTION.findall(command)}.union(*map(options_of, named))
        unknown += [option for option in OPTION.findall(line) if option not in known]
    return unknown


@pytest.mark.slow
def test_errors_suggest_only_options_that_exist(capsys, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    commands = [line.partition("|")[0] for line in MISUSE.splitlines() if "-n " in line]
    assert len(commands) > 20
    for command in commands:
        assert main(shlex.split(command)) == 2
        assert list_unknown_options(command, capsys.readouterr().err) == []


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "command",
    [
        "evaluate --profile paper",
        "experiment --methods paper --liars 0 --workers 1",
        "paper tables --profile experiments --seeds 1 --workers 1",
    ],
)
def test_the_warning_about_missing_votes_fits_its_command(
    command, capsys, tmp_path, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    rows = "a,cat,cat,cat,,cat", "b,dog,dog,cat,dog,dog", "c,dog,,dog,dog,dog"
    (tmp_path / "votes.csv").write_text("\n".join(["id,ann,bob,eve,joe,label", *rows]))
    command += " --outputs votes.csv"
    assert main(command.split()) == 0
    warnings = capsys.readouterr().err
    assert "to count them as missing" in warnings
    assert list_unknown_options(command, warnings) == []


@pytest.mark.slow  # Runs a search.
def test_a_check_that_prints_its_run_names_the_command_for_the_other_steps(capsys, monkeypatch):
    command = "check -n 4 -f 1 --network rounds --predictions ?ABA,?BAA --property participation"
    command += " --first"
    monkeypatch.setattr("sys.argv", ["poqi", *command.split()])
    assert main(command.split()) == 1
    printed = capsys.readouterr().out
    assert "left out" in printed
    assert list_unknown_options(command, printed) == []
