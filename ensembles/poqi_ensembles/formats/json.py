"""Read JSON and JSON Lines, and lists and dicts from Python, as tables."""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from pathlib import Path
from typing import TextIO

from poqi_ensembles.formats.header import name_by_index
from poqi_ensembles.formats.nested import column_of_objects, column_with_lists, is_scalar
from poqi_ensembles.formats.row_count import count_rows
from poqi_ensembles.formats.table import Table, TableOptions, cleaned
from poqi_runner.errors import DataError

COCO = ("image_id", "category_id", "bbox")
"""Keys of an object's image, class and bounding box in COCO-style detection annotations."""

_MOST_CELLS = 1 << 24
"""Limit on the cells of a table that is made from dicts with different keys.

Beyond it the table has no columns, and only a schema with paths can read the document.
"""

type _Record = Mapping[object, object]

type _Columns = Mapping[str, Sequence[object]]


class _Index(list[object]):
    """Names of the rows, which become a column although the document has no such field."""


def document_in(path: Path, text: TextIO) -> object:
    """Parse JSON, or JSON Lines to a list.

    Raises:
        DataError: a line is not valid JSON, or the document is an empty list.
    """
    try:
        content: object = json.load(text)
    except json.JSONDecodeError as error:
        text.seek(0)
        if error.msg != "Extra data":
            raise DataError(f"{path}: line {error.lineno} is not valid JSON") from None
        return [*records_in(path, text)]
    if content == []:
        raise DataError(f"{path} is an empty list, which does not say what a model answers")
    return content


def records_in(path: Path, lines: Iterable[str]) -> Iterator[object]:
    """Yield the JSON value on each line, and skip empty lines."""
    for number, line in enumerate(lines, 1):
        if line.strip():
            try:
                yield json.loads(line)
            except json.JSONDecodeError:
                raise DataError(f"{path}: line {number} is not valid JSON") from None


def table_of_document(path: Path, content: object, options: TableOptions) -> Table:
    """Arrange nested lists and dicts as a table; fields that are not needed stay as they are.

    Raises:
        ValueError: the document is a single value.
    """
    fields = {cleaned(name): cells for name, cells in _columns(content, options).items()}
    usual = count_rows(
        {name: len(cells) for name, cells in fields.items()},
        {name: cells for name, cells in fields.items() if cells and isinstance(cells[0], list)},
        lambda name: column_of_objects(name, fields[name]).cells,
        options,
    )
    columns, other_arrays = [], {}
    for name, cells in fields.items():
        if len(cells) != usual:
            other_arrays[name] = column_of_objects(name, cells).cells
        elif options.needs(name):
            columns.append(column_with_lists(column_of_objects(name, cells), options))
    skipped = tuple(name for name in fields if not options.needs(name))
    table = Table(path, tuple(columns), other_arrays, skipped=skipped, document=lambda: content)
    return table._replace(has_index=bool(columns) and isinstance(fields[columns[0].name], _Index))


def excess_of(content: object) -> str:
    """Say, as the rest of a sentence, why a document is too large for a table; "" if it is not."""
    cells = [*content.values()] if isinstance(content, dict) else content
    records = [one for one in cells if isinstance(one, dict)] if isinstance(cells, list) else []
    keys = len({key for record in records for key in record})
    return (
        f"is too large for a table: {len(records):,} objects with {keys:,} different keys, and the "
        f"limit is {_MOST_CELLS:,} for their product"
        if len(records) * keys > _MOST_CELLS
        else ""
    )


def _columns(content: object, options: TableOptions) -> _Columns:
    """Return the cells of each column by name.

    ``content`` can be a list of rows, a dict of columns, COCO-style annotations, or any other form
    that ``DataFrame.to_json`` of pandas writes.
    """
    if isinstance(content, list):
        if _are_dicts(content):
            return _flattened(_fields(content), options)
        if _are_records(content):
            cells = zip(*content, strict=True)
            return {name_by_index(index): [*column] for index, column in enumerate(cells)}
        return {"": content}
    if not isinstance(content, dict):
        raise ValueError("a single value")
    boxes = content.get("annotations")
    if isinstance(boxes, list) and _are_dicts(boxes) and "bbox" in (boxes[0] or ()):
        return {name: [record.get(name) for record in boxes] for name in COCO}
    if isinstance(content.get("data"), list):  # DataFrame.to_json with orient="table" or "split"
        names = content.get("columns")
        if not isinstance(names, list):
            return _columns(content["data"], options)
        named = dict(zip(map(str, names), zip(*content["data"], strict=True), strict=True))
        return _with_index(content.get("index"), named)
    if all(isinstance(column, dict) for column in content.values()):  # DataFrame.to_json()
        if _has_rows(content, options):  # orient="index"
            return _with_index([*content], _flattened(_fields([*content.values()]), options))
        index = [*dict.fromkeys(row for column in content.values() for row in column)]
        if len(index) * len(content) > _MOST_CELLS:
            return {}
        columns = {str(name): [*map(column.get, index)] for name, column in content.items()}
        return _with_index(index, _flattened(columns, options))
    if all(map(is_scalar, content.values())):  # {"a.png": "cat", "b.png": "dog"}
        return {"index": [*content], "value": [*content.values()]}
    return {str(name): cells for name, cells in content.items() if isinstance(cells, list)}


