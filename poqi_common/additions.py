"""Find what a user has added to a result of PoQI, and would lose if it were written again."""

import csv
import io
import json
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import batched
from zipfile import BadZipFile, ZipFile

from poqi_common.file_kinds import (
    TABLE_COLUMNS,
    FileKind,
    has_broken_seal,
    read_header,
    separator_of,
)

type _Table = Mapping[str, Sequence[str]]
"""Name of a column -> its cells as texts."""

_TEXT = r"(?s).*"
_NUMBER = r"(?i)[-+]?([\d.]+(e[-+]?\d+)?|nan|inf)|true|false|"
_COUNT = r"-?\d+(\.\d+)?"
_FLAG = r"(?i)true|false"
_RULE = r"consensus|experts|most honest|median|tie-break|weights|known|undecided|disagreement|"

_VOTE = {
    "support": _NUMBER,
    "liars_withstood": _NUMBER,
    "tied|holds_if_one_lies|overruled": _FLAG,
}

_COLUMNS = {
    FileKind.TABLE_OF_AGREED_LABELS: {"sample|agreed_label": _TEXT, "decided_by": _RULE, **_VOTE},
    FileKind.TABLE_OF_AGREED_TAGS: {"sample|agreed_labels": _TEXT},
    FileKind.TABLE_OF_AGREED_NUMBERS: {"sample": _TEXT, "agreed_number|lowest|highest": _NUMBER},
    FileKind.TABLE_OF_AGREED_BOXES: {"agreeing_models": _COUNT},
    FileKind.TABLE_OF_SAMPLES: {
        "sample|poqi|truth|rules": _TEXT,
        "weighted_average|majority|median|trimmed_mean|geometric_median": _TEXT,
        "decided_by": _RULE,
        "given_up|left_behind": _FLAG,
        "views|messages|reward_.+": _NUMBER,
    },
    FileKind.TABLE_OF_AN_EXPERIMENT: {
        "method|attack|varies|faulty_nodes|assumption|rules": _TEXT,
        "liars|seeds": _COUNT,
        "accuracy|low|high|differ|certified|difference|p_value": _NUMBER,
        "no_label|stuck|unfinished|difference_(low|high)|(messages|bytes|delays)(_p99)?": _NUMBER,
        "poqi_version": r"\d+\.\d+\.\d+\S*",
        "options": r"\{.*\}",
        "(data|rules)_digest": "(sha256:[0-9a-f]+)?",
    },
    FileKind.TABLE_OF_A_HISTORY: {
        "model|(agreed_)?(label|number)|time": _TEXT,
        "sample": _COUNT,
        "request": "[0-9a-f]+",
    },
}
"""Kind of a table -> pattern of the columns that PoQI names itself -> pattern of their cells."""

_UNQUOTED = str.maketrans("", "", "()[]'\"")
"""Removes what surrounds the parts of a sample's name."""

_ARRAY = rf"(?s)(.*/)?(labels|{'|'.join(_VOTE)})\.npy"

_TRACE_FIELDS = "#meta", "vars", "loop", "states"
_TRACE_HEADER = "format", "format-description", "description", "poqi", "own-protocol"
_CERTIFICATE_FIELDS = (
    *("created", "poqi", "format", "epoch", "labels", "numbers", "sample", "place"),
    *("results", "signatures", "ties", "ties_in_batch"),
)


def find_addition(kind: FileKind, old: bytes, new: bytes | None) -> str | None:
    """Name something in ``old``, a file of this kind, that PoQI would not write; None if nothing.

    ``new`` is the content that would replace it.  While that is not known, a table with columns of
    unknown names passes, since the user's models, keys and tags give columns their names.
    """
    if old == new:
        return None
    try:
        return next(_list_additions(kind, old, new), None)
    except ValueError, TypeError, KeyError, RecursionError, csv.Error, BadZipFile:
        return "content that is not in the format of the rest"


def _list_additions(kind: FileKind, old: bytes, new: bytes | None) -> Iterator[str]:
    if kind in TABLE_COLUMNS:
        if new is not None or kind is FileKind.TABLE_OF_A_HISTORY:  # That one comes as a stream.
            yield from _list_added_cells(kind, _read_table(old), new or b"")
    elif kind is FileKind.TRACE:
        trace = json.loads(old)
        yield from _list_added_fields(trace, _TRACE_FIELDS)
        yield from _list_added_fields(trace["#meta"], _TRACE_HEADER)
        for state in trace["states"]:
            yield from _list_added_fields(state, ["#meta", *trace["vars"]])
            yield from _list_added_fields(state["#meta"], ["index"])
    elif kind is FileKind.CERTIFICATE:
        yield from _list_added_fields(json.loads(old), _CERTIFICATE_FIELDS)
    elif kind is FileKind.FILE_OF_AGREED_ARRAYS and old.startswith(b"PK"):
        names = ZipFile(io.BytesIO(old)).namelist()
        yield from (f"the array {name!r}" for name in names if not re.fullmatch(_ARRAY, name))
    elif has_broken_seal(old):
        yield "changes"


