"""Models in ONNX files.

A file gets its inputs as they are, like a server.  If it was exported from Hugging Face and has its
configuration beside it, that says how to prepare pictures or texts, and names the classes.
"""

import mmap
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import cast

import numpy as np

from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting
from poqi_runner.models.estimator import as_decided, class_text
from poqi_runner.models.hub import (
    classes_in,
    configuration_in,
    kind_in,
    picture_encoder,
    text_encoder,
    through_head,
    tokenizer_of,
)
from poqi_runner.models.model import InputBatch, LoadedModel, ModelLoadError
from poqi_runner.models.names import ModelAddress
from poqi_runner.models.tensors import Feed, Tensor, TensorModel, TensorValues, feed_of

_TYPES = {"float16": "FP16", "float": "FP32", "double": "FP64", "string": "BYTES"}
"""Type in ONNX -> its name in :class:`.Tensor`, where they differ by more than case."""

_PICTURES, _TEXTS = "preprocessor_config.json", "tokenizer_config.json"

_PROVIDERS = {"cpu": "CPU", "cuda": "CUDA", "mps": "CoreML"}
"""Device -> the first word of its execution provider."""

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
        providers = None if device is None else [_provider_for(device)]
        self._session = onnxruntime.InferenceSession(address.place, options, providers)
        if providers and providers[0][0] not in self._session.get_providers():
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
            labels = self._answers(feed, run=lambda part: self._run(part, [str(self._label)]))
            own = [*map(class_text, labels.ravel().tolist())]
            decided = as_decided(cast("AnyArray", scores), classes, own)
            if decided is not scores and {*own} <= {*(classes or own)}:
                return decided
        if classes:
            return [dict(zip(classes, row, strict=True)) for row in scores.tolist()]
        return said or found

    def _run(self, feed: Feed, outputs: list[str] | None = None) -> Mapping[str, TensorValues]:
        outputs = outputs or self._outputs
        found = self._session.run(outputs, {one.name: values for values, one in feed})
        return dict(zip(outputs, map(np.asarray, found), strict=True))


def _provider_for(device: str) -> tuple[str, dict[str, str]]:
    """Return the execution provider for a device such as ``cuda:1``, and its options.

    Raises:
        ModelLoadError: ONNX Runtime does not have it, and would use the processor without a word.
    """
    import onnxruntime

    kind, _, number = device.partition(":")
    provider = f"{_PROVIDERS.get(kind, kind)}ExecutionProvider"
    if provider not in (available := onnxruntime.get_available_providers()):
        raise ModelLoadError(
            f"ONNX Runtime cannot use {setting('device', device)}, as it has only "
            f"{', '.join(available)}" + "; install onnxruntime-gpu" * (kind == "cuda")
        )
    return provider, {"device_id": number} if number and kind != "cpu" else {}


def load_onnx(address: ModelAddress, device: str | None) -> LoadedModel:
    """Load an ONNX file."""
    network, folder = _OnnxModel(address, device), _export_folder(Path(address.place))
    names = {one.name for one in network.inputs}
    if folder is None or names.isdisjoint({"pixel_values", "input_ids"}):
        return LoadedModel(lambda inputs: network.answer(_as_they_are(inputs, network, address)))
    import transformers

    configuration, takes_pictures = configuration_in(folder), "pixel_values" in names
    if takes_pictures:
        processor = transformers.AutoImageProcessor.from_pretrained(folder, trust_remote_code=False)
        encode = picture_encoder(processor, "pt")
    else:
        encode = text_encoder(tokenizer_of(folder), "np", configuration)
    kind = kind_in(configuration)

    def classify(inputs: InputBatch) -> object:
        encoded = encode(inputs)
        feed = [(np.asarray(encoded[one.name]), one) for one in network.inputs]
        logits = np.asarray(network.answer(feed))
        is_plain = kind == "classes" and logits.shape[1:] != (1,)
        return logits if is_plain else through_head(logits, kind)

    return LoadedModel(classify, classes_in(configuration), takes_pictures, kind)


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
    folder = _export_folder(file) or file.parent
    texts = [
        path for pattern in ("*token*", "*vocab*", "merges.txt") for path in folder.glob(pattern)
    ]
    about = [folder / _PICTURES, folder / _TEXTS]
    return [
        *companions,
        *about,
        *([folder / "config.json", *texts] if _export_folder(file) else ()),
    ]


def _export_folder(file: Path) -> Path | None:
    """Return the folder that says how to prepare a model's inputs; None if there is none."""
    folders = [file.parent, *([file.parent.parent] if file.parent.name == "onnx" else [])]
    return next(
        (one for one in folders if (one / _PICTURES).exists() or (one / _TEXTS).exists()), None
    )


def _as_they_are(inputs: InputBatch, network: _OnnxModel, address: ModelAddress) -> Feed:
    """Arrange the inputs for a model without a configuration.

    Raises:
        ValueError: they are pictures that do not fit; how to scale them cannot be guessed.
    """
    feed = feed_of(inputs, network.inputs, address)
    (values, tensor), *_ = feed
    if values.ndim == len(tensor.shape) == 4 and values.dtype == np.uint8:
        if any(
            size not in (-1, own)
            for size, own in zip(tensor.shape[1:], values.shape[1:], strict=True)
        ):
            raise ValueError(
                f"the model takes the shape {tensor.shape[1:]}, and the picture has "
                f"{values.shape[1:]}; put its {_PICTURES} and config.json beside it, or prepare "
                "the pictures in a function"
            )
    return feed
