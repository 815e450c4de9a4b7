"""Train a network: choice of device, learning rate, data augmentation, and checkpoints.

All randomness depends only on the seed and the epoch, so the weights, the momentum and the step
count suffice to resume.  This checkpoint is saved as ``FILE.partial``, beside the file for the
final weights.
"""

from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from math import cos, pi
from pathlib import Path
from time import monotonic

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional

from poqi_runner.errors import DataError, naming_errors
from poqi_runner.paper.datasets import DataSet, Samples
from poqi_runner.paper.inference import Normaliser, infer
from poqi_runner.paper.networks import build
from poqi_runner.paper.weights import read_tensors, write_tensors
from poqi_runner.provenance import Note, machine_and_versions

# The help of ``poqi paper train`` repeats these two numbers, because importing this file takes
# seconds.
EPOCHS = 100
"""Default number of training epochs."""

SAVE_EVERY = 60
"""Default interval between training checkpoints, in seconds."""

_WARMING = 0.2
"""Fraction of the training spent on learning rate warm-up."""

_MIXED = "bfloat16 where autocast allows it, float32 elsewhere"


@dataclass(frozen=True)
class Recipe:
    """Training hyperparameters for stochastic gradient descent with Nesterov momentum.

    The learning rate follows a one-cycle schedule (Smith, Topin, Super-Convergence, 2018).

    Attributes:
        shift: images are shifted at random by up to this many pixels in each direction.
        mirror: True to flip a random half of the images horizontally.
        batch: the batch size.
        rate: the peak learning rate.
        decay: the weight decay.
    """

    shift: int
    mirror: bool
    batch: int = 256
    rate: float = 0.2
    momentum: float = 0.9
    decay: float = 5e-4

    def rate_at(self, done: float) -> float:
        """Return the learning rate after the fraction ``done`` of the training, from 0 to 1.

        A linear warm-up is followed by cosine decay to zero.
        """
        if done < _WARMING:
            return self.rate * done / _WARMING
        return self.rate * (1 + cos(pi * (done - _WARMING) / (1 - _WARMING))) / 2


RECIPES = {
    "cifar10": Recipe(shift=4, mirror=True),
    "svhn": Recipe(shift=2, mirror=False),
    "fashion_mnist": Recipe(shift=2, mirror=True),
}
"""Data set name -> training hyperparameters.  SVHN is not mirrored, because it shows digits."""


@dataclass(frozen=True)
class TrainingPlan:
    """Which network to train, and how.

    ``network`` is a name in :data:`~poqi_runner.paper.published.NETWORKS`.
    """

    network: str
    data_set: DataSet
    epochs: int
    seed: int
    recipe: Recipe

    def as_json(self) -> Note:
        """Convert the plan to a JSON object, which is saved beside the weights."""
        return {
            "network": self.network,
            "data_set": self.data_set.name,
            "epochs": self.epochs,
            "seed": self.seed,
            "recipe": asdict(self.recipe),
            "normalisation": [[*values] for values in self.data_set.normalisation],
        }


@dataclass(frozen=True)
class TrainingProgress:
    """Progress of a training run.

    ``steps`` is the total number of steps.  Epochs are counted from 1.
    """

    step: int
    steps: int
    epoch: int
    loss: float


def partial_path(output: Path) -> Path:
    """Return the path of the checkpoint that belongs to the weights file ``output``."""
    return output.with_name(output.name + ".partial")


