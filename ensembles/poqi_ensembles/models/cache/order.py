"""The order in which models last ran, which a hidden file beside their outputs records.

The folder is read in that order, so that a node's number means the same model as in the run.
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from poqi_common.fileio import write_file
from poqi_core.version import format_fields
from poqi_ensembles.formats.table import Table
from poqi_ensembles.reading.files import GivenFiles

_FILE = ".order"
_FORMAT = 1


def record_order(files: Sequence[Path]) -> None:
    """Record the order of the outputs files of one run; a single model has none."""
    folder, names = files[0].parent, [file.name for file in files]
    if len(names) > 1 and names != _read_order(folder):
        with suppress(OSError):  # A full cache can be read-only.
            write_file(folder / _FILE, json.dumps({**format_fields(_FORMAT), "files": names}))


def _read_order(folder: Path) -> list[str]:
    """Return the recorded names of files; none if the record is missing or damaged."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        record = json.loads((folder / _FILE).read_bytes())
        if record["format"] == _FORMAT:
            return [*map(str, record["files"])]
    return []


def in_last_order(files: GivenFiles) -> dict[str, list[Table]]:
    """Return the models of a folder in the order of their last run, and after them the others."""
    places = {name: place for place, name in enumerate(_read_order(files.root))}
    models = files.models.items()
    return dict(sorted(models, key=lambda model: places.get(model[1][0].place, len(places))))
