"""The modules that moved to ``poqi_custom`` and ``poqi_ensembles`` keep their old names."""

import pickle
import re
import runpy
import subprocess
import sys
from importlib import import_module
from pkgutil import walk_packages

import pytest

import poqi_custom
import poqi_ensembles
from poqi.command_line.errors import failure
from poqi_custom.examples import two_phase_commit

MODULES = [one.name for one in walk_packages(poqi_custom.__path__, "poqi_custom.") if not one.ispkg]


def name_in_release(module: str) -> str:
    """Return the name that a module had in 0.17.0."""
    rest = module.removeprefix("poqi_custom.")
    if rest.startswith("engine."):
        return f"poqi_checker.{rest}"
    if rest == "membership":
        return "poqi_checker.poqi_protocol.analyses.membership"
    is_beside = rest == "model" or rest.startswith("examples.")
    return f"poqi_checker.{rest}" if is_beside else f"poqi_checker.actors.{rest}"


def test_an_old_name_gives_the_classes_of_today_and_no_copies() -> None:
    assert len(MODULES) > 100
    for name in MODULES:
        old, today = import_module(name_in_release(name)), vars(import_module(name))
        for attribute, value in today.items():
            if isinstance(value, type) and value.__module__ == name:
                assert getattr(old, attribute) is value, (name, attribute)


def test_an_example_can_be_imported_in_each_way() -> None:
    variables = {}
    exec("from poqi_checker.examples.two_phase_commit import *", variables)
    exec("from poqi_checker.examples import two_phase_commit", variables)
    assert variables["Local"] is two_phase_commit.Local
    assert variables["two_phase_commit"] is two_phase_commit
    assert pickle.loads(b"cpoqi_checker.examples.two_phase_commit\nLocal\n.") is variables["Local"]


def test_an_example_runs_as_a_program(capsys, monkeypatch) -> None:
    monkeypatch.delitem(sys.modules, "poqi_checker.examples.two_phase_commit", raising=False)
    runpy.run_module("poqi_checker.examples.two_phase_commit", run_name="__main__")
    assert "holds" in capsys.readouterr().out


def test_a_module_that_never_existed_is_not_found() -> None:
    with pytest.raises(ModuleNotFoundError, match=r"poqi_checker\.examples\.raft"):
        import_module("poqi_checker.examples.raft")


def name_in_runner(module: str) -> str:
    """Return the name that a module of the ensembles had in 0.21.0."""
    rest = module.removeprefix("poqi_ensembles.")
    return f"poqi_runner.{re.sub('^findings', 'voting', rest)}"


@pytest.mark.slow  # Imports every module.
def test_the_runner_still_gives_the_classes_and_functions_of_the_ensembles() -> None:
    found = walk_packages(poqi_ensembles.__path__, "poqi_ensembles.")
    new = "poqi_ensembles.errors", "poqi_ensembles.paper.schema"
    compared = 0
    for name in (one.name for one in found if not one.ispkg and one.name not in new):
        try:
            today = vars(import_module(name))
        except ModuleNotFoundError:  # It needs torch, or another optional package.
            continue
        old = import_module(name_in_runner(name))
        for attribute, value in today.items():
            if getattr(value, "__module__", None) == name:
                assert getattr(old, attribute) is value, (name, attribute)
                compared += 1
    assert compared > 1000


@pytest.mark.slow  # Starts Python.
def test_a_pickle_finds_its_class_although_git_has_left_the_former_folder(tmp_path) -> None:
    (tmp_path / "models/inputs/__pycache__").mkdir(parents=True)
    program = (
        "import pickle, poqi_runner\n"
        f"poqi_runner.__path__.append({str(tmp_path)!r})\n"
        "print(pickle.loads(b'cpoqi_runner.models.inputs\\nInputSet\\n.').__module__)"
    )
    printed = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert printed == "poqi_ensembles.models.inputs.input_set\n"


@pytest.mark.parametrize(
    ("missing", "is_installed", "folder"),
    [
        ("poqi_ensembles", False, "ensembles"),
        ("poqi_custom.model", False, "extensions"),
        ("poqi_ensembles.typo", True, None),
        ("another_package", True, None),
    ],
)
def test_only_a_package_that_the_installation_lacks_asks_for_a_new_one(
    missing, is_installed, folder, monkeypatch
) -> None:
    if not is_installed:
        monkeypatch.delitem(sys.modules, missing.partition(".")[0])
    with pytest.raises(ModuleNotFoundError) as caught:
        raise ModuleNotFoundError("no such module", name=missing)
    message, status = failure(caught.value, ["evaluate"])
    assert re.findall(r"needs the folder (\w+)/", message) == ([folder] if folder else [])
    assert status == (2 if folder else 4)