def _list_added_fields(fields: Iterable[str], own: Sequence[str]) -> Iterator[str]:
    return (f"the field {name!r}" for name in fields if name not in own)


def _list_added_cells(kind: FileKind, table: _Table, new: bytes) -> Iterator[str]:
    """Yield each column that would be lost, and each cell that does not fit its column."""
    kept = {*read_header(io.BytesIO(new))}
    for name, cells in table.items():
        own = [form for names, form in _COLUMNS[kind].items() if re.fullmatch(names, name)]
        if not own and name not in kept and not _follows_from_others(name, table):
            yield f"the column {name!r}"
        odd = [cell for cell in dict.fromkeys(cells) if own and not re.fullmatch(own[0], cell)]
        # An edited rule can have words of its own.
        written = {*_read_table(new).get(name, ())} if odd else set()
        yield from (f"{cell[:40]!r} in the column {name!r}" for cell in odd if cell not in written)


def _follows_from_others(name: str, table: _Table) -> bool:
    """Return whether a column is, by its cells, that of a node, key, tag or model."""
    cells = table[name]
    if name.startswith("decision_") and "poqi" in table:
        return all(shared in ("", cell) for cell, shared in zip(cells, table["poqi"], strict=True))
    return _is_key(cells, table) or _is_tag(name, table) or name in _list_models(table)


def _is_key(cells: Sequence[str], table: _Table) -> bool:
    """Return whether each cell is the name of its row's sample, or one of the parts of that."""
    return "sample" in table and all(
        cell and f", {cell.translate(_UNQUOTED)}, " in f", {sample.translate(_UNQUOTED)}, "
        for cell, sample in zip(cells, table["sample"], strict=True)
    )


def _is_tag(name: str, table: _Table) -> bool:
    """Return whether a column has 1 in exactly the rows that list its name as an agreed tag."""
    if "agreed_labels" not in table:
        return False
    tag = name.removesuffix(" (tag)")
    listed = (f"; {tag}; " in f"; {text}; " for text in table["agreed_labels"])
    pairs = {*zip(table[name], listed, strict=True)}
    return pairs <= {("1", True), ("0", False), ("", False)} and pairs != {("", False)}


def _list_models(table: _Table) -> list[str]:
    """Return the columns with the answers of models, if they give each label's support."""
    names = [*table]
    if not {"agreed_label", "support", "holds_if_one_lies", "liars_withstood"} <= {*names}:
        return []
    agreed = table["agreed_label"]
    models = [
        name
        for name in names[names.index("holds_if_one_lies") + 1 : names.index("liars_withstood")]
        if any(one and one == label for one, label in zip(table[name], agreed, strict=True))
    ]
    rows = zip(agreed, table["support"], *(table[name] for name in models), strict=True)
    fit = (not label or str(said.count(label)) == support for label, support, *said in rows)
    return models if all(fit) else []


def _read_table(content: bytes) -> _Table:
    """Read CSV, JSON or Parquet as PoQI writes them.

    Raises:
        ValueError: it is no such table, or a row has more or fewer cells than the header.
    """
    text = content.decode("utf-8-sig", "replace")
    if content.startswith(b"PAR1"):
        from pyarrow import parquet

        columns = parquet.ParquetFile(io.BytesIO(content)).read().to_pydict()
    elif re.match(r'\[?\s*(\{\s*"|\]|\Z)', text):
        lines = text.strip().split("\n") if text else []
        records = json.loads(text) if text.startswith("[") else [*map(json.loads, lines)]
        names = dict.fromkeys(name for record in records for name in record)
        columns = {name: [dict(record).get(name) for record in records] for name in names}
    else:
        return _read_csv(text)
    return {
        name: ["" if cell is None else str(cell) for cell in cells]
        for name, cells in columns.items()
    }


def _read_csv(text: str) -> _Table:
    limit = csv.field_size_limit(max(len(text), csv.field_size_limit()))
    try:
        rows = filter(None, csv.reader(io.StringIO(text, newline=""), delimiter=separator_of(text)))
        names = next(rows)
        table: dict[str, list[str]] = {name: [] for name in names}
        # Few rows at a time, and one copy of equal cells: a table can have millions of rows.
        for some in batched(rows, 100, strict=False):
            # This fails for two columns of one name too.
            for column, cells in zip(table.values(), zip(*some, strict=True), strict=True):
                column.extend(map(sys.intern, cells))
    finally:
        csv.field_size_limit(limit)
    return table
