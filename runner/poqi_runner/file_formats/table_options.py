"""User options for reading tables, such as ``--sep`` and ``--header``."""

from collections.abc import Callable, Sequence
from typing import NamedTuple, TypeAlias

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.rows_looked_at import LEAST_ROWS_READ
from poqi_runner.file_formats.table import Table

FileProgress: TypeAlias = Callable[[float], object]
"""Progress callback that receives the fraction of a file read so far, from 0 to 1."""

NO_HEADER = -1
"""Value of :attr:`TableOptions.header` if the columns have no names."""


class TableOptions(NamedTuple):
    """User options for reading tables, mostly named as in pandas.

    An option that is None or empty is inferred from the file.

    Attributes:
        header: the index of the header row, not counting empty rows, or :data:`NO_HEADER`.
        index_col: the column with the sample names.
        label_col: the column with the true labels.
        usecols: the columns with outputs.
        models_in: how the models are told apart.  ``files``, ``columns`` or ``rows`` means that
            each model has its own files, columns or rows.  ``folder`` means that all files belong
            to one model.  Any other value is the name of a column that contains the models' names.
        nrows: the number of leading samples that the user needs; None for all.
        labels_only: True if models give labels instead of class scores, so that numbers in the
            table are labels too.
        free_texts: True if models answer in their own words, such as ``Paris`` and ``It is Paris``.
        labels: the possible labels, if the user names them.
    """

    sep: str | None = None
    decimal: str | None = None
    encoding: str | None = None
    header: int | None = None
    index_col: str | None = None
    label_col: str | None = None
    usecols: tuple[str, ...] = ()
    models_in: str | None = None
    nrows: int | None = None
    labels_only: bool = False
    free_texts: bool = False
    labels: tuple[str, ...] = ()

    @property
    def most_rows(self) -> int | None:
        """The number of rows after which reading can stop; None if all rows are needed."""
        return None if self.nrows is None else max(self.nrows, LEAST_ROWS_READ)


def check_named_columns(tables: Sequence[Table], options: TableOptions) -> None:
    """Check that every column named in ``options`` exists.

    Raises:
        DataError: a column does not exist.
    """
    names = {one.name for table in tables for one in table.columns}
    model_column = (
        None if options.models_in in ("files", "columns", "rows", "folder") else options.models_in
    )
    for option, wanted in (
        ("--index-col", (options.index_col,)),
        ("--label-col", (options.label_col,)),
        ("--usecols", options.usecols),
        ("--models-in", (model_column,)),
    ):
        for name in wanted:
            if name is not None and name not in names:
                raise DataError(
                    f"{option} {name}: no such column; the columns of {tables[0].path} are "
                    f"{', '.join(one.name for one in tables[0].columns[:20])}"
                )
