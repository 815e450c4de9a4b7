"""Layouts of scores with a row for each sample, or transposed: in columns, lists or arrays."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import combinations
from mimetypes import MimeTypes

import numpy as np

from poqi_ensembles.formats.cells import as_numbers
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import ROWS_LOOKED_AT, Column, Rows, Table, some_rows
from poqi_ensembles.guessing.groups import ALL_USED, Grouping
from poqi_ensembles.guessing.layout import (
    ROWS_SUM_UP,
    SharedColumns,
    TableLayout,
    facts_about,
    paths_of,
    pattern_for,
    with_model_in_each,
)
from poqi_ensembles.guessing.score_columns import has_decimals
from poqi_ensembles.guessing.statistics import (
    agreement_of_models,
    are_ranks,
    constant_sum,
    is_descending,
    is_ranked,
    rank_alike,
    rows_of,
)
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.kinds.classes.scores import sum_to
from poqi_ensembles.reading.names import (
    KINDS_OF_NUMBERS,
    LEAST_IS_BEST,
    is_name,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.paths import captured, names_beside, path_of
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import series_of, without_common_parts, words
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError

_BEST_FIRST = "the best comes first"


def layouts_with_row_for_each_sample(
    table: Table, grouping: Grouping, other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the layout of a table that has one row per sample and a group of columns per model.

    ``grouping`` says which columns belong to each model.  ``other_columns`` contains the columns
    that are not scores.

    Raises:
        DataError: the column names say that lower is better, as for distances.
    """
    groups, facts, columns = grouping.groups, grouping.facts, table.scalars
    called = set.intersection(*(set(words_of(name).split()) for name in groups[0]))
    if worse := called & LEAST_IS_BEST:
        raise DataError(
            f"{groups[0][0]} and others are called {min(worse)}, where lower is better; save them "
            "with the opposite sign, or rename them"
        )
    scores = [rows_of(columns[name] for name in names) for names in groups]
    if len(groups[0]) == 1:
        if not is_descending(np.hstack(scores)):
            yield _with_binary_models(table, [name for (name,) in groups], scores, grouping)
        return
    schemas = []
    for number, (names, rows) in enumerate(zip(groups, scores, strict=True)):
        others = {name: one for name, one in other_columns.items() if name not in names}
        classes = () if any(map(is_unnamed, names)) else names
        classes = without_common_parts(classes) if len(groups) > 1 else classes
        paths, ignore = pattern_for(names, table, "class", is_cut=len(groups) > 1)
        schema = Schema(scores=paths, ignore=ignore)
        if is_descending(rows, few=True) and (labels := _labels_beside(others, len(names))):
            schema = Schema(answer=paths_of(*labels), scores=paths_of(*names))
            facts |= {_BEST_FIRST}
        elif is_ranked(rows, classes) or are_ranks(rows):
            return
        else:
            facts |= facts_about(rows, classes, others, shared)
        common = [word for word in words(names[0]) if all(word in words(one) for one in names)]
        called_so = " ".join(common) if classes and common else str(number)
        schemas.append(schema._replace(name=called_so) if len(groups) > 1 else schema)
    if len(groups) == 1:
        hints = grouping.hints + bool(shared.options.usecols)
        yield TableLayout.of_scores("a column for each class", schemas[0], scores, facts, hints)
        return
    if len({one.name for one in schemas}) < len(schemas):
        schemas = [one._replace(name=str(number)) for number, one in enumerate(schemas)]
    what = "a column for each model and class"
    layout = TableLayout.of_scores(what, schemas[0], scores, facts, grouping.hints)
    yield layout._replace(schemas=_as_one(schemas, groups, table), models_in="columns")


def _with_binary_models(
    table: Table, names: Sequence[str], scores: Sequence[Rows], grouping: Grouping
) -> TableLayout:
    """Return the layout in which each column is a model's score for the second of two classes."""
    schema = with_model_in_each("scores", names, table)
    what = "a column for each model"
    layout = TableLayout.of_scores(what, schema, scores, grouping.facts, grouping.hints)
    return layout._replace(models_in="columns")


