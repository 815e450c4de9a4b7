"""Cells with several values: lists, dicts, and texts such as ``[0.1, 0.9]`` or ``cat:0.9 dog:0.1``.

A column takes the form that most of its cells have.  A cell of another form is missing, and
the column notes the problem; nothing here raises an error, as the column may never be used.
"""

import ast
import json
import re
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, islice
from numbers import Real
from pathlib import PurePath
from typing import cast

import numpy as np

from poqi_ensembles.formats.cells import in_row
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.notations import in_usual_notation, with_usual_exponents
from poqi_ensembles.formats.printed_types import without_types
from poqi_ensembles.formats.table import (
    ROWS_LOOKED_AT,
    Column,
    TableOptions,
    cleaned,
    is_text,
    thinned,
)
from poqi_runner.arrays import AnyArray, zeros

_HEAD = 20
"""Number of cells that are examined to find the form of a column."""

_LONGEST = 8
"""How many times longer than the usual one a list of labels with scores may be."""

_NUMBER = re.compile(r"[-+]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[-+]?[0-9]+)?|[-+]?inf|nan", re.I)

_NUMBERS = re.compile(r"\[(?:[-+\s\[\],.0-9e]|inf|nan)*\]", re.I)
"""Pattern for the text of a list of numbers, or of a list of lists of numbers."""

_ONE_CLASS = re.compile(r"\[+\s*(?:-?\d+(?:\.0*)?|True|False)\s*\]+")
"""Pattern for a list with only the number of a class."""

_ABBREVIATED = re.compile(r"\[[-+\d\s.,e]* \.\.\.[-+\d\s.,e]*\]")

_FRACTIONS = re.compile(r"\((?:\d[.\d]*(?:e-\d+)?, )+\d[.\d]*(?:e-\d+)?\)")
"""Pattern for a tuple of numbers without a sign."""

_PAIR = re.compile(
    r"""([^\s,;:=>(){}\[\]'"]+)['"]?\s*(?::|=>|=)\s*"""
    r"(-?[\d.]+(?:e[-+]?\d+|d[-+]\d{2,3})?)(?![\w.])",
    re.I,
)

_SCORE = re.compile(r"score|conf(idence)?|prob(ability)?", re.I)
"""Pattern for the key of a label's score, as in ``{"label": "cat", "score": 0.9}``."""

_LONGEST_PAIRS = 100_000
"""Number of characters above which a cell is not searched for labels with scores."""


def column_with_lists(column: Column, options: TableOptions) -> Column:
    """Parse a column whose cells are lists or dicts written as text; return others unchanged."""
    if column.is_nested or not options.may_parse(column.name):
        return column
    if len(column.shape) > 1 or (not isinstance(column.held, Coded) and not is_text(column.held)):
        return column
    texts = column.coded.values
    head = [*map(str, _spread([*map(texts.__getitem__, thinned(column.coded.codes).tolist())]))]
    head = head or [str(text) for text in islice(filter(None, texts), _HEAD)]
    lists = [text for text in head if not options.keeps_texts or re.match(r"\[[^\[{]", text)]
    if 2 * sum(_parsed(text) is not text for text in lists) <= len(head):
        if head and all(_ABBREVIATED.fullmatch(without_types(text)) for text in head):
            problem = (
                "has abbreviated arrays, with only their first and last numbers, in the column "
                f"{column.name}; save a column for each class, such as DataFrame(p).to_csv"
            )
            return Column(
                column.name, column.coded, problem=problem, is_nested=True, is_abbreviated=True
            )
        return column
    is_typed = all(_as_list(without_types(text)) != text for text in head)
    # A loop with batches of one prints its classes as tensor([7]), which stay texts.
    lists_in = (plain for text in texts if (plain := without_types(str(text))).startswith("["))
    if is_typed and all(map(_ONE_CLASS.fullmatch, chain(map(without_types, head), lists_in))):
        return column
    objects = [_parsed(text) if isinstance(text, str) else text for text in texts]
    cells = [objects[code] for code in column.coded.codes.tolist()]
    return replace(column_of_objects(column.name, cells), is_typed=is_typed)


