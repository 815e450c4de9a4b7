"""Show what was understood of the user's data: the schema, three samples, and what is left out."""

import sys
from collections.abc import Hashable, Iterator, Sequence
from itertools import islice

import numpy as np

from poqi_common.terminal import measure_width, printable, table, wrapped
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.kinds.numbers.kind import LoadedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.files import list_files
from poqi_ensembles.reading.schema import Schema, as_keys, how_to_give, written
from poqi_ensembles.reading.spelling import without_common_words
from poqi_runner.votes import SparseVotes

_SAMPLES = 3
"""Number of samples that are shown."""

_MODELS = 6
"""Maximum number of models whose answers are shown."""

_WIDTH = 18
"""Number of characters to which a name or an answer is cut."""


def understood(reading: LoadedAnswers, *, is_verbose: bool = False) -> str:
    """Describe how the data was read; ``is_verbose`` names all unused files."""
    title = "The data was read by this schema:"
    if reading.is_guess:
        title = f"This schema is a guess; to correct it, {how_to_give()}:"
    # In a pipe, lines stay whole for programs that read the schema.  Commands use either stream.
    width = min(measure_width(sys.stdout), measure_width(sys.stderr))
    schema = written(reading.schemas, width - 2) if reading.schemas else ()
    lines = [*schema, "", *_fit_samples(reading, width - 2)]
    notes = [reading.renumbering] if reading.renumbering else []
    if unused := [name for name in reading.unused if name not in reading.own_fields]:
        notes.append(f"fields not used: {', '.join(unused)}")
    if files := (*reading.left_out, *reading.other_files):
        notes.append(f"files not used: {list_files(files, is_verbose=is_verbose)}")
    return "\n".join(
        [
            *wrapped(title, width),
            *(printable(f"  {line}".rstrip()) for line in lines),
            *(line for note in notes for line in wrapped(printable(f"  {note}"), width)),
        ]
    )


def as_json(reading: LoadedAnswers) -> dict[str, object]:
    """Say in a JSON report how the data was read."""
    return {
        "schema": as_keys(reading.schemas or (Schema(),)),
        "is_guess": reading.is_guess,
        "first_samples": first_samples(reading),
        "fields_not_used": reading.unused,
        "files_not_used": [*reading.left_out, *reading.other_files],
        "true_labels": reading.label_match and reading.label_match._asdict(),
        "labels_without_output": reading.labels_without_output,
        **({"renumbering": reading.renumbering} if reading.renumbering else {}),
    }


def first_samples(reading: LoadedAnswers) -> list[str]:
    """Return the lines of a table with the answers to the first samples."""
    return _format_samples(reading, _MODELS)


def _fit_samples(reading: LoadedAnswers, width: int) -> list[str]:
    """Return :func:`first_samples` with as many models as fit ``width``."""
    for models in range(_MODELS, 0, -1):
        lines = _format_samples(reading, models)
        if max(map(len, lines)) <= width:
            break
    return lines


def _format_samples(reading: LoadedAnswers, models: int) -> list[str]:
    answers, truth = reading.answers, reading.truth
    count = min(_SAMPLES, reading.samples)
    cells = dict(islice(_first_answers(reading, count), models))
    names = answers.samples[:count] if answers.samples else range(count)
    columns = [["sample", *map(text_of, names)]]
    columns += (
        [name, *own] for name, own in zip(_short_names([*cells]), cells.values(), strict=True)
    )
    if truth is not None:
        columns.append(["truth", *(_named(reading, label) for label in truth.values[:count])])
    if (more := len(reading.sources) - len(cells)) > 0:
        columns.append([f"{more:,} more", *["..."] * count])
    rows = zip(*columns, strict=True)
    return table([[printable(shortened(cell)) for cell in row] for row in rows]).splitlines()


def _short_names(names: Sequence[str]) -> Sequence[str]:
    """Drop the words that all names share, if they are too long to be shown whole."""
    short = without_common_words(names)
    return short if max(map(len, names)) > _WIDTH and all(short) else names


def shortened(text: str) -> str:
    """Cut the middle out of a long name or answer."""
    text = " ".join(f"{text[: 4 * _WIDTH]}{text[4 * _WIDTH :][-4 * _WIDTH :]}".split())
    return text if len(text) <= _WIDTH else f"{text[: _WIDTH // 2 - 1]}..{text[1 - _WIDTH // 2 :]}"


def _first_answers(reading: LoadedAnswers, count: int) -> Iterator[tuple[str, list[str]]]:
    """Yield the names of some models that answer the first samples, with these answers."""
    votes, names = reading.answers.votes, [one.name for one in reading.sources]
    if isinstance(reading, LoadedNumbers):
        for name, own in zip(names[:_MODELS], reading.numbers, strict=False):
            yield (
                name,
                [
                    text_of(one) if np.ndim(one) == 0 else f"shape {one.shape}"
                    for one in own[:count]
                ],
            )
        return
    if isinstance(votes, SparseVotes):
        is_first = votes.sample < count
        first = np.full((len(names), count), -1)
        first[votes.model[is_first], votes.sample[is_first]] = votes.label[is_first]
    else:
        first = votes[:, :count]
    is_silent = (first.reshape(len(names), -1) < 0).all(axis=1) & (len(names) > _MODELS)
    for model in np.argsort(is_silent, kind="stable")[:_MODELS]:
        yield names[model], [_named(reading, label) for label in first[model]]


def _named(
    reading: LoadedAnswers, label: np.int64 | np.ndarray[tuple[int, ...], np.dtype[np.int64]]
) -> str:
    """Write one answer: a class, some tags, or the size of a mask."""
    classes: Sequence[Hashable] = reading.answers.classes
    if tags := reading.answers.labels_of_sets:
        return "{" + ", ".join(str(tags[n]) for n in np.flatnonzero(label == 1)) + "}"
    if np.ndim(label) or reading.kind == "numbers":
        return f"shape {np.shape(label)}" if np.ndim(label) else text_of(label)
    return "" if label < 0 else text_of(classes[int(label)] if classes else label)
