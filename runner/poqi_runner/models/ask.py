"""Run models on inputs, one model after the other, and keep their answers in files."""

import gc
import os
import re
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from itertools import groupby
from pathlib import Path
from time import perf_counter
from typing import NamedTuple, TypeAlias, cast
from warnings import warn

import numpy as np

from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.words import without_passwords
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting
from poqi_runner.formats.coded import Coded, text_of
from poqi_runner.kinds.classes.numbering import GivenClasses, class_names
from poqi_runner.models.cache import CachedAnswers, Said, ScoreRow, best_of, rows_of
from poqi_runner.models.checks import Outlook, check_classes, identity_of, module_of, outlook_of
from poqi_runner.models.functions import FreshImport, model_of_object
from poqi_runner.models.inputs import GivenInputs, InputColumns, InputSet, read_input_set
from poqi_runner.models.load import load_model
from poqi_runner.models.model import (
    GivenPreparation,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    Part,
    Replies,
    RunOptions,
    UnansweredError,
    are_unnamed,
    failures_of_replies,
    in_halves,
    is_out_of_memory,
    reason_of,
)
from poqi_runner.models.names import CACHE, ModelAddress, form_of, short_name
from poqi_runner.models.onnx import companions_of
from poqi_runner.models.preparation import Preparation
from poqi_runner.models.reads import Dependencies, Reads
from poqi_runner.models.result import AskedModels
from poqi_runner.reading.containers import answers_of

GivenModels: TypeAlias = Iterable[object] | Mapping[str, object]
"""Models in a list, or in a dict by name: each a name, a function, a network or an estimator."""

_FIRST_BATCH, _LARGEST_BATCH, _QUICK = 8, 4096, 0.1
"""Batches begin small, and double while the model answers one within ``_QUICK`` seconds."""

_BATCH_BYTES = 1 << 28

_HOPELESS = 100
"""Number of failed inputs after which a model that has answered none is asked no further."""

_SAVE_SECONDS, _SAVE_SHARE = 2.0, 0.02
"""Answers are saved every ``_SAVE_SECONDS``, unless that takes more than a share of the time."""


class Job(NamedTuple):
    """How models are asked; see :func:`ask`.

    Attributes:
        has_classes: False if the answers are not classes as they stand, but numbers, for example.
        labels: the true labels, if they come from elsewhere than the inputs.
    """

    options: RunOptions
    cache: Path
    batch_size: int | None = None
    fresh: bool = False
    has_classes: bool = True
    labels: Sequence[str] | None = None


class ModelProgress(NamedTuple):
    """What became of one model.

    Attributes:
        cached: the number of inputs whose answers were in the cache.
        change: why the answers in the cache did not count; "" if they did, or there were none.
        preparation: how its inputs were prepared, if PoQI has done that.
        warnings: for how many inputs it has no answer and why, for example.
    """

    name: str
    arrays: Mapping[str, AnyArray]
    cached: int
    unanswered: int
    change: str
    preparation: str
    warnings: Sequence[str]


