"""Which columns have the inputs, their names and their true labels: as named, or guessed."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from poqi_common.words import listed
from poqi_ensembles.models.data_sets.collation import (
    is_array,
    usual_keys,
)
from poqi_ensembles.models.inputs.cells import are_pictures, cells_of_field, texts_of_field
from poqi_ensembles.models.inputs.needs import ColumnNeeds
from poqi_ensembles.reading.names import ColumnRole, role_by_name
from poqi_runner.errors import DataError, setting


@dataclass(frozen=True)
class InputColumns:
    """The columns of a table that the user has named; the others are told by their names.

    Attributes:
        classes: the names of the classes, by which a column of true labels can be told.
        labels: the true labels from another file, which may lack its first row.
        needs: the columns that the models themselves name.
        arrays: the fields of a data set's items that a network gets; they are inputs in any case.
    """

    sample: str | None = None
    truth: str | None = None
    used: Sequence[str] = ()
    classes: Sequence[str] = ()
    labels: Sequence[str] = ()
    needs: ColumnNeeds = field(default_factory=ColumnNeeds)
    arrays: Sequence[str] = ()

    @property
    def are_named(self) -> bool:
        """Whether the user has named a column that must be one of the inputs' table."""
        # Beside a file of true labels, these two can be its columns.
        has_keys = self.truth is not None or self.sample is not None
        return bool(self.used) or (has_keys and not self.labels)


ANY_COLUMNS = InputColumns()
"""What a user says who names no column."""


class _FieldRoles(NamedTuple):
    """The fields with the true labels, the names and images, and those that may be inputs."""

    truth: str | None
    sample: str | None
    pictures: list[str]
    free: list[str]


def roles_of_fields(
    records: Sequence[dict[str, object]],
    fields: list[str],
    columns: InputColumns,
    path: Path | None,
) -> _FieldRoles:
    """Take the roles that the user has named, and find the others."""
    free = [one for one in fields if one not in (*columns.used, columns.sample, columns.truth)]
    pictures = [one for one in (*columns.used, *free) if are_pictures(cells_of_field(records, one))]
    has_pixels = any(getattr(records[0].get(key), "ndim", 0) > 1 for key in columns.arrays)
    if has_pixels or usual_keys(columns.arrays):
        pictures = []  # The data set has already read the file that it names.
    truth = columns.truth
    if truth is None and fields[1:]:  # A single field must be the input, whatever it is called.
        fitted = [] if pictures else columns.needs.fitted(free)
        truth = _truth_among(records, [one for one in free if one not in fitted], columns, path)
    free, pictures = ([one for one in own if one != truth] for own in (free, pictures))
    sample = columns.sample
    is_counted = len(free) in columns.needs.widths  # A model takes each of them as a feature.
    if sample is None and (columns.used or (free[1:] and not is_counted)):
        inputs = (*pictures, *columns.arrays)
        sample = _column_of_names(records, [one for one in free if one not in inputs])
    return _FieldRoles(truth, sample, pictures, [one for one in free if one != sample])


def _truth_among(
    records: Sequence[dict[str, object]], free: list[str], columns: InputColumns, path: Path | None
) -> str | None:
    """Return the field that is called like true labels.

    One that a prompt names, such as ``category``, is only an input if anything speaks for that.
    """
    prompted = columns.needs.prompted(free)
    if truth := column_of_truth([one for one in free if one not in prompted], path):
        return truth
    known = {"", *map(str.casefold, columns.classes), *map(str, range(len(columns.classes)))}
    fitting = [
        one
        for one in prompted
        if not columns.classes or {*map(str.casefold, texts_of_field(records, one))} <= known
    ]
    return column_of_truth(fitting, path)


def _column_of_names(records: Sequence[dict[str, object]], fields: list[str]) -> str | None:
    """Return the first field that is called like a name, and differs in all records."""
    named = (one for one in fields if role_by_name(one) is ColumnRole.SAMPLE)
    named = (name for name in named if not is_array(records[0].get(name)))
    return next(
        (one for one in named if len({*texts_of_field(records, one)} - {""}) == len(records)), None
    )


def column_of_truth(names: Sequence[str], path: Path | None) -> str | None:
    """Return the column whose name says that it has the true labels.

    Raises:
        DataError: there are several.
    """
    for role in (ColumnRole.TRUTH, ColumnRole.LABEL):
        found = [name for name in names if role_by_name(name) is role]
        if found[1:]:
            raise DataError(
                f"{path or 'the table'} can have its true labels in {listed(found)}; choose one "
                f"with {setting('label_col', found[0])}"
            )
        if found:
            return found[0]
    return None


def warnings_about_named(columns: InputColumns, what: str) -> tuple[str, ...]:
    """Return a warning if the user has named columns of inputs that have none."""
    if not columns.are_named:
        return ()
    return (f"{what} has no named columns, so the models get all of each input",)


def check_named(columns: InputColumns, known: Sequence[str], path: Path | None) -> None:
    """Check that the columns which the user has named exist.

    Raises:
        DataError: one does not.
    """
    for name in (columns.sample, columns.truth, *columns.used):
        if name is not None and name not in known:
            has = f"it has {listed(known)}" if known else "it is not a table"
            raise DataError(f"{path or 'the input'} has no column {name!r}; {has}")
