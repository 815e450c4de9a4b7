"""The kinds of files that PoQI writes as results, and how a file shows its kind.

A file has a kind only if it is shaped so from its first byte to its last.  To quote a mark, or to
contain a picture of PoQI, is not enough.  The shapes are also those of all earlier releases.
"""

import csv
import json
import re
import tarfile
import zlib
from collections.abc import Collection, Iterator
from enum import Flag, auto
from typing import BinaryIO

MARK = "Created by PoQI"
"""Marker in every trace, certificate, page and picture that PoQI writes."""

MADE_WITH = "Made with PoQI"
"""The first words of the text in which a file of an experiment says what has made it."""

AGREED_LABELS = ("agreed_label", "decided_by")
"""Columns that follow the names of the samples in a table of agreed labels."""

AGREED_SETS = ("sample", "agreed_labels")
"""Names of the first two columns in a table of agreed labels for multi-label classification."""

AGREED_NUMBERS = ("sample", "agreed_number", "lowest", "highest")
"""Columns of a table of agreed numbers."""

AGREEING_MODELS = "agreeing_models"
"""Field in a file of agreed boxes: the number of models that detected the box."""

EXPERIMENT_ROWS = ("method", "attack", "liars", "accuracy")
"""Names of the first columns in the table of an experiment."""

SAMPLE_OUTCOMES = ("decided_by", "given_up", "left_behind")
"""Columns that follow the labels in an evaluation's table of samples."""

HISTORY_VOTES = ("sample", "model", "time", "request")
"""Columns of the table of a cluster's votes, whether these are labels or numbers."""

BACKUP_FILE = "backup.json"
"""File that a backup has in the folder of each node."""


class FileKind(Flag):
    """Kind of a result, or a set of kinds.  Messages use the names."""

    TRACE = auto()
    PAGE_OF_A_RUN = auto()
    DRAWING_OF_A_RUN = auto()
    MODULE_FOR_TLC = auto()
    REPORT = auto()
    PICTURE_OF_A_VOTE = auto()
    FILE_OF_AGREED_ARRAYS = auto()
    TABLE_OF_AGREED_LABELS = auto()
    TABLE_OF_AGREED_TAGS = auto()
    TABLE_OF_AGREED_NUMBERS = auto()
    TABLE_OF_AGREED_BOXES = auto()
    TABLE_OF_SAMPLES = auto()
    TABLE_OF_AN_EXPERIMENT = auto()
    PRINTED_TABLE_OF_AN_EXPERIMENT = auto()
    FIGURE_OF_AN_EXPERIMENT = auto()
    CERTIFICATE = auto()
    CHECKPOINT = auto()
    PROOF_OF_AN_ENTRY = auto()
    POLICY = auto()
    TABLE_OF_A_HISTORY = auto()
    BACKUP = auto()

    def __str__(self) -> str:
        words = (f"a {one.name}".lower().replace("_", " ").replace("tlc", "TLC") for one in self)
        return " or ".join(words)


NO_KIND = FileKind(0)
"""The kind of a user's file.  A result of this kind takes the place of no other file."""

TABLE_COLUMNS = {
    FileKind.TABLE_OF_AGREED_TAGS: AGREED_SETS,
    FileKind.TABLE_OF_AGREED_NUMBERS: AGREED_NUMBERS,
    FileKind.TABLE_OF_SAMPLES: SAMPLE_OUTCOMES,
    FileKind.TABLE_OF_AGREED_LABELS: AGREED_LABELS,
    FileKind.TABLE_OF_AGREED_BOXES: (AGREEING_MODELS,),
    FileKind.TABLE_OF_AN_EXPERIMENT: EXPERIMENT_ROWS,
    FileKind.TABLE_OF_A_HISTORY: HISTORY_VOTES,
}
"""Kind of a table -> the columns by which it is known."""

_COMMENT = f"<!-- {MARK} -->\n"
_SIGNED_HEAD = r"poqi/\S+\n\d+\n\S+\n\n(— \S+ \S+\n)+"
_BASE64 = r"[A-Za-z0-9+/=]+"

