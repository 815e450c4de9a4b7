"""Models in ONNX files.

A file gets its inputs as they are, like a server; for images, the user must say how to prepare
them.  If it was exported from Hugging Face and has its configuration beside it, that says how to
prepare pictures or texts, and names the classes.
"""

import mmap
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import cast

import numpy as np

from poqi_ensembles.models.estimators.estimator import as_decided, class_text
from poqi_ensembles.models.images.preparation import ImagePreparer, Preparation, UsualSteps
from poqi_ensembles.models.images.shared import SharedImage, as_shared, image_in
from poqi_ensembles.models.inputs.tensors import (
    Feed,
    Tensor,
    TensorModel,
    TensorValues,
    features_of,
    feed_of,
)
from poqi_ensembles.models.model import (
    ImageKind,
    ImageSteps,
    InputBatch,
    Inputs,
    LoadedModel,
    ModelLoadError,
    RunOptions,
)
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.networks.hub import (
    PictureEncoder,
    TextEncoder,
    by_shape,
    classes_in,
    configuration_in,
    kind_in,
    model_with,
    through_head,
    tokenizer_of,
)
from poqi_ensembles.models.options import check_taken
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting

_TYPES = {"float16": "FP16", "float": "FP32", "double": "FP64", "string": "BYTES"}
"""Type in ONNX -> its name in :class:`.Tensor`, where they differ by more than case."""

_PICTURES, _TEXTS = "preprocessor_config.json", "tokenizer_config.json"

_PROVIDERS = {"cpu": "CPU", "cuda": "CUDA", "mps": "CoreML"}
"""Device -> the first word of its execution provider."""

_GPUS = ("CUDA", "MIGraphX", "ROCM", "Dml")
"""The same for the default.  CoreML is on every Mac and may halve the precision, so it is none."""

_LABELS = ("label", "output_label", "predicted_label", "class_labels")
"""Names that converters give to the output with a classifier's own decision."""


_LOCATION = re.compile(rb"\n\x08location\x12([\x80-\xff]?[\x00-\x7f])")
"""Pattern for the entry with which a tensor names its external file, up to the name's length."""


class _OnnxModel(TensorModel):
    """Session of ONNX Runtime."""

    def __init__(self, address: ModelAddress, device: str | None) -> None:
        import onnxruntime

        super().__init__(address)
        options = onnxruntime.SessionOptions()
        options.log_severity_level = 4  # It would print each error that it also raises.
        # Its idle threads would take the cores from the other networks, and from the images.
        options.add_session_config_entry("session.force_spinning_stop", "1")
        providers = _usual_providers() if device is None else [_provider_for(device)]
        self._session = onnxruntime.InferenceSession(address.place, options, providers)
        if device is not None and providers[0][0] not in self._session.get_providers():
            raise ModelLoadError(f"ONNX Runtime cannot start on {setting('device', device)}")
        self.inputs = [
            Tensor(
                one.name,
                _TYPES.get(kind, kind.upper()),
                tuple(size if isinstance(size, int) else -1 for size in one.shape),
            )
            for one in self._session.get_inputs()
            for kind in [one.type.removeprefix("tensor(").removesuffix(")")]
        ]
        kinds = {one.name: one.type for one in self._session.get_outputs()}
        if address.output and address.output not in kinds:
            raise ModelLoadError(
                f"{address.place} has no output {address.output}, only {', '.join(kinds)}"
            )
        # skl2onnx gives a dict from class to probability for each input, beside the labels.
        maps = [name for name, kind in kinds.items() if kind.startswith("seq(map")]
        self._outputs = [address.output] if address.output else maps or [*kinds]
        labels = [name for name in kinds if name in _LABELS and len(kinds) > 1]
        self._label = None if address.output or not labels else labels[0]

    def answer(self, feed: Feed) -> object:
        """Run the model."""
        found = self._answers(feed)
        said = found.tolist() if found.dtype == object else []
        classes = [*map(class_text, said[0])] if said and isinstance(said[0], dict) else []
        scores = np.array([[*row.values()] for row in said]) if classes else found
        if self._label and scores.ndim == 2:
            labels = self._answers(feed, run_all=partial(self._run_all, outputs=[self._label]))
            own = [*map(class_text, labels.ravel().tolist())]
            decided = as_decided(cast("AnyArray", scores), classes, own)
            if decided is not scores and {*own} <= {*(classes or own)}:
                return decided
        if classes:
            return [dict(zip(classes, row, strict=True)) for row in scores.tolist()]
        return said or found

    def _run_all(
        self, feeds: Iterable[Feed], outputs: list[str] | None = None
    ) -> Iterator[Mapping[str, TensorValues]]:
        outputs = outputs or self._outputs
        for feed in feeds:
            found = self._session.run(outputs, {one.name: values for values, one in feed})
            yield dict(zip(outputs, map(np.asarray, found), strict=True))