def _has_rows(content: Mapping[object, _Record], options: TableOptions) -> bool:
    """Return whether the dicts in a dict are the rows of a table, and not its columns.

    A row has cells of several types.  But if a schema's paths match the outer keys, and it mentions
    no inner one, the outer keys are meant.
    """
    rows = [*content.values()]
    are_mixed = all(_is_row([*row.values()]) for row in rows)
    if not are_mixed or options.mentions is None or not any(map(options.needs, map(str, content))):
        return are_mixed
    return any(map(options.mentions, [*_fields(rows), *_flattened(_fields(rows), options)]))


def _are_dicts(cells: Sequence[object]) -> bool:
    """Return whether more than half of the cells that are not None are dicts."""
    kinds = Counter(isinstance(cell, Mapping) for cell in cells if cell is not None)
    return kinds[True] > kinds[False]


def _fields(records: Sequence[object]) -> dict[str, Sequence[object]]:
    """Turn records into columns; a record that is not a dict has no value in any."""
    dicts: list[_Record] = [one if isinstance(one, Mapping) else {} for one in records]
    keys = dict.fromkeys(key for record in dicts for key in record)
    if len(keys) * len(dicts) > max(_MOST_CELLS, 4 * sum(map(len, dicts))):
        return {}
    return {str(key): [record.get(key) for record in dicts] for key in keys}


def _flattened(columns: _Columns, options: TableOptions) -> _Columns:
    """Replace each column of dicts by a column for each key, unless the dicts are scores.

    Such a column is called by its key.  If the key recurs, or a schema leads to it from above, the
    column is called by its path, such as ``gpt/answer``.
    """
    paths = dict(_leaves(columns))
    last = Counter(path[-1] for path in paths)
    mentions = options.mentions

    def name_of(path: tuple[str, ...]) -> str:
        ways = accumulate(path, "{}/{}".format)
        is_led_to = mentions is not None and not mentions(path[-1]) and any(map(mentions, ways))
        return "/".join(path) if is_led_to or last[path[-1]] > 1 else path[-1]

    return {name_of(path): cells for path, cells in paths.items()}


def _leaves(columns: _Columns) -> Iterator[tuple[tuple[str, ...], Sequence[object]]]:
    for name, cells in columns.items():
        head = [only_element(cell) for cell in cells[:100]]
        inner = {}
        if _are_dicts(head) and column_of_objects(name, head).is_nested:
            inner = _fields([*map(only_element, cells)])
        for path, leaf in _leaves(inner) if inner else [((), cells)]:
            yield (name, *path), leaf


def only_element(cell: object) -> object:
    """Return the element of a list with one element; return any other value unchanged."""
    return cell[0] if isinstance(cell, list) and len(cell) == 1 else cell


def _with_index(names: object, columns: _Columns) -> _Columns:
    """Put the names of the rows first, as ``index``, unless they are only 0, 1, 2 and so on."""
    if not isinstance(names, list) or [*map(str, names)] == [*map(str, range(len(names)))]:
        return columns
    return columns if "index" in columns else {"index": _Index(names), **columns}


def _is_row(cells: Sequence[object]) -> bool:
    """Return whether cells have mixed types, such as text and numbers, and so form a row."""
    kinds = {float if isinstance(cell, int) else type(cell) for cell in cells}
    return len(kinds - {type(None)}) > 1


def _are_records(rows: Sequence[object]) -> bool:
    """Return whether every element is a list of mixed types, such as ``["a.png", 0.9]``.

    A purely numeric list is not a record, but a single cell with the scores of a sample.
    """
    return bool(rows) and all(isinstance(row, list) and _is_row(row) for row in rows)
