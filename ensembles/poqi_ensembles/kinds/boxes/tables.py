"""Find the boxes of detectors in tables with a row for each box.

COCO results have this form, and users of YOLO and torchvision save similar tables.
"""

import re
from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.file_kinds import AGREEING_MODELS
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.cells import to_numbers
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.reading.doubts import Doubt, topic_for
from poqi_ensembles.reading.names import ColumnRole, role_by_name, words_of
from poqi_ensembles.reading.schema import FORMS
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting

_PICTURES = re.compile(r"(image|img|picture|photo|frame|file) ?(ids?|names?|path|file|nr|number)?")
"""Pattern for names of columns that say in which picture a detector found a box."""

_SCORES = re.compile(r"(score|conf|confidence|probability|prob)s?")
"""Pattern for names of columns with a detector's confidence in a box."""

_BOXES = re.compile(rf"(?:b ?|bounding ?)?box(?:es)?(?: ({'|'.join(FORMS)}))?")
"""Pattern for names of columns with the four coordinates of a box."""

_EDGES = {
    "xyxy": ("xmin|x1|left", "ymin|y1|top", "xmax|x2|right", "ymax|y2|bottom"),
    "xywh": ("xmin|x1|left", "ymin|y1|top", "w|width", "h|height"),
    "cxcywh": (
        "cx|xc|xcent(er|re)|cent(er|re)x",
        "cy|yc|ycent(er|re)|cent(er|re)y",
        "w|width",
        "h|height",
    ),
    "": ("x", "y", "w|width", "h|height"),  # Here x and y can also be the centre.
}
"""Box format -> patterns for the names, without spaces, of its four coordinate columns."""


class BoxColumns(NamedTuple):
    """Names of the columns in a table of boxes.

    Attributes:
        picture: the column that names the picture.
        label: the column with the class.
        edges: the four columns that describe a box, or a single column with four numbers in each
            cell.
        score: the column with the detector's confidence; None if there is none.
        form: one of :data:`FORMS`; empty if the column names leave it open.
    """

    picture: str = ""
    label: str = ""
    edges: tuple[str, ...] = ()
    score: str | None = None
    form: str = ""


class BoxTables(NamedTuple):
    """Boxes in the tables of all models.

    Attributes:
        models: model name -> picture -> boxes, as a dict in the format of torchvision.
        columns: the columns and the format of most tables.
        warnings: messages about files that do not count, or that may have been misread.
    """

    models: dict[str, dict[Hashable, object]]
    columns: BoxColumns
    warnings: tuple[str, ...]


def box_columns(table: Table, named: BoxColumns | None = None) -> BoxColumns | None:
    """Find the columns of a table of boxes; return None if the table does not contain boxes.

    ``named`` contains the columns that the user names.  Only the others are inferred.
    """
    named = named or BoxColumns()
    words = {column.name: words_of(column.name) for column in table.columns}
    picture = named.picture or _preferring_ids(_called(_PICTURES, words), words)
    labels = [name for name in words if role_by_name(name) is ColumnRole.LABEL]
    label = named.label or _preferring_ids(labels, words)
    if not picture or not label:
        return None
    score = named.score or next(iter(_called(_SCORES, words)), None)
    candidates = [one for one in table.columns if one.name in (named.edges or words)]
    edges, form = _edges_among(candidates) or (named.edges, "")
    return BoxColumns(picture, label, edges, score, form) if edges else None


def _called(pattern: re.Pattern[str], words: Mapping[str, str]) -> list[str]:
    return [name for name, own_words in words.items() if pattern.fullmatch(own_words)]


def _preferring_ids(columns: Sequence[str], words: Mapping[str, str]) -> str:
    # Prefer an id column to one such as file_name, because the true boxes have only ids.
    return max(columns, key=lambda name: words[name].endswith("id"), default="")


def _edges_among(columns: Sequence[Column]) -> tuple[tuple[str, ...], str] | None:
    """Return the one or four columns of a box, and the format that their names tell; or None."""
    words = {column.name: words_of(column.name) for column in columns}
    for column in columns:
        if (box := _BOXES.fullmatch(words[column.name])) and column.cells.shape[1:] == (4,):
            return (column.name,), box[1] or ""
    for form, patterns in _EDGES.items():
        edges = tuple(
            column.name
            for pattern in patterns
            for column in columns
            if re.fullmatch(f"(b?box)?({pattern})", words[column.name].replace(" ", ""))
        )
        if len(edges) == 4:
            return edges, form
    return None


def has_boxes(table: Table) -> bool:
    """Return whether a table surely contains boxes, and not the scores of classes."""
    columns = box_columns(table)
    # A class can be called left or x, but not bbox, xmin, x1 or x_center.
    return columns is not None and not re.fullmatch("left|x", columns.edges[0], re.I)


