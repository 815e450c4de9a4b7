"""The code provides all that the compatibility page promises.

Commands, fields and routes that are new in the code need not be on the page yet.
"""

import argparse
import inspect
import json
import re
from collections.abc import Iterator
from importlib import import_module
from itertools import chain
from pathlib import Path
from random import Random

import pytest

import poqi
import poqi_traces
from poqi.command_line.dispatch import arguments_of
from poqi.commands import COMMANDS, module_of
from poqi.help import Parser
from poqi.main import main
from poqi_cluster.network import wire
from poqi_cluster.storage import journal
from poqi_common.errors import Exit
from poqi_custom.saving import checkpoint
from poqi_runner import provenance
from poqi_traces.custom import trace as custom_trace
from poqi_traces.itf.migrations import SCHEMA

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
PAGE = "".join(
    (ROOT / folder / "compatibility.md").read_text(encoding="utf-8")
    for folder in ("docs/reference", "extensions/docs")
)
TRACE = str(HERE / "c1434ea" / "literal.itf.json")
OUTPUTS = str(HERE / "d83d1e6" / "outputs.npz")


def rows(heading: str) -> dict[str, list[str]]:
    """Read the table rows under ``heading`` in the compatibility page.

    The result maps the first cell of each row to the names in backticks in its other cells.
    """
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = re.findall(r"^\| `?([^|`]+?)`? \| (.*) \|$", section, re.M)
    return {first: re.findall(r"`([^`]+)`", second) for first, second in found}


def test_every_name_of_python_is_there_and_none_is_missing() -> None:
    names = rows("Python")
    for module, promised in names.items():
        if module.startswith("poqi"):
            found = import_module(module)
            assert [name for name in promised if not hasattr(found, name)] == []
    missing = "name it in docs/reference/compatibility.md, or keep it out of __all__"
    assert {*poqi.__all__, "__version__"} == {*names["poqi"]}, missing
    assert set(poqi_traces.__all__) == {*names["poqi_traces"]}, missing


def test_each_public_signature_can_be_inspected() -> None:
    """That evaluates the hints, so a name that only a type checker imports keeps its quotes."""
    names = {module: names for module, names in rows("Python").items() if module.startswith("poqi")}
    public = [getattr(import_module(module), name) for module in names for name in names[module]]
    members = [
        member
        for one in filter(inspect.isclass, public)
        for name, member in inspect.getmembers(one)
        if name == "__init__" or not name.startswith("_")
    ]
    assert len([*map(inspect.signature, filter(inspect.isfunction, public + members))]) > 100


def test_the_exit_statuses_are_those_of_the_code() -> None:
    assert {int(row) for row in rows("Commands") if row.isdecimal()} == {*map(int, Exit)}


REPORTS = {
    "check": (
        "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 1 --profile literal "
        "--property agreement"
    ),
    "simulate": (
        "-n 4 -f 1 --samples 1 --network asynchronous --runs 1 --workers 1 --property integrity"
    ),
    "prove": "--only quorums-meet",
    "evaluate": f"--outputs {OUTPUTS} --samples 3",
    "certify": f"-f 1 --outputs {OUTPUTS} --samples 2 --workers 1 --profile paper",
    "robustness": f"--outputs {OUTPUTS} --samples 3",
    "show": TRACE,
    "blame": TRACE,
    "trace replay": TRACE,
}


@pytest.mark.slow
@pytest.mark.parametrize("command", REPORTS)
def test_a_report_has_the_fields_that_are_promised(
    command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([*command.split(), *REPORTS[command].split(), "--json"]) in (0, 1, 3)
    assert {*rows("Fields of `--json`")[command]} <= set(json.loads(capsys.readouterr().out))


def test_the_routes_of_a_node_are_those_of_the_code() -> None:
    file = ROOT / "extensions" / "poqi_cluster" / "server" / "routes.py"
    code = file.read_text(encoding="utf-8")
    served = {f"{way.upper()} {path}" for way, path in re.findall(r'web\.(\w+)\("(/[^"]+)', code)}
    assert {row for row in rows("HTTP") if "/" in row} <= served


def test_the_formats_are_those_of_the_code() -> None:
    formats = dict(re.findall(r"^\| (.+?) \| (\d+) \|", PAGE, re.M))
    assert formats.pop("trace, `.itf.json`") == str(SCHEMA)
    assert formats.pop("journal of a node") == str(journal.WRITER.format)
    assert formats.pop("what nodes send each other") == str(wire.FORMAT)
    assert formats.pop("trace of a custom protocol, `.itf.json`") == str(custom_trace.SCHEMA)
    assert formats.pop("saved search, `--save FOLDER`") == str(checkpoint.FORMAT)
    assert {*formats.values()} == {str(provenance.FORMAT)}


def typed(action: argparse.Action) -> list[str]:
    """Return an argument of a command as users could type it, such as ``["--nodes", "1"]``."""
    words = list(action.option_strings[-1:])
    if action.nargs == 0:
        return words
    for value in (*(action.choices or ()), "1", "1.cert", "model:classify", "2026-03-01", "relay"):
        try:
            assert action.type is None or callable(action.type)
            (action.type or str)(value)
        except argparse.ArgumentTypeError, ValueError:
            continue
        return [*words, str(value)]
    raise AssertionError(f"the test knows no value for {action.option_strings}")


def orders(parser: Parser) -> Iterator[list[list[str]]]:
    """Yield, for each option of a command, a list of equivalent command lines that use the option.

    The lines differ only in the order of their arguments.  In the first line, the positional
    arguments come before the options.  In the other lines, they stand at random places.
    """
    draw, actions = Random(0), [one for one in parser._actions if one.dest != "help"]
    files = [typed(action) for action in actions if not action.option_strings]
    options = [action for action in actions if action.option_strings]
    needed = [typed(action) for action in options if action.required]
    for option in options if files else ():
        chosen = [typed(option)] if not option.required else []
        others = [typed(one) for one in draw.sample(options, min(2, len(options)))]
        given = [*needed, *chosen, *(one for one in others if one not in [*needed, *chosen])]
        whole = [[*files, *given]]
        for _ in range(5):
            places = sorted(draw.choices(range(len(given) + 1), k=len(files)))
            mixed = given.copy()
            for place, file in reversed([*zip(places, files, strict=True)]):
                mixed.insert(place, file)
            whole.append(mixed)
        yield whole


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("command", COMMANDS)
def test_options_and_files_can_stand_in_any_order(command: str) -> None:
    parser = Parser(command, "", 80)
    module_of(command).configure(parser)
    for usual, *mixed in orders(parser):
        wanted = arguments_of(command, [*chain.from_iterable(usual)])
        for one in mixed:
            assert arguments_of(command, [*chain.from_iterable(one)]) == wanted, one
