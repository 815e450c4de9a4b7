"""What is known before any model runs: whether each can work, and whether it has changed."""

import gc
import sys
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout, suppress
from pathlib import Path
from typing import NamedTuple

from poqi_common.words import counted, listed, without_passwords
from poqi_ensembles.models.cache.reads import Dependencies
from poqi_ensembles.models.data_sets.collation import only_input
from poqi_ensembles.models.functions import (
    FreshImport,
    file_of,
    is_plain_function,
    is_surely_missing,
    model_of_object,
    no_function,
)
from poqi_ensembles.models.images.pictures import picture_of
from poqi_ensembles.models.images.preparation import Preparation, ask_for_steps
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.prompts import filled, prompt_of
from poqi_ensembles.models.load import check_model, digest_of, load_model, naming_model
from poqi_ensembles.models.model import (
    Features,
    LoadedModel,
    ModelLoadError,
    RunOptions,
    are_unnamed,
)
from poqi_ensembles.models.names import ModelAddress, digest_of_hidden, form_of, weights_of
from poqi_ensembles.models.networks.forward import ForwardSignature
from poqi_ensembles.models.networks.hub import HubModel, classes_in, kind_in, texts_in
from poqi_ensembles.models.networks.onnx import export_folder
from poqi_ensembles.models.networks.torch import torch_device
from poqi_ensembles.reading.spelling import classes_of_labels
from poqi_runner.errors import DataError, setting
from poqi_runner.provenance import Note

_OWN_DECISION = 2
"""Version of how estimators and ONNX files answer; without it, a cache has the highest score."""

_UNPADDED = 3
"""Version of how texts are encoded; without it, an answer can depend on the rest of its batch."""


class Outlook(NamedTuple):
    """What a model will answer, as far as that is known."""

    kind: str = ""
    classes: tuple[str, ...] = ()


def module_of(model: object) -> str:
    """Return the module of ``module:function``; "" for other models."""
    is_function = isinstance(model, str) and form_of(model) == "function"
    return str(model).partition(":")[0] if is_function else ""


def identity_of(model: object, options: RunOptions) -> Note | None:
    """Describe a model, so that a change shows; return None if it cannot show.

    Raises:
        ModelLoadError: there is no such model.
    """
    if not isinstance(model, str):
        return None
    check_model(model)
    form, identity = form_of(model), Note(name=without_passwords(model))
    if hidden := digest_of_hidden(model):
        identity["request"] = hidden
    with naming_model(model):
        if form == "hf":
            hub = HubModel.of(model)
            choices = [*options.classes] if hub.chooses_among(options.classes) else []
            identity |= {"digest": hub.digest, "task": hub.task, "classes": [*choices]}
            hub.check_preprocessor()
            if hub.task == "text-classification":
                identity["rules"] = _UNPADDED
            kind = kind_in(hub.configuration)
            is_plain = kind == "classes" and not hub.has_one_output
            return identity if is_plain else identity | {"head": kind}
        if form == "chat":
            identity |= _identity_of_chat(ModelAddress.of_chat(model)[1], options)
    if form in ("onnx", "joblib"):
        is_exported = form == "onnx" and export_folder(Path(ModelAddress.of(model).place))
        identity["rules"] = _UNPADDED if is_exported else _OWN_DECISION
    if form == "onnx" and ModelAddress.of(model).options:
        identity["has_steps"] = True  # Cached answers without this mark ignore the options.
    if form in ("function", "torchvision", "onnx") and options.prepare:
        if callable(options.prepare):
            return None
        identity["prepare"] = f"{sorted(options.prepare)} {Preparation().changed(options.prepare)}"
    if module := module_of(model):
        if module == "__main__" or (file := file_of(model)) is None:
            load_model(model, options)
            return None
        if is_surely_missing(model, file):
            raise no_function(model, f"{file.name} does not have it")
    return identity | {"digest": digest_of(model, options)}


def _identity_of_chat(address: ModelAddress, options: RunOptions) -> Note:
    from poqi_ensembles.models.servers.http import pacer_for  # Only servers need tenacity.

    pacer_for(address)  # An invalid deadline is refused even if all answers are cached.
    return {"classes": [*options.classes]} if "{classes}" in prompt_of(address, options) else {}


def outlook_of(
    name: str, model: object, inputs: InputSet, options: RunOptions, paper_steps: str
) -> Outlook:
    """Check that a model can work, without asking it.  A user's module is not imported yet.

    Raises:
        ModelLoadError: it cannot.
    """
    if not isinstance(model, str):
        loaded = model_of_object(name, model, options)
        check_inputs(name, loaded, inputs, paper_steps)
        return Outlook(loaded.kind, loaded.classes)
    if module_of(model):
        has_steps = options.prepare or ModelAddress.of(model).options
        if weights_of(model) and not has_steps and inputs.has_images and not inputs.has_tensors:
            raise ModelLoadError(f"{name}: {ask_for_steps(paper_steps)}")
        return Outlook()
    if form_of(model) == "hf":
        with naming_model(model):
            hub = HubModel.of(model)
            if options.device is not None:
                torch_device(options.device)
        _check_input(model, inputs, options, takes_texts=hub.task == "text-classification")
        if hub.chooses_among(options.classes):
            return Outlook("classes", (*options.classes,))
        return Outlook(kind_in(hub.configuration), classes_in(hub.configuration))
    if form_of(model) == "chat":
        _check_input(model, inputs, options, takes_texts=True)
    with FreshImport(""):  # The modules that a pickle needs must be seen when it is loaded again.
        loaded = load_model(model, options)
    check_inputs(name, loaded, inputs, paper_steps)
    return Outlook(loaded.kind, loaded.classes)


