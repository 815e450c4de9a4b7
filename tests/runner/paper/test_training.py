"""Training that is killed and resumed gives the same weights as uninterrupted training.

Training refuses to resume from a checkpoint that was written with other settings.
"""

import os
import signal
import subprocess
import sys
import time
from dataclasses import replace
from itertools import product
from pathlib import Path

import numpy as np
import pytest

pytest.importorskip("torch", reason="torch is not installed")

import torch

from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import Samples, data_set
from poqi_runner.paper.training import (
    RECIPES,
    TrainingPlan,
    TrainingProgress,
    batches,
    partial_path,
    train,
)
from poqi_runner.paper.weights import read_tensors, write_tensors
from poqi_runner.provenance import Note

pytestmark = pytest.mark.torch

CIFAR = data_set("cifar10")
PROCESSOR = torch.device("cpu")
PLAN = TrainingPlan(
    "resnet20", CIFAR, epochs=2, seed=7, recipe=replace(RECIPES["cifar10"], batch=16)
)


def learnable(count: int, seed: int = 0) -> Samples:
    """Create images whose label is the position of a bright bar."""
    draw = np.random.default_rng(seed)
    images = draw.integers(0, 100, (count, 32, 32, 3)).astype(np.uint8)
    labels = np.arange(count) % 10
    for image, label in zip(images, labels, strict=True):
        image[3 * label : 3 * label + 3] += 150
    return Samples(images, labels)


SAMPLES, TEST = learnable(96), learnable(30, seed=1)


class KilledError(Exception):
    """The error that stops training in these tests, as if the process had been killed."""


def trained(output: Path, plan: TrainingPlan = PLAN, kill_after: int | None = None) -> Note:
    def report(executed: TrainingProgress) -> None:
        if executed.step == kill_after:
            raise KilledError

    return train(plan, SAMPLES, TEST, output, PROCESSOR, 0.0, report)


def test_a_processor_without_bfloat16_trains_in_float32(tmp_path: Path) -> None:
    """The training has a process of its own, because oneDNN reads its limit only once."""
    program = (
        "import runpy, sys, torch; types = set(); test = runpy.run_path(sys.argv[1]); "
        "watch = torch.nn.modules.module.register_module_forward_hook; "
        "watch(lambda module, inputs, output: types.add(output.dtype)); "
        "note = test['trained'](test['Path']('w'), test['replace'](test['PLAN'], epochs=1)); "
        "assert (types, note['precision']) == ({torch.float32}, 'float32'), types"
    )
    limited = os.environ | {"ONEDNN_MAX_CPU_ISA": "AVX2"}
    subprocess.run([sys.executable, "-c", program, __file__], cwd=tmp_path, env=limited, check=True)


@pytest.fixture(scope="module")
def undisturbed(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    output = tmp_path_factory.mktemp("undisturbed") / "w.safetensors"
    trained(output)
    return output.read_bytes()


def test_interrupted_after_any_step_it_ends_with_the_same_weights(
    tmp_path: Path, undisturbed: bytes
) -> None:
    """Training stops after steps 3, 6 and 11, and is resumed each time.

    An epoch has 6 steps, so training stops once at the end of an epoch, and twice within one.
    """
    output = tmp_path / "w.safetensors"
    for step in (3, 6, 11):
        with pytest.raises(KilledError):
            trained(output, kill_after=step)
        assert not output.exists()
        assert partial_path(output).exists()
    output.touch()  # An empty file is no finished training.
    trained(output)
    assert output.read_bytes() == undisturbed
    assert [path.name for path in tmp_path.iterdir()] == ["w.safetensors"]


def test_a_killed_training_goes_on_and_ends_with_the_same_weights(tmp_path: Path) -> None:
    for split, samples in (("train", learnable(2 * 256)), ("test", TEST)):
        np.savez(tmp_path / f"cifar10_{split}.npz", images=samples.images, labels=samples.labels)
    names = ("undisturbed", "killed")

    def start(name: str) -> subprocess.Popen[bytes]:
        arguments = f"paper train --network resnet20 --epochs 1 --save-every 0 --output {name}"
        return subprocess.Popen(
            [sys.executable, "-m", "poqi", *arguments.split(), "--data", "."],
            cwd=tmp_path,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "OMP_NUM_THREADS": "1"},
            stdout=subprocess.DEVNULL,
        )

    assert start("undisturbed").wait() == 0
    output = tmp_path / "killed"
    partial = partial_path(output)
    run = start("killed")
    while run.poll() is None and not partial.exists():
        time.sleep(0.002)
    run.send_signal(signal.SIGKILL)
    assert run.wait() == -signal.SIGKILL
    assert not output.exists()
    assert start("killed").wait() == 0
    first, second = ((tmp_path / name).read_bytes() for name in names)
    assert first == second
    assert {path.name for path in tmp_path.iterdir()} == {
        "cifar10_train.npz",
        "cifar10_test.npz",
        *names,
    }


