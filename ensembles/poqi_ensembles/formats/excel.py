"""Read Excel and OpenDocument files: skip hidden sheets, reject uncomputed formulas."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, TYPE_CHECKING, NamedTuple
from xml.etree import ElementTree
from zipfile import ZipFile

from poqi_ensembles.errors import needs
from poqi_ensembles.formats.csv import table_of_rows
from poqi_ensembles.formats.table import FileProgress, Table, TableOptions
from poqi_runner.errors import DataError, naming_errors

if TYPE_CHECKING:
    from python_calamine import CalamineSheet

WORKBOOKS = (".xlsx", ".xlsm", ".xlsb", ".xls", ".ods")
"""Suffixes of workbooks."""

_HEAD = 1000
"""Number of leading rows that are examined to find the columns of decimal numbers."""


def read_workbook(path: Path, options: TableOptions, _: FileProgress) -> Iterator[Table]:
    """Yield a table for each sheet, skipping sheets that contain only notes.

    Raises:
        DataError: no sheet contains a table, the workbook is damaged or password-protected, or
            formula results are missing.
    """
    is_empty = True
    lists: dict[str, list[list[str]]] = {}
    for sheet in sheets_in(path):
        rows = [*sheet.rows]
        if sum(sum(map(bool, row)) > 1 for row in rows) > 1:
            # A table needs two rows with several filled cells; anything less is notes.
            is_empty = False
            yield table_of_rows(path, rows, options)._replace(sheet=sheet.name)
        elif _is_one_column(rows):
            lists[sheet.name] = [row for row in rows if any(row)]
    if not is_empty:
        return
    if not lists:
        raise DataError(f"{path} has no rows; save a table with a row for each sample")
    # Without a table, the longest column has the data; a shorter one with another head is notes.
    longest = max(lists.values(), key=len)
    for name, rows in lists.items():
        if len(rows) == len(longest) or rows[0] == longest[0]:
            yield table_of_rows(path, rows, options)._replace(sheet=name)


def _is_one_column(rows: Sequence[Sequence[str]]) -> bool:
    """Return whether a sheet has several filled cells, and all are in the same column."""
    columns = [index for row in rows for index, cell in enumerate(row) if cell]
    return len(columns) > 1 and len({*columns}) == 1


class Sheet(NamedTuple):
    """Sheet of a workbook, with its cells as strings; an empty cell is ``""``."""

    name: str
    rows: Iterator[list[str]]


def sheets_in(path: Path) -> Iterator[Sheet]:
    """Read the sheets of a workbook, except hidden and empty ones.

    Raises:
        DataError: the workbook is damaged or password-protected, or formula results are missing.
    """
    with needs("python-calamine", path, "tables"):
        from python_calamine import CalamineWorkbook, PasswordError, SheetVisibleEnum
    with naming_errors(path, "workbook"):
        try:
            book = CalamineWorkbook.from_path(path)
        except PasswordError:
            raise DataError(
                f"{path} is protected by a password; save the workbook without one"
            ) from None
        for about in book.sheets_metadata:
            if about.visible != SheetVisibleEnum.Visible:
                continue
            sheet = book.get_sheet_by_name(about.name, load_merged_cells=False)
            if sheet.height:
                _refuse_uncomputed_formulas(path, sheet)
                yield Sheet(about.name, map(_texts, sheet.iter_rows()))


def _texts(row: Sequence[object]) -> list[str]:
    # Excel stores 1 as 1.0, but shows 1.
    return [
        str(int(cell)) if isinstance(cell, float) and cell.is_integer() else str(cell)
        for cell in row
    ]


def _refuse_uncomputed_formulas(path: Path, sheet: CalamineSheet) -> None:
    """Check that no score is a formula whose result was never computed.

    Excel saves each formula with its result.  Libraries such as openpyxl and XlsxWriter do not
    compute formulas, so they save 0 or nothing as the result.

    Raises:
        DataError: a score is a formula without a result.
    """
    formulas = _formulas_without_values(path, sheet.name)
    if not formulas:
        return
    _, first = sheet.start or (0, 0)
    decimal_columns = {
        first + index
        for row in sheet.to_python(nrows=_HEAD)
        for index, cell in enumerate(row)
        if isinstance(cell, float) and not cell.is_integer()
    }
    for position, formula in formulas.items():
        used = {_column(letters) for letters in re.findall(r"\b\$?([A-Z]{1,3})\$?\d", formula)}
        # Only formulas that may use scores matter, not those for sample names, for example.
        if "!" in formula or used & decimal_columns:
            raise DataError(
                f"{path} has a formula in {position} without a value; open the workbook in Excel "
                "and save it, or write the numbers themselves"
            )


def _column(letters: str) -> int:
    """Return the index of a column from its letters: 0 for A, and 26 for AA."""
    index = 0
    for letter in letters:
        index = 26 * index + ord(letter) - ord("A") + 1
    return index - 1


def _formulas_without_values(path: Path, name: str) -> dict[str, str]:
    """Return the uncomputed formulas of a sheet by cell reference, such as ``B2``."""
    if path.suffix.lower() not in (".xlsx", ".xlsm"):
        return {}
    with ZipFile(path) as archive:
        book = ElementTree.fromstring(archive.read("xl/workbook.xml"))
        # XlsxWriter stores 0 as every result, and asks Excel to recalculate on load.
        missing = {"", "0"} if book.find("{*}calcPr[@fullCalcOnLoad='1']") is not None else {""}
        links = ElementTree.fromstring(archive.read("xl/_rels/workbook.xml.rels"))
        targets = {link.get("Id"): link.get("Target", "") for link in links}
        sheet = next(one for one in book.iterfind("{*}sheets/*") if one.get("name") == name)
        target = next(targets[value] for key, value in sheet.items() if key.endswith("}id"))
        member = target.removeprefix("/") if target.startswith("/") else f"xl/{target}"
        with archive.open(member) as stream:
            if not _has_formulas(stream):
                return {}
        found = {}
        with archive.open(member) as stream:
            for _, one in ElementTree.iterparse(stream):
                if one.tag.endswith("}row"):
                    one.clear()
                if not one.tag.endswith("}c"):
                    continue
                formula, value = one.find("{*}f"), one.find("{*}v")
                if formula is not None and (value is None or (value.text or "") in missing):
                    found[one.get("r", "")] = formula.text or ""
    return found


def _has_formulas(stream: IO[bytes]) -> bool:
    # This search is faster than parsing the XML.
    end = b""
    while piece := stream.read(1 << 20):
        if re.search(rb"<(\w+:)?f[ >]", end + piece):
            return True
        end = piece[-20:]
    return False
