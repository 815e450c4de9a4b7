"""Read one field of ``{"a.png": {"index": 3, "prob": 0.9}, ...}`` as the answers.

If all values of such records are numbers, the guess takes their fields for the classes.
"""

from collections.abc import Mapping
from itertools import islice

from poqi_ensembles.formats.cells import are_integers, as_numbers
from poqi_ensembles.formats.coded import objects_of
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import KIND_OF_ROLE, Schema

_RECORDS = 500
"""Number of leading records that show whether a field has votes or scores."""


def select_record_field(name: str, files: GivenFiles, request: ReadRequest) -> Found | None:
    """Select a field of each model's records; None unless the first model has such records."""
    table = next((one for one in files.tables if one.columns), None)
    if table is None or table.document is None or len(files.models) < 2:
        return None
    is_keyed = table.has_index or not (table.is_file or table.given_names)
    if not is_keyed or any(one.name == name for one in table.columns[1:]):
        return None
    document = table.document()
    records = [*islice(document.values(), _RECORDS)] if isinstance(document, Mapping) else []
    if not records or not all(isinstance(one, Mapping) and name in one for one in records):
        return None
    numbers = as_numbers(objects_of([one[name] for one in records]))
    roles = {kind: role for role, kind in KIND_OF_ROLE.items()}
    role = roles.get(request.kind or "") or ("answer" if are_integers(numbers) else "scores")
    schemas = (Schema().with_values(role, (f"{{sample}}/{path_of(name)}",)).over(request.parts[0]),)
    return Found(*select(schemas, files.tables, files.failed), files, schemas)
