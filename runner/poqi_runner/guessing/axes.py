"""Doubt that a guess has found the axis of the samples."""

import re
from collections.abc import Callable, Iterator, Mapping

from poqi_common.words import counted
from poqi_runner.formats.table import Table
from poqi_runner.guessing.layout import Objection
from poqi_runner.kinds.assembly import Found
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.answers import most
from poqi_runner.reading.names import (
    KINDS_OF_NUMBERS,
    SCORES,
    ColumnRole,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_runner.reading.schema import Schema, as_argument

_MODELS_PER_SAMPLE = 20
"""Number of models for each sample above which a dict of dicts may be meant the other way round."""


def with_doubt_about_keys(
    reading: LoadedAnswers, get_document: Callable[[], object]
) -> LoadedAnswers:
    """Add a warning if the outer keys of a dict of dicts give far more models than samples."""
    models = len(reading.sources)
    if models <= _MODELS_PER_SAMPLE * reading.samples:
        return reading
    document = get_document()
    entries = document.values() if isinstance(document, Mapping) else ()
    if not most(isinstance(entry, Mapping) for entry in entries):
        return reading
    role = "answer" if reading.answers.scores is None else "scores"
    role = {"numbers": "number", "tags": "tags"}.get(reading.kind, role)
    return reading.with_warning(
        f"the dict of dicts is read as {models:,} models, such as {reading.names[0]}, and "
        f"{counted(reading.samples, 'sample')}; if its outer keys are the samples, use "
        f"{as_argument(Schema().with_values(role, ('{sample}/{model}',)))}"
    )


def fields_as_samples(found: Found, reading: LoadedAnswers, table: Table) -> Objection | None:
    """Doubt classes of logits that outnumber the samples, or are called like ``img_7``."""
    fields = [name for name, key in found.used.items() if key == "scores"]
    if reading.truth or reading.sources[0].kind != "logits" or len(fields) != reading.classes:
        return None
    if not table.has_names or table.rows < 2 or (reading.answers.samples and not table.has_index):
        return None
    stems = {re.sub(r"\d+", "", name) for name in fields}
    are_like_classes = len(fields) <= table.rows or all(map(_names_class, stems))
    if are_like_classes and not all(stem and names_samples(stem) for stem in stems):
        return None
    return Objection(
        f"the {len(fields):,} fields of {table.path}, such as {fields[0]}, are read as the classes "
        f"of {table.rows:,} samples; if each is a sample, use "
        f"{as_argument(Schema(scores=('{sample}',)))}"
    )


def _names_class(name: str) -> bool:
    """Return whether a name has a word for a class or its score, as ``logit_cat`` has."""
    return any(
        role_by_name(word) is ColumnRole.LABEL
        or SCORES.match(word)
        or KINDS_OF_NUMBERS.fullmatch(word)
        for word in words_of(name).split()
    )


def longer_field(found: Found, reading: LoadedAnswers, table: Table) -> Objection | None:
    """Doubt a square matrix beside a longer field, which can be nested too deep for a column."""
    matrices = [
        column.name
        for column in table.columns
        if found.used.get(column.name) == "scores" and column.shape == (table.rows, table.rows)
        # Logits with a true label for each row leave no doubt.
        if not (reading.truth and column.cells.dtype.kind == "f" and column.cells.min() < 0)
    ]
    if not matrices or not table.is_file:
        return None
    lengths = {name: len(cells) for name, cells in table.other_arrays.items()}
    lengths |= _lengths_in(table.document() if table.document else None)
    longest = max(lengths, key=lengths.__getitem__, default="")
    if lengths.get(longest, 0) <= table.rows:
        return None
    return Objection(
        f"the square matrix {matrices[0]} in {table.path} is read as {table.rows:,} samples, but "
        f"{longest} has {lengths[longest]:,} entries; if these are the answers, give a schema"
    )


def _lengths_in(node: object, above: str = "") -> Iterator[tuple[str, int]]:
    """Yield the path and the length of each list and dict inside dicts."""
    for key, child in node.items() if isinstance(node, dict) else ():
        if isinstance(child, list | dict):
            yield f"{above}{key}", len(child)
            yield from _lengths_in(child, f"{above}{key}/")
