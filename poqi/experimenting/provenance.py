"""The provenance of an experiment.  Its options are the request's fields, so none is forgotten."""

import json
from collections.abc import Mapping
from dataclasses import fields
from numbers import Integral
from pathlib import Path

from poqi.comparing.unchanged_rules import name_unchanged_rules
from poqi.experimenting.request import ExperimentRequest
from poqi_common.core_edits import digest_running_edits
from poqi_common.syntax_digests import digest_text
from poqi_common.words import without_passwords
from poqi_core.version import __version__
from poqi_ensembles.experiments.design import Design, Titled, name_item
from poqi_ensembles.experiments.inside import RuleInside
from poqi_ensembles.experiments.methods import is_unchanged
from poqi_ensembles.experiments.provenance import Provenance, digest_data, name_digest
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_ensembles.reading.schema import Schema

_NO_OPTIONS = "source", "models", "store", "workers", "previews", "truth_keys", "truth_width"
"""Fields that hold other fields, change no figure, or are read from the data."""

_DATA = "truth", "sample_names"
"""Fields that are options only if they name a file."""

_MOST_ITEMS = 100
"""A longer list, such as of classes, is stated by its digest, since each row repeats it."""


def record_provenance(
    request: ExperimentRequest, design: Design, outputs: LabelledScores
) -> Provenance:
    """Return what makes the result of a request, for which ``outputs`` were read."""
    options, edits = list_options(request, design), name_digest(digest_running_edits())
    return Provenance(__version__, options, digest_data(outputs), edits)


def list_options(request: ExperimentRequest, design: Design) -> dict[str, object]:
    """Return each option that is set, as JSON can hold it; functions count by their names."""
    source = request.source
    given = {
        field.name: value
        for record in (request, source)
        for field in fields(record)
        if field.name not in _NO_OPTIONS
        and ((value := getattr(record, field.name)) is not field.default or field.default)
    }
    given |= {name: None for name in _DATA if not isinstance(given.get(name), Path)}
    given |= {"answers": source.paths or None, "models": vars(source.models)}
    if any(map(is_unchanged, design.methods)):  # HEAD is another commit tomorrow.
        given["unchanged"] = name_unchanged_rules(request.unchanged)
    return _write_set_values(given)


def _write_set_values(given: Mapping[str, object]) -> dict[str, object]:
    written = {name: _write(value) for name, value in given.items()}
    return {name: value for name, value in written.items() if value not in (None, {})}


def _write(value: object) -> object:
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, Integral):
        return int(value)
    if isinstance(value, Titled):
        return {value.title: _write(value.item)}
    if isinstance(value, Schema):
        return _write(value.given)
    if isinstance(value, Mapping):
        return _write_set_values(value)
    if isinstance(value, tuple):
        items = [*map(_write, value)]
        if len(items) <= _MOST_ITEMS:
            return items
        return f"{len(items)} items, {name_digest(digest_text(json.dumps(items)))}"
    is_code = callable(value) or isinstance(value, RuleInside)
    return without_passwords(name_item(value) if is_code else str(value))
