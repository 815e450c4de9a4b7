"""List the fields of a table or of nested data, spelled as the paths that a schema needs."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np

from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.reading.paths import path_of

_SHOWN_NUMBERS = 8
"""Number of the first elements by which lists in cells are shown and told apart."""

_MOST_KEYS = 30
"""Number of an object's keys above which they are names, as of samples, and are listed as ``*``."""

_DEEPEST = 12
"""Number of levels of nested data below which values are shown whole."""

_Field = tuple[str, Iterable[object]]


def values_by_path(table: Table) -> Iterator[tuple[str, Iterator[str]]]:
    """Yield each path that a schema can use in a table, with the values there as texts."""
    document = table.document() if table.document else None
    if isinstance(document, list) and any(isinstance(one, Mapping) for one in document):
        # The index of a data frame is in no record.
        names = table.given_names
        index = [one for one in table.columns[:1] if names and one.name not in names]
        fields = [*_of_columns(index), *_below(document, "", is_named=True)]
    elif isinstance(document, Mapping) and _is_nested(document):
        fields = [*_below([document], "")]
    else:
        fields = [*_of_columns(table.columns), *((name, ()) for name in table.skipped)]
    for path, values in fields:
        yield path_of(path), filter(None, (str(one) for one in values if one is not None))


def _is_list(node: object) -> bool:
    return isinstance(node, list | tuple | np.ndarray)


def _is_nested(document: Mapping[object, object]) -> bool:
    """Return whether an object has fields that are not columns of the table that it becomes."""
    if isinstance(document.get("data"), list) and {"columns", "schema"} & {*document}:
        return False  # pandas has written it.
    entries = [*document.values()]
    if all(isinstance(one, Mapping) for one in entries):
        inner = (cell for one in entries if isinstance(one, Mapping) for cell in one.values())
        return any(map(_is_list, inner))
    return any(isinstance(one, Mapping) or _is_list(one) for one in entries)


def _below(nodes: Sequence[object], at: str, *, is_named: bool = False) -> Iterator[_Field]:
    """Yield the fields in ``nodes``, which are all at the path ``at``.

    ``is_named`` is True if the keys of the objects are names of fields, however many they are.
    """
    children: dict[object, list[object]] = {}
    elements: list[object] = []
    plain = []
    for node in nodes:
        if at.count("/") >= _DEEPEST:
            plain.append(node)
        elif isinstance(node, Mapping) and node:
            for key, child in node.items():
                children.setdefault(key, []).append(child)
        elif isinstance(node, list | tuple) and node and isinstance(node[0], Mapping):
            elements += node
        else:
            plain.append(node)
    if len(children) > _MOST_KEYS and not is_named and (at or _are_alike(children.values())):
        elements += (child for own in children.values() for child in own)
        children = {}
    filled = [node for node in plain if node is not None and not _is_empty(node)]
    if at and (filled or not (children or elements)):
        # A list that stands once in the document has a cell for each sample.
        only = filled[0] if len(nodes) == len(filled) == 1 else None
        yield at.removesuffix("/"), only if isinstance(only, list | tuple) else filled
    for key, own in children.items():
        yield from _below(own, f"{at}{key}/")
    if elements:
        yield from _below(elements, f"{at}*/", is_named=not children and len(elements) > 1)


def _is_empty(node: object) -> bool:
    return isinstance(node, list | tuple | Mapping) and not node


def _are_alike(entries: Iterable[Sequence[object]]) -> bool:
    return len({type(own[0]) for own in entries}) == 1


def _of_columns(columns: Iterable[Column]) -> Iterator[_Field]:
    for column in columns:
        if len(column.shape) == 1:
            yield column.name, column.texts.values
        elif column.labels is not None:
            yield column.name, map(_labelled_scores, column.labels, column.cells, strict=False)
        elif column.name:
            yield (
                column.name,
                column.cells.reshape(column.shape[0], -1)[:, :_SHOWN_NUMBERS].tolist(),
            )


def _labelled_scores(labels: Iterable[object], scores: Iterable[float]) -> str:
    return " ".join(f"{label}:{score:g}" for label, score in zip(labels, scores, strict=True))
