"""The schema's key ``match``, by which the user says how the true labels meet the samples."""

import re
from collections.abc import Hashable, Sequence
from itertools import islice

import numpy as np

from poqi_common.words import counted, first_of
from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import Indices, first_rows
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.kinds.output_samples import OutputSamples, RowMatch, are_row_numbers
from poqi_ensembles.reading.doubts import about_order
from poqi_ensembles.reading.files import how_to_name_labels
from poqi_ensembles.reading.label_match import LabelMatch, LabelSource, MatchedBy
from poqi_ensembles.reading.names import names_samples
from poqi_ensembles.reading.paths import fields_at, path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import (
    are_consecutive_in_any_order,
    file_stem,
    pair_samples,
    same_samples,
)
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import RequestError, setting

_SHOWN, _OFFERED = 20, 2
"""Maximum number of columns that an error lists, and that an advice offers."""


def check_kind_takes_match(request: ReadRequest, kind: str) -> None:
    """Refuse ``match`` for a kind of answers that has no rows, such as ``masks``."""
    if told := request.match_by:
        raise _refusal(
            told, f"the key is for classes, texts, tags and numbers, not for {kind}; leave it out"
        )


def check_match_applies(request: ReadRequest, match: LabelMatch | None) -> None:
    """Refuse ``match`` unless the true labels, which have met by ``match``, are from a file."""
    told, source = request.match_by, match and match.source
    if not told or source is LabelSource.FILE:
        return
    if source is LabelSource.ARGUMENT:
        reason = "truth is no file; pass a list to match by position, or a dict to match by name"
    else:
        where = "these come with the samples" if source else "none was found"
        remedy = f"leave it out, or {how_to_name_labels()}"
        reason = f"the key is for a file of true labels, but {where}; {remedy}"
    raise _refusal(told, reason)


def find_id_column(table: Table, told: str) -> Column | None:
    """Return the column that ``match`` names; None for ``position``.

    Raises:
        DataError: the table has no such column.
    """
    if told == MatchedBy.POSITION:
        return None
    fields = fields_at(table, told, Schema())
    if len(fields) != 1 or fields[0].column.name not in table.scalars:
        columns = first_of([*filter(None, table.scalars)], _SHOWN) or "none"
        raise _refusal(
            told,
            f"{table.path} has no such column of ids (it has {columns}); name one, or position",
        )
    return fields[0].column


def match_as_told(table: Table, told: str, outputs: OutputSamples) -> RowMatch:
    """Match the rows of a table as ``match`` says; of rows with the same id, the first counts.

    Raises:
        DataError: they cannot be matched so.
    """
    column = find_id_column(table, told)
    if column is None:
        if reason := _reason_against_position(table, outputs):
            advice = advise_on_match(table, [*table.scalars.values()], outputs)
            raise _refusal(told, f"{reason}{advice or '; give both sides a column of ids'}")
        return RowMatch(MatchedBy.POSITION, np.arange(outputs.axis.size), allows_gaps=True)
    first_id, theirs = _find_first_id(column, outputs), as_text(column.cells)
    ours = _list_ids(outputs, first_id)
    rows = _find_rows(ours, theirs)
    unused = [] if outputs.axis.names else outputs.list_unused(column.name)
    remedy = f"to use their own column, add {setting('sample', column.name)}"
    if rows.max() < 0:
        have = "have ids such as" if outputs.axis.names or outputs.key_columns() else "count from"
        others = [one for one in table.scalars.values() if one is not column]
        advice = f"; {remedy}" if unused else advise_on_match(table, others, outputs)
        raise _refusal(
            told,
            f"no id meets: {table.path} has ids such as {theirs[0]!r}, and the outputs {have} "
            f"{ours[0]!r}{advice or '; use the same ids in all files'}",
        )
    if unused and unused != ours:
        outputs.files.warnings.append(
            about_order(
                f"the ids in {table.path} meet the outputs' row numbers from {first_id}; {remedy}"
            )
        )
    return RowMatch(MatchedBy.COLUMN, rows, (column.name,), first_id)


def _find_first_id(column: Column, outputs: OutputSamples) -> int:
    """Return 1 if the outputs have n rows without ids, and the column has the ids 1 to n; or 0."""
    theirs = [name for name in map(str, column.texts.values) if name]
    has_ids = outputs.has_ids() and not all(map(is_unnamed, outputs.key_columns()))
    if outputs.axis.names or has_ids or len(theirs) != outputs.total:
        return 0
    if outputs.list_unused(column.name) == outputs.list_names():
        return 0  # The outputs have these ids too, from 0.
    return int(same_samples([*map(str, range(1, outputs.total + 1))], theirs) is not None)


def _list_ids(outputs: OutputSamples, first_id: int) -> list[str]:
    return [*map(str, range(1, outputs.axis.size + 1))] if first_id else outputs.list_names()


def check_repeated_ids(table: Table, told: str, way: RowMatch, answers: AnyArray) -> None:
    """Check that the rows with the id of one sample have the same ``answers``.

    Raises:
        DataError: they do not.
    """
    column = find_id_column(table, told)
    if column is not None and (name := _find_disputed_id(column, way.rows, answers)) is not None:
        raise _refusal(
            told,
            f"{table.path} has several rows with different answers for the id {name!r}; keep one "
            "row for each",
        )