def not_for_boxes(path: Path) -> DataError:
    """Return the error for a table of boxes where other answers are expected."""
    return DataError(
        f"{path} contains bounding boxes; use poqi evaluate, or kind='boxes' in Python"
    )


def as_corners(boxes: NDArray[np.float64], form: str) -> NDArray[np.float64]:
    """Convert boxes of shape (boxes, 4) from one of :data:`FORMS` to ``xyxy``."""
    if form == "xyxy":
        return boxes
    with np.errstate(all="ignore"):  # Boxes that are not finite are set aside later.
        low = boxes[:, :2] - boxes[:, 2:] / 2 if form == "cxcywh" else boxes[:, :2]
        return np.hstack([low, low + boxes[:, 2:]])


def from_corners(corners: NDArray[np.float64], form: str) -> NDArray[np.float64]:
    """Convert boxes of shape (boxes, 4) from ``xyxy`` to one of :data:`FORMS`."""
    if form == "xyxy":
        return corners
    low, size = corners[:, :2], corners[:, 2:] - corners[:, :2]
    return np.hstack([low + size / 2 if form == "cxcywh" else low, size])


def reason_to_skip(table: Table) -> str:
    """Return why a table of boxes is not a model's answer; "" if it can be one."""
    if AGREEING_MODELS in {column.name for column in table.columns}:
        return "it contains boxes written by --save-labels"
    if table.path.suffix == ".json":
        with table.path.open("rb") as stream:
            columns = box_columns(table)
            # The results of COCO are a list, and its annotations are an object.
            is_coco = columns is not None and columns.edges == ("bbox",) and columns.score is None
            if is_coco and stream.read(100).lstrip().startswith(b"{"):
                return "it has annotations; if they are the true ones, name the file with --labels"
    return ""


def boxes_in_tables(
    models: Mapping[str, Sequence[Table] | DataError],
    form: str | None = None,
    named: BoxColumns | None = None,
) -> BoxTables:
    """Group the boxes in each model's tables by picture.

    A model has found nothing in the pictures that it does not name.  It has no answers if its file
    cannot be read.

    Args:
        models: model name -> its tables, of which an empty file has none; or why it is unreadable.
        form: one of :data:`FORMS`, for columns whose names leave it open; None to infer it.
        named: the columns that the user names; those that are empty are inferred for each table.

    Raises:
        DataError: at least half of the files are unreadable, or their format is ambiguous.
    """
    parts, failed = _with_columns(models, form, named or BoxColumns())
    firsts = [own[0] for own in parts.values() if own]
    if 2 * len(failed) >= len(models) or not firsts:
        raise next(iter(failed.values()), DataError("no model has found a box"))
    usual, about_forms = _usual_form(firsts)
    warnings = [f"{name} has no answers: {error}" for name, error in failed.items()]
    found = {name: _by_picture(own, usual) for name, own in parts.items()}
    layouts = Counter(own._replace(form=own.form or usual) for _, own in firsts)
    columns = max(layouts, key=lambda own: (layouts[own], own.score is not None))
    return BoxTables(_for_all_pictures(found, [*models]), columns, (*warnings, *about_forms))


def _with_columns(
    models: Mapping[str, Sequence[Table] | DataError], form: str | None, named: BoxColumns
) -> tuple[dict[str, list[tuple[Table, BoxColumns]]], dict[str, DataError]]:
    """Return the tables of each readable model with their columns, and the others' errors."""
    parts, failed = {}, {}
    for name, tables in models.items():
        try:
            if isinstance(tables, DataError):
                raise tables
            parts[name] = [(table, _columns_of(table, form, named)) for table in tables]
        except DataError as error:
            failed[name] = error
    return parts, failed


def _usual_form(tables: Sequence[tuple[Table, BoxColumns]]) -> tuple[str, list[str]]:
    """Return the format of most tables, and a doubt about each that does not tell its own.

    Raises:
        DataError: half of the tables do not tell it.
    """
    doubtful = [(table, own) for table, own in tables if not own.form]
    if 2 * len(doubtful) >= len(tables):
        raise _ambiguous(*doubtful[0])
    forms = [own.form for _, own in tables if own.form]
    usual = max(forms, key=forms.count)
    remark = f"is read as {usual}, like most files; to confirm that, use {setting('kind', usual)}"
    topic = topic_for(len(doubtful), len(tables))
    return usual, [Doubt(f"{table.path} {remark}", topic=topic) for table, _ in doubtful]


