"""Take the answers of each model out of tables, as a schema says.  Nothing here is a guess."""

import json
import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import accumulate, chain
from typing import NamedTuple, cast

import numpy as np

from poqi_common.words import counted, first_of
from poqi_ensembles.formats.cells import as_numbers, is_missing, is_number_or_missing, not_a_number
from poqi_ensembles.formats.coded import (
    Coded,
    Indices,
    are_distinct,
    by_appearance,
    first_rows,
    occurrences,
    text_of,
)
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.nested import elements_in, with_one_cell_in_a_row
from poqi_ensembles.formats.registry import stem_of
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.field_list import values_by_path
from poqi_ensembles.reading.paths import (
    ROW,
    WHOLE,
    Captured,
    MatchedField,
    captured,
    captured_in_place,
    column_of,
    fields_at,
    names_beside,
    path_of,
    table_for,
)
from poqi_ensembles.reading.replies import Extracted, extracted, part_of
from poqi_ensembles.reading.schema import Schema
from poqi_runner.arrays import AnyArray, rows_in_order, side_by_side, zeros
from poqi_runner.errors import DataError, naming_lack_of_memory, setting

_MOST_PADDED = 1 << 27
"""Limit on samples times classes for a model that scores only its best classes.

Beyond it, the model votes for its best class and its scores are dropped.
"""

_SHOWN = 60
"""Maximum number of paths that an error lists."""


class Selected(NamedTuple):
    """What schemas select from tables.

    Attributes:
        models: the answers of each model.
        columns: name of each column -> the key that uses it, such as ``sample``; "" if none does.
    """

    models: list[ModelAnswers]
    columns: dict[str, str]


@dataclass(frozen=True, eq=False)
class _Rows(ModelAnswers):
    """Rows of one table.  Several can belong to a model, and several rows to a sample.

    Attributes:
        labels: the class of each score, in the shape of ``values``; None if columns are classes.
        numbers: for rows without ``samples``, which of them belong to the same sample.
        records: with ``has_sample_rows``, the number of rows in the table.
    """

    labels: Coded | None = None
    numbers: Indices | None = None
    records: int = 0


def place_in(schema: Schema, table: Table) -> Captured | None:
    """Return what a table's file and sheet say of its model, sample or class.

    The result is None if the schema is not for this table.
    """
    if table.is_file and captured_in_place(schema.ignore, table.place) is not None:
        return None
    if table.sheet and table.sheet in schema.ignore:
        return None
    found = captured_in_place(schema.files, table.place) if schema.files else {}
    if found is None or not schema.sheet:
        return found
    for pattern in schema.sheet:
        if (inner := captured(pattern, table.sheet)) is not None:
            return {**found, **{k: f"{found.get(k, '')} {v}".strip() for k, v in inner.items()}}
    return None


def default_names(places: Iterable[str]) -> dict[str, str]:
    """Call each file by its stem, or by its whole place if other files have the same stem."""
    stems = {place: stem_of(place) for place in places}
    counts = Counter(stems.values())
    return {
        place: stem if counts[stem] == 1 else "".join([*place.rpartition("/")[:2], stem])
        for place, stem in stems.items()
    }


def select(
    schemas: Sequence[Schema],
    tables: Sequence[Table],
    failed: Mapping[str, DataError] | None = None,
) -> Selected:
    """Read each table by the schemas that are for it, and join the parts of each model.

    ``failed`` maps the places of tables that could not be read to the reason.  Such a table, and
    one that lacks a path of its schema, becomes a model with a fault.
    """
    pairs = [
        (schema, table, place)
        for table in tables
        for schema in schemas
        if (place := place_in(schema, table)) is not None
    ]
    names = default_names(table.place for _, table, _ in pairs if table.is_file)
    by_table: list[list[_Rows]] = []
    columns: dict[str, str] = {}
    for schema, table, place in pairs:
        outer = place.get("model", schema.name)
        default = names.get(table.place, table.place)
        if place.keys() & {"sample", "class"}:
            default = table.path.absolute().parent.name
        try:
            if failed and table.place in failed:
                raise DataError(str(failed[table.place]))
            with naming_lack_of_memory(table.path) if table.is_file else nullcontext():
                reader = _Reader(table, schema, place)
                found = [*reader.rows()]
            columns |= {name: key or columns.get(name, "") for name, key in reader.used.items()}
        except DataError as error:
            found = [_Rows("", path=table.path if table.is_file else None, fault=str(error))]
        by_table.append([_named(one, outer, default) for one in found])
    parts: dict[str, list[_Rows]] = {}
    for one in _with_common_samples(by_table):
        parts.setdefault(one.name, []).append(one)
    models = map(_joined, parts.values())
    if any(schema.has_replies for schema in schemas):
        models = map(_counted, models)
    return Selected([*map(_by_sample, models)], columns)


