"""The kinds of answers by name, and the four functions that each of them has."""

from collections.abc import Mapping
from typing import Protocol, cast

from poqi_ensembles.agreement.export import Results
from poqi_ensembles.kinds.boxes import kind as boxes
from poqi_ensembles.kinds.classes import kind as classes
from poqi_ensembles.kinds.comparison import TruthComparison
from poqi_ensembles.kinds.masks import kind as masks
from poqi_ensembles.kinds.numbers import kind as numbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.tags import kind as tags
from poqi_ensembles.kinds.texts import kind as texts
from poqi_runner.voting.rules import Rules


class Kind[Given, Reading: LoadedAnswers, Result](Protocol):
    """A module that handles one kind of answers, from the models' answers to the written files."""

    def read(self, given: Given, /) -> Reading:
        """Read the answers, and the true ones.

        Masks and boxes get :class:`.GivenPictures`, and the other kinds :class:`.AlignedAnswers`.
        """

    def vote(self, reading: Reading, rules: Rules) -> Result:
        """Let the models vote, and return the result of :func:`poqi.agree`."""

    def compare(self, reading: Reading, rules: Rules) -> TruthComparison[Result]:
        """Vote, and compare the agreed answers and those of each model with the true ones."""

    def write(self, comparison: TruthComparison[Result], reading: Reading) -> Results:
        """Return the files that ``poqi evaluate`` can write."""


def _checked[Given, Reading: LoadedAnswers, Result](
    kind: Kind[Given, Reading, Result],
) -> Kind[object, LoadedAnswers, object]:
    """Let the type checker compare a module with :class:`Kind`; callers only pass its values on."""
    return cast("Kind[object, LoadedAnswers, object]", kind)


ANSWER_KINDS: Mapping[str, Kind[object, LoadedAnswers, object]] = {
    "classes": _checked(classes),
    "texts": _checked(texts),
    "tags": _checked(tags),
    "numbers": _checked(numbers),
    "masks": _checked(masks),
    "boxes": _checked(boxes),
}
""":attr:`.LoadedAnswers.kind` -> its module."""
