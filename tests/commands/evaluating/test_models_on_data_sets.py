"""``--data-set`` with ``--model`` runs the models on a test set of the paper; none downloads."""

import csv
import hashlib
import json
import pickle
import re
import sys
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_common.fileio import cache_folder
from poqi_runner.paper.datasets import DATA_SETS, data_set
from tests.runner.paper.test_data_sets import made_up, save_idx

NETS = """
import numpy as np

def seer(images):
    assert images.flags.c_contiguous
    assert images.shape[1:] in ((32, 32, 3), (28, 28))
    return np.eye(10)[images[:, 0, 1].reshape(len(images), -1)[:, 0]]

def linear():
    from torch import nn
    return nn.Sequential(nn.Conv2d(3, 10, 32), nn.Flatten())
"""
MODELS = "--model a=nets:seer --model b=nets:seer"
FIRST_CLASSES = {"cifar10": "airplane", "fashion_mnist": "T-shirt/top", "svhn": "0"}


def samples_of(name):
    """Make up images, of which one pixel tells the true label."""
    samples = made_up(data_set(name), 12)
    samples.images[:, 0, 1, 0] = samples.labels
    return samples


@pytest.fixture(autouse=True)
def arrays(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setenv("POQI_DATA", "data")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("COLUMNS", raising=False)
    monkeypatch.setattr("urllib.request.urlopen", lambda *_, **__: pytest.fail("a download"))
    Path("nets.py").write_text(NETS)
    Path("data").mkdir()
    for described in DATA_SETS:
        np.savez(f"data/{described.name}_test.npz", **samples_of(described.name)._asdict())


@pytest.fixture
def poqi(capsys):
    def run(command, status=0):
        code, printed = main(command.split()), capsys.readouterr()
        assert code == status, printed.err
        return printed

    return run


def first_truth(printed):
    return next(csv.DictReader(printed.out.splitlines()))["truth"]


@pytest.mark.slow
@pytest.mark.parametrize("name", FIRST_CLASSES)
def test_the_models_get_the_images_and_the_outputs_keep_labels_and_names(poqi, name):
    printed = poqi(f"evaluate --data-set {name} {MODELS} --json")
    assert json.loads(printed.out)["accuracy"]["nodes"] == [1, 1]
    assert "--prepare" not in printed.err
    again = poqi("evaluate --outputs poqi-outputs --per-sample -")
    assert first_truth(again) == FIRST_CLASSES[name]


@pytest.mark.slow
def test_options_override_the_folder_and_the_classes(poqi):
    Path("data").rename("other")
    command = f"evaluate --data-set cifar10 {MODELS} --samples 3 --per-sample -"
    assert "data does not have the test split of CIFAR-10" in poqi(command, 2).err
    printed = poqi(f"{command} --data other --classes {','.join('zyxwvutsrq')}")
    assert first_truth(printed) == "z"
    assert "3 inputs: the test set of CIFAR-10" in printed.err


@pytest.mark.slow
def test_the_tables_run_the_models_too(poqi):
    printed = poqi(f"paper tables --data-set svhn {MODELS} --seeds 1 --workers 1")
    assert "12 inputs: the test set of SVHN" in printed.err
    assert "SVHN" in printed.out
    own = f"paper tables --data-set svhn {MODELS} --seeds 1 --workers 1 --inputs data/svhn_test.npz"
    assert "24 of 24 answers from the cache" in poqi(own).err


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--data-set svhn", "run your models on it with --model"),
        ("--data-set cifar10 --data data", "needs --data-set and --model"),
        (f"{MODELS} --inputs a --data data", "needs --data-set and --model"),
        (f"{MODELS} --data-set svhn --inputs a", "leave out either it or --inputs"),
        (f"{MODELS} --data-set svhn --label-col y", "leave out either it or --label-col"),
        (MODELS, "such as --data-set cifar10"),
    ],
)
def test_options_that_do_not_fit_are_refused(poqi, options, words):
    assert words in poqi(f"evaluate {options}", 2).err