def _named(found: _Rows, outer: str | None, default: str) -> _Rows:
    """Name a model by what its file says, ``outer``, and by what its table says."""
    name = " ".join(filter(None, (outer, found.name))) or default
    alias = found.name if outer and not found.alias else found.alias
    return replace(found, name=name, alias=alias)


def _with_common_samples(by_table: Sequence[Sequence[_Rows]]) -> Iterator[_Rows]:
    """Return the rows of all tables; those with a row for each sample get one list of samples.

    Tables that have models in common are parts of one.  Their rows are counted together, as each
    model's own count would be wrong after a part whose last rows it has skipped.
    """
    wholes: list[tuple[set[str], list[int]]] = []
    for index, own in enumerate(by_table):
        if own and own[0].has_sample_rows and own[0].labels is None:
            models = {one.name for one in own}
            linked = [whole for whole in wholes if whole[0] & models]
            wholes = [whole for whole in wholes if not whole[0] & models]
            indices = sorted([index, *chain.from_iterable(others for _, others in linked)])
            wholes.append((models.union(*(names for names, _ in linked)), indices))
    tables = dict(enumerate(by_table))
    for _, indices in wholes:
        tables |= zip(indices, _in_one_list([by_table[index] for index in indices]), strict=True)
    return chain.from_iterable(tables.values())


def _in_one_list(parts: Sequence[Sequence[_Rows]]) -> Sequence[Sequence[_Rows]]:
    """Let the samples in the parts of a table refer to one list, of names or of row numbers."""
    lists = [own[0].samples for own in parts]
    if all(lists):
        names = Coded.of(name for one in lists if one for name in one.values)
        lengths = [len(one.values) for one in lists if one]
    elif not any(lists):
        lengths = [own[0].records for own in parts]
        names = Coded(range(sum(lengths)), np.arange(sum(lengths)))
    else:
        return parts

    def moved(found: _Rows, start: int) -> _Rows:
        rows = found.samples.codes if found.samples else cast("Indices", found.numbers)
        return replace(found, samples=names.take(rows + start), numbers=None)

    starts = accumulate(lengths, initial=0)
    return [[moved(one, start) for one in own] for own, start in zip(parts, starts, strict=False)]


