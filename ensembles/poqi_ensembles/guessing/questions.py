"""Ask the user: list the fields, and offer the readings as schemas, or else one to fill in."""

import re
from collections.abc import Collection, Mapping, Sequence

from poqi_common.terminal import printable
from poqi_common.terminal import table as text_table
from poqi_common.words import first_of
from poqi_ensembles.errors import AmbiguousKindError, OneNumberError, extend_message
from poqi_ensembles.formats.registry import ending_of, is_text_file, stem_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.guessing.guess import shortened
from poqi_ensembles.guessing.layout import LayoutError
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.classes.scores import ONE_NUMBER
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.containers import value_column
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.field_list import values_by_path
from poqi_ensembles.reading.file_patterns import pattern_of
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema, how_to_give, to_choose_from, written
from poqi_runner.arrays import TooLargeError
from poqi_runner.errors import DataError, RequestError, setting

_MOST_FIELDS = 100
"""Maximum number of fields that a question lists."""

_OPTION = r"(--\w+ |=)[^;]*$"
"""Pattern for an option at the end of a sentence."""

_HINTS_FOR_ONE_TABLE = (
    '# For a column for each model, leave out model, and let answer be "{model}" or their list.',
    '# For a row for each model, let answer be "{sample}", and leave out sample.',
    '# For a list of votes in each cell, let answer be "FIELD/{model}".',
    '# For the lists FIELD/ann, FIELD/bob and so on, let answer be "FIELD/{model}" too.',
)
"""Lines below the schema that the user can fill in, if one table has all models."""

_HINTS_FOR_ONE_ROW = (
    '# For all answers on one line, let answer be "{sample}", and leave out sample.',
)
"""Such lines for several tables of a single row."""

_HINTS = (
    "# If no field names the samples, leave out sample.",
    '# If a field has the true labels, add truth = "FIELD".',
    "# For scores of classes, tags or plain numbers, replace answer by scores, tags or number.",
    '# If texts state the answers, add kind = "texts".',
)
"""Lines below every schema that the user can fill in."""

_HINTS_FOR_TEXT = (
    '# If the fields are split wrongly, add their separator, such as sep = ";" or sep = "\\t".',
    '# If their names are wrong, add their row from 0, such as header = 2, or header = "none".',
)
"""Further lines for a text file."""

_KINDS = {
    "multilabel": "a sample can have any number of tags",
    "probabilities": "a sample has one class",
    "logits": "they score classes",
    "numbers": "they are plain numbers",
    "texts": "the texts state the answers",
    "votes": "the whole texts are the answers",
}


class QuestionError(LayoutError):
    """Stop of a guess, with the readings that may be right; none of them has been tried yet.

    Attributes:
        files: the tables, and ``request`` what the user has said about them.
        spare: the readings that count only if all ``rivals`` have flaws.
        keys: the columns that may not vote.
        refusal: the error that stands in its place if there is nothing to offer.
        guess: what the guess has read, if it has come to its end.
    """

    def __init__(
        self,
        cause: str,
        table: Table,
        rivals: Sequence[Rival],
        files: GivenFiles,
        request: ReadRequest,
        spare: Sequence[Rival] = (),
        keys: Collection[str] = (),
        refusal: DataError | None = None,
    ) -> None:
        # A full stop would be copied with an option.
        super().__init__(cause + ("" if re.search(_OPTION, cause) else "."), table, rivals)
        self.files, self.request = files, request
        self.spare, self.keys, self.refusal = spare, keys, refusal
        self.guess: tuple[Found, LoadedAnswers] | None = None


def _fields(table: Table) -> list[str]:
    """List the fields of a table, each with its number of values and the first of them."""
    fields = [*values_by_path(table)]
    rows = [["field", "values", "examples"]]
    for number, (path, cells) in enumerate(fields):
        # In a wide table, the answers are often the last columns.
        if min(number, len(fields) - 1 - number) < _MOST_FIELDS // 2:
            values = [*dict.fromkeys(cells)]
            rows.append([path, f"{len(values):,}", ", ".join(map(shortened, values[:3]))])
        elif number == _MOST_FIELDS // 2:
            rows.append([f"... {len(fields) - _MOST_FIELDS:,} more", "", ""])
    lines = text_table(rows).splitlines()
    return ["", *(f"  {line}".rstrip() for line in lines), ""] if fields else []


