"""Align answers that come picture by picture, such as masks and boxes, without looking inside."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple, cast

from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.coded import objects_of, text_of
from poqi_ensembles.kinds.outputs import LoadedAnswers, Source
from poqi_ensembles.reading.answers import MatchedAnswers, check_names
from poqi_ensembles.reading.containers import by_model
from poqi_ensembles.reading.names import names_samples
from poqi_ensembles.reading.request import ReadProgress, ReadRequest
from poqi_runner.errors import DataError


class GivenPictures(NamedTuple):
    """Masks or boxes as the user gives them.

    Attributes:
        source: the argument of :func:`poqi_ensembles.load.read`.
        paths: the files or folders that it names; none if it has the answers itself.
        by_schema: reads the source as tables instead; None if it is known to have pictures.
    """

    source: object
    paths: Sequence[Path]
    request: ReadRequest
    progress: ReadProgress
    by_schema: Callable[[], LoadedAnswers] | None = None

    def by_model(self) -> tuple[Mapping[str, object], Sequence[Hashable], bool]:
        """Split objects in Python by model; a data frame has a column for each.

        Returns:
            ``(models, names of the pictures, whether the user has named the models)``.
        """
        if not hasattr(self.source, "columns"):
            models, are_named = by_model(self.source)
            return models, (), are_named
        frame = cast("Mapping[str, Iterable[Hashable]]", self.source)
        names = [*getattr(self.source, "column_names", self.source.columns)]
        likely = (name for name in names if names_samples(str(name)))
        key = next(iter(self.request.settings.sample), None) or next(likely, None)
        if key is not None and key not in names:
            raise DataError(f"there is no column {key!r} that could name the images")
        models = {
            str(name): frame[name] if key is None else [*frame[name]]
            for name in names
            if name != key
        }
        return models, () if key is None else [*frame[key]], True

    def matched(self, models: Mapping[str, object], samples: Sequence[Hashable]) -> MatchedAnswers:
        """Align the pictures of ``models``; ``samples`` has their names, if the source has any."""
        request = self.request
        faults = most_faults(len(models)) if request.faults is None else request.faults
        named = () if isinstance(request.samples, Path) else request.samples
        return _matched_pictures(models, faults, samples or named, request.first)

    def sources(self, names: Iterable[str], kind: str) -> tuple[Source, ...]:
        """Return the origin of each model."""
        paths = self.paths
        return tuple(Source(name, paths[0] if paths else Path(name), kind) for name in names)


def _matched_pictures(
    models: Mapping[str, object],
    faults: int,
    samples: Sequence[Hashable],
    first: int | None,
) -> MatchedAnswers:
    """Return an array for each model with its answer for each picture, or None if it has none.

    A picture is left out if only one model has it, or no more than may lie.  A model with a list of
    another length than most has no answers.

    Args:
        models: model name -> a list of answers, or a dict of them by the name of the picture.
        faults: f, the number of models that may lie.
        samples: the names of the pictures in lists; empty if they have none.
        first: the number of leading pictures to keep; None for all.

    Raises:
        DataError: the models have no pictures in common, or ``first`` is out of range.
    """
    pictures = {name: _by_picture(answers) for name, answers in models.items()}
    named = [own for own in pictures.values() if isinstance(own, dict)]
    lengths = [len(own) for own in pictures.values() if isinstance(own, list)]
    columns: dict[str, list[object]]
    if len(named) > len(lengths):
        kept = _common_pictures(named, max(faults + 1, 2) if len(named) > 2 else 1)
        samples, count = [*kept.values()], len(kept)
        columns = {
            name: [*map({text_of(key): cell for key, cell in own.items()}.get, kept)]
            for name, own in pictures.items()
            if isinstance(own, dict)
        }
    else:
        count = max(lengths, key=lengths.count)
        check_names(samples, count)
        columns = {
            name: own
            for name, own in pictures.items()
            if isinstance(own, list) and len(own) == count
        }
    if not count or 2 * len(columns) <= len(pictures):
        raise DataError(
            "the models have no images in common; give each the same images, in the same order "
            "or with the same names"
        )
    if first is not None and not 1 <= first <= count:
        raise DataError(f"--samples must be from 1 to {count}, not {first}")
    nodes = {name: objects_of(columns.get(name, [None] * count)[:first]) for name in pictures}
    return MatchedAnswers(nodes, tuple(samples[:first]))


def _common_pictures(models: Sequence[Iterable[Hashable]], least: int) -> dict[str, Hashable]:
    """Return the pictures that ``least`` models have, by text, ordered and spelled as most do."""
    names = [{text_of(picture): picture for picture in own} for own in models]
    users = Counter(text for own in names for text in own)
    orders = [tuple(text for text in own if users[text] >= least) for own in names]
    spellings = Counter(pair for own in names for pair in own.items())
    spelled = dict(sorted(spellings, key=spellings.__getitem__))
    # Models can lack different pictures, so they vote on which picture follows which.
    steps = Counter(step for order in orders for step in pairwise(("", *order)))
    usual = {step for step, users in steps.items() if 2 * users > len(orders)}
    orders.sort(key=lambda own: (-len(usual.intersection(pairwise(("", *own)))), -len(own)))
    return {text: spelled[text] for order in orders for text in order}


def _by_picture(answers: object) -> dict[Hashable, object] | list[object]:
    """Convert one model's answers to a list, or to a dict if they name the pictures."""
    if isinstance(answers, Mapping):
        return [answers] if "boxes" in answers else {**answers}
    if hasattr(answers, "iloc") and hasattr(answers, "items"):  # A series of pandas.
        named = dict(answers.items())
        return [*named.values()] if [*named] == [*range(len(named))] else named
    is_single = not isinstance(answers, Iterable) or getattr(answers, "ndim", 1) == 0
    return [answers] if is_single else [*cast("Iterable[object]", answers)]
