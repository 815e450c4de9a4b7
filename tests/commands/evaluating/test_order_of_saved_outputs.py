"""Saved outputs are read by name, and a warning says if that renumbers the nodes."""

import ast
import json
import re
import shlex
import sys
import warnings
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main

NETS = """
def _net(k):
    return lambda rows: rows.reshape(-1, 4, 3)[:, k]
resnet, vgg, shuffle, mobile = map(_net, range(4))
"""
ORDER = "resnet,vgg,shuffle,mobile"
RECORD = Path("poqi-outputs/.order")


def ask(order):
    poqi.ask({name: f"nets:{name}" for name in order.split(",")}, "test.npz")


def run_models(order):
    return "evaluate --inputs test.npz " + " ".join(
        f"--model {name}=nets:{name}" for name in order.split(",")
    )


@pytest.fixture(autouse=True)
def outputs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.delenv("COLUMNS", raising=False)
    Path("nets.py").write_text(NETS)
    truth = np.arange(9) % 3
    rows = np.random.default_rng(0).normal(size=(9, 4, 3)) + 2 * np.eye(3)[truth][:, None]
    np.savez("test.npz", x=rows.reshape(9, 12), labels=truth)
    ask(ORDER)


@pytest.fixture
def advice(capsys):
    """Run a command on the outputs, and return the ``--nodes`` that it advises, or None."""

    def run(command="evaluate", outputs="poqi-outputs"):
        assert main(shlex.split(f"{command} --outputs {outputs}")) == 0
        found = re.search(r"last ran, add --nodes (.+)", capsys.readouterr().err)
        return found and found[1]

    return run


@pytest.mark.slow
def test_the_advised_nodes_repeat_the_run_of_the_models(capsys):
    def evaluate(command):
        assert main(f"{command} --profile paper --faulty-nodes 3 --json".split()) == 0
        return json.loads(capsys.readouterr().out)

    first, again = evaluate(run_models(ORDER)), evaluate("evaluate --outputs poqi-outputs")
    assert again["accuracy"] != first["accuracy"]
    (warning,) = (one for one in again["warnings"] if "--nodes" in one)
    assert "node 0 is mobile, and not resnet" in warning
    advised = evaluate(f"evaluate --outputs poqi-outputs {warning.partition(', add ')[2]}")
    assert advised["accuracy"] == first["accuracy"]
    assert advised["rewards"] == first["rewards"]


@pytest.mark.slow
def test_it_warns_only_if_messages_are_simulated_or_nodes_are_numbered(advice):
    experiment = "experiment --workers 1 --seeds 1 --attacks colluding --methods"
    certify = "certify -f 1 --workers 1 --profile"
    for command in (
        "evaluate",
        "evaluate --profile hardened --faulty-nodes vgg",
        "evaluate --profile hardened --explain 0",
        "evaluate --profile hardened --crashed-nodes 3",
        "evaluate --weights 2,1,1,1",
        f"{certify} hardened --faulty-nodes 3",
        f"{certify} paper",
        f"{experiment} majority --liars 1",
        f"{experiment} majority --liars [0]",
        f"{experiment} paper --liars 0",
        "paper tables --seeds 1 --workers 1",
    ):
        assert advice(command) == ORDER, command
    for command in (
        "evaluate --profile hardened",
        "evaluate --weights learned",
        "evaluate --weights vgg=2,resnet=1,shuffle=1,mobile=1",
        "evaluate --faulty-nodes 3 --nodes *",
        f"{certify} hardened --faulty-nodes vgg",
        f"{experiment} majority --liars 0 vgg",
        f"{experiment} hardened --liars 0",
        "robustness",
    ):
        assert advice(command) is None, command


def test_listed_files_get_no_warning(advice):
    assert advice(outputs="poqi-outputs/mobile.npz poqi-outputs/vgg.npz") is None


@pytest.mark.slow
def test_a_cached_run_records_its_order_and_changes_no_outputs(advice):
    before = Path("poqi-outputs/vgg.npz").stat().st_mtime_ns
    ask("mobile,resnet,shuffle,vgg")
    assert advice() is None
    assert Path("poqi-outputs/vgg.npz").stat().st_mtime_ns == before
    assert main(f"{run_models(ORDER)} --nodes v*,*".split()) == 0
    assert advice() == "vgg,resnet,shuffle,mobile"


@pytest.mark.slow
def test_the_advice_has_exactly_the_models_that_are_read(advice):
    ask("shuffle")
    assert advice("evaluate --profile paper --exclude vgg") == "resnet,shuffle,mobile"
    ask("vgg,shuffle")
    assert advice() == "vgg,shuffle,mobile,resnet"
    Path("poqi-outputs/shuffle.npz").rename("poqi-outputs/a,b.npz")
    assert advice() == "'vgg,a?b,mobile,resnet'"
    assert advice(f"evaluate --nodes {advice()}") is None


@pytest.mark.slow
def test_a_folder_without_a_usable_record_opens_without_a_warning(advice):
    for content in "{", "[]", "{}", '{"format": 2, "files": ["vgg.npz"]}':
        RECORD.write_text(content)
        assert advice() is None
    RECORD.unlink()
    assert advice() is None
    RECORD.mkdir()
    ask(ORDER)
    assert advice() is None


@pytest.mark.slow
def test_functions_advise_what_they_take():
    with pytest.warns(UserWarning, match=re.escape(f"nodes={ORDER.split(',')}")):
        poqi.evaluate("poqi-outputs")
    for arguments in {"faulty": [3]}, {"profile": "paper"}:
        with pytest.warns(UserWarning, match="pass the files as") as caught:
            poqi.agree("poqi-outputs", **arguments)
    files = ast.literal_eval(str(caught[0].message).partition("the files as ")[2])
    with warnings.catch_warnings(action="error"):
        assert ",".join(poqi.agree(files, faulty=[3]).nodes) == ORDER
        poqi.agree("poqi-outputs")
