"""Run models on inputs, and keep their answers in files."""

import os
import re
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import redirect_stdout, suppress
from dataclasses import replace
from functools import cache as once
from functools import partial
from pathlib import Path
from typing import NamedTuple
from warnings import warn

from poqi_common.output import protect
from poqi_common.progress import TaskProgress
from poqi_common.public_calls import public_call
from poqi_common.words import listed, without_passwords
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.kinds.classes.numbering import GivenClasses, class_names
from poqi_ensembles.models.answers.true_labels import labels_of_data_set, with_truth
from poqi_ensembles.models.asking.answering import AnsweringModel, Job, ModelProgress
from poqi_ensembles.models.asking.calling import CalledModel
from poqi_ensembles.models.asking.chatting import ChatModel
from poqi_ensembles.models.asking.checks import Outlook, check_classes, module_of
from poqi_ensembles.models.asking.groups import answer_in_groups
from poqi_ensembles.models.cache.order import record_order
from poqi_ensembles.models.cache.reads import Dependencies
from poqi_ensembles.models.cache.replies import claim_replies, keep_replies
from poqi_ensembles.models.cache.weights import WeightFiles, folder_of
from poqi_ensembles.models.functions import file_of
from poqi_ensembles.models.images.preparation import Preparation
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.leaks import describe_leak
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.models.inputs.prompts import (
    filled,
    has_whole_input,
    prompt_of,
    system_prompt_of,
)
from poqi_ensembles.models.inputs.roles import InputColumns
from poqi_ensembles.models.inputs.sources import GivenInputs, read_input_set
from poqi_ensembles.models.model import (
    Features,
    GivenPreparation,
    ModelLoadError,
    RunOptions,
    are_unnamed,
)
from poqi_ensembles.models.names import (
    CACHE,
    address_of,
    file_name_for,
    form_of,
    long_name,
    short_name,
    weights_of,
)
from poqi_ensembles.models.options import unused_prompts
from poqi_ensembles.models.result import AskedModels
from poqi_ensembles.reading.doubts import Doubt, Topic, stop_at_doubts
from poqi_runner.errors import DataError, setting

type GivenModels = Iterable[object] | Mapping[str, object]
"""Models in a list, or in a dict by name: each a name, a function, a network or an estimator."""


class Announcement(NamedTuple):
    """What the user is told before any model is asked.

    Attributes:
        prompts: the name of each chat model -> its prompt for the first input, as it is sent.
        system_prompts: the name of each chat model that has a system prompt -> that.
        namesakes: the name of each model that shares its short name with another -> the model.
        kinds: the name of each model -> its kind of answers, or ""; empty once they have run.
        has_estimator: tells whether a model without a known kind is an estimator, which can give
            tags or numbers.  It may load the models.
    """

    prompts: Mapping[str, str]
    system_prompts: Mapping[str, str]
    warnings: Sequence[str]
    namesakes: Mapping[str, str]
    kinds: Mapping[str, str]
    has_estimator: Callable[[], bool] = lambda: False