def train(
    plan: TrainingPlan,
    samples: Samples,
    test: Samples,
    output: Path,
    device: torch.device,
    save_every: float,
    report: Callable[[TrainingProgress], None],
) -> Note:
    """Train a network and write its weights, resuming from a checkpoint if there is one.

    On one CPU the same plan, data, versions and number of threads give the same file byte for byte,
    however often the training was interrupted.

    Args:
        plan: the network to train, and how.
        samples: the images and labels for training.
        test: the images and labels on which the accuracy is measured at the end.
        output: the file for the weights.  If it exists, it must have been written with the same
            plan.
        device: the device to train on.
        save_every: the interval between checkpoints, in seconds.
        report: called after each step.

    Returns:
        The note stored in the file: the plan, the accuracy, the package versions and the machine.

    Raises:
        DataError: ``output`` or its checkpoint is damaged or belongs to another plan, a file cannot
            be written, or the loss diverged.
    """
    identity: Note = {**plan.as_json(), "train_sha256": samples.sha256()}
    partial = partial_path(output)
    if output.exists() and output.stat().st_size:
        finished = _own_note(output, identity)
        partial.unlink(missing_ok=True)
        return finished
    state = _State(plan, device)
    if partial.exists():
        state.restore(partial, identity)
    state.descend(samples, partial, identity, save_every, report)
    network = state.network
    logits = infer(network, test.images, plan.data_set.normalisation, device)
    note: Note = {
        **identity,
        "test_sha256": test.sha256(),
        "test_accuracy": float(np.mean(logits.argmax(axis=1) == test.labels)),
        "precision": _MIXED if state.is_mixed else "float32",
        **machine_and_versions(device),
    }
    write_tensors(output, network.state_dict(), note)
    partial.unlink(missing_ok=True)
    return note


def _own_note(path: Path, identity: Note) -> Note:
    """Read and validate the note in a finished weights file, which says how it was trained.

    ``identity`` contains the plan and the training data hash that the note must match.

    Raises:
        DataError: the file belongs to another plan or other training data, or its training is
            unfinished.
    """
    note = read_tensors(path).note
    _check_same_training(identity, note, path)
    if "test_accuracy" not in note:
        raise DataError(f"{path} is not a finished training; name another file, or remove this one")
    return note


def _check_same_training(identity: Note, found: Note, path: Path) -> None:
    for key, value in identity.items():
        if found.get(key) != value:
            raise DataError(
                f"{path} belongs to another training (its {key.replace('_', ' ')} differs); name "
                "another file, or remove this one"
            )


