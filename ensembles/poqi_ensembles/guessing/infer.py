"""Choose the likeliest layout of tables with the same columns, ask, or explain why none fits."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.cells import as_numbers, as_text
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.json import excess_of
from poqi_ensembles.formats.table import Column, Table, some_rows, thinned
from poqi_ensembles.guessing.groups import ALL_USED
from poqi_ensembles.guessing.layout import (
    CountsError,
    LayoutError,
    LayoutRival,
    SharedColumns,
    TableLayout,
    paths_of,
    pattern_for,
    with_model_in_each,
)
from poqi_ensembles.guessing.long import (
    layouts_with_number_in_each_row,
    layouts_with_row_for_each_class,
)
from poqi_ensembles.guessing.score_columns import numbers_of_all_tables, with_groupings
from poqi_ensembles.guessing.statistics import (
    are_ranks,
    constant_sum,
    is_descending,
    kind_of_cells,
    rows_of,
)
from poqi_ensembles.guessing.typed_lists import is_beside_answers
from poqi_ensembles.guessing.votes import layouts_of_labels
from poqi_ensembles.guessing.wide import (
    columns_of_samples,
    layout_with_column_for_each_sample,
    layouts_of_arrays,
    layouts_with_row_for_each_sample,
)
from poqi_ensembles.reading.answers import usual
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.names import (
    are_called_voters,
    called_true,
    is_model,
    names_samples,
    without_letter_y,
)
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import are_consecutive
from poqi_runner.errors import DataError

_MOST_TABLES = 50
"""Maximum number of tables with the same columns that are examined."""

_FEW_VOTERS = 50
"""Greatest total of a row of whole numbers that is taken for counts of people's votes."""


def chosen_layout(shared: SharedColumns) -> TableLayout:
    """Return the layout that most tables of ``shared.group`` have.

    Raises:
        DataError: no layout fits.
        LayoutError: equally likely layouts lead to different labels.
    """
    shared = with_groupings(replace(shared, group=_typical(shared.group[:_MOST_TABLES])))
    models_in, first = shared.options.models_in, shared.group[0]
    wanted = models_in if models_in in ("columns", "rows") else ""
    found: dict[object, list[TableLayout]] = {}
    errors = []
    for table in shared.group:
        try:
            for one in {one.key: one for one in _layouts(table, shared)}.values():
                if models_in is None or one.models_in == wanted:
                    found.setdefault(one.key, []).append(one)
        except DataError as error:
            errors.append(error)
    half = len(shared.group) / 2
    if len(errors) >= half:
        raise errors[0]
    candidates = []
    for own in (own for own in found.values() if len(own) > half):
        counts = Counter(fact for one in own for fact in one.facts)
        # One table that lacks a fact does not count against it.
        least = len(own) - (len(own) > 2)
        candidates.append(
            own[0]._replace(facts=frozenset(f for f, n in counts.items() if n >= least))
        )
    candidates = [
        one for one in candidates if not any(one.facts < other.facts for other in candidates)
    ]
    outcomes: dict[object, TableLayout] = {}
    for one in sorted(candidates, key=lambda one: (-one.hints, one.width)):
        outcomes.setdefault(one.outcome, one)
    if not outcomes:
        raise _no_layout_error(first, shared)
    best = next(iter(outcomes.values()))
    tied = [one for one in outcomes.values() if one.hints == best.hints]
    if len(tied) == 1:
        return best
    return _only_one_called_voters(tied) or _columns_or_question([*outcomes.values()], shared)


def _columns_or_question(layouts: list[TableLayout], shared: SharedColumns) -> TableLayout:
    """Take a column for each model, with a warning, if the layouts that tie with it are unlikely.

    Raises:
        LayoutError: another layout is as likely.
    """
    layouts.sort(key=lambda one: (-one.hints, one.models_in != "columns"))
    (best, *others), table = layouts, shared.group[0]
    is_likeliest = all(one.is_unlikely or one.hints < best.hints for one in others)
    # By the convention of data frames each column is a variable.  But the order of the columns must
    # not choose between two groups of voters.
    if not table.is_file and not any(0 < len(best.voters) <= len(one.voters) for one in others):
        is_likeliest = True
    if is_likeliest and best.models_in == "columns" and shared.tables == 1:
        captions = [*dict.fromkeys(layout.caption for layout in others)]
        also = " or ".join(captions[:3])
        return best._replace(
            warning=f"each column is a model, but the table could also have {also}; if so, give a "
            "schema"
        )
    rivals = [LayoutRival(f"if it has {one.caption}", choice=(table, one)) for one in layouts]
    raise LayoutError(f"{table.path} can be read in several ways", table, rivals[:4])