def _for_all_pictures(
    found: Mapping[str, dict[Hashable, object]], models: Sequence[str]
) -> dict[str, dict[Hashable, object]]:
    """Give each readable model the same pictures in the same order, without boxes where needed."""
    named = [*chain(*found.values())]
    names, users = Counter(named), Counter(map(str, named))
    # Of the names 7 and "7", the more frequent one stands for the picture.
    pictures = {str(picture): picture for picture in sorted(names, key=names.__getitem__)}
    # Pictures that liars may have invented come last, so that they displace no others.
    faults = most_faults(len(models))
    order = sorted(pictures, key=lambda text: (users[text] <= faults, len(text), text))
    complete: dict[str, dict[Hashable, object]] = {name: {} for name in models}
    for name, own in found.items():
        by_text = {str(picture): boxes for picture, boxes in own.items()}
        for text in order:
            complete[name][pictures[text]] = by_text.get(text, {"boxes": [], "labels": []})
    return complete


def _columns_of(table: Table, form: str | None, named: BoxColumns) -> BoxColumns:
    """Return the columns of a table of boxes, with the format if anything tells it.

    Raises:
        DataError: the table contains no boxes, or lacks a column of ``named``.
    """
    cells = {column.name: column.cells for column in table.columns}
    for name in filter(None, (named.picture, named.label, *named.edges, named.score)):
        if name not in cells:
            raise DataError(f"{table.path} has no column {name}; it has {', '.join([*cells][:20])}")
    if [cells[name].shape[1:] for name in named.edges] not in ([], [(4,)], [()] * 4):
        raise DataError(
            f"{table.path}: {', '.join(named.edges)} is not a box; name four columns of numbers, "
            "or one with four numbers in each cell"
        )
    columns = box_columns(table, named)
    if columns is None:
        raise DataError(
            f"{table.path} has no boxes; it needs a row for each box, with the columns "
            "image_id, category_id, bbox and score, or xmin, ymin, xmax and ymax in place of bbox"
        )
    if columns.form or form or len(columns.edges) > 1:
        return columns._replace(form=columns.form or form or "")
    edges = _numbers(table, columns.edges)
    # A few such boxes are mistakes in the other format.
    are_sizes = (edges[:, 2:] < edges[:, :2]).any(axis=1).mean() > 0.1
    return columns._replace(form="xywh" if are_sizes else "")


def _ambiguous(table: Table, columns: BoxColumns) -> DataError:
    if len(columns.edges) > 1:
        return DataError(
            f"{table.path}: the columns {' and '.join(columns.edges[:2])} can be the left and top "
            "edge, or the centre; use --kind xywh or --kind xyxy if they are the edges, or --kind "
            "cxcywh"
        )
    return DataError(
        f"{table.path}: {columns.edges[0]} could be the left, top, right and bottom edge, or the "
        "left and top edge with width and height, as in files of COCO; use --kind xyxy or --kind "
        "xywh"
    )


def _numbers(table: Table, names: Sequence[str]) -> NDArray[np.float64]:
    """Return columns side by side, with NaN for each cell that is not a number."""
    cells = {column.name: column.cells for column in table.columns}
    return np.column_stack([*map(_as_numbers, map(cells.__getitem__, names))]).astype(np.float64)


def _as_numbers(cells: AnyArray) -> AnyArray:
    """Convert cells to numbers or NaN, by halving the column until its parts can be read."""
    numbers = to_numbers(cells)
    if numbers is not None or len(cells) < 2:
        return np.full(cells.shape, np.nan) if numbers is None else numbers
    return np.concatenate([*map(_as_numbers, np.array_split(cells, 2))])


def _by_picture(parts: Sequence[tuple[Table, BoxColumns]], form: str) -> dict[Hashable, object]:
    """Group the boxes of one model by picture; ``form`` applies where the columns leave it open."""
    found: dict[Hashable, dict[str, list[object]]] = {}
    for table, columns in parts:
        cells = {column.name: column.cells for column in table.columns}
        fields = {
            "boxes": as_corners(_numbers(table, columns.edges), columns.form or form).tolist(),
            "labels": cells[columns.label].tolist(),
        }
        if columns.score is not None:
            fields["scores"] = _numbers(table, [columns.score])[:, 0].tolist()
        for row, picture in enumerate(cells[columns.picture].tolist()):
            boxes = found.setdefault(_name_of(picture), {})
            for name, values in fields.items():
                boxes.setdefault(name, []).append(values[row])
    return {**found}


def _name_of(picture: object) -> Hashable:
    """Return the name of a picture; ids stay whole even if a gap has made their column float."""
    if isinstance(picture, float) and picture.is_integer():
        return int(picture)
    return picture if isinstance(picture, int) else str(picture)