class _State:
    """Training state: the network, the optimizer and the step count."""

    def __init__(self, plan: TrainingPlan, device: torch.device) -> None:
        torch.manual_seed(plan.seed)
        self.plan = plan
        self.device = device
        self.is_mixed = has_fast_bfloat16(device)
        described, recipe = plan.data_set, plan.recipe
        network = build(plan.network, described.channels, described.classes)
        self.network = network.to(device, memory_format=torch.channels_last)
        self.optimizer = torch.optim.SGD(
            self.network.parameters(),
            lr=0.0,
            momentum=recipe.momentum,
            weight_decay=recipe.decay,
            nesterov=True,
        )
        self.step = 0

    def save(self, path: Path, note: Note) -> None:
        tensors = {**self.network.state_dict(), "step": torch.tensor(self.step)}
        for name, parameter in self.network.named_parameters():
            tensors[f"momentum {name}"] = self.optimizer.state[parameter]["momentum_buffer"]
        write_tensors(path, tensors, note)

    def restore(self, path: Path, identity: Note) -> None:
        """Load a checkpoint that :meth:`save` has written.

        Raises:
            DataError: the file is damaged, or its plan or training data differ from ``identity``.
        """
        tensors, note = read_tensors(path)
        _check_same_training(identity, note, path)
        with naming_errors(path, "state of a training"):
            self.step = int(tensors.pop("step"))
            for name, parameter in self.network.named_parameters():
                momentum = torch.zeros_like(parameter).copy_(tensors.pop(f"momentum {name}"))
                self.optimizer.state[parameter]["momentum_buffer"] = momentum
            self.network.load_state_dict(tensors)

    def descend(
        self,
        samples: Samples,
        partial: Path,
        identity: Note,
        save_every: float,
        report: Callable[[TrainingProgress], None],
    ) -> None:
        """Run the remaining training steps, saving a checkpoint every ``save_every`` seconds."""
        plan, recipe = self.plan, self.plan.recipe
        normalise = Normaliser(plan.data_set.normalisation, self.device)
        an_epoch = len(samples.labels) // recipe.batch
        if an_epoch == 0:
            raise DataError(
                f"{len(samples.labels)} training images are fewer than a batch of {recipe.batch}"
            )
        steps = plan.epochs * an_epoch
        saved = monotonic()
        for epoch in range(self.step // an_epoch, plan.epochs):
            begin = self.step % an_epoch
            for pixels, chosen in batches(samples.images, recipe, plan.seed, epoch, begin):
                images = normalise(torch.from_numpy(pixels).to(self.device))
                labels = torch.from_numpy(samples.labels[chosen]).to(self.device)
                self.optimizer.param_groups[0]["lr"] = recipe.rate_at(self.step / steps)
                loss = self._learn(images, labels)
                self.step += 1
                report(TrainingProgress(self.step, steps, epoch + 1, loss))
                if not np.isfinite(loss):
                    raise DataError(f"the training diverged in step {self.step}; try another seed")
                if monotonic() - saved >= save_every:
                    self.save(partial, identity)
                    saved = monotonic()

    def _learn(self, images: Tensor, labels: Tensor) -> float:
        """Take one optimizer step on a batch, and return the loss before the step."""
        self.network.train()
        self.optimizer.zero_grad()
        with torch.autocast(self.device.type, dtype=torch.bfloat16, enabled=self.is_mixed):
            logits = self.network(images)
        loss = functional.cross_entropy(logits.float(), labels)
        loss.backward()
        self.optimizer.step()
        return float(loss.detach())


def batches(
    images: NDArray[np.uint8], recipe: Recipe, seed: int, epoch: int, begin: int
) -> Iterator[tuple[NDArray[np.uint8], NDArray[np.int64]]]:
    """Yield the batches of an epoch; the same seed and epoch always give the same batches.

    ``images`` has the shape (images, height, width, channels).  Epochs are counted from 0, and
    ``begin`` is the number of the first batch to yield.

    Yields:
        The images, each shifted and mirrored at random, and their indices in ``images``.
    """
    draw, count, shift = np.random.default_rng((seed, epoch)), len(images), recipe.shift
    order = draw.permutation(count)
    down, right = draw.integers(0, 2 * shift + 1, (2, count, 1))
    mirrored = draw.integers(0, 2, (count, 1)).astype(bool) & recipe.mirror
    rows = down + np.arange(images.shape[1])
    columns = right + np.arange(images.shape[2])
    columns = np.where(mirrored, columns[:, ::-1], columns)
    padded = np.pad(images, ((0, 0), (shift, shift), (shift, shift), (0, 0)))
    for place in range(begin * recipe.batch, count - recipe.batch + 1, recipe.batch):
        batch = slice(place, place + recipe.batch)
        chosen = order[batch]
        yield padded[chosen[:, None, None], rows[batch, :, None], columns[batch, None, :]], chosen


def has_fast_bfloat16(device: torch.device) -> bool:
    """Return whether a device has instructions for bfloat16; emulating it is slower than float32.

    The hardware decides, and no timing, so that one machine always gives the same weights.
    """
    if device.type == "cuda":
        return bool(torch.cuda.is_bf16_supported(including_emulation=False))
    # torch 2.10 has no public name for this.  oneDNN alone also says yes where it emulates.
    return bool(
        torch.cpu._is_avx512_bf16_supported()
        and torch.backends.mkldnn.is_available()
        and torch.ops.mkldnn._is_mkldnn_bf16_supported()
    )


def device_named(name: str | None) -> torch.device:
    """Return the device that the user named; by default the GPU, or the CPU if there is no GPU.

    ``name`` is ``cpu`` or ``cuda``; None for the default.

    Raises:
        DataError: the user named a GPU, but there is none.
    """
    has_gpu = torch.cuda.is_available()
    if name == "cuda" and not has_gpu:
        raise DataError("there is no CUDA device here; leave --device out, or use cpu")
    return torch.device(name or ("cuda" if has_gpu else "cpu"))
