"""Doubt that a guess has found the axis of the samples."""

import re
from collections.abc import Callable, Iterator, Mapping

from poqi_common.words import counted
from poqi_ensembles.formats.table import Table
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import most
from poqi_ensembles.reading.doubts import Doubt, Rival, Topic
from poqi_ensembles.reading.names import (
    KINDS_OF_NUMBERS,
    SCORES,
    ColumnRole,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema, as_argument

_MODELS_PER_SAMPLE = 20
"""Number of models for each sample above which the data may be meant the other way round."""


def with_doubt_about_models(
    reading: LoadedAnswers, request: ReadRequest, get_document: Callable[[], object] | None
) -> LoadedAnswers:
    """Add a doubt if a guess gives far more models than samples, and no column names them.

    ``get_document`` gives the user's object, or the content of a lone JSON file.
    """
    models, samples = len(reading.sources), reading.samples + reading.cut_samples
    if models <= _MODELS_PER_SAMPLE * samples or request.models_in or request.parts[0].model:
        return reading
    document = get_document and get_document()
    entries = document.values() if isinstance(document, Mapping) else ()
    # Many models with one plain answer each are the usual vote on a single question.
    are_lists = bool(entries) and not reading.is_guess and samples > 1
    role = "answer" if reading.answers.scores is None else "scores"
    role = {"numbers": "number", "tags": "tags"}.get(reading.kind, role)
    are_dicts = most(isinstance(entry, Mapping) for entry in entries)
    if are_dicts:
        schema = Schema().with_values(role, ("{sample}/{model}",))
        advice = f"if its outer keys are the samples, use {as_argument(schema)}"
    elif not are_lists and (not reading.is_guess or any(one.model for one in reading.schemas)):
        return reading
    elif entries and not (reading.schemas and reading.schemas[0].files):
        advice = "if its keys are the samples, give a dict with the answers of each model instead"
    else:
        advice = _advise_on_turning(reading)
    as_read = Schema().with_values(role, ("{model}/{sample}" if are_dicts else "{model}",))
    own = "the schema below" if reading.is_guess else as_argument(as_read)
    doubt = (
        f"the data is read as {models:,} models, such as {reading.names[0]}, and "
        f"{counted(samples, 'sample')}; if that is right, use {own}; {advice}"
    )
    return reading.with_warning(Doubt(doubt, topic=Topic.ANSWERS))


def _advise_on_turning(reading: LoadedAnswers) -> str:
    """Say how to read the models of a guess as the samples, and its samples as the models."""
    schema, *others = reading.schemas
    keys = {"column": schema.values, "file": schema.files, "sheet": schema.sheet}
    places = [place for place, paths in keys.items() if "{model}" in "".join(paths)]
    is_flat = schema.role in ("answer", "number")
    # Rows without names are counted as models only in one table of votes or numbers.
    if others or len(places) != 1 or not (schema.sample or (is_flat and places == ["column"])):
        return (
            "if these models are the samples, save the answers of each model in a file of its own"
        )
    values, files, sheet = (
        tuple(path.replace("{model}", "{sample}") for path in paths) for paths in keys.values()
    )
    turned = Schema(files=files, sheet=sheet, model=schema.sample, ignore=schema.ignore)
    turned = turned.with_values(schema.role, values)
    return f"if each {places[0]} is a sample and each row a model, use {as_argument(turned)}"


def fields_as_samples(found: Found, reading: LoadedAnswers, table: Table) -> Doubt | None:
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
    return Doubt(
        f"the {len(fields):,} fields of {table.path}, such as {fields[0]}, are read as the classes "
        f"of {counted(table.rows, 'sample')}",
        [Rival("if each is a sample", (Schema(scores=("{sample}",)),))],
    )


def _names_class(name: str) -> bool:
    """Return whether a name has a word for a class or its score, as ``logit_cat`` has."""
    return any(
        role_by_name(word) is ColumnRole.LABEL
        or SCORES.match(word)
        or KINDS_OF_NUMBERS.fullmatch(word)
        for word in words_of(name).split()
    )


def longer_field(found: Found, reading: LoadedAnswers, table: Table) -> Doubt | None:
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
    return Doubt(
        f"the square matrix {matrices[0]} in {table.path} is read as "
        f"{counted(table.rows, 'sample')}, but {longest} has {lengths[longest]:,} entries, which "
        "may be the answers"
    )


def _lengths_in(node: object, above: str = "") -> Iterator[tuple[str, int]]:
    """Yield the path and the length of each list and dict inside dicts."""
    for key, child in node.items() if isinstance(node, dict) else ():
        if isinstance(child, list | dict):
            yield f"{above}{key}", len(child)
            yield from _lengths_in(child, f"{above}{key}/")