class _Reader:
    """One table as one schema describes it."""

    def __init__(self, table: Table, schema: Schema, place: Captured) -> None:
        """Find the columns.

        Raises:
            DataError: a path of the schema matches nothing.
        """
        self._table = table_for(schema, table)
        if schema.role == "answer" and schema.answer[0].endswith("/{model}"):
            lists = schema.answer[0].removesuffix("/{model}")
            if not fields_at(self._table, schema.answer[0], schema) and fields_at(
                table, lists, schema
            ):
                schema = schema._replace(answer=(lists,), split=schema.split or ",")
        self._schema, self._place = schema, place
        self.used = dict.fromkeys([one.name for one in self._table.columns], "")
        self.used |= dict.fromkeys(self._table.skipped, "")
        self._found: dict[str, list[MatchedField]] = {}
        truth = [schema.truth] if schema.truth and schema.labels is None else []
        for key in dict.fromkeys(("sample", "model", "truth", "answer", schema.role)):
            taken = {name for name, use in self.used.items() if use}
            self._found[key] = []
            for path in truth if key == "truth" else getattr(schema, key):
                fields = fields_at(self._table, path, schema, taken)
                if not fields and key != "truth":  # One model's file need not repeat the truth.
                    raise DataError(f"{table.path} has no {key} {path!r}; it has {known(table)}")
                self._found[key] += fields
            for one in self._found[key]:
                owner = one.column.name if one.column.name in self.used else path.rpartition("/")[0]
                self.used[owner.strip(".")] = key
        self.used = {name: key for name, key in self.used.items() if key or name[:1] != "{"}
        self._field = cache(self._cells_of)

    def _cells_of(self, path: str) -> Coded | None:
        fields = fields_at(self._table, path, self._schema)
        rows = self._found[self._schema.role][0].column.shape[0]
        if not fields or fields[0].column.shape not in ((rows,), (rows, 1)):
            return None
        values, codes = self._extracted(
            fields[0].column, "truth" if path == self._schema.truth else ""
        )
        return Coded(values, codes.ravel())

    def _extracted(self, column: Column, key: str) -> Coded:
        """Return the cells of a column, or the part of each that the schema extracts."""
        cells, schema = self._cells(column), self._schema
        regex = dict(schema.extract).get(key)
        if key == "number" and schema.has_replies:
            return cells.mapped(lambda cell: self._in_reply(cell, key).text)
        if key == "truth" and regex is None and schema.has_replies:
            # True answers can be written like the models' answers, or be the answer alone.
            return cells.mapped(lambda cell: self._in_reply(cell, "answer").text or cell)
        if regex is None:
            return cells
        matches = (re.search(regex, text_of(cell)) for cell in cells.values)
        return Coded.of(text_of(match and part_of(match)) or None for match in matches).take(
            cells.codes
        )

    def _cells(self, column: Column) -> Coded:
        return _as_written(column) if self._table.is_file and not column.is_nested else column.coded

    def _in_reply(self, cell: Hashable, key: str) -> Extracted:
        schema = self._schema
        part = extracted(text_of(cell), schema.json_field, dict(schema.extract).get(key))
        return part._replace(text=text_of(part.text) or None)

    def _key(self, key: str, rows: int) -> Coded | None:
        """Return each row's ``sample``, ``model`` or ``class``; None if nothing names it."""
        columns = [field.column for field in self._found.get(key, ())]
        if key == "model" and self._schema.split:
            columns = [*map(with_one_cell_in_a_row, columns)]
        parts = [self._extracted(column, key) for column in columns]
        if any(part.codes.shape != (rows,) for part in parts):
            raise DataError(f"{self._table.path} does not have one {key} for each row")
        parts = parts or [one.coded for one in self._table.columns if one.name == column_of(key)]
        if key != "model" and key in self._place:
            parts.insert(0, Coded.constant(self._place[key], rows))
        return Coded.together(parts) if parts else None

    def rows(self) -> Iterator[_Rows]:
        """Yield the rows of each model; its name is empty unless the table gives one."""
        schema, table = self._schema, self._table
        fields = self._found[schema.role]
        groups: dict[str, list[MatchedField]] = {}
        for one in fields:
            name = one.captured.get("model", "")
            if not name and len(fields) > 1 and schema.role in ("answer", "number"):
                name = "" if "sample" in one.captured else one.column.name
            groups.setdefault(name, []).append(one)
        count = fields[0].column.shape[0]
        samples, models = self._key("sample", count), self._key("model", count)
        for name, own in groups.items():
            labels = [
                one
                for one in (self._found["answer"] if schema.scores else ())
                if one.captured.get("model", name) == name
            ]
            found = _Rows(
                name,
                schema.role,
                samples=samples,
                path=table.path if table.is_file else None,
                alias=own[0].column.name if name and len(own) == 1 else "",
                problem=next((one.column.problem for one in own if self._counts(one.column)), ""),
                field=self._field,
                has_exact_samples="sample" in dict(schema.extract),
            )
            if "sample" in own[0].captured:
                yield from _by_model(*self._unpivoted(found, own, labels, models))
            elif schema.split and schema.role == "answer":
                yield from _by_model(*self._split(found, own[0].column, models, schema.split))
            else:
                yield from _by_model(self._with_values(found, own, labels), models)

    def _split(
        self, found: _Rows, column: Column, models: Coded | None, mark: str
    ) -> tuple[_Rows, Coded]:
        """Give a row to each vote in cells such as ``a,b,a`` or ``[1, 0, 1]``.

        The models are listed alike in another column, are the keys of a dict, or are counted.

        Raises:
            DataError: a row has more or fewer votes than models.
        """
        cells = elements_in(column, mark)
        votes = [[*cell.values()] for cell in cells]
        names = [[*cell] for cell in cells]
        if models:
            listed = elements_in(Column("", models), mark)
            names = [[*cell.values()] for cell in listed]
        for row, (own, called) in enumerate(zip(votes, names, strict=False)):
            if len(own) != len(called):
                raise DataError(
                    f"{self._table.path} has {counted(len(own), 'answer')} in row {row}, but "
                    f"{counted(len(called), 'model')}, if {mark!r} separates both"
                )
        rows = np.repeat(np.arange(len(votes)), [*map(len, votes)])
        found = replace(
            found,
            values=self._votes(Column(column.name, Coded.of(chain.from_iterable(votes)))),
            samples=found.samples and found.samples.take(rows),
            numbers=None if found.samples else rows,
            has_sample_rows=found.samples is None or are_distinct(found.samples.codes),
            records=len(votes),
            field=_selected(found.field, rows),
        )
        return found, Coded.of(chain.from_iterable(names))

    def _counts(self, column: Column) -> bool:
        """Return whether a column's problem matters: text among numbers can well be a vote."""
        return bool(column.problem) and not (column.odd and self._schema.role == "answer")

    def _unpivoted(
        self,
        found: _Rows,
        fields: Sequence[MatchedField],
        labels: Sequence[MatchedField],
        models: Coded | None,
    ) -> tuple[_Rows, Coded | None]:
        """Stack columns that are each a sample.  The rows are the classes, or else the models."""
        count = fields[0].column.shape[0]
        rows, parts = np.tile(np.arange(count), len(fields)), []
        for one in fields:
            sample = Coded.constant(one.captured["sample"], count)
            parts.append(self._with_values(replace(found, samples=sample), [one], labels))
        stacked = replace(_joined(parts), field=lambda name: None)
        if found.role == "scores" and stacked.labels is None:
            stacked = replace(stacked, labels=Coded(range(count), rows[:, np.newaxis]))
        elif found.role != "scores" and models is None and count > 1:
            models = Coded([*map(str, range(count))], np.arange(count))
        return stacked, models and models.take(rows)

    def _with_records(self, found: _Rows) -> _Rows:
        """Note from which record of a nested document each row is, if a record is a sample."""
        last = self._table.columns[-1]
        if last.name != ROW:
            return found
        rows = last.cells.astype(np.int64)
        records = int(rows[-1]) + 1
        if found.samples is None:
            return replace(found, numbers=rows, has_sample_rows=True, records=records)
        return replace(found, has_sample_rows=np.array_equal(found.samples.codes, rows))

    def _with_values(
        self, found: _Rows, fields: Sequence[MatchedField], labels: Sequence[MatchedField]
    ) -> _Rows:
        """Fill in the values of one group of columns."""
        first = fields[0].column
        found = self._with_records(found)
        if found.role == "answer" and first.labels is None:
            if first.is_nested:
                problem = first.problem or (
                    "has lists or sets of labels where one answer must be; if they are tags, of "
                    f"which a sample can have several, use {setting('kind', 'multilabel')}, or "
                    "tags in place of answer in a schema"
                )
                raise DataError(f"{self._table.path} {problem}")
            return replace(found, values=self._votes(first))
        classes = self._key("class", first.shape[0])
        is_one_field = len(fields) == 1 and not fields[0].captured.get("class")
        if (
            found.role == "tags"
            and is_one_field
            and classes is None
            and (sets := self._sets(first))
        ):
            return replace(found, values=sets)
        found = self._with_numbers(found, fields)
        if found.role == "number":
            return found
        classes = self._classes_of_scores(found.array, fields, labels, classes)
        if classes is None:
            return replace(found, classes=self._class_names(fields, found.array))
        return self._with_labels(found, classes)

    def _with_numbers(self, found: _Rows, fields: Sequence[MatchedField]) -> _Rows:
        """Fill in plain numbers, or the scores of all ``fields`` side by side."""
        columns = [one.column for one in fields]
        if found.role == "number" and self._schema.has_replies:
            columns = [Column(columns[0].name, self._extracted(columns[0], "number"))]
        arrays, problems = zip(*map(self._numbers, columns), strict=True)
        found = replace(found, problem=next(filter(None, [found.problem, *problems]), ""))
        if found.role == "number":
            numbers = arrays[0]
            return replace(found, values=numbers[:, 0] if numbers.shape[1:] == (1,) else numbers)
        # Answers get here if their cells have scores, as in "cat:0.9 dog:0.1".
        role = "scores" if found.role == "answer" else found.role
        return replace(found, role=role, values=_side_by_side(arrays))

    def _classes_of_scores(
        self,
        scores: AnyArray,
        fields: Sequence[MatchedField],
        labels: Sequence[MatchedField],
        of_rows: Coded | None,
    ) -> Coded | None:
        """Return the class of each score; None if each column is one class.

        The class can stand in the score's cell, in the fields ``labels``, or in the place of its
        row (``of_rows``), or follow from the order of the rows.
        """
        count, width = fields[0].column.shape[0], self._schema.width
        if fields[0].column.labels is not None:
            cells = [one.column.labels for one in fields if one.column.labels is not None]
            return Coded.of(np.hstack(cells)) if len(cells) == len(fields) else None
        if labels:
            named = [self._extracted(one.column, "answer") for one in labels]
            flat = Coded.joined([Coded(one.values, one.codes.T.ravel()) for one in named])
            return Coded(flat.values, flat.codes.reshape(-1, count).T)
        if of_rows is None and width and scores.shape[1] == 1:
            if width > count:
                raise DataError(
                    f"width={width} asks for more rows for one sample than {self._table.path} has "
                    f"({count:,}); give the number of classes as the width"
                )
            return Coded(range(width), np.arange(count) % width)
        return of_rows

    def _with_labels(self, found: _Rows, classes: Coded) -> _Rows:
        """Fill in the class of each score, and say which rows are one sample if no field does.

        Raises:
            DataError: a row has more or fewer classes than scores.
        """
        count = found.rows
        classes = Coded(classes.values, classes.codes.reshape(count, -1))
        if classes.codes.shape != found.array.shape:
            raise DataError(
                f"{self._table.path} has {counted(found.array.shape[1], 'score')} in a row, but "
                f"{counted(classes.codes.shape[1], 'class')} for them"
            )
        found = replace(found, labels=classes)
        if "class" in self._place and found.samples is None:
            return replace(found, numbers=np.arange(count))  # A file for each class.
        if not self._schema.width:
            return found
        # The second row for a class belongs to the second sample, and so on.
        keys = [Coded(classes.values, classes.codes[:, 0])]
        keys += filter(None, (self._key("model", count), found.samples))
        before = Coded.of(occurrences(Coded.together(keys).codes))
        numbered = Coded.together([*filter(None, [found.samples]), before])
        return replace(found, samples=None, numbers=numbered.codes)

    def _class_names(
        self, fields: Sequence[MatchedField], values: AnyArray
    ) -> tuple[Hashable, ...]:
        first = fields[0]
        if len(first.column.shape) > 1:
            return names_beside(self._table, values.shape[-1], "classes")
        if "class" not in first.captured and len(fields) == 1:
            return ()
        names = [one.captured.get("class", one.column.name) for one in fields]
        is_position = first.captured.get("class", "") in ("", "0", first.column.name)
        if is_position and any(is_unnamed(one.column.name) for one in fields):
            return ()
        return tuple((self._table.given_names or {}).get(name, name) for name in names)

    @cached_property
    def _missing(self) -> frozenset[str]:
        return frozenset(map(text_of, self._schema.missing))

    def _is_missing(self, value: Hashable) -> bool:
        text = text_of(value)
        return not text or text in self._missing or (is_missing(text) and self._is_marker(text))

    def _is_marker(self, text: str) -> bool:
        """Return whether a text such as ``None`` marks a gap in this table, and is not a class."""
        literal = self._table.literal
        if literal is None or not self._table.is_file:
            return False
        return text not in literal and text not in self._schema.classes

    def _votes(self, column: Column) -> Coded:
        """Return the votes in a column; those from replies stay :class:`Extracted` for now."""

        def vote(cell: Hashable) -> Hashable:
            if self._is_missing(cell):
                return None
            if not self._schema.has_replies:
                return cell
            part = self._in_reply(cell, "answer")
            return None if part.text and self._is_missing(part.text) else part

        values, codes = self._cells(column)
        present = [*map(vote, values)]
        return Coded(present, codes[:, 0] if codes.shape[1:] == (1,) else codes)

    def _sets(self, column: Column) -> Coded | None:
        """Return the set of tags in each cell; None if the column has numbers instead."""
        mark = self._schema.split
        if column.labels is not None or not (
            mark or column.is_nested or column.cells.dtype.kind in "UO"
        ):
            return None

        def tags(cell: Hashable) -> frozenset[Hashable] | None:
            if field := self._schema.json_field:
                cell = _list_in(cell, field)
            if isinstance(cell, tuple | frozenset):
                return frozenset(cell)
            if column.is_nested or (text_of(cell) and self._is_missing(cell)):
                return None
            return frozenset(filter(None, map(str.strip, text_of(cell).split(mark or "\0"))))

        return with_one_cell_in_a_row(column).coded.mapped(tags)

    def _numbers(self, column: Column) -> tuple[AnyArray, str]:
        """Return the numbers of a column, and what is wrong with the other cells."""
        problem = ""
        if column.is_nested:
            raise DataError(
                f"{self._table.path} "
                + (column.problem or f"has lists of different lengths in {path_of(column.name)!r}")
            )
        if isinstance(column.held, Coded) or column.held.dtype.kind not in "biuf":
            texts, codes = column.texts
            numbers = as_numbers(np.array(texts, np.object_))
            odd = [
                n
                for n in np.flatnonzero(np.isnan(numbers)).tolist()
                if not self._is_missing(texts[n])
            ]
            if odd := [n for n in odd if not is_number_or_missing(str(texts[n]))]:
                row = int(np.argwhere(codes == odd[0])[0, 0])
                problem = not_a_number(str(texts[odd[0]]), row, column.name)
            array = numbers[codes]
        else:
            array = column.held
        if gaps := [
            float(text)
            for text in self._missing
            if is_number_or_missing(text) and text[-1:].isdigit()
        ]:
            array = np.where(np.isin(array, gaps), np.nan, array)
        return array, problem


