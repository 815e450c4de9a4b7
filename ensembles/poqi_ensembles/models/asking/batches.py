"""Call a loaded model on batches, so that an input on which it fails costs no other its answer."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import partial
from time import perf_counter
from typing import cast

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.models.asking.batch_size import BatchSize
from poqi_ensembles.models.asking.forms import InputForms, takes_forms
from poqi_ensembles.models.asking.outages import control_inputs
from poqi_ensembles.models.asking.pending import PendingInputs
from poqi_ensembles.models.cache.authors import AuthorCount
from poqi_ensembles.models.cache.outputs import Said, best_of, rows_of
from poqi_ensembles.models.data_sets.collation import BatchRow, WholeBatch
from poqi_ensembles.models.images.preparation import EIGHT_BITS
from poqi_ensembles.models.images.shared import SharedImage
from poqi_ensembles.models.model import (
    Features,
    Heard,
    InputBatch,
    LoadedModel,
    Part,
    Replies,
    UnansweredError,
    in_halves,
    is_out_of_memory,
    listening,
    reason_of,
)
from poqi_ensembles.reading.containers import answers_of
from poqi_runner.errors import DataError

_BATCH_BYTES = 1 << 28


class Batches:
    """Caller of one model.

    Attributes:
        forms: the forms in which it can get items; None if there is only the usual one.
        lacks_memory: True if it has run out of memory on a single input of the last batch.
        warnings: what the user should know about how the model has got its inputs.
    """

    def __init__(
        self,
        model: LoadedModel,
        features: Features,
        pending: PendingInputs,
        authors: AuthorCount,
        size: int | None,
        watching: Callable[[], AbstractContextManager[None]],
    ) -> None:
        """Prepare batches of this ``size``, or of a growing one; each call is in ``watching``."""
        self._model, self._pending, self._authors = model, pending, authors
        self._call = model.function
        self._beside = pending.inputs.lacks(features.names)
        self._takes_positions = False
        if model.on_rows and (rows := pending.inputs.rows(self._beside)):
            self._call = cast("Callable[[InputBatch], object]", model.on_rows(rows))
            self._takes_positions = True
        is_loop = takes_forms(model, pending.inputs) and not (self._takes_positions or self._beside)
        self.forms = InputForms(model, pending.inputs) if is_loop else None
        # An estimator's rows are small and quick.
        self._size = BatchSize(size, step=8 if self._takes_positions else 2)
        self._watching = watching
        self._has_memory = True
        """False if the last batch has run out of memory."""
        self.lacks_memory = self._is_testing_server = False
        self.warnings: set[str] = set()

    @property
    def shares_images(self) -> bool:
        """True if the model can get its inputs as :class:`.SharedImage`, and prepares these."""
        model, inputs = self._model, self._pending.inputs
        is_prepared = model.has_own_steps or model.forward is None or not inputs.has_tensors
        return bool(model.steps_for and is_prepared and inputs.has_bare_images and not self._beside)

    def answer_next(
        self, waiting: Sequence[int], first: int, take: Callable[[Sequence[int]], Sequence[object]]
    ) -> int:
        """Answer a batch of the ``waiting`` inputs from the ``first`` on, and return its size.

        If the model shares its images, ``take`` gives them; see :meth:`.ImageSupply.take`.
        """
        pending, size = self._pending, self._size.next
        positions = waiting[first : first + size]
        images = take(positions) if self.shares_images else ()
        began, failed, self.lacks_memory = perf_counter(), len(pending.failures), False
        taken = self.answer(positions[: len(images) or None], pending.answers, images)
        is_full = taken == size or first + taken < len(waiting)
        if not self._has_memory:
            self._size.halve()
            self._has_memory = True
        elif is_full and failed == len(pending.failures):
            self._size.note(taken, perf_counter() - began)
        return taken

    def answer(
        self, positions: Sequence[int], answers: dict[bytes, Said], images: Sequence[object] = ()
    ) -> int:
        """Ask about as many of these inputs as fit into memory, and return how many that were.

        They are read here, unless they come as ``images``.

        Raises:
            UnansweredError: the model's server is down, or stays busy.
        """
        if self._takes_positions:
            self._answer_alike([*positions], [*positions], answers, are_arrays=False)
            return len(positions)
        inputs = self._pending.inputs
        if isinstance(inputs.cells[0], BatchRow):
            for position in positions:
                is_open = self._pending.keys[position] not in answers
                if is_open and position not in self._pending.failures:
                    self._answer_whole(cast("BatchRow", inputs.cells[position]).batch, answers)
            return len(positions)
        batches: dict[tuple[object, object], dict[int, object]] = {}
        taken = size = 0
        for position in positions:
            taken += 1
            if self._pending.keys[position] in answers:  # It has tested the server meanwhile.
                continue
            try:
                value = self._checked(images[taken - 1] if images else self._input(position))
            except DataError as error:
                self._pending.failures[position] = str(error)
                continue
            form = None
            if isinstance(value, np.ndarray | np.generic):
                form = None if self._model.resizes else (value.shape, value.dtype)
                size += value.nbytes
            loop_form = self.forms.describe_shape(position) if self.forms else None
            batches.setdefault((form, loop_form), {})[position] = value
            if size > _BATCH_BYTES and not images:
                break
        for (shape, _), values in batches.items():
            self._answer_alike([*values], [*values.values()], answers, are_arrays=shape is not None)
        return taken

    def _input(self, position: int) -> object:
        """Return an input as this model takes it.

        Raises:
            DataError: its file cannot be read.
        """
        model, inputs = self._model, self._pending.inputs
        if self._beside:
            return inputs.record(position, self._beside)
        return inputs.value(position, is_deep=model.is_deep, is_rgb=model.resizes)

    def _checked(self, value: object) -> object:
        """Return an input; raise it if it is the error of another thread."""
        if isinstance(value, BaseException):
            raise value.with_traceback(None)
        if self._model.resizes and not self._model.is_deep:
            pixels = value.pixels if isinstance(value, SharedImage) else value
            if isinstance(pixels, np.ndarray) and pixels.dtype == np.uint16:
                self.warnings.add(EIGHT_BITS)
        return value

    def _answer_alike(
        self,
        positions: list[int],
        values: list[object],
        answers: dict[bytes, Said],
        *,
        are_arrays: bool,
    ) -> None:
        pending = self._pending

        def batch_of(part: Part) -> InputBatch:
            # Each call gets a copy, as a model may change its inputs.
            if are_arrays:
                return np.array(values[part])
            return values[part] if self._takes_positions else [*map(_copy, values[part])]

        def call(part: Part) -> dict[int, Said]:
            return self._said_about(positions[part], partial(batch_of, part))

        for part, found in in_halves(call, len(values)):
            if not isinstance(found, Exception):
                answers.update(
                    zip(map(pending.keys.__getitem__, found), found.values(), strict=True)
                )
            elif part.stop - part.start == 1:
                pending.failures[positions[part.start]] = reason_of(found)
                self.lacks_memory |= is_out_of_memory(found)
            elif part.stop - part.start == len(values) and is_out_of_memory(found):
                self._has_memory = False

    def _answer_whole(self, batch: WholeBatch, answers: dict[bytes, Said]) -> None:
        """Ask about all inputs of a batch, which cannot be halved."""
        positions = [*range(batch.start, batch.start + batch.size)]
        usual = cast("Callable[[], InputBatch]", batch.without_torch)
        for _, found in in_halves(lambda _: self._said_about(positions, usual), 1):
            if isinstance(found, Exception):
                self._pending.failures |= dict.fromkeys(positions, reason_of(found))
            else:
                answers.update({self._pending.keys[at]: said for at, said in found.items()})

    def _said_about(self, positions: list[int], usual: Callable[[], InputBatch]) -> dict[int, Said]:
        """Call the model once, and return the answers that count; ``usual`` gives the inputs."""

        def checked(said: object) -> tuple[object, list[Said]]:
            return said, _said_in(said, len(positions), self._model)

        def checked_rows(said: object) -> tuple[object, list[Said]]:
            # A network's squeeze() drops the axis of a batch of one.
            is_row = isinstance(said, np.ndarray) and said.shape[:1] != (1,) and said.ndim < 2
            is_network = self._model.forward is not None
            return checked(
                np.array([said]) if is_row and is_network and not positions[1:] else said
            )

        try:
            with self._watching(), listening() as heard:
                if self.forms is None:
                    said, rows = checked(self._call(usual()))
                else:
                    request = self.forms.request(positions, usual)
                    said, rows = self.forms.answer(request, checked_rows)
        except SystemExit as error:
            raise RuntimeError(f"the model called exit({error.code})") from None
        except UnansweredError as error:
            alone = None if positions[1:] else positions[0]
            if self._is_testing_server or not self._answers_others(error, alone):
                raise
            raise DataError(error) from None  # The fault is in one of these inputs.
        given = dict(zip(positions, rows, strict=True))
        failed = self._failures_in(said, given, heard)
        self._pending.failures |= failed
        return {at: given[at] for at in given.keys() - failed.keys()} if failed else given

    def _answers_others(self, error: ValueError, failed: int | None) -> bool:
        """Return whether the server replies to other inputs than those with this ``error``."""
        self._is_testing_server = True
        try:
            for position in control_inputs(error, self._pending, failed):
                found: dict[bytes, Said] = {}
                with suppress(UnansweredError):
                    self.answer([position], found)
                for key, said in found.items():
                    self._pending.answers.setdefault(key, said)
                if found:
                    return True
        finally:
            self._is_testing_server = False
        return False

    def _failures_in(self, said: object, given: Mapping[int, Said], heard: Heard) -> dict[int, str]:
        """Return the inputs of a call that have no answer of this model, and why."""
        positions = [*given]
        if isinstance(said, Replies):
            foreign = [*map(self._authors.why_foreign, said.authors)]
            if not any(foreign):
                self._authors.note_version(said.version)
            failed = {positions[index]: why for index, why in said.failures.items()}
            return failed | {at: why for at, why in zip(positions, foreign, strict=True) if why}
        # A function has reworked the replies, so it is unknown which input had which.
        if foreign := [*filter(None, map(self._authors.why_foreign, sorted(heard.authors)))]:
            return dict.fromkeys(positions, foreign[0])
        return {at: why for why in heard.failures[:1] for at in positions if given[at] is None}


def _copy(value: object) -> object:
    return type(value)(value) if isinstance(value, dict | list) else value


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
            f"the model gave an array of shape {shape} for {counted(count, 'input')}; it must be "
            "(inputs, classes), or a label for each input"
        )
    if isinstance(found.values, Coded):
        values = [
            one if isinstance(one, int | float | None) else text_of(one)
            for one in found.values.values
        ]
        return [values[code] for code in found.array.tolist()]
    if classes and shape[1:] != (len(classes),):
        raise ValueError(
            f"the model has {counted(len(classes), 'class')}, but gave the shape {shape}"
        )
    # A copy, since a model can fill the same array again.
    rows = rows_of(found.array.copy(), classes or tuple(map(text_of, found.classes)))
    return rows if found.complete else [*map(best_of, rows)]
