"""Find the columns that can be scores of classes, among ids, votes, times and confidences."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from poqi_ensembles.formats.cells import as_numbers
from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Rows
from poqi_ensembles.guessing.bystanders import find_bystanders, list_model_columns
from poqi_ensembles.guessing.groups import Grouping, groupings
from poqi_ensembles.guessing.layout import SharedColumns
from poqi_ensembles.guessing.ranks import Ranks, find_ranks
from poqi_ensembles.guessing.statistics import constant_sum, is_descending, kind_of_cells, rows_of
from poqi_ensembles.guessing.votes import have_votes
from poqi_ensembles.reading.names import (
    COSTS,
    TRUE_ROLES,
    has_answers,
    is_model,
    is_prediction,
    is_variant,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.spelling import without_common_parts


def with_groupings(shared: SharedColumns) -> SharedColumns:
    """Find the possible ways to group the columns by model; return ``shared`` with them added.

    The result also says what each column contains, such as text, integers or fractions.
    """
    tables = [table.scalars for table in shared.group]
    cell_kinds = {name: kind_of_cells([each[name] for each in tables]) for name in tables[0]}
    shared = replace(shared, cell_kinds=cell_kinds)
    ranks = _find_named_ranks(shared)
    bystanders = find_bystanders(shared) | {*ranks.lower}
    shared = replace(shared, bystanders=bystanders, first_choices=ranks.first)
    if shared.options.kind in ("votes", "texts", "numbers", "multilabel"):
        return shared
    for name, cell_kind in cell_kinds.items():
        # In a long table of class numbers, the fractions of a few models are their own fault.
        if cell_kind == "fraction" and has_answers(name) and _few_have_fractions(tables[0], name):
            cell_kinds[name] = "whole"
    numbers, fractional = _score_columns(shared, tables)
    shared = replace(shared, fractional=tuple(fractional))
    if len(numbers) < 2:
        return shared
    return replace(shared, groupings=_groupings_of(numbers, shared, tables))


def _find_named_ranks(shared: SharedColumns) -> Ranks:
    if shared.options.usecols or shared.options.kind in ("numbers", "multilabel", "texts"):
        return Ranks()
    ranks = find_ranks(shared.group[0].scalars)
    return ranks if ranks.are_named else Ranks()


def _score_columns(
    shared: SharedColumns, tables: Sequence[Mapping[str, Column]]
) -> tuple[list[str], list[str]]:
    """Return the columns that can be scores or counts, and those among them that are scores."""
    kinds = shared.cell_kinds
    written = [
        name
        for name, cell_kind in kinds.items()
        if cell_kind not in ("text", "nothing") and has_decimals(tables[0][name])
        if name not in shared.bystanders
    ]
    candidates = _candidates(shared, tables, written)
    fractional = [name for name in candidates if _is_score(name, shared, tables[0], written)]
    is_chosen = any(name in kinds for name in shared.options.usecols)
    if fractional and not is_chosen and _are_beside_votes(fractional, shared, tables):
        return [], []
    counts = set() if is_chosen else {*_possible_counts(candidates, shared)}
    if fractional:  # Drop counts, written as 0, but keep an all-zero class, written as 0.0.
        counts &= {*written}
    taken = counts | {*fractional}
    return [name for name in candidates if name in taken], fractional


def _candidates(
    shared: SharedColumns, tables: Sequence[Mapping[str, Column]], written: Sequence[str]
) -> list[str]:
    """Return the columns that the user has chosen, or else those without another known use.

    ``written`` has the columns whose numbers are written with decimals.
    """
    options = shared.options
    if options.usecols:
        return [name for name in shared.cell_kinds if name in options.usecols]
    excluded = {options.index_col, options.label_col, *shared.bystanders}
    # If all columns sum up to 1, they are classes, even those that are equal in all files.
    if len(written) < 2 or constant_sum(numbers_of_all_tables(tables, written)) != 1:
        excluded |= shared.equal_columns
    return [name for name in shared.cell_kinds if name not in excluded]


def _is_score(
    name: str, shared: SharedColumns, columns: Mapping[str, Column], written: Sequence[str]
) -> bool:
    """Return whether a column has fractions, or whole numbers that are evidently scores."""
    kinds, options = shared.cell_kinds, shared.options
    if kinds[name] not in ("whole", "binary"):
        return kinds[name] == "fraction"
    # A single integer column that the user has chosen has labels, but several can be scores.
    if any(kinds.get(chosen) == "fraction" for chosen in options.usecols):
        return True
    if len(options.usecols) > 1 and options.models_in != "columns":
        return True
    if kinds[name] != "binary" or name not in written or role_by_name(name) is not None:
        return False
    # A column of only 1.0 and 0.0 can be the scores of a fully confident network.  But pandas also
    # writes the votes 0 and 1 so, if a column has gaps.
    has_gaps = shared.tables == 1 and "" in columns[name].texts.values
    return "fraction" in kinds.values() and not has_gaps


def _possible_counts(names: Sequence[str], shared: SharedColumns) -> Iterator[str]:
    """Yield the columns of whole numbers whose names suggest neither keys nor labels."""
    has_header = not all(map(is_unnamed, shared.cell_kinds))
    for name in names:
        if shared.cell_kinds[name] not in ("whole", "binary") or role_by_name(name) is not None:
            continue
        is_index = has_header and is_unnamed(name)
        if not (is_index or is_model(name) or names_samples(name) or name in shared.first_choices):
            yield name


def _are_beside_votes(
    fractional: Sequence[str], shared: SharedColumns, tables: Sequence[Mapping[str, Column]]
) -> bool:
    """Return whether other columns have the answers, and the fractions only accompany them."""
    kinds, columns = shared.cell_kinds, [*tables[0].values()]
    texts = [one for one in columns if kinds[one.name] == "text"]
    is_cost = len(fractional) == 1 and COSTS.search(words_of(fractional[0]))
    if is_cost and not all(one.is_distinct for one in texts):
        return True  # The fractions are a time or price, and a text that repeats is the answer.
    if _describe_votes(columns, kinds, fractional, shared):
        return True  # The fractions describe the samples, such as a latitude.
    return len(fractional) > 1 and _are_confidences(fractional, texts, tables)


def _are_confidences(
    fractional: Sequence[str], texts: Sequence[Column], tables: Sequence[Mapping[str, Column]]
) -> bool:
    """Return whether each model has a column of answers, and one that says how sure it is."""
    answers = [one.name for one in texts if 2 * len(one.texts.values) <= one.shape[0]]
    if sorted(without_common_parts(answers)) != sorted(without_common_parts(fractional)):
        return False
    # The best classes of one model have such pairs of columns too, but their scores descend.
    return not is_descending(numbers_of_all_tables(tables, fractional), few=True)


def _groupings_of(
    numbers: Sequence[str], shared: SharedColumns, tables: Sequence[Mapping[str, Column]]
) -> tuple[Grouping, ...]:
    """Return the ways to divide the columns ``numbers`` among models."""
    rows = numbers_of_all_tables(tables, numbers)
    is_alone = shared.tables < 2 and not any(map(is_model, {*shared.cell_kinds} - {*numbers}))
    found = (*groupings(tuple(numbers), shared.fractional, rows, shared.label_count, is_alone),)
    if not shared.options.usecols:
        return found
    # The user has named exactly the columns of the classes.
    whole = tuple(one for one in found if sum(map(len, one.groups)) == len(numbers))
    return whole or (Grouping((tuple(numbers),)),)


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
    is_wide = shared.tables == 1 and not list_model_columns(shared.group[0], shared)
    texts = [one for one in columns if kinds[one.name] == "text"]
    # Beside one model's answers, columns that agree are true labels, class names or counters.
    if have_votes(texts, 3):
        return is_wide or not _score_classes_in(texts, fractional, shared)
    whole = [
        one
        for one in columns
        if kinds[one.name] in ("whole", "binary") and role_by_name(one.name) not in TRUE_ROLES
    ]
    if not (is_wide or any(_has_answers_by_name(one.name) for one in whole)):
        return False
    # Class numbers count only if they are the most columns, as scores can be whole by chance.
    return shared.tables == len(fractional) == 1 and have_votes(whole, 3)


def _score_classes_in(
    texts: Sequence[Column], fractional: Sequence[str], shared: SharedColumns
) -> bool:
    """Return whether fractions add up to 1, and are called like the labels in ``texts``."""
    if len(fractional) < 2 or any(_has_answers_by_name(one.name) for one in texts):
        return False
    labels = {label for one in texts for label in shared.texts(one.name)}
    pairs = zip(fractional, without_common_parts(fractional), strict=True)
    classes = [name for name, inner in pairs if name in labels or inner in labels]
    tables = [table.scalars for table in shared.group]
    return len(classes) > 1 and constant_sum(numbers_of_all_tables(tables, classes)) == 1


def _has_answers_by_name(name: str) -> bool:
    """Return whether a name is like ``pred`` or ``label``, and not like ``name`` or ``idx``."""
    return (is_prediction(name) or has_answers(name)) and not is_variant(name)


def has_decimals(column: Column) -> bool:
    """Return whether a column's numbers are written like ``1.0``, and not like ``1``."""
    held = column.held
    return (
        "." in str(held.values[held.codes[0]])
        if isinstance(held, Coded)
        else held.dtype.kind == "f"
    )


def numbers_of_all_tables(tables: Sequence[Mapping[str, Column]], names: Sequence[str]) -> Rows:
    """Stack up to 1,000 rows of each table into one array with the numeric columns ``names``.

    Rows with a missing value are dropped.  If none would remain, missing values become 0 instead.
    """
    rows = np.concatenate([rows_of(columns[name] for name in names) for columns in tables])
    sound = rows[~np.isnan(rows).any(axis=1)]
    return np.asarray(sound if len(sound) else np.nan_to_num(rows))
