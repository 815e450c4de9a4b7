"""Match the rows of true answers to the samples of the outputs: by ids, or by position.

Classes and texts get every possible way, and the models' accuracy chooses among these.  Tags and
numbers get one way, which follows from the ids alone.  If the user says how rows are matched,
:mod:`.match_key` takes the place of this module.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np

from poqi_common.words import counted, inflected
from poqi_ensembles.errors import extend_message
from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import Coded, Indices, first_rows, text_of
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.kinds.match_key import advise_on_match
from poqi_ensembles.kinds.output_samples import (
    OutputSamples,
    RowMatch,
    are_row_numbers,
    counts_rows,
)
from poqi_ensembles.reading.align import align, column_beside
from poqi_ensembles.reading.answers import Complaints, ModelAnswers
from poqi_ensembles.reading.doubts import about_order
from poqi_ensembles.reading.label_match import MatchedBy
from poqi_ensembles.reading.names import (
    ColumnRole,
    is_name,
    names_samples,
    role_by_name,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.spelling import (
    are_consecutive,
    are_consecutive_in_any_order,
    same_samples,
    samples_in_common,
)
from poqi_ensembles.reading.truth_keys import (
    MATCH_BY_INDEX,
    SampleNames,
    TruthKeys,
    match_integers,
    match_keys,
)
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting


def match_given_rows(
    texts: Sequence[str],
    keys: TruthKeys | None,
    outputs: OutputSamples,
    lead_of: Callable[[Indices, Indices], float],
) -> RowMatch:
    """Return how labels from Python are matched to the samples.

    ``lead_of`` is that of :func:`.match_integers`.

    Raises:
        DataError: their keys do not fit; or they go by position, and not each sample has one.
    """
    rows = None
    if keys is not None and keys.are_integers:
        names = SampleNames(outputs.axis.names, outputs.total, outputs.key_columns())
        rows = match_integers(keys, texts, names, lead_of, outputs.files.warnings)
    elif keys is not None:
        samples = outputs.axis.names or range(outputs.total)
        has_column = bool(outputs.key_columns())
        rows = match_keys(keys, texts, samples, outputs.files.warnings, has_key_column=has_column)
    if keys is not None and rows is not None:
        way = RowMatch(MatchedBy.INDEX if keys.is_index else MatchedBy.KEY, rows)
        # An index of integers that has lost against the position still lets labels be empty.
        if keys.are_integers and way.keeps_order and len(texts) == outputs.total:
            if [*keys.texts[: outputs.axis.size]] != outputs.list_names():
                return RowMatch(MatchedBy.POSITION, rows, allows_gaps=True)
        return way
    if len(texts) != outputs.total:
        # Unnamed integers may number former rows, and then the advice would mix up the labels.
        may_be_names = keys is not None and (keys.name or not keys.are_integers)
        advice = f"; {MATCH_BY_INDEX}" if may_be_names else ""
        raise DataError(
            f"there {inflected(outputs.total, 'is', 'are')} {counted(outputs.total, 'sample')}, "
            f"but {counted(len(texts), 'label')}{advice}"
        )
    if "" in texts:
        raise DataError(f"the true label of sample {texts.index('')} is missing")
    return RowMatch(MatchedBy.POSITION, np.arange(outputs.total))


def ways_to_match_rows(
    table: Table, candidates: Mapping[str, AnyArray], outputs: OutputSamples, classes: int
) -> list[RowMatch]:
    """Return the possible ways to match the rows of a table to the samples.

    ``candidates`` are the columns that can have the labels of so many ``classes``.

    Raises:
        DataError: there is no way.
    """
    # With one sample of each class, the labels look like the numbers of shuffled samples.
    keys = [key for key in table.columns if key.cells.ndim == 1 and {key.name} != candidates.keys()]
    try:
        ways = [*_orders(table, keys, outputs)]
        # A file that was merely found nearby, and lacks samples, may belong to another test set.
        if not ways and outputs.files.truth is not None and outputs.files.is_truth_sure:
            ways = [*_partial_orders(table, outputs)]
        if not ways:
            raise _unknown_order_error(table, outputs, classes)
    except DataError as error:
        extend_message(error, advise_on_match(table, keys, outputs))
        raise
    return ways


def _orders(table: Table, keys: Sequence[Column], outputs: OutputSamples) -> Iterator[RowMatch]:
    """Yield each way to give all samples a row: by one of the columns ``keys``, or by position.

    Raises:
        DataError: the table has no sample names, and the output files order their samples
            differently.
    """
    ours, size = [*map(text_of, outputs.axis.names)], outputs.axis.size
    may_count_rows = has_common_column = False
    for key in keys:
        theirs = as_text(key.cells)
        if not ours and are_shuffled_numbers(theirs, outputs.total):
            numbers = [*map(int, theirs)]
            yield RowMatch(MatchedBy.COLUMN, np.argsort(numbers)[:size], (key.name,), min(numbers))
            return
        may_count_rows |= _count_differently(ours, theirs)
        if (rows := _rows_by_name(ours, theirs)) is not None:
            # Shuffled numbers in the outputs do not count rows, whatever their column is called.
            is_common = key.name in outputs.key_columns() and not are_consecutive(ours)
            has_common_column |= is_common
            yield RowMatch(MatchedBy.COLUMN, rows, (key.name,), wins_ties=is_common)
            # Numbers may only count the rows, unless the outputs have the very same column.
            if not may_count_rows or (key.name in outputs.used and not is_name(key.name)):
                return
    if way := _match_by_several_columns(table, outputs):
        yield way
    elif outputs.axis.ordered or not has_common_column:
        yield from _match_by_position(table, outputs, may_count_rows=may_count_rows)


def are_shuffled_numbers(names: Sequence[str], samples: int) -> bool:
    """Return whether ``names`` number all samples, but in another order than their rows."""
    return (
        len(names) == samples > 1
        and are_consecutive_in_any_order(names)
        and not are_consecutive(names)
    )


def _count_differently(ours: list[str], theirs: list[str]) -> bool:
    """Return whether both lists number their samples, and begin with different numbers."""
    if not ours or not are_consecutive_in_any_order(theirs):
        return False
    return are_consecutive_in_any_order(ours) and theirs[0] != ours[0]


def _rows_by_name(ours: list[str], theirs: list[str]) -> Indices | None:
    """Return the place of each of ``ours`` among ``theirs``; None if one has none, or several."""
    if not ours or len({*theirs}) < len(theirs):
        return None
    names = same_samples([*dict.fromkeys(ours)], theirs)  # The same question can be asked twice.
    if names is None:
        return None
    rows = {name: row for row, name in enumerate(theirs)}
    return np.array([rows[names[name]] for name in ours])


def _match_by_several_columns(table: Table, outputs: OutputSamples) -> RowMatch | None:
    """Match rows by all columns that the outputs have too, such as a query and a document."""
    shared: dict[str, Coded] = {}
    for name in table.scalars:
        can_be_key = role_by_name(name) in (None, ColumnRole.SAMPLE) and name in outputs.used
        if can_be_key and (found := column_beside(outputs.models[:1], outputs.axis, name)):
            shared[name] = found[0]
    if len(shared) < 2:
        return None
    joint = Coded.together([table.scalars[name].texts for name in shared])
    rows = {joint.values[code]: row for row, code in enumerate(joint.codes.tolist())}
    wanted = Coded.together([*shared.values()]).decoded().tolist()
    if len(rows) < table.rows or not rows.keys() >= {*wanted}:
        return None
    return RowMatch(MatchedBy.COLUMN, np.array([rows[name] for name in wanted]), (*shared,))


def _match_by_position(
    table: Table, outputs: OutputSamples, *, may_count_rows: bool
) -> Iterator[RowMatch]:
    """Yield the match of row i to sample i, unless the table rules it out.

    Raises:
        DataError: the output files order their samples differently.
    """
    ours = [*map(text_of, outputs.axis.names)]
    has_all = table.rows == outputs.total
    is_bare_list = [column.name for column in table.columns] == [""]
    # If both sides name their samples, and the names do not match, these are other samples.
    is_unnamed = not ours or is_bare_list or not any(map(_has_names_of_samples, table.columns))
    if (has_all and is_unnamed) or (may_count_rows and table.rows >= outputs.total):
        if not outputs.axis.ordered:
            raise _unordered_error(table, outputs)
        yield RowMatch(MatchedBy.POSITION, np.arange(outputs.axis.size))
    # The numbers of the outputs may merely count their rows, which the accuracy has to confirm.
    elif has_all and are_consecutive(ours):
        yield RowMatch(MatchedBy.POSITION, np.arange(outputs.axis.size), is_guess=True)


def _unordered_error(table: Table, outputs: OutputSamples) -> DataError:
    """Return the error for a table without ids, beside outputs whose order has no meaning."""
    order = "a shuffled order" if outputs.have_one_order() else "different orders"
    advice = "add a column with their names"
    if are_consecutive_in_any_order(names := outputs.list_names()) and "0" in names:
        key = path_of(min(outputs.key_columns() - {""}, default="id"))
        advice = (
            f"if its row k is sample k, save it with a field {key} of 0, 1, 2, ..., or sort the "
            "rows of each output by these numbers"
        )
    return DataError(
        f"{table.path} does not say which sample is which, but the output files have them in "
        f"{order}; {advice}"
    )


def _has_names_of_samples(column: Column) -> bool:
    is_text = column.cells.ndim == 1 and column.cells.dtype.kind in "UO"
    return (
        is_text
        and role_by_name(column.name) is ColumnRole.SAMPLE
        and not are_consecutive_in_any_order(as_text(column.cells))
    )


def _partial_orders(table: Table, outputs: OutputSamples) -> Iterator[RowMatch]:
    """Yield the ways to match a table by name that has only some of the samples.

    At least half of the table's names, or of the samples, must meet.
    """
    if all(one.samples is None for one in outputs.models):
        return
    ours = outputs.list_names()
    samples = len({*ours})
    for one in table.scalars.values():
        theirs = as_text(one.cells)
        if not _can_be_key(one.name, theirs, outputs) or not (
            names := samples_in_common(ours, theirs)
        ):
            continue
        strangers = [name for name in theirs if name not in names]
        if strangers and outputs.axis.size == outputs.total:
            outputs.files.warnings.append(
                f"{table.path.name} has {counted(len(strangers), 'sample')} that the outputs lack, "
                f"such as {strangers[0]!r}, and lacks {samples - len(names):,} of theirs"
            )
        rows = {names[name]: row for row, name in enumerate(theirs) if name in names}
        yield RowMatch(
            MatchedBy.COLUMN, np.array([rows.get(name, -1) for name in ours]), (one.name,)
        )


def _can_be_key(column: str, cells: list[str], outputs: OutputSamples) -> bool:
    """Return whether a column of a partial table can name its samples."""
    if counts_rows(column, cells) or len({*cells}) < len(cells):
        return False
    # Any numbers, such as those of the rows, meet samples that are called by numbers.
    is_key = outputs.used.get(column) == "sample" or names_samples(column)
    return is_key or not all(map(str.isdecimal, cells))


def _unknown_order_error(table: Table, outputs: OutputSamples, classes: int) -> DataError:
    has_names = bool(outputs.axis.names) and any(map(names_samples, table.scalars))
    if not has_names:
        advice = "give the labels of the same test set"
        if table.rows == classes:
            advice = "save their transpose"
            if table.rows == [*outputs.used.values()].count("scores"):
                advice += f", or if each field is a sample, use {setting('scores', '{sample}')}"
        return DataError(
            f"{table.path} has {counted(table.rows, 'label')} and the outputs have "
            f"{counted(outputs.total, 'sample')} of {counted(classes, 'class')}; {advice}"
        )
    theirs = {name for one in table.scalars.values() for name in as_text(one.cells)}
    ours = outputs.axis.names
    lacking = next((name for name in ours if text_of(name) not in theirs), None)
    if lacking is None:
        return DataError(f"{table.path} has several rows for one sample; keep one row for each")
    return DataError(
        f"{table.path} has no sample {lacking!r}, which the outputs have; use "
        "the same names in all files"
    )


def count_unmet_rows(table: Table, labels: AnyArray, rows: Indices, outputs: OutputSamples) -> int:
    """Count a table's ``labels`` whose sample is in no output; the samples have got ``rows``."""
    is_unmet = labels != ""
    is_unmet[rows[rows >= 0]] = False
    if not is_unmet.any():
        return 0
    keys = [as_text(one.cells[is_unmet]) for one in table.scalars.values() if one.is_distinct]
    names = [[key[row] for key in keys] for row in range(is_unmet.sum())]
    return outputs.count_without_output(names, len(rows))


