"""Keep PoQI's earlier results apart from the files of models, among which they are often saved."""

from collections.abc import Sequence
from pathlib import Path

from poqi_common.file_kinds import AGREED_LABELS, SAMPLE_OUTCOMES
from poqi_common.output import protect
from poqi_common.result_files import is_result, read_column_names
from poqi_ensembles.formats.registry import stem_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.reading.request import ReadRequest

IS_RESULT = "PoQI has written it as a result"
"""Reason to leave out such a file."""


def has_agreed_labels(table: Table) -> bool:
    """Return whether a table is one of agreed labels, even if it was saved in another format."""
    names = {*(one.name for one in table.columns), *table.skipped}
    return names.issuperset(AGREED_LABELS) or names.issuperset(SAMPLE_OUTCOMES)


def is_unwanted_result(path: Path, request: ReadRequest) -> bool:
    """Return whether a file is a result, and the user selects neither it nor one of its columns."""
    if not is_result(path):
        return False
    files = (Path(name).name for part in request.parts for name in part.files)
    if {path.name, stem_of(path)} & {*files, *(request.wanted or ())}:
        return False
    fields = {field for part in request.parts for field in part.values} | {*request.usecols}
    return fields.isdisjoint(read_column_names(path))


def admit_results(models: Sequence[Path], request: ReadRequest) -> list[str]:
    """Keep the command from replacing results that vote after all; return warnings about them."""
    for path in (results := [*filter(is_result, models)]):
        protect(path)
    return [
        f"{path.name} is read as a model, but {IS_RESULT}"
        for path in results
        if not request.parts[0].role and is_unwanted_result(path, request)
    ]