def _usual_providers() -> list[str]:
    """Return a GPU that ONNX Runtime has, and the processor for what that cannot run."""
    import onnxruntime

    available = onnxruntime.get_available_providers()
    gpus = [name for one in _GPUS if (name := f"{one}ExecutionProvider") in available]
    return [*gpus[:1], "CPUExecutionProvider"]


def _provider_for(device: str) -> tuple[str, dict[str, str]]:
    """Return the execution provider for a device such as ``cuda:1``, and its options.

    Raises:
        ModelLoadError: ONNX Runtime does not have it, and would use the processor without a word.
    """
    import onnxruntime

    kind, _, number = device.partition(":")
    provider = f"{_PROVIDERS.get(kind, kind)}ExecutionProvider"
    if provider not in (available := onnxruntime.get_available_providers()):
        hint = "; install onnxruntime-gpu" if kind == "cuda" else ""
        raise ModelLoadError(
            f"ONNX Runtime cannot use {setting('device', device)}, as it has only "
            f"{', '.join(available)}{hint}"
        )
    return provider, {"device_id": number} if number and kind != "cpu" else {}


def load_onnx(address: ModelAddress, options: RunOptions) -> LoadedModel:
    """Load an ONNX file."""
    network, folder = _OnnxModel(address, options.device), export_folder(Path(address.place))
    names = {one.name for one in network.inputs}
    if folder is None or names.isdisjoint({"pixel_values", "input_ids"}):
        return _without_configuration(network, address, options)
    check_taken(address, f"whose inputs follow {folder / 'config.json'}", ("#OUTPUT",))
    import transformers

    configuration, takes_pictures = configuration_in(folder), "pixel_values" in names
    if takes_pictures:
        processor = transformers.AutoImageProcessor.from_pretrained(folder, trust_remote_code=False)
    texts = None if takes_pictures else TextEncoder(tokenizer_of(folder), configuration)
    encode, kind = texts or PictureEncoder(processor), kind_in(configuration)

    def run(batch: Mapping[str, AnyArray]) -> AnyArray:
        feed = [(cast("Inputs", batch[one.name]), one) for one in network.inputs]
        return np.asarray(network.answer(feed))

    def classify(inputs: InputBatch) -> object:
        logits = by_shape(encode(inputs), run)
        is_plain = kind == "classes" and logits.shape[1:] != (1,)
        return logits if is_plain else through_head(logits, kind)

    return model_with(encode, classify, classes_in(configuration), kind)


def companions_of(file: Path) -> list[Path]:
    """Return the files that belong to an ONNX file: external weights, and its configuration."""
    companions = set()
    with (
        suppress(OSError, ValueError),
        file.open("rb") as stream,
        mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ) as data,
    ):
        for end, length in [(entry.end(), entry[1]) for entry in _LOCATION.finditer(data)]:
            size = length[0] % 128 + 128 * sum(length[1:])
            companions.add(file.parent / os.fsdecode(data[end : end + size]))
    folder = export_folder(file) or file.parent
    texts = [
        path for pattern in ("*token*", "*vocab*", "merges.txt") for path in folder.glob(pattern)
    ]
    about = [folder / _PICTURES, folder / _TEXTS]
    return [
        *companions,
        *about,
        *([folder / "config.json", *texts] if export_folder(file) else ()),
    ]


def export_folder(file: Path) -> Path | None:
    """Return the folder that says how to prepare a model's inputs; None if there is none."""
    folders = [file.parent, *([file.parent.parent] if file.parent.name == "onnx" else [])]
    return next(
        (one for one in folders if (one / _PICTURES).exists() or (one / _TEXTS).exists()), None
    )