@public_call()
def ask(
    models: GivenModels,
    inputs: GivenInputs,
    *,
    classes: GivenClasses = (),
    cache: str | os.PathLike[str] = CACHE,
    batch_size: int | None = None,
    label_col: str | int | None = None,
    usecols: Sequence[str | int] | None = (),
    fresh: bool = False,
    device: str | None = None,
    prepare: GivenPreparation | None = None,
    prompt: str | os.PathLike[str] = "",
    system: str | os.PathLike[str] = "",
) -> AskedModels:
    """Run models on inputs, and return their answers, on which :func:`poqi.agree` votes.

    A model is asked only about the inputs for which the cache has no answer yet; a server other
    than a chat model, or a function that opens a connection, is asked about all.  An input on which
    a model fails gets no answer, with a warning.

    Args:
        models: a list, or a dict by name.  A model is ``"module:function"``, ``"hf:NAME"``,
            ``"torchvision:NAME"``, ``"chat:NAME@ADDRESS"``, an ``.onnx`` or ``.joblib`` file, or
            the address of a server.  It can also be a function, an ``nn.Module`` or an estimator
            itself, which is run again every time.
        inputs: a folder of images or texts, whose subfolders are the true labels; a file with a
            text on each line, an array or a table; or a list, an array, a sparse matrix, a data
            frame or an Arrow table.  An estimator gets slices of these.  A ``Dataset`` or a
            ``DataLoader`` of (input, label) or of dicts is read once, in its order, and kept in
            memory; a network gets its tensors unchanged.
        classes: the names of the classes, for models that give scores or numbers without names.
        cache: the folder for the answers.
        batch_size: the number of inputs in one call.  By default the quickest is sought.
            Chat models have no batches.
        label_col: a table's column with the true labels, unless it has a name such as ``label``.
            For a data set, the key of a dict, or the position in a tuple.
        usecols: a table's columns with the inputs; by default all others, except those that
            give the true labels away.  A model always gets the columns that it was fitted on.
            For a data set, keys or positions.
        fresh: True to run the models again, and to replace what the cache has.
        device: where models of torch, Hugging Face and ONNX run, such as ``"cuda:1"``.
        prepare: how models of torch and ONNX get images: a dict with ``resize``,
            ``interpolation``, ``crop``, ``scale``, ``mean`` and ``std``; or a transform of Pillow
            images, which several threads call.  A network needs it unless the steps come with
            its weights.
        prompt: for chat models, a text with ``{input}`` or the names of columns, or its file.
        system: for chat models, the system prompt, or its file.

    Raises:
        ValueError: a model cannot work, the inputs cannot be read, or their true labels fit no
            class, or would reach a model.

    Example:
        >>> import poqi, tempfile
        >>> def longer(limit):
        ...     return lambda texts: ["long" if len(text) > limit else "short" for text in texts]
        >>> models = {f"over {limit}": longer(limit) for limit in (3, 4, 5, 9)}
        >>> with tempfile.TemporaryDirectory() as folder:
        ...     result = poqi.agree(poqi.ask(models, ["ant", "elephant"], cache=folder))
        >>> result.answers.tolist()
        ['short', 'long']
    """
    usecols = () if usecols is None else usecols
    used = list(map(str, [usecols] if isinstance(usecols, str | int) else usecols))
    names = tuple(map(text_of, class_names(classes)))
    columns = InputColumns(
        truth=None if label_col is None else str(label_col), used=used, classes=names
    )
    options = RunOptions(names, device, prepare, os.fspath(prompt), os.fspath(system))
    files = [Path(inputs)] if isinstance(inputs, str | os.PathLike) else []
    job = Job(options, Path(cache), batch_size, fresh, own_files=files)

    def read(needs: ColumnNeeds) -> InputSet:
        return read_input_set(inputs, replace(columns, needs=needs))

    def tell(news: Announcement | ModelProgress) -> None:
        for warning in news.warnings:
            warn(warning, stacklevel=5)

    return ask_in_turn(models, read, job, tell)


