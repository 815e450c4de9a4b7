"""Tell whether printed tensors are a model's scores, or only stand beside its answers.

Scripts dump embeddings and boxes in this way, and scores whose classes only another column names.
"""

from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.formats.table import Column, Table, some_rows, thinned
from poqi_ensembles.guessing.layout import ROWS_SUM_UP, SharedColumns, facts_about, has_best_class
from poqi_ensembles.guessing.statistics import argmax_of
from poqi_ensembles.guessing.votes import can_be_answers
from poqi_ensembles.reading.names import (
    MEASURES,
    SCORES,
    called_true,
    is_bookkeeping,
    is_prediction,
    marks_right_answers,
    words_of,
)


def is_beside_answers(column: Column, table: Table, shared: SharedColumns) -> bool:
    """Return whether a column of lists has types, and other columns are likelier the answers."""
    if not column.is_typed or column.labels is not None or shared.options.usecols:
        return False
    rows, names = some_rows(column.cells), _list_answers(shared)
    facts = facts_about(rows, (), {name: table.scalars[name].cells for name in names}, shared)
    words = words_of(column.name)
    if ROWS_SUM_UP not in facts and not SCORES.search(words) and "score" not in words:
        has_scores = any(not MEASURES.search(words_of(name)) for name in shared.fractional)
        has_lists = any(len(one.shape) > 1 and not one.is_typed for one in table.columns)
        return bool(names) or has_scores or has_lists
    if any(one.facts for one in shared.groupings):
        return True
    best = argmax_of(rows)
    decisions = [
        name
        for name in names
        if is_prediction(name) or _names_classes(table.scalars[name].texts, best.tolist())
    ]
    return any(has_best_class(name) not in facts for name in decisions)


def _list_answers(shared: SharedColumns) -> list[str]:
    names = [name for name, kind in shared.cell_kinds.items() if kind != "fraction"]
    # In several files, true labels show by being equal.
    true = {shared.options.label_col, *(called_true(names) if shared.tables == 1 else ())}
    return [
        name
        for name in names
        if name not in true and not is_bookkeeping(name) and not marks_right_answers(name)
        if is_prediction(name)
        or (name not in shared.equal_columns and can_be_answers(name, shared))
    ]


def _names_classes(cells: Coded, best: list[int]) -> bool:
    """Return whether a column has one cell for each best class."""
    pairs = {*zip(thinned(cells.codes).tolist(), best, strict=True)}
    return len(pairs) == len({*best}) == len({code for code, _ in pairs})
