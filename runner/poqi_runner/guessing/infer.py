"""Choose the likeliest layout of tables with the same columns, ask, or explain why none fits."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from poqi_common.words import first_of
from poqi_runner.errors import DataError
from poqi_runner.formats.cells import as_numbers, as_text
from poqi_runner.formats.coded import Coded
from poqi_runner.formats.header import is_unnamed
from poqi_runner.formats.json import excess_of
from poqi_runner.formats.table import Column, Rows, Table, some_rows, thinned
from poqi_runner.guessing.groups import ALL_USED, Grouping, groupings
from poqi_runner.guessing.layout import (
    LayoutError,
    SharedColumns,
    TableLayout,
    paths_of,
    pattern_for,
    with_model_in_each,
)
from poqi_runner.guessing.long import (
    layouts_with_number_in_each_row,
    layouts_with_row_for_each_class,
)
from poqi_runner.guessing.statistics import (
    are_ranks,
    constant_sum,
    is_descending,
    kind_of_cells,
    rows_of,
)
from poqi_runner.guessing.votes import have_votes, layouts_of_labels
from poqi_runner.guessing.wide import (
    layouts_of_arrays,
    layouts_with_column_for_each_sample,
    layouts_with_row_for_each_sample,
)
from poqi_runner.reading.answers import usual
from poqi_runner.reading.names import (
    COSTS,
    TRUE_ROLES,
    called_true,
    has_answers,
    is_model,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_runner.reading.schema import Schema
from poqi_runner.reading.spelling import are_consecutive, without_common_parts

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
    shared = _with_groupings(replace(shared, group=_typical(shared.group[:_MOST_TABLES])))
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
    for one in sorted(
        candidates, key=lambda one: (-one.hints, one.width, "but" in one.description.split())
    ):
        outcomes.setdefault(one.outcome, one)
    if not outcomes:
        raise _no_layout_error(first, shared)
    best, *others = outcomes.values()
    if others and others[0].hints == best.hints:
        layouts = sorted(
            outcomes.values(), key=lambda one: (-one.hints, one.models_in != "columns")
        )
        raise LayoutError(_several_ways(first, layouts), first, layouts[:4])
    return best


def _several_ways(table: Table, layouts: Sequence[TableLayout]) -> str:
    """Say that layouts are equally likely; if they differ only in their voters, say in which."""
    doubt = f"{table.path} can be read in several ways"
    if not all(one.voters for one in layouts):
        return doubt
    counts = Counter(name for one in layouts for name in one.voters)
    disputed = [name for name, count in counts.items() if count < len(layouts)]
    return f"{doubt}, with or without a vote for {first_of(disputed, 8)}"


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
        is_share = [bool(np.nanmin(one) >= 0 and np.nanmax(one) <= 1) for one in numbers]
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
    if lists := [one for one in lists if one.cells.dtype.kind not in "UO"]:
        yield from layouts_of_arrays(
            table, lists, {name: columns[name].cells for name in keys}, shared
        )
        return
    others = {name: columns[name].cells for name in keys if shared.fractional or shared.groupings}
    yield from layouts_with_column_for_each_sample(table, shared)
    for grouping in shared.groupings:
        if not (table.is_file or shared.fractional or grouping.facts or shared.tables > 1):
            continue  # By the convention of data frames, columns of whole numbers are votes.
        yield from layouts_with_row_for_each_sample(table, grouping, others, shared)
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


def _refuse_counts(table: Table, names: Sequence[str]) -> None:
    """Check that a lone table does not have the counts of anonymous votes.

    Raises:
        LayoutError: it seems to have them.
    """
    rows = rows_of(table.scalars[name] for name in names)
    if 1 < (total := constant_sum(rows) or 0) <= _FEW_VOTERS and not any(
        map(is_model, table.scalars)
    ):
        raise LayoutError(
            f"{table.path} seems to have counts of how often each class was chosen, {total:g} in a "
            "row; counts do not say who gave which vote, and a vote needs each voter's answers",
            table,
        )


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
    options, are_tags = shared.options, shared.options.kind == "multilabel"
    names = [one.name for one in table.columns]
    others = {options.index_col, options.label_col, options.models_in}
    free = [
        one
        for one in table.columns
        if one.name not in others
        and not (is_model(one.name) or (one.name and names_samples(one.name)))
        and not (is_unnamed(one.name) and table.has_names and one.name and one is table.columns[0])
    ]
    true = [] if are_tags else called_true([column.name for column in free])
    if len(true) < len(free) or not any(map(is_model, names)):
        free = [one for one in free if one.name not in true]
    free = [one for one in table.columns if one.name in options.usecols] or free
    numeric = [
        one.name
        for one in free
        if shared.cell_kinds.get(one.name) in ("fraction", "whole", "binary")
        or _is_mostly_numbers(one)
    ]
    lists = [one.name for one in free if one.name not in table.scalars]
    counters = [
        name
        for name in numeric
        if table.rows > 2
        and name not in options.usecols
        and are_consecutive(as_text(table.scalars[name].cells))
    ]
    is_wide = shared.tables == 1 and not (options.model_col or any(map(is_model, names)))
    if are_tags:
        if is_wide and not lists and len(numeric) > 1:
            raise LayoutError(
                f"{table.path} has tags of only one model; give a file for each model", table
            )
        paths, ignore = pattern_for(
            [name for name in numeric if name not in counters], table, "class"
        )
        if paths:
            yield TableLayout("a column for each tag", (Schema(tags=paths, ignore=ignore),), "tags")
        elif is_wide and len(lists) > 1:
            schema = with_model_in_each("tags", lists, table)
            yield TableLayout("a column for each model", (schema,))
        else:
            yield from (
                TableLayout("a list for each sample", (Schema(tags=paths_of(n)),), n) for n in lists
            )
    elif is_wide and len(numeric) > 1:
        for own in dict.fromkeys([(*numeric,), tuple(n for n in numeric if n not in counters)]):
            what = "a column for each model" + (
                f" but {counters[0]}" if len(own) < len(numeric) else ""
            )
            paths, ignore = pattern_for(own, table, "model")
            # Row numbers that no model comes near are not answers.
            hints = len(own) < len(numeric) and not _is_near_others(table, counters[0], own)
            if own:
                yield TableLayout(
                    what,
                    (Schema(number=paths, ignore=ignore),),
                    own,
                    hints=hints,
                    models_in="columns",
                )
    else:
        varying = [name for name in numeric if name not in (*shared.equal_columns, *counters)]
        for name in varying or numeric or lists:
            yield TableLayout(
                f"the numbers in {name or 'an array'}", (Schema(number=paths_of(name)),), name
            )


def _is_mostly_numbers(column: Column) -> bool:
    is_flat = len(column.shape) == 1 and not column.is_nested
    return is_flat and bool(np.isfinite(as_numbers(thinned(column.cells))).mean() > 0.5)


def _is_near_others(table: Table, name: str, others: Sequence[str]) -> bool:
    """Return whether in most rows a column differs by less than 1 from one of some others."""
    rows = rows_of(table.scalars[column] for column in (name, *others))
    return bool((abs(rows[:, 1:] - rows[:, :1]) < 1).any(axis=1).mean() > 0.5)


def _with_groupings(shared: SharedColumns) -> SharedColumns:
    """Find the possible ways to group the columns by model; return ``shared`` with them added.

    The result also says what each column contains, such as text, integers or fractions.
    """
    tables = [table.scalars for table in shared.group]
    columns = [*tables[0].values()]
    cell_kinds = {one.name: kind_of_cells([each[one.name] for each in tables]) for one in columns}
    if shared.options.kind in ("votes", "texts", "numbers", "multilabel"):
        return replace(shared, cell_kinds=cell_kinds)
    for name, cell_kind in cell_kinds.items():
        if cell_kind == "fraction" and has_answers(name) and _few_have_fractions(tables[0], name):
            cell_kinds[name] = "whole"
    options, are_named = shared.options, not all(is_unnamed(one.name) for one in columns)
    excluded = {options.index_col, options.label_col}
    written = [
        name
        for name, cell_kind in cell_kinds.items()
        if cell_kind not in ("text", "nothing") and _has_decimals(tables[0][name])
    ]
    if len(written) < 2 or constant_sum(_numbers_of_all_tables(tables, written)) != 1:
        # If all columns sum up to 1, they are classes, even those that are equal in all files.
        excluded |= shared.equal_columns
    chosen = {cell_kinds[name] for name in options.usecols if name in cell_kinds}
    # A single integer column contains labels, but several can be scores for the classes.
    are_numbers = "fraction" in chosen or (
        len(options.usecols) > 1 and options.models_in != "columns"
    )
    numbers, fractional = [], []
    for name, cell_kind in cell_kinds.items():
        if name not in options.usecols if options.usecols else name in excluded:
            continue
        # A column of only 1.0 and 0.0 can still be scores, of a fully confident network.
        is_sure = cell_kind == "binary" and name in written and role_by_name(name) is None
        is_sure &= "fraction" in cell_kinds.values()
        # pandas also writes the votes 0 and 1 so, if a column has gaps.
        is_sure = is_sure and (shared.tables > 1 or "" not in tables[0][name].texts.values)
        if cell_kind == "fraction" or is_sure or (are_numbers and cell_kind in ("whole", "binary")):
            numbers.append(name)
            fractional.append(name)
        elif cell_kind in ("whole", "binary") and not chosen and role_by_name(name) is None:
            is_key = is_model(name) or names_samples(name) or (are_named and is_unnamed(name))
            numbers += [] if is_key else [name]
    if len(fractional) == 1 and not chosen and COSTS.search(words_of(fractional[0])):
        if any(cell_kinds[column.name] == "text" and not column.is_distinct for column in columns):
            numbers, fractional = [], []  # The fractions are a time or price, not scores.
    if fractional and not chosen and _describe_votes(columns, cell_kinds, fractional, shared):
        numbers, fractional = [], []  # The fractions describe the samples, such as a latitude.
    if len(fractional) > 1 and not chosen:
        answers = [
            one.name
            for one in columns
            if cell_kinds[one.name] == "text" and 2 * len(one.texts.values) <= one.shape[0]
        ]
        is_ranking = is_descending(_numbers_of_all_tables(tables, fractional), few=True)
        if (
            sorted(without_common_parts(answers)) == sorted(without_common_parts(fractional))
            and not is_ranking
        ):
            # Each model has a column of answers and one of confidences; only the answers count.
            numbers, fractional = [], []
    if fractional:  # Drop counts, written as 0, but keep an all-zero class, written as 0.0.
        numbers = [name for name in numbers if name in written or name in fractional]
    shared = replace(shared, cell_kinds=cell_kinds, fractional=tuple(fractional))
    if len(numbers) < 2:
        return shared
    rows = _numbers_of_all_tables(tables, numbers)
    is_alone = shared.tables < 2 and not any(map(is_model, {*cell_kinds} - {*numbers}))
    found = [*groupings(tuple(numbers), tuple(fractional), rows, shared.label_count, is_alone)]
    if options.usecols:  # The user has named exactly the columns of the classes.
        whole = [one for one in found if sum(map(len, one.groups)) == len(numbers)]
        found = whole or [Grouping((tuple(numbers),))]
    return replace(shared, groupings=tuple(found))


def _few_have_fractions(columns: Mapping[str, Column], name: str) -> bool:
    """Return whether in a table that names each row's model, most have only whole numbers."""
    models = next((one.texts for key, one in columns.items() if is_model(key)), None)
    values = as_numbers(columns[name].cells) if models else np.zeros(0)
    is_fraction = np.isinf(values) | (np.nan_to_num(values) % 1 > 0)
    return models is not None and 2 * len(models.take(is_fraction.nonzero()[0]).used) < len(
        models.values
    )