def _spread(cells: Sequence[object]) -> list[object]:
    """Return some filled cells from all over a column, whose first rows may be all one model's."""
    for step in max(1, len(cells) // ROWS_LOOKED_AT), 1:
        if filled := [one for one in cells[::step] if not is_scalar(one) or text_of(one)]:
            break
    if len(filled) <= _HEAD:
        return filled
    # An irrational step does not fall in with models that take turns.
    places = np.arange(_HEAD) * 0.618034 % 1 * len(filled)
    return [filled[int(place)] for place in places]


def _parsed(text: str) -> object:
    """Return the list or dict that a text spells, or else the text itself."""
    if not re.search(r"[\[{=:]|^\(", text):
        return text
    plain = _as_list(without_types(text))
    if _NUMBERS.fullmatch(numbers := with_usual_exponents(plain)) and "..." not in numbers:
        with suppress(ValueError):
            return np.ravel(json.loads(numbers))
        cells = _NUMBER.findall(numbers)
        return np.array(cells, float if re.search(r"[.ni]|\de|\d{19}", numbers, re.I) else int)
    # Python has printed a dict with types, and its names can have any characters.
    if plain != text and plain.startswith(("{", "[{")) and (found := _literal(plain)) is not plain:
        return found
    if pairs := pairs_in(plain):
        return pairs
    if re.fullmatch(r"\[[^'\"]+\]", text, re.S) and "..." not in text:
        words = re.findall(r"[^\s,\[\]]+", text)  # Java writes lists without quotes: [cat, dog].
        return words if len(words) > 1 else text
    parsed = _literal(plain) if plain.startswith(("[", "{")) else plain
    return text if parsed is plain else parsed


def _as_list(text: str) -> str:
    """Rewrite a tuple of probabilities as a list; others can be names, sizes or coordinates."""
    if _FRACTIONS.fullmatch(text) and "." in text:
        with suppress(ValueError):
            if abs(sum(map(float, text[1:-1].split(","))) - 1) < 0.02:
                return f"[{text[1:-1]}]"
    return text


def with_one_cell_in_a_row(column: Column) -> Column:
    """Convert each row of an array to a tuple; return other columns unchanged."""
    if len(column.shape) < 2:
        return column
    rows = column.cells.reshape(column.shape[0], -1).tolist()
    return Column(column.name, Coded.of(map(tuple, rows)), is_nested=True)


def elements_in(column: Column, mark: str) -> list[dict[str, str]]:
    """Return for each row the elements of its list by their numbers, or of its dict by their keys.

    A text that is neither JSON nor Python has ``mark`` between the elements, and perhaps brackets.
    An empty cell has one empty element, so that its row stays a sample.
    """

    def elements(cell: object) -> dict[str, str]:
        if isinstance(cell, str) and cell.startswith(("[", "(", "{")):
            cell = _literal(without_types(cell))
        if not isinstance(cell, list | tuple | dict):
            inner = re.fullmatch(r"[\[({](.*)[\])}]", text_of(cell), re.S)
            text = inner[1] if inner else text_of(cell)
            cell = text.split(mark) if text else []
            if inner:
                cell = ["" if one.strip() in ("nan", "null", "None") else one for one in cell]
        pairs = cell.items() if isinstance(cell, dict) else enumerate(cell)
        return {str(key): text_of(element) for key, element in pairs}

    values, codes = with_one_cell_in_a_row(column).coded
    parsed = [*map(elements, values)]
    blank = {next((key for cell in parsed for key in cell), "0"): ""}
    return [parsed[code] or blank for code in codes.tolist()]


def _literal(text: str) -> object:
    """Return what a text spells in JSON or in Python, or else the text itself."""
    with suppress(ValueError, RecursionError):
        return json.loads(text)
    if re.fullmatch(r"\[[-\d.\s]+\]", text) and "..." not in text:  # NumPy prints no commas.
        return text[1:-1].split()
    with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
        found = ast.literal_eval(re.sub(r"'\s+'", "', '", text))
        if isinstance(found, dict) or (isinstance(found, list | tuple) and ... not in found):
            return found
    return text


def pairs_in(cell: str) -> dict[str, float]:
    """Return label -> number for a cell such as ``1:0.2 2:0.8``.

    The result is empty if the cell has only one pair, or other text between the pairs.
    """
    if len(cell) > _LONGEST_PAIRS or re.search(r"[^\s,;:=]{200}", cell):
        return {}  # The search takes time with the square of a word's length.
    found = _PAIR.findall(cell)
    rest = re.sub(r"[\s,;{}()\[\]'\"]", "", _PAIR.sub("", cell))
    # A word can stand before the pairs, but within a dict it is a part of a name like 'sea lake'.
    is_title = not cell.startswith("{") and re.fullmatch(r"[A-Za-z]+\d*", rest)
    if len(found) > 1 and (not rest or is_title):
        with suppress(ValueError):
            return {label: float(in_usual_notation(number)) for label, number in found}
    return {}


def is_scalar(cell: object) -> bool:
    """Return whether a cell can be an answer or a name: a text, a number, a date, or missing."""
    return (
        isinstance(cell, str | bytes | Real | np.generic | PurePath | None)
        or hasattr(cell, "isoformat")
        or type(cell).__name__ in ("NAType", "Decimal", "UUID")
        or hasattr(type(cell), "__members__")  # A member of an enumeration.
    )


def _is_number(cell: object) -> bool:
    return isinstance(cell, Real) and not isinstance(cell, bool)


def _is_list(cell: object) -> bool:
    return isinstance(cell, list | tuple) or (isinstance(cell, np.ndarray) and cell.ndim > 0)


def _form_of(cell: object) -> str:
    """Return ``scalar``, ``numbers``, ``texts``, ``set``, ``pairs`` or ``other``."""
    if is_scalar(cell):
        return "scalar"
    if isinstance(cell, set | frozenset):
        return "set"
    if isinstance(cell, Mapping) and _vector_in(cell) is not None:
        return "numbers"
    if _labelled_scores(cell):
        return "pairs"
    if not _is_list(cell):
        return "other"
    cells = cast("Sequence[object]", cell)[:_HEAD]
    if all(isinstance(one, str) for one in cells):
        return "texts"
    return "numbers" if _numbers_in(cell) is not None else "other"


def column_of_objects(name: str, objects: Sequence[object]) -> Column:
    """Convert cells that are Python objects to a column."""
    forms = Counter(map(_form_of, _spread(objects)))
    form = max(forms, key=forms.__getitem__, default="scalar")
    if form == "pairs":
        return _of_pairs(name, objects)
    if form == "numbers" and (column := _of_numbers(name, objects)):
        return column
    if form == "scalar":
        return _of_scalars(name, objects)
    lists = [_scalars_in(one) for one in objects]
    lengths = {len(one) for one in lists if one is not None}
    if form == "texts" and lengths == {1}:
        return _of_scalars(name, [one and one[0] for one in lists])
    if form == "texts" and len(lengths) == 1 and None not in lists:
        return Column(name, cast("AnyArray", np.array(lists, np.str_)))
    cells = Coded.of(frozenset(one) if form == "set" and one is not None else one for one in lists)
    return Column(name, cells, problem=_problem(name, objects, lists), is_nested=True)


def _scalars_in(cell: object) -> tuple[Hashable, ...] | None:
    if not _is_list(cell) and not isinstance(cell, set | frozenset):
        return None
    cells = tuple(cell.tolist() if isinstance(cell, np.ndarray) else cast("Iterable[str]", cell))
    return cells if all(map(is_scalar, cells)) else None


def _problem(name: str, objects: Sequence[object], read: Sequence[object]) -> str:
    """Describe the first cell that is not missing, but for which ``read`` has None."""
    for row, (cell, found) in enumerate(zip(objects, read, strict=True)):
        if found is None and (not is_scalar(cell) or text_of(cell)):
            what = f"an object of type {type(cell).__name__}"
            if isinstance(cell, Mapping):
                what = f"a dict with the keys {', '.join(map(str, islice(cell, 5)))}"
            elif _is_list(cell):
                what = f"a list of length {len(cast('Sequence[object]', cell))}"
            return f"has {what} {in_row(row, name)}, which is not a valid answer"
    return ""


def _of_scalars(name: str, objects: Sequence[object]) -> Column:
    kinds = {*map(type, objects)}
    if kinds == {int} or (kinds <= {int, float, type(None)} and float in kinds):
        with suppress(OverflowError):
            return Column(name, np.array(objects, np.float64 if float in kinds else np.int64))
    if kinds <= {str, int, float, bool, type(None)}:
        return Column(name, Coded.of(objects).mapped(plain_value))
    cells = [plain_value(one) if is_scalar(one) else None for one in objects]
    problem = _problem(name, objects, cells) or describe_other_bytes(name, objects)
    return Column(name, Coded.of(cells), problem=problem)


def describe_other_bytes(name: str, cells: Iterable[object]) -> str:
    """Describe the first cell with bytes that are not UTF-8; "" if there is none."""
    for row, cell in enumerate(cells):
        try:
            if isinstance(cell, bytes):
                cell.decode()
        except UnicodeDecodeError:
            return f"has bytes that are not UTF-8 {in_row(row, name)}; save them as text"
    return ""


def plain_value(cell: object) -> Hashable:
    """Convert a scalar to a plain Python value: None if it is missing, and a text cleaned."""
    if isinstance(cell, np.generic) and cell.dtype.kind not in "mM":
        cell = cell.item()
    if isinstance(cell, bytes):
        cell = cell.decode(errors="backslashreplace")  # Distinct bytes stay distinct.
    if isinstance(cell, str):
        return cleaned(cell) or None
    return cell if text_of(cell) else None


def _vector_in(cell: Mapping[object, object]) -> object:
    """Return the only list in a dict if it has floats, as in a vector of Spark; otherwise None."""
    lists = [cast("Sequence[object]", one) for one in cell.values() if _is_list(one)]
    lists = [one for one in lists if len(one)]
    is_vector = len(lists) == 1 and isinstance(lists[0][0], float)
    return lists[0] if is_vector and not any(isinstance(v, str) for v in cell.values()) else None


def _numbers_in(cell: object) -> AnyArray | None:
    """Return a list of numbers as an array; None for anything else."""
    cell = _vector_in(cell) if isinstance(cell, Mapping) else cell
    if _is_list(cell):
        with suppress(ValueError, TypeError, OverflowError):
            array = np.asarray(cell)
            if array.dtype.kind == "O" and not any(isinstance(one, str) for one in array.flat):
                array = array.astype(np.float64)
            if array.dtype.kind in "biuf":
                return array[0] if array.ndim == 2 and len(array) == 1 else array
    return None


def _of_numbers(name: str, objects: Sequence[object]) -> Column | None:
    """Convert lists of numbers to an array; return None unless most have the same shape."""
    rows = [_numbers_in(one) for one in objects]
    shapes = Counter(one.shape for one in rows if one is not None)
    ((shape, usual),) = shapes.most_common(1)
    if 2 * usual <= shapes.total() or 0 in shape:
        return None
    rows = [one if one is not None and one.shape == shape else None for one in rows]
    kinds = {np.dtype(float) if one is None else one.dtype for one in rows}
    cells = zeros((len(rows), *shape), np.result_type(*kinds))
    for index, row in enumerate(rows):
        cells[index] = np.nan if row is None else row
    return Column(name, cells, problem=_problem(name, objects, rows))


def _of_pairs(name: str, objects: Sequence[object]) -> Column:
    """Convert cells with labels and scores.  Short rows are padded, and very long ones cut."""
    rows = [_labelled_scores(one) for one in objects]
    lengths = [len(row) for row in rows if row]
    width = min(max(lengths), max(_LONGEST * int(np.median(lengths)), 100))
    labels = np.full((len(rows), width), "", dtype=object)
    scores = np.full((len(rows), width), np.nan)
    for index, row in enumerate(rows):
        best = row if len(row) <= width else sorted(row, key=lambda pair: -pair[1])[:width]
        labels[index, : len(best)] = [label for label, _ in best]
        scores[index, : len(best)] = [score for _, score in best]
    problem = _problem(name, objects, [row or None for row in rows])
    return Column(name, scores, cast("AnyArray", labels), problem)


def _labelled_scores(cell: object) -> list[tuple[Hashable, float]]:
    """Return the ``(label, score)`` pairs in a cell; an empty list if it has another form.

    The forms are ``{"cat": 0.9, "dog": 0.1}``, ``{"label": "cat", "score": 0.9}``, a list of the
    latter, and ``{"labels": ["cat", "dog"], "scores": [0.9, 0.1]}``.
    """
    if _is_list(cell):
        cells = cast("Sequence[object]", cell)
        if not all(isinstance(one, Mapping) for one in cells):
            return []
        found = [*map(_labelled_scores, cells)]
        return [*chain.from_iterable(found)] if all(found) else []
    if not isinstance(cell, Mapping):
        return []
    try:
        if all(map(is_scalar, cell.values())):
            return _pairs_of_scalars(cell)
        return _pairs_of_lists(cell)
    except TypeError, ValueError, OverflowError:
        return []


def _pairs_of_lists(cell: Mapping[object, object]) -> list[tuple[Hashable, float]]:
    """Pair the first list of floats in a dict with a list of labels of the same length."""
    lists = [cast("Sequence[object]", one) for one in cell.values() if _is_list(one)]
    scores = next((one for one in lists if len(one) and isinstance(one[0], float)), None)
    if scores is None:
        return []
    names = [one for one in lists if one is not scores and len(one) == len(scores)]
    if not names or not all(map(is_scalar, names[0])):
        return []
    labels = min(names, key=lambda one: str(one[0]).isdigit())  # Prefer words to numeric ids.
    return [*zip(map(plain_value, labels), map(float, cast("list[float]", scores)), strict=True)]


def _pairs_of_scalars(cell: Mapping[object, object]) -> list[tuple[Hashable, float]]:
    """Read a dict that has one label with its score, or a score under each label."""
    texts = [value for value in cell.values() if isinstance(value, str)]
    numbers = {key: float(cast("float", one)) for key, one in cell.items() if _is_number(one)}
    called = [number for key, number in numbers.items() if _SCORE.fullmatch(str(key))]
    if len(called) == 1 and (len(texts) == 1 or "label" in cell):
        return [(plain_value(cell.get("label", next(iter(texts), None))), called[0])]
    if len(texts) == len(numbers) == 1 and len(cell) == 2 and "label" in cell:
        return [(cleaned(texts[0]), next(iter(numbers.values())))]
    # Whole numbers alone are rather the votes of several models, such as {"ann": 1, "bob": 0}.
    is_scores = len(numbers) == len(cell) and any(isinstance(one, float) for one in cell.values())
    return [*numbers.items()] if is_scores else []