def _as_one(
    schemas: Sequence[Schema], groups: Sequence[Sequence[str]], table: Table
) -> tuple[Schema, ...]:
    """Replace the schemas of several models by one with ``{model}``, if that reads the same."""
    patterns = {one.scores[0].replace(one.name or "", "{model}", 1) for one in schemas}
    pattern = patterns.pop()
    if patterns or "{model}" not in pattern or any(one.answer for one in schemas):
        return tuple(schemas)
    models = {name: one.name for one, names in zip(schemas, groups, strict=True) for name in names}
    found = {one.name: captured(pattern, one.name) for one in table.columns}
    if any((found[name] or {}).get("model") != model for name, model in models.items()):
        return tuple(schemas)
    ignore = [name for name, parts in found.items() if parts and name not in models]
    return (Schema(scores=(pattern,), ignore=paths_of(*ignore)),)


def _labels_beside(other_columns: Mapping[str, AnyArray], count: int) -> list[str]:
    """Find the ``count`` columns that name the class of each top-k score, such as ``label1``."""
    groups: dict[str, list[str]] = {}
    for name in other_columns:
        groups.setdefault(re.sub(r"\d", "", name), []).append(name)
    for group in groups.values():
        rows = zip(*(other_columns[name][:20].tolist() for name in group), strict=True)
        if len(group) == count and all(len({*row}) == count for row in rows):
            return group
    return []


def layout_with_column_for_each_sample(
    table: Table, names: Sequence[str], shared: SharedColumns
) -> TableLayout:
    """Return the layout in which the columns ``names`` are samples, and each row is a class."""
    columns, taken = table.scalars, {*names}
    classes = [
        name
        for name, column in columns.items()
        if shared.cell_kinds[name] != "fraction" and name not in taken and column.is_distinct
    ]
    paths, ignore = pattern_for(names, table, "sample")
    schema = Schema(answer=paths_of(*classes[:1]), scores=paths, ignore=ignore)
    rows, facts = _transposed(columns[name] for name in names), (ROWS_SUM_UP, ALL_USED)
    return TableLayout.of_scores("a column for each sample", schema, [rows], facts)


def columns_of_samples(table: Table, shared: SharedColumns) -> list[str]:
    """Return the columns that each have the scores of a sample; none if nothing shows that."""
    taken = {*shared.fractional, *_easy_samples(table, shared)}
    columns = [column for name, column in table.scalars.items() if name in taken]
    # One or two columns can sum to 1 by chance, so require more.
    if len(columns) < 2 or len(columns) * shared.tables < 4:
        return []
    names, rows = [column.name for column in columns], _transposed(columns)
    total = constant_sum(some_rows(rows))
    if not shared.fractional:  # Other whole numbers under the names of images are votes.
        return names if total == 1 and shared.tables > 1 else []
    # Logits have no sum, so the names stand in for that fact.
    return names if total or _are_images(table, names, rows) else []


def _transposed(columns: Iterable[Column]) -> Rows:
    return np.stack([as_numbers(one.cells[: 10 * ROWS_LOOKED_AT]) for one in columns])


def _easy_samples(table: Table, shared: SharedColumns) -> Iterator[str]:
    """Yield the columns that are samples if the fractional ones are.

    The rounded scores of an easy sample, such as ``[1.0, 0.0]``, are whole numbers and are equal in
    all files.  They count if they are named after an image as the others are, or have their sum.
    """
    columns, known = table.scalars, {*shared.fractional, *shared.options.parts[0].keys}
    rest = [
        column
        for name, column in columns.items()
        if name not in known and shared.cell_kinds[name] not in ("text", "nothing")
    ]
    if shared.options.usecols or not rest:
        return
    if all(map(_is_image, shared.fractional)):
        yield from (column.name for column in rest if _is_image(column.name))
        return
    rows = some_rows(_transposed(columns[name] for name in shared.fractional))
    series = {*map(series_of, shared.fractional)} if table.has_names else set()
    free = [
        column
        for column in rest
        if series_of(column.name) in series or not _can_name_classes(column, table, rest)
    ]
    for total in 1, 100:
        if sum_to(total, rows):
            yield from (column.name for column in free if sum_to(total, _transposed([column])))


def _can_name_classes(column: Column, table: Table, candidates: Sequence[Column]) -> bool:
    """Return whether a column is a key or a label, as is ``[0, 1]``, which sums to 1 as well."""
    if role_by_name(column.name) is not None:
        return True
    if column is not table.columns[0] or table.rows > 2:
        return False
    return not table.has_names or [one for one in candidates if not has_decimals(one)] == [column]


