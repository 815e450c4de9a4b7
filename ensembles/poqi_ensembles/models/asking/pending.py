"""Which inputs one model has answered, which have failed, and which still wait."""

from collections.abc import Sequence

from poqi_ensembles.models.cache.outputs import Said
from poqi_ensembles.models.inputs.input_set import InputSet

_HOPELESS = 100
"""Number of failed inputs after which a model that has answered none is asked no further."""


class PendingInputs:
    """The inputs of one model, by their positions.

    Attributes:
        keys: for each input, the key of its answer.
        answers: those of the model's cache, which also gets the new ones.
        cached: the number of inputs whose answers were in the cache at first.
        failures: position of an input -> why it has no answer.
    """

    def __init__(self, inputs: InputSet, keys: Sequence[bytes], answers: dict[bytes, Said]) -> None:
        self.inputs, self.keys, self.answers = inputs, keys, answers
        self.begin_again()

    def begin_again(self) -> None:
        """Count the cached answers, and forget all failures."""
        self.cached = sum(map(self.answers.__contains__, self.keys))
        self.failures: dict[int, str] = {}

    @property
    def is_hopeless(self) -> bool:
        """True if the model seems to fail on everything."""
        return not self.answers and len(self.failures) >= _HOPELESS

    def is_answered(self, position: int) -> bool:
        """Return whether the model has answered an input, if only by abstaining."""
        return self.keys[position] in self.answers

    def is_unasked(self, position: int) -> bool:
        """Return whether an input has neither an answer nor a failure."""
        return not self.is_answered(position) and position not in self.failures

    def waiting(self) -> list[int]:
        """Return the inputs without an answer.  Of equal ones, only the first is asked."""
        keys = self.keys
        first = dict(zip(reversed(keys), reversed(range(len(keys))), strict=True))
        return sorted([position for key, position in first.items() if key not in self.answers])

    def unanswered(self) -> dict[int, str]:
        """Return the position of each input without a vote, and the reason if it is known."""
        answers = enumerate(map(self.answers.get, self.keys))
        return {at: self.failures.get(at, "") for at, said in answers if said is None}
