"""Networks of torch: an ``nn.Module``, or an architecture of torchvision with its weights."""

import re
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from copy import deepcopy
from difflib import get_close_matches
from pathlib import Path
from typing import TYPE_CHECKING, TypeGuard, cast
from zipfile import ZipFile, is_zipfile

import numpy as np

from poqi_common.words import listed
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.formats.frames import without_tensors
from poqi_runner.models.model import (
    InputBatch,
    LoadedModel,
    ModelLoadError,
    RunOptions,
    TableRow,
    distinct_classes,
)
from poqi_runner.models.names import NO_PROGRAMS, ModelAddress
from poqi_runner.models.pictures import picture_of
from poqi_runner.models.preparation import Preparation

if TYPE_CHECKING:
    import torch
    from torch.nn import Module

_IMAGENET = Preparation(
    (256,), "bilinear", (224,), 255, (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)
)

_IN_A_CHECKPOINT = ("state_dict", "model_state_dict", "model_state", "model", "net")
"""Keys under which training scripts save the weights beside other things."""

_WRAPPERS = re.compile(r"^((module|_orig_mod|model|net)\.)+")
"""Pattern for what DataParallel, torch.compile and Lightning put before the names of weights."""


def is_network(given: object) -> TypeGuard["Module"]:
    """Return whether an object is an ``nn.Module``, without importing torch."""
    return "torch.nn" in sys.modules and isinstance(given, sys.modules["torch.nn"].Module)


def torch_device(name: str | None) -> "torch.device":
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
    if not chosen or chosen in published:
        try:
            network = models.get_model(name, weights=weights, progress=False)
        except OSError as error:
            raise ModelLoadError(
                f"cannot download {weights.url}: {error}; put that file into "
                f"{Path(torch.hub.get_dir(), 'checkpoints')}"
            ) from None
        classes = distinct_classes(weights.meta["categories"])
    elif not Path(chosen).is_file():
        raise ModelLoadError(
            f"there is no file {chosen}; the published weights of {name} are {listed([*published])}"
        )
    elif name in ("googlenet", "inception_v3"):
        raise ModelLoadError(
            f"{chosen} does not say whether {name} was trained with transform_input; build the "
            f"network in a function, and name that as module:function@{chosen}"
        )
    else:
        state, network = _weights_in(Path(chosen)), models.get_model(name)
        # The last weight of each architecture has a number for each class.
        last, usual_bias = network.state_dict().popitem()
        bias = next((state[key] for key in state if _WRAPPERS.sub("", key) == last), usual_bias)
        if bias.shape != usual_bias.shape:
            network = models.get_model(name, num_classes=len(bias))
        network = _with_weights(network, state, chosen)
    steps = weights.transforms()
    usual = Preparation(
        (*steps.resize_size,),
        steps.interpolation.value,
        (*steps.crop_size,),
        mean=(*steps.mean,),
        std=(*steps.std,),
    )
    loaded = model_of_network(network.to(torch_device(options.device)), address, options, usual)

    def classify(inputs: InputBatch) -> object:
        logits = torch.as_tensor(loaded(inputs))
        return (logits.softmax(1) if logits.shape[1] > 1 else logits[:, 0].sigmoid()).numpy()

    return LoadedModel(classify, classes, True, "classes", loaded.preparation)


def network_with(given: object, file: str) -> "Module":
    """Load a file of weights into a network, or into what a class or function builds.

    Raises:
        ModelLoadError: that is not a network, or the weights do not fit.
    """
    network = deepcopy(given) if is_network(given) else given() if callable(given) else given
    if not is_network(network):
        raise ModelLoadError(f"{file} needs an nn.Module, not a {type(network).__name__}")
    return _with_weights(network, _weights_in(Path(file)), file)


def _weights_in(file: Path) -> Mapping[str, "torch.Tensor"]:
    """Read a ``state_dict``.  Code in the file is never run.

    Raises:
        ModelLoadError: the file has something else.
    """
    import torch

    if file.suffix == ".safetensors":
        from safetensors.torch import load_file

        return cast("Mapping[str, torch.Tensor]", load_file(file))
    if is_zipfile(file):
        with ZipFile(file) as archive:
            parts = {Path(name).name for name in archive.namelist()}
        if parts & {"constants.pkl", "archive_format", "serialized_exported_program.json"}:
            raise ModelLoadError(f"{file} has a program, not only weights: {NO_PROGRAMS}")
    try:
        state = torch.load(file, map_location="cpu", weights_only=True)
    except Exception:  # Its message would advise to run the code.
        state = None
    for key in _IN_A_CHECKPOINT:
        if isinstance(state, Mapping) and isinstance(state.get(key), Mapping):
            state = state[key]
    if not (isinstance(state, Mapping) and any(map(torch.is_tensor, state.values()))):
        raise ModelLoadError(
            f"{file} is damaged, or has other objects than weights, and loading these could run "
            "code; write it with torch.save(network.state_dict(), FILE)"
        )
    return state