def place_rows(true: ModelAnswers, outputs: OutputSamples) -> Indices | None:
    """Return the :attr:`.SampleAxis.positions` of true answers that are selected like a model's.

    Raises:
        DataError: they do not fit the samples.
    """
    names = outputs.axis.names or range(outputs.axis.size)
    if later := outputs.files.later:  # In a trial, the truth has the other samples too.
        names = (*names, *(f"\0{number}" for number in range(len(later))))
    samples = Coded(names, np.arange(len(names)))
    leader = ModelAnswers("the answers", true.role, np.empty(len(names)), samples=samples)
    axis = align([leader, replace(leader, name="again"), true], Complaints([true]))
    return axis.positions[true.name]


def match_by_ids(
    table: Table, true: ModelAnswers, others: Sequence[Column], outputs: OutputSamples
) -> RowMatch | None:
    """Match true answers by a column among ``others`` that has the names of all samples.

    The result is None if there is no such column.
    """
    if not outputs.has_ids():
        return None
    ours = outputs.list_names()
    found = {
        column: rows
        for column in sorted(
            others, key=lambda one: (not names_samples(one.name), is_name(one.name))
        )
        if _can_have_ids(column, outputs) and _has_one_answer_each(column, true)
        if (rows := _first_rows_by_name(ours, column)) is not None
    }
    if not found:
        return None
    (key, rows), *rivals = found.items()
    way = RowMatch(MatchedBy.COLUMN, rows, (key.name,))
    doubts = [
        f"{path_of(rival.name)} has the same ids in another order"
        for rival, own in rivals
        if not np.array_equal(own, rows)
    ]
    if key.name not in outputs.key_columns() and are_row_numbers(ours) and not way.keeps_order:
        doubts.append("the ids of the outputs may only count their rows")
    outputs.files.warnings += [
        about_order(
            f"the rows of {table.path} go by its column {path_of(key.name)}, but {doubt}"
            + advise_on_match(table, [*found], outputs)
        )
        for doubt in doubts
    ]
    return way


def _can_have_ids(column: Column, outputs: OutputSamples) -> bool:
    """Return whether a column may match rows; whole numbers can as well be ranks or ages."""
    cells = as_text(column.cells)
    if names_samples(column.name) or column.name in outputs.key_columns():
        return not counts_rows(column.name, cells)
    return not all(re.fullmatch(r"-?\d*", cell) for cell in cells)


def _has_one_answer_each(column: Column, true: ModelAnswers) -> bool:
    """Return whether rows with the same cell in a column have the same true answer."""
    names, codes = column.texts
    first = first_rows(codes, len(names))[codes]
    return np.array_equal(true.array[first], true.array, equal_nan=True)


def _first_rows_by_name(ours: list[str], column: Column) -> Indices | None:
    """Return the first row of a column that has each of ``ours``; None if it lacks one."""
    names, codes = column.texts
    places = _rows_by_name(ours, [*map(str, names)]) if len(names) >= len({*ours}) else None
    return None if places is None else first_rows(codes, len(names))[places]