def _as_written(column: Column) -> Coded:
    """Return the texts of a file's column; ``1.0`` becomes ``1`` only in a column of numbers."""
    texts, cells = column.texts, column.coded
    if texts.values == cells.values or not isinstance(column.held, Coded):
        return texts
    if all(is_number_or_missing(str(text)) for text in texts.values):
        return texts
    # Of two spellings that meet, the first stands for both.
    first = {text_of(cell): cell for cell in reversed(cells.values) if isinstance(cell, str)}
    return Coded([text and first.get(str(text), text) for text in texts.values], texts.codes)


def _list_in(cell: Hashable, field: str) -> Hashable:
    """Return the list that a text in JSON has in a field; any other cell is one tag."""
    with suppress(ValueError, TypeError, KeyError, RecursionError):
        if isinstance(tags := json.loads(text_of(cell))[field], list):
            return tuple(map(text_of, tags))
    return cell


def known(table: Table) -> str:
    """List the paths that a schema can use in a table."""
    return first_of([path for path, _ in values_by_path(table)] or [WHOLE], _SHOWN)


def _side_by_side(arrays: Sequence[AnyArray]) -> AnyArray:
    """Join columns of one or several numbers each to an array of shape (rows, numbers)."""
    if all(one.ndim == 1 for one in arrays):
        return side_by_side(arrays) if len(arrays) > 1 else arrays[0][:, np.newaxis]
    return arrays[0] if len(arrays) == 1 else np.column_stack(arrays)