def _with_weights(network: "Module", state: Mapping[str, "torch.Tensor"], file: str) -> "Module":
    """Give a network all its weights.

    Raises:
        ModelLoadError: one is missing, is left over, or has another shape.
    """
    own = {_WRAPPERS.sub("", name): name for name in network.state_dict()}
    if state.keys() != {*own.values()}:
        state = {own.get(_WRAPPERS.sub("", name), name): value for name, value in state.items()}
    try:
        network.load_state_dict(state)
    except RuntimeError as error:
        reason = " ".join(str(error).partition("\n")[2].split())[:300]
        raise ModelLoadError(
            f"{file} does not fit {type(network).__name__}: {reason}  A changed architecture is "
            f"built in a function, and named module:function@{file}"
        ) from None
    return network


def model_of_network(
    network: "Module", address: ModelAddress, options: RunOptions, usual: Preparation | None = None
) -> LoadedModel:
    """Run a network in evaluation mode; the user's own object stays as it is.

    ``usual`` says how its pictures are prepared unless the user changes that.

    Raises:
        ModelLoadError: the device or the preparation is invalid.
    """
    import torch

    first = next(network.parameters(), torch.zeros(0))
    device = first.device if options.device is None else torch_device(options.device)
    if torch.zeros(0, device=device).device != first.device:
        network = deepcopy(network).to(device)
    given = options.prepare or {}
    steps = (usual or _usual_for(network)).changed({} if callable(given) else given)
    steps = steps.changed(address.options)
    transform = given if callable(given) and not address.options else None
    convolution = next((m for m in network.modules() if isinstance(m, torch.nn.Conv2d)), None)
    used: set[str] = set()

    def prepared(value: object) -> object:
        array = _numbers_in(value)
        if array is None or array.dtype not in (np.uint8, np.uint16) or array.ndim not in (2, 3):
            used.add("inputs: as they are")
            return value if array is None else torch.tensor(array)
        if array.ndim == 3 and array.shape[0] in (1, 3) and array.shape[2] > 4:
            array = array.transpose(1, 2, 0)
        is_grey = convolution.in_channels == 1 if convolution else array.shape[2:] < (3,)
        used.add(
            f"{'grey' if is_grey else 'RGB'} pictures: {'your function' if transform else steps}"
        )
        if transform:
            return torch.as_tensor(transform(picture_of(array).convert("L" if is_grey else "RGB")))
        return torch.from_numpy(steps(array, is_grey=is_grey))

    def run(batch: object) -> object:
        modes = [(layer, layer.training) for layer in network.modules()]
        try:
            with torch.inference_mode():
                said = network.eval()(batch)
        finally:
            for layer, was_training in modes:
                layer.training = was_training
        if isinstance(said, tuple) and not hasattr(said, "logits"):
            raise ValueError("the network returns a tuple; call it in a function that picks one")
        return getattr(said, "logits", said)

    def classify(inputs: InputBatch) -> object:
        values = [*map(prepared, inputs)]
        if not all(map(torch.is_tensor, values)):
            return run(values)
        return _by_shape(cast("list[torch.Tensor]", values), run, device, first.dtype)

    return LoadedModel(classify, resizes=True, preparation=lambda: "; ".join(sorted(used)))


def _by_shape(
    tensors: "list[torch.Tensor]",
    run: Callable[[object], object],
    device: "torch.device",
    dtype: "torch.dtype",
) -> object:
    """Run a network on a batch for each shape, and return its answers in the given order."""
    import torch

    batches: dict[object, list[int]] = {}
    for position, tensor in enumerate(tensors):
        batches.setdefault(tensor.shape, []).append(position)
    answers: dict[int, object] = {}
    for positions in batches.values():
        batch = torch.stack([tensors[position] for position in positions])
        said = run(batch.to(device, dtype if batch.is_floating_point() else None))
        rows = np.asarray(without_tensors(said))
        if len(positions) == 1 and rows.shape[:1] != (1,):  # squeeze() drops the axis of the batch.
            rows = rows[None]
        is_single = rows.dtype.kind == "f" and dtype != torch.float64
        answers.update(zip(positions, rows.astype(np.float32) if is_single else rows, strict=True))
    return np.array([answers[position] for position in range(len(tensors))])


def _numbers_in(value: object) -> AnyArray | None:
    """Return an input as an array, if it is numbers or a table's row of numbers."""
    if isinstance(value, np.ndarray | np.generic):
        return np.asarray(value)
    if isinstance(value, TableRow) and all(isinstance(c, int | float) for c in value.values()):
        return np.array([*value.values()], np.float64)
    return None


def _usual_for(network: "Module") -> Preparation:
    """Return the preparation that belongs to a network of timm or torchvision, or else ToTensor."""
    with suppress(AttributeError, KeyError):
        known = network.pretrained_cfg
        side = known["input_size"][-1]
        return Preparation(
            (int(side / known["crop_pct"]),),
            known["interpolation"],
            (side,),
            mean=(*known["mean"],),
            std=(*known["std"],),
        )
    return _IMAGENET if type(network).__module__.startswith("torchvision.") else Preparation()
