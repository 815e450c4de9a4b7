"""Networks of torch: an ``nn.Module``, or an architecture of torchvision with its weights."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from copy import deepcopy
from dataclasses import replace
from difflib import get_close_matches
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, TypeGuard, cast
from weakref import WeakSet

import numpy as np

from poqi_common.words import listed
from poqi_ensembles.formats.frames import without_tensors
from poqi_ensembles.models.cache.reads import unwatched
from poqi_ensembles.models.data_sets.collation import mapped
from poqi_ensembles.models.images.preparation import STEPS, ImagePreparer, UsualSteps
from poqi_ensembles.models.images.published import of_torchvision, usual_steps_of
from poqi_ensembles.models.images.shared import SharedImage, as_shared
from poqi_ensembles.models.model import (
    Features,
    ImageKind,
    ImageSteps,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    NetworkCall,
    RunOptions,
    distinct_classes,
    is_fault_of_device,
)
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.networks.checkpoints import Weights, without_wrappers
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_ensembles.models.networks.prefixes import TrainedNetwork, load_checkpoint
from poqi_ensembles.models.networks.stacking import stack
from poqi_ensembles.models.options import check_taken
from poqi_ensembles.models.tabular.rows import TableRow
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting

if TYPE_CHECKING:
    import torch
    from torch.nn import Module

_loaded: WeakSet[Module] = WeakSet()
"""The layers of all networks that PoQI has loaded, whose weights may still be in use."""


def is_network(given: object) -> TypeGuard[Module]:
    """Return whether an object is an ``nn.Module``, without importing torch."""
    return "torch.nn" in sys.modules and isinstance(given, sys.modules["torch.nn"].Module)


def torch_device(name: str | None) -> torch.device:
    """Return the device that the user has named; by default a GPU, if there is one.

    Raises:
        ModelLoadError: this machine does not have it.
    """
    import torch

    if name is None:
        has_mps = torch.backends.mps.is_available()
        return torch.device("cuda" if torch.cuda.is_available() else "mps" if has_mps else "cpu")
    try:
        torch.zeros(1, device=name).cpu()
    except Exception as error:  # Each kind of device has other exceptions.
        reason = str(error).strip().partition("\n")[0][:200]
        raise ModelLoadError(f"torch cannot use {setting('device', name)}: {reason}") from None
    return torch.device(name)


def load_torchvision(model: str, options: RunOptions) -> LoadedModel:
    """Load ``torchvision:NAME``, with ``@`` and published weights or a file of the user's.

    Raises:
        ModelLoadError: there is no such classifier, or its weights are missing or do not fit.
    """
    import torch
    from torchvision import models

    address = ModelAddress.of(model)
    name, _, chosen = address.place.removeprefix("torchvision:").partition("@")
    if name not in (known := models.list_models(models)):
        near = get_close_matches(name, known, 3, 0)
        raise ModelLoadError(f"torchvision has no classifier {name!r}, but {listed(near)}")
    published = models.get_model_weights(name).__members__
    weights = published.get(chosen or "DEFAULT", published["DEFAULT"])
    classes: tuple[str, ...] = ()
    usual = UsualSteps()  # A file of the user's does not say how it was trained.
    if not chosen or chosen in published:
        try:
            trained = TrainedNetwork(models.get_model(name, weights=weights, progress=False))
        except OSError as error:
            raise ModelLoadError(
                f"cannot download {weights.url}: {error}; put that file into "
                f"{Path(torch.hub.get_dir(), 'checkpoints')}"
            ) from None
        classes = distinct_classes(weights.meta["categories"])
        usual = of_torchvision(weights.transforms())
    elif not Path(chosen).is_file():
        raise ModelLoadError(
            f"there is no file {chosen}; the published weights of {name} are {listed([*published])}"
        )
    elif name in ("googlenet", "inception_v3"):
        raise ModelLoadError(
            f"{chosen} does not say whether {name} was trained with transform_input; build the "
            f"model in a function, and name that as module:function@{chosen}"
        )
    else:
        trained = _load_architecture(name, chosen)
    loaded = model_of_trained(trained, address, options, usual)

    def probabilities(said: object) -> object:
        logits = torch.as_tensor(said)
        return (logits.softmax(1) if logits.shape[1] > 1 else logits[:, 0].sigmoid()).numpy()

    def on_tensors(call: NetworkCall) -> object:
        assert loaded.on_tensors is not None
        return probabilities(loaded.on_tensors(call))

    return replace(
        loaded,
        function=lambda inputs: probabilities(loaded(inputs)),
        on_tensors=on_tensors,
        classes=classes,
        kind="classes",
    )


def _load_architecture(name: str, file: str) -> TrainedNetwork:
    """Load a file of weights, for any number of classes, into an architecture of torchvision."""
    from torchvision import models

    build = cache(models.get_model)
    # The last weight of each architecture has a number for each class.
    last, usual_bias = build(name).state_dict().popitem()

    def network_for(state: Weights) -> Module:
        bias = next((state[key] for key in state if without_wrappers(key) == last), usual_bias)
        is_usual = bias.shape == usual_bias.shape
        return cast("Module", build(name) if is_usual else build(name, num_classes=len(bias)))

    return load_checkpoint(file, network_for)


def network_with(given: object, file: str) -> TrainedNetwork:
    """Load a file of weights into a network, or into what a class or function builds.

    Raises:
        ModelLoadError: that is not a network, or the weights do not fit.
    """
    network = deepcopy(given) if is_network(given) else given() if callable(given) else given
    if not is_network(network):
        raise ModelLoadError(f"{file} needs an nn.Module, not a {type(network).__name__}")
    if not _loaded.isdisjoint(layer for layer in network.modules() if _has_weights(layer)):
        network = deepcopy(network)  # The function returns layers that it has returned before.
    # The file's digest identifies this model, and concerns no other of the same module.
    with unwatched():
        return load_checkpoint(file, lambda _: network)


def _has_weights(layer: Module) -> bool:
    return bool([*layer.parameters(recurse=False), *layer.buffers(recurse=False)])


def model_of_trained(
    trained: TrainedNetwork,
    address: ModelAddress,
    options: RunOptions,
    usual: UsualSteps | None = None,
) -> LoadedModel:
    """Move a network that PoQI has loaded to its device; the rest is :func:`model_of_network`."""
    network = trained.network.to(torch_device(options.device))
    _loaded.update(network.modules())
    loaded = model_of_network(network, address, options, usual)
    return replace(loaded, checkpoint=trained.choice)


def model_of_network(
    network: Module, address: ModelAddress, options: RunOptions, usual: UsualSteps | None = None
) -> LoadedModel:
    """Run a network in evaluation mode; the user's own object stays as it is.

    ``usual`` says how its pictures are prepared unless the user changes that.

    Raises:
        ModelLoadError: the device or the preparation is invalid.
    """
    import torch

    check_taken(address, "an nn.Module", STEPS)
    first = next(network.parameters(), torch.zeros(0))
    device = first.device if options.device is None else torch_device(options.device)
    if torch.zeros(0, device=device).device != first.device:
        network = deepcopy(network).to(device)
    images = ImagePreparer(usual or usual_steps_of(network), options.prepare, address.options)
    colours = _Colours(images)
    batch_size = _fixed_batch_size(network)

    def prepared(value: object) -> object:
        if isinstance(image := as_shared(value), SharedImage):
            return image.get_tensor(colours.use_steps(image.kind))
        images.done.add("inputs: as they are")
        if isinstance(value, torch.Tensor):
            return value.detach()  # A new object is in no earlier batch; see stack.
        array = _numbers_in(value)
        return value if array is None else torch.tensor(array)

    def run(*batch: object, **named: object) -> object:
        with _evaluating(network), torch.inference_mode():
            said = network(*batch, **named)
        if isinstance(said, tuple) and not hasattr(said, "logits"):
            raise ValueError("the model returns a tuple; call it in a function that picks one")
        return getattr(said, "logits", said)

    def run_tensor(batch: torch.Tensor) -> object:
        return _in_batches_of(batch_size, batch, run) if batch_size else run(batch)

    def classify(inputs: InputBatch) -> object:
        values = [*map(prepared, inputs)]
        if not all(map(torch.is_tensor, values)):
            return run([one.clone() if isinstance(one, torch.Tensor) else one for one in values])
        return _by_shape(cast("list[torch.Tensor]", values), run_tensor, device, first.dtype)

    def placed(value: object) -> object:
        if not isinstance(value, torch.Tensor):
            return value
        # A data set's halves are kept as float32.
        is_half = value.dtype == torch.float32 and first.dtype in (torch.float16, torch.bfloat16)
        return value.to(device, first.dtype if is_half else None)

    def prepare_image(value: object) -> object:
        image = torch.as_tensor(prepared(value)).numpy()
        return image.astype(np.float64) if first.dtype == torch.float64 else image

    def as_loop(call: NetworkCall) -> object:
        positional, named = cast("NetworkCall", mapped(placed, call))
        is_fixed = batch_size and len(positional) == 1 and not named
        said = run_tensor(positional[0]) if is_fixed else run(*positional, **named)
        images.done.add("inputs: as they are")
        rows = np.asarray(without_tensors(said))
        is_single = rows.dtype.kind == "f" and getattr(said, "dtype", None) != torch.float64
        return rows.astype(np.float32) if is_single else rows

    return LoadedModel(
        lambda inputs: colours.tried(lambda: classify(inputs)),
        features=Features(parameters=ForwardSignature(network.forward).parameters),
        on_tensors=as_loop,
        forward=network.forward,
        prepare_image=prepare_image,
        steps_for=None if images.lacks_steps else colours.steps_for,
        has_own_steps=images.is_changed,
        lacks_steps=images.lacks_steps,
        doubt_about=images.doubt_about,
        with_colours=colours.tried,
        resizes=True,
        preparation=images.description,
        is_deep=True,
        warnings=images.warnings,
    )


@contextmanager
def _evaluating(network: Module) -> Iterator[None]:
    """Keep a network in evaluation mode during a ``with`` block."""
    modes = [(layer, layer.training) for layer in network.modules() if hasattr(layer, "training")]
    try:
        # An exported program refuses this, and keeps the mode in which it was exported.
        with suppress(NotImplementedError):
            if any(was_training for _, was_training in modes):
                network.eval()
        yield
    finally:
        # A layer can do more in train() than set its flag.  Each comes before its own layers.
        for layer, was_training in modes:
            if layer.training != was_training:
                layer.train(was_training)


class _Colours:
    """Gives a network each image grey or in colour as it is, unless it takes only the other.

    Only a call shows that, since a network can define its layers in any order.
    """

    def __init__(self, images: ImagePreparer) -> None:
        self._images = images
        self._known: dict[bool, bool] = {}
        """Whether an image is grey -> whether the network has taken it grey."""
        self._guessed: dict[bool, bool] = {}
        self._used: dict[ImageKind, ImageSteps] = {}

    def steps_for(self, kind: ImageKind) -> ImageSteps:
        """Return the steps that a later call will try first."""
        return self._images.steps_for(kind, is_grey=self._known.get(kind.is_grey, kind.is_grey))

    def use_steps(self, kind: ImageKind) -> ImageSteps:
        """Return the steps for an image of the present call."""
        if (steps := self._used.get(kind)) is None:
            own = kind.is_grey
            is_grey = self._known[own] if own in self._known else self._guessed.setdefault(own, own)
            steps = self._used[kind] = self._images.use_steps(kind, is_grey=is_grey)
        return steps

    def tried(self, call: Callable[[], object]) -> object:
        """Make a call; if it fails on a new kind of image, repeat it with the other colours."""
        self._guessed = {}
        try:
            return self._settled(call)
        except Exception as error:
            for own in [] if is_fault_of_device(error) else [*self._guessed]:
                self._guessed = {own: not own}
                try:
                    return self._settled(call)
                except Exception as other:
                    if is_fault_of_device(other):
                        raise
            raise

    def _settled(self, call: Callable[[], object]) -> object:
        done, self._used = {*self._images.done}, {}
        try:
            said = call()
        except Exception:
            self._images.done = done
            raise
        self._known |= self._guessed
        return said


def _fixed_batch_size(network: Module) -> int:
    """Return the only batch size that an exported program takes; 0 if it takes any."""
    from torch.fx import GraphModule

    nodes = network.graph.nodes if isinstance(network, GraphModule) else ()
    example = next((node.meta.get("val") for node in nodes if node.op == "placeholder"), None)
    size = next(iter(getattr(example, "shape", ())), 0)
    return size if isinstance(size, int) else 0


def _in_batches_of(size: int, batch: torch.Tensor, run: Callable[[object], object]) -> object:
    """Run a network on parts of exactly this size; the last is filled up with its last input."""
    import torch

    answers = []
    for part in torch.split(batch, size):
        full = part[torch.arange(size).clamp(max=len(part) - 1)]
        answers.append(torch.as_tensor(run(full))[: len(part)])
    return torch.cat(answers)


def _by_shape(
    tensors: list[torch.Tensor],
    run: Callable[[torch.Tensor], object],
    device: torch.device,
    dtype: torch.dtype,
) -> object:
    """Run a network on a batch for each shape, and return its answers in the given order."""
    import torch

    batches: dict[object, list[int]] = {}
    for position, tensor in enumerate(tensors):
        batches.setdefault(tensor.shape, []).append(position)
    answers: dict[int, object] = {}
    for positions in batches.values():
        batch = stack([tensors[position] for position in positions])
        said = run(batch.to(device, dtype if batch.is_floating_point() else None))
        rows = np.asarray(without_tensors(said))
        # squeeze() drops the axis of the batch.
        if len(positions) == 1 and rows.shape[:1] != (1,) and rows.ndim != 2:
            rows = rows[None]
        is_single = rows.dtype.kind == "f" and dtype != torch.float64
        rows = rows.astype(np.float32) if is_single else rows
        if rows.shape[:1] == (len(tensors),) == (len(positions),) and rows.dtype != object:
            return rows
        answers.update(zip(positions, rows, strict=True))
    return np.array([answers[position] for position in range(len(tensors))])


def _numbers_in(value: object) -> AnyArray | None:
    """Return an input as an array, if it is numbers or a table's row of numbers."""
    if isinstance(value, np.ndarray | np.generic):
        return np.asarray(value)
    if isinstance(value, TableRow) and all(isinstance(c, int | float) for c in value.values()):
        return np.array([*value.values()], np.float64)
    return None
