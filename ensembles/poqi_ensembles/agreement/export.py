"""Write agreed answers to a file: the one writer behind ``save`` and ``--save-labels``.

The ending of the file's name is its format.  A file is written whole or not at all.
"""

import csv
import io
import json
import re
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple
from warnings import warn
from zipfile import ZIP_DEFLATED, ZipFile

import numpy as np

from poqi_common.errors import CommandError, install_hint
from poqi_common.file_kinds import AGREED_LABELS, MARK, FileKind
from poqi_common.output import check_writable, save_result, write_result
from poqi_common.png import png
from poqi_common.terminal import print_warnings
from poqi_core.readings import Readings
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.picture import svg_of
from poqi_ensembles.findings.table import SAMPLE, apart_from, columns_of_table, is_mask
from poqi_ensembles.formats.csv import COMPRESSED
from poqi_ensembles.protocol_names import is_as_published
from poqi_ensembles.report.page import Report
from poqi_ensembles.report.vote import vote_report
from poqi_runner.arrays import AnyArray
from poqi_runner.votes import KeyColumns

type Columns = Mapping[str, Sequence[object]]
"""A table: name of a column -> its cells, with None for an empty one."""

TABLES = (".csv", ".tsv", ".json", ".jsonl", ".parquet")
"""Endings of the formats for a table."""

ARRAYS = (".npy", ".npz")
"""Endings of the formats for the array ``labels`` alone, and for all arrays."""

PICTURES = (".svg", ".png")
"""Endings of the formats for the picture of who agrees with whom."""

PAGES = (".html",)
"""Endings of the format for the report."""

_KINDS: dict[tuple[str, ...], FileKind] = {
    TABLES: FileKind.TABLE_OF_AGREED_LABELS
    | FileKind.TABLE_OF_AGREED_TAGS
    | FileKind.TABLE_OF_AGREED_NUMBERS
    | FileKind.TABLE_OF_AGREED_BOXES
    | FileKind.TABLE_OF_SAMPLES,
    ARRAYS: FileKind.FILE_OF_AGREED_ARRAYS,
    PICTURES: FileKind.PICTURE_OF_A_VOTE,
    PAGES: FileKind.REPORT,
}

_FORMULA = re.compile(r"\s*(?:=|[-+@](?![\w. -]*$|[\d.]+e\+\d+$))")
"""Start of a text that a spreadsheet would compute or run, unlike a name such as ``-LRB-``."""


class Results(NamedTuple):
    """What can be written of a result; each part is None if the result has none.

    Attributes:
        table: builds the table.
        arrays: builds the arrays by name.
        drawn: the vote to draw.
        report: builds the report.
    """

    table: Callable[[], Columns] | None = None
    arrays: Callable[[], Mapping[str, AnyArray]] | None = None
    drawn: VoteFindings | None = None
    report: Callable[[], Report] | None = None

    @property
    def endings(self) -> tuple[str, ...]:
        """The endings of the files to which this result can be written."""
        return (
            *(TABLES if self.table else ()),
            *(ARRAYS if self.arrays else ()),
            *(PICTURES if self.drawn else ()),
            *(PAGES if self.report else ()),
        )


def save(path: Path, results: Results, inputs: Collection[str], *, overwrite: bool) -> None:
    """Write a result to a file, for its method ``save``; ``inputs`` were read for it.

    Raises:
        ValueError: the result cannot be written in the format that the ending names.
        OSError: the file is refused, or cannot be written.  An existing file stays unchanged.
    """
    warnings: list[str] = []
    save_result(path, serialized(path, results, warnings), inputs, overwrite=overwrite)
    for warning in warnings:
        warn(warning, stacklevel=3)


def check_save_labels(path: Path | None, endings: Sequence[str]) -> None:
    """Check before a vote that ``--save-labels`` can write a file with one of ``endings``.

    Raises:
        CommandError: the file has another extension, needs a missing package, or cannot be
            written.
    """
    if path is not None:
        try:
            ending = format_of(_with_known_ending(path, endings), endings)
        except ValueError as error:
            raise CommandError(str(error)) from None
        check_writable(path, next(kind for own, kind in _KINDS.items() if ending in own))


