"""Write the patterns by which a schema selects given files, such as ``{model}_part*.csv``."""

import re
from collections.abc import Sequence
from pathlib import Path

from poqi_ensembles.formats.registry import stem_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.paths import captured_in_place, is_pattern
from poqi_ensembles.reading.schema import Paths, Schema


def pattern_of(table: Table, name: str, files: GivenFiles, inner: str = "*") -> str:
    """Return the pattern that matches a file, and captures ``name`` as its model.

    The pattern has no ``{model}`` if the file's place does not contain the name.  ``inner`` stands
    for the stem of a file in a model's folder.
    """
    path = Path(table.place)
    stem = stem_of(path)
    ending = path.name.removeprefix(stem)
    if table.place in files.folders:
        return f"{{model}}{path.parent.name.removeprefix(stem_of(path.parent))}/{inner}{ending}"
    if inner != "*" or not name or name not in stem:
        return inner + ending
    before, _, after = stem.partition(name)
    return "{model}".join(re.sub(r"\d+", "*", part) for part in (before, after)) + ending


def with_ignored(patterns: Paths, own: Sequence[Table], files: GivenFiles) -> tuple[Paths, Paths]:
    """Return ``(files, ignore)`` by which a schema selects the tables ``own``, and no others."""
    places = {table.place: table for table in own}
    known = [*(table.place for table in files.tables), *files.left_out, *files.others]
    ignore = [
        p
        for p in dict.fromkeys(known)
        if p not in places and captured_in_place(patterns, p) is not None
    ]
    is_plain = all(one.startswith("{model}.") and "/" not in one for one in patterns)
    if (
        is_plain
        and len(places) <= len(ignore)
        and not any(map(is_pattern, places))
        and len(files.models) > 1
    ):
        patterns, ignore = tuple(places), []
    sheets = [
        t.sheet
        for t in files.tables
        if t.place in places and t.sheet and all(t is not one for one in own)
    ]
    return patterns, tuple(dict.fromkeys([*ignore, *sheets]))


def without_needless_ignores(schema: Schema, files: GivenFiles) -> Schema:
    """Drop from ``ignore`` the files and folders that the schema's ``files`` does not match."""
    if not (schema.files and schema.ignore):
        return schema
    needless = {*(table.place for table in files.tables), *files.unused}
    for place in [*needless]:
        if captured_in_place(schema.files, place) is not None:
            parts = place.split("/")  # Any end of its place excludes a file.
            needless -= {"/".join(parts[level:]) for level in range(len(parts))}
    for table in files.tables:  # A sheet or a column can be called like a folder.
        needless -= {table.sheet, *table.skipped, *(column.name for column in table.columns)}
    return schema._replace(ignore=tuple(one for one in schema.ignore if one not in needless))
