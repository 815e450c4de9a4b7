"""The kinds of answers other than one class for each sample: tags, numbers, masks and boxes.

Each is read by the one reader, and has a module with the three functions of :class:`Kind`.
"""

from typing import Protocol, TypeVar, cast

from poqi_runner.agreement.export import Results
from poqi_runner.kinds.boxes import kind as boxes
from poqi_runner.kinds.comparison import TruthComparison
from poqi_runner.kinds.masks import kind as masks
from poqi_runner.kinds.numbers import kind as numbers
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.kinds.tags import kind as tags
from poqi_runner.voting.rules import Rules

_Result = TypeVar("_Result")


class Kind(Protocol[_Result]):
    """What is done with a kind of answers after they are read."""

    def agree_on(self, reading: LoadedAnswers, rules: Rules) -> _Result:
        """Let the models vote; ``repr`` of the result is the answer for the terminal."""

    def compare(self, result: _Result, reading: LoadedAnswers) -> TruthComparison:
        """Compare the agreed answers, and those of each model, with the true ones."""

    def write(
        self, result: _Result, reading: LoadedAnswers, comparison: TruthComparison
    ) -> Results:
        """Return the files that a command can write."""


def kind_of(reading: LoadedAnswers) -> Kind[object]:
    """Return the module for answers that are not one class for each sample."""
    if reading.boxes is not None:
        return _checked(boxes)
    if reading.numbers is not None:
        return _checked(numbers)
    return _checked(tags) if reading.answers.labels_of_sets else _checked(masks)


def _checked(kind: Kind[_Result]) -> Kind[object]:
    """Let the type checker compare a module with :class:`Kind`; callers only pass its result on."""
    return cast("Kind[object]", kind)
