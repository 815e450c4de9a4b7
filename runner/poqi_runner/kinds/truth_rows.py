"""Match the rows of true answers to the samples of the outputs: by ids, or by position.

Classes and texts get every possible way, and the models' accuracy chooses among these.  Tags and
numbers get one way, which follows from the ids alone.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted, inflected
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting
from poqi_runner.formats.cells import as_text
from poqi_runner.formats.coded import Coded, Indices, are_distinct, first_rows, text_of
from poqi_runner.formats.table import Column, Table
from poqi_runner.reading.align import SampleAxis, align, column_beside
from poqi_runner.reading.answers import Complaints, ModelAnswers
from poqi_runner.reading.files import GivenFiles
from poqi_runner.reading.names import (
    ColumnRole,
    is_name,
    names_samples,
    role_by_name,
)
from poqi_runner.reading.paths import path_of
from poqi_runner.reading.spelling import (
    are_consecutive,
    are_consecutive_in_any_order,
    same_samples,
    samples_in_common,
)
from poqi_runner.reading.truth_keys import (
    MATCH_BY_INDEX,
    SampleNames,
    TruthKeys,
    match_integers,
    match_keys,
)

BY_ROW = " in the order of the rows"
"""Phrase that marks an interpretation as a guess: row i has the true label of sample i.

A guess is accepted only if it makes the models better than chance.  Errors show the phrase.
"""


class OutputSamples(NamedTuple):
    """The samples of the outputs; :class:`.TruthSearch` describes the attributes."""

    files: GivenFiles
    models: Sequence[ModelAnswers]
    axis: SampleAxis
    total: int
    used: Mapping[str, str]

    def count_without_output(self, unmet: Collection[Sequence[str]], matched: int) -> int:
        """Count the true labels whose sample is in no output.

        ``unmet`` has the possible names of each label that none of the first ``matched`` samples
        has got.  The names of later samples are not read, so each is taken to have such a label.
        """
        if not unmet:
            return 0
        # A sample of too few models is left out with a warning of its own.
        strays = {
            text_of(name)
            for model in self.models
            if model.samples and (at := self.axis.positions[model.name]) is not None
            for name in map(model.samples.values.__getitem__, model.samples.codes[at < 0].tolist())
        }
        return max(sum(map(strays.isdisjoint, unmet)) - (self.total - matched), 0)

    def list_names(self) -> list[str]:
        """Return the name of each sample, or else its number."""
        return [*map(text_of, self.axis.names or range(self.axis.size))]

    def has_ids(self) -> bool:
        """Return whether the outputs name their samples, and do not only count their rows."""
        if columns := self.key_columns():
            return not all(_counts_rows(name, self.list_names()) for name in columns)
        return bool(self.axis.names)

    def key_columns(self) -> set[str]:
        """Return what the user's columns or indexes with the names of the samples are called."""
        if self.files.authors:  # In the files of models that PoQI has asked, the column is its own.
            return set()
        if self.used:
            return {name for name, key in self.used.items() if key == "sample"}
        # No schema reads a Series for each model, whose table begins with the index.
        return {table.columns[0].name for table in self.files.tables if table.columns[1:]}