def test_a_finished_training_is_not_done_again(tmp_path: Path, undisturbed: bytes) -> None:
    output = tmp_path / "w.safetensors"
    output.write_bytes(undisturbed)
    partial_path(output).write_bytes(b"left over by a kill between the last two steps")
    note = trained(output, kill_after=1)
    assert note["network"] == "resnet20"
    assert output.read_bytes() == undisturbed
    assert not partial_path(output).exists()


@pytest.mark.parametrize(
    ("changed", "complaint"),
    [
        (replace(PLAN, network="vgg11"), "its network differs"),
        (replace(PLAN, recipe=RECIPES["svhn"]), "its recipe differs"),
    ],
)
def test_another_plan_does_not_go_on_from_there(
    tmp_path: Path, changed: TrainingPlan, complaint: str
) -> None:
    output = tmp_path / "w.safetensors"
    with pytest.raises(KilledError):
        trained(output, kill_after=2)
    before = partial_path(output).read_bytes()
    with pytest.raises(DataError, match=f"partial belongs to another training .{complaint}"):
        trained(output, changed)
    assert partial_path(output).read_bytes() == before
    trained(output)
    with pytest.raises(DataError, match=f"w.safetensors belongs to another training .{complaint}"):
        trained(output, changed)


def test_damaged_and_foreign_files_are_refused(tmp_path: Path, undisturbed: bytes) -> None:
    output = tmp_path / "w.safetensors"
    partial = partial_path(output)
    partial.write_bytes(undisturbed[:-1])
    with pytest.raises(DataError, match="partial is not a safetensors file, or is damaged"):
        trained(output)
    partial.write_bytes(undisturbed)
    with pytest.raises(DataError, match="partial is not a state of a training, or is damaged"):
        trained(output)
    write_tensors(partial, read_tensors(partial).tensors, {})
    with pytest.raises(DataError, match="belongs to another training"):
        trained(output)
    partial.unlink()
    with pytest.raises(KilledError):
        trained(output, kill_after=2)
    partial.replace(output)
    with pytest.raises(DataError, match=r"w\.safetensors is not a finished training"):
        trained(output)


def test_too_few_images_and_a_training_that_diverges(tmp_path: Path) -> None:
    output = tmp_path / "w.safetensors"
    with pytest.raises(DataError, match="96 training images are fewer than a batch of 256"):
        trained(output, replace(PLAN, recipe=RECIPES["cifar10"]))
    wild = replace(PLAN, recipe=replace(PLAN.recipe, rate=1e30))
    with pytest.raises(DataError, match="the training diverged in step"):
        trained(output, wild)
    assert not output.exists()


def test_images_are_moved_and_mirrored_by_lot_and_nothing_else() -> None:
    """Each image occurs once in an epoch, shifted by up to one pixel and possibly flipped."""
    recipe = replace(RECIPES["cifar10"], shift=1, batch=20)
    pixels, seen, forms = SAMPLES.images[:40], [], set()
    for images, chosen in batches(pixels, recipe, seed=0, epoch=0, begin=0):
        for found, number in zip(images, chosen.tolist(), strict=True):
            padded = np.pad(pixels[number], ((1, 1), (1, 1), (0, 0)))
            (form,) = (
                (top, left, side)
                for top, left, side in product(range(3), range(3), (1, -1))
                if np.array_equal(found, padded[top : top + 32, left : left + 32][:, ::side])
            )
            forms.add(form)
            seen.append(number)
    assert sorted(seen) == list(range(40))
    assert len(forms) > 10