_TEXTS = [
    (FileKind.PAGE_OF_A_RUN, f"<!doctype html>\n{_COMMENT}.*</html>\n", "<!-- {} -->"),
    (
        FileKind.REPORT,
        f'<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8"><meta name="generator" '
        f'content="{MARK}">.*</body></html>\n',
        "<!-- {} -->",
    ),
    (FileKind.DRAWING_OF_A_RUN, f"<svg [^>]*>\n{_COMMENT}.*</svg>\n", "<!-- {} -->"),
    (FileKind.PICTURE_OF_A_VOTE, f"<svg .*</svg>\n+{_COMMENT}", "<!-- {} -->"),
    (FileKind.FIGURE_OF_AN_EXPERIMENT, rf"<\?xml .*</svg>\n{_COMMENT}", "<!-- {} -->"),
    (
        FileKind.PRINTED_TABLE_OF_AN_EXPERIMENT,
        rf"(\|[^\n]*\n)+((- |    )[^\n]*\n|\n)*{_COMMENT}",
        "<!-- {} -->",
    ),
    (
        FileKind.PRINTED_TABLE_OF_AN_EXPERIMENT,
        rf"% {MARK}\.\n.*\\end(group|\{{tabular\}})\n",
        "% {}",
    ),
    (FileKind.MODULE_FOR_TLC, rf".*\n\\\* {MARK}\n", "\\* {}"),
    (FileKind.POLICY, rf"# {MARK} [^\n]*\n((log|witness|group) [^\n]*\n)+quorum members\n", "# {}"),
    (FileKind.CHECKPOINT, _SIGNED_HEAD, None),
    (
        FileKind.PROOF_OF_AN_ENTRY,
        rf"c2sp\.org/tlog-proof@v1\nextra {_BASE64}\nindex \d+\n({_BASE64}\n)*\n{_SIGNED_HEAD}",
        None,
    ),
]
"""Kind of a text, the pattern of all of it, and the comment for its seal if it has free text."""

_SEAL = re.compile(rb"(?:<!--|%|#|\\\*) PoQI's checksum: (?P<sum>[0-9a-f]{8})(?: -->)?\n\Z")
"""The last line of a text in which only a checksum can show that a user has changed it."""

_OPENINGS = [
    (FileKind.TRACE, rf'\s*\{{\s*"#meta":\s*\{{[^{{}}]*"description":\s*"({MARK}|PoQI):'),
    (FileKind.CERTIFICATE, rf'\s*\{{\s*"created":\s*"{MARK}"(?!.*"checksum":)'),
    (FileKind.FILE_OF_AGREED_ARRAYS, rf"(.NUMPY|PK\x03\x04).*{MARK}\Z"),
    (FileKind.FILE_OF_AGREED_ARRAYS, r"PK\x03\x04.*holds_if_one_lies\.npy.*PK\x05\x06.{18}\Z"),
    (FileKind.FIGURE_OF_AN_EXPERIMENT, rf"%PDF.*% {MARK}\nstartxref\n\d+\n%%EOF\n\Z"),
    (FileKind.TABLE_OF_AGREED_BOXES, r"(\[\]\n)+\Z"),  # Only this table can be without rows.
]
"""Kind of a file with a structure, and a pattern for its two ends."""

_PNG = b"\x89PNG\r\n\x1a\n"

_NEAR = 1000
"""Number of bytes that are read at each end of a file."""

_LONGEST_HEADER = 1 << 24
"""Number of bytes that are read to find the names of a table's columns."""


def kind_of(file: BinaryIO) -> FileKind:
    """Return the kind of an open file; two kinds if an earlier release did not tell them apart."""
    ends = read_ends(file).removeprefix(b"\xef\xbb\xbf")
    if ends.startswith(b"\x1f\x8b"):
        return FileKind.BACKUP if _is_backup(file) else NO_KIND
    if ends.startswith(_PNG):
        return _kind_of_png(file.read()) if MARK.encode() in ends else NO_KIND
    for kind, opening in _OPENINGS:
        if re.match(opening.encode(), ends, re.S):
            return kind
    if MARK.encode() in ends or ends.startswith((b"poqi/", b"c2sp")):
        text, _ = _split_seal(file.read())
        for kind, pattern, _comment in _TEXTS:
            if re.fullmatch(pattern.encode(), text, re.S):
                return kind
    names = {*read_header(file)}
    return next((kind for kind, own in TABLE_COLUMNS.items() if names.issuperset(own)), NO_KIND)


