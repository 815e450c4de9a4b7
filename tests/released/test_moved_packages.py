"""The modules of ``poqi_checker.actors`` and ``poqi_checker.examples`` keep their old names."""

import pickle
import runpy
import sys
from importlib import import_module
from pkgutil import walk_packages

import pytest

import poqi_custom
from poqi_custom.examples import two_phase_commit

MODULES = [one.name for one in walk_packages(poqi_custom.__path__, "poqi_custom.") if not one.ispkg]


def name_in_release(module: str) -> str:
    """Return the name that a module had in 0.17.0."""
    rest = module.removeprefix("poqi_custom.")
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
