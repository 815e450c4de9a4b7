"""Recognise the results that PoQI has written, which a folder or ``*.csv`` puts among the inputs.

A mark counts only where PoQI writes it, since a model's answer can quote anything.  The outputs of
models that PoQI has run are no results.
"""

import json
import os
import re
from pathlib import Path

from poqi_common.file_kinds import MARK, TABLE_COLUMNS, FileKind, read_ends

# The table of a history has the answers of models.
_COLUMNS = [own for kind, own in TABLE_COLUMNS.items() if kind is not FileKind.TABLE_OF_A_HISTORY]

_DRAWN = ".html", ".svg", ".png", ".pdf", ".md", ".tex"
"""Endings of pages, pictures and printed tables."""

_OPENINGS = re.compile(
    "|".join(
        [
            r'\{\s*"schema": \d+,\s*"poqi": "',
            rf'\{{\s*"#meta":\s*\{{[^{{}}]*"description":\s*"{MARK}',
            rf'\{{"created": "{MARK}"',
            rf"(.NUMPY|PK\x03\x04).*{MARK}\Z",
            # The marker is the value of the empty key in Parquet's metadata.
            rf"PAR1.*\x18\x00\x18.{MARK}",
        ]
    ).encode(),
    re.S,
)
"""Matches the output of ``--json``, a trace, other JSON, arrays and Parquet."""

_LONGEST_ROW = 1 << 16
"""Number of characters that are read to find the names of a table's columns."""


def is_result(path: Path) -> bool:
    """Return whether PoQI has written a file as a result, or is printing one to it."""
    try:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            ends = read_ends(file)
        if not ends:
            return os.path.samestat(path.stat(), os.fstat(1))
        if path.suffix.lower() in _DRAWN:
            return MARK.encode() in ends
        names = {*read_column_names(path)}
        return bool(_OPENINGS.match(ends)) or any(map(names.issuperset, _COLUMNS))
    except OSError:
        return False  # Whoever reads the file will say what is wrong with it.


def read_column_names(path: Path) -> list[str]:
    """Return the names in the first row of a table that is written as PoQI writes CSV or JSON."""
    with path.open(encoding="utf-8-sig", errors="replace") as stream:
        line = stream.readline(_LONGEST_ROW).rstrip().removeprefix("[")
    if not line.startswith("{"):
        return re.split("[,\t]", line)
    try:
        return [*json.JSONDecoder().raw_decode(line)[0]]
    except ValueError, RecursionError:
        return []