def match_given_rows(
    texts: Sequence[str],
    keys: TruthKeys | None,
    outputs: OutputSamples,
    lead_of: Callable[[Indices, Indices], float],
) -> tuple[str, Indices]:
    """Return how labels from Python are matched to the samples, as :func:`_orders` does.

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
    if rows is not None:
        return " by name", rows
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
    return "", np.arange(outputs.total)


def ways_to_match_rows(
    table: Table, candidates: Mapping[str, AnyArray], outputs: OutputSamples, classes: int
) -> dict[str, Indices]:
    """Return the description of each way -> the row of each sample, or -1.

    ``candidates`` are the columns that can have the labels of so many ``classes``.

    Raises:
        DataError: there is no way.
    """
    # With one sample of each class, the labels look like the numbers of shuffled samples.
    keys = [key for key in table.columns if key.cells.ndim == 1 and {key.name} != candidates.keys()]
    orders = dict(_orders(table, keys, outputs))
    # A file that was merely found nearby, and lacks samples, may belong to another test set.
    if not orders and outputs.files.truth is not None and outputs.files.is_truth_sure:
        orders = dict(_partial_orders(table, outputs))
    if not orders:
        raise _unknown_order_error(table, outputs, classes)
    return orders


def _orders(
    table: Table, keys: Sequence[Column], outputs: OutputSamples
) -> Iterator[tuple[str, Indices]]:
    """Yield each possible way to match the rows of a table to the samples.

    Rows are matched by the sample names in one of the columns ``keys``, or by their order.

    Yields:
        ``(description, rows)``: a phrase such as ``by id``, and the row index of each sample.

    Raises:
        DataError: the table has no sample names, and the output files order their samples
            differently.
    """
    ours, size = [*map(text_of, outputs.axis.names)], outputs.axis.size
    are_row_numbers = False
    for key in keys:
        theirs = as_text(key.cells)
        if not ours and are_shuffled_numbers(theirs, outputs.total):
            yield f" by {key.name}", np.argsort([*map(int, theirs)])[:size]
            return
        are_row_numbers |= _count_differently(ours, theirs)
        if (rows := _rows_by_name(ours, theirs)) is not None:
            yield f" by {key.name}", rows
            # Numbers may only count the rows, unless the outputs have the very same column.
            if not are_row_numbers or (key.name in outputs.used and not is_name(key.name)):
                return
    if (rows := _rows_by_several_columns(table, outputs)) is not None:
        yield " by several columns", rows
    elif (order := _order_of_rows(table, outputs, are_row_numbers=are_row_numbers)) is not None:
        yield order, np.arange(size)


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


def _rows_by_several_columns(table: Table, outputs: OutputSamples) -> Indices | None:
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
    return np.array([rows[name] for name in wanted])


def _order_of_rows(table: Table, outputs: OutputSamples, *, are_row_numbers: bool) -> str | None:
    """Describe the match of row i to sample i; None if the table rules it out.

    Raises:
        DataError: the output files order their samples differently.
    """
    ours = [*map(text_of, outputs.axis.names)]
    has_all = table.rows == outputs.total
    is_bare_list = [column.name for column in table.columns] == [""]
    # If both sides name their samples, and the names do not match, these are other samples.
    is_unnamed = not ours or is_bare_list or not any(map(_has_names_of_samples, table.columns))
    if (has_all and is_unnamed) or (are_row_numbers and table.rows >= outputs.total):
        if not outputs.axis.ordered:
            raise DataError(
                f"{table.path} does not say which sample is which, but the output files have them "
                "in different orders; add a column with their names"
            )
        return ""
    # The numbers of the outputs may merely count their rows, which the accuracy has to confirm.
    return BY_ROW if has_all and are_consecutive(ours) else None


def _has_names_of_samples(column: Column) -> bool:
    is_text = column.cells.ndim == 1 and column.cells.dtype.kind in "UO"
    return (
        is_text
        and role_by_name(column.name) is ColumnRole.SAMPLE
        and not are_consecutive_in_any_order(as_text(column.cells))
    )


def _partial_orders(table: Table, outputs: OutputSamples) -> Iterator[tuple[str, Indices]]:
    """Yield the ways to match a table by name that has only some of the samples.

    At least half of the table's names, or of the samples, must meet.

    Yields:
        ``(description, rows)`` as :func:`_orders` does, with -1 for a sample without a row.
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
        yield f" by {one.name}", np.array([rows.get(name, -1) for name in ours])


def _can_be_key(column: str, cells: list[str], outputs: OutputSamples) -> bool:
    """Return whether a column of a partial table can name its samples."""
    if _counts_rows(column, cells) or len({*cells}) < len(cells):
        return False
    # Any numbers, such as those of the rows, meet samples that are called by numbers.
    is_key = outputs.used.get(column) == "sample" or names_samples(column)
    return is_key or not all(map(str.isdecimal, cells))


def _counts_rows(column: str, cells: Sequence[str]) -> bool:
    """Return whether a column only counts the rows, as the index that pandas writes does."""
    return (is_name(column) or column == "row") and are_consecutive(cells)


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


