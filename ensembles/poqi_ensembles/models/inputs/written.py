"""The cells of a table as its file has them, for prompts: 3.10 stays 3.10, and +49 stays +49."""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from pathlib import Path
from typing import cast

from poqi_ensembles.formats.arrow import SOURCES
from poqi_ensembles.formats.registry import ending_of, table_in
from poqi_ensembles.formats.table import Table, TableOptions, cleaned
from poqi_ensembles.models.inputs.files import text_in
from poqi_ensembles.models.inputs.prompts import WrittenValue
from poqi_runner.errors import DataError

type Rows = Sequence[Mapping[str, object]]

JSON = (".json", ".jsonl", ".ndjson")
"""Endings of files whose records are read by :func:`written_records`."""


def table_of_texts(path: Path, dialect: TableOptions) -> Table:
    """Read a table without converting or trimming any cell.

    Raises:
        DataError: it cannot be read.
    """
    options = dialect._replace(use_of=lambda _: "texts")
    with suppress(DataError):  # Some rows may pad their quoted cells, unlike the first ones.
        return table_in(path, options._replace(is_verbatim=True), set())
    return table_in(path, options, set())


def written_rows(table: Table, dialect: TableOptions, parsed: Rows) -> Rows:
    """Return the cells of a table as they are written; ``parsed`` has them as functions get them.

    Raises:
        DataError: the file cannot be read.
    """
    if ending_of(table.path) in SOURCES:
        records = cast("Rows", table.document() if table.document else ())
        return [
            {cleaned(name): _of_typed(cell) for name, cell in row.items() if _is_exact(cell)}
            for row in records
        ]
    if ending_of(table.path) in (*JSON, ".npy") or not table.has_names:
        return ()
    texts = {
        one.name: one.coded.decoded().tolist()
        for one in table_of_texts(table.path, dialect).columns
    }
    return [
        {name: _of_text(texts[name][number], cell) for name, cell in row.items()}
        for number, row in enumerate(parsed)
    ]


def written_records(path: Path, count: int) -> Rows:
    """Return the ``count`` records of a JSON file, with the digits of each number as they stand."""
    with suppress(ValueError):  # Such a file is not quite JSON, and has been repaired.
        text = text_in(path)
        parts = [text] if ending_of(path) == ".json" else filter(str.strip, text.split("\n"))
        records = [json.loads(part, parse_float=WrittenValue) for part in parts]
        if ending_of(path) == ".json":
            document = records[0]
            records = document.get("inputs", records) if isinstance(document, dict) else document
        if len(records) == count and all(isinstance(one, dict) for one in records):
            return records
    return ()


def _is_exact(cell: object) -> bool:
    """Return whether a typed cell would lose something as a float."""
    return isinstance(cell, str | int | Decimal)


def _of_typed(cell: object) -> object:
    return WrittenValue(cell) if isinstance(cell, Decimal) else cell


def _of_text(text: str, parsed: object) -> object:
    """Mark a number or a list, so that it has no quotation marks where a row becomes JSON."""
    if isinstance(parsed, str):
        return text
    with suppress(ValueError):
        json.loads(text)
        return WrittenValue(text)
    return text or None
