"""Saved outputs are read in the order in which the models last ran."""

import json
import sys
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


def order_in(outputs="poqi-outputs", **options):
    return ",".join(poqi.agree(outputs, **options).nodes)


@pytest.mark.slow
def test_the_folder_repeats_the_run_of_the_models(capsys):
    def evaluate(command):
        assert main(f"{command} --profile paper --faulty-nodes 3 --json".split()) == 0
        return json.loads(capsys.readouterr().out)

    first, again = evaluate(run_models(ORDER)), evaluate("evaluate --outputs poqi-outputs")
    assert (again["accuracy"], again["rewards"]) == (first["accuracy"], first["rewards"])
    by_name = evaluate("evaluate --outputs poqi-outputs --nodes mobile,resnet,shuffle,vgg")
    assert by_name["accuracy"] != first["accuracy"]


def test_a_folder_has_the_order_of_the_run_and_listed_files_their_own():
    assert order_in() == ORDER
    assert order_in(["poqi-outputs/mobile.npz", "poqi-outputs/vgg.npz"]) == "mobile,vgg"


@pytest.mark.slow
def test_a_cached_run_records_its_order_and_changes_no_outputs():
    before = Path("poqi-outputs/vgg.npz").stat().st_mtime_ns
    ask("mobile,shuffle,resnet,vgg")
    assert order_in() == "mobile,shuffle,resnet,vgg"
    assert Path("poqi-outputs/vgg.npz").stat().st_mtime_ns == before
    assert main(f"{run_models(ORDER)} --nodes v*,*".split()) == 0
    assert order_in() == "vgg,resnet,shuffle,mobile"


@pytest.mark.slow
def test_one_model_changes_no_order_and_other_files_follow_by_name():
    ask("shuffle")
    assert order_in() == ORDER
    ask("vgg,shuffle")
    assert order_in() == "vgg,shuffle,mobile,resnet"


@pytest.mark.slow
def test_scores_and_labels_keep_their_places():
    models = {name: f"nets:{name}" for name in ORDER.split(",")}
    poqi.ask(models | {"vgg": lambda rows: rows[:, 3:6].argmax(1)}, "test.npz")
    assert order_in() == ORDER


@pytest.mark.slow
def test_a_folder_without_a_usable_record_is_read_by_name():
    by_name = "mobile,resnet,shuffle,vgg"
    for content in "{", "[]", "{}", '{"format": 2, "files": ["vgg.npz"]}':
        RECORD.write_text(content)
        assert order_in() == by_name
    RECORD.unlink()
    assert order_in() == by_name
    RECORD.mkdir()
    ask(ORDER)
    assert order_in() == by_name
