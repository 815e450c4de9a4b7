"""Doubts that the rows of true answers may have met the wrong samples."""

import re
from collections.abc import Collection, Sequence
from itertools import product

from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.kinds.match_key import advise_on_match
from poqi_ensembles.kinds.output_samples import OutputSamples, are_row_numbers, counts_rows
from poqi_ensembles.kinds.truth_rows import are_shuffled_numbers
from poqi_ensembles.reading.doubts import about_labels, about_order
from poqi_ensembles.reading.names import names_samples
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.spelling import samples_in_common
from poqi_runner.errors import setting

_HAS_OTHER_IDS = "seems to have ids, and these are not the outputs' ids row by row"

_FEWEST_CODES = 10
"""Number of rows from which different words in each suggest ids, and not labels."""


def doubts_about_position(
    table: Table, others: Sequence[Column], outputs: OutputSamples
) -> list[str]:
    """Return a doubt if true answers go by position, although the columns ``others`` have ids."""
    if not (doubt := _doubt_about_position(others, outputs)):
        return []
    advice = advise_on_match(table, others, outputs)
    return [about_order(f"the rows of {table.path} go by position, but its column {doubt}{advice}")]


def doubts_about_unmatched_ids(
    table: Table, labels: Collection[str], outputs: OutputSamples
) -> list[str]:
    """Return a doubt if classes in the columns ``labels`` go by position, beside other ids."""
    others = [
        column
        for name, column in table.scalars.items()
        if name not in labels and not are_row_numbers(as_text(column.cells))
    ]
    return doubts_about_position(table, others, outputs)


def _doubt_about_position(columns: Sequence[Column], outputs: OutputSamples) -> str:
    """Name a column that speaks against a match by position, and say why; or return ""."""
    if not columns:
        return ""
    ours, keys = outputs.list_names(), outputs.key_columns()
    if outputs.has_ids():
        found = _find_other_ids(columns, ours, keys)
        return f"{path_of(found[0].name)} {_HAS_OTHER_IDS}" if found else ""
    for column in columns:
        name, cells = column.name, as_text(column.cells)
        is_called = names_samples(name)
        unused = outputs.list_unused(name) if column.is_distinct else []
        are_ids = len({*unused}) == len(ours) and (is_called or {*unused} <= {*cells})
        if are_ids and _find_other_ids([column], unused, [name]):
            return f"{name} {_HAS_OTHER_IDS}; to use theirs, add {setting('sample', name)}"
        if (is_called or keys) and are_shuffled_numbers(cells, len(cells)):
            return f"{name} numbers them in another order"
        # The outputs' row numbers are ids after all if the true answers are called by them.
        may_meet = keys and is_called and not are_row_numbers(cells)
        if may_meet and cells[: len(ours)] != ours and samples_in_common(ours, cells):
            return f"{path_of(name)} {_HAS_OTHER_IDS}"
    return ""


def _find_other_ids(
    columns: Sequence[Column], ours: list[str], keys: Collection[str]
) -> list[Column]:
    """Return the columns that seem to have ids, and do not have ``ours`` row by row.

    ``keys`` are the columns that have the ids in the outputs.
    """
    meeting, called, is_confirmed = [], [], False
    for column in columns:
        cells = as_text(column.cells)
        theirs = [*dict.fromkeys(cells)]
        name_of = samples_in_common(ours, theirs) if 2 * len(theirs) > len({*ours}) else {}
        is_counter = counts_rows(column.name, cells)
        is_called = names_samples(column.name) or column.name in keys
        if [*map(name_of.get, cells[: len(ours)])] == ours:
            is_confirmed |= not is_counter
        elif name_of:
            meeting.append(column)
        elif (is_called and not is_counter) or _are_codes(cells):
            called.append(column)
    if meeting or is_confirmed or not called:
        return meeting
    # Several columns can name a sample together, such as a query and a document.
    together = Coded.together([one.texts for one in called])
    return called if 2 * len(together.used) > len(together.codes) else []


def _are_codes(cells: Sequence[str]) -> bool:
    """Return whether each cell is another word with a letter, such as ``P017`` or ``a.png``."""
    is_distinct = len({*cells}) == len(cells) >= _FEWEST_CODES
    return is_distinct and not any(re.search(r"\s|^[-+.,\de]*$", cell) for cell in cells)


def doubts_about_last_column(table: Table, outputs: OutputSamples) -> list[str]:
    """Return a doubt if the last of several columns, which is read as the answers, has ids."""
    *others, last = table.columns
    if not (others and last.name in table.scalars and outputs.has_ids()):
        return []
    if not {*outputs.list_names()} <= {*last.texts.values}:
        return []
    return [
        about_labels(
            f"the true answers are taken from the last column of {table.path}, {last.name}, but it "
            f"has the ids of the samples; name the right column with {setting('truth')}"
        )
    ]


def doubts_about_unread_ids(
    table: Table, others: Sequence[Column], outputs: OutputSamples
) -> list[str]:
    """Return a doubt if arrays of masks have ids beside them, and the true ones have others.

    ``others`` are the columns of the table that no schema uses.
    """

    def list_ids(own: Table) -> list[tuple[str, list[str]]]:
        arrays = {**own.other_arrays, **{name: one.cells for name, one in own.scalars.items()}}
        rows = (outputs.total,)
        return [(name, as_text(cells)) for name, cells in arrays.items() if cells.shape == rows]

    is_doubtful = is_confirmed = False
    for (own, ours), (name, theirs) in product(list_ids(outputs.files.tables[0]), list_ids(table)):
        shared = len({*ours} & {*theirs})
        if ours == theirs:
            is_confirmed |= shared == outputs.total and not are_row_numbers(theirs)
        elif shared == outputs.total:
            is_doubtful, is_confirmed = True, False
            break
        elif names_samples(own) and names_samples(name) and not are_row_numbers(theirs):
            is_doubtful |= 2 * min(len({*ours}), len({*theirs})) > outputs.total
    start = f"the masks in {table.path} go by position, but its"
    if is_doubtful and not is_confirmed:
        return [
            about_order(
                f"{start} ids differ from the outputs' row by row; save both in the same order"
            )
        ]
    doubt = _doubt_about_position(others, outputs)
    return [about_order(f"{start} column {doubt}")] if doubt else []
