"""Paths of a schema: match them with the names of files and columns, and follow them into JSON."""

import re
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache, reduce
from itertools import accumulate
from typing import NamedTuple

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.header import is_unnamed, name_by_index
from poqi_ensembles.formats.json import excess_of
from poqi_ensembles.formats.nested import column_of_objects, is_scalar
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError

type Captured = Mapping[str, str]
"""``model``, ``sample`` or ``class`` -> the text for which that placeholder stands."""

WHOLE = "."
"""Path of an array or a list that has no name."""

ROW = "{row}"
"""Name of the column in which an unfolded table has the number of each record."""

_WILD = re.compile(r"(\{(?:model|sample|class)\}|\*\*/|\*)")

_COLUMNS = re.compile(r"\{model\}|\{class\}")
"""Pattern for the placeholders that can tell columns apart."""

_CONDITION = re.compile(r"\*\[([^=!\]]+)(!?)=(.*)\]")
"""Pattern for a step such as ``*[type=choices]``: the elements whose field has this value."""

_NOTHING = object()
"""Stands for the value at a path that does not exist."""


class MatchedField(NamedTuple):
    """Column that a path matches, with the texts for which the path's placeholders stand."""

    column: Column
    captured: Captured


def is_pattern(path: str) -> bool:
    """Return whether a path has a placeholder or a star."""
    return _WILD.search(path) is not None


@lru_cache(maxsize=1024)
def _regex(pattern: str, within: str) -> tuple[re.Pattern[str], list[str]]:
    parts = _WILD.split(pattern)
    wild = {"*": f"{within}*", "**/": "(?:.*/)?"}
    regex = "".join(
        wild.get(part, f"({within}+)") if index % 2 else re.escape(part)
        for index, part in enumerate(parts)
    )
    return re.compile(regex, re.S), [part[1:-1] for part in parts[1::2] if part not in wild]


def captured(pattern: str, text: str) -> Captured | None:
    """Match a text with a pattern; return None if they do not match.

    If the pattern has a slash, placeholders and stars stand for texts without one.
    """
    if pattern == text:
        return {}
    regex, names = _regex(pattern, "[^/]" if "/" in pattern else ".")
    match = regex.fullmatch(text)
    if match is None:
        return None
    found: dict[str, str] = {}
    for name, part in zip(names, match.groups(), strict=True):
        found[name] = f"{found[name]}/{part}" if name in found else part
    return found


def captured_in_place(patterns: Iterable[str], place: str) -> Captured | None:
    """Match the end of a file's path with the first of some patterns that fits."""
    for pattern in patterns:
        end = place if "**/" in pattern else "/".join(place.split("/")[-1 - pattern.count("/") :])
        if (found := captured(pattern, end)) is not None:
            return found
    return None


def path_of(name: str) -> str:
    """Return the path by which a schema calls a column."""
    return name or WHOLE


def column_of(placeholder: str) -> str:
    """Return the name of the column in which an unfolded table has, say, each row's ``model``.

    It differs from the path ``{model}``, which names the column of the values.
    """
    return f"{{each {placeholder}}}"


def _spellings(name: str) -> tuple[str, ...]:
    """Return the paths of a column: an unnamed one, such as ``column 2``, also has its number."""
    return (name, name.partition(" ")[2]) if name and is_unnamed(name) else (path_of(name),)


def is_ignored(schema: Schema, name: str) -> bool:
    """Return whether a schema's patterns must skip the column or path ``name``, or one above it."""
    above = accumulate(path_of(name).split("/"), "{}/{}".format)
    return any(path in schema.ignore for path in above) or any(
        captured(pattern, path) is not None
        for pattern in _patterns_among(schema.ignore)
        for path in _spellings(name)
    )