def ask_in_turn(
    models: GivenModels,
    read: Callable[[ColumnNeeds], InputSet],
    job: Job,
    tell: Callable[[Announcement | ModelProgress], object],
) -> AskedModels:
    """Let each model answer the inputs; ``tell`` what they will get, and what became of each.

    ``read`` gives the inputs, and is told which columns the models name.

    Raises:
        DataError: a model cannot work, its server does not answer, or a file cannot be written.
            What was answered until then is kept.
    """
    _check(job)
    named = _named(models)
    chats = {name: address_of(str(model)) for name, model in named.items() if _is_chat(model)}
    prompts = {name: prompt_of(address, job.options) for name, address in chats.items()}
    systems = {name: system_prompt_of(address, job.options) for name, address in chats.items()}
    with_caches = once(partial(_with_their_caches, named, job))

    def features_of(name: str) -> Features:
        return with_caches()[name].features()

    others = [partial(features_of, name) for name in named if name not in prompts]
    needs = ColumnNeeds([*prompts.values()], others)
    inputs = _with_named_columns(read(needs), needs)
    warnings = [*_warnings_about_inputs(inputs, needs, job), *unused_prompts(named, job.options)]
    stop_at_doubts(warnings)
    with TaskProgress("reading the inputs"):
        _ = inputs.hashes
    # A mistake in the last model must not show only after the first ones have run.
    with TaskProgress("checking the models"), redirect_stdout(sys.stderr):
        waiting = with_caches()
        for name in waiting:
            waiting[name].take(inputs)
        outlooks = {name: model.outlook() for name, model in waiting.items()}
        classes = _checked_classes(outlooks, inputs, job)
    first_prompts = _first_prompts(prompts, inputs, job.options)
    systems = {name: system for name, system in systems.items() if system}
    kinds = {name: outlook.kind for name, outlook in outlooks.items()}

    def has_estimator() -> bool:
        return any(features_of(name).is_estimator for name, kind in kinds.items() if not kind)

    tell(Announcement(first_prompts, systems, warnings, _namesakes(named), kinds, has_estimator))
    with TaskProgress("checking the models"), redirect_stdout(sys.stderr):
        for name in waiting:
            waiting[name].greet()
    done: dict[str, ModelProgress] = {}
    for progress in answer_in_groups(waiting, inputs, job):
        done[progress.name] = progress
        tell(progress)
    done = {name: done[name] for name in named}
    arrays = {name: own.arrays for name, own in done.items()}
    if inputs.label_names is not None and inputs.truth:
        truth, warning = labels_of_data_set(inputs, arrays.values(), classes)
        tell(Announcement({}, {}, [warning] if warning else [], {}, {}))
        inputs = replace(inputs, truth=truth)
        arrays = {name: with_truth(own, truth) for name, own in arrays.items()}
    files = {name: job.cache / f"{name}.npz" for name in done}
    record_order([*files.values()])
    protect(*files.values())
    return AskedModels(
        files,
        {name: own.unanswered for name, own in done.items()},
        inputs,
        classes,
        {name: own.cached for name, own in done.items()},
        {name: own.preparation for name, own in done.items() if own.preparation},
        arrays,
        first_prompts,
    )


def _is_chat(model: object) -> bool:
    return isinstance(model, str) and form_of(model) == "chat"


def _check(job: Job) -> None:
    """Check the options for all models.

    Raises:
        DataError: one is invalid.
    """
    if job.batch_size is not None and job.batch_size < 1:
        raise DataError(f"{setting('batch_size')} must be at least 1, not {job.batch_size}")
    prepare = job.options.prepare
    if not isinstance(prepare, Mapping | None) and not callable(prepare):
        raise DataError(
            f"{setting('prepare')} takes a dict such as {{'resize': 32}}, or a function"
        )
    Preparation().changed(prepare if isinstance(prepare, Mapping) else {})


def _with_named_columns(inputs: InputSet, needs: ColumnNeeds) -> InputSet:
    """Make the columns that models name a part of each input, if they stand beside the inputs."""
    is_table = isinstance(inputs.cells[0], dict | str) and inputs.lacks([*inputs.columns])
    fitted = needs.fitted(inputs.columns) if is_table else ()
    names = inputs.lacks([*needs.prompted(inputs.columns), *fitted])
    return replace(inputs, prompted=(*sorted({*names}),))


def _with_their_caches(named: Mapping[str, object], job: Job) -> dict[str, AnsweringModel]:
    environment = dict(os.environ)
    below: dict[Path, WeightFiles] = {}
    models: dict[str, AnsweringModel] = {}
    for name, model in named.items():
        keep_replies(job.cache / f"{name}.npz")
        if _is_chat(model):
            claim_replies(job.cache / f"{name}.npz", str(model), named)
    for name, model in named.items():
        if _is_chat(model):
            models[name] = ChatModel(name, str(model), job)
            continue
        module = file_of(str(model)) if module_of(model) and not weights_of(str(model)) else None
        folder = folder_of(module) if module else None
        weights = below.setdefault(folder, WeightFiles(folder, job.own_files)) if folder else None
        models[name] = CalledModel(name, model, job, Dependencies(environment), weights)
    return models


