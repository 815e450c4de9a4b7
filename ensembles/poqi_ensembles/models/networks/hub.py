"""Classifiers of pictures and texts from Hugging Face, which preprocess by their configuration."""

import hashlib
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence, Sized
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple, Protocol, Self, cast

import numpy as np

from poqi_common.words import listed
from poqi_ensembles.models.images.pictures import picture_of
from poqi_ensembles.models.images.shared import SharedImage
from poqi_ensembles.models.model import (
    AnswerKind,
    ImageSteps,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    RunOptions,
    distinct_classes,
)
from poqi_ensembles.models.networks.torch import torch_device
from poqi_runner.arrays import AnyArray
from poqi_runner.provenance import digest
from poqi_runner.votes import softmax

_CONFIGURATION = "config.json"

_VOCABULARIES = ("tokenizer.json", "*vocab*", "*.model")
"""Patterns for the files from which a tokenizer knows its words."""

_ADVICE = {
    "GatedRepoError": "it is gated: accept its terms on the hub, and log in with hf auth login",
    "RevisionNotFoundError": "it has no such revision",
    "RepositoryNotFoundError": "check its name; if it is private, log in with hf auth login",
    "LocalEntryNotFoundError": "the hub cannot be reached, and the model was not downloaded before",
}
"""Exception of the hub's library -> what it means for the user."""

_SHIFTED = re.compile(r"roberta|camembert|mpnet|longformer|data2vec|ibert|luke|xmod|esm|markuplm")
"""Pattern for the types of models that keep two positions for themselves."""

Encoded = Mapping[str, AnyArray]
"""The tensors that a network takes, for one input or a batch."""


class _Preprocessor(Protocol):
    """Tokenizer or image processor of transformers."""

    model_max_length: int

    def __call__(self, inputs: object, /, **options: object) -> Mapping[str, object]: ...


class HubModel(NamedTuple):
    """Model named ``hf:NAME``, ``hf:NAME@REVISION`` or ``hf:FOLDER``, before it is loaded.

    Attributes:
        folder: where its files are, or will be after the download.
    """

    name: str
    revision: str | None
    folder: Path
    configuration: Mapping[str, object]

    @classmethod
    def of(cls, model: str) -> Self:
        """Find a model's configuration.  Without a network, an earlier download is used.

        Raises:
            ModelLoadError: there is no such model.
        """
        name, revision = model.removeprefix("hf:"), None
        folder = Path(name)
        if not folder.is_dir():
            from huggingface_hub import hf_hub_download

            name, _, revision = name.partition("@")
            try:
                folder = Path(
                    hf_hub_download(name, _CONFIGURATION, revision=revision or None)
                ).parent
            except Exception as error:  # Each version of the library has other exceptions.
                raise ModelLoadError(_refusal(model, error)) from None
        return cls(name, revision or None, folder, configuration_in(folder))

    @property
    def digest(self) -> str:
        """The commit on the hub; for a folder, the SHA-256 of its files' names and hashes."""
        if self.folder != Path(self.name):
            return self.folder.name
        files = sorted(one for one in self.folder.iterdir() if one.is_file())
        return hashlib.sha256(
            json.dumps([(one.name, digest(one)) for one in files]).encode()
        ).hexdigest()

    @property
    def task(self) -> str:
        """The task of the model's pipeline.

        Raises:
            ModelLoadError: the model is not a classifier.
        """
        kinds = cast("Sequence[str]", self.configuration.get("architectures") or ["model"])
        if "ForImageClassification" in kinds[0] or self.configuration.get("num_classes"):
            return "image-classification"
        if "ForSequenceClassification" in kinds[0]:
            return "text-classification"
        raise ModelLoadError(
            f"hf:{self.name} is a {kinds[0]}, not a classifier of images or texts; call it in a "
            "function, and name that as module:function"
        )

    @property
    def has_one_output(self) -> bool:
        """True if the model gives a single number."""
        return _has_one_output(self.configuration)

    def chooses_among(self, classes: Sequence[str]) -> bool:
        """Return whether the model judges entailment, and so can choose among other ``classes``."""
        own = {name.casefold() for name in classes_in(self.configuration)}
        is_entailment = any(name.startswith("entail") for name in own)
        return is_entailment and bool(classes) and own.isdisjoint(map(str.casefold, classes))

    def check_preprocessor(self) -> None:
        """Check that the model can prepare its inputs, without loading its weights.

        Raises:
            ModelLoadError: it has no tokenizer.
        """
        if self.task == "text-classification":
            if not any(any(self.folder.glob(pattern)) for pattern in _VOCABULARIES):
                tokenizer_of(self.name, self.revision)
        elif "num_classes" not in self.configuration and not any(self.folder.glob("*processor*")):
            self._processor()

    def _processor(self) -> _Preprocessor:
        from transformers import AutoImageProcessor

        options = {"revision": self.revision, "trust_remote_code": False}
        return cast("_Preprocessor", AutoImageProcessor.from_pretrained(self.name, **options))

    def load(self, options: RunOptions) -> LoadedModel:
        """Load the model.  Code that comes with it is never run.

        Raises:
            ModelLoadError: its tokenizer, or some of its weights, are missing.
        """
        takes_pictures = self.task == "image-classification"
        import torch
        import transformers

        device = torch_device(options.device)
        preprocessor = (
            self._processor() if takes_pictures else tokenizer_of(self.name, self.revision)
        )
        builder = (
            transformers.AutoModelForImageClassification
            if takes_pictures
            else transformers.AutoModelForSequenceClassification
        )
        with _quietly():
            network, about = builder.from_pretrained(
                self.name, revision=self.revision, trust_remote_code=False, output_loading_info=True
            )
        if missing := sorted(about["missing_keys"]):
            raise ModelLoadError(
                f"hf:{self.name} lacks the weights {listed(missing)}, so it would answer at random"
            )
        network.to(device)
        texts = None if takes_pictures else TextEncoder(preprocessor, self.configuration)
        if texts and self.chooses_among(classes := options.classes):
            # The pipeline looks for the entailment here, which is often stale or missing.
            network.config.label2id = {name: at for at, name in network.config.id2label.items()}
            pipeline = transformers.pipeline(
                "zero-shot-classification", network, tokenizer=preprocessor, device=device
            )

            def choose(inputs: InputBatch) -> object:
                texts(inputs)  # It notes whether the pipeline will cut one.
                said = pipeline(texts_in(inputs), [*classes])
                scores = [dict(zip(one["labels"], one["scores"], strict=True)) for one in said]
                return np.array([[one[name] for name in classes] for one in scores])

            return model_with(texts, choose, tuple(classes), "classes")
        encode, kind = texts or PictureEncoder(preprocessor), kind_in(self.configuration)
        # A decoder finds the end of a text by this token, and without it refuses any batch.
        is_single = bool(texts) and getattr(network.config, "pad_token_id", None) is None

        def run(batch: Encoded) -> AnyArray:
            tensors = {name: torch.as_tensor(one) for name, one in batch.items()}
            with torch.inference_mode():
                logits = network(
                    **{
                        name: one.to(device, network.dtype if one.is_floating_point() else None)
                        for name, one in tensors.items()
                    }
                ).logits
            return np.asarray(logits.float().cpu())

        # A pipeline would sort the scores, and call them by names that need not differ.
        def classify(inputs: InputBatch) -> object:
            return through_head(by_shape(encode(inputs), run, is_single=is_single), kind)

        names = classes_in({"id2label": network.config.id2label})
        return model_with(encode, classify, names, kind)


