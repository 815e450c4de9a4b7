"""Ask the user where the evidence is thin.  Every schema that is offered has passed the check."""

from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import TypeAlias

from poqi_common.terminal import table as text_table
from poqi_runner.arrays import TooLargeError
from poqi_runner.errors import AmbiguousKindError, DataError, setting
from poqi_runner.formats.registry import stem_of
from poqi_runner.formats.table import Table
from poqi_runner.guessing.guess import first_samples, how_to_give, shortened, written
from poqi_runner.guessing.layout import Choice, LayoutError
from poqi_runner.guessing.parts import pattern_of
from poqi_runner.kinds.classes.scores import ONE_NUMBER
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.files import GivenFiles
from poqi_runner.reading.paths import values_by_path
from poqi_runner.reading.schema import Schema

Attempt: TypeAlias = Callable[[Choice | None, str | None], LoadedAnswers]
"""Function that reads the data with a chosen layout, or as a kind of answers."""

_MOST_FIELDS = 40
"""Maximum number of fields that a question lists."""

_HINTS = (
    '# For a column for each model, leave out model, and let answer be "{model}" or their list.',
    '# For a list of votes in each cell, let answer be "FIELD/{model}".',
    "# For scores of classes or for plain numbers, write scores or number in place of answer.",
)
"""Lines below the schema that the user can fill in."""

_KINDS = {
    "multilabel": "a sample can have any number of tags",
    "probabilities": "a sample has one class",
    "numbers": "the models give plain numbers",
    "texts": "the texts state the answers",
    "votes": "the whole texts are the answers",
}


def _offer(option: Choice | str, attempt: Attempt) -> list[str]:
    """Try a layout or a kind, and show its schema and what it reads.

    The result is empty if it fails the check, or finds a single model.
    """
    try:
        reading = attempt(None, option) if isinstance(option, str) else attempt(option, None)
    except DataError:
        return []
    if (models := len(reading.sources)) < 2:
        return []
    title = f"if {_KINDS[option]}" if isinstance(option, str) else option.layout.description
    return [
        "",
        f"# {title}: {models:,} models, {reading.samples:,} samples",
        *written(reading.schemas),
        *(f"#   {line}" for line in first_samples(reading)),
    ]


def _has_marks(table: Table) -> bool:
    """Return whether several columns of a table have nothing but 0 and 1."""
    columns = [one for one in table.scalars.values() if len(one.coded.values) <= 3]
    return sum({*one.texts.values} <= {"0", "1", ""} for one in columns) > 1


def _fields(table: Table) -> list[str]:
    """List the fields of a table, each with its number of values and the first of them."""
    fields = [*islice(values_by_path(table), _MOST_FIELDS + 1)]
    rows = [["field", "values", "examples"]]
    for path, values in fields[:_MOST_FIELDS]:
        rows.append([path, f"{len(values):,}", ", ".join(map(shortened, values[:3]))])
    rows += [["...", "", ""]] * (len(fields) > _MOST_FIELDS)
    lines = text_table(rows).splitlines()
    return ["", *(f"  {line}".rstrip() for line in lines), ""] if fields else []


def asked(question: LayoutError, files: GivenFiles, attempt: Attempt) -> DataError:
    """Complete a question with the schemas that work, and with one to fill in if they are few."""
    table = question.table
    options: list[Choice | str] = [*question.kinds]
    if len(files.models) > 1 and _has_marks(table):
        options.append("multilabel")
    options += [Choice(table, layout) for layout in question.layouts]
    offers = [offer for option in options if (offer := _offer(option, attempt))]
    if len(offers) < 2:
        is_alone = len(files.models) == 1
        place = table.place if is_alone else pattern_of(table, stem_of(table.place), files)
        blank = Schema(
            (place,) * table.is_file, sample=("?",), model=("?",) * is_alone, answer=("?",)
        )
        offers.append(["", "# to fill in, for a row for each answer", *written([blank]), *_HINTS])
    lines = [f"{question}.", *_fields(table), f"Choose or edit a schema, and {how_to_give()}:"]
    return LayoutError("\n".join([*lines, *(line for offer in offers for line in offer)]), table)


def with_other_kinds(error: DataError, files: GivenFiles, attempt: Attempt) -> DataError:
    """Add to an error the kinds of answers as which the data can be read."""
    if isinstance(error, TooLargeError):  # To try another kind would read all the numbers.
        return error
    tables = [table for table in files.tables if table.columns]
    if isinstance(error, AmbiguousKindError):
        advice = ", or ".join(f"{setting('kind', kind)} if {_KINDS[kind]}" for kind in error.kinds)
        has_fields = any(table.is_file or table.given_names for table in tables)
        # The other kind is the one that has raised the doubt.
        offer = _offer(error.kinds[0], attempt) if has_fields else []
        return DataError("\n".join([f"{error}; use {advice}", *offer]))
    are_masks = all(table.is_file and len(table.columns[-1].shape) > 2 for table in tables)
    kind = "masks" if are_masks else "numbers" if ONE_NUMBER in str(error) else None
    with suppress(DataError):
        if tables and kind is not None and len(attempt(None, kind).sources) > 1:
            return DataError(f"{error}; if these are {kind}, use {setting('kind', kind)}")
    return error