def _checked_classes(
    outlooks: Mapping[str, Outlook], inputs: InputSet, job: Job
) -> tuple[str, ...]:
    """Return the classes for the models that name none.

    Raises:
        DataError: the true labels fit no class.
    """
    classes = (*job.options.classes,)
    if all(are_unnamed(own.classes) for own in outlooks.values()):
        classes = classes or inputs.classes
    if job.has_classes:
        truth = [*inputs.truth, *filter(None, inputs.later)] if job.labels is None else job.labels
        check_classes(outlooks, truth, classes)
    return classes


def _first_prompts(
    prompts: Mapping[str, str], inputs: InputSet, options: RunOptions
) -> dict[str, str]:
    with suppress(DataError):  # A damaged file is only this input's problem.
        return {name: filled(one, inputs.row(0), options.classes) for name, one in prompts.items()}
    return {}


def _warnings_about_inputs(inputs: InputSet, needs: ColumnNeeds, job: Job) -> list[str]:
    """Say by which ways the true labels might reach a model, and which of them are closed."""
    warnings = [*inputs.warnings]
    has_truth = bool(inputs.truth or job.labels)
    if seen := [name for name in inputs.prompted if name in inputs.revealing]:
        way = "the prompt names" if (named := needs.prompted(seen)) else "a model was fitted on"
        cause = describe_leak(f"{way} {listed(named or seen)}")
        warnings.append(Doubt(cause, topic=Topic.ANSWERS) if has_truth else cause)
    first = inputs.cells[0]
    is_sent_whole = any(map(has_whole_input, needs.prompts))
    is_settled = has_truth or inputs.revealing or inputs.are_named
    if is_sent_whole and isinstance(first, dict) and "input" not in first and not is_settled:
        cause = (
            f"{{input}} has the columns {listed([*map(str, first)])}; if one has the true labels, "
            f"name it with {setting('label_col')}, or else name the columns in the prompt or with "
            f"{setting('usecols')}"
        )
        # With the classes, it is known that no column has their names.
        warnings.append(cause if job.options.classes else Doubt(cause, topic=Topic.ANSWERS))
    return warnings


def _namesakes(named: Mapping[str, object]) -> dict[str, str]:
    """Return the different models with one short name, such as a/model.onnx and b/model.onnx."""
    groups: dict[str, dict[str, str]] = {}
    for name, model in named.items():
        if isinstance(model, str):
            groups.setdefault(short_name(model), {})[name] = without_passwords(model)
    shared = (own for short, own in groups.items() if short in own and len({*own.values()}) > 1)
    return {name: model for own in shared for name, model in own.items()}


def _named(models: GivenModels) -> dict[str, object]:
    """Give each model a name that can be that of a file; ``NAME=MODEL`` brings its own.

    Raises:
        ModelLoadError: there are no models, or two have the same name.
    """
    # A forest can list its trees, and a Sequential its layers.
    is_one = hasattr(models, "predict") or (
        callable(models) and "List" not in type(models).__name__
    )
    if is_one or isinstance(models, str | os.PathLike) or not isinstance(models, Iterable):
        models = [models]
    found: dict[str, object] = {}
    pairs = models.items() if isinstance(models, Mapping) else (("", one) for one in models)
    for own, model in pairs:
        if isinstance(model, os.PathLike):
            model = os.fspath(model)
        if isinstance(model, str) and (parts := re.fullmatch(r"([\w.-]+)=(.+)", model)) and not own:
            own, model = parts.groups()
        if own != "":
            names = [str(own)]
        elif isinstance(model, str):
            names = [short_name(model), *([] if model in found.values() else [long_name(model)])]
        else:
            name = getattr(model, "__name__", type(model).__name__).strip("<>")
            names = [name, f"{name}_{len(found)}"]
        names = [*map(file_name_for, names)]
        free = [name for name in names if name.casefold() not in map(str.casefold, found)]
        if not free:
            raise ModelLoadError(
                f"two models are called {names[0]}; name one of them, as in other=MODEL"
            )
        found[free[0]] = model
    if not found:
        raise ModelLoadError("there are no models")
    return found