def _selected(field: Callable[[str], Coded | None], rows: Indices) -> Callable[[str], Coded | None]:
    return lambda name: (cells := field(name)) and cells.take(rows)


def _by_model(found: _Rows, models: Coded | None) -> Iterator[_Rows]:
    """Split rows by the model of each; those without one are dropped."""
    if models is None:
        yield found
        return
    # NumPy sorts short integers in linear time.
    codes = models.codes.astype(np.uint16) if len(models.values) <= 1 << 16 else models.codes
    order, ends = np.argsort(codes, kind="stable"), np.bincount(models.codes).cumsum()
    for value, rows in zip(models.values, np.split(order, ends[:-1]), strict=False):
        if not len(rows) or not text_of(value):
            continue
        values = found.values
        if isinstance(values, Coded):
            values = values.take(rows)
        elif rows[-1] - rows[0] == len(rows) - 1:
            values = values[rows[0] : rows[-1] + 1]
        else:
            values = rows_in_order(values, rows)
        is_whole = isinstance(values, Coded) or not found.problem or not np.isnan(values).any()
        yield replace(
            found,
            name=f"{text_of(value)} {found.name}".strip(),
            values=values,
            samples=found.samples and found.samples.take(rows),
            problem="" if is_whole and not isinstance(values, Coded) else found.problem,
            field=_selected(found.field, rows),
            labels=found.labels and found.labels.take(rows),
            numbers=None if found.numbers is None else found.numbers[rows],
        )