def ask(
    models: GivenModels,
    inputs: GivenInputs,
    *,
    classes: GivenClasses = (),
    cache: str | os.PathLike[str] = CACHE,
    batch_size: int | None = None,
    label_col: str | None = None,
    usecols: Sequence[str] = (),
    fresh: bool = False,
    device: str | None = None,
    prepare: GivenPreparation | None = None,
    prompt: str | os.PathLike[str] = "",
) -> AskedModels:
    """Run models on inputs, and return their answers, on which :func:`poqi.agree` votes.

    A model is asked only about the inputs for which the cache has no answer yet.  An input on which
    it fails gets no answer, with a warning.

    Args:
        models: a list, or a dict by name.  A model is ``"module:function"``, ``"hf:NAME"``,
            ``"torchvision:NAME"``, ``"chat:NAME@ADDRESS"``, an ``.onnx`` or ``.joblib`` file, or
            the address of a server.  It can also be a function, an ``nn.Module`` or an estimator
            itself, which is asked anew every time.
        inputs: a folder of pictures or texts, whose subfolders are the true labels; a file with a
            text on each line, an array or a table; or a list, an array or a data frame.
        classes: the names of the classes, for models that give scores or numbers without names.
        cache: the folder for the answers.
        batch_size: the number of inputs in one call.  By default it grows while calls are quick.
        label_col: a table's column with the true labels, unless it has a name such as ``label``.
        usecols: a table's columns with the inputs; by default all others.
        fresh: True to ask anew, and to replace what the cache has.
        device: where networks of torch, Hugging Face and ONNX run, such as ``"cuda:1"``.
        prepare: how networks of torch get pictures: a dict with ``resize``, ``interpolation``,
            ``crop``, ``scale``, ``mean`` and ``std``; or a transform of Pillow images.
        prompt: for chat models, a text with ``{input}`` in it, or a file with such a text.

    Raises:
        ValueError: a model cannot work, the inputs cannot be read, or their true labels fit no
            class.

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
    used = [usecols] if isinstance(usecols, str) else usecols
    read = read_input_set(inputs, InputColumns(truth=label_col, used=used))
    names = tuple(map(text_of, class_names(classes)))
    job = Job(RunOptions(names, device, prepare, os.fspath(prompt)), Path(cache), batch_size, fresh)

    def tell(progress: ModelProgress) -> None:
        for warning in progress.warnings:
            warn(warning, stacklevel=4)

    return ask_in_turn(models, read, job, tell)


def ask_in_turn(
    models: GivenModels, inputs: InputSet, job: Job, tell: Callable[[ModelProgress], object]
) -> AskedModels:
    """Let each model answer the inputs, and ``tell`` what became of it.

    Raises:
        DataError: a model cannot work, its server does not answer, or a file cannot be written.
            What was answered until then is kept.
    """
    if job.batch_size is not None and job.batch_size < 1:
        raise DataError(f"{setting('batch_size')} must be at least 1, not {job.batch_size}")
    named, environment, prepare = _named(models), dict(os.environ), job.options.prepare
    if not isinstance(prepare, Mapping | None) and not callable(prepare):
        raise DataError(
            f"{setting('prepare')} takes a dict such as {{'resize': 32}}, or a function"
        )
    Preparation().changed(prepare if isinstance(prepare, Mapping) else {})
    with TaskProgress("reading the inputs"):
        _ = inputs.hashes
    # A mistake in the last model must not show only after the first ones have run.
    with TaskProgress("checking the models"), redirect_stdout(sys.stderr):
        waiting = {
            name: _Asking(name, model, inputs, job, Dependencies(environment))
            for name, model in named.items()
        }
        outlooks = {name: asking.outlook() for name, asking in waiting.items()}
        classes = (*job.options.classes,)
        if all(are_unnamed(own.classes) for own in outlooks.values()):
            classes = classes or inputs.classes
        if job.has_classes:
            check_classes(outlooks, inputs.truth if job.labels is None else job.labels, classes)
        for name in waiting:
            waiting[name].greet()
    done: dict[str, ModelProgress] = {}
    for module, names in groupby(named, lambda name: module_of(named[name])):
        with FreshImport(module) if module else nullcontext() as imported:
            for name in names:
                is_pickle = isinstance(model := named[name], str) and form_of(model) == "joblib"
                with FreshImport("") if is_pickle else nullcontext(imported) as own:
                    done[name] = waiting.pop(name).run(own)
                tell(done[name])
                was_loaded = isinstance(model, str) and done[name].cached < len(inputs)
                if was_loaded and (not module or done[name].preparation):
                    gc.collect()  # Networks often refer to themselves.
        if module:
            gc.collect()
    return AskedModels(
        {name: job.cache / f"{name}.npz" for name in done},
        {name: own.unanswered for name, own in done.items()},
        inputs,
        classes,
        {name: own.cached for name, own in done.items()},
        {name: own.preparation for name, own in done.items() if own.preparation},
        {name: own.arrays for name, own in done.items()},
    )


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
            names = [
                short_name(model),
                *([] if model in found.values() else [without_passwords(model)]),
            ]
        else:
            name = getattr(model, "__name__", type(model).__name__).strip("<>")
            names = [name, f"{name}_{len(found)}"]
        names = [re.sub(r"[^\w .+@-]+", "_", name).strip(" ._")[:200] or "model" for name in names]
        free = [name for name in names if name.casefold() not in map(str.casefold, found)]
        if not free:
            raise ModelLoadError(
                f"two models are called {names[0]}; name one of them, as in other=MODEL"
            )
        found[free[0]] = model
    if not found:
        raise ModelLoadError("there are no models")
    return found


class _Asking:
    """One model while it answers the inputs."""

    def __init__(
        self, name: str, given: object, inputs: InputSet, job: Job, dependencies: Dependencies
    ) -> None:
        self._name, self._given, self._inputs, self._job = name, given, inputs, job
        self._form = form_of(given) if isinstance(given, str) else None
        self._file = CachedAnswers(
            job.cache / f"{name}.npz",
            identity_of(given, job.options),
            job.options.classes,
            dependencies,
        )
        if job.fresh:
            self._file.forget()
        self._cached = sum(content in self._file.answers for content in inputs.hashes)
        self._imported: FreshImport | None = None
        self._model: LoadedModel | None = None
        self._failures: dict[int, str] = {}
        """Position of an input -> why it has no answer."""
        self._has_memory = True
        """False if the last batch has run out of memory."""

    def outlook(self) -> Outlook:
        """Check the model if it must be asked, and say what it will answer."""
        if self._cached < len(self._inputs) or self._form == "server":
            known = outlook_of(self._name, self._given, self._inputs, self._job.options)
            if known.kind:
                return known
        named = (said.classes for said in self._file.answers.values() if isinstance(said, ScoreRow))
        kind = str(self._file.about.get("kind", ""))
        return Outlook(kind, next(named, ()) if kind else ())

    def greet(self) -> None:
        """Ask a chat model its first question, which shows a wrong address, name or key."""
        hashes, answers = self._inputs.hashes, self._file.answers
        if self._form == "chat" and self._cached < len(hashes):
            first = next(n for n, content in enumerate(hashes) if content not in answers)
            try:
                self._answer([first], answers)
            except UnansweredError as error:
                raise ModelLoadError(f"{self._name}: {error}") from None
            self._failures.clear()
            if answers:
                self._save()

    def run(self, imported: FreshImport | None) -> ModelProgress:
        """Ask about the inputs that have no answer yet, and save all answers."""
        self._imported, file = imported, self._file
        try:
            # What a model prints must not get into a report.
            with redirect_stdout(sys.stderr):
                if self._form == "server" and file.answers and not self._answers_as_before():
                    file.forget()
                    file.change, self._cached = "the server answers otherwise", 0
                self._ask_about_new_inputs(self._job.batch_size)
        except BaseException as error:
            if file.answers:
                self._save()
            if isinstance(error, UnansweredError):
                message = f"{error}; the same command continues where it stopped"
                raise ModelLoadError(message) from None
            raise
        arrays, preparation = self._save(), str(file.about.get("preparation", ""))
        missing, warnings = self._unanswered(), []
        if missing:
            first = min(self._failures or missing)
            reason = " ".join(missing[first].split())[:400]
            warnings.append(
                f"{self._name} has no answer for {len(missing):,} of {len(self._inputs):,} inputs"
                + f", such as {self._inputs.names[first]}: {reason}" * bool(reason)
            )
        if self._job.options.prepare and "pictures" not in preparation:
            warnings.append(f"{self._name} does not use {setting('prepare')}")
        return ModelProgress(
            self._name, arrays, self._cached, len(missing), file.change, preparation, warnings
        )

    def _unanswered(self) -> dict[int, str]:
        """Return the position of each input without an answer, and the reason if it is known."""
        answers, missing = self._file.answers, {}
        for position, content in enumerate(self._inputs.hashes):
            if answers.get(content) is None:
                is_empty = self._form == "chat" and content in answers
                missing[position] = self._failures.get(position, "the reply is empty" * is_empty)
        return missing

    def _ask_about_new_inputs(self, batch_size: int | None) -> None:
        answers, hashes = self._file.answers, self._inputs.hashes
        # Equal inputs are asked once.
        first = dict(zip(reversed(hashes), reversed(range(len(hashes))), strict=True))
        waiting = sorted(position for one, position in first.items() if one not in answers)
        size, done, due = batch_size or _FIRST_BATCH, 0, perf_counter() + _SAVE_SECONDS
        largest = batch_size or _LARGEST_BATCH
        with StepProgress(len(waiting), "inputs") as progress:
            while done < len(waiting) and (answers or len(self._failures) < _HOPELESS):
                progress(done, f" for {self._name}")
                began, failed = perf_counter(), len(self._failures)
                done += self._answer(waiting[done : done + size], answers)
                now = perf_counter()
                if not self._has_memory:
                    size, self._has_memory = max(size // 2, 1), True
                    largest = size
                elif now - began < _QUICK and failed == len(self._failures):
                    size = min(2 * size, largest)
                if now > due:
                    self._save()
                    due = perf_counter() + max(_SAVE_SECONDS, (perf_counter() - now) / _SAVE_SHARE)

    def _answers_as_before(self) -> bool:
        """Ask a server again about some inputs, since it has no digest that would show a change."""
        answers, hashes = self._file.answers, self._inputs.hashes
        known = [position for position, one in enumerate(hashes) if one in answers]
        again: dict[bytes, Said] = {}
        self._answer(known[:: max(1, len(known) // _FIRST_BATCH)][:_FIRST_BATCH], again)
        if known and not again:
            raise UnansweredError(next(iter(self._failures.values())))
        self._failures.clear()
        return bool(again) and all(_are_alike(said, answers[one]) for one, said in again.items())

    def _answer(self, positions: Sequence[int], answers: dict[bytes, Said]) -> int:
        """Ask about as many of these inputs as fit into memory, and return how many that were."""
        batches: dict[object, dict[int, object]] = {}
        taken = size = 0
        for position in positions:
            taken += 1
            try:
                value = self._inputs.value(position)
            except DataError as error:
                self._failures[position] = str(error)
                continue
            form = None
            if isinstance(value, np.ndarray | np.generic):
                form = None if self._loaded().resizes else (value.shape, value.dtype)
                size += value.nbytes
            batches.setdefault(form, {})[position] = value
            if size > _BATCH_BYTES:
                break
        for key, values in batches.items():
            self._answer_alike([*values], [*values.values()], answers, are_arrays=key is not None)
        return taken

    def _answer_alike(
        self,
        positions: list[int],
        values: list[object],
        answers: dict[bytes, Said],
        *,
        are_arrays: bool,
    ) -> None:
        model, hashes = self._loaded(), self._inputs.hashes

        def call(part: Part) -> dict[int, Said]:
            # Each call gets a copy, as a model may change its inputs.
            batch = np.array(values[part]) if are_arrays else [_copy(one) for one in values[part]]
            try:
                with self._watching(), failures_of_replies() as reasons:
                    said = model(cast("InputBatch", batch))
            except SystemExit as error:
                raise RuntimeError(f"the model called exit({error.code})") from None
            given = dict(zip(positions[part], _said_in(said, len(batch), model), strict=True))
            if isinstance(said, Replies):
                self._file.about["served_as"] = said.version
                failed = {positions[part][index]: why for index, why in said.failures.items()}
            else:  # A function has reworked the replies, so any gap may be a failure.
                failed = {at: reasons[0] for at in given if reasons and given[at] is None}
            self._failures |= failed
            return {position: given[position] for position in given.keys() - failed.keys()}

        for part, found in in_halves(call, len(values)):
            if not isinstance(found, Exception):
                answers.update((hashes[position], said) for position, said in found.items())
            elif part.stop - part.start == 1:
                self._failures[positions[part.start]] = reason_of(found)
            elif part.stop - part.start == len(values) and is_out_of_memory(found):
                self._has_memory = False

    def _watching(self) -> AbstractContextManager[None]:
        return self._imported.reads.watching() if self._imported else nullcontext()

    def _loaded(self) -> LoadedModel:
        if self._model is None and isinstance(self._given, str):
            with self._watching():
                self._model = load_model(self._given, self._job.options)
            if self._imported:
                self._imported.reads.loaded()
            self._note_reads()
        self._model = self._model or model_of_object(self._name, self._given, self._job.options)
        return self._model

    def _note_reads(self) -> None:
        reads = self._imported.all_reads() if self._imported else Reads()
        if self._form == "onnx":
            for file in companions_of(Path(ModelAddress.of(str(self._given)).place)):
                reads.add_file(file)
        self._file.dependencies.add(reads)

    def _save(self) -> Mapping[str, AnyArray]:
        about = self._file.about
        if self._model is not None:
            self._note_reads()
            about["kind"] = self._model.kind
            about["preparation"] = self._model.preparation() or about.get("preparation", "")
        about["classes"] = [*self._job.options.classes]
        if self._form is None:
            about["name"] = f"a {type(self._given).__name__} in Python"
        return self._file.save(self._inputs)


def _copy(value: object) -> object:
    return type(value)(value) if isinstance(value, dict | list) else value


def _are_alike(one: Said, other: Said) -> bool:
    """Return whether two answers differ at most as the results of two runs on a GPU do."""
    if isinstance(one, ScoreRow) and isinstance(other, ScoreRow):
        is_same_form = (one.classes, one.scores.shape) == (other.classes, other.scores.shape)
        return is_same_form and np.allclose(one.scores, other.scores, 1e-3, 1e-5, equal_nan=True)
    if isinstance(one, float) and isinstance(other, float):
        return bool(np.isclose(one, other, 1e-3, 1e-5))
    return not isinstance(one, ScoreRow) and not isinstance(other, ScoreRow) and one == other


def _said_in(answer: object, count: int, model: LoadedModel) -> list[Said]:
    """Split what a model returns for ``count`` inputs.

    Raises:
        ValueError: the model has not given a valid answer for each input.
    """
    if isinstance(answer, Replies) and len(answer) == count:
        return [*answer]
    found, classes = answers_of("the model", answer), model.classes
    shape, are_votes = found.array.shape, isinstance(found.values, Coded)
    if found.problem:
        raise ValueError(f"the model {found.problem}")
    if shape[0] != count or 0 in shape or (are_votes and shape[1:]):
        raise ValueError(
            f"the model gave an array of shape {shape} for {count} inputs; it must be "
            "(inputs, classes), or a label for each input"
        )
    if isinstance(found.values, Coded):
        values = [
            one if isinstance(one, int | float | None) else text_of(one)
            for one in found.values.values
        ]
        return [values[code] for code in found.array.tolist()]
    if classes and shape[1:] != (len(classes),):
        raise ValueError(f"the model has {len(classes)} classes, but gave the shape {shape}")
    # A copy, since a model can fill the same array again.
    rows = rows_of(found.array.copy(), classes or tuple(map(text_of, found.classes)))
    return rows if found.complete else [*map(best_of, rows)]