@cache
def _media_types() -> MimeTypes:
    """Return Python's own types, which are the same on each machine."""
    return MimeTypes()


def _is_image(name: str) -> bool:
    """Return whether a name is that of a file with an image, a sound or a video."""
    media_type = _media_types().guess_type(name, strict=False)[0] if "." in name else None
    return (media_type or "").startswith(("image/", "audio/", "video/"))


def _are_images(table: Table, names: Sequence[str], scores: Rows) -> bool:
    """Return whether the columns ``names`` are files of images or sounds, and the rows classes."""
    if table.rows < 2 or not all(map(_is_image, names)):
        return False
    # In a search for images, these are the classes, and each row is a query.
    others = (name for name in table.scalars.keys() - names if not is_name(name))
    return not any(map(names_samples, others)) and not constant_sum(some_rows(scores.T))


def layouts_of_arrays(
    table: Table,
    lists: Sequence[Column],
    other_columns: Mapping[str, AnyArray],
    shared: SharedColumns,
) -> Iterator[TableLayout]:
    """Yield the possible layouts of ``lists``: arrays, or columns with a list in each cell.

    An array has the shape (samples, classes) or (models, samples, classes).
    """
    if shared.options.usecols:
        lists = [one for one in lists if one.name in shared.options.usecols]
    if labelled := [one for one in lists if one.labels is not None and _varies(one.cells)]:
        yield from _with_labels_in_cells(table, labelled)
        return
    found: dict[str, TableLayout] = {}
    for one in lists:
        if len(one.shape) > 2:
            yield _models_in_array(table, one, shared)
        elif _can_be_scores(one, is_alone=len(lists) == 1):
            if layout := _classes_in_array(table, one, other_columns, shared):
                found[one.name] = layout
    yield from _one_or_all_arrays(table, lists, _best_supported(found))


def _can_be_scores(column: Column, *, is_alone: bool) -> bool:
    # Beside other arrays, whole numbers are rather labels or indices.
    return column.cells.dtype.kind == "f" or (is_alone and column.cells.dtype.kind in "biu")


def _best_supported(found: Mapping[str, TableLayout]) -> dict[str, TableLayout]:
    """Drop a less supported array only if its width differs; at equal width either may be meant."""
    return {
        name: one
        for name, one in found.items()
        if not any(one.facts < each.facts and one.width != each.width for each in found.values())
    }


def _one_or_all_arrays(
    table: Table, lists: Sequence[Column], found: Mapping[str, TableLayout]
) -> Iterator[TableLayout]:
    """Yield the layout in which each array is a model, and those in which one has the scores."""
    facts = frozenset[str]().union(*(one.facts for one in found.values()))
    rows = {one.name: some_rows(one.cells) for one in lists if one.name in found}
    names = _without_copies(rows)
    if _can_be_models({name: found[name].width for name in names}):
        schema = with_model_in_each("scores", names, table)
        scores = [rows[name] for name in names]
        yield TableLayout.of_scores("an array for each model", schema, scores, facts, 1)
    yield from (found[name]._replace(facts=facts) for name in names)


def _without_copies(rows: Mapping[str, Rows]) -> list[str]:
    """Return the names of arrays, with only the first of one model's logits and probabilities."""
    kinds = [name for name in rows if KINDS_OF_NUMBERS.fullmatch(words_of(name))]
    copies = {other for one, other in combinations(kinds, 2) if rank_alike(rows[one], rows[other])}
    return [name for name in rows if name not in copies]


def _can_be_models(widths: Mapping[str, int]) -> bool:
    """Return whether arrays, given by name and number of columns, can each be a model."""
    if any(KINDS_OF_NUMBERS.fullmatch(words_of(name)) for name in without_common_parts([*widths])):
        return False  # A name such as "embeddings" says what an array has, not whose it is.
    # Among three or more, one with other classes is outvoted; of two, nobody knows which is right.
    return len(widths) > 2 or (len(widths) == 2 and len({*widths.values()}) == 1)