def check_inputs(name: str, model: LoadedModel, inputs: InputSet, paper_steps: str) -> None:
    """Check that a network can take the images, or the dicts of a data set.

    Raises:
        ModelLoadError: it is unclear how to prepare them, or which of their keys it takes.
    """
    takes_own_pixels = inputs.has_tensors and (model.forward or model.on_own_pixels)
    if model.lacks_steps and inputs.has_images and not takes_own_pixels:
        raise ModelLoadError(f"{name}: {ask_for_steps(paper_steps)}")
    if (
        model.prepare_image
        and inputs.has_images
        and (model.has_own_steps or not inputs.has_tensors)
    ):
        if doubt := model.doubt_about(inputs.some_sizes()):
            raise ModelLoadError(f"{name}: {doubt}")
    if model.forward is None or inputs.loop is None or inputs.are_named:
        return
    if isinstance(first := inputs.arguments_of(0)[0], dict):
        try:
            ForwardSignature(model.forward).check_keys(list(first))
        except ValueError as error:
            raise ModelLoadError(f"{name}: {error}") from None


def features_of(
    name: str,
    model: object,
    options: RunOptions,
    dependencies: Dependencies,
    *,
    with_parameters: bool = False,
) -> Features:
    """Return the columns that a model takes, and note in ``dependencies`` what loading it reads.

    A model that cannot be loaded names none; that error comes when it is checked or asked.  A
    network with a file of weights is loaded only ``with_parameters``.
    """
    with suppress(DataError):
        if not isinstance(model, str):
            return model_of_object(name, model, options).features
        if fields := ModelAddress.of(model).fields:
            return Features(fields, is_estimator=form_of(model) in ("function", "joblib"))
        module = module_of(model)
        if module and weights_of(model):
            if not with_parameters:
                return Features(parameters=None)
        elif module and is_plain_function(model):
            return Features()
        if module or form_of(model) in ("joblib", "onnx", "server"):
            with FreshImport(module) as imported, redirect_stdout(sys.stderr):
                with imported.reads.watching():
                    features = load_model(model, options).features
                if module:  # The libraries that it imports will not be imported a second time.
                    imported.reads.loaded()
                    dependencies.add(imported.all_reads())
            imported.forget()
            if module:
                gc.collect()  # Networks often refer to themselves.
            return features
    return Features()


def _check_input(model: str, inputs: InputSet, options: RunOptions, *, takes_texts: bool) -> None:
    """Check that a model takes inputs like the first.

    Raises:
        ModelLoadError: it does not.
    """
    if not takes_texts and inputs.has_images and isinstance(inputs.cells[0], Path | bytes):
        return  # It is decoded only once, for all networks.
    value = None
    with suppress(DataError):  # A damaged file is only this input's problem.
        value = inputs.row(0) if form_of(model) == "chat" else inputs.value(0)
    if inputs.loop and form_of(model) != "chat":
        value = None if inputs.has_whole_batches else only_input(inputs.arguments_of(0))
    try:
        if value is not None and form_of(model) == "chat":
            filled(prompt_of(ModelAddress.of_chat(model)[1], options), value, options.classes)
        elif value is not None:
            _ = texts_in([value]) if takes_texts else picture_of(value)
    except ValueError as error:
        raise ModelLoadError(f"{without_passwords(model)}: {error}") from None


def check_classes(
    outlooks: Mapping[str, Outlook], truth: Sequence[str], given: Sequence[str]
) -> None:
    """Check that the answers of the models can meet each other, and the true labels.

    Raises:
        DataError: they cannot.
    """
    kinds = {own.kind: name for name, own in outlooks.items()}
    if {"texts", "classes"} <= kinds.keys() and not given:
        raise DataError(
            f"{kinds['texts']} answers in texts, and {kinds['classes']} gives classes; name these "
            f"with {setting('classes')}"
        )
    named = [own.classes for own in outlooks.values() if not are_unnamed(own.classes)]
    are_known = len(named) == len(outlooks)
    classes = [*given] or [*dict.fromkeys(name for own in named for name in own)]
    labels = [*dict.fromkeys(truth)]
    if not classes or not labels or kinds.keys() & {"numbers", "multilabel"}:
        return
    if (
        all(map(str.isdecimal, labels))
        and (given or are_known)
        and not any(map(str.isdecimal, classes))
    ):
        if (highest := max(map(int, labels))) > len(classes) and not classes_of_labels(
            labels, classes
        ):
            raise DataError(
                f"the true label {highest} fits none of the {counted(len(classes), 'class')}: "
                f"{listed(classes)}"
            )
    # Other numbers, and truth values, can stand for any classes.
    if any(
        label.lstrip("-")[:1].isdigit() or label.lower() in ("true", "false") for label in labels
    ):
        return
    if any(classes_of_labels(labels, own) for own in (classes, *named)):
        return
    foreign = [
        label
        for label in labels
        if not any(classes_of_labels([label], own) for own in [given, *named])
    ]
    if foreign and (foreign == labels or are_known):
        raise DataError(
            f"the true labels {listed(foreign)} fit none of the classes {listed(classes)}; rename "
            f"the labels, or name all classes in the models' order with {setting('classes')}"
        )