@lru_cache(maxsize=16)  # Each of thousands of columns is compared with the same paths.
def _patterns_among(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Return the paths that can match another name than their own."""
    return tuple(path for path in paths if is_pattern(path) or path.isdecimal())


def is_mentioned(schema: Schema, name: str) -> bool:
    """Return whether a schema has the path ``name``, or a pattern with a slash that matches it."""
    return any(
        path == name or ("/" in path and captured(path, name) is not None)
        for path in (*schema.values, *schema.keys, *schema.ignore)
    )


def use_of(schema: Schema, name: str) -> str:
    """Return how a schema uses the column ``name``: as ``numbers``, ``texts``, or not ("")."""
    own = path_of(name)

    def reaches(path: str) -> bool:
        first, *_, last = (*path.split("/")[:1], *path.split("/"))
        if {path, first} & {*_spellings(name)} or last == name or (not name and path):
            return True
        return any(captured(one, own) is not None for one in (path, first))

    if schema.scores and any(map(reaches, schema.answer)):
        return "numbers"  # The classes of the best scores can be lists.
    if any(map(reaches, schema.keys)):
        return "texts"
    if not any(map(reaches, schema.values)):
        return ""
    is_in_text = schema.role in ("number", "tags") and schema.has_replies
    return "texts" if schema.role == "answer" or is_in_text else "numbers"


def fields_at(
    table: Table, path: str, schema: Schema, taken: Collection[str] = ()
) -> list[MatchedField]:
    """Return the columns that a path matches; a pattern skips the columns named in ``taken``."""
    for name in (path, name_by_index(int(path)) if path.isdecimal() else path):
        for column in table.columns:
            if column.name == name or (not column.name and path == WHOLE):
                return [MatchedField(column, {})]
    found = [
        MatchedField(column, parts)
        for column in table.columns
        if column.name and (parts := captured(path, path_of(column.name))) is not None
    ]
    found = found or [*_inside_arrays(table, path)]
    if not is_pattern(path):
        return found
    if table.has_index or (table.given_names and table.columns[0].name not in table.given_names):
        taken = {*taken, table.columns[0].name}  # The index of a data frame has no answers.
    return [
        one for one in found if one.column.name not in taken and not is_ignored(schema, one[0].name)
    ]


def _inside_arrays(table: Table, path: str) -> Iterator[MatchedField]:
    """Match a path such as ``logits/{model}``, whose last part counts along an axis of an array.

    That is the first axis of an array of (models, samples, classes), and else the second.
    """
    outer, _, inner = path.rpartition("/")
    for column in table.columns:
        if (
            len(column.shape) < 2
            or column.labels is not None
            or (outer or WHOLE) not in _spellings(column.name)
        ):
            continue
        is_stack = len(column.shape) > 2
        if is_stack and inner == "*":  # These are batches of samples.
            yield MatchedField(Column(column.name, column.cells.reshape(-1, *column.shape[2:])), {})
            continue
        parts = column.cells if is_stack else column.cells.T
        names = names_beside(table, len(parts), "names" if is_stack else "classes")
        for index, cells in enumerate(parts):
            if (found := captured(inner, str(index))) is not None:
                called = {key: names[index] if names else text for key, text in found.items()}
                yield MatchedField(Column(_name_of_part(table, column, index), cells), called)


def _name_of_part(table: Table, column: Column, index: int) -> str:
    """Name a part of an array, such as the first element of each row's list."""
    if len(column.shape) > 2:
        return f"{column.name or table.path.stem}_{index}"
    if any(one.name and is_unnamed(one.name) for one in table.columns):
        # "column 0" is taken: a key that uses or ignores that column must not hit the part.
        return f"{name_by_index(index)} of {path_of(column.name)}"
    return name_by_index(index)


def names_beside(table: Table, count: int, usual_name: str) -> tuple[str, ...]:
    """Find a list of ``count`` class or model names beside arrays; return () if there is none.

    The list can be a separate array, or be repeated in every row of a column.  Among several
    candidates, the one called ``usual_name``, such as ``classes``, wins.
    """
    lists = {**table.other_arrays}
    for one in table.columns:
        if one.name == usual_name and len(one.shape) == 1:
            lists[one.name] = one.cells
        elif one.shape[1:] == (count,) and one.cells.dtype.kind == "U":
            if (one.cells == one.cells[0]).all():
                lists[one.name] = one.cells[0]
    fitting = [
        (name != usual_name, tuple(map(str, cells.tolist())))
        for name, cells in lists.items()
        if cells.shape == (count,) and (cells.dtype.kind in "UO" or name == usual_name)
    ]
    return min(fitting, key=lambda one: one[0])[1] if fitting else ()


def _children(node: object) -> Iterable[tuple[Hashable, object]]:
    if isinstance(node, Mapping):
        return node.items()
    return enumerate(node) if isinstance(node, list | tuple | np.ndarray) else ()


def _child(node: object, key: object) -> object:
    if isinstance(node, Mapping):
        number = int(key) if isinstance(key, str) and key.isdecimal() else key
        return node.get(key, node.get(number, _NOTHING))
    if isinstance(node, list | tuple | np.ndarray) and re.fullmatch(r"-?\d+", str(key)):
        index = int(str(key))
        return node[index] if -len(node) <= index < len(node) else _NOTHING
    return _NOTHING


class _Match(NamedTuple):
    """Place in a record to which a path leads: the nodes on the way, and the captured names."""

    nodes: tuple[object, ...]
    captured: Mapping[str, Hashable]


def _walk(match: _Match, steps: Sequence[str], at: str, schema: Schema) -> Iterator[_Match]:
    """Yield all places below ``match``, which is at the path ``at``, to which ``steps`` lead."""
    if not steps:
        yield match
        return
    step, node = steps[0], match.nodes[-1]
    if not is_pattern(step):
        if (child := _child(node, step)) is not _NOTHING:
            inner = _Match((*match.nodes, child), match.captured)
            yield from _walk(inner, steps[1:], f"{at}{step}/", schema)
        return
    if condition := _CONDITION.fullmatch(step):
        step = "*"
    keys, is_whole = schema.keys, _WILD.fullmatch(step) is not None
    for key, child in _children(node):
        if condition and not _fulfils(child, *condition.groups()):
            continue
        # A placeholder that is a whole key keeps the key's type, such as a number.
        parts = {step[1:-1]: key} if is_whole else captured(step, str(key))
        path = f"{at}{key}"
        if (
            parts is not None
            and path not in keys
            and not (schema.ignore and is_ignored(schema, path))
        ):
            inner = _Match((*match.nodes, child), {**match.captured, **parts})
            yield from _walk(inner, steps[1:], f"{path}/", schema)


def _fulfils(node: object, field: str, negation: str, wanted: str) -> bool:
    value = _child(node, field)
    text = str(value).lower() if isinstance(value, bool) else text_of(value)
    return (text == wanted) != bool(negation)


def table_for(schema: Schema, table: Table) -> Table:
    """Return the table in which the paths of a schema are looked up.

    The columns of a table are only one view of nested data.  Where this view would give a path
    another meaning, the path is followed in the data itself.

    Raises:
        DataError: the data does not fit the schema.
    """
    if table.document is None:
        return table
    is_flat = all(fields_at(table, path, schema) for path in (*schema.values, *schema.keys))
    # The records of a data frame are built on demand, which is slow.
    if is_flat and (table.given_names or not _is_misleading(table.document(), schema)):
        return table
    return _unfolded(table, schema)


def _is_misleading(document: object, schema: Schema) -> bool:
    """Return whether the table made from a dict has its keys as rows, while the paths mean them."""
    if not isinstance(document, Mapping):
        return False
    if all(map(is_scalar, document.values())):
        return any(map(is_pattern, schema.values))
    are_dicts = all(isinstance(one, Mapping) for one in document.values())
    goes_inside = any("/" in path for path in schema.values)
    return are_dicts and goes_inside and not _is_frame(document, schema)


def _is_frame(document: Mapping[object, Mapping[object, object]], schema: Schema) -> bool:
    """Return whether a dict has columns, each a dict by row, as ``DataFrame.to_json`` writes them.

    It has if the schema takes one for a key, or if one with plain cells numbers its rows from 0.
    """
    if not {"index", *document}.isdisjoint(schema.keys):
        return True
    rows = {(*map(str, one),) for one in document.values()}
    is_numbered = rows == {(*map(str, range(len(min(rows)))),)}
    return is_numbered and any(is_scalar(_child(one, "0")) for one in document.values())


def _unfolded(table: Table, schema: Schema) -> Table:
    """Make a table with a row for each value that the schema's paths reach in nested data.

    Its columns are called by those paths, and by :func:`column_of` for the placeholders.

    Raises:
        DataError: the schema lists several fields of a document that is too large for a table.
    """
    document = table.document and table.document()
    # Only one path is walked, so the others would be read only where that one has a value.
    if len(schema.values) > 1 and not table.columns and (excess := excess_of(document)):
        raise DataError(f"{table.path} {excess}")
    if isinstance(document, Mapping) and (lists := _lists_as_columns(document, table, schema)):
        return table._replace(columns=lists, document=None, has_index=False)
    steps = max(schema.values, key=is_pattern).split("/")
    rows = [*_matches(document, steps, schema)]
    columns = _columns_of_matches([match for _, match in rows], steps, schema)
    if not columns:
        return table
    skipped: tuple[str, ...] = ()
    if isinstance(document, list):
        columns.append(Column(ROW, np.array([number for number, _ in rows])))
        skipped = _unreached(table, schema)
    return table._replace(columns=tuple(columns), skipped=skipped, document=None, has_index=False)


def with_counted_models(schema: Schema, table: Table) -> Schema:
    """Count the elements of a list as models, if a lone table has no other place for them.

    So ``annotations/*/label`` becomes ``annotations/{model}/label``.
    """
    if len(schema.answer) != 1 or schema.role != "answer" or schema.model or not table.document:
        return schema
    outer, star, inner = f"{schema.answer[0]}/".partition("/*/")
    if not star or "{" in outer + inner or any(map(is_pattern, (outer, *schema.keys))):
        return schema
    if fields_at(table, schema.answer[0], schema):
        return schema  # The lists are an array, whose columns are models already.
    records = table.document()
    lists = (reduce(_child, outer.split("/"), record) for _, record in _children(records))
    if isinstance(records, list) and any(isinstance(one, list) and len(one) > 1 for one in lists):
        return schema._replace(answer=(f"{outer}/{{model}}/{inner}".removesuffix("/"),))
    return schema


def _lists_as_columns(
    document: Mapping[object, object], table: Table, schema: Schema
) -> tuple[Column, ...]:
    """Return columns if each model or class has one list, with a cell for each sample.

    Raises:
        DataError: a list of the samples' names does not fit those of the answers.
    """
    paths = (*schema.values, *schema.keys)
    if schema.kind == "masks" or any(is_pattern(_COLUMNS.sub("", one)) for one in paths):
        return ()
    found: dict[str, list[object]] = {}
    for path in paths:
        steps = path.split("/")
        for match in _walk(_Match((document,), {}), steps, "", schema):
            name = path
            for key, text in match.captured.items():
                name = name.replace(f"{{{key}}}", str(text))
            cells = match.nodes[-1]
            if isinstance(cells, list | tuple | np.ndarray) and len(cells):
                if path in schema.values and not _is_cell(cells[0], path, schema):
                    return ()
                found[name] = [*cells]
            elif path in schema.values:
                return ()
    if not found:
        return ()
    rows = len(next(iter(found.values())))
    odd = next((name for name, cells in found.items() if len(cells) != rows), None)
    if odd is not None and (schema.sample or schema.model):
        raise DataError(
            f"{table.path} has {counted(len(found[odd]), 'cell')} in {odd}, and {rows} elsewhere"
        )
    beside = [one for one in table.columns if one.shape[0] == rows and one.name not in found]
    return (*(column_of_objects(name, cells) for name, cells in found.items()), *beside)


def _is_cell(node: object, path: str, schema: Schema) -> bool:
    """Return whether something is one sample's answer: a list for all classes, else a value."""
    return is_scalar(node) != (schema.role in ("scores", "tags") and "{class}" not in path)


def _matches(
    document: object, steps: Sequence[str], schema: Schema
) -> Iterator[tuple[int, _Match]]:
    """Yield the places to which ``steps`` lead, each after the number of its record.

    A sample without answers is still one, and gets a match that ends at the sample.
    """
    pause = next((n + 1 for n, step in enumerate(steps) if "{sample}" in step), 0)
    at = "".join(f"{step}/" for step in steps[:pause])
    for number, record in enumerate(document if isinstance(document, list) else [document]):
        for sample in _walk(_Match((record,), {}), steps[:pause], "", schema):
            for match in [*_walk(sample, steps[pause:], at, schema)] or [sample]:
                yield number, match


def _columns_of_matches(
    matches: Sequence[_Match], steps: Sequence[str], schema: Schema
) -> list[Column]:
    """Return a column for each placeholder and each path; none if no match reaches a value."""
    whole = next((match for match in matches if len(match.nodes) > len(steps)), None)
    if whole is None:
        return []
    # A sample without answers counts as one that the first model has not answered.
    matches = [
        match
        if len(match.nodes) > len(steps)
        else match._replace(captured={**whole.captured, **match.captured})
        for match in matches
    ]
    columns = [
        Column(column_of(name), Coded.of(match.captured[name] for match in matches))
        for name in filter(None, whole.captured)
    ]
    for path in dict.fromkeys((*schema.values, *schema.keys)):
        stand_in = whole if path in schema.model else None
        if column := _column_at(path, matches, steps, stand_in):
            columns.append(column)
    return columns


def _column_at(
    path: str, matches: Sequence[_Match], steps: Sequence[str], stand_in: _Match | None
) -> Column | None:
    """Collect the values at a path beside each match; None if there are none.

    ``stand_in`` gives the value for the samples without answers, if they need one.
    """
    own = path.split("/")
    if stand_in is not None:
        matches = [match if len(match.nodes) > len(steps) else stand_in for match in matches]
    cells = [_beside(match, steps, own) for match in matches]
    if all(cell is _NOTHING for cell in cells):
        return None
    return column_of_objects(path, [None if cell is _NOTHING else cell for cell in cells])


def _unreached(table: Table, schema: Schema) -> tuple[str, ...]:
    """Return the columns of a flat table that the paths of a schema do not reach."""
    paths = (*schema.values, *schema.keys)
    # Such a column is called by its path, or by the first or the last key in it.
    ends = {path.split("/")[end] for path in paths for end in (0, -1)}
    return tuple(
        name
        for name in (*(one.name for one in table.columns), *table.skipped)
        if name not in ends and all(captured(path, name) is None for path in paths)
    )


def _beside(match: _Match, steps: Sequence[str], own: Sequence[str]) -> object:
    """Return the value at the path ``own``, which shares its beginning with a matched path."""
    shared = 0
    while shared < min(len(own), len(steps)) and own[shared] == steps[shared]:
        shared += 1
    node = match.nodes[shared] if shared < len(match.nodes) else _NOTHING
    for step in own[shared:]:
        node = _child(node, match.captured.get(step[1:-1], step) if _WILD.fullmatch(step) else step)
    return node