def publish(name, folder, monkeypatch):
    """Write a data set in its published format, and make torchvision accept its checksums."""
    from scipy.io import savemat
    from torchvision.datasets import CIFAR10, SVHN

    def md5(path):
        return hashlib.md5(path.read_bytes()).hexdigest()

    images, labels = samples_of(name)
    folder /= {"cifar10": "cifar-10-batches-py", "fashion_mnist": "FashionMNIST/raw"}.get(name, "")
    folder.mkdir(parents=True, exist_ok=True)
    if name == "svhn":
        file, digits = folder / "test_32x32.mat", np.where(labels == 0, 10, labels)
        savemat(file, {"X": images.transpose(1, 2, 3, 0), "y": digits[:, None]})
        monkeypatch.setitem(SVHN.split_list, "test", ["", file.name, md5(file)])
    elif name == "cifar10":
        file, meta = folder / "test_batch", folder / "batches.meta"
        rows = images.transpose(0, 3, 1, 2).reshape(len(images), -1)
        file.write_bytes(pickle.dumps({"data": rows, "labels": labels.tolist()}))
        meta.write_bytes(pickle.dumps({"label_names": data_set(name).class_names}))
        monkeypatch.setattr(CIFAR10, "train_list", [])
        monkeypatch.setattr(CIFAR10, "test_list", [[file.name, md5(file)]])
        monkeypatch.setitem(CIFAR10.meta, "md5", md5(meta))
    else:
        for split in "train", "t10k":
            save_idx(file := folder / f"{split}-images-idx3-ubyte", 0x803, images[..., 0])
            save_idx(folder / f"{split}-labels-idx1-ubyte", 0x801, labels.astype(np.uint8))
    return file


@pytest.mark.torch
@pytest.mark.parametrize("name", FIRST_CLASSES)
def test_published_files_are_read_in_the_cache_and_in_a_folder(poqi, monkeypatch, name):
    pytest.importorskip("torchvision")
    monkeypatch.delenv("POQI_DATA")
    command = f"evaluate --data-set {name} {MODELS} --json --fresh"
    for folder, option in (cache_folder(), ""), (Path("own"), "--data own"):
        file = publish(name, folder, monkeypatch)
        printed = poqi(f"{command} {option}")
        assert json.loads(printed.out)["accuracy"]["nodes"] == [1, 1]
        assert "download" not in printed.err
    file.write_bytes(file.read_bytes()[:100])
    assert "is incomplete or damaged" in poqi(f"{command} --data own", 2).err


@pytest.mark.torch
def test_a_download_is_announced_before_it_begins(poqi, monkeypatch):
    cifar = pytest.importorskip("torchvision.datasets").CIFAR10
    monkeypatch.delenv("POQI_DATA")
    command = f"evaluate --data-set cifar10 {MODELS} --json"

    def fail(_):
        raise OSError("no route")

    monkeypatch.setattr(cifar, "download", fail)
    assert re.match(
        r"downloading CIFAR-10 to .*\n.*cannot download.*no route", poqi(command, 2).err
    )
    monkeypatch.setattr(
        cifar, "download", lambda self: print(publish("cifar10", Path(self.root), monkeypatch))
    )
    assert json.loads(poqi(command).out)["samples"] == 12


@pytest.mark.torch
def test_a_checkpoint_is_advised_the_preparation_of_paper_outputs(poqi):
    torch = pytest.importorskip("torch")
    from poqi_runner.paper.inference import infer

    network = torch.nn.Sequential(torch.nn.Conv2d(3, 10, 32), torch.nn.Flatten())
    torch.save(network.state_dict(), "net.pt")
    models = "--model a=nets:linear@net.pt --model b=nets:linear@net.pt?scale=255 --model nets:seer"
    command = f"evaluate --data-set svhn {models}"
    Path("built.py").write_text("import nets\nnet = nets.linear()")
    (advice,) = re.findall(r"paper outputs are (--prepare .*)", poqi(command, 2).err)
    assert advice in poqi("evaluate --data-set svhn --model built:net", 2).err
    poqi(f"{command} {advice}")
    images, normalisation = samples_of("svhn").images, data_set("svhn").normalisation
    with np.load("poqi-outputs/a.npz") as saved:
        wanted = infer(network, images, normalisation, torch.device("cpu"))
        np.testing.assert_allclose(saved["scores"], wanted, atol=1e-4)
    assert advice not in poqi(f"evaluate --inputs data/svhn_test.npz {models}", 2).err