def _refusal(model: str, error: Exception) -> str:
    """Say why the hub does not give a model, with its own words."""
    kinds = [kind.__name__ for kind in type(error).__mro__]
    advice = next((f"; {_ADVICE[kind]}" for kind in kinds if kind in _ADVICE), "")
    said = f"{error} {error.__cause__ or ''}" if "LocalEntryNotFoundError" in kinds else str(error)
    return (
        f"there is no folder {model.removeprefix('hf:')}, and Hugging Face does not give that "
        f"model{advice}.  The reason: {' '.join(said.split())[:600]}"
    )


def tokenizer_of(name: str | Path, revision: str | None = None) -> _Preprocessor:
    """Load a model's tokenizer.

    Raises:
        ModelLoadError: it is missing; transformers would make one to which every word is unknown.
    """
    from transformers import AutoTokenizer

    advice = "save it beside the model with tokenizer.save_pretrained"
    try:
        tokenizer = AutoTokenizer.from_pretrained(name, revision=revision, trust_remote_code=False)
    except (OSError, ValueError, TypeError) as error:
        reason = " ".join(str(error).split())[:300]
        raise ModelLoadError(f"{name} has no usable tokenizer; {advice}: {reason}") from None
    if tokenizer.vocab_size <= 2 * len(tokenizer.all_special_tokens) and not any(
        any(Path(name).glob(pattern)) for pattern in _VOCABULARIES
    ):
        raise ModelLoadError(f"{name} has no tokenizer; {advice}")
    return cast("_Preprocessor", tokenizer)


def kind_in(configuration: Mapping[str, object]) -> AnswerKind:
    """Return what a model's head gives, by its configuration."""
    problem = configuration.get("problem_type")
    if problem == "regression":
        return "numbers"
    has_tags = problem == "multi_label_classification" and not _has_one_output(configuration)
    return "multilabel" if has_tags else "classes"


def _has_one_output(configuration: Mapping[str, object]) -> bool:
    return len(cast("Sized", configuration.get("id2label") or ())) == 1


def through_head(logits: AnyArray, kind: AnswerKind) -> AnyArray:
    """Convert a model's outputs as its pipeline does; a single one has no axis of classes."""
    values = logits.astype(np.float64)
    if kind == "classes" and values.shape[1] > 1:
        values = softmax(values)
    elif kind != "numbers":
        values = np.exp(-np.logaddexp(0, -values))
    return (values if values.shape[1] > 1 else values[:, 0]).astype(np.float32)