def sort_by_ids(
    true: ModelAnswers, others: Sequence[Column], outputs: OutputSamples
) -> ModelAnswers | None:
    """Sort true answers by a column among ``others`` that has the names of all samples.

    Rows of other samples come last.  The result is None if there is no such column.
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
    outputs.files.warnings += [
        f"the rows of {true.path} go by its column {path_of(key.name)}, but {path_of(rival.name)} "
        "has the same ids in another order; keep only the right column"
        for rival, own in rivals
        if not np.array_equal(own, rows)
    ]
    codes = key.texts.codes
    rows = np.concatenate([rows, np.flatnonzero(~np.isin(codes, codes[rows]))])
    values = true.values.take(rows) if isinstance(true.values, Coded) else true.values[rows]
    return replace(true, values=values, samples=key.texts.take(rows))


def _can_have_ids(column: Column, outputs: OutputSamples) -> bool:
    """Return whether a column may match rows; whole numbers can as well be ranks or ages."""
    cells = as_text(column.cells)
    if names_samples(column.name) or column.name in outputs.key_columns():
        return not _counts_rows(column.name, cells)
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


def warnings_about_position(
    path: Path, others: Sequence[Column], outputs: OutputSamples
) -> list[str]:
    """Return a warning if true answers go by position, although the columns ``others`` have ids."""
    start = f"the rows of {path} go by position, but its column"
    if outputs.has_ids():
        return [
            f"{start} {path_of(column.name)} seems to have ids; to match by these, give both "
            "sides the same ids under the same column name"
            for column in _find_other_ids(others, outputs.list_names())[:1]
        ]
    return [
        f"{start} {column.name} numbers them in another order; if the outputs have that order, "
        "sort the rows by it"
        for column in others
        if names_samples(column.name) or outputs.key_columns()
        if are_shuffled_numbers(as_text(column.cells), len(column.cells))
    ]


def warnings_about_unmatched_ids(table: Table, labels: str, outputs: OutputSamples) -> list[str]:
    """Return a warning if the classes in the column ``labels`` go by position, beside other ids."""
    others = [
        column
        for name, column in table.scalars.items()
        if name != labels and not are_consecutive(as_text(column.cells))
    ]
    return warnings_about_position(table.path, others, outputs)


def _find_other_ids(columns: Sequence[Column], ours: list[str]) -> list[Column]:
    """Return the columns that seem to have ids, and do not have ``ours`` row by row."""
    meeting, called, is_confirmed = [], [], False
    for column in columns:
        cells = as_text(column.cells)
        theirs = [*dict.fromkeys(cells)]
        name_of = samples_in_common(ours, theirs) if 2 * len(theirs) > len({*ours}) else {}
        is_counter = _counts_rows(column.name, cells)
        if [*map(name_of.get, cells[: len(ours)])] == ours:
            is_confirmed |= not is_counter
        elif name_of:
            meeting.append(column)
        elif names_samples(column.name) and not is_counter:
            called.append(column)
    if meeting or is_confirmed or not called:
        return meeting
    # Several columns can name a sample together, such as a query and a document.
    return called if are_distinct(Coded.together([one.texts for one in called]).codes) else []


def warnings_about_last_column(table: Table, outputs: OutputSamples) -> list[str]:
    """Return a warning if the last of several columns, which is read as the answers, has ids."""
    *others, last = table.columns
    if not (others and last.name in table.scalars and outputs.has_ids()):
        return []
    if not {*outputs.list_names()} <= {*last.texts.values}:
        return []
    return [
        f"the true answers are taken from the last column of {table.path}, {last.name}, but it "
        f"has the ids of the samples; name the right column with {setting('truth')}"
    ]


def warnings_about_unread_ids(table: Table, outputs: OutputSamples) -> list[str]:
    """Return a warning if arrays of masks have ids beside them, the true ones in another order."""

    def list_ids(own: Table) -> list[list[str]]:
        arrays = [*own.other_arrays.values(), *(one.cells for one in own.scalars.values())]
        return [as_text(cells) for cells in arrays if cells.shape == (outputs.total,)]

    for ours, theirs in product(list_ids(outputs.files.tables[0]), list_ids(table)):
        if ours != theirs and len({*ours} & {*theirs}) == outputs.total:
            return [
                f"the masks in {table.path} go by position, but its ids have another order than "
                "those of the outputs; save both in the same order"
            ]
    return []