def _describe_votes(
    columns: Sequence[Column],
    kinds: Mapping[str, str],
    fractional: Sequence[str],
    shared: SharedColumns,
) -> bool:
    """Return whether other columns have votes, so that the fractions are not scores."""
    if have_votes([one for one in columns if kinds[one.name] == "text"], 3):
        return True
    whole = [
        one
        for one in columns
        if kinds[one.name] in ("whole", "binary") and role_by_name(one.name) not in TRUE_ROLES
    ]
    # Class numbers count only if they are the most columns, as scores can be whole by chance.
    return shared.tables == len(fractional) == 1 and have_votes(whole, 3)


def _has_decimals(column: Column) -> bool:
    held = column.held
    return (
        "." in str(held.values[held.codes[0]])
        if isinstance(held, Coded)
        else held.dtype.kind == "f"
    )


def _numbers_of_all_tables(tables: Sequence[Mapping[str, Column]], names: Sequence[str]) -> Rows:
    """Stack up to 1,000 rows of each table into one array with the numeric columns ``names``.

    Rows with a missing value are dropped.  If none would remain, missing values become 0 instead.
    """
    rows = np.concatenate([rows_of(columns[name] for name in names) for columns in tables])
    sound = rows[~np.isnan(rows).any(axis=1)]
    return np.asarray(sound if len(sound) else np.nan_to_num(rows))


def _columns_of_ranks(table: Table, shared: SharedColumns) -> list[str]:
    """Return the columns in which each row is a permutation of 1, 2, 3, ...; or an empty list."""
    whole = [name for name, kind in shared.cell_kinds.items() if kind == "whole"]
    if len(whole) < 3 or table.rows < 2 or not shared.groupings:
        return []
    return whole if are_ranks(_numbers_of_all_tables([table.scalars], whole)) else []


def _no_layout_error(table: Table, shared: SharedColumns) -> DataError:
    if not table.columns and table.document and (excess := excess_of(table.document())):
        return LayoutError(f"{table.path} {excess}", table)
    for one in table.columns:
        if one.problem and ("abbreviated" in one.problem or len(table.columns) == 1):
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