def _about_tags(table: Table) -> list[str]:
    """Name the kind of answers that lists of labels can be."""
    lists = [
        path_of(column.name)
        for column in table.columns
        if (column.is_nested and not column.problem and any(column.coded.values))
        or (len(column.shape) == 2 and column.cells.dtype.kind == "U")
    ]
    if not lists:
        return []
    return [
        f"If the lists in {first_of(lists, 3)} are tags, of which a sample can have several, use "
        f"{setting('kind', 'multilabel')}."
    ]


def asked(
    question: QuestionError, offers: Mapping[str, Sequence[Schema]], remarks: Sequence[str]
) -> list[str]:
    """Return the lines below a question: its fields, the ``offers``, and a schema to fill in."""
    table = question.table
    lines = [*_about_tags(table), *_fields(table)]
    lines += [*map(printable, remarks), ""] if remarks else []
    lines += [*to_choose_from(offers), ""] if offers else []
    return lines + _template(table, question.files)


def _template(table: Table, files: GivenFiles) -> list[str]:
    blank = Schema(sample=("?",), answer=("?",))
    if len(files.models) == 1:
        blank = blank._replace(model=("?",))
        place = table.place
        hints = [*_HINTS_FOR_ONE_TABLE, *_HINTS]
    else:
        place = pattern_of(table, stem_of(table.place), files)
        hints = [*(_HINTS_FOR_ONE_ROW if table.rows == 1 else ()), *_HINTS]
    if table.is_file:
        blank = blank._replace(files=(place,))
        hints += _HINTS_FOR_TEXT if is_text_file(table.path) else ()
    title = f"Fill in this schema, and {how_to_give()}:"
    return [title, "", "# for a row for each answer", *written([blank]), *hints]


def as_question(error: DataError, files: GivenFiles, kind: str | None) -> DataError:
    """Give an error about the kind of the answers its ways forward; return others as they are."""
    tables = [table for table in files.tables if table.columns]
    if isinstance(error, RequestError | TooLargeError) or not tables:
        return error
    first = tables[0]
    if batches := _possible_batches(first):
        extend_message(
            error, f"; if {batches[0]} is a list of batches, save torch.cat of each such list"
        )
    if isinstance(error, LayoutError):
        return error
    has_fields = value_column(first) is None
    if isinstance(error, AmbiguousKindError):
        if has_fields:
            return LayoutError(str(error), first, _by_kind(error.kinds))
        kinds = (f"{setting('kind', one)} if {_KINDS[one]}" for one in error.kinds)
        return DataError(f"{error}; use {', or '.join(kinds)}")
    if kind is None and isinstance(error, OneNumberError):
        if has_fields:
            doubt = f"{first.path} {ONE_NUMBER}, but nothing shows that it scores a class"
            return LayoutError(doubt, first, _by_kind(["numbers", "logits"]))
        return DataError(f"{error}; if these are numbers, use {setting('kind', 'numbers')}")
    are_images = all(one.is_file and len(one.columns[-1].shape) > 2 for one in tables)
    if kind is None and len(tables) > 1 and are_images:
        return DataError(f"{error}; if these are masks, use {setting('kind', 'masks')}")
    return error


def _possible_batches(table: Table) -> list[str]:
    """Return the entries of a file of torch that have one axis more than scores or votes have."""
    if ending_of(table.path) not in (".pt", ".pth"):
        return []
    return [
        column.name
        for column in table.columns
        if column.name and len(column.shape) == (3 if column.cells.dtype.kind == "f" else 2)
    ]


def _by_kind(kinds: Sequence[str]) -> list[Rival]:
    return [Rival(f"if {_KINDS[kind]}", keys=Schema(kind=kind)) for kind in kinds]
