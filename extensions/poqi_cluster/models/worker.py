"""Run a node's model in a subprocess, with timeouts for loading and for each batch.

What a model can be, and how it is loaded, is in :mod:`poqi_ensembles.models.load`.

If the model raises an exception, hangs or crashes, it is retried with fewer inputs at a time, so
that the other inputs still get labels.  The node continues without the labels that are missing.

An input can also leave the process alive but broken, as an error of a GPU does.  So after a call
without any label, the model gets an input that it has labelled before.  If that fails too, the
model is started again.
"""

import os
import sys
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from time import monotonic

import numpy as np
from msgspec import UNSET, UnsetType

from poqi_cluster.config import ClusterDescription
from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import Inputs, values_of
from poqi_cluster.models.identity import DeclaredModel, with_digest
from poqi_cluster.models.labels import Labels as Labels
from poqi_cluster.models.labels import ModelAnswer, labels_from_numbers, read_answer
from poqi_cluster.models.process import FunctionProcess, ProcessEndedError
from poqi_cluster.monitoring.log import LOG
from poqi_common.words import counted, listed, without_passwords
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.models.load import load_model
from poqi_ensembles.models.model import (
    MODEL_SECONDS,
    LoadedModel,
    Replies,
    RunOptions,
    are_unnamed,
    in_halves,
    reason_of,
)
from poqi_ensembles.reading.spelling import classes_of_labels

_PARTS, _SHARE = 32, 0.1
"""Settings for finding the inputs that make a model hang or crash.

The inputs are split into up to ``_PARTS`` parts.  The timeout for one part is ``_SHARE`` times the
timeout for all inputs.
"""

_MOST_CRASHES, _MOST_CRASHES_AT_FIRST = 8, 3
"""Numbers of hangs or crashes after which :func:`answer_despite_crashes` gives up.

The limit is ``_MOST_CRASHES_AT_FIRST`` until the model has answered once, then ``_MOST_CRASHES``.
"""

_MOST_FAILURES = 8
"""Threshold at which :func:`answer_in_parts` gives up, as the model seems to fail on everything.

The function gives up once this many inputs have each failed alone, unless some input has succeeded.
"""


def answer_in_parts(
    classify: Callable[[Inputs], ModelAnswer], inputs: Inputs, seconds: float
) -> ModelAnswer:
    """Return labels for ``inputs``, even if the model raises an exception for some of them.

    After an exception, the inputs are bisected and retried, for up to ``seconds``.  This function
    runs in the model's process.

    Raises:
        Exception: the model's first exception, if it answered for none of the inputs.
        UnansweredError: the model server is unreachable or busy.
    """
    labels, problems, first, failed, answered = (
        [ABSTAINS] * len(inputs),
        list[str](),
        None,
        0,
        False,
    )
    for part, found in in_halves(lambda part: classify(inputs[part]), len(inputs), seconds):
        if isinstance(found, Exception):
            first = first or found
            failed += part.stop - part.start == 1
            if failed >= _MOST_FAILURES and not answered:
                break
        else:
            labels[part], answered = found.labels, True
            problems += [found.problem] if found.problem else []
    if first is not None and not answered:
        raise first
    if first is not None:
        problems.append(reason_of(first))
    return ModelAnswer(tuple(labels), "; ".join(dict.fromkeys(problems)))


async def answer_despite_crashes(
    process: FunctionProcess[Inputs, ModelAnswer], inputs: Inputs, seconds: float
) -> ModelAnswer:
    """Return labels for ``inputs``, even if some make the model hang or crash.

    The model gets the inputs in small parts.  If a part makes it hang or crash, its process is
    restarted, and the part is split into smaller ones.  Inputs that remain unanswered get the label
    -1.  ``seconds`` is the time budget for all calls together, excluding restarts.

    Raises:
        ClusterError: the model answered for none of the inputs, or could not be loaded again;
            the message is about the last call.
    """
    labels, reasons, limit, answered, crashes = [ABSTAINS] * len(inputs), [""], seconds, False, 0
    parts = deque(_divided(0, len(inputs)))
    while (
        parts and seconds > 0 and crashes < (_MOST_CRASHES if answered else _MOST_CRASHES_AT_FIRST)
    ):
        begins, stops = parts.popleft()
        await process.be_ready()
        began = monotonic()
        try:
            found, problem = await process.call(inputs[begins:stops], _SHARE * limit)
        except ClusterError as error:
            problem = str(error)
            if isinstance(error, ProcessEndedError):
                crashes += 1
                parts += _divided(begins, stops)
        else:
            labels[begins:stops], answered = found, True
        seconds -= monotonic() - began
        reasons += [problem]
    if not answered:
        raise ClusterError(reasons[-1])
    return ModelAnswer(tuple(labels), "; ".join(filter(None, dict.fromkeys(reasons))))