def save_labels(path: Path, results: Results) -> None:
    """Write a result for ``--save-labels``, which replaces only PoQI's own files; ``-`` prints it.

    Raises:
        CommandError: the file cannot be written.  An existing file stays unchanged.
    """
    named = _with_known_ending(path, results.endings)
    warnings: list[str] = []
    if named != path:
        warnings.append(
            f"{path}: its file extension names no format, so it is written as {named.suffix}"
        )
    try:
        content = serialized(named, results, warnings)
    except ValueError as error:
        raise CommandError(str(error)) from None
    write_result(path, content)
    print_warnings("evaluate", warnings)


def results_of(agreement: VoteFindings, *, is_brief: bool = False) -> Results:
    """Return what can be written of a vote on classes, tags or masks.

    With ``is_brief``, the table of classes begins with the key columns and the agreed label, and
    has no answers of single models.
    """

    def table() -> Columns:
        samples = agreement.samples or range(len(agreement.labels))
        own = columns_of_table(agreement, with_models=not is_brief)
        keys = keys_beside(own, samples, agreement.key_columns)
        if not is_brief or not keys:
            return {SAMPLE: samples, **own, **keys}
        return {**keys, **{name: own[name] for name in AGREED_LABELS}, SAMPLE: samples, **own}

    return Results(
        table=None if is_mask(agreement) else table,
        arrays=lambda: arrays_of(agreement),
        drawn=agreement,
        report=lambda: vote_report(agreement),
    )


def keys_beside(own: Columns, samples: Sequence[Hashable], keys: KeyColumns | None) -> Columns:
    """Return the user's key columns, under names that differ from those of PoQI's ``own``."""
    needed = {
        name: cells
        for name, cells in (keys or {}).items()
        if name != SAMPLE or [*cells] != [*samples]
    }
    return dict(zip(apart_from(own, [*needed], "key"), needed.values(), strict=True))


def arrays_of(agreement: VoteFindings) -> dict[str, AnyArray]:
    """Return the agreed classes and how sure they are, as arrays by name."""
    names = ("labels", "support", "tied", "holds_if_one_lies", "liars_withstood", "overruled")
    return {name: getattr(agreement, name) for name in names}


def warnings_about_labels(readings: Readings) -> Iterator[str]:
    """Yield a warning if the labels come from the published protocol, which a liar can break."""
    if readings.agree_on == "label" and not is_as_published():
        yield "edited rules gave these labels; poqi check says whether a liar can break them"
    elif readings.agree_on == "label":
        yield (
            "a liar can break the published protocol, which gave these labels; for labels that "
            "you can rely on, add --profile hardened"
        )


def _with_known_ending(path: Path, endings: Sequence[str]) -> Path:
    """Add the ending of the format in which a command writes a file such as ``agreed.out``."""
    if path.suffix.lower() in ("", ".txt", *TABLES, *ARRAYS, *PICTURES, *PAGES, *COMPRESSED):
        return path
    usual = next((ending for ending in (".csv", ".npz") if ending in endings), "")
    return path.with_name(path.name + usual)


def format_of(path: Path, endings: Sequence[str]) -> str:
    """Return which of ``endings`` names the format of a file; plain text is CSV.

    Raises:
        ValueError: none does, or the format needs a package that is not installed.
    """
    ending = ".csv" if path.suffix.lower() in ("", ".txt") else path.suffix.lower()
    if ending not in endings:
        *others, last = endings
        listed = f"{', '.join(others)} or {last}" if others else last
        raise ValueError(f"cannot write {path}: its name must end in {listed}")
    for needing, package, extra in (
        (".parquet", "pyarrow", "tables"),
        (".png", "resvg_py", "pictures"),
    ):
        if ending == needing and find_spec(package) is None:
            raise ValueError(
                f"writing {path} needs {package}; choose another file extension, or "
                f"{install_hint(extra)}"
            )
    return ending


