"""Doubt that the rows of guessed scores are the samples."""

import re
from collections.abc import Iterator

from poqi_runner.errors import setting
from poqi_runner.formats.table import Table
from poqi_runner.guessing.layout import Objection
from poqi_runner.kinds.assembly import Found
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.names import names_samples


def fields_as_samples(found: Found, reading: LoadedAnswers, table: Table) -> Objection | None:
    """Doubt classes of logits that outnumber the samples, or are called like ``img_7``."""
    fields = [name for name, key in found.used.items() if key == "scores"]
    if reading.truth or reading.sources[0].kind != "logits" or len(fields) != reading.classes:
        return None
    if not table.has_names or table.rows < 2 or (reading.answers.samples and not table.has_index):
        return None
    stems = {re.sub(r"\d+", "", name) for name in fields}
    if len(fields) <= table.rows and not all(stem and names_samples(stem) for stem in stems):
        return None
    return Objection(
        f"the {len(fields):,} fields of {table.path}, such as {fields[0]}, are read as the classes "
        f"of {table.rows:,} samples; if each is a sample, use {setting('scores', '{sample}')}"
    )


def longer_field(found: Found, table: Table) -> Objection | None:
    """Doubt a square matrix beside a longer field, which can be nested too deep for a column."""
    matrices = [
        column.name
        for column in table.columns
        if found.used.get(column.name) == "scores" and column.shape == (table.rows, table.rows)
    ]
    if not matrices or not table.is_file:
        return None
    lengths = {name: len(cells) for name, cells in table.other_arrays.items()}
    lengths |= _lengths_in(table.document() if table.document else None)
    longest = max(lengths, key=lengths.__getitem__, default="")
    if lengths.get(longest, 0) <= table.rows:
        return None
    return Objection(
        f"the square matrix {matrices[0]} in {table.path} is read as {table.rows:,} samples, but "
        f"{longest} has {lengths[longest]:,} entries; if these are the answers, give a schema"
    )


def _lengths_in(node: object, above: str = "") -> Iterator[tuple[str, int]]:
    """Yield the path and the length of each list and dict inside dicts."""
    for key, child in node.items() if isinstance(node, dict) else ():
        if isinstance(child, list | dict):
            yield f"{above}{key}", len(child)
            yield from _lengths_in(child, f"{above}{key}/")
