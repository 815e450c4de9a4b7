"""Resolve an ambiguous header row so that all tables have equally many samples.

For example, if a table of integers begins with the row ``0, 1, 2``, that row can be a header with
three class names, or the first sample.  The row count of the other tables settles the question.
"""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from poqi_runner.data_errors import DataError
from poqi_runner.file_formats.number_parsing import as_text
from poqi_runner.file_formats.supported_formats import read_tables
from poqi_runner.file_formats.table import Table
from poqi_runner.file_formats.table_options import NO_HEADER, TableOptions


def table_in(path: Path, options: TableOptions, sample_counts: set[int]) -> Table:
    """Read the largest table in a file.

    ``sample_counts`` contains the acceptable numbers of samples, such as {1000}.  It settles
    whether an ambiguous first row is a header or a sample.
    """
    options = options._replace(nrows=None)
    table = max(read_tables(path, options), key=lambda table: table.rows)
    return with_fitting_rows(table, options, sample_counts)


def with_fitting_rows(table: Table, options: TableOptions, sample_counts: set[int]) -> Table:
    """Reinterpret an ambiguous first row if that makes the row count match ``sample_counts``.

    If the count does not match, the file is read again with the header treated as a sample, or vice
    versa.  If it still does not match, ``table`` is returned unchanged.
    """
    if not table.doubtful or table.rows in sample_counts:
        return table
    header = NO_HEADER if table.has_names else 0
    with suppress(DataError):
        other = read_tables(table.path, options._replace(header=header))[0]
        if other.rows in sample_counts:
            return other
    return table


def settle_first_rows(
    models: Mapping[str, list[Table]], options: TableOptions, warnings: list[str]
) -> set[int]:
    """Decide for each table with an ambiguous first row whether that row is a header.

    The row is interpreted so that the table has as many rows as an unambiguous table.  Tables that
    were misread are replaced in ``models``.

    If all tables are ambiguous, they stay unchanged.  A warning is then added to ``warnings`` for
    each table whose first sample is ``0, 1, 2, ...``, since that row could be a header.

    Returns:
        The distinct row counts of the tables.
    """
    tables = [table for own_tables in models.values() for table in own_tables]
    sure = {table.rows for table in tables if not table.doubtful}
    for own_tables in models.values():
        for index, table in enumerate(own_tables):
            if table.doubtful and sure:
                own_tables[index] = with_fitting_rows(table, options, sure)
            elif (
                table.doubtful and not table.has_names and _first_row(table) == _names_from_0(table)
            ):
                warnings.append(
                    f"{table.path}: its first row, {','.join(_first_row(table))}, is read as a "
                    "sample; if it contains the class names, add --header 0"
                )
    return {table.rows for own_tables in models.values() for table in own_tables}


def _first_row(table: Table) -> list[str]:
    return [as_text(one.cells[:1])[0] for one in table.columns]


def _names_from_0(table: Table) -> list[str]:
    """Return the names 0, 1, ... for the columns of a table, or [] if it has only one column."""
    return [str(index) for index in range(len(table.columns))] if len(table.columns) > 1 else []