def _only_one_called_voters(layouts: Sequence[TableLayout]) -> TableLayout | None:
    """Choose among separate groups of columns, if only one has names such as ``pred_svm``."""
    names = [name for one in layouts for name in one.voters]
    if not all(one.voters for one in layouts) or len({*names}) < len(names):
        return None
    called = {name for name in names if are_called_voters([name])}
    return next((one for one in layouts if {*one.voters} == called), None)


def _typical(tables: Sequence[Table]) -> Sequence[Table]:
    """Drop tables whose cells are of other kinds than those of most, lest they mislead."""
    if len(tables) < 3:
        return tables
    forms = []
    for table in tables:
        columns = [*table.scalars.values()][:200]
        kinds = [kind_of_cells([one]).replace("binary", "whole") for one in columns]
        numbers = [
            as_numbers(thinned(one.cells))
            for one, kind in zip(columns, kinds, strict=True)
            if kind == "fraction"
        ]
        has_sum = bool(numbers) and constant_sum(np.stack(numbers, axis=1)) is not None
        is_share = [not ((one < 0) | (one > 1)).any() for one in numbers]
        forms.append((*kinds, has_sum, any(is_share) and tuple(is_share)))
    kept = [table for table, form in zip(tables, forms, strict=True) if form == usual(forms)]
    return kept if 2 * len(kept) > len(tables) else tables


def _layouts(table: Table, shared: SharedColumns) -> Iterator[TableLayout]:
    columns, kind = table.scalars, shared.options.kind
    if kind in ("numbers", "multilabel"):
        yield from _layouts_of_numbers_or_tags(table, shared)
        return
    excluded = {*shared.equal_columns, shared.options.label_col}
    lists = [one for one in table.columns if len(one.shape) > 1 and one.name not in excluded]
    if kind in ("votes", "texts"):
        yield from _layouts_of_votes_in_lists(table, lists, shared)
        yield from layouts_of_labels(table, columns, shared)
        return
    keys = [name for name, cell_kind in shared.cell_kinds.items() if cell_kind != "fraction"][:50]
    lists = [one for one in lists if one.cells.dtype.kind not in "UO" and not _is_choice(one)]
    if lists := [one for one in lists if not is_beside_answers(one, table, shared)]:
        yield from layouts_of_arrays(
            table, lists, {name: columns[name].cells for name in keys}, shared
        )
        return
    if samples := columns_of_samples(table, shared):
        yield layout_with_column_for_each_sample(table, samples, shared)
        # The rows of a square can sum to 1 too.  Elsewhere, easy samples would pass for labels.
        if len(shared.fractional) < len(samples) != table.rows:
            return
    others = {name: columns[name].cells for name in keys if shared.fractional or shared.groupings}
    for grouping in shared.groupings:
        may_be_votes = shared.tables == 1 and not (shared.fractional or grouping.facts)
        if may_be_votes and not table.is_file:
            continue  # By the convention of data frames, columns of whole numbers are votes.
        for one in layouts_with_row_for_each_sample(table, grouping, others, shared):
            yield one._replace(is_unlikely=may_be_votes and not one.facts)
    if 1 <= len(shared.fractional) < 4:
        yield from layouts_with_row_for_each_class(table, keys, shared)
    if len(shared.fractional) == 1:
        yield from layouts_with_number_in_each_row(table, others, shared)
    if not shared.fractional and not _columns_of_ranks(table, shared):
        # A constant row sum means vote counts per class; otherwise each column can be a model.
        counts = [one for one in shared.groupings if ALL_USED in one.facts]
        if counts and shared.tables == len(counts[0].groups) == 1 and not shared.options.usecols:
            _refuse_counts(table, counts[0].groups[0])
        yield from layouts_of_labels(table, keys if counts else columns, shared)


def _is_choice(column: Column) -> bool:
    """Return whether each cell of a named column lists a single class number, such as ``[2]``."""
    is_single = column.shape[1:] == (1,) and column.cells.dtype.kind in "iu"
    return bool(column.name and is_single and column.cells.max() > 1)


