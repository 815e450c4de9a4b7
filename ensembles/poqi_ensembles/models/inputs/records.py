"""Inputs from records, which are the rows of a table or dicts."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from poqi_common.words import listed
from poqi_ensembles.models.inputs.cells import (
    TextColumn,
    are_pictures,
    cells_of_field,
    name_in,
    picture_in,
    texts_of_field,
)
from poqi_ensembles.models.inputs.input_set import InputSet, counted_names, distinct_names
from poqi_ensembles.models.inputs.item_parts import RecordKeys
from poqi_ensembles.models.inputs.leaks import Leaks, leaks_among
from poqi_ensembles.models.inputs.roles import InputColumns, check_named, roles_of_fields
from poqi_ensembles.models.tabular.rows import (
    TableRows,
)


def inputs_of_records(
    records: Sequence[dict[str, object]], columns: InputColumns, path: Path | None
) -> InputSet:
    """Split records into names, true labels and inputs.  A single field of texts gives texts."""
    some = [records.columns] if isinstance(records, TableRows) else records
    fields = [*dict.fromkeys(name for one in some for name in one)]
    check_named(columns, fields, path)
    truth, sample, pictures, free = roles_of_fields(records, fields, columns, path)
    labels = texts_of_field(records, truth) if truth else ()
    used, leaks = [*columns.used] or pictures[:1], Leaks()
    if not used:
        candidates = {one: TextColumn(records, one) for one in free if one not in columns.arrays}
        known = labels or labels_in_rows(columns.labels, len(records))
        classes = [*columns.classes, *{*columns.labels}]
        leaks = leaks_among(candidates, known, truth or "", classes, columns.needs)
        used = [one for one in free if one not in leaks.withheld]
    found = _inputs_in(records, used, pictures, path)
    beside = [one for one in fields if one not in used and one not in pictures]
    return replace(
        found,
        names=distinct_names(texts_of_field(records, sample), path or "the table")
        if sample
        else found.names,
        truth=labels,
        columns={**found.columns, **{one: [*cells_of_field(records, one)] for one in beside}},
        truth_file=str(path) if path else None,
        truth_column=truth or "",
        meaning=_meaning_of_fields(used, truth, sample),
        revealing=tuple(one for one in (truth, *leaks.withheld) if one and one not in used),
        are_named=bool(columns.used),
        warnings=leaks.warnings,
        record_keys=RecordKeys(used, truth, sample, leaks.withheld),
    )


def _meaning_of_fields(used: list[str], truth: str | None, sample: str | None) -> str:
    meaning = [f"the {'columns' if used[1:] else 'column'} {listed(used)}"]
    if truth:
        meaning.append(f"true labels: {truth}")
    if sample:
        meaning.append(f"names: {sample}")
    return "; ".join(meaning)


def _inputs_in(
    records: Sequence[dict[str, object]], used: list[str], pictures: list[str], path: Path | None
) -> InputSet:
    """Take the ``used`` fields as inputs: pictures, texts, or else records."""
    names = counted_names(len(records))
    if len(used) == 1 and used[0] in pictures:
        return _pictures_in([*cells_of_field(records, used[0])], path)
    if len(used) == 1 and any(isinstance(cell, str) for cell in cells_of_field(records, used[0])):
        texts = texts_of_field(records, used[0])
        if are_pictures(filter(None, texts)):  # An empty cell is a picture that cannot be read.
            return _pictures_in(texts, path)
        return InputSet(
            texts, names, columns={used[0]: texts}, input_column=used[0], fields=(*used,)
        )
    if isinstance(records, TableRows) and used:
        kept = TableRows({name: records.columns[name] for name in used})
        return InputSet(kept, names, fields=(*used,))
    return InputSet([_with_fields(one, used) for one in records], names, fields=(*used,))


def _pictures_in(cells: Sequence[object], path: Path | None) -> InputSet:
    files = [*map(name_in, cells)]
    names = files if len({*files} - {""}) == len(files) else counted_names(len(files))
    folder = path.parent if path else Path()
    return InputSet([picture_in(cell, folder) for cell in cells], names, fields=())


def labels_in_rows(labels: Sequence[str], rows: int) -> Sequence[str]:
    """Return the labels of another file for each row; none unless their number fits."""
    return ["", *labels][-rows:] if labels and len(labels) in (rows - 1, rows) else ()


def _with_fields(record: dict[str, object], fields: Sequence[str]) -> dict[str, object]:
    return type(record)({name: record[name] for name in fields if name in record})