def _joined(parts: Sequence[_Rows]) -> _Rows:
    """Concatenate the parts of one model, which come from several files or sheets."""
    sound = [one for one in parts if not one.fault]
    # A sheet with notes is not a broken part.
    faulty = [one for one in parts if one.fault and all(one.path != each.path for each in sound)]
    if faulty or len(sound) == 1:
        return (faulty or sound)[0]
    first = sound[0]
    forms = {
        (one.role, type(one.values), one.samples is None, one.labels is None, bool(one.classes))
        + (() if one.classes else one.array.shape[1:])
        for one in sound
    }
    if len(forms) > 1 and any(one.labels is None for one in sound):
        return replace(first, fault=f"the parts of {first.title} have different columns")
    if any(
        one.classes != first.classes or one.array.shape[1:] != first.array.shape[1:]
        for one in sound
    ):
        sound = [*map(_with_one_score_in_a_row, sound)]
    numbers, begin = [], 0
    for one in sound:
        numbers.append(begin + (np.arange(one.rows) if one.numbers is None else one.numbers))
        # A file with the scores of one class is about the same samples as the others.
        begin += (
            0 if one.labels and len(one.labels.values) == 1 else int(numbers[-1].max()) + 1 - begin
        )

    def joined(cells: Iterable[Coded | None]) -> Coded | None:
        cells = [*cells]
        return None if None in cells else Coded.joined([one for one in cells if one])

    coded = [one.values for one in sound if isinstance(one.values, Coded)]
    return replace(
        sound[0],
        values=Coded.joined(coded) if coded else np.concatenate([one.array for one in sound]),
        samples=joined(one.samples for one in sound),
        problem=next(filter(None, (one.problem for one in sound)), ""),
        field=lambda name: joined(one.field(name) for one in sound),
        labels=joined(one.labels for one in sound),
        numbers=np.concatenate(numbers) if any(one.numbers is not None for one in sound) else None,
    )


