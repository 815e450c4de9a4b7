"""Tests of ``poqi paper train`` and ``outputs``, from images to a file for ``poqi evaluate``."""

import json
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_runner.paper.outputs import read_outputs
from poqi_runner.provenance import digest

pytestmark = [
    pytest.mark.torch,
    pytest.mark.skipif(find_spec("torch") is None, reason="torch is not installed"),
]
Capture = pytest.CaptureFixture[str]


def save(folder: Path, name: str, edge: int, channels: int) -> None:
    """Save a small data set, with just enough images for one step of training."""
    draw = np.random.default_rng(0)
    for split, count in (("train", 256), ("test", 20)):
        images = draw.integers(0, 256, (count, edge, edge, channels)).astype(np.uint8)
        np.savez(folder / f"{name}_{split}.npz", images=images, labels=np.arange(count) % 10)


def train(folder: Path, network: str, *options: str) -> list[str]:
    paths = ["--data", str(folder), "--output", str(folder / f"{network}.safetensors")]
    return ["paper", "train", "--network", network, "--epochs", "1", *paths, *options]


def outputs(folder: Path, *weights: str) -> list[str]:
    files = [str(folder / f"{name}.safetensors") for name in weights]
    paths = ["--data", str(folder), "--output", str(folder / "o.npz")]
    return ["paper", "outputs", "--data-set", "fashion_mnist", "--weights", *files, *paths]


def changed(words: list[str], option: str, value: str) -> list[str]:
    """Return ``words`` with another value of ``option``; a second value would get a warning."""
    place = words.index(option) + 1
    return [*words[:place], value, *words[place + 1 :]]


@pytest.fixture
def folder(tmp_path: Path, capsys: Capture) -> Path:
    """Train two networks for one step, and return the folder with their weights and data."""
    save(tmp_path, "fashion_mnist", 28, 1)
    for network in ("resnet20", "resnet32"):
        assert main(train(tmp_path, network, "--data-set", "fashion_mnist")) == 0
        assert f"{network} on Fashion-MNIST: " in capsys.readouterr().out
    return tmp_path


@pytest.fixture
def refusal(capsys: Capture) -> Callable[[list[str]], str]:
    def of(arguments: list[str]) -> str:
        assert main(arguments) == 2
        out, err = capsys.readouterr()
        assert out == ""
        assert err.count("\n") == 1
        return err

    return of


def test_the_outputs_of_two_networks_and_their_evaluation(folder: Path, capsys: Capture) -> None:
    assert main(outputs(folder, "resnet32", "resnet20")) == 0
    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert rows[0][:2] == ["20", "test"]
    assert [row[0] for row in rows[2:4]] == ["resnet32", "resnet20"]
    file = read_outputs(folder / "o.npz")
    assert file.vectors.shape == (2, 20, 10)
    nodes = file.note["nodes"]
    assert isinstance(nodes, list)
    for name, vectors, node in zip(file.names, file.vectors, nodes, strict=True):
        assert isinstance(node, dict)
        assert node["weights_sha256"] == digest(folder / f"{name}.safetensors")
        assert node["accuracy"] == np.mean(vectors.argmax(axis=1) == file.labels)
    assert main(["evaluate", "--outputs", str(folder / "o.npz"), "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    assert [output["name"] for output in result["outputs"]] == ["resnet32", "resnet20"]


def test_weights_and_sets_that_do_not_fit(
    folder: Path, refusal: Callable[[list[str]], str]
) -> None:
    assert "there is no file" in refusal(outputs(folder, "nowhere"))
    twice = outputs(folder, "resnet20", "resnet20")
    assert "2 files of weights are called resnet20" in refusal(twice)
    named = changed(outputs(folder, "resnet20"), "--output", str(folder / "o.npy"))
    assert "must end in .npz" in refusal(named)
    save(folder, "cifar10", 32, 3)
    other = changed(outputs(folder, "resnet20"), "--data-set", "cifar10")
    assert "was trained on fashion_mnist, not on cifar10" in refusal(other)
    path = folder / "resnet20.safetensors"
    path.write_bytes(path.read_bytes()[:-4])
    damaged = refusal(outputs(folder, "resnet20"))
    assert "is not a safetensors file, or is damaged" in damaged
    assert not (folder / "o.npz").exists()


def test_data_and_places_that_do_not_fit(
    tmp_path: Path, refusal: Callable[[list[str]], str]
) -> None:
    command = train(tmp_path, "vgg11")
    assert "does not have the train split of CIFAR-10" in refusal(command)
    save(tmp_path, "cifar10", 28, 1)
    assert "those of CIFAR-10 are uint8 of shape (32, 32, 3)" in refusal(command)
    save(tmp_path, "cifar10", 32, 3)
    nowhere = changed(command, "--output", str(tmp_path / "nowhere" / "w"))
    assert "there is no folder" in refusal(nowhere)
    (tmp_path / "vgg11.safetensors").write_text("something else")
    assert "vgg11.safetensors is not a safetensors file" in refusal(command)
    assert (tmp_path / "vgg11.safetensors").read_text() == "something else"


def test_the_help_names_the_default_values(capsys: Capture) -> None:
    from poqi_runner.paper.training import EPOCHS, SAVE_EVERY

    assert main(["paper", "train", "--help"]) == 0
    printed = " ".join(capsys.readouterr().out.split())
    assert f"number of epochs (default: {EPOCHS}, as in the paper)" in printed
    assert f"checkpoints of the training (default: {SAVE_EVERY})" in printed


def test_an_interrupt_says_that_it_can_go_on(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    from poqi_runner.paper import training

    def interrupted(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(training, "train", interrupted)
    save(tmp_path, "cifar10", 32, 3)
    assert main(train(tmp_path, "resnet20")) == 130
    assert "the same command resumes from the last checkpoint" in capsys.readouterr().err