def _find_disputed_id(column: Column, rows: Indices, answers: AnyArray) -> Hashable | None:
    """Return an id in one of the ``rows`` that another row repeats with other ``answers``."""
    if column.is_distinct:
        return None
    ids, codes = column.texts
    own = answers.reshape(len(codes), -1)
    first = own[first_rows(codes, len(ids))[codes]]
    are_both_nan = (own != own) & (first != first)  # np.isnan takes no texts.
    differs = ((own != first) & ~are_both_nan).any(axis=1) & np.isin(codes, codes[rows[rows >= 0]])
    return ids[codes[differs.argmax()]] if differs.any() else None


def advise_on_match(table: Table, columns: Sequence[Column], outputs: OutputSamples) -> str:
    """Return the end of a message, with the values of ``match`` that work; "" if none does.

    ``columns`` are those of the table that may have ids.
    """
    answers = [one for one in table.columns if one not in columns] or table.columns
    offered = (one for one in columns if _is_worth_offering(one, answers, outputs))
    values = [path_of(one.name) for one in islice(offered, _OFFERED)]
    if not _reason_against_position(table, outputs):
        if not values and (ids := _find_unmet_ids(table, outputs)):
            return _advise_on_unmet_ids(ids, outputs)
        if not values and not outputs.axis.ordered:
            return f"; {_offer_position('its rows are shuffled like the outputs')}"
        values.append(MatchedBy.POSITION.value)
    offers = " or ".join(setting("match", value) for value in values)
    return offers and f"; to say how the rows meet the samples, add {offers}"


def _find_unmet_ids(table: Table, outputs: OutputSamples) -> list[list[str]]:
    """Return the cells of the columns that seem to have ids, if none meets half of the samples."""
    ours, keys, found = outputs.list_names(), outputs.key_columns(), []
    for name, column in table.scalars.items():
        theirs = as_text(column.cells)
        if 2 * len(column.texts.values) <= len(theirs) or column.cells.dtype.kind == "b":
            continue
        if 2 * np.count_nonzero(_find_rows(ours, theirs) >= 0) >= len(ours):
            return []
        is_called = names_samples(name) or name in keys
        if _order_by_numbers(ours, theirs) or (is_called and not are_row_numbers(theirs)):
            found.append(theirs)
    return found


def _order_by_numbers(ours: Sequence[str], theirs: Sequence[str]) -> list[int]:
    """Return the row of ``theirs`` with the number in each of ``ours``; none if one is lacking."""

    def number_in(name: str) -> str:
        numbers = re.findall("[0-9]+", file_stem(name))
        return (numbers[-1].lstrip("0") or "0") if numbers else ""

    row_of = {number_in(name): row for row, name in enumerate(theirs)}
    rows = [row_of.get(number_in(name), -1) for name in ours]
    return rows if len(row_of) == len(theirs) and min(rows) >= 0 else []


def _advise_on_unmet_ids(ids: Sequence[Sequence[str]], outputs: OutputSamples) -> str:
    """Advise equal ids; the position only with its condition, and not against the ids' numbers."""
    ours = outputs.list_names()
    for theirs in ids if outputs.has_ids() else ():
        for sample, row in enumerate(_order_by_numbers(ours, theirs)):
            if row != sample:
                return (
                    f"; the rows seem to be in different orders, so spell ids such as "
                    f"{ours[sample]!r} and {theirs[row]!r} alike"
                )
    offer = _offer_position("their rows are in the same order")
    return f"; give both sides the same ids, or {offer}"


def _offer_position(condition: str) -> str:
    return f"only if you know that {condition}, add {setting('match', MatchedBy.POSITION.value)}"


def _refusal(told: str, reason: str) -> RequestError:
    return RequestError(f"{setting('match', told)}: {reason}")


def _reason_against_position(table: Table, outputs: OutputSamples) -> str:
    """Say why row i of a table cannot be that of sample i; "" if it can."""
    count = table.columns[0].shape[0] if table.columns else 0
    if count != outputs.total:
        rows, samples = counted(count, "row"), counted(outputs.total, "sample")
        return f"{table.path} has {rows}, and the outputs have {samples}"
    if not outputs.have_one_order():
        return f"the outputs have their samples in different orders, so {table.path} needs ids"
    return ""


def _find_rows(ours: Sequence[str], theirs: Sequence[str]) -> Indices:
    """Return the first row of ``theirs`` that has each of ``ours``, or -1."""
    row_of = {name: row for row, name in reversed([*enumerate(theirs)]) if name}
    pairs = pair_samples([*dict.fromkeys(ours)], [*row_of])
    return np.array([row_of[pairs[name]] if name in pairs else -1 for name in ours])


def _is_worth_offering(column: Column, answers: Sequence[Column], outputs: OutputSamples) -> bool:
    """Return whether a column has ids of the samples, and does not only meet them by accident."""
    if column.name == MatchedBy.POSITION or len(column.shape) > 1 or column.is_nested:
        return False
    ours, theirs = _list_ids(outputs, _find_first_id(column, outputs)), as_text(column.cells)
    if 2 * len({*theirs}) <= len(theirs):
        return False
    rows = _find_rows(ours, theirs)
    met = np.count_nonzero(rows >= 0)
    if not met or any(_find_disputed_id(column, rows, one.cells) is not None for one in answers):
        return False
    if met == len(ours):
        return True
    # One side counts from 0 and the other from 1, so that every match is off by one.
    are_counted = are_consecutive_in_any_order(ours) and are_consecutive_in_any_order(theirs)
    if are_counted and {min(map(int, ours)), min(map(int, theirs))} == {0, 1}:
        return False
    is_called = names_samples(column.name) or column.name in outputs.key_columns()
    return is_called or is_unnamed(column.name) or not all(map(str.isdecimal, theirs))
