"""One model while it answers the inputs: its batches, its failures, and what it has cached."""

import sys
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, redirect_stdout, suppress
from heapq import nsmallest
from itertools import islice
from pathlib import Path
from time import perf_counter
from typing import NamedTuple, cast

import numpy as np

from poqi_common.progress import StepProgress
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError
from poqi_runner.formats.coded import Coded, text_of
from poqi_runner.models.authors import rival_of
from poqi_runner.models.cache import CachedAnswers, Said, ScoreRow, best_of, rows_of
from poqi_runner.models.checks import Outlook, features_of, identity_of, outlook_of
from poqi_runner.models.estimator import class_text
from poqi_runner.models.functions import FreshImport, model_of_object
from poqi_runner.models.inputs import InputSet
from poqi_runner.models.load import load_model
from poqi_runner.models.model import (
    Author,
    Features,
    Heard,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    Part,
    Replies,
    RunOptions,
    UnansweredError,
    in_halves,
    is_out_of_memory,
    listening,
    reason_of,
)
from poqi_runner.models.names import ModelAddress, address_of, form_of
from poqi_runner.models.onnx import companions_of
from poqi_runner.models.options import unused_options
from poqi_runner.models.outages import FailureStreak, control_inputs, spread
from poqi_runner.models.pacing import UnsentError
from poqi_runner.models.preparation import EIGHT_BITS
from poqi_runner.models.prompts import prompt_of
from poqi_runner.models.reads import Dependencies, Reads
from poqi_runner.models.replies import CachedReplies, keep_replies
from poqi_runner.models.weights import WeightFiles, has_compiled_loader
from poqi_runner.reading.containers import answers_of

_FIRST_BATCH, _LARGEST_BATCH, _QUICK = 8, 4096, 0.1
"""Batches begin small, and double while the model answers one within ``_QUICK`` seconds."""

_BATCH_BYTES = 1 << 28

_CHECKED = 8
"""Number of cached inputs that a model answers again, if it may have changed."""

_HOPELESS = 100
"""Number of failed inputs after which a model that has answered none is asked no further."""

_SAVE_SECONDS, _SAVE_SHARE = 2.0, 0.02
"""Answers are saved every ``_SAVE_SECONDS``, unless that takes more than a share of the time."""


class Job(NamedTuple):
    """How models are asked; see :func:`ask`.

    Attributes:
        has_classes: False if the answers are not classes as they stand, but numbers, for example.
        labels: the true labels, if they come from elsewhere than the inputs.
        own_files: what the run reads or writes itself, such as the inputs; none of it is weights.
    """

    options: RunOptions
    cache: Path
    batch_size: int | None = None
    fresh: bool = False
    has_classes: bool = True
    labels: Sequence[str] | None = None
    own_files: Sequence[Path] = ()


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
    was_loaded: bool


