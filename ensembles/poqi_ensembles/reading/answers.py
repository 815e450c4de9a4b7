"""The answers of one model, read by themselves; and what is wrong with those of some models.

No liar can use the reader: a model's invalid answers never change how another model is read.  It
abstains, with a warning.  Only if half of the models are unusable does reading stop.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted, inflected
from poqi_ensembles.formats.coded import Coded
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting

_MOST_WARNINGS = 12
"""Number of warnings about single models after which the others are only counted."""

_FEWEST_TO_OUTVOTE = 3
"""Number of models from which the vote goes on although one of them has invalid answers."""


def _no_field(name: str) -> Coded | None:
    return None


@dataclass(frozen=True, eq=False)
class ModelAnswers:
    """Answers of one model, with a row for each sample that it has answered.

    Attributes:
        role: ``answer`` for votes, ``scores``, ``tags`` or ``number``.
        values: votes and sets of tags are coded.  Scores have the shape (rows, classes); a single
            column is the score of the second of two classes.  Masks have further axes.
        classes: the name of each column of ``values``; empty if they have none.
        samples: the name of each row's sample; None if the rows are only counted.
        has_sample_rows: True if the answers are from a table with one row for each sample, in which
            cells say who has answered.  ``samples.values`` then has all rows, in their order.
        has_exact_samples: True if other spellings of the names are other samples.
        has_exact_classes: True if ``classes`` are the values on which an estimator was fitted, so
            that other values are other classes.
        complete: False if only the best classes of each sample have scores.
        path: the file; None for an object in Python.
        alias: a second name by which options can select the model, such as its column.
        problem: why some of the answers are missing, as the rest of a sentence about the model.
        fault: why the model has no answers at all, as a whole sentence.
        field: gives, by its name, another column of the model's table with a cell for each row.
        unread: the number of texts in which ``extract`` or ``json_field`` finds nothing.
        doubtful: the number of texts in which ``extract`` matches several different parts.
    """

    name: str
    role: str = ""
    values: AnyArray | Coded = field(default_factory=lambda: np.empty(0))
    classes: tuple[Hashable, ...] = ()
    samples: Coded | None = None
    complete: bool = True
    path: Path | None = None
    alias: str = ""
    problem: str = ""
    fault: str = ""
    field: Callable[[str], Coded | None] = _no_field
    unread: int = 0
    doubtful: int = 0
    has_sample_rows: bool = False
    has_exact_samples: bool = False
    has_exact_classes: bool = False

    @property
    def array(self) -> AnyArray:
        """The values, if they are numbers or objects; for coded ones their codes."""
        values: AnyArray = np.asanyarray(
            self.values[1] if isinstance(self.values, Coded) else self.values
        )
        return values

    @property
    def rows(self) -> int:
        """The number of rows."""
        return len(self.array)

    @property
    def title(self) -> str:
        """The name for messages, such as ``vgg.csv`` or ``vgg in all.csv``."""
        if self.path is None:
            return self.name
        is_file = self.name.endswith(self.path.stem)
        return str(self.path) if is_file else f"{self.name} in {self.path}"


class Complaints:
    """What is wrong with the answers of some models, collected while they are read."""

    def __init__(self, models: Sequence[ModelAnswers]) -> None:
        """Begin with what the models note themselves.

        Raises:
            DataError: too many of the models are unusable.
        """
        self._models = models
        self._faults: dict[str, DataError] = {}
        self._about_models: list[str] = []
        self._general: list[str] = []
        if all(one.problem for one in models):  # The fault is not any model's own.
            raise DataError(f"{models[0].title} {models[0].problem}")
        for one in models:
            if one.fault:
                self._note_fault(one, DataError(one.fault))
            elif one.problem:
                self.problem(one, one.problem)

    def usable(self, models: Iterable[ModelAnswers]) -> list[ModelAnswers]:
        """Return those of ``models`` that have no fault so far."""
        return [one for one in models if one.name not in self._faults]

    def fault(self, model: ModelAnswers, what: str, kind: type[DataError] = DataError) -> None:
        """Let a model abstain on all samples; ``what`` continues a sentence about it.

        Raises:
            DataError: half of the models are now unusable.  It has the ``kind`` of the first fault.
        """
        self._note_fault(model, kind(f"{model.title} {what}"))

    def _note_fault(self, model: ModelAnswers, error: DataError) -> None:
        self._faults.setdefault(model.name, error)
        if 2 * len(self._faults) >= len(self._models):
            raise next(iter(self._faults.values()))
        self._about_models.append(f"{model.name} has no vote: {error}")

    def problem(self, model: ModelAnswers, what: str, *, is_gap: bool = False) -> None:
        """Note that a model abstains on some samples; ``is_gap`` if it only left them blank.

        Raises:
            DataError: there are too few models to outvote one.
        """
        if len(self._models) < _FEWEST_TO_OUTVOTE and not is_gap:
            raise DataError(f"{model.title} {what}")
        self._about_models.append(f"{model.title} {what}; it has no vote there")

    def warn(self, *warnings: str) -> None:
        """Note things that may have been misunderstood."""
        self._general += warnings

    def warn_of_names(
        self, naming: Sequence[ModelAnswers], what: str, names: Sequence[Hashable]
    ) -> None:
        """Note that the ``names`` of all classes, tags or samples come from a few of the models."""
        option = setting("samples" if what == "samples" else "classes")
        shown = ", ".join(str(name)[:40] for name in names[:3])
        if len(names) > 3:
            shown += " ..."
        self.warn(
            f"the names of the {what} ({shown}) come only from "
            f"{', '.join(one.name for one in naming)}, "
            f"so no guarantee covers them; confirm them with {option}"
        )

    @property
    def has_invalid_answers(self) -> bool:
        """True if some model has lost a vote through a fault or a problem."""
        return bool(self._about_models)

    @property
    def warnings(self) -> tuple[str, ...]:
        """All that has been noted."""
        more = len(self._about_models) - _MOST_WARNINGS
        counts = f"there {inflected(more, 'is', 'are')} {counted(more, 'more warning')}"
        rest = [f"{counts} about single models"] if more > 0 else []
        return tuple(dict.fromkeys([*self._about_models[:_MOST_WARNINGS], *rest, *self._general]))


def usual[Value: Hashable](values: Iterable[Value]) -> Value:
    """Return the most frequent value; of equally frequent ones, the first."""
    return Counter(values).most_common(1)[0][0]


def most(truths: Iterable[object]) -> bool:
    """Return whether more than half of the values are true."""
    return sum(1 if truth else -1 for truth in truths) > 0


class MatchedAnswers(NamedTuple):
    """Answers of all models, as arrays that are aligned along the first (sample) axis.

    ``samples`` lists the sample names, and is empty if the samples are unnamed.
    """

    nodes: dict[str, AnyArray]
    samples: tuple[Hashable, ...]


def check_shapes(nodes: Mapping[str, AnyArray]) -> None:
    """Check that the arrays of all models have the same shape.

    Raises:
        ValueError: the shapes differ, or an array is empty.
    """
    first, *_ = nodes
    for name, answers in nodes.items():
        if answers.shape != nodes[first].shape:
            raise ValueError(
                f"{name} has answers of shape {answers.shape}, and {first} {nodes[first].shape}; "
                "all models must answer for the same samples, with None where one has no answer"
            )
        if not answers.size:
            raise ValueError(f"{name} has no answers; give one for each sample")


def check_names(samples: Sequence[Hashable], number: int) -> None:
    """Check that ``samples`` contains exactly ``number`` names, or is empty.

    Raises:
        DataError: there are too many or too few names.
    """
    if samples and len(samples) != number:
        raise DataError(
            f"there {inflected(number, 'is', 'are')} {counted(number, 'sample')}, but "
            f"{counted(len(samples), 'name')} for them"
        )