def serialized(path: Path, results: Results, warnings: list[str]) -> bytes:
    """Return the content of the file ``path``, and add to ``warnings`` what had to be changed."""
    ending = format_of(path, results.endings)
    if results.arrays and ending in ARRAYS:
        return _npz(results.arrays()) if ending == ".npz" else _npy(path, results.arrays())
    if results.drawn and ending in PICTURES:
        text = svg_of(results.drawn)
        if ending == ".png":
            return png(text, FileKind.PICTURE_OF_A_VOTE)
        return _encoded(f"{text}\n<!-- {MARK} -->\n")
    if results.report and ending in PAGES:
        return results.report().page().encode()
    assert results.table is not None
    columns = results.table()
    if ending == ".parquet":
        return _parquet(columns)
    if ending in (".json", ".jsonl"):
        return _json(columns, in_lines=ending == ".jsonl")
    content, escaped = _csv(columns, "\t" if ending == ".tsv" else ",")
    if escaped:
        warnings.append(
            f"{path}: a spreadsheet would take {escaped[0][:40]!r} for a formula, so such texts "
            "begin with an apostrophe; .json and .parquet keep them as they are"
        )
    return content


def _encoded(text: str) -> bytes:
    # The name of a file that is not in UTF-8 has surrogates, and so can a model's text.
    return text.encode(errors="backslashreplace")


def _csv(columns: Columns, separator: str) -> tuple[bytes, list[str]]:
    """Return a table as CSV, and the texts that got an apostrophe so that they stay texts."""
    escaped: list[str] = []
    safe = []
    has_return = False
    for name, cells in columns.items():
        column = [name, *cells]
        texts = dict.fromkeys(cell for cell in column if isinstance(cell, str))
        has_return |= any("\r" in text for text in texts)
        if formulas := {text: f"'{text}" for text in texts if _FORMULA.match(text)}:
            column = [formulas.get(one, one) if isinstance(one, str) else one for one in column]
            escaped += formulas
        safe.append(column)
    text = io.StringIO()
    # Python quotes only the characters that end its own lines, but readers end a line at both.
    rows = csv.writer(text, delimiter=separator, lineterminator="\r\n" if has_return else "\n")
    rows.writerows(zip(*safe, strict=True))
    return _encoded(text.getvalue()), escaped


def _json(columns: Columns, *, in_lines: bool) -> bytes:
    """Return a table as a list of records, or as a record in each line; NaN becomes null."""
    records = [
        {name: None if cell != cell else cell for name, cell in zip(columns, row, strict=True)}
        for row in zip(*columns.values(), strict=True)
    ]
    lines = records if in_lines else [records]
    return "".join(f"{json.dumps(line, default=str)}\n" for line in lines).encode()


def _parquet(columns: Columns) -> bytes:
    """Return a table as Parquet, with texts for a column of mixed types."""
    from pyarrow import ArrowException, BufferOutputStream, array, parquet, table

    arrays = {}
    for name, cells in columns.items():
        try:
            arrays[name] = array(cells)
        except ArrowException, OverflowError, UnicodeError:
            arrays[name] = array(
                [None if one is None else _encoded(str(one)).decode() for one in cells]
            )
    stream = BufferOutputStream()
    parquet.write_table(table(arrays).replace_schema_metadata({"": MARK}), stream)
    return bytes(stream.getvalue())


def _npy(path: Path, arrays: Mapping[str, AnyArray]) -> bytes:
    """Return the array ``labels`` in NumPy's format.

    Raises:
        ValueError: each picture has arrays of its own.
    """
    if "labels" not in arrays:
        raise ValueError(f"cannot write {path}: the images differ in size; name an .npz file")
    stream = io.BytesIO()
    np.save(stream, arrays["labels"])
    return stream.getvalue() + MARK.encode()  # NumPy ignores what follows the array.


def _npz(arrays: Mapping[str, AnyArray]) -> bytes:
    stream = io.BytesIO()
    with ZipFile(stream, "w", ZIP_DEFLATED) as archive:
        archive.comment = MARK.encode()
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.save(member, array)
    return stream.getvalue()