def configuration_in(folder: Path) -> Mapping[str, object]:
    """Read the configuration of a model that ``save_pretrained`` has written.

    Raises:
        ModelLoadError: it is missing or damaged.
    """
    try:
        return {**json.loads((folder / _CONFIGURATION).read_bytes())}
    except OSError, ValueError, TypeError:
        raise ModelLoadError(
            f"{folder / _CONFIGURATION} is missing or damaged; save_pretrained writes it"
        ) from None


def classes_in(configuration: Mapping[str, object]) -> tuple[str, ...]:
    """Return the names in ``id2label`` by their numbers; none for a single output."""
    given = cast("Mapping[str, object]", configuration.get("id2label") or {})
    return distinct_classes(given[key] for key in sorted(given, key=int)) if len(given) > 1 else ()


def by_shape(
    inputs: Sequence[Encoded], run: Callable[[Encoded], AnyArray], *, is_single: bool = False
) -> AnyArray:
    """Run a network on a batch for each shape, since padding can change an answer."""
    batches: dict[object, list[int]] = {}
    for position, tensors in enumerate(inputs):
        shape = position if is_single else tuple(one.shape for one in tensors.values())
        batches.setdefault(shape, []).append(position)
    rows: dict[int, AnyArray] = {}
    for positions in batches.values():
        batch = {name: np.stack([inputs[at][name] for at in positions]) for name in inputs[0]}
        rows.update(zip(positions, run(batch), strict=True))
    return np.stack([rows[position] for position in range(len(inputs))])


def model_with(
    encoder: PictureEncoder | TextEncoder,
    function: Callable[[InputBatch], object],
    classes: tuple[str, ...],
    kind: AnswerKind,
) -> LoadedModel:
    """Describe a model whose ``function`` passes its inputs through an encoder."""
    if isinstance(encoder, TextEncoder):
        return LoadedModel(function, classes, kind=kind, preparation=encoder.description)
    return LoadedModel(function, classes, True, kind, steps_for=lambda _: encoder.steps)


class PictureEncoder:
    """Function that prepares each picture by itself, as a pipeline does."""

    def __init__(self, processor: _Preprocessor) -> None:
        def encode(pixels: object) -> Encoded:
            tensors = processor(picture_of(pixels), return_tensors="pt")
            return {name: np.asarray(one)[0] for name, one in tensors.items()}

        self.steps = ImageSteps(_describe(processor), encode)

    def __call__(self, inputs: InputBatch) -> list[Encoded]:
        """Return the tensors of each picture."""
        steps = self.steps
        encoded = [
            one.get(steps) if isinstance(one, SharedImage) else steps.apply(cast("AnyArray", one))
            for one in inputs
        ]
        return cast("list[Encoded]", encoded)


def _describe(processor: object) -> str:
    """Return a text that is equal for processors that take the same steps."""
    # A processor for timm prints the model's name too, and its transform prints rounded numbers.
    return f"{type(processor)} {getattr(processor, 'data_config', processor)!r}"


class TextEncoder:
    """Function that splits each text into tokens, and cuts off what is too long."""

    def __init__(self, tokenizer: _Preprocessor, configuration: Mapping[str, object]) -> None:
        """Limit the ``tokenizer`` to the network's positions, also for a pipeline."""
        self._tokenizer, self._has_cut = tokenizer, False
        positions = configuration.get("max_position_embeddings", configuration.get("n_positions"))
        if isinstance(positions, int) and positions > 0:
            positions -= 2 * bool(_SHIFTED.search(str(configuration.get("model_type"))))
            tokenizer.model_max_length = min(tokenizer.model_max_length, positions)

    def __call__(self, inputs: InputBatch) -> list[Encoded]:
        """Return the tensors of each text, without padding."""
        tokens = self._tokenizer(texts_in(inputs), padding=False, truncation=True)
        columns = cast("Mapping[str, list[list[int]]]", tokens)
        self._has_cut |= self._tokenizer.model_max_length in map(len, columns["input_ids"])
        return [
            {name: np.array(rows[at], np.int64) for name, rows in columns.items()}
            for at in range(len(inputs))
        ]

    def description(self) -> str:
        """Say whether texts were cut, which a pipeline for classes does only on request."""
        return f"texts: cut to {self._tokenizer.model_max_length:,} tokens" if self._has_cut else ""


def texts_in(inputs: InputBatch) -> list[str]:
    """Return the inputs if they are texts.

    Raises:
        ValueError: they are something else.
    """
    other = next((one for one in inputs if not isinstance(one, str)), "")
    if isinstance(other, dict):
        raise ValueError(
            f"the model takes texts, not records with the fields {listed([*other])}; choose one"
        )
    if not isinstance(other, str):
        raise ValueError("the model takes texts, not images, numbers or lists")
    return [*map(str, inputs)]


@contextmanager
def _quietly() -> Iterator[None]:
    """Hide the bar that transformers shows while it loads weights, which would break up ours."""
    from transformers.utils import logging

    was_shown = logging.is_progress_bar_enabled()
    logging.disable_progress_bar()
    try:
        yield
    finally:
        if was_shown:
            logging.enable_progress_bar()
