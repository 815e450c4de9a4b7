"""Missing-value markers such as ``NA``, and which of them can also be labels."""

_MISSING = frozenset(
    {
        *("", "NA", "N/A", "n/a", "<NA>", "NaN", "nan", "None", "NULL", "null"),
        *("#N/A", "#NA", "#NV", "#NULL!", "\\N", "missing"),
    }
)
"""Spellings of a missing value in R, pandas, Julia, databases and English or German spreadsheets.

Other spellings can be answers: ``Na`` is sodium, and ``none`` can mean "none of the above".
"""

POSSIBLE_LABELS = frozenset({"NA", "None", "missing"})
"""Spellings of a missing value that can also be labels: ``NA`` is the code of Namibia."""

_BESIDE_NUMBERS = frozenset(map(str.casefold, _MISSING))


def is_missing(cell: str) -> bool:
    """Return whether a cell in a label column is empty or a missing-value marker such as ``NA``.

    The comparison is case-sensitive, because ``Na`` can be the label for sodium.
    """
    return cell in _MISSING


def has_no_number(cell: str) -> bool:
    """Return whether a cell in a numeric column is empty or a missing-value marker.

    The comparison ignores case, so both ``NA`` and ``na`` count.
    """
    return cell.casefold() in _BESIDE_NUMBERS