def _without_configuration(
    network: _OnnxModel, address: ModelAddress, options: RunOptions
) -> LoadedModel:
    """Give a model its inputs as they are, or its images as the user has asked."""
    tensor = network.inputs[0]
    takes_floats = tensor.datatype.startswith("FP")
    usual = UsualSteps(Preparation(scale=None if takes_floats else 1))
    images, layout = ImagePreparer(usual, options.prepare, address.options), _Layout(tensor)

    def as_they_are(inputs: InputBatch) -> object:
        feed = feed_of(inputs, network.inputs, address)
        if image_in(inputs[0]) is None:
            return network.answer(feed)
        _check_shape(np.shape(feed[0][0]), tensor)
        answer = network.answer(feed)
        images.done.add("pixels: as they are")
        return answer

    def steps_for(kind: ImageKind) -> ImageSteps:
        return images.steps_for(kind, is_grey=layout.is_grey(kind))

    def prepare(image: SharedImage) -> AnyArray:
        steps = images.use_steps(image.kind, is_grey=layout.is_grey(image.kind))
        return layout.arrange(np.asarray(image.get(steps)))

    def prepared(inputs: InputBatch) -> object:
        if not isinstance(as_shared(inputs[0]), SharedImage):
            return as_they_are(_unshared(inputs))
        pictures = [one for one in map(as_shared, inputs) if isinstance(one, SharedImage)]
        if len(pictures) < len(inputs):
            return as_they_are(_unshared(inputs))
        arrays = [*map(prepare, pictures)]
        answers = []
        for _, alike in groupby(arrays, np.shape):
            feed = feed_of(cast("Inputs", np.stack([*alike])), network.inputs, address)
            _check_shape(np.shape(feed[0][0]), tensor)
            answers.append(cast("Iterable[object]", network.answer(feed)))
        return answers[0] if len(answers) == 1 else [row for part in answers for row in part]

    return LoadedModel(
        prepared,
        features=features_of(network.inputs, address),
        resizes=images.is_changed,
        preparation=images.description,
        is_deep=images.is_changed,
        warnings=images.warnings,
        steps_for=steps_for if images.is_changed else None,
        lacks_steps=images.lacks_steps,
        on_own_pixels=as_they_are if images.lacks_steps and not takes_floats else None,
    )


def _unshared(inputs: InputBatch) -> InputBatch:
    if not isinstance(inputs, list):
        return inputs
    return [one.pixels if isinstance(one, SharedImage) else one for one in inputs]


class _Layout:
    """The colours that a model declares for its images, and their axis."""

    def __init__(self, tensor: Tensor) -> None:
        shape = self._shape = tensor.shape[-3:]
        self._has_none = len(tensor.shape) in (2, 3) and shape[0] != 3 and shape[-1] != 3
        self._are_last = len(shape) == 3 and shape[0] not in (1, 3) and shape[2] in (1, 3)
        self._colours = 1 if self._has_none else next(iter(shape[2 * self._are_last :]), -1)

    def is_grey(self, kind: ImageKind) -> bool:
        """Return whether the model gets an image grey."""
        return self._colours == 1 if self._colours > 0 else kind.is_grey

    def arrange(self, array: AnyArray) -> AnyArray:
        """Move the colours of a prepared image to their axis."""
        if array.ndim != 3:  # The user's function has made something else.
            return array
        if self._has_none:
            return np.asarray(array[0] if len(self._shape) == 3 else array.ravel())
        return array.transpose(1, 2, 0) if self._are_last else array


def _check_shape(own: tuple[int, ...], tensor: Tensor) -> None:
    """Check that a batch of images fits a model.

    Raises:
        ValueError: it does not; how to resize and scale them cannot be guessed.
    """
    pairs = zip(tensor.shape[1:], own[1:], strict=False)
    if len(own) == len(tensor.shape) == 4 and any(size not in (-1, one) for size, one in pairs):
        sides = tensor.shape[2:] if tensor.shape[1] in (1, 3) else tensor.shape[1:3]
        resize = f"resize={sides[0]},{sides[1]}&" if min(sides) > 0 else ""
        raise ValueError(
            f"the model takes the shape {tensor.shape[1:]}, and the image has {own[1:]}; write its "
            f"steps after its name, such as ?{resize}scale=255, or put its {_PICTURES} and "
            "config.json beside it"
        )