def _refuse_counts(table: Table, names: Sequence[str]) -> None:
    """Check that a lone table does not have the counts of anonymous votes.

    Raises:
        CountsError: every row adds up as they do.
        LayoutError: most rows do, which leaves two readings.
    """
    columns = table.scalars
    rows = rows_of(columns[name] for name in names)
    if not 1 < (total := constant_sum(rows) or 0) <= _FEW_VOTERS or any(map(is_model, columns)):
        return
    if (np.sum([as_numbers(columns[name].cells) for name in names], axis=0) == total).all():
        raise CountsError(
            f"{table.path} seems to have counts of how often each class was chosen, {total:g} in a "
            "row; counts do not say who gave which vote, and a vote needs each voter's answers",
            table,
        )
    rivals = [
        Rival("if it has counts, which are one model's scores", (Schema(scores=paths_of(*names)),)),
        Rival("if it has a column for each model", keys=Schema(kind="votes"), usecols=(*names,)),
    ]
    doubt = f"most rows of {table.path} add up to {total:g}, so it may have counts and not votes"
    raise LayoutError(doubt, table, rivals)


def _layouts_of_votes_in_lists(
    table: Table, lists: Sequence[Column], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the layout of a lone array of votes, which has a column for each model."""
    if len(table.columns) == len(lists) == 1 and len(lists[0].shape) == 2:
        path = paths_of(lists[0].name)
        if lists[0].shape[1] > 1 and lists[0].labels is None:
            inner = "{sample}" if shared.options.models_in == "rows" else "{model}"
            path = (f"{path[0]}/{inner}".removeprefix("./"),)
        yield TableLayout(
            "an array of votes", (Schema(answer=path),), models_in=shared.options.models_in or ""
        )


def _layouts_of_numbers_or_tags(table: Table, shared: SharedColumns) -> Iterator[TableLayout]:
    """Yield the layouts of numbers or of tags, which take all columns without another purpose."""
    options = shared.options
    free = _free_columns(table, shared)
    numeric = [
        one.name
        for one in free
        if shared.cell_kinds.get(one.name) in ("fraction", "whole", "binary")
        or _is_mostly_numbers(one)
    ]
    columns = _ValueColumns(
        numeric,
        lists=[one.name for one in free if one.name not in table.scalars],
        counters=[name for name in numeric if _counts_rows(table, name, shared)],
    )
    names_models = options.model_col or any(is_model(one.name) for one in table.columns)
    is_wide = shared.tables == 1 and not names_models
    if options.kind == "multilabel":
        yield from _layouts_of_tags(table, columns, is_wide=is_wide)
    elif is_wide and len(numeric) > 1:
        yield from _with_numbers_of_each_model(table, columns)
    else:
        yield from _with_numbers_in_one_column(columns, shared)


class _ValueColumns(NamedTuple):
    """Columns that can have numbers or tags.

    Attributes:
        numeric: those with a number in each cell.
        lists: those with a list in each cell.
        counters: those of ``numeric`` that count up, as row numbers do.
    """

    numeric: list[str]
    lists: list[str]
    counters: list[str]

    @property
    def without_counters(self) -> list[str]:
        """The numeric columns that cannot be row numbers."""
        return [name for name in self.numeric if name not in self.counters]


def _free_columns(table: Table, shared: SharedColumns) -> list[Column]:
    """Return the columns that name neither samples nor models, nor have the true values."""
    options = shared.options
    if chosen := [one for one in table.columns if one.name in options.usecols]:
        return chosen
    said = {options.index_col, options.label_col, options.models_in, *shared.bystanders}
    free = [one for one in table.columns if one.name not in said and not _is_key(one, table)]
    # A tag can have any name, even "target".
    names = without_letter_y([one.name for one in free])
    true = [] if options.kind == "multilabel" else called_true(names)
    if len(true) == len(free) and any(is_model(one.name) for one in table.columns):
        return free  # In a long table, the only column left has the answers, even as "label".
    return [one for one in free if one.name not in true]


def _is_key(column: Column, table: Table) -> bool:
    """Return whether a column names the models or the samples, judging by its header."""
    if not column.name:
        return False
    is_index = is_unnamed(column.name) and table.has_names and column is table.columns[0]
    return is_index or is_model(column.name) or names_samples(column.name)


def _counts_rows(table: Table, name: str, shared: SharedColumns) -> bool:
    if table.rows <= 2 or name in shared.options.usecols:
        return False
    return are_consecutive(as_text(table.scalars[name].cells))


def _layouts_of_tags(
    table: Table, columns: _ValueColumns, *, is_wide: bool
) -> Iterator[TableLayout]:
    """Yield the layouts of tags; ``is_wide`` if the table must have all models side by side.

    Raises:
        LayoutError: it has only one model.
    """
    if is_wide and not columns.lists and len(columns.numeric) > 1:
        raise LayoutError(
            f"{table.path} has tags of only one model; give a file for each model", table
        )
    paths, ignore = pattern_for(columns.without_counters, table, "class")
    if paths:
        yield TableLayout("a column for each tag", (Schema(tags=paths, ignore=ignore),), "tags")
    elif is_wide and len(columns.lists) > 1:
        schema = with_model_in_each("tags", columns.lists, table)
        yield TableLayout("a column for each model", (schema,))
    else:
        for name in columns.lists:
            yield TableLayout("a list for each sample", (Schema(tags=paths_of(name)),), name)


def _with_numbers_of_each_model(table: Table, columns: _ValueColumns) -> Iterator[TableLayout]:
    """Yield the layouts with a column for each model: with those that count up, and without."""

    def layout(what: str, names: Sequence[str], hints: int = 0) -> TableLayout:
        paths, ignore = pattern_for(names, table, "model")
        schema = Schema(number=paths, ignore=ignore)
        return TableLayout(what, (schema,), (*names,), hints=hints, models_in="columns")

    yield layout("a column for each model", columns.numeric)
    if columns.counters and (others := columns.without_counters):
        counter = columns.counters[0]
        # Row numbers that no model comes near are not answers.
        hints = not _is_near_others(table, counter, others)
        yield layout(f"a column for each model but {counter}", others, hints)


def _with_numbers_in_one_column(
    columns: _ValueColumns, shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield a layout for each column that can have all the numbers."""
    # What is equal in all files, or counts up, is an answer only if nothing else is there.
    varying = [name for name in columns.without_counters if name not in shared.equal_columns]
    for name in varying or columns.numeric or columns.lists:
        what = f"the numbers in {name or 'an array'}"
        yield TableLayout(what, (Schema(number=paths_of(name)),), name)


def _is_mostly_numbers(column: Column) -> bool:
    is_flat = len(column.shape) == 1 and not column.is_nested
    return is_flat and bool(np.isfinite(as_numbers(thinned(column.cells))).mean() > 0.5)


def _is_near_others(table: Table, name: str, others: Sequence[str]) -> bool:
    """Return whether in most rows a column differs by less than 1 from one of some others."""
    rows = rows_of(table.scalars[column] for column in (name, *others))
    return bool((abs(rows[:, 1:] - rows[:, :1]) < 1).any(axis=1).mean() > 0.5)


def _columns_of_ranks(table: Table, shared: SharedColumns) -> list[str]:
    """Return the columns in which each row is a permutation of 1, 2, 3, ...; or an empty list."""
    whole = [name for name, kind in shared.cell_kinds.items() if kind == "whole"]
    if len(whole) < 3 or table.rows < 2 or not shared.groupings:
        return []
    return whole if are_ranks(numbers_of_all_tables([table.scalars], whole)) else []


def _no_layout_error(table: Table, shared: SharedColumns) -> DataError:
    if not table.columns and table.document and (excess := excess_of(table.document())):
        return LayoutError(f"{table.path} {excess}", table)
    for one in table.columns:
        if one.problem and (one.is_abbreviated or len(table.columns) == 1):
            return DataError(f"{table.path} {one.problem}")
        if (
            len(one.shape) == 2
            and one.cells.dtype.kind in "biuf"
            and is_descending(some_rows(one.cells))
        ):
            return DataError(
                f"{table.path} has scores sorted from best to worst in {one.name or 'its rows'}, "
                "but does not say which class each belongs to; save the names of the best "
                "classes as well"
            )
    if ranks := _columns_of_ranks(table, shared):
        return DataError(
            f"{table.path} has the rank of each class in {ranks[0]} and others; save scores "
            "instead of ranks"
        )
    arrays = [f"{one.name} {one.cells.dtype} {one.shape}".strip() for one in table.columns[:5]]
    only = f", only {', '.join(arrays)}" if table.path.suffix in (".npy", ".npz") else ""
    return LayoutError(f"{table.path} has no outputs that PoQI recognizes{only}", table)