def read_ends(file: BinaryIO) -> bytes:
    """Return the beginning and the end of a file, where PoQI marks its own, and rewind it."""
    size = file.seek(0, 2)
    file.seek(0)
    read = file.read(_NEAR)
    file.seek(max(size - _NEAR, 0))
    read += file.read()
    if read.endswith(b"PAR1"):  # The marker is in Parquet's footer, whose length is here.
        file.seek(max(size - int.from_bytes(read[-8:-4], "little"), 0))
        read += file.read()
    file.seek(0)
    return read


def read_header(file: BinaryIO) -> Collection[str]:
    """Return the names of the columns in CSV, JSON or Parquet; none for any other file."""
    file.seek(0)
    head = file.read(_LONGEST_HEADER)
    try:
        if head.startswith(b"PAR1"):
            from pyarrow import parquet

            return [*parquet.read_schema(file).names]
        text = head.decode("utf-8-sig", "replace")
        if first := re.match(r'\[?\s*(?=\{\s*")', text):
            return [*json.JSONDecoder().raw_decode(text, first.end())[0]]
        lines = (line[0] for line in re.finditer(r".*\n?", text))
        return next(csv.reader(lines, delimiter=separator_of(text)))
    except ValueError, OSError, RecursionError, ImportError, csv.Error:
        return []


def separator_of(table: str) -> str:
    """Return the character between the cells of a table, which its fixed columns show."""
    pairs = "|".join(rf"{own[0]}\t|\t{own[-1]}" for own in TABLE_COLUMNS.values())
    return "\t" if re.search(pairs, table.partition("\n")[0]) else ","


def sealed(content: bytes) -> bytes:
    """Return a result with its checksum as a last comment, if it is a page or another free text."""
    for _, pattern, comment in _TEXTS:
        if comment and re.fullmatch(pattern.encode(), content, re.S):
            seal = f"PoQI's checksum: {_checksum(_split_seal(content)[0])}"
            return content + f"{comment.format(seal)}\n".encode()
    return content


def has_broken_seal(content: bytes) -> bool:
    """Return whether a text has changed since it was :func:`sealed`."""
    text, seal = _split_seal(content)
    return seal is not None and seal != _checksum(text)


def _split_seal(content: bytes) -> tuple[bytes, str | None]:
    text = content.replace(b"\r\n", b"\n")  # Git changes the ends of lines on Windows.
    if seal := _SEAL.search(text, max(len(text) - _NEAR, 0)):
        return text[: seal.start()], seal["sum"].decode()
    return text, None


def _checksum(text: bytes) -> str:
    return f"{zlib.crc32(text):08x}"


def _is_backup(file: BinaryIO) -> bool:
    try:
        with tarfile.open(fileobj=file, mode="r:gz") as archive:
            names = {*archive.getnames()}
    except tarfile.TarError, OSError, EOFError, zlib.error:
        return False
    nodes = (name.removesuffix(BACKUP_FILE) for name in names if name.endswith(f"/{BACKUP_FILE}"))
    return any(f"{node}cluster.toml" in names for node in nodes)


def _kind_of_png(content: bytes) -> FileKind:
    """Return the kind of a picture, unless it has a chunk that another program has added."""
    others = [chunk for chunk in _list_chunks(content) if chunk[:4] not in (b"IHDR", b"IDAT")]
    mark, drawn = f"tEXtSoftware\0{MARK}".encode(), FileKind.DRAWING_OF_A_RUN
    described = f"tEXtDescription\0{MADE_WITH} ".encode()
    match others:
        case [first, second, third, b"IEND"] if first == mark:
            if second.startswith(described) and third.startswith(b"pHYs"):
                return FileKind.FIGURE_OF_AN_EXPERIMENT
        case [first, b"IEND"] if first == mark:
            return drawn | FileKind.PICTURE_OF_A_VOTE
        case [first, second, b"IEND"] if first == mark:
            if second.startswith(b"pHYs"):
                return FileKind.FIGURE_OF_AN_EXPERIMENT
            titles = {title_chunk(kind): kind for kind in (drawn, FileKind.PICTURE_OF_A_VOTE)}
            return titles.get(second, NO_KIND)
    return NO_KIND


def title_chunk(kind: FileKind) -> bytes:
    """Return the type and the data of the chunk by which a PNG states its kind."""
    return f"tEXtTitle\0{kind}".encode()


def _list_chunks(content: bytes) -> Iterator[bytes]:
    start = len(_PNG)
    while start < len(content):
        end = start + 8 + int.from_bytes(content[start : start + 4])
        yield content[start + 4 : end]
        start = end + 4