def _divided(begins: int, stops: int) -> list[tuple[int, int]]:
    """Split ``range(begins, stops)`` into up to 32 ``(start, stop)`` parts.

    The list is empty for a single position, which cannot be split.
    """
    if stops - begins == 1:
        return []
    size = -(-(stops - begins) // _PARTS)
    return [(first, min(first + size, stops)) for first in range(begins, stops, size)]


SECONDS = 10.0
"""Default timeout in seconds for one call of a model."""

_LOADING = 600.0
"""Timeout in seconds for loading a model, long enough to download a large one."""


def _labels_of_scores(name: str, model: LoadedModel, classes: Sequence[str]) -> Labels:
    """Return the label for each class in a model's own configuration; -1 if the cluster lacks it.

    Raises:
        ClusterError: the model and the cluster share no class.
    """
    own = [*model.classes]
    if not classes and not all(map(str.isdecimal, own)):
        print(
            f"the model {name} votes with its own class numbers, such as 0 for {own[0]}; to match "
            "the classes of models by name, create the cluster with --classes",
            file=sys.stderr,
            flush=True,
        )
        return tuple(range(len(own)))
    if not classes:
        return read_answer(own, len(own)).labels
    found = classes_of_labels(classes, own) or {
        one: index for one in classes for index in (classes_of_labels([one], own) or {}).values()
    }
    labels = {found[one]: label for label, one in enumerate(classes) if one in found}
    if not labels and len(own) == len(classes) and are_unnamed(own):
        return tuple(range(len(own)))
    if not labels:
        raise ClusterError(
            f"the model {name} has the classes {listed(own)}, but the cluster has "
            f"{listed(classes)}; create the cluster with the model's classes"
        )
    return tuple(labels.get(index, ABSTAINS) for index in range(len(own)))


def _classifier(
    model: str, classes: Sequence[str], decimals: int | UnsetType, seconds: float
) -> Callable[[Inputs], ModelAnswer]:
    """Load a model, and return a function that classifies inputs with it.

    ``classes`` is empty if classes have no names, and ``decimals`` is unset if answers are classes.
    ``seconds`` is the timeout for one call.
    """
    os.environ[MODEL_SECONDS] = str(seconds)
    function = load_model(model, RunOptions(classes), waits=True)
    name = without_passwords(model)
    if function.kind == "texts" and not classes:
        raise ClusterError("a chat model chooses among classes; create the cluster with --classes")
    if function.kind in ("numbers", "multilabel") and function.classes:
        raise ClusterError(
            f"the model {name} gives several numbers or tags, but a node has one vote"
        )
    own = _labels_of_scores(name, function, classes) if function.classes else ()

    def classify(inputs: Inputs) -> ModelAnswer:
        answer = function(values_of(inputs))
        if decimals is not UNSET:
            return ModelAnswer(*labels_from_numbers(answer, len(inputs), decimals))
        if isinstance(answer, Replies) and function.kind == "texts":
            answer = answer.among(classes)
        elif function.kind == "classes" and isinstance(answer, np.ndarray) and answer.ndim == 1:
            if answer.dtype.kind == "f":  # The probability of the second of two classes
                answer = np.column_stack([1 - answer, answer])
        labels, problem = read_answer(answer, len(inputs), function.classes or classes)
        if isinstance(answer, Replies):
            problem = next(iter(answer.failures.values()), problem)
        if not problem and ABSTAINS in labels and np.asarray(answer).dtype.kind == "f":
            problem = (
                "it gave NaN, infinity or the same score for all classes for "
                f"{labels.count(ABSTAINS)} of {counted(len(labels), 'input')}"
            )
        if own:
            if unknown := [one for one in labels if one != ABSTAINS == own[one]]:
                problem = f"the cluster has no class {function.classes[unknown[0]]!r}"
            labels = tuple(one if one == ABSTAINS else own[one] for one in labels)
        return ModelAnswer(labels, problem)

    return lambda inputs: answer_in_parts(classify, inputs, seconds / 2)


_MOST_FAILED_CALLS = 8
"""Number of failed calls after which a model is started again if it has never given a label."""

_FIRST_PAUSE, _LONGEST_PAUSE = 2.0, 3600.0
"""Seconds between restarts that may not help, such as while a model's server is down.  The pause
doubles, and is at least ``_TIMES_LOADING`` times as long as the model takes to load."""

_TIMES_LOADING = 10

_RECOVERED_AFTER = 90.0
"""Seconds for which the failure of a model that works again is still reported.  It may fail on all
new inputs, and only the next ones can show that."""


@dataclass
class _LatestLoad:
    """What all processes of a model share.

    Attributes:
        digest: the digest that any of them has loaded last.
        labelled: the latest input that any of them has labelled, as a batch of one.
        worked_at: the time at which the latest call gave a label; None if it has given none.
    """

    digest: str = ""
    labelled: Inputs | None = None
    worked_at: float | None = None


class ModelProcess(FunctionProcess[Inputs, ModelAnswer]):
    """Subprocess that runs a model, and is killed if a call times out.

    Each start loads the model's file as it is then.  Once a copy has loaded another file, this
    process starts again before its next call.

    Attributes:
        name: the model, as for :func:`.load_model`.
        problem: the reason why some inputs of the last call have no label (:class:`.ModelAnswer`).
        has_ended: True if the process crashed or was killed during the last call.
    """

    problem, has_ended = "", False
    _failed_calls, _pause, _paused_until = 0, 0.0, 0.0

    def __init__(
        self,
        model: str,
        seconds: float = SECONDS,
        classes: Sequence[str] = (),
        decimals: int | UnsetType = UNSET,
    ) -> None:
        """Prepare the process; :meth:`start` loads the model.

        Args:
            model: the model, as for :func:`.load_model`.
            seconds: the timeout for one call.
            classes: the name of each class; empty if classes have no names.
            decimals: the number of decimals to which answers are rounded; unset if answers are
                classes.
        """
        load_it = partial(_classifier, model, tuple(classes), decimals, seconds)
        title = f"the model {without_passwords(model)}"
        super().__init__(title, seconds, partial(with_digest, model, load_it), _LOADING)
        self.name = model
        self._latest = _LatestLoad()

    async def start(self) -> None:
        """Start the process, and wait until the model is loaded.

        Raises:
            ClusterError: the model cannot be loaded.
        """
        await super().start()
        if self.version is None:  # It is not known whether the old or the new file was read.
            self.stop()
            await super().start()
        self.version = self._latest.digest = self.version or ""

    async def _start_if_ended(self) -> None:
        if self.version != self._latest.digest:
            self.stop()
        await super()._start_if_ended()

    async def call(self, argument: Inputs, seconds: float | None = None) -> ModelAnswer:
        """Call the model, and start it again if the call has left its process broken.

        Raises:
            ProcessEndedError: the process crashed, was killed on timeout, or was broken.
            ClusterError: the model failed; the message says why.
        """
        self._latest.worked_at = None
        try:
            answer = await super().call(argument, seconds)
        except ProcessEndedError:
            raise
        except ClusterError as error:
            await self._replace_if_broken(str(error))
            raise
        first = next((at for at, label in enumerate(answer.labels) if label != ABSTAINS), None)
        if first is not None:
            if self._failed_calls:  # The outage is over, and the next one may have another cause.
                self._failed_calls, self._pause, self._paused_until = 0, 0.0, 0.0
            self._latest.labelled = argument[first : first + 1].copy()
            self._latest.worked_at = monotonic()
        elif answer.problem:
            await self._replace_if_broken(answer.problem)
        return answer

    async def _replace_if_broken(self, reason: str) -> None:
        """Start the model again if it fails on everything, after a call has failed for ``reason``.

        Raises:
            ProcessEndedError: the process was broken, and the new one works.
        """
        self._failed_calls += 1
        is_unknown = self._latest.labelled is None and self._failed_calls < _MOST_FAILED_CALLS
        must_wait = is_unknown or self.is_retired or monotonic() < self._paused_until
        if must_wait or await self._labels_again():
            return
        await self.start_again(f"it fails on every input: {reason}")
        if await self._labels_again():
            self._pause = self._paused_until = 0.0
            raise ProcessEndedError(reason)

    async def _labels_again(self) -> bool:
        """Return whether the model gives a label for an input that it has labelled before."""
        if self._latest.labelled is not None and self.is_running:
            with suppress(ClusterError):
                if (await super().call(self._latest.labelled)).labels != (ABSTAINS,):
                    self._latest.worked_at = monotonic()
                    return True
        return False

    @property
    def has_recovered(self) -> bool:
        """Whether the model's latest call gave a label, and no other has come for a while.

        After a failure, that call is the one with an input that the model has labelled before.
        """
        worked_at = self._latest.worked_at
        return worked_at is not None and monotonic() > worked_at + _RECOVERED_AFTER

    async def start_again(self, reason: str) -> None:
        """Load the model in a new process, unless that was tried a short time ago."""
        began = monotonic()
        if began < self._paused_until:
            return
        LOG.warning("the model is started again, as %s", reason)
        self.stop()
        with suppress(ClusterError):  # The next call tries again, and reports the reason.
            await self.be_ready()
        least = max(_FIRST_PAUSE, _TIMES_LOADING * (monotonic() - began))
        self._pause = min(max(2 * self._pause, least), _LONGEST_PAUSE)
        self._paused_until = monotonic() + self._pause

    @property
    def loaded(self) -> DeclaredModel:
        """The model that this process has loaded."""
        return DeclaredModel.of(self.name, self.version or "")

    @property
    def latest(self) -> DeclaredModel:
        """The model that this process or one of its copies has loaded last."""
        return DeclaredModel.of(self.name, self._latest.digest)

    def replaced_by(self, model: str, cluster: ClusterDescription) -> ModelProcess:
        """Return a process for another ``model`` with the same timeout."""
        return ModelProcess(model, self.timeout, cluster.classes, cluster.decimals)

    async def classify(self, inputs: Inputs, *, in_parts: bool = False) -> Labels | str:
        """Return the label of each input, or an error message if the model gave none.

        Set ``in_parts`` if some inputs may make the model hang or crash: it then gets only a few
        inputs at a time.
        """
        self.has_ended = False
        try:
            if in_parts:
                labels, self.problem = await answer_despite_crashes(self, inputs, self.timeout)
            else:
                labels, self.problem = await self.call(inputs)
        except ClusterError as error:
            self.has_ended = isinstance(error, ProcessEndedError)
            return str(error)
        return labels