def _with_labels_in_cells(table: Table, columns: Sequence[Column]) -> Iterator[TableLayout]:
    """Yield the layout in which each score has its label, such as ``cat:0.9 dog:0.1``."""
    names = [one.name for one in columns]
    schema = Schema(scores=paths_of(*names))
    labels = [one.labels[:20] for one in columns if one.labels is not None]
    # The best classes of one model never repeat in a row, whereas the answers of several do.
    if any(len({*row} - {""}) < np.count_nonzero(row) for row in np.hstack(labels)):
        schema = with_model_in_each("scores", names, table)
    yield TableLayout("labels and numbers in a cell", (schema,))


def _classes_in_array(
    table: Table, column: Column, other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> TableLayout | None:
    """Return the layout in which each row of an array contains the class scores of a sample.

    Rows sorted in descending order are top-k scores.  For these, there is a layout only if another
    array names the class of each score.
    """
    rows, schema = some_rows(column.cells), Schema(scores=paths_of(column.name))
    what = f"a list for each sample in {column.name}" if column.name else "a row for each sample"
    if not is_ranked(rows, ()):
        facts = facts_about(
            rows, names_beside(table, rows.shape[1], "classes"), other_columns, shared
        )
        return TableLayout.of_scores(what, schema, [rows], facts)
    labels = [
        other
        for other in table.columns
        if other.shape == column.shape and other.cells.dtype.kind in "Uiu" and other is not column
    ]
    if not labels:
        return None
    name = max(labels, key=lambda other: other.cells.dtype.kind == "U").name
    schemas = (schema._replace(answer=paths_of(name)),)
    return TableLayout(what, schemas, name, frozenset({_BEST_FIRST}), width=rows.shape[1])


def _models_in_array(table: Table, column: Column, shared: SharedColumns) -> TableLayout:
    """Return the layout of an array of shape (models, samples, classes), or of batches.

    Raises:
        DataError: there are more axes, or they seem to be in another order.
    """
    if len(column.shape) > 3:
        raise DataError(
            f"{table.path} has shape {column.shape}, and outputs have at most three dimensions: "
            "(nodes, samples, classes)"
        )
    cells = column.cells
    nodes, samples, _ = cells.shape
    if nodes > max(samples, 100):
        raise DataError(
            f"{table.path} has shape {cells.shape}, which would be {nodes} nodes for {samples} "
            "samples; save it as (nodes, samples, classes), with numpy.swapaxes"
        )
    for axis in (0, 1):
        if constant_sum(_rows_along(cells, axis)) == 1 and constant_sum(_rows_along(cells, 2)) != 1:
            raise DataError(
                f"{table.path} has shape {cells.shape}, and its numbers sum to 1 along axis "
                f"{axis}, so this axis holds the classes; save it as (nodes, samples, classes), "
                "with numpy.transpose"
            )
    turned = [cells[:, index] for index in range(min(samples, 20))]
    agreed = agreement_of_models([*cells[:20]])
    if agreed < SIGNIFICANT < agreement_of_models(turned):
        raise DataError(
            f"{table.path} has shape {cells.shape}, but the second axis has several outputs for "
            "each sample; keep one, or their mean; for several models, save it as (nodes, samples, "
            "classes), with numpy.swapaxes"
        )
    are_batches = shared.tables > 1 and len(table.columns) == 1 and not table.other_arrays
    what, inner = "an array for each model", "{model}"
    if are_batches and agreed <= SIGNIFICANT:
        what, inner = "an array for each batch", "*"
    path = f"{path_of(column.name)}/{inner}".removeprefix("./")
    return TableLayout(what, (Schema(scores=(path,)),), column.name)


def _rows_along(cells: AnyArray, axis: int) -> Rows:
    """Return up to 1,000 vectors along ``axis`` of a 3-D array, as rows."""
    rows = np.moveaxis(cells[:ROWS_LOOKED_AT, :ROWS_LOOKED_AT, :ROWS_LOOKED_AT], axis, 2)
    return some_rows(rows.reshape(-1, rows.shape[2]))


def _varies(cells: AnyArray) -> bool:
    """Return whether the rows of an array vary; True also for an array with a single row.

    An array that only repeats one row holds data such as saved settings, not a model's outputs.
    """
    return len(cells) == 1 or not np.array_equal(cells[1:], cells[:-1], equal_nan=True)
