"""The user's columns that name the samples, by which a saved table is joined with the user's."""

from collections.abc import Hashable, Sequence
from typing import cast

from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.frames import INDEX
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.repeated_names import are_names_of_samples
from poqi_ensembles.kinds.truth import TruthSearch
from poqi_ensembles.reading.align import column_beside
from poqi_ensembles.reading.names import names_samples
from poqi_ensembles.reading.paths import path_of
from poqi_runner.votes import KeyColumns


def key_columns_of(reading: LoadedAnswers, search: TruthSearch) -> KeyColumns:
    """Return each column that a schema takes for ``sample``, with a cell for each sample."""
    samples = reading.answers.samples or range(reading.samples)
    table = search.files.tables[0]
    names = [name for name, key in reading.used.items() if key == "sample" and not is_unnamed(name)]
    if INDEX in names and table.given_names is not None and INDEX not in table.given_names:
        names.remove(INDEX)  # This is PoQI's name for an index that has none.
    is_whole_name = not search.request.samples and all(
        len(schema.sample) <= 1 and "{sample}" not in "".join([*schema.files, *schema.sheet])
        for schema in reading.schemas
    )
    if not is_whole_name:
        columns = {name: _cells(name, search)[: len(samples)] for name in names}
        return {name: cells for name, cells in columns.items() if cells}
    depth = len(table.index_levels)
    if depth and all(isinstance(name, tuple) and len(name) == depth for name in samples):
        levels = zip(*cast("Sequence[tuple[Hashable, ...]]", samples), strict=True)
        return dict(zip(table.index_levels, levels, strict=True))
    return dict.fromkeys(names, samples)


def find_unused_names(reading: LoadedAnswers, search: TruthSearch) -> tuple[Hashable, ...]:
    """Return the cells of the unused column that likeliest names the samples, if they lack names.

    A guess leaves such a column unused if its values repeat.
    """
    if reading.answers.samples:
        return ()
    unused = (name for name, key in reading.used.items() if not key and not is_unnamed(name))
    columns = {name: _unused_cells(name, search) for name in unused if names_samples(name)}
    for name, cells in sorted(columns.items(), key=lambda item: -len(set(item[1]))):
        if len(set(cells)) > 1 and are_names_of_samples(name, cells[: reading.samples], reading):
            return tuple(cells[: reading.samples])
    return ()


def _unused_cells(name: str, search: TruthSearch) -> Sequence[Hashable]:
    """Return the cells of an unused column, which a user's schema has not even read."""
    table = search.files.tables[0]
    if name in table.skipped and not table.unread:
        return [cell or None for cell in search.outputs.list_unused(name)]
    return _cells(name, search)


def _cells(name: str, search: TruthSearch) -> list[Hashable]:
    """Return what most models have in a column for each sample, with the type that it had."""
    if (found := column_beside(search.models, search.axis, path_of(name))) is None:
        return []
    columns = filter(None, (model.field(path_of(name)) for model in search.models))
    lists = {id(column.values): column.values for column in columns}
    given = {text_of(value): value for values in lists.values() for value in values} | {"": None}
    return [*found[0].mapped(lambda text: given[str(text)]).decoded()]