class AnsweringModel:
    """One model while it answers the inputs."""

    def __init__(
        self,
        name: str,
        given: object,
        job: Job,
        dependencies: Dependencies,
        weights: WeightFiles | None,
    ) -> None:
        """Read the model's cache; ``weights`` are those below the folder of its module."""
        self._name, self._given, self._job = name, given, job
        self._form = form_of(given) if isinstance(given, str) else None
        path, identity = job.cache / f"{name}.npz", identity_of(given, job.options)
        keep_replies(path)
        self._file: CachedAnswers
        if self._form == "chat" and identity:
            prompt = prompt_of(address_of(str(given)), job.options)
            self._file = CachedReplies(path, identity, prompt, job.options.classes)
        else:
            self._file = CachedAnswers(path, identity, job.options.classes, dependencies)
        if job.fresh:
            self._file.forget()
        self._inputs = InputSet([], [])
        self._keys: Sequence[bytes] = ()
        """For each input, the key of its answer in the cache."""
        self._cached = 0
        self._imported: FreshImport | None = None
        self._model: LoadedModel | None = None
        self._features: Features | None = None
        self._failures: dict[int, str] = {}
        """Position of an input -> why it has no answer."""
        self._streak = FailureStreak()
        self._is_testing_server = False
        self._has_memory = True
        """False if the last batch has run out of memory."""
        self._weights = weights
        self._may_have_changed = self._has_doubts()
        self._warnings: set[str] = set()
        self._own_replies = 0
        """Number of this run's replies from the model that has given the cached ones."""
        self._foreign_replies: list[str] = []
        """For each reply from another model since the last of these, who has given it."""
        self._last_author = Author("", "")

    def features(self) -> Features:
        """Return the columns that the model takes.  It is loaded if nothing else tells them."""
        if self._features is None:
            saved = self._file.about.get("features")
            if isinstance(saved, dict) and not self._may_have_changed:
                names = cast("list[str]", saved["names"])
                self._features = Features((*names,), cast("int", saved["width"]))
            else:
                self._features = features_of(
                    self._name, self._given, self._job.options, self._file.dependencies
                )
        return self._features

    def take(self, inputs: InputSet) -> None:
        """Receive the inputs; this comes before all other steps but :meth:`features`."""
        self._inputs, self._keys = inputs, self._file.keys_for(inputs)
        self._count_cached()

    def _count_cached(self) -> None:
        self._cached = sum(key in self._file.answers for key in self._keys)

    def _has_doubts(self) -> bool:
        """Return whether the cached answers can be stale, although their files are the same."""
        about, files = self._file.about, self._file.dependencies.files
        # The weights are listed now, so that those that change during the run count next time.
        weights = self._weights.digest(files) if self._weights else None
        if weights is not None and (not weights or about.get("weights", weights) != weights):
            return True
        is_old = self._file.has_old_preparation
        return is_old or self._form == "server" or has_compiled_loader(files)

    def outlook(self) -> Outlook:
        """Check the model if it must be asked, and say what it will answer."""
        if self._cached < len(self._inputs) or self._form == "server":
            known = outlook_of(self._name, self._given, self._inputs, self._job.options)
            if known.kind:
                return known
        if self._may_have_changed:
            return Outlook()
        named = (said.classes for said in self._file.answers.values() if isinstance(said, ScoreRow))
        kind = str(self._file.about.get("kind", ""))
        return Outlook(kind, next(named, ()) if kind else ())

    def greet(self) -> None:
        """Ask a chat model its first question, which shows a wrong address, name or key."""
        answers = self._file.answers
        if self._form == "chat" and self._cached < len(self._keys):
            first = next(n for n, key in enumerate(self._keys) if key not in answers)
            try:
                self._answer([first], answers)
                self._is_given_up()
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
                self._bring_up_to_date()
        except BaseException as error:
            if file.answers and not self._may_have_changed:
                self._save()
            if isinstance(error, UnansweredError):
                message = f"{error}; the same command continues where it stopped"
                raise ModelLoadError(message) from None
            raise
        arrays = self._save()
        preparation = str(file.about.get("preparation", ""))
        missing = self._unanswered()
        warnings = self._warnings_about(missing, preparation)
        return ModelProgress(
            self._name,
            arrays,
            self._cached,
            len(missing),
            file.change,
            preparation,
            warnings,
            self._model is not None,
        )

    def _bring_up_to_date(self) -> None:
        if self._may_have_changed and self._file.answers and not self._answers_as_before():
            who = "the server" if self._form == "server" else "it"
            self._file.forget()
            self._begin_again(f"{who} answers otherwise" if self._cached else "")
        self._may_have_changed = False
        if not self._ask_about_new_inputs(self._job.batch_size):
            self._file.switch_to(self._last_author)
            self._begin_again(self._foreign_replies[0])
            self._ask_about_new_inputs(self._job.batch_size)

    def _begin_again(self, reason: str) -> None:
        self._file.change = reason
        self._own_replies = 0
        self._count_cached()
        self._failures.clear()
        self._foreign_replies.clear()

    def _warnings_about(self, missing: Mapping[int, str], preparation: str) -> list[str]:
        name, inputs = self._name, self._inputs
        warnings = []
        if missing:
            first = min(self._failures.keys() & missing.keys() or missing)
            reason = " ".join(missing[first].split())[:400]
            example = f", such as {inputs.names[first]}: {reason}" if reason else ""
            warnings.append(
                f"{name} has no answer for {len(missing):,} of {len(inputs):,} inputs{example}"
            )
        saved = cast("list[str]", self._file.about.get("warnings", []))
        warnings += [f"{name}: {warning}" for warning in saved]
        warnings += unused_options(name, self._given, self._job.options, preparation, inputs)
        return warnings

    def _unanswered(self) -> dict[int, str]:
        """Return the position of each input without an answer, and the reason if it is known."""
        answers, missing = self._file.answers, {}
        for position, key in enumerate(self._keys):
            if answers.get(key) is None:
                is_empty = self._form == "chat" and key in answers
                reason = "the reply is empty" if is_empty else ""
                missing[position] = self._failures.get(position, reason)
        return missing

    def _ask_about_new_inputs(self, batch_size: int | None) -> bool:
        """Ask in batches; return False if another model than that of the cache now answers."""
        answers, keys = self._file.answers, self._keys
        # Equal inputs are asked once.
        first = dict(zip(reversed(keys), reversed(range(len(keys))), strict=True))
        waiting = sorted(position for one, position in first.items() if one not in answers)
        size, done, due = batch_size or _FIRST_BATCH, 0, perf_counter() + _SAVE_SECONDS
        largest = batch_size or _LARGEST_BATCH
        total = len(waiting)
        with StepProgress(total, "inputs") as progress:
            while done < len(waiting) and (answers or len(self._failures) < _HOPELESS):
                progress(done - len(waiting) + total, f" for {self._name}")
                began, failed = perf_counter(), len(self._failures)
                part = waiting[done : done + size]
                taken = part[: self._answer(part, answers)]
                done += len(taken)
                if self._form == "chat":  # Requests are held back after others have failed.
                    waiting += filter(self._is_unasked, taken)
                if self._is_given_up():
                    break
                if self._foreign_replies and self._is_replaced():
                    return False
                now = perf_counter()
                if not self._has_memory:
                    size, self._has_memory = max(size // 2, 1), True
                    largest = size
                elif now - began < _QUICK and failed == len(self._failures):
                    size = min(2 * size, largest)
                if now > due:
                    self._save()
                    due = perf_counter() + max(_SAVE_SECONDS, (perf_counter() - now) / _SAVE_SHARE)
        return True

    def _is_unasked(self, position: int) -> bool:
        return self._keys[position] not in self._file.answers and position not in self._failures

    def _is_given_up(self) -> bool:
        """Test a chat server that keeps failing, and return whether it refuses every input.

        Raises:
            UnansweredError: it is down, or stays busy.
        """
        if not self._streak.is_suspicious:
            return False
        error = self._streak.errors[0]
        if self._answers_others(error):
            self._streak.excuse()
            return False
        if isinstance(error, UnansweredError):
            raise error
        return True

    def _answers_others(self, error: ValueError, failed: int | None = None) -> bool:
        """Return whether the server replies to other inputs than those with this ``error``."""
        answers, keys = self._file.answers, self._keys
        unasked = [at for at in spread(len(keys)) if at != failed and self._is_unasked(at)]
        answered = [*islice((at for at, key in enumerate(keys) if key in answers), 1)]
        self._is_testing_server = True
        try:
            for position in control_inputs(error, unasked, answered, self._size_of):
                found: dict[bytes, Said] = {}
                with suppress(UnansweredError):
                    self._answer([position], found)
                for key, said in found.items():
                    answers.setdefault(key, said)
                if found or (self._form == "chat" and not self._streak.errors):
                    return True
        finally:
            self._is_testing_server = False
        return False

    def _size_of(self, position: int) -> int:
        with suppress(DataError):
            return len(str(self._input(position))) if self._form == "chat" else 0
        return sys.maxsize

    def _is_replaced(self) -> bool:
        """Return whether only another model answers, which has given no cached answer.

        Raises:
            ModelLoadError: it has taken over during this run.
        """
        if not self._own_replies:
            # One reply can come from a gateway's fallback, and must not cost all paid answers.
            self._answer(self._checked_inputs(), {})
            return not self._own_replies
        if len(self._foreign_replies) >= _CHECKED:
            raise ModelLoadError(
                f"{self._name}: {self._foreign_replies[0]} since the middle of the run; the same "
                "command continues if the first is back, and otherwise begins again"
            )
        return False

    def _checked_inputs(self) -> list[int]:
        """Choose some cached inputs, with as many different answers as there are."""
        answers = self._file.answers
        positions = {key: position for position, key in enumerate(self._keys) if key in answers}
        # The order of the hashes is as good as a random one.
        drawn = nsmallest(_CHECKED**3, positions)
        different = {best_of(answers[one]): one for one in drawn}
        return [positions[one] for one in dict.fromkeys([*different.values(), *drawn])][:_CHECKED]

    def _answers_as_before(self) -> bool:
        """Ask again about some inputs, as no digest shows whether the model has changed."""
        answers, checked = self._file.answers, self._checked_inputs()
        again: dict[bytes, Said] = {}
        self._answer(checked, again)
        if checked and not again and self._form == "server" and not self._foreign_replies:
            raise UnansweredError(next(iter(self._failures.values())))
        self._failures.clear()
        return bool(again) and all(_are_alike(said, answers[one]) for one, said in again.items())

    def _answer(self, positions: Sequence[int], answers: dict[bytes, Said]) -> int:
        """Ask about as many of these inputs as fit into memory, and return how many that were."""
        batches: dict[object, dict[int, object]] = {}
        taken = size = 0
        if positions:
            self._loaded()  # A model that cannot be loaded is not the failure of one input.
        for position in positions:
            taken += 1
            if self._keys[position] in answers:  # It has tested the server in the meantime.
                continue
            try:
                value = self._input(position)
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

    def _input(self, position: int) -> object:
        """Return an input as this model takes it.

        Raises:
            DataError: its file cannot be read.
        """
        if self._form == "chat":
            return self._inputs.row(position)
        model = self._loaded()
        if beside := self._inputs.lacks(self._features.names if self._features else ()):
            return self._inputs.record(position, beside)
        value = self._inputs.value(position, is_deep=model.is_deep)
        is_deep = isinstance(value, np.ndarray) and value.dtype == np.uint16
        if is_deep and model.resizes and not model.is_deep:
            self._warnings.add(EIGHT_BITS)
        return value

    def _answer_alike(
        self,
        positions: list[int],
        values: list[object],
        answers: dict[bytes, Said],
        *,
        are_arrays: bool,
    ) -> None:
        model, keys = self._loaded(), self._keys

        def call(part: Part) -> dict[int, Said]:
            # Each call gets a copy, as a model may change its inputs.
            batch = np.array(values[part]) if are_arrays else [_copy(one) for one in values[part]]
            try:
                with self._watching(), listening() as heard:
                    said = model(cast("InputBatch", batch))
            except SystemExit as error:
                raise RuntimeError(f"the model called exit({error.code})") from None
            except UnansweredError as error:
                alone = positions[part.start] if len(batch) == 1 else None
                if self._is_testing_server or not self._answers_others(error, alone):
                    raise
                raise DataError(error) from None  # The fault is in one of these inputs.
            given = dict(zip(positions[part], _said_in(said, len(batch), model), strict=True))
            failed = self._failures_in(said, given, heard)
            self._failures |= {position: why for position, why in failed.items() if why}
            return {position: given[position] for position in given.keys() - failed.keys()}

        for part, found in in_halves(call, len(values)):
            if not isinstance(found, Exception):
                answers.update((keys[position], said) for position, said in found.items())
            elif part.stop - part.start == 1:
                self._failures[positions[part.start]] = reason_of(found)
            elif part.stop - part.start == len(values) and is_out_of_memory(found):
                self._has_memory = False

    def _failures_in(self, said: object, given: Mapping[int, Said], heard: Heard) -> dict[int, str]:
        """Return the inputs of a call that have no answer of this model, and why; "" if unsent."""
        positions = [*given]
        if isinstance(said, Replies):
            foreign = [*map(self._why_foreign, said.authors)]
            if said.version and not any(foreign):
                self._file.about["served_as"] = said.version
            if self._form == "chat":
                self._streak.note(said.errors.values(), len(said))
            failed = {
                positions[index]: "" if isinstance(error, UnsentError) else str(error)
                for index, error in said.errors.items()
            }
            return failed | {at: why for at, why in zip(positions, foreign, strict=True) if why}
        # A function has reworked the replies, so it is unknown which input had which.
        if foreign := [*filter(None, map(self._why_foreign, sorted(heard.authors)))]:
            return dict.fromkeys(positions, foreign[0])
        return {at: heard.failures[0] for at in positions if heard.failures and given[at] is None}

    def _why_foreign(self, author: Author) -> str:
        """Count a reply, and say why it is not this voter's; "" if it is."""
        if rival := rival_of(author, self._file.about):
            self._last_author = author
            self._foreign_replies.append(f"{author.answered} answers in place of {rival}")
            return self._foreign_replies[-1]
        if author.answered:
            self._own_replies += 1
            self._foreign_replies.clear()
        return ""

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
            earlier = cast("list[str]", about.get("warnings", []))
            if warnings := {*earlier, *self._warnings, *self._model.warnings()}:
                about["warnings"] = [*sorted(warnings)]
        if self._weights:
            written = self._imported.reads.written if self._imported else ()
            about["weights"] = self._weights.digest(self._file.dependencies.files, written)
        if self._features is not None:
            about["features"] = {"names": [*self._features.names], "width": self._features.width}
        about["classes"] = [*self._job.options.classes]
        if self._form is None:
            about["name"] = f"a {type(self._given).__name__} in Python"
        return self._file.save(self._inputs)


def _copy(value: object) -> object:
    return type(value)(value) if isinstance(value, dict | list) else value


def _are_alike(new: Said, cached: Said) -> bool:
    """Return whether two answers differ at most as the results of two runs on a GPU do."""
    if isinstance(cached, ScoreRow):
        if not isinstance(new, ScoreRow):
            return False
        is_same_form = (new.classes, new.scores.shape) == (cached.classes, cached.scores.shape)
        return is_same_form and np.allclose(new.scores, cached.scores, 1e-3, 1e-5, equal_nan=True)
    if isinstance(new, float) and isinstance(cached, float) and not new.is_integer():
        return bool(np.isclose(new, cached, 1e-3, 1e-5))
    # A file with answers of several forms has kept only their labels, as texts.
    label = best_of(new)
    label = None if label == "" or label != label else label
    return label == cached or class_text(label) == cached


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