def _counted(model: _Rows) -> _Rows:
    """Replace the parts of replies by their texts, and count those that are absent or in doubt."""
    if not isinstance(model.values, Coded) or Extracted not in map(type, model.values.values):
        return model
    values, codes = model.values
    parts = [part if isinstance(part, Extracted) else Extracted("") for part in values]
    return replace(
        model,
        values=Coded.of(part.text or None for part in parts).take(codes),
        unread=int(np.array([part.text is None for part in parts])[codes].sum()),
        doubtful=int(np.array([part.has_rivals for part in parts])[codes].sum()),
    )


def _with_one_score_in_a_row(found: _Rows) -> _Rows:
    """Give each score a row of its own, so that parts with different classes can be joined."""
    count, width = found.array.shape
    rows = np.repeat(np.arange(count), width)
    labels = found.labels or Coded(found.classes, np.tile(np.arange(width), count))
    return replace(
        found,
        values=found.array.reshape(-1, 1),
        classes=(),
        samples=found.samples and found.samples.take(rows),
        field=_selected(found.field, rows),
        labels=Coded(labels.values, labels.codes.reshape(-1, 1)),
        numbers=rows if found.numbers is None else found.numbers[rows],
    )


def _by_sample(found: _Rows) -> ModelAnswers:
    """Arrange scores that each name their class as a row for each sample."""
    if found.fault:
        return found
    if found.labels is None:
        if found.numbers is not None:
            return replace(found, samples=Coded(range(found.numbers.max() + 1), found.numbers))
        return found
    scores, keys = found.array, found.samples.codes if found.samples else found.numbers
    if keys is None or scores.shape[1] > 1:
        first = rows = np.arange(found.rows)
    else:
        present = by_appearance(keys, int(keys.max()) + 1)
        first = first_rows(keys, int(keys.max()) + 1)[present]
        rows = np.empty(keys.max() + 1, np.int64)
        rows[present] = np.arange(len(present))
        rows = rows[keys]
    found = replace(
        found,
        samples=found.samples and found.samples.take(first),
        field=_selected(found.field, first),
    )
    # fastText writes __label__cat.
    names, codes = cast("Coded", found.labels).mapped(
        lambda label: (label.removeprefix("__label__") or None) if isinstance(label, str) else label
    )
    used = [code for code in Coded(names, codes).used if text_of(names[code])]
    if scores.shape[1] > 1:  # The order of appearance means nothing among the best classes.
        used.sort(key=lambda code: _in_order(text_of(names[code])))
    columns = np.full(len(names), -1)
    columns[used] = np.arange(len(used))
    row, column = np.broadcast_to(rows[:, np.newaxis], codes.shape).ravel(), columns[codes].ravel()
    row, column, flat = row[column >= 0], column[column >= 0], scores.ravel()[column >= 0]
    classes, count = tuple(names[code] for code in used), len(first)
    is_one_each = len(flat) <= count and found.role == "scores" and are_distinct(row)
    if is_one_each or count * len(classes) > max(_MOST_PADDED, 20 * len(flat)):
        best = np.full(count, len(classes))
        order = np.argsort(flat, kind="stable")[: np.count_nonzero(~np.isnan(flat))]
        best[row[order]] = column[order]  # The highest score is written last.
        return replace(found, role="answer", values=Coded((*classes, None), best))
    values = zeros((count, len(classes)), np.float64)
    if found.role == "scores" and np.nanmin(flat, initial=0) < 0:
        values[:] = -np.inf
    values[row, column] = flat
    values[np.bincount(row, minlength=count) == 0] = np.nan
    problem = found.problem
    if scores.shape[1] == 1 and not are_distinct(row * len(classes) + column):
        twice = row[values[row, column] != flat]
        values[twice] = np.nan
        problem = "has several rows for one sample and class" if len(twice) else problem
    is_complete = 10 * len(flat) >= 9 * values.size
    return replace(found, values=values, classes=classes, complete=is_complete, problem=problem)


def _in_order(text: str) -> tuple[int, str]:
    """Return a sort key for class names, by which 9 comes before 10."""
    return len(text) if text.isdigit() else 1 << 30, text
