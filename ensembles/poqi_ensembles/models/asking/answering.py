"""One model while it answers the inputs, whichever way it is asked.

Chat models get a request for each input (:mod:`.chatting`), and all others are called on batches
(:mod:`.calling`).
"""

import sys
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from time import perf_counter
from typing import NamedTuple, cast

from poqi_common.words import counted
from poqi_ensembles.models.asking.checks import Outlook, outlook_of
from poqi_ensembles.models.asking.input_warnings import list_usual_parts, warn_of_left_out
from poqi_ensembles.models.asking.pending import PendingInputs
from poqi_ensembles.models.cache.authors import TAKEOVER, AuthorCount
from poqi_ensembles.models.cache.outputs import CachedAnswers, ScoreRow
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import (
    BrokenDeviceError,
    Features,
    ModelLoadError,
    RunOptions,
    UnansweredError,
)
from poqi_ensembles.models.options import unused_options
from poqi_ensembles.reading.doubts import stop_at_doubts
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import setting

_SAVE_SECONDS, _SAVE_SHARE = 2.0, 0.02
"""Answers are saved every ``_SAVE_SECONDS``, unless that takes more than a share of the time."""


class Job(NamedTuple):
    """How models are asked; see :func:`ask`.

    Attributes:
        has_classes: False if the answers are not classes as they stand, but numbers, for example.
        labels: the true labels, if they come from elsewhere than the inputs.
        own_files: what the run reads or writes itself, such as the inputs; none of it is weights.
        paper_steps: for a data set of the paper, the ``--prepare`` of ``poqi paper outputs``.
    """

    options: RunOptions
    cache: Path
    batch_size: int | None = None
    fresh: bool = False
    has_classes: bool = True
    labels: Sequence[str] | None = None
    own_files: Sequence[Path] = ()
    paper_steps: str = ""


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


class AnsweringModel(ABC):
    """One model with its cache.  The public methods are the steps of a run, in their order."""

    def __init__(self, name: str, given: object, job: Job, file: CachedAnswers) -> None:
        self._name, self._given, self._job, self._file = name, given, job, file
        self._why_again = ""
        """Why the saved answers are not used, although the model may be the same."""
        if job.fresh:
            file.forget()
            file.dependencies.clear()
        self._pending = PendingInputs(InputSet([], []), (), file.answers)
        self._authors = AuthorCount(file)
        self._save_due = 0.0
        """When the answers are saved next; 0 until the model runs."""

    def features(self) -> Features:
        """Return the columns that the model takes, apart from those that a prompt names."""
        return Features()

    def take(self, inputs: InputSet) -> None:
        """Receive the inputs."""
        self._pending = PendingInputs(inputs, self._keys_for(inputs), self._file.answers)

    def outlook(self) -> Outlook:
        """Check the model if it must be asked, and say what it will answer."""
        stop_at_doubts(self._warn_of_inputs())
        if self._must_be_asked():
            inputs, job = self._pending.inputs, self._job
            known = outlook_of(self._name, self._given, inputs, job.options, job.paper_steps)
            if known.kind:
                return known
        named = (said.classes for said in self._file.answers.values() if isinstance(said, ScoreRow))
        kind = str(self._file.about.get("kind", ""))
        return Outlook(kind, next(named, ()) if kind else ())

    def greet(self) -> None:  # noqa: B027
        """Find a mistake that only a first answer shows, before any other model runs."""

    @contextmanager
    def _running(self) -> Iterator[None]:
        """Let the model work in a ``with`` block, and save its answers so far if that fails."""
        self._save_due = self._save_due or perf_counter() + _SAVE_SECONDS
        try:
            # What a model prints must not get into a report.
            with redirect_stdout(sys.stderr):
                yield
        except BaseException as error:
            if self._file.answers:
                self._save()
            if isinstance(error, UnansweredError):
                message = f"{error}; the same command continues where it stopped"
                raise ModelLoadError(message) from None
            if isinstance(error, BrokenDeviceError):
                raise ModelLoadError(
                    f"the GPU has failed under {self._name}: {error}; the answers so far are kept, "
                    "and a new process continues with them; if it fails again, try "
                    f"{setting('device', 'cpu')}"
                ) from error.__cause__
            raise

    def _conclude(self) -> ModelProgress:
        """Save all answers, and say what became of the model."""
        file, arrays = self._file, self._save()
        preparation = str(file.about.get("preparation", ""))
        missing = self._pending.unanswered()
        warnings = self._warnings_about(missing, preparation)
        return ModelProgress(
            self._name,
            arrays,
            self._pending.cached,
            len(missing),
            file.change or self._why_again,
            preparation,
            warnings,
        )

    @abstractmethod
    def _keys_for(self, inputs: InputSet) -> Sequence[bytes]:
        """Return the key under which the cache has the answer to each input."""

    def _must_be_asked(self) -> bool:
        return self._pending.cached < len(self._pending.inputs)

    def _look_for_first_author(self) -> None:  # noqa: B027
        """Find out whether the model that has given the cached answers is still there."""

    def _switch_author(self) -> None:
        """Begin again with the model that has replaced the first."""
        self._file.switch_to(self._authors.last_rival)
        self._file.change = self._authors.foreign[0]
        self._pending.begin_again()
        self._authors.begin_again()

    def _is_replaced(self) -> bool:
        """Return whether only another model answers, which has given no cached answer.

        Raises:
            ModelLoadError: it has taken over during this run.
        """
        authors = self._authors
        if authors.foreign and not authors.own:
            self._look_for_first_author()
            return not authors.own
        if len(authors.foreign) >= TAKEOVER:
            raise ModelLoadError(
                f"{self._name}: {authors.foreign[0]} since the middle of the run; the same "
                "command continues if the first is back, and otherwise begins again"
            )
        return False

    def _warnings_about(self, missing: Mapping[int, str], preparation: str) -> list[str]:
        name, inputs = self._name, self._pending.inputs
        warnings = []
        if missing:
            first = min(self._pending.failures.keys() & missing.keys() or missing)
            reason = " ".join(missing[first].split())[:400]
            example = f", such as {inputs.names[first]}: {reason}" if reason else ""
            warnings.append(
                f"{name} has no answer for {len(missing):,} of "
                f"{counted(len(inputs), 'input')}{example}"
            )
        saved = cast("list[str]", self._file.about.get("warnings", []))
        warnings += [f"{name}: {warning}" for warning in saved]
        warnings += self._warn_of_inputs()
        warnings += unused_options(name, self._given, self._job.options, preparation, inputs)
        return warnings

    def _warn_of_inputs(self) -> Iterator[str]:
        """Yield in what the model has got its inputs otherwise than the user may think."""
        inputs = self._pending.inputs
        yield from warn_of_left_out(
            self._name, inputs, [part.text for part in list_usual_parts(inputs, Features())]
        )

    def _note_warnings(self, warnings: Sequence[str]) -> None:
        """Keep warnings with the answers, so that a run from the cache repeats them."""
        about = self._file.about
        if joined := {*cast("list[str]", about.get("warnings", [])), *warnings}:
            about["warnings"] = [*sorted(joined)]

    def _save_if_due(self, models: int = 1) -> None:
        """Save now and then; so many ``models`` answer side by side, and share the time for it."""
        if (began := perf_counter()) > self._save_due:
            self._save()
            now = perf_counter()
            self._save_due = now + max(_SAVE_SECONDS, models * (now - began) / _SAVE_SHARE)

    def _save(self) -> Mapping[str, AnyArray]:
        self._file.about["classes"] = [*self._job.options.classes]
        return self._file.save(self._pending.inputs, self._pending.keys)
