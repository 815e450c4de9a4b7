"""The models of a vote, as far as the options must fit them; known before any model runs."""

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from poqi.evaluating.source import ONLY_FOR_EVALUATE, AnswerSource
from poqi_common.errors import CommandError
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.models.names import CACHE
from poqi_ensembles.reading.models import choose_nodes

_OTHER_KINDS = (*ONLY_FOR_EVALUATE, "tags")
"""The names that users, schemas and models have for answers that are no classes."""


class Voters(NamedTuple):
    """The models that vote, and the kind of their answers.

    Attributes:
        aliases: the name of each model -> its second name; empty if they have none.
        reading: their answers; None while the models have not run.
    """

    names: tuple[str, ...]
    aliases: Mapping[str, str]
    kind: str
    reading: LoadedAnswers | None = None

    @classmethod
    def of(cls, reading: LoadedAnswers) -> Voters:
        """Return the models that have given these answers."""
        return cls(reading.names, reading.aliases, reading.kind, reading)

    @property
    def has_classes(self) -> bool:
        """True if each answer is one class, and not tags, a number, a mask or boxes."""
        return self.kind in ("classes", "texts")


def check_before_asking(
    source: AnswerSource,
    announced: Mapping[str, str],
    has_estimator: Callable[[], bool],
    check: Callable[[Voters], object],
) -> None:
    """Raise the error of ``check`` if it refuses each kind of answers that the models may give.

    ``announced`` has the name of each model, and the kind that it is known to give, or "".
    ``has_estimator`` tells whether one of the latter is an estimator.
    """
    request = source.build_read_request()
    names, _ = choose_nodes(
        [*announced], source.nodes, source.exclude or (), source.models.cache or Path(CACHE)
    )

    def possible_kinds() -> Iterator[str]:
        if request.kind:
            yield request.kind
            return
        yield from dict.fromkeys(["classes", *filter(None, announced.values())])
        if has_estimator():  # This comes last, as it may load the models.
            yield from ("tags", "numbers")

    errors = []
    for kind in possible_kinds():
        try:
            check(Voters(tuple(names), {}, kind if kind in _OTHER_KINDS else "classes"))
            return
        except (CommandError, ValueError) as error:
            errors.append(error)
    raise CommandError(str(errors[0]))
